//! A Training, blobs and tokens, which each version takes over from the other. The released command line makes the requests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::time::Duration;

use ringrift_tests::agents::{Binaries, Cluster, SECRET, wait_for};
use serde_json::{Value, json};
use tokio::process::Command;

/// The Training trains one model before the first replacement, and one after each.
const GENERATIONS: u8 = 4;
const GENERATION_LIMIT: Duration = Duration::from_secs(120);
/// More than one block.
const BLOB_BYTES: usize = 5 << 20;

pub(super) struct Stored {
    cli: PathBuf,
    agents: String,
    dir: PathBuf,
    rounds: Vec<Round>,
}

/// The things that one version stored.
struct Round {
    digest: String,
    valid_token: String,
    revoked_token: String,
}

impl Stored {
    pub(super) async fn begin(released: &Binaries, cluster: &Cluster, dir: &Path) -> Self {
        let agents = cluster.addresses().join(",");
        let mut stored =
            Self { cli: released.cli(), agents, dir: dir.to_owned(), rounds: Vec::new() };
        let players = "--contestant a=own@nodes=9 --contestant b=own@nodes=5";
        stored.ok(&format!("tournament run --run-id old --pairs 2 --plies-max 20 {players}")).await;
        stored.start_training("carried").await;
        stored.check_and_add().await;
        stored
    }

    /// Checks all that was stored, stores more, and lets the Training train its next model.
    pub(super) async fn check_and_add(&mut self) {
        for (number, round) in (1..).zip(&self.rounds) {
            self.ok(&format!("data get {} copy", round.digest)).await;
            assert!(fs::read(self.dir.join("copy")).unwrap() == vec![number; BLOB_BYTES]);
            fs::remove_file(self.dir.join("copy")).unwrap();
            for (token, command, status) in [
                (&round.valid_token, "ls", 0),
                (&round.valid_token, "submit true", 1),
                (&round.revoked_token, "ls", 1),
            ] {
                let output = self.call(token, command).await;
                assert_eq!(output.status.code(), Some(status), "{number}, {command}: {output:?}");
            }
        }
        let number = u8::try_from(self.rounds.len() + 1).unwrap();
        fs::write(self.dir.join("blob"), vec![number; BLOB_BYTES]).unwrap();
        self.rounds.push(Round {
            digest: self.ok(&format!("data put blob --name blob-{number}")).await,
            valid_token: self.ok(&format!("token create valid-{number} --role read")).await,
            revoked_token: self.ok(&format!("token create revoked-{number} --role read")).await,
        });
        self.ok(&format!("token revoke revoked-{number}")).await;
        fs::write(self.dir.join(format!("train-{number}")), "").unwrap();
        self.models("carried", number).await;
    }

    /// The Training has the models of one that no upgrade disturbed. The current command line finds the release's games in the logs.
    pub(super) async fn finish(mut self) {
        self.start_training("undisturbed").await;
        let carried = self.models("carried", GENERATIONS).await;
        assert_eq!(carried, self.models("undisturbed", GENERATIONS).await);
        self.cli = Binaries::locate(None).unwrap().cli();
        assert_eq!(self.ok("games old").await.matches("[Result ").count(), 4);
    }

    async fn start_training(&self, id: &str) {
        let hexzero = Binaries::locate(None).unwrap().cli().with_file_name("hexzero");
        // The trainer waits for a file, so it runs while its agent is replaced.
        let train = "until [ -e $0/train-$RINGRIFT_GENERATION ]; do sleep 0.1; done; exec $1 train";
        let spec = json!({
            "seed": 1, "generations": GENERATIONS, "lag": 0,
            "initial": { "program": { "argv": [hexzero, "init"] } },
            "generation": { "games": 16, "games_per_shard": 8 },
            "play": { "argv": [hexzero, "play"] },
            "train": { "argv": ["sh", "-c", train, self.dir, hexzero] },
            "gate": {
                "limit": { "nodes": 4 },
                "play": { "runner": { "argv": [hexzero, "pair"] } },
                "stop": { "pairs_min": 4, "pairs_max": 8 },
            },
        });
        fs::write(self.dir.join("t.json"), json!({ "training_id": id, "spec": spec }).to_string())
            .unwrap();
        self.ok("training start -f t.json").await;
    }

    /// Waits for the digests of the models up to a generation.
    async fn models(&self, id: &str, last: u8) -> Vec<String> {
        let trained = wait_for("the model is trained", GENERATION_LIMIT, || async {
            let shown = self.ok(&format!("training show {id} --json")).await;
            let status: Value = serde_json::from_str(&shown).unwrap();
            let model = |at: usize| status["generations"][at]["model"].as_str().map(str::to_owned);
            (0..=last.into()).map(model).collect::<Option<_>>().map(Some).ok_or(shown)
        });
        trained.await.unwrap()
    }

    async fn call(&self, token: &str, command: &str) -> Output {
        let mut cli = Command::new(&self.cli);
        cli.args(["--agent", &self.agents, "--token", token]).args(command.split(' '));
        cli.current_dir(&self.dir).kill_on_drop(true).output().await.unwrap()
    }

    async fn ok(&self, command: &str) -> String {
        let output = self.call(SECRET, command).await;
        assert!(output.status.success(), "{command}: {output:?}");
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }
}
