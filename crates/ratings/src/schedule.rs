//! The games of a tournament, a gauntlet or a selection.

use std::iter;

/// The rounds of a tournament in which all meet once and each player has at most one match a round, by the circle method.
/// Among an odd number of players, each one rests once.
#[must_use]
pub fn circle_rounds(players: usize) -> Vec<Vec<[usize; 2]>> {
    let seats = players.next_multiple_of(2);
    let rounds = seats.saturating_sub(1);
    let matches = |round: usize| {
        // Player 0 stays, and the others move one seat each round.
        let player =
            |seat: usize| if seat == 0 { 0 } else { 1 + (seat - 1 + rounds - round) % rounds };
        let tables = (0..seats / 2).map(|seat| [player(seat), player(rounds - seat)]);
        tables
            .map(|[one, other]| [one.min(other), one.max(other)])
            .filter(|[_, last]| *last < players)
            .collect()
    };
    (0..rounds).map(matches).collect()
}

/// The match-ups of a gauntlet in which `seeds` of the players meet all others. In fastchess the seeds meet each other too, in
/// cutechess they do not. `None` if there are more seeds than players.
#[must_use]
pub fn gauntlet(players: u32, seeds: u32, do_seeds_meet: bool) -> Option<u64> {
    let others = u64::from(players.checked_sub(seeds)?);
    let seeds = u64::from(seeds);
    Some(seeds * others + if do_seeds_meet { seeds * seeds.saturating_sub(1) / 2 } else { 0 })
}

/// The rounds of sequential halving, each as the number of candidates and the pairs for each of them. The rounds share the
/// pairs equally, and the better half stays (Z. Karnin and others, "Almost optimal exploration in multi-armed bandits").
#[must_use]
pub fn halving(candidates: u32, pairs: u32) -> Vec<[u32; 2]> {
    let fields = iter::successors(Some(candidates), |left| Some(left.div_ceil(2)))
        .take_while(|left| *left > 1);
    let rounds: u32 = fields.clone().map(|_| 1).sum();
    fields.map(|left| [left, pairs / rounds / left]).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn all_meet_once_and_nobody_plays_twice_in_a_round() {
        for players in 0..12 {
            let rounds = circle_rounds(players);
            let all: Vec<_> = rounds.iter().flatten().collect();
            assert_eq!(all.len(), players * players.saturating_sub(1) / 2);
            assert_eq!(all.iter().collect::<BTreeSet<_>>().len(), all.len());
            for round in &rounds {
                assert_eq!(round.iter().flatten().collect::<BTreeSet<_>>().len(), players / 2 * 2);
            }
        }
    }
}
