//! The words of every enum, as programs outside of this repository know them.

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use utoipa::PartialSchema;

use crate::run::{Decision, Phase, RunFailure, RunKind, SubmitOutcome, Verdict};
use crate::status::{
    ClusterHealth, ConsensusMode, MembershipMode, Part, PeerState, ReplacementWait, Role,
};
use crate::tenancy::{SessionStatus, SetOutcome};
use crate::work::{AddOutcome, Change, ClaimOutcome, DeathCause, ItemStatus, PendingReason};

/// Holds the table of an enum against `words`, which has all of it.
#[track_caller]
fn check<T>(words: &[(T, &str)])
where
    T: Clone
        + Debug
        + PartialEq
        + ToString
        + From<String>
        + Serialize
        + DeserializeOwned
        + PartialSchema,
{
    for (value, word) in words {
        assert_eq!(serde_json::to_value(value).unwrap(), *word);
        assert_eq!(serde_json::from_value::<T>((*word).into()).unwrap(), *value);
        assert_eq!(value.to_string(), *word);
    }
    let listed: Vec<&str> = words.iter().map(|(_, word)| *word).collect();
    assert_eq!(serde_json::to_value(T::schema()).unwrap()["enum"], serde_json::json!(listed));

    let later: T = serde_json::from_str(r#""of_a_later_version""#).unwrap();
    assert_eq!(format!("{later:?}"), r#"Unknown("of_a_later_version")"#);
    assert_eq!(serde_json::to_value(&later).unwrap(), "of_a_later_version", "it is kept");
}

#[test]
fn the_words_of_runs_stay() {
    check(&[(SubmitOutcome::Accepted, "accepted"), (SubmitOutcome::Exists, "exists")]);
    check(&[
        (RunKind::Job, "job"),
        (RunKind::Gauntlet, "gauntlet"),
        (RunKind::Tournament, "tournament"),
        (RunKind::Training, "training"),
        (RunKind::Optimization, "optimization"),
    ]);
    check(&[
        (Phase::Active, "active"),
        (Phase::Succeeded, "succeeded"),
        (Phase::Failed, "failed"),
        (Phase::Cancelled, "cancelled"),
    ]);
    check(&[
        (Verdict::Promote, "promote"),
        (Verdict::Reject, "reject"),
        (Verdict::Inconclusive, "inconclusive"),
    ]);
    check(&[
        (RunFailure::TasksFailed, "TasksFailed"),
        (RunFailure::PairUnplayable, "PairUnplayable"),
        (RunFailure::DependencyFailed, "DependencyFailed"),
        (RunFailure::NeedsAttention, "NeedsAttention"),
    ]);
    check(&[
        (Decision::AcceptH1, "accept_h1"),
        (Decision::AcceptH0, "accept_h0"),
        (Decision::Inconclusive, "inconclusive"),
    ]);
}

#[test]
fn the_words_of_work_items_stay() {
    check(&[(AddOutcome::Added, "added"), (AddOutcome::Exists, "exists")]);
    check(&[
        (ClaimOutcome::Claimed, "claimed"),
        (ClaimOutcome::NoWorkAvailable, "no_work_available"),
    ]);
    check(&[
        (ItemStatus::Pending, "pending"),
        (ItemStatus::Delayed, "delayed"),
        (ItemStatus::Blocked, "blocked"),
        (ItemStatus::Claimed, "claimed"),
        (ItemStatus::Running, "running"),
        (ItemStatus::Completed, "completed"),
        (ItemStatus::Failed, "failed"),
        (ItemStatus::Cancelled, "cancelled"),
    ]);
    check(&[
        (DeathCause::Final, "final"),
        (DeathCause::AttemptsFailed, "attempts_failed"),
        (DeathCause::AttemptTimeout, "attempt_timeout"),
        (DeathCause::NodeLost, "node_lost"),
        (DeathCause::PendingTimeout, "pending_timeout"),
        (DeathCause::TotalTimeout, "total_timeout"),
        (DeathCause::Dependency, "dependency"),
        (DeathCause::NeverStarted, "never_started"),
    ]);
    check(&[
        (Change::Started, "started"),
        (Change::Renewed, "renewed"),
        (Change::Kept, "kept"),
        (Change::Released, "released"),
        (Change::Completed, "completed"),
        (Change::Retrying, "retrying"),
        (Change::Failed, "failed"),
        (Change::Cancelled, "cancelled"),
        (Change::Pending, "pending"),
    ]);
    check(&[
        (PendingReason::Delayed, "delayed"),
        (PendingReason::Suspended, "suspended"),
        (PendingReason::AfterRun, "after_run"),
        (PendingReason::Dependencies, "dependencies"),
        (PendingReason::GroupBusy, "group_busy"),
        (PendingReason::SettingUp, "setting_up"),
        (PendingReason::QueueFull, "queue_full"),
        (PendingReason::QueueMaxRunning, "queue_max_running"),
        (PendingReason::QueueMaxGpu, "queue_max_gpu"),
        (PendingReason::NoNodeLargeEnough, "no_node_large_enough"),
        (PendingReason::NoCapableNode, "no_capable_node"),
        (PendingReason::NoFolder, "no_folder"),
        (PendingReason::Runners, "runners"),
        (PendingReason::Drained, "drained"),
        (PendingReason::NoRoom, "no_room"),
        (PendingReason::ArrayFull, "array_full"),
        (PendingReason::Full, "full"),
        (PendingReason::TooHeavy, "too_heavy"),
        (PendingReason::InLine, "in_line"),
        (PendingReason::NoClaimer, "no_claimer"),
        (PendingReason::ClusterUnhealthy, "cluster_unhealthy"),
        (PendingReason::Deadlock, "deadlock"),
    ]);
}

#[test]
fn the_words_of_agents_stay() {
    check(&[
        (Role::Leader, "leader"),
        (Role::Follower, "follower"),
        (Role::Candidate, "candidate"),
        (Role::Learner, "learner"),
        (Role::Stopped, "stopped"),
        (Role::Client, "client"),
    ]);
    check(&[
        (Part::Leader, "leader"),
        (Part::Voter, "voter"),
        (Part::Learner, "learner"),
        (Part::Client, "client"),
    ]);
    check(&[
        (PeerState::Alive, "alive"),
        (PeerState::Suspected, "suspected"),
        (PeerState::Failed, "failed"),
        (PeerState::Unseen, "unknown"),
    ]);
    check(&[
        (MembershipMode::Http, "http"),
        (MembershipMode::Swim, "swim"),
        (MembershipMode::Hybrid, "hybrid"),
    ]);
    check(&[
        (ConsensusMode::Bully, "bully"),
        (ConsensusMode::Raft, "raft"),
        (ConsensusMode::Hybrid, "hybrid"),
    ]);
    check(&[
        (ClusterHealth::Healthy, "healthy"),
        (ClusterHealth::Partial, "partial"),
        (ClusterHealth::Unavailable, "unavailable"),
        (ClusterHealth::Disabled, "disabled"),
    ]);
    check(&[
        (ReplacementWait::Off, "off"),
        (ReplacementWait::JustFailed, "just_failed"),
        (ReplacementWait::JustHeard, "just_heard"),
        (ReplacementWait::UnderWay, "under_way"),
        (ReplacementWait::NoMajority, "no_majority"),
        (ReplacementWait::JustChanged, "just_changed"),
        (ReplacementWait::JustReplaced, "just_replaced"),
        (ReplacementWait::NoLearner, "no_learner"),
        (ReplacementWait::WorseSpread, "worse_spread"),
        (ReplacementWait::LearnerBehind, "learner_behind"),
    ]);
}

#[test]
fn the_words_of_queues_and_sessions_stay() {
    check(&[(SetOutcome::Set, "set"), (SetOutcome::Removed, "removed")]);
    check(&[(SessionStatus::Open, "open"), (SessionStatus::Closed, "closed")]);
}
