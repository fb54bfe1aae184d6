//! Output and results arrive whole, or the command says that they did not.

use std::process::Output;

use ringrift_harness::agents::{SECRET, wait_for};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use super::{AGREE_LIMIT, Terminal, agents, one_agent, one_agent_with, ringrift, text};

async fn run_script(agent: &str, run: &str, flags: &[&str], script: &str) -> Output {
    let submit = ["submit", "--wait", "--run-id", run];
    ringrift(agent, &[&submit, flags, &["--", "sh", "-c", script]].concat()).await
}

fn notes(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

#[tokio::test]
async fn a_csv_has_no_commands_for_a_spreadsheet_or_a_terminal() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    run_script(&agent, "a", &[], r#"printf %s '{"@a\u001b[31m": "=1+1", "b": -0.50}'"#).await;
    let guarded = ringrift(&agent, &["results", "a", "--csv"]).await;
    assert_eq!(text(&guarded), "task,'@a\x1b[31m,b\n0,'=1+1,-0.50\n");
    assert!(notes(&guarded).contains("2 cells"), "{guarded:?}");
    let raw = ringrift(&agent, &["results", "a", "--csv", "--raw"]).await;
    assert_eq!(text(&raw) + &notes(&raw), "task,@a\x1b[31m,b\n0,=1+1,-0.50\n");
    assert!(text(&ringrift(&agent, &["results", "a", "--json"]).await).contains(":\"=1+1\""));
    for flags in [&[][..], &["--csv"], &["--csv", "--raw"], &["--json"]] {
        let (_, shown) = Terminal::open(&agent, &[&["results", "a"], flags].concat()).end().await;
        assert!(shown.contains("\\u001b") && !shown.contains('\x1b'), "{shown:?}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_terminal_gets_the_colors_of_a_log_and_no_other_commands() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    run_script(&agent, "a", &[], r"printf '\033[32mINFO\033[0m \033[2J\033[31mopen'").await;
    let (_, shown) = Terminal::open(&agent, &["logs", "a"]).end().await;
    assert_eq!(shown, "\x1b[32mINFO\x1b[0m \\u001b[2J\x1b[31mopen\r\n\x1b[0m");
    let piped = ringrift(&agent, &["logs", "a"]).await;
    assert_eq!(text(&piped), "\x1b[32mINFO\x1b[0m \x1b[2J\x1b[31mopen");
    cluster.stop().await;
}

#[tokio::test]
async fn a_cancelled_task_keeps_its_log() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    ringrift(&agent, &["submit", "--run-id", "a", "--", "sh", "-c", "echo epoch; sleep 600"]).await;
    let log = || async { text(&ringrift(&agent, &["logs", "a/0"]).await) };
    let begun =
        wait_for("output", AGREE_LIMIT, || async { Ok((log().await == "epoch\n").then_some(())) });
    begun.await.unwrap();
    assert!(ringrift(&agent, &["cancel", "a"]).await.status.success());
    assert_eq!(log().await, "epoch\n");
    cluster.stop().await;
}

#[tokio::test]
async fn binary_output_arrives_unchanged_and_apart_from_standard_error() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 2, 1, &[]).await;
    let file = dir.path().join("bytes");
    let bytes = Vec::from_iter(0..=u8::MAX).repeat(400);
    std::fs::write(&file, &bytes).unwrap();
    let script =
        format!("for i in 1 2; do echo warning >&2; cat {}; sleep 0.3; done", file.display());
    // One of the two nodes is not the leader, which must then fetch the output.
    for node in ["agent-1", "agent-2"] {
        assert!(ringrift(&agent, &["drain", node, "--reason", "test"]).await.status.success());
        let run = run_script(&agent, node, &[], &script).await;
        assert!(run.stdout == bytes.repeat(2), "{}", notes(&run));
        assert_eq!(notes(&run).matches("warning\n").count(), 2);
        for flags in [&["--stdout"][..], &["--stdout", "--follow"]] {
            assert!(
                ringrift(&agent, &[&["logs", node], flags].concat()).await.stdout == run.stdout
            );
        }
        let both = ringrift(&agent, &["logs", node]).await.stdout;
        assert_eq!(both.len(), run.stdout.len() + 2 * "warning\n".len());
        assert!(ringrift(&agent, &["undrain", node]).await.status.success());
    }
    cluster.stop().await;
}

