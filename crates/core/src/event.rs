//! Events: facts about the cluster that others react to.
//!
//! The log entry that makes a change also records its event, so neither exists without the other. Events
//! are numbered without gaps, and the newest [`crate::limits::EVENTS_MAX`] are kept. Therefore only rare
//! events are recorded: the ends of thousands of short items a second would push out the failure of one.
//! The end of an item is recorded only if its submitter asked for it.

mod note;
mod table;

use alloc::boxed::Box;
use alloc::string::String;

pub use note::{NOTE_BYTES_MAX, Note};
use serde::{Deserialize, Serialize};
pub use table::{EventKind, FieldType, KindFacts, Severity};

use crate::access::AccessChange;
use crate::data::{Alarm, BlobId};
use crate::health::Absence;
use crate::id::{NodeId, QueueName, ReceiverName, RunId, WorkId};
use crate::limit_usage::LimitUsage;
use crate::mode::{ModeChange, ModeState};
use crate::queue::checkpoints::Fallback;
use crate::queue::item::{Cause, Status};
use crate::queue::tenant::QueueSettings;
use crate::run::change::RunChange;
use crate::run::report::RunKind;
use crate::run::{RunOutcome, Verdict};
use crate::time::Moment;
use crate::training::{Finding, Stage, TrainingState};
use crate::usage::{Budget, Charge};

/// An event as it is kept.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorded {
    /// Its number: one more than that of the previous event. A cluster that starts from a backup continues
    /// with numbers that the old cluster cannot have reached.
    pub seq: u64,
    /// The time of its log entry.
    pub at: Moment,
    /// The event.
    pub event: Event,
}

