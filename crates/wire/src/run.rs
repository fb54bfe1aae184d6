//! Runs: what the controller, the CLI and `POST /gauntlet/execute` submit ([`RunSpec`]), and what they see.

use std::collections::BTreeMap;
use std::fmt;

pub use ringrift_spec::gauntlet::http::{GauntletSpec, Hypotheses, Model, Stop};
pub use ringrift_spec::job::http::JobSpec;
pub use ringrift_spec::play::http::Play;
pub use ringrift_spec::submit::http::{Execute, IF_PROMOTED, RunSpec, Submit, default_queue};
pub use ringrift_spec::tournament::http::TournamentSpec;
use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::builds::Builds;
use crate::usage::BudgetStatus;
use crate::work::{Pending, PendingReason, Resources};

/// Reply of `POST /runs` and `POST /gauntlet/execute`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Submitted {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The agent that sent this reply.
    pub node_id: String,
    /// The run.
    pub run_id: String,
    /// `accepted`, or `exists` if the same run was submitted before.
    pub status: SubmitOutcome,
}

words! {
    /// Result of submitting a run.
    pub enum SubmitOutcome {
        /// The run is new and now stored.
        Accepted = "accepted",
        /// The same run was submitted before.
        Exists = "exists",
    }
}

/// Body of `PATCH /runs/{run_id}`. What is left out stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct ChangeRun {
    /// Change the run only if it still has this version.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<u64>,
    /// Suspends or resumes the run. Running tasks are not stopped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
    /// Tasks, or pairs of each match-up, that may wait and run at the same time.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub parallelism: Option<u32>,
    /// Priority, 0 to 100; larger numbers run first. It counts for waiting tasks too.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priority: Option<u8>,
}

/// Query of `POST /runs/{run_id}/disown`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DisownQuery {
    /// Deletes the champion of a Training too. By default it stays, as a blob with the run's id as its name.
    #[serde(default)]
    pub delete_champion: bool,
}

/// Reply of `POST /runs/{run_id}/disown`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Disowned {
    /// The run.
    pub run_id: String,
}

/// Query of `GET /owned_runs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OwnedQuery {
    /// Lists Trainings and Optimizations too. An older controller does not know their objects, and would disown them.
    #[serde(default)]
    pub loops: bool,
}

/// Reply of `GET /owned_runs`: the runs whose owner has not disowned them, active and ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OwnedRuns {
    /// The runs, sorted by id.
    pub runs: Vec<OwnedRun>,
}

/// A run and its owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OwnedRun {
    /// The run.
    pub run_id: String,
    /// The program that must learn how the run ends.
    pub owner: String,
}

/// A run as callers see it: reply of `GET /runs/{run_id}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RunStatus {
    /// The run.
    pub run_id: String,
    /// The queue of the run's items.
    pub queue: String,
    /// The pool of pods that runs its items, such as `lab:gpu`. Absent if agents run them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// The name of the token that submitted it, or `secret` for a person with the cluster's secret.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_by: Option<String>,
    /// Resources that each item of the run reserves on its node.
    #[serde(default)]
    pub resources: Resources,
    /// Its kind.
    pub kind: RunKind,
    /// The command of a Job as a shell would read it, or those of the contestants with their names, limits and
    /// options; at most 1,000 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The contestants of a gauntlet or tournament, with the digests of their files.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub builds: Option<Box<Builds>>,
    /// The directory that its programs run in. Absent if it is an uploaded or an empty one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// Nodes that could run its items, but lack `cwd`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// Names the nodes that cannot set it up or lack its program, with the error of one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub declined: Option<String>,
    /// Sentences about things that may need attention, such as nodes that differ in their packages.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The images that its pods have run, with their digests; the newest is last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<String>,
    /// Its runners whose image the agents have not learnt yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_image: Vec<String>,
    /// Digest of the uploaded directory that its programs run in.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
    /// The command that prepares that directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// Patterns of the files that are stored.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// `active`, `succeeded`, `failed` or `cancelled`.
    pub phase: Phase,
    /// Whether a user has suspended it: running work continues, and no new work starts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
    /// Its limits in GPU hours and cost, if it has any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<BudgetStatus>,
    /// Tasks, or pairs of each match-up, that may wait and run at the same time.
    #[serde(default)]
    pub parallelism: u32,
    /// Priority, 0 to 100; larger numbers run first.
    #[serde(default)]
    pub priority: u8,
    /// Increases with every change of the run.
    pub version: u64,
    /// Index of the last log entry that this reply includes.
    pub log_index: u64,
    /// Unix seconds.
    pub submitted_at: f64,
    /// Unix seconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<f64>,
    /// Finished items: accepted pairs, or tasks that succeeded.
    pub done: u64,
    /// Largest number of items that the run can need: pairs until every match-up must have ended, or tasks.
    pub total: u64,
    /// Items that workers hold now.
    pub running: u64,
    /// Items that failed permanently, including pairs that were played again.
    pub failed: u64,
    /// The state of the run in one sentence.
    pub message: String,
    /// Why the first of its waiting items waits, most important reason first. A long list has it for the newest
    /// runs only.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub waits: Vec<Pending>,
    /// True while the run has no item in its queue because the queue is full. The run continues when there
    /// is room. Absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub queue_full: bool,
    /// A gauntlet's verdict: `promote`, `reject` or `inconclusive`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
    /// Why the run failed, in one word.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<RunFailure>,
    /// Each match-up of a gauntlet or tournament.
    #[serde(default)]
    pub matchups: Vec<MatchupStatus>,
    /// A tournament's table, best first.
    #[serde(default)]
    pub standings: Vec<Standing>,
    /// The openings of a gauntlet or tournament.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub openings: Option<OpeningsStatus>,
    /// The first failures, at most 16.
    #[serde(default)]
    pub failures: Vec<FailureStatus>,
    /// The pairs that were played again to be compared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compared: Option<ComparedPairs>,
    /// The champion of a Training with its digest, or the values of an Optimization.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub results: BTreeMap<String, String>,
}

