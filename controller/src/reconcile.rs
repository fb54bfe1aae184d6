//! The reconciliation of an object, in five stages:
//!
//! | stage | calls | returns |
//! |---|---|---|
//! | [`validate`] | none | the spec in the agents' format; only this stage reads a raw spec |
//! | [`dereference`] | the agents | the run as they know it |
//! | [`build`] | none | the run, prepared |
//! | [`apply`] | the agents | the run, applied |
//! | [`status`] | the API server | the digest, written if it differs |
//!
//! The three kinds differ in `validate` alone. Before the first stage an object is claimed for this
//! installation and its agents ([`claim`]). [`release`] is the way back: what a deleted object needs
//! before it may go. [`orphans`] finds runs whose object went without it.
//!
//! Progress is polled: an active object is looked at again after [`ACTIVE_PERIOD`], and never twice
//! within [`pace::PERIOD_MIN`], however often it changes. An ended object is not looked at any more.

mod apply;
mod build;
mod claim;
mod dereference;
mod digest;
mod events;
mod orphans;
mod pace;
mod release;
mod retry;
mod status;
#[cfg(test)]
mod tests;
mod told;
mod validate;

use std::sync::Arc;
use std::time::Duration;

use claim::Claim;
pub(crate) use claim::Installation;
use events::Events;
use futures::StreamExt as _;
use kube::api::{
    Api, ObjectMeta, PartialObjectMeta, PartialObjectMetaExt as _, Resource as _, ResourceExt as _,
};
use kube::core::DeserializeGuard;
use kube::runtime::controller::{Action, Config, Controller, Error as ControllerError};
use kube::runtime::{finalizer, watcher};
pub(crate) use orphans::cancel_orphans;
use pace::{Pace, Rewordings};
use retry::Retries;
use ringrift_client::{Client as Agents, ClientError};
use ringrift_crds::FINALIZER;
use ringrift_wire::manifest::ManifestError;
use ringrift_wire::problem::Code;
use status::Finding;
use told::Told;
use tracing::{debug, warn};
pub(crate) use validate::Kind;

use crate::args::LostRuns;
use crate::clock::Clock;
use crate::metrics::{Metrics, Outcome};

/// Pause between two looks at an active run.
const ACTIVE_PERIOD: Duration = Duration::from_secs(2);
/// Longest time of one look: every call inside has its own timeout; this is for their sum.
const LOOK_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of objects of one kind that are handled at the same time. The agents reply in milliseconds, so
/// this allows thousands of looks a second, and many new objects cannot overload them.
const LOOKS_MAX: u16 = 16;

/// Shared data of all reconciliations.
pub(crate) struct Context {
    pub(crate) kube: kube::Client,
    pub(crate) agents: Agents,
    pub(crate) events: Events,
    pub(crate) installation: Installation,
    pub(crate) lost_runs: LostRuns,
    pub(crate) metrics: Metrics,
    pub(crate) clock: Clock,
    pub(crate) pace: Pace,
    pub(crate) rewordings: Rewordings,
    pub(crate) retries: Retries,
    pub(crate) releases: Retries,
    pub(crate) told: Told,
}

impl Context {
    pub(crate) fn new(
        kube: kube::Client,
        agents: Agents,
        identity: &str,
        installation: Installation,
        lost_runs: LostRuns,
        metrics: Metrics,
        clock: Clock,
    ) -> Self {
        let events = Events::new(kube.clone(), identity);
        Self {
            kube,
            agents,
            events,
            installation,
            lost_runs,
            metrics,
            clock,
            pace: Pace::new(pace::PERIOD_MIN),
            rewordings: Rewordings::new(),
            retries: Retries::default(),
            releases: Retries::default(),
            told: Told::default(),
        }
    }
}

/// Why a reconciliation must be repeated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum LookError {
    /// This error is already in the status.
    #[error("the request to the agents failed: {0}")]
    Agents(Box<ClientError>),
    /// This error is already in the status.
    #[error("{0}")]
    Lost(build::Lost),
    #[error("the status could not be written: {0}")]
    Status(#[from] status::WriteError),
    #[error("the finalizer could not be set or removed: {0}")]
    Finalizer(String),
    #[error("it took longer than {} s", LOOK_TIMEOUT.as_secs())]
    Timeout,
}

/// The metadata of an object that cannot be read is still metadata.
type Guarded<K> = DeserializeGuard<K>;

/// Objects that are read at once when the controller starts. One with a book of openings has 240 KiB, so a
/// page has 6 MiB at most.
const PAGE_OBJECTS: u32 = 25;

