//! An Optimization: the search for the strongest values of an engine's parameters, by games.
//!
//! Example: generation 7 of `tune` is the tournament `tune.g7.duels`, with 32 duels. In each, the engine plays itself with other
//! values. When all pairs are there, one log entry moves the search and forgets the tournament. After the last generation, the
//! gauntlet `tune.g300.confirm` tests the values against those of the start. [`crate::plan::optimization`] decides these steps.

mod ranges;
mod search;

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub use ringrift_spec::optimization::stored::Real;
pub use ringrift_spec::optimization::stored::{
    DECIMALS_MAX, Method, OptimizationSpec, Parameter, RATES,
};
use serde::{Deserialize, Serialize};

pub use self::ranges::NewRange;
use crate::id::{Owner, QueueName, RunId};
use crate::run::RunSpec;
use crate::run::report::Judgement;
use crate::time::Moment;

/// The points of [`Optimization::path`]: enough for a curve.
const PATH_POINTS_MAX: u32 = 50;

/// An Optimization as the machine holds it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Optimization {
    /// Its id, with which the ids of its runs begin.
    pub id: RunId,
    /// The queue of its runs.
    pub queue: QueueName,
    /// The spec, with the ranges that hold now.
    pub spec: OptimizationSpec,
    /// Grows with every change.
    pub version: u64,
    /// When it was started.
    pub started: Moment,
    /// Whether a person has paused it.
    pub is_paused: bool,
    /// A run that failed up to this time is tried again at once.
    pub resumed: Moment,
    /// The number of generations that the search has learnt from.
    pub learnt: u32,
    /// The search after them.
    pub search: SearchState,
    /// The values after some of these generations, at even distances.
    pub path: Vec<(u32, Vec<Real>)>,
    /// When it submitted its present run; `None` if it has yet to.
    pub submitted: Option<Moment>,
    /// The test of the last values against those of the start. With it the Optimization is complete.
    pub confirmation: Option<Judgement>,
    /// The program that has started it, and will disown it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<Owner>,
    /// The parameters that the engine has narrowed, as a person has given them, by name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub clamped: BTreeMap<String, Parameter>,
    /// The reason for which the games of the confirmation prove nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub finding: Option<String>,
}

/// All that a search has learnt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SearchState {
    /// The best guess for each parameter.
    pub values: Vec<Real>,
    /// The distribution of CMA-ES. It is empty for SPSA, and before the first generation.
    pub distribution: Vec<Real>,
    /// The sums for the slopes.
    pub sums: Vec<Real>,
    /// Games that a side lost by a crash, a hang, an illegal move or on time.
    pub forfeits: u64,
    /// The values of the last side that lost so; empty if none has.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub forfeiter: Vec<Real>,
}

/// A change of an Optimization.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum OptimizationChange {
    /// Starts it. A repeat changes nothing.
    Start {
        /// The queue of its runs.
        queue: QueueName,
        /// The spec.
        spec: Box<OptimizationSpec>,
        /// The program that will disown it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        owner: Option<Owner>,
    },
    /// A step of its planner.
    Step {
        /// The start of the Optimization that the planner saw. It may have been forgotten since, and another one has its id.
        started: Moment,
        /// The version that the planner saw.
        version: u64,
        /// The step.
        step: OptimizationStep,
    },
    /// Pauses it.
    Pause,
    /// Lets it go on, and tries its failed run again.
    Resume,
    /// Forgets it with its run.
    Forget,
    /// Gives parameters other ranges. If one changes, the present run begins again.
    SetRanges(Vec<NewRange>),
}

/// A step of the planner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum OptimizationStep {
    /// Submits the present run, in the place of one that has failed.
    Submit(Box<RunSpec>),
    /// All duels of the generation are played, and this is the search after them.
    Learnt(SearchState),
    /// The last gauntlet has a verdict.
    Judged(Judgement),
    /// The engine has refused a value, and takes only this range.
    Clamp(NewRange),
    /// The last gauntlet has ended without a verdict, and would end so again.
    Unconfirmed {
        /// The pairs that show it.
        pairs: u32,
        /// The reason.
        finding: String,
    },
}

impl Optimization {
    pub(crate) fn new(id: RunId, queue: QueueName, spec: OptimizationSpec, now: Moment) -> Self {
        let values: Vec<Real> = spec.parameters.iter().map(|it| it.start).collect();
        Self {
            id,
            queue,
            spec,
            version: 0,
            started: now,
            is_paused: false,
            resumed: Moment(0),
            learnt: 0,
            path: [(0, values.clone())].into(),
            search: SearchState {
                values,
                distribution: Vec::new(),
                sums: Vec::new(),
                forfeits: 0,
                forfeiter: Vec::new(),
            },
            submitted: None,
            confirmation: None,
            owner: None,
            clamped: BTreeMap::new(),
            finding: None,
        }
    }

    /// Whether generations are left to play.
    #[must_use]
    pub const fn is_searching(&self) -> bool {
        self.learnt < self.spec.generations
    }

    /// The id of its present run; `None` if that would be too long.
    #[must_use]
    pub fn run_id(&self) -> Option<RunId> {
        if self.is_searching() {
            format!("{}.g{}.duels", self.id, self.learnt + 1).parse().ok()
        } else {
            self.last_run_id()
        }
    }

    /// The id of its last gauntlet, which is the longest of its ids.
    pub(crate) fn last_run_id(&self) -> Option<RunId> {
        format!("{}.g{}.confirm", self.id, self.spec.generations).parse().ok()
    }

    /// Ends a generation.
    pub(crate) fn learn(&mut self, search: SearchState) {
        self.learnt += 1;
        self.search = search;
        if self.learnt.is_multiple_of(self.spec.generations.div_ceil(PATH_POINTS_MAX)) {
            self.path.push((self.learnt, self.search.values.clone()));
        }
    }
}
