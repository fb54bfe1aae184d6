//! From a run to a status, without asking anybody.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::{SignedDuration, Timestamp};
use ringrift_crds::condition::{ConditionType, Reason, State};
use ringrift_crds::status::{
    FAILURES_MAX, Failure, MATCHUPS_MAX, Matchup, STANDINGS_MAX, Standing, Status, Summary,
    TEXT_LENGTH_MAX,
};
use ringrift_wire::run::{
    FailureStatus, MatchupStatus, Phase, RunFailure, RunKind, RunStatus, Standing as WireStanding,
    Verdict,
};
use ringrift_wire::work::PendingReason;

use super::finding::Finding;
use crate::summary::{Summing, condition, count, cut, is_news, whole_seconds};

/// Contestants whose files are listed. `results` has at most 64 keys.
const BUILDS_MAX: usize = 60;
/// Bytes of one such list: about eight files.
const FILES_BYTES_MAX: usize = 1_024;

/// The sentence of an object whose `suspend` is true.
pub(super) const SUSPENDED: &str = "no work begins while spec.suspend is true";
/// Number of match-ups in `status.elo`.
const ELOS_LISTED_MAX: usize = 3;
/// Bytes of a name in a status.
const NAME_BYTES_MAX: usize = 128;
/// Bytes of the faults of a match-up in a status: two names and some counts.
const FAULTS_BYTES_MAX: usize = 512;

/// Returns the status after a finding. Fields that the finding does not concern stay unchanged.
pub(super) fn digest(
    before: &Status,
    generation: Option<i64>,
    suspend: bool,
    run_id: &str,
    finding: &Finding<'_>,
    now: Timestamp,
) -> Status {
    let mut status = match finding {
        Finding::Seen(run) | Finding::Impaired { run, .. } => {
            Status { cluster_id: before.cluster_id.clone(), ..figures(run) }
        }
        Finding::Claimed(claimed) => {
            // After a loss, the old status describes the lost run.
            let kept = if claimed.lost.is_some() { Status::default() } else { before.clone() };
            Status { cluster_id: Some(claimed.cluster_id.clone()), ..kept }
        }
        Finding::Waits { .. } | Finding::Away { .. } => before.clone(),
        // This is the last update, so the status must be right for ever.
        Finding::Refused { .. } => Status {
            active: before.active.map(|_| 0),
            completion_time: Some(whole_seconds(now)),
            ..before.clone()
        },
    };
    let (reason, message) = ending(finding);
    let state = state(before, &status, finding, suspend);
    let mut summing = Summing::new(&before.summary, generation, state, reason, message, now);
    if status.start_time.is_some() {
        let earlier = condition(&before.summary, ConditionType::Accepted)
            .filter(|accepted| accepted.status == "True");
        let message = match finding {
            Finding::Seen(run) | Finding::Impaired { run, .. } => {
                images(run).map(|names| format!("its pods have run {names}"))
            }
            _ => earlier.map(|accepted| accepted.message.clone()),
        };
        summing.add(
            ConditionType::Accepted,
            Some(true),
            Reason::Submitted.to_string(),
            message.unwrap_or_default(),
        );
    } else {
        summing.tell(ConditionType::Accepted, Some(false));
    }
    let is_suspended = state == State::Suspended;
    summing.plain(
        ConditionType::Suspended,
        is_suspended,
        if is_suspended { Reason::Suspended } else { Reason::AsExpected },
    );
    let has_ended = matches!(state, State::Complete | State::Failed);
    let is_at_work = matches!(finding, Finding::Impaired { .. });
    summing.flag(
        ConditionType::Stalled,
        reason.stalls() && !has_ended && !is_suspended && !is_at_work,
    );
    summing.flag(ConditionType::Complete, state == State::Complete);
    summing.flag(ConditionType::Failed, state == State::Failed);
    summing.tell(ConditionType::Finished, Some(has_ended));
    match finding {
        Finding::Away { .. } => summing.tell(ConditionType::Observed, None),
        _ => summing.plain(ConditionType::Observed, true, Reason::AsExpected),
    }
    if condition(&before.summary, ConditionType::Malformed).is_some() {
        summing.plain(ConditionType::Malformed, false, Reason::SpecReadable);
    }
    status.summary = summing.summary;
    if let Finding::Claimed(claimed) = finding {
        status.summary.controller = Some(claimed.controller.clone());
    }
    Status { run_id: Some(run_id.to_owned()), ..status }
}

