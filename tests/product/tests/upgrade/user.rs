//! A user who keeps the command line and the Python package of the release.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Output};
use std::time::Duration;

use ringrift_harness::agents::{Binaries, Cluster, SECRET, wait_for};
use serde_json::Value;
use tokio::process::Command;

/// One round before the first replacement, and one after each. A Training trains one model in a round.
pub(super) const ROUNDS: u8 = 4;
pub(super) const ROUND_LIMIT: Duration = Duration::from_secs(120);

#[derive(Clone)]
pub(super) struct User {
    pub(super) cli: PathBuf,
    pub(super) dir: PathBuf,
    pub(super) agents: String,
}

impl User {
    pub(super) fn of_release(released: &Binaries, cluster: &Cluster, dir: &Path) -> Self {
        let extract = r#"git archive "$(cat tests/previous)" clients/python | tar -x -C "$0""#;
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let status =
            process::Command::new("sh").args(["-c", extract]).arg(dir).current_dir(root).status();
        assert!(status.unwrap().success(), "the test needs the whole git history");
        Self { cli: released.cli(), dir: dir.to_owned(), agents: cluster.addresses().join(",") }
    }

    /// Programs wait for this file, so they are running while their agents are replaced.
    pub(super) fn begin_round(&self, round: u8) {
        fs::write(self.dir.join(format!("round-{round}")), "").unwrap();
    }

    /// Returns the name of a new backup in the store.
    pub(super) async fn back_up(&self) -> String {
        let backup: Value =
            serde_json::from_str(&self.ok("cluster backup --store --json").await).unwrap();
        backup["name"].as_str().unwrap().to_owned()
    }

    /// Moves to a current agent that has only a backup. `store` is the flag.
    pub(super) async fn restore(self, store: &str, backup: &str) -> (Cluster, Self) {
        let disk = tempfile::tempdir_in(&self.dir).unwrap().keep();
        let flags = [store, "--restore", "--backup", backup].map(str::to_owned);
        let cluster =
            Cluster::start_with(Binaries::locate(None).unwrap(), &disk, 1, 4, &flags).unwrap();
        cluster.wait_until_agreed(1, ROUND_LIMIT).await.unwrap();
        let agents = cluster.addresses().join(",");
        (cluster, Self { agents, ..self })
    }

    /// Waits for the digests of a Training's models up to a generation.
    pub(super) async fn models(&self, id: &str, last: u8) -> Vec<String> {
        let trained = wait_for("the model is trained", ROUND_LIMIT, || async {
            let shown = self.ok(&format!("training show {id} --json")).await;
            let status: Value = serde_json::from_str(&shown).unwrap();
            let model = |at: usize| status["generations"][at]["model"].as_str().map(str::to_owned);
            (0..=last.into()).map(model).collect::<Option<_>>().map(Some).ok_or(shown)
        });
        trained.await.unwrap()
    }

    pub(super) async fn call(&self, token: &str, command: &str) -> Output {
        let mut cli = Command::new(&self.cli);
        cli.args(["--agent", &self.agents, "--token", token]).args(command.split(' '));
        cli.env("PYTHONPATH", self.dir.join("clients/python/src"));
        cli.current_dir(&self.dir).kill_on_drop(true).output().await.unwrap()
    }

    pub(super) async fn ok(&self, command: &str) -> String {
        let output = self.call(SECRET, command).await;
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }
}