/// The event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Event {
    /// An item failed for good. It gets no further attempt unless somebody redrives it.
    ItemDied {
        /// The item.
        work_id: WorkId,
        /// Work type of the item.
        work_type: String,
        /// Why it died.
        cause: Cause,
        /// Attempts that were started.
        attempts: u32,
    },
    /// An item has ended whose submitter asked to be told; when it died, after
    /// [`Event::ItemDied`]. An item that is given new attempts ends again.
    ItemEnded {
        /// The item.
        work_id: WorkId,
        /// Work type of the item.
        work_type: String,
        /// How: completed, dead or cancelled.
        status: Status,
    },
    /// A run was submitted.
    RunSubmitted {
        /// The run.
        run: RunId,
        /// The kind of the run.
        kind: RunKind,
    },
    /// A run has ended, with all of its items.
    RunEnded {
        /// The run.
        run: RunId,
        /// How, with the verdict of a gauntlet.
        outcome: RunOutcome,
    },
    /// A node was lost, and its claims were ended before their leases.
    NodeGone {
        /// The node.
        node: NodeId,
        /// Claims that it lost.
        claims: u32,
    },
    /// A queue was made, or has other settings.
    QueueSet {
        /// The queue.
        queue: QueueName,
        /// Its settings from now on.
        #[serde(with = "crate::queue::tenant::UncappedSettings")]
        settings: QueueSettings,
    },
    /// A queue was removed.
    QueueRemoved {
        /// The queue.
        queue: QueueName,
    },
    /// The unfinished items of an array were cancelled.
    ArrayCancelled {
        /// The array, by its first item.
        array: WorkId,
        /// Items that this cancelled, at least one.
        items: u64,
    },
    /// The members change: this is recorded with the intention, before the change.
    MembersChanged {
        /// The Raft id that is removed for good; `None` if a member is added.
        retired: Option<u64>,
        /// Whether the cluster does it by itself.
        automatic: bool,
    },
    /// The cluster got its name: it started, or it started again from a backup.
    ClusterNamed {
        /// The name.
        cluster_id: String,
    },
    /// The first entry of another term: most likely another agent leads.
    TermBegan {
        /// The term.
        term: u64,
    },
    /// Failed tasks of a Job run again.
    RunRetried {
        /// The run.
        run: RunId,
        /// Tasks that run from now on.
        tasks: u32,
    },
    /// A node gets no new work.
    NodeDrained {
        /// The node.
        node: NodeId,
        /// Why.
        reason: String,
    },
    /// A drained node gets work again.
    NodeResumed {
        /// The node.
        node: NodeId,
    },
    /// A person changed an active run.
    RunChanged {
        /// The run.
        run: RunId,
        /// The changed settings.
        change: RunChange,
    },
    /// An agent reported something about itself.
    OnNode {
        /// The agent.
        node: NodeId,
        /// Its report.
        incident: Incident,
    },
    /// The cluster switched its modes, or its fallback.
    ModeChanged {
        /// The state from now on.
        state: ModeState,
        /// The cause.
        change: ModeChange,
    },
    /// A token was made or withdrawn, a node got or lost its identity, or the gossip key rotates.
    AccessChanged(AccessChange),
    /// A Training has come a step further.
    OfTraining {
        /// The Training.
        training: RunId,
        /// The generation, or the model of that number.
        generation: u32,
        /// The step.
        news: TrainingNews,
    },
    /// An Optimization was started.
    OptimizationStarted {
        /// The Optimization.
        optimization: RunId,
    },
    /// The last gauntlet of an Optimization has a verdict.
    OptimizationEnded {
        /// The Optimization.
        optimization: RunId,
        /// The verdict on its values.
        verdict: Verdict,
    },
    /// A node offers capacity.
    NodeCame {
        /// The node.
        node: NodeId,
        /// Whether it was lost before.
        is_back: bool,
    },
    /// The cluster is unhealthy for this cause, or with `None` healthy again.
    HealthChanged(Option<Absence>),
    /// A pair was played twice, with different games.
    PairDiffers {
        /// Its run.
        run: RunId,
        /// Its match-up.
        matchup: u16,
        /// Its index.
        index: u32,
        /// The node of the pair that counts, and that of its copy.
        nodes: [NodeId; 2],
    },
    /// A pool of ratings has new games.
    RatingsChanged {
        /// The pool.
        pool: RunId,
        /// The tournament; `None` for an import.
        run: Option<RunId>,
        /// The number of new games.
        games: u64,
    },
    /// The games of a tournament are in no pool of ratings.
    RatingsFull {
        /// The tournament.
        run: RunId,
        /// The bound that they would exceed.
        problem: String,
    },
    /// A person or a script has sent a note.
    Note(Box<Note>),
    /// A receiver of notifications has not taken a message for a day.
    ReceiverFailed {
        /// The receiver.
        receiver: ReceiverName,
        /// The numbers of the first and the last event of the message.
        events: [u64; 2],
        /// Why the last try failed.
        error: String,
    },
    /// [`Self::QueueSet`] for settings with a priority cap, which that variant cannot store.
    QueueCapped {
        /// The queue.
        queue: QueueName,
        /// Its settings from now on.
        #[serde(with = "crate::by_name")]
        settings: QueueSettings,
    },
    /// An item starts without its newest checkpoint.
    CheckpointLost {
        /// The item.
        work_id: WorkId,
        /// That checkpoint, and its substitute.
        fallback: Fallback,
    },
    /// Data is at a new risk, or safe again.
    DataAlarm(Alarm),
    /// A run, a Training or an Optimization was paused at its budget.
    BudgetReached {
        /// The run.
        run: RunId,
        /// Its limits.
        budget: Budget,
        /// Its reserved time, and the cost of that.
        spent: Charge,
    },
    /// An attempt has failed with a checkpoint that may be half-written.
    CheckpointTorn {
        /// The item.
        work_id: WorkId,
        /// That checkpoint, and its substitute.
        fallback: Fallback,
    },
}

/// A change on one node, outside of the replicated state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Incident {
    /// Its failure detector was broken and runs again.
    SwimRecovered {
        /// How often that has happened since the agent started.
        recoveries: u32,
    },
    /// It is about to move its git checkout from one commit to another.
    CheckoutUpdateBegan {
        /// The old commit.
        from: String,
        /// The new commit.
        to: String,
    },
    /// It leads, and an operator has asked for a new election.
    ElectionReset,
    /// It leads, and an operator has named its successor.
    LeaderForced {
        /// The successor.
        to: NodeId,
    },
    /// It leads, and one of its duties has begun to fail, or works again.
    Duty {
        /// The duty.
        duty: Duty,
        /// The first error; `None` if it works again.
        error: Option<String>,
    },
    /// It leads, and cannot take the next step of a Training or an Optimization.
    StepFailed {
        /// The Training or Optimization.
        of: RunId,
        /// The error.
        error: String,
    },
    /// It leads, and has blobs copied that have lost a holder.
    SyncStarted {
        /// Their number.
        blobs: u32,
    },
    /// All of them have their copies again.
    SyncCompleted {
        /// Their number.
        blobs: u32,
    },
    /// One of its GPUs has been nearly unused for a minute.
    GpuIdle {
        /// The id of the GPU.
        gpu: String,
    },
    /// It has become the leader.
    Elected {
        /// Its term.
        term: u64,
    },
    /// The leader sees it for the first time, or again after a failure.
    Online,
    /// It has found copies that do not match their digests.
    Damaged {
        /// Their place.
        place: DamagePlace,
        /// The first of them.
        blob: BlobId,
        /// Their number.
        copies: u32,
    },
    /// It leads, and the cluster has come near a limit or has reached it.
    NearLimit(Box<LimitUsage>),
}

