//! `ringrift mode`.

use std::process::ExitCode;
use std::time::Duration;

use clap::ArgGroup;
use clap::value_parser;
use ringrift_client::Client;
use ringrift_wire::mode::{ClusterModes, ModePlan, ModeRequest, Protocol};

use crate::output::{self, Failure};

const PATH: &str = "/cluster/mode";
/// Looks at the replicas after a switch, and the pause between two of them: a minute, for a large snapshot.
const LOOKS_MAX: u32 = 600;
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// Show and switch the protocols of the cluster.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Mode {
    /// Show the modes, and how far each voter has switched.
    Show,
    /// Show what a switch would do, and check the ports that it needs.
    Plan(NewModes),
    /// Switch the whole cluster while it is running, and wait until the voters have switched.
    Set(NewModes),
    /// Switch to the modes that the cluster had before its last switch.
    Rollback,
}

/// A phase, or one mode or both.
#[derive(Debug, clap::Args)]
#[command(group(ArgGroup::new("target").required(true).multiple(true)))]
pub(crate) struct NewModes {
    /// 1: http and bully. 2: hybrid and bully. 3: swim and bully. 4: swim and hybrid. 5: swim and raft.
    #[arg(group = "target", conflicts_with_all = ["membership", "consensus"], value_parser = value_parser!(u8).range(1..=5))]
    pub(crate) phase: Option<u8>,
    /// Membership protocol, which detects failed agents [default: unchanged].
    #[arg(long, group = "target", value_parser = ["http", "swim", "hybrid"])]
    pub(crate) membership: Option<String>,
    /// Consensus protocol, which elects the leader and replicates the log [default: unchanged].
    #[arg(long, group = "target", value_parser = ["bully", "raft", "hybrid"])]
    pub(crate) consensus: Option<String>,
}

pub(crate) async fn run(
    client: &Client,
    command: Option<Mode>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let request = match command.unwrap_or(Mode::Show) {
        Mode::Show => return print(&client.get(PATH).await?, json),
        Mode::Plan(target) => return plan(client, &target, json).await,
        Mode::Set(NewModes { phase, membership, consensus }) => ModeRequest {
            phase,
            membership: membership.map(Into::into),
            consensus: consensus.map(Into::into),
        },
        Mode::Rollback => {
            let previous = client.get::<ClusterModes>(PATH).await?.cluster.previous;
            let text = "the cluster has never switched; name a phase: ringrift mode set 1";
            let modes = previous.ok_or_else(|| Failure::failed(text.to_owned()))?;
            ModeRequest {
                phase: None,
                membership: Some(modes.membership),
                consensus: Some(modes.consensus),
            }
        }
    };
    let mut now: ClusterModes = client.put(PATH, &request).await?;
    for _ in 0..LOOKS_MAX {
        if now.has_switched() || now.replicas.iter().any(|replica| replica.problem.is_some()) {
            break;
        }
        tokio::time::sleep(LOOK_PAUSE).await;
        // The switch is in the log, also if the leader changes now.
        now = client.get(PATH).await.unwrap_or(now);
    }
    let printed = print(&now, json)?;
    let late = "the switch is committed, but some replicas have not applied it; they keep retrying";
    now.has_switched().then_some(printed).ok_or_else(|| Failure::failed(late.to_owned()))
}

async fn plan(client: &Client, target: &NewModes, json: bool) -> Result<ExitCode, Failure> {
    let NewModes { phase, membership, consensus } = target;
    let fields = [
        ("phase", &phase.map(|it| it.to_string())),
        ("membership", membership),
        ("consensus", consensus),
    ];
    let query =
        fields.iter().filter_map(|(name, value)| Some(format!("{name}={}", value.as_ref()?)));
    let plan: ModePlan =
        client.get(&format!("{PATH}/plan?{}", query.collect::<Vec<_>>().join("&"))).await?;
    if json {
        output::json(&plan)?;
    } else if plan.steps.is_empty() {
        output::line(&format!("the cluster is in {} already", plan.to));
    } else {
        output::line(&format!("from {}\nto   {}", plan.from, plan.to));
        (1..)
            .zip(&plan.steps)
            .for_each(|(number, step)| output::line(&format!("{number}. {step}")));
    }
    plan.obstacle.map_or(Ok(ExitCode::SUCCESS), |obstacle| Err(Failure::failed(obstacle)))
}

fn print(modes: &ClusterModes, json: bool) -> Result<ExitCode, Failure> {
    if json {
        return output::json(modes).map(|()| ExitCode::SUCCESS);
    }
    let ClusterModes { cluster, replicas, silent, differing } = modes;
    output::line(&format!("{}, epoch {}", cluster.modes, cluster.epoch));
    if cluster.fallback {
        output::line("Bully stands in for Raft, since a majority was not reached on the Raft port");
    }
    let mut table = output::table(&["replica", "membership", "calls by", "log in", "state"]);
    for replica in replicas {
        let is_done = replica.has_switched && replica.cluster.epoch >= cluster.epoch;
        table.add_row([
            replica.node_id.as_str(),
            replica.membership.as_str(),
            replica.calls.as_ref().map_or("-", Protocol::as_str),
            if replica.files == Some(Protocol::Bully) { "sqlite" } else { "segments" },
            replica.problem.as_deref().unwrap_or(if is_done { "ready" } else { "switching" }),
        ]);
    }
    for name in silent {
        table.add_row([name.as_str(), "-", "-", "-", "no reply; it switches when it returns"]);
    }
    output::print_table(&table);
    if !differing.is_empty() {
        output::line(&format!(
            "the settings of these agents ask for other modes: {}",
            differing.join(", ")
        ));
    }
    Ok(ExitCode::SUCCESS)
}
