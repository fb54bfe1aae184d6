//! The command line at a terminal and in pipes.

use std::process::Stdio;

use ringrift_harness::agents::{Binaries, SECRET};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};

use super::{AGREE_LIMIT, json, one_agent, ringrift, text};

/// `ringrift` on a terminal, which `script` of util-linux makes.
pub(super) struct Terminal {
    script: Child,
    seen: Vec<u8>,
}

/// The command as a line for a shell.
fn line(agent: &str, args: &[&str]) -> String {
    let cli = Binaries::locate(None).unwrap().cli();
    let words = [&[cli.to_str().unwrap(), "--agent", agent, "--token", SECRET], args].concat();
    let quoted: Vec<_> =
        words.iter().map(|it| format!("'{}'", it.replace('\'', "'\\''"))).collect();
    quoted.join(" ")
}

impl Terminal {
    pub(super) fn open(agent: &str, args: &[&str]) -> Self {
        let line = format!("stty cols 200 rows 40; exec {}", line(agent, args));
        let script = Command::new("script")
            .args(["--quiet", "--return", "--command", &line, "/dev/null"])
            .envs([("TERM", "xterm"), ("SHELL", "/bin/sh")])
            .env_remove("NO_COLOR")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        Self { script: script.unwrap(), seen: Vec::new() }
    }

    fn text(&self) -> String {
        String::from_utf8_lossy(&self.seen).into_owned()
    }

    /// Reads until these words have come, and then types.
    async fn reply(&mut self, words: &str, keys: &str) {
        let read = tokio::time::timeout(AGREE_LIMIT, async {
            while !self.text().contains(words) {
                let read = self.script.stdout.as_mut().unwrap().read_buf(&mut self.seen).await;
                assert!(read.unwrap() > 0, "no {words:?} in {}", self.text());
            }
        });
        assert!(read.await.is_ok(), "no {words:?} in {}", self.text());
        self.script.stdin.as_mut().unwrap().write_all(keys.as_bytes()).await.unwrap();
    }

    /// Returns the exit status, and all that the terminal has shown.
    pub(super) async fn end(mut self) -> (Option<i32>, String) {
        self.script.stdout.as_mut().unwrap().read_to_end(&mut self.seen).await.unwrap();
        (self.script.wait().await.unwrap().code(), self.text())
    }
}

#[tokio::test]
async fn a_gauntlet_says_why_it_waits_and_how_to_come_back_and_top_cancels_it() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let args =
        "gauntlet run --run-id big --gpus 64 --candidate a=own@nodes=9 --baseline b=own@nodes=9";
    let mut terminal = Terminal::open(&agent, &args.split(' ').collect::<Vec<_>>());
    terminal.reply("waits: it needs 64 GPUs", "\u{3}").await;
    let (code, seen) = terminal.end().await;
    assert!(code == Some(130) && seen.contains("Watch: ringrift wait big"), "{code:?} {seen}");

    let client = cluster.client().unwrap();
    let ended = client.get::<serde_json::Value>("/runs/big?wait_seconds=60");
    let mut top = Terminal::open(&agent, &["top"]);
    let (ended, ()) = tokio::join!(ended, top.reply("gauntlet", "cyq"));
    assert_eq!(ended.unwrap()["phase"], "cancelled");
    assert_eq!(top.end().await.0, Some(0));

    let mut slip = Terminal::open(&agent, &["submit", "--count", "1000000", "--", "true"]);
    slip.reply("submit 1000000 tasks?", "\n").await;
    assert_eq!(slip.end().await.0, Some(1));
    assert_eq!(json(&ringrift(&agent, &["ls", "--json"]).await)["count"], 0);
    cluster.stop().await;
}

#[tokio::test]
async fn a_closed_pipe_ends_a_command_without_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let wide = ["submit", "--wait", "--count", "9", "--", "printf", "{\"x\": \"%50000s\"}", "x"];
    assert!(ringrift(&agent, &wide).await.status.success());
    for args in [&["results", "last", "--csv"][..], &["results", "last"], &["logs", "last"]] {
        let pipe = format!("set -o pipefail; {} | head -c 1", line(&agent, args));
        let output = Command::new("bash").args(["-c", &pipe]).output().await.unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{args:?}: {output:?}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn completions_manuals_and_the_probe_need_no_agent() {
    let dir = tempfile::tempdir().unwrap();
    let nobody = "127.0.0.1:1";
    assert!(text(&ringrift(nobody, &["completions", "bash"]).await).contains("--max-failures"));
    assert!(ringrift(nobody, &["man", dir.path().to_str().unwrap()]).await.status.success());
    assert!(dir.path().join("ringrift-submit.1").exists());
    assert!(json(&ringrift(nobody, &["node", "probe"]).await)["gpus"].is_array());
}
