//! `ringrift nodes` and `ringrift node probe`.

use std::path::PathBuf;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::tenancy::{Capacity, DrainedNode, NodeCapacity, Nodes};

use crate::output::{self, Failure};

const AGENT: &str = "ringrift-agent";

/// Look at this machine.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum OwnNode {
    /// Print the GPUs that an agent finds here, and those that do not work, as JSON.
    Probe,
}

pub(crate) async fn run(client: &Client, json: bool) -> Result<ExitCode, Failure> {
    let nodes: Nodes = client.get("/nodes").await?;
    if json {
        output::json(&nodes)?;
        return Ok(ExitCode::SUCCESS);
    }
    output::line(&text(nodes));
    Ok(ExitCode::SUCCESS)
}

/// The agent's program beside this one, or else in `PATH`.
pub(super) fn agent_program() -> PathBuf {
    let beside = std::env::current_exe().ok().map(|own| own.with_file_name(AGENT));
    beside.filter(|it| it.exists()).unwrap_or_else(|| AGENT.into())
}

/// Lets the agent's program ask the drivers of this machine.
pub(crate) async fn probe() -> Result<ExitCode, Failure> {
    match tokio::process::Command::new(agent_program()).arg("probe").status().await {
        Ok(status) if status.success() => Ok(ExitCode::SUCCESS),
        Ok(status) => Err(Failure::failed(format!("the probe ended with {status}"))),
        Err(error) => Err(Failure::failed(format!(
            "cannot start {AGENT}: {error}; install it on this machine"
        ))),
    }
}

/// The table of the nodes, and below it their GPUs that do not work.
pub(crate) fn text(Nodes { nodes, mut drained }: Nodes) -> String {
    if nodes.is_empty() && drained.is_empty() {
        return "no node offers to run tasks".to_owned();
    }
    let mut header = vec!["node", "processors", "memory MiB", "gpus", "free disk MiB", "new tasks"];
    if nodes.iter().any(|node| node.price.is_some()) {
        header.push("price");
    }
    let mut table = output::table(&header);
    for node in &nodes {
        let drain = drained.iter().position(|drain| drain.node_id == node.node_id);
        let drain = drain.map(|at| drained.remove(at));
        let price = node.price.map(|price| format!("{price}/h"));
        table.add_row(row(node, drain.as_ref()).into_iter().chain(price));
    }
    let faults: Vec<String> = nodes
        .iter()
        .flat_map(|node| {
            node.capacity.gpu_faults.iter().map(|it| format!("{}: {it}", node.node_id))
        })
        .collect();
    for drain in &drained {
        table.add_row([drain.node_id.as_str(), "-", "-", "-", "-", &state(Some(drain))]);
    }
    [vec![table.trim_fmt()], faults].concat().join("\n")
}

/// Reserved and total amounts, such as `3.5/16`.
fn row(node: &NodeCapacity, drain: Option<&DrainedNode>) -> [String; 6] {
    let of = |reserved: u64, total: u64| {
        format!("{}/{}", reserved as f64 / 1_000.0, total as f64 / 1_000.0)
    };
    let capacity = &node.capacity;
    let gpus = of(node.reserved_gpu_milli, u64::from(capacity.gpu_devices) * 1_000);
    [
        node.node_id.clone(),
        of(node.reserved_cpu_milli, capacity.cpu_milli.into()),
        format!("{}/{}", node.reserved_memory_mib, capacity.memory_mib),
        format!("{gpus}{}", models(capacity)),
        capacity.disk_free_mib.to_string(),
        match capacity.until {
            Some(until) if drain.is_none() => format!("until {}", output::moment(until)),
            _ => state(drain),
        },
    ]
}

/// The models of the GPUs, such as ` NVIDIA H200`.
fn models(capacity: &Capacity) -> String {
    let mut models: Vec<&str> = capacity.gpus.iter().map(|gpu| gpu.model.as_str()).collect();
    models.sort_unstable();
    models.dedup();
    models.iter().map(|model| format!(" {model}")).collect()
}

/// Whether the node gets new tasks.
fn state(drain: Option<&DrainedNode>) -> String {
    match drain {
        None => "yes".to_owned(),
        Some(DrainedNode { leave: true, held, .. }) => format!("no: leaving ({held} still run)"),
        Some(DrainedNode { held: 0, reason, .. }) => format!("no: {reason}"),
        Some(DrainedNode { held, reason, .. }) => format!("no: {reason} ({held} still run)"),
    }
}
