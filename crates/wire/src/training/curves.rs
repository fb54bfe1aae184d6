//! The numbers that a trainer logs while it runs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::Metric;

/// By name.
pub type Curves = BTreeMap<String, Curve>;

/// One number over the steps of a trainer.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Curve {
    /// Ascending, and at most 512.
    pub steps: Vec<u64>,
    /// For each of them, the mean of the values since the one before.
    pub values: Vec<Metric>,
}

impl Curve {
    /// Each step with its value.
    pub fn points(&self) -> impl Iterator<Item = (u64, f64)> {
        self.steps.iter().copied().zip(self.values.iter().map(|it| it.0))
    }
}

/// Query of `GET /trainings/{training_id}/curves`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CurvesQuery {
    /// By default the newest one that has curves.
    #[serde(default)]
    pub generation: Option<u32>,
}

/// Reply of `GET /trainings/{training_id}/curves`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct StepCurves {
    /// The generation whose trainer has logged them.
    pub generation: u32,
    /// Unix seconds at which that trainer was submitted.
    pub at: f64,
    /// Whether no further points will come.
    pub is_final: bool,
    /// At most 64, by name. Empty if the trainer logs nothing, its node does not reply, or they are no longer kept.
    pub curves: BTreeMap<String, Curve>,
    /// The next generation that has curves, or may get some.
    pub next: Option<u32>,
}
