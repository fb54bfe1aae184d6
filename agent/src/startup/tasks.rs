//! The tasks of an agent: started as one set, watched, and ended in order.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use ringrift_api::AppState;
use ringrift_consensus::{Consensus, Role};
use ringrift_core::machine::Machine;
use ringrift_net::gossip::{Link, State};
use ringrift_net::incidents::report_recoveries;
use ringrift_net::reachability::watch_own_address;
use ringrift_node::cluster::identity::OwnIdentity;
use ringrift_node::cluster::{keys, leader, modes};
use ringrift_node::requests::Requests;
use ringrift_system::data_dir::{DataDir, DataDirError};
use tokio::sync::Mutex;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::RunError;

/// The worker ends in time by itself; a hung one must not keep the agent.
const WORKER_STOP_TIMEOUT: Duration =
    ringrift_worker::SHUTDOWN_MAX.saturating_add(Duration::from_secs(5));
/// The report of this node's capacity is withdrawn within a second, or left.
const OFFER_STOP_TIMEOUT: Duration = Duration::from_secs(2);
/// Requests in progress end within this time, or are cut off.
pub(super) const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// For a synced write of a small file on a busy disk.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause after the addresses of other agents were kept.
const PEERS_PAUSE: Duration = Duration::from_secs(5);

/// The tasks of an agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// The HTTP server.
    Http,
    /// The worker.
    Worker,
    /// Telling what this node has.
    Offering,
    /// Connections to machines without an agent.
    SshMachines,
    /// Waiting for the provider to reclaim the machine.
    SpotNotices,
    /// The leader's duties.
    Duties,
    /// Joining, and making itself known.
    Joining,
    /// Keeping what gossip needs to know and needs on disk, and reading the secret again.
    Keeping,
    /// Finding members that gossip has lost.
    Rediscovery,
    /// Watching whether consensus still runs.
    Watching,
}

/// Signals that end the tasks, each at its turn.
#[derive(Default)]
pub(super) struct Stops {
    pub(super) worker: CancellationToken,
    pub(super) offer: CancellationToken,
    pub(super) duties: CancellationToken,
    pub(super) http: CancellationToken,
}

/// The worker hands its items back, and the capacity of this node is withdrawn.
pub(super) async fn stop_work(stops: &Stops, tasks: &mut Tasks) {
    stops.worker.cancel();
    tasks.wait_for(Part::Worker, WORKER_STOP_TIMEOUT).await;
    tasks.wait_for(Part::SshMachines, OFFER_STOP_TIMEOUT).await;
    // After the worker, for the claims that reserve something end with it.
    stops.offer.cancel();
    tasks.wait_for(Part::Offering, OFFER_STOP_TIMEOUT).await;
}

/// The members hear a farewell, leadership goes to another, and requests in progress get `drain` to end.
/// With zero they go on in the background.
pub(super) async fn stop_service(
    app: &AppState,
    stops: &Stops,
    tasks: &mut Tasks,
    drain: Duration,
) {
    app.requests.gossip.leave().await;
    stops.duties.cancel();
    if let Some(consensus) = &app.requests.consensus {
        consensus.shutdown().await;
    }
    stops.http.cancel();
    if !drain.is_zero() {
        tasks.wait_for(Part::Http, drain).await;
    }
    if tokio::time::timeout(DRAIN_TIMEOUT, app.port.streams.end()).await.is_err() {
        tracing::warn!(
            open = app.port.streams.open(),
            "streams did not close; continuing without them"
        );
    }
    // Aborting it would leave its write behind, which holds the directory's lock.
    tasks.wait_for(Part::Keeping, WRITE_TIMEOUT).await;
    tasks.end().await;
}

pub(super) fn unasked_end(part: Part) -> RunError {
    RunError::Fault { part, cause: "nobody asked it to".to_owned() }
}

type Ended = (Part, Result<(), RunError>);

/// The running tasks. Dropping it ends them all.
#[derive(Default)]
pub(super) struct Tasks {
    running: JoinSet<Ended>,
    ended: Vec<Part>,
}

impl Tasks {
    pub(super) fn spawn(
        &mut self,
        part: Part,
        task: impl Future<Output = Result<(), RunError>> + Send + 'static,
    ) {
        self.running.spawn(task.map(move |outcome| (part, outcome)).boxed());
    }

    /// Waits until a task fails. Tasks that end well are noted; some have an end.
    pub(super) async fn first_failure(&mut self) -> RunError {
        while let Some(ended) = self.running.join_next().await {
            match ended {
                Ok((Part::Http, Ok(()))) => {
                    self.ended.push(Part::Http);
                    return unasked_end(Part::Http);
                }
                Ok((part, Ok(()))) => self.ended.push(part),
                Ok((part, Err(error))) => {
                    self.ended.push(part);
                    return error;
                }
                Err(error) => {
                    return RunError::System {
                        what: "keep a task running",
                        cause: error.to_string(),
                    };
                }
            }
        }
        // The server never ends by itself, so this is not reached while it runs.
        std::future::pending().await
    }

    /// Ends what still runs, and returns when all of it has let go of what it held.
    pub(super) async fn end(&mut self) {
        self.running.shutdown().await;
    }

    /// Waits for one task to end, but not for ever.
    async fn wait_for(&mut self, awaited: Part, patience: Duration) {
        let wait = async {
            while !self.ended.contains(&awaited) {
                match self.running.join_next().await {
                    None => return,
                    Some(Ok((part, outcome))) => {
                        self.ended.push(part);
                        match outcome {
                            // The log stops with the others.
                            Ok(()) | Err(RunError::ConsensusStopped { .. }) => {}
                            Err(error) => {
                                tracing::warn!(?part, %error, "a component failed while stopping");
                            }
                        }
                    }
                    Some(Err(error)) => tracing::warn!(%error, "a task failed while stopping"),
                }
            }
        };
        if tokio::time::timeout(patience, wait).await.is_err() {
            tracing::warn!(?awaited, ?patience, "a component did not stop; continuing without it");
        }
    }
}

