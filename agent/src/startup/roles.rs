//! Runs an agent through its roles. The worker keeps running throughout, while the log, gossip and the HTTP
//! server are started anew when the agent changes between client and learner.

use std::sync::Arc;
use std::time::Duration;

use ringrift_api::AppState;
use ringrift_blobs::data::Data;
use ringrift_net::gossip::Mode;
use ringrift_net::peers::Peers;
use ringrift_node::cluster::identity::OwnIdentity;
use ringrift_node::cluster::join::{Entered, Joiner, Rediscovery};
use ringrift_node::cluster::leader;
use ringrift_node::cluster::tenure::{RoleChange, TenureWatch, sign_off};
use ringrift_node::local::capacity::Offer;
use ringrift_node::local::spot::SpotNotices;
use ringrift_node::requests::Requests;
use ringrift_node::settings::config::{Config, Entry};
use tokio::net::TcpListener;
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::tasks::{self, Part, Stops, Tasks};
use super::{Agent, Base, RunError, names, ready, system};

/// Attempts to open the gossip port again, and the pause between them: a second, while a thread that ends
/// closes its socket.
const REOPEN_ATTEMPTS_MAX: u32 = 20;
const REOPEN_PAUSE: Duration = Duration::from_millis(50);
/// An invited client that has not joined by then is a client again, before the leases of its tasks end.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(8);
/// Time after an invitation in which a client takes no other, so that one that fails leaves the place to others.
const STANDBY_PAUSE: Duration = Duration::from_secs(60);
/// Time for leaving when a signal comes with a spot notice. The rest of its 30 seconds is for a last backup.
const HANDOVER_AFTER_SIGNAL: Duration = Duration::from_secs(20);

/// Why an agent has stopped without an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exit {
    /// It was asked to, and may come back.
    Stopped,
    /// It has left the cluster for good.
    Left,
}

/// The log and gossip of one role.
pub(super) struct Shells {
    pub(super) requests: Requests,
    pub(super) peers: Peers,
    pub(super) joiner: Joiner,
    /// The line of waiting claims; `None` on a client.
    pub(super) line: Option<AbortOnDropHandle<()>>,
}

/// One role, ready to be served.
pub(super) struct Service {
    pub(super) app: AppState,
    config: Config,
    listener: TcpListener,
    joiner: Joiner,
    line: Option<AbortOnDropHandle<()>>,
}

/// The running tasks of one role.
struct Serving {
    tasks: Tasks,
    stops: Stops,
    /// Cancelled when the leader has no place for this agent in the log.
    refused: CancellationToken,
    /// Cancelled when the leader cannot call this agent.
    unreachable: CancellationToken,
    _line: Option<AbortOnDropHandle<()>>,
}

