//! The reactions of a Training to its own results.

use super::*;
use crate::access::{Principal, Role};
use crate::event::Incident;
use crate::machine::tests::task;
use crate::queue::resources::{Capacity, Gpu, ReportedBy};
use crate::training::{
    Finding, Pace, PaceRule, PlateauRule, Reactions, Remedy, RollbackRule, Signal,
};

const ROLLBACK: Option<RollbackRule> = Some(RollbackRule { elo_drop: 30, per_day_max: 1 });
const PACE: Option<PaceRule> = Some(PaceRule { generations: 2, elo_slow: 10, elo_fast: 100 });
const PLATEAU: Option<PlateauRule> = Some(PlateauRule { candidates: 2, elo_max: 10 });

fn reacting(react: Reactions, lag: u32, generations: u32) -> TrainingSpec {
    TrainingSpec {
        react,
        rating_pairs: 24,
        rating_back: [1].into(),
        ..spec(Order::Lockstep(lag), generations)
    }
}

impl Loop {
    fn findings(&self) -> Vec<(u32, Finding)> {
        let all = self.training().numbered();
        all.flat_map(|(number, it)| it.findings.iter().map(move |it| (number, it.clone())))
            .collect()
    }

    fn variable(&self, run: &str, name: &str) -> &str {
        self.given(run, name).unwrap()
    }

    fn events(&self, kind: EventKind) -> usize {
        self.bench.count(kind)
    }

    fn champion_digest(&self) -> Option<BlobId> {
        self.training().digest(self.training().champion()?)
    }
}

#[test]
fn a_plateau_gets_one_remedy_after_the_other_and_then_a_person() {
    let mut world =
        Loop::new(reacting(Reactions { plateau: PLATEAU, ..Reactions::default() }, 0, 14), 1);
    world.weak = (1..=14).collect();
    assert_eq!(world.rest().state, TrainingState::Paused);
    let remedies = world.findings().into_iter().filter_map(|(number, it)| match it {
        Finding::Plateau { remedy, .. } => Some((number, remedy)),
        _ => None,
    });
    use Remedy::{Ask, CutRate, Explore, Search};
    assert_eq!(
        Vec::from_iter(remedies),
        [(2, Explore), (4, CutRate), (6, CutRate), (8, CutRate), (10, Search), (12, Ask)]
    );
    let exploration = ["t.g2.play", "t.g3.play", "t.g4.play"]
        .map(|run| world.variable(run, "EXPLORATION_FACTOR"));
    assert_eq!(exploration, ["1.000", "1.500", "1.350"]);
    assert_eq!(
        ["t.g4.train", "t.g5.train", "t.g9.train"].map(|run| world.variable(run, "RATE_FACTOR")),
        ["1.000", "0.300", "0.027"]
    );
    assert_eq!(world.variable("t.g11.play", "SEARCH_FACTOR"), "1.500");
    assert_eq!(
        [EventKind::PlateauDetected, EventKind::ExplorationBoost].map(|it| world.events(it)),
        [6, 1]
    );
    assert!(world.why().contains("it has paused itself"), "{}", world.why());
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
}

#[test]
fn the_pace_of_the_champions_changes_the_samples() {
    let mut world = Loop::new(reacting(Reactions { pace: PACE, ..Reactions::default() }, 0, 8), 2);
    world.weak = (4..=8).collect();
    assert_eq!(world.rest().state, TrainingState::Complete);
    let paces = world.findings().into_iter().map(|(number, it)| match it {
        Finding::Pace { pace, .. } => (number, pace),
        other => panic!("{other}"),
    });
    assert_eq!(Vec::from_iter(paces), [(3, Pace::Fast), (6, Pace::Stalled)]);
    let samples =
        ["t.g3.train", "t.g4.train", "t.g7.train"].map(|run| world.variable(run, "SAMPLES"));
    assert_eq!(samples, ["1200", "900", "1500"]);
    assert_eq!(world.events(EventKind::EloVelocityChanged), 2);
}

#[test]
fn a_champion_that_loses_twice_is_rolled_back_and_one_that_loses_once_is_not() {
    for (bad, rollbacks) in [(&["t.g2.rate.g1", "t.g3.redo.g1"][..], 1), (&["t.g2.rate.g1"], 0)] {
        let mut world =
            Loop::new(reacting(Reactions { rollback: ROLLBACK, ..Reactions::default() }, 1, 6), 3);
        world.bad = bad;
        assert_eq!(world.rest().state, TrainingState::Complete);
        assert_eq!(
            (world.events(EventKind::ModelRolledBack), world.count("t.g3.redo.g1")),
            (rollbacks, 24)
        );
        let reasons = world
            .training()
            .reigns
            .iter()
            .filter_map(|it| Some((it.model, &it.by_hand.as_ref()?.reason)));
        assert!(
            reasons.into_iter().all(
                |(model, reason)| model == 1 && reason.starts_with("g2 lost to g1 by at least")
            )
        );
        assert_eq!(world.training().generation(3).unwrap().is_excluded, rollbacks == 1);
    }
}

