//! The fields by which people steer a run: `suspend`, `parallelism`, TTLs, deadlines, `after`, and queues.

use ringrift_harness::agents::wait_for;
use serde_json::{Value, json};

use crate::api::world::{Checked, SOON, USERS, World, holds};

/// An object of one of RingRift's kinds.
pub(crate) fn ours(kind: &str, name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": "ringrift.dev/v1alpha1", "kind": kind, "metadata": { "name": name }, "spec": spec })
}

pub(crate) async fn apply(world: &World, kind: &str, name: &str, spec: Value) -> Checked<()> {
    world.apply(&ours(kind, name, &spec).to_string()).await
}

pub(crate) async fn has_reason(world: &World, object: &str, reason: &str) -> Checked<Value> {
    world.wait(object, reason, SOON, |object| object["status"]["reason"] == reason).await
}

pub(crate) async fn a_job_is_suspended_scaled_and_deleted_after_its_time(
    world: &World,
) -> Checked<()> {
    let gate = world.api.dir().join("gate");
    let template = json!({ "command": ["/bin/sh", "-c", format!("until [ -e {} ]; do sleep 0.1; done", gate.display())] });
    apply(
        world,
        "Job",
        "steered",
        json!({ "template": template, "completions": 4, "parallelism": 1, "suspend": true }),
    )
    .await?;
    let patch = async |spec: Value| {
        world
            .api
            .kubectl(&[
                "patch",
                "--namespace",
                USERS,
                "rrj/steered",
                "--type=merge",
                "--patch",
                &json!({ "spec": spec }).to_string(),
            ])
            .await
    };
    let job =
        world.wait("rrj/steered", "is suspended", SOON, |job| holds(job, "Suspended")).await?;
    assert_eq!(job["status"]["active"].as_u64().unwrap_or(0), 0, "{}", job["status"]);
    patch(json!({ "suspend": false, "priority": 80 })).await?;
    world.wait("rrj/steered", "runs one task", SOON, |job| job["status"]["active"] == 1).await?;
    world.api.kubectl(&["scale", "--namespace", USERS, "rrj/steered", "--replicas=2"]).await?;
    world.wait("rrj/steered", "runs two tasks", SOON, |job| job["status"]["active"] == 2).await?;
    std::fs::write(gate, "")?;
    assert_eq!(world.run(&world.complete("rrj/steered").await?).await?.priority, 80);
    for (selector, is_listed) in
        [("status.state=Complete,spec.queueName=default", true), ("status.state=Running", false)]
    {
        let jobs = world
            .api
            .kubectl(&["get", "rrj", "--namespace", USERS, "--field-selector", selector])
            .await?;
        assert_eq!(jobs.contains("steered"), is_listed, "{selector}: {jobs}");
    }
    patch(json!({ "ttlSecondsAfterSucceeded": 1 })).await?;
    world
        .api
        .kubectl(&["wait", "--namespace", USERS, "rrj/steered", "--for=delete", "--timeout=30s"])
        .await?;
    Ok(())
}

pub(crate) async fn a_job_pauses_at_its_budget_and_goes_on_when_that_is_raised(
    world: &World,
) -> Checked<()> {
    let gate = world.api.dir().join("gate-of-budget");
    let wait = format!("until [ -e {} ]; do sleep 0.1; done", gate.display());
    let template = json!({ "command": ["/bin/sh", "-c", wait] });
    let spec = |cost: &str| json!({ "template": template, "resources": { "cpu": "1" }, "budget": { "cost": cost } });
    apply(world, "Job", "thrifty", spec("0.5")).await?;
    let paused = has_reason(world, "rrj/thrifty", "NeedsAttention").await?;
    assert!(paused["status"].to_string().contains("of 0.5; raise spec.budget"), "{paused}");
    apply(world, "Job", "thrifty", spec("100000")).await?;
    let is_resumed = |job: &Value| job["status"]["reason"] != "NeedsAttention";
    world.wait("rrj/thrifty", "is resumed", SOON, is_resumed).await?;
    std::fs::write(gate, "")?;
    let run = world.run(&world.complete("rrj/thrifty").await?).await?;
    assert_eq!(run.budget.and_then(|budget| budget.limits.cost), Some(100_000.0));
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/thrifty"]).await?;
    Ok(())
}

