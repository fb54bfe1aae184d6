//! The inputs that a Training gives its programs, and the numbers that it takes from them.

use super::*;
use crate::command::FORMAT_WITH_TRAINING_FIXES;
use crate::training::{ImportedGames, Metrics, Stage};

fn shown(metrics: &Metrics) -> String {
    Vec::from_iter(metrics.iter().map(|(name, value)| format!("{name}={value}"))).join(" ")
}

#[test]
fn an_older_format_gets_the_same_models_and_no_new_fields() {
    let models_in = |format: u16| {
        let mut world = Loop::in_format(spec(Order::Lockstep(1), 3), 1, format);
        world.reports = [r#","plies":1"#, r#","loss":1"#];
        let text = serde_json::to_string(world.rest()).unwrap();
        let gate = world.bench.machine.run(&"t.g1.gate".parse().unwrap()).unwrap();
        assert_eq!([text.contains("metrics"), gate.counts_repeats_once()], [format == FORMAT; 2]);
        each(world.training(), |generation| generation.model.unwrap().digest)
    };
    assert_eq!(models_in(FORMAT_WITH_TRAINING_FIXES), models_in(FORMAT));
}

#[test]
fn seeds_have_the_bits_that_the_spec_asks_for() {
    for (seed_bits, expected) in [(None, 63), (Some(32), 32)] {
        let spec = TrainingSpec { seed_bits, ..spec(Order::Lockstep(0), 1) };
        let largest = (0..100).map(|shard| spec.seed_of(Stage::Play, 1, shard)).max();
        assert_eq!(largest.unwrap().ilog2() + 1, expected);
    }
}

#[test]
fn only_the_next_trainer_gets_the_state() {
    let mut world = Loop::new(TrainingSpec { has_state: true, ..spec(Order::Lockstep(0), 2) }, 2);
    let state = world.rest().generations[1].model.unwrap().state.unwrap();
    let given = ["t.g1.train", "t.g2.play", "t.g2.train"].map(|run| world.given(run, "STATE"));
    assert_eq!(given, [None, None, Some(DataWord::Input(state).to_string().as_str())]);
    assert!(world.training().blobs().any(|blob| blob == state));
}

#[test]
fn imported_games_are_learnt_first_and_then_leave_the_window() {
    for (positions, samples) in [(None, "2000"), (Some(50), "1400")] {
        let shards = ["one", "two"].map(hash);
        let imported = Some(ImportedGames { shards: shards.into(), positions });
        let mut world = Loop::new(TrainingSpec { imported, ..spec(Order::Lockstep(0), 2) }, 3);
        assert!(world.change(TrainingChange::Replay { generation: 0 }).is_err());
        assert!(world.training().blobs_without_games().any(|blob| blob == shards[0]));
        world.lose(vec![shards[1]]);
        assert!(world.rest().blobs().all(|blob| blob != shards[0]));
        assert_eq!(world.given("t.g1.train", "SAMPLES"), Some(samples));
        assert_eq!(world.generations_in_manifest(1), ["g0", "g1"].into());
        assert_eq!(world.generations_in_manifest(2), ["g1", "g2"].into());
    }
}

#[test]
fn every_reported_number_is_kept_and_each_role_reads_only_its_own_keys() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 4);
    world.reports = [
        r#","games":9.0,"draws":0.1,"best":"Infinity","loss_ppm":"none""#,
        r#","games":0.5,"loss":-0.25,"holdout_loss_ppm":-500000,"by":{"head":[1,"NaN"]},"tag":"7""#,
    ];
    let generation = &world.rest().generations[1];
    let played = generation.played.as_ref().unwrap();
    assert_eq!((played.games, shown(&played.metrics).as_str()), (27, "best=inf draws=0.1"));
    assert_eq!(
        shown(&generation.metrics),
        "by/head/0=1 by/head/1=NaN games=0.5 holdout_loss_ppm=-500000 loss=-0.25 positions=100"
    );
    assert_eq!(generation.losses(), [Some(-0.25), Some(-0.5)]);
    assert!(world.warnings().contains(r#"g1 reported NaN as "by/head/1""#));
}

#[test]
fn too_many_numbers_and_a_missing_count_give_warnings() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 5);
    let many: &str = format!(r#","all":{:?},"loss":2"#, [0; limits::METRICS_MAX]).leak();
    world.reports = [r#","positions":null"#, many];
    let metrics = &world.rest().generations[1].metrics;
    assert_eq!((metrics.iter().len(), metrics.get("loss")), (limits::METRICS_MAX, Some(2.0)));
    let warnings = world.warnings();
    assert!(warnings.contains("g1 were not kept") && warnings.contains("g1 reported no positions"));
}

#[test]
fn reused_programs_wait_a_quarter_of_an_hour_for_the_next_job() {
    let mut bench = Bench::default();
    let RunSpec::Job(mut job) = job() else { panic!("a Job") };
    job.task.persistent = true;
    job.task.env.insert(crate::queue::process::REUSE_VARIABLE.into(), "k".into());
    bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
    bench
        .apply(Command::SubmitRun {
            run: id(),
            queue: QueueName::default(),
            spec: RunSpec::Job(job),
        })
        .unwrap();
    bench.apply(Command::CancelRun { run: id() }).unwrap();
    let is_needed = |minutes: u64| {
        bench.machine.needs_programs("rk.default", Moment(bench.now + minutes * 60_000))
    };
    assert_eq!([14, 16].map(is_needed), [true, false]);
}
