//! Starts the parts of the controller, and stops them in order.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use kube::api::Api;
use ringrift_client::{Client as Agents, ClientError};
use ringrift_crds::{Gauntlet, Job, Optimization, Tournament, Training};
use ringrift_telemetry::logging;
use ringrift_trust::{Secrets, Trust};
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::{Notify, watch};
use tokio::task::JoinHandle;
use tracing::{error, info};

use crate::args::{Arguments, Command, Settings};
use crate::clock::Clock;
use crate::context::{Context, Installation, Outage};
use crate::http::{Probes, Pulse, serve};
use crate::leadership::{Elector, Term};
use crate::metrics::Metrics;
use crate::reconcile::{Runs, cancel_orphans, keep_uploads, look_after};
use crate::{namespaces, pools, queues, secret, server};

/// Timeout of a call to an agent. A commit takes milliseconds, and a new leader a second or two.
const AGENT_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest time for the parts to end; a pod has 30 s before it is killed.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// This comes before the requested filter. The Kubernetes client logs each refusal as an error, but all of
/// them are logged or handled here.
const LOG_FILTER_BASE: &str = "kube_client::client::builder=off";
/// Time between two readings of the token file.
const TOKEN_PERIOD: Duration = Duration::from_secs(5);
/// A token is a line of text.
const TOKEN_BYTES_MAX: u64 = 4_096;

