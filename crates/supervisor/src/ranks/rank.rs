//! One process of a group, with its streams.

use std::io::{self, Read, Write as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};

use ringrift_supervisor::peers::has_lost_peer;
use ringrift_supervisor::{RANK_VARIABLE, SIGNAL_EXIT_BASE, Tail};
use rustix::event::{PollFd, PollFlags};
use rustix::io::ioctl_fionbio;
use rustix::process::{Pid, Signal, kill_process};

use super::lines;
use crate::output::CHUNKS_LEFT_MAX;
use crate::replies::Replies;
use crate::streams::{CHUNK_BYTES, read};

/// The files in these variables count only from rank 0. The others get files of their own.
const FILES_OF_FIRST: [&str; 2] = ["RINGRIFT_RESULT", "RINGRIFT_CURVES"];
/// The lines of a failed rank that are repeated. With their heading, they fit into the task's error.
const LAST_LINES: usize = 10;

/// The end of a rank's task.
pub(super) enum Outcome {
    Replied(Vec<u8>),
    Exited(u8),
}

pub(super) struct Rank {
    number: usize,
    process: Child,
    status: Option<ExitStatus>,
    is_persistent: bool,
    replies: Option<Replies>,
    reply: Option<Vec<u8>>,
    stderr: Tail,
    own_files: Vec<PathBuf>,
}

impl Rank {
    pub(super) fn start(
        mut command: Command,
        number: usize,
        count: usize,
        port: u16,
        is_persistent: bool,
    ) -> io::Result<Self> {
        for name in ["RANK", "LOCAL_RANK", RANK_VARIABLE] {
            command.env(name, number.to_string());
        }
        for name in ["WORLD_SIZE", "LOCAL_WORLD_SIZE"] {
            command.env(name, count.to_string());
        }
        command.env("GROUP_RANK", "0").env("NODE_RANK", "0");
        command.env("MASTER_ADDR", "127.0.0.1").env("MASTER_PORT", port.to_string());
        // Lightning then compares its `devices` with the ranks, instead of waiting for missing ones.
        command.env("TORCHELASTIC_RUN_ID", "ringrift");
        let mut own_files = Vec::new();
        for name in FILES_OF_FIRST {
            if number > 0
                && let Some(mut path) = std::env::var_os(name)
            {
                path.push(format!(".rank{number}"));
                command.env(name, &path);
                own_files.push(path.into());
            }
        }
        if is_persistent {
            command.stdin(Stdio::piped()).stdout(Stdio::piped());
        } else if number > 0 {
            command.stdout(io::stderr());
        }
        let process = command.stderr(Stdio::piped()).spawn()?;
        process.stdout.as_ref().map_or(Ok(()), |pipe| ioctl_fionbio(pipe, true))?;
        process.stderr.as_ref().map_or(Ok(()), |pipe| ioctl_fionbio(pipe, true))?;
        Ok(Self {
            number,
            process,
            status: None,
            is_persistent,
            replies: None,
            reply: None,
            stderr: Tail::default(),
            own_files,
        })
    }

    pub(super) fn add_sources<'a>(&'a self, sources: &mut Vec<PollFd<'a>>) {
        sources.extend(self.process.stdout.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)));
        sources.extend(self.process.stderr.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)));
    }

    /// The line of a trainer's task is shorter than a pipe, so this does not wait.
    pub(super) fn give(&mut self, task: &[u8]) {
        self.reply = None;
        self.replies = Some(Replies::new(lines::start_of_reply(task)));
        if let Some(stdin) = &mut self.process.stdin {
            let _its_exit_follows = stdin.write_all(task);
        }
    }

    /// Passes its output on, and notes its exit.
    pub(super) fn look(&mut self) -> io::Result<()> {
        if self.status.is_none()
            && let Some(status) = self.process.try_wait()?
        {
            self.status = Some(status);
            return self.pass_rest();
        }
        self.pass_chunks().map(drop)
    }

    /// Passes on what it has written until now.
    pub(super) fn pass_rest(&mut self) -> io::Result<()> {
        for _ in 0..CHUNKS_LEFT_MAX {
            if self.pass_chunks()? == 0 {
                break;
            }
        }
        Ok(())
    }

    /// Returns the bytes that it has read.
    fn pass_chunks(&mut self) -> io::Result<usize> {
        let stdout = chunk_of(&mut self.process.stdout);
        let mut output = Vec::new();
        match &mut self.replies {
            Some(replies) => {
                let reply = replies.find(&stdout, &mut output);
                self.reply = self.reply.take().or(reply);
            }
            None => output.clone_from(&stdout),
        }
        // The standard output is kept for the reply, which must begin a line.
        io::stderr().write_all(&output)?;
        let stderr = chunk_of(&mut self.process.stderr);
        io::stderr().write_all(&stderr)?;
        self.stderr.push(&stderr);
        Ok(stdout.len() + stderr.len())
    }

    /// Signals this process alone: its own workers must outlast its last save.
    pub(super) fn terminate(&mut self) {
        if self.status.is_none() {
            let _gone = kill_process(Pid::from_child(&self.process), Signal::TERM);
        }
    }

    pub(super) fn kill(&mut self) {
        let _gone = self.process.kill();
    }

    pub(super) const fn has_exited(&self) -> bool {
        self.status.is_some()
    }

    /// `None` while it works.
    pub(super) fn outcome(&self) -> Option<Outcome> {
        if let Some(reply) = &self.reply {
            return Some(Outcome::Replied(reply.clone()));
        }
        let status = self.status?;
        let code = status.code().or(status.signal().map(|signal| SIGNAL_EXIT_BASE + signal));
        Some(Outcome::Exited(code.and_then(|code| code.try_into().ok()).unwrap_or(u8::MAX)))
    }

    pub(super) fn has_failed(&self) -> bool {
        match &self.reply {
            Some(reply) => lines::has_error(reply),
            None => self.status.is_some_and(|status| self.is_persistent || !status.success()),
        }
    }

    /// Whether it has lost a peer, or has died of a SIGTERM that may be on its way to the others.
    pub(super) fn has_failed_through_others(&self) -> bool {
        match &self.reply {
            Some(reply) => has_lost_peer(&String::from_utf8_lossy(reply)),
            None => {
                self.signal() == Some(Signal::TERM.as_raw()) || has_lost_peer(&self.last_lines())
            }
        }
    }

    fn signal(&self) -> Option<i32> {
        self.status?.signal()
    }

    fn last_lines(&self) -> String {
        let text = String::from_utf8_lossy(&self.stderr.bytes);
        let lines = Vec::from_iter(text.trim_end().lines());
        lines[lines.len().saturating_sub(LAST_LINES)..].join("\n")
    }

    /// The last words of the task, from which the agent takes its error.
    pub(super) fn failure(&self) -> String {
        let number = self.number;
        let lines = self.last_lines();
        match self.signal() {
            Some(signal) => format!("\nringrift: rank {number} was ended by signal {signal}\n"),
            None if lines.is_empty() => format!("\nringrift: rank {number} has failed\n"),
            None => format!("\nringrift: rank {number} has failed, after this output:\n{lines}\n"),
        }
    }
}

impl Drop for Rank {
    fn drop(&mut self) {
        for path in &self.own_files {
            let _usually_missing = std::fs::remove_file(path);
        }
    }
}

fn chunk_of(pipe: &mut Option<impl Read + std::os::fd::AsFd>) -> Vec<u8> {
    let mut chunk = vec![0; CHUNK_BYTES];
    let length = read(pipe, &mut chunk);
    chunk.truncate(length);
    chunk
}
