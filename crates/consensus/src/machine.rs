//! openraft's state machine around the one replicated [`Machine`] of the core.

pub(super) mod snapshot;

use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use futures::{Stream, StreamExt as _};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use ringrift_core::command::{Batch, FORMAT};
use ringrift_core::id::Position;
use ringrift_core::machine::{self, Machine};
use ringrift_core::mode::ModeState;
use ringrift_system::clock::Clock;
use ringrift_system::exhaustion;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::Member;
use crate::machine::snapshot::{Snapshot, SnapshotDirectory, SnapshotFile};
use crate::presence::Presence;
use crate::runtime;
use crate::stamp::Anchor;
use crate::type_config::{
    Entry, LeaderId, LogId, Membership, Payload, Replies, SnapshotMeta, TypeConfig,
};

/// Entries applied under one hold of the lock. Readers wait for as long, so it stays in the
/// milliseconds even with large batches.
const APPLY_CHUNK_MAX: usize = 32;
/// A snapshot that could not be written is not tried again before: each trial writes much, and openraft
/// would try with each entry.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// The state that snapshots contain and a replay of the log creates again.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Replica {
    pub(super) applied: Option<LogId>,
    pub(super) membership: Membership,
    pub(super) machine: Machine,
}

/// A replica as it was between two entries, to be written down; read again as a [`Replica`].
#[derive(Debug, Serialize)]
pub(super) struct Frozen {
    /// It stands in the head of the file.
    #[serde(skip)]
    format: u16,
    pub(super) applied: Option<LogId>,
    membership: Membership,
    pub(super) machine: machine::Frozen,
}

impl Frozen {
    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() }
    }
}

/// The replica, shared between the applier and readers.
pub(super) struct Shared {
    replica: RwLock<Held>,
    applied: watch::Sender<u64>,
    /// As the machine counts them. Thousands of callers may watch this number, and thousands of entries
    /// arrive each second, so not every entry may wake them.
    lines_moved: watch::Sender<u64>,
    last_event: watch::Sender<u64>,
    mode: watch::Sender<ModeState>,
    /// The last snapshot that could not be written, until one can.
    unwritten: Mutex<Option<Unwritten>>,
    presence: Mutex<Presence>,
    clock: Clock,
}

/// A snapshot that could not be written for want of room, file descriptors or the like.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Unwritten {
    /// When that was seen.
    at: Duration,
    /// In words.
    pub(super) cause: String,
}

struct Held {
    replica: Replica,
    /// Running time at which the last batch was applied here. Replicated time continues from there.
    batch_applied_at: Duration,
}

impl Shared {
    pub(super) fn new(replica: Replica, clock: Clock) -> Self {
        let presence = Presence::new(clock.monotonic());
        let held = Held { replica, batch_applied_at: presence.running() };
        let signs = Signs::of(&held.replica);
        Self {
            replica: RwLock::new(held),
            applied: watch::Sender::new(signs.applied),
            lines_moved: watch::Sender::new(signs.lines_moved),
            last_event: watch::Sender::new(signs.last_event),
            mode: watch::Sender::new(signs.mode),
            unwritten: Mutex::default(),
            presence: Mutex::new(presence),
            clock,
        }
    }

    /// A leader was heard just now; a leader hears itself.
    pub(super) fn hear(&self, leader: LeaderId) {
        let now = self.clock.monotonic();
        self.presence().hear(leader, now);
    }

    /// How long a leader was there: what replicated time is counted by.
    pub(super) fn running(&self) -> Duration {
        self.presence().running()
    }

    /// Returns the times since the current leader was first heard and last heard; since the start if there
    /// was none.
    pub(super) fn contact(&self) -> (Duration, Duration) {
        let now = self.clock.monotonic();
        let (since, heard_at) = self.presence().contact();
        (now.saturating_sub(since), now.saturating_sub(heard_at))
    }

    // No code panics while it holds this lock.
    fn presence(&self) -> MutexGuard<'_, Presence> {
        self.presence.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Index of the last applied entry, as it grows.
    pub(super) fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// How often owners left the line before a lock, as it grows.
    pub(super) fn lines_moved(&self) -> watch::Receiver<u64> {
        self.lines_moved.subscribe()
    }

    /// The number of the last event, as it grows.
    pub(super) fn last_event(&self) -> watch::Receiver<u64> {
        self.last_event.subscribe()
    }

    /// The modes, as they change.
    pub(super) fn mode(&self) -> watch::Receiver<ModeState> {
        self.mode.subscribe()
    }

    /// The time by this agent's monotonic clock.
    pub(super) fn monotonic(&self) -> Duration {
        self.clock.monotonic()
    }

    /// Publishes the new state to watchers.
    fn show(&self, signs: &Signs) {
        let Signs { applied, lines_moved, last_event, mode } = *signs;
        self.mode.send_if_modified(|before| std::mem::replace(before, mode) != mode);
        self.applied.send_replace(applied);
        for (sign, now) in [(&self.lines_moved, lines_moved), (&self.last_event, last_event)] {
            sign.send_if_modified(|before| std::mem::replace(before, now) != now);
        }
    }