/// The pairs that were played again to be compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ComparedPairs {
    /// Those with the same games.
    pub same: u32,
    /// Those with other games. After the first one, no further pair is played twice.
    pub other: u32,
}

impl fmt::Display for ComparedPairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self { same, other: 0 } => write!(f, "{same} of {same} pairs had the same games again"),
            Self { same, other } => write!(
                f,
                "{other} of {} pairs had OTHER games: play is not repeatable, or a node is faulty; `ringrift events --kind \
                 pair_differs` names the nodes",
                same + other
            ),
        }
    }
}

impl RunStatus {
    /// Whether it is paused because its budget is used up.
    #[must_use]
    pub fn is_exhausted(&self) -> bool {
        self.phase == Phase::Active && self.budget.is_some_and(|budget| budget.exhausted)
    }

    /// Names the nodes that lack the run's directory or have declined it.
    #[must_use]
    pub fn left_out_sentence(&self) -> Option<String> {
        let nodes = match &self.left_out[..] {
            [] => return self.declined.clone(),
            [node] => format!("node {node} is left out: it lacks"),
            all @ [first, ..] => {
                format!("{} nodes, such as {first}, are left out: they lack", all.len())
            }
        };
        let declined = self.declined.as_ref().map(|it| format!("\n{it}")).unwrap_or_default();
        Some(format!(
            "{nodes} the directory {}; send it with --upload{declined}",
            self.cwd.as_ref()?
        ))
    }

    /// Why none of its items runs; `None` while one does, unless that is in a deadlock.
    #[must_use]
    pub fn standstill(&self) -> Option<&Pending> {
        let first = self.waits.first()?;
        let stands_still = self.running == 0 || first.reason == PendingReason::Deadlock;
        stands_still.then_some(first)
    }
}

words! {
    /// The kind of a run.
    pub enum RunKind {
        /// Runs one command, several times if asked.
        Job = "job",
        /// One candidate against baselines.
        Gauntlet = "gauntlet",
        /// Every player against every other.
        Tournament = "tournament",
        /// The loop of play, training and judging.
        Training = "training",
        /// The search for the strongest values of parameters.
        Optimization = "optimization",
    }
}

impl RunKind {
    /// Whether its items are pairs of games. Otherwise they are tasks.
    #[must_use]
    pub const fn has_games(&self) -> bool {
        matches!(self, Self::Gauntlet | Self::Tournament)
    }
}

words! {
    /// The phase of a run.
    pub enum Phase {
        /// Its items run or wait.
        Active = "active",
        /// The run did its work. A gauntlet succeeds with any verdict.
        Succeeded = "succeeded",
        /// The run cannot do its work.
        Failed = "failed",
        /// A user cancelled the run.
        Cancelled = "cancelled",
    }
}

words! {
    /// The verdict on a gauntlet's candidate.
    pub enum Verdict {
        /// The candidate passed its test against every baseline.
        Promote = "promote",
        /// The candidate failed its test against a baseline.
        Reject = "reject",
        /// The pairs ran out before the tests had decided.
        Inconclusive = "inconclusive",
    }
}

