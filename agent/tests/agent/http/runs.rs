//! Runs over HTTP: a gauntlet whose pairs this test plays, and a Job that the agent's worker runs.

use axum::http::Method;
use serde_json::{Value, json};

use super::harness::{Running, start, until};

pub(super) fn contestant(name: &str) -> Value {
    json!({ "name": name, "argv": ["own"], "limit": { "nodes": 100 } })
}

fn gauntlet(run_id: &str) -> Value {
    json!({
        "run_id": run_id,
        "candidate": contestant("new"),
        "baselines": [contestant("old")],
        "play": { "window": 4 },
        "stop": { "pairs_min": 4, "pairs_max": 8, "elo1_milli": 100_000 },
    })
}

/// The report of a pair that the first contestant won twice.
pub(super) fn won(index: &Value) -> Value {
    let game = json!({
        "score": "win", "ending": "checkmate", "plies": 60,
        "moves_hash": "00000000deadbeef", "pgn": "1. e4 *",
    });
    json!({ "index": index, "opening": ["e2e4"], "games": [game, game], "wall_ms": 5 })
}

/// Claims the next pair. If the trial of the engines comes first, they pass it.
pub(super) async fn claim_pair(agent: &Running) -> Value {
    let claim = json!({ "node_id": "tester", "work_types": ["pair"], "wait_seconds": 20 });
    let claimed = agent.post("/work/claim", &claim).await.ok();
    assert_eq!(claimed["status"], "claimed", "{claimed}");
    let work = &claimed["work"];
    if work["config"]["trial"].is_null() {
        return work.clone();
    }
    let all_ready = json!({ "index": 0, "opening": [], "games": [], "wall_ms": 5 });
    agent
        .post(
            "/work/complete",
            &json!({ "work_id": work["work_id"], "token": work["token"], "result": all_ready }),
        )
        .await
        .ok();
    Box::pin(claim_pair(agent)).await
}

#[tokio::test]
async fn a_gauntlet_is_planned_played_and_decided() {
    let agent = start("--slots 0").await;
    let submitted = agent.post("/gauntlet/execute", &gauntlet("g1")).await.ok();
    assert_eq!((&submitted["success"], &submitted["status"]), (&json!(true), &json!("accepted")));
    let again = agent.post("/gauntlet/execute", &gauntlet("g1")).await.ok();
    assert_eq!(again["status"], "exists");
    let mut other = gauntlet("g1");
    other["play"]["seed"] = json!(2);
    let conflict = agent.post("/gauntlet/execute", &other).await;
    assert_eq!(conflict.problem(), (409, "RUN_CONFLICT".to_owned(), Some("run_id".to_owned())));
    assert_eq!(agent.get("/gauntlet/status").await.ok()["active_runs"], json!(["g1"]));

    for played in 0..8 {
        let work = claim_pair(&agent).await;
        let config = &work["config"];
        assert_eq!(config["contestants"][0]["name"], "new");
        assert_eq!(work["run_id"], "g1");
        let done = |result: Value| json!({ "work_id": work["work_id"], "token": work["token"], "result": result });
        if played == 0 {
            let bad = agent.post("/work/complete", &done(json!({ "index": 0 }))).await;
            let expected = (400, "MISSING_FIELD".to_owned(), Some("result.opening".to_owned()));
            assert_eq!(bad.problem(), expected, "{}", bad.text);
            let other_pair = agent.post("/work/complete", &done(won(&json!(99)))).await;
            assert_eq!(other_pair.problem().2.as_deref(), Some("result.index"));
        }
        let mut report = won(&config["index"]);
        if played == 1 {
            report["games"][0]["ending"] = json!("crash");
            report["games"][0]["at_fault"] = json!(1);
        }
        agent.post("/work/complete", &done(report)).await.ok();
    }
    let ended = until("the gauntlet has ended", || async {
        let run = agent.get("/runs/g1").await.ok();
        (run["phase"] != "active").then_some(run)
    })
    .await;
    assert_eq!(ended["phase"], "succeeded", "{ended}");
    assert!(ended["verdict"].is_string(), "{ended}");
    assert_eq!(ended["matchups"][0]["contestants"], json!(["new", "old"]));
    let faults = &ended["matchups"][0]["faults"];
    assert_eq!((&faults[0]["crashes"], &faults[1]["crashes"]), (&json!(0), &json!(1)), "{ended}");
    let ledger = agent.get("/runs/g1/ledger?limit=5").await.ok();
    let indexes: Vec<_> =
        ledger["pairs"].as_array().unwrap().iter().map(|pair| pair["index"].clone()).collect();
    assert_eq!(json!(indexes), json!([0, 1, 2, 3, 4]));
    assert_eq!(ledger["pairs"][0]["scores"], json!([1.0, 1.0]));
    assert_eq!(ledger["next_offset"], 5);
    let rest = agent.get("/runs/g1/ledger?offset=5").await.ok();
    assert_eq!(rest["pairs"][0]["index"], 5);
    assert_eq!(rest.get("next_offset"), None);
    agent.stop().await;
}

