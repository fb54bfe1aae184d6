//! Stores a result that is too large for the log as a blob. The cluster gets its address and its short fields.

mod json;
mod packs;

use std::fs::File;
use std::io::{self, Cursor, Read, Seek as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

use ringrift_spec::data::BlobId;
use ringrift_spec::job::blobs::StoredResult;
use ringrift_spec::limits::{PAIR_REPORT_BYTES_MAX, RESULT_BYTES_MAX, STORED_RESULT_BYTES_MAX};
use ringrift_spec::program::work_type::PAIR;
use ringrift_supervisor::{LONG_LINE_BYTES_MAX, LONG_LINE_EXTENSION};
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::pair::WARM_REPORT_FIELD;

use self::json::{CopyError, JsonCopy};
use self::packs::ByteReply;
pub(super) use self::packs::ResultPacks;
use super::TaskContext;
use crate::games;
use crate::note::Note;
use crate::process::{Ending, Finished};
use crate::secrets::TaskSecrets;

const _: () = assert!(LONG_LINE_BYTES_MAX == STORED_RESULT_BYTES_MAX);
/// A batch is checked in memory, so it has room for only so many reports of the greatest length.
const LONGEST_REPORTS_OF_BATCH: usize = 8;

/// Replaces [`Ending::Oversized`] with the final ending. `secrets` is `None` if they are no longer known.
/// A `result_file` takes the place of the line.
pub(super) async fn store(
    finished: &mut Finished,
    result_file: Option<File>,
    note: &Note,
    secrets: Option<&TaskSecrets>,
    context: TaskContext<'_>,
) {
    let Ending::Oversized { line } = &mut finished.ending else { return };
    finished.ending = match Box::pin(record(line.take(), result_file, note, secrets, context)).await
    {
        Ok(result) => Ending::Done { result },
        // The last line was ordinary output.
        Err(CopyError::Syntax) if !note.is_persistent => Ending::Exited { code: 0 },
        Err(error) => {
            let retry = matches!(error, CopyError::Io(_) | CopyError::Failed { retry: true, .. });
            Ending::Failed { error: error.to_string(), retry }
        }
    };
}

async fn record(
    mut line: Option<Vec<u8>>,
    result_file: Option<File>,
    note: &Note,
    secrets: Option<&TaskSecrets>,
    context: TaskContext<'_>,
) -> Result<ExactJson, CopyError> {
    let secrets =
        secrets.ok_or_else(|| io::Error::other("the secrets to hide in it are unknown"))?;
    let hidden = secrets.lines().map(str::to_owned).collect();
    let is_reply = note.is_persistent;
    let path = context
        .runners
        .spool
        .log_path(note.work_id, note.attempt)
        .with_extension(LONG_LINE_EXTENSION);
    if let Some(run) = &note.run_of_bytes {
        let path = path.clone();
        let finding =
            tokio::task::spawn_blocking(move || (ByteReply::find(&mut line, &path), line));
        let reply;
        (reply, line) = finding.await.map_err(io::Error::from)?;
        if let Some(reply) = reply {
            let address = context.runners.packs.store(run, reply, context).await?.to_string();
            return Ok(serde_json::json!({ StoredResult::BYTES_FIELD: address }).into());
        }
    }
    let keeps_non_finite = result_file.is_some() || note.training.is_some();
    let copying = tokio::task::spawn_blocking(move || {
        copy(line, result_file, &path, hidden, is_reply, keeps_non_finite)
    });
    let (file, bytes, fields) = copying.await.map_err(io::Error::from)??;
    // Only a run retains the blobs of its results.
    if !note.is_of_run {
        return Err(CopyError::TooLong(RESULT_BYTES_MAX as u64));
    }
    if note.work_type == PAIR {
        let most =
            PAIR_REPORT_BYTES_MAX * note.batch.len().clamp(1, LONGEST_REPORTS_OF_BATCH) as u64;
        if bytes > most {
            return Err(CopyError::TooLong(most));
        }
        let reading = tokio::task::spawn_blocking(move || read_report(file, is_reply));
        return reading.await.map_err(io::Error::from)?;
    }
    upload(file, bytes, fields, context).await
}

/// The report on a pair, as if a persistent runner had replied with it. It is checked before [`fit_pair`] stores it.
fn read_report(file: File, is_reply: bool) -> Result<ExactJson, CopyError> {
    let report: ExactJson = io::read_to_string(file)?.parse().map_err(io::Error::other)?;
    Ok(if is_reply {
        report
    } else {
        ExactJson::of(&Fields::from([(WARM_REPORT_FIELD.to_owned(), report)]))
    })
}

/// Replaces a pair's result that is too long for the log with its scores, its moves and the address of the whole.
pub(super) async fn fit_pair(
    result: ExactJson,
    log: &Path,
    context: TaskContext<'_>,
) -> Result<ExactJson, String> {
    let bytes = result.json().len() as u64;
    if bytes <= RESULT_BYTES_MAX as u64 {
        return Ok(result);
    }
    if bytes > PAIR_REPORT_BYTES_MAX {
        return Err(CopyError::TooLong(PAIR_REPORT_BYTES_MAX).to_string());
    }
    let fields = games::summary(&result)?;
    let stored =
        async { upload(file_with(result.to_string(), log).await?, bytes, fields, context).await };
    match Box::pin(stored).await.map_err(|error| error.to_string())? {
        short if short.json().len() <= RESULT_BYTES_MAX => Ok(short),
        _ => Err(format!("the moves of the pair are longer than {RESULT_BYTES_MAX} bytes")),
    }
}

/// A file without a name, on the disk of an attempt's log.
pub(super) async fn file_with(text: String, log: &Path) -> io::Result<File> {
    let path = log.with_extension(LONG_LINE_EXTENSION);
    let writing = tokio::task::spawn_blocking(move || {
        let file = unnamed_file(&path)?;
        file.write_all_at(text.as_bytes(), 0).map(|()| file)
    });
    writing.await?
}

/// Stores a file as a blob, and returns the fields with its address.
async fn upload(
    file: File,
    bytes: u64,
    mut fields: Fields,
    context: TaskContext<'_>,
) -> Result<ExactJson, CopyError> {
    context.runners.data.as_ref().ok_or(CopyError::TooLong(RESULT_BYTES_MAX as u64))?;
    let address = StoredResult { blob: store_file(file, context).await?, at: 0, bytes };
    fields.insert(StoredResult::FIELD.to_owned(), ExactJson::of(&address.to_string()));
    Ok(ExactJson::of(&fields))
}

pub(super) async fn store_file(file: File, context: TaskContext<'_>) -> io::Result<BlobId> {
    let data = context.runners.data.as_ref().ok_or(io::ErrorKind::Unsupported)?;
    let blob = data
        .outputs(vec![file.into()])
        .await
        .map_err(io::Error::other)?
        .pop()
        .ok_or(io::ErrorKind::NotFound)?;
    context.reporter.retain(blob).await.map_err(io::Error::other)?;
    Ok(blob)
}

/// Opens and unlinks the file to which a supervisor has written a long line.
fn take_spilled(path: &Path) -> io::Result<File> {
    let file = File::open(path)?;
    std::fs::remove_file(path).map(|()| file)
}

fn unnamed_file(path: &Path) -> io::Result<File> {
    // A reply that just fits a result has been spilled too.
    let _usually_missing = std::fs::remove_file(path);
    let file = File::options().read(true).write(true).create_new(true).mode(0o600).open(path)?;
    std::fs::remove_file(path).map(|()| file)
}

/// Writes the result in a line to a file without a name. Also returns its length and its short fields.
fn copy(
    line: Option<Vec<u8>>,
    result_file: Option<File>,
    path: &Path,
    hidden: Vec<String>,
    is_reply: bool,
    keeps_non_finite: bool,
) -> Result<(File, u64, Fields), CopyError> {
    let spilled = take_spilled(path);
    let source: Box<dyn Read> = match (line, result_file.map_or(spilled, Ok)) {
        (Some(line), _) => Box::new(Cursor::new(line)),
        (None, Ok(file)) if file.metadata()?.len() <= STORED_RESULT_BYTES_MAX => Box::new(file),
        (None, Ok(_)) => return Err(CopyError::TooLong(STORED_RESULT_BYTES_MAX)),
        (None, Err(error)) => {
            let text = format!("its supervisor has not written it; the disk may be full ({error})");
            return Err(io::Error::other(text).into());
        }
    };
    let mut file = unnamed_file(path)?;
    let mut copy = JsonCopy::new(source, &mut file, hidden);
    copy.keeps_non_finite = keeps_non_finite;
    let fields = copy.line(is_reply)?;
    let bytes = file.stream_position()?;
    file.rewind()?;
    Ok((file, bytes, fields))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The supervisor also spills a reply that is just short enough for a result.
    #[tokio::test]
    async fn a_file_is_made_beside_a_spilled_line() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("w1.1.log");
        std::fs::write(log.with_extension(LONG_LINE_EXTENSION), "the reply").unwrap();
        let file = file_with("games".to_owned(), &log).await.unwrap();
        assert_eq!(io::read_to_string(file).unwrap(), "games");
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);
    }
}
