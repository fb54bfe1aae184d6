//! The CLI against one real agent: what it prints, and its exit statuses.

mod again;
mod any_game;
mod autoscale;
mod books;
mod builds;
mod checkpoints;
mod data;
mod doctor;
mod engines;
mod faults;
mod files;
mod go_gate;
mod kubectl;
mod large;
mod leaving;
mod login;
mod long_tests;
mod output;
mod programs;
mod result_files;
mod specs;
mod steering;
mod store;
mod team;
mod terminal;
mod tuning;
mod upload;
mod usage;
mod warm;

use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use ringrift_harness::agents::{Binaries, Cluster, SECRET, wait_for};
use serde_json::Value;
use terminal::Terminal;
use tokio::process::Command;

const AGREE_LIMIT: Duration = Duration::from_secs(30);

async fn ringrift(agent: &str, args: &[&str]) -> Output {
    let binaries = Binaries::locate(None).unwrap();
    Command::new(binaries.cli())
        .args(["--agent", agent, "--token", SECRET])
        .args(args)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .unwrap()
}

fn text(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).unwrap()
}

fn json(output: &Output) -> Value {
    assert!(output.status.success(), "{output:?}");
    serde_json::from_slice(&output.stdout).unwrap()
}

async fn one_agent(dir: &Path) -> (Cluster, String) {
    one_agent_with(dir, 2, &[]).await
}

async fn one_agent_with(dir: &Path, slots: usize, flags: &[String]) -> (Cluster, String) {
    agents(dir, 1, slots, flags).await
}

/// Starts agents, and waits until they agree. Also returns the address of the first one.
async fn agents(dir: &Path, count: usize, slots: usize, flags: &[String]) -> (Cluster, String) {
    let cluster =
        Cluster::start_with(Binaries::locate(None).unwrap(), dir, count, slots, flags).unwrap();
    let voters = if count == 2 { 1 } else { count };
    cluster.wait_until_agreed(voters, AGREE_LIMIT).await.unwrap();
    let address = cluster.agents[0].http.clone();
    (cluster, address)
}

#[tokio::test]
async fn a_cluster_that_does_not_answer_is_said_in_one_sentence_with_exit_status_3() {
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    for args in [&["status"][..], &["ls", "--json"], &["get", "w1"], &["submit", "--", "true"]] {
        let output = ringrift(&free.to_string(), args).await;
        assert_eq!(output.status.code(), Some(3), "{args:?}: {output:?}");
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(error.starts_with("ringrift: no agent replies at https://127.0.0.1:"), "{error}");
        assert_eq!(error.lines().count(), 1, "{error}");
    }
}

