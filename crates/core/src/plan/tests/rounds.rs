//! A gauntlet as one machine would play it, round by round: what every other way must agree with.

use ringrift_stats::{Pentanomial, Test};

use crate::plan::gauntlet::judge;
use crate::run::{Decision, DecisionKind, GauntletSpec, Score, Stop};

/// The end of a gauntlet and of its match-ups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Reading {
    /// `promote`, `reject` or `inconclusive`.
    pub(super) word: &'static str,
    pub(super) decided: Vec<Option<Decision>>,
    /// The pairs on which the decisions are based.
    pub(super) counts: Vec<Pentanomial>,
}

/// Reads `pair(match-up, index)` until the gauntlet ends.
pub(super) fn read(spec: &GauntletSpec, pair: impl FnMut(usize, u32) -> [Score; 2]) -> Reading {
    read_with(spec, pair, judge)
}

/// The same, with another judge of the counts than the planner's.
pub(super) fn read_with(
    spec: &GauntletSpec,
    mut pair: impl FnMut(usize, u32) -> [Score; 2],
    judge: impl Fn(&Pentanomial, &Stop, Option<&Test>) -> Option<Decision>,
) -> Reading {
    let tests: Vec<_> = (0..spec.baselines.len()).map(|matchup| spec.test(matchup)).collect();
    let mut counts = vec![Pentanomial::default(); spec.baselines.len()];
    let mut decided = vec![None; spec.baselines.len()];
    for index in 0..spec.stop.pairs_max {
        let open: Vec<usize> = (0..decided.len()).filter(|i| decided[*i].is_none()).collect();
        for matchup in &open {
            counts[*matchup].add(pair(*matchup, index));
        }
        for matchup in open {
            decided[matchup] = judge(&counts[matchup], &spec.stop, tests[matchup].as_ref());
        }
        let rejects = |slot: &Option<Decision>| {
            slot.is_some_and(|decision| decision.kind == DecisionKind::AcceptH0)
        };
        if decided.iter().any(rejects) {
            let over = Decision { kind: DecisionKind::Inconclusive, pairs: index + 1 };
            decided.iter_mut().for_each(|slot| *slot = slot.or(Some(over)));
            return Reading { word: "reject", decided, counts };
        }
    }
    let passed = |slot: &Option<Decision>| {
        slot.is_some_and(|decision| decision.kind == DecisionKind::AcceptH1)
    };
    let word = if decided.iter().all(passed) { "promote" } else { "inconclusive" };
    Reading { word, decided, counts }
}
