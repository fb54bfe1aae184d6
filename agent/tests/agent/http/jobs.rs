//! Runs as jobs, tournaments and quick evaluations, and items that are claimed by their key.

use serde_json::{Value, json};

use super::harness::{Running, start, until};
use super::runs::{claim_pair, contestant, won};

/// Claims a pair and lets its first contestant win both games.
pub(super) async fn play_pair(agent: &Running) {
    let work = claim_pair(agent).await;
    let result = won(&work["config"]["index"]);
    let done = json!({ "work_id": work["work_id"], "token": work["token"], "result": result });
    agent.post("/work/complete", &done).await.ok();
}

#[tokio::test]
async fn a_job_needs_no_name_and_shows_its_node() {
    let agent = start("--slots 1").await;
    let hello = json!({ "spec": { "job": { "argv": ["/bin/echo", "hello"] } } });
    let submitted = agent.post("/api/jobs/submit", &hello).await.ok();
    let id = submitted["job_id"].as_str().unwrap();
    assert!(id.starts_with("job-"), "{submitted}");
    assert_eq!((&submitted["success"], &submitted["job_type"]), (&json!(true), &json!("job")));
    let another = agent.post("/api/jobs/submit", &hello).await.ok();
    assert_ne!(another["job_id"], submitted["job_id"]);

    let state = until("the job has completed", || async {
        let state = agent.get(&format!("/api/jobs/{id}")).await.ok();
        (state["job"]["status"] == "completed").then_some(state)
    })
    .await;
    assert_eq!(state["job"]["assigned_to"], json!(agent.node_id), "{state}");
    assert!(state["message"].is_string(), "{state}");
    agent.stop().await;
}

#[tokio::test]
async fn a_claim_can_ask_for_each_persistent_program_once() {
    let agent = start("--slots 0").await;
    let claim = |count: u32| json!({ "node_id": "n", "max_items": count, "wait_seconds": 30 });
    let mut has_program = Vec::new();
    for (run, persistent, query) in
        [("a", true, "?programs_once=true"), ("b", true, ""), ("c", false, "?programs_once=true")]
    {
        let job = json!({ "argv": ["x"], "cwd": "/", "completions": 3, "persistent": persistent });
        agent.post("/runs", &json!({ "run_id": run, "spec": { "job": job } })).await.ok();
        let claimed = agent.post(&format!("/work/claim{query}"), &claim(3)).await.ok();
        let items = claimed["items"].as_array().unwrap();
        has_program
            .push(items.iter().map(|it| it["config"]["argv"].is_array()).collect::<Vec<_>>());
        assert!(!persistent || items[2]["config"]["payload"] == json!({ "index": 2 }), "{claimed}");
    }
    assert_eq!(has_program, [[true, false, false], [true; 3], [true; 3]]);
    agent.stop().await;
}

#[tokio::test]
async fn jobs_are_runs_of_any_kind() {
    let agent = start("--slots 0").await;
    let job = |id: &str| json!({ "job_id": id, "spec": { "job": { "argv": ["true"] } } });
    for id in ["a", "b", "a"] {
        let submitted = agent.post("/api/jobs/submit", &job(id)).await.ok();
        assert_eq!((&submitted["job_id"], &submitted["status"]), (&json!(id), &json!("pending")));
    }
    let contestants = [contestant("x"), contestant("y"), contestant("z")];
    let tournament = json!({ "job_id": "t", "contestants": contestants, "pairs": 1 });
    agent.post("/tournament/start", &tournament).await.ok();

    let ids = async |query: &str| {
        let list = agent.get(&format!("/api/jobs?{query}")).await.ok();
        let jobs = list["jobs"].as_array().unwrap().iter();
        let ids: Vec<Value> = jobs.map(|job| job["job_id"].clone()).collect();
        (json!(ids), list["total"].clone())
    };
    assert_eq!(ids("").await, (json!(["t", "b", "a"]), json!(3)));
    assert_eq!(ids("type=job&limit=1").await, (json!(["b"]), json!(2)));
    let cancelled = agent.post("/api/jobs/b/cancel", &json!({})).await.ok();
    assert_eq!(cancelled["success"], true);
    assert_eq!(ids("status=cancelled").await, (json!(["b"]), json!(1)));
    assert_eq!(agent.get("/runs/b").await.ok()["phase"], "cancelled", "there is one store");

    let field = |problem: (u16, String, Option<String>)| (problem.1, problem.2.unwrap_or_default());
    let refused = async |path: &str| field(agent.get(path).await.problem());
    let invalid = |field: &str| ("INVALID_VALUE".to_owned(), field.to_owned());
    assert_eq!(refused("/api/jobs?type=selfplay").await, invalid("type"));
    assert_eq!(refused("/api/jobs?status=stuck").await, invalid("status"));
    assert_eq!(refused("/tournament/status?job_id=a").await, invalid("job_id"));
    let unknown = ("RUN_UNKNOWN".to_owned(), "job_id".to_owned());
    for path in ["/api/jobs/none", "/tournament/status?job_id=none"] {
        assert_eq!(refused(path).await, unknown, "{path}");
    }
    let other = json!({ "job_id": "a", "spec": { "job": { "argv": ["false"] } } });
    let conflict = field(agent.post("/api/jobs/submit", &other).await.problem());
    assert_eq!(conflict, ("RUN_CONFLICT".to_owned(), "job_id".to_owned()));
    agent.stop().await;
}

