//! Planners held against a sequential reader of the same results, under any order of arrival.

mod order;
mod repeats;
mod rounds;
mod seats;
mod table;
pub(crate) mod world;

use std::collections::BTreeMap;

use world::{Script, World};

use super::plan;
use crate::limits;
use crate::queue::item::{Needs, Payload};
use crate::queue::resources::Demand;
use crate::run::{
    Contestant, Decision, DecisionKind, Ending, GauntletSpec, Hypotheses, JobSpec, Limit, Play,
    RunOutcome, RunSpec, Score, Sprt, SprtModel, Stop, Task, TournamentSpec, Verdict,
};
use crate::time::Span;

pub(crate) fn contestant(name: &str) -> Contestant {
    Contestant {
        name: name.into(),
        argv: vec!["own".into()],
        options: [].into(),
        limit: Limit::Nodes(100),
    }
}

pub(crate) fn play(window: u32) -> Play {
    Play { plies_max: 400, ..crate::fixtures::play(window) }
}

pub(crate) fn gauntlet(baselines: usize, window: u32, pairs_min: u32, pairs_max: u32) -> RunSpec {
    RunSpec::Gauntlet(GauntletSpec {
        candidate: contestant("candidate"),
        baselines: (0..baselines).map(|i| contestant(&format!("baseline-{i}"))).collect(),
        play: play(window),
        stop: Stop {
            pairs_min,
            pairs_max,
            sprt: Sprt {
                model: SprtModel::Normalized,
                elo0_milli: 0,
                elo1_milli: 100_000,
                alpha_ppm: 50_000,
                beta_ppm: 50_000,
            },
            baselines: BTreeMap::new(),
        },
    })
}

pub(crate) fn tournament(players: usize, window: u32, pairs: u32) -> RunSpec {
    RunSpec::Tournament(TournamentSpec {
        has_duels: false,
        is_gauntlet: false,
        contestants: (0..players).map(|i| contestant(&format!("player-{i}"))).collect(),
        play: play(window),
        pairs,
    })
}

pub(crate) fn job(completions: u32, parallelism: u32) -> RunSpec {
    RunSpec::Job(JobSpec {
        task: Task { argv: vec!["true".into()], ..Task::default() },
        completions,
        parallelism,
        attempts_max: 4,
        attempt_timeout: Span::seconds(5),
        priority: 70,
        needs: Needs::default(),
        failures_max: None,
        task_deadline: None,
    })
}

#[test]
fn a_job_keeps_its_parallelism_outstanding_and_ends_with_its_last_task() {
    let mut world = World::new(job(10, 3), Script::equals(1));
    world.plan_all();
    assert_eq!(world.outstanding_indices(0), [0, 1, 2]);
    let step = plan(&world.run, u64::MAX);
    assert_eq!(step, None, "nothing happened since");
    world.complete(1);
    world.plan_all();
    assert_eq!(world.outstanding_indices(0), [0, 2, 3]);
    let outcome = world.finish(7);
    assert_eq!(outcome, RunOutcome::Succeeded);
    assert_eq!(world.run.ledger.tasks_done, 10);
}

#[test]
fn a_jobs_item_carries_what_the_job_asked_for() {
    let mut world = World::new(job(1, 3), Script::equals(1));
    let step = plan(&world.run, u64::MAX).unwrap();
    let [item] = step.enqueue.as_slice() else { panic!("one task, not {:?}", step.enqueue) };
    let submitted = world.run.submitted.0;
    assert_eq!(item.key, Some(format!("run/test/{submitted}/0/0/0")));
    assert_eq!((item.work_type.as_str(), item.priority, item.attempts_max), ("process", 70, 4));
    assert_eq!(item.attempt_timeout, Span(5_555), "5 s, and a tenth for the end");
    world.plan_all();
}

