//! The HTTP form of a tournament.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::id::RunId;
use crate::parsers::Parsers;
use crate::play::http::{Contestant, Play, play_of};
use crate::resources::http::{Resources, asks_for_nothing, demand};
use crate::tournament::stored;

/// Every player against every other.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TournamentSpec {
    /// The players, at most 64. A single chess engine plays itself, each game from another opening.
    pub contestants: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// Pairs of each match-up.
    #[serde(default = "pairs")]
    pub pairs: u32,
    /// Whether only the first contestant meets the others.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub gauntlet: bool,
    /// Resources that each pair reserves on its node.
    #[serde(default, skip_serializing_if = "asks_for_nothing")]
    pub resources: Resources,
}

pub(super) const fn pairs() -> u32 {
    20
}

/// The stored form, not yet validated.
pub fn tournament_spec(
    parsers: Parsers,
    tournament: TournamentSpec,
    id: &RunId,
) -> Result<stored::TournamentSpec, SpecError> {
    let TournamentSpec { contestants, play, pairs, gauntlet, resources } = tournament;
    Ok(stored::TournamentSpec {
        contestants: contestants.into_iter().map(Into::into).collect(),
        play: play_of(parsers, play, id, demand(resources)?)?,
        pairs,
        has_duels: false,
        is_gauntlet: gauntlet,
    })
}