fn state(before: &Status, after: &Status, finding: &Finding<'_>, suspend: bool) -> State {
    let earlier = before.summary.state.as_deref().and_then(State::parse);
    let has_begun = earlier == Some(State::Running)
        || [after.succeeded, after.failed, after.active].iter().any(|count| *count > Some(0));
    match finding {
        Finding::Refused { .. }
        | Finding::Seen(RunStatus { phase: Phase::Failed | Phase::Cancelled, .. }) => State::Failed,
        Finding::Seen(RunStatus { phase: Phase::Succeeded, .. }) => State::Complete,
        // The agents may not know of a new `suspend` yet.
        Finding::Away { .. } => earlier.unwrap_or(State::Pending),
        _ if suspend => State::Suspended,
        Finding::Seen(_) if has_begun => State::Running,
        Finding::Impaired { .. } => State::Running,
        Finding::Seen(_) | Finding::Claimed(_) | Finding::Waits { .. } => State::Pending,
    }
}

/// Whether the status must be written. A new log index alone is no reason, since it grows with other work
/// too.
pub(super) fn differs(before: &Status, after: &Status) -> bool {
    Status { log_index: before.log_index, ..after.clone() } != *before
}

/// Whether only the message differs: for example `should end in about 12 min` became `11 min`.
pub(super) fn is_reworded(before: &Status, after: &Status) -> bool {
    !is_news(&before.summary, &after.summary)
        && !differs(before, &Status { summary: before.summary.clone(), ..after.clone() })
}

/// The reason and the sentence of a finding.
pub(super) fn ending<'a>(finding: &'a Finding<'_>) -> (Reason, &'a str) {
    match finding {
        Finding::Seen(run) if run.is_exhausted() => (Reason::NeedsAttention, &run.message),
        Finding::Seen(run) if run.suspended => (Reason::Suspended, SUSPENDED),
        Finding::Seen(run) => (reason_of(run), &run.message),
        Finding::Claimed(claimed) => (Reason::Submitting, &claimed.message),
        Finding::Impaired { reason, message, .. }
        | Finding::Waits { reason, message }
        | Finding::Away { reason, message }
        | Finding::Refused { reason, message } => (*reason, message),
    }
}

/// Returns the message about a lost run, if it is new.
pub(super) fn loss<'a>(before: &Status, finding: &'a Finding<'_>) -> Option<&'a str> {
    match finding {
        Finding::Claimed(claimed) => claimed.lost.as_deref(),
        Finding::Away { reason: Reason::RunLost, message } => {
            let is_known = before.summary.reason.as_deref() == Some(Reason::RunLost.as_str());
            (!is_known).then_some(message)
        }
        Finding::Seen(_)
        | Finding::Impaired { .. }
        | Finding::Waits { .. }
        | Finding::Away { .. }
        | Finding::Refused { .. } => None,
    }
}

/// The status of an object that cannot be read: only one condition.
pub(super) fn malformed(generation: Option<i64>, error: &str, now: Timestamp) -> Status {
    let before = Summary::default();
    let message = format!("the object cannot be read: {error}");
    let mut summing =
        Summing::new(&before, generation, State::Pending, Reason::SpecInvalid, &message, now);
    summing.tell(ConditionType::Malformed, Some(true));
    Status {
        summary: Summary { conditions: summing.summary.conditions, ..Summary::default() },
        ..Status::default()
    }
}

pub(super) fn reason_of(run: &RunStatus) -> Reason {
    match &run.phase {
        Phase::Succeeded => good_end(run),
        Phase::Failed => match &run.reason {
            Some(RunFailure::TasksFailed) => Reason::TasksFailed,
            Some(RunFailure::PairUnplayable) => Reason::PairUnplayable,
            Some(RunFailure::DependencyFailed) => Reason::DependencyFailed,
            Some(RunFailure::NeedsAttention | RunFailure::Unknown(_)) | None => Reason::RunFailed,
        },
        Phase::Cancelled => Reason::Cancelled,
        Phase::Active if run.reason == Some(RunFailure::NeedsAttention) => Reason::NeedsAttention,
        // The trainer of a Training may wait for a pod while its players run.
        Phase::Active if run.kind == RunKind::Training && !run.waits.is_empty() => waiting(run),
        Phase::Active | Phase::Unknown(_) if run.running > 0 => Reason::ItemsRunning,
        Phase::Active | Phase::Unknown(_) => waiting(run),
    }
}

