//! The requests of the legacy orchestrator's clients and workers.

mod starts;
mod workers;

use serde_json::{Value, json};

use super::cluster::three_with;
use super::harness::{Running, send, start, until};

/// One field of each event of a kind.
async fn recorded(agent: &Running, kind: &str, field: &str) -> Vec<Value> {
    let page = agent.get(&format!("/events?kinds={kind}")).await.ok();
    page["events"].as_array().unwrap().iter().map(|event| event["data"][field].clone()).collect()
}

async fn force_leader(agent: &Running) {
    let named = json!({ "leader_id": agent.node_id });
    until("it leads", || async {
        (agent.post("/election/force_leader", &named).await.status == 200).then_some(())
    })
    .await;
}

#[tokio::test]
async fn status_clients_find_the_leader_and_count_each_agent_once() {
    let [a, b, c] = three_with("--token s3cret").await;
    let open = async |path| send(c.bare_request(reqwest::Method::GET, path)).await.ok();
    let status = open("/status").await;
    let peer = &status["peers"]["n1"];
    assert_eq!(format!("{}:{}", peer["host"].as_str().unwrap(), peer["port"]), a.address);
    assert_eq!(status["peers"][status["leader_id"].as_str().unwrap()]["role"], "leader");
    assert_eq!(status["self"]["node_id"], "n3");
    let peers = status["peers"].as_object().unwrap().values();
    assert_eq!(peers.filter(|it| it["last_heartbeat"].as_f64() > Some(1e9)).count(), 2);

    b.stop().await;
    let cluster = until("n2 is offline", || async {
        Some(open("/api/cluster/status").await).filter(|it| it["peers"][1]["status"] == "offline")
    })
    .await;
    let count = |list: &str| cluster[list].as_array().unwrap().len();
    assert_eq!(["nodes", "peers", "alive_peers"].map(count), [3, 2, 2]);
    assert_eq!(cluster["peers"][1]["last_heartbeat"], 0.0);
    c.stop().await;
    a.stop().await;
}

#[tokio::test]
async fn a_handover_and_an_arrival_have_one_event_each() {
    let [a, b, c] = three_with("").await;
    for agent in [&b, &c] {
        force_leader(agent).await;
        force_leader(agent).await;
        until("an event names the leader", || async {
            let leaders = recorded(agent, "LEADER_CHANGED", "leader_id").await;
            assert!(leaders.iter().all(Value::is_string), "{leaders:?}");
            (leaders.last() == Some(&json!(agent.node_id))).then_some(())
        })
        .await;
    }
    assert_eq!(recorded(&c, "leader_forced", "leader_id").await, ["n2", "n3"]);
    assert_eq!(recorded(&c, "HOST_ONLINE", "node_id").await, ["n1", "n2", "n3"]);
    for agent in [a, b, c] {
        agent.stop().await;
    }
}

#[tokio::test]
async fn a_repeated_rotation_has_one_event() {
    let agent = start("--slots 0 --token s3cret").await;
    let session = agent.post("/sessions", &json!({})).await.ok();
    for _ in 0..2 {
        let request = agent.request(reqwest::Method::POST, "/ca/rotate");
        let request =
            request.header(ringrift_wire::SESSION_HEADER, session["session_id"].as_str().unwrap());
        send(request.header(ringrift_wire::SEQ_HEADER, "1")).await.ok();
    }
    assert_eq!(recorded(&agent, "access_changed", "action").await.len(), 1);
    agent.stop().await;
}

#[tokio::test]
async fn harmless_spellings_need_no_flag() {
    let agent = start("--slots 0 --node-id n1").await;
    let first = agent.post("/work/add", &json!({ "force": true })).await.ok();
    let batch = json!({ "items": [{ "depends_on": [first["work_id"]] }] });
    agent.post("/work/add_batch", &batch).await.ok();
    assert_eq!(agent.get("/work/w2").await.ok()["status"], "blocked");
    let wrong = agent.post("/work/add_batch", &json!({ "items": [{ "depends_on": 1 }] })).await;
    assert_eq!(wrong.problem().2.unwrap(), "items[0].depends_on");

    let lease =
        json!({ "leader_id": "n1", "lease_id": "x", "lease_duration": 90, "lease_epoch": 3 });
    assert_eq!(agent.post("/election/lease", &lease).await.ok()["granted"], true);
    let command = json!({ "node_id": "n1", "cmd_type": "health", "payload": {} });
    assert_eq!(agent.post("/relay/enqueue", &command).await.ok()["node_id"], "n1");
    assert_eq!(agent.get("/tournament/status").await.ok(), json!({}));

    let claim = agent.get("/work/claim?node_id=old").await;
    let tournament = agent.post("/tournament/start", &json!({ "agent_ids": ["a", "b"] })).await;
    for (refused, status) in [(claim, 405), (tournament, 400)] {
        assert!(refused.status == status && refused.text.contains("--legacy-api"), "{refused:?}");
    }
    assert_eq!(agent.post("/work/complete", &json!({ "work_id": "w1" })).await.status, 400);
    agent.stop().await;
}

#[tokio::test]
async fn the_flag_chooses_the_default_rule_for_trainings() {
    for (flag, expected) in [("", [false; 3]), ("--legacy-api", [true, false, false])] {
        let agent = start(&format!("--slots 0 {flag}")).await;
        for ((games, hours), due) in
            [(3_000, 6.0), (999, 48.0), (9_000, 0.5)].into_iter().zip(expected)
        {
            let query = format!("games_available={games}&hours_since_last_training={hours}");
            let reply = agent.get(&format!("/training/trigger?{query}")).await.ok();
            assert_eq!(reply["should_train"], due, "{flag} {query}");
        }
        agent.stop().await;
    }
}