impl Agent {
    pub(super) async fn serve(self, shutdown: &CancellationToken) -> Result<Exit, RunError> {
        let Self { mut config, base, mut service, work, identity } = self;
        let identity = Arc::new(Mutex::new(identity));
        let offer = work.offer.clone();
        let idle_since = work.idle_since();
        let for_good = work.worker.end.for_good.clone();
        let noticed =
            work.notices.as_ref().map(|notices| notices.noticed.clone()).unwrap_or_default();
        let mut stopped = Box::pin(until_stopped(shutdown, work.notices.clone()));
        let mut working = Tasks::default();
        let work_stops = Stops::default();
        work.begin(&mut working, &work_stops, service.app.port.data.clone());
        let mut standby_from = Duration::ZERO;
        let mut is_invited = false;
        let (outcome, app, mut serving) = loop {
            let app = service.app.clone();
            let tenure = TenureWatch {
                config: &config,
                requests: &app.requests,
                client: &offer.client,
                authenticator: &base.authenticator,
                data: &app.port.data,
                own: service.joiner.own.clone(),
                idle_since: idle_since.clone(),
                noticed: &noticed,
                begun: app.requests.clock.monotonic(),
                standby_from: (service.config.client && !config.client).then_some(standby_from),
            };
            let mut serving = service.begin(&base, &offer, Arc::clone(&identity));
            let change = tokio::select! {
                () = &mut stopped => Ok(None),
                () = serving.refused.cancelled() => Ok(Some(RoleChange::Client)),
                () = serving.unreachable.cancelled() => Ok(Some(RoleChange::Client)),
                () = not_admitted(&app.requests), if is_invited => Ok(Some(RoleChange::Client)),
                change = tenure.run() => Ok(Some(change)),
                error = serving.tasks.first_failure() => Err(error),
                error = working.first_failure() => Err(error),
            };
            is_invited = match change {
                Ok(Some(RoleChange::Learner)) => true,
                Ok(Some(RoleChange::Client)) => false,
                Ok(Some(RoleChange::Leave)) => break (Ok(Exit::Left), app, serving),
                Ok(None) => break (Ok(Exit::Stopped), app, serving),
                Err(error) => break (Err(error), app, serving),
            };
            let is_behind_nat = serving.unreachable.is_cancelled();
            if is_behind_nat {
                tracing::info!(
                    "the leader cannot connect to this agent, so it is a client behind NAT"
                );
                config.client = true;
                config.detects_nat = false;
                config.membership.mode = Mode::BehindNat;
            } else if is_invited {
                tracing::info!("a learner's place is free, taking it");
                standby_from = app.requests.clock.monotonic() + STANDBY_PAUSE;
            } else {
                tracing::info!("there are enough voters and learners, continuing as a client");
            }
            let next = if is_behind_nat {
                config.clone()
            } else {
                Config { client: !is_invited, ..in_place(&config, &app.requests) }
            };
            app.requests.stopping.cancel();
            tasks::stop_service(&app, &serving.stops, &mut serving.tasks, Duration::ZERO).await;
            service = Service::reopen(next, &base, &offer, &app.port.data).await?;
        };
        if let Err(error) = &outcome {
            tracing::error!(%error, "a component has failed, stopping the agent");
        }
        drop(base.listener);
        // From here on health says no, and claims that wait are answered.
        app.requests.stopping.cancel();
        tasks::stop_work(&work_stops, &mut working).await;
        if matches!(outcome, Ok(Exit::Left)) {
            sign_off(&app.requests, &offer.client).await;
        }
        let restarts = !config.restarts_within.is_zero() && !for_good.is_cancelled();
        if outcome.as_ref().is_ok_and(|exit| *exit == Exit::Left || !restarts) {
            app.port.archiver.back_up_before_exit(app.requests.consensus.as_ref()).await;
        }
        tasks::stop_service(&app, &serving.stops, &mut serving.tasks, tasks::DRAIN_TIMEOUT).await;
        working.end().await;
        tracing::info!("stopped");
        outcome
    }
}

/// Google Cloud shuts a machine down together with its notice, and the signal must not cut the handover short.
async fn until_stopped(shutdown: &CancellationToken, notices: Option<SpotNotices>) {
    shutdown.cancelled().await;
    let Some(notices) = notices else { return };
    let _was_logged = notices.look().await;
    if notices.noticed.is_cancelled() {
        tokio::time::sleep(HANDOVER_AFTER_SIGNAL).await;
    }
}

/// Returns only if the leader has not taken this agent into the log in time.
async fn not_admitted(requests: &Requests) {
    tokio::time::sleep(ADMISSION_TIMEOUT).await;
    if requests.not_joined().is_none() || requests.joining.borrow().is_none() {
        std::future::pending::<()>().await;
    }
}

/// The settings for joining again at the same addresses. The machines of `--join` may be gone by now.
fn in_place(config: &Config, requests: &Requests) -> Config {
    let others = requests.replicas_alive().into_iter().filter(|it| it.node_id != requests.node_id);
    let mut addresses: Vec<String> = others.map(|it| it.http_address).collect();
    if addresses.is_empty() {
        let members = requests.consensus.iter().map(|it| it.status());
        let members = members.flat_map(|it| it.voters.into_iter().chain(it.learners));
        addresses.extend(members.map(|it| it.http_address));
        addresses.extend_from_slice(config.join_addresses());
    }
    Config {
        entry: Entry::Join { addresses, bootstrap: false },
        swim_port: requests.gossip.listen_address().port(),
        detects_nat: false,
        ..config.clone()
    }
}

