//! The size of the window in forks, and at the limit on shards.

use super::*;
use crate::training::ImportedGames;

fn growing(generations: u32) -> TrainingSpec {
    let window = WindowSpec { positions_min: 600, positions_max: 1 << 30 };
    TrainingSpec { window, gate: None, ..spec(Order::Lockstep(0), generations) }
}

fn windows(training: &Training) -> Vec<u64> {
    each(training, |generation| generation.lesson.unwrap().positions)
}

#[test]
fn a_fork_has_the_window_that_its_source_would_have() {
    let of_source = windows(Loop::new(growing(75), 1).rest());
    let mut world = Loop::new(growing(60), 1);
    let source = world.rest().clone();
    world.replace_by_fork(TrainingSpec { initial: Initial::Forked, ..growing(15) });
    let fork = world.until(|training| training.settled == 4);
    let (_, oldest) = source.generations.iter().flat_map(|it| it.shards()).next().unwrap();
    assert!(fork.blobs().all(|blob| blob != oldest) && fork.generations[0].shards().count() > 0);
    let of_fork = windows(world.rest());
    for (own, expected) in of_fork.iter().zip(&of_source[60..]) {
        assert!(own.abs_diff(*expected) < 300, "{of_fork:?} against {of_source:?}");
    }
}

#[test]
fn a_window_at_the_limit_on_shards_stays_full_and_says_so() {
    let shards = vec![hash("imported"); limits::WINDOW_SHARDS_MAX].into();
    let imported = Some(ImportedGames { shards, positions: None });
    let window = WindowSpec { positions_min: 1 << 30, positions_max: 1 << 30 };
    let mut world = Loop::new(TrainingSpec { imported, window, ..growing(3) }, 1);
    assert_eq!(windows(world.rest()), [5_000_300, 5_000_000, 5_000_000]);
    assert_eq!(world.details.lines().count(), limits::WINDOW_SHARDS_MAX);
    assert!(world.warnings().contains("g3 has only 5000000 positions"), "{}", world.warnings());
}

#[test]
fn positions_that_were_played_elsewhere_size_the_window() {
    let shards = (0..100).map(|index| hash(&index.to_string())).collect();
    let imported = Some(ImportedGames { shards, positions: Some(10_000) });
    let mut world = Loop::new(TrainingSpec { imported, positions_before: 27_800, ..growing(2) }, 1);
    // At 64 times its least size, the window has ten times that size.
    assert_eq!(windows(world.rest()), [10_300, 6_000]);
}

#[test]
fn nothing_trains_before_the_least_positions_or_while_the_trainer_wants_more() {
    let mut world = Loop::new(TrainingSpec { positions_to_begin: 700, ..growing(5) }, 1);
    world.too_early = &["t.g3.train"];
    world.until(|training| training.settled == 2);
    assert!(world.why().contains("600 of the 700 positions"), "{}", world.why());
    let training = world.rest();
    assert_eq!(each(training, |it| it.model.is_some()), [false, false, false, true, true]);
    assert_eq!(each(training, |it| it.was_too_early), [false, false, true, false, false]);
    assert_eq!(world.generations_in_manifest(4), ["g1", "g2", "g3", "g4"].into());
    assert_eq!(world.given("t.g4.train", "SAMPLES"), Some("4800"));
    assert_eq!(world.given("t.g5.train", "TOTAL_POSITIONS"), Some("1500"));
}

#[test]
fn lineage_grows_with_the_new_shards_and_gives_every_manifest_back() {
    let window = WindowSpec { positions_min: 12_000, positions_max: 12_000 };
    let mut world = Loop::new(TrainingSpec { window, ..growing(200) }, 1);
    world.until(|training| training.settled == 60);
    world.noise = 1;
    world.change(TrainingChange::Replace { generation: 50, by: None }).unwrap();
    world.until(|training| training.settled == 100);
    world.crown(100, 90, true).unwrap();
    let training = world.rest().clone();
    for (number, manifest) in training.manifests() {
        let mut texts =
            training.lineage(number).into_iter().map(|(_, blob)| &world.manifests[&blob]);
        let mut lines = WindowLines::of(texts.next().unwrap()).unwrap();
        texts.for_each(|changes| lines.apply(changes).unwrap());
        assert_eq!(lines.text(), world.manifests[&manifest], "g{number}");
    }
    let kept = BTreeSet::from_iter(training.blobs());
    assert!((1..=200).flat_map(|it| training.lineage(it)).all(|(_, blob)| kept.contains(&blob)));
    let bytes: usize =
        kept.iter().filter_map(|blob| world.manifests.get(blob)).map(String::len).sum();
    // A line has about 85 bytes, and a window 120 shards.
    assert!(bytes < 3 * 85 * 600, "{bytes} bytes for 600 shards");
}

#[test]
fn near_the_limit_on_generations_it_names_the_remedy() {
    let world = Loop::new(growing(limits::GENERATIONS_MAX), 1);
    let warnings = |settled| {
        let training = Training { settled, ..world.training().clone() };
        world.bench.machine.training_warnings(&training, Moment(0)).join("\n")
    };
    assert!(!warnings(7_999).contains("--fork") && warnings(8_000).contains("--fork t --id"));
}
