//! Declines the pairs of a run whose files differ on this node.

use ringrift_spec::id::WorkId;

use super::{ItemEnd, Prepared, TaskContext};
use crate::lease::Holding;
use crate::pins::WatchedFiles;
use crate::process::Attempt;
use crate::report::Reporter;

/// Notes the files of a pair before it starts. After an error, the cluster has been told.
pub(super) async fn watch(
    Prepared { item, attempt, note, .. }: &mut Prepared,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Result<(), ItemEnd> {
    let checks = std::mem::take(&mut item.files);
    match WatchedFiles::find(
        checks,
        attempt,
        context.runners.spool.root(),
        &context.runners.digests,
    )
    .await
    {
        Ok(files) => {
            note.files = Some(files);
            attempt.note = context.runners.for_successor(note);
            Ok(())
        }
        Err(cause) => {
            context.runners.clear(note.outputs.take()).await;
            Err(decline(note.work_id, &cause, holding, context.reporter).await)
        }
    }
}

/// Discards a finished pair if one of its files has changed meanwhile.
pub(super) async fn discard_if_changed(
    work_id: WorkId,
    attempt: &Attempt,
    files: &WatchedFiles,
    holding: &Holding,
    context: TaskContext<'_>,
) -> Option<ItemEnd> {
    let user = context.runners.user.as_ref().map(|user| user.numbers.clone());
    let cause = files.change(user, &context.runners.digests).await?;
    // Warm engines of the other build must not play on if the file is restored.
    if attempt.reply.is_some() {
        attempt.supervisors.end_idle(attempt).await;
    }
    Some(decline(work_id, &cause, holding, context.reporter).await)
}

async fn decline(work_id: WorkId, cause: &str, holding: &Holding, reporter: &Reporter) -> ItemEnd {
    if !reporter.decline(work_id, holding, cause, false).await {
        reporter.fail(work_id, holding, cause, true).await;
    }
    ItemEnd::Settled
}
