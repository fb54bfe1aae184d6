//! Events: facts about the cluster that others react to.
//!
//! The log entry that makes a change also records its event, so neither exists without the other. Events
//! are numbered without gaps, and the newest [`crate::limits::EVENTS_MAX`] are kept. Therefore only rare
//! events are recorded: the ends of thousands of short items a second would push out the failure of one.
//! The end of an item is recorded only if its submitter asked for it.

use alloc::string::String;
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::access::AccessChange;
use crate::id::{NodeId, QueueName, RunId, WorkId};
use crate::mode::{ModeChange, ModeState};
use crate::queue::item::{Cause, Status};
use crate::queue::tenant::QueueSettings;
use crate::run::RunOutcome;
use crate::run::change::RunChange;
use crate::run::report::RunKind;
use crate::time::Moment;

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
}

/// The kind of an event. Consumers can filter by it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum EventKind {
    /// [`Event::ItemDied`].
    ItemDied,
    /// [`Event::ItemEnded`].
    ItemEnded,
    /// [`Event::RunSubmitted`].
    RunSubmitted,
    /// [`Event::RunEnded`].
    RunEnded,
    /// [`Event::NodeGone`].
    NodeGone,
    /// [`Event::QueueSet`].
    QueueSet,
    /// [`Event::QueueRemoved`].
    QueueRemoved,
    /// [`Event::ArrayCancelled`].
    ArrayCancelled,
    /// [`Event::MembersChanged`].
    MembersChanged,
    /// [`Event::ClusterNamed`].
    ClusterNamed,
    /// [`Event::TermBegan`].
    TermBegan,
    /// [`Event::RunRetried`].
    RunRetried,
    /// [`Event::NodeDrained`].
    NodeDrained,
    /// [`Event::NodeResumed`].
    NodeResumed,
    /// [`Event::RunChanged`].
    RunChanged,
    /// [`Incident::SwimRecovered`].
    SwimRecovered,
    /// [`Incident::CheckoutUpdateBegan`].
    CheckoutUpdateBegan,
    /// [`Event::ModeChanged`].
    ModeChanged,
    /// [`Incident::ElectionReset`].
    ElectionReset,
    /// [`Incident::LeaderForced`].
    LeaderForced,
    /// [`Event::AccessChanged`].
    AccessChanged,
}

impl EventKind {
    /// All kinds.
    pub const ALL: [Self; 21] = [
        Self::ItemDied,
        Self::ItemEnded,
        Self::RunSubmitted,
        Self::RunEnded,
        Self::NodeGone,
        Self::QueueSet,
        Self::QueueRemoved,
        Self::ArrayCancelled,
        Self::MembersChanged,
        Self::ClusterNamed,
        Self::TermBegan,
        Self::RunRetried,
        Self::NodeDrained,
        Self::NodeResumed,
        Self::RunChanged,
        Self::SwimRecovered,
        Self::CheckoutUpdateBegan,
        Self::ModeChanged,
        Self::ElectionReset,
        Self::LeaderForced,
        Self::AccessChanged,
    ];

    /// The kind in lower-case words.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ItemDied => "item_died",
            Self::ItemEnded => "item_ended",
            Self::RunSubmitted => "run_submitted",
            Self::RunEnded => "run_ended",
            Self::NodeGone => "node_gone",
            Self::QueueSet => "queue_set",
            Self::QueueRemoved => "queue_removed",
            Self::ArrayCancelled => "array_cancelled",
            Self::MembersChanged => "members_changed",
            Self::ClusterNamed => "cluster_named",
            Self::TermBegan => "term_began",
            Self::RunRetried => "run_retried",
            Self::NodeDrained => "node_drained",
            Self::NodeResumed => "node_resumed",
            Self::RunChanged => "run_changed",
            Self::SwimRecovered => "swim_recovered",
            Self::CheckoutUpdateBegan => "checkout_update_began",
            Self::ModeChanged => "mode_changed",
            Self::ElectionReset => "election_reset",
            Self::LeaderForced => "leader_forced",
            Self::AccessChanged => "access_changed",
        }
    }

    /// The kind that these words name, if they name one.
    #[must_use]
    pub fn named(words: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == words)
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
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
            Self::QueueSet { .. } => EventKind::QueueSet,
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
            Self::OnNode { incident, node: _ } => match incident {
                Incident::ElectionReset => EventKind::ElectionReset,
                Incident::LeaderForced { .. } => EventKind::LeaderForced,
                Incident::SwimRecovered { .. } => EventKind::SwimRecovered,
                Incident::CheckoutUpdateBegan { .. } => EventKind::CheckoutUpdateBegan,
            },
        }
    }
}