pub(crate) async fn a_failure_passes_to_the_job_after_it_and_a_deadline_ends_a_job(
    world: &World,
) -> Checked<()> {
    apply(world, "Job", "second", json!({ "template": { "command": ["/bin/true"] }, "after": [{ "kind": "Job", "name": "late" }] })).await?;
    has_reason(world, "rrj/second", "Dependencies").await?;
    apply(
        world,
        "Job",
        "late",
        json!({ "template": { "command": ["/bin/sleep", "3600"] }, "activeDeadlineSeconds": 2 }),
    )
    .await?;
    world
        .api
        .kubectl(&[
            "wait",
            "--namespace",
            USERS,
            "rrj/late",
            "rrj/second",
            "--for=condition=Finished",
            "--timeout=60s",
        ])
        .await?;
    let late = has_reason(world, "rrj/late", "DeadlineExceeded").await?;
    assert!(
        holds(&late, "Failed")
            && holds(&has_reason(world, "rrj/second", "DependencyFailed").await?, "Failed")
    );
    wait_for("the task is stopped", SOON, async || {
        Ok(world.run(&late).await.ok().filter(|run| run.running == 0))
    })
    .await?;
    let ttl = r#"--patch={"spec":{"ttlSecondsAfterFailed":1}}"#;
    world.api.kubectl(&["patch", "--namespace", USERS, "rrj/late", "--type=merge", ttl]).await?;
    world
        .api
        .kubectl(&["wait", "--namespace", USERS, "rrj/late", "--for=delete", "--timeout=30s"])
        .await?;
    Ok(())
}

pub(crate) async fn a_work_queue_admits_only_its_namespaces(world: &World) -> Checked<()> {
    apply(
        world,
        "Job",
        "tenant",
        json!({ "template": { "command": ["/bin/true"] }, "queueName": "research" }),
    )
    .await?;
    assert!(holds(&has_reason(world, "rrj/tenant", "QueueUnknown").await?, "Stalled"));
    let queue = |policy: &str| json!({ "namespaces": { "matchLabels": { "team": "research" } }, "weight": 3, "stopPolicy": policy });
    apply(world, "WorkQueue", "research", queue("Hold")).await?;
    has_reason(world, "rrj/tenant", "QueueForbidden").await?;
    world.api.kubectl(&["label", "namespace", USERS, "team=research"]).await?;
    has_reason(world, "rrj/tenant", "QueueMaxRunning").await?;
    apply(world, "WorkQueue", "research", queue("None")).await?;
    world.complete("rrj/tenant").await?;
    println!("{}", world.api.kubectl(&["get", "workqueues"]).await?);
    world.api.kubectl(&["delete", "workqueue", "research", "--timeout=30s"]).await?;
    assert!(!world.agent.client.get_text("/queues").await?.contains("research"));
    Ok(())
}

pub(crate) async fn the_work_queue_default_guards_every_installation(world: &World) -> Checked<()> {
    let closed =
        json!({ "clusterName": "west", "namespaces": { "matchLabels": { "team": "west" } } });
    apply(world, "WorkQueue", "default", closed).await?;
    apply(world, "Job", "outsider", json!({ "template": { "command": ["/bin/true"] } })).await?;
    has_reason(world, "rrj/outsider", "QueueForbidden").await?;
    world.api.kubectl(&["delete", "workqueue", "default"]).await?;
    world.complete("rrj/outsider").await.map(drop)
}

pub(crate) async fn an_inconclusive_gauntlet_goes_on_with_a_larger_pairs_max(
    world: &World,
) -> Checked<()> {
    let own = |name: &str| json!({ "name": name, "command": ["own"], "limit": { "nodes": 5 } });
    let spec = |pairs: u32, elo1: &str| {
        json!({
            "candidate": own("a"), "baselines": [own("b")], "play": { "pliesMax": 20 },
            "test": { "pairsMax": pairs, "elo0": "0.5", "elo1": elo1, "falseRejection": "10%" },
        })
    };
    for pairs in [2, 5] {
        apply(world, "Gauntlet", "more", spec(pairs, "2.5")).await?;
        let has_ended = |it: &Value| {
            it["status"]["verdict"] == "Inconclusive"
                && it["status"]["succeeded"] == pairs
                && it["metadata"]["finalizers"][0].is_null()
        };
        world.wait("rrg/more", "is inconclusive and released", SOON, has_ended).await?;
    }
    for changed in [spec(4, "2.5"), spec(9, "3.5")] {
        let refused = apply(world, "Gauntlet", "more", changed).await;
        assert!(refused.is_err_and(|it| it.to_string().contains("except for a larger pairsMax")));
    }
    Ok(())
}