#[test]
fn in_lockstep_the_order_of_tasks_changes_no_reaction() {
    let react =
        Reactions { pace: PACE, plateau: PLATEAU, quality: true, rollback: ROLLBACK, audit_ppm: 0 };
    let end = |seed| {
        let mut world = Loop::new(reacting(react, 1, 12), seed);
        world.weak = (7..=11).collect();
        world.bad = &["t.g2.rate.g1", "t.g3.redo.g1"];
        assert_eq!(world.rest().state, TrainingState::Complete, "seed {seed}");
        assert_eq!(world.events(EventKind::ModelRolledBack), 1, "seed {seed}");
        (world.champion_digest(), world.findings())
    };
    let first = end(0);
    assert!(first.1.len() > 2, "{first:?}");
    (1..4).for_each(|seed| assert_eq!(end(seed), first, "seed {seed}"));
}

#[test]
fn a_generation_that_stands_out_lets_the_players_explore() {
    let mut world =
        Loop::new(reacting(Reactions { quality: true, ..Reactions::default() }, 0, 8), 4);
    world.bad = &["t.g7.play"];
    world.rest();
    assert_eq!(
        world.findings(),
        [(7, Finding::Drift(Signal::Length)), (7, Finding::Boost { milli: 1_500 })]
    );
    assert_eq!(world.variable("t.g8.play", "EXPLORATION_FACTOR"), "1.500");
}