/// Why no item runs: the agents' first reason, or else a full queue.
fn waiting(run: &RunStatus) -> Reason {
    let Some(first) = run.waits.first() else {
        return if run.queue_full { Reason::QueueFull } else { Reason::WaitingForWorkers };
    };
    match &first.reason {
        PendingReason::Delayed => Reason::Delayed,
        PendingReason::Suspended => Reason::Suspended,
        PendingReason::Dependencies | PendingReason::AfterRun => Reason::Dependencies,
        PendingReason::GroupBusy => Reason::GroupBusy,
        // The last two are about the whole cluster.
        PendingReason::QueueFull | PendingReason::Full | PendingReason::TooHeavy => {
            Reason::QueueFull
        }
        PendingReason::QueueMaxRunning => Reason::QueueMaxRunning,
        PendingReason::QueueMaxGpu => Reason::QueueMaxGpu,
        PendingReason::NoNodeLargeEnough => Reason::NoNodeLargeEnough,
        PendingReason::NoCapableNode => Reason::NoCapableNode,
        PendingReason::NoFolder => Reason::NoFolder,
        PendingReason::Runners => {
            first.about.as_deref().and_then(Reason::parse).unwrap_or(Reason::RunnersStarting)
        }
        PendingReason::Drained => Reason::Drained,
        PendingReason::ClusterUnhealthy => Reason::ClusterUnhealthy,
        PendingReason::NoRoom => Reason::NoRoom,
        PendingReason::InLine => Reason::InLine,
        PendingReason::NoClaimer => Reason::NoClaimer,
        // Only items of arrays wait for the first, and runs have no arrays.
        PendingReason::ArrayFull
        | PendingReason::SettingUp
        | PendingReason::Deadlock
        | PendingReason::Unknown(_) => Reason::WaitingForWorkers,
    }
}

fn good_end(run: &RunStatus) -> Reason {
    match &run.kind {
        RunKind::Gauntlet | RunKind::Optimization => match &run.verdict {
            Some(Verdict::Promote) => Reason::CandidatePromoted,
            Some(Verdict::Reject) => Reason::CandidateRejected,
            Some(Verdict::Inconclusive | Verdict::Unknown(_)) | None => {
                Reason::CandidateInconclusive
            }
        },
        RunKind::Training => Reason::GenerationsSettled,
        RunKind::Tournament => Reason::PairsPlayed,
        RunKind::Job | RunKind::Unknown(_) => Reason::TasksSucceeded,
    }
}

/// Everything but the summary.
fn figures(run: &RunStatus) -> Status {
    let RunStatus {
        run_id: _,
        queue: _,
        pool,
        submitted_by: _,
        resources: _,
        command: _,
        cwd: _,
        builds: _,
        left_out: _,
        declined: _,
        warnings: _,
        images: _,
        without_image: _,
        upload: _,
        setup: _,
        output: _,
        kind: _,
        phase,
        suspended: _,
        budget: _,
        parallelism: _,
        priority: _,
        version: _,
        log_index,
        submitted_at,
        ended_at,
        done,
        total,
        running,
        failed,
        message: _,
        waits: _,
        queue_full: _,
        verdict,
        reason: _,
        matchups,
        standings,
        openings,
        failures,
        compared: _,
        results: _,
    } = run;
    // After its end, a run is observed only once. Workers may still hold items then, whose results are
    // ignored, and these must not stay in the status for ever.
    let running = if *phase == Phase::Active { *running } else { 0 };
    Status {
        log_index: Some(count(*log_index)),
        start_time: time(*submitted_at),
        completion_time: ended_at.and_then(time),
        progress: Some(format!("{done}/{total}")),
        runner_pool_name: pool.as_ref().and_then(|pool| Some(pool.split_once(':')?.1.to_owned())),
        succeeded: Some(count(*done)),
        desired: Some(count(*total)),
        active: Some(count(running)),
        failed: Some(count(*failed)),
        verdict: verdict.as_ref().map(|verdict| word(verdict.as_str())),
        results: results(run),
        elo: elo_list(matchups),
        matchups: matchups.iter().take(MATCHUPS_MAX).map(matchup).collect(),
        standings: standings.iter().take(STANDINGS_MAX).map(standing).collect(),
        openings: openings.map(|openings| openings.to_string()),
        failures: failures.iter().take(FAILURES_MAX).map(failure).collect(),
        ..Status::default()
    }
}