#[tokio::test]
async fn a_tournament_counts_its_games_and_names_the_nodes_that_play() {
    let agent = start("--slots 0").await;
    let players = [contestant("a"), contestant("b")];
    let started = json!({ "contestants": players, "pairs": 2, "play": { "window": 1 } });
    let started = agent.post("/tournament/start", &started).await.ok();
    assert_eq!((&started["agents"], &started["workers"]), (&json!(["a", "b"]), &json!([])));
    assert_eq!((&started["total_matches"], &started["status"]), (&json!(4), &json!("pending")));

    let path = format!("/tournament/status?job_id={}", started["job_id"].as_str().unwrap());
    play_pair(&agent).await;
    let state = agent.get(&path).await.ok();
    assert_eq!((&state["completed_matches"], &state["workers"]), (&json!(2), &json!(["tester"])));
    play_pair(&agent).await;
    let ended = until("the tournament has completed", || async {
        let state = agent.get(&path).await.ok();
        (state["status"] == "completed").then_some(state)
    })
    .await;
    assert_eq!(ended["standings"][0]["name"], "a", "{ended}");
    agent.stop().await;
}

#[tokio::test]
async fn a_quick_evaluation_replies_when_its_last_pair_has_ended() {
    let agent = start("--slots 0").await;
    let mut eval = json!({
        "run_id": "q", "candidate": contestant("new"), "baseline": contestant("old"), "pairs": 3,
    });
    let begun = agent.post("/gauntlet/quick-eval", &eval).await.ok();
    assert_eq!((&begun["status"], &begun["total_games"]), (&json!("pending"), &json!(0)));
    assert_eq!(begun.get("passed"), None, "{begun}");

    eval["wait_seconds"] = json!(60);
    let playing = async {
        for _ in 0..3 {
            play_pair(&agent).await;
        }
    };
    let (ended, ()) = tokio::join!(agent.post("/gauntlet/quick-eval", &eval), playing);
    let ended = ended.ok();
    assert_eq!((&ended["status"], &ended["passed"]), (&json!("completed"), &json!(true)));
    assert_eq!((&ended["wins"], &ended["total_games"]), (&json!(6), &json!(6)), "{ended}");
    assert_eq!((&ended["model_id"], &ended["baseline_id"]), (&json!("new"), &json!("old")));
    assert_eq!(ended["win_rate"], 1.0);

    let field = async |eval: &Value| {
        agent.post("/gauntlet/quick-eval", eval).await.problem().2.unwrap_or_default()
    };
    eval["baseline"]["argv"] = json!([]);
    assert_eq!(field(&eval).await, "baseline.argv");
    eval["baseline"] = contestant("old");
    eval["pairs"] = json!(0);
    assert_eq!(field(&eval).await, "pairs");
    agent.stop().await;
}

#[tokio::test]
async fn an_item_is_claimed_by_its_key() {
    let agent = start("--slots 0").await;
    for key in ["job-1", "job-2"] {
        let item = json!({ "key": key, "work_type": "selfplay", "config": {} });
        agent.post("/work/add", &item).await.ok();
    }
    let claim = json!({ "node_id": "my-node", "key": "job-2" });
    let claimed = agent.post("/work/claim", &claim).await.ok();
    let ids = (&claimed["status"], &claimed["work"]["work_id"]);
    assert_eq!(ids, (&json!("claimed"), &json!("w2")), "{claimed}");
    let again = agent.post("/work/claim", &claim).await.ok();
    assert_eq!(again["status"], "no_work_available", "it is held");

    let refused = async |claim: Value| {
        let (_, code, field) = agent.post("/work/claim", &claim).await.problem();
        (code, field.unwrap_or_default())
    };
    let unknown = json!({ "node_id": "my-node", "key": "job-9" });
    assert_eq!(refused(unknown).await, ("WORK_UNKNOWN".to_owned(), "key".to_owned()));
    let waiting = json!({ "node_id": "my-node", "key": "job-1", "wait_seconds": 1 });
    assert_eq!(refused(waiting).await, ("INVALID_VALUE".to_owned(), "wait_seconds".to_owned()));
    agent.stop().await;
}