#[tokio::test]
async fn faulty_runs_are_refused_by_field_and_runs_can_be_cancelled() {
    let agent = start("--slots 0").await;
    let refused = |body: Value| {
        let agent = &agent;
        async move { agent.post("/runs", &body).await.problem() }
    };
    let job = |job: Value| json!({ "run_id": "j1", "spec": { "job": job } });
    let field = |problem: (u16, String, Option<String>)| problem.2.unwrap_or_default();
    assert_eq!(field(refused(job(json!({}))).await), "spec.job.argv");
    assert_eq!(field(refused(job(json!({ "argv": [] }))).await), "spec.job.argv");
    let never = job(json!({ "argv": ["true"], "completions": 0 }));
    assert_eq!(field(refused(never).await), "spec.job.completions");
    let strange = json!({ "run_id": "j1", "spec": { "party": {} } });
    assert_eq!(refused(strange).await.1, "INVALID_VALUE");
    let mut alone = gauntlet("g");
    alone["baselines"] = json!([]);
    let alone = agent.post("/gauntlet/execute", &alone).await.problem();
    assert_eq!(alone.2.as_deref(), Some("baselines"));

    let unknown = agent.post("/runs/none/cancel", &json!({})).await.problem();
    assert_eq!(unknown, (404, "RUN_UNKNOWN".to_owned(), Some("run_id".to_owned())));
    let good = job(json!({ "argv": ["true"], "completions": 3 }));
    assert_eq!(agent.post("/runs", &good).await.ok()["status"], "accepted");
    let cancelled = agent.post("/runs/j1/cancel", &json!({})).await.ok();
    assert_eq!((&cancelled["phase"], &cancelled["kind"]), (&json!("cancelled"), &json!("job")));
    let list = agent.get("/runs").await.ok();
    assert_eq!((&list["count"], &list["runs"][0]["run_id"]), (&json!(1), &json!("j1")));
    agent.stop().await;
}

/// One table for all doors: what the game runner could not play is refused before anything is kept.
#[tokio::test]
async fn a_run_and_a_single_pair_are_refused_for_what_the_game_runner_refuses() {
    let agent = start("--slots 0").await;
    let options: serde_json::Map<_, _> =
        (0..1_089).map(|n| (format!("o{n}"), json!("1"))).collect();
    let cases = [
        ("", "opening_plies", json!(19)),
        ("", "plies_max", json!(8)),
        ("", "plies_max", json!(2_001)),
        ("", "time_margin_ms", json!(10_001)),
        ("candidate", "limit", json!({ "depth": 246 })),
        ("candidate", "limit", json!({ "nodes": 0 })),
        ("candidate", "limit", json!({ "movetime_ms": 10_000 })),
        ("candidate", "options", json!(options)),
        ("candidate", "options", json!({ "a value b": "1" })),
        ("candidate", "argv", json!(["own", "-x"])),
        ("candidate", "argv", json!(["x".repeat(4_097)])),
    ];
    for (of, field, value) in cases {
        let mut run = gauntlet("doors");
        let mut pair = json!({
            "contestants": [contestant("new"), contestant("old")], "seed": 1, "index": 0,
        });
        let (in_run, in_pair) = if of.is_empty() {
            run["play"][field] = value.clone();
            pair[field] = value.clone();
            (format!("play.{field}"), field.to_owned())
        } else {
            run[of][field] = value.clone();
            pair["contestants"][0][field] = value.clone();
            (format!("{of}.{field}"), format!("contestants[0].{field}"))
        };
        let refused = agent.post("/gauntlet/execute", &run).await.problem();
        assert_eq!(refused, (400, "INVALID_VALUE".to_owned(), Some(in_run)), "{field}: {value}");
        let item = json!({ "work_type": "pair", "config": pair });
        let refused = agent.post("/work/add", &item).await.problem();
        assert_eq!(refused.2, Some(format!("config.{in_pair}")), "{field}: {value}");
        let error =
            ringrift_match::spec::read(pair.to_string().as_bytes()).unwrap_err().to_string();
        assert!(error.starts_with(&format!("pair field {in_pair} ")), "{error}");
    }
    agent.stop().await;
}

