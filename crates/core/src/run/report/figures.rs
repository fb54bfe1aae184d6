//! Counts and statistics of match-ups.

use alloc::vec::Vec;

use ringrift_stats::{Estimate, Pentanomial};

use super::{MatchupReport, Standing};
use crate::run::{Run, RunSpec};

/// Every match-up of a run; none of a Job.
pub(super) fn matchups(run: &Run) -> Vec<MatchupReport> {
    let count = u16::try_from(run.spec.matchups()).unwrap_or(u16::MAX);
    (0..count).filter_map(|number| matchup(run, number)).collect()
}

pub(super) fn matchup(run: &Run, number: u16) -> Option<MatchupReport> {
    let contestants = run.spec.contestants(number)?.map(|contestant| contestant.name.clone());
    let slot = usize::from(number);
    let gauntlet = match &run.spec {
        RunSpec::Gauntlet(spec) => Some(spec),
        RunSpec::Job(_) | RunSpec::Tournament(_) => None,
    };
    let test = gauntlet.and_then(|spec| spec.test(slot));
    let decision = run.plan.decided.get(slot).copied().flatten();
    let gapless = run.ledger.pairs.get(slot).map_or(0, |pairs| pairs.tally(u32::MAX).count());
    let pairs_used = decision.map_or(gapless, |decision| decision.pairs.min(gapless));
    let tally = run.tallies(slot, &[pairs_used]).pop().unwrap_or_default();
    let counts = tally.pairs;
    let pairs_done = run.ledger.pairs.get(slot).map_or(0, |pairs| pairs.len());
    let pairs_max = run.spec.pairs_max();
    // A test that ended at its first look was no different from one whose length was fixed.
    let had_one_look = gauntlet.is_some_and(|spec| pairs_used <= spec.stop.pairs_min);
    let estimate = match (test, decision) {
        (Some(_), Some(_)) if had_one_look => Estimate::fixed(&counts),
        (Some(test), Some(_)) => test.estimate(&counts),
        (None, _) if pairs_used >= pairs_max => Estimate::fixed(&counts),
        (Some(_) | None, _) => Estimate::live(&counts),
    };
    let open = if decision.is_none() { gauntlet } else { None };
    Some(MatchupReport {
        contestants,
        pairs_done: u32::try_from(pairs_done).unwrap_or(u32::MAX),
        pairs_used,
        pairs_max,
        pairs_expected: open.and_then(|spec| spec.pairs_to_go(slot, &counts)),
        pentanomial: counts.into(),
        wins: tally.wins,
        draws: tally.draws,
        losses: tally.losses,
        score: counts.score().unwrap_or(0.5),
        elo: estimate.and_then(|estimate| estimate.elo),
        elo_lower: estimate.and_then(|estimate| estimate.lower),
        elo_upper: estimate.and_then(|estimate| estimate.upper),
        los: estimate.and_then(|estimate| estimate.los),
        llr: test.and_then(|test| test.llr(&counts)),
        llr_bounds: test.map(|test| [test.bounds().lower, test.bounds().upper]),
        decision: decision.map(|decision| decision.kind),
    })
}

/// A tournament's table, best first; those with equal points in the order of the spec. Like all
/// figures it rests on the prefixes of the match-ups, so that quick pairs do not colour it.
pub(super) fn standings(spec: &RunSpec, matchups: &[MatchupReport]) -> Vec<Standing> {
    if spec.is_self_play() {
        return Vec::new();
    }
    let RunSpec::Tournament(spec) = spec else {
        return Vec::new();
    };
    let line = |name: &str| Standing {
        place: 1,
        name: name.into(),
        points: 0.0,
        games: 0,
        wins: 0,
        draws: 0,
        losses: 0,
        elo: None,
        elo_lower: None,
        elo_upper: None,
    };
    let players = spec.contestants.len();
    let mut table: Vec<Standing> = spec.contestants.iter().map(|one| line(&one.name)).collect();
    let mut records = alloc::vec![Vec::new(); players];
    for (number, matchup) in (0..).zip(matchups) {
        let Some((first, second)) = spec.players_of(number) else {
            break;
        };
        let MatchupReport { wins, draws, losses, .. } = *matchup;
        let pairs = Pentanomial::from(matchup.pentanomial);
        let sides = [(first, wins, losses, pairs), (second, losses, wins, pairs.mirrored())];
        for (player, wins, losses, pairs) in sides {
            let (Some(line), Some(records)) = (table.get_mut(player), records.get_mut(player))
            else {
                continue;
            };
            records.push(pairs);
            line.wins += wins;
            line.draws += draws;
            line.losses += losses;
        }
    }
    // Until the end, players have not met each other equally often, so their figures could not be compared.
    let is_over = matchups.iter().all(|matchup| matchup.pairs_used >= matchup.pairs_max);
    for (line, records) in table.iter_mut().zip(records) {
        if is_over && let Some(estimate) = Estimate::against_all(&records) {
            line.elo = estimate.elo;
            line.elo_lower = estimate.lower;
            line.elo_upper = estimate.upper;
        }
        line.games = line.wins + line.draws + line.losses;
        line.points = f64::from(line.wins) + f64::from(line.draws) / 2.0;
    }
    // In a gauntlet, the first contestant has more games than the others.
    let merit =
        |it: &Standing| it.points / if spec.is_gauntlet { it.games.max(1).into() } else { 1.0 };
    table.sort_by(|a, b| merit(b).total_cmp(&merit(a)));
    for at in 1..table.len() {
        let is_behind = merit(&table[at]) < merit(&table[at - 1]);
        table[at].place = if is_behind { at + 1 } else { table[at - 1].place };
    }
    table
}
