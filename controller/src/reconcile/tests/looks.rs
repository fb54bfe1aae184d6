//! Complete reconciliations, one after another, in the orders that matter.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::fakes::{Agents, Server};
use super::*;
use crate::reconcile::orphans::compare;

/// Reconciles an object as it was read before, perhaps long ago.
async fn look_at(object: &Value, context: &Arc<Runs>) -> Result<Action, LookError> {
    context.turns.wake(&format!("job-{}", object["metadata"]["uid"].as_str().unwrap()));
    look::<Job>(Arc::new(serde_json::from_value(object.clone()).unwrap()), context.clone()).await
}

/// Looks until the agents have the run: for the finalizer, for the claim, for the submission.
async fn submitted(server: &Server, context: &Arc<Runs>) {
    for _ in 0..3 {
        look_at(&server.read("j"), context).await.unwrap();
    }
    assert!(server.read("j")["status"]["startTime"].is_string(), "{}", server.read("j"));
}

fn job() -> Value {
    json!({ "template": { "command": ["/bin/true"] } })
}

#[tokio::test]
async fn of_two_installations_one_submits() {
    let server = Server::start().await;
    let ours = Agents::start("ours").await;
    let theirs = Agents::start("theirs").await;
    let one = server.controller("a/ringrift", &ours, LostRuns::Hold);
    let other = server.controller("b/ringrift", &theirs, LostRuns::Hold);
    server.create("j", job());
    for _ in 0..5 {
        // Both have read the same version, and one of them comes late.
        let read = server.read("j");
        look_at(&read, &one).await.unwrap();
        // A conflict, until the other one's claim is what it has read.
        let _late = look_at(&read, &other).await;
    }
    assert_eq!((ours.begun(), theirs.begun()), (1, 0));
    let served = server.read("j");
    assert_eq!(served["status"]["clusterId"], "ours");
    look_at(&served, &other).await.unwrap();
    assert_eq!(server.read("j"), served, "it leaves the object alone");
}

#[tokio::test]
async fn the_agents_keep_a_run_until_its_end_stands_in_the_status() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let context = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    submitted(&server, &context).await;
    agents.finish();
    look_at(&server.read("j"), &context).await.unwrap();
    assert_eq!(server.read("j")["status"]["reason"], "TasksSucceeded");
    assert_eq!(agents.known.lock().unwrap().owners.len(), 1, "not before the status was written");
    assert_eq!(server.read("j")["metadata"]["finalizers"], json!(["ringrift.dev/run"]));
    look_at(&server.read("j"), &context).await.unwrap();
    assert_eq!(agents.known.lock().unwrap().owners.len(), 0);
    assert_eq!(server.read("j")["metadata"]["finalizers"], json!([]));
}

#[tokio::test]
async fn a_job_fails_with_a_predecessor_whose_status_is_behind_its_run() {
    let (server, agents, runs) = one_submitted().await;
    agents.known.lock().unwrap().runs.get_mut("job-uid-j").unwrap().phase = Phase::Failed;
    let mut follower = job();
    follower["after"] = json!([{ "kind": "Job", "name": "j" }]);
    server.create("next", follower);
    for _ in 0..3 {
        look_at(&server.read("next"), &runs).await.unwrap();
    }
    assert_eq!(server.read("next")["status"]["reason"], "Dependencies");
    look_at(&server.read("j"), &runs).await.unwrap();
    look_at(&server.read("next"), &runs).await.unwrap();
    assert_eq!(server.read("next")["status"]["reason"], "DependencyFailed");
}

#[tokio::test]
async fn a_lost_run_is_begun_again_only_when_that_was_asked_for() {
    for (lost_runs, answers, begun, reason) in [
        (LostRuns::Hold, "ring", 1, "RunLost"),
        (LostRuns::Hold, "another", 1, "RunLost"),
        (LostRuns::Fail, "another", 1, "RunLost"),
        (LostRuns::Restart, "another", 2, "ItemsRunning"),
    ] {
        let server = Server::start().await;
        let agents = Agents::start("ring").await;
        let context = server.controller("a/ringrift", &agents, lost_runs);
        server.create("j", job());
        submitted(&server, &context).await;
        {
            let mut known = agents.known.lock().unwrap();
            known.runs.clear();
            known.cluster_id = answers.to_owned();
        }
        for _ in 0..3 {
            look_at(&server.read("j"), &context).await.unwrap();
        }
        assert_eq!(agents.begun(), begun, "{lost_runs:?}");
        assert_eq!(server.read("j")["status"]["reason"], reason, "{lost_runs:?}");
    }
}