impl Service {
    pub(super) fn new(
        shells: Shells,
        config: Config,
        base: &Base,
        offer: &Offer,
        data: Option<&Data>,
    ) -> Result<Self, RunError> {
        let Shells { requests, peers, joiner, line } = shells;
        let listener = base.listener.try_clone().and_then(TcpListener::from_std);
        let listener = listener.map_err(|error| system("serve HTTP", &error))?;
        let app =
            AppState::new(requests, &config, &names(&config), &base.data_dir, peers, offer, data);
        Ok(Self { app, config, listener, joiner, line })
    }

    async fn reopen(
        mut config: Config,
        base: &Base,
        offer: &Offer,
        data: &Data,
    ) -> Result<Self, RunError> {
        let mut attempts = 0;
        loop {
            attempts += 1;
            match base.open_shells(&config).await {
                Ok(shells) => return Self::new(shells, config, base, offer, Some(data)),
                Err(RunError::Gossip(_)) if attempts < REOPEN_ATTEMPTS_MAX => {}
                Err(error) if !config.client => {
                    tracing::warn!(%error, "cannot become a learner, continuing as a client");
                    config.client = true;
                }
                Err(error) => return Err(error),
            }
            tokio::time::sleep(REOPEN_PAUSE).await;
        }
    }

    fn begin(
        self,
        base: &Base,
        offer: &Offer,
        identity: Arc<Mutex<Option<OwnIdentity>>>,
    ) -> Serving {
        let Self { app, config, listener, joiner, line } = self;
        let earlier_peers = joiner.earlier_peers.clone();
        let mut tasks = Tasks::default();
        let stops = Stops::default();
        let serving = ringrift_api::serve::serve(listener, app.clone(), stops.http.clone());
        tasks.spawn(Part::Http, async {
            serving.await.map_err(|error| system("serve HTTP", &error))
        });
        let refused = CancellationToken::new();
        let enough = refused.clone();
        let unreachable = CancellationToken::new();
        let behind_nat = unreachable.clone();
        let stop = stops.duties.clone();
        let ready = ready::settle(app.clone(), config.clone(), offer.clone(), base.http_listen);
        tasks.spawn(Part::Joining, async move {
            match joiner.run(stop.clone()).await? {
                Entered::Settled => stop.run_until_cancelled(ready).await.unwrap_or(()),
                Entered::AsClient => enough.cancel(),
                Entered::BehindNat => behind_nat.cancel(),
            }
            Ok(())
        });
        let known = config.join_addresses().to_vec();
        let data_dir = Arc::clone(&base.data_dir);
        tasks.spawn(
            Part::Keeping,
            tasks::keep(app.clone(), data_dir, known, identity, stops.duties.clone()),
        );
        if let Some(consensus) = app.requests.consensus.clone() {
            let duties = consensus.clone();
            let gossip = app.requests.gossip.clone();
            let stop = stops.duties.clone();
            let relay = Arc::clone(&app.port.relay);
            tasks.spawn(Part::Duties, async move {
                leader::run(duties, gossip, relay, stop).await;
                Ok(())
            });
            let gossip = app.requests.gossip.clone();
            let contacts = config.join_addresses();
            let rediscovery = Rediscovery::new(consensus.clone(), gossip, contacts, earlier_peers);
            let stop = stops.duties.clone();
            tasks.spawn(Part::Rediscovery, async {
                rediscovery.run(stop).await;
                Ok(())
            });
            tasks.spawn(Part::Watching, tasks::watch_consensus(consensus, stops.duties.clone()));
        }
        Serving { tasks, stops, refused, unreachable, _line: line }
    }
}
