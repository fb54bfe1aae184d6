//! Judges a candidate.

use super::GateMode;
use crate::run::Verdict;

/// A candidate below this score, about -110 Elo, is worse even if its games are too few to prove it.
const SCORE_MIN: f64 = 0.35;

/// The verdict of the gate, from that of its gauntlet, the candidate's score and the upper end of its Elo interval.
pub(crate) fn gate_verdict(
    mode: GateMode,
    of_gauntlet: Verdict,
    score: f64,
    upper: Option<i32>,
) -> Verdict {
    let is_worse = score < SCORE_MIN || upper.is_some_and(i32::is_negative);
    match (mode, of_gauntlet) {
        (GateMode::NotWorse, Verdict::Inconclusive) if is_worse => Verdict::Reject,
        (GateMode::NotWorse, Verdict::Inconclusive) => Verdict::Promote,
        _ => of_gauntlet,
    }
}