#[test]
fn a_job_ends_early_only_when_its_spec_says_so() {
    let deaths = |_, index| u16::from(index == 4 || index == 5);
    let mut world = World::new(job(10, 3), Script { deaths, ..Script::equals(1) });
    let outcome = world.finish(3);
    let RunOutcome::Failed { reason, message } = outcome else { panic!("{outcome:?}") };
    assert_eq!(reason, "TasksFailed");
    assert_eq!(message, "2 of 10 tasks failed, 8 are done; task 4: crash");

    let RunSpec::Job(mut spec) = job(10, 3) else { panic!("a Job") };
    spec.failures_max = Some(0);
    let mut world = World::new(RunSpec::Job(spec), Script { deaths, ..Script::equals(1) });
    let outcome = world.finish(3);
    let RunOutcome::Failed { message, .. } = outcome else { panic!("{outcome:?}") };
    let done = world.run.ledger.tasks_done;
    let expected = format!("1 of 10 tasks failed, {done} are done, and the rest was cancelled");
    assert!(message.starts_with(&expected) && done < 8, "{message}");
}

#[test]
fn a_large_job_is_enqueued_in_bounded_steps() {
    let mut world = World::new(job(2_500, 10_000), Script::equals(1));
    let sizes: Vec<usize> = (0..3).map(|_| world.plan_once().unwrap().enqueue.len()).collect();
    assert_eq!(sizes, [limits::BATCH_ITEMS_MAX, limits::BATCH_ITEMS_MAX, 500]);
    assert_eq!(plan(&world.run, u64::MAX), None);
}

