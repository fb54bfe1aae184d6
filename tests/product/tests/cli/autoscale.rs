//! `ringrift autoscale`, whose machines are agents on loopback with a reusable join token.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use ringrift_harness::agents::{Binaries, SECRET, wait_for};
use serde_json::Value;
use tokio::process::{Child, Command};

use super::{one_agent_with, ringrift, text};

const LIMIT: Duration = Duration::from_secs(120);
const STOP: &str = "echo $RINGRIFT_NODE_ID >>stops";

fn autoscale(dir: &Path, agent: &str, start: &str, flags: &str) -> Child {
    let binaries = Binaries::locate(None).unwrap();
    let log = File::options().create(true).append(true).open(dir.join("log")).unwrap();
    let mut command = Command::new(binaries.cli());
    command.args(["--agent", agent, "--token", SECRET, "autoscale", "--state-dir", "state"]);
    command.args(["--start", start, "--stop", STOP]).args(flags.split(' '));
    command.current_dir(dir).env("AGENT", binaries.agent()).env("XDG_STATE_HOME", dir);
    command.stdout(log.try_clone().unwrap()).stderr(log).kill_on_drop(true).spawn().unwrap()
}

async fn logged(dir: &Path, part: &str, times: usize) -> String {
    let read = || async {
        let log = fs::read_to_string(dir.join("log")).unwrap();
        if log.matches(part).count() >= times { Ok(Some(log)) } else { Err(log) }
    };
    wait_for(part, LIMIT, read).await.unwrap()
}

#[tokio::test]
async fn machines_follow_the_work_across_a_restart_of_the_autoscaler() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let (cluster, agent) = one_agent_with(dir, 0, &[]).await;
    let token = text(&ringrift(&agent, &["ca", "invite", "--reusable"]).await);
    let start = format!(
        "timeout 240 \"$AGENT\" --data-dir $RINGRIFT_NODE_ID --listen 127.0.0.1:0 --swim-port 0 --raft-port 0 \
         --slots 1 --disk-limit 100 --join {agent} --join-token {}",
        token.trim()
    );
    // The tasks end only when two of them have begun, so both machines must work.
    let task =
        "touch began-$RINGRIFT_INDEX; until [ $(ls began-* | wc -l) -gt 1 ]; do sleep 0.1; done";
    let submit = [
        "submit",
        "--run-id",
        "job",
        "--count",
        "5",
        "--cwd",
        dir.to_str().unwrap(),
        "sh",
        "-c",
        task,
    ];
    assert!(ringrift(&agent, &submit).await.status.success());

    let mut first = autoscale(dir, &agent, &start, "--max 2");
    let waited = tokio::time::timeout(LIMIT, ringrift(&agent, &["wait", "job"])).await;
    assert!(waited.is_ok_and(|output| output.status.success()), "{}", logged(dir, "", 0).await);
    assert_eq!(autoscale(dir, &agent, &start, "--max 2").wait().await.unwrap().code(), Some(1));
    logged(dir, "another autoscaler", 1).await;
    first.kill().await.unwrap();

    let mut second = autoscale(dir, &agent, &start, "--min 1 --max 2");
    let names = logged(dir, "starting", 2).await;
    let kept = names.lines().filter_map(|line| line.strip_prefix("starting ")).min().unwrap();
    let is_kept = || async {
        let lock = cluster.client().unwrap().get::<Value>(&format!("/raft/lock/keep.{kept}")).await;
        Ok(lock.ok().filter(|lock| lock["held"] == true))
    };
    wait_for("the minimum is kept", LIMIT, is_kept).await.unwrap();
    second.kill().await.unwrap();

    let _third = autoscale(dir, &agent, &start, "--max 2 --idle-timeout 1s");
    let log = logged(dir, "stopped auto-", 2).await;
    for (part, count) in [("starting", 2), ("adopting", 4), ("it has left", 2)] {
        assert_eq!(log.matches(part).count(), count, "{log}");
    }
    assert_eq!(fs::read_to_string(dir.join("stops")).unwrap().lines().count(), 2);
}

#[tokio::test]
async fn a_failed_start_is_shown_and_cleaned_up() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let (_cluster, agent) = one_agent_with(dir, 0, &[]).await;
    let mut wrong = autoscale(dir, &agent, "true", "--min 2 --max 1");
    assert_eq!(wrong.wait().await.unwrap().code(), Some(2));
    assert_eq!(autoscale(dir, &agent, "", "--max 1").wait().await.unwrap().code(), Some(2));
    let _scaler = autoscale(dir, &agent, "echo quota exceeded >&2; exit 3", "--min 1 --max 1");
    let log = logged(dir, "stopped auto-", 1).await;
    assert!(log.contains("quota exceeded") && log.contains("backing off for 30 s"), "{log}");
}

#[tokio::test]
async fn the_start_command_of_an_earlier_autoscaler_ends_with_its_machine() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let (_cluster, agent) = one_agent_with(dir, 0, &[]).await;
    let start = "until [ -s state/running/.$RINGRIFT_NODE_ID ]; do sleep 0.1; done
        flock renting sh -c 'echo renting >>log; sleep 240'";
    let mut first = autoscale(dir, &agent, start, "--min 1 --max 1");
    logged(dir, "renting", 1).await;
    first.kill().await.unwrap();
    assert!(autoscale(dir, &agent, start, "--max 0").wait().await.unwrap().success());
    let has_ended = || async { Ok(File::open(dir.join("renting")).unwrap().try_lock().ok()) };
    wait_for("the start command has ended", LIMIT, has_ended).await.unwrap();
}
