//! The first move on the scale of pairs.
//!
//! Example: A scores 64 % with both sides, and the first move is worth 100 Elo. A then expects 77 % as the first player and
//! 51 % as the second: the same gain is added and taken away, and the two odds differ by twice the advantage.

use alloc::vec::Vec;
use core::cell::RefCell;

use libm::{copysign, sqrt, tanh};

use super::ELO_SCALE;
use super::newton::{Link, Slope, Strengths, logistic, maximize};
use crate::root::crossing;

/// A larger advantage of the first move, in Elo, comes from results that do not bound it.
pub(super) const ADVANTAGE_MAX: f64 = 1_200.0;
/// The first step of the search for the advantage, about 2 Elo, and its precision.
const STEP: f64 = 0.01;
const PRECISION: f64 = 1e-8;

/// The first player's expected score, if this is its mean with both sides, and the slope of that score in its strength.
#[inline]
pub(super) fn expected(mean: f64, advantage: f64) -> (f64, f64) {
    let evenness = mean * (1.0 - mean);
    if advantage == 0.0 {
        return (mean, evenness);
    }
    let (gain, slope) = gain(mean, tanh(advantage));
    (mean + gain, evenness * (1.0 + slope))
}

/// The gain of the first move at a mean score, and the slope of that in the mean. `tilt` is the hyperbolic tangent of the advantage.
fn gain(mean: f64, tilt: f64) -> (f64, f64) {
    let evenness = mean * (1.0 - mean);
    let root = sqrt(1.0 - 4.0 * tilt * tilt * evenness);
    (2.0 * tilt * evenness / (1.0 + root), tilt * (1.0 - 2.0 * mean) / root)
}

/// Moves the strengths from Ordo's scale to that of pairs, sets the last unknown to 0 and returns the advantage. Each player
/// then expects the points that it has, and so do the first players together. `totals` are the points and games of the links.
pub(super) fn fit(
    links: &[Link],
    totals: &[[f64; 2]],
    unknowns: &mut [f64],
    is_free: &[bool],
) -> Option<f64> {
    let start = core::mem::take(unknowns.last_mut()?);
    let mut is_free = Vec::from(is_free);
    *is_free.last_mut()? = false;
    let term = |at: usize, link: &Link, strengths: &Strengths<'_>, tilt: f64| {
        let [points, games] = totals[at];
        let plain = logistic(points, games, strengths.odds(link));
        if !link.has_advantage {
            return plain;
        }
        let (gain, slope) = gain(strengths.expected(link), tilt);
        Slope {
            gradient: plain.gradient - games * gain,
            curvature: plain.curvature * (1.0 + slope),
        }
    };
    // Each fit begins where the last one has ended.
    let unknowns = RefCell::new(unknowns);
    let surplus_of_first = |advantage: f64| {
        let tilt = tanh(advantage);
        let mut unknowns = unknowns.borrow_mut();
        maximize(links, &mut unknowns, &is_free, |at, link, strengths| {
            term(at, link, strengths, tilt)
        })?;
        let strengths = Strengths::new(&unknowns);
        let single = links.iter().enumerate().filter(|(_at, link)| link.has_advantage);
        Some(single.map(|(at, link)| term(at, link, &strengths, tilt).gradient).sum::<f64>())
    };
    let limit = copysign(ADVANTAGE_MAX / ELO_SCALE, surplus_of_first(start)?);
    let surplus = |advantage| surplus_of_first(advantage).unwrap_or(f64::NAN);
    let advantage = crossing(surplus, start, limit, STEP, PRECISION)?;
    surplus_of_first(advantage).map(|_surplus| advantage)
}
