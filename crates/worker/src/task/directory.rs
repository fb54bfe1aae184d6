//! Gives an attempt the directory of a run with `upload` or `output`.

use std::path::PathBuf;
use std::sync::Arc;

use ringrift_snapshot::requirements;
use ringrift_spec::program::workspace::Workspace;

use super::{ItemEnd, Prepared, TaskContext, give_up};
use crate::data::{InputError, Matching, Outputs};
use crate::lease::Holding;
use crate::logs;
use crate::workspace::{Checkout, Requester, Unready, create_directory};

/// If this node cannot provide the directory, the cluster has been told.
pub(super) async fn enter(
    mut prepared: Prepared,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Result<Prepared, ItemEnd> {
    let mut key = prepared.item.workspace_key.clone().unwrap_or_default();
    // The tasks of one run may choose different extras.
    key.extend(requirements::chosen_by(&prepared.attempt.argv));
    let provided = match context.runners.workspaces.recent(&key) {
        Some(shared) => Ok(Some(shared)),
        None => Box::pin(provide(&mut prepared, &key, holding, context)).await,
    };
    let Prepared { attempt, note, .. } = &mut prepared;
    match provided {
        Ok(None) => {}
        Ok(Some(checkout)) => {
            context.runners.workspaces.activate(&checkout, Arc::make_mut(&mut attempt.env));
            attempt.cwd = Some(checkout.directory.to_string_lossy().into_owned());
            note.workspaces = checkout.pins.iter().map(|it| it.name.clone()).collect();
        }
        Err(unready) => {
            return Err(Box::pin(refuse(prepared, unready, holding, context)).await);
        }
    }
    // An attempt's own directory goes with its outputs.
    note.scratch = None;
    attempt.note = context.runners.for_successor(note);
    Ok(prepared)
}

/// Returns the attempt's copy of the snapshot, if its run has one.
async fn provide(
    Prepared { item, attempt, note, secrets, .. }: &mut Prepared,
    key: &str,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Result<Option<Checkout>, Unready> {
    let Workspace { cwd: _, upload, setup, output } = serde_json::from_str(item.config.json())
        .map_err(|error| InputError::Wrong(format!("config: {error}")))?;
    let data = context
        .runners
        .data
        .as_deref()
        .ok_or_else(|| InputError::Wrong("this worker keeps no data".to_owned()))?;
    let task = Requester {
        work_id: note.work_id,
        queue: &item.queue,
        source: item.source.as_deref(),
        attempt,
        secrets,
        holding,
        reporter: context.reporter,
    };
    let own = context.runners.spool.attempt_directory(note.work_id, &note.token);
    let is_shared = output.is_empty();
    if !is_shared {
        let existing = if upload.is_none() { attempt.cwd.as_ref() } else { None };
        let folder = context.runners.spool.output_directory(note.work_id, &note.token);
        note.outputs.get_or_insert_with(|| Outputs::unnamed(folder, item)).matching =
            Some(Matching {
                directory: existing.map_or_else(|| own.clone(), PathBuf::from),
                is_temporary: existing.is_none(),
                patterns: output,
                owner: task.owner().map(|(uid, _gid)| uid),
            });
    }
    let Some(upload) = upload else {
        if attempt.cwd.is_none() {
            create_directory(&own, task.owner())?;
            attempt.cwd = Some(own.to_string_lossy().into_owned());
        }
        return Ok(None);
    };
    let snapshot = context.runners.workspaces.set_up(upload, setup.as_deref(), data, &task).await?;
    let checkout = if is_shared {
        context.runners.workspaces.share(snapshot, key, &task).await?
    } else {
        snapshot.copy_to(own, &task).await?
    };
    // The setup does not count towards the timeout.
    note.begun = context.reporter.now();
    attempt.begun = note.begun;
    holding.cause().map_or(Ok(Some(checkout)), |cause| Err(Unready::Stopped(cause)))
}

async fn refuse(
    Prepared { attempt, note, .. }: Prepared,
    unready: Unready,
    holding: &Holding,
    context: TaskContext<'_>,
) -> ItemEnd {
    let work_id = note.work_id;
    context.runners.clear(note.outputs).await;
    let (error, failure) = match unready {
        Unready::Stopped(cause) => {
            give_up(work_id, holding, cause, context.reporter).await;
            return ItemEnd::Settled;
        }
        Unready::Failed(failure) => {
            // `ringrift logs` finds it there if the run fails.
            let _no_output = tokio::fs::copy(&failure.log, logs::failed(&attempt.log)).await;
            (failure.error.clone(), Some(failure))
        }
        Unready::Input(InputError::Unavailable(_))
            if !context.reporter.reaches_leader(work_id, holding).await =>
        {
            context.reporter.release_later(work_id, holding.token());
            return ItemEnd::Settled;
        }
        Unready::Disk(error) => (format!("cannot prepare the working directory: {error}"), None),
        Unready::Input(
            InputError::Wrong(error) | InputError::Unavailable(error) | InputError::NoRoom(error),
        ) => (format!("cannot prepare the uploaded directory: {error}"), None),
    };
    if !context.reporter.decline(work_id, holding, &error, false).await {
        context.reporter.fail(work_id, holding, &error, true).await;
    }
    if let Some(failure) = failure {
        failure.reported.get_or_init(|| context.reporter.now());
    }
    ItemEnd::Settled
}
