//! The programs that workers keep between the runs of a Training.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The part that a work item has in a Training.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TrainingPart {
    /// `init`, `play`, `prepare`, `train` or `match`.
    pub role: String,
    /// Present if the Training's persistent programs stay between its runs. `GET /work/programs` tells for how long.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub programs_key: Option<String>,
    /// Whether the idle programs of its other roles may stay on its GPUs.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub shares_gpus: bool,
    /// Whether its program plays on after its reply, so that it must be paused while other work has its resources.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub streams: bool,
}

/// Query of `GET /work/programs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ProgramsQuery {
    /// The `training.programs_key` or `reuse_key` of a claimed item.
    pub key: String,
}

/// Reply of `GET /work/programs`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProgramsNeeded {
    /// False once the Training is complete, paused or deleted, or no Job with that key is recent.
    pub needed: bool,
}