/// Tells gossip the cluster's name once it is known, keeps gossip's generation and the addresses of other agents on
/// disk, follows changes of the secret, the keys and the modes, shares the facts of this node, reports recoveries of SWIM,
/// sends notifications, and looks after data, Trainings and Optimizations.
pub(super) async fn keep(
    app: AppState,
    data_dir: Arc<DataDir>,
    known: Vec<String>,
    identity: Arc<Mutex<Option<OwnIdentity>>>,
    stop: CancellationToken,
) -> Result<(), RunError> {
    let name_cluster = async {
        let Some(consensus) = &app.requests.consensus else {
            return;
        };
        let mut applied = consensus.applied();
        let named = || consensus.read(|machine: &Machine| machine.cluster_id().to_owned());
        let mut cluster_id = named();
        while cluster_id.is_empty() && applied.changed().await.is_ok() {
            cluster_id = named();
        }
        app.requests.gossip.set_cluster(&cluster_id).await;
    };
    let recoveries =
        report_recoveries(&app.port.own_client, &app.requests.node_id, &app.requests.gossip);
    let modes = modes::follow(&app.requests, &app.port.peers);
    // The next role of this agent takes it over.
    let mut identity = identity.lock().await;
    let keys = keys::follow(&app.requests, &app.port.peers, &known, identity.as_mut());
    let keep_secret = app.port.authenticator.keep(data_dir.path());
    let replica = app.requests.consensus.as_ref();
    let others = async {
        tokio::join!(
            name_cluster,
            keep_secret,
            app.port.facts.share(),
            recoveries,
            watch_own_address(&app.requests.gossip),
            modes,
            ringrift_api::renew_legacy_claims(&app),
            app.port.notifier.run(&app.requests),
            leader::unrunnable::settle_runs(&app.requests),
            app.port.data.keep_disk_and_catalog_equal(),
            app.port.data.follow_other_copies(),
            leader::stay_reachable(replica, &app.port.peers),
            leader::keep_data_and_loops(
                replica,
                &app.port.data,
                &app.port.archiver,
                &app.requests.step_problems
            )
        )
    };
    let duties = async {
        tokio::select! {
            _ = others => Ok(()),
            Err(revoked) = keys => Err(revoked.into()),
            // The duties end at once, and `persist_gossip` finishes its write.
            () = stop.cancelled() => std::future::pending().await,
        }
    };
    tokio::select! {
        () = persist_gossip(&app.requests, &data_dir, &stop) => Ok(()),
        outcome = duties => outcome,
    }
}

/// Returns after `stop`, when no write holds the directory's lock any more.
async fn persist_gossip(requests: &Requests, data_dir: &Arc<DataDir>, stop: &CancellationToken) {
    let keep_generation = async {
        let mut generation = requests.gossip.generation();
        while let Some(Ok(())) = stop.run_until_cancelled(generation.changed()).await {
            let grown = *generation.borrow_and_update();
            if let Err(error) = write(data_dir, move |it| it.keep_generation(grown)).await {
                // The next start takes the wall clock's, which is most likely greater.
                tracing::warn!(%error, "gossip generation not kept");
            }
        }
    };
    let keep_peers = async {
        let mut changes = requests.gossip.changes();
        loop {
            let mut members = requests.gossip.members();
            members.retain(|member| member.state == State::Alive);
            members
                .retain(|member| member.link != Link::Relay || member.node_id == requests.node_id);
            // The next start sees from the first address whether this agent has moved.
            members.sort_by_key(|member| member.node_id != requests.node_id);
            let alive: Vec<_> = members.into_iter().map(|member| member.http_address).collect();
            // Its own address too: `ringrift` looks here when the agent does not listen where it usually does.
            if let Err(error) = write(data_dir, move |it| it.keep_peers(&alive)).await {
                tracing::warn!(%error, "the addresses of other agents are not kept");
            }
            // Changes come in groups.
            let changed = async {
                tokio::time::sleep(PEERS_PAUSE).await;
                changes.changed().await
            };
            if !matches!(stop.run_until_cancelled(changed).await, Some(Ok(()))) {
                return;
            }
        }
    };
    tokio::join!(keep_generation, keep_peers, stop.cancelled());
}

/// Writes on another thread, since a slow disk would stall the other duties of this task.
async fn write(
    data_dir: &Arc<DataDir>,
    work: impl FnOnce(&DataDir) -> Result<(), DataDirError> + Send + 'static,
) -> io::Result<()> {
    let data_dir = Arc::clone(data_dir);
    tokio::task::spawn_blocking(move || work(&data_dir)).await?.map_err(io::Error::other)
}

/// An agent whose consensus has stopped serves nobody; its supervisor must know.
pub(super) async fn watch_consensus(
    consensus: Consensus,
    stop: CancellationToken,
) -> Result<(), RunError> {
    let mut leadership = consensus.leadership();
    let stopped = leadership.wait_for(|leadership| leadership.role == Role::Stopped);
    tokio::select! {
        () = stop.cancelled() => return Ok(()),
        _ = stopped => {}
    }
    let cause = consensus.status().stopped.unwrap_or_else(|| "no reason is known".to_owned());
    Err(RunError::ConsensusStopped { cause })
}