#[tokio::test]
async fn every_pair_of_a_run_has_an_opening_of_its_own() {
    let agent = start("--slots 0").await;
    let mut short = gauntlet("short");
    short["play"] = json!({ "opening_plies": 1 });
    short["stop"] = json!({ "pairs_min": 4, "pairs_max": 19 });
    let refused = agent.post("/gauntlet/execute", &short).await;
    assert_eq!(refused.problem().2.as_deref(), Some("play.opening_plies"));
    assert!(refused.text.contains("gives 18 different openings"), "{}", refused.text);
    short["stop"]["pairs_max"] = json!(18);
    agent.post("/gauntlet/execute", &short).await.ok();

    // Two of the three are one position: nobody can capture on e3.
    let start_of = |side: &str| format!("4k3/8/8/8/4P3/8/8/4K3 {side}");
    let mut book = gauntlet("book");
    book["play"] =
        json!({ "openings": [start_of("b - e3 0 1"), start_of("b - -"), start_of("w - -")] });
    book["stop"] = json!({ "pairs_min": 1, "pairs_max": 3 });
    let refused = agent.post("/gauntlet/execute", &book).await;
    assert_eq!(refused.problem().2.as_deref(), Some("play.openings"));
    assert!(refused.text.contains("gives 2 different openings"), "{}", refused.text);
    book["play"]["openings"][1] = json!("nonsense");
    let refused = agent.post("/gauntlet/execute", &book).await.problem();
    assert_eq!(refused.2.as_deref(), Some("play.openings[1]"));
    book["play"]["openings"][1] = json!(start_of("b - -"));
    book["stop"]["pairs_max"] = json!(2);
    agent.post("/gauntlet/execute", &book).await.ok();

    let short = agent.get("/runs/short").await.ok();
    let book = agent.get("/runs/book").await.ok();
    let openings =
        |run: &Value| (run["openings"]["used"].clone(), run["openings"]["available"].clone());
    assert_eq!(openings(&short), (json!(0), json!(18)));
    assert_eq!(openings(&book), (json!(0), json!(2)));
    assert_ne!(short["openings"]["seed"], book["openings"]["seed"], "each run has its own");
    agent.post("/runs/short/cancel", &json!({})).await.ok();
    let mut met = Vec::new();
    for _ in 0..2 {
        let work = claim_pair(&agent).await;
        met.push(work["config"]["position"].as_str().unwrap().to_owned());
    }
    met.sort_unstable();
    assert_eq!(met, [start_of("b - -"), start_of("w - -")]);
    agent.stop().await;
}

