//! The data that a Training needs and keeps.

use super::*;
use crate::limit_usage::ClusterLimit;
use crate::training::Stage;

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

/// A complete Training with 40 generations in its window, in a catalog that is full but for `room`.
fn in_full_catalog(room: usize) -> Loop {
    let window = WindowSpec { positions_min: 90_000, positions_max: 90_000 };
    let spec = TrainingSpec { window, gate: None, rating_pairs: 0, ..spec(Order::Lockstep(0), 40) };
    let mut world = Loop::new(spec, 3);
    world.rest();
    world.clean_up();
    world.bench.machine.bounds.catalog.blobs = world.bench.machine.catalog().blobs().len() + room;
    world
}

impl Loop {
    /// Returns the number of blobs that are forgotten.
    fn clean_up(&mut self) -> usize {
        let before = self.bench.machine.catalog().blobs().len();
        self.bench.now += limits::BLOB_GRACE.0 + 1;
        for change in self.bench.machine.freeze().clean_up(Moment(self.bench.now)).changes {
            self.bench.apply(Command::ChangeData(change)).unwrap();
        }
        before - self.bench.machine.catalog().blobs().len()
    }

    fn shrink_window(&mut self) {
        self.update(|spec| spec.window = WindowSpec { positions_min: 600, positions_max: 600 })
            .unwrap();
    }

    fn kept_generations(&self) -> usize {
        let kept = each(self.training(), |generation| {
            generation.played.as_ref().is_some_and(|played| !played.shards.is_empty())
        });
        kept.into_iter().filter(|is_kept| *is_kept).count()
    }
}

#[test]
fn a_full_catalog_stops_a_training_with_a_reason_and_a_smaller_window_lets_it_go_on() {
    let mut world = in_full_catalog(0);
    let count = world.bench.machine.catalog().blobs().len() as u64;
    let [near] = &world.bench.machine.near_limits()[..] else { panic!("one limit") };
    assert!(near.limit == ClusterLimit::Blobs && near.is_reached() && near.users.is_empty());
    let users = world.bench.machine.freeze().largest_users(ClusterLimit::Blobs);
    assert_eq!(users, [("Training t".to_owned(), count)]);

    world.change(TrainingChange::Resume { generations: Some(42) }).unwrap();
    assert_eq!(world.rest().settled, 40);
    assert!(world.why().contains("t.g41.play cannot begin: data has no room"), "{}", world.why());
    assert_eq!(world.clean_up(), 0);

    world.shrink_window();
    world.rest();
    assert_eq!(world.kept_generations(), 2);
    // The runs of the recent generations keep their shards. Four old champions were kept only to play theirs again.
    assert_eq!(world.clean_up(), 3 * (40 - limits::GENERATIONS_RECENT as usize) + 4);
    assert_eq!(world.rest().settled, 42);
}

#[test]
fn a_smaller_window_counts_at_once_only_in_a_nearly_full_catalog() {
    for (room, is_updated, kept) in [(10, true, 2), (10, false, 40), (9_000, true, 40)] {
        let mut world = in_full_catalog(room);
        world.change(TrainingChange::Resume { generations: Some(42) }).unwrap();
        world.change(TrainingChange::Pause).unwrap();
        if is_updated {
            world.shrink_window();
        }
        world.rest();
        assert_eq!(world.kept_generations(), kept, "{room} {is_updated}");
    }
}

#[test]
fn a_training_that_has_begun_keeps_its_window() {
    let mut world = in_full_catalog(10);
    world.change(TrainingChange::Resume { generations: Some(42) }).unwrap();
    world.until(|training| training.has_run(Stage::Train, 41));
    world.shrink_window();
    while world.plan() {}
    assert_eq!(world.kept_generations(), 41);
}

#[test]
fn failed_runs_are_tried_again_as_soon_as_a_full_catalog_has_room() {
    let mut world = in_full_catalog(20);
    world.broken = "g41.play";
    world.change(TrainingChange::Resume { generations: Some(41) }).unwrap();
    world.bench.now += 1;
    world.rest();
    world.broken = "none";
    while !world.bench.machine.near_limits()[0].is_reached() {
        world.hold(hash(&world.bench.index.to_string()));
    }
    assert!(world.clean_up() > 0);
    assert_eq!(world.rest().settled, 41);
}

#[test]
fn a_training_that_waits_for_a_replay_says_so() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 2), 5);
    let training = world
        .until(|training| training.generation(2).is_some_and(|second| second.played.is_some()));
    let shard = training.generation(1).unwrap().played.as_ref().unwrap().shards[0];
    world.lose(vec![shard]);
    while world.plan() {}
    let reason = "t.g2.train waits until the lost shards of g1 are played again";
    assert!(world.why().contains(reason), "{}", world.why());
}

#[test]
fn a_training_does_not_end_without_the_ratings_that_lack_room() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 5);
    world.until(|training| training.settled == 1);
    world.bench.machine.bounds.catalog.blobs = world.bench.machine.catalog().blobs().len();
    assert_eq!(world.rest().state, TrainingState::Running);
    world.bench.machine.bounds.catalog.blobs += 10;
    let training = world.rest();
    assert_eq!(
        (training.state, training.generations[1].meetings.len()),
        (TrainingState::Complete, 1)
    );
}