#[test]
fn match_ups_advance_together_within_their_windows() {
    let mut world = World::new(tournament(3, 2, 5), Script::equals(1));
    let step = world.plan_once().unwrap();
    let order: Vec<(u16, u32)> = step
        .enqueue
        .iter()
        .map(|item| match &item.payload {
            Payload::OfRun(origin) => (origin.matchup, origin.index),
            other @ (Payload::Opaque(_) | Payload::OfArray(_)) => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(order, [(0, 0), (1, 0), (2, 0), (0, 1), (1, 1), (2, 1)]);
    let item = &step.enqueue[4];
    let submitted = world.run.submitted.0;
    assert_eq!(item.key, Some(format!("run/test/{submitted}/1/1/0")));
    assert_eq!((item.work_type.as_str(), item.priority, item.attempts_max), ("pair", 50, 3));
    // Two games of 400 plies with 10 s each, and 100 questions.
    assert_eq!(item.attempt_timeout, Span::seconds(9_000));
    assert_eq!(world.finish(5), RunOutcome::Standings);
    assert_eq!(
        world.run.ledger.pairs.iter().map(crate::run::Pairs::len).collect::<Vec<_>>(),
        [5, 5, 5]
    );
}

#[test]
fn every_play_of_a_pair_needs_what_the_run_says() {
    let demand = Demand { gpu_milli: 500, memory_mib: 64, ..Demand::default() };
    let mut specs = [tournament(3, 2, 5), gauntlet(2, 2, 2, 4)];
    for spec in &mut specs {
        match spec {
            RunSpec::Tournament(spec) => spec.play.demand = demand,
            RunSpec::Gauntlet(spec) => spec.play.demand = demand,
            RunSpec::Job(_) => panic!("a Job has no pairs"),
        }
        let script = Script { deaths: |_, index| u16::from(index == 0), ..Script::equals(1) };
        let mut world = World::new(spec.clone(), script);
        for _ in 0..2 {
            let step = world.plan_once().expect("pairs, and then what died once more");
            assert!(!step.enqueue.is_empty());
            assert!(step.enqueue.iter().all(|item| item.needs == spec.needs()), "{step:?}");
            assert_eq!(step.enqueue[0].needs.demand, demand);
            world.complete(0);
        }
    }
}

#[test]
fn a_pair_that_brought_no_score_is_played_again_as_often_as_it_takes() {
    let script = Script { deaths: |_, index| if index == 1 { 15 } else { 0 }, ..Script::equals(1) };
    let mut world = World::new(tournament(2, 4, 3), script.clone());
    assert_eq!(world.finish(1), RunOutcome::Standings);
    assert_eq!(world.run.failures_count, 15);

    let mut world = World::new(gauntlet(1, 4, 2, 30), script);
    assert!(matches!(world.finish(1), RunOutcome::Verdict(_)));
    assert_eq!(world.run.failures_count, 15);
}

#[test]
fn a_program_that_no_node_can_start_ends_its_run_soon_and_by_name() {
    let script = Script { deaths: |_, _| u16::MAX, ..Script::equals(1) };
    for spec in [tournament(2, 32, 300), gauntlet(1, 32, 20, 2_000)] {
        let mut world = World::new(spec, script.clone());
        let outcome = world.finish(1);
        let RunOutcome::Failed { reason, message } = outcome else { panic!("{outcome:?}") };
        assert_eq!(reason, "PairUnplayable");
        assert!(message.starts_with("crash; "), "{message}");
        assert!(message.contains("pairs failed with this error"), "{message}");
        let plays = world.run.failures_count;
        assert!((5..8).contains(&plays), "{plays} plays were wasted");
    }
}

#[test]
fn a_broken_baseline_ends_its_run_soon_although_another_one_plays() {
    let deaths = |matchup, _| if matchup == 1 { u16::MAX } else { 0 };
    for schedule in 0..10 {
        let script = Script { deaths, ..Script::equals(1) };
        let mut world = World::new(gauntlet(2, 4, 20, 2_000), script);
        let outcome = world.finish(schedule);
        let RunOutcome::Failed { message, .. } = outcome else { panic!("{outcome:?}") };
        assert!(message.starts_with("crash; "), "{message}");
        assert!(world.run.failures_count <= crate::limits::SCORELESS_PLAYS_FREE, "{message}");
    }
}

#[test]
fn wins_against_a_baseline_that_crashes_or_forfeits_promote_no_candidate() {
    let outcome_by = |ending, score, crashes| {
        let mut run = world::fresh(gauntlet(1, 8, 40, 400));
        for index in 0..400 {
            let mut pair = world::pair([score; 2]);
            if index < crashes {
                pair.games[0].ending = ending;
            }
            run.ledger.pairs[0].insert(index, pair);
        }
        plan(&run, 8).unwrap().outcome.unwrap()
    };
    let forfeited = alloc::format!("{:?}", outcome_by(Ending::TimeLoss, Score::Win, 5));
    assert!(forfeited.contains("lost on time in 5 of 80 games"), "{forfeited}");
    let outcome = |score, crashes| outcome_by(Ending::Crash, score, crashes);
    assert_eq!(outcome(Score::Win, 1), RunOutcome::Verdict(Verdict::Promote));
    let RunOutcome::Failed { message, .. } = outcome(Score::Win, 5) else { panic!("promoted") };
    assert!(message.contains("in 5 of 80 games"), "{message}");
    assert_eq!(outcome(Score::Loss, 5), RunOutcome::Verdict(Verdict::Reject), "its own crashes");
}

#[test]
fn no_verdict_comes_from_games_that_both_sides_forfeit() {
    let outcome = |played, scores: fn(u32) -> [Score; 2]| {
        let mut run = world::fresh(gauntlet(1, 8, 10, 400));
        for index in 0..played {
            let mut pair = world::pair(scores(index));
            pair.games.iter_mut().for_each(|game| game.ending = Ending::IllegalMove);
            run.ledger.pairs[0].insert(index, pair);
        }
        alloc::format!("{:?}", plan(&run, 8).unwrap().outcome)
    };
    let level = |_| [Score::Win, Score::Loss];
    assert_eq!(outcome(19, level), "None");
    assert!(outcome(20, level).contains("of 40 games, candidate forfeited 20 and"));
    let lost = |index| [if index % 5 == 0 { Score::Win } else { Score::Loss }, Score::Loss];
    assert!(outcome(400, lost).contains("so they decide nothing"));
    assert_eq!(outcome(400, |_| [Score::Loss; 2]), "Some(Verdict(Reject))");
}

#[test]
fn a_tournament_has_no_standings_if_most_of_its_matchups_were_forfeited() {
    let outcome = |forfeited: usize| {
        let mut run = world::fresh(tournament(3, 4, 4));
        for (matchup, index) in (0..3).flat_map(|matchup| (0..4).map(move |index| (matchup, index)))
        {
            let mut pair = world::pair([Score::Win, Score::Loss]);
            if matchup < forfeited {
                pair.games.iter_mut().for_each(|game| game.ending = Ending::IllegalMove);
            }
            run.ledger.pairs[matchup].insert(index, pair);
        }
        alloc::format!("{:?}", plan(&run, 8).unwrap().outcome)
    };
    assert_eq!(outcome(1), "Some(Standings)");
    assert!(outcome(2).contains("so they decide nothing"));
}

#[test]
fn a_run_may_lose_one_play_in_ten_to_its_machines_however_long_it_is() {
    let finish = |deaths: fn(u16, u32) -> u16| {
        let script = Script { deaths, ..Script::equals(1) };
        World::new(tournament(2, 32, 2_000), script).finish(1)
    };
    let one_in_14 = finish(|_, index| u16::from(index % 14 == 13));
    assert_eq!(one_in_14, RunOutcome::Standings);
    let one_in_5 = finish(|_, index| u16::from(index % 5 == 4));
    assert!(matches!(one_in_5, RunOutcome::Failed { .. }), "{one_in_5:?}");
}

#[test]
fn a_decided_run_ends_with_its_verdict_whatever_its_machines_do() {
    // The candidate wins everything, and is done long before pair 60, which no machine can play.
    let winner = Script { law: [0.0, 0.0, 0.0, 0.1, 0.9], ..Script::equals(3) };
    let mut calm = World::new(gauntlet(1, 64, 10, 200), winner.clone());
    assert_eq!(calm.finish(4), RunOutcome::Verdict(Verdict::Promote));
    let decision = calm.run.plan.decided[0].unwrap();
    assert!(decision.pairs < 60, "{decision:?}");

    let script = Script { deaths: |_, index| if index == 60 { 18 } else { 0 }, ..winner };
    for schedule in 0..20 {
        let mut world = World::new(gauntlet(1, 64, 10, 200), script.clone());
        assert_eq!(world.finish(schedule), RunOutcome::Verdict(Verdict::Promote));
        assert_eq!(world.run.plan.decided[0], Some(decision));
    }
}

#[test]
fn a_slow_pair_is_outrun_by_four_windows_at_most() {
    let mut world = World::new(gauntlet(1, 8, 200, 400), Script::equals(1));
    world.plan_all();
    // Pair 0 hangs; all others end as soon as they are asked for.
    for index in 1..32 {
        world.complete_index(index);
        world.plan_all();
    }
    assert_eq!((world.outstanding_indices(0), world.run.plan.next[0]), (vec![0], 32));
    world.complete_index(0);
    world.plan_all();
    assert_eq!(world.run.plan.next, [40]);
}

#[test]
fn a_baseline_may_have_hypotheses_of_its_own() {
    let RunSpec::Gauntlet(mut spec) = gauntlet(2, 8, 10, 2_000) else { panic!() };
    spec.stop.sprt.elo0_milli = 0;
    // Equals do not beat the champion, but they do not fall behind the other one.
    let behind = Hypotheses { elo0_milli: -100_000, elo1_milli: 0 };
    spec.stop.baselines.insert("baseline-1".into(), behind);
    let kinds = |spec: &GauntletSpec, matchup: usize| {
        let mut alone = spec.clone();
        alone.baselines = vec![spec.baselines[matchup].clone()];
        let mut world = World::new(RunSpec::Gauntlet(alone), Script::equals(3));
        world.finish(1);
        world.run.plan.decided[0].unwrap().kind
    };
    assert_eq!(kinds(&spec, 0), DecisionKind::AcceptH0);
    assert_eq!(kinds(&spec, 1), DecisionKind::AcceptH1);
}

#[test]
fn a_rejection_ends_all_match_ups_with_its_round() {
    // The pairs decide against the candidate, sooner in one match-up than in the others.
    let loser = Script { law: [0.1, 0.35, 0.4, 0.1, 0.05], ..Script::equals(11) };
    let mut world = World::new(gauntlet(3, 16, 10, 400), loser);
    assert_eq!(world.finish(1), RunOutcome::Verdict(Verdict::Reject));
    let decided: Vec<Decision> = world.run.plan.decided.iter().flatten().copied().collect();
    let rejects = decided.iter().filter(|decision| decision.kind == DecisionKind::AcceptH0);
    assert_eq!((decided.len(), rejects.count()), (3, 1), "{decided:?}");
    assert!(decided.iter().all(|decision| decision.pairs == decided[0].pairs), "{decided:?}");
}

#[test]
fn no_decision_falls_before_pairs_min_and_none_after_pairs_max() {
    let winner = Script { law: [0.0, 0.0, 0.0, 0.0, 1.0], ..Script::equals(3) };
    let mut world = World::new(gauntlet(1, 8, 150, 200), winner);
    assert_eq!(world.finish(1), RunOutcome::Verdict(Verdict::Promote));
    let accept = |pairs| Some(Decision { kind: DecisionKind::AcceptH1, pairs });
    assert_eq!(world.run.plan.decided, [accept(150)]);

    let level = Script { law: [0.0, 0.0, 1.0, 0.0, 0.0], ..Script::equals(3) };
    let mut world = World::new(gauntlet(1, 8, 1, 3), level);
    assert_eq!(world.finish(1), RunOutcome::Verdict(Verdict::Inconclusive));
    let out = Decision { kind: DecisionKind::Inconclusive, pairs: 3 };
    assert_eq!(world.run.plan.decided, [Some(out)]);
    assert_eq!(world.run.ledger.pairs[0].len(), 3);
}

#[test]
fn one_rejection_rejects_and_one_doubt_forbids_promotion() {
    use DecisionKind::{AcceptH0, AcceptH1, Inconclusive};
    let verdict = |kinds: &[Option<DecisionKind>]| {
        let decided: Vec<_> =
            kinds.iter().map(|kind| kind.map(|kind| Decision { kind, pairs: 1 })).collect();
        super::gauntlet::verdict(&decided)
    };
    assert_eq!(verdict(&[Some(AcceptH1), Some(AcceptH1)]), Some(Verdict::Promote));
    assert_eq!(verdict(&[Some(AcceptH1), Some(Inconclusive)]), Some(Verdict::Inconclusive));
    assert_eq!(verdict(&[Some(Inconclusive), Some(AcceptH1)]), Some(Verdict::Inconclusive));
    assert_eq!(verdict(&[Some(Inconclusive), Some(AcceptH0)]), Some(Verdict::Reject));
    assert_eq!(verdict(&[Some(AcceptH0), Some(AcceptH1)]), Some(Verdict::Reject));
    assert_eq!(verdict(&[Some(AcceptH0), None]), None, "all match-ups are awaited");
    assert_eq!(verdict(&[]), Some(Verdict::Inconclusive));
}

#[test]
fn what_was_tested_is_remembered_even_when_nothing_else_changes() {
    let level = Script { law: [0.0, 0.0, 1.0, 0.0, 0.0], ..Script::equals(3) };
    let mut world = World::new(gauntlet(1, 500, 500, 500), level);
    world.plan_all();
    for index in 0..63 {
        world.complete_index(index);
        assert_eq!(plan(&world.run, u64::MAX), None);
    }
    world.complete_index(63);
    let step = world.plan_once().unwrap();
    assert_eq!(step.plan.tested, [[0, 0, 64, 0, 0]]);
    assert_eq!((step.enqueue.len(), step.close.len(), step.outcome), (0, 0, None));
    assert_eq!(plan(&world.run, u64::MAX), None);
}

#[test]
fn specs_that_validation_would_refuse_still_end() {
    let specs = [
        job(0, 1),
        job(3, 0),
        tournament(0, 1, 4),
        tournament(1, 1, 4),
        tournament(3, 0, 2),
        tournament(3, 1, 0),
        gauntlet(0, 1, 1, 4),
        gauntlet(2, 0, 9, 4),
        gauntlet(2, 1, 0, 0),
    ];
    for spec in specs {
        let mut world = World::new(spec.clone(), Script::equals(9));
        let outcome = world.finish(2);
        assert!(!matches!(outcome, RunOutcome::Failed { .. }), "{spec:?} ended as {outcome:?}");
    }
}