#[tokio::test]
async fn a_run_has_an_owner_until_it_is_disowned() {
    let agent = start("--slots 0").await;
    let members = agent.get("/cluster/members").await.ok();
    let job = |run_id: &str, cluster_id: &Value| {
        json!({
            "run_id": run_id, "owner": "lab:team", "cluster_id": cluster_id,
            "spec": { "job": { "argv": ["true"] } },
        })
    };
    let foreign = agent.post("/runs", &job("a", &json!("another"))).await.problem();
    assert_eq!(foreign, (409, "OTHER_CLUSTER".to_owned(), Some("cluster_id".to_owned())));
    let here = &members["cluster_id"];
    assert_eq!(agent.post("/runs", &job("a", here)).await.ok()["status"], "accepted");
    let owned = json!({ "runs": [{ "run_id": "a", "owner": "lab:team" }] });
    assert_eq!(agent.get("/owned_runs").await.ok(), owned);
    for _ in 0..2 {
        let disowned = agent.post("/runs/a/disown", &json!({})).await.ok();
        assert_eq!(disowned, json!({ "run_id": "a" }));
    }
    assert_eq!(agent.get("/owned_runs").await.ok(), json!({ "runs": [] }));
    assert_eq!(agent.get("/runs/a").await.ok()["phase"], "cancelled");

    agent.post("/runs/b/disown", &json!({})).await.ok();
    let late = agent.post("/runs", &job("b", here)).await.problem();
    assert_eq!(late, (409, "RUN_ENDED".to_owned(), Some("run_id".to_owned())));
    agent.stop().await;
}

#[tokio::test]
async fn a_job_runs_on_the_agents_own_worker_and_its_output_can_be_read() {
    let agent = start("--slots 2").await;
    let script = "echo task $RINGRIFT_INDEX of $RINGRIFT_RUN says $WORD";
    let job = json!({ "run_id": "j", "spec": { "job": {
        "argv": ["/bin/sh", "-c", script], "env": { "WORD": "hello" }, "completions": 3,
    } } });
    agent.post("/runs", &job).await.ok();
    let ended = until("the job has ended", || async {
        let run = agent.get("/runs/j").await.ok();
        (run["phase"] != "active").then_some(run)
    })
    .await;
    assert_eq!((&ended["phase"], &ended["done"]), (&json!("succeeded"), &json!(3)), "{ended}");
    let history = agent.get("/work/history").await.ok();
    let item = &history["history"][0];
    let logs = agent.get(&format!("/work/{}/logs", item["work_id"].as_str().unwrap())).await;
    assert_eq!(logs.status, 200);
    let index = item["config"]["env"]["RINGRIFT_INDEX"].as_str().unwrap();
    assert!(logs.text.contains(&format!("task {index} of j says hello")), "{}", logs.text);
    agent.stop().await;
}

#[tokio::test]
async fn a_run_is_suspended_changed_and_resumed_and_another_one_waits_for_it() {
    let agent = start("--node-id n --slots 0").await;
    let job = |run_id: &str, after: Value| json!({ "run_id": run_id, "after": after, "spec": { "job": { "argv": ["true"] } } });
    agent.post("/runs", &job("first", json!([]))).await.ok();
    agent.post("/runs", &job("second", json!(["first"]))).await.ok();
    let reason = |run: &Value| run["waits"][0]["reason"].clone();
    assert_eq!(reason(&agent.get("/runs/second").await.ok()), "after_run");
    let change = json!({ "suspended": true, "priority": 80 });
    let suspended = agent.call(Method::PATCH, "/runs/first", Some(&change)).await.ok();
    assert_eq!((&suspended["suspended"], &suspended["priority"]), (&json!(true), &json!(80)));
    assert_eq!(reason(&suspended), "suspended");
    let none = json!({ "node_id": "tester", "work_types": ["process"] });
    assert_eq!(agent.post("/work/claim", &none).await.ok()["status"], "no_work_available");
    let stale = json!({ "suspended": false, "version": 99 });
    assert_eq!(agent.call(Method::PATCH, "/runs/first", Some(&stale)).await.status, 409);
    let resume = json!({ "suspended": false, "version": suspended["version"] });
    agent.call(Method::PATCH, "/runs/first", Some(&resume)).await.ok();
    agent.post("/runs/first/cancel", &json!({})).await.ok();
    let second = agent.get("/runs/second").await.ok();
    assert_eq!(
        (&second["phase"], &second["reason"]),
        (&json!("failed"), &json!("DependencyFailed"))
    );
    agent.stop().await;
}
