//! Machines that come and go: votes, learner places and blobs stay with those that remain.

use std::time::Duration;

use reqwest::Method;
use ringrift_core::time::Span;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::harness::{Running, launch_set, send, until};

/// Starts an agent whose leader waits briefly. It does not ask the agent, which may be changing its role.
async fn hasty(name: &str, flags: &str, first: Option<&Running>, directory: TempDir) -> Running {
    let join = first.map(|it| format!("--join {}", it.address)).unwrap_or_default();
    let flags = format!("--node-id {name} --disk-limit 100 {flags} {join}");
    launch_set(&flags, directory, |config| config.voters.rules.warm_for = Span::seconds(5)).await
}

/// Starts an agent and waits until it has this part.
async fn member(name: &str, flags: &str, first: Option<&Running>, part: &str) -> Running {
    let agent = hasty(name, &format!("--slots 0 {flags}"), first, TempDir::new().unwrap()).await;
    agent.until_healthy().await;
    until_part(&agent, name, Some(part)).await;
    agent
}

/// The leader counts as a voter.
async fn until_part(asked: &Running, name: &str, part: Option<&str>) {
    until(&format!("{name} is {part:?}"), || async {
        let listed = asked.get("/cluster/members").await.json();
        let found = listed["members"].as_array()?.iter().find(|it| it["node_id"] == name);
        let found =
            found.and_then(|it| it["part"].as_str()).map(|it| it.replace("leader", "voter"));
        (found.as_deref() == part).then_some(())
    })
    .await;
}

