//! The files with the output of attempts.
//!
//! ```text
//! w42.1.log           output of the first attempt of w42
//! w42.1.failed.log    the same, if the attempt failed; such files are kept longer than others
//! w42.1.usage         its use of the machine, as JSON
//! ```

use std::fs::File;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_core::id::WorkId;
use ringrift_leash::Usage;
use ringrift_wire::work::AttemptUsage;

/// The end of the name of a failed attempt's file.
const FAILED: &str = "failed.log";
/// The end of the name of the file with the use of the machine.
pub(super) const USAGE: &str = "usage";
/// A disk that hangs holds a result back for no longer than this.
const WRITE_WAIT_MAX: Duration = Duration::from_secs(1);
/// Files looked at to find the last attempt of an item.
const FILES_MAX: usize = 100_000;

/// The file of an attempt, which is counted from 1.
pub(super) fn path(spool: &Path, work_id: WorkId, attempt: u32) -> PathBuf {
    spool.join(format!("{work_id}.{attempt}.log"))
}

/// The file's name after the attempt has failed.
pub(super) fn failed(path: &Path) -> PathBuf {
    path.with_extension(FAILED)
}

/// Whether it is the file of a failed attempt.
pub(super) fn is_of_failure(path: &Path) -> bool {
    path.to_string_lossy().ends_with(FAILED)
}

/// The item that a file belongs to.
pub(super) fn item_of(path: &Path) -> Option<WorkId> {
    path.file_name()?.to_str()?.split('.').next()?.parse().ok()
}

/// Writes the use of the machine beside the output of an attempt.
pub(super) async fn write_usage(log: &Path, Usage { cpu, memory, output }: Usage) {
    let usage = AttemptUsage {
        cpu_seconds: cpu.as_secs_f64(),
        peak_memory_bytes: memory,
        output_bytes: output,
    };
    let json = serde_json::to_vec(&usage).unwrap_or_default();
    let written = tokio::fs::write(log.with_extension(USAGE), json);
    if let Ok(Err(error)) = tokio::time::timeout(WRITE_WAIT_MAX, written).await {
        tracing::warn!(log = %log.display(), %error, "cannot keep the usage of an attempt");
    }
}

/// Adds a line to the output of an attempt that has ended.
pub(super) async fn append_line(log: &Path, line: String) {
    let path = log.to_owned();
    let written = tokio::task::spawn_blocking(move || {
        let mut file = File::options().create(true).append(true).open(path)?;
        // The output may end inside a line.
        let gap = if file.metadata()?.len() > 0 { "\n" } else { "" };
        file.write_all(format!("{gap}{line}\n").as_bytes())
    });
    if let Ok(Ok(Err(error))) = tokio::time::timeout(WRITE_WAIT_MAX, written).await {
        tracing::warn!(log = %log.display(), %error, "cannot keep the games of a pair");
    }
}

/// The files of an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Record {
    /// Its output.
    Output,
    /// Its [`AttemptUsage`] as JSON.
    Usage,
}

/// Opens a file of an attempt; without a number, that of the last attempt on this node.
///
/// # Errors
/// [`io::ErrorKind::NotFound`] if there is none.
pub fn open(
    spool: &Path,
    work_id: WorkId,
    attempt: Option<u32>,
    record: Record,
) -> io::Result<File> {
    let attempt = match attempt {
        Some(attempt) => attempt,
        None => last_attempt(spool, work_id)?.ok_or(io::ErrorKind::NotFound)?,
    };
    let path = path(spool, work_id, attempt);
    if record == Record::Usage {
        return File::open(path.with_extension(USAGE));
    }
    match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => File::open(failed(&path)),
        opened => opened,
    }
}

fn last_attempt(spool: &Path, work_id: WorkId) -> io::Result<Option<u32>> {
    let item = format!("{work_id}.");
    let mut last = None;
    for file in std::fs::read_dir(spool)?.take(FILES_MAX) {
        let name = file?.file_name();
        let attempt = name.to_str().and_then(|name| name.strip_prefix(&item)?.split('.').next());
        last = last.max(attempt.and_then(|attempt| attempt.parse().ok()));
    }
    Ok(last)
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use super::*;

    #[test]
    fn each_attempt_has_its_output_and_the_last_one_is_shown_first() {
        let spool = tempfile::tempdir().unwrap();
        let item = WorkId(4);
        let write = |path: PathBuf, text: &str| std::fs::write(path, text).unwrap();
        write(failed(&path(spool.path(), item, 9)), "ninth");
        write(path(spool.path(), item, 10), "tenth");
        write(path(spool.path(), WorkId(41), 11), "of another item");
        let read = |attempt| {
            let mut text = String::new();
            open(spool.path(), item, attempt, Record::Output)?.read_to_string(&mut text)?;
            io::Result::Ok(text)
        };
        assert_eq!(read(None).unwrap(), "tenth");
        assert_eq!(read(Some(9)).unwrap(), "ninth");
        assert_eq!(read(Some(8)).unwrap_err().kind(), io::ErrorKind::NotFound);
        assert!(open(spool.path(), WorkId(5), None, Record::Output).is_err());
    }
}
