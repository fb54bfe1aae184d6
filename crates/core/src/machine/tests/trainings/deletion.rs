//! The data that outlives a Training with an owner.

use super::*;
use crate::namespace::{NamespaceChange, Sighting};
use crate::queue::pool;

#[test]
fn only_the_champion_stays_unless_it_is_deleted_too() {
    for (format, deletes) in [(9, false), (9, true), (FORMAT, false), (FORMAT, true)] {
        let spec = spec(Order::Lockstep(0), 2);
        let mut world = Loop::new(spec.clone(), 1);
        world.bench = Bench::default();
        world.bench.apply(Command::RaiseFormat { format }).unwrap();
        let queue = QueueName::default();
        let owner = "controller".parse().ok();
        world.change(TrainingChange::Start { queue, spec: Box::new(spec), owner }).unwrap();
        world.rest();
        let champion = world.training().digest(world.training().champion().unwrap()).unwrap();
        let first = world.bench.machine.before_disowning(&id(), deletes);
        for command in first.into_iter().chain([Command::DisownRun { run: id() }]) {
            world.bench.apply(command).unwrap();
        }
        assert!(world.bench.machine.trainings().is_empty());
        let catalog = world.bench.machine.catalog();
        let kept = catalog.blobs().keys().filter(|blob| !catalog.is_spare(blob, Moment::NEVER));
        assert!(kept.eq((!deletes).then_some(&champion)), "format {format}, deletes: {deletes}");
    }
}

#[test]
fn the_training_of_a_deleted_namespace_pauses_until_it_is_handed_over_or_purged() {
    let scope = |id| pool::scope_by_id(id).unwrap();
    for (change, is_kept) in [(NamespaceChange::HandOver, true), (NamespaceChange::Purge, false)] {
        let mut spec = TrainingSpec { gate: None, rating_pairs: 0, ..spec(Order::Lockstep(0), 2) };
        let Initial::Program(init) = &mut spec.initial else { panic!("a program") };
        for job in [&mut **init, &mut spec.play, &mut spec.train] {
            job.needs.capabilities.insert(pool::capability("lab:gpu"));
        }
        let mut world = Loop::new(spec.clone(), 1);
        world.bench = Bench::default();
        world.bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
        let owner = "controller".parse().ok();
        world
            .change(TrainingChange::Start {
                queue: QueueName::default(),
                spec: Box::new(spec),
                owner,
            })
            .unwrap();
        while world.plan() {}
        let child = world.training().children.keys().next().unwrap().clone();
        world.bench.plan(child.as_str());
        let seen = |world: &Loop| {
            let machine = &world.bench.machine;
            let runs = machine.runs().map(|run| run.id.clone()).chain([id()]);
            let items = usize::from(machine.has_item_in(&scope("lab"), WorkId(1)));
            items + runs.filter(|run| machine.has_run_in(&scope("lab"), run)).count()
        };
        assert_eq!(world.bench.machine.unrecorded_namespaces(), [scope("lab")].into());
        for (known_uid, uid, visible) in [(None, "old", 3), (Some("old"), "new", 0)] {
            let found =
                Some(Sighting { uid: uid.into(), created: 0, read: 0, accounts: Vec::new() });
            let change = NamespaceChange::Observe { known_uid: known_uid.map(String::from), found };
            world.bench.apply(Command::ChangeNamespace { scope: scope("lab"), change }).unwrap();
            assert_eq!(seen(&world), visible);
        }
        assert_eq!(
            (world.training().state, &world.training().owner),
            (TrainingState::Paused, &None)
        );
        assert!(
            world
                .bench
                .claim_as(crate::machine::tests::pools::claim("pool:lab:gpu:x", &["lab:gpu"]))
                .is_empty()
        );
        assert_eq!(world.bench.machine.remains()[0].runs, 1);

        world.bench.apply(Command::ChangeNamespace { scope: scope("lab:old"), change }).unwrap();
        assert_eq!(seen(&world), if is_kept { 3 } else { 0 });
        assert_eq!(world.bench.machine.trainings().len(), usize::from(is_kept));
        assert_eq!(world.bench.machine.remains(), []);
    }
}
