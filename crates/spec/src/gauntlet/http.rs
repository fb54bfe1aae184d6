//! The HTTP form of a gauntlet.

use std::collections::BTreeMap;

use ringrift_stats::{Sprt, SprtModel};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::gauntlet::stored;
pub use crate::gauntlet::stored::Hypotheses;
use crate::id::RunId;
use crate::parsers::Parsers;
use crate::play;
use crate::play::book::StoredBook;
use crate::play::http::{Contestant, Play, play_of};
use crate::resources::http::{Resources, asks_for_nothing, demand};

/// One candidate against baselines.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GauntletSpec {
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
    #[serde(default, skip_serializing_if = "asks_for_nothing")]
    pub resources: Resources,
}

/// When a match-up of a gauntlet ends.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Stop {
    /// Smallest number of valid pairs before a verdict. The default is 20, or `pairs_max` if that is smaller.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pairs_min: Option<u32>,
    /// After this number of pairs the match-up is inconclusive.
    pub pairs_max: u32,
    /// The Elo scale of the two hypotheses.
    pub model: Model,
    /// Lower hypothesis, in thousandths of an Elo.
    pub elo0_milli: i32,
    /// Upper hypothesis, in thousandths of an Elo.
    pub elo1_milli: i32,
    /// Probability of promoting a candidate that is no better, in millionths.
    pub alpha_ppm: u32,
    /// Probability of rejecting a candidate that is better than every baseline by the upper hypothesis,
    /// in millionths.
    pub beta_ppm: u32,
    /// Other hypotheses for single baselines, by the baseline's name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub baselines: BTreeMap<String, Hypotheses>,
}

impl Default for Stop {
    fn default() -> Self {
        Self {
            pairs_min: None,
            pairs_max: 2_000,
            model: Model::Normalized,
            elo0_milli: 0,
            elo1_milli: 30_000,
            alpha_ppm: 50_000,
            beta_ppm: 50_000,
            baselines: BTreeMap::new(),
        }
    }
}

/// The scale of a test's bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Model {
    /// Elo in units of its own standard deviation.
    Normalized,
    /// Plain Elo.
    Logistic,
}

impl From<Model> for SprtModel {
    fn from(model: Model) -> Self {
        match model {
            Model::Normalized => Self::Normalized,
            Model::Logistic => Self::Logistic,
        }
    }
}

/// Pairs before a verdict. With fewer, the error of the difference is not known well.
pub(crate) const PAIRS_MIN_DEFAULT: u32 = 20;

/// The stored form, not yet validated.
pub fn gauntlet_spec(
    parsers: Parsers,
    gauntlet: GauntletSpec,
    id: &RunId,
) -> Result<stored::GauntletSpec, SpecError> {
    let GauntletSpec { candidate, baselines, play, stop, resources } = gauntlet;
    Ok(stored::GauntletSpec {
        candidate: candidate.into(),
        baselines: baselines.into_iter().map(Into::into).collect(),
        stop: stop_of(stop, &play),
        play: play_of(parsers, play, id, demand(resources)?)?,
    })
}

/// A test ends when a stored book is used up.
pub(crate) fn stop_of(stop: Stop, play: &play::http::Play) -> stored::Stop {
    let Stop {
        pairs_min,
        pairs_max,
        model,
        elo0_milli,
        elo1_milli,
        alpha_ppm,
        beta_ppm,
        baselines,
    } = stop;
    let sprt = Sprt { model: model.into(), elo0_milli, elo1_milli, alpha_ppm, beta_ppm };

    let book = play.book.as_ref().and_then(|it| it.parse::<StoredBook>().ok());
    let pairs_max = book.map_or(pairs_max, |book| book.count.min(pairs_max));
    let pairs_min = pairs_min.unwrap_or(PAIRS_MIN_DEFAULT.min(pairs_max));
    stored::Stop { pairs_min, pairs_max, sprt, baselines }
}