    /// The last snapshot that could not be written, unless that may have changed since.
    pub(super) fn unwritten(&self) -> Option<Unwritten> {
        let unwritten = self.unwritten_cell().clone();
        let now = self.clock.monotonic();
        unwritten.filter(|seen| now.saturating_sub(seen.at) < RETRY_PAUSE)
    }

    // No code panics while it holds this lock.
    fn unwritten_cell(&self) -> MutexGuard<'_, Option<Unwritten>> {
        self.unwritten.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn read<R>(&self, look: impl FnOnce(&Replica) -> R) -> R {
        look(&self.held().replica)
    }

    /// The moment of the last applied batch, and the running time when it was applied here.
    pub(super) fn anchor(&self) -> Anchor {
        let held = self.held();
        Anchor { moment: held.replica.machine.now(), at: held.batch_applied_at }
    }

    // A panic while the lock was held is a bug in a reader or in apply; the raft core stops for the
    // latter. What is here is still the last complete state that readers can be shown.
    fn held(&self) -> RwLockReadGuard<'_, Held> {
        self.replica.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Applies entries in order. Those before one that cannot be read are applied.
    fn apply(&self, entries: Vec<EntryResponder<TypeConfig>>) -> io::Result<()> {
        let mut answers: Vec<(ApplyResponder<TypeConfig>, Replies)> =
            Vec::with_capacity(entries.len());
        let mut signs = None;
        let mut failure = None;
        // Decoded before the lock is taken: readers need not wait for that.
        let decoded: Vec<_> = entries
            .into_iter()
            .map(|(entry, responder)| (entry.log_id, Change::of(entry), responder))
            .collect();
        let at = self.running();
        {
            let mut held = self.replica.write().unwrap_or_else(PoisonError::into_inner);
            for (log_id, change, responder) in decoded {
                let followed = held.replica.must_be_followed_by(log_id);
                let change = match followed.and(change) {
                    Ok(change) => change,
                    Err(error) => {
                        failure = Some(error);
                        break;
                    }
                };
                if matches!(change, Change::Batch(_)) {
                    held.batch_applied_at = at;
                }
                let replies = held.replica.apply(log_id, change);
                if let Some(responder) = responder {
                    answers.push((responder, replies));
                }
                signs = Some(Signs::of(&held.replica));
            }
        }
        // The replica is updated before watchers are woken and callers get their replies, since both read
        // it at once.
        if let Some(signs) = signs {
            self.show(&signs);
        }
        for (responder, replies) in answers {
            responder.send(replies);
        }
        failure.map_or(Ok(()), Err)
    }

    fn replace(&self, replica: Replica) {
        let signs = Signs::of(&replica);
        {
            let mut held = self.replica.write().unwrap_or_else(PoisonError::into_inner);
            *held = Held { replica, batch_applied_at: self.running() };
        }
        self.show(&signs);
    }
}

/// The values of a replica that callers can watch.
struct Signs {
    applied: u64,
    lines_moved: u64,
    last_event: u64,
    mode: ModeState,
}

impl Signs {
    fn of(replica: &Replica) -> Self {
        let lines_moved = replica.machine.lines_moved();
        let last_event = replica.machine.last_event();
        Self {
            applied: index_of(replica.applied),
            lines_moved,
            last_event,
            mode: replica.machine.mode(),
        }
    }
}

fn index_of(log_id: Option<LogId>) -> u64 {
    log_id.map_or(0, |log_id| log_id.index)
}

/// The effect of an entry on the replica.
enum Change {
    Nothing,
    Batch(Batch),
    Membership(openraft::Membership<u64, Member>),
}

impl Change {
    fn of(entry: Entry) -> io::Result<Self> {
        let Entry { log_id, payload } = entry;
        match payload {
            Payload::Blank => Ok(Self::Nothing),
            Payload::Normal(proposal) => proposal.batch().map(Self::Batch).map_err(|error| {
                let text = format!("log entry {} is damaged: {error}", log_id.index);
                io::Error::new(io::ErrorKind::InvalidData, text)
            }),
            Payload::Membership(membership) => Ok(Self::Membership(membership)),
        }
    }
}

impl Replica {
    /// A gap would mean that entries are lost: the state after it would differ from everybody else's.
    fn must_be_followed_by(&self, log_id: LogId) -> io::Result<()> {
        let next = self.applied.map_or(0, |applied| applied.index.saturating_add(1));
        if log_id.index == next {
            return Ok(());
        }
        let index = log_id.index;
        let text = format!("log entry {index} came where {next} must follow: entries are missing");
        Err(io::Error::new(io::ErrorKind::InvalidData, text))
    }

    /// Applies the next entry of a log that no agent uses.
    pub(super) fn follow(&mut self, entry: Entry) -> io::Result<()> {
        let log_id = entry.log_id;
        self.must_be_followed_by(log_id)?;
        self.apply(log_id, Change::of(entry)?);
        check_format(self, FORMAT)
    }

    fn apply(&mut self, log_id: LogId, change: Change) -> Replies {
        self.applied = Some(log_id);
        match change {
            Change::Nothing => Vec::new(),
            Change::Batch(batch) => self.machine.apply(position_of(log_id), &batch),
            Change::Membership(membership) => {
                self.membership = Membership::new(Some(log_id), membership);
                Vec::new()
            }
        }
    }

