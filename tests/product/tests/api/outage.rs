//! Without the agents, and without the API server.

use std::time::Duration;

use serde_json::Value;

use crate::api::pools;
use crate::api::world::{Checked, SOON, World, condition, sleepers};

/// How long the API server is away.
const OUTAGE: Duration = Duration::from_secs(15);

pub(crate) async fn work_goes_on_without_agents_or_api_server(world: &mut World) -> Checked<()> {
    // It leaves a pool with two runners.
    pools::a_pool_is_scaled_and_an_edit_of_its_deployment_is_undone(world).await?;
    world.apply(&sleepers("outage", 1, 50)).await?;
    let begun = |job: &Value| job["status"]["succeeded"].as_i64() > Some(0);
    let job = world.wait("rrj/outage", "has begun", SOON, begun).await?;

    world.api.stop().await?;
    let before = world.run(&job).await?.done;
    tokio::time::sleep(OUTAGE).await;
    let after = world.run(&job).await?.done;
    assert!(after > before, "work stood still at {before} while the API server was away");
    assert!(world.is_alive("first").await?, "an outage restarts nothing");
    world.api.restart().await?;
    let caught_up = |job: &Value| job["status"]["succeeded"].as_u64() >= Some(after);
    world.wait("rrj/outage", "has caught up", SOON, caught_up).await?;
    println!("{before} tasks were done before the outage, {after} after it");

    world.agent.stop().await?;
    let away = |job: &Value| condition(job, "Observed")["reason"] == "AgentsUnreachable";
    let told = world.wait("rrj/outage", "tells that the agents are away", SOON, away).await?;
    assert_eq!(condition(&told, "Observed")["status"], "Unknown");
    assert_eq!(condition(&told, "Complete")["status"], "False");
    assert!(
        told["status"]["succeeded"].as_u64() >= Some(after),
        "figures stay: {}",
        told["status"]
    );
    pools::a_pool_can_be_suspended_without_the_agents(world).await?;
    world.start_agent().await?;
    let job = world.complete("rrj/outage").await?;
    assert_eq!(job["status"]["succeeded"].as_i64(), Some(50), "{}", job["status"]);
    Ok(())
}