/// The place of a damaged copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DamagePlace {
    /// The file of a blob on a node.
    File,
    /// A directory that a node has unpacked for its tasks.
    Directory,
    /// The object store.
    Store,
}

/// A duty of the leader that can fail while the cluster goes on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Duty {
    /// It takes the steps of Trainings and Optimizations.
    Planner,
    /// It keeps two copies of each blob.
    Copier,
    /// It keeps blobs and backups in the object store.
    Archiver,
}

/// The progress of a Training in one generation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum TrainingNews {
    /// The Training was started, paused or resumed, or it is complete.
    State(TrainingState),
    /// All shards are there.
    Played {
        /// Their games.
        games: u64,
        /// Their positions.
        positions: u64,
    },
    /// Shards were played again.
    Replayed {
        /// Those with the same digest.
        same: u32,
        /// Those with another one.
        other: u32,
    },
    /// The training was submitted, with this manifest.
    Began(BlobId),
    /// This model is there.
    Trained(BlobId),
    /// The gate has a verdict.
    Judged {
        /// The champion of that time.
        against: u32,
        /// The verdict.
        verdict: Verdict,
    },
    /// The champion stays.
    NotPromoted,
    /// This model is the champion.
    Promoted(BlobId),
    /// This older model is the champion again.
    RolledBack(BlobId),
    /// The model has met an older champion.
    Rated {
        /// That champion.
        against: u32,
        /// Pairs lost twice, lost and drawn, level, won and drawn, won twice.
        pairs: [u32; 5],
    },
    /// The planner has found something to react to.
    Found(Finding),
    /// The spec has this new revision. The Training was in this state.
    Updated(u32, TrainingState),
}