/// The controller is upgraded before the CRDs, which refuse a status with a new field but take a new key.
fn results(run: &RunStatus) -> BTreeMap<String, String> {
    let mut results = run.results.clone();
    if matches!(run.kind, RunKind::Gauntlet | RunKind::Tournament) {
        results.extend(elo_lead(run).map(|lead| ("eloLead".to_owned(), lead)));
    }
    // The results of an Optimization are its parameters.
    if run.kind != RunKind::Optimization
        && let Some(names) = images(run)
    {
        results.insert("image".to_owned(), names);
    }
    let contestants = run.builds.iter().flat_map(|builds| &builds.contestants);
    let benches =
        contestants.clone().filter_map(|build| Some(format!("{}: {}", build.name, build.bench?)));
    for (key, texts) in [("bench", &benches.collect()), ("warnings", &run.warnings)] {
        if run.builds.is_some() && !texts.is_empty() {
            results.insert(key.to_owned(), cut(&texts.join("; "), TEXT_LENGTH_MAX));
        }
    }
    for build in contestants.filter(|build| !build.files.is_empty()).take(BUILDS_MAX) {
        let files = Vec::from_iter(build.files.iter().map(ToString::to_string)).join(", ");
        results.insert(format!("files.{}", build.name), cut(&files, FILES_BYTES_MAX));
    }
    results
}

/// The newest is first.
fn images(run: &RunStatus) -> Option<String> {
    let all = Vec::from_iter(run.images.iter().rev().map(String::as_str)).join(", ");
    (!all.is_empty()).then(|| cut(&all, TEXT_LENGTH_MAX))
}

fn matchup(given: &MatchupStatus) -> Matchup {
    let [first, second] = &given.contestants;
    let llr = given.llr.zip(given.llr_bounds);
    Matchup {
        first: cut(first, NAME_BYTES_MAX),
        second: cut(second, NAME_BYTES_MAX),
        pairs: i64::from(given.pairs_used),
        wins: i64::from(given.wins),
        draws: i64::from(given.draws),
        losses: i64::from(given.losses),
        elo: given.difference(),
        llr: llr.map(|(llr, [lower, upper])| format!("{llr:.2} ({lower:.2}, {upper:.2})")),
        decision: given.decision.as_ref().map(|decision| word(decision.as_str())),
        faults: given.faults_in_words().map(|faults| cut(&faults, FAULTS_BYTES_MAX)),
    }
}

fn standing(given: &WireStanding) -> Standing {
    Standing {
        name: cut(&given.name, NAME_BYTES_MAX),
        points: format!("{:.1}/{}", given.points, given.games),
        wins: i64::from(given.wins),
        draws: i64::from(given.draws),
        losses: i64::from(given.losses),
    }
}

fn failure(given: &FailureStatus) -> Failure {
    Failure {
        matchup: i64::from(given.matchup),
        index: i64::from(given.index),
        error: cut(&given.error, TEXT_LENGTH_MAX),
    }
}

fn elo_list(matchups: &[MatchupStatus]) -> Option<String> {
    let known = |given: &MatchupStatus| given.difference().unwrap_or_else(|| "?".to_owned());
    let mut listed: Vec<String> = matchups.iter().take(ELOS_LISTED_MAX).map(known).collect();
    if matchups.len() > ELOS_LISTED_MAX {
        listed.push("...".to_owned());
    }
    (!listed.is_empty()).then(|| listed.join(", "))
}

/// The smallest lead of the candidate, or of a tournament's leader, over an opponent.
fn elo_lead(run: &RunStatus) -> Option<String> {
    let leader = if run.kind == RunKind::Tournament { run.standings.first() } else { None };
    let lead = |given: &MatchupStatus| {
        // A score of 0 or 100 % has no finite estimate, and only one bound.
        let elo = match (given.elo, given.elo_lower, given.elo_upper) {
            (Some(elo), _, _) => elo,
            (None, Some(_), None) => f64::INFINITY,
            (None, None, Some(_)) => f64::NEG_INFINITY,
            (None, _, _) => return None,
        };
        let [first, second] = &given.contestants;
        match leader {
            Some(leader) if leader.name == *second => Some(-elo),
            Some(leader) if leader.name != *first => None,
            Some(_) | None => Some(elo),
        }
    };
    let smallest = run.matchups.iter().filter_map(lead).min_by(f64::total_cmp)?;
    Some(format!("{smallest:+.1}"))
}

/// `accept_h1` as `AcceptH1`: enumerated values of Kubernetes are in Pascal case.
fn word(snake: &str) -> String {
    let capital = |part: &str| {
        let mut letters = part.chars();
        letters
            .next()
            .map(|first| first.to_ascii_uppercase())
            .into_iter()
            .chain(letters)
            .collect::<String>()
    };
    snake.split('_').map(capital).collect()
}

fn time(unix_seconds: f64) -> Option<Time> {
    let since = SignedDuration::try_from_secs_f64(unix_seconds).ok()?;
    Timestamp::from_second(since.as_secs()).ok().map(Time)
}
