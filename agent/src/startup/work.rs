//! The parts of an agent that do work: its worker, the offer of what the machine has, and machines over SSH.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ringrift_auth::Authenticator;
use ringrift_blobs::data::Data;
use ringrift_client::Client;
use ringrift_core::limits;
use ringrift_hardware::gpus::GpuProbe;
use ringrift_net::gossip::Gossip;
use ringrift_node::cluster::ssh::SshMachines;
use ringrift_node::local::capacity::Offer;
use ringrift_node::local::gpus;
use ringrift_node::local::spot::SpotNotices;
use ringrift_node::settings::config::{Config, own_address};
use ringrift_system::clock::Clock;
use ringrift_worker::usage::Metering;
use ringrift_worker::{AgentEnd, WorkerConfig};
use tokio::sync::{mpsc, watch};

use super::tasks::{Part, Stops, Tasks, unasked_end};
use super::{Base, RunError, system};

/// The worker's patience with its own agent: longer than the longest wait of a claim of its.
pub(crate) const WORKER_TIMEOUT: Duration = Duration::from_secs(30);
/// Ended tasks that may wait to be compared with others. Beyond them some are left out.
pub(crate) const GPU_TASKS_MAX: usize = 64;

/// The settings of these parts.
pub(super) struct Work {
    pub(super) worker: WorkerConfig,
    pub(super) offer: Offer,
    pub(super) notices: Option<SpotNotices>,
    machines: SshMachines,
    clock: Clock,
}

impl Work {
    /// `chance` is random.
    pub(super) fn new(
        config: &Config,
        base: &Base,
        gossip: &Gossip,
        chance: u64,
    ) -> Result<Self, RunError> {
        let Base { node_id, data_dir, authenticator, http_listen, listener: _, detours } = base;
        let http = *http_listen;
        let clock = authenticator.clock();
        let client = own_client(authenticator, http)?;
        let (gpu_tasks, ended) = mpsc::channel(GPU_TASKS_MAX);
        let works = config.slots > 0;
        let probe = if works { config.gpu_probe.clone() } else { None };
        let devices = config.gpu_devices.clone();
        let probe = probe.map(|program| GpuProbe { program, devices, expected: 0 });
        let (access, gpu_access) = watch::channel(None);
        let match_program = config.match_program.clone();
        let worker = WorkerConfig {
            node_id: node_id.clone(),
            slots: config.slots,
            has_slot_per_gpu: config.has_slot_per_gpu,
            capabilities: config.capabilities.clone(),
            labels: config.labels.clone(),
            match_program: match_program.unwrap_or_else(|| PathBuf::from("ringrift-match")),
            spool_dir: data_dir.spool(),
            disk_limit: config.disk_limit,
            secrets_dir: data_dir.secrets(),
            restarts_within: config.restarts_within,
            end: AgentEnd {
                until: config.given.until,
                is_tethered: config.upstream().is_some(),
                ..AgentEnd::default()
            },
            lease: limits::LEASE_DEFAULT,
            task_user: config.task_user.clone(),
            gpu_tasks,
            idle_since: watch::Sender::default(),
            stand_in: None,
            gpu_access,
            metering: Metering {
                price: config.price,
                load_command: probe.as_ref().map(GpuProbe::load_command),
            },
            pod: None,
            data: None,
        };
        let offer = Offer {
            node_id: node_id.clone(),
            works,
            given: config.given,
            disk_limit: config.disk_limit,
            gpus: gpus::keep_looking(
                probe,
                ended,
                access,
                client.clone(),
                clock,
                Some(node_id.clone()),
            ),
            restarts_within: config.restarts_within,
            data_dir: data_dir.path().to_owned(),
            clock,
            client,
        };
        let machines = SshMachines {
            ssh: config.ssh.clone(),
            membership: config.membership,
            http,
            advertise: config.advertise.host.clone(),
            swim: gossip.advertised_address(),
            swim_listen: gossip.listen_address(),
            match_program: config.match_program.clone(),
            authenticator: authenticator.clone(),
            detours: detours.clone(),
            chance,
        };
        let notices = config.spot.clone().map(SpotNotices::new).transpose();
        let notices = notices.map_err(|error| system("set up an HTTP client", &error))?;
        Ok(Self { worker, offer, notices, machines, clock })
    }

    /// The monotonic time since which the worker has held no item.
    pub(super) fn idle_since(&self) -> watch::Receiver<Option<Duration>> {
        self.worker.idle_since.subscribe()
    }

    /// Starts the parts.
    pub(super) fn begin(self, tasks: &mut Tasks, stops: &Stops, data: Data) {
        let Self { mut worker, offer, notices, machines, clock } = self;
        if let Some(notices) = notices {
            let for_good = worker.end.for_good.clone();
            let stop = stops.worker.clone();
            tasks.spawn(Part::SpotNotices, async move {
                notices.watch().await;
                for_good.cancel();
                stop.cancel();
                Ok(())
            });
        }
        worker.data = Some(Arc::new(data));
        let working =
            ringrift_worker::run(worker, offer.client.clone(), clock, stops.worker.clone());
        let stop = stops.worker.clone();
        tasks.spawn(Part::Worker, async move {
            working.await?;
            if stop.is_cancelled() { Ok(()) } else { Err(unasked_end(Part::Worker)) }
        });
        let stop = stops.worker.clone();
        tasks.spawn(Part::SshMachines, async {
            machines.run(stop).await;
            Ok(())
        });
        let stop = stops.offer.clone();
        tasks.spawn(Part::Offering, async {
            offer.run(stop).await;
            Ok(())
        });
    }
}

/// A client of this agent itself. It goes by TLS like other agents, since it shows who it is by that.
fn own_client(authenticator: &Authenticator, listen: SocketAddr) -> Result<Client, RunError> {
    let own = own_address(listen).to_string();
    // Each report of a worker carries the token of its claim, which tells repeats apart.
    Ok(Client::of_own_agent(&own, authenticator.trust(), WORKER_TIMEOUT)?.without_sessions())
}
