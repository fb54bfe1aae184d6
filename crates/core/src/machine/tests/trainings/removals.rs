//! Shards that a person replaces or drops.

use super::*;

/// The trainer of g3 has failed, and nothing has left the window.
fn stuck() -> Loop {
    let window = WindowSpec { positions_min: 9_000, positions_max: 9_000 };
    let mut world = Loop::new(TrainingSpec { window, ..spec(Order::Lockstep(0), 4) }, 1);
    world.broken = "g3.train";
    assert_eq!(world.rest().settled, 2);
    world.broken = "none";
    world
}

fn drop_games(world: &mut Loop, generation: u32, shards: &[u32]) -> Result<Reply, Refusal> {
    let shards = shards.iter().copied().collect();
    world.change(TrainingChange::DropGames { generation, shards, reason: "bad".into(), by: None })
}

fn manifest(world: &Loop, model: usize) -> &str {
    &world.manifests[&world.training().generations[model].lesson.unwrap().manifest]
}

#[test]
fn a_replay_names_the_shards_that_differ_and_replaces_them_only_if_asked() {
    let mut world = stuck();
    let old = Vec::from_iter(world.training().generations[2].shards());
    world.noise = 1;
    world.change(TrainingChange::Replay { generation: 2 }).unwrap();
    let generation = &world.until(|it| !it.generations[2].wants_replay).generations[2];
    assert_eq!(
        (&generation.differing, Vec::from_iter(generation.shards())),
        (&vec![0, 1, 2], old.clone())
    );

    world.bad = &["t.g2.replay"];
    world.change(TrainingChange::Replace { generation: 2, by: None }).unwrap();
    let [removal] = &world.rest().generations[2].removals[..] else { panic!("one removal") };
    assert_eq!(removal.shards, BTreeMap::from_iter(old.clone()));
    assert_eq!(manifest(&world, 4).lines().count(), 12);
    assert_eq!(world.training().generations[4].lesson.unwrap().positions, 930, "by the new sizes");
    assert!(old.iter().all(|(_, shard)| !manifest(&world, 4).contains(&shard.to_string())));
}

#[test]
fn a_dropped_shard_leaves_the_window_and_the_failed_training_begins_again() {
    let mut world = stuck();
    for (generation, shards) in [(0, &[][..]), (4, &[]), (2, &[3]), (2, &[1, 3])] {
        assert!(drop_games(&mut world, generation, shards).is_err(), "{generation} {shards:?}");
    }
    drop_games(&mut world, 2, &[1]).unwrap();
    assert!(drop_games(&mut world, 2, &[1]).is_err());
    assert_eq!(world.rest().generations[3].lesson.unwrap().positions, 800);
    assert!(manifest(&world, 2).contains(" g2 1 "));
    assert!(!manifest(&world, 3).contains(" g2 1 ") && manifest(&world, 3).contains(" g2 2 "));
    world.change(TrainingChange::Replay { generation: 2 }).unwrap();
    assert_eq!(world.rest().generations[2].replayed, Some([2, 0]));
}

#[test]
fn a_dropped_generation_without_a_model_gets_none() {
    let mut world = stuck();
    drop_games(&mut world, 3, &[]).unwrap();
    assert_eq!(each(world.rest(), |it| it.model.is_some()), [true, true, false, true]);
    assert_eq!(world.generations_in_manifest(4), ["g1", "g2", "g4"].into());
    assert_eq!(world.given("t.g4.train", "SAMPLES"), Some("1200"));
}