#[tokio::test]
async fn a_replica_that_was_paused_before_it_submitted_comes_too_late() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let paused = server.controller("a/ringrift", &agents, LostRuns::Hold);
    let leads = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    for _ in 0..2 {
        look_at(&server.read("j"), &paused).await.unwrap();
    }
    let read = server.read("j");
    server.delete("j");
    look_at(&server.read("j"), &leads).await.unwrap();
    assert_eq!(server.read("j"), Value::Null, "the object went");
    // Its object has gone, so the status cannot be written.
    assert!(look_at(&read, &paused).await.is_err());
    assert_eq!(agents.begun(), 0);
}

#[tokio::test]
async fn a_run_whose_object_has_gone_is_disowned_at_the_second_comparison() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let context = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    submitted(&server, &context).await;
    {
        let mut known = agents.known.lock().unwrap();
        known.owners.insert("job-gone".to_owned(), "a/ringrift:lab".to_owned());
        known.owners.insert("job-of-others".to_owned(), "b/ringrift:lab".to_owned());
    }
    let found = compare(&context.context, None, &BTreeSet::new()).await.unwrap();
    assert_eq!(found, BTreeSet::from(["job-gone".to_owned()]));
    assert!(agents.known.lock().unwrap().disowned.is_empty(), "it may be a mistake");
    compare(&context.context, None, &found).await.unwrap();
    assert_eq!(agents.known.lock().unwrap().disowned, found);
}

#[tokio::test]
async fn an_object_that_cannot_be_read_is_written_once() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let context = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", json!({}));
    look_at(&server.read("j"), &context).await.unwrap();
    let told = server.read("j");
    assert_eq!(told["status"]["conditions"][0]["type"], "Malformed");
    look_at(&told, &context).await.unwrap();
    assert_eq!(server.read("j"), told);
}

#[tokio::test]
async fn a_forecast_is_not_written_at_each_look_and_a_new_reason_is() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let context = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    submitted(&server, &context).await;
    let written = async |reason: &str, message: &str| {
        for run in agents.known.lock().unwrap().runs.values_mut() {
            run.waits =
                serde_json::from_value(json!([{ "reason": reason, "message": message }])).unwrap();
            run.running = 0;
            run.message = message.to_owned();
        }
        look_at(&server.read("j"), &context).await.unwrap();
        server.read("j")["status"]["message"].clone()
    };
    assert_eq!(written("no_room", "busy: gpu-1").await, "busy: gpu-1");
    assert_eq!(written("no_room", "in 90 s").await, "in 90 s");
    assert_eq!(written("no_room", "in 88 s").await, "in 90 s");
    assert_eq!(written("drained", "gpu-1 is drained").await, "gpu-1 is drained");
}

async fn one_submitted() -> (Server, Agents, Arc<Runs>) {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let runs = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    submitted(&server, &runs).await;
    (server, agents, runs)
}

#[tokio::test]
async fn an_object_that_runs_is_not_judged_again() {
    let (server, _agents, runs) = one_submitted().await;
    // A stricter controller would refuse a spec in the same way.
    server.edit("j", |job| job["spec"]["resources"] = json!({ "gpu": -1 }));
    look_at(&server.read("j"), &runs).await.unwrap();
    assert_eq!(server.read("j")["status"]["reason"], "ItemsRunning");
}

