//! The data that outlives a Training with an owner.

use super::*;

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
