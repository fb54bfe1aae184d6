//! The way to the next agent, and the words for it.

use std::io;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use ringrift_supervisor::{Report, Successor, socket_in};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};

use crate::alarm::since_boot;

/// Pause between two looks for the next agent.
pub(crate) const LOOK_INTERVAL: Duration = Duration::from_millis(100);

/// The last program of this supervisor, as long as the next agent would have to hear of it.
pub(crate) struct Legacy {
    successor: Successor,
    group: i32,
    /// When the program is killed.
    pub(crate) until: Duration,
    /// The report of its end. The agent may have died before it told the cluster.
    pub(crate) ended: Option<Report>,
    /// When the next agent is given up, as time since boot. It counts from the death of the agent that last renewed the
    /// lease, however many have come since.
    pub(crate) given_up_at: Option<Duration>,
}

impl Legacy {
    pub(crate) fn new(successor: Successor, group: i32, until: Duration) -> Self {
        Self { successor, group, until, ended: None, given_up_at: None }
    }

    /// Begins to look for the next agent, or goes on with it. Returns the time when to give up.
    pub(crate) fn look(&mut self) -> Duration {
        let patience = self.successor.patience;
        let at = self.given_up_at.get_or_insert_with(|| since_boot().saturating_add(patience));
        self.until.min(*at)
    }

    /// The time at which a program is killed that gets SIGTERM now; `None` if its task or its lease is over.
    pub(crate) fn end_of_grace(&self) -> Option<Duration> {
        let now = since_boot();
        (self.ended.is_none() && now < self.until)
            .then(|| self.until.min(now.saturating_add(self.successor.grace)))
    }

    /// Connects to the next agent. An error means that it is not there yet.
    pub(crate) fn find(&self) -> io::Result<UnixStream> {
        let (_folder, path) = socket_in(&self.successor.folder)?;
        to(&path)
    }

    /// The first reports to it.
    pub(crate) fn words(&self) -> Vec<Report> {
        let note = self.successor.note.clone();
        let group = self.group;
        let returned = Report::Returned { note, group, has_ended: self.ended.is_some() };
        [Some(returned), self.ended.clone()].into_iter().flatten().collect()
    }
}

/// Never waits, not even for an agent that accepts no connection.
fn to(path: &Path) -> io::Result<UnixStream> {
    let flags = SocketFlags::NONBLOCK | SocketFlags::CLOEXEC;
    let socket = socket_with(AddressFamily::UNIX, SocketType::STREAM, flags, None)?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    Ok(UnixStream::from(socket))
}
