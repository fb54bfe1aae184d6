//! Changes of a Training while it runs.

use super::*;

const FAST: &str = r#"{"lr":1}"#;

fn revisions(training: &Training) -> Vec<[u32; 3]> {
    each(training, |it| [it.revisions.play, it.revisions.train, it.revisions.gate])
}

#[test]
fn an_update_counts_from_the_next_generation_and_replays_keep_their_revision() {
    let window = WindowSpec { positions_min: 9_000, positions_max: 9_000 };
    let mut world = Loop::new(TrainingSpec { window, ..spec(Order::Lockstep(0), 3) }, 1);
    world.until(|it| it.next_generation() == 3);
    for _repeat in 0..2 {
        world
            .update(|spec| {
                spec.settings = FAST.into();
                spec.games = 45;
            })
            .unwrap();
    }
    let shard = world.training().generations[1].played.as_ref().unwrap().shards[0];
    world.lose(vec![shard]);
    assert_eq!(revisions(world.rest()), [[0; 3], [0; 3], [1; 3]]);
    let settings =
        ["t.g2.train", "t.g3.play", "t.g3.train"].map(|run| world.given(run, "SETTINGS"));
    assert_eq!(settings, [None, Some(FAST), Some(FAST)]);
    for generation in [2, 3] {
        world.change(TrainingChange::Replay { generation }).unwrap();
    }
    assert_eq!(each(world.rest(), |it| it.replayed.unwrap()), [[1, 0], [3, 0], [5, 0]]);
    assert_eq!(each(world.training(), |it| it.played.as_ref().unwrap().games), [30, 30, 45]);
    assert_eq!(world.generations_in_manifest(3), ["g1", "g2", "g3"].into());
    let snapshot = postcard::to_allocvec(&world.bench.machine.freeze()).unwrap();
    assert!(postcard::from_bytes::<Machine>(&snapshot).unwrap() == world.bench.machine);
}

#[test]
fn an_update_repairs_the_failed_stage_and_those_after_it() {
    for (broken, expected) in [
        ("init", [[1, 1, 1], [1, 1, 1]]),
        ("play", [[1, 1, 1], [1, 1, 1]]),
        ("train", [[0, 1, 1], [0, 1, 1]]),
        ("gate", [[0, 0, 1], [0, 1, 1]]),
    ] {
        let mut world = Loop::new(spec(Order::Lockstep(1), 2), 2);
        world.broken = broken;
        assert_eq!(world.rest().settled, 0);
        world.broken = "none";
        world.update(|it| it.settings = FAST.into()).unwrap();
        assert_eq!(world.rest().state, TrainingState::Complete, "{broken}");
        assert_eq!(revisions(world.training()), expected, "{broken}");
    }
}

#[test]
fn finished_shards_stay_if_an_update_does_not_concern_the_players() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 3);
    world.broken = "play";
    world.rest();
    world.broken = "none";
    world.update(|it| it.reuse_milli = 1).unwrap();
    assert_eq!((world.rest().state, world.count("t.g1.play")), (TrainingState::Complete, 3));
}

#[test]
fn an_update_replaces_a_run_that_no_node_takes() {
    let mut spec = spec(Order::Lockstep(0), 1);
    spec.train.needs.labels.insert("zone".into(), "moon".into());
    let mut world = Loop::new(spec, 4);
    assert_eq!(world.rest().settled, 0);
    world.update(|it| it.train.needs.labels.clear()).unwrap();
    world.bench.now += 10_000;
    assert_eq!(world.rest().state, TrainingState::Complete);
}

#[test]
fn a_lost_shard_is_left_out_if_its_old_revision_no_longer_runs() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 5);
    let shard = world.rest().generations[1].played.as_ref().unwrap().shards[0];
    world.lose(vec![shard]);
    world.broken = "replay";
    world
        .update(|spec| {
            spec.settings = FAST.into();
            spec.generations = 2;
        })
        .unwrap();
    let manifest = world.rest().generations[2].lesson.unwrap().manifest;
    assert_eq!(world.manifests[&manifest].lines().count(), 5);
}

#[test]
fn the_code_of_every_revision_is_kept_and_unknown_code_is_refused() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 6);
    let code = ["old", "new"].map(hash);
    for blob in code {
        let upload = |it: &mut TrainingSpec| it.play.task.workspace.upload = Some(blob);
        assert!(world.update(upload).is_err());
        world.hold(blob);
        world.update(upload).unwrap();
    }
    assert_eq!(world.training().blobs().filter(|it| code.contains(it)).count(), 2);
}

#[test]
fn retraining_goes_on_from_an_older_model_with_its_state_and_all_games() {
    for (stage, next) in [("t.g4.play", 4), ("t.g4.train", 4), ("t.g4.gate", 5), ("end", 5)] {
        let window = WindowSpec { positions_min: 9_000, positions_max: 9_000 };
        let mut world =
            Loop::new(TrainingSpec { window, has_state: true, ..spec(Order::Lockstep(0), 4) }, 7);
        world.until(|it| it.children.contains_key(&stage.parse().unwrap()));
        world
            .change(TrainingChange::Retrain {
                model: 1,
                reason: String::new(),
                by: None,
                drops_games: false,
            })
            .unwrap();
        let training = world.rest();
        assert_eq!((training.state, training.champion()), (TrainingState::Complete, Some(next)));
        let generation = training.generation(next).unwrap();
        assert_eq!(generation.lesson.unwrap().parent, 1);
        assert_eq!(generation.player, if stage == "t.g4.train" { 3 } else { 1 });
        assert_eq!(world.generations_in_manifest(next).len(), next as usize);
        let run = format!("t.g{next}.train");
        assert_eq!(
            world.given(&run, "STATE").unwrap(),
            world.given("t.g2.train", "STATE").unwrap()
        );
        assert_eq!(world.given(&run, "SAMPLES").unwrap(), (1_200 * (next - 1)).to_string());
    }
}
