//! The ways in which a cluster tells of its own faults.

use ringrift_harness::agents::{Cluster, SECRET, wait_for};
use serde_json::{Value, json};

use super::{AGREE_LIMIT, one_agent, one_agent_with, ringrift, text};

async fn events(cluster: &Cluster, kinds: &str, count: usize) -> Vec<Value> {
    let client = cluster.client().unwrap();
    let path = format!("/events?kinds={kinds}");
    let look = || async {
        let page: Value = client.get(&path).await.map_err(|error| error.to_string())?;
        Ok(page["events"].as_array().filter(|it| it.len() >= count).cloned())
    };
    wait_for(kinds, AGREE_LIMIT, look).await.unwrap()
}

#[tokio::test]
async fn the_file_for_a_report_has_no_secret_and_no_text_of_a_user() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) =
        one_agent_with(dir.path(), 1, &["--webhook-url=http://127.0.0.1:1/sesame".to_owned()])
            .await;
    for line in [
        "submit --wait --run-id sweep --env KEY=sesame -- cat /sesame",
        "submit --run-id later --gpus 8 -- sesame",
        "notify send sesame",
        "drain agent-1 --reason sesame",
    ] {
        let output = ringrift(&agent, &Vec::from_iter(line.split(' '))).await;
        assert!(matches!(output.status.code(), Some(0 | 4)), "{output:?}");
    }
    let failed = || async {
        Ok(text(&ringrift(&agent, &["notify", "ls"]).await).contains("no reply").then_some(()))
    };
    wait_for("the receiver has an error", AGREE_LIMIT, failed).await.unwrap();
    let file = dir.path().join("debug.json");
    assert!(ringrift(&agent, &["debug", "-o", file.to_str().unwrap()]).await.status.success());
    let packed = std::fs::read_to_string(&file).unwrap();
    for part in [
        "\"sweep\"",
        "node_drained",
        "it is drained",
        "cgroups",
        "no reply",
        "ringrift_wanted_slots",
        "ringrift_wanted_gpus",
    ] {
        assert!(packed.contains(part), "{part} is missing in {packed}");
    }
    assert!(!packed.contains("sesame") && !packed.contains(SECRET), "{packed}");
    cluster.stop().await;
    assert_eq!(
        ringrift(&agent, &["debug", "-o", file.to_str().unwrap()]).await.status.code(),
        Some(3)
    );
    assert!(std::fs::read_to_string(file).unwrap().contains("no agent replied at"));
}

#[tokio::test]
async fn a_leader_that_cannot_store_a_manifest_says_so_and_goes_on_when_it_can() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let program = |script: &str| json!({ "argv": ["sh", "-c", format!("echo $$ > $RINGRIFT_OUT; {script}")] });
    let pause = format!(
        "ringrift --agent {agent} --token {SECRET} training pause t; echo '{{\"positions\": 1}}'"
    );
    let spec = json!({
        "initial": { "program": program("") }, "generation": { "games": 1, "games_per_shard": 1 }, "lag": 0,
        "play": program(&pause), "train": { "argv": ["sleep", "600"] }, "window": { "positions_min": 1, "positions_max": 1 },
        "gate": { "limit": { "nodes": 1 }, "play": { "runner": { "argv": ["true"] } } },
    });
    cluster
        .client()
        .unwrap()
        .post::<_, Value>("/trainings", &json!({ "training_id": "t", "spec": spec }))
        .await
        .unwrap();
    events(&cluster, "run_ended", 2).await;
    let blobs = dir.path().join("agent-1/data");
    let aside = dir.path().join("aside");
    std::fs::rename(&blobs, &aside).unwrap();
    std::fs::write(&blobs, "no folder").unwrap();
    assert!(ringrift(&agent, &["training", "resume", "t"]).await.status.success());
    let told = events(&cluster, "HANDLER_FAILED,DAEMON_STATUS_CHANGED", 2).await;
    assert_eq!(
        (&told[0]["kind"], &told[1]["data"]["status"]),
        (&json!("step_failed"), &json!("failing"))
    );
    let shown = async || text(&ringrift(&agent, &["training", "show", "t"]).await);
    assert!(shown().await.contains("the next step cannot begin: "), "{}", shown().await);
    std::fs::remove_file(&blobs).unwrap();
    std::fs::rename(aside, blobs).unwrap();
    assert_eq!(events(&cluster, "DAEMON_STATUS_CHANGED", 2).await[1]["data"]["status"], "running");
    events(&cluster, "TRAINING_STARTED", 1).await;
    assert!(!shown().await.contains("cannot begin"));
    cluster.stop().await;
}

#[tokio::test]
async fn a_limit_that_is_near_is_shown_with_its_users_but_not_to_strangers() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let client = cluster.client().unwrap();
    assert!(ringrift(&agent, &["queues", "set", "hungry"]).await.status.success());
    let add_kinds = async |numbers: std::ops::Range<u32>| {
        for first in numbers.clone().step_by(1_000) {
            let item = |number| json!({ "work_type": format!("kind{number}"), "queue": "hungry" });
            let items = Vec::from_iter((first..numbers.end.min(first + 1_000)).map(item));
            client.post::<_, Value>("/work/add_batch", &json!({ "items": items })).await.unwrap();
        }
    };
    let status = async || text(&ringrift(&agent, &["status"]).await);
    add_kinds(0..3_276).await;
    assert!(!status().await.contains("a limit"));

    add_kinds(3_276..3_277).await;
    let figures = "the cluster has 3277 of at most 4096 kinds of unfinished work (80 %)";
    let named = format!("{figures}; the largest user is queue hungry (3277)");
    let doctor = ringrift(&agent, &["doctor", "--no-tasks"]).await;
    assert!(doctor.status.success(), "{doctor:?}");
    let event = events(&cluster, "limit_near", 1).await.remove(0);
    assert_eq!(event["severity"], "warning");
    for shown in [status().await, text(&doctor), event.to_string()] {
        assert!(shown.contains(&named) && shown.contains("ringrift cancel"), "{shown}");
    }
    let fetch = async |path: &str, header: &str| {
        let url = format!("http://{agent}{path}");
        let flags = ["-sS", "--noproxy", "*", "-H", header, &url];
        text(&tokio::process::Command::new("curl").args(flags).output().await.unwrap())
    };
    assert!(fetch("/dashboard", &format!("X-RingRift-Auth: {SECRET}")).await.contains(&named));
    for path in ["/status", "/dashboard"] {
        let shown = fetch(path, "X-Stranger: yes").await;
        assert!(shown.contains(figures) && !shown.contains("hungry"), "{shown}");
    }
    assert!(!fetch("/cluster/limits", "X-Stranger: yes").await.contains("hungry"));

    add_kinds(3_277..4_096).await;
    assert_eq!(events(&cluster, "limit_near", 2).await[1]["severity"], "error");
    assert!(status().await.contains("a limit is reached"));
    assert!(!ringrift(&agent, &["doctor", "--no-tasks"]).await.status.success());
    assert!(ringrift(&agent, &["cancel", "w1"]).await.status.success());
    add_kinds(4_096..4_097).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_submission_names_the_full_disk_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &["--disk-limit=1".to_owned()]).await;
    events(&cluster, "node_drained", 1).await;
    let output = ringrift(&agent, &["submit", "--", "true"]).await;
    assert!(String::from_utf8_lossy(&output.stderr).contains("and its limit is 1 %"), "{output:?}");
    cluster.stop().await;
}