/// Looks after all objects of one kind, until dropped.
pub(crate) async fn look_after<K: Kind>(context: Arc<Context>, namespace: Option<String>) {
    let objects: Api<Guarded<K>> = match namespace {
        Some(namespace) => Api::namespaced(context.kube.clone(), &namespace),
        None => Api::all(context.kube.clone()),
    };
    Controller::new(objects, watcher::Config::default().page_size(PAGE_OBJECTS))
        .with_config(Config::default().concurrency(LOOKS_MAX))
        .run(look::<K>, retry::<K>, context)
        .for_each(|outcome| async move {
            match outcome {
                Ok((object, _)) => debug!(kind = K::NAME, name = object.name, "object looked at"),
                Err(ControllerError::ReconcilerFailed(error, object)) => {
                    let namespace = object.namespace.as_deref().unwrap_or_default();
                    warn!(kind = K::NAME, namespace, name = object.name, %error, "reconciliation failed");
                }
                // It went away while it waited for its turn.
                Err(ControllerError::ObjectNotFound(_)) => {}
                Err(error) => warn!(kind = K::NAME, %error, "watch interrupted"),
            }
        })
        .await;
}

async fn look<K: Kind>(
    object: Arc<Guarded<K>>,
    context: Arc<Context>,
) -> Result<Action, LookError> {
    let began = context.clock.monotonic();
    let uid = object.uid().unwrap_or_default();
    if is_live(object.meta())
        && let Some(pause) = context.pace.take(&uid, began)
    {
        return Ok(Action::requeue(pause));
    }
    let outcome = match tokio::time::timeout(LOOK_TIMEOUT, attend::<K>(&object, &context)).await {
        Ok(outcome) => outcome,
        Err(_elapsed) => Err(LookError::Timeout),
    };
    let label = match (&outcome, &object.0) {
        (Err(_), _) => Outcome::Error,
        (Ok(_), Err(_)) => Outcome::Malformed,
        (Ok(_), Ok(_)) => Outcome::Success,
    };
    context.metrics.reconciled(K::NAME, label, context.clock.monotonic().saturating_sub(began));
    if outcome.is_ok() {
        context.retries.forget(&uid);
    }
    outcome
}

/// Called for every failed look: waits longer each time, with a spread over objects.
#[expect(clippy::needless_pass_by_value, reason = "the signature is the controller's")]
fn retry<K: Kind>(object: Arc<Guarded<K>>, _error: &LookError, context: Arc<Context>) -> Action {
    let uid = object.uid().unwrap_or_default();
    Action::requeue(context.retries.next(&uid, context.clock.monotonic()))
}

/// Whether the object is not being deleted.
fn is_live(metadata: &ObjectMeta) -> bool {
    metadata.deletion_timestamp.is_none()
}

/// Does what the object's state requires.
async fn attend<K: Kind>(object: &Guarded<K>, context: &Context) -> Result<Action, LookError> {
    let metadata = object.meta();
    if let Ok(readable) = &object.0
        && let Claim::Theirs(controller) = claim::claim_of(readable, &context.installation)
    {
        return release::leave::<K>(metadata, controller, context).await;
    }
    match &object.0 {
        Err(invalid) if is_live(metadata) => {
            status::tell_malformed::<K>(context, metadata, &invalid.error).await?;
            Ok(Action::await_change())
        }
        Ok(readable) if is_live(metadata) && status::has_ended(readable) => {
            release::let_go::<K>(metadata, context).await?;
            Ok(Action::await_change())
        }
        Ok(_) | Err(_) => hold::<K>(object, context).await,
    }
}

/// Sets the finalizer before anything is done, and removes it after everything is undone. Metadata is
/// enough for that, so an object that cannot be read can still be deleted.
async fn hold<K: Kind>(object: &Guarded<K>, context: &Context) -> Result<Action, LookError> {
    let metadata = object.meta();
    let is_new = is_live(metadata) && !release::is_held(metadata);
    let api = api::<K>(context, metadata);
    let held = Arc::new(metadata.clone().into_response_partial::<K>());
    let outcome = finalizer(&api, FINALIZER, held, async |event| match (event, &object.0) {
        (finalizer::Event::Apply(_), Ok(object)) => advance(object, context).await,
        // Only a live object is applied, and of those only the readable ones come here.
        (finalizer::Event::Apply(_), Err(_)) => Ok(Action::await_change()),
        (finalizer::Event::Cleanup(held), _) => {
            release::release::<K>(&held.metadata, context).await
        }
    })
    .await;
    match outcome {
        Ok(action) => {
            if is_new {
                // This reconciliation only set the finalizer, so the next one need not wait.
                context.pace.forget(metadata.uid.as_deref().unwrap_or_default());
            }
            Ok(action)
        }
        Err(finalizer::Error::ApplyFailed(error) | finalizer::Error::CleanupFailed(error)) => {
            Err(error)
        }
        // The object has gone while it was looked at.
        Err(finalizer::Error::RemoveFinalizer(kube::Error::Api(status)))
            if status.is_not_found() =>
        {
            Ok(Action::await_change())
        }
        Err(error) => Err(LookError::Finalizer(error.to_string())),
    }
}

