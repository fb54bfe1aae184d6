//! Finds the result of an attempt that has ended: in its result file, its reply or its output.

use std::io;
use std::path::{Path, PathBuf};

use ringrift_spec::limits::RESULT_BYTES_MAX;
use ringrift_spec::program::work_type::{PAIR, PROCESS};
use ringrift_wire::exact::ExactJson;
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _};

use super::{Runners, TaskContext, large, pair_batch, returns};
use crate::data;
use crate::note::Note;
use crate::process::{Ending, Finished, object};
use crate::secrets::TaskSecrets;

/// Names the file for the result of a task that is not persistent.
pub(super) const VARIABLE: &str = "RINGRIFT_RESULT";

enum FileResult {
    Short(ExactJson),
    Long(std::fs::File),
}

/// The result file of an attempt, if the task has written it.
pub(super) fn find_file(note: &Note, runners: &Runners) -> Option<PathBuf> {
    (!note.is_persistent && note.work_type == PROCESS)
        .then(|| runners.spool.result_file(note.work_id, &note.token))
        .filter(|path| path.symlink_metadata().is_ok())
}

/// Gives an attempt its final ending. Returns its result file, which the next agent may need until the attempt is reported.
pub(super) async fn read(
    finished: &mut Finished,
    note: &Note,
    secrets: Option<&TaskSecrets>,
    context: TaskContext<'_>,
) -> Option<PathBuf> {
    let path = find_file(note, context.runners);
    // For such a task, the last two are successes whose last line would not fit a result.
    let is_success = matches!(
        finished.ending,
        Ending::Exited { code: 0 } | Ending::Failed { .. } | Ending::Oversized { .. }
    );
    let mut long = None;
    if is_success && let Some(path) = &path {
        finished.ending = match Box::pin(read_file(path)).await {
            Ok(FileResult::Short(result)) => Ending::Done { result },
            Ok(FileResult::Long(file)) => {
                long = Some(file);
                Ending::Oversized { line: None }
            }
            Err(error) => invalid(&error.to_string()),
        };
    } else if note.training.is_some() && note.work_type == PROCESS {
        finished.keep_non_finite();
    }
    large::store(finished, long, note, secrets, context).await;
    if path.is_some() && finished.ending == (Ending::Exited { code: 0 }) {
        finished.ending = invalid("it has a syntax error");
    }
    if !note.batch.is_empty() {
        Box::pin(pair_batch::store(finished, note, secrets, context)).await;
    } else if let Ending::Done { result } = &mut finished.ending
        && note.work_type == PAIR
        && let Err(error) = returns::add_scores(result, note.seats.as_ref())
    {
        let error = format!("the game runner's report is invalid: {error}");
        finished.ending = Ending::Failed { error, retry: true };
    }
    path
}

fn invalid(cause: &str) -> Ending {
    Ending::Failed {
        error: format!("the file in {VARIABLE} must hold one JSON object: {cause}"),
        retry: false,
    }
}

async fn read_file(path: &Path) -> io::Result<FileResult> {
    let (mut file, metadata) = data::open(path).await?;
    let mut head = Vec::new();
    (&mut file).take(RESULT_BYTES_MAX as u64).read_to_end(&mut head).await?;
    if !head.trim_ascii_start().starts_with(b"{") {
        return Err(io::Error::other(if head.is_empty() {
            "it is empty"
        } else {
            "it does not begin with {"
        }));
    }
    if metadata.len() <= RESULT_BYTES_MAX as u64 {
        let result: ExactJson = serde_json::from_slice(&object::quote_non_finite(&head))?;
        if object::fits(&result) {
            return Ok(FileResult::Short(result));
        }
    }
    file.rewind().await?;
    Ok(FileResult::Long(file.into_std().await))
}

pub(super) async fn remove(path: Option<PathBuf>) {
    if let Some(path) = path {
        let _left_to_the_sweep = tokio::fs::remove_file(path).await;
    }
}
