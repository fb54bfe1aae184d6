//! `ringrift drain` and `ringrift undrain`.

use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_wire::status::{PeerState, Status, SwimMembers};
use ringrift_wire::tenancy::{Drain, Nodes, Set};

use crate::output::{self, Failure};
use crate::patience::may_pass;

/// Time between two looks at a node that is being emptied.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Looks for which a drain and its agent may outlast each other. Gossip needs a few seconds.
const LOOKS_APART_MAX: u32 = 15;
/// Looks after which a handover is unusually long, and the user is told what it waits for.
const HANDOVER_LOOKS: u32 = 30;

/// Tasks that run there go on. Example: `ringrift drain gpu-2 --reason "new driver" --deadline 10m --wait && reboot`.
#[derive(Debug, clap::Args)]
pub(crate) struct DrainFlags {
    /// The node, as `ringrift nodes` lists it.
    pub(crate) node_id: String,
    /// Reason for the drain, shown by `ringrift why`.
    #[arg(long, default_value = "maintenance")]
    pub(crate) reason: String,
    /// Stop the tasks that still run there after this time, such as `10m`. They restart on other
    /// nodes without using an attempt [default: running tasks finish].
    #[arg(long, value_parser = humantime::parse_duration)]
    pub(crate) deadline: Option<Duration>,
    /// Leave for good: the agent hands its vote and its blobs to others, and exits when its tasks
    /// have ended.
    #[arg(long)]
    pub(crate) leave: bool,
    /// Wait until no task is running on the node; with --leave, until its agent has left.
    #[arg(long)]
    pub(crate) wait: bool,
}

pub(crate) async fn run(
    client: &Client,
    args: &DrainFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let DrainFlags { node_id, reason, deadline, leave, wait } = args;
    let drain = Drain {
        reason: reason.clone(),
        deadline_seconds: deadline.map(|it| it.as_secs_f64()),
        leave: *leave,
    };
    let others = if *leave { witnesses(client, node_id).await? } else { Vec::new() };
    let client = &client.knowing(&others);
    let set: Set = client.put(&format!("/nodes/{node_id}/drain"), &drain).await?;
    let mut held = match still_held(client, node_id).await {
        // An idle agent may be gone already.
        Err(error) if *leave && may_pass(&error) => 0,
        held => held?.unwrap_or(0),
    };
    let running = match held {
        0 => "it runs none".to_owned(),
        1 => "one still runs".to_owned(),
        held => format!("{held} still run"),
    };
    output::note(&format!("{node_id} gets no new tasks; {running}"));
    while *wait && !*leave && held > 0 {
        tokio::time::sleep(LOOK_INTERVAL).await;
        held = match still_held(client, node_id).await {
            Err(error) if !may_pass(&error) => return Err(error.into()),
            Ok(None) => {
                let text = format!("{node_id} is no longer drained; the drain was cancelled");
                return Err(Failure { message: text, exit: 1 });
            }
            // An election takes a moment.
            now => now.ok().flatten().unwrap_or(held),
        };
    }
    if *wait && *leave {
        until_left(client, node_id, others.is_empty()).await?;
        output::note(&format!("{node_id} has left; its machine can be stopped"));
    } else if *wait {
        output::note(&format!("{node_id} runs no task. Afterwards: ringrift undrain {node_id}"));
    }
    if json {
        output::json(&set)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The addresses of the other replicas. They confirm a departure, since a closed port may also mean a crash.
async fn witnesses(client: &Client, node_id: &str) -> Result<Vec<String>, ClientError> {
    let Status { mut peers, .. } = client.get("/status").await?;
    peers.retain(|name, it| {
        name != node_id && it.state != PeerState::Failed && it.raft_address.is_some()
    });
    Ok(peers.into_values().map(|it| it.http_address).collect())
}

/// Whether a node's agent runs, and the number of its tasks if it is drained.
async fn look_at(client: &Client, node_id: &str) -> Result<(bool, Option<u64>), ClientError> {
    let swim: SwimMembers = client.get("/swim/members").await?;
    let is_listed = swim.members.iter().any(|it| it.id == node_id && it.state != PeerState::Failed);
    Ok((is_listed || swim.node_id == node_id, still_held(client, node_id).await?))
}

/// An agent that has left has removed its drain and stopped. One of the two alone is a failure.
async fn until_left(client: &Client, node_id: &str, is_last: bool) -> Result<(), Failure> {
    let mut looks_apart = 0;
    let mut looks_idle = 0;
    loop {
        let problem = match look_at(client, node_id).await {
            Ok((false, None)) => return Ok(()),
            Ok((true, Some(held))) => {
                looks_idle += u32::from(held == 0);
                if held == 0 && looks_idle == HANDOVER_LOOKS {
                    output::note(&format!(
                        "{node_id} stays until other agents have taken its vote and its blobs; its log names any obstacle"
                    ));
                }
                None
            }
            Ok((true, None)) => Some("is no longer drained; the drain was cancelled"),
            Ok((false, Some(_))) => {
                Some("is down and has not finished its handover; start it again")
            }
            Err(ClientError::Unreachable { .. }) if is_last => return Ok(()),
            Err(ClientError::Unreachable { .. }) => {
                Some("may have left, but no agent can be reached to confirm it; see its log")
            }
            Err(error) if may_pass(&error) => None,
            Err(error) => return Err(error.into()),
        };
        looks_apart = if problem.is_some() { looks_apart + 1 } else { 0 };
        if looks_apart > LOOKS_APART_MAX
            && let Some(problem) = problem
        {
            return Err(Failure { message: format!("{node_id} {problem}"), exit: 1 });
        }
        tokio::time::sleep(LOOK_INTERVAL).await;
    }
}

/// Says why nothing begins if every node is drained, such as for a full disk.
pub(crate) async fn warn_if_no_node_works(client: &Client) {
    // The run is accepted, whatever the reply is.
    let Ok(Nodes { nodes, drained }) = client.get::<Nodes>("/nodes").await else { return };
    let is_drained = |name: &String| drained.iter().any(|node| node.node_id == *name);
    if let Some(first) = drained.first()
        && nodes.iter().all(|node| is_drained(&node.node_id))
    {
        output::note(&format!("It waits: node {} is drained: {}", first.node_id, first.reason));
    }
}

async fn still_held(client: &Client, node_id: &str) -> Result<Option<u64>, ClientError> {
    let nodes: Nodes = client.get(&format!("/nodes?node_id={node_id}")).await?;
    Ok(nodes.drained.first().map(|node| node.held))
}

pub(crate) async fn undo(client: &Client, node_id: &str, json: bool) -> Result<ExitCode, Failure> {
    let set: Set = client.delete(&format!("/nodes/{node_id}/drain"), &()).await?;
    if json {
        output::json(&set)?;
    } else {
        output::line(&format!("{node_id} gets tasks again"));
    }
    Ok(ExitCode::SUCCESS)
}
