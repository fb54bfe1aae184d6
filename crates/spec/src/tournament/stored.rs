//! The stored form of a tournament.

use serde::{Deserialize, Serialize};

use crate::format::{FORMAT_11, FORMAT_12, FORMAT_WITH_TRAINING, newest, since};
use crate::play::stored::{Contestant, Play};

/// Everyone against everyone, a fixed number of pairs. Match-ups are ordered (0,1), (0,2), ...,
/// (0,n-1), (1,2), ... Only an Optimization makes one with duels, and checks that itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TournamentSpec {
    /// The players.
    pub contestants: Vec<Contestant>,
    /// How games are played.
    pub play: Play,
    /// Pairs of each match-up.
    pub pairs: u32,
    /// Whether only (0,1), (2,3), ... meet, each on openings of their own. An Optimization plays such duels.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub has_duels: bool,
    /// Whether only the first contestant meets the others.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub is_gauntlet: bool,
}

impl TournamentSpec {
    pub(crate) fn format(&self) -> u16 {
        let Self { contestants, play, pairs: _, has_duels, is_gauntlet } = self;
        newest([
            newest(contestants.iter().map(|it| it.format(play))),
            play.format(),
            since(FORMAT_WITH_TRAINING, *has_duels),
            since(FORMAT_11, *is_gauntlet),
            since(FORMAT_12, contestants.len() == 1),
        ])
    }
}
