//! Trainings and Optimizations.

use ringrift_harness::agents::wait_for;
use serde_json::{Value, json};

use crate::api::control::{apply, has_reason};
use crate::api::world::{Checked, SOON, USERS, World, holds};

/// The first contestant wins all games.
const RUNNER: &str = r#"while read -r line; do id=${line#*\"id\":}; id=${id%%,*}
    echo "{\"id\": $id, \"result\": {\"games\": [{\"score\": \"win\"}, {\"score\": \"win\"}]}}"; done"#;

pub(crate) fn training(more: Value) -> Value {
    let program = json!({ "command": ["/bin/sh", "-c", "echo $RINGRIFT_SEED > $RINGRIFT_OUT"] });
    let mut spec = json!({
        "generations": 2, "initial": program, "play": program, "train": program,
        "generation": { "games": 2, "gamesPerShard": 1 }, "rating": { "back": [] },
        "gate": { "limit": { "nodes": 1 }, "play": { "runner": { "command": ["/bin/sh", "-c", RUNNER] } } },
    });
    for (field, value) in more.as_object().into_iter().flatten() {
        spec[field] = value.clone();
    }
    spec
}

async fn a_range_changes_and_a_verdict_is_required(world: &World) -> Checked<()> {
    let search = |start: u32, max: u32| {
        json!({
            "engine": { "command": ["engine"], "limit": { "nodes": 1 } }, "pairs": 4, "duels": 2,
            "parameters": [{ "name": "c", "start": start, "min": 0, "max": max }],
            "play": { "runner": { "command": ["/bin/sleep", "3600"] } }, "resources": { "cpu": "999" },
        })
    };
    apply(world, "Optimization", "narrowed", search(5, 90)).await?;
    let object = world
        .wait("rro/narrowed", "has begun", SOON, |object| object["status"]["results"]["c"] == "5")
        .await?;
    let refused = apply(world, "Optimization", "narrowed", search(6, 90)).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("except for min and max")));
    let mut fixed = search(5, 5);
    fixed["parameters"][0]["min"] = json!(5);
    apply(world, "Optimization", "narrowed", fixed).await?;
    world
        .wait("rro/narrowed", "has its range", SOON, |object| {
            object["status"]["observedGeneration"] == 2
        })
        .await?;
    let path = format!("/optimizations/{}", world.run(&object).await?.run_id);
    let status: Value = world.agent.client.get(&path).await?;
    assert_eq!(status["parameters"][0]["max"], 5.0, "{status}");
    world.api.kubectl(&["delete", "--namespace", USERS, "rro/narrowed"]).await?;

    let side = |name| json!({ "name": name, "command": ["engine"], "limit": { "nodes": 1 } });
    let losing = RUNNER.replace("win", "loss");
    let test = json!({
        "candidate": side("new"), "baselines": [side("old")],
        "play": { "runner": { "command": ["/bin/sh", "-c", losing] } },
    });
    let after = |kind| {
        let after = json!([{ "kind": kind, "name": "stc", "verdict": "Promote" }]);
        json!({ "template": { "command": ["/bin/true"] }, "after": after })
    };
    let refused = apply(world, "Job", "publish", after("Job")).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("has a verdict")));
    apply(world, "Gauntlet", "stc", test).await?;
    apply(world, "Job", "publish", after("Gauntlet")).await?;
    let publish = has_reason(world, "rrj/publish", "DependencyFailed").await?;
    assert!(
        publish["status"].to_string().to_lowercase().contains("has the verdict reject"),
        "{publish}"
    );
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/publish", "rrg/stc"]).await?;
    Ok(())
}

pub(crate) async fn loops_keep_their_results_until_they_are_deleted(world: &World) -> Checked<()> {
    let refused = apply(
        world,
        "Training",
        "odd",
        training(json!({ "generation": { "games": 1, "gamesPerShard": 2 } })),
    )
    .await;
    assert!(refused.is_err_and(|error| error.to_string().contains("games must be at least")));
    let search = json!({
        "engine": { "command": ["engine"], "limit": { "nodes": 1 } }, "pairs": 4, "duels": 2, "method": "SPSA",
        "parameters": [{ "name": "c", "start": "0.5", "min": 0, "max": 1, "decimals": 2 }],
        "play": { "runner": { "command": ["/bin/sh", "-c", RUNNER] } }, "after": [{ "kind": "Training", "name": "whole" }],
    });
    apply(world, "Optimization", "tuned", search).await?;
    apply(
        world,
        "Training",
        "whole",
        training(json!({ "react": { "plateau": {}, "auditPpm": 10 } })),
    )
    .await?;
    let slow = json!({ "play": { "command": ["/bin/sleep", "1"], "parallelism": 1 }, "activeDeadlineSeconds": 1 });
    apply(world, "Training", "late", training(slow)).await?;
    apply(
        world,
        "Training",
        "broken",
        training(json!({ "initial": { "command": ["/bin/false"] } })),
    )
    .await?;

    let whole = world.complete("rrtr/whole").await?;
    let status = &whole["status"];
    assert_eq!(
        (&status["reason"], &status["results"]["champion"]),
        (&json!("GenerationsSettled"), &json!("g2")),
        "{status}"
    );
    let tuned = world.complete("rro/tuned").await?;
    assert!(
        tuned["status"]["verdict"].is_string() && tuned["status"]["results"]["c"].is_string(),
        "{}",
        tuned["status"]
    );
    a_range_changes_and_a_verdict_is_required(world).await?;
    assert!(tuned["status"]["startTime"].as_str() >= status["completionTime"].as_str());
    assert!(holds(&has_reason(world, "rrtr/broken", "NeedsAttention").await?, "Stalled"));
    let late = has_reason(world, "rrtr/late", "DeadlineExceeded").await?;
    wait_for("it is paused", SOON, async || {
        Ok(world.run(&late).await.ok().filter(|run| run.suspended))
    })
    .await?;
    assert_eq!(world.run(&whole).await?.results["digest"], status["results"]["digest"]);
    deletion_leaves_only_champions(world, [whole, tuned, late]).await
}

