//! A gauntlet: one candidate against baselines, one sequential test each.
//!
//! A candidate plays against a champion and a veteran. The first test would accept it after pair 4, the second
//! rejects it after pair 3. So the candidate is rejected, and three pairs of each match-up count.
//!
//! Step by step: `crates/core/tests/transcripts/gauntlet.txt`.
//!
//! The verdict is what one machine would say that plays in rounds: the first pair of every match-up,
//! then the second of every match-up, and so on. After each round it tests the match-ups that are still
//! open.
//!
//! - A test accepts its upper hypothesis: that match-up is over, and the others continue.
//! - A test accepts its lower hypothesis: the candidate is rejected and the run is over. Pairs of later
//!   rounds do not count, even if they were already played.
//!
//! So neither the verdict nor the figures depend on which match-up was faster.
//!
//! The probability of a false promotion needs no correction for several baselines: promotion needs all
//! tests to accept, so it is at most that of the one test whose lower hypothesis is true (an
//! intersection-union test: R. Berger, "Multiparameter hypothesis testing and acceptance sampling").
//! The probability of missing a better candidate would grow with each baseline, so they share it: see
//! [`Test::new`].

use alloc::format;
use alloc::vec::Vec;

use ringrift_stats::{Pentanomial, Status, Test};

use super::pairs::{GAMES_PER_BREAKDOWN_MIN, Step, mutual_forfeits, repeated_games};
use crate::run::repeats::RepeatFilter;
use crate::run::{
    Advance, Decision, DecisionKind, GauntletSpec, PlanState, Run, RunOutcome, Stop, Verdict,
};

/// Forfeits are also counted after this round. If both sides forfeit alike, a test would otherwise use all its pairs.
const FORFEITS_ROUND: u32 = 20;

/// The next step of a gauntlet, with at most `items_max` new pairs.
pub(super) fn step(run: &Run, spec: &GauntletSpec, items_max: usize) -> Advance {
    let mut step = Step::new(run, &spec.play, spec.stop.pairs_max, items_max);
    read_prefixes(&mut step, run, spec);
    end_at_first_rejection(&mut step);
    let plan = &step.advance.plan;
    let end = unearned(run, spec, plan).or_else(|| verdict(&plan.decided).map(RunOutcome::Verdict));
    if let Some(outcome) = end {
        return step.end(outcome);
    }
    if let Some(outcome) = step.lost_to_machines() {
        return step.end(outcome);
    }
    step.replay_fallen();
    step.fill_windows();
    step.advance
}

/// The failure of a gauntlet whose games earn no verdict. The same engines would fail so on any machine.
pub(super) fn unearned(run: &Run, spec: &GauntletSpec, plan: &PlanState) -> Option<RunOutcome> {
    if let Some(outcome) = mostly_forfeited(run, plan) {
        return Some(outcome);
    }
    let decided = &plan.decided;
    if verdict(decided)? != Verdict::Reject
        && let Some(outcome) = broken_baseline(run, spec, decided)
    {
        return Some(outcome);
    }
    repeated_games(run, decided.iter().flatten().map(|decision| decision.pairs))
}

/// The failure of a gauntlet in which both sides forfeit most games. It looks only at rounds that all match-ups have completed,
/// so it does not depend on their speeds.
fn mostly_forfeited(run: &Run, plan: &PlanState) -> Option<RunOutcome> {
    [FORFEITS_ROUND, u32::MAX].into_iter().find_map(|round| {
        let counted = |(matchup, decision): (usize, &Option<Decision>)| match decision {
            Some(decision) => Some(decision.pairs.min(round)),
            None => (plan.pairs_tested(matchup)? >= round).then_some(round),
        };
        let pairs: Vec<u32> =
            plan.decided.iter().enumerate().map(counted).collect::<Option<_>>()?;
        (0..).zip(pairs).find_map(|(matchup, pairs)| mutual_forfeits(run, matchup, pairs))
    })
}

/// The failure of a gauntlet whose baseline has broken down so often that wins against it say little about the candidate.
fn broken_baseline(
    run: &Run,
    spec: &GauntletSpec,
    decided: &[Option<Decision>],
) -> Option<RunOutcome> {
    spec.baselines.iter().zip(decided).enumerate().find_map(|(matchup, (baseline, decision))| {
        let pairs = decision.as_ref()?.pairs;
        let [_, faults] = run.ledger.faults(matchup, pairs);
        let broken = faults.total();
        let games = pairs.saturating_mul(2);
        let (cause, remedy) = match faults.time_losses {
            0 => ("crashed, hung or played an illegal move", "Repair it"),
            late if late == broken => {
                ("lost on time", "Give it more time or a larger --time-margin")
            }
            _ => ("lost on time, crashed, hung or played an illegal move", "Repair it"),
        };
        (broken > (games / GAMES_PER_BREAKDOWN_MIN).max(1)).then(|| RunOutcome::Failed {
            reason: "PairUnplayable".into(),
            message: format!(
                "the baseline {} {cause} in {broken} of {games} games, so wins against \
                 it promote no candidate. {remedy}, and submit the run again",
                baseline.name
            ),
        })
    })
}

