//! The plugin of kubectl. A script stands in for kubectl, and names the agent's own port as the forwarded one.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::process::Stdio;

use ringrift_harness::agents::{Binaries, SECRET};
use rustix::process::{Pid, Signal, kill_process, test_kill_process};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::one_agent;

const KUBECTL: &str = r#"#!/bin/sh
case "$1 $2" in
  "get services") echo ringrift ringrift-token ;;
  "get secret") printf %s "$SECRET" ;;
  port-forward*) echo $$ "$5" >>"$0.pid"; echo "Forwarding from $AGENT -> 8770"; exec sleep 120 ;;
esac
"#;

#[tokio::test]
async fn ui_forwards_its_port_again_until_it_is_stopped() {
    let dir = tempfile::tempdir().unwrap();
    let kubectl = dir.path().join("kubectl");
    let plugin = dir.path().join("kubectl-ringrift");
    fs::write(&kubectl, KUBECTL).unwrap();
    fs::set_permissions(&kubectl, fs::Permissions::from_mode(0o755)).unwrap();
    symlink(Binaries::locate(None).unwrap().cli(), &plugin).unwrap();
    let (_cluster, agent) = one_agent(dir.path()).await;
    let path = format!("{}:/usr/bin:/bin", dir.path().display());
    let mut child = Command::new(&plugin)
        .args(["ui", "--print"])
        .envs([("PATH", path.as_str()), ("AGENT", agent.as_str()), ("SECRET", SECRET)])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut notes = BufReader::new(child.stderr.take().unwrap()).lines();
    let note = notes.next_line().await.unwrap().unwrap();
    assert!(note.contains("Ctrl-C"), "{note}");
    let start = async |number| loop {
        let starts = fs::read_to_string(kubectl.with_extension("pid")).unwrap();
        if let Some((pid, ports)) = starts.lines().nth(number).and_then(|line| line.split_once(' '))
        {
            break (Pid::from_raw(pid.parse().unwrap()).unwrap(), ports.to_owned());
        }
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    };
    kill_process(start(0).await.0, Signal::TERM).unwrap();
    let (forward, ports) = start(1).await;
    assert_eq!(format!("127.0.0.1:{ports}"), format!("{agent}:http"), "the same port");
    kill_process(Pid::from_raw(child.id().unwrap().try_into().unwrap()).unwrap(), Signal::TERM)
        .unwrap();
    let output = child.wait_with_output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    assert!(output.stdout.starts_with(format!("http://{agent}/").as_bytes()), "{output:?}");
    assert!(test_kill_process(forward).is_err(), "kubectl must end with the plugin");
}
