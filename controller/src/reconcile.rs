//! The reconciliation of an object that is a run. One look has these stages:
//!
//! | stage | calls | does |
//! |---|---|---|
//! | [`claim`] | the agents | names this installation and its agents in the status, before anything else |
//! | [`dereference`] | the API server | reads the objects that the spec names |
//! | [`build`] | none | makes the run and its pool from the spec |
//! | [`apply`] | the agents | submits the run, or changes it; it calls the two stages before only to submit or to update |
//! | [`status`] | the API server | writes the digest if it differs |
//!
//! [`release`] is the way back: what a deleted object needs before it may go. [`orphans`] finds runs whose object went without it.
//!
//! Progress is polled in [`turns`], and [`news`] does not wait for a turn. An ended object is looked at only after an edit.

mod accounts;
mod advice;
mod apply;
mod build;
mod cached;
mod claim;
mod deadline;
mod dereference;
mod digest;
mod events;
mod extension;
mod finding;
mod forks;
mod freshness;
mod kind;
mod news;
mod orphans;
mod ranges;
mod release;
mod retry;
mod revision;
mod status;
#[cfg(test)]
mod tests;
mod told;
mod turns;
mod uploads;

use std::sync::Arc;
use std::time::Duration;

use accounts::Accounts;
use cached::Cached;
use claim::Claim;
use events::Event;
use finding::Finding;
use futures::StreamExt as _;
pub(crate) use kind::Kind;
use kube::api::{ObjectMeta, Resource as _};
use kube::runtime::controller::{Action, Config, Controller, Error as ControllerError};
pub(crate) use orphans::cancel_orphans;
use retry::Retries;
use ringrift_client::ClientError;
use ringrift_crds::condition::Reason;
use ringrift_wire::manifest::ManifestError;
use ringrift_wire::problem::Code;
use ringrift_wire::run::{Phase, RunStatus};
use told::Told;
use tracing::{debug, warn};
use turns::{PoolSeen, Turns};
use uploads::NamedBlobs;
pub(crate) use uploads::keep_uploads;

use crate::args::LostRuns;
use crate::context::Context;
use crate::metrics::Outcome;
use crate::server::{self, ServerError};

/// Longest time of one look: every call inside has its own timeout; this is for their sum.
const LOOK_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of objects of one kind that are handled at the same time. The agents reply in milliseconds, so
/// this allows thousands of looks a second, and many new objects cannot overload them.
const LOOKS_MAX: u16 = 16;

/// The memory that the looks at all objects share.
pub(crate) struct Runs {
    context: Arc<Context>,
    accounts: Accounts,
    turns: Turns,
    retries: Retries,
    releases: Retries,
    told: Told,
    /// The digest of each finished object's work as of its last observed edit, by run id.
    works: Told,
    named_blobs: NamedBlobs,
}

impl Runs {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self {
            context,
            accounts: Default::default(),
            turns: Default::default(),
            retries: Default::default(),
            releases: Default::default(),
            told: Default::default(),
            works: Default::default(),
            named_blobs: Default::default(),
        }
    }
}

/// Why a reconciliation must be repeated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LookError {
    #[error("the request to the agents failed: {0}")]
    Agents(Box<ClientError>),
    #[error("the request to the API server failed: {0}")]
    Server(#[from] ServerError),
    #[error("it took longer than {} s", LOOK_TIMEOUT.as_secs())]
    Timeout,
}

/// Looks after all objects of one kind, until dropped.
pub(crate) async fn look_after<K: Kind>(runs: Arc<Runs>) {
    let namespace = runs.context.settings.watch_namespace.as_deref();
    let (store, changes) =
        server::watch::<Cached<K>>(server::within(&runs.context.kube, namespace), None);
    let listed = runs.named_blobs.add_when_listed(store.clone());
    let looks = Controller::for_stream(changes, store)
        .reconcile_on(news::ended::<K>(runs.clone()))
        .reconcile_on(news::of_pools::<K>(runs.clone()))
        .with_config(Config::default().concurrency(LOOKS_MAX))
        .run(look::<K>, retry::<K>, runs.clone())
        .for_each(|outcome| async move {
            match outcome {
                Ok((object, _)) => debug!(kind = K::NAME, name = object.name, "object looked at"),
                // The newer version is on its way through the watch.
                Err(ControllerError::ReconcilerFailed(LookError::Server(ServerError::Api(kube::Error::Api(status))), _))
                    if status.is_conflict() => {}
                Err(ControllerError::ReconcilerFailed(error, object)) => {
                    let namespace = object.namespace.as_deref().unwrap_or_default();
                    warn!(kind = K::NAME, namespace, name = object.name, %error, "reconciliation failed");
                }
                // It went away while it waited for its turn.
                Err(ControllerError::ObjectNotFound(_)) => {}
                Err(error) => warn!(kind = K::NAME, %error, "watch interrupted"),
            }
        });
    tokio::join!(listed, looks);
}

