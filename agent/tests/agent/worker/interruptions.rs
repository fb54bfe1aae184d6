//! Outages, and the time between SIGTERM and SIGKILL.

use std::time::Duration;

use ringrift_core::time::Span;
use serde_json::{Value, json};

use super::queue::{Agent, Told};
use super::{Bench, completed, failed};

const LEASE: Span = Span::seconds(4);
/// Saving takes longer than a lease. The outer shell dies at SIGTERM.
const SAVES: &str = r#"sh -c 'trap "sleep 5; touch $OUTSIDE/saved; exit" TERM; echo $$ > $OUTSIDE/pid
    while :; do sleep 0.1; done' 2>/dev/null; true"#;
const DEAF: &str =
    "trap 'touch $OUTSIDE/asked' TERM; echo $$ > $OUTSIDE/pid; while :; do sleep 0.1; done";

impl Bench {
    /// Starts w1 with these further fields, and returns its process.
    async fn begin(&self, script: &str, mut config: Value, timeout_seconds: f64) -> i32 {
        config["argv"] = json!(["sh", "-c", script]);
        config["env"] = json!({ "OUTSIDE": self.root.path() });
        self.give("w1", "process", config, timeout_seconds);
        self.running().await
    }

    fn has(&self, file: &str) -> bool {
        self.root.path().join(file).exists()
    }

    async fn expect_release(&self) {
        assert_eq!(self.ended("w1", 1).await, [Told::Release("w1".to_owned())]);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_task_that_continues_outlives_its_lease() {
    let bench = Bench::new(Span::seconds(1)).await;
    bench.agent.with(|script| script.is_mute = true);
    bench
        .begin(
            "echo $$ > $OUTSIDE/pid; sleep 2; echo {}",
            json!({ "on_disconnect": "continue" }),
            600.0,
        )
        .await;
    assert_eq!(bench.ended("w1", 1).await, [completed("w1", json!({}))]);
    bench.end().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_kind_of_stop_leaves_the_grace() {
    let stopped = async |cause: &str, config: Value| {
        let bench = Bench::new(LEASE).await;
        bench.begin(SAVES, config, 600.0).await;
        bench.agent.with(|script| match cause {
            "drain" => script.is_drained = true,
            "cancel" => {
                script.lost = ["w1".into()].into();
                script.in_grace = vec!["w1".into()];
            }
            _ => bench.cancel.cancel(),
        });
        bench.expect_release().await;
        assert!(bench.has("saved"), "{cause}");
        bench.end().await;
    };
    let timed_out = async {
        let bench = Bench::new(LEASE).await;
        bench.begin(SAVES, json!({ "grace_seconds": 60 }), 63.0).await;
        let error = "the attempt did not end within 2.7 s and was stopped";
        assert_eq!(bench.ended("w1", 1).await, [failed("w1", error, true)]);
        assert!(bench.has("saved"));
        bench.end().await;
    };
    let never_adopted = async {
        let root = tempfile::tempdir().unwrap();
        let bench =
            Bench::restarted(Span::seconds(30), Duration::from_secs(1), root, Agent::default())
                .await;
        let pid = bench.begin(SAVES, json!({}), 600.0).await;
        bench.cancel.cancel();
        bench.expect_gone(pid).await;
        assert!(bench.has("saved"));
    };
    let cancelled = stopped("cancel", json!({ "grace_seconds": 60 }));
    tokio::join!(
        stopped("drain", json!({})),
        stopped("SIGTERM", json!({})),
        cancelled,
        timed_out,
        never_adopted
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_grace_ends_with_its_time_or_with_the_claim() {
    for (grace_seconds, is_lost) in [(1, false), (3_600, true)] {
        let bench = Bench::new(LEASE).await;
        let config = json!({ "grace_seconds": grace_seconds, "on_disconnect": "continue" });
        let pid = bench.begin(DEAF, config, 9_000.0).await;
        bench.agent.with(|script| script.is_drained = true);
        if is_lost {
            bench.agent.until(|_| bench.has("asked")).await;
            bench.agent.with(|script| script.lost.insert("w1".to_owned()));
        }
        bench.expect_gone(pid).await;
        bench.expect_release().await;
        bench.end().await;
    }
}
