//! Matches whose tasks play several pairs.

use ringrift_spec::play::batch::BatchSummary;
use serde_json::json;

use super::*;
use crate::run::games::KeptReport;
use crate::training::{GateResult, Stage};

/// Plays the first gate. Its games follow from `seed`, its tasks end in any order, and some results are incomplete.
fn verdict(batch: Option<u32>, seed: u64) -> GateResult {
    let mut spec = spec(Order::Lockstep(0), 1);
    let gate = spec.gate.as_mut().unwrap();
    gate.play.batch = batch;
    gate.stop.pairs_max = 38;
    let mut world = Loop::new(spec, seed);
    let id = Stage::Gate.run(&id(), 1).unwrap();
    world.until(|it| it.has_run(Stage::Gate, 1));
    let scores = |index: u32| {
        let mut chance = Chance::of_part(seed, index.into());
        [(); 2].map(|()| if chance.bits() % 10 < seed { Score::Win } else { Score::Loss })
    };
    loop {
        while world.feed() {}
        let run = world.bench.machine.run(&id).unwrap();
        if run.ended.is_some() {
            let second = run.ledger.games.report(0, 1);
            assert_eq!(
                matches!(second, Some(KeptReport::Stored(it)) if it.at == 9),
                batch > Some(1)
            );
            return world.until(|it| it.settled == 1).generations[1].gate.unwrap();
        }
        let (work_id, token) = world.held.swap_remove(world.chance.below(world.held.len()));
        let origin = world.bench.machine.item(work_id).unwrap().origin().unwrap();
        let indexes =
            run.spec.batch_at(origin.index).skip((origin.index == 0 && origin.replay == 0).into());
        let pairs = indexes.map(|index| (9, scores(index).map(|it| (it, None, 0, 0)))).collect();
        let games = scores(origin.index).map(|it| crate::run::GameResult { plies: 0, ..game(it) });
        let summary = BatchSummary { blob: world.hold(hash("games")), pairs };
        let text = json!({ "of_runner": { BatchSummary::FIELD: summary } }).to_string();
        let result = WorkResult { text, pair: Some(PairResult { games }) };
        world.bench.apply(Command::Complete { work_id, token, result, then: Vec::new() }).unwrap();
    }
}

#[test]
fn batches_of_any_size_give_the_verdict_of_single_pairs() {
    let mut verdicts = BTreeSet::new();
    for seed in 0..=10 {
        let single = verdict(None, seed);
        assert_eq!([1, 7, 512].map(|batch| verdict(Some(batch), seed)), [single; 3]);
        verdicts.insert(format!("{:?}", single.verdict));
    }
    assert_eq!(verdicts.len(), 3);
}