#[test]
fn overfitting_is_found_however_the_losses_are_reported() {
    for (usual, overfit, is_found) in [
        (r#","loss":1,"holdout_loss":1.1"#, r#","loss":1,"holdout_loss":3"#, true),
        (r#","loss":1,"holdout_loss":1.1"#, r#","loss_ppm":1e6,"holdout_loss_ppm":3e6"#, true),
        (r#","loss":1,"holdout_loss":1.1"#, r#","loss":0.5,"holdout_loss":0.55"#, false),
        // The ratio of losses that can be zero or negative says nothing.
        (r#","loss":-1,"holdout_loss":-1"#, r#","loss":-0.01,"holdout_loss":-1"#, false),
    ] {
        let mut world =
            Loop::new(reacting(Reactions { quality: true, ..Reactions::default() }, 0, 8), 4);
        world.reports[1] = usual;
        world.until(|it| it.settled == 6);
        world.reports[1] = overfit;
        world.rest();
        let found = world.findings().contains(&(7, Finding::Drift(Signal::Overfit)));
        assert_eq!(found, is_found, "{overfit}");
    }
}

/// Plays one generation of 24 shards on three nodes.
fn checked(react: Reactions, wrong: Option<(&'static str, u32)>) -> Loop {
    let mut spec = TrainingSpec { games: 240, ..reacting(react, 0, 1) };
    spec.play.parallelism = 24;
    let mut world = Loop::new(spec, 5);
    world.nodes = &["a", "b", "c"];
    world.wrong = wrong;
    world.rest();
    world
}

#[test]
fn the_shards_of_a_node_that_stands_out_are_replaced() {
    let react = Reactions { quality: true, ..Reactions::default() };
    let sound = checked(react, None);
    let mut world = checked(react, Some(("b", 40)));
    assert_eq!((sound.findings(), sound.count("t.g1.check1")), (vec![], 0));
    let [(1, Finding::WrongNode { node, signal: Some(Signal::Length), replaced })] =
        &world.findings()[..]
    else {
        panic!("{:?}", world.findings())
    };
    assert_eq!((node.as_str(), *replaced as usize), ("b", world.count("t.g1.check2")));
    assert_eq!(world.training().state, TrainingState::Paused, "more than a twentieth was wrong");
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    world.rest();
    assert_eq!(world.champion_digest(), sound.champion_digest());
}

#[test]
fn an_audit_finds_a_node_whose_games_look_usual() {
    let react = Reactions { audit_ppm: 1_000_000, ..Reactions::default() };
    let sound = checked(react, None);
    let [same, other] = sound.training().generation(1).unwrap().replayed.unwrap();
    assert!(same > 0 && other == 0 && sound.findings().is_empty());
    // One of them is the node that is drawn, and one is its first witness.
    let is_found = |wrong: &&'static str| {
        let world = checked(react, Some((wrong, 100)));
        let [(_, finding)] = &world.findings()[..] else { return false };
        assert!(
            matches!(finding, Finding::WrongNode { node, .. } if node.as_str() == *wrong),
            "{wrong}: {finding}"
        );
        let shards = |world: &Loop| world.training().generations[1].played.clone().unwrap().shards;
        assert_eq!(shards(&world), shards(&sound), "{wrong}: {finding}");
        true
    };
    assert!(["a", "b", "c"].into_iter().filter(is_found).count() >= 2);
}

#[test]
fn a_rollback_ends_the_round_that_replaces_the_shards_of_a_witness() {
    let run: RunId = "t.g2.check3".parse().unwrap();
    let reaches_round = |wrong: &&'static str| {
        let react = Reactions { audit_ppm: 1_000_000, ..Reactions::default() };
        let mut spec = TrainingSpec { games: 240, ..reacting(react, 0, 2) };
        spec.play.parallelism = 24;
        let mut world = Loop::new(spec, 5);
        world.nodes = &["a", "b", "c"];
        world.until(|it| it.settled == 1);
        world.wrong = Some((wrong, 100));
        let has_round =
            world.until(|it| it.children.contains_key(&run)).children.contains_key(&run);
        if has_round {
            world.crown(1, 0, true).unwrap();
            assert!(world.bench.machine.run(&run).is_none(), "{wrong}");
        }
        has_round
    };
    assert!(["a", "b", "c"].into_iter().filter(reaches_round).count() > 0);
}

#[test]
fn a_doubted_node_is_no_witness_for_itself() {
    let mut spec = TrainingSpec {
        games: 240,
        ..reacting(Reactions { quality: true, ..Reactions::default() }, 0, 1)
    };
    spec.play.parallelism = 24;
    let mut world = Loop::new(spec, 5);
    world.nodes = &["a", "b", "c"];
    world.wrong = Some(("b", 40));
    world.until(|it| it.children.keys().any(|run| run.as_str() == "t.g1.check1"));
    world.nodes = &["b"];
    world.rest();
    assert_eq!(world.count("t.g1.check1"), 0);
    world.bench.now += 600_000;
    assert_eq!(world.rest().generation(1).unwrap().replayed, Some([0, 0]));
}

#[test]
fn a_rollback_spares_a_champion_that_has_made_up_for_the_loss() {
    let mut world =
        Loop::new(reacting(Reactions { rollback: ROLLBACK, ..Reactions::default() }, 0, 4), 3);
    world.bad = &["t.g2.rate.g1", "t.g2.redo.g1"];
    assert_eq!(world.rest().champion(), Some(4));
    assert_eq!(world.events(EventKind::ModelRolledBack), 0);
}

#[test]
fn a_second_meeting_that_fails_does_not_stop_the_training() {
    let mut world =
        Loop::new(reacting(Reactions { rollback: ROLLBACK, ..Reactions::default() }, 0, 4), 3);
    world.bad = &["t.g2.rate.g1"];
    world.broken = "redo.g1";
    let state = world.rest().state;
    assert_eq!(state, TrainingState::Complete, "{}", world.why());
}

#[test]
fn no_job_takes_the_id_of_a_training() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 8);
    let submit = Command::SubmitRun { run: id(), queue: QueueName::default(), spec: job() };
    assert_eq!(world.bench.apply(submit), Err(Refusal::RunConflict(id())));
}

#[test]
fn the_best_gpu_may_claim_a_training_first() {
    let mut spec = spec(Order::Lockstep(0), 1);
    spec.train.needs.demand.gpu_milli = 1_000;
    let mut world = Loop::new(spec, 6);
    for (node, model) in [("old", "Tesla T4"), ("new", "NVIDIA H100 PCIe")] {
        let gpu = Gpu { id: node.into(), model: model.into(), memory_mib: 1, group: 0 };
        let capacity =
            Some(Capacity { gpu_devices: 1, gpus: [(0, gpu)].into(), ..Capacity::default() });
        world
            .bench
            .apply(Command::SetCapacity {
                node: node.parse().unwrap(),
                capacity,
                by: ReportedBy::Agent,
            })
            .unwrap();
    }
    world.rest();
    assert!(world.bench.claim("old", 1).is_empty());
    let (work_id, token) = world.bench.claim("new", 1)[0];
    world.bench.apply(Command::Release { work_id, token, delay: Span(0) }).unwrap();
    world.bench.now += 2_000;
    assert_eq!(world.bench.claim("old", 1).len(), 1, "the better node has not taken it");
}

/// Reports an idle GPU, and returns whether that became an event.
fn is_idle_told(world: &mut Loop) -> bool {
    let before = world.events(EventKind::GpuIdle);
    let node = "a".parse().unwrap();
    let incident = Incident::GpuIdle { gpu: "GPU-a".into() };
    world.bench.apply(Command::RecordIncident { node, incident }).unwrap();
    world.events(EventKind::GpuIdle) > before
}

#[test]
fn no_gpu_is_idle_while_a_node_trains_a_model() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 7);
    world.until(|it| it.generation(1).is_some_and(|it| it.lesson.is_some()));
    world.change(TrainingChange::Pause).unwrap();
    world.rest();
    assert!(is_idle_told(&mut world), "the trainer is suspended");
    world.change(TrainingChange::Resume { generations: None }).unwrap();
    world.nodes = &[];
    world.rest();
    assert!(is_idle_told(&mut world), "the trainer waits for a node");
    world.nodes = &["a"];
    world.feed();
    assert!(!is_idle_told(&mut world));
    world.rest();
    assert!(is_idle_told(&mut world));

    world.bench.apply(Command::Enqueue(vec![task("training")])).unwrap();
    assert!(is_idle_told(&mut world), "the item waits");
    assert_eq!(world.bench.claim("a", 1).len(), 1);
    assert!(!is_idle_told(&mut world));
}

