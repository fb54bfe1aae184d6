//! The content of a log entry: the commands that the machine accepts, and its replies.

mod format;
mod reply;
pub mod session;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;

pub use ringrift_spec::format::{
    FORMAT, FORMAT_10, FORMAT_11, FORMAT_12, FORMAT_WITH_ANY_GAME, FORMAT_WITH_MODES,
    FORMAT_WITH_NOTIFICATIONS, FORMAT_WITH_POOLS, FORMAT_WITH_REACTIONS, FORMAT_WITH_TASKS,
    FORMAT_WITH_TRAINING, FORMAT_WITH_TRAINING_FIXES,
};
use serde::{Deserialize, Serialize};

pub use self::format::in_first_format;
pub use self::reply::{Refusal, Reply};
use crate::access::AccessChange;
use crate::data::{BlobId, DataChange};
use crate::event::Incident;
use crate::health::Absence;
use crate::id::{CallerName, LockName, NodeId, Owner, QueueName, RunId, SessionId, Token, WorkId};
use crate::mode::ModeChange;
use crate::namespace::NamespaceChange;
use crate::notify::NotifyChange;
use crate::optimization::OptimizationChange;
use crate::provenance::ProvenanceChange;
use crate::queue::artifact::Artifact;
use crate::queue::drain::DrainRequest;
use crate::queue::item::NewItem;
use crate::queue::lock::RequestId;
use crate::queue::resources::{Capacity, ReportedBy};
use crate::queue::tenant::QueueSettings;
use crate::ratings::RatingsChange;
use crate::run::change::RunChange;
use crate::run::games::PackedGames;
use crate::run::packing::PackedTask;
use crate::run::{Advance, GameResult, RunSpec};
use crate::time::{Moment, Span};
use crate::training::TrainingChange;
use crate::usage::UsageChange;

/// One log entry: commands that are applied one after another at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The leader's time; the machine clamps it to grow.
    pub now: Moment,
    /// At most [`crate::limits::BATCH_ITEMS_MAX`].
    pub commands: Vec<Command>,
}

