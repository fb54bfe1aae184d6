//! The report of a run: counts, figures and one sentence. The API, the command line and Kubernetes all show
//! this report, so they always agree.

use alloc::string::String;
use alloc::vec::Vec;

pub use ringrift_stats::words::difference;

pub mod course;
mod figures;
pub mod nodes;
mod sentence;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

use crate::queue::why::Reason;
use crate::run::{DecisionKind, Run, RunOutcome, RunSpec, Verdict};

/// Unfinished items of one run.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct RunItems {
    /// All of them.
    pub outstanding: u64,
    /// Items that a worker has started.
    pub running: u64,
    /// Whether the run's queue is full for items of its kind.
    pub crowded: bool,
}

impl RunItems {
    /// Whether the run has no items because its queue is full. It continues when there is room.
    #[must_use]
    pub const fn wait_for_room(&self) -> bool {
        self.outstanding == 0 && self.crowded
    }
}

/// The kind of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunKind {
    /// The same task, a number of times.
    Job,
    /// One candidate against baselines.
    Gauntlet,
    /// Everyone against everyone.
    Tournament,
}

impl RunKind {
    /// Returns the kind of a run with this spec.
    #[must_use]
    pub const fn of(spec: &RunSpec) -> Self {
        match spec {
            RunSpec::Job(_) => Self::Job,
            RunSpec::Gauntlet(_) => Self::Gauntlet,
            RunSpec::Tournament(_) => Self::Tournament,
        }
    }
}

/// The phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// Items are played or wait.
    Active,
    /// It did its work. A gauntlet succeeds with any verdict.
    Succeeded,
    /// It cannot.
    Failed,
    /// A person ended it.
    Cancelled,
}

impl Phase {
    /// Returns the phase of a run with this outcome; `None` means that it has not ended.
    #[must_use]
    pub const fn of(outcome: Option<&RunOutcome>) -> Self {
        match outcome {
            None => Self::Active,
            Some(RunOutcome::Verdict(_) | RunOutcome::Standings | RunOutcome::Succeeded) => {
                Self::Succeeded
            }
            Some(RunOutcome::Failed { .. }) => Self::Failed,
            Some(RunOutcome::Cancelled) => Self::Cancelled,
        }
    }
}

impl Verdict {
    /// The word for it: `promote`, `reject`, `inconclusive`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Promote => "promote",
            Self::Reject => "reject",
            Self::Inconclusive => "inconclusive",
        }
    }
}

/// A run as people see it. No figure is ever NaN or infinite.
#[derive(Debug, Clone, PartialEq)]
pub struct RunReport {
    /// Its kind.
    pub kind: RunKind,
    /// Its phase.
    pub phase: Phase,
    /// Items done: pairs accepted, or tasks ended well.
    pub done: u64,
    /// Items to do at most: tasks, or pairs. A decided match-up needs no more than it has, so that
    /// `done` reaches `total` when the run ends by itself.
    pub total: u64,
    /// Items that a worker has started.
    pub running: u64,
    /// Items that failed for good, pairs played again included.
    pub failed: u64,
    /// The state of the run in one sentence.
    pub message: String,
    /// A gauntlet's verdict.
    pub verdict: Option<Verdict>,
    /// The reason in one word, if it failed.
    pub reason: Option<String>,
    /// Each match-up of a gauntlet or tournament.
    pub matchups: Vec<MatchupReport>,
    /// A tournament's table, best first.
    pub standings: Vec<Standing>,
}

/// One match-up, from the first contestant's side. All figures use the pairs up to the decision; while
/// there is none, they use the pairs from index 0 to the first missing one.
#[derive(Debug, Clone, PartialEq)]
pub struct MatchupReport {
    /// Names of the two contestants.
    pub contestants: [String; 2],
    /// Pairs accepted, those beyond the decision included.
    pub pairs_done: u32,
    /// Pairs that the figures rest on.
    pub pairs_used: u32,
    /// Pairs that may be needed at most.
    pub pairs_max: u32,
    /// Pairs that an undecided test still needs on average, if the contestants are as different as they
    /// look now.
    pub pairs_expected: Option<u32>,
    /// Pairs lost twice, lost and drawn, level, won and drawn, won twice.
    pub pentanomial: [u32; 5],
    /// Games won.
    pub wins: u32,
    /// Games drawn.
    pub draws: u32,
    /// Games lost.
    pub losses: u32,
    /// Points per game, 0 to 1; 0.5 before the first pair.
    pub score: f64,
    /// Elo difference; `None` when all points were won or lost.
    ///
    /// This and the next three figures depend on how the record came about ([`ringrift_stats::Estimate`]).
    /// While it grows, the interval stays valid however often it is looked at. After a sequential test has
    /// stopped, it corrects for the early stop.
    pub elo: Option<f64>,
    /// Lower end of its 95 % interval; `None` when there is none.
    pub elo_lower: Option<f64>,
    /// Upper end of its 95 % interval; `None` when there is none.
    pub elo_upper: Option<f64>,
    /// Likelihood that the first contestant is the stronger, 0 to 1; `None` while the record grows.
    pub los: Option<f64>,
    /// Log-likelihood ratio of a gauntlet's sequential test.
    pub llr: Option<f64>,
    /// Its bounds, lower first.
    pub llr_bounds: Option<[f64; 2]>,
    /// How it was decided.
    pub decision: Option<DecisionKind>,
}

