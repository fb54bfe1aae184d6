//! The files with the output of attempts.
//!
//! ```text
//! w42.1.log           output of the first attempt of w42
//! w42.1.failed.log    the same, if the attempt failed; such files are kept longer than others
//! w42.1.switches      the parts of the output that are standard error
//! w42.1.usage         its use of the machine, as JSON
//! w42.1.samples       its load over time, as JSON lines
//! w42.setup.log       a link to the output of the setup that it has waited for
//! ```

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_supervisor::{SWITCHES_EXTENSION, Usage};
use ringrift_wire::work::{AttemptUsage, LogsQuery, OutputStream};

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

/// The output of the setup that an item has waited for.
#[must_use]
pub fn of_setup(spool: &Path, work_id: WorkId) -> PathBuf {
    spool.join(format!("{work_id}.setup.log"))
}

/// The file's name after the attempt has failed.
pub(super) fn failed(path: &Path) -> PathBuf {
    path.with_extension(FAILED)
}

/// Whether it is the file of a failed attempt.
pub(super) fn is_of_failure(path: &Path) -> bool {
    path.to_string_lossy().ends_with(FAILED)
}

/// The file that tells the streams of a log apart.
pub(super) fn switches(log: &Path) -> PathBuf {
    let log = if is_of_failure(log) { log.with_extension("") } else { log.to_owned() };
    log.with_extension(SWITCHES_EXTENSION)
}

/// The item that a file belongs to.
pub(super) fn item_of(path: &Path) -> Option<WorkId> {
    path.file_name()?.to_str()?.split('.').next()?.parse().ok()
}

/// The attempt that a file belongs to.
pub(super) fn attempt_of(path: &Path) -> Option<u32> {
    path.file_name()?.to_str()?.split('.').nth(1)?.parse().ok()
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
    let path = path(spool, work_id, attempt.map_or_else(|| last_attempt(spool, work_id), Ok)?);
    if record == Record::Usage {
        return File::open(path.with_extension(USAGE));
    }
    match File::open(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => File::open(failed(&path)),
        opened => opened,
    }
}

/// Reads one stream of an attempt's output.
///
/// # Errors
/// As [`open`].
pub fn read_stream(spool: &Path, work_id: WorkId, query: LogsQuery) -> io::Result<Vec<u8>> {
    let attempt = query.attempt.map_or_else(|| last_attempt(spool, work_id), Ok)?;
    let log = open(spool, work_id, Some(attempt), Record::Output)?;
    // The program may still write. All switches below this length are on disk already.
    let length = log.metadata()?.len();
    let switches = match std::fs::read(switches(&path(spool, work_id, attempt))) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        read => read?,
    };
    read_part(&log, length, &switches, query)
}

/// Reads the part that a query selects from a log of this length. Without `switches`, all counts as standard output.
///
/// # Errors
/// Those of the disk.
pub fn read_part(
    log: &File,
    length: u64,
    switches: &[u8],
    query: LogsQuery,
) -> io::Result<Vec<u8>> {
    let (switches, _) = switches.as_chunks::<4>();
    let offsets = switches.iter().map(|offset| length.min(u32::from_le_bytes(*offset).into()));
    // A stored copy may come from a tenant's runner. Overlapping parts would multiply its length.
    if !offsets.clone().is_sorted() {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let parts = std::iter::once(0).chain(offsets.clone()).zip(offsets.chain([length]));
    // The streams alternate, and standard output is first.
    let first = if query.stream == Some(OutputStream::Stderr) { 1 } else { 0 };
    let parts = parts.skip(first).step_by(2);
    let parts = parts.map(|(start, end)| (start, end.saturating_sub(start)));
    let total: u64 = parts.clone().map(|(_, size)| size).sum();
    let mut to_skip = query.from.max(total.saturating_sub(query.tail.unwrap_or(total)));
    let mut bytes = Vec::new();
    for (start, size) in parts {
        let skipped = to_skip.min(size);
        let filled = bytes.len();
        to_skip -= skipped;
        bytes.resize(filled + usize::try_from(size - skipped).map_err(io::Error::other)?, 0);
        log.read_exact_at(&mut bytes[filled..], start + skipped)?;
    }
    Ok(bytes)
}

pub(crate) fn last_attempt(spool: &Path, work_id: WorkId) -> io::Result<u32> {
    let item = format!("{work_id}.");
    let mut last = None;
    for file in std::fs::read_dir(spool)?.take(FILES_MAX) {
        let name = file?.file_name();
        let attempt = name.to_str().and_then(|name| name.strip_prefix(&item)?.split('.').next());
        last = last.max(attempt.and_then(|attempt| attempt.parse().ok()));
    }
    last.ok_or_else(|| io::ErrorKind::NotFound.into())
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

    #[test]
    fn each_stream_is_read_from_any_offset() {
        let spool = tempfile::tempdir().unwrap();
        let log = failed(&path(spool.path(), WorkId(4), 1));
        let read = |stream, from, tail| {
            let query = LogsQuery { attempt: None, from, tail, stream: Some(stream), setup: false };
            String::from_utf8(read_stream(spool.path(), WorkId(4), query).unwrap()).unwrap()
        };
        let both = |from, tail| {
            [OutputStream::Stdout, OutputStream::Stderr].map(|it| read(it, from, tail))
        };
        std::fs::write(&log, "ABabcCde").unwrap();
        assert_eq!(both(0, None), ["ABabcCde", ""]);
        // The last switch is ahead of the log.
        std::fs::write(switches(&log), [0, 2, 5, 6, 20].map(u32::to_le_bytes).concat()).unwrap();
        assert_eq!(both(0, None), ["abcde", "ABC"]);
        assert_eq!(both(4, None), ["e", ""]);
        assert_eq!(both(0, Some(2)), ["de", "BC"]);
    }
}
