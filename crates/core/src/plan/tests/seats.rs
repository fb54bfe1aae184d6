//! Simulated games of up to eight players, in which earlier seats have a large advantage.

use ringrift_stats::chance::Chance;

use super::repeats::play_out;
use super::world::pair;
use super::{gauntlet, play, tournament};
use crate::run::report::RunReport;
use crate::run::seats::score;
use crate::run::{Play, RunSpec, Score, Verdict};

fn seats(players: u8, index: u32) -> [Vec<u8>; 2] {
    Play { players: Some(players), ..play(1) }.seats(index).unwrap()
}

/// The first contestant is stronger by `lead` standard deviations. With odd seeds the winner takes all, and
/// with even ones each seat returns its points.
fn simulate(
    spec: RunSpec,
    seed: u64,
    lead: f64,
    seating: impl Fn(u32) -> [Vec<u8>; 2],
) -> RunReport {
    let mut chance = Chance::of_part(68, seed);
    let mut game = |seats: Vec<u8>| {
        let points = |(seat, contestant): (u8, &u8)| {
            chance.normal() - 0.5 * f64::from(seat) - lead * f64::from(*contestant)
        };
        let mut returns: Vec<f64> = (0..).zip(&seats).map(points).collect();
        if seed % 2 == 1 {
            let best = returns.iter().copied().fold(f64::MIN, f64::max);
            returns.iter_mut().for_each(|it| *it = f64::from(*it >= best));
        }
        score(&seats, &returns)
    };
    play_out(spec, 40, |index| pair(seating(index).map(&mut game)))
}

#[test]
fn games_are_mirrored_and_the_lone_seat_rotates() {
    assert_eq!(play(1).seats(0), None);
    assert_eq!(seats(2, 1), [[0, 1], [1, 0]]);
    assert_eq!(seats(3, 0), [[0, 1, 1], [1, 0, 0]]);
    assert_eq!(seats(3, 4), [[1, 0, 1], [0, 1, 0]]);
    assert_eq!(seats(4, 3), [[1, 1, 1, 0], [0, 0, 0, 1]]);
}

#[test]
fn the_same_returns_give_opposite_scores_in_mirrored_games() {
    for (returns, expected) in [
        ([1.0, 0.0, 0.0, 0.0], [Score::Win, Score::Loss]),
        ([-1.0, 1.0, -1.0, -1.0], [Score::Loss, Score::Win]),
        ([0.2, 0.1, 0.2, 0.3], [Score::Draw; 2]),
        ([0.0; 4], [Score::Draw; 2]),
        ([1e9, 1e9, 1e9, 1e9 - 1.0], [Score::Win, Score::Loss]),
    ] {
        assert_eq!(seats(4, 0).map(|game| score(&game, &returns)), expected, "{returns:?}");
    }
}

#[test]
fn equal_players_rate_zero_within_the_interval() {
    let covered = |seating: &dyn Fn(u32) -> [Vec<u8>; 2]| {
        let has_zero = |seed: &u64| {
            let ended = simulate(tournament(2, 8, 120), *seed, 0.0, seating);
            let matchup = &ended.matchups[0];
            (matchup.elo_lower.unwrap()..=matchup.elo_upper.unwrap()).contains(&0.0)
        };
        (0..200).filter(has_zero).count()
    };
    for players in 2..=8 {
        // 95 % of 200, less three standard deviations.
        let count = covered(&|index| seats(players, index));
        assert!(count >= 181, "{players} players: {count}");
    }
    let always_alone = covered(&|index| [index, index + 1].map(|it| seats(3, it)[0].clone()));
    assert!(always_alone < 120, "games that are not mirrored must show their bias: {always_alone}");
}

#[test]
fn equal_players_are_promoted_no_more_often_than_alpha() {
    for players in [3, 4, 8] {
        let promoted = |runs, lead| {
            let verdict = |seed| {
                simulate(gauntlet(1, 8, 1, 2_000), seed, lead, |it| seats(players, it)).verdict
            };
            (0..runs).map(verdict).filter(|it| *it == Some(Verdict::Promote)).count()
        };
        let equal = promoted(600, 0.0);
        let stronger = promoted(40, 1.0);
        // 5 % of 600, and three standard deviations.
        assert!(equal <= 46 && stronger >= 36, "{players} players: {equal}, {stronger}");
    }
}
