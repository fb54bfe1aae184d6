//! Mapped ports, cloned disks, and a second cluster with the same secret.

use std::time::Duration;

use clap::Parser as _;
use ringrift_agent::startup::Agent;
use ringrift_node::settings::args::Args;
use ringrift_node::settings::config::Config;
use ringrift_system::clock::Clock;
use ringrift_system::data_dir::DataDir;
use serde_json::json;
use tempfile::TempDir;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::harness::{Running, launch, start, until};

/// Forwards connections, as a provider's port mapping does.
async fn forward(outside: TcpListener, inside: String) {
    let mut connections = JoinSet::new();
    while let Ok((mut caller, _)) = outside.accept().await {
        let Ok(mut called) = TcpStream::connect(&inside).await else { continue };
        connections
            .spawn(async move { tokio::io::copy_bidirectional(&mut caller, &mut called).await });
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_worker_gets_tasks_from_a_leader_with_one_mapped_port() {
    let outside = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mapped = outside.local_addr().unwrap().to_string();
    let a = start(&format!("--node-id a --slots 0 --advertise {mapped}")).await;
    tokio::spawn(forward(outside, a.address.clone()));
    let b = start(&format!("--slots 1 --disk-limit 100 --client --join {mapped}")).await;
    assert_eq!(b.get("/status").await.ok()["peers"]["a"]["http_address"], *mapped);
    a.post("/runs", &json!({ "run_id": "r", "spec": { "job": { "argv": ["true"] } } })).await.ok();
    assert_eq!(a.get("/runs/r?wait_seconds=60").await.ok()["phase"], "succeeded");
    b.stop().await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_the_voters_cannot_call_hands_over() {
    let outside = TcpListener::bind("127.0.0.68:0").await.unwrap();
    let mapped = outside.local_addr().unwrap();
    let a =
        start(&format!("--node-id a --slots 0 --listen 127.0.0.68:0 --advertise {mapped}")).await;
    let mapping = tokio::spawn(forward(outside, a.address.clone()));
    let b = start(&format!("--node-id b --slots 0 --join {mapped}")).await;
    let c = start(&format!("--node-id c --slots 0 --join {mapped}")).await;
    until("a leads three voters", || async {
        a.post("/cluster/transfer", &json!({ "to": "a" })).await;
        let status = a.get("/raft/status").await.ok();
        (status["leader_id"] == "a" && status["voters"].as_array()?.len() == 3).then_some(())
    })
    .await;
    mapping.abort();
    mapping.await.unwrap_err();
    until("another voter takes the requests", || async {
        let leader = b.get("/cluster/members").await.json()["leader_id"].take();
        (leader == "b" || leader == "c").then_some(())
    })
    .await;
    tokio::join!(a.stop(), b.stop(), c.stop());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_clone_is_refused_until_it_takes_a_new_identity() {
    let disk = start("--node-id a --slots 0").await.stop().await;
    let copy = TempDir::new().unwrap();
    let mut cp = tokio::process::Command::new("cp");
    assert!(cp.arg("-aT").args([disk.path(), copy.path()]).status().await.unwrap().success());
    let a = launch("--slots 0", disk).await;
    a.until_healthy().await;

    let flags = format!("--slots 0 --join {}", a.address);
    let line = format!(
        "x {flags} --insecure-no-token --listen 127.0.0.2:0 --swim-port 0 --raft-port 0 --data-dir {}",
        copy.path().display()
    );
    let config = Config::from_args(Args::parse_from(line.split_whitespace())).unwrap();
    let refused = Agent::start(config, Clock::start()).await.err().unwrap().to_string();
    assert!(refused.contains(&a.address) && refused.contains("--reset-if-cloned"), "{refused}");

    let clone = launch(&format!("{flags} --reset-if-cloned"), copy).await;
    clone.until_healthy().await;
    assert_ne!(clone.node_id, "a");
    clone.stop().await;
    a.stop().await;
}

async fn warns_of(agent: &Running, other: &Running) {
    let members = other.get("/cluster/members").await.ok();
    let expected = format!(
        "another cluster with the same secret, {}",
        members["cluster_id"].as_str().unwrap()
    );
    until("it names the other cluster", || async {
        agent.get("/status").await.ok()["warnings"].to_string().contains(&expected).then_some(())
    })
    .await;
    assert!(agent.get("/health").await.json()["notice"].is_string());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_cluster_at_the_address_of_a_member_is_reported_by_both() {
    let a = start("--node-id a --slots 0 --voters 1").await;
    // On a loopback address of its own, no other test takes the port between the two agents.
    let machine = "--node-id b --slots 0 --listen 127.0.0.67:0";
    let b = start(&format!("{machine} --join {}", a.address)).await;
    let status = b.get("/status").await.ok();
    let (_, port) = status["peers"]["b"]["raft_address"].as_str().unwrap().split_once(':').unwrap();
    b.stop().await;
    let empty = start(&format!("{machine} --raft-port {port}")).await;
    warns_of(&empty, &a).await;
    warns_of(&a, &empty).await;
    empty.stop().await;
    a.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_waits_for_a_slow_write_of_addresses() {
    let disk = TempDir::new().unwrap();
    // The write blocks until the pipe has a reader.
    let pipe = disk.path().join("peers.partial");
    assert!(tokio::process::Command::new("mkfifo").arg(&pipe).status().await.unwrap().success());
    let a = launch("--slots 0", disk).await;
    a.until_healthy().await;
    let stopped = async {
        let disk = a.stop().await;
        (DataDir::open(disk.path()).map(drop), disk)
    };
    let slow_disk = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        tokio::fs::read(&pipe).await.unwrap()
    };
    let ((reopened, _disk), written) = tokio::join!(stopped, slow_disk);
    assert!(reopened.is_ok() && !written.is_empty(), "{reopened:?}");
}
