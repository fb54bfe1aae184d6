//! Starts an agent in a process of its own.
#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

pub(crate) const AGENT: &str = env!("CARGO_BIN_EXE_ringrift-agent");

/// Runs the command with free ports. Returns the process, which is killed when dropped, and its address.
pub(crate) async fn launch(command: &mut Command, data_dir: &Path) -> (Child, String) {
    command.args(["--listen", "127.0.0.1:0", "--swim-port", "0", "--raft-port", "0"]);
    command.arg("--data-dir").arg(data_dir).stdout(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let greeting = tokio::time::timeout(Duration::from_secs(60), lines.next_line()).await;
    let greeting = greeting.unwrap().unwrap().unwrap();
    let stored = data_dir.canonicalize().unwrap().display().to_string();
    assert!(greeting.ends_with(&format!("keeps its data in {stored}")), "{greeting}");
    let address = greeting.split("http://").nth(1).and_then(|rest| rest.split(' ').next());
    (child, address.unwrap().to_owned())
}