words! {
    /// Why a run failed.
    pub enum RunFailure {
        /// At least one task failed permanently, after all its attempts.
        TasksFailed = "TasksFailed",
        /// Too many pairs gave no score, or a baseline broke down in too many games.
        PairUnplayable = "PairUnplayable",
        /// A run that it waited for failed or was cancelled.
        DependencyFailed = "DependencyFailed",
        /// A Training or an Optimization is still active, and a step of it has failed, or it has paused itself.
        NeedsAttention = "NeedsAttention",
    }
}

/// The openings of a run. No match-up plays an opening twice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OpeningsStatus {
    /// Openings whose pairs count in the figures.
    pub used: u32,
    /// Openings that the run has.
    pub available: u64,
    /// The seed that shuffled them. Another run with this seed plays the same openings.
    pub seed: u64,
}

impl fmt::Display for OpeningsStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { used, available, seed } = self;
        write!(f, "{used} of {available}, none twice; seed {seed}")
    }
}

/// One match-up. All counts are from the first contestant's side. All figures use the pairs up to the
/// decision; while there is none, they use the pairs from index 0 to the first missing one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MatchupStatus {
    /// The two contestants.
    pub contestants: [String; 2],
    /// Accepted pairs, including those after the decision.
    pub pairs_done: u32,
    /// Pairs that the figures use.
    pub pairs_used: u32,
    /// Largest number of pairs that the match-up can need.
    pub pairs_max: u32,
    /// Expected number of further pairs until the test decides, if the contestants' difference is as it
    /// looks now.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pairs_expected: Option<u32>,
    /// Number of pairs by their two games: lost both; lost and drew; level; won and drew; won both.
    pub pentanomial: [u32; 5],
    /// Games won.
    pub wins: u32,
    /// Games drawn.
    pub draws: u32,
    /// Games lost.
    pub losses: u32,
    /// Points per game, 0 to 1.
    pub score: f64,
    /// Elo difference; absent if one side won every point. After a sequential test has stopped, this and
    /// the next three figures correct for the early stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elo: Option<f64>,
    /// Lower end of the 95 % interval of `elo`, if there is one. While pairs are still played the interval
    /// is wider, so that looking at it often does not make it wrong.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elo_lower: Option<f64>,
    /// Upper end of the 95 % interval of `elo`, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elo_upper: Option<f64>,
    /// Probability that the first contestant is stronger, 0 to 1; absent while pairs are still played.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub los: Option<f64>,
    /// Log-likelihood ratio of the sequential test; gauntlets only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub llr: Option<f64>,
    /// The two bounds at which the test decides; gauntlets only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub llr_bounds: Option<[f64; 2]>,
    /// `accept_h1`, `accept_h0` or `inconclusive`. Inconclusive means that the pairs ran out, or that
    /// another match-up rejected the candidate first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decision: Option<Decision>,
    /// Faults of each contestant in the games that the figures use. A contestant loses each game in which
    /// it is at fault.
    #[serde(default)]
    pub faults: [Faults; 2],
}

words! {
    /// How the sequential test of a match-up ended.
    pub enum Decision {
        /// The upper hypothesis holds: the candidate passed.
        AcceptH1 = "accept_h1",
        /// The lower hypothesis holds: the candidate failed.
        AcceptH0 = "accept_h0",
        /// No hypothesis was accepted: the pairs ran out, or another match-up rejected the candidate first.
        Inconclusive = "inconclusive",
    }
}

impl MatchupStatus {
    /// Whether one engine plays itself, to make data.
    #[must_use]
    pub fn is_self_play(&self) -> bool {
        self.contestants[0] == self.contestants[1]
    }

    /// The Elo difference with its interval, such as `+13.3 (-0.9 to +26.7)`, or `at least +96.5` if every
    /// game was won; `None` before the first figures.
    #[must_use]
    pub fn difference(&self) -> Option<String> {
        ringrift_stats::words::difference(self.elo, self.elo_lower, self.elo_upper)
    }

    /// The faults in words, such as `net-0388 lost by 1 hang`; `None` if there were none.
    #[must_use]
    pub fn faults_in_words(&self) -> Option<String> {
        let counted = |(name, faults): (&String, &Faults)| {
            let Faults { crashes, hangs, illegal_moves, time_losses } = *faults;
            let kinds = [
                (crashes, "crash", "crashes"),
                (hangs, "hang", "hangs"),
                (illegal_moves, "illegal move", "illegal moves"),
                (time_losses, "time loss", "time losses"),
            ];
            let words =
                kinds.iter().filter(|(count, _, _)| *count > 0).map(|(count, one, many)| {
                    let noun = if *count == 1 { one } else { many };
                    format!("{count} {noun}")
                });
            let words: Vec<String> = words.collect();
            (!words.is_empty()).then(|| format!("{name} lost by {}", words.join(" and ")))
        };
        let all: Vec<String> =
            self.contestants.iter().zip(&self.faults).filter_map(counted).collect();
        (!all.is_empty()).then(|| all.join("; "))
    }
}

