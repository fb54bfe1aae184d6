//! A run: what a Job, Gauntlet or Tournament is inside the agents. A spec, the planner's state, the
//! ledger of accepted results, an outcome.

pub mod change;
pub mod copies;
mod data;
mod extension;
pub mod games;
pub mod ledger;
pub mod packing;
pub(crate) mod repeats;
pub mod report;
pub mod tasks;
#[cfg(test)]
mod tests;
pub mod trial;

use alloc::string::String;
use alloc::vec::Vec;

pub use ledger::{
    Ending, Faults, GameResult, Ledger, Pair, Pairs, RunnerChecks, ScoredGame, Tally,
};
pub use parameters::Parameters;
pub use ringrift_spec::engine_options::EngineOptions;
pub use ringrift_spec::gauntlet::stored::{GauntletSpec, Hypotheses, Stop};
pub use ringrift_spec::job::blobs as stored;
pub use ringrift_spec::job::parameters;
pub use ringrift_spec::job::stored::{JobSpec, Task};
pub use ringrift_spec::play::book;
pub use ringrift_spec::play::opening;
pub use ringrift_spec::play::rules;
pub use ringrift_spec::play::runner_option;
pub use ringrift_spec::play::seats;
pub use ringrift_spec::play::stored::{Contestant, Limit, Openings, Play};
pub use ringrift_spec::program::placeholder::Braces;
pub use ringrift_spec::run::matchup;
pub use ringrift_spec::run::pins;
pub use ringrift_spec::run::program::Program;
pub use ringrift_spec::run::stored::RunSpec;
pub use ringrift_spec::run::validate;
pub use ringrift_spec::tournament::stored::TournamentSpec;
pub use ringrift_stats::{Score, Sprt, SprtModel};
use serde::{Deserialize, Serialize};

use crate::id::{QueueName, RunId};
use crate::queue::item::{NewItem, Origin};
use crate::time::Moment;

/// A run as the machine holds it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Its id.
    pub id: RunId,
    /// The queue that its items go to.
    pub queue: QueueName,
    /// The spec.
    #[serde(with = "crate::by_name")]
    pub spec: RunSpec,
    /// Grows with every change of the run: results, failures, planner steps.
    pub version: u64,
    /// When it was submitted.
    pub submitted: Moment,
    /// When it ended.
    pub ended: Option<Moment>,
    /// The state of the planner.
    pub plan: PlanState,
    /// The accepted results: pairs of a match, tasks of a Job.
    pub ledger: Ledger,
    /// Items that died and that the planner has not yet dealt with.
    pub fallen: Vec<Fallen>,
    /// The first failures, at most [`crate::limits::RUN_FAILURES_KEPT`], for people.
    pub failures: Vec<Fallen>,
    /// All failures, counted.
    pub failures_count: u64,
    /// The outcome; `None` while it is active.
    pub outcome: Option<RunOutcome>,
}

/// An item of a run that died.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fallen {
    /// Which part of the run it was.
    pub origin: Origin,
    /// Why.
    pub error: String,
}

impl Fallen {
    /// The error of a pair that was only cancelled, and so counts as no failure.
    pub(crate) const STOPPED: &str = "its test had stopped";
}

/// The state of a planner: the items that it has added, and its decisions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlanState {
    /// For each match-up (a Job has one), the next index that was not yet enqueued. Between the [trial] and the first pair
    /// there is one more number.
    pub next: Vec<u32>,
    /// For each match-up, the decision once it has fallen.
    pub decided: Vec<Option<Decision>>,
    /// For each match-up of a gauntlet, the pairs of its prefix that were tested already, counted as
    /// pairs lost twice, lost and drawn, level, won and drawn, won twice. Accepted pairs never
    /// change, so no later step needs to test them again.
    pub tested: Vec<[u32; 5]>,
}

impl PlanState {
    /// The index that the planner of a Job has come to.
    #[must_use]
    pub fn next_task(&self) -> u32 {
        self.next.first().copied().unwrap_or(0)
    }
}

impl PlanState {
    /// Number of pairs that the test has examined, from index 0 without a gap; `None` if there is no test.
    #[must_use]
    pub fn pairs_tested(&self, matchup: usize) -> Option<u32> {
        Some(self.tested.get(matchup)?.iter().copied().fold(0, u32::saturating_add))
    }
}

/// A planner's step: one command, valid for one version of the run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advance {
    /// The new planner's state.
    pub plan: PlanState,
    /// Items to enqueue.
    pub enqueue: Vec<NewItem>,
    /// How many of [`Run::fallen`], from the front, this step has dealt with.
    pub fallen_handled: u32,
    /// Match-ups whose outstanding items are cancelled, since they are decided.
    pub close: Vec<u16>,
    /// The end of the run.
    pub outcome: Option<RunOutcome>,
}

/// How a match-up was decided, always at a pair of the contiguous prefix in index order, so that
/// neither arrival order nor a fail-over can change it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The decision.
    pub kind: DecisionKind,
    /// Number of pairs, from index 0, that the decision rests on.
    pub pairs: u32,
}

/// The possible decisions of a sequential test.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DecisionKind {
    /// The first contestant is better by the upper hypothesis.
    AcceptH1,
    /// It is not.
    AcceptH0,
    /// The pairs ran out first, or another match-up rejected the candidate first.
    Inconclusive,
}

/// How a run ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunOutcome {
    /// A gauntlet's verdict on its candidate.
    Verdict(Verdict),
    /// A tournament's last pair was played.
    Standings,
    /// All tasks of a Job ended well.
    Succeeded,
    /// The run cannot end well any more.
    Failed {
        /// One word for programs: `PairUnplayable`, `TasksFailed`.
        reason: String,
        /// The reason in one sentence.
        message: String,
    },
    /// Cancelled by a person.
    Cancelled,
}

/// A gauntlet's verdict on its candidate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// The candidate passed its test against every baseline.
    Promote,
    /// The candidate failed its test against a baseline.
    Reject,
    /// Neither was shown within the allowed number of pairs.
    Inconclusive,
}
