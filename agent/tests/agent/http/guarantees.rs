//! Guarantees that hold although agents differ in flags, clocks and roles.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use ringrift_system::clock::Clock;
use ringrift_wire::backup::{self, Head};
use ringrift_wire::status::Status;
use serde_json::json;
use tempfile::TempDir;

use super::harness::{launch_with, start, until, until_within};

#[tokio::test]
async fn a_task_that_outlives_its_agent_is_not_reassigned_while_it_runs() {
    let a = start("--node-id a --slots 0").await;
    let worker = format!("--slots 1 --client --join {}", a.address);
    let b = start(&format!("--node-id b --restarts-within 8 {worker}")).await;
    until("b has reported its time", || async {
        (a.get("/nodes").await.ok()["nodes"][0]["restarts_within_seconds"] == 8.0).then_some(())
    })
    .await;
    let dir = TempDir::new().unwrap();
    let script = "exec 9> lock; flock -n 9; echo $? >> began; exec sleep 600";
    let job = json!({ "argv": ["sh", "-c", script], "cwd": dir.path() });
    a.post("/runs", &json!({ "run_id": "long", "spec": { "job": job } })).await.ok();
    let began = |attempts| {
        let text = std::fs::read_to_string(dir.path().join("began")).ok();
        std::future::ready(text.filter(|text| text.lines().count() == attempts))
    };
    until("the task runs", || began(1)).await;
    let c = start(&format!("--node-id c {worker}")).await;
    let _directory = b.stop().await;
    // The leader also waits for the task's grace of 30 s.
    let locks = until_within(Duration::from_secs(120), "it runs again", || began(2)).await;
    assert_eq!(locks, "0\n0\n", "each attempt got the lock");
    c.stop().await;
    a.stop().await;
}

#[tokio::test]
async fn a_leader_with_a_fast_clock_keeps_the_time_of_the_cluster_and_is_reported() {
    let a = start("--node-id a --slots 0").await;
    let b = start(&format!("--node-id b --slots 0 --join {}", a.address)).await;
    let ahead = Box::leak(Box::new(AtomicU64::new(Clock::start().wall().0 + 3_600_000)));
    let flags = format!("--node-id fast --slots 0 --join {}", a.address);
    let fast = launch_with(&flags, TempDir::new().unwrap(), |_| {}, Clock::simulated(ahead)).await;
    a.post("/raft/lock/l", &json!({ "ttl_seconds": 600 })).await.ok();
    until("the fast one leads", || async {
        (a.post("/cluster/transfer", &json!({ "to": "fast" })).await.status == 200).then_some(())
    })
    .await;
    let warnings = until("a knows of the skew", || async {
        fast.post("/gossip/anti-entropy", &json!({})).await.ok();
        let status: Status = serde_json::from_value(a.get("/status").await.ok()).unwrap();
        let warnings = status
            .peers
            .iter()
            .filter_map(|(id, it)| Some(format!("{id} {}", it.clock_warning()?)));
        Some(warnings.collect::<Vec<_>>()).filter(|all| !all.is_empty())
    })
    .await;
    assert!(
        matches!(&warnings[..], [one] if one.starts_with("fast ") && one.contains("ahead")),
        "{warnings:?}"
    );
    assert_eq!(b.post("/raft/lock/l", &json!({})).await.problem().1, "LOCK_HELD");
    for agent in [fast, b, a] {
        agent.stop().await;
    }
}

/// Every file and directory under `path`, with its content.
fn tree(path: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let below = path.read_dir().into_iter().flatten().flat_map(|it| tree(&it.unwrap().path()));
    below.chain([(path.to_owned(), std::fs::read(path).ok())]).collect()
}

/// Runs a restore in `directory` that must fail and change nothing there. Returns its error.
async fn refused_restore(directory: &Path, flags: &str) -> String {
    let before = tree(directory);
    let mut command = tokio::process::Command::new(env!("CARGO_BIN_EXE_ringrift-agent"));
    command.arg("restore").args(flags.split(' ')).current_dir(directory);
    let output = command.output().await.unwrap();
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let after = tree(directory);
    let paths = before.keys().chain(after.keys());
    let changed: Vec<_> = paths.filter(|path| before.get(*path) != after.get(*path)).collect();
    assert!(changed.is_empty(), "{changed:?}");
    String::from_utf8(output.stderr).unwrap()
}

#[tokio::test]
async fn a_client_without_voters_names_the_learners_and_is_unchanged_by_a_restore() {
    let a = start("--node-id a --slots 0 --voters 1").await;
    let flags = |name| format!("--node-id {name} --slots 0 --voters 1 --join {}", a.address);
    let learners = [start(&flags("b")).await, start(&flags("c")).await];
    let client = start(&flags("d")).await;
    a.stop().await;
    until("the advice names the learners", || async {
        let advice = client.get("/runs").await.text;
        (advice.contains("of b, c has") || advice.contains("of c, b has")).then_some(())
    })
    .await;
    until("the client is unhealthy", || async {
        (client.get("/health").await.status == 503).then_some(())
    })
    .await;
    let directory = client.stop().await;
    let error = refused_restore(directory.path(), "--alone --data-dir .").await;
    assert!(error.contains("a voter or learner"), "{error}");
    for learner in learners {
        learner.stop().await;
    }
}

#[tokio::test]
async fn a_backup_with_right_checksums_and_unreadable_content_leaves_nothing() {
    let directory = TempDir::new().unwrap();
    let cluster_id = "old".to_owned();
    let node_id = "a".to_owned();
    let version = "test".to_owned();
    let head = Head { cluster_id, node_id, term: 1, index: 1, created_ms: 0, version };
    let mut bytes = backup::begin(&head).unwrap();
    bytes.extend(backup::block(&[7; 100]));
    bytes.extend(backup::end(100));
    std::fs::write(directory.path().join("backup"), bytes).unwrap();
    std::fs::create_dir(directory.path().join("empty")).unwrap();
    for data_dir in ["empty", "empty/new/agent"] {
        let error =
            refused_restore(directory.path(), &format!("--from backup --data-dir {data_dir}"))
                .await;
        assert!(error.contains("snapshot"), "{error}");
    }
}
