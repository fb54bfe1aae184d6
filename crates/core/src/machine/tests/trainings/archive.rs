//! The queue of the archive, with a store that comes and goes.

use super::*;
use crate::training::ArchiveBatch;

fn archived(generations: u32) -> TrainingSpec {
    TrainingSpec {
        archive: true,
        has_state: true,
        gate: None,
        ..spec(Order::Lockstep(1), generations)
    }
}

fn due(world: &Loop) -> Vec<ArchiveBatch> {
    let training = world.training();
    let catalog = world.bench.machine.catalog();
    let batches = training.unarchived.batches.iter();
    let due =
        batches.filter(|it| training.is_due_for_archive(it, catalog, Moment(world.bench.now)));
    due.map(|batch| ArchiveBatch::clone(batch)).collect()
}

#[test]
fn no_shard_model_or_state_is_released_before_the_archive_has_it() {
    for seed in 0..10 {
        let mut world = Loop::new(archived(45), seed);
        let mut seen = BTreeSet::new();
        let mut stored = BTreeSet::new();
        while world.training().state != TrainingState::Complete || !due(&world).is_empty() {
            let version = world.training().version;
            let training = world.until(|training| training.version > version).clone();
            for generation in &training.generations {
                seen.extend(generation.shards().map(|(_, shard)| shard));
                seen.extend(
                    generation.model.iter().flat_map(|it| [Some(it.digest), it.state]).flatten(),
                );
            }
            let retained = BTreeSet::from_iter(training.blobs());
            assert!(seen.difference(&stored).all(|blob| retained.contains(blob)), "seed {seed}");
            if training.settled > 3 && world.chance.below(60) == 0 {
                world.noise += 1;
                let generation = training.settled;
                let _may_have_left = world.change(TrainingChange::Replace { generation, by: None });
            }
            let is_store_up = !(3..40).contains(&training.settled) && world.chance.below(3) > 0;
            for batch in due(&world).into_iter().take(if is_store_up { 9 } else { 0 }) {
                stored.extend(batch.items.iter().map(|item| item.digest));
                world.change(TrainingChange::Archived(batch.id)).unwrap();
            }
        }
        assert!(seen.len() > 45 * 5 && seen.is_subset(&stored), "seed {seed}");
        let retained = BTreeSet::from_iter(world.training().blobs());
        assert!(seen.intersection(&retained).count() < 100, "the archive frees the cluster");
    }
}

#[test]
fn waiting_data_is_reported_and_keeps_the_training_until_a_person_gives_it_up() {
    let mut world = Loop::new(TrainingSpec { archive: false, ..archived(5) }, 1);
    assert_eq!(world.rest().unarchived.batches, []);
    world.update(|spec| spec.archive = true).unwrap();
    let shards = due(&world).into_iter().flat_map(|batch| batch.items).filter_map(|it| it.shard());
    assert_eq!(shards.count(), 6, "those of the window");
    world.bench.now += 600_000;
    assert!(world.warnings().contains("g0 has not reached the archive"), "{}", world.warnings());
    assert!(world.change(TrainingChange::Forget).is_err());
    world.update(|spec| spec.archive = false).unwrap();
    world.change(TrainingChange::Forget).unwrap();
}

#[test]
fn a_lost_blob_holds_up_only_its_batch_and_for_a_day() {
    let mut world = Loop::new(archived(5), 1);
    let all = world.rest().unarchived.batches.len();
    world.lose(vec![world.training().digest(1).unwrap()]);
    assert_eq!(due(&world).len(), all - 1);
    world.bench.now += 2 * limits::ARCHIVE_LOSS_WAIT.0;
    assert_eq!(due(&world).len(), all);
}

#[test]
fn a_training_whose_object_is_deleted_stays_until_its_archive_is_whole() {
    let mut world = Loop::new(archived(3), 1);
    let owner = Some("controller".parse().unwrap());
    let start =
        TrainingChange::Start { queue: QueueName::default(), spec: archived(3).into(), owner };
    for change in [TrainingChange::Pause, TrainingChange::Forget, start] {
        world.change(change).unwrap();
    }
    world.until(|training| training.settled == 2);
    world.bench.apply(Command::DisownRun { run: id() }).unwrap();
    assert_eq!(world.bench.machine.runs().count(), 0);
    for batch in due(&world) {
        world.change(TrainingChange::Archived(batch.id)).unwrap();
    }
    assert!(world.bench.machine.trainings().is_empty());
}

#[test]
fn games_that_a_retrain_discards_keep_their_player_and_their_history() {
    let mut world = Loop::new(archived(4), 1);
    world.broken = "g2.train";
    assert_eq!(world.rest().generations[3].player, 1);
    let shards = [0].into();
    world
        .change(TrainingChange::DropGames {
            generation: 3,
            shards,
            reason: String::new(),
            by: None,
        })
        .unwrap();
    world.broken = "none";
    let retrain =
        TrainingChange::Retrain { model: 0, reason: String::new(), by: None, drops_games: true };
    world.change(retrain).unwrap();
    let generation = world.rest().generations[3].clone();
    assert_eq!((generation.removals.len(), generation.has_dropped(0)), (1, false));
    let of_games =
        due(&world).into_iter().filter(|it| it.generation == 3 && it.items[0].shard().is_some());
    let seen =
        of_games.map(|it| (it.players_of(0).join(" "), Some(it.id) <= generation.discarded_until));
    assert_eq!(Vec::from_iter(seen), [("g1 g1".to_owned(), true), ("g0 g0".to_owned(), false)]);
}