/// A change of the machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Command {
    /// Adds items, all of them or none. Returns [`Reply::Enqueued`].
    Enqueue(Vec<NewItem>),
    /// Adds `count` items that differ only in their index. Until they are claimed, they take the memory of
    /// one item. Returns [`Reply::Enqueued`] with the first of them.
    EnqueueArray {
        /// The template of all items; it has no group and no dependencies.
        request: NewItem,
        /// How many, 1 to [`crate::limits::ARRAY_ITEMS_MAX`].
        count: u32,
    },
    /// Claims up to `limit` items. Returns [`Reply::Claimed`], empty if there is no suitable item.
    Claim(Claim),
    /// The holder starts the item; from now on the attempt counts. Returns [`Reply::Done`].
    Start {
        /// The item.
        work_id: WorkId,
        /// The holder's token.
        token: Token,
    },
    /// Renews leases. Returns [`Reply::Renewed`], which names the lost ones.
    Heartbeat {
        /// The holder.
        node: NodeId,
        /// The claims that the node believes it holds.
        claims: Vec<(WorkId, Token)>,
        /// The new length of each lease.
        lease: Span,
    },
    /// Completes an item and adds follow-up items in the same step: both happen or neither. Returns
    /// [`Reply::Completed`]. A repeat with the same token returns the same and adds no items.
    Complete {
        /// The item.
        work_id: WorkId,
        /// The holder's token.
        token: Token,
        /// The result.
        result: WorkResult,
        /// Items to add.
        then: Vec<NewItem>,
    },
    /// Reports a failed attempt: the item is retried after a pause, or fails for good. Returns
    /// [`Reply::Failed`].
    Fail {
        /// The item.
        work_id: WorkId,
        /// The holder's token.
        token: Token,
        /// The error.
        error: String,
        /// False when no further attempt can help.
        retry: bool,
    },
    /// Gives a claim back, so that another claimer can take the item at once or after a delay. The attempt
    /// does not count, even if it was started. Returns [`Reply::Done`].
    Release {
        /// The item.
        work_id: WorkId,
        /// The holder's token.
        token: Token,
        /// Time before it may be claimed again, at most [`crate::limits::DELAY_MAX`].
        delay: Span,
    },
    /// Cancels an item, even if a worker holds it. Returns [`Reply::Done`].
    Cancel {
        /// The item.
        work_id: WorkId,
    },
    /// Cancels the unfinished items of an array. Returns [`Reply::Done`].
    CancelArray {
        /// The array, by its first item.
        array: WorkId,
    },
    /// Makes a failed item pending again, with all its attempts. Its history stays. Returns
    /// [`Reply::Done`].
    Redrive {
        /// The item.
        work_id: WorkId,
    },
    /// Creates a queue or changes its settings. Returns [`Reply::Done`].
    SetQueue {
        /// The queue.
        queue: QueueName,
        /// Its settings from now on.
        #[serde(with = "crate::by_name")]
        settings: QueueSettings,
    },
    /// Removes an empty queue. Returns [`Reply::Done`].
    RemoveQueue {
        /// The queue.
        queue: QueueName,
    },
    /// Sets the capacity of a node. Claims that no longer fit end, newest first. An agent's report changes
    /// nothing while an operator's value exists. Returns [`Reply::Done`].
    SetCapacity {
        /// The node.
        node: NodeId,
        /// The new capacity; `None` if the node has left.
        #[serde(with = "crate::by_name")]
        capacity: Option<Capacity>,
        /// The source of the value.
        by: ReportedBy,
    },
    /// Ends the claims of a lost node without waiting for their leases, and forgets the capacity that its
    /// agent reported. Returns [`Reply::Ticked`].
    ExpireNode {
        /// The node.
        node: NodeId,
    },
    /// Opens a session. Returns [`Reply::SessionOpened`].
    OpenSession,
    /// Closes a session and forgets its replies. Returns [`Reply::Done`], also for a repeat.
    CloseSession {
        /// The session.
        session: SessionId,
    },
    /// A command of a session. If its number was seen before, the first reply is returned again and nothing
    /// changes. Otherwise it returns the reply of `command`.
    InSession {
        /// The session.
        session: SessionId,
        /// The command's number.
        seq: u64,
        /// The client has received every reply with a smaller number.
        acknowledged: u64,
        /// The command; not itself one of a session.
        command: Box<Command>,
    },
    /// Takes a lock, or renews it for its owner, but never for less time than is left. Returns
    /// [`Reply::Locked`], or [`Reply::LockQueued`] if another owner holds it and `wait` is given. An owner
    /// that asks again while it waits keeps its place. The latest end of its waits and the longest of its
    /// times to live count.
    LockAcquire {
        /// The lock.
        name: LockName,
        /// The owner that wants the lock.
        owner: String,
        /// It frees itself after this time.
        ttl: Span,
        /// Time to wait while another owner holds it, at most [`crate::limits::LOCK_WAIT_MAX`]; `None` to
        /// be refused at once.
        wait: Option<Span>,
        /// Which of the owner's requests this is.
        asker: RequestId,
    },
    /// Gives up a place in the line for a lock. Also releases the lock if the owner holds it and no other
    /// request was told so. Returns [`Reply::Done`], even if there was neither.
    LockLeave {
        /// The lock.
        name: LockName,
        /// The owner that stops waiting.
        owner: String,
        /// The request that ended without a reply; `None` if it got a reply, and only the place is given
        /// up.
        asker: Option<RequestId>,
    },
    /// Releases a lock. The first waiting owner gets it in the same step. Returns [`Reply::Done`].
    LockRelease {
        /// The lock.
        name: LockName,
        /// The token from the reply that granted the lock.
        token: Token,
    },
    /// Registers a run. Returns [`Reply::RunAccepted`], also if the same spec is submitted under the same
    /// id again.
    SubmitRun {
        /// Its id.
        run: RunId,
        /// The queue that its items go to.
        queue: QueueName,
        /// The spec of the run.
        #[serde(with = "crate::by_name")]
        spec: RunSpec,
    },
    /// A planner's step. It is valid only for the version of the run that it was planned for. Returns
    /// [`Reply::Done`].
    AdvanceRun {
        /// The run.
        run: RunId,
        /// The version that the planner saw.
        version: u64,
        /// The changes of the step.
        advance: Advance,
    },
    /// Cancels a run and its items. Returns [`Reply::Done`].
    CancelRun {
        /// The run.
        run: RunId,
    },
    /// Only advances time, so that leases and delays end. Returns [`Reply::Ticked`].
    Tick,
    /// Sets the name of the cluster, which never changes. Returns [`Reply::Done`], also if the same name is
    /// set again.
    InitCluster {
        /// The name, as long as any other name.
        cluster_id: String,
    },
    /// Written before the members change, so that every later leader knows of the change. Returns
    /// [`Reply::Done`].
    ChangeMembers {
        /// The Raft id that is removed for good; `None` if a member is added.
        retired: Option<u64>,
        /// Whether the cluster does it by itself.
        automatic: bool,
    },
    /// All members know this format now, so entries, snapshots and messages may use it. A number that is not
    /// larger than the present one changes nothing. Returns [`Reply::Done`].
    RaiseFormat {
        /// The format's number.
        format: u16,
    },
    /// Like [`Self::SubmitRun`], but the run is kept after its end until its owner disowns it. Returns
    /// [`Reply::RunAccepted`].
    SubmitOwnedRun {
        /// Its id.
        run: RunId,
        /// The queue that its items go to.
        queue: QueueName,
        /// The spec of the run.
        #[serde(with = "crate::by_name")]
        spec: RunSpec,
        /// The program that must learn how the run ends.
        owner: Owner,
    },
    /// The owner does not need the run any more. An active run is cancelled, an ended one may be forgotten,
    /// and an unknown one can no longer be submitted. Returns [`Reply::Done`], also for a repeat.
    DisownRun {
        /// The run.
        run: RunId,
    },
    /// Lets failed tasks of a Job run again, also after the Job has ended. Returns [`Reply::RunRetried`].
    RetryRun {
        /// The Job.
        run: RunId,
        /// The task; `None` for all that failed.
        index: Option<u32>,
    },
    /// Forgets an ended run with its results. Returns [`Reply::Done`], also for a repeat.
    ForgetRun {
        /// The run.
        run: RunId,
    },
    /// Claims one certain item, if it is claimable and suits the claimer. Returns [`Reply::Claimed`], empty
    /// if not.
    ClaimItem {
        /// The item.
        work_id: WorkId,
        /// The claimer.
        claim: Claim,
    },
    /// Gives a node no new work. An agent's own word changes nothing while an operator's one stands. Returns
    /// [`Reply::Done`], also for a repeat.
    DrainNode {
        /// The node.
        node: NodeId,
        /// Why, and how soon; `None` if the node may take work again.
        #[serde(with = "crate::by_name")]
        drain: Option<DrainRequest>,
        /// The source of the wish.
        by: ReportedBy,
    },
    /// Changes an active run. Returns [`Reply::Done`], also for a repeat.
    ChangeRun {
        /// The run.
        run: RunId,
        /// The version that the run must have; `None` for any.
        version: Option<u64>,
        /// The settings to change.
        #[serde(with = "crate::by_name")]
        change: RunChange,
    },
    /// Like [`Self::SubmitRun`], but the run begins when others have ended. Returns [`Reply::RunAccepted`].
    SubmitRunAfter {
        /// Its id.
        run: RunId,
        /// The queue that its items go to.
        queue: QueueName,
        /// The spec of the run.
        #[serde(with = "crate::by_name")]
        spec: RunSpec,
        /// The program that must learn how the run ends, if there is one.
        owner: Option<Owner>,
        /// The runs that must end first, at most [`crate::limits::DEPENDENCIES_MAX`]. If one of them fails, this run
        /// fails too.
        after: Vec<RunId>,
    },
    /// Plans the next step of a Job and carries it out. Each replica does so when it applies the entry. So the entry does
    /// not contain the new tasks, and results that come before it do not make it invalid. Returns [`Reply::Done`].
    StepJob {
        /// The Job.
        run: RunId,
        /// The number of tasks that it may add. It adds none if more than this number wait already, unless those are few.
        most: u32,
    },
    /// Cancels one task of a Job, also if it has no work item yet. The task counts as failed and can be retried. Returns
    /// [`Reply::Done`], also for a repeat.
    CancelTask {
        /// The Job.
        run: RunId,
        /// The task.
        index: u32,
    },
    /// Records an event about a node. Returns [`Reply::Done`].
    RecordIncident {
        /// The node.
        node: NodeId,
        /// Its report.
        incident: Incident,
    },
    /// Changes the modes of membership and consensus. Returns [`Reply::Done`], also for a repeat.
    ChangeMode(ModeChange),
    /// Changes the tokens, the identities or the gossip key. Returns [`Reply::Done`].
    ChangeAccess(AccessChange),
    /// Carries out a command, and records the caller as the author of its events and runs. Returns the reply of `command`.
    By {
        /// The caller.
        caller: CallerName,
        /// The command.
        command: Box<Command>,
    },
    /// Changes the catalog of blobs. Returns [`Reply::Done`].
    ChangeData(DataChange),
    /// Starts or changes a Training. Returns [`Reply::RunAccepted`] for a start, and else [`Reply::Done`].
    ChangeTraining {
        /// The Training.
        training: RunId,
        /// The change.
        #[serde(with = "crate::by_name")]
        change: TrainingChange,
    },
    /// Starts or changes an Optimization. Returns [`Reply::RunAccepted`] for a start, and else [`Reply::Done`].
    ChangeOptimization {
        /// The Optimization.
        id: RunId,
        /// The change.
        #[serde(with = "crate::by_name")]
        change: OptimizationChange,
    },
    /// Adds a second item for a pair, which other nodes get first. If the pair has a result already, the two are compared. Returns
    /// [`Reply::Done`], also for a repeat.
    CopyPair {
        /// The gauntlet or tournament.
        run: RunId,
        /// The match-up.
        matchup: u16,
        /// The pair.
        index: u32,
    },
    /// Adds results to a pool of ratings, or forgets it. Returns [`Reply::Done`], also for a repeat.
    ChangeRatings {
        /// The pool.
        pool: RunId,
        /// The change.
        change: RatingsChange,
    },
    /// Says that the cluster is unhealthy for this cause, or with `None` that it is healthy. Returns [`Reply::Done`].
    SetHealth(Option<Absence>),
    /// Records a note, or the progress of notifications. Returns [`Reply::Done`].
    Notify(NotifyChange),
    /// Replaces results of a Job with their addresses in a blob. Returns [`Reply::Done`], also for a repeat.
    PackResults {
        /// The Job.
        run: RunId,
        /// The blob, which has the results one after the other.
        blob: BlobId,
        /// The tasks in that order.
        tasks: Vec<PackedTask>,
    },
    /// Gives a claim back, because the node cannot set up the item's run or lacks its program. Returns [`Reply::Done`].
    Decline {
        /// The item.
        work_id: WorkId,
        /// The holder's token.
        token: Token,
        /// The cause.
        error: String,
    },
    /// Fails a run that every suitable node has declined. Returns [`Reply::Done`].
    FailDeclinedRun(RunId),
    /// Keeps a checkpoint or a log of an attempt. Returns [`Reply::Done`], also for a repeat.
    Keep {
        /// The item.
        work_id: WorkId,
        /// Its stored files.
        artifact: Artifact,
    },
    /// Replaces the oldest reports of a run's pairs with the blob that holds them.
    PackGames {
        /// The run.
        run: RunId,
        /// The reports, one after the other.
        blob: BlobId,
        /// Which ones they are.
        games: PackedGames,
    },
    /// Gives an active or inconclusive gauntlet more pairs. A repeat changes nothing.
    ExtendRun {
        /// The run.
        run: RunId,
        /// The new limit of each match-up.
        pairs_max: u32,
        /// The program that must learn how it ends.
        owner: Option<Owner>,
    },
    /// As [`Self::RetryRun`], and also runs the done tasks again whose outputs are lost.
    RetryLost {
        /// The Job.
        run: RunId,
        /// One task, or all.
        index: Option<u32>,
    },
    /// Chooses the checkpoint of a task that does not run, and retries the task unless it waits. Returns [`Reply::RunRetried`].
    RetryFrom {
        /// The Job.
        run: RunId,
        /// The task.
        index: u32,
        /// One of its checkpoints, or `None` for an empty directory.
        checkpoint: Option<BlobId>,
    },
    /// Like [`Self::RetryRun`], with another snapshot for the tasks that run from now on.
    RetryWith {
        /// The Job.
        run: RunId,
        /// The task, or `None` for all that failed.
        index: Option<u32>,
        /// The snapshot.
        upload: BlobId,
    },
    /// Records what a run runs. Returns [`Reply::Done`].
    Provenance(ProvenanceChange),
    /// Lets the pairs of a run reserve at most so many CPUs. Returns [`Reply::Done`].
    ReduceCpus {
        /// The gauntlet or tournament.
        run: RunId,
        /// Thousandths of a CPU.
        cpu_milli: u32,
    },
    /// Forgets an ended run and registers another under its id: both happen or neither. Returns [`Reply::RunAccepted`].
    ReplaceRun {
        /// The id of both.
        run: RunId,
        /// The queue that the items of the new run go to.
        queue: QueueName,
        /// The spec of the new run. It has no pool.
        #[serde(with = "crate::by_name")]
        spec: RunSpec,
        /// As in [`Self::SubmitRunAfter`].
        after: Vec<RunId>,
        /// As in [`Self::SubmitRunAfterTests`].
        tests: Vec<RunId>,
    },
    /// Records the UID of a namespace, or decides about the data of a deleted one. Returns [`Reply::Done`].
    ChangeNamespace {
        /// The namespace, such as `namespace:lab` or the deleted `namespace:lab:5b1c09ae`.
        scope: QueueName,
        /// The change.
        change: NamespaceChange,
    },
    /// Adds the report of a node to the accounts, or deals with a budget. Returns [`Reply::Done`], also for a repeat.
    ChangeUsage(UsageChange),
    /// Like [`Self::SubmitRunAfter`], but some of those runs must promote. Returns [`Reply::RunAccepted`].
    SubmitRunAfterTests {
        /// Its id.
        run: RunId,
        /// The queue that its items go to.
        queue: QueueName,
        /// The spec of the run.
        #[serde(with = "crate::by_name")]
        spec: RunSpec,
        /// The program that must learn how the run ends, if there is one.
        owner: Option<Owner>,
        /// As in [`Self::SubmitRunAfter`].
        after: Vec<RunId>,
        /// The gauntlets among them whose verdict must be a promotion. After any other, this run fails.
        tests: Vec<RunId>,
    },
}

