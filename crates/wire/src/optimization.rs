//! Optimizations: their spec and their state. `docs/guides/tuning.md` explains them.

use std::collections::BTreeMap;

pub use ringrift_spec::optimization::http::{
    OptimizationSpec, RATE_DEFAULT, SearchMethod, TunedEngine, TunedParameter,
};
use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::run::{RunStatus, Verdict, default_queue};
use crate::usage::Budget;

/// Body of `POST /optimizations`. Starting the same Optimization again is harmless.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartOptimization {
    /// Its id. The ids of its runs begin with it.
    pub optimization_id: String,
    /// The queue of its runs.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The limits at which it pauses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
    /// The spec.
    pub spec: OptimizationSpec,
}

words! {
    /// The phase of an Optimization.
    pub enum OptimizationPhase {
        /// It plays its generations.
        Searching = "searching",
        /// It tests its last values.
        Confirming = "confirming",
        /// A person has paused it.
        Paused = "paused",
        /// That test has a verdict.
        Complete = "complete",
    }
}

/// An Optimization in one line.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OptimizationSummary {
    /// Its id.
    pub optimization_id: String,
    /// The queue of its runs.
    pub queue: String,
    /// Its search.
    pub method: SearchMethod,
    /// Its phase.
    pub phase: OptimizationPhase,
    /// Unix seconds.
    pub started_at: f64,
    /// The pairs that the search has learnt from.
    pub pairs: u32,
    /// The pairs of the whole search.
    pub pairs_max: u32,
    /// The test of the last values against those of the start; null until it has a verdict.
    pub confirmation: Option<Confirmation>,
}

/// The test of the last values against those of the start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Confirmation {
    /// The verdict.
    pub verdict: Verdict,
    /// The pairs that it rests on.
    pub pairs: u32,
    /// The gain; null if all games were won or lost.
    pub elo: Option<i32>,
    /// The lower end of its 95 % interval.
    pub elo_lower: Option<i32>,
    /// The upper end.
    pub elo_upper: Option<i32>,
    /// The reason for which its games prove nothing, such as initial values that lose on time. The verdict is then `inconclusive`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
}

/// Reply of `GET /optimizations`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OptimizationList {
    /// All Optimizations by id.
    pub optimizations: Vec<OptimizationSummary>,
}

/// An Optimization with its values.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct OptimizationStatus {
    /// Its state.
    #[serde(flatten)]
    pub summary: OptimizationSummary,
    /// The reason for which it cannot continue, if its run does not tell that.
    pub why: Option<String>,
    /// Its present run: the duels of a generation, or the last gauntlet.
    pub run: Option<RunStatus>,
    /// Games of the search that a side lost by a crash, a hang, an illegal move or on time.
    pub forfeits: u64,
    /// The values of the last side that lost so, in words.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forfeiter: Option<String>,
    /// One sentence for each range that the engine has narrowed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The parameters, in the order of the spec.
    pub parameters: Vec<ParameterStatus>,
}

/// A parameter with its best value so far.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ParameterStatus {
    /// Its name.
    pub name: String,
    /// Its smallest value.
    pub min: f64,
    /// Its largest value.
    pub max: f64,
    /// The range that it was given, if the engine takes only the part from `min` to `max`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clamped_from: Option<[f64; 2]>,
    /// Its step.
    pub step: f64,
    /// The digits after the point that the engine gets.
    #[serde(default)]
    pub decimals: u8,
    /// Its rate in SPSA.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate: Option<f64>,
    /// The best guess so far, as the engine gets it.
    pub value: String,
    /// The Elo of one step up, as a mean over the whole search. Null after too few duels, or if its value never differed.
    pub slope: Option<f64>,
    /// Half the width of its 95 % interval.
    pub slope_error: Option<f64>,
    /// Up to 51 of its values, from the start.
    pub history: Vec<EarlierValue>,
}

/// The best guess for a parameter at some time.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EarlierValue {
    /// The pairs that the search had learnt from.
    pub pairs: u32,
    /// The value, not rounded.
    pub value: f64,
}

/// Body of `POST /optimizations/{optimization_id}/orders`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "snake_case", deny_unknown_fields)]
pub enum OptimizationAction {
    /// Starts no new pairs. Running pairs continue.
    Pause {},
    /// Resumes, and retries a failed run immediately.
    Resume {},
    /// Corrects ranges. If one changes, the present generation is played again.
    Update {
        /// The smallest and the largest value, by the name of the parameter.
        ranges: BTreeMap<String, [f64; 2]>,
    },
}

/// Query of `GET /cmaes/status`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CmaesQuery {
    /// Shows only the Optimization of this id.
    #[serde(default)]
    pub job_id: Option<String>,
}

/// Reply of `POST /cmaes/start`, `/training/start` and `/improvement/start`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoopStarted {
    /// Always true.
    pub success: bool,
    /// The id of the Optimization or the Training.
    pub job_id: String,
}
