//! Checkpoints and logs of tasks whose nodes go away.

use std::time::Duration;

use ringrift_harness::agents::{Cluster, wait_for};
use serde_json::Value;
use tempfile::TempDir;

use super::{agents, ringrift, text};

const LIMIT: Duration = Duration::from_secs(120);
/// `store` repeats the call, since a loaded machine can look like an outage.
const PRELUDE: &str = r#"
state=$RINGRIFT_CHECKPOINT/state
store() { until ringrift checkpoint --json 2>&1 | grep -q '"stored"'; do sleep 0.2; done; }
await() { until [ -e "$1" ]; do sleep 0.1 & wait; done; }
"#;

/// Agents with one run, `long`, whose tasks work in the test's directory.
struct Fleet {
    cluster: Cluster,
    dir: TempDir,
}

impl Fleet {
    async fn start(count: usize, flags: &[String]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let fleet = Self { cluster: agents(dir.path(), count, 1, flags).await.0, dir };
        // This needs the format that has checkpoints.
        fleet.until("data quota default --mib 9", "").await;
        fleet
    }

    async fn submit(&self, flags: &str, script: &str) {
        let script = format!("{PRELUDE}{script}");
        let mut words =
            vec!["submit", "--run-id", "long", "--cwd", self.dir.path().to_str().unwrap()];
        words.extend(flags.split(' ').chain(["--", "sh", "-c", &script]));
        let output = ringrift(&self.cluster.addresses().join(","), &words).await;
        assert!(output.status.success(), "{output:?}");
    }

    /// Repeats a command until it succeeds and prints this text. Returns all that it printed.
    async fn until(&self, command: &str, wanted: &str) -> String {
        let look = || async {
            let output =
                ringrift(&self.cluster.addresses().join(","), &Vec::from_iter(command.split(' ')))
                    .await;
            let is_right = output.status.success() && text(&output).contains(wanted);
            if is_right { Ok(Some(text(&output))) } else { Err(format!("{output:?}")) }
        };
        wait_for(command, LIMIT, look).await.unwrap()
    }

    async fn file(&self, name: &str) -> String {
        let look = || async { Ok(std::fs::read_to_string(self.dir.path().join(name)).ok()) };
        wait_for(name, LIMIT, look).await.unwrap()
    }

    fn signal(&self, name: &str) {
        std::fs::write(self.dir.path().join(name), "").unwrap();
    }

    /// The agent of the first task, once that has this status.
    async fn holder(&self, status: &str) -> usize {
        let item: Value = serde_json::from_str(&self.until("get w1 --json", status).await).unwrap();
        self.cluster.agents.iter().position(|it| item["claimed_by"] == it.node_id).unwrap()
    }
}

#[tokio::test]
async fn an_evicted_task_continues_elsewhere_and_its_output_outlives_both_nodes() {
    let mut fleet = Fleet::start(3, &[]).await;
    let script = r#"
        echo "start $RINGRIFT_ATTEMPT"
        [ -e "$state" ] && exec cat "$state"
        trap 'echo saved >"$state"; echo notice >&2; exit 75' TERM
        touch begun; await never"#;
    fleet.submit("--on-disconnect continue", script).await;
    fleet.file("begun").await;
    let first = fleet.holder("running").await;
    fleet.cluster.agents[first].stop().await;
    let second = fleet.holder("completed").await;
    assert_eq!(fleet.until("logs long", "").await, "start 2\nsaved\n");
    assert!(fleet.until("logs long --attempt 1", "notice").await.contains("start 1\n"));
    assert_eq!(fleet.until("logs long --attempt 1 --stdout", "").await, "start 1\n");

    fleet.cluster.restart(first).unwrap();
    fleet.cluster.agents[second].kill().await;
    fleet.until("logs long", "stored end of the output]\nstart 2\nsaved\n").await;
    fleet.cluster.stop().await;
}

#[tokio::test]
async fn a_task_that_is_ended_while_it_writes_or_fails_gets_its_last_whole_checkpoint() {
    let mut fleet = Fleet::start(1, &[]).await;
    let script = r#"
        [ -e "$state" ] || { echo whole >"$state"; store; }
        echo "$RINGRIFT_ATTEMPT $(cat "$state")" >>seen
        [ -e mended ] && exit
        echo half >"$state"
        case $RINGRIFT_ATTEMPT in 2) trap '' TERM ;; 3) exit 1 ;; esac
        touch "begun-$RINGRIFT_ATTEMPT"; await never"#;
    fleet.submit("--grace 1s", script).await;
    for name in ["begun-1", "begun-2"] {
        fleet.file(name).await;
        fleet.holder("running").await;
        fleet.cluster.agents[0].stop().await;
        fleet.cluster.restart(0).unwrap();
    }
    fleet.holder("failed").await;
    fleet.signal("mended");
    fleet.until("retry long --wait", "").await;
    assert_eq!(fleet.file("seen").await, "1 whole\n2 whole\n3 whole\n1 whole\n");
    fleet.cluster.stop().await;
}

