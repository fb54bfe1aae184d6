//! Ratings that are updated game by game. They depend on the order of the games, but they take games of more than two players.
//!
//! Such a game is a list of ratings with the rank of each player: the lowest rank has won, and equal ranks are a draw.

use std::collections::BTreeMap;
use std::f64::consts::{PI, SQRT_2};

use libm::{copysign, exp, fabs, log, sqrt};
use ringrift_stats::estimate::score_of_elo;
use ringrift_stats::normal::{below, density};
use ringrift_stats::rating::ELO_SCALE;
use ringrift_stats::root::crossing;

use crate::history::DatedGame;

/// Sweeps of TrueSkill's messages along the ranking. Five reach six digits.
const SWEEPS: usize = 10;
/// OpenSkill leaves at least this part of a variance after a game.
const VARIANCE_LEFT_MIN: f64 = 1e-4;

/// The score of a rank against another.
fn score_of_ranks(own: u32, other: u32) -> f64 {
    (1.0 + f64::from(own < other) - f64::from(own > other)) / 2.0
}

/// Elo's update. Each player meets each other one, with `k` shared among its opponents.
#[must_use]
pub fn elo(game: &[(f64, u32)], k: f64) -> Vec<f64> {
    let k = k / (game.len().max(2) - 1) as f64;
    // A player adds nothing against itself: it draws, as expected.
    let gain = |(own, rank): (f64, u32)| -> f64 {
        game.iter()
            .map(|(other, other_rank)| {
                score_of_ranks(rank, *other_rank) - score_of_elo(own - other)
            })
            .sum()
    };
    game.iter().map(|player| player.0 + k * gain(*player)).collect()
}

/// A rating of M. Glickman's system Glicko-2. The default is that of a new player.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Glicko {
    /// In Elo.
    pub rating: f64,
    /// Its standard deviation.
    pub deviation: f64,
    /// The standard deviation of its drift in one period, in natural units.
    pub volatility: f64,
}

impl Default for Glicko {
    fn default() -> Self {
        Self { rating: 1_500.0, deviation: 350.0, volatility: 0.06 }
    }
}

impl Glicko {
    /// The rating of each player after games that are sorted by their days. Each day is a period.
    #[must_use]
    pub fn of_history(games: &[DatedGame], tau: f64) -> BTreeMap<usize, Self> {
        // Each rating with the last day on which its player played.
        let mut known: BTreeMap<usize, (Self, u32)> = BTreeMap::new();
        for period in games.chunk_by(|one, other| one.day == other.day) {
            let day = period[0].day;
            let before = |player: usize| {
                known.get(&player).map_or_else(Self::default, |(rating, last)| {
                    rating.idle(day.saturating_sub(*last).saturating_sub(1))
                })
            };
            let mut played: BTreeMap<usize, Vec<(Self, f64)>> = BTreeMap::new();
            for &DatedGame { players: [one, other], score, day: _ } in period {
                played.entry(one).or_default().push((before(other), score));
                played.entry(other).or_default().push((before(one), 1.0 - score));
            }
            let after: Vec<_> = played
                .into_iter()
                .map(|(player, games)| (player, (before(player).after(&games, tau), day)))
                .collect();
            known.extend(after);
        }
        let end = games.last().map_or(0, |game| game.day);
        known
            .into_iter()
            .map(|(player, (rating, last))| (player, rating.idle(end.saturating_sub(last))))
            .collect()
    }

    /// The rating after periods without games. It is never less sure than that of a new player.
    fn idle(self, periods: u32) -> Self {
        let drift = ELO_SCALE * self.volatility * sqrt(periods.into());
        Self {
            deviation: libm::hypot(self.deviation, drift).min(Self::default().deviation),
            ..self
        }
    }

    /// The rating after one period with these opponents and scores. `tau` bounds the change of the volatility; 0.5 is usual.
    #[must_use]
    pub fn after(self, games: &[(Self, f64)], tau: f64) -> Self {
        let variance_of = |it: Self| it.deviation * it.deviation / (ELO_SCALE * ELO_SCALE);
        let mut information = 0.0;
        let mut gain = 0.0;
        for (other, score) in games {
            let weight = 1.0 / sqrt(1.0 + 3.0 * variance_of(*other) / (PI * PI));
            let expected = score_of_elo(weight * (self.rating - other.rating));
            information += weight * weight * expected * (1.0 - expected);
            gain += weight * (score - expected);
        }
        let before = 2.0 * log(self.volatility);
        let slope = |now: f64| {
            let total = 1.0 + information * (variance_of(self) + exp(now));
            exp(now) * (gain * gain - information * total) / (2.0 * total * total)
                - (now - before) / (tau * tau)
        };
        let drift =
            exp(crossing(slope, before, before + copysign(50.0, slope(before)), 0.01, 1e-9)
                .unwrap_or(before));
        let variance = 1.0 / (1.0 / (variance_of(self) + drift) + information);
        Self {
            rating: self.rating + ELO_SCALE * variance * gain,
            deviation: ELO_SCALE * sqrt(variance),
            volatility: sqrt(drift),
        }
    }
}

/// A rating of TrueSkill or OpenSkill. The default is that of a new player.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Skill {
    /// The mean.
    pub mu: f64,
    /// The standard deviation.
    pub sigma: f64,
}

impl Default for Skill {
    fn default() -> Self {
        Self { mu: 25.0, sigma: 25.0 / 3.0 }
    }
}