/// Passes a connection on to the agent, and breaks it after 1 MiB of replies, which only a log reaches.
async fn break_logs(client: TcpStream, agent: String) -> std::io::Result<u64> {
    let (mut requests, mut to_client) = client.into_split();
    let (replies, mut to_agent) = TcpStream::connect(agent).await?.into_split();
    let mut replies = replies.take(1 << 20);
    tokio::select! {
        sent = tokio::io::copy(&mut requests, &mut to_agent) => sent,
        sent = tokio::io::copy(&mut replies, &mut to_client) => sent,
    }
}

#[tokio::test]
async fn incomplete_standard_output_fails_with_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    run_script(&agent, "a", &["--count", "2"], "head -c 17000000 /dev/zero").await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxy = listener.local_addr().unwrap().to_string();
    let behind = agent.clone();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(break_logs(client, behind.clone()));
        }
    });
    for (address, cause) in [(&agent, "size limit"), (&proxy, proxy.as_str())] {
        for flags in [&["a/0"][..], &["a/0", "--follow"], &["a"]] {
            let logs = ringrift(address, &[&["logs", "--stdout"], flags].concat()).await;
            let said = notes(&logs);
            assert!(!logs.status.success() && said.contains(cause), "{flags:?}: {said}");
        }
    }
    assert!(ringrift(&agent, &["logs", "a/0"]).await.status.success());
    cluster.stop().await;
}

#[tokio::test]
async fn games_are_appended_to_a_file_once() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let file = dir.path().join("games.pgn");
    let earlier = "[Result \"1-0\"]\n\n1. e4 1-0";
    std::fs::write(&file, earlier).unwrap();
    let broken = "gauntlet run --candidate a=./missing@nodes=9 --baseline b=own@nodes=9";
    let good = "tournament run --run-id t --pairs 1 --plies-max 20 --contestant a=own@nodes=9 --contestant b=own@nodes=5";
    for (command, games) in [(broken, 0), (good, 2), (good, 2)] {
        let args = Vec::from_iter(command.split(' ').chain(["--pgn", file.to_str().unwrap()]));
        let run = ringrift(&agent, &args).await;
        let written = std::fs::read_to_string(&file).unwrap();
        assert!(written.starts_with(earlier), "{written}");
        assert_eq!(written.matches("\n\n[Event ").count(), games, "{run:?}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_request_that_is_too_large_gets_its_refusal() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let file = dir.path().join("job.yaml");
    std::fs::write(&file, format!("spec:\n job:\n  argv: [echo, {}]", "x".repeat(3 << 20)))
        .unwrap();
    let run = ringrift(&agent, &["submit", "-f", file.to_str().unwrap()]).await;
    assert!(run.status.code() == Some(1) && notes(&run).contains("too large"), "{run:?}");
    // Like Python's, this client reads only when it has sent everything.
    let body = vec![b' '; 32 << 20];
    let head = format!(
        "POST /runs HTTP/1.1\r\nhost: {agent}\r\nauthorization: Bearer {SECRET}\r\ncontent-length: {}\r\n\r\n",
        body.len()
    );
    let mut socket = TcpStream::connect(&agent).await.unwrap();
    let mut status = [0; 12];
    socket.write_all(&[head.into_bytes(), body].concat()).await.unwrap();
    socket.read_exact(&mut status).await.unwrap();
    assert_eq!(String::from_utf8_lossy(&status), "HTTP/1.1 413");
    cluster.stop().await;
}

#[tokio::test]
async fn reserved_cpus_size_thread_pools_unless_the_user_does() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &["--cpus=4".to_owned()]).await;
    for (run, flags, expected) in [
        ("none", &[][..], ","),
        ("half", &["--cpu=0.5"], "1,1"),
        ("more", &["--cpu=2.5"], "2,2"),
        ("mkl", &["--cpu=2", "--env=MKL_NUM_THREADS=7"], "2,7"),
        ("omp", &["--cpu=2", "--env=OMP_NUM_THREADS=7"], "7,"),
    ] {
        let run = run_script(&agent, run, flags, "echo $OMP_NUM_THREADS,$MKL_NUM_THREADS").await;
        assert_eq!(text(&run).trim(), expected, "{run:?}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_script_with_crlf_is_explained() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let cwd = ["--cwd", dir.path().to_str().unwrap()];
    run_script(&agent, "a", &cwd, r"printf '#!/bin/sh\r\n' > job; chmod +x job").await;
    let args = ["submit", "--wait", cwd[0], cwd[1], "--", "./job"];
    let said = notes(&ringrift(&agent, &args).await);
    assert!(said.contains("CRLF"), "{said}");
    cluster.stop().await;
}
