//! No object runs twice and none is forgotten. The tests have more objects than the agents keep runs, two
//! installations, agents of an earlier version, agents without their data, and objects that are deleted
//! while the agents are away.

use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_harness::agents::wait_for;
use ringrift_wire::run::{JobSpec, Phase, RunSpec, Submit, default_queue};
use serde_json::{Value, json};

use crate::api::old_agents::OldAgents;
use crate::api::world::{Agent, Checked, SOON, Trace, USERS, World, condition, sleepers};

/// Runs that the agents keep (`crates/spec/src/limits.rs`).
const RUNS_MAX: usize = 10_000;
/// Of these, places that the objects of the scenario may use.
const PLACES: usize = 10;
/// Objects that want them.
const OBJECTS: usize = 30;
/// Requests on their way at once.
const REQUESTS: usize = 32;
/// A deleted object is let go after 60 s without agents, and a look may come 30 s later.
const LET_GO: &str = "--timeout=110s";
/// Where a second team installs the chart.
const GUESTS: &str = "guests-system";

/// Runs of others take all places but ten, so the end of a run is forgotten as soon as it may be.
pub(crate) async fn more_objects_than_kept_runs_run_once(world: &World) -> Checked<()> {
    let begin = Instant::now();
    let kept: Vec<String> = (0..RUNS_MAX - PLACES).map(|n| format!("other-{n}")).collect();
    let nowhere = json!({ "argv": ["/bin/true"], "labels": { "zone": "nowhere" } });
    let nowhere: JobSpec = serde_json::from_value(nowhere)?;
    let agents = &world.agent.client;
    futures::stream::iter(&kept)
        .map(|run| {
            let submit = Submit::new(run.clone(), default_queue(), RunSpec::Job(nowhere.clone()));
            async move { agents.submit(&submit).await }
        })
        .buffer_unordered(REQUESTS)
        .try_for_each(async |_| Ok(()))
        .await?;
    println!("{} runs of others were submitted in {:?}", kept.len(), begin.elapsed());

    let trace = Trace::new(world, "thirty");
    let names: Vec<String> = (0..OBJECTS).map(|n| format!("thirty-{n:02}")).collect();
    let manifests: Vec<String> = names.iter().map(|name| trace.job(name, 1)).collect();
    world.apply(&manifests.join("---\n")).await?;
    for name in &names {
        world.complete(&format!("rrj/{name}")).await?;
    }
    assert_eq!(trace.lines(), names, "each of them once");
    wait_for("the agents keep no ended run for its owner", SOON, async || {
        let owned = agents.owned_runs().await.map_err(|error| error.to_string())?.runs;
        if owned.is_empty() { Ok(Some(())) } else { Err(format!("{owned:?}")) }
    })
    .await?;
    futures::stream::iter(&kept)
        .map(|run| agents.disown_run(run))
        .buffer_unordered(REQUESTS)
        .try_for_each(async |_| Ok(()))
        .await?;
    println!("{OBJECTS} objects ran once in {PLACES} places after {:?}", begin.elapsed());
    Ok(())
}

/// Each with its own agents, both for all namespaces.
pub(crate) async fn two_installations_share_no_object(world: &mut World) -> Checked<()> {
    let mut other = Agent::new("other-agent")?;
    world.start_other_agent(&mut other).await?;
    world.start_controller_in(GUESTS, other.port, "guest").await?;
    let trace = Trace::new(world, "shared");
    let names: Vec<String> = (0..20).map(|n| format!("shared-{n:02}")).collect();
    let manifests: Vec<String> = names.iter().map(|name| trace.job(name, 2)).collect();
    world.apply(&manifests.join("---\n")).await?;
    let mut of_guests = 0;
    for name in &names {
        let object = world.complete(&format!("rrj/{name}")).await?;
        let controller = object["status"]["controller"].as_str().unwrap_or_default();
        of_guests += usize::from(controller == format!("{GUESTS}/ringrift-controller"));
    }
    let twice: Vec<String> = names.iter().flat_map(|name| [name.clone(), name.clone()]).collect();
    assert_eq!(trace.lines(), twice, "two tasks of each object");
    println!("of {} objects {of_guests} were served by the second installation", names.len());

    let finalizers = "--output=jsonpath={.items[*].metadata.finalizers}";
    wait_for("both let their ended objects go", SOON, async || {
        let get = ["get", "ringrift", "--namespace", USERS, finalizers];
        let held = world.api.kubectl(&get).await.map_err(|error| error.to_string())?;
        if held.trim().is_empty() { Ok(Some(())) } else { Err(held) }
    })
    .await?;
    let ended = world.controller("guest")?.stop(Duration::from_secs(15)).await?;
    assert!(ended.is_some_and(|status| status.success()), "{ended:?}");
    other.stop().await
}