#[test]
fn in_format_8_a_trainer_that_waits_still_hides_an_idle_gpu() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 7);
    world.bench = Bench::default();
    world.bench.apply(Command::RaiseFormat { format: 8 }).unwrap();
    assert!(is_idle_told(&mut world));
    world.bench.apply(Command::Enqueue(vec![task("training")])).unwrap();
    assert!(!is_idle_told(&mut world));
}

#[test]
fn only_its_owner_ends_a_training_that_has_one() {
    let mut world = Loop::new(spec(Order::Lockstep(0), 1), 8);
    let owned: RunId = "owned".parse().unwrap();
    let start = TrainingChange::Start {
        queue: QueueName::default(),
        spec: Box::new(spec(Order::Lockstep(0), 1)),
        owner: "controller".parse().ok(),
    };
    let mut change =
        |change| world.bench.apply(Command::ChangeTraining { training: owned.clone(), change });
    change(start).and_then(|_| change(TrainingChange::Pause)).unwrap();
    assert!(change(TrainingChange::Forget).unwrap_err().to_string().contains("delete its object"));
    assert_eq!(world.bench.machine.owned_runs().count(), 1);
    let anna = Principal { name: "anna".parse().unwrap(), role: Role::Submit, queue: None };
    assert!(
        world
            .bench
            .machine
            .check_rights(&anna, &Command::DisownRun { run: owned.clone() })
            .is_err()
    );
    for run in [owned, id()] {
        world.bench.apply(Command::DisownRun { run }).unwrap();
    }
    assert_eq!(Vec::from_iter(world.bench.machine.trainings().keys()), [&id()]);
}

#[test]
fn each_step_of_a_generation_has_its_event() {
    use EventKind::{
        EloUpdated, EvaluationCompleted, PromotionFailed, SelfplayComplete, TrainingCompleted,
        TrainingStarted,
    };
    let mut world = Loop::new(reacting(Reactions::default(), 0, 3), 1);
    world.weak = [2].into();
    world.rest();
    let steps = [
        SelfplayComplete,
        TrainingStarted,
        TrainingCompleted,
        EvaluationCompleted,
        PromotionFailed,
        EloUpdated,
    ];
    assert_eq!(
        steps.map(|kind| world.events(kind)),
        [3, 3, 4, 3, 1, 2],
        "the first model is completed too"
    );
}

#[test]
fn a_failed_run_is_tried_again_when_blobs_have_their_copies_back() {
    let mut world = Loop::new(reacting(Reactions::default(), 0, 1), 1);
    world.broken = "g1.train";
    world.rest();
    world.broken = "none";
    assert_eq!(world.rest().settled, 0);
    let incident = Incident::SyncCompleted { blobs: 1 };
    world.bench.apply(Command::RecordIncident { node: "a".parse().unwrap(), incident }).unwrap();
    assert_eq!(world.rest().state, TrainingState::Complete);
}
