//! A Training, games, blobs and tokens, which each version takes over from the other.

use std::fs;

use ringrift_harness::agents::Binaries;
use serde_json::json;

use super::user::{ROUNDS, User};

/// More than one block.
const BLOB_BYTES: usize = 5 << 20;

pub(super) struct Stored {
    rounds: Vec<Round>,
}

/// The things that one version stored.
struct Round {
    digest: String,
    valid_token: String,
    revoked_token: String,
}

impl Stored {
    pub(super) async fn begin(user: &User) -> Self {
        let players = "--contestant a=own@nodes=9 --contestant b=own@nodes=5";
        user.ok(&format!("tournament run --run-id old --pairs 2 --plies-max 20 {players}")).await;
        start_training(user, "carried").await;
        let mut stored = Self { rounds: Vec::new() };
        stored.check_and_add(user).await;
        check_round(user, 1).await;
        stored
    }

    pub(super) async fn check_blobs(&self, user: &User) {
        for (number, round) in (1..).zip(&self.rounds) {
            user.ok(&format!("data get {} copy", round.digest)).await;
            assert!(fs::read(user.dir.join("copy")).unwrap() == vec![number; BLOB_BYTES]);
            fs::remove_file(user.dir.join("copy")).unwrap();
        }
    }

    /// Checks all that was stored, and stores more.
    pub(super) async fn check_and_add(&mut self, user: &User) {
        self.check_blobs(user).await;
        for (number, round) in (1..).zip(&self.rounds) {
            for (token, command, status) in [
                (&round.valid_token, "ls", 0),
                (&round.valid_token, "submit true", 1),
                (&round.revoked_token, "ls", 1),
            ] {
                let output = user.call(token, command).await;
                assert_eq!(output.status.code(), Some(status), "{number}, {command}: {output:?}");
            }
        }
        let number = u8::try_from(self.rounds.len() + 1).unwrap();
        fs::write(user.dir.join("blob"), vec![number; BLOB_BYTES]).unwrap();
        self.rounds.push(Round {
            digest: user.ok(&format!("data put blob --name blob-{number}")).await,
            valid_token: user.ok(&format!("token create valid-{number} --role read")).await,
            revoked_token: user.ok(&format!("token create revoked-{number} --role read")).await,
        });
        user.ok(&format!("token revoke revoked-{number}")).await;
    }
}

pub(super) async fn check_round(user: &User, round: u8) {
    user.models("carried", round).await;
}

/// The Training has the models of one that no upgrade disturbed. The current command line finds the release's games.
pub(super) async fn finish(user: &User) {
    start_training(user, "undisturbed").await;
    assert_eq!(user.models("carried", ROUNDS).await, user.models("undisturbed", ROUNDS).await);
    let upgraded = User { cli: Binaries::locate(None).unwrap().cli(), ..user.clone() };
    assert_eq!(upgraded.ok("games old").await.matches("[Result ").count(), 4);
}

async fn start_training(user: &User, id: &str) {
    let hexzero = Binaries::locate(None).unwrap().cli().with_file_name("hexzero");
    let train = "until [ -e $0/round-$RINGRIFT_GENERATION ]; do sleep 0.1; done; exec $1 train";
    let spec = json!({
        "seed": 1, "generations": ROUNDS, "lag": 0,
        "initial": { "program": { "argv": [hexzero, "init"] } },
        "generation": { "games": 16, "games_per_shard": 8 },
        "play": { "argv": [hexzero, "play"] },
        "train": { "argv": ["sh", "-c", train, user.dir, hexzero] },
        "gate": {
            "limit": { "nodes": 4 },
            "play": { "runner": { "argv": [hexzero, "pair"] } },
            "stop": { "pairs_min": 4, "pairs_max": 8 },
        },
    });
    fs::write(user.dir.join("t.json"), json!({ "training_id": id, "spec": spec }).to_string())
        .unwrap();
    user.ok("training start -f t.json").await;
}
