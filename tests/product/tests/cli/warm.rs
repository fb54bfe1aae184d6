//! The processes of a Training with persistent players.

use std::path::Path;
use std::time::Duration;

use ringrift_harness::agents::wait_for;
use serde_json::json;

use super::{one_agent_with, ringrift, text};

const TIMEOUT: Duration = Duration::from_secs(240);

/// Runs a Training of three generations on one slot, and waits until its programs have ended. Returns how often
/// the programs with each of these names were started.
async fn starts(names: [&str; 3], gpus: u32, share_gpus: bool) -> [usize; 3] {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--gpus".to_owned(), "1".to_owned()];
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &flags).await;
    let project = dir.path().join("project");
    let file = dir.path().join("spec.json");
    let log = dir.path().join("starts");
    std::fs::create_dir(&project).unwrap();
    std::fs::write(project.join("roles.py"), include_str!("warm/roles.py")).unwrap();
    let argv = |name: &str| json!(["python3", "roles.py", name, log]);
    let [play, train, judge] = names.map(argv);
    let resources = json!({ "gpus": gpus });
    let spec = json!({
        "upload": project, "generations": 3, "lag": 0, "share_gpus": share_gpus,
        "generation": { "games": 3, "games_per_shard": 1 },
        "initial": { "program": { "argv": argv("init") } },
        "play": { "argv": play, "persistent": true, "resources": resources },
        "train": { "argv": train, "resources": resources },
        "gate": {
            "limit": { "nodes": 1 }, "stop": { "elo1_milli": 200_000, "pairs_min": 10 },
            "play": { "runner": { "argv": judge }, "players": 3, "window": 4 },
        },
        "rating": { "pairs": 3 },
    });
    std::fs::write(&file, json!({ "training_id": "t", "spec": spec }).to_string()).unwrap();
    let started = ringrift(&agent, &["training", "start", "--file", file.to_str().unwrap()]).await;
    assert!(started.status.success(), "{started:?}");
    let completion = || async {
        let status = super::json(&ringrift(&agent, &["training", "show", "t", "--json"]).await);
        if status["phase"] == "complete" {
            Ok(Some(status))
        } else {
            Err(status["why"].to_string())
        }
    };
    let status = wait_for("the Training is complete", TIMEOUT, completion).await.unwrap();
    assert_eq!(status["champion"], 3, "{status}");
    for run in ["t.g3.play", "t.g3.train"] {
        let results = text(&ringrift(&agent, &["results", run, "--json"]).await);
        assert!(results.contains(r#""entropy":"NaN""#), "{results}");
    }
    let log = std::fs::read_to_string(log).unwrap();
    let started: Vec<_> = log.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let gone = || async {
        Ok(started.iter().all(|(_, pid)| !Path::new("/proc").join(pid).exists()).then_some(()))
    };
    wait_for("its programs have ended", TIMEOUT, gone).await.unwrap();
    assert_eq!(cluster.stop().await, Vec::<String>::new());
    names.map(|name| started.iter().filter(|(own, _)| *own == name).count())
}

#[tokio::test]
async fn a_slot_starts_its_player_and_its_judge_once() {
    assert_eq!(starts(["player", "trainer", "judge"], 0, false).await, [1, 3, 1]);
}

#[tokio::test]
async fn a_player_and_a_judge_with_one_command_are_one_process() {
    assert_eq!(starts(["both", "trainer", "both"], 0, false).await, [1, 3, 1]);
}

#[tokio::test]
async fn an_idle_player_leaves_its_gpu_to_the_trainer() {
    assert_eq!(starts(["player", "trainer", "judge"], 1, false).await, [3, 3, 1]);
}

#[tokio::test]
async fn it_stays_if_the_spec_says_that_both_fit() {
    assert_eq!(starts(["player", "trainer", "judge"], 1, true).await, [1, 3, 1]);
}