/// Why the controller cannot start, or ends by itself.
#[derive(Debug, thiserror::Error)]
pub enum RunError {
    /// The definitions cannot be printed.
    #[error(transparent)]
    Crd(#[from] ringrift_crds::YamlError),
    /// Logging cannot be set up.
    #[error(transparent)]
    Logging(#[from] logging::LoggingError),
    /// The metrics cannot be set up.
    #[error(transparent)]
    Metrics(#[from] ringrift_telemetry::metrics::MetricsError),
    /// The token cannot be read.
    #[error("token file {path} cannot be read: {cause}")]
    Token {
        /// The file.
        path: String,
        /// The problem.
        cause: String,
    },
    /// `ensure-secret` has failed.
    #[error("cannot provide the Secret {name}: {cause}")]
    Secret {
        /// The Secret.
        name: String,
        /// The problem.
        cause: String,
    },
    /// The addresses of the agents are of no use.
    #[error(transparent)]
    Agents(#[from] ClientError),
    /// No settings for an API server were found.
    #[error("no Kubernetes API server is known: {0}; set KUBECONFIG, or run in a pod")]
    NoApiServer(String),
    /// The settings for the API server cannot be used.
    #[error("the settings for the Kubernetes API server cannot be used: {0}")]
    ApiServer(#[from] kube::Error),
    /// The address for probes and metrics cannot be used.
    #[error("cannot listen on {address}: {cause}; choose another --listen")]
    Listen {
        /// The address.
        address: String,
        /// Why not.
        cause: String,
    },
    /// A part of the controller has ended, which should not happen.
    #[error("{0} has ended unexpectedly; this replica ends, so that another one leads")]
    Ended(&'static str),
    /// The system has no random numbers.
    #[error("cannot draw a name for this replica: {0}; give one with --identity")]
    Chance(getrandom::Error),
    /// The process cannot listen to signals.
    #[error("signals cannot be awaited: {0}")]
    Signal(#[source] std::io::Error),
}

/// Does what the arguments ask for. Running ends by SIGTERM or SIGINT.
///
/// # Errors
/// [`RunError`] when the controller cannot start. Once started, it goes on until it is told to end.
#[expect(clippy::print_stdout, reason = "the short commands print their results")]
pub async fn execute(arguments: Arguments) -> Result<(), RunError> {
    let Arguments { command, settings } = arguments;
    match command {
        Some(Command::Crd) => {
            for definition in ringrift_crds::all() {
                println!("---\n{}", ringrift_crds::yaml(&definition)?.trim_end());
            }
            Ok(())
        }
        Some(Command::EnsureSecret(settings)) => {
            let outcome = secret::ensure(server::client(kube_config().await?)?, &settings).await;
            let name = settings.name;
            let is_new = outcome.map_err(|cause| RunError::Secret {
                name: name.clone(),
                cause: cause.to_string(),
            })?;
            println!("secret/{name} {}", if is_new { "created" } else { "kept" });
            Ok(())
        }
        Some(Command::Run(settings)) => run(*settings).await,
        None => run(settings).await,
    }
}

/// `[::]` stands for all addresses, on a kernel without IPv6 too.
async fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let bound = TcpListener::bind(address).await;
    if bound.is_err() && address.ip() == Ipv6Addr::UNSPECIFIED {
        return TcpListener::bind((Ipv4Addr::UNSPECIFIED, address.port())).await;
    }
    bound
}

async fn kube_config() -> Result<kube::Config, RunError> {
    kube::Config::infer().await.map_err(|error| RunError::NoApiServer(error.to_string()))
}

async fn run(settings: Settings) -> Result<(), RunError> {
    logging::start(settings.log_format, &format!("{LOG_FILTER_BASE},{}", settings.log))?;
    let identity = identity(settings.identity.clone())?;
    while run_with_token(&settings, identity.clone()).await? == End::TokenChanged {
        info!("the token file has changed; restarting with its new content");
    }
    Ok(())
}

/// Why the parts were stopped.
#[derive(PartialEq, Eq)]
enum End {
    Signal,
    TokenChanged,
}

async fn run_with_token(settings: &Settings, identity: String) -> Result<End, RunError> {
    let Settings { namespace, lease, listen, .. } = settings.clone();
    let clock = Clock::start();
    let metrics = Metrics::new()?;
    let token = settings.token_file.as_deref().map(read_token).transpose()?;
    let trust = token.as_deref().and_then(trust);
    let authorities = trust.as_ref().map(authorities).unwrap_or_default();
    let agents = Agents::new(&settings.agents, token.clone(), AGENT_TIMEOUT)?;
    let kube_config = kube_config().await?;

    let refused = |cause: std::io::Error| RunError::Listen {
        address: listen.to_string(),
        cause: cause.to_string(),
    };
    let listener = bind(listen).await.map_err(refused)?;
    let listens_on = listener.local_addr().map_err(refused)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(RunError::Signal)?;
    let mut interrupt = signal(SignalKind::interrupt()).map_err(RunError::Signal)?;

    let (terms_sender, terms) = watch::channel(None);
    let (stop_sender, stop) = watch::channel(false);
    let pulse = Arc::new(Pulse::default());
    let name = format!("{namespace}/{lease}");
    let elector = Elector {
        // A client of its own: the election must not wait behind anything else.
        leases: Api::namespaced(server::client(kube_config.clone())?, &namespace),
        lease,
        identity: identity.clone(),
        clock,
        pulse: pulse.clone(),
        metrics: metrics.clone(),
    };
    let elector = tokio::spawn(elector.run(terms_sender, stop.clone()));
    let probes = Probes { pulse, metrics: metrics.clone(), clock };
    let probe_server = tokio::spawn(serve(listener, probes, until(stop)));
    info!(identity, listen = %listens_on, "controller started");

    let kube = server::client(kube_config)?;
    let context = |uid| Context {
        kube: kube.clone(),
        agents: agents.clone(),
        identity: identity.clone(),
        installation: Installation { name: name.clone(), uid },
        settings: settings.clone(),
        authorities: authorities.clone(),
        trust: trust.clone(),
        metrics: metrics.clone(),
        clock,
        outage: Outage::default(),
        pool_has_work: Notify::new(),
        reports: watch::Sender::default(),
        origins: watch::Sender::default(),
        unconfirmed: watch::Sender::default(),
        large_object: tokio::sync::Mutex::default(),
    };
    let outcome = tokio::select! {
        part = serve_terms(terms, |uid| lead(Arc::new(context(uid)))) => Err(RunError::Ended(part)),
        _ = terminate.recv() => Ok(End::Signal),
        _ = interrupt.recv() => Ok(End::Signal),
        () = changed(settings.token_file.as_deref(), token) => Ok(End::TokenChanged),
    };
    info!("ending");
    // The looks in progress were dropped with the select: each is idempotent, and the next leader
    // begins it again. Only now may the Lease go.
    stop_sender.send_replace(true);
    if tokio::time::timeout(SHUTDOWN_TIMEOUT, both_ended(elector, probe_server)).await.is_err() {
        error!("some components did not stop in time");
    }
    outcome
}

/// Returns when the token file can be read and holds another token.
async fn changed(path: Option<&Path>, token: Option<String>) {
    while path.and_then(|path| read_token(path).ok()).is_none_or(|now| Some(now) == token) {
        tokio::time::sleep(TOKEN_PERIOD).await;
    }
}

/// Two replicas with one name would both lead, and the process id is 1 in every container.
fn identity(given: Option<String>) -> Result<String, RunError> {
    match given {
        Some(given) => Ok(given),
        None => {
            Ok(format!("ringrift-controller-{:016x}", getrandom::u64().map_err(RunError::Chance)?))
        }
    }
}

fn trust(token: &str) -> Option<Trust> {
    Trust::new(Secrets::parse(token).ok()?, &[]).ok()
}

/// The public keys of the authorities of a token file, in an order that does not change when its two lines are swapped.
fn authorities(trust: &Trust) -> Vec<String> {
    let mut keys: Vec<String> = trust.pins().iter().map(ToString::to_string).collect();
    keys.sort();
    keys
}

async fn both_ended(elector: JoinHandle<()>, server: JoinHandle<std::io::Result<()>>) {
    let _ended = elector.await;
    match server.await {
        Ok(Ok(())) => {}
        Ok(Err(cause)) => error!(%cause, "the probe and metrics server did not stop cleanly"),
        Err(cause) => error!(%cause, "the probe and metrics server failed"),
    }
}

/// Calls `lead` while this replica leads. Each term begins anew: with fresh lists and no memory of the last one. Returns the name
/// of a part that has ended, since a replica must not go on leading without it.
async fn serve_terms<F: Future<Output = &'static str>>(
    mut terms: watch::Receiver<Term>,
    lead: impl Fn(Arc<str>) -> F,
) -> &'static str {
    loop {
        let Ok(term) = terms.wait_for(Option::is_some).await.map(|term| term.clone()) else {
            return "the election";
        };
        let Some(uid) = term.clone() else { continue };
        tokio::select! {
            _ = terms.wait_for(|now| *now != term) => info!("parked: another replica may lead"),
            part = lead(uid) => return part,
        }
    }
}

/// Does the work of the leading replica, until one of its parts ends.
async fn lead(context: Arc<Context>) -> &'static str {
    let runs = Arc::new(Runs::new(context.clone()));
    tokio::select! {
        () = context.probe() => "the probe of the agents",
        () = cancel_orphans(&context) => "the search for orphans",
        () = pools::keep(&context) => "the watch of RunnerPools",
        () = namespaces::keep(&context) => "the check of namespaces",
        () = keep_uploads(&runs) => "the list of uploads",
        () = queues::keep(&context) => "the watch of WorkQueues",
        () = look_after::<Gauntlet>(runs.clone()) => "the watch of Gauntlets",
        () = look_after::<Job>(runs.clone()) => "the watch of Jobs",
        () = look_after::<Tournament>(runs.clone()) => "the watch of Tournaments",
        () = look_after::<Training>(runs.clone()) => "the watch of Trainings",
        () = look_after::<Optimization>(runs.clone()) => "the watch of Optimizations",
    }
}

async fn until(mut stop: watch::Receiver<bool>) {
    // An error means that the sender was dropped, which is an end too.
    let _ended = stop.wait_for(|stop| *stop).await;
}

fn read_token(path: &Path) -> Result<String, RunError> {
    let refused = |cause: String| RunError::Token { path: path.display().to_string(), cause };
    let size = std::fs::metadata(path).map_err(|error| refused(error.to_string()))?.len();
    if size > TOKEN_BYTES_MAX {
        return Err(refused(format!("it has {size} bytes, more than {TOKEN_BYTES_MAX}")));
    }
    let text = std::fs::read_to_string(path).map_err(|error| refused(error.to_string()))?;
    match text.trim() {
        "" => Err(refused("it is empty".to_owned())),
        token => Ok(token.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_replicas_without_a_name_do_not_share_one() {
        assert_ne!(identity(None).unwrap(), identity(None).unwrap());
    }

    #[tokio::test(start_paused = true)]
    async fn a_replica_does_not_go_on_leading_when_a_part_has_ended() {
        let (_elector, terms) = watch::channel(Some("lease".into()));
        let served = serve_terms(terms, async |_| {
            tokio::time::sleep(Duration::from_secs(1)).await;
            "the watch of Jobs"
        });
        assert_eq!(
            tokio::time::timeout(Duration::from_secs(60), served).await,
            Ok("the watch of Jobs")
        );
    }
}
