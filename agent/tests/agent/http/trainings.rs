//! Trainings that are changed while they run: their revisions, metrics, baselines and warnings.

use std::time::Duration;

use ringrift_wire::training::merge_patch;
use serde_json::{Value, json};
use tempfile::TempDir;

use super::harness::{Reply, Running, launch, start, until_within};

/// A game runner for which the first contestant wins every game with the same moves, if it has the settings.
const RUNNER: &str = r#"
import json, os, sys
json.loads(os.environ["RINGRIFT_SETTINGS"])
for line in sys.stdin:
    games = [{"score": "win", "moves": ["a"]}, {"score": "win", "moves": ["b"]}]
    print(json.dumps({"id": json.loads(line)["id"], "result": {"games": games}}), flush=True)
"#;

/// A program that writes its seed as its output, and then runs `script`.
fn program(script: &str) -> Value {
    json!({ "argv": ["sh", "-ec", format!("echo $RINGRIFT_SEED >$RINGRIFT_OUT; {script}")] })
}

/// A small spec with these fields. Its trainer reports its settings.
fn spec(fields: &Value) -> Value {
    let mut spec = json!({
        "generations": 1, "lag": 0, "settings": { "lr": 0.5 }, "generation": { "games": 2 },
        "initial": { "program": program("") },
        "play": program(r#"echo "{\"positions\": $RINGRIFT_GAMES, \"seed\": $RINGRIFT_SEED}""#),
        "train": program(r#"printenv RINGRIFT_SETTINGS >$RINGRIFT_RESULT"#),
    });
    merge_patch(&mut spec, fields);
    spec
}

async fn begin(agent: &Running, spec: &Value) -> Reply {
    agent.post("/trainings", &json!({ "training_id": "t", "spec": spec })).await
}

async fn update(agent: &Running, kind: &str, fields: &Value) -> Reply {
    agent.post("/trainings/t/orders", &json!({ "action": "update", kind: fields })).await
}

async fn status_with(agent: &Running, field: &str, text: &str) -> Value {
    until_within(Duration::from_secs(120), &format!("{field} has {text}"), || async {
        Some(agent.get("/trainings/t").await.ok()).filter(|it| it[field].to_string().contains(text))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_shows_in_the_metrics_the_history_and_the_spec() {
    let agent = start("--slots 2").await;
    let settings = json!({ "loss": -0.25, "note": "ringrift-output:a {ringrift_seed}" });
    let learning = json!({ "on_divergence": "continue" });
    begin(&agent, &spec(&json!({ "seed_bits": 32, "settings": settings, "learning": learning })))
        .await
        .ok();
    let status = status_with(&agent, "phase", "complete").await;
    assert_eq!(
        (&status["generations"][1]["loss"], &status["warnings"]),
        (&json!(-0.25), &Value::Null)
    );
    assert!(
        agent
            .get("/runs/t.g1.train/results")
            .await
            .text
            .contains("ringrift-output:a {ringrift_seed}")
    );
    let patch = json!({ "generations": 2, "settings": { "loss": "NaN" }, "generation": { "games": 3, "games_per_shard": 2 } });
    for _repeat in 0..2 {
        assert_eq!(update(&agent, "patch", &patch).await.ok()["revision"], 1);
    }
    let status = status_with(&agent, "phase", "complete").await;
    let revision = &status["revisions"][0];
    assert_eq!(
        (&revision["generation"], &status["history"][2]["cause"]),
        (&json!(2), &json!("ungated"))
    );
    assert_eq!(
        revision["fields"][3],
        json!({ "path": "settings.loss", "old": -0.25, "new": "NaN" })
    );
    let page = agent.get("/trainings/t/metrics?from=1&limit=1").await.ok();
    assert_eq!((&page["rows"][0]["values"]["loss"], &page["next"]), (&json!(-0.25), &json!(2)));
    let page = agent.get("/trainings/t/metrics?from=2").await.ok();
    let row = &page["rows"][0];
    let values = &page["rows"][0]["values"];
    assert_eq!(
        json!([row["revision"], row["is_final"], values["loss"], values["play/positions"]]),
        json!([1, true, "NaN", 3.0])
    );
    assert!(values["play/seed"].as_f64().unwrap() <= f64::from(u32::MAX));
    assert_eq!(agent.get("/trainings/t/spec?revision=0").await.ok()["settings"]["loss"], -0.25);
    assert_eq!(agent.get("/trainings/t/spec?revision=2").await.status, 400);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shell_script_has_opponents_the_details_of_its_window_and_curves() {
    let agent = start("--slots 2").await;
    let fields = json!({
        "generations": 2, "league": { "champion": 0 },
        "play": program(r#"test -f $RINGRIFT_OPPONENT; echo "{\"positions\": 1$RINGRIFT_SHARD, \"$RINGRIFT_OPPONENT_NAME\": 1}""#),
        "train": program("cat $RINGRIFT_WINDOW_INFO >>$RINGRIFT_CURVES"),
    });
    begin(&agent, &spec(&fields)).await.ok();
    let last = &status_with(&agent, "phase", "complete").await["generations"][2];
    assert_eq!(
        json!([last["player"], last["opponents"], last["metrics"]]),
        json!([1, { "g0": 2 }, { "play/g0": 1.0 }])
    );
    let curve = json!({ "steps": [1, 2, 3, 4], "values": [10.0, 11.0, 10.0, 11.0] });
    assert_eq!(agent.get("/trainings/t/curves").await.ok()["curves"]["positions"], curve);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_is_hidden_in_the_names_of_metrics_and_curves() {
    let directory = TempDir::new().unwrap();
    let secrets = directory.path().join("secrets");
    std::fs::create_dir(&secrets).unwrap();
    std::fs::write(secrets.join("key"), "open-sesame\n").unwrap();
    let seen = directory.path().join("seen");
    let agent = launch("--slots 2", directory).await;
    agent.until_healthy().await;
    let mut train = program(
        r#"echo "{\"at/$KEY\": 1}" | tee $RINGRIFT_CURVES; until test -e $SEEN; do sleep 0.05; done"#,
    );
    train["env"] = json!({ "KEY": "ringrift-secret:key", "SEEN": seen });
    begin(&agent, &spec(&json!({ "train": train }))).await.ok();
    let expected = json!({ "at/[secret]": { "steps": [1], "values": [1.0] } });
    let live = until_within(Duration::from_secs(120), "the trainer has a curve", || async {
        Some(agent.get("/trainings/t/curves").await.ok())
            .filter(|reply| reply.to_string().contains("at/"))
    })
    .await;
    assert_eq!(live["curves"], expected);
    std::fs::write(&seen, "").unwrap();
    status_with(&agent, "phase", "complete").await;
    assert_eq!(agent.get("/trainings/t/curves").await.ok()["curves"], expected);
    for path in ["/trainings/t/metrics", "/runs/t.g1.train/results"] {
        let text = agent.get(path).await.text;
        assert!(text.contains("at/[secret]") && !text.contains("sesame"), "{text}");
    }
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_whole_spec_changes_only_what_differs_from_the_last_one() {
    let agent = start("--slots 0").await;
    let role = json!({ "env": { "A": "1" }, "labels": { "a": "b" }, "resources": { "gpus": 0.25 }, "persistent": true, "parallelism": 3, "timeout_seconds": 9 });
    let mut whole = spec(&json!({
        "cwd": "/old", "order": "free", "lag": null, "when": { "hours_min": 0.1 }, "priority": 95, "seed_bits": 32,
        "on_disconnect": "continue", "grace_seconds": 5, "play": role, "train": { "state": true },
        "gate": { "mode": "not_worse", "limit": { "nodes": 1 }, "options": { "Threads": 2 }, "env": { "B": 2 }, "labels": { "c": "d" } },
        "rating": { "baselines": [{ "name": "deep", "limit": { "depth": 9 } }] }, "react": { "pace": {}, "plateau": {}, "rollback": {} },
    }));
    begin(&agent, &whole).await.ok();
    assert!(update(&agent, "spec", &whole).await.ok()["revision"].is_null());
    begin(&agent, &agent.get("/trainings/t/spec").await.ok()).await.ok();
    let patch = json!({ "settings": { "lr": 0.1 }, "gate": { "limit": { "depth": 2 }, "stop": { "pairs_max": 5 } } });
    update(&agent, "patch", &patch).await.ok();
    agent.post("/trainings/t/orders", &json!({ "action": "resume", "generations": 7 })).await.ok();
    agent.post("/trainings/t/orders", &json!({ "action": "pause" })).await.ok();
    whole["cwd"] = json!("/new");
    whole["settings"]["decay"] = Value::Null;
    let summary = update(&agent, "spec", &whole).await.ok();
    assert_eq!(
        json!([summary["revision"], summary["phase"], summary["generations_max"]]),
        json!([2, "paused", 7])
    );
    let now = agent.get("/trainings/t/spec").await.ok();
    assert_eq!(
        json!([now["settings"], now["cwd"], now["gate"]["play"]["cwd"], now["gate"]["limit"]]),
        json!([{ "lr": 0.1, "decay": null }, "/new", null, { "depth": 2 }])
    );
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wrong_update_names_its_field_and_changes_nothing() {
    let agent = start("--slots 0").await;
    begin(&agent, &spec(&json!({}))).await.ok();
    let digest = format!("blake3:{:064}", 0);
    let gate = json!({ "limit": { "nodes": 1 } });
    for (field, patch) in [
        ("seed", json!({ "seed": 1 })),
        ("order", json!({ "order": "free", "lag": null })),
        ("initial.model", json!({ "initial": { "model": digest } })),
        ("initial.games", json!({ "initial": { "games": [digest] } })),
        ("data", json!({ "upload": digest })),
        ("generation.gmaes", json!({ "generation": { "gmaes": 1 } })),
        ("generation.games", json!({ "generation": { "games": 0 } })),
        ("seed_bits", json!({ "seed_bits": 64 })),
        ("priority", json!({ "priority": 101 })),
        ("settings", json!({ "settings": { "a": "x".repeat(20_000) } })),
        ("play.state", json!({ "play": { "state": true } })),
        ("output", json!({ "output": ["a"], "play": { "persistent": true } })),
        ("react.plateau", json!({ "react": { "plateau": {} } })),
        ("rating.baselines", json!({ "rating": { "baselines": [{ "name": "a" }] } })),
        (
            "rating.baselines[0].name",
            json!({ "gate": gate, "rating": { "baselines": [{ "name": "g1" }] } }),
        ),
        ("patch", json!([])),
    ] {
        let (status, _, named) = update(&agent, "patch", &patch).await.problem();
        assert_eq!((status, named.as_deref()), (400, Some(field)));
    }
    assert!(agent.get("/trainings/t").await.ok()["revisions"].is_null());
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repaired_trainer_gets_imported_games_and_its_state_and_can_retrain() {
    let agent = start("--slots 2").await;
    let blob = agent.post("/data", &json!([0])).await.ok()["digest"].clone();
    let mut train = program("echo broken; exit 1");
    train["max_attempts"] = json!(100);
    let initial = json!({ "program": null, "model": blob, "games": [blob] });
    begin(&agent, &spec(&json!({ "generations": 2, "initial": initial, "train": train })))
        .await
        .ok();
    status_with(&agent, "warnings", "broken").await;
    let mut train = program(
        r#"steps=$(($(cat "$RINGRIFT_STATE" || echo 0) + 1)); echo $steps >$RINGRIFT_STATE_OUT
        echo "{\"steps\": $steps, \"shards\": $(wc -l <$RINGRIFT_WINDOW)}""#,
    );
    train["state"] = json!(true);
    update(&agent, "patch", &json!({ "train": train })).await.ok();
    status_with(&agent, "phase", "complete").await;
    agent.post("/trainings/t/orders", &json!({ "action": "retrain", "model": 1 })).await.ok();
    let status = status_with(&agent, "phase", "complete").await;
    let each = |name: &str| {
        [1, 2, 3].map(|number: usize| status["generations"][number]["metrics"][name].clone())
    };
    assert_eq!(json!([each("steps"), each("shards")]), json!([[1.0, 2.0, 2.0], [3.0, 5.0, 7.0]]));
    assert_eq!(status["generations"][1]["revisions"], json!({ "play": 0, "train": 1, "gate": 1 }));
    assert_eq!(status["history"][3]["cause"], "retrain");
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_games_stop_neither_the_gate_nor_the_rating_against_a_baseline() {
    let agent = start("--slots 2 --match-program /bin/true").await;
    let runner = json!({ "argv": ["python3", "-c", RUNNER] });
    let fields = json!({
        "gate": { "mode": "not_worse", "limit": { "nodes": 1 }, "play": { "runner": runner }, "stop": { "pairs_max": 20 } },
        "rating": { "pairs": 20, "baselines": [{ "name": "random" }] },
    });
    begin(&agent, &spec(&fields)).await.ok();
    let status = status_with(&agent, "phase", "complete").await;
    let newest = &status["generations"][1];
    assert_eq!(
        json!([newest["state"], newest["scores"], status["rating_anchor"]]),
        json!(["champion", { "random": 1.0 }, "random"])
    );
    assert!(newest["rating"][0].as_f64().unwrap() > 0.0);
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unused_gpu_and_an_impassable_gate_give_warnings_until_they_are_mended() {
    let agent = start("--slots 1 --gpus 1").await;
    let gate = json!({ "limit": { "nodes": 1 }, "stop": { "pairs_max": 20 } });
    begin(&agent, &spec(&json!({ "gate": gate, "play": { "labels": { "zone": "moon" } } })))
        .await
        .ok();
    status_with(&agent, "warnings", "pairs_max is 20").await;
    status_with(&agent, "warnings", "train.resources.gpus").await;
    let patch =
        json!({ "gate": { "stop": { "pairs_max": 26 } }, "train": { "resources": { "gpus": 1 } } });
    update(&agent, "patch", &patch).await.ok();
    assert!(agent.get("/trainings/t").await.ok()["warnings"].is_null());
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn loops_of_go_that_were_stored_with_400_plies_match_a_spec_without_a_length() {
    let agent = start("--slots 0").await;
    let limit = json!({ "nodes": 1 });
    let runner = json!({ "argv": ["ringrift-match", "gtp"] });
    for play in [json!({ "runner": runner, "plies_max": 400 }), json!({ "runner": runner })] {
        let training = spec(&json!({ "gate": { "limit": limit, "play": play } }));
        begin(&agent, &training).await.ok();
        update(&agent, "spec", &training).await.ok();
        assert_eq!(agent.get("/trainings/t/spec").await.ok()["gate"]["play"]["plies_max"], 400);
        let tune = json!({
            "engine": { "argv": ["e"], "limit": limit }, "play": play, "pairs": 100,
            "parameters": [{ "name": "c", "start": 50, "min": 0, "max": 100 }],
        });
        agent.post("/optimizations", &json!({ "optimization_id": "o", "spec": tune })).await.ok();
    }
    agent.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gate_keeps_the_cpus_that_it_names_for_its_threads() {
    let agent = start("--slots 0").await;
    let gate = json!({ "argv": ["e", "{model}"], "limit": { "nodes": 1 }, "options": { "Threads": 4 }, "resources": { "cpu": 4 } });
    begin(&agent, &spec(&json!({ "gate": gate }))).await.ok();
    update(&agent, "patch", &json!({ "generations": 2 })).await.ok();
    assert_eq!(agent.get("/trainings/t/spec").await.ok()["gate"]["resources"]["cpu"], 4.0);
    agent.stop().await;
}
