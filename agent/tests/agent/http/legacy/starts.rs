//! Start requests that name players and job types instead of commands.

use serde_json::{Value, json};

use super::{Running, start};
use crate::http::jobs::play_pair;
use crate::http::runs::claim_pair;

async fn agent() -> Running {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, include_str!("programs.yaml")).unwrap();
    start(&format!("--slots 0 --legacy-api --legacy-programs {}", file.path().display())).await
}

/// Sends a start request, and returns the id of its run.
async fn begin(agent: &Running, path: &str, body: Value) -> String {
    let reply = agent.post(path, &body).await.ok();
    ["job_id", "test_id", "id"].iter().find_map(|id| reply[id].as_str()).unwrap().to_owned()
}

#[tokio::test]
async fn job_types_become_their_commands() {
    let agent = agent().await;
    let relayed =
        json!({ "target_node_id": "far", "type": "cleanup", "payload": { "reason": "a; b" } });
    for (path, body, argv) in [
        (
            "/api/jobs/submit",
            json!({ "job_type": "selfplay", "num_players": 4 }),
            json!(["play", "square8", "4", "heuristic-only"]),
        ),
        ("/training/start", json!({ "board_type": "hex8" }), json!(["fit", "hex8_2p"])),
        ("/relay/enqueue", relayed, json!(["sweep", "a; b"])),
    ] {
        let id = begin(&agent, path, body).await;
        let claim = json!({ "node_id": "far", "labels": { "ringrift.dev/node": "far" }, "wait_seconds": 30 });
        let work = &agent.post("/work/claim", &claim).await.ok()["work"];
        assert_eq!((&work["run_id"], &work["config"]["argv"]), (&json!(id), &argv));
    }
    assert_eq!(agent.get("/api/jobs?type=selfplay").await.ok()["total"], 1);
    assert_eq!(agent.get("/training/status").await.ok()["jobs"][0]["job_type"], "nnue");
    agent.stop().await;
}

#[tokio::test]
async fn tournaments_are_played_between_the_named_players() {
    let agent = agent().await;
    let body =
        json!({ "agent_ids": ["v7", "random"], "games_per_pairing": 3, "board_type": "hex8" });
    let id = begin(&agent, "/tournament/start", body).await;
    let players = &claim_pair(&agent).await["config"]["contestants"];
    assert_eq!(players[0]["argv"], json!(["net", "hex8_2p/v7.pth"]));
    assert_eq!(players[1]["argv"], json!(["dice"]));

    let host = json!({ "node_id": "far", "capabilities": ["ssh"], "work_types": ["none"] });
    agent.post("/work/claim", &host).await.ok();
    let body = json!({ "tiers": "D2-D4", "hosts": "far", "games_per_matchup": 2, "run_id": "t" });
    let started = agent.post("/tournament/ssh_start", &body).await.ok();
    assert_eq!(started["job"]["agents"], json!(["D2", "D3", "D4"]));
    assert_eq!(agent.get("/tournament/status").await.ok()[&id]["total_matches"], 4);
    let over_ssh = agent.get("/tournament/ssh_status").await.ok();
    assert_eq!(Vec::from_iter(over_ssh.as_object().unwrap().keys()), ["t"]);
    agent.stop().await;
}

#[tokio::test]
async fn ab_tests_are_listed_by_status() {
    let agent = agent().await;
    let body = |name| json!({ "name": name, "model_a": "a", "model_b": "b", "board_type": "hex8", "num_players": 2 });
    let ended = begin(&agent, "/abtest/create", body("old one")).await;
    agent.post("/abtest/cancel", &json!({ "test_id": ended })).await.ok();
    let active = begin(&agent, "/abtest/create", body("new one")).await;
    assert_eq!(begin(&agent, "/abtest/create", body("new one")).await, active);
    for (status, id) in [("running", &active), ("cancelled", &ended)] {
        let list = agent.get(&format!("/abtest/list?status={status}")).await.ok();
        assert_eq!((&list["count"], &list["tests"][0]["test_id"]), (&json!(1), &json!(id)));
        assert_eq!(list["tests"][0]["status"], status);
    }
    assert_eq!(agent.get("/abtest/list?status=done").await.status, 400);
    agent.stop().await;
}

