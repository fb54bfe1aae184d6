//! Keeps the protocol of this replica at the one that the log names.
//!
//! Both protocols share one sequence of terms and entries, so no switch can make a second leader. They differ in the port
//! that a replica calls, in the way it elects, and in the files of its log. Each replica changes these by itself, when it has
//! applied the entry of the switch: it writes a snapshot, freezes its log, imports the few later entries into the other files,
//! and opens these.

use std::path::PathBuf;
use std::sync::Weak;
use std::time::Duration;

use ringrift_core::mode::{ModeState, Protocol};
use tokio::sync::watch;

use crate::log::files;
use crate::machine::Shared;
use crate::{COMPACT_TIMEOUT, Consensus, Inner, runtime};

/// Pause before a move of the log is tried again, such as on a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(5);
/// Timeout for dropping the entries before the snapshot. After it, the move copies them too.
const PURGE_TIMEOUT: Duration = Duration::from_secs(2);

/// The protocol as this replica runs it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProtocolStatus {
    /// The protocol by which it calls others and elects.
    pub calls: Protocol,
    /// The protocol whose files hold its log.
    pub files: Protocol,
    /// The epoch of the last switch that it has carried out.
    pub epoch: u32,
    /// Why it could not carry out a later one.
    pub problem: Option<String>,
}

impl ProtocolStatus {
    /// The status at a start, with the log in the files of this protocol.
    pub(crate) fn at_start(files: Protocol, shared: &Shared) -> watch::Sender<Self> {
        watch::Sender::new(Self {
            calls: files,
            files,
            epoch: shared.mode().borrow().epoch,
            problem: None,
        })
    }
}

impl Consensus {
    /// The modes of the cluster as this replica knows them, and their changes.
    #[must_use]
    pub fn mode(&self) -> watch::Receiver<ModeState> {
        self.inner.shared.mode()
    }

    /// The protocol as this replica runs it.
    #[must_use]
    pub fn protocol(&self) -> ProtocolStatus {
        ProtocolStatus {
            calls: self.inner.caller.protocol(),
            ..self.inner.switched.borrow().clone()
        }
    }

    /// Calls and elects by this protocol from now on.
    pub(crate) fn call_by(&self, protocol: Protocol) {
        if self.inner.caller.set_protocol(protocol) {
            tracing::info!(?protocol, "the protocol of consensus has changed");
            self.inner.raft.runtime_config().elect(protocol == Protocol::Raft);
        }
    }

    /// Each switch gets a snapshot, since a start applies only the entries that the disk marks as committed. A replica that
    /// had forgotten the mode `hybrid` would not step in.
    async fn carry_out(&self, directory: PathBuf, state: ModeState) -> Result<(), String> {
        let done = self.protocol();
        let to = state.protocol();
        if done.files == to {
            if done.epoch != state.epoch {
                self.write_snapshot(COMPACT_TIMEOUT).await.map_err(|error| error.to_string())?;
            }
            return Ok(());
        }
        let upto = *self.applied().borrow();
        self.compact().await.map_err(|error| error.to_string())?;
        let wait = self.inner.raft.wait(Some(PURGE_TIMEOUT));
        let _late =
            wait.metrics(|it| it.purged.is_some_and(|it| it.index >= upto), "a purge").await;
        let log = self.inner.log.clone();
        let raft_id = self.inner.raft_id;
        let moved = runtime::aside(move || log.move_to(&directory, to, raft_id)).await;
        moved.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

/// Follows the modes until consensus has stopped. `directory` is the Raft directory.
pub(super) async fn follow(inner: Weak<Inner>, directory: PathBuf) {
    let mut followed = None;
    while let Some(inner) = inner.upgrade() {
        let consensus = Consensus { inner };
        let mut mode = consensus.mode();
        let before = consensus.protocol();
        let state = *mode.borrow_and_update();
        // A replica that has stepped in by itself goes on until the log names another protocol than before.
        if followed.replace(state.protocol()).unwrap_or(before.files) != state.protocol() {
            consensus.call_by(state.protocol());
        }
        let outcome = consensus.carry_out(directory.clone(), state).await;
        if let Err(problem) = &outcome {
            tracing::error!(problem, state.epoch, "cannot switch modes; trying again");
        }
        consensus.inner.switched.send_replace(ProtocolStatus {
            // A move may have failed after its last step that counts.
            files: files::protocol(&directory).unwrap_or(before.files),
            epoch: if outcome.is_ok() { state.epoch } else { before.epoch },
            problem: outcome.clone().err(),
            ..before
        });
        drop(consensus);
        tokio::select! {
            biased;
            _ = mode.changed() => {}
            () = tokio::time::sleep(RETRY_PAUSE), if outcome.is_err() => {}
        }
    }
}
