//! Runs a test task on each node. It goes through the queue, so it gets its GPUs and environment like any other task.

use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_core::queue::pool;
use ringrift_core::queue::resources::Gpu;
use ringrift_core::queue::work_type::PROCESS;
use ringrift_wire::doctor::{Finding, MachineReport, NODE_LABEL, Topic};
use ringrift_wire::status::Health;
use ringrift_wire::tenancy::{NodeCapacity, Nodes};
use ringrift_wire::work::{Add, Added, Resources, WorkItem};
use serde_json::json;
use tokio::task::JoinSet;

use super::cluster::{SET_CLOCK, version};
use crate::output;

/// The queue ends a task that a busy node does not take, even if this command is interrupted.
const PENDING_SECONDS: f64 = 20.0;
/// Longer than the task's own patience with a driver.
const ATTEMPT_SECONDS: f64 = 60.0;
const POLL_PAUSE: Duration = Duration::from_millis(500);
/// Each trial needs a connection, and a process may have only 1,024 open files.
const AT_ONCE_MAX: usize = 128;
/// Agents tolerate the same difference among themselves.
const SKEW_SECONDS_MAX: f64 = 2.0;
const TRY_LATER: &str = "try again when it is idle, or run `ringrift doctor --local` there";

pub(super) async fn on_all(client: &Client, Nodes { nodes, drained }: Nodes) -> Vec<Finding> {
    let mut trials = JoinSet::new();
    let mut findings = Vec::new();
    for node in nodes.into_iter().filter(|node| drained.iter().all(|it| it.node_id != node.node_id))
    {
        if trials.len() >= AT_ONCE_MAX {
            findings.extend(trials.join_next().await.and_then(Result::ok));
        }
        trials.spawn(on_node(client.clone().without_sessions(), node));
    }
    findings.extend(trials.join_all().await);
    findings.concat()
}

async fn on_node(client: Client, node: NodeCapacity) -> Vec<Finding> {
    let (task, untested) = task(&node);
    let is_runner = pool::of_runner(&node.node_id).is_some();
    let mut findings = run(&client, &task, is_runner).await.unwrap_or_else(|error| {
        let remedy = "use a token that may submit to the queue default, or give --no-tasks";
        vec![Topic::Task.failed(format!("cannot run a test task: {error}"), remedy)]
    });
    if untested > 0 {
        let message =
            format!("{} not tested, since tasks use GPUs", output::amount(untested, "GPU"));
        findings.push(Topic::Task.warning(message, TRY_LATER));
    }
    findings.into_iter().map(|finding| finding.on(&node.node_id)).collect()
}

/// A task that reserves all free cards, and the number of devices that it leaves out. No task can reserve several MIG
/// instances, so those of an idle node are tested without a reservation.
fn task(NodeCapacity { node_id, capacity, reserved_gpu_milli, .. }: &NodeCapacity) -> (Add, u64) {
    let instances = capacity.gpus.iter().filter(|gpu| gpu.group == Gpu::MIG_GROUP);
    let all = u64::from(capacity.gpu_devices);
    let busy = reserved_gpu_milli.div_ceil(1_000);
    let free = all.saturating_sub(busy);
    let gpus = free.saturating_sub(instances.count() as u64).max(free.min(1));
    let mut argv = vec!["ringrift-agent", "doctor-task"];
    if busy == 0 && gpus < all {
        argv.extend(capacity.gpus.iter().map(|gpu| gpu.id.as_str()));
    }
    let task = Add {
        work_type: PROCESS.to_owned(),
        config: json!({ "argv": argv }).into(),
        max_attempts: 1,
        timeout_seconds: ATTEMPT_SECONDS,
        pending_timeout_seconds: Some(PENDING_SECONDS),
        total_timeout_seconds: Some(PENDING_SECONDS + ATTEMPT_SECONDS),
        resources: Resources { gpus: gpus as f64, ..Resources::default() },
        capabilities: pool::of_runner(node_id).map(pool::capability).into_iter().collect(),
        labels: [(NODE_LABEL.to_owned(), node_id.clone())].into(),
        ..Add::default()
    };
    (task, if busy == 0 { 0 } else { all - gpus })
}

async fn run(client: &Client, task: &Add, is_runner: bool) -> Result<Vec<Finding>, ClientError> {
    let before = client.get::<Health>("/health").await?.now;
    let Added { work_id, .. } = client.post("/work/add", task).await?;
    // The task's total timeout ends this loop.
    let item = loop {
        tokio::time::sleep(POLL_PAUSE).await;
        let item: WorkItem = client.get(&format!("/work/{work_id}")).await?;
        if item.ended_at.is_some() {
            break item;
        }
    };
    let report = item.result.as_ref().and_then(|result| serde_json::from_str(result.json()).ok());
    let Some(MachineReport { version: of_agent, build, now, mut findings }) = report else {
        return Ok(vec![without_report(item)]);
    };
    findings.insert(0, Topic::Task.ok(format!("the test task {work_id} ran")));
    findings.push(fetch_output(client, &work_id).await);
    // Runners share no facts, and only voters measure their clocks.
    if is_runner {
        findings.push(version(build.as_ref(), &of_agent));
    }
    let after = client.get::<Health>("/health").await?.now;
    let skew = before.zip(after).map_or(0.0, |(before, after)| now - now.max(before).min(after));
    if skew.abs() > SKEW_SECONDS_MAX {
        let message = format!("differs by {skew:+.0} s from the agent that was asked");
        findings.push(Topic::Clock.warning(message, SET_CLOCK));
    }
    Ok(findings)
}

/// The result came with the node's own call. Output takes a call to the node, as its blobs do.
async fn fetch_output(client: &Client, work_id: &str) -> Finding {
    // From 0, the leader would reply with the end of the output that it has itself.
    match client.download(&format!("/work/{work_id}/logs?from=1"), |_part| Ok(())).await {
        Ok(_) => Topic::Task.ok("its output was fetched"),
        Err(error) => Topic::Task.failed(
            format!("its output cannot be fetched: {error}"),
            "open the node's HTTP port and check its --advertise, or start it with --behind-nat",
        ),
    }
}

fn without_report(WorkItem { work_id, attempts, error, .. }: WorkItem) -> Finding {
    if attempts == 0 {
        let message = "the test task did not run: the node is busy, or has an older agent";
        return Topic::Task.warning(message, TRY_LATER);
    }
    let message = format!("the test task failed: {}", error.as_deref().unwrap_or("no report"));
    Topic::Task.failed(message, &format!("read `ringrift logs {work_id}` and the agent's log"))
}
