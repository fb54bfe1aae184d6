//! How much stronger the first contestant is.
//!
//! The same record means different things, depending on why it ends where it does:
//!
//! - [`Estimate::live`]: it still grows, and somebody looks at it again and again.
//! - [`Test::estimate`](super::Test::estimate): a sequential test has stopped it.
//! - [`Estimate::fixed`]: its length was fixed beforehand.

use libm::{log10, pow, sqrt};

use super::NELO_SCALE;
use super::betting::{highest_score, lowest_score};
use super::counts::Counts;
use super::normal::{self, Z95};

/// Fewer units than this are too few for the central limit theorem: from 8 pairs its "95 %" interval
/// covers the truth in 88 % of cases, from 20 in 93 %.
const FIXED_UNITS_MIN: u64 = 20;

/// A difference in strength, in Elo, with its 95 % interval.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Estimate {
    /// The difference; `None` when all points were won or lost, for then there is no number.
    pub elo: Option<f64>,
    /// Lower end of the interval; `None` when there is none.
    pub lower: Option<f64>,
    /// Upper end of the interval; `None` when there is none.
    pub upper: Option<f64>,
    /// Likelihood that the first contestant is the stronger, 0 to 1.
    pub los: Option<f64>,
}

impl Estimate {
    /// The estimate while a record grows. The interval misses the true value at any time, however often it
    /// is looked at, in at most 5 of 100 records. `None` if there are no counts.
    #[must_use]
    pub fn live<const K: usize>(counts: &Counts<K>) -> Option<Self> {
        Some(Self {
            elo: elo_of_score(counts.score()?),
            lower: lowest_score(counts).and_then(elo_of_score),
            upper: highest_score(counts).and_then(elo_of_score),
            los: None,
        })
    }

    /// The estimate from a number of units that was fixed in advance; from `FIXED_UNITS_MIN` units on, by
    /// the central limit theorem. `None` if there are no counts.
    #[must_use]
    pub fn fixed<const K: usize>(counts: &Counts<K>) -> Option<Self> {
        if counts.total() < FIXED_UNITS_MIN {
            return Self::live(counts);
        }
        let score = counts.score()?;
        let error = counts.deviation().map(|deviation| deviation / sqrt(counts.total() as f64));
        let bound = |side: f64| elo_of_score(score + side * Z95 * error?);
        let los = error.map(|error| normal::below((score - 0.5) / error));
        let estimate =
            Self { elo: elo_of_score(score), lower: bound(-1.0), upper: bound(1.0), los };
        estimate.for_any_record(counts)
    }

    /// The estimate of a player against several opponents together, from a record of fixed length against each.
    ///
    /// The records share their openings, so they may be as dependent as copies. The interval therefore is the mean of their
    /// intervals, as scores, and does not shrink with the number of opponents. `None` if a record is empty.
    #[must_use]
    pub fn against_all<const K: usize>(records: &[Counts<K>]) -> Option<Self> {
        let mut score = 0.0;
        let mut lower = 0.0;
        let mut upper = 0.0;
        for record in records {
            let estimate = Self::fixed(record)?;
            score += record.score()?;
            lower += estimate.lower.map_or(0.0, score_of_elo);
            upper += estimate.upper.map_or(1.0, score_of_elo);
        }
        let mean = |sum: f64| elo_of_score(sum / records.len() as f64);
        (!records.is_empty()).then(|| Self {
            elo: mean(score),
            lower: mean(lower),
            upper: mean(upper),
            los: None,
        })
    }

    /// Replaces an interval that rests on a normal distribution where the record is far from one: all
    /// units had the same score, or it is so lopsided that an end of the interval is missing. The live
    /// interval holds for every record; 12 pairs of 12 won twice are at least +96.5 Elo.
    pub(super) fn for_any_record<const K: usize>(self, counts: &Counts<K>) -> Option<Self> {
        if self.lower.is_some() && self.upper.is_some() && counts.deviation().is_some() {
            return Some(self);
        }
        let live = Self::live(counts)?;
        // The likelihood rests on the same distribution, so it stays only if the new interval agrees with it.
        let sides = [live.lower.is_some_and(|it| it > 0.0), live.upper.is_some_and(|it| it < 0.0)];
        Some(Self { los: self.los.filter(|los| [*los > 0.975, *los < 0.025] == sides), ..live })
    }
}

/// The difference in units of a game's standard deviation, on the scale of [`NELO_SCALE`]; `None` when
/// all units had the same score (M. Van den Bergh, "Normalized Elo").
#[must_use]
pub fn nelo<const K: usize>(counts: &Counts<K>) -> Option<f64> {
    let per_game = counts.deviation()? * sqrt(Counts::<K>::games_per_unit());
    Some((counts.score()? - 0.5) / per_game * NELO_SCALE)
}

/// Half the width of the 95 % interval of [`nelo`], for a number of units that was fixed in advance; `None` for a few units.
#[must_use]
pub fn nelo_error<const K: usize>(counts: &Counts<K>) -> Option<f64> {
    (counts.total() >= FIXED_UNITS_MIN)
        .then(|| Z95 * NELO_SCALE / sqrt(counts.total() as f64 * Counts::<K>::games_per_unit()))
}

/// The Elo that a small difference in nElo is worth, if the openings are balanced and this part of the games is drawn.
#[must_use]
pub fn elo_of_nelo(nelo: f64, draw_rate: f64) -> f64 {
    nelo * sqrt((1.0 - draw_rate).max(0.0))
}

/// Expected score of a player who is `elo` stronger (A. Elo, "The Rating of Chessplayers").
#[must_use]
pub fn score_of_elo(elo: f64) -> f64 {
    1.0 / (1.0 + pow(10.0, -elo / 400.0))
}

/// Elo difference that an expected score stands for; `None` unless it lies between 0 and 1, both
/// excluded.
#[must_use]
pub fn elo_of_score(score: f64) -> Option<f64> {
    (score > 0.0 && score < 1.0).then(|| 400.0 * log10(score / (1.0 - score)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_of_a_record_say_no_more_than_one() {
        let record = Counts::from([5, 20, 40, 25, 10]);
        let ends =
            |it: Estimate| [it.lower, it.elo, it.upper].map(|end| libm::round(end.unwrap() * 10.0));
        let all = |records: &[Counts<5>]| ends(Estimate::against_all(records).unwrap());
        assert_eq!(all(&[record; 3]), ends(Estimate::fixed(&record).unwrap()));
        let [lower, elo, upper] = all(&[record, record.mirrored()]);
        assert_eq!((elo, lower + upper), (0.0, 0.0));
        assert_eq!(Estimate::against_all(&[record, Counts::default()]), None);
    }
}