#[tokio::test]
async fn calls_during_an_outage_return_and_the_latest_is_stored_afterwards() {
    let mut fleet = Fleet::start(3, &[]).await;
    let script = r#"
        set -e; await outage
        for step in 1 2; do echo $step >"$state"; ringrift checkpoint --json >>calls; done
        echo half >"$state"; touch called; await never"#;
    fleet.submit("--on-disconnect continue", script).await;
    let holder = fleet.holder("running").await;
    let others = [1, 2].map(|step| (holder + step) % 3);
    for other in others {
        fleet.cluster.agents[other].kill().await;
    }
    fleet.signal("outage");
    fleet.file("called").await;
    assert_eq!(fleet.file("calls").await, "{\"status\":\"deferred\"}\n".repeat(2));
    others.into_iter().for_each(|other| fleet.cluster.restart(other).unwrap());
    let item: Value =
        serde_json::from_str(&fleet.until("get long/0 --json", "\"checkpoint\":").await).unwrap();
    let digest = item["checkpoint"].as_str().unwrap();
    let into = fleet.dir.path().join("fetched");
    fleet.until(&format!("data get {digest} {}", into.display()), "").await;
    assert_eq!(fleet.file("fetched/state").await, "2\n");
    fleet.until("cancel long", "").await;
    fleet.cluster.stop().await;
}

#[tokio::test]
async fn a_task_keeps_its_directory_while_its_agent_restarts() {
    let mut fleet = Fleet::start(1, &["--restarts-within=15".to_owned()]).await;
    let script = r#"
        [ -e "$state" ] && exec cat "$state"
        echo kept >"$state"; await alone
        ringrift checkpoint --json >call && touch called
        store; exit 1"#;
    fleet.submit("--attempts 2", script).await;
    fleet.holder("running").await;
    fleet.cluster.agents[0].kill().await;
    fleet.signal("alone");
    fleet.file("called").await;
    assert_eq!(fleet.file("call").await, "{\"status\":\"skipped\"}\n");
    fleet.cluster.restart(0).unwrap();
    fleet.until("logs long --attempt 2", "kept").await;
    fleet.cluster.stop().await;
}

#[tokio::test]
async fn short_tasks_never_see_the_files_of_others() {
    let mut fleet = Fleet::start(1, &[]).await;
    let script = r#"[ ! -e "$state" ] && { [ $((RINGRIFT_INDEX % 7)) != 0 ] || : >"$state"; }"#;
    fleet.submit("--count 200 --wait", script).await;
    fleet.cluster.stop().await;
}

#[tokio::test]
async fn times_and_links_survive_a_call_and_an_eviction() {
    let mut fleet = Fleet::start(1, &[]).await;
    let script = r#"
        here=$PWD; cd "$RINGRIFT_CHECKPOINT"
        case $RINGRIFT_ATTEMPT in
        1) mkdir old; echo 9 >old/net; ln -s "$PWD/old/net" best; touch -d @1000.5 old/net old; store; exit 1 ;;
        2) trap 'ln -s "$PWD/old" last; exit 75' TERM; touch "$here/begun"; await never ;;
        3) stat -c %.1Y old old/net; readlink best last ;;
        esac"#;
    fleet.submit("--attempts 2", script).await;
    fleet.file("begun").await;
    fleet.holder("running").await;
    fleet.cluster.agents[0].stop().await;
    fleet.cluster.restart(0).unwrap();
    fleet.holder("completed").await;
    assert_eq!(fleet.until("logs long", "").await, "1000.5\n1000.5\nold/net\nold\n");
    fleet.cluster.stop().await;
}

#[tokio::test]
async fn a_torn_checkpoint_costs_no_attempt_and_the_directory_keeps_its_path() {
    let fleet = Fleet::start(1, &[]).await;
    let script = r#"
        realpath "$RINGRIFT_CHECKPOINT" >> paths
        case $(cat "$state" 2>/dev/null) in
            whole) echo "resumed on $RINGRIFT_NODE with port $RINGRIFT_FREE_PORT"; exit;;
            torn) exit 1;;
        esac
        echo whole >"$state"; store; echo torn >"$state"
        trap 'exit 1' TERM; touch begun; await never"#;
    fleet.submit("--attempts 1", script).await;
    fleet.file("begun").await;
    let node = &fleet.cluster.agents[0].node_id;
    fleet.until(&format!("drain {node} --deadline 1s --wait"), "").await;
    fleet.until(&format!("undrain {node}"), "").await;
    fleet.until("wait long", "").await;
    let log = fleet.until("logs long/0", &format!("resumed on {node} with port ")).await;
    assert!(log.contains("which may be half-written, and fell back to blake3:"), "{log}");
    assert!(log.split_whitespace().last().unwrap().parse::<u16>().is_ok(), "{log}");
    let paths = fleet.file("paths").await;
    let first = paths.lines().next().unwrap();
    assert_eq!(Vec::from_iter(paths.lines()), [first; 3]);
}
