//! Simulated pools whose true ratings are known. The figures of other programs are in `crates/stats/tests/cases/`.

use super::*;
use crate::chance::Chance;
use crate::estimate::score_of_elo;

fn pairs(one: usize, other: usize, counts: [u32; 5]) -> Meeting {
    Meeting { players: [one, other], results: Results::Pairs(counts.into()) }
}

fn games(one: usize, other: usize, counts: [u32; 3]) -> Meeting {
    Meeting { players: [one, other], results: Results::Games(counts.into()) }
}

fn pool(meetings: Vec<Meeting>) -> Pool {
    <[Pool; 1]>::try_from(Pool::split(meetings).unwrap()).unwrap().into_iter().next().unwrap()
}

/// Each of the four half points of a pair is won with the expected score.
fn played(chance: &mut Chance, players: [usize; 2], elo: f64, count: u32) -> Meeting {
    let mut counts = [0; 5];
    (0..count)
        .for_each(|_| counts[(0..4).filter(|_| chance.unit() < score_of_elo(elo)).count()] += 1);
    pairs(players[0], players[1], counts)
}

/// Players that are 40 Elo apart, with the first at 0. Each meets the `reach` players before it.
fn ladder(seed: u64, players: usize, reach: usize, count: u32) -> Vec<Meeting> {
    let mut chance = Chance::new(seed);
    let all = (0..players)
        .flat_map(|one| (one.saturating_sub(reach)..one).map(move |other| [one, other]));
    all.map(|[one, other]| played(&mut chance, [one, other], 40.0 * (one - other) as f64, count))
        .collect()
}

#[test]
fn intervals_cover_the_truth_and_transitive_pools_pass() {
    const POOLS: u64 = 600;
    // With few pairs the intervals may be too wide, but never too narrow.
    for (players, reach, count, covered) in [
        (6, 5, 100, 0.935..0.965),
        (12, 2, 30, 0.935..0.97),
        (20, 19, 2, 0.935..1.01),
        (5, 1, 3, 0.935..1.01),
    ] {
        let mut inside = 0;
        let mut alarms = 0;
        for seed in 0..POOLS {
            let fit = pool(ladder(seed, players, reach, count))
                .fit(&[(0, 0.0)], FirstMove::Ignored)
                .unwrap();
            inside += fit
                .ratings
                .iter()
                .filter(|it| it.player > 0 && (it.elo - 40.0 * it.player as f64).abs() <= it.error)
                .count();
            alarms += u64::from(fit.transitivity.is_some_and(|it| it.p < 0.05));
        }
        let share = inside as f64 / (POOLS as f64 * (players - 1) as f64);
        assert!(covered.contains(&share), "{share} of {players} players with {count} pairs");
        assert!(alarms <= POOLS * 8 / 100, "{alarms} of {players} players with {count} pairs");
    }
}

#[test]
fn a_cycle_is_found_and_named() {
    let mut meetings = ladder(1, 5, 4, 120);
    meetings.retain(|it| it.players != [4, 0]);
    meetings.push(played(&mut Chance::new(2), [4, 0], -40.0, 120));
    let found = pool(meetings).fit(&[], FirstMove::Ignored).unwrap().transitivity.unwrap();
    assert!(found.p < 1e-6 && found.surprise == [0, 4], "{found:?}");
    let sweeps = (0..3).map(|one| pairs(one, (one + 1) % 3, [0, 0, 0, 0, 10])).collect();
    assert!(pool(sweeps).fit(&[], FirstMove::Ignored).unwrap().transitivity.unwrap().p < 1e-6);
}

#[test]
fn a_perfect_score_gets_one_virtual_draw_and_a_wide_error() {
    let fit = pool(vec![
        pairs(0, 1, [0, 0, 0, 0, 10]),
        pairs(2, 0, [10, 0, 0, 0, 0]),
        pairs(1, 2, [9, 0, 9, 0, 9]),
    ]);
    let fit = fit.fit(&[(1, 0.0)], FirstMove::Ignored).unwrap();
    assert_eq!((fit.ratings[0].elo.round(), fit.sweeps), (763.0, [[0, 1], [0, 2]].into()));
    assert!(fit.ratings[0].error > 400.0, "{:?}", fit.ratings);
}

#[test]
fn results_without_any_scatter_still_have_an_error() {
    let fit =
        pool(vec![pairs(0, 1, [0, 0, 2, 0, 0])]).fit(&[(0, 0.0)], FirstMove::Ignored).unwrap();
    assert!(fit.ratings[1].error > 400.0, "{fit:?}");
}

#[test]
fn anchors_keep_their_ratings() {
    let fit = pool(ladder(3, 4, 3, 200))
        .fit(&[(0, 2_800.0), (3, 2_920.0), (9, 0.0)], FirstMove::Ignored)
        .unwrap();
    let line =
        |at: usize| (fit.ratings[at].player, fit.ratings[at].elo.round(), fit.ratings[at].error);
    assert_eq!([line(0), line(3)], [(3, 2_920.0, 0.0), (0, 2_800.0, 0.0)]);
    assert!((line(1).1 - 2_880.0).abs() < 20.0, "{fit:?}");
}

#[test]
fn players_without_games_between_them_are_separate_pools() {
    let level = [1, 1, 1];
    let meetings = vec![
        games(5, 1, level),
        games(2, 4, level),
        games(3, 3, level),
        games(1, 2, [0; 3]),
        games(0, 5, level),
    ];
    let pools = Pool::split(meetings).unwrap();
    assert_eq!(pools.iter().map(Pool::members).collect::<Vec<_>>(), [&[0, 1, 5][..], &[2, 4]]);
    assert_eq!(Pool::split(vec![games(0, PLAYERS_MAX, level)]), Err(PoolError::TooManyPlayers));
}

