//! Releases objects. If an object was deleted, its run is cancelled, so that workers do not continue for
//! nobody. If the end of a run is in the object's status, the agents are told. Both are the same request:
//! the owner does not need the run any more.

use std::time::Duration;

use kube::api::{ObjectMeta, Patch, PatchParams};
use kube::runtime::controller::Action;
use ringrift_client::{Client as Agents, ClientError};
use ringrift_crds::FINALIZER;
use ringrift_wire::problem::Code;
use serde_json::json;
use tracing::{info, warn};

use super::events::Event;
use super::{Context, Kind, LookError, api, is_live, run_id};

/// Time after which a deleted object is released even if no agent could be reached. A namespace must not
/// wait for ever for a queue that is gone. If the run continues, [`super::orphans`] finds it.
const RELEASE_DEADLINE: Duration = Duration::from_secs(60);
/// For how long a deleted object of another installation is left to that one: it needs
/// [`RELEASE_DEADLINE`] when its agents are away, and longer when it was removed.
const OTHERS_DEADLINE: Duration = Duration::from_secs(300);

/// Cancels the run. After an Ok, the finalizer goes.
///
/// # Errors
/// [`LookError::Agents`] while no agent could be told and the deadline has not passed.
pub(super) async fn release<K: Kind>(
    metadata: &ObjectMeta,
    context: &Context,
) -> Result<Action, LookError> {
    let uid = metadata.uid.as_deref().unwrap_or_default();
    let run_id = run_id::<K>(metadata);
    let now = context.clock.monotonic();
    match disown(&context.agents, &run_id).await {
        Ok(()) => info!(run_id, "run of a deleted object cancelled or over"),
        Err(error) if context.releases.failing_for(uid, now) < RELEASE_DEADLINE => {
            context.releases.next(uid, now);
            return Err(LookError::Agents(Box::new(error)));
        }
        Err(error) => abandon::<K>(metadata, &error.to_string(), context).await,
    }
    context.releases.forget(uid);
    context.pace.forget(uid);
    context.rewordings.forget(uid);
    Ok(Action::await_change())
}

/// Tells the agents that the end of the run is in the status, and then removes the finalizer. There is
/// nothing left to cancel, so the object can be deleted even without a running controller.
///
/// # Errors
/// [`LookError`] when the agents or the API server refuse or do not answer.
pub(super) async fn let_go<K: Kind>(
    metadata: &ObjectMeta,
    context: &Context,
) -> Result<(), LookError> {
    if !is_held(metadata) {
        return Ok(());
    }
    let told = disown(&context.agents, &run_id::<K>(metadata)).await;
    told.map_err(|error| LookError::Agents(Box::new(error)))?;
    remove_finalizer::<K>(metadata, context).await
}

/// Leaves an object to the installation that handles it. If the object is deleted and that installation
/// does nothing for a long time, it was removed, so this one releases the object.
///
/// # Errors
/// [`LookError::Finalizer`] when the API server refuses or does not answer.
pub(super) async fn leave<K: Kind>(
    metadata: &ObjectMeta,
    controller: &str,
    context: &Context,
) -> Result<Action, LookError> {
    if !context.told.knows(controller, "") {
        context.told.note(controller, "");
        warn!(controller, "another installation handles objects too; give each its own namespaces");
    }
    if is_live(metadata) || !is_held(metadata) {
        return Ok(Action::await_change());
    }
    let (uid, now) = (metadata.uid.as_deref().unwrap_or_default(), context.clock.monotonic());
    let waited = context.releases.failing_for(uid, now);
    if waited < OTHERS_DEADLINE {
        context.releases.next(uid, now);
        return Ok(Action::requeue(OTHERS_DEADLINE.saturating_sub(waited)));
    }
    abandon::<K>(metadata, &format!("its installation {controller} does not respond"), context)
        .await;
    context.releases.forget(uid);
    remove_finalizer::<K>(metadata, context).await?;
    Ok(Action::await_change())
}

/// Tells the agents that the owner does not need the run any more.
async fn disown(agents: &Agents, run_id: &str) -> Result<(), ClientError> {
    let refused = |error: &ClientError, codes: &[Code]| {
        error.problem().is_some_and(|problem| codes.contains(&problem.code))
    };
    match agents.disown_run(run_id).await {
        Ok(_) => Ok(()),
        // Agents that are older than the controller know no owners.
        Err(error) if refused(&error, &[Code::NotFound]) => match agents.cancel_run(run_id).await {
            Ok(_) => Ok(()),
            Err(error) if refused(&error, &[Code::RunUnknown, Code::RunEnded]) => Ok(()),
            Err(error) => Err(error),
        },
        Err(error) => Err(error),
    }
}

async fn abandon<K: Kind>(metadata: &ObjectMeta, cause: &str, context: &Context) {
    let run_id = run_id::<K>(metadata);
    warn!(run_id, cause, "object released before its run was cancelled");
    context.metrics.run_abandoned(K::NAME);
    let event = Event::RunAbandoned { run_id: &run_id, cause };
    context.events.publish::<K>(metadata, &event).await;
}

/// Whether the object has our finalizer.
pub(super) fn is_held(metadata: &ObjectMeta) -> bool {
    metadata.finalizers.iter().flatten().any(|one| one == FINALIZER)
}

async fn remove_finalizer<K: Kind>(
    metadata: &ObjectMeta,
    context: &Context,
) -> Result<(), LookError> {
    let present = metadata.finalizers.as_deref().unwrap_or_default();
    let others: Vec<&String> = present.iter().filter(|one| *one != FINALIZER).collect();
    // With the version that was read: a list is replaced whole, and another finalizer may have come.
    let patch = Patch::Merge(json!({
        "metadata": { "finalizers": others, "resourceVersion": metadata.resource_version },
    }));
    let name = metadata.name.as_deref().unwrap_or_default();
    let objects = api::<K>(context, metadata);
    match objects.patch(name, &PatchParams::default(), &patch).await {
        Ok(_) => Ok(()),
        Err(kube::Error::Api(status)) if status.is_not_found() => Ok(()),
        Err(error) => Err(LookError::Finalizer(error.to_string())),
    }
}
