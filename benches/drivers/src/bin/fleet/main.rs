//! Many workers in one process, for `make bench-fleet`. It prints their figures as JSON lines until it is killed.
//!
//! Each node runs the agent's own worker and capacity reports, over a connection of its own. A timer stands in for each
//! task's process, and membership heartbeats stand in for SWIM.

mod forwarder;
mod timer;

use std::io::Write as _;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use clap::Parser;
use forwarder::Forwarder;
use ringrift_auth::Authenticator;
use ringrift_client::Client;
use ringrift_cluster::membership::{self, Identity, Profile};
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_hardware::gpus::Found;
use ringrift_net::gossip::{Gossip, GossipConfig};
use ringrift_net::peers::Peers;
use ringrift_node::cluster::tenure::client_report_interval;
use ringrift_node::local::capacity::Offer;
use ringrift_node::settings::config::Given;
use ringrift_system::clock::Clock;
use ringrift_trust::{Secrets, Trust};
use ringrift_wire::status::ClusterMembers;
use ringrift_wire::tenure::{TenureReply, TenureReport};
use ringrift_worker::WorkerConfig;
use timer::{Sample, Timer, lock};
use tokio::sync::{mpsc, watch};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

const SAMPLE_PERIOD: Duration = Duration::from_millis(250);
/// As in the agent.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Half of the time after which a silent member has failed.
const HEARTBEAT_PERIOD: Duration = Duration::from_secs(30);
/// The nodes serve no HTTP.
const CLOSED_PORT: &str = "127.0.0.1:1";

#[derive(Parser)]
struct FleetArgs {
    /// HTTP addresses of the voters
    #[arg(long, value_delimiter = ',')]
    voters: Vec<String>,
    #[arg(long)]
    token_file: PathBuf,
    #[arg(long)]
    data_dir: PathBuf,
    /// Number of the first node
    #[arg(long)]
    first: u16,
    #[arg(long)]
    count: u16,
    /// Nodes of all processes
    #[arg(long)]
    total: usize,
    /// CPUs that each node reports, and tasks that it runs at once
    #[arg(long)]
    cpus: u32,
    /// More slots than CPUs need tasks that reserve a CPU
    #[arg(long)]
    slots: u32,
    /// Length of a task
    #[arg(long)]
    seconds: f64,
}

struct Fleet {
    args: FleetArgs,
    authenticator: Authenticator,
    sample: Arc<Mutex<Sample>>,
}

/// Spreads consecutive numbers evenly from 0 to 1.
fn phase(number: u32) -> f64 {
    (f64::from(number) * std::f64::consts::SQRT_2).fract()
}

impl Fleet {
    fn client(&self) -> anyhow::Result<Client> {
        Ok(Client::of_agent(&self.args.voters, self.authenticator.trust(), REQUEST_TIMEOUT)?
            .without_sessions())
    }

    fn worker(&self, number: u32, node_id: NodeId) -> WorkerConfig {
        let FleetArgs { cpus, slots, seconds, ref data_dir, .. } = self.args;
        let length = Duration::from_secs_f64(seconds);
        let first = (0..cpus).map(|cpu| length.mul_f64(0.1 + phase(number * cpus + cpu)));
        let timer = Timer {
            length,
            first: Mutex::new(first.collect()),
            freed: Mutex::default(),
            sample: Arc::clone(&self.sample),
            clock: self.authenticator.clock(),
        };
        WorkerConfig {
            spool_dir: data_dir.join(node_id.as_str()),
            node_id,
            slots,
            capabilities: Default::default(),
            labels: Default::default(),
            match_program: "ringrift-match".into(),
            disk_limit: 100,
            has_slot_per_gpu: false,
            secrets_dir: data_dir.join("secrets"),
            restarts_within: Duration::ZERO,
            end: Default::default(),
            lease: limits::LEASE_DEFAULT,
            task_user: None,
            gpu_tasks: mpsc::channel(1).0,
            idle_since: watch::Sender::default(),
            metering: Default::default(),
            gpu_access: watch::channel(None).1,
            pod: None,
            data: None,
            stand_in: Some(Arc::new(timer)),
        }
    }

