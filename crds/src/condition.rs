//! The closed lists of condition types and reasons.
//!
//! The lists are closed in code and open in the schema, so that a newer controller can write a status with
//! older installed definitions.

use core::fmt;

/// The types of conditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConditionType {
    /// True once the run has ended with a result, as for `batch/v1` Jobs. It never becomes false again.
    Complete,
    /// True once the run has ended without a result. It never becomes false again.
    Failed,
    /// True while workers hold items of the run; unknown while the agents do not reply.
    Running,
    /// True while the controller cannot read the object, for example because it was stored before its
    /// definition became stricter. Absent from objects that were always readable.
    Malformed,
}

impl ConditionType {
    /// Conditions of every readable object, in the order in which they are written.
    pub const ALWAYS: [Self; 3] = [Self::Complete, Self::Failed, Self::Running];

    /// The word in the object.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Complete => "Complete",
            Self::Failed => "Failed",
            Self::Running => "Running",
            Self::Malformed => "Malformed",
        }
    }
}

impl fmt::Display for ConditionType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The reasons for conditions. All conditions that come from one observation have the same reason, which
/// also appears in the printed column, in events and in metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reason {
    /// No worker holds an item now, and no other reason for the wait is known.
    WaitingForWorkers,
    /// The first waiting item cannot be claimed before a certain time, such as after a failed attempt.
    Delayed,
    /// The first waiting item depends on unfinished items.
    Dependencies,
    /// A worker holds another item from the group of the first waiting item, or such an item is ahead of
    /// it.
    GroupBusy,
    /// A person has suspended the run.
    Suspended,
    /// Workers hold as many items of the queue as its settings allow.
    QueueMaxRunning,
    /// The held items of the queue use as much GPU as its settings allow.
    QueueMaxGpu,
    /// No node is large enough for the first waiting item.
    NoNodeLargeEnough,
    /// No known node has the capabilities and labels that the first waiting item needs.
    NoCapableNode,
    /// The nodes that could run the first waiting item lack the folder that it runs in.
    NoFolder,
    /// The nodes that could run the first waiting item are drained.
    Drained,
    /// The nodes that could run the first waiting item have too few free resources now.
    NoRoom,
    /// Other items are ahead of the first waiting item.
    InLine,
    /// The first waiting item is next, but no suitable node has asked for work.
    NoClaimer,
    /// Workers hold items.
    ItemsRunning,
    /// The run is about to be submitted. The status names the agents before they get the run.
    Submitting,
    /// No agent replied. Accepted work continues; only this status is not updated.
    AgentsUnreachable,
    /// The agents replied that they have no leader, are stopping, or did not commit in time.
    AgentsUnavailable,
    /// The agents refused the controller's token.
    AgentsUnauthorized,
    /// The agents' reply did not come from RingRift, or reported an internal error.
    AgentsFaulty,
    /// The controller and the agents have different versions, and one of them does not know a field of the
    /// other. The run is submitted again until the versions match.
    VersionsDiffer,
    /// The run was submitted, but the agents do not know it: they have lost their data, or belong to
    /// another cluster. It is not submitted again automatically.
    RunLost,
    /// The queue is full. The run is submitted again, or continues, as soon as there is room.
    QueueFull,
    /// The queue does not exist. The run is submitted again until somebody creates the queue.
    QueueUnknown,
    /// All tasks of a Job succeeded.
    TasksSucceeded,
    /// A Gauntlet's candidate passed its test against every baseline.
    CandidatePromoted,
    /// A Gauntlet's candidate failed its test against a baseline.
    CandidateRejected,
    /// A Gauntlet's tests did not decide within the allowed number of pairs.
    CandidateInconclusive,
    /// A Tournament's last pair was played.
    PairsPlayed,
    /// A task failed for good, after all its attempts.
    TasksFailed,
    /// Too many pairs gave no score, or a baseline broke down in too many games.
    PairUnplayable,
    /// A run that it waited for failed or was cancelled.
    DependencyFailed,
    /// The run failed for a reason that this controller does not know; see the message.
    RunFailed,
    /// A user cancelled the run.
    Cancelled,
    /// The object breaks a rule or cannot be read. Create a new one.
    SpecInvalid,
    /// The controller can read the object again.
    SpecReadable,
    /// The agents refused the spec. Create a new object.
    SpecRefused,
}

impl Reason {
    /// All reasons. This list bounds the number of label values in metrics.
    pub const ALL: [Self; 37] = [
        Self::WaitingForWorkers,
        Self::Delayed,
        Self::Dependencies,
        Self::GroupBusy,
        Self::Suspended,
        Self::QueueMaxRunning,
        Self::QueueMaxGpu,
        Self::NoNodeLargeEnough,
        Self::NoCapableNode,
        Self::NoFolder,
        Self::Drained,
        Self::NoRoom,
        Self::InLine,
        Self::NoClaimer,
        Self::ItemsRunning,
        Self::Submitting,
        Self::AgentsUnreachable,
        Self::AgentsUnavailable,
        Self::AgentsUnauthorized,
        Self::AgentsFaulty,
        Self::VersionsDiffer,
        Self::RunLost,
        Self::QueueFull,
        Self::QueueUnknown,
        Self::TasksSucceeded,
        Self::CandidatePromoted,
        Self::CandidateRejected,
        Self::CandidateInconclusive,
        Self::PairsPlayed,
        Self::TasksFailed,
        Self::PairUnplayable,
        Self::DependencyFailed,
        Self::RunFailed,
        Self::Cancelled,
        Self::SpecInvalid,
        Self::SpecReadable,
        Self::SpecRefused,
    ];

    /// The word in the object.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::WaitingForWorkers => "WaitingForWorkers",
            Self::Delayed => "Delayed",
            Self::Dependencies => "Dependencies",
            Self::GroupBusy => "GroupBusy",
            Self::Suspended => "Suspended",
            Self::QueueMaxRunning => "QueueMaxRunning",
            Self::QueueMaxGpu => "QueueMaxGpu",
            Self::NoNodeLargeEnough => "NoNodeLargeEnough",
            Self::NoCapableNode => "NoCapableNode",
            Self::NoFolder => "NoFolder",
            Self::Drained => "Drained",
            Self::NoRoom => "NoRoom",
            Self::InLine => "InLine",
            Self::NoClaimer => "NoClaimer",
            Self::ItemsRunning => "ItemsRunning",
            Self::Submitting => "Submitting",
            Self::AgentsUnreachable => "AgentsUnreachable",
            Self::AgentsUnavailable => "AgentsUnavailable",
            Self::AgentsUnauthorized => "AgentsUnauthorized",
            Self::AgentsFaulty => "AgentsFaulty",
            Self::VersionsDiffer => "VersionsDiffer",
            Self::RunLost => "RunLost",
            Self::QueueFull => "QueueFull",
            Self::QueueUnknown => "QueueUnknown",
            Self::TasksSucceeded => "TasksSucceeded",
            Self::CandidatePromoted => "CandidatePromoted",
            Self::CandidateRejected => "CandidateRejected",
            Self::CandidateInconclusive => "CandidateInconclusive",
            Self::PairsPlayed => "PairsPlayed",
            Self::TasksFailed => "TasksFailed",
            Self::PairUnplayable => "PairUnplayable",
            Self::DependencyFailed => "DependencyFailed",
            Self::RunFailed => "RunFailed",
            Self::Cancelled => "Cancelled",
            Self::SpecInvalid => "SpecInvalid",
            Self::SpecReadable => "SpecReadable",
            Self::SpecRefused => "SpecRefused",
        }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
