//! Self-play against earlier champions and baselines.

use super::*;
use crate::training::{Baseline, League};

fn world(league: League, generations: u32, seed: u64) -> Loop {
    let baselines = vec![Baseline {
        name: "mcts".into(),
        argv: Vec::new(),
        options: Default::default(),
        limit: None,
    }];
    let mut spec = TrainingSpec {
        league: Some(league),
        baselines,
        games_per_shard: 3,
        rating_back: [1].into(),
        ..spec(Order::Lockstep(0), generations)
    };
    spec.gate.as_mut().unwrap().mode = GateMode::None;
    Loop::new(spec, seed)
}

fn opponents(training: &Training) -> Vec<String> {
    each(training, |it| {
        Vec::from_iter(it.opponents.iter().map(|(name, shards)| format!("{name}:{shards}")))
            .join(" ")
    })
}

#[test]
fn shards_follow_the_shares_and_a_replay_meets_the_same_opponents() {
    let baselines = [("mcts".to_owned(), 1)].into();
    let mut world =
        world(League { champion: 5, earlier: 4, baselines, size: 2, prioritized: false }, 4, 1);
    let expected =
        ["g0:9 mcts:1", "g1:5 g0:4 mcts:1", "g2:5 g1:2 g0:2 mcts:1", "g3:5 g2:2 g1:2 mcts:1"];
    assert_eq!(opponents(world.rest()), expected);
    let last = r#"{"generation":4,"index":9,"players":["g3","mcts"],"games":3,"positions":100}"#;
    assert_eq!(world.details.lines().last(), Some(last));
    let shard = world.training().generations[4].played.as_ref().unwrap().shards[7];
    world.lose(vec![shard]);
    assert_eq!(world.rest().generations[4].replayed, Some([1, 0]));
}

#[test]
fn a_prioritized_league_plays_those_that_win_in_any_order_of_tasks() {
    for seed in 0..10 {
        let mut world = world(League { prioritized: true, ..League::default() }, 4, seed);
        world.bad = &["t.g3.rate.g0"];
        assert_eq!(opponents(world.rest())[3], "g3:5 g0:5");
    }
}

#[test]
fn members_are_kept_and_a_lost_one_is_left_out() {
    let mut world = world(League { size: 40, ..League::default() }, 41, 2);
    let training = world.until(|it| it.settled == 40);
    let members = Vec::from_iter((0..40).flat_map(|it| training.digest(it)));
    assert!(BTreeSet::from_iter(training.blobs()).is_superset(&members.iter().copied().collect()));
    world.lose(members[1..].to_vec());
    assert_eq!(opponents(world.rest())[40], "g40:5 g0:5");
}
