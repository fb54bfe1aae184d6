//! The opponents of a Training's players. The log and the HTTP API share these settings.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::{Checked, quoted, refuse_if, within};
use crate::training::stored::TrainingSpec;

/// Each earlier champion stays on disk, and a prioritized league rates each new one against it.
const SIZE_MAX: u32 = 64;

/// The opponents of the champion in self-play. Each shard has one. Shares count relative to their sum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct League {
    /// The share of the champion itself.
    pub champion: u32,
    /// The share of all earlier champions together.
    pub earlier: u32,
    /// The shares of some of `rating.baselines`, by name.
    pub baselines: BTreeMap<String, u32>,
    /// The number of earlier champions, at most 64. The newest ones take part.
    pub size: u32,
    /// Shifts all shares but the champion's towards the opponents that it loses to. It is then rated against each of them.
    pub prioritized: bool,
}

impl Default for League {
    fn default() -> Self {
        Self { champion: 50, earlier: 50, baselines: BTreeMap::new(), size: 8, prioritized: false }
    }
}

impl League {
    pub(crate) fn validate(&self, spec: &TrainingSpec) -> Checked {
        let Self { champion, earlier, baselines, size, prioritized } = self;
        within("league.size", *size, 1..=SIZE_MAX)?;
        let is_empty = baselines.values().chain([champion, earlier]).all(|share| *share == 0);
        refuse_if(is_empty, "league", || "must have a share above 0".into())?;
        for name in baselines.keys() {
            refuse_if(spec.baseline(name).is_none(), "league.baselines", || {
                format!("must name some of rating.baselines, but has {}", quoted(name))
            })?;
        }
        refuse_if(*prioritized && spec.gate.is_none(), "league.prioritized", || {
            "needs gate, which says how matches are played; its mode may be none".into()
        })
    }
}
