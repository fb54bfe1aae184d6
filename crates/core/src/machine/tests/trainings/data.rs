//! The data that a Training needs and keeps.

use super::*;

#[test]
fn specs_that_would_fill_the_catalog_or_the_memory_are_refused() {
    let wide = TrainingSpec { games: 30_000, ..spec(Order::Lockstep(1), 1) };
    assert_eq!(wide.validate().unwrap_err().field, "generation.games");
    let RunSpec::Job(mut job) = job() else { panic!("a Job") };
    job.task.argv.push("ringrift-output:a".into());
    job.completions = 50_001;
    assert!(RunSpec::Job(job.clone()).data_words().unwrap_err().contains("50001 outputs"));
    job.task.each = crate::run::Parameters {
        names: vec!["a".into()],
        rows: vec![vec!["x".into()]; 50_001].into(),
        braces: crate::run::Braces::Plain,
        stored: None,
    };
    job.task.argv.push(format!("ringrift-data:{{a}}{}", "x".repeat(60_000)));
    assert!(RunSpec::Job(job).data_words().unwrap_err().contains("with parameters"));
}

#[test]
fn runs_and_blobs_do_not_grow_with_the_generations_but_for_champions_and_manifests() {
    let kept = |generations| {
        let mut world = Loop::new(spec(Order::Lockstep(1), generations), 8);
        world.rest();
        world.bench.now += 2 * limits::BLOB_GRACE.0;
        for change in world.bench.machine.freeze().clean_up(Moment(world.bench.now)).changes {
            world.bench.apply(Command::ChangeData(change)).unwrap();
        }
        let machine = &world.bench.machine;
        assert!(world.training().blobs().all(|blob| machine.catalog().blobs().contains_key(&blob)));
        let snapshot = postcard::to_allocvec(&machine.freeze()).unwrap();
        assert!(postcard::from_bytes::<Machine>(&snapshot).unwrap() == *machine);
        let counts = (machine.runs().count(), machine.catalog().blobs().len());
        world.change(TrainingChange::Forget).unwrap();
        let [DataChange::Forget { blobs, .. }] =
            &world.bench.machine.freeze().clean_up(Moment(world.bench.now)).changes[..]
        else {
            panic!("one change")
        };
        assert_eq!((world.bench.machine.runs().count(), blobs.len()), (0, counts.1));
        counts
    };
    let (runs, blobs) = kept(18);
    let later = kept(22);
    assert_eq!(later, (runs, blobs + 2 * 4));
}

#[test]
fn a_run_with_unknown_data_is_refused() {
    let mut world = Loop::new(spec(Order::Lockstep(1), 1), 9);
    let known = world.hold(hash("known"));
    for (word, is_taken) in [
        (DataWord::Input(hash("other")).to_string(), false),
        ("ringrift-data:x".into(), false),
        (DataWord::Input(known).to_string(), true),
    ] {
        let RunSpec::Job(mut job) = job() else { panic!("a Job") };
        job.task.argv.push(word);
        let submit = Command::SubmitRun {
            run: "j".parse().unwrap(),
            queue: QueueName::default(),
            spec: RunSpec::Job(job),
        };
        assert_eq!(
            (submit.format(), world.bench.apply(submit).is_ok()),
            (crate::command::FORMAT_WITH_TRAINING, is_taken)
        );
    }
}