#[tokio::test]
async fn during_an_outage_no_look_asks_the_agents_and_a_short_one_is_not_written() {
    let (server, agents, runs) = one_submitted().await;
    agents.finish();
    let error = ClientError::Unreachable { tried: "a:1".to_owned(), cause: "silence".to_owned() };
    runs.context.outage.note(runs.context.clock.monotonic(), Some(error));
    let before = server.read("j");
    look_at(&before, &runs).await.unwrap();
    assert_eq!(server.read("j"), before);
    runs.context.outage.note(runs.context.clock.monotonic(), None);
    look_at(&before, &runs).await.unwrap();
    assert_eq!(server.read("j")["status"]["state"], "Complete");
}

#[tokio::test]
async fn an_object_of_another_cluster_name_is_left_alone() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let runs = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", json!({ "clusterName": "west", "template": { "command": ["x"] } }));
    let before = server.read("j");
    look_at(&before, &runs).await.unwrap();
    assert_eq!(server.read("j"), before);
}

#[tokio::test]
async fn a_new_object_is_submitted_without_waiting_for_a_turn() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let runs = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    for _ in 0..3 {
        look::<Job>(Arc::new(serde_json::from_value(server.read("j")).unwrap()), runs.clone())
            .await
            .unwrap();
    }
    assert_eq!(agents.begun(), 1);
}

#[tokio::test]
async fn during_an_outage_a_deletion_does_not_ask_the_agents() {
    let (server, agents, runs) = one_submitted().await;
    let error = ClientError::Unreachable { tried: "a:1".to_owned(), cause: "silence".to_owned() };
    runs.context.outage.note(runs.context.clock.monotonic(), Some(error));
    server.delete("j");
    let _postponed = look_at(&server.read("j"), &runs).await;
    assert!(agents.known.lock().unwrap().disowned.is_empty());
}

#[tokio::test]
async fn the_event_of_an_end_gives_an_object_its_turn_at_once() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let context = server.controller("a/ringrift", &agents, LostRuns::Hold);
    server.create("j", job());
    submitted(&server, &context).await;
    // Its next turn is in an hour.
    let in_an_hour = context.context.clock.monotonic() + Duration::from_secs(3_600);
    context.turns.book("job-uid-j", Some(1), None, in_an_hour);
    let reason_after_a_look = async || {
        let object = serde_json::from_value(server.read("j")).unwrap();
        look::<Job>(Arc::new(object), context.clone()).await.unwrap();
        server.read("j")["status"]["reason"].clone()
    };
    agents.finish();
    assert_eq!(reason_after_a_look().await, "ItemsRunning");
    let mut ended = std::pin::pin!(news::ended::<Job>(context.clone()));
    let woken = tokio::time::timeout(Duration::from_secs(30), ended.next()).await.unwrap().unwrap();
    assert_eq!((woken.namespace.as_deref(), woken.name.as_str()), (Some("lab"), "j"));
    assert_eq!(reason_after_a_look().await, "TasksSucceeded");
}

#[tokio::test]
async fn large_engines_are_read_for_one_object_at_a_time_and_up_to_a_bound() {
    let server = Server::start().await;
    let agents = Agents::start("ring").await;
    let runs = server.controller("a/ringrift", &agents, LostRuns::Hold);
    // Returns whether other large submissions would wait.
    let read = async |engines: &[&str]| {
        let contestant = |name| json!({ "name": "c", "engineName": name, "limit": { "nodes": 1 } });
        let spec = json!({ "contestants": engines.iter().map(contestant).collect::<Vec<_>>() });
        let object = json!({ "metadata": { "name": "t", "namespace": "lab" }, "spec": spec });
        let mut object: Tournament = serde_json::from_value(object).unwrap();
        let mut reader = cached::Reader::new(&runs.context);
        let found = dereference::dereference(&mut object, &[], &mut reader, &runs.context).await;
        found.map(|_| runs.context.large_object.try_lock().is_err()).map_err(|it| it.to_string())
    };
    assert_eq!(read(&["10000"]).await, Ok(false));
    assert_eq!(read(&["10000", "10001"]).await, Ok(true));
    assert!(read(&["1000000"; 5]).await.unwrap_err().contains("Engine 1000000 is too large"));
    assert!(read(&["absent"]).await.unwrap_err().contains("Engine absent does not exist"));
}