/// The first object is a complete Training.
async fn deletion_leaves_only_champions(world: &World, objects: [Value; 3]) -> Checked<()> {
    apply(world, "Training", "scrap", training(json!({ "seed": 77, "deleteChampion": true })))
        .await?;
    let scrap = world.complete("rrtr/scrap").await?;
    world
        .api
        .kubectl(&["delete", "--namespace", USERS, "rrtr,rro", "--all", "--timeout=30s"])
        .await?;
    let named: Value = world.agent.client.get("/data").await?;
    let kept = |object: &Value| {
        let blob =
            named["blobs"].as_array()?.iter().find(|it| it["name"] == object["status"]["runId"])?;
        Some(blob["digest"].clone())
    };
    assert_eq!(kept(&objects[0]), Some(objects[0]["status"]["results"]["digest"].clone()));
    assert_eq!(kept(&scrap), None);
    for object in objects {
        assert!(
            world.run(&object).await.is_err(),
            "the agents keep {}",
            object["metadata"]["name"]
        );
    }
    Ok(())
}

/// Applies the next spec of the Training `live`, and waits until the agents have it.
async fn change(world: &World, spec: &Value) -> Checked<Value> {
    apply(world, "Training", "live", spec.clone()).await?;
    let is_applied = |it: &Value| {
        let applied = it["status"]["results"]["appliedGeneration"].as_str();
        applied.and_then(|it| it.parse().ok()) == it["metadata"]["generation"].as_i64()
    };
    world.wait("rrtr/live", "is applied", SOON, is_applied).await
}

pub(crate) async fn a_changed_training_is_updated_and_keeps_other_updates(
    world: &World,
) -> Checked<()> {
    let mut spec = training(json!({
        "generations": 1, "gate": null, "settings": { "lr": 0.01, "net": { "layers": [8] } },
    }));
    let object = change(world, &spec).await?;
    let path = format!("/trainings/{}", world.run(&object).await?.run_id);
    let client = &world.agent.client;
    world.complete("rrtr/live").await?;
    let order = json!({ "action": "update", "patch": { "settings": { "lr": 0.003 } } });
    client.post::<_, Value>(&format!("{path}/orders"), &order).await?;
    spec["generations"] = 2.into();
    spec["settings"]["net"]["layers"] = json!([16]);
    change(world, &spec).await?;
    assert_eq!(world.complete("rrtr/live").await?["status"]["progress"], "2/2");
    let status: Value = client.get(&path).await?;
    assert_eq!(status["settings"], json!({ "lr": 0.003, "net": { "layers": [16] } }));

    // No pod starts here, so the Training waits for each of these pools.
    spec["generations"] = 3.into();
    for (image, cpu) in [("first", "1000m"), ("second", "2000m")] {
        spec["image"] = image.into();
        spec["resources"] = json!({ "cpu": cpu });
        change(world, &spec).await?;
        let pool = wait_for("the open generation has moved", SOON, async || {
            let status: Value = client.get(&path).await.unwrap_or_default();
            let pool = status["runs"][0]["pool"].as_str().and_then(|it| it.split_once(':'));
            Ok(pool.map(|(_, name)| name.to_owned()).filter(|it| it.starts_with(image)))
        });
        let pool = world.object(&format!("rrp/{}", pool.await?)).await?;
        assert_eq!(pool["spec"]["resources"]["cpu"], cpu);
    }

    let mut wrong = spec.clone();
    wrong["window"] = json!({ "positionsMin": 9, "positionsMax": 1 });
    apply(world, "Training", "live", wrong.clone()).await?;
    let object = has_reason(world, "rrtr/live", "NeedsAttention").await?;
    let message = object["status"]["message"].to_string();
    assert!(message.contains("not applied: spec.window.positionsM"), "{message}");
    assert_ne!(change(world, &spec).await?["status"]["reason"], "NeedsAttention");
    wrong["seed"] = 1.into();
    let refused = apply(world, "Training", "live", wrong).await;
    assert!(refused.is_err_and(|error| error.to_string().contains("seed must not change")));
    Ok(())
}