async fn look<K: Kind>(object: Arc<Cached<K>>, runs: Arc<Runs>) -> Result<Action, LookError> {
    let Context { clock, metrics, .. } = &*runs.context;
    let began = clock.monotonic();
    let outcome = tokio::time::timeout(LOOK_TIMEOUT, attend::<K>(&object, &runs))
        .await
        .unwrap_or(Err(LookError::Timeout));
    let label = match (&outcome, &object.0.0) {
        (Err(_), _) => Outcome::Error,
        (Ok(_), Err(_)) => Outcome::Malformed,
        (Ok(_), Ok(_)) => Outcome::Success,
    };
    metrics.reconciled(K::NAME, label, clock.monotonic().saturating_sub(began), runs.turns.len());
    if outcome.is_ok() {
        runs.retries.forget(&run_id::<K>(object.meta()));
    }
    outcome
}

/// Called for every failed look: waits longer each time, with a spread over objects.
#[expect(clippy::needless_pass_by_value, reason = "the signature is the controller's")]
fn retry<K: Kind>(object: Arc<Cached<K>>, _error: &LookError, runs: Arc<Runs>) -> Action {
    Action::requeue(runs.retries.next(&run_id::<K>(object.meta()), runs.context.clock.monotonic()))
}

/// Whether the object is not being deleted.
fn is_live(metadata: &ObjectMeta) -> bool {
    metadata.deletion_timestamp.is_none()
}

/// Does what the object's state requires. The finalizer is set before anything is done, and removed after everything is undone.
/// Metadata is enough for that, so an object that cannot be read can still be deleted.
async fn attend<K: Kind>(
    Cached(object, spec): &Cached<K>,
    runs: &Runs,
) -> Result<Action, LookError> {
    let metadata = object.meta();
    let context = &runs.context;
    let run_id = run_id::<K>(metadata);
    let claim =
        object.0.as_ref().map_or(Claim::Free, |it| claim::claim_of(it, &context.installation));
    let is_of_others =
        |it: &K| claim == Claim::Free && it.control().cluster_name != context.settings.cluster_name;
    let end = object.0.as_ref().ok().and_then(|it| {
        status::end_of(it).filter(|is_complete| !(*is_complete && revision::is_extended(it)))
    });
    if end.is_some() || !is_live(metadata) || matches!(claim, Claim::Theirs(_)) {
        runs.turns.forget(&run_id);
    }
    if matches!(claim, Claim::Ours(_)) && is_live(metadata) {
        runs.accounts.provide(server::namespace_of(metadata), context).await;
    }
    let work = hex::encode(spec.work);
    if end.is_some() && object.0.as_ref().is_ok_and(|readable| !status::is_behind(readable)) {
        runs.works.note(&run_id, &work);
    }
    match (&object.0, &claim, end) {
        (Ok(readable), _, _) if is_of_others(readable) => return Ok(Action::await_change()),
        (_, Claim::Theirs(controller), _) => {
            return release::leave::<K>(metadata, controller, runs).await;
        }
        _ if !is_live(metadata) && server::is_held(metadata) => {
            let deletes_champion = object.0.as_ref().is_ok_and(K::deletes_champion);
            return release::release::<K>(metadata, deletes_champion, runs).await;
        }
        _ if !is_live(metadata) => {}
        (Err(invalid), _, _) => status::tell_malformed::<K>(runs, metadata, &invalid.error).await?,
        (Ok(readable), _, Some(_)) if status::is_behind(readable) => {
            status::observe_edit(readable, runs).await?;
            if !runs.works.knows(&run_id, &work) {
                let event = Event::EditIgnored {
                    can_reopen: end == Some(true) && readable.generations().is_some(),
                };
                events::publish::<K>(context, metadata, &event).await;
            }
        }
        (Ok(readable), _, Some(false)) if K::IS_LOOP => {
            release::pause::<K>(metadata, context).await?;
            return expire(readable, false, context).await;
        }
        (Ok(_), _, Some(_)) if server::is_held(metadata) && !K::IS_LOOP => {
            release::let_go::<K>(metadata, runs).await?
        }
        (Ok(readable), _, Some(is_complete)) => {
            return expire(readable, is_complete, context).await;
        }
        (Ok(_), _, None) if !server::is_held(metadata) => {
            server::hold(&server::beside::<K>(&context.kube, metadata), metadata, true).await?;
        }
        (Ok(readable), _, None) => {
            return match runs.turns.begin(&run_id, metadata, context.clock.monotonic()) {
                Ok(()) => advance(readable, &claim, runs).await,
                Err(pause) => Ok(Action::requeue(pause)),
            };
        }
    }
    Ok(Action::await_change())
}

/// Deletes an ended object when its time is over.
async fn expire<K: Kind>(
    object: &K,
    is_complete: bool,
    context: &Context,
) -> Result<Action, LookError> {
    let now = context.clock.wall();
    match object
        .status()
        .and_then(|status| deadline::time_to_live(object.control(), status, is_complete, now))
    {
        Some(Duration::ZERO) => {
            server::delete(&server::beside::<K>(&context.kube, object.meta()), object.meta())
                .await?
        }
        Some(left) => return Ok(Action::requeue(left)),
        None => {}
    }
    Ok(Action::await_change())
}

