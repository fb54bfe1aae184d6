//! Workers without fencing tokens or heartbeats.

use serde_json::{Value, json};

use super::{Running, force_leader, recorded, start, three_with, until};

async fn claim(agent: &Running, query: &str) -> Value {
    agent.get(&format!("/work/claim?node_id={query}")).await.ok()["work"].clone()
}

#[tokio::test]
async fn a_new_leader_renews_claims_by_get_and_fences_all_others() {
    let [a, b, c] = three_with("--legacy-api").await;
    let items = json!({ "items": [
        { "work_type": "training", "priority": 90 },
        { "work_type": "selfplay", "timeout_seconds": 86_400 },
    ] });
    c.post("/work/add_batch", &items).await.ok();
    let work = claim(&c, "old&capabilities=selfplay,tournament").await;
    assert_eq!([&work["work_id"], &work["claimed_by"]], ["w2", "old"]);
    assert_eq!(c.get("/work/node/old").await.ok()["count"], 1);
    c.post("/work/claim", &json!({ "node_id": "old", "lease_seconds": 600 })).await.ok();
    let deadline = async || c.get("/work/w2").await.ok()["deadline"].as_f64().unwrap();
    let first = deadline().await;
    assert!(first > work["claimed_at"].as_f64().unwrap() + 3_599.0);

    force_leader(&b).await;
    until("the claim is renewed", || async { (deadline().await > first).then_some(()) }).await;
    for path in ["/work/start", "/work/complete", "/work/fail"] {
        assert_eq!(c.post(path, &json!({ "work_id": "w1" })).await.problem().1, "FENCED");
    }
    assert_eq!(c.post("/work/start", &json!({ "work_id": "w2" })).await.ok()["status"], "started");
    for _ in 0..2 {
        let done = json!({ "work_id": "w2", "result": { "games": 5 } });
        assert_eq!(c.post("/work/complete", &done).await.ok()["status"], "completed");
    }
    assert_eq!(recorded(&b, "SELFPLAY_COMPLETE", "work_id").await, ["w2"]);
    for agent in [a, c, b] {
        agent.stop().await;
    }
}

#[tokio::test]
async fn each_claim_is_an_attempt_and_the_first_report_wins() {
    let agent = start("--slots 0 --legacy-api").await;
    agent.post("/work/add", &json!({})).await.ok();
    assert_eq!(claim(&agent, "a").await["attempts"], 1);
    assert_eq!(
        agent.post("/work/fail", &json!({ "work_id": "w1" })).await.ok()["status"],
        "failed"
    );
    let again = until("it is retried", || async { claim(&agent, "b").await["attempts"].as_u64() });
    assert_eq!(again.await, 2);
    for (worker, status) in [("a", 200), ("b", 409)] {
        let done = json!({ "work_id": "w1", "result": { "by": worker } });
        assert_eq!(agent.post("/work/complete", &done).await.status, status);
    }
    assert_eq!(agent.get("/work/w1").await.ok()["result"]["by"], "a");

    agent.post("/work/add", &json!({ "timeout_seconds": 1, "max_attempts": 1 })).await.ok();
    claim(&agent, "silent").await;
    until("the claim ends with the timeout", || async {
        (agent.get("/work/w2").await.ok()["cause"] == "attempt_timeout").then_some(())
    })
    .await;
    agent.stop().await;
}

#[tokio::test]
async fn a_worker_gets_only_the_items_that_are_meant_for_it() {
    let agent = start("--slots 0 --legacy-api").await;
    let items = json!({ "items": [
        { "work_type": "process", "config": { "argv": ["true"] } },
        { "config": { "target_node": "b" } },
        { "config": { "_excluded_nodes": ["a"] } },
    ] });
    agent.post("/work/add_batch", &items).await.ok();
    assert_eq!(claim(&agent, "a").await, Value::Null);
    assert_eq!(agent.call(reqwest::Method::HEAD, "/work/claim?node_id=b", None).await.status, 405);
    assert_eq!(claim(&agent, "b").await["work_id"], "w2");
    let ported = json!({ "node_id": "c", "capabilities": ["selfplay"] });
    assert_eq!(agent.post("/work/claim", &ported).await.ok()["work"]["work_id"], "w3");
    for (refused, field) in [
        (agent.get("/work/claim?node_id=a&capabilities=process").await, "capabilities"),
        (agent.get("/work/claim?node_id=").await, "node_id"),
        (agent.post("/work/claim", &json!({ "node_id": "legacy:a" })).await, "node_id"),
    ] {
        assert_eq!(refused.problem().2.unwrap(), field);
    }
    agent.stop().await;
}