impl Event {
    /// Returns the kind of the event.
    #[must_use]
    pub const fn kind(&self) -> EventKind {
        match self {
            Self::ItemDied { .. } => EventKind::ItemDied,
            Self::ItemEnded { .. } => EventKind::ItemEnded,
            Self::RunSubmitted { .. } => EventKind::RunSubmitted,
            Self::RunEnded { .. } => EventKind::RunEnded,
            Self::NodeGone { .. } => EventKind::NodeGone,
            Self::QueueSet { .. } | Self::QueueCapped { .. } => EventKind::QueueSet,
            Self::QueueRemoved { .. } => EventKind::QueueRemoved,
            Self::ArrayCancelled { .. } => EventKind::ArrayCancelled,
            Self::MembersChanged { .. } => EventKind::MembersChanged,
            Self::ClusterNamed { .. } => EventKind::ClusterNamed,
            Self::TermBegan { .. } => EventKind::TermBegan,
            Self::RunRetried { .. } => EventKind::RunRetried,
            Self::NodeDrained { .. } => EventKind::NodeDrained,
            Self::NodeResumed { .. } => EventKind::NodeResumed,
            Self::RunChanged { .. } => EventKind::RunChanged,
            Self::ModeChanged { .. } => EventKind::ModeChanged,
            Self::AccessChanged(_) => EventKind::AccessChanged,
            Self::OptimizationStarted { .. } => EventKind::OptimizationStarted,
            Self::OptimizationEnded { .. } => EventKind::OptimizationEnded,
            Self::NodeCame { is_back: false, .. } => EventKind::NodeJoined,
            Self::NodeCame { is_back: true, .. } => EventKind::NodeBack,
            Self::HealthChanged(None) => EventKind::ClusterHealthy,
            Self::HealthChanged(Some(_)) => EventKind::ClusterUnhealthy,
            Self::PairDiffers { .. } => EventKind::PairDiffers,
            Self::RatingsChanged { .. } => EventKind::RatingsChanged,
            Self::RatingsFull { .. } => EventKind::RatingsFull,
            Self::CheckpointLost { .. } | Self::CheckpointTorn { .. } => EventKind::CheckpointLost,
            Self::DataAlarm(alarm) if alarm.is_clear() => EventKind::DataSafe,
            Self::DataAlarm(_) => EventKind::DataAtRisk,
            Self::BudgetReached { .. } => EventKind::BudgetReached,
            Self::Note(_) => EventKind::Note,
            Self::ReceiverFailed { .. } => EventKind::ReceiverFailed,
            Self::OfTraining { news, training: _, generation: _ } => match news {
                TrainingNews::State(_) | TrainingNews::Updated(..) => EventKind::TrainingChanged,
                TrainingNews::Played { .. } => EventKind::SelfplayComplete,
                TrainingNews::Replayed { .. } => EventKind::ShardsReplayed,
                TrainingNews::Began(_) => EventKind::TrainingStarted,
                TrainingNews::Trained(_) => EventKind::TrainingCompleted,
                TrainingNews::Judged { .. } => EventKind::EvaluationCompleted,
                TrainingNews::NotPromoted => EventKind::PromotionFailed,
                TrainingNews::Promoted(_) => EventKind::ModelPromoted,
                TrainingNews::RolledBack(_) => EventKind::ModelRolledBack,
                TrainingNews::Rated { .. } => EventKind::EloUpdated,
                TrainingNews::Found(Finding::Pace { .. }) => EventKind::EloVelocityChanged,
                TrainingNews::Found(Finding::Plateau { .. }) => EventKind::PlateauDetected,
                TrainingNews::Found(Finding::Diverged { .. }) => EventKind::TrainingDiverged,
                TrainingNews::Found(Finding::Boost { .. }) => EventKind::ExplorationBoost,
                TrainingNews::Found(
                    Finding::Drift(_) | Finding::WrongNode { .. } | Finding::NoState { .. },
                ) => EventKind::QualityDegraded,
            },
            Self::OnNode { incident, node: _ } => match incident {
                Incident::ElectionReset => EventKind::ElectionReset,
                Incident::LeaderForced { .. } => EventKind::LeaderForced,
                Incident::SwimRecovered { .. } => EventKind::SwimRecovered,
                Incident::CheckoutUpdateBegan { .. } => EventKind::CheckoutUpdateBegan,
                Incident::Duty { .. } => EventKind::DutyChanged,
                Incident::StepFailed { .. } => EventKind::StepFailed,
                Incident::SyncStarted { .. } => EventKind::DataSyncStarted,
                Incident::SyncCompleted { .. } => EventKind::DataSyncCompleted,
                Incident::GpuIdle { .. } => EventKind::GpuIdle,
                Incident::Elected { .. } => EventKind::LeaderElected,
                Incident::Online => EventKind::AgentOnline,
                Incident::Damaged { .. } => EventKind::DataDamaged,
                Incident::NearLimit(_) => EventKind::LimitNear,
            },
        }
    }

    /// The severity of its kind, or a higher one if it tells of a failure.
    #[must_use]
    pub const fn severity(&self) -> Severity {
        match self {
            Self::RunEnded { outcome: RunOutcome::Failed { .. }, .. }
            | Self::DataAlarm(Alarm { lost: 1.., .. })
            | Self::OnNode { incident: Incident::Duty { error: Some(_), .. }, .. } => {
                Severity::Error
            }
            Self::OnNode { incident: Incident::NearLimit(usage), .. } if usage.is_reached() => {
                Severity::Error
            }
            Self::Note(note) => note.severity,
            _ => self.kind().facts().severity,
        }
    }

    /// Whether it is the verdict of a gauntlet that belongs to no Training. A Training reports the verdicts of its gates itself.
    #[must_use]
    pub fn is_own_verdict(&self) -> bool {
        matches!(self, Self::RunEnded { outcome: RunOutcome::Verdict(_), run } if !Stage::Gate.is_of(run.as_str()))
    }

    /// The name that the original orchestrator has for it: one of [`KindFacts::originals`].
    #[must_use]
    pub fn original_name(&self) -> Option<&'static str> {
        match self {
            Self::RunEnded {
                outcome: RunOutcome::Failed { .. } | RunOutcome::Cancelled, ..
            } => Some("TASK_FAILED"),
            Self::RunEnded { .. } if self.is_own_verdict() => Some("EVALUATION_COMPLETED"),
            Self::ItemEnded { status: Status::Completed, work_type, .. } => {
                Some(match work_type.as_str() {
                    "selfplay" => "SELFPLAY_COMPLETE",
                    crate::queue::work_type::TRAINING => "TRAINING_COMPLETED",
                    _ => "TASK_COMPLETED",
                })
            }
            Self::ItemEnded { .. } => None,
            _ => self.kind().facts().originals.first().copied(),
        }
    }
}
