//! The output of a task, as it comes.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, BorrowedFd};
use std::os::unix::fs::MetadataExt as _;

use ringrift_client::{Client, ClientError};
use ringrift_wire::problem::Code;
use ringrift_wire::work::{CUT, ItemStatus, OutputStream, WorkItem};

use crate::output;
use crate::patience::may_pass;
use crate::url::in_path;

/// The output of one task, as it comes.
pub(crate) struct Followed {
    path: String,
    /// The attempt that is followed and its node: the next one begins a new log.
    attempt: (u32, Option<String>),
    /// The source of our standard output.
    stdout: LogCursor,
    stderr: Option<LogCursor>,
    /// Whether the task was claimed and not started at the last look, and at the one before.
    may_set_up: [bool; 2],
    setup_read: u64,
}

/// The lines that have come since the last look.
pub(crate) struct FreshOutput {
    pub(crate) stdout: Vec<u8>,
    pub(crate) stderr: Vec<u8>,
    pub(crate) has_ended: bool,
    /// The last download failed, and a note has given the cause.
    pub(crate) lacks_end: bool,
}

/// A position in a log, or in one of its streams.
struct LogCursor {
    stream: Option<OutputStream>,
    read: u64,
    /// The last line, whose end has not come yet.
    rest: Vec<u8>,
}

impl Followed {
    /// Follows one stream, or both as one.
    pub(crate) fn new(task: &str, stream: Option<OutputStream>) -> Self {
        let path = format!("/work/{}", in_path(task));
        Self {
            path,
            attempt: (0, None),
            stdout: LogCursor::new(stream),
            stderr: None,
            may_set_up: [false; 2],
            setup_read: 0,
        }
    }

    /// Keeps the streams apart, as if the program ran here. If both go to one place, they keep their order instead.
    pub(crate) fn as_if_local(task: &str) -> Self {
        if file_id(io::stdout().as_fd()) == file_id(io::stderr().as_fd()) {
            return Self::new(task, None);
        }
        let stderr = Some(LogCursor::new(Some(OutputStream::Stderr)));
        Self { stderr, ..Self::new(task, Some(OutputStream::Stdout)) }
    }

    pub(crate) async fn look(&mut self, client: &Client) -> FreshOutput {
        // Asked before the log, so that nothing is missed at the end.
        let has_ended = match client.get::<WorkItem>(&self.path).await {
            Ok(item) => {
                self.may_set_up = [
                    item.status == ItemStatus::Claimed && item.workspace_key.is_some(),
                    self.may_set_up[0],
                ];
                // An attempt is counted a little after its begin.
                let attempt = item.last_start() + u32::from(item.status == ItemStatus::Claimed);
                self.turn_to(attempt.max(1), item.claimed_by);
                matches!(
                    item.status,
                    ItemStatus::Completed | ItemStatus::Failed | ItemStatus::Cancelled
                )
            }
            // Long after its end the queue has forgotten it, and its node may still have the output.
            Err(error) => !may_pass(&error),
        };
        let mut read = self.read(client).await;
        if matches!(&read, Err(ClientError::Refused(problem)) if problem.code == Code::UnknownField)
        {
            output::note("an older agent mixes the task's standard error into its standard output");
            self.stdout.stream = None;
            self.stderr = None;
            read = self.read(client).await;
        }
        // A refusal below 500 means that there is no log, as before the first output.
        let lost = read.err().filter(|error| {
            has_ended && error.problem().is_none_or(|problem| problem.status >= 500)
        });
        if let Some(error) = &lost {
            output::note(&format!("a part of the output may be missing: {error}"));
        }
        let stdout = take_lines(&mut self.stdout.rest, has_ended);
        let stderr = self.stderr.as_mut().map(|cursor| take_lines(&mut cursor.rest, has_ended));
        FreshOutput {
            stdout,
            stderr: stderr.unwrap_or_default(),
            has_ended,
            lacks_end: lost.is_some(),
        }
    }

