//! The states and reasons of the core, in the words of replies.

use ringrift_core::queue::item::{Cause, Status};
use ringrift_core::queue::why::Reason;
use ringrift_core::run::{self, report};
use ringrift_wire::{run as wire, work};

pub fn run_kind(kind: report::RunKind) -> wire::RunKind {
    match kind {
        report::RunKind::Job => wire::RunKind::Job,
        report::RunKind::Gauntlet => wire::RunKind::Gauntlet,
        report::RunKind::Tournament => wire::RunKind::Tournament,
    }
}

pub fn phase(phase: report::Phase) -> wire::Phase {
    match phase {
        report::Phase::Active => wire::Phase::Active,
        report::Phase::Succeeded => wire::Phase::Succeeded,
        report::Phase::Failed => wire::Phase::Failed,
        report::Phase::Cancelled => wire::Phase::Cancelled,
    }
}

pub fn verdict(verdict: run::Verdict) -> wire::Verdict {
    match verdict {
        run::Verdict::Promote => wire::Verdict::Promote,
        run::Verdict::Reject => wire::Verdict::Reject,
        run::Verdict::Inconclusive => wire::Verdict::Inconclusive,
    }
}

pub fn decision(decision: run::DecisionKind) -> wire::Decision {
    match decision {
        run::DecisionKind::AcceptH1 => wire::Decision::AcceptH1,
        run::DecisionKind::AcceptH0 => wire::Decision::AcceptH0,
        run::DecisionKind::Inconclusive => wire::Decision::Inconclusive,
    }
}

pub fn item_status(status: Status) -> work::ItemStatus {
    match status {
        Status::Delayed => work::ItemStatus::Delayed,
        Status::Blocked => work::ItemStatus::Blocked,
        Status::Ready => work::ItemStatus::Pending,
        Status::Claimed => work::ItemStatus::Claimed,
        Status::Running => work::ItemStatus::Running,
        Status::Completed => work::ItemStatus::Completed,
        Status::Dead => work::ItemStatus::Failed,
        Status::Cancelled => work::ItemStatus::Cancelled,
    }
}

pub fn death_cause(cause: Cause) -> work::DeathCause {
    match cause {
        Cause::Final => work::DeathCause::Final,
        Cause::AttemptsFailed => work::DeathCause::AttemptsFailed,
        Cause::AttemptTimeout => work::DeathCause::AttemptTimeout,
        Cause::NodeLost => work::DeathCause::NodeLost,
        Cause::PendingTimeout => work::DeathCause::PendingTimeout,
        Cause::TotalTimeout => work::DeathCause::TotalTimeout,
        Cause::Dependency(_) => work::DeathCause::Dependency,
        Cause::NeverStarted => work::DeathCause::NeverStarted,
    }
}

pub fn pending(reason: &Reason) -> work::Pending {
    let numbers = reason.numbers().into_iter();
    work::Pending {
        reason: pending_reason(reason),
        message: reason.to_string(),
        numbers: numbers.map(|(name, number)| (name.to_owned(), number)).collect(),
        about: reason.about(),
    }
}

pub fn pending_reason(reason: &Reason) -> work::PendingReason {
    match reason {
        Reason::Delayed { .. } => work::PendingReason::Delayed,
        Reason::SettingUp { .. } => work::PendingReason::SettingUp,
        Reason::Suspended { .. } => work::PendingReason::Suspended,
        Reason::AfterRun { .. } => work::PendingReason::AfterRun,
        Reason::Dependencies { .. } => work::PendingReason::Dependencies,
        Reason::GroupBusy { .. } => work::PendingReason::GroupBusy,
        Reason::QueueFull { .. } => work::PendingReason::QueueFull,
        Reason::QueueMaxRunning { .. } => work::PendingReason::QueueMaxRunning,
        Reason::QueueMaxGpu { .. } => work::PendingReason::QueueMaxGpu,
        Reason::NoNodeLargeEnough { .. } => work::PendingReason::NoNodeLargeEnough,
        Reason::NoCapableNode { .. } => work::PendingReason::NoCapableNode,
        Reason::NoFolder { .. } => work::PendingReason::NoFolder,
        Reason::Runners { .. } => work::PendingReason::Runners,
        Reason::Drained { .. } => work::PendingReason::Drained,
        Reason::NoRoom { .. } => work::PendingReason::NoRoom,
        Reason::ArrayFull { .. } => work::PendingReason::ArrayFull,
        Reason::Full { .. } => work::PendingReason::Full,
        Reason::TooHeavy { .. } => work::PendingReason::TooHeavy,
        Reason::InLine { .. } | Reason::Capped(..) => work::PendingReason::InLine,
        Reason::Avoids(_) | Reason::Prefers(_) | Reason::AbsentHolders(_) => {
            work::PendingReason::Delayed
        }
        Reason::Unhealthy(_) => work::PendingReason::ClusterUnhealthy,
        Reason::Deadlock(_) => work::PendingReason::Deadlock,
        Reason::NoClaimer { .. } => work::PendingReason::NoClaimer,
    }
}