    /// This takes milliseconds, even for a large state.
    pub(super) fn freeze(&self) -> Frozen {
        let Self { applied, membership, machine } = self;
        Frozen {
            format: machine.format(),
            applied: *applied,
            membership: membership.clone(),
            machine: machine.freeze(),
        }
    }
}

/// The place in the log as the core names it.
pub(super) fn position_of(log_id: LogId) -> Position {
    Position { term: log_id.leader_id.term, index: log_id.index }
}

/// Checks that an agent that knows formats up to `known` can go on from this replica.
fn check_format(replica: &Replica, known: u16) -> io::Result<()> {
    let format = replica.machine.format();
    if format <= known {
        return Ok(());
    }
    let text = format!(
        "the cluster uses format {format}, and this version of RingRift knows formats up to {known}; start a later \
         version"
    );
    Err(io::Error::new(io::ErrorKind::Unsupported, text))
}

/// Consensus as openraft carries it out.
pub(super) type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// The state machine that openraft applies entries to.
pub(super) struct StateMachine {
    shared: Arc<Shared>,
    snapshots: SnapshotDirectory,
}

impl StateMachine {
    pub(super) fn new(shared: Arc<Shared>, snapshots: SnapshotDirectory) -> Self {
        Self { shared, snapshots }
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership), io::Error> {
        Ok(self.shared.read(|replica| (replica.applied, replica.membership.clone())))
    }

    async fn apply<S>(&mut self, entries: S) -> Result<(), io::Error>
    where
        S: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
    {
        let mut chunks = entries.ready_chunks(APPLY_CHUNK_MAX);
        while let Some(chunk) = chunks.next().await {
            let mut failure = None;
            let mut ready = Vec::with_capacity(chunk.len());
            for entry in chunk {
                match entry {
                    Ok(entry) => ready.push(entry),
                    Err(error) => {
                        failure = Some(error);
                        break;
                    }
                }
            }
            let applied = self.shared.apply(ready);
            // This says why the entries behind it cannot be read.
            self.shared.read(|replica| check_format(replica, self.snapshots.format()))?;
            applied?;
            if let Some(error) = failure {
                return Err(error);
            }
        }
        Ok(())
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Self::SnapshotBuilder> {
        if !force && self.shared.unwritten().is_some() {
            return None;
        }
        Some(self.get_snapshot_builder().await)
    }

    async fn get_snapshot_builder(&mut self) -> Self::SnapshotBuilder {
        let begun = self.shared.clock.monotonic();
        let frozen = Some(self.shared.read(Replica::freeze));
        let shared = Arc::clone(&self.shared);
        let snapshots = self.snapshots.clone();
        Builder { frozen, shared, snapshots, begun }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> Result<(), io::Error> {
        let snapshots = self.snapshots.clone();
        let expected = meta.clone();
        let replica = blocking(move || snapshots.install(snapshot, &expected)).await?;
        self.shared.replace(replica);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let snapshots = self.snapshots.clone();
        blocking(move || snapshots.current()).await
    }
}

/// Writes one snapshot of the replica as it was between two entries.
pub(super) struct Builder {
    /// Gone once it is written.
    frozen: Option<Frozen>,
    shared: Arc<Shared>,
    snapshots: SnapshotDirectory,
    /// Before it was frozen.
    begun: Duration,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let frozen = self.frozen.take();
        let frozen = frozen.ok_or_else(|| io::Error::other("a builder writes one snapshot"))?;
        let snapshots = self.snapshots.clone();
        let write = move || snapshots.write(&frozen, snapshots.room());
        let written = runtime::after_others("snapshot", write).await;
        let (snapshot, bytes) = match written.flatten() {
            Err(error) if exhaustion::shows(&error) => return Ok(self.keep_the_one_before(&error)),
            written => written?,
        };
        let index = index_of(snapshot.meta.last_log_id);
        let elapsed = self.shared.clock.monotonic().saturating_sub(self.begun);
        let elapsed_ms = elapsed.as_millis();
        tracing::info!(index, bytes, elapsed_ms, "snapshot written");
        *self.shared.unwritten_cell() = None;
        Ok(snapshot)
    }
}

impl Builder {
    /// An error would stop the Raft core, but it can continue without a snapshot; only the log grows. On a
    /// full disk the core is needed, since it ends the work that fills the disk. openraft ignores a
    /// snapshot that reaches no further than the previous one.
    fn keep_the_one_before(&self, error: &io::Error) -> Snapshot {
        tracing::error!(%error, "cannot write a snapshot; the previous one is kept and the log grows");
        let seen = Unwritten { at: self.shared.clock.monotonic(), cause: error.to_string() };
        *self.shared.unwritten_cell() = Some(seen);
        Snapshot { meta: SnapshotMeta::default(), snapshot: self.snapshots.none() }
    }
}

/// Runs disk work beside the runtime's threads.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    runtime::aside(work).await.map_err(io::Error::other)?
}

#[cfg(test)]
mod tests;
