//! The program's input and outputs. None of it waits.

use std::io::{self, Read, Write as _};
use std::os::fd::AsFd;
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout};

use rustix::event::{PollFd, PollFlags};
use rustix::io::{ioctl_fionbio, ioctl_fionread};

use crate::agent::is_for_later;
use crate::output::{CHUNKS_LEFT_MAX, Output};
use crate::replies::Replies;

/// Read at once.
pub(crate) const CHUNK_BYTES: usize = 16 * 1024;

pub(crate) struct Streams {
    stdin: Option<ChildStdin>,
    /// The part of the input that the program has not got yet.
    input: Vec<u8>,
    stdout: Option<ChildStdout>,
    stderr: Option<ChildStderr>,
    /// Whether the program stays for further tasks.
    is_persistent: bool,
    /// Looks for the reply to the present task.
    replies: Option<Replies>,
    reply: Option<Vec<u8>>,
    /// The room for one read. It is kept, since clearing a new one takes longer than reading a short reply.
    chunk: Vec<u8>,
    /// Whether the last reads have emptied both pipes.
    is_drained: bool,
}

impl Streams {
    /// `reply` is the beginning of the line by which a persistent program replies.
    pub(crate) fn new(
        child: &mut Child,
        input: Vec<u8>,
        reply: Option<Vec<u8>>,
    ) -> io::Result<Self> {
        let stdin = child.stdin.take();
        let stdout = child.stdout.take();
        let stderr = child.stderr.take();
        // This concerns our ends of the pipes only.
        stdin.as_ref().map_or(Ok(()), |pipe| ioctl_fionbio(pipe, true))?;
        stdout.as_ref().map_or(Ok(()), |pipe| ioctl_fionbio(pipe, true))?;
        stderr.as_ref().map_or(Ok(()), |pipe| ioctl_fionbio(pipe, true))?;
        let is_persistent = reply.is_some();
        let replies = reply.map(Replies::new);
        let mut streams = Self {
            stdin,
            input,
            stdout,
            stderr,
            is_persistent,
            replies,
            reply: None,
            chunk: vec![0; CHUNK_BYTES],
            is_drained: false,
        };
        streams.feed();
        Ok(streams)
    }

    /// Gives a persistent program its next task.
    pub(crate) fn give(&mut self, input: Vec<u8>, reply: Vec<u8>) {
        self.input = input;
        // A program may reply twice.
        self.reply = None;
        self.replies = Some(Replies::new(reply));
        self.feed();
    }

    pub(crate) fn is_persistent(&self) -> bool {
        self.is_persistent
    }

    /// Whether a persistent program can get another task.
    pub(crate) fn is_open(&self) -> bool {
        self.stdin.is_some()
    }

    /// Whether no more output can come.
    pub(crate) fn have_ended(&self) -> bool {
        self.stdout.is_none() && self.stderr.is_none()
    }

    /// Whether the program has left its task in the pipe, or did not even get it there.
    pub(crate) fn is_unread(&self) -> bool {
        let left = self.stdin.as_ref().map(|pipe| ioctl_fionread(pipe).unwrap_or(0));
        !self.input.is_empty() || left.is_some_and(|left| left > 0)
    }

    /// The reply to the task, once.
    pub(crate) fn take_reply(&mut self) -> Option<Vec<u8>> {
        self.reply.take()
    }

    pub(crate) fn add_sources<'a>(&'a self, sources: &mut Vec<PollFd<'a>>, has_room: bool) {
        if !self.input.is_empty() {
            sources.extend(self.stdin.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::OUT)));
        }
        if has_room {
            sources.extend(self.stdout.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)));
            sources.extend(self.stderr.as_ref().map(|pipe| PollFd::new(pipe, PollFlags::IN)));
        }
    }

    /// Takes what the program has written, as far as there is room for it.
    pub(crate) fn pass(&mut self, output: &mut Output) {
        self.feed();
        if output.has_room() {
            self.pass_chunks(output);
        }
    }

    /// Takes what the processes have written before they died.
    pub(crate) fn pass_rest(&mut self, output: &mut Output) {
        self.is_drained = false;
        self.pass_before_reply(output);
    }

    /// Takes what the program has written before its reply. Mostly the reads that brought the reply have taken all of it.
    pub(crate) fn pass_before_reply(&mut self, output: &mut Output) {
        for _ in 0..CHUNKS_LEFT_MAX {
            if self.is_drained {
                break;
            }
            self.pass_chunks(output);
        }
        if let Some(replies) = self.replies.take() {
            output.add_stdout(&replies.rest());
        }
    }

    /// Takes one chunk of each stream. Standard error comes last, so it has all that was written there before a reply.
    fn pass_chunks(&mut self, output: &mut Output) {
        let chunk = &mut self.chunk;
        let from_stdout = read(&mut self.stdout, chunk);
        match &mut self.replies {
            None => output.add_stdout(&chunk[..from_stdout]),
            Some(replies) => {
                let mut bytes = Vec::with_capacity(from_stdout);
                let reply = replies.find(&chunk[..from_stdout], &mut bytes);
                output.add_stdout(&bytes);
                self.reply = self.reply.take().or(reply);
            }
        }
        output.follow(&chunk[..from_stdout], self.reply.is_some());
        let from_stderr = read(&mut self.stderr, chunk);
        output.add_stderr(&chunk[..from_stderr]);
        self.is_drained = from_stdout.max(from_stderr) < CHUNK_BYTES;
    }

    fn feed(&mut self) {
        let Some(stdin) = &mut self.stdin else { return };
        let mut is_open = true;
        while is_open && !self.input.is_empty() {
            match stdin.write(&self.input) {
                Ok(length) => drop(self.input.drain(..length)),
                Err(error) if is_for_later(&error) => return,
                // The program does not read it all.
                Err(_closed) => is_open = false,
            }
        }
        if is_open || !self.is_persistent {
            self.input = Vec::new();
        }
        if !is_open || !self.is_persistent {
            self.stdin = None;
        }
    }
}

/// Reads what is there. Returns 0 if that is nothing, and then closes the pipe if no more can come.
pub(crate) fn read(pipe: &mut Option<impl Read + AsFd>, chunk: &mut [u8]) -> usize {
    let Some(open) = pipe else { return 0 };
    match open.read(chunk) {
        Ok(length @ 1..) => return length,
        Err(error) if is_for_later(&error) => {}
        Ok(0) | Err(_) => *pipe = None,
    }
    0
}
