//! Objects as a repository has them: applied together, in any order, and edited later.

use ringrift_harness::agents::wait_for;
use serde_json::{Value, json};

use crate::api::control::{apply, has_reason};
use crate::api::loops::training;
use crate::api::world::{Checked, SOON, USERS, World};

pub(crate) async fn a_fork_waits_for_the_object_that_it_names(world: &World) -> Checked<()> {
    let fork = |point: Value, generations: u32| {
        training(json!({ "initial": { "fork": point }, "generations": generations, "gate": null }))
    };
    apply(world, "Training", "early", fork(json!({ "training": "source", "generation": 1 }), 1))
        .await?;
    apply(world, "Training", "late", fork(json!({ "training": "source" }), 1)).await?;
    let waiting = has_reason(world, "rrtr/late", "Dependencies").await?;
    assert_eq!(waiting["status"]["message"], "it forks the Training source, which does not exist");
    apply(world, "Training", "source", training(json!({ "gate": null }))).await?;
    let generations = async |object: &str| -> Checked<Value> {
        let run = world.run(&world.complete(object).await?).await?.run_id;
        Ok(world.agent.client.get::<Value>(&format!("/trainings/{run}")).await?["generations"]
            .take())
    };
    let source = generations("rrtr/source").await?;
    assert_ne!(source[1]["model"], source[2]["model"]);
    assert_eq!(generations("rrtr/early").await?[0]["model"], source[1]["model"]);
    assert_eq!(generations("rrtr/late").await?[0]["model"], source[2]["model"]);

    world.api.kubectl(&["delete", "--namespace", USERS, "rrtr/source"]).await?;
    apply(world, "Training", "late", fork(json!({ "training": "source" }), 2)).await?;
    world
        .wait("rrtr/late", "is extended", SOON, |object| object["status"]["progress"] == "2/2")
        .await?;
    Ok(())
}

pub(crate) async fn an_edit_without_effect_gets_an_event(world: &World) -> Checked<()> {
    let mut spec = training(json!({ "generations": 1, "gate": null, "settings": { "lr": 0.01 } }));
    apply(world, "Training", "done", spec.clone()).await?;
    world.complete("rrtr/done").await?;
    spec["ttlSecondsAfterSucceeded"] = 86_400.into();
    apply(world, "Training", "done", spec.clone()).await?;
    world
        .wait("rrtr/done", "is observed", SOON, |object| {
            object["status"]["observedGeneration"] == 2
        })
        .await?;
    spec["settings"]["lr"] = 0.003.into();
    apply(world, "Training", "done", spec).await?;
    let get = [
        "get",
        "events",
        "--namespace",
        USERS,
        "--field-selector=reason=EditIgnored",
        "--output=json",
    ];
    let events = wait_for("the edit has its event", SOON, async || {
        let text = world.api.kubectl(&get).await.map_err(|error| error.to_string())?;
        let events: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
        Ok(events["items"].as_array().filter(|items| !items.is_empty()).cloned())
    });
    let events = events.await?;
    assert_eq!(events.len(), 1, "the edit of the TTL has an effect");
    let message = events[0]["message"].to_string();
    assert!(
        message.contains("generation 3") && message.contains("raise spec.generations"),
        "{message}"
    );
    Ok(())
}

pub(crate) async fn an_upload_is_kept_while_an_object_names_it(world: &mut World) -> Checked<()> {
    let stored: Value = world.agent.client.upload_from("/data", || Ok(&b"weights"[..])).await?;
    let digest = stored["digest"].as_str().ok_or("no digest")?.to_owned();
    let is_kept = async |world: &World, expected: bool| {
        wait_for("the agents know what objects name", SOON, async || {
            let blob: Value = world
                .agent
                .client
                .get(&format!("/data/{digest}"))
                .await
                .map_err(|error| error.to_string())?;
            Ok(((blob["named_by_object"] == true) == expected).then_some(()))
        })
        .await
    };
    let template = json!({ "command": ["cat", "{model}"], "each": [{ "model": format!("ringrift-data:{digest}") }] });
    apply(world, "Job", "held", json!({ "suspend": true, "template": template })).await?;
    is_kept(world, true).await?;
    // The next controller has no memory of the object.
    world.controller("first")?.kill().await?;
    let release = r#"--patch={"metadata":{"finalizers":null}}"#;
    world
        .api
        .kubectl(&["patch", "--namespace", USERS, "rrj/held", "--type=merge", release])
        .await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/held"]).await?;
    world.start_controller("first").await?;
    Ok(is_kept(world, false).await?)
}
