//! `ringrift autoscale`: reads the cluster and carries out the autoscaler's decisions.

mod machines;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use humantime::parse_duration;
use ringrift_client::{Client, ClientError};
use ringrift_cluster::autoscale::{Autoscaler, Presence, ScaleAction, ScalePolicy};
use ringrift_core::id::NodeId;
use ringrift_core::machine::Wanted;
use ringrift_core::time::{Moment, Span};
use ringrift_trust::secret::default_directory;
use ringrift_wire::lock::{AcquireLock, AcquiredLock};
use ringrift_wire::status::{PeerState, SwimMembers};
use ringrift_wire::tenancy::{Capacity, Drain, Nodes, Queues, ReportedBy, Set};
use ringrift_wire::tenure::keep_lock;
use ringrift_wire::work::QueueStatus;
use tokio::time::MissedTickBehavior;

use self::machines::Machines;
use super::submit::fresh_id;
use crate::output::{self, Failure};
use crate::patience::may_pass;

/// Long enough for free nodes to claim new work, and short beside the start of a machine.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Time between two renewals of the locks that keep machines, and their life: enough for a restart of the autoscaler.
const KEEP_INTERVAL: Span = Span::seconds(10);
const KEEP_SECONDS: f64 = 60.0;
const _: () = assert!((KEEP_INTERVAL.0 as u128).is_multiple_of(POLL_INTERVAL.as_millis()));

#[derive(Debug, clap::Args)]
pub(crate) struct AutoscaleFlags {
    /// Shell command that starts one machine. Its agent must use the name in `$RINGRIFT_NODE_ID`.
    #[arg(long, value_name = "COMMAND")]
    start: String,
    /// Shell command that stops the machine `$RINGRIFT_NODE_ID`. It must succeed if there is none.
    #[arg(long, value_name = "COMMAND")]
    stop: String,
    /// Most machines at once. With 0, stop all of them after their tasks, and exit.
    #[arg(long, value_name = "N")]
    max: u64,
    /// Machines to keep without work.
    #[arg(long, value_name = "N", default_value_t = 0)]
    min: u64,
    /// Tasks that one machine runs at once.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..))]
    slots: u64,
    /// GPUs of one machine. With this flag, only tasks that need GPUs start machines.
    #[arg(long, value_name = "N", conflicts_with = "slots", value_parser = clap::value_parser!(u64).range(1..))]
    gpus: Option<u64>,
    /// Follow only this queue's demand; repeat the flag for more [default: all queues].
    #[arg(long = "queue", value_name = "NAME")]
    queues: Vec<String>,
    /// Name of this group of machines, and prefix of their names.
    #[arg(long, default_value = "auto")]
    name: String,
    /// Stop a machine that has not joined after this time, and back off.
    #[arg(long, value_name = "TIME", default_value = "15m", value_parser = parse_duration)]
    start_timeout: Duration,
    /// Stop a machine that has had no task for this time.
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = parse_duration)]
    idle_timeout: Duration,
    /// Stop a machine that has been out of the cluster for this time.
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = parse_duration)]
    lost_timeout: Duration,
    /// Directory for the list of machines and the output of their commands [default:
    /// `~/.local/state/ringrift-autoscale/NAME`].
    #[arg(long, value_name = "DIR")]
    state_dir: Option<PathBuf>,
}

impl AutoscaleFlags {
    fn policy(&self) -> Result<ScalePolicy, Failure> {
        let Self { min, max, slots, gpus, .. } = *self;
        // An unset shell variable would give a command that succeeds, and leaves machines running.
        if self.start.trim().is_empty() || self.stop.trim().is_empty() {
            return Err(Failure::usage("--start and --stop must not be empty".into()));
        }
        if min > max {
            return Err(Failure::usage(format!("--min {min} is above --max {max}")));
        }
        if let Err(error) = self.name.parse::<NodeId>().and(fresh_id(&self.name).parse::<NodeId>())
        {
            return Err(Failure::usage(format!("--name must begin a node's name: {error}")));
        }
        let start_timeout = Span::from(self.start_timeout);
        let idle_timeout = Span::from(self.idle_timeout);
        let lost_timeout = Span::from(self.lost_timeout);
        Ok(ScalePolicy {
            min,
            max,
            slots,
            gpus: gpus.unwrap_or(0),
            start_timeout,
            idle_timeout,
            lost_timeout,
        })
    }

    fn directory(&self) -> Result<PathBuf, Failure> {
        let of_agent =
            default_directory(std::env::var_os("XDG_STATE_HOME"), std::env::var_os("HOME"));
        let default = of_agent.map(|it| it.with_file_name("ringrift-autoscale").join(&self.name));
        self.state_dir
            .clone()
            .or(default)
            .ok_or_else(|| Failure::usage("HOME is not set; pass --state-dir".into()))
    }
}