async fn tell_to_leave(asked: &Running, name: &str) {
    let path = format!("/nodes/{name}/drain");
    let drain = json!({ "reason": "returned", "leave": true });
    until("the order is taken", || async {
        (asked.put(&path, &drain).await.status == 200).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_laptop_takes_the_vote_of_rented_machines_and_outlives_them() {
    let founder = member("founder", "--until 2999-01-01T00:00:00Z", None, "voter").await;
    let laptop = member("laptop", "", Some(&founder), "voter").await;
    until_part(&laptop, "founder", Some("learner")).await;
    let late = member("late", "--exit-when-idle 1h", Some(&laptop), "learner").await;
    until_part(&laptop, "founder", Some("learner")).await;
    founder.stop().await;
    late.stop().await;
    assert_eq!(laptop.post("/work/add", &json!({})).await.ok()["status"], "added");
    laptop.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_machine_keeps_copies_and_its_loss_stops_nothing() {
    let head = member("head", "", None, "voter").await;
    let second = member("second", "", Some(&head), "learner").await;
    let stored = send(head.request(Method::POST, "/data?name=model").body("weights")).await.ok();
    let blob = format!("/data/{}", stored["digest"].as_str().unwrap());
    until("both have the blob", || async {
        (head.get(&blob).await.json()["holders"] == json!(["head", "second"])).then_some(())
    })
    .await;
    second.stop().await;
    assert_eq!(head.post("/work/add", &json!({})).await.ok()["status"], "added");
    head.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_machine_takes_the_vote_of_a_head_that_leaves() {
    let head = member("head", "", None, "voter").await;
    let second = member("second", "", Some(&head), "learner").await;
    tell_to_leave(&second, "head").await;
    head.left().await;
    assert_eq!(second.post("/work/add", &json!({})).await.ok()["status"], "added");
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn voters_that_leave_together_hand_over_votes_and_blobs_and_may_return() {
    let a = member("a", "", None, "voter").await;
    let b = member("b", "", Some(&a), "learner").await;
    let stored = send(a.request(Method::POST, "/data?name=model").body("weights")).await.ok();
    let home = member("home", "", Some(&a), "voter").await;
    tell_to_leave(&home, "a").await;
    tell_to_leave(&home, "b").await;
    let (directory, _other) = tokio::join!(a.left(), b.left());
    let content = format!("/data/{}/content", stored["digest"].as_str().unwrap());
    assert_eq!(home.get(&content).await.text, "weights");
    assert_eq!(home.get("/nodes").await.ok()["drained"], json!([]));

    let back = hasty("a", "--slots 0", Some(&home), directory).await;
    until_part(&home, "a", Some("learner")).await;
    until("the operator's wish is granted", || async {
        let added = home.post("/cluster/members", &json!({ "node_id": "a" })).await;
        (added.json()["part"] == "voter").then_some(())
    })
    .await;
    until("the change is complete", || async {
        (back.post("/work/add", &json!({})).await.status == 200).then_some(())
    })
    .await;
    back.stop().await;
    let voters = home.get("/raft/status").await.ok()["voters"].clone();
    assert_eq!(voters.as_array().map(Vec::len), Some(2), "a plain stop keeps the vote");
    home.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_busy_client_fills_a_learners_place_and_exits_when_it_is_idle() {
    let home = member("home", "--voters 1", None, "voter").await;
    let b = member("b", "", Some(&home), "learner").await;
    let c = member("c", "", Some(&home), "learner").await;
    let scratch = TempDir::new().unwrap();
    let starts = scratch.path().join("starts");
    let go = scratch.path().join("go");
    let script = r#"echo started >> "$0"; until [ -e "$1" ]; do sleep 0.1; done; echo kept > "$2""#;
    let argv = json!(["sh", "-c", script, starts, go, "ringrift-output:out"]);
    home.post("/runs", &json!({ "run_id": "r", "spec": { "job": { "argv": argv } } })).await.ok();
    let rented =
        hasty("rented", "--slots 1 --exit-when-idle 15s", Some(&home), TempDir::new().unwrap())
            .await;
    until("the task runs", || async { starts.exists().then_some(()) }).await;
    until_part(&home, "rented", None).await;

    tell_to_leave(&home, "b").await;
    b.left().await;
    until_part(&home, "rented", Some("learner")).await;
    std::fs::write(go, "").unwrap();
    rented.left().await;
    assert_eq!(std::fs::read_to_string(starts).unwrap(), "started\n");
    let blobs: Value = home.get("/data?all=true").await.ok();
    let content = format!("/data/{}/content", blobs["blobs"][0]["digest"].as_str().unwrap());
    assert_eq!(home.get(&content).await.text, "kept\n");
    until_part(&home, "rented", None).await;
    c.stop().await;
    home.stop().await;
}

/// Returns an agent with a blob whose cluster is gone. Its lock kept it until then.
async fn deserted(has_head_room: bool, flags: &str) -> Running {
    let limit = if has_head_room { 100 } else { 0 };
    let head =
        launch_set("--slots 0", TempDir::new().unwrap(), |config| config.disk_limit = limit).await;
    head.until_healthy().await;
    head.post("/raft/lock/keep.rented", &json!({})).await.ok();
    let flags = format!("--client --slots 0 --exit-when-idle 10s {flags}");
    let rented = hasty("rented", &flags, Some(&head), TempDir::new().unwrap()).await;
    rented.until_healthy().await;
    send(rented.request(Method::POST, "/data?name=model").body("weights")).await.ok();
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(rented.get("/nodes").await.ok()["drained"], json!([]), "it is kept");
    head.stop().await;
    rented
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_cluster_only_the_holder_of_an_only_copy_stays() {
    let (safe, alone, limited) = tokio::join!(
        deserted(true, ""),
        deserted(false, ""),
        deserted(false, "--leave-timeout 20s")
    );
    tokio::join!(safe.left(), limited.left());
    assert_eq!(alone.get("/metrics").await.status, 200);
    alone.stop().await;
}

/// Three voters and an idle client with a blob. The two voters that die are the only ones that had a copy.
async fn outlives_majority(has_survivor_room: bool) -> (Running, Running, String) {
    let first = member("first", "", None, "voter").await;
    let second = member("second", "", Some(&first), "learner").await;
    first.post("/raft/lock/keep.rented", &json!({})).await.ok();
    let flags = "--client --slots 0 --exit-when-idle 10s";
    let rented = hasty("rented", flags, Some(&first), TempDir::new().unwrap()).await;
    rented.until_healthy().await;
    let stored = send(rented.request(Method::POST, "/data?name=model").body("weights")).await.ok();
    let flags = format!("--node-id survivor --slots 0 --join {}", first.address);
    let limit = if has_survivor_room { 100 } else { 0 };
    let survivor =
        launch_set(&flags, TempDir::new().unwrap(), |config| config.disk_limit = limit).await;
    until_part(&first, "survivor", Some("voter")).await;
    let blocks = format!("/data/{}/blocks", stored["digest"].as_str().unwrap());
    assert_eq!(survivor.get(&blocks).await.status, 404);
    // In this order the survivor is left as a leader without a majority, whose lock never expires.
    second.stop().await;
    first.stop().await;
    (rented, survivor, blocks)
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_an_idle_client_exits_once_a_survivor_has_its_blobs() {
    let (with_room, without_room) = tokio::join!(outlives_majority(true), outlives_majority(false));
    let (rented, survivor, blocks) = with_room;
    rented.left().await;
    assert_eq!(survivor.get(&blocks).await.status, 200);
    survivor.stop().await;

    let (rented, full_survivor, _blocks) = without_room;
    // Its twin has left by now, and it has had the same time.
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(rented.get("/metrics").await.status, 200);
    rented.stop().await;
    full_survivor.stop().await;
}
