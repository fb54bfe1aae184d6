//! The programs that an earlier agent on this node has left running.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_supervisor::{Order, Report, socket_in};
use rustix::process::Pid;
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;

use super::supervisor::Supervisor;

/// A supervisor says at once which program it has.
const WORDS_WAIT_MAX: Duration = Duration::from_secs(5);
/// Programs that run come before those that have ended: an item can have an ended attempt and a running one.
const ENDED_WAIT: Duration = Duration::from_millis(300);
/// Pause after a connection that could not be accepted: the process may have no open file left.
const PAUSE: Duration = Duration::from_millis(100);

/// The place where supervisors of an earlier agent look for this one.
#[derive(Debug)]
pub struct Successor {
    listener: UnixListener,
    /// The path of the listener leads through it.
    path: PathBuf,
    _folder: File,
    come: JoinSet<Option<Returned>>,
}

/// A program that runs already, or has just ended.
#[derive(Debug)]
pub struct Returned {
    pub(super) supervisor: Supervisor,
    /// The note of the earlier agent about it.
    pub note: Vec<u8>,
    /// Whether it has ended. The earlier agent may have reported that already.
    pub has_ended: bool,
}

impl Returned {
    /// Kills the program.
    pub fn refuse(self) {
        self.supervisor.tell(&Order::Kill);
    }
}

impl Successor {
    /// Listens in a folder. Also returns whether an earlier agent did, so that supervisors of it may come.
    ///
    /// # Errors
    /// When the folder does not take a socket.
    pub fn open(folder: &Path) -> io::Result<(Self, bool)> {
        let (folder, path) = socket_in(folder)?;
        let had_another = match std::fs::remove_file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => false,
            removed => removed.map(|()| true)?,
        };
        let listener = UnixListener::bind(&path)?;
        Ok((Self { listener, path, _folder: folder, come: JoinSet::new() }, had_another))
    }

    /// Ends, and removes the socket.
    pub fn remove(self) {
        if let Err(error) = std::fs::remove_file(&self.path) {
            tracing::debug!(%error, "cannot remove the socket for programs of an earlier agent");
        }
    }

    /// Waits for the next program. May be dropped and asked again.
    pub async fn next(&mut self) -> Returned {
        loop {
            tokio::select! {
                accepted = self.listener.accept() => match accepted {
                    Ok((socket, _address)) => drop(self.come.spawn(greet(socket))),
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a task supervisor of an earlier agent; will try again");
                        tokio::time::sleep(PAUSE).await;
                    }
                },
                Some(Ok(Some(returned))) = self.come.join_next() => return returned,
            }
        }
    }
}

async fn greet(socket: UnixStream) -> Option<Returned> {
    let mut supervisor = Supervisor::at(socket);
    match tokio::time::timeout(WORDS_WAIT_MAX, supervisor.report()).await {
        Ok(Some(Report::Returned { note, group, has_ended })) => {
            if has_ended {
                tokio::time::sleep(ENDED_WAIT).await;
            }
            supervisor.group = Pid::from_raw(group);
            Some(Returned { supervisor, note, has_ended })
        }
        Ok(other) => {
            tracing::warn!(
                ?other,
                "a task supervisor of an earlier agent did not name its program"
            );
            None
        }
        Err(_elapsed) => None,
    }
}