/// Claims the object, or takes its run through the five stages, and writes the result into the status.
async fn advance<K: Kind>(object: &K, context: &Context) -> Result<Action, LookError> {
    let progress = match progress(object, context).await {
        Err(StageError::Lost(lost)) if context.lost_runs == LostRuns::Restart => {
            let claimed = claim::claim(context, Some(lost.to_string())).await;
            claimed.map(Progress::Claimed).map_err(StageError::from)
        }
        progress => progress,
    };
    let finding = match &progress {
        Ok(Progress::Claimed(claimed)) => Finding::Claimed(claimed),
        Ok(Progress::Applied(applied)) => Finding::Seen(applied.seen()),
        Err(error) => Finding::from_error(error, context.lost_runs),
    };
    let ended = status::write(object, context, &finding).await?;
    match progress {
        _ if ended => Ok(Action::await_change()),
        Ok(Progress::Applied(_)) => Ok(Action::requeue(ACTIVE_PERIOD)),
        Ok(Progress::Claimed(_)) => {
            // The claim changed the object. The look that follows submits the run, and need not wait.
            context.pace.forget(object.meta().uid.as_deref().unwrap_or_default());
            Ok(Action::await_change())
        }
        Err(StageError::Agents(error)) => Err(LookError::Agents(error)),
        Err(StageError::Lost(lost)) => Err(LookError::Lost(lost)),
        // Only a new object helps; `ended` is true for these.
        Err(StageError::Invalid(_)) => Ok(Action::await_change()),
    }
}

/// The result of a reconciliation.
enum Progress {
    /// It is to be written that this installation serves the object.
    Claimed(claim::Claimed),
    /// The agents have the run.
    Applied(build::Run<build::Applied>),
}

/// Why the agents do not have the run.
#[derive(Debug, thiserror::Error)]
enum StageError {
    #[error("{0}")]
    Invalid(#[from] ManifestError),
    #[error("{0}")]
    Agents(Box<ClientError>),
    #[error("{0}")]
    Lost(#[from] build::Lost),
}

impl From<ClientError> for StageError {
    fn from(error: ClientError) -> Self {
        Self::Agents(Box::new(error))
    }
}

async fn progress<K: Kind>(object: &K, context: &Context) -> Result<Progress, StageError> {
    let Claim::Ours(claim) = claim::claim_of(object, &context.installation) else {
        return Ok(Progress::Claimed(claim::claim(context, None).await?));
    };
    let owner = context.installation.owner(namespace_of(object.meta()));
    let valid = validate::validate(object)?; // no client
    let run_id = valid.run_id.clone();
    let known = dereference::dereference(&valid, &context.agents).await?; // reads
    let prepared = build::build(valid, known, &claim, owner)?; // no client
    match apply::apply(prepared, &context.agents).await {
        Ok(applied) => Ok(Progress::Applied(applied)),
        Err(error) if error.problem().is_some_and(|it| it.code == Code::OtherCluster) => {
            let cluster_id = claim.cluster_id.to_owned();
            Err(StageError::Lost(build::Lost { run_id, cluster_id }))
        }
        Err(error) => Err(error.into()),
    }
}

/// The run's id. It follows from the object's uid, so an object that is deleted and created again
/// under its old name is another run, and submitting twice is harmless.
fn run_id<K: Kind>(metadata: &ObjectMeta) -> String {
    format!("{}-{}", K::NAME, metadata.uid.as_deref().unwrap_or_default())
}

/// The objects of the object's own namespace, by their metadata.
fn api<K: Kind>(context: &Context, metadata: &ObjectMeta) -> Api<PartialObjectMeta<K>> {
    Api::namespaced(context.kube.clone(), namespace_of(metadata))
}

fn namespace_of(metadata: &ObjectMeta) -> &str {
    metadata.namespace.as_deref().unwrap_or("default")
}
