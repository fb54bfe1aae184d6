//! This agent's own promises, compared with what its disk holds: see [`promise`](super::promise).

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use ringrift_core::id::NodeId;
use ringrift_core::mode::Protocol;
use tokio_util::sync::CancellationToken;

use crate::log::LogStore;
use crate::machine::{Raft, Shared};
use crate::network::link::Caller;
use crate::promise::{Forgotten, Promise};
use crate::{Consensus, ConsensusError, Inner, identity, raft_state, runtime};

/// Timeout for asking a member. A running member replies within milliseconds; an unreachable machine delays
/// the start by this time.
const ASK_TIMEOUT: Duration = Duration::from_secs(1);

/// This agent's own promises, and whether its disk holds them.
pub(super) struct OwnWord {
    /// The directory of the log, the snapshots and the Raft id.
    directory: PathBuf,
    raft_id: u64,
    /// The Raft id that it gave up because its disk had lost promises.
    pub(super) former: Option<u64>,
    log: LogStore,
    shared: Arc<Shared>,
    /// A lost promise that was found after the start.
    pub(super) forgotten: OnceLock<Forgotten>,
    /// Cancelled when a lost promise was found after the start.
    broken: CancellationToken,
    /// Cancelled when all reachable members have told the promises that they remember. Until then, this
    /// agent replies to greetings only.
    pub(super) asked: CancellationToken,
}

impl OwnWord {
    /// The promises of the agent with its log in `data_dir`.
    ///
    /// # Errors
    /// When the given-up Raft id cannot be read.
    pub(super) fn new(
        data_dir: &Path,
        raft_id: u64,
        log: LogStore,
        shared: Arc<Shared>,
    ) -> Result<Arc<Self>, ConsensusError> {
        let directory = data_dir.join("raft");
        Ok(Arc::new(Self {
            former: identity::former(&directory, raft_id)?,
            directory,
            raft_id,
            log,
            shared,
            forgotten: OnceLock::new(),
            broken: CancellationToken::new(),
            asked: CancellationToken::new(),
        }))
    }

    /// Returns the votes and entries on the disk; `None` after the log was closed.
    pub(super) fn held(&self) -> Option<Promise> {
        let ends = self.log.ends()?;
        // A snapshot may contain later entries than the log, for a short time.
        let applied = self.shared.read(|replica| replica.applied);
        Some(Promise { vote: ends.vote.map(|vote| vote.leader_id), last: ends.last.max(applied) })
    }

    /// Compares the promise that a caller remembers with the disk. This agent has asked all members when it
    /// started, but this caller may have been unreachable then.
    pub(super) fn check(
        &self,
        caller: &NodeId,
        reminder: Option<(u64, Promise)>,
    ) -> Result<(), Forgotten> {
        // The caller may remember a promise of the given-up Raft id.
        let promised = reminder.filter(|(raft_id, _)| *raft_id == self.raft_id);
        let promised = promised.map(|(_, promised)| promised);
        let forgotten = self.held().and_then(|held| Forgotten::between(caller, promised, held));
        let Some(forgotten) = forgotten else {
            return Ok(());
        };
        // Only the first lost promise is stored.
        let _ = self.forgotten.set(forgotten.clone());
        self.broken.cancel();
        Err(forgotten)
    }

    /// Asks all members on the disk for the promises that they remember of this agent. Until they reply,
    /// this agent does not vote or stand for election. Members that do not reply in time are ignored.
    pub(super) async fn ask(&self, raft: &Raft, caller: &Caller) -> Result<(), Forgotten> {
        let Some(held) = self.held() else {
            return Ok(());
        };
        let this = self.raft_id;
        let others = raft_state::read(raft, move |state| {
            let members = state.membership_state.effective().nodes();
            let others = members.filter(|(id, _)| **id != this);
            others.map(|(_, member)| member.clone()).collect::<Vec<_>>()
        });
        // An error means that the Raft core has stopped, which is reported elsewhere.
        let others = others.await.unwrap_or_default();
        let asked = others.iter().map(|member| async {
            let identity = tokio::time::timeout(ASK_TIMEOUT, caller.identify(member));
            let identity = identity.await.ok()?.ok()?;
            Forgotten::between(&identity.node_id, identity.promised, held)
        });
        let asked = futures::future::join_all(asked).await;
        // Other members may have called meanwhile and reported a lost promise.
        let forgotten = asked.into_iter().flatten().chain(self.forgotten.get().cloned());
        if let Some(forgotten) = forgotten.max_by_key(|it| it.promised()) {
            return Err(forgotten);
        }
        raft.runtime_config().elect(caller.protocol() == Protocol::Raft);
        self.asked.cancel();
        Ok(())
    }

    /// Ends a failed start and returns the reason.
    pub(super) async fn abandon(&self, raft: &Raft, forgotten: Forgotten) -> ConsensusError {
        // An error means that it has already stopped.
        let _ = raft.shutdown().await;
        self.log.close();
        ConsensusError::Forgotten { path: self.directory.clone(), raft_id: self.raft_id, forgotten }
    }

    /// Gives up the Raft id if a lost promise was found after the start. The log must be closed.
    pub(super) async fn renounce(&self) {
        if self.forgotten.get().is_none() {
            return;
        }
        let directory = self.directory.clone();
        let raft_id = self.raft_id;
        let renounced = runtime::aside(move || identity::renounce(&directory, raft_id)).await;
        if let Ok(Err(error)) = renounced {
            // The next start will ask the other members again.
            tracing::warn!(%error, "cannot give up the raft id yet");
        }
    }
}

/// Stops the Raft core when a lost promise is found.
pub(super) async fn watch(inner: Weak<Inner>) {
    let Some(broken) = inner.upgrade().map(|inner| inner.own_word.broken.clone()) else {
        return;
    };
    broken.cancelled().await;
    if let Some(inner) = inner.upgrade() {
        let forgotten = inner.own_word.forgotten.get().map(ToString::to_string);
        tracing::error!(
            forgotten,
            "this disk has an older state than before; consensus stops on this agent"
        );
        // An error means that it has already stopped.
        let _ = inner.raft.shutdown().await;
    }
}

/// On the leader: begins a new term if a member that cannot be replaced has lost entries. openraft does not
/// send a follower entries again that it confirmed to the same leader.
pub(super) async fn fill_up(inner: Weak<Inner>) {
    let Some(caller) = inner.upgrade().map(|inner| Arc::clone(&inner.caller)) else {
        return;
    };
    loop {
        let raft_id = caller.next_to_fill_up().await;
        let Some(inner) = inner.upgrade() else {
            return;
        };
        let member = format!("{raft_id:016x}");
        tracing::error!(
            member,
            "a member's disk has an older state than before; the missing entries are sent again"
        );
        if let Err(error) = (Consensus { inner }).stand_again(raft_id).await {
            tracing::warn!(%error, "cannot begin a new term, so the member may keep missing entries");
        }
    }
}

impl Consensus {
    /// Whether this agent gave up its Raft id and has not joined again yet.
    #[must_use]
    pub fn is_returning(&self) -> bool {
        let inner = &self.inner;
        inner.own_word.former.is_some()
            && inner.shared.read(|replica| replica.membership.get_node(&inner.raft_id).is_none())
    }
}
