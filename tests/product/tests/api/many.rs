//! Ten thousand objects at once, and a few large ones.

use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_harness::agents::wait_for;
use serde_json::json;

use crate::api::control::apply;
use crate::api::world::{Checked, SOON, Trace, USERS, World};

const OBJECTS: usize = 10_000;
/// kubectl sends one request after the other, so several of them create the objects.
const CREATORS: usize = 4;
const MIB_MAX: u64 = 200;
const LIMIT: Duration = Duration::from_secs(1_800);
/// For how long nothing may be written.
const REST: Duration = Duration::from_secs(30);

pub(crate) async fn ten_thousand_objects_run_once_and_then_rest(world: &World) -> Checked<()> {
    apply(world, "RunnerPool", "idle", json!({ "image": "selfplay" })).await?;
    apply(world, "WorkQueue", "idle", json!({ "namespaces": {} })).await?;
    let begin = Instant::now();
    let trace = Trace::new(world, "many");
    let names: Vec<String> = (0..OBJECTS).map(|number| format!("many-{number:05}")).collect();
    futures::stream::iter(names.chunks(OBJECTS / CREATORS))
        .map(async |names| {
            let manifests: Vec<String> = names.iter().map(|name| trace.job(name, 1)).collect();
            for some in manifests.chunks(25) {
                world
                    .api
                    .kubectl_with(
                        &["create", "--namespace", USERS, "--filename=-"],
                        Some(&some.join("---\n")),
                    )
                    .await?;
            }
            Checked::Ok(())
        })
        .buffer_unordered(CREATORS)
        .try_collect::<()>()
        .await?;
    println!("{OBJECTS} objects were created in {:.0?}", begin.elapsed());
    wait_for("all tasks have run, and the agents keep no run for its object", LIMIT, async || {
        tokio::time::sleep(Duration::from_secs(5)).await;
        let lines = trace.lines().len();
        let owned =
            world.agent.client.owned_runs().await.map_err(|error| error.to_string())?.runs.len();
        if lines >= OBJECTS && owned == 0 {
            Ok(Some(()))
        } else {
            Err(format!("{lines} lines, {owned} runs"))
        }
    })
    .await?;
    println!("all had ended after {:.0?}", begin.elapsed());
    let versions = [
        "get",
        "rrj,rrp,workqueues",
        "--namespace",
        USERS,
        "--output=jsonpath={range .items[*]}{.status.state} {.metadata.resourceVersion}{\"\\n\"}{end}",
    ];
    tokio::time::sleep(Duration::from_secs(5)).await;
    let before = world.api.kubectl(&versions).await?;
    assert_eq!(before.matches("Complete ").count(), OBJECTS);
    tokio::time::sleep(REST).await;
    assert!(before == world.api.kubectl(&versions).await?, "something was written at rest");
    assert!(trace.lines() == names, "each task must run once");
    let peak = world.peak_mib("first")?;
    let writes = world.metric("first", "ringrift_controller_status_writes_total").await?;
    println!(
        "{} lines; {writes} statuses written, none in {REST:?} of rest; the controller had at most {peak} MiB",
        names.len()
    );
    assert!(peak < MIB_MAX);
    Ok(())
}

/// Each of six Jobs for another installation would take 33 MiB of a controller that kept it whole. The API server needs
/// seconds for each write of such an object, so the Job that is submitted is smaller.
pub(crate) async fn large_jobs_leave_the_controller_small(world: &World) -> Checked<()> {
    for (number, (cluster, rows)) in
        [("west", 50_000); 6].into_iter().chain([("default", 3_000)]).enumerate()
    {
        let template =
            json!({ "command": ["/bin/echo", "{s}"], "each": vec![json!({ "s": 7 }); rows] });
        let spec = json!({ "clusterName": cluster, "template": template, "placement": { "nodeLabels": { "no": "node" } } });
        let metadata = json!({ "name": format!("large-{number}"), "labels": { "size": "large" } });
        let job = json!({ "apiVersion": "ringrift.dev/v1alpha1", "kind": "Job", "metadata": metadata, "spec": spec });
        world
            .api
            .kubectl_with(&["create", "--namespace", USERS, "--filename=-"], Some(&job.to_string()))
            .await?;
    }
    world
        .wait("rrj/large-6", "is submitted with all rows", SOON, |job| {
            job["status"]["desired"] == 3_000
        })
        .await?;
    let peak = world.peak_mib("first")?;
    println!("with six Jobs of 50,000 rows the controller had at most {peak} MiB");
    assert!(peak < MIB_MAX / 2);
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj", "--selector=size=large"]).await?;
    Ok(())
}