    fn peers(&self) -> anyhow::Result<Peers> {
        Peers::new(self.authenticator.clone(), Profile::default())
            .map_err(anyhow::Error::from_boxed)
    }

    fn start(&self, number: u32, node_id: &NodeId, cluster: &ClusterMembers) -> anyhow::Result<()> {
        let forwarder = Arc::new(Forwarder::new(self.peers()?, cluster));
        let client = self.client()?.through(forwarder);
        let clock = self.authenticator.clock();
        let offer = Offer {
            node_id: node_id.clone(),
            works: true,
            given: Given { cpu_milli: Some(1_000 * self.args.cpus), ..Given::default() },
            disk_limit: 100,
            gpus: watch::channel(Some(Found::default())).1,
            restarts_within: Duration::ZERO,
            data_dir: self.args.data_dir.clone(),
            clock,
            client: client.clone(),
        };
        tokio::spawn(offer.run(CancellationToken::new()));
        let worker = self.worker(number, node_id.clone());
        tokio::spawn(ringrift_worker::run(worker, client.clone(), clock, CancellationToken::new()));
        let interval = client_report_interval(self.args.total);
        let path = format!("/nodes/{node_id}/tenure");
        tokio::spawn(async move {
            sleep(interval.mul_f64(phase(number))).await;
            loop {
                drop(client.post::<_, TenureReply>(&path, &TenureReport::default()).await);
                sleep(interval).await;
            }
        });
        Ok(())
    }

    /// Keeps the nodes in the voters' lists of members.
    async fn send_heartbeats(&self, cluster: String, members: &[Identity]) -> anyhow::Result<()> {
        // It never joins, and only seals the calls.
        let config = GossipConfig {
            node_id: "fleet".parse()?,
            cluster,
            listen: (Ipv4Addr::LOCALHOST, 0).into(),
            advertise: None,
            http_address: CLOSED_PORT.to_owned(),
            raft_address: None,
            generation: 1,
            profile: Profile::default(),
        };
        let calls = Gossip::start(config, self.peers()?)?.calls;
        let mut turns = tokio::time::interval(HEARTBEAT_PERIOD / u32::from(self.args.count));
        for member in members.iter().cycle() {
            turns.tick().await;
            for voter in self.args.voters.clone() {
                let calls = calls.clone();
                let heartbeat = membership::heartbeat_of(member)?;
                tokio::spawn(async move { calls.call(&voter, "/swim/call", &heartbeat).await });
            }
        }
        Ok(())
    }

    async fn print_samples(&self) -> anyhow::Result<()> {
        loop {
            sleep(SAMPLE_PERIOD).await;
            let mut sample = lock(&self.sample);
            writeln!(std::io::stdout(), "{}", serde_json::to_string(&*sample)?)?;
            *sample = Sample { busy: sample.busy, ..Sample::default() };
        }
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> anyhow::Result<()> {
    ringrift_system::own_process::adapt();
    let args = FleetArgs::parse();
    let clock = Clock::start();
    let trust = Trust::new(
        Secrets::parse(&std::fs::read_to_string(&args.token_file)?)?,
        &[Ipv4Addr::LOCALHOST.to_string()],
    )?;
    let fleet =
        Fleet { args, authenticator: Authenticator::of(trust, clock), sample: Arc::default() };
    let cluster: ClusterMembers = fleet.client()?.get("/cluster/members").await?;
    let mut members = Vec::new();
    for number in fleet.args.first..fleet.args.first + fleet.args.count {
        let node_id = format!("w{number}").parse()?;
        fleet.start(number.into(), &node_id, &cluster)?;
        let swim = (Ipv4Addr::new(127, 0, 0, 2), number + 1).into();
        members.push(Identity::new(node_id, clock.wall().0, swim, CLOSED_PORT.to_owned(), None)?);
    }
    tokio::try_join!(fleet.send_heartbeats(cluster.cluster_id, &members), fleet.print_samples())?;
    Ok(())
}