/// Games that one contestant lost by its own fault, by kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Faults {
    /// Its process ended unexpectedly.
    pub crashes: u32,
    /// It did not reply within the reply timeout.
    pub hangs: u32,
    /// It played an illegal move.
    pub illegal_moves: u32,
    /// It exceeded its move time.
    pub time_losses: u32,
}

/// A line of a tournament's table.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Standing {
    /// The contestant.
    pub name: String,
    /// Place from 1, by points, or in a gauntlet by points per game. Equal players share it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<usize>,
    /// Points: a win is 1, a draw 0.5.
    pub points: f64,
    /// Games played.
    pub games: u32,
    /// Games won.
    pub wins: u32,
    /// Games drawn.
    pub draws: u32,
    /// Games lost.
    pub losses: u32,
    /// Elo against all others together; absent before the end, or if it won or lost all.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elo: Option<f64>,
    /// Lower end of its 95 % interval, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elo_lower: Option<f64>,
    /// Upper end of that interval, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub elo_upper: Option<f64>,
}

impl Standing {
    /// Its Elo with the interval, such as `+13.3 (-0.9 to +26.7)`; `None` before the end.
    #[must_use]
    pub fn difference(&self) -> Option<String> {
        ringrift_stats::words::difference(self.elo, self.elo_lower, self.elo_upper)
    }
}

/// A task or pair that failed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct FailureStatus {
    /// Index of the match-up; 0 for a Job.
    pub matchup: u16,
    /// Index of the pair or task.
    pub index: u32,
    /// The error.
    pub error: String,
}

/// Reply of `GET /runs`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RunList {
    /// Newest first.
    pub runs: Vec<RunStatus>,
    /// Number of runs in this reply.
    pub count: usize,
}

/// Query of `GET /runs/{run_id}`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RunQuery {
    /// Seconds to wait for the end of the run. After them the reply shows it as it is.
    #[serde(default)]
    pub wait_seconds: f64,
    /// The wait for a Job also ends once `done` plus `failed` differs from this number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settled: Option<u64>,
}

/// Query of `GET /runs`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RunsQuery {
    /// Largest number of runs in the reply, newest first; 1 to 1,000.
    #[serde(default = "hundred")]
    pub limit: u32,
    /// Whether to leave out ended runs.
    #[serde(default)]
    pub active: bool,
    /// Whether to list each Training and Optimization once, in place of its runs. It has no effect
    /// for a token of one queue.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loops: bool,
}

const fn hundred() -> u32 {
    100
}

/// Query of `GET /runs/{run_id}/ledger`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LedgerQuery {
    /// Pairs to skip from the front, match-up by match-up in index order.
    #[serde(default)]
    pub offset: u64,
    /// Largest number of pairs in the reply; 1 to 10,000.
    #[serde(default = "ten_thousand")]
    pub limit: u32,
}

const fn ten_thousand() -> u32 {
    10_000
}

/// Reply of `GET /runs/{run_id}/ledger`: accepted pairs, match-up by match-up in index order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LedgerPage {
    /// The run.
    pub run_id: String,
    /// The pairs.
    pub pairs: Vec<LedgerPair>,
    /// The offset of the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_offset: Option<u64>,
}

/// One accepted pair.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LedgerPair {
    /// Index of the match-up.
    pub matchup: u16,
    /// Index of the pair.
    pub index: u32,
    /// The work item that reported it.
    pub work_id: String,
    /// The node that played it.
    pub node: String,
    /// Scores of the two games from the first contestant's side: 0, 0.5 or 1.
    pub scores: [f64; 2],
    /// Hashes of the two games' moves.
    pub moves_hashes: [String; 2],
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_are_told_by_contestant_and_kind() {
        let matchup = serde_json::json!({
            "contestants": ["net-0412", "net-0388"], "pairs_done": 9, "pairs_used": 9, "pairs_max": 9,
            "pentanomial": [0, 0, 9, 0, 0], "wins": 9, "draws": 0, "losses": 9, "score": 0.5,
        });
        let mut matchup: MatchupStatus = serde_json::from_value(matchup).unwrap();
        assert_eq!(matchup.faults_in_words(), None);
        matchup.faults[1].hangs = 1;
        assert_eq!(matchup.faults_in_words().as_deref(), Some("net-0388 lost by 1 hang"));
        matchup.faults[0] = Faults { crashes: 2, time_losses: 1, ..Faults::default() };
        let words = "net-0412 lost by 2 crashes and 1 time loss; net-0388 lost by 1 hang";
        assert_eq!(matchup.faults_in_words().as_deref(), Some(words));
    }
}