/// A line of a tournament's table.
#[derive(Debug, Clone, PartialEq)]
pub struct Standing {
    /// The contestant.
    pub name: String,
    /// From 1; equal players share it.
    pub place: usize,
    /// A win is 1, a draw 0.5.
    pub points: f64,
    /// Games played.
    pub games: u32,
    /// Games won.
    pub wins: u32,
    /// Games drawn.
    pub draws: u32,
    /// Games lost.
    pub losses: u32,
    /// Elo against all others together; `None` before the end, or if it won or lost all.
    pub elo: Option<f64>,
    /// Lower end of its 95 % interval, if there is one.
    pub elo_lower: Option<f64>,
    /// Upper end of that interval, if there is one.
    pub elo_upper: Option<f64>,
}

/// The end of a gauntlet with one baseline, in a form that can be kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Judgement {
    /// The verdict.
    pub verdict: Verdict,
    /// The pairs that it rests on.
    pub pairs: u32,
    /// The difference in whole Elo, and the lower and upper end of its interval.
    pub elo: [Option<i32>; 3],
}

impl Judgement {
    /// `None` unless the run has a verdict.
    #[expect(clippy::cast_possible_truncation, reason = "differences have a few digits")]
    pub(crate) fn of(run: &Run) -> Option<Self> {
        let report = report(run, RunItems::default());
        let matchup = report.matchups.first()?;
        let elo = [matchup.elo, matchup.elo_lower, matchup.elo_upper]
            .map(|elo| elo.map(|elo| (elo + 0.5_f64.copysign(elo)) as i32));
        Some(Self { verdict: report.verdict?, pairs: matchup.pairs_used, elo })
    }
}

/// Returns the report of `run`, whose items in the queue are `items`.
#[must_use]
pub fn report(run: &Run, items: RunItems) -> RunReport {
    explained(run, items, None)
}

/// The same, with the reason for which the first of its items waits while none runs.
#[must_use]
pub fn explained(run: &Run, items: RunItems, waits: Option<&Reason>) -> RunReport {
    let matchups = figures::matchups(run);
    let standings = figures::standings(&run.spec, &matchups);
    let (done, total) = progress(run, &matchups);
    let (verdict, reason) = match &run.outcome {
        Some(RunOutcome::Verdict(verdict)) => (Some(*verdict), None),
        Some(RunOutcome::Failed { reason, message: _ }) => (None, Some(reason.clone())),
        Some(RunOutcome::Standings | RunOutcome::Succeeded | RunOutcome::Cancelled) | None => {
            (None, None)
        }
    };
    let mut report = RunReport {
        kind: RunKind::of(&run.spec),
        phase: Phase::of(run.outcome.as_ref()),
        done,
        total,
        running: items.running,
        failed: run.failures_count,
        message: String::new(),
        verdict,
        reason,
        matchups,
        standings,
    };
    report.message = sentence::of(&report, run.outcome.as_ref(), items, waits);
    if run.outcome.is_none() && run.ledger.games.is_full() {
        report.message +=
            "; it waits until its games are stored: check the disks and the leader's log";
    }
    report
}

/// Items done and items to do at most.
fn progress(run: &Run, matchups: &[MatchupReport]) -> (u64, u64) {
    if let RunSpec::Job(spec) = &run.spec {
        return (run.ledger.tasks_done.into(), spec.completions.into());
    }
    let done = |matchup: &MatchupReport| u64::from(matchup.pairs_done);
    let total = |matchup: &MatchupReport| match matchup.decision {
        Some(_) => done(matchup),
        None => u64::from(matchup.pairs_max),
    };
    (matchups.iter().map(done).sum(), matchups.iter().map(total).sum())
}