#[tokio::test]
async fn evaluations_reply_with_their_games() {
    let agent = agent().await;
    let body = json!({ "config_key": "hex8_2p", "model_id": "a", "baseline_id": "b", "games_per_side": 1 });
    let (reply, ()) = tokio::join!(agent.post("/gauntlet/quick-eval", &body), play_pair(&agent));
    assert_eq!((&reply.ok()["wins"], &reply.ok()["passed"]), (&json!(2), &json!(true)));

    let task = |id, baseline| json!({ "task_id": id, "model_id": "a", "baseline_id": baseline, "game_num": 0 });
    let tasks = [task("x", "c"), task("y", "b"), task("z", "c")];
    let body = json!({ "run_id": "r", "config_key": "hex8_2p", "tasks": tasks });
    let (reply, (), ()) =
        tokio::join!(agent.post("/gauntlet/execute", &body), play_pair(&agent), play_pair(&agent));
    let reply = reply.ok();
    let won = reply["results"].as_array().unwrap().iter().filter(|it| it["model_won"] == true);
    assert_eq!(Vec::from_iter(won.map(|it| &it["task_id"])), ["x", "y", "z"]);
    assert_eq!(agent.post("/gauntlet/execute", &body).await.ok(), reply, "it plays only once");
    agent.stop().await;
}

#[tokio::test]
async fn loops_take_their_sizes_from_the_request() {
    let agent = agent().await;
    let body = json!({ "generations": 3, "population_size": 8, "games_per_eval": 4 });
    let id = begin(&agent, "/cmaes/start", body).await;
    let state = agent.get(&format!("/cmaes/status?job_id={id}")).await.ok();
    assert_eq!([&state["generations"], &state[&id]["pairs_max"]], [3, 24]);
    assert_eq!(state["best_weights"]["mobility"], 50.0);

    let body = json!({ "board_type": "hex8", "max_iterations": 2, "games_per_iteration": 10 });
    let id = begin(&agent, "/improvement/start", body).await;
    let state = agent.get(&format!("/improvement/status?job_id={id}")).await.ok();
    assert_eq!((&state["status"], &state["max_iterations"]), (&json!("running"), &json!(2)));
    assert_eq!(agent.get(&format!("/trainings/{id}")).await.ok()["play"]["argv"][1], "hex8");
    agent.stop().await;
}

#[tokio::test]
async fn a_bad_request_names_its_field_and_starts_no_run() {
    let agent = agent().await;
    for (path, body, field) in [
        ("/api/jobs/submit", json!({ "job_type": "gpu_selfplay" }), "job_type"),
        ("/tournament/start", json!({ "agent_ids": ["a"] }), "agent_ids"),
        ("/tournament/ssh_start", json!({ "dry_run": true }), "dry_run"),
        ("/gauntlet/execute", json!({ "config_key": "hex8_2p", "tasks": [] }), "tasks"),
        ("/gauntlet/quick-eval", json!({ "config_key": "hex8" }), "config_key"),
        ("/gauntlet/quick-eval", json!({ "model_id": "a" }), "baseline_id"),
        ("/cmaes/start", json!({ "generations": 0 }), "generations"),
    ] {
        let (status, _, named) = agent.post(path, &body).await.problem();
        assert_eq!((status, named.as_deref()), (400, Some(field)), "{path}");
    }
    let tasks = ["a", "b"].map(|id| json!({ "task_id": id, "model_id": id, "baseline_id": "b" }));
    assert_eq!(agent.post("/gauntlet/execute", &json!({ "tasks": tasks })).await.status, 400);
    assert_eq!(agent.get("/runs").await.ok()["count"], 0);
    agent.stop().await;
}
