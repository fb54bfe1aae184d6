//! Agents as processes of their own, ended by signals.

use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::{Child, Command};

use super::harness::{http, until};
use crate::launcher::{AGENT, launch};

/// An agent in a process of its own, killed when dropped.
pub(crate) struct Process {
    pub(crate) child: Child,
    pub(crate) address: String,
    pub(crate) directory: TempDir,
}

pub(crate) async fn spawn(flags: &str, directory: TempDir) -> Process {
    spawn_by(Command::new(AGENT), flags, directory).await
}

/// An agent that may open so many files.
pub(crate) async fn spawn_with_files(files: u32, flags: &str, directory: TempDir) -> Process {
    let mut limited = Command::new("sh");
    let script = format!("ulimit -n {files}; exec \"$@\"");
    limited.args(["-c", &script, "sh", AGENT]);
    spawn_by(limited, flags, directory).await
}

async fn spawn_by(mut command: Command, flags: &str, directory: TempDir) -> Process {
    command.args(["--slots", "0", "--insecure-no-token"]).args(flags.split_whitespace());
    let (child, address) = launch(command.stderr(Stdio::null()), directory.path()).await;
    Process { child, address, directory }
}

impl Process {
    pub(crate) async fn get(&self, path: &str) -> Option<Value> {
        let reply = http().get(format!("http://{}{path}", self.address)).send().await.ok()?;
        reply.json().await.ok()
    }

    pub(crate) async fn add(&self, body: &Value) -> (u16, Value) {
        let request = http().post(format!("http://{}/work/add", self.address));
        let reply = request.json(body).send().await.unwrap();
        (reply.status().as_u16(), reply.json().await.unwrap())
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let pid = self.child.id().and_then(|id| Pid::from_raw(id.try_into().unwrap()));
        kill_process(pid.expect("the agent runs"), signal).unwrap();
    }
}

/// The agents n1, n2 and n3. The first one leads.
pub(crate) async fn three_voters() -> [Process; 3] {
    three_voters_with("").await
}

pub(crate) async fn three_voters_with(flags: &str) -> [Process; 3] {
    let first = spawn(&format!("--node-id n1 {flags}"), TempDir::new().unwrap()).await;
    let join = |name: &str| format!("--node-id {name} --join {} {flags}", first.address);
    let second = spawn(&join("n2"), TempDir::new().unwrap()).await;
    let third = spawn(&join("n3"), TempDir::new().unwrap()).await;
    until("three vote", || async {
        let status = third.get("/status").await?;
        (status["voter_node_ids"].as_array()?.len() == 3).then_some(())
    })
    .await;
    [first, second, third]
}

#[tokio::test]
async fn a_killed_leader_costs_one_slow_request_and_no_work() {
    let [first, second, third] = three_voters().await;
    let item = json!({ "key": "k", "config": { "n": 1 } });
    let (status, added) = third.add(&item).await;
    assert_eq!((status, &added["status"]), (200, &json!("added")));

    first.signal(Signal::KILL);
    let (status, again) = third.add(&item).await;
    assert_eq!(status, 200, "one request outlasts the election: {again}");
    assert_eq!((&again["status"], &again["work_id"]), (&json!("exists"), &added["work_id"]));

    // The killed one comes back as a follower, under new ports.
    let Process { mut child, address: _, directory } = first;
    child.wait().await.unwrap();
    let back = spawn(&format!("--join {}", second.address), directory).await;
    until("n1 is back under its own name", || async {
        let status = back.get("/status").await?;
        (status["node_id"] == "n1" && status["alive_peers"] == 3 && status["role"] == "follower")
            .then_some(())
    })
    .await;
    let (status, again) = back.add(&item).await;
    assert_eq!((status, &again["work_id"]), (200, &added["work_id"]));
}

#[tokio::test]
async fn signals_end_an_agent_politely() {
    for signal in [Signal::TERM, Signal::INT] {
        let mut agent = spawn("", TempDir::new().unwrap()).await;
        until("the agent leads", || async {
            (agent.get("/health").await?["healthy"] == true).then_some(())
        })
        .await;
        agent.signal(signal);
        let status = tokio::time::timeout(Duration::from_secs(30), agent.child.wait()).await;
        let status = status.expect("an agent must stop").unwrap();
        assert_eq!(status.code(), Some(0), "after {signal:?}: {status}");
    }
}
