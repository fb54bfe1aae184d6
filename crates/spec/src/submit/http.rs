//! The specs of runs: a job, a gauntlet or a tournament.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::budget::Budget;
use crate::gauntlet::http::{GauntletSpec, Stop};
use crate::id::DEFAULT_QUEUE;
use crate::job::http::JobSpec;
use crate::optimization::http::OptimizationSpec;
use crate::play::http::{Contestant, Play};
use crate::resources::http::Resources;
use crate::tournament::http::TournamentSpec;
use crate::training::http::TrainingSpec;

/// Behind the id of a gauntlet in [`Submit::after`], this requires its promotion. No id has a `=`.
pub const IF_PROMOTED: &str = "=promote";

/// Body of `POST /runs`. Submitting the same run under the same id again is harmless.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Submit {
    /// The run's id: letters, digits, `-`, `_`, `.`, `:`, at most 128.
    pub run_id: String,
    /// The queue of the run's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The program that must learn how the run ends; the same characters as in a run's id. Such a run is kept
    /// until `POST /runs/{run_id}/disown`. A run without an owner may be deleted to free space.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
    /// The cluster that must run it. Agents of any other cluster refuse the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cluster_id: Option<String>,
    /// Runs that must end first, at most 64. If one of them fails or is cancelled, this run fails. A gauntlet ends well
    /// with any verdict, unless it is named as in `stc=promote`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after: Vec<String>,
    /// The pool of pods that runs its items, as namespace and name: `lab:gpu`. Without it, agents run them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Another pool for the trainer of a Training.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub train_pool: Option<String>,
    /// Another pool for its `prepare` step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepare_pool: Option<String>,
    /// The limits at which it pauses.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<Budget>,
    /// Its kind and its spec.
    pub spec: RunSpec,
}

impl Submit {
    /// A run without an owner, for any cluster.
    #[must_use]
    pub const fn new(run_id: String, queue: String, spec: RunSpec) -> Self {
        Self {
            run_id,
            queue,
            owner: None,
            cluster_id: None,
            after: Vec::new(),
            pool: None,
            train_pool: None,
            prepare_pool: None,
            budget: None,
            spec,
        }
    }
}

/// Body of `POST /gauntlet/execute`: a gauntlet with its run id and queue, all fields on one level.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Execute {
    /// The run's id: letters, digits, `-`, `_`, `.`, `:`, at most 128.
    pub run_id: String,
    /// The queue of the run's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// The opponents of the candidate, 1 to 63.
    pub baselines: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// When a match-up ends.
    #[serde(default)]
    pub stop: Stop,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
}

/// The work of a run: exactly one of the three.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum RunSpec {
    /// Runs one command, several times if asked.
    Job(JobSpec),
    /// One candidate against baselines.
    Gauntlet(GauntletSpec),
    /// Every player against every other.
    Tournament(TournamentSpec),
    /// The loop of play, training and judging. Its items are runs.
    Training(Box<TrainingSpec>),
    /// The search for the strongest values of parameters. Its items are runs.
    Optimization(Box<OptimizationSpec>),
}

impl RunSpec {
    /// The resources that each of its items reserves on its node.
    #[must_use]
    pub const fn resources(&self) -> &Resources {
        match self {
            Self::Job(JobSpec { resources, .. })
            | Self::Gauntlet(GauntletSpec { resources, .. })
            | Self::Tournament(TournamentSpec { resources, .. }) => resources,
            Self::Training(spec) => &spec.play.resources,
            Self::Optimization(spec) => &spec.resources,
        }
    }

    /// The same, to be changed.
    pub const fn resources_mut(&mut self) -> &mut Resources {
        match self {
            Self::Job(JobSpec { resources, .. })
            | Self::Gauntlet(GauntletSpec { resources, .. })
            | Self::Tournament(TournamentSpec { resources, .. }) => resources,
            Self::Training(spec) => &mut spec.play.resources,
            Self::Optimization(spec) => &mut spec.resources,
        }
    }
}

/// The queue of a run that names no queue.
#[must_use]
pub fn default_queue() -> String {
    DEFAULT_QUEUE.to_owned()
}