/// The effect of a command on the work in the cluster. Full queues and full disks refuse some classes only.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandClass {
    /// It brings work that the queue does not have yet.
    Brings,
    /// It takes work, or changes how work is dealt with.
    Begins,
    /// It keeps what is held or ends work. It must be carried out however full everything is, and a repeat
    /// of it does no harm.
    Settles,
    /// It lets go of something other than work, or lets time pass.
    Upkeep,
}

impl CommandClass {
    /// Whether a reserve is kept for such commands, so that a flood of new work never ends the leases of
    /// work that is on its way.
    #[must_use]
    pub const fn has_reserve(self) -> bool {
        match self {
            Self::Settles | Self::Upkeep => true,
            Self::Brings | Self::Begins => false,
        }
    }
}

impl Command {
    /// Returns the command with its caller, if it is rare and may cause events. The thousands of commands a second that move
    /// items stay as they are.
    #[must_use]
    pub fn by(self, caller: &CallerName) -> Self {
        let inner = if let Self::InSession { command, .. } = &self { command } else { &self };
        match inner {
            Self::Enqueue(_)
            | Self::Claim(_)
            | Self::ClaimItem { .. }
            | Self::Start { .. }
            | Self::Heartbeat { .. }
            | Self::Complete { .. }
            | Self::Fail { .. }
            | Self::Decline { .. }
            | Self::Keep { .. }
            | Self::Provenance(_)
            | Self::ChangeUsage(UsageChange::Report { .. })
            | Self::Release { .. } => self,
            _ => Self::By { caller: caller.clone(), command: Box::new(self) },
        }
    }

