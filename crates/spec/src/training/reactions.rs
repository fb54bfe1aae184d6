//! The settings of a Training's reactions to its own results. The log and the HTTP API share them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::{Checked, refuse_if, within};
use crate::format::{FORMAT_WITH_REACTIONS, newest, since};

/// Generations that a rule may look back on.
const GENERATIONS_MAX: u32 = 100;
/// No difference between two models is larger.
const ELO_MAX: u32 = 10_000;
/// More rollbacks in a day would be a fault of the gate.
const ROLLBACKS_PER_DAY_MAX: u32 = 10;

/// The reactions of a Training. An empty object switches one on with its defaults.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[schema(as = React)]
pub struct Reactions {
    /// Trains a quarter less on each position while the champions gain fast, and a quarter more when they have stalled.
    pub pace: Option<PaceRule>,
    /// Tries one remedy after the other when the candidates gain nothing, and pauses after the last one.
    pub plateau: Option<PlateauRule>,
    /// Detects generations and nodes whose games are outliers.
    pub quality: bool,
    /// Rolls back when a champion loses to an older one.
    pub rollback: Option<RollbackRule>,
    /// The shards in a million that another node plays again.
    pub audit_ppm: u32,
}

/// The meaning of fast and stalled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[schema(as = PaceSpec)]
pub struct PaceRule {
    /// The gain is that of so many generations.
    pub generations: u32,
    /// Below this gain the Training has stalled.
    pub elo_slow: u32,
    /// Above this one it is fast.
    pub elo_fast: u32,
}

impl Default for PaceRule {
    fn default() -> Self {
        Self { generations: 6, elo_slow: 10, elo_fast: 100 }
    }
}

/// The meaning of a plateau.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[schema(as = PlateauSpec)]
pub struct PlateauRule {
    /// At least so many candidates in a row were not promoted.
    pub candidates: u32,
    /// The 95 % interval of their mean gain ends below this.
    pub elo_max: u32,
}

impl Default for PlateauRule {
    fn default() -> Self {
        Self { candidates: 6, elo_max: 30 }
    }
}

/// The conditions for a rollback.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
#[schema(as = RollbackSpec)]
pub struct RollbackRule {
    /// In two rating matches, the 95 % confidence interval shows a loss of more than this.
    pub elo_drop: u32,
    /// The most rollbacks in 24 hours.
    pub per_day_max: u32,
}

impl Default for RollbackRule {
    fn default() -> Self {
        Self { elo_drop: 30, per_day_max: 1 }
    }
}

impl Reactions {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether each verdict is followed by a review.
    pub const fn has_reviews(&self) -> bool {
        self.pace.is_some() || self.plateau.is_some() || self.quality || self.rollback.is_some()
    }

    pub(crate) fn validate(&self, has_ratings: bool) -> Checked {
        let Self { pace, plateau, quality: _, rollback, audit_ppm } = *self;
        if let Some(PaceRule { generations, elo_slow, elo_fast }) = pace {
            within("react.pace.generations", generations, 1..=GENERATIONS_MAX)?;
            within("react.pace.elo_slow", elo_slow, 1..=ELO_MAX)?;
            within("react.pace.elo_fast", elo_fast, elo_slow..=ELO_MAX)?;
        }
        if let Some(PlateauRule { candidates, elo_max }) = plateau {
            within("react.plateau.candidates", candidates, 1..=GENERATIONS_MAX)?;
            within("react.plateau.elo_max", elo_max, 0..=ELO_MAX)?;
        }
        if let Some(RollbackRule { elo_drop, per_day_max }) = rollback {
            within("react.rollback.elo_drop", elo_drop, 0..=ELO_MAX)?;
            within("react.rollback.per_day_max", per_day_max, 1..=ROLLBACKS_PER_DAY_MAX)?;
        }
        refuse_if(!has_ratings && (pace.is_some() || rollback.is_some()), "rating.back", || {
            "must not be empty, since react.pace and react.rollback rest on those games".into()
        })?;
        within("react.audit_ppm", audit_ppm, 0..=1_000_000)
    }

    pub(crate) fn format(&self) -> u16 {
        let Self { pace, plateau, quality, rollback, audit_ppm } = *self;
        newest([
            pace.map_or(1, |PaceRule { generations: _, elo_slow: _, elo_fast: _ }| {
                FORMAT_WITH_REACTIONS
            }),
            plateau.map_or(1, |PlateauRule { candidates: _, elo_max: _ }| FORMAT_WITH_REACTIONS),
            rollback
                .map_or(1, |RollbackRule { elo_drop: _, per_day_max: _ }| FORMAT_WITH_REACTIONS),
            since(FORMAT_WITH_REACTIONS, quality || audit_ppm > 0),
        ])
    }
}
