//! The description of a program, from flags and files to the config that a worker gets.

use std::fs;

use ringrift_client::Client;
use ringrift_harness::agents::SECRET;
use serde_json::{Value, json};

use super::{AGREE_LIMIT, one_agent_with, ringrift, text};

const JOB: &str = "
apiVersion: ringrift.dev/v1alpha1
kind: Job
metadata: {name: job}
spec: {template: {command: [x], upload: 007, setup: make}, graceSeconds: 5}
";
const TRAINING: &str = "
training_id: training
spec:
  upload: 007
  setup: make
  initial: {program: {argv: [x]}}
  generation: {games: 1, games_per_shard: 1}
  play: {argv: [x]}
  train: {argv: [x]}
  gate: {limit: {nodes: 1}}
";

async fn succeed(agent: &str, line: &str) -> String {
    let output = ringrift(agent, &Vec::from_iter(line.split(' '))).await;
    assert!(output.status.success(), "{line}: {output:?}");
    text(&output)
}

async fn claim(agent: &str, request: &Value) -> Value {
    let client = Client::new(&[agent.to_owned()], Some(SECRET.to_owned()), AGREE_LIMIT).unwrap();
    client.post("/work/claim", request).await.unwrap()
}

#[tokio::test]
async fn tasks_and_pairs_get_the_same_snapshot_and_no_path_of_the_submitter() {
    let state = tempfile::tempdir().unwrap();
    let project = tempfile::tempdir().unwrap();
    let (_cluster, agent) = one_agent_with(state.path(), 0, &[]).await;
    fs::create_dir(project.path().join("007")).unwrap();
    for (name, content) in [("007/x", "code"), ("job.yaml", JOB), ("training.yaml", TRAINING)] {
        fs::write(project.path().join(name), content).unwrap();
    }
    let root = project.path().display();
    let digest = succeed(&agent, &format!("data put --snapshot {root}/007")).await;
    let upload = format!("--upload {root}/007 --setup make --env A=b");
    let long = "--on-disconnect continue --grace 2m --output plots";
    let players = "--contestant a=./x@nodes=1 --contestant b=./x@nodes=1 --pairs 1";
    for (run, line) in [
        ("typed", format!("submit --run-id typed --virtual-env /venv {upload} {long} x")),
        ("job", format!("submit -f {root}/job.yaml --env A=b {long}")),
        ("training", format!("training start -f {root}/training.yaml --env A=b {long}")),
        ("games", format!("tournament run --run-id games --detach {players} {upload}")),
    ] {
        succeed(&agent, &line).await;
        let request =
            json!({ "node_id": "n", "max_items": 2, "wait_seconds": 25, "lease_seconds": 300 });
        let claimed = claim(&agent, &request).await;
        let config = &claimed["items"][0]["config"];
        let fields =
            |paths: &[&str]| json!(Vec::from_iter(paths.iter().map(|it| config.pointer(it))));
        assert_eq!(
            fields(&["/upload", "/setup", "/env/A", "/env/PATH", "/cwd"]),
            json!([digest.trim(), "make", "b", null, null]),
            "{run}"
        );
        if run != "games" {
            assert_eq!(
                fields(&["/on_disconnect", "/grace_seconds", "/output"]),
                json!(["continue", 120, ["plots"]]),
                "{run}"
            );
        }
        assert!(succeed(&agent, &format!("get {run}")).await.contains(digest.trim()), "{run}");
    }
}

#[tokio::test]
async fn why_names_the_node_that_lacks_the_directory_and_the_flag() {
    let state = tempfile::tempdir().unwrap();
    let (_cluster, agent) = one_agent_with(state.path(), 0, &[]).await;
    succeed(&agent, "submit --run-id r --cwd /project --count 9 x").await;
    claim(&agent, &json!({ "node_id": "laptop", "wait_seconds": 25 })).await;
    claim(&agent, &json!({ "node_id": "rented", "capabilities": ["no folder /project"] })).await;
    let why = succeed(&agent, "why r").await;
    let expected =
        "node rented is left out: it lacks the directory /project; send it with --upload";
    assert!(why.contains(expected), "{why}");
}