/// Tests each open match-up along its prefix, from where the last step stopped.
fn read_prefixes(step: &mut Step<'_>, run: &Run, spec: &GauntletSpec) {
    let plan = &mut step.advance.plan;
    plan.tested.resize(plan.decided.len(), [0; 5]);
    for (matchup, slot) in plan.decided.iter_mut().enumerate() {
        let (None, Some(tested)) = (&slot, plan.tested.get_mut(matchup)) else {
            continue;
        };
        // A test that cannot decide lets the pairs run out.
        let test = spec.test(matchup);
        let mut counts = Pentanomial::from(*tested);
        *slot = read_prefix(&mut counts, run, matchup, &spec.stop, test.as_ref());
        *tested = counts.into();
        if let (Some(_), Ok(number)) = (slot, u16::try_from(matchup)) {
            step.advance.close.push(number);
        }
    }
}

/// Extends `counts` pair by pair to the first decision, or to the end of the prefix.
fn read_prefix(
    counts: &mut Pentanomial,
    run: &Run,
    matchup: usize,
    stop: &Stop,
    test: Option<&Test>,
) -> Option<Decision> {
    let first = u32::try_from(counts.total()).unwrap_or(u32::MAX);
    let accepted = run.ledger.pairs.get(matchup);
    let mut repeats = RepeatFilter::new(run);
    // `counts` includes the repeats, since its total is the position in the ledger.
    let mut evidence =
        if run.counts_repeats_once() { repeats.read(run, matchup, first) } else { *counts };
    for index in first..stop.pairs_max {
        let pair = accepted?.get(&index)?;
        counts.add(pair.scores());
        if repeats.admits(pair) {
            evidence.add(pair.scores());
        }
        let kind = judge(&evidence, stop, test).map(|decision| decision.kind);
        if let Some(kind) = kind.or(repeats.is_exhausted().then_some(DecisionKind::Inconclusive)) {
            return Some(Decision { kind, pairs: index + 1 });
        }
    }
    Some(Decision { kind: DecisionKind::Inconclusive, pairs: first.max(stop.pairs_max) })
}

/// Decides a match-up from its first pairs; `None` if it needs more. The verdict depends only on this
/// function and on the order of rounds.
pub(super) fn judge(counts: &Pentanomial, stop: &Stop, test: Option<&Test>) -> Option<Decision> {
    let pairs = u32::try_from(counts.total()).unwrap_or(u32::MAX);
    let status = match test {
        Some(test) if pairs >= stop.pairs_min => test.status(counts),
        Some(_) | None => Status::Continue,
    };
    let kind = match status {
        Status::AcceptH1 => DecisionKind::AcceptH1,
        Status::AcceptH0 => DecisionKind::AcceptH0,
        Status::Continue if pairs >= stop.pairs_max => DecisionKind::Inconclusive,
        Status::Continue => return None,
    };
    Some(Decision { kind, pairs })
}

/// Ends every match-up with the first round that rejected the candidate, as far as known. A match-up that
/// has not reached that round continues to it, since it may reject the candidate even earlier.
fn end_at_first_rejection(step: &mut Step<'_>) {
    let plan = &mut step.advance.plan;
    let rejections = plan.decided.iter().flatten();
    let rejections = rejections.filter(|decision| decision.kind == DecisionKind::AcceptH0);
    let Some(round) = rejections.map(|decision| decision.pairs).min() else {
        return;
    };
    let over = Some(Decision { kind: DecisionKind::Inconclusive, pairs: round });
    for matchup in 0..plan.decided.len() {
        let has_come = plan.pairs_tested(matchup) >= Some(round);
        match plan.decided.get_mut(matchup) {
            Some(Some(decision)) if decision.pairs <= round => {}
            Some(slot @ Some(_)) => *slot = over,
            Some(slot @ None) if has_come => {
                *slot = over;
                step.advance.close.extend(u16::try_from(matchup));
            }
            Some(None) | None => {}
        }
    }
    step.pairs_max = step.pairs_max.min(round);
}

/// Returns the verdict, once every match-up is decided. A candidate without baselines is inconclusive.
pub(super) fn verdict(decided: &[Option<Decision>]) -> Option<Verdict> {
    let mut verdict = if decided.is_empty() { Verdict::Inconclusive } else { Verdict::Promote };
    for decision in decided {
        verdict = match (decision.as_ref()?.kind, verdict) {
            (DecisionKind::AcceptH0, _) | (_, Verdict::Reject) => Verdict::Reject,
            (DecisionKind::Inconclusive, _) | (_, Verdict::Inconclusive) => Verdict::Inconclusive,
            (DecisionKind::AcceptH1, Verdict::Promote) => Verdict::Promote,
        };
    }
    Some(verdict)
}