#[tokio::test]
async fn a_command_is_submitted_watched_listed_read_and_its_output_found() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;

    let script = "echo task $RINGRIFT_INDEX of $RINGRIFT_RUN";
    let submit =
        ["submit", "--run-id", "hello", "--count", "3", "--wait", "--", "sh", "-c", script];
    let output = ringrift(&agent, &submit).await;
    assert!(output.status.success(), "{output:?}");
    assert!(text(&output).starts_with("run hello succeeded: "), "{output:?}");

    let listed = json(&ringrift(&agent, &["ls", "--all", "--json"]).await);
    assert_eq!(listed["runs"][0]["run_id"], "hello");
    assert_eq!(listed["runs"][0]["done"], 3);
    assert!(text(&ringrift(&agent, &["ls"]).await).starts_with("no active runs"));

    let run = json(&ringrift(&agent, &["get", "hello", "--json"]).await);
    assert_eq!((&run["phase"], &run["total"]), (&"succeeded".into(), &3.into()));
    let item = json(&ringrift(&agent, &["get", "w1", "--json"]).await);
    assert_eq!((&item["status"], &item["run_id"]), (&"completed".into(), &"hello".into()));
    assert_eq!(text(&ringrift(&agent, &["logs", "w1"]).await).trim(), "task 0 of hello");
    assert_eq!(text(&ringrift(&agent, &["logs", "last/2"]).await).trim(), "task 2 of hello");

    let status = json(&ringrift(&agent, &["status", "--json"]).await);
    assert_eq!(status["status"]["leader_id"], "agent-1");
    assert_eq!(status["work"]["completed"], 3);
    assert!(
        text(&ringrift(&agent, &["status"]).await)
            .starts_with("leader agent-1, 1 of 1 voters alive")
    );
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn failure_refusal_and_cancellation_have_their_exit_statuses() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;

    let missing = ringrift(&agent, &["get", "nothing"]).await;
    assert_eq!(missing.status.code(), Some(1), "{missing:?}");
    assert!(String::from_utf8(missing.stderr).unwrap().contains("RUN_UNKNOWN"));

    let endless = ["submit", "--run-id", "endless", "--", "sleep", "3600"];
    assert!(ringrift(&agent, &endless).await.status.success());
    let cancelled = ringrift(&agent, &["cancel", "endless", "--json"]).await;
    assert_eq!(json(&cancelled)["phase"], "cancelled");
    let again = ringrift(&agent, &["submit", "--run-id", "endless", "--", "sleep", "1"]).await;
    assert_eq!(again.status.code(), Some(1), "another spec under the same id: {again:?}");

    let not_there = ringrift(&agent, &["submit", "--wait", "--", "/no/such/program"]).await;
    assert_eq!(not_there.status.code(), Some(4), "{not_there:?}");
    let said = String::from_utf8(not_there.stderr).unwrap();
    assert!(said.contains("/no/such/program"), "{said}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn what_cannot_begin_says_why_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let stderr =
        |output: &std::process::Output| String::from_utf8_lossy(&output.stderr).into_owned();

    let gpu = ringrift(&agent, &["submit", "--run-id", "gpu", "--gpus", "1", "--", "true"]).await;
    assert!(stderr(&gpu).contains("gpu waits: it needs 1 GPU"), "{gpu:?}");

    let set = ["queues", "set", "anna", "--max-running", "0", "--max-queued", "1"];
    assert!(ringrift(&agent, &set).await.status.success());
    for run in ["first", "mine"] {
        let submit = ["submit", "--queue", "anna", "--run-id", run, "--", "true"];
        assert!(ringrift(&agent, &submit).await.status.success());
        let begun = tokio::time::timeout(AGREE_LIMIT, async {
            while json(&ringrift(&agent, &["why", run, "--json"]).await)[0].is_null() {}
        });
        assert!(begun.await.is_ok(), "{run} has no reason to wait");
    }
    let why = ringrift(&agent, &["why", "mine/0"]).await;
    let expected = "mine waits: queue anna is full (1 waiting, limit 1)\n";
    assert_eq!((text(&why).as_str(), stderr(&why).as_str()), (expected, ""));

    let cancelled = text(&ringrift(&agent, &["cancel", "gpu", "first", "mine"]).await);
    assert_eq!(cancelled, "run gpu cancelled\nrun first cancelled\nrun mine cancelled\n");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

/// Five of 200 tasks fail and two hang, until a file is there.
const SWEEP: &str = r#"
[ -e "$FIXED" ] || case $RINGRIFT_INDEX in
    11 | 47 | 90 | 133 | 170) echo "boom in $RINGRIFT_INDEX" >&2; exit 7 ;;
    60 | 120) exec sleep 600 ;;
esac
echo "{\"loss\": NaN, \"square\": $((RINGRIFT_INDEX * RINGRIFT_INDEX))}"
"#;

