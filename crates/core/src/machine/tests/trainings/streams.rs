//! Players that keep their games in flight.

use super::*;
use crate::training::{League, Stage};

fn streaming(generations: u32) -> TrainingSpec {
    let mut spec = TrainingSpec { streams: true, ..spec(Order::Lockstep(0), generations) };
    spec.play.task.persistent = true;
    spec.play.task.workspace.cwd = Some("/code".into());
    spec
}

/// Each generation's players name the champion, and in g2 also the one before it.
fn played_until(generation: u32, spec: TrainingSpec) -> Loop {
    let mut world = Loop::new(spec, 1);
    let reports = [r#","models":["g0"]"#, r#","models":["g1","g0"]"#, r#","models":["g2"]"#];
    for (number, report) in (1..=generation).zip(reports) {
        world.reports[0] = report;
        world.until(|training| training.generation(number).is_some_and(|it| it.played.is_some()));
    }
    world
}

fn first_shard(world: &Loop, generation: usize) -> BlobId {
    world.training().generations[generation].played.as_ref().unwrap().shards[0]
}

#[test]
fn a_shard_has_the_models_that_its_player_names() {
    let mut world = played_until(2, TrainingSpec { archive: true, ..streaming(2) });
    let training = world.rest().clone();
    let manifest = &world.manifests[&training.generations[2].lesson.unwrap().manifest];
    let players = Vec::from_iter(manifest.lines().map(|line| line.split(' ').nth(3).unwrap()));
    assert_eq!(players, ["g0", "g0", "g0", "g0,g1", "g0,g1", "g0,g1"]);
    assert!(world.details.lines().last().unwrap().contains(r#""players":["g0","g1"]"#));
    let batch = training.unarchived.batches.iter().find(|batch| batch.generation == 2).unwrap();
    assert_eq!(batch.players_of(2), ["g0", "g1"]);
    assert_eq!(training.generations[2].streamed_by(), Some(&[0, 1].into()));
}

#[test]
fn a_task_gets_the_champion_of_the_moment() {
    let mut world = Loop::new(TrainingSpec { order: Order::Lockstep(2), ..streaming(3) }, 1);
    world.reports[0] = r#","models":["g0"]"#;
    let training = world.until(|training| training.champion() == Some(1));
    assert_eq!(training.generations[3].player, 0);
    let model_of = |run: &str| training.model_to_stream(&run.parse().unwrap());
    assert_eq!(model_of("t.g3.play"), Some((1, training.digest(1).unwrap())));
    assert_eq!(model_of("t.g1.train"), None);
}

#[test]
fn a_lost_shard_is_left_out_at_once_and_not_played_again() {
    for is_submitted in [false, true] {
        let mut world = played_until(2, streaming(2));
        if is_submitted {
            world.until(|training| training.has_run(Stage::Train, 2));
        }
        let shard = first_shard(&world, 1);
        world.lose(vec![shard]);
        while world.plan() {}
        let manifest = world.rest().generations[2].lesson.unwrap().manifest;
        assert!(!world.manifests[&manifest].contains(&shard.to_string()), "{is_submitted}");
        assert_eq!(world.training().state, TrainingState::Complete);
        assert_eq!(world.count("t.g1.replay"), 0);
        assert!(world.warnings().contains("g2 lacks 1 of its shards"), "{}", world.warnings());
    }
}

#[test]
fn combinations_that_cannot_work_are_refused() {
    let mut audited = streaming(1);
    audited.react.audit_ppm = 1;
    let league = TrainingSpec { league: Some(League::default()), ..streaming(1) };
    let fields = [audited, league].map(|spec| spec.validate().unwrap_err().field);
    assert_eq!(fields, ["react.audit_ppm", "league"]);

    let mut world = played_until(1, streaming(1));
    let by = None;
    for order in
        [TrainingChange::Replay { generation: 1 }, TrainingChange::Replace { generation: 1, by }]
    {
        let refusal = world.change(order).unwrap_err().to_string();
        assert!(refusal.contains("drop-games t g1"), "{refusal}");
    }
}

#[test]
fn retrain_drops_the_games_of_a_model_and_those_that_it_has_in_flight() {
    let mut world = played_until(3, streaming(4));
    let before = world.until(|training| training.settled == 3).programs_key().unwrap();
    world.bench.now += 1;
    let order =
        TrainingChange::Retrain { model: 1, reason: String::new(), by: None, drops_games: true };
    world.change(order).unwrap();
    assert_eq!(each(world.training(), |it| it.is_excluded), [false, false, true]);
    assert!(!world.bench.machine.needs_programs(&before, Moment(world.bench.now)));
}

#[test]
fn retrain_goes_by_the_models_that_have_played() {
    let mut world = Loop::new(TrainingSpec { order: Order::Lockstep(1), ..streaming(3) }, 1);
    world.reports[0] = r#","models":["g1"]"#;
    assert_eq!(world.rest().generations[2].player, 0);
    let order =
        TrainingChange::Retrain { model: 0, reason: String::new(), by: None, drops_games: true };
    world.change(order).unwrap();
    assert!(world.training().generations[2].is_excluded);
}

#[test]
fn no_two_claims_of_shards_have_the_same_seed() {
    let mut world = Loop::new(streaming(1), 1);
    world.until(|training| training.has_run(Stage::Play, 1));
    let mut seeds = BTreeSet::new();
    for _ in 0..6 {
        while world.held.is_empty() {
            world.feed();
        }
        let (work_id, token) = world.held.remove(0);
        let item = world.bench.machine.item(work_id).unwrap();
        assert!(seeds.insert(world.training().seed_to_stream(item)));
        world.bench.apply(Command::Release { work_id, token, delay: Span(0) }).unwrap();
    }
}

#[test]
fn a_trainer_that_would_end_a_player_is_warned_of() {
    for (shares_gpus, has_own_nodes, expected) in
        [(false, false, true), (true, false, false), (false, true, false)]
    {
        let mut spec = TrainingSpec { shares_gpus, ..streaming(1) };
        spec.play.needs.demand.gpu_milli = 1_000;
        spec.train.needs.demand.gpu_milli = 1_000;
        if has_own_nodes {
            spec.train.needs.labels.insert("role".into(), "train".into());
        }
        assert_eq!(Loop::new(spec, 1).warnings().contains("share_gpus"), expected);
    }
}
