//! The opponents of a generation's player.
//!
//! Example: g7 plays 100 shards in a prioritized league. It has scored 90 % against g6 and 30 % against g5. So it plays 50 shards
//! against itself, 2 against g6 and 48 against g5.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

pub use ringrift_spec::training::league::League;
use ringrift_stats::Pentanomial;
use ringrift_stats::chance::Chance;
use serde::{Deserialize, Serialize};

use super::{Generation, Stage, Training};

/// An opponent that loses every game keeps this weight, so that its lesson is not forgotten.
const WEIGHT_MIN: f64 = 0.01;

/// The other side of a shard's games.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Opponent {
    /// A champion.
    Model(u32),
    /// A baseline, by its name.
    Baseline(String),
}

impl fmt::Display for Opponent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Model(model) => write!(f, "g{model}"),
            Self::Baseline(name) => f.write_str(name),
        }
    }
}

impl Generation {
    /// `None` outside a league.
    pub fn opponent_of(&self, shard: u32) -> Option<&Opponent> {
        opponent_among(&self.opponents, shard)
    }

    /// The models that play its games.
    pub(crate) fn players(&self) -> impl Iterator<Item = u32> {
        let models = self.opponents.iter().filter_map(|(opponent, _)| match opponent {
            Opponent::Model(model) => Some(*model),
            Opponent::Baseline(_) => None,
        });
        models.chain([self.player])
    }
}

impl Training {
    /// The champions that may be opponents. Those that a rollback or `retrain` has discarded are not among them.
    pub(super) fn league_members(&self) -> BTreeSet<u32> {
        let is_sound = |model: &u32| {
            self.generation(*model)
                .is_some_and(|it| !it.is_excluded && !it.is_abandoned && !it.has_diverged())
        };
        self.reigns.iter().map(|it| it.model).filter(is_sound).collect()
    }

    /// The score of a player, or else of the last champion before it that has met this opponent.
    fn score_against(&self, player: u32, opponent: &Opponent) -> Option<f64> {
        let pairs =
            self.generations.iter().take(player as usize + 1).rev().find_map(|it| match opponent {
                Opponent::Model(model) => it.meetings.get(model),
                Opponent::Baseline(name) => it.baselines.get(name),
            });
        Pentanomial::from(*pairs?).score()
    }

    /// The share of each opponent. The player also takes that of earlier champions while there are none.
    fn shares(
        &self,
        league: &League,
        player: u32,
        is_lost: impl Fn(u32) -> bool,
    ) -> Vec<(Opponent, f64)> {
        let members = self.league_members();
        let earlier =
            Vec::from_iter(newest_before(&members, player, league).filter(|it| !is_lost(*it)));
        let each = f64::from(league.earlier) / earlier.len().max(1) as f64;
        let fixed = league
            .baselines
            .iter()
            .map(|(name, share)| (Opponent::Baseline(name.clone()), f64::from(*share)));
        let mut shares =
            Vec::from_iter(earlier.iter().map(|it| (Opponent::Model(*it), each)).chain(fixed));
        shares.retain(|(_, share)| *share > 0.0);
        if league.prioritized {
            let before = sum(&shares);
            for (opponent, share) in &mut shares {
                let lost = 1.0 - self.score_against(player, opponent).unwrap_or(0.5);
                *share *= lost * lost + WEIGHT_MIN;
            }
            let factor = before / sum(&shares);
            shares.iter_mut().for_each(|(_, share)| *share *= factor);
        }
        let own = f64::from(league.champion) + if earlier.is_empty() { each } else { 0.0 };
        shares.insert(0, (Opponent::Model(player), own));
        shares
    }

    /// Divides the shards of a generation by systematic sampling: the seed decides only how the shares are rounded.
    #[expect(clippy::cast_possible_truncation, reason = "it is at most the number of shards")]
    pub(crate) fn draw_opponents(
        &self,
        number: u32,
        is_lost: impl Fn(u32) -> bool,
    ) -> Option<Vec<(Opponent, u32)>> {
        let spec = self.spec_of(Stage::Play, number);
        let shares = self.shares(spec.league.as_ref()?, self.generation(number)?.player, is_lost);
        let offset = Chance::new(spec.seed_of(Stage::Play, number, u32::MAX)).unit();
        let total = sum(&shares);
        let mut reached = 0.0;
        let mut given = 0;
        let drawn = shares.into_iter().map(|(opponent, share)| {
            reached += share;
            let end =
                ((reached / total * f64::from(spec.shards()) + offset) as u32).min(spec.shards());
            (opponent, end - core::mem::replace(&mut given, end))
        });
        Some(drawn.filter(|(_, shards)| *shards > 0).collect())
    }
}

/// The earlier champions that a player may meet.
pub(super) fn newest_before(
    members: &BTreeSet<u32>,
    player: u32,
    league: &League,
) -> impl Iterator<Item = u32> {
    let size = if league.earlier > 0 { league.size } else { 0 };
    members.range(..player).rev().take(size as usize).copied()
}

/// The opponent of a shard, from the opponents in the order of the shards.
pub(super) fn opponent_among(opponents: &[(Opponent, u32)], shard: u32) -> Option<&Opponent> {
    let mut end = 0;
    let found = opponents.iter().find(|(_, shards)| {
        end += shards;
        shard < end
    });
    found.map(|(opponent, _)| opponent)
}

fn sum(shares: &[(Opponent, f64)]) -> f64 {
    shares.iter().map(|(_, share)| share).sum()
}