#[tokio::test]
async fn two_hundred_commands_are_followed_to_their_end_while_an_agent_dies() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, asked) = agents(dir.path(), 3, 4, &[]).await;
    let other = cluster.agents[1].http.clone();
    let fixed = dir.path().join("fixed");
    let fixed_env = format!("FIXED={}", fixed.display());
    let submit = [
        "submit",
        "--wait",
        "--run-id",
        "sweep1",
        "--count",
        "200",
        "--timeout",
        "2s",
        "--env",
        &fixed_env,
        "--",
        "sh",
        "-c",
        SWEEP,
    ];
    let death = async {
        let client = cluster.client().unwrap();
        let begun = || async {
            let run = client.run("sweep1").await;
            Ok(run.is_ok_and(|run| run.done > 40).then_some(()))
        };
        wait_for("40 tasks", AGREE_LIMIT, begun).await.unwrap();
        cluster.agents[0].kill().await;
    };
    let ((code, seen), ()) = tokio::join!(Terminal::open(&asked, &submit).end(), death);
    assert_eq!(code, Some(4), "{seen}");
    let expected = "run sweep1 failed: 7 of 200 tasks failed, 193 are done; ";
    // The first failure is not that of task 11 if the killed agent had not reported it yet.
    for words in
        [expected, "of 200 tasks  00:", "/s  about ", "code 7; boom in ", "ringrift retry sweep1"]
    {
        assert!(seen.contains(words), "{words}: {seen}");
    }
    shows_failures_and_the_other_results(&other).await;

    let logs = ringrift(&other, &["logs", "sweep1"]).await;
    assert!(logs.status.success(), "the output that lies on the dead agent is left out: {logs:?}");
    assert!(text(&logs).contains("==> sweep1/199 done <=="), "{logs:?}");

    finds_another_agent(dir.path()).await;
    std::fs::write(&fixed, "").unwrap();
    let retried = ringrift(&other, &["retry", "sweep1"]).await;
    assert!(text(&retried).starts_with("7 tasks of sweep1 run again"), "{retried:?}");
    let waited = ringrift(&other, &["wait", "sweep1"]).await;
    assert_eq!(text(&waited).trim(), "run sweep1 succeeded: all 200 tasks done", "{waited:?}");
    let table = text(&ringrift(&other, &["results", "sweep1", "--format", "csv"]).await);
    let lines: Vec<&str> = table.lines().collect();
    assert_eq!((lines.len(), lines[0], lines[13]), (201, "task,loss,square", "12,,144"));
    let task = text(&ringrift(&other, &["get", "sweep1/11"]).await);
    assert!(task.contains("\"square\":121"), "{task}");
    let forgotten = ringrift(&other, &["forget", "sweep1"]).await;
    assert!(forgotten.status.success(), "{forgotten:?}");
    assert_eq!(ringrift(&other, &["get", "sweep1"]).await.status.code(), Some(1));
    cluster.stop().await;
}

async fn shows_failures_and_the_other_results(agent: &str) {
    let failed = text(&ringrift(agent, &["tasks", "sweep1", "--failed"]).await);
    let names: Vec<&str> =
        failed.lines().filter_map(|line| line.split_whitespace().next()).collect();
    let expected = [11, 47, 60, 90, 120, 133, 170].map(|index| format!("sweep1/{index}"));
    assert_eq!(names[1..], expected, "{failed}");
    assert!(failed.contains("the program exited with code 7"), "{failed}");
    let list = ringrift(agent, &["tasks", "sweep1", "--failed", "--json"]).await;
    let tasks =
        text(&list).lines().map(|line| serde_json::from_str(line).unwrap()).collect::<Vec<Value>>();
    let alive = tasks
        .iter()
        .find(|task| task["node_id"] != "agent-1" && task["error"].to_string().contains("boom"));
    if let Some(task) = alive {
        let log = ringrift(agent, &["logs", task["task"].as_str().unwrap()]).await;
        assert_eq!(text(&log).trim(), format!("boom in {}", task["index"]));
    }
    assert_eq!(failed.matches("did not end within 2.0 s").count(), 2, "{failed}");
    let table = text(&ringrift(agent, &["results", "sweep1", "--csv"]).await);
    assert_eq!(table.lines().count(), 1 + 193, "{table}");
}

/// No agent of this cluster has the default address, but one has written down where the others are.
async fn finds_another_agent(dir: &Path) {
    let peers = dir.join("agent-2").join("peers");
    let written = || async { Ok(peers.exists().then_some(())) };
    wait_for("the addresses are written", AGREE_LIMIT, written).await.unwrap();
    let state = dir.join("state");
    std::fs::create_dir_all(state.join("ringrift")).unwrap();
    std::fs::copy(&peers, state.join("ringrift/peers")).unwrap();
    let asked = Command::new(Binaries::locate(None).unwrap().cli())
        .args(["--token", SECRET, "status"])
        .env_remove("RINGRIFT_AGENTS")
        .env("XDG_STATE_HOME", &state)
        .output();
    let status = asked.await.unwrap();
    assert!(status.status.success(), "{status:?}");
}