    /// Its effect on the work in the cluster. Follow-up items of a completion do not count as new: they
    /// come in the place of the item that ends.
    #[must_use]
    pub fn class(&self) -> CommandClass {
        match self {
            Self::Enqueue(_)
            | Self::EnqueueArray { .. }
            | Self::SubmitRun { .. }
            | Self::SubmitOwnedRun { .. }
            | Self::SubmitRunAfter { .. }
            | Self::SubmitRunAfterTests { .. }
            | Self::ReplaceRun { .. }
            | Self::ChangeTraining { change: TrainingChange::Start { .. }, .. }
            | Self::ChangeOptimization { change: OptimizationChange::Start { .. }, .. } => CommandClass::Brings,
            Self::AdvanceRun { advance, .. } if advance.enqueue.is_empty() => CommandClass::Upkeep,
            Self::StepJob { most: 0, .. } => CommandClass::Upkeep,
            Self::AdvanceRun { .. } | Self::StepJob { .. } | Self::CopyPair { .. }
            | Self::ChangeRatings { change: RatingsChange::Import { .. }, .. } => CommandClass::Brings,
            Self::InSession { command, .. } | Self::By { command, .. } => command.class(),
            Self::Claim(_)
            | Self::ClaimItem { .. }
            | Self::Redrive { .. }
            | Self::RetryRun { .. }
            | Self::RetryLost { .. }
            | Self::RetryFrom { .. }
            | Self::RetryWith { .. }
            | Self::ExtendRun { .. }
            | Self::SetQueue { .. }
            | Self::RemoveQueue { .. }
            | Self::SetCapacity { .. }
            | Self::DrainNode { .. }
            | Self::ChangeRun { .. }
            | Self::ReduceCpus { .. }
            | Self::RecordIncident { .. }
            | Self::Notify(NotifyChange::Send(_))
            | Self::ChangeTraining { .. }
            | Self::ChangeOptimization { .. }
            | Self::OpenSession => CommandClass::Begins,
            Self::Start { .. }
            | Self::Heartbeat { .. }
            | Self::Complete { .. }
            | Self::Fail { .. }
            | Self::Decline { .. }
            | Self::Release { .. }
            | Self::Cancel { .. }
            | Self::CancelArray { .. }
            | Self::CancelTask { .. }
            | Self::FailDeclinedRun(_)
            | Self::CancelRun { .. }
            | Self::DisownRun { .. } => CommandClass::Settles,
            Self::ExpireNode { .. }
            | Self::CloseSession { .. }
            // The holder of a lock renews it by an acquisition.
            | Self::LockAcquire { .. }
            | Self::LockLeave { .. }
            | Self::LockRelease { .. }
            | Self::ForgetRun { .. }
            | Self::Tick
            | Self::InitCluster { .. }
            | Self::ChangeMembers { .. }
            | Self::ChangeMode(_)
            | Self::ChangeRatings { .. }
            | Self::SetHealth(_)
            // People must hear of a full disk.
            | Self::Notify(_)
            | Self::ChangeAccess(_)
            | Self::ChangeNamespace { .. }
            | Self::ChangeUsage(_)
            // A task ends only when its output is in the catalog.
            | Self::ChangeData(_)
            | Self::PackResults { .. }
            | Self::PackGames { .. }
            | Self::Keep { .. }
            | Self::Provenance(_)
            | Self::RaiseFormat { .. } => CommandClass::Upkeep,
        }
    }
}

/// A request for work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The node that claims.
    pub node: NodeId,
    /// Capabilities of the node. It only gets items whose `work_type` is in `work_types`.
    pub capabilities: BTreeSet<String>,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// Work types that it accepts; if empty, any type.
    pub work_types: BTreeSet<String>,
    /// At most this many items, 1 to [`crate::limits::CLAIM_ITEMS_MAX`].
    pub limit: u32,
    /// Length of the lease.
    pub lease: Span,
}

/// The result of a completed item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkResult {
    /// JSON text for people and programs, opaque to the machine.
    pub text: String,
    /// The two games, when the item was a pair of a run.
    pub pair: Option<PairResult>,
}

/// The two games of one pair, from the first contestant's side: it has White in the first game and
/// Black in the second.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PairResult {
    /// In order of play.
    pub games: [GameResult; 2],
}