pub(crate) async fn run(client: &Client, flags: &AutoscaleFlags) -> Result<ExitCode, Failure> {
    let mut scaler = Autoscaler::new(flags.policy()?);
    let directory = flags.directory()?;
    let in_directory = |error| Failure::failed(format!("{}: {error}", directory.display()));
    let mut machines = Machines::open(&directory).map_err(in_directory)?;
    // A wrong address is an error here. Later it is an outage.
    observe(client, flags).await?;
    output::note(&format!("Following the demand; command output is in {}", directory.display()));
    for name in machines.names().map_err(in_directory)? {
        output::line(&format!("adopting {name}"));
        scaler.add(name, Moment(0));
    }

    let mut ticks = tokio::time::interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    // This clock stands still during an outage, in which no machine can join or get work.
    let mut now = Moment(0);
    let mut is_reachable = true;
    while flags.max > 0 || !scaler.is_empty() {
        ticks.tick().await;
        machines.reap(now, &mut scaler).map_err(in_directory)?;
        let (waiting, presence) = match observe(client, flags).await {
            Ok(observed) => observed,
            Err(error) if may_pass(&error) => {
                if std::mem::take(&mut is_reachable) {
                    output::note(&format!("Waiting for the cluster: {error}"));
                }
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        now = now.after(Span::from(POLL_INTERVAL));
        is_reachable = true;
        let paused_until = scaler.paused_until();
        for action in
            scaler.step(now, waiting, |name| presence.get(name).copied().unwrap_or_default())
        {
            match action {
                ScaleAction::Start => {
                    let name = fresh_id(&flags.name);
                    machines.start(&name, &flags.start).map_err(in_directory)?;
                    scaler.add(name, now);
                }
                ScaleAction::Drain(name) => drain(client, &name).await,
                ScaleAction::Stop(name, reason) => {
                    machines.stop(now, &name, &flags.stop, reason).map_err(in_directory)?;
                }
            }
        }
        if now.0.is_multiple_of(KEEP_INTERVAL.0) {
            keep(client, Vec::from_iter(scaler.kept())).await;
        }
        if scaler.paused_until() != paused_until {
            let seconds = scaler.paused_until().since(now).0 / 1_000;
            output::line(&format!(
                "backing off for {seconds} s: a machine did not join or got no task"
            ));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// Reads the runnable work that is not running, and the presence of each node.
async fn observe(
    client: &Client,
    AutoscaleFlags { queues: only, gpus, .. }: &AutoscaleFlags,
) -> Result<(Wanted, BTreeMap<String, Presence>), ClientError> {
    let QueueStatus { wanted, .. } = client.get("/work/status").await?;
    let Queues { queues } = client.get("/queues").await?;
    let mut waiting = Wanted::default();
    for (name, wanted) in wanted.iter().filter(|(name, _)| only.is_empty() || only.contains(name)) {
        let queue = queues.iter().find(|queue| queue.name == *name);
        let (held, gpu_milli) = queue.map_or((0, 0), |it| (it.held, it.gpu_milli));
        #[expect(clippy::cast_possible_truncation, reason = "the agent divided a whole number")]
        let wanted_milli = (wanted.gpus * 1_000.0).round() as u64;
        waiting.slots += wanted.slots.saturating_sub(held);
        waiting.gpu_milli += wanted_milli.saturating_sub(gpu_milli);
    }

    let SwimMembers { members, .. } = client.get("/swim/members").await?;
    let Nodes { nodes, drained } = client.get("/nodes").await?;
    let mut presence: BTreeMap<String, Presence> = BTreeMap::new();
    for member in members {
        presence.entry(member.id).or_default().is_alive = member.state != PeerState::Failed;
    }
    for node in nodes {
        let seen = presence.entry(node.node_id).or_default();
        // An older leader does not count tasks, so its nodes never look idle.
        seen.is_busy = node.held != Some(0);
        let Capacity { gpu_devices, gpu_faults, .. } = node.capacity;
        seen.is_unusable = gpus.is_some() && gpu_devices == 0 && !gpu_faults.is_empty();
    }
    for drain in drained {
        let seen = presence.entry(drain.node_id).or_default();
        seen.is_leaving = drain.leave;
        seen.is_unusable |=
            drain.said_by == ReportedBy::Agent && drain.reason.contains("--disk-limit");
    }
    Ok((waiting, presence))
}

async fn keep(client: &Client, names: Vec<&str>) {
    let lock = AcquireLock {
        owner: Some("autoscale".into()),
        ttl_seconds: KEEP_SECONDS,
        wait_seconds: 0.0,
    };
    for name in names {
        let path = format!("/raft/lock/{}", keep_lock(name));
        if let Err(error) = client.post::<_, AcquiredLock>(&path, &lock).await {
            output::note(&format!("Cannot keep {name} from exiting when idle: {error}"));
        }
    }
}

async fn drain(client: &Client, name: &str) {
    let drain = Drain { reason: "autoscale".into(), deadline_seconds: None, leave: true };
    match client.put(&format!("/nodes/{name}/drain"), &drain).await {
        Ok(Set { .. }) => output::line(&format!("draining {name}")),
        Err(error) => output::note(&format!("Cannot drain {name}, and will retry: {error}")),
    }
}
