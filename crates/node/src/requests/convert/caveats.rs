//! Warnings about the games of a run.

use ringrift_core::run::{Run, Tally};
use ringrift_spec::play::threads::ThreadCpus;

/// Different engines may play the same game by chance, but hardly so many times in a row.
const MIRRORED_PAIRS_MIN: u32 = 4;

pub(super) fn of(run: &Run) -> Vec<String> {
    let Some(play) = run.spec.play() else { return Vec::new() };
    let tallies = Vec::from_iter(run.ledger.pairs.iter().map(|it| it.tally(u32::MAX)));
    let games: u32 = tallies.iter().map(|it| 2 * it.count()).sum();
    let mut all = Vec::from_iter(alike(run, &tallies));
    if let Some(ThreadCpus::ReducedFrom(wanted)) = play.thread_cpus {
        let [wanted, left] = [wanted, play.demand.cpu_milli].map(|it| f64::from(it) / 1_000.0);
        all.push(format!("no node has {wanted} CPUs for its engines' threads, so they share {left} and search more slowly; --cpu {wanted} waits for a larger node"));
    }
    // In chess, a game of that length is a draw by a common rule.
    let cut: u32 = tallies.iter().map(|it| it.cut_games).sum();
    if cut > 0 && run.spec.has_own_runner() {
        all.push(format!("{cut} of {games} games were cut after {} plies and may have the wrong winner; raise --plies-max", play.plies_max));
    }
    if let disputed @ 1.. = run.ledger.checks.disputed_games {
        all.push(format!("in {disputed} of its games a player's score contradicts the referee's; give all engines the same rules, as with `gtp --rules`"));
    }
    all
}

fn alike(run: &Run, tallies: &[Tally]) -> Option<String> {
    let is_alike = |it: &Tally| it.mirrored_pairs >= it.count().max(MIRRORED_PAIRS_MIN);
    let matchup = tallies.iter().position(is_alike).filter(|_| !run.spec.has_duels())?;
    let [first, second] = run.spec.contestants(matchup.try_into().ok()?)?.map(|it| &it.name);
    Some(format!(
        "{first} and {second} play the same moves in both games of every pair; check that they are different builds"
    ))
}
