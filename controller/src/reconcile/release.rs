//! Releases objects. If an object was deleted, its run is cancelled, so that workers do not continue for
//! nobody. If the end of a run is in the object's status, the agents are told. Both are the same request:
//! the owner does not need the run any more.

use std::time::Duration;

use kube::api::ObjectMeta;
use kube::runtime::controller::Action;
use ringrift_client::ClientError;
use ringrift_wire::problem::Code;
use ringrift_wire::run::{ChangeRun, Disowned, Phase, RunStatus};
use tracing::{info, warn};

use super::events::{self, Event};
use super::{Kind, LookError, Runs, is_live, run_id};
use crate::context::Context;
use crate::server::{self, is_held};

/// Time after which a deleted object is released even if no agent could be reached. A namespace must not
/// wait for ever for a queue that is gone. If the run continues, [`super::orphans`] finds it.
const RELEASE_DEADLINE: Duration = Duration::from_secs(60);
/// For how long a deleted object of another installation is left to that one: it needs
/// [`RELEASE_DEADLINE`] when its agents are away, and longer when it was removed.
const OTHERS_DEADLINE: Duration = Duration::from_secs(300);

/// Cancels the run, and removes the finalizer.
///
/// # Errors
/// [`LookError::Agents`] while no agent could be told and the deadline has not passed.
pub(super) async fn release<K: Kind>(
    metadata: &ObjectMeta,
    deletes_champion: bool,
    runs: &Runs,
) -> Result<Action, LookError> {
    let uid = metadata.uid.as_deref().unwrap_or_default();
    let run_id = run_id::<K>(metadata);
    let now = runs.context.clock.monotonic();
    match disown(&runs.context, &run_id, deletes_champion).await {
        Ok(()) => info!(run_id, "run of a deleted object cancelled or over"),
        Err(error) if runs.releases.failing_for(uid, now) < RELEASE_DEADLINE => {
            runs.releases.next(uid, now);
            return Err(LookError::Agents(Box::new(error)));
        }
        Err(error) => abandon::<K>(metadata, &error.to_string(), runs).await,
    }
    runs.releases.forget(uid);
    remove_finalizer::<K>(metadata, runs).await?;
    Ok(Action::await_change())
}

/// Tells the agents that the end of the run is in the status, and then removes the finalizer. There is
/// nothing left to cancel, so the object can be deleted even without a running controller.
///
/// # Errors
/// [`LookError`] when the agents or the API server refuse or do not answer.
pub(super) async fn let_go<K: Kind>(metadata: &ObjectMeta, runs: &Runs) -> Result<(), LookError> {
    if !is_held(metadata) {
        return Ok(());
    }
    let told = disown(&runs.context, &run_id::<K>(metadata), false).await;
    told.map_err(|error| LookError::Agents(Box::new(error)))?;
    remove_finalizer::<K>(metadata, runs).await
}

/// Pauses the loop of an object that has failed, for example at its deadline. So its models stay until the object is deleted.
///
/// # Errors
/// [`LookError::Agents`] when the agents refuse or do not answer.
pub(super) async fn pause<K: Kind>(
    metadata: &ObjectMeta,
    context: &Context,
) -> Result<(), LookError> {
    let run_id = run_id::<K>(metadata);
    let change = ChangeRun { suspended: Some(true), ..ChangeRun::default() };
    let paused = match context.agents.run(&run_id).await {
        Ok(run) if run.phase == Phase::Active && !run.suspended => {
            context.agents.patch(&format!("/runs/{run_id}"), &change).await.map(drop::<RunStatus>)
        }
        Err(error) if error.problem().is_none_or(|it| it.code != Code::RunUnknown) => Err(error),
        Ok(_) | Err(_) => Ok(()),
    };
    paused.map_err(|error| LookError::Agents(Box::new(error)))
}

/// Leaves an object to the installation that handles it. If the object is deleted and that installation
/// does nothing for a long time, it was removed, so this one releases the object.
///
/// # Errors
/// [`LookError::Server`] when the API server refuses or does not answer.
pub(super) async fn leave<K: Kind>(
    metadata: &ObjectMeta,
    controller: &str,
    runs: &Runs,
) -> Result<Action, LookError> {
    if !runs.told.knows(controller, "") {
        runs.told.note(controller, "");
        warn!(controller, "another installation handles objects too; give each its own namespaces");
    }
    if is_live(metadata) || !is_held(metadata) {
        return Ok(Action::await_change());
    }
    let uid = metadata.uid.as_deref().unwrap_or_default();
    let now = runs.context.clock.monotonic();
    let waited = runs.releases.failing_for(uid, now);
    if waited < OTHERS_DEADLINE {
        runs.releases.next(uid, now);
        return Ok(Action::requeue(OTHERS_DEADLINE.saturating_sub(waited)));
    }
    abandon::<K>(metadata, &format!("its installation {controller} does not respond"), runs).await;
    runs.releases.forget(uid);
    remove_finalizer::<K>(metadata, runs).await?;
    Ok(Action::await_change())
}

/// Tells the agents that the owner does not need the run any more.
async fn disown(
    context: &Context,
    run_id: &str,
    deletes_champion: bool,
) -> Result<(), ClientError> {
    context.outage.check()?;
    let agents = &context.agents;
    let refused = |error: &ClientError, codes: &[Code]| {
        error.problem().is_some_and(|problem| codes.contains(&problem.code))
    };
    let path = format!("/runs/{run_id}/disown?delete_champion={deletes_champion}");
    match agents.post(&path, &serde_json::json!({})).await {
        Ok(Disowned { .. }) => Ok(()),
        // Agents that are older than the controller know no owners.
        Err(error) if refused(&error, &[Code::NotFound]) => match agents.cancel_run(run_id).await {
            Ok(_) => Ok(()),
            Err(error) if refused(&error, &[Code::RunUnknown, Code::RunEnded]) => Ok(()),
            Err(error) => Err(error),
        },
        Err(error) => Err(error),
    }
}

async fn abandon<K: Kind>(metadata: &ObjectMeta, cause: &str, runs: &Runs) {
    let run_id = run_id::<K>(metadata);
    warn!(run_id, cause, "object released before its run was cancelled");
    runs.context.metrics.run_abandoned(K::NAME);
    let event = Event::RunAbandoned { run_id: &run_id, cause };
    events::publish::<K>(&runs.context, metadata, &event).await;
}

async fn remove_finalizer<K: Kind>(metadata: &ObjectMeta, runs: &Runs) -> Result<(), LookError> {
    Ok(server::hold(&server::beside::<K>(&runs.context.kube, metadata), metadata, false).await?)
}
