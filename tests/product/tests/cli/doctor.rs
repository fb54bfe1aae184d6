//! `ringrift doctor` on a machine with the four cards of `agent/tests/agent/gpus/kernels.c`, and after agents are gone.

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use ringrift_harness::agents::{Binaries, SECRET, free_port, wait_for};
use serde_json::Value;
use tokio::process::Command;

use super::{AGREE_LIMIT, agents, ringrift, text};

/// The UUID of each card, without its last digit.
const CARD: &str = "GPU-00000000-0000-0000-0000-00000000000";
const FLAGS: &str = "--node-id box --data-dir data --swim-port 0 --raft-port 0 --disk-limit 100";

/// A program that finds the driver by its library path, and inherits all cards but the first.
async fn with_driver(program: PathBuf, dir: &Path) -> Command {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../agent/tests/agent/gpus");
    for (source, library) in [("nvml.c", "libnvidia-ml.so.1"), ("kernels.c", "libcuda.so.1")] {
        let mut compiler = Command::new("cc");
        compiler.args(["-shared", "-fPIC", "-o"]).arg(dir.join(library)).arg(sources.join(source));
        assert!(compiler.status().await.unwrap().success());
    }
    let cards = [0, 1, 2, 3].map(|card| format!("0:{card} {CARD}{card} 81920 ok H100\n"));
    std::fs::write(dir.join("cards"), cards.concat()).unwrap();
    let mut command = Command::new(program);
    command.current_dir(dir).env("LD_LIBRARY_PATH", dir).env("CUDA_VISIBLE_DEVICES", "1,2,3");
    command.env("RINGRIFT_CLUSTER_AUTH_TOKEN", SECRET).kill_on_drop(true);
    command
}

#[tokio::test]
async fn a_task_computes_on_each_inherited_card_and_finds_the_broken_one() {
    let dir = tempfile::tempdir().unwrap();
    let address = format!("127.0.0.1:{}", free_port().unwrap());
    let mut agent = with_driver(Binaries::locate(None).unwrap().agent(), dir.path()).await;
    let _agent = agent.args(FLAGS.split(' ')).args(["--listen", &address]).spawn().unwrap();
    let offered = || async {
        Ok(text(&ringrift(&address, &["nodes"]).await).contains("0/3 H100").then_some(()))
    };
    wait_for("three cards are offered", AGREE_LIMIT, offered).await.unwrap();

    let passive = ringrift(&address, &["doctor", "--no-tasks"]).await;
    assert!(passive.status.success() && !text(&passive).contains("test task"), "{passive:?}");
    let output = ringrift(&address, &["doctor"]).await;
    let said = text(&output);
    for part in ["1 ran a kernel", "2 ran a kernel", "3: wrong result: word 7 is 51 instead of 50"]
    {
        assert!(said.contains(&format!("{CARD}{part}")), "{part} is missing in {said}");
    }
    assert!(said.contains("cgroups") && !said.contains(&format!("{CARD}0")), "{said}");
    assert!(output.status.code() == Some(1) && said.ends_with(", 1 failed\n"), "{said}");
    assert_eq!(ringrift(&address, &["doctor", "--node", "other"]).await.status.code(), Some(2));
}

#[tokio::test]
async fn a_machine_is_checked_without_an_agent() {
    let dir = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut doctor = with_driver(Binaries::locate(None).unwrap().cli(), dir.path()).await;
    let listen = taken.local_addr().unwrap();
    let line = format!("doctor --json --local -- {FLAGS} --gpu-devices 2 --listen {listen}");
    let output = doctor.args(line.split(' ')).output().await.unwrap();
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let findings = report["findings"].as_array().unwrap();
    let about = |check: &str| {
        let found: Vec<_> = findings.iter().filter(|it| it["check"] == check).collect();
        assert_eq!(found.len(), 1, "{check} in {report}");
        found[0].clone()
    };
    assert_eq!(about("task")["message"], format!("{CARD}2 ran a kernel with the right result"));
    assert_eq!(about("ports")["remedy"], "stop that program, or change --listen");
    for finding in ["clock", "disk", "cgroups", "versions"].map(about) {
        assert_eq!(finding["status"] == "ok", finding["remedy"].is_null(), "{finding}");
    }
    assert_eq!(output.status.code(), Some(1));
    assert!(!dir.path().join("data").exists());
}

#[tokio::test]
async fn a_lost_voter_gets_a_warning_and_a_lost_client_is_only_counted() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 3, 0, &[]).await;
    let flags =
        "--client --node-id rented --data-dir rented --listen 127.0.0.1:0 --swim-port 0 --slots 0";
    let mut rented = Command::new(cluster.binaries.agent());
    rented.args(flags.split(' ')).args(["--token", SECRET, "--join", &agent]);
    let mut rented = rented.current_dir(dir.path()).kill_on_drop(true).spawn().unwrap();
    let of_rented =
        || async { text(&ringrift(&agent, &["doctor", "--no-tasks", "--node", "rented"]).await) };
    let has_joined = || async { Ok(of_rented().await.contains("\nrented\n").then_some(())) };
    wait_for("the client has joined", AGREE_LIMIT, has_joined).await.unwrap();

    rented.kill().await.unwrap();
    cluster.agents[2].kill().await;
    let both_failed = || async {
        let said = text(&ringrift(&agent, &["doctor", "--no-tasks"]).await);
        let is_told = said.contains("counts on 1 machine") && said.contains("its state is failed");
        if is_told { Ok(Some(said)) } else { Err(said) }
    };
    let said = wait_for("both have failed", AGREE_LIMIT, both_failed).await.unwrap();
    assert!(said.contains("agent-3\n  warning") && !said.contains("rented"), "{said}");
    assert!(of_rented().await.contains("no longer counts on it"));
    let output = ringrift(&agent, &["doctor", "--no-tasks", "--json"]).await;
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    let findings = report["findings"].as_array().unwrap();
    let finding = findings.iter().find(|finding| finding["node_id"] == "rented").unwrap();
    assert_eq!(finding["status"], "ok");
    cluster.stop().await;
}
