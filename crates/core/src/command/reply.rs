//! The replies of the machine to commands, and the reasons for which it refuses them.

use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::id::{LockName, QueueName, RunId, SessionId, Token, WorkId};
use crate::queue::item::Item;
use crate::time::Moment;

/// The machine's reply to an accepted command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The items' numbers in the order asked, and whether each is new.
    Enqueued(Vec<(WorkId, bool)>),
    /// The claimed items.
    Claimed(Vec<Arc<Item>>),
    /// How many leases were renewed, and which items the node no longer holds.
    Renewed {
        /// Renewed leases.
        renewed: u32,
        /// Lost, cancelled or ended: stop working on them.
        lost: Vec<WorkId>,
    },
    /// The failed item waits for a retry until then, or is dead.
    Failed {
        /// The time from which it can be claimed again; `None` if the item failed for good.
        retry_at: Option<Moment>,
    },
    /// The lock is the owner's.
    Locked {
        /// Pass it to the resource that the lock protects.
        token: Token,
        /// It frees itself then.
        expires: Moment,
    },
    /// Another owner holds the lock, and this one waits in line.
    LockQueued {
        /// How many get it before.
        position: u32,
        /// It waits no longer than this.
        until: Moment,
    },
    /// The run is known.
    RunAccepted {
        /// False when it was there already.
        fresh: bool,
    },
    /// Time has passed.
    Ticked {
        /// Leases that ended.
        expired: u32,
    },
    /// The item is completed.
    Completed {
        /// The added items' numbers in the order asked, and whether each is new.
        then: Vec<(WorkId, bool)>,
    },
    /// The session is open.
    SessionOpened(SessionId),
    /// Done.
    Done,
    /// Failed tasks of a Job run again.
    RunRetried {
        /// Tasks that run from now on, with those that the end of the Job had cancelled.
        tasks: u32,
    },
}

/// The reason why the machine refused a command. A refused command changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Refusal {
    /// The item does not exist, or it ended so long ago that it was forgotten.
    #[error("work item {0} is not known")]
    UnknownWork(WorkId),
    /// The caller does not hold the item, or does not hold it any more.
    #[error("work item {work_id} is not held under token {token}; it is {now}")]
    Fenced {
        /// The item.
        work_id: WorkId,
        /// The refused token.
        token: Token,
        /// The current holder or state, for people.
        now: String,
    },
    /// The item has ended.
    #[error("work item {work_id} has ended as {state}")]
    Ended {
        /// The item.
        work_id: WorkId,
        /// How it ended.
        state: String,
    },
    /// No such queue.
    #[error("queue {0} is not known; create it first: ringrift queues set {0}")]
    UnknownQueue(QueueName),
    /// The queue has items, or active runs that will add some, so it cannot be removed.
    #[error(
        "queue {queue} holds {held} unfinished items and has {runs} active runs; cancel them or let \
         them end"
    )]
    QueueInUse {
        /// The queue.
        queue: QueueName,
        /// Unfinished items.
        held: u64,
        /// Runs that have not ended.
        runs: u64,
    },
    /// The queue has as many waiting items as its settings allow.
    #[error("queue {queue} is full: {held} of at most {limit} items wait; retry later")]
    QueueFull {
        /// The queue.
        queue: QueueName,
        /// Waiting items.
        held: u64,
        /// The bound.
        limit: u64,
    },
    /// No such session, or it has ended.
    #[error("session {0} is not known or has ended; its earlier requests may have taken effect")]
    UnknownSession(SessionId),
    /// The client has acknowledged the reply to this request, so the reply is no longer kept.
    #[error(
        "request {seq} of session {session} is too old: all requests below {floor} are acknowledged"
    )]
    SessionStale {
        /// The session.
        session: SessionId,
        /// The request's number.
        seq: u64,
        /// Replies to smaller numbers are no longer kept.
        floor: u64,
    },
    /// The session has too many replies that its client has not acknowledged.
    #[error("session {session} keeps {kept} replies; acknowledge some first")]
    SessionFull {
        /// The session.
        session: SessionId,
        /// Number of kept replies.
        kept: u64,
    },
    /// Too many sessions are open.
    #[error("{0} sessions are open already; close some first")]
    TooManySessions(u64),
    /// Too many unfinished items.
    #[error("the queue is full: it has {held} unfinished items of at most {limit}; retry later")]
    Full {
        /// Unfinished items.
        held: u64,
        /// The bound.
        limit: u64,
    },
    /// The unfinished items are too large together.
    #[error(
        "the unfinished items take {bytes} bytes of at most {limit}; retry later, and keep large \
         inputs in files"
    )]
    TooHeavy {
        /// Bytes of unfinished items.
        bytes: u64,
        /// The bound.
        limit: u64,
    },
    /// The unfinished items would be of too many kinds.
    #[error(
        "the unfinished items have {limit} different sets of needs, and no more are allowed; retry \
         later, or use fewer different needs"
    )]
    TooManyKinds {
        /// The bound.
        limit: u64,
    },
    /// The key is in use for an item with another content.
    #[error("idempotency key {key:?} belongs to work item {work_id}, which has other content")]
    KeyConflict {
        /// The key.
        key: String,
        /// Its item.
        work_id: WorkId,
    },
    /// The request breaks a bound or a rule.
    #[error("{field} {problem}")]
    Invalid {
        /// The field at fault.
        field: String,
        /// The rule that it breaks.
        problem: String,
    },
    /// Another owner holds the lock.
    #[error("lock {name} is held by {owner} until the Unix time {}", .expires.0 / 1_000)]
    LockHeld {
        /// The lock.
        name: LockName,
        /// Its holder.
        owner: String,
        /// When it frees itself.
        expires: Moment,
    },
    /// Too many wait for locks already.
    #[error("too many owners wait: {waiting} for lock {name}, {in_all} for all locks; retry later")]
    LockCrowded {
        /// The lock.
        name: LockName,
        /// How many wait for it.
        waiting: u64,
        /// How many wait for any lock.
        in_all: u64,
    },
    /// The lock is not held under this token.
    #[error("lock {name} is not held under token {token}")]
    LockNotHeld {
        /// The lock.
        name: LockName,
        /// The refused token.
        token: Token,
    },
    /// No such run.
    #[error("run {0} is not known")]
    UnknownRun(RunId),
    /// The id belongs to a run with another spec.
    #[error("run {0} exists with another spec; choose another id")]
    RunConflict(RunId),
    /// The run moved on since the planner looked.
    #[error("run {run} is at version {current}, not {planned}")]
    StaleRun {
        /// The run.
        run: RunId,
        /// Its version.
        current: u64,
        /// The version that the step was planned on.
        planned: u64,
    },
    /// The run has ended.
    #[error("run {0} has ended")]
    RunEnded(RunId),
    /// The runs that cannot be forgotten are too many, or too large.
    #[error(
        "there is no room for another run: {0} runs are active, wait for others, or have an owner that has not \
         confirmed their end; retry later, or cancel some"
    )]
    TooManyRuns(u64),
    /// Workers are still stopping tasks of the run, which was cancelled.
    #[error("workers are still stopping tasks of run {0}; retry in some seconds")]
    RunStopping(RunId),
    /// The cluster keeps as many Trainings or Optimizations as it may, and the owner of a new one tries again.
    #[error("the cluster keeps as many of this kind as it may; delete one that has ended")]
    TooManyLoops,
}