/// Claims the object or applies its run, and writes the result into the status.
async fn advance<K: Kind>(object: &K, claim: &Claim<'_>, runs: &Runs) -> Result<Action, LookError> {
    let context = &runs.context;
    let lost_runs = runs.context.settings.lost_runs;
    // It is read before the run, so a change during this look causes another one.
    let reports = context.reports.borrow().clone();
    let progress = match progress(object, claim, context).await {
        Err(StageError::Lost(lost)) if lost_runs == LostRuns::Restart => {
            claim::claim(context, Some(lost.to_string()))
                .await
                .map(Progress::Claimed)
                .map_err(StageError::from)
        }
        progress => progress,
    };
    let finding = match &progress {
        Ok(Progress::Claimed(claimed)) => Finding::Claimed(claimed),
        Ok(Progress::Applied(run)) => Finding::from_run(run, &reports),
        Err(error) => Finding::from_error(error, lost_runs),
    };
    let is_brief = matches!(
        finding,
        Finding::Away { reason: Reason::AgentsUnreachable | Reason::AgentsUnavailable, .. }
    ) && context.outage.is_brief(context.clock.monotonic());
    let has_ended = !is_brief && status::write(object, runs, &finding).await?;
    let is_submitted = matches!(claim, Claim::Ours(claim) if claim.submitted);
    let pool = if let Ok(Progress::Applied(run)) = &progress { run.pool.as_deref() } else { None };
    let pool = pool.map(|name| PoolSeen::new(name, &reports));
    match progress {
        // The write has changed the object, so the next look follows at once.
        Ok(Progress::Claimed(_)) => Ok(Action::await_change()),
        _ if has_ended && !revision::is_extended(object) => Ok(Action::await_change()),
        // New work must not wait for the turns of thousands of others.
        Err(StageError::Agents(error)) if !is_submitted => Err(LookError::Agents(error)),
        Err(StageError::Server(error)) => Err(error.into()),
        Ok(Progress::Applied(_)) | Err(_) => {
            let run_id = run_id::<K>(object.meta());
            let now = context.clock.monotonic();
            Ok(Action::requeue(runs.turns.book(&run_id, object.meta().generation, pool, now)))
        }
    }
}

/// The result of a reconciliation.
enum Progress {
    /// It is to be written that this installation serves the object.
    Claimed(claim::Claimed),
    /// The agents have the run.
    Applied(Box<RunStatus>),
}

/// Why the status does not show a run.
#[derive(Debug, thiserror::Error)]
enum StageError {
    #[error("{0}")]
    Invalid(#[from] ManifestError),
    /// The run is not submitted until something else changes.
    #[error("{1}")]
    Waits(Reason, String),
    /// The object fails.
    #[error("{1}")]
    Fails(Reason, String),
    #[error("{0}")]
    Server(#[from] ServerError),
    #[error("{0}")]
    Agents(Box<ClientError>),
    #[error("{0}")]
    Lost(apply::Lost),
}

impl From<ClientError> for StageError {
    fn from(error: ClientError) -> Self {
        Self::Agents(Box::new(error))
    }
}

async fn progress<K: Kind>(
    object: &K,
    claim: &Claim<'_>,
    context: &Context,
) -> Result<Progress, StageError> {
    context.outage.check()?;
    let Claim::Ours(claim) = claim else {
        return Ok(Progress::Claimed(claim::claim(context, None).await?));
    };
    let applied = apply::apply(object, claim, context).await;
    let has_begun = match &applied {
        Ok(run) if run.phase == Phase::Active => Some(run.done + run.failed + run.running > 0),
        Err(StageError::Waits(..)) => Some(false),
        Err(StageError::Server(_)) if !claim.submitted => Some(false),
        Err(StageError::Agents(error))
            if !claim.submitted
                && error.problem().is_some_and(|it| it.code == Code::Backpressure) =>
        {
            Some(false)
        }
        // The run has ended, or may have.
        Ok(_) | Err(_) => None,
    };
    let exceeded = |(status, has_begun)| {
        deadline::exceeded(object.control(), status, has_begun, context.clock.wall())
    };
    match object.status().zip(has_begun).and_then(exceeded) {
        Some(message) => Err(StageError::Fails(Reason::DeadlineExceeded, message)),
        None => {
            let run = freshness::with_images(applied?, context).await;
            Ok(Progress::Applied(Box::new(advice::for_manifest(run))))
        }
    }
}

/// The run's id. It follows from the object's uid, so an object that is deleted and created again
/// under its old name is another run, and submitting twice is harmless.
fn run_id<K: Kind>(metadata: &ObjectMeta) -> String {
    format!("{}-{}", K::NAME, metadata.uid.as_deref().unwrap_or_default())
}