    /// After a look: the new output of the setup that the task waits for.
    pub(crate) async fn of_setup(&mut self, client: &Client) -> Vec<u8> {
        let mut bytes = Vec::new();
        if self.may_set_up.contains(&true) {
            let path = format!("{}/logs?setup=true&from={}", self.path, self.setup_read);
            let _has_none =
                client.download(&path, |part| io::Write::write_all(&mut bytes, part)).await;
        }
        self.setup_read += bytes.len() as u64;
        bytes
    }

    fn turn_to(&mut self, attempt: u32, node: Option<String>) {
        let before = std::mem::replace(&mut self.attempt, (attempt, node));
        // A task may start between the two requests of a look, so its first output can come before its node is known.
        let is_first = before.1.is_none() && self.attempt.0 == 1;
        if is_first || before == self.attempt {
            return;
        }
        if before.1 != self.attempt.1 {
            self.setup_read = 0;
        }
        if self.stdout.read > 0 {
            output::note("the task has started again, and so does its output");
        }
        for cursor in std::iter::once(&mut self.stdout).chain(&mut self.stderr) {
            *cursor = LogCursor::new(cursor.stream);
        }
    }

    async fn read(&mut self, client: &Client) -> Result<(), ClientError> {
        let attempt = match self.attempt.0 {
            0 => String::new(),
            attempt => format!("&attempt={attempt}"),
        };
        for cursor in std::iter::once(&mut self.stdout).chain(&mut self.stderr) {
            let stream = cursor.stream.map_or("", OutputStream::in_query);
            let path = format!("{}/logs?from={}{attempt}{stream}", self.path, cursor.read);
            let keep = |bytes: &[u8]| {
                cursor.read += bytes.len() as u64;
                cursor.rest.extend_from_slice(bytes);
                Ok(())
            };
            client.download(&path, keep).await?;
        }
        Ok(())
    }
}

impl LogCursor {
    const fn new(stream: Option<OutputStream>) -> Self {
        Self { stream, read: 0, rest: Vec::new() }
    }
}

fn file_id(stream: BorrowedFd<'_>) -> Option<(u64, u64)> {
    let facts = File::from(stream.try_clone_to_owned().ok()?).metadata().ok()?;
    Some((facts.dev(), facts.ino()))
}

/// Takes the whole lines. At the end of the task the last one may lack its end.
fn take_lines(rest: &mut Vec<u8>, has_ended: bool) -> Vec<u8> {
    let ends = |byte: &u8| matches!(byte, b'\n' | b'\r');
    let end =
        if has_ended { rest.len() } else { rest.iter().rposition(ends).map_or(0, |at| at + 1) };
    rest.drain(..end).collect()
}

/// Whether the node has left output out of this part of a log.
pub(crate) fn is_cut(bytes: &[u8]) -> bool {
    memchr::memmem::find(bytes, CUT.as_bytes()).is_some()
}

/// Prints a part of a log, and says on standard error if the node has cut it.
pub(crate) fn print(bytes: &[u8]) {
    output::task_output(bytes);
    if is_cut(bytes) {
        output::note("a part of the output is missing: let the task write large output to a file");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn followed_output_comes_in_whole_lines_and_the_last_one_at_the_end() {
        let mut rest = b"one\n\xc3".to_vec();
        assert_eq!(take_lines(&mut rest, false), b"one\n");
        rest.push(0xff);
        assert_eq!(take_lines(&mut rest, false), b"");
        assert_eq!(take_lines(&mut rest, true), b"\xc3\xff");
        assert_eq!(take_lines(&mut rest, true), b"");
    }

    #[test]
    fn output_that_comes_before_its_node_is_known_is_not_repeated() {
        let mut followed = Followed::new("a/0", None);
        followed.stdout.read = 7;
        followed.turn_to(1, Some("gpu-1".to_owned()));
        assert_eq!(followed.stdout.read, 7);
        followed.turn_to(1, Some("gpu-2".to_owned()));
        assert_eq!(followed.stdout.read, 0);
    }
}
