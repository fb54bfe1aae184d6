//! The stored form of a gauntlet.

use std::collections::BTreeMap;

use ringrift_stats::SprtModel;
use ringrift_stats::{Pentanomial, Sprt, Test};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::format::newest;
use crate::play::stored::{Contestant, Play};

/// One candidate against baselines, one sequential test each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GauntletSpec {
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// The contestants that it is tested against; match-up i is candidate against `baselines[i]`.
    pub baselines: Vec<Contestant>,
    /// How games are played.
    pub play: Play,
    /// When a match-up ends.
    pub stop: Stop,
}

/// When a match-up ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stop {
    /// Smallest number of valid pairs before a verdict.
    pub pairs_min: u32,
    /// After this number of pairs the match-up is inconclusive.
    pub pairs_max: u32,
    /// The sequential test.
    pub sprt: Sprt,
    /// Hypotheses against single baselines, by their names, instead of those of the test: "beat the
    /// champion, and do not fall behind the others".
    pub baselines: BTreeMap<String, Hypotheses>,
}

/// The two hypotheses between which the test against one baseline decides.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Hypotheses {
    /// Lower hypothesis, in thousandths of an Elo.
    pub elo0_milli: i32,
    /// Upper hypothesis, in thousandths of an Elo.
    pub elo1_milli: i32,
}

/// Fewer pairs say nothing about how long a test takes.
const FORECAST_PAIRS_MIN: u32 = 10;

impl GauntletSpec {
    /// The test of a match-up; `None` when it could not decide anything, which validation refuses.
    #[must_use]
    pub fn test(&self, matchup: usize) -> Option<Test> {
        Test::new(&self.sprt(matchup)?, self.baselines.len()).ok()
    }

    /// The settings of that test, with the baseline's own hypotheses if it has some.
    #[must_use]
    pub fn sprt(&self, matchup: usize) -> Option<Sprt> {
        let baseline = self.baselines.get(matchup)?;
        let mut sprt = self.stop.sprt;
        if let Some(Hypotheses { elo0_milli, elo1_milli }) = self.stop.baselines.get(&baseline.name)
        {
            sprt.elo0_milli = *elo0_milli;
            sprt.elo1_milli = *elo1_milli;
        }
        Some(sprt)
    }

    /// Pairs that an undecided match-up still needs on average, if the contestants are as different as
    /// `counts` look; `None` after a few pairs, and for a logistic test.
    #[must_use]
    pub fn pairs_to_go(&self, matchup: usize, counts: &Pentanomial) -> Option<u32> {
        let played = u32::try_from(counts.total()).unwrap_or(u32::MAX);
        if played < FORECAST_PAIRS_MIN {
            return None;
        }
        let least = self.stop.pairs_min.saturating_sub(played);
        let most = self.stop.pairs_max.saturating_sub(played);
        Some(self.test(matchup)?.pairs_to_go(counts)?.max(least).min(most))
    }

    pub(crate) fn format(&self) -> u16 {
        let Self { candidate, baselines, play, stop } = self;
        newest([
            newest(baselines.iter().chain([candidate]).map(|it| it.format(play))),
            play.format(),
            stop.format(),
        ])
    }
}

impl Stop {
    pub(crate) fn format(&self) -> u16 {
        let Self { pairs_min: _, pairs_max: _, sprt, baselines } = self;
        let Sprt { model, elo0_milli: _, elo1_milli: _, alpha_ppm: _, beta_ppm: _ } = sprt;
        newest([
            match model {
                SprtModel::Normalized | SprtModel::Logistic => 1,
            },
            newest(baselines.values().map(|Hypotheses { elo0_milli: _, elo1_milli: _ }| 1)),
        ])
    }
}
