//! The connection to the agent. It never waits.

use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::net::Shutdown;
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;

use ringrift_supervisor::{Inbox, Order, Report, pack};
use rustix::event::{PollFd, PollFlags};

/// Memory that the outbox keeps when it is empty: enough for most reports.
const OUTBOX_BYTES_KEPT: usize = 4 * 1024;
/// Read at once.
const CHUNK_BYTES: usize = 16 * 1024;

pub(crate) struct Agent {
    socket: UnixStream,
    inbox: Inbox,
    outbox: Vec<u8>,
    /// Whether the outbox waits for further reports.
    is_held_back: bool,
    is_there: bool,
}

impl Agent {
    /// The agent at the other end of the standard input. That input is empty afterwards, so programs may inherit it.
    pub(crate) fn new() -> io::Result<Self> {
        let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
        socket.set_nonblocking(true)?;
        rustix::stdio::dup2_stdin(File::open("/dev/null")?)?;
        Ok(Self::at(socket))
    }

    /// The agent at the other end of a socket that does not block.
    pub(crate) fn at(socket: UnixStream) -> Self {
        let inbox = Inbox::default();
        let outbox = Vec::new();
        Self { socket, inbox, outbox, is_held_back: false, is_there: true }
    }

    /// False when the connection has ended, or one side did not understand the other.
    pub(crate) fn is_there(&self) -> bool {
        self.is_there
    }

    /// Ends the connection.
    pub(crate) fn leave(&mut self) {
        self.is_there = false;
        self.outbox = Vec::new();
        // A thread that hangs in the kernel would keep the socket open.
        let _closed = self.socket.shutdown(Shutdown::Both);
    }

    pub(crate) fn add_sources<'a>(&'a self, sources: &mut Vec<PollFd<'a>>) {
        if self.is_there {
            let writes = if self.has_to_send() { PollFlags::OUT } else { PollFlags::empty() };
            sources.push(PollFd::new(&self.socket, PollFlags::IN | writes));
        }
    }

    /// Reads what has come.
    pub(crate) fn receive(&mut self) {
        let mut chunk = [0; CHUNK_BYTES];
        while self.is_there {
            match self.socket.read(&mut chunk) {
                Ok(0) => self.leave(),
                Ok(CHUNK_BYTES) => self.inbox.bytes().extend_from_slice(&chunk),
                Ok(last) => return self.inbox.bytes().extend_from_slice(&chunk[..last]),
                Err(error) if is_for_later(&error) => return,
                Err(_reset) => self.leave(),
            }
        }
    }

    pub(crate) fn next_order(&mut self) -> Option<Order> {
        self.inbox.take().unwrap_or_else(|_no_order| {
            self.leave();
            None
        })
    }

    /// Says something with the next [`Self::send`].
    pub(crate) fn tell(&mut self, report: &Report) {
        match pack(report) {
            Ok(packed) if self.is_there => self.outbox.extend_from_slice(&packed),
            Ok(_) => {}
            Err(_too_long) => self.leave(),
        }
    }

    /// Lets reports gather, or go again.
    pub(crate) fn hold_back(&mut self, is_held_back: bool) {
        self.is_held_back = is_held_back;
    }

    pub(crate) fn bytes_unsent(&self) -> usize {
        self.outbox.len()
    }

    fn has_to_send(&self) -> bool {
        !self.is_held_back && !self.outbox.is_empty()
    }

    /// Writes as much as the socket takes.
    pub(crate) fn send(&mut self) {
        while self.has_to_send() {
            match self.socket.write(&self.outbox) {
                Ok(length) => drop(self.outbox.drain(..length)),
                Err(error) if is_for_later(&error) => return,
                Err(_gone) => self.leave(),
            }
        }
        if self.outbox.is_empty() {
            self.outbox.shrink_to(OUTBOX_BYTES_KEPT);
        }
    }
}

/// Whether the same call may succeed after the next wait.
pub(crate) fn is_for_later(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted)
}