#[test]
fn a_long_line_of_champions_has_the_sum_of_its_steps() {
    let meetings = (1..400).map(|one| pairs(one, one - 1, [0, 0, 50, 0, 50])).collect();
    let top = pool(meetings).fit(&[(0, 0.0)], FirstMove::Ignored).unwrap().ratings[0];
    assert!((top.elo - 399.0 * 400.0 * 3_f64.log10()).abs() < 1e-3, "{top:?}");
}

#[test]
fn the_advantage_of_the_first_move_is_no_cycle() {
    let fit = |meetings| pool(meetings).fit(&[], FirstMove::Averaged).unwrap();
    let circle = fit((0..3).map(|one| games(one, (one + 1) % 3, [200, 300, 500])).collect());
    assert_eq!((circle.advantage.map(f64::round), circle.transitivity), (Some(108.0), None));
    let line = fit((0..2).map(|one| games(one, one + 1, [200, 300, 500])).collect());
    let unbounded = fit(vec![games(0, 1, [0, 0, 50]), games(1, 0, [5, 0, 45])]);
    assert_eq!((line.advantage, unbounded.advantage, unbounded.transitivity), (None, None, None));
}

#[test]
fn games_and_pairs_of_the_same_results_give_the_same_ratings() {
    // The points of the first player in both games of each pair, and how often.
    let results = [
        ([1, 0], vec![([2, 1], 4_060), ([2, 0], 1_740), ([1, 1], 2_940), ([1, 0], 1_260)]),
        ([2, 1], vec![([2, 2], 30), ([2, 0], 400), ([1, 0], 70), ([0, 0], 9)]),
        ([2, 0], vec![([2, 2], 50), ([2, 1], 20), ([2, 0], 31)]),
    ];
    let fit = |are_games: [bool; 3]| {
        let mut meetings = Vec::new();
        for (([one, other], outcomes), are_games) in results.iter().zip(are_games) {
            let mut paired = [0; 5];
            let mut single = [[0; 3]; 2];
            for ([as_first, as_second], count) in outcomes {
                paired[as_first + as_second] += count;
                single[0][*as_first] += count;
                single[1][2 - as_second] += count;
            }
            if are_games {
                meetings.extend([games(*one, *other, single[0]), games(*other, *one, single[1])]);
            } else {
                meetings.push(pairs(*one, *other, paired));
            }
        }
        pool(meetings).fit(&[(0, 0.0)], FirstMove::Averaged).unwrap().ratings
    };
    for are_games in [[true; 3], [true, false, false], [false, true, true]] {
        for (mixed, paired) in fit(are_games).iter().zip(fit([false; 3])) {
            assert!((mixed.elo - paired.elo).abs() < 1e-3, "{mixed:?} {paired:?}");
        }
    }
}

#[test]
fn games_with_fixed_sides_do_not_move_the_ratings_that_pairs_have_measured() {
    for elo in [0.0, 100.0, 200.0, 400.0] {
        let mean = score_of_elo(elo);
        let (as_first, _slope) = gains::expected(mean, 160.0 / ELO_SCALE);
        #[expect(clippy::cast_possible_truncation, reason = "a count of games")]
        let [won_pairs, won_games] = [mean, as_first].map(|score| (1e5 * score).round() as u32);
        let meetings = vec![
            pairs(1, 0, [100_000 - won_pairs, 0, 0, 0, won_pairs]),
            games(1, 0, [100_000 - won_games, 0, won_games]),
        ];
        let fit = pool(meetings).fit(&[(0, 0.0)], FirstMove::Averaged).unwrap();
        let found = fit.ratings.iter().find(|line| line.player == 1).unwrap().elo;
        let advantage = fit.advantage.unwrap();
        assert!(
            (found - elo).abs() < 0.1 && (advantage - 160.0).abs() < 0.1,
            "{found} {advantage}"
        );
    }
}

#[test]
fn intervals_cover_the_truth_when_one_player_mostly_moves_first() {
    const POOLS: u64 = 500;
    let advantage = 160.0 / ELO_SCALE;
    let mut inside = 0;
    let mut alarms = 0;
    for seed in 0..POOLS {
        let mut chance = Chance::new(seed);
        let mut meetings = Vec::new();
        for (one, other, count) in [(1, 0, 300), (0, 1, 30), (2, 1, 200), (2, 0, 100), (0, 2, 60)] {
            let mean = score_of_elo(60.0 * (one as f64 - other as f64));
            let (score, _slope) = gains::expected(mean, advantage);
            let wins = (0..count).map(|_| u32::from(chance.unit() < score)).sum();
            meetings.push(games(one, other, [count - wins, 0, wins]));
        }
        let fit = pool(meetings).fit(&[(0, 0.0)], FirstMove::Averaged).unwrap();
        let is_inside = |line: &&Rating| (line.elo - 60.0 * line.player as f64).abs() < line.error;
        inside += fit.ratings.iter().filter(is_inside).count();
        alarms += u64::from(fit.transitivity.is_some_and(|test| test.p < 0.05));
    }
    let share = inside as f64 / (2.0 * POOLS as f64);
    assert!((0.93..0.97).contains(&share), "{share}");
    assert!(alarms <= POOLS * 8 / 100, "{alarms}");
}

#[test]
fn a_lucky_lopsided_score_is_no_cycle() {
    let wins = [([0, 1], 15), ([0, 2], 2), ([0, 3], 2), ([1, 2], 15), ([1, 3], 8), ([2, 3], 4)];
    let meetings = wins.map(|([one, other], wins)| games(one, other, [40 - wins, 0, wins]));
    assert!(
        !pool(meetings.into())
            .fit(&[], FirstMove::Ignored)
            .unwrap()
            .transitivity
            .unwrap()
            .has_cycle()
    );
}