/// The controller is new within seconds, and the leading agent may be old for minutes.
pub(crate) async fn a_job_waits_while_the_agents_are_older(world: &mut World) -> Checked<()> {
    let members = world.agent.client.get_text("/cluster/members").await?;
    world.agent.stop().await?;
    let old = OldAgents::start(world.agent.port, members).await?;
    let trace = Trace::new(world, "upgrade");
    world.apply(&trace.job("upgrade", 3)).await?;
    let waits = |job: &Value| job["status"]["reason"] == "VersionsDiffer";
    let job = world.wait("rrj/upgrade", "waits for the upgrade", SOON, waits).await?;
    assert_eq!(condition(&job, "Failed")["status"], "False", "{}", job["status"]);
    old.stop().await;
    world.start_agent().await?;
    world.complete("rrj/upgrade").await?;
    assert_eq!(trace.lines(), ["upgrade"; 3]);
    Ok(())
}

/// No agent could be told to cancel the run, but it must not continue for ever.
pub(crate) async fn a_run_ends_whose_object_went_without_agents(world: &mut World) -> Checked<()> {
    world.apply(&sleepers("orphan", 3_600, 1)).await?;
    let runs = |job: &Value| job["status"]["active"] == 1;
    let job = world.wait("rrj/orphan", "is running", SOON, runs).await?;
    world.agent.stop().await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/orphan", LET_GO]).await?;
    world.start_agent().await?;
    assert_eq!(world.run(&job).await?.phase, Phase::Active, "it goes on at first");
    wait_for("the run is cancelled", SOON, async || {
        let run = world.run(&job).await.map_err(|error| error.to_string())?;
        if run.phase == Phase::Cancelled { Ok(Some(())) } else { Err(run.phase.to_string()) }
    })
    .await?;
    assert!(world.metric("first", "ringrift_controller_orphans_total").await? > 0.5);
    Ok(())
}

/// The agents come back without their data: they are another cluster.
pub(crate) async fn a_lost_run_is_told_and_not_begun_again(world: &mut World) -> Checked<()> {
    let trace = Trace::new(world, "lost");
    // It begins, and does not end.
    world.apply(&trace.job("lost", 1).replace("']}, comp", "; sleep 3600']}, comp")).await?;
    let runs = |job: &Value| job["status"]["active"] == 1;
    let before = world.wait("rrj/lost", "is running", SOON, runs).await?;
    world.agent.stop().await?;
    std::fs::remove_dir_all(world.data_of(&world.agent))?;
    world.start_agent().await?;
    let lost = |job: &Value| job["status"]["reason"] == "RunLost";
    let held = world.wait("rrj/lost", "tells that its run is lost", SOON, lost).await?;
    assert_eq!(held["status"]["clusterId"], before["status"]["clusterId"]);
    println!("lost: {}", held["status"]["message"]);
    let events = ["get", "events", "--namespace", USERS, "--field-selector=reason=RunLost"];
    assert!(world.api.kubectl(&events).await?.contains("lost"));
    assert_eq!(world.agent.client.owned_runs().await?.runs, [], "nothing was submitted");
    assert_eq!(trace.lines(), ["lost"]);
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/lost", "--timeout=30s"]).await?;
    Ok(())
}
