//! Warnings about the games of a run.

use ringrift_core::run::{Run, Tally};
use ringrift_spec::play::threads::ThreadCpus;

/// Different engines may play the same game by chance, but hardly so many times in a row.
const MIRRORED_PAIRS_MIN: u32 = 4;

pub(super) fn of(run: &Run) -> Vec<String> {
    let Some(play) = run.spec.play() else { return Vec::new() };
    let tallies = Vec::from_iter(run.ledger.pairs.iter().map(|pairs| pairs.tally(u32::MAX)));
    let games: u32 = tallies.iter().map(|tally| 2 * tally.count()).sum();
    let mut all = Vec::from_iter(alike(run, &tallies));
    if let Some(ThreadCpus::ReducedFrom(wanted_milli)) = play.thread_cpus {
        let wanted = f64::from(wanted_milli) / 1_000.0;
        let left = f64::from(play.demand.cpu_milli) / 1_000.0;
        all.push(format!("no node has {wanted} CPUs for its engines' threads, so they share {left} and search more slowly; --cpu {wanted} waits for a larger node"));
    }
    // In chess, a game of that length is a draw by a common rule.
    let cut: u32 = tallies.iter().map(|tally| tally.cut_games).sum();
    if cut > 0 && run.spec.has_own_runner() {
        all.push(format!("{cut} of {games} games were cut after {} plies and may have the wrong winner; raise --plies-max", play.plies_max));
    }
    if let disputed @ 1.. = run.ledger.checks.disputed_games {
        all.push(format!("in {disputed} of its games a player's score contradicts the referee's; give all engines the same rules, as with `gtp --rules`"));
    }
    all
}

fn alike(run: &Run, tallies: &[Tally]) -> Option<String> {
    if run.spec.has_duels() {
        return None;
    }
    let is_alike = |tally: &Tally| tally.mirrored_pairs >= tally.count().max(MIRRORED_PAIRS_MIN);
    let matchup = tallies.iter().position(is_alike)?;
    let contestants = run.spec.contestants(matchup.try_into().ok()?)?;
    let [first, second] = contestants.map(|contestant| &contestant.name);
    Some(format!(
        "{first} and {second} play the same moves in both games of every pair; check that they are different builds"
    ))
}