#[tokio::test]
async fn a_gauntlet_is_watched_to_its_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    // An engine that lies where the command is typed.
    let runner = Binaries::locate(None).unwrap().match_runner();
    let engine = dir.path().join("engine.sh");
    std::fs::write(&engine, format!("exec {} engine\n", runner.display())).unwrap();
    let folder = dir.path().to_str().unwrap();
    let games = dir.path().join("games.pgn");
    let pgn = games.to_str().unwrap();
    let run = |expect: &'static str| {
        let agent = agent.clone();
        async move {
            let args = [
                "gauntlet",
                "run",
                "--run-id",
                "strong",
                "--candidate",
                "strong=own@nodes=1000",
                "--baseline",
                "weak=sh engine.sh@nodes=50",
                "--cwd",
                folder,
                "--pairs-min",
                "8",
                "--pairs-max",
                "40",
                "--elo1",
                "100",
                "--pgn",
                pgn,
                "--expect",
                expect,
            ];
            ringrift(&agent, &args).await
        }
    };
    let output = run("promote").await;
    assert!(output.status.success(), "{output:?}");
    let shown = text(&output);
    assert!(shown.contains("strong v weak") && shown.contains("verdict: PROMOTE"), "{shown}");
    let written = std::fs::read_to_string(&games).unwrap();
    assert!(written.matches("[White \"weak\"]").count() >= 8, "{written}");
    // The file and the run have the same pairs, or the file some that came after the verdict.
    let of_run = json(&ringrift(&agent, &["elo", "strong", "--anchor", "weak=0", "--json"]).await);
    let of_file = json(&ringrift(&agent, &["elo", "--file", pgn, "--export", "--json"]).await);
    let first = &of_run["pools"][0]["ratings"][0];
    assert!(first["name"] == "strong" && first["elo"].as_f64() > Some(100.0), "{of_run}");
    let pairs = ["ll", "ld", "level", "wd", "ww"].map(|count| of_file[count].as_u64().unwrap());
    assert!(Some(2 * pairs.iter().sum::<u64>()) >= first["games"].as_u64(), "{of_file} {of_run}");
    // The same run again is only looked at; another expectation is exit status 5.
    assert_eq!(run("reject").await.status.code(), Some(5));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_baseline_that_crashes_promotes_nobody_and_its_last_words_are_shown() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let script = r#"while read -r line; do
        case $line in go*) [ $((moves += 1)) -lt 3 ] || { echo out of memory >&2; break; } ;; esac
        echo "$line"
    done | ringrift-match engine"#;
    std::fs::write(dir.path().join("late.sh"), script).unwrap();
    // By their scores, the first would promote and the second would be inconclusive.
    for stop in ["--pairs-min 4 --elo1 200", "--pairs-max 3"] {
        let flags = format!("gauntlet run {stop} --candidate new=own@nodes=9 --baseline");
        let rest = ["old=bash late.sh@nodes=9", "--cwd", dir.path().to_str().unwrap()];
        let output = ringrift(&agent, &flags.split(' ').chain(rest).collect::<Vec<_>>()).await;
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(4), "{output:?}");
        assert!(
            said.contains("the baseline old crashed") && said.contains("out of memory"),
            "{said}"
        );
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_restore_that_cannot_write_its_name_can_be_tried_again() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = dir.path().join("data");
    let backup = concat!(env!("CARGO_MANIFEST_DIR"), "/../golden/backup-11.bin");
    // As on a full disk, files can be created but not written.
    let refused = Command::new("sh")
        .args(["-c", r#"trap '' XFSZ; ulimit -f 0; exec "$@""#, "sh"])
        .arg(Binaries::locate(None).unwrap().agent())
        .args(["restore", "--from", backup, "--data-dir"])
        .arg(&data_dir)
        .output()
        .await
        .unwrap();
    assert!(String::from_utf8_lossy(&refused.stderr).contains("node-id"), "{refused:?}");
    let restored = json(&restore(&["--from", backup], &data_dir).await);
    assert_eq!(restored["from_cluster_id"], "golden");
}

/// Runs `ringrift-agent restore`.
async fn restore(how: &[&str], data_dir: &Path) -> Output {
    let binaries = Binaries::locate(None).unwrap();
    Command::new(binaries.agent())
        .args(["restore", "--json"])
        .args(how)
        .arg("--data-dir")
        .arg(data_dir)
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .unwrap()
}

#[tokio::test]
async fn members_are_shown_and_a_backup_begins_a_new_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let waits = ["submit", "--run-id", "waits", "--label", "no=where", "--", "true"];
    assert!(ringrift(&agent, &waits).await.status.success());

    let members = json(&ringrift(&agent, &["cluster", "members", "--json"]).await);
    assert_eq!(members["members"][0]["part"], "leader");
    assert_eq!(members["voters_wanted"], 3);
    let shown = text(&ringrift(&agent, &["cluster", "members"]).await);
    assert!(shown.contains("1 of 3 voters"), "{shown}");
    let last = ringrift(&agent, &["cluster", "remove", "agent-1"]).await;
    assert_eq!(last.status.code(), Some(1), "the last voter stays: {last:?}");
    let snapshot = json(&ringrift(&agent, &["cluster", "snapshot", "--json"]).await);
    assert_eq!(snapshot["node_id"], "agent-1");

    let file = dir.path().join("backup");
    let backup = ["cluster", "backup", file.to_str().unwrap(), "--json"];
    let taken = json(&ringrift(&agent, &backup).await);
    assert_eq!(taken["cluster_id"], members["cluster_id"]);
    let again = ringrift(&agent, &backup).await;
    assert_eq!(again.status.code(), Some(2), "nothing is written over: {again:?}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());

    // If the others had gone for good, this agent would go on alone.
    let alone = json(&restore(&["--alone"], &dir.path().join("agent-1")).await);
    assert_eq!(alone["from_cluster_id"], members["cluster_id"]);
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let run = json(&ringrift(&agent, &["get", "waits", "--json"]).await);
    assert_eq!(run["phase"], "active", "{run}");
    let members = json(&ringrift(&agent, &["cluster", "members", "--json"]).await);
    assert_eq!(members["cluster_id"], alone["cluster_id"]);
    assert_eq!(cluster.stop().await, Vec::<String>::new());

    // The next cluster's agent-1 finds a directory under its own name.
    let other = tempfile::tempdir().unwrap();
    let data_dir = other.path().join("agent-1");
    let from = ["--node-id", "again", "--from", file.to_str().unwrap()];
    let restored = json(&restore(&from, &data_dir).await);
    assert_eq!(restored["index"], taken["index"]);
    assert_ne!(restored["cluster_id"], taken["cluster_id"]);
    let twice = restore(&from, &data_dir).await;
    assert_eq!(twice.status.code(), Some(1), "{twice:?}");
    let error = String::from_utf8(twice.stderr).unwrap();
    assert!(error.contains("is not empty"), "{error}");
    std::fs::write(data_dir.join("node-id"), "agent-1\n").unwrap();

    let (mut cluster, agent) = one_agent(other.path()).await;
    let run = json(&ringrift(&agent, &["get", "waits", "--json"]).await);
    assert_eq!(run["phase"], "active", "{run}");
    let said = wait_for("it says where it is", AGREE_LIMIT, || async {
        let now = json(&ringrift(&agent, &["cluster", "members", "--json"]).await);
        let is_here = now["members"][0]["http_address"] == agent.as_str();
        Ok(is_here.then_some(now))
    });
    assert_eq!(said.await.unwrap()["cluster_id"], restored["cluster_id"]);
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn the_python_client_passes_its_tests_on_a_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let output =
        Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/python/tests/run"))
            .env("RINGRIFT_AGENTS", &agent)
            .env("RINGRIFT_CLUSTER_AUTH_TOKEN", SECRET)
            .env("CLI_UNDER_TEST", Binaries::locate(None).unwrap().cli())
            .env("SECRETS_UNDER_TEST", dir.path().join("agent-1/secrets"))
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await
            .unwrap();
    let printed = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && printed.contains("\nOK"), "{printed}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