/// The settings of TrueSkill and OpenSkill. The default is theirs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct SkillSettings {
    /// The standard deviation of a performance around the skill.
    pub beta: f64,
    /// The standard deviation of the drift of a skill between two games.
    pub tau: f64,
    /// The chance that equals draw. Only TrueSkill uses it.
    pub draw_chance: f64,
}

impl Default for SkillSettings {
    fn default() -> Self {
        Self { beta: 25.0 / 6.0, tau: 25.0 / 300.0, draw_chance: 0.1 }
    }
}

/// A normal distribution as its precision, and its mean times that. The product of two is their sum.
type Belief = [f64; 2];

impl SkillSettings {
    fn variance(self, skill: Skill) -> f64 {
        skill.sigma * skill.sigma + self.tau * self.tau
    }

    /// The update of OpenSkill, with the model of Plackett and Luce (R. Weng and C.-J. Lin, "A Bayesian approximation method for
    /// online ranking").
    #[must_use]
    pub fn openskill(self, game: &[(Skill, u32)]) -> Vec<Skill> {
        let scale =
            sqrt(game.iter().map(|(skill, _)| self.variance(*skill) + self.beta * self.beta).sum());
        let updated = |&(own, rank): &(Skill, u32)| {
            let tied = |rank: u32| game.iter().filter(|other| other.1 == rank).count() as f64;
            let mut gain = 1.0 / tied(rank);
            let mut information = 0.0;
            for &(_, place) in game.iter().filter(|other| other.1 <= rank) {
                let left = game.iter().filter(|other| other.1 >= place);
                let chance =
                    1.0 / left.map(|(other, _)| exp((other.mu - own.mu) / scale)).sum::<f64>();
                gain -= chance / tied(place);
                information += chance * (1.0 - chance) / tied(place);
            }
            let variance = self.variance(own);
            let share = sqrt(self.variance(own)) / scale;
            let left = (1.0 - share * share * share * information).max(VARIANCE_LEFT_MIN);
            Skill { mu: own.mu + variance / scale * gain, sigma: sqrt(variance * left) }
        };
        game.iter().map(updated).collect()
    }

    /// The update of TrueSkill (R. Herbrich and others, "TrueSkill: a Bayesian skill rating system").
    #[must_use]
    pub fn trueskill(self, game: &[(Skill, u32)]) -> Vec<Skill> {
        let noise = self.beta * self.beta;
        let margin = crossing(|z| 2.0 * below(z) - 1.0 - self.draw_chance, 0.0, 9.0, 0.1, 1e-12);
        let margin = margin.unwrap_or(0.0) * SQRT_2 * self.beta;
        let mut order: Vec<usize> = (0..game.len()).collect();
        order.sort_by_key(|player| game[*player].1);
        // For each player, what its comparisons with the one before and the one after it say about its performance.
        let mut told: Vec<[Belief; 2]> = vec![[[0.0; 2]; 2]; game.len()];
        for neighbours in (0..SWEEPS).flat_map(|_| order.windows(2).chain(order.windows(2).rev())) {
            let sides = [(neighbours[0], 1, 1.0), (neighbours[1], 0, -1.0)];
            let others = sides.map(|(player, side, _)| {
                let prior = self.variance(game[player].0) + noise;
                let [precision, weighted] = told[player][1 - side];
                let variance = 1.0 / (1.0 / prior + precision);
                ((game[player].0.mu / prior + weighted) * variance, variance)
            });
            let deviation = sqrt(others[0].1 + others[1].1);
            let is_draw = game[neighbours[0]].1 == game[neighbours[1]].1;
            let (shift, shrink) =
                truncated((others[0].0 - others[1].0) / deviation, margin / deviation, is_draw);
            for ((player, side, sign), (mean, variance)) in sides.into_iter().zip(others) {
                let new_mean = mean + sign * variance / deviation * shift;
                let new_variance = variance * (1.0 - variance / (deviation * deviation) * shrink);
                told[player][side] = [
                    1.0 / new_variance - 1.0 / variance,
                    new_mean / new_variance - mean / variance,
                ];
            }
        }
        let updated = |((skill, _), [before, after]): (&(Skill, u32), [Belief; 2])| {
            let precision = before[0] + after[0];
            let weighted = before[1] + after[1];
            let kept = 1.0 / (1.0 + noise * precision);
            let prior = self.variance(*skill);
            let variance = 1.0 / (1.0 / prior + kept * precision);
            Skill { mu: (skill.mu / prior + kept * weighted) * variance, sigma: sqrt(variance) }
        };
        game.iter().zip(told).map(updated).collect()
    }
}

/// How far the mean of a normal value with variance 1 moves, and how much its variance shrinks, once it is known to be above the
/// margin, or for a draw within it.
fn truncated(mean: f64, margin: f64, is_draw: bool) -> (f64, f64) {
    // A draw is mirrored so that both ends lie in the lower tail, which keeps its digits.
    let (sign, upper) =
        if is_draw { (-copysign(1.0, mean), margin - fabs(mean)) } else { (1.0, mean - margin) };
    let mut chance = below(upper);
    let mut first = density(upper);
    let mut second = upper * density(upper);
    if is_draw {
        let lower = upper - 2.0 * margin;
        chance -= below(lower);
        first -= density(lower);
        second -= lower * density(lower);
    }
    if chance < f64::MIN_POSITIVE {
        return (-sign * upper, 1.0);
    }
    (sign * first / chance, (first / chance) * (first / chance) + second / chance)
}
