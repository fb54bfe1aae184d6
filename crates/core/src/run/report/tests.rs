//! The texts of reports.

use Score::{Draw, Loss, Win};

use super::*;
use crate::plan::tests::world::{Script, World, fresh, pair};
use crate::plan::tests::{gauntlet, job, tournament};
use crate::run::{Decision, Score};

const IDLE: RunItems = RunItems { outstanding: 0, running: 0, crowded: false };
const BUSY: RunItems = RunItems { outstanding: 8, running: 3, crowded: false };

fn accept(run: &mut Run, matchup: usize, pairs: &[(u32, [Score; 2])]) {
    run.ledger.pairs[matchup].extend(pairs.iter().map(|(index, scores)| (*index, pair(*scores))));
}

/// A figure that a person or a program may read.
fn all_finite(report: &RunReport) -> bool {
    let of_matchup = |m: &MatchupReport| {
        let bounds = m.llr_bounds.into_iter().flatten();
        let figures = [Some(m.score), m.elo, m.elo_lower, m.elo_upper, m.los, m.llr];
        figures.into_iter().flatten().chain(bounds).all(f64::is_finite)
    };
    report.matchups.iter().all(of_matchup) && report.standings.iter().all(|s| s.points.is_finite())
}

#[test]
fn a_jobs_sentence_counts_its_tasks() {
    let mut run = fresh(job(10, 3));
    run.ledger.tasks_done = 4;
    let said = report(&run, BUSY);
    assert_eq!(said.message, "4 of 10 tasks; 3 running");
    assert_eq!((said.kind, said.phase), (RunKind::Job, Phase::Active));
    assert_eq!((said.done, said.total, said.running), (4, 10, 3));
    let said = report(&run, RunItems { outstanding: 1, ..IDLE });
    assert_eq!(said.message, "4 of 10 tasks; 0 running; 1 item waits for a free slot");
    let said = report(&run, RunItems { crowded: true, ..IDLE });
    assert_eq!(said.message, "4 of 10 tasks; 0 running; its queue is full");
    assert_eq!(
        report(&run, RunItems { crowded: true, ..BUSY }).message,
        "4 of 10 tasks; 3 running"
    );
    run.outcome = Some(RunOutcome::Succeeded);
    assert_eq!(report(&run, IDLE).message, "all 10 tasks done");
    run.outcome = Some(RunOutcome::Cancelled);
    let said = report(&run, IDLE);
    assert_eq!(
        (said.phase, said.message.as_str()),
        (Phase::Cancelled, "cancelled after 4 of 10 tasks")
    );
    let failed = RunOutcome::Failed { reason: "TasksFailed".into(), message: "task 3 died".into() };
    run.outcome = Some(failed);
    let said = report(&run, IDLE);
    assert_eq!((said.phase, said.message.as_str()), (Phase::Failed, "task 3 died"));
    assert_eq!(said.reason.as_deref(), Some("TasksFailed"));
}

#[test]
fn figures_rest_on_the_contiguous_prefix_alone() {
    let mut run = fresh(gauntlet(1, 8, 10, 400));
    accept(&mut run, 0, &[(0, [Win, Loss]), (1, [Win, Draw]), (3, [Loss, Loss])]);
    let said = report(&run, BUSY);
    let [matchup] = said.matchups.as_slice() else { panic!("{:?}", said.matchups) };
    assert_eq!(matchup.contestants, ["candidate", "baseline-0"]);
    assert_eq!((matchup.pairs_done, matchup.pairs_used, matchup.pairs_max), (3, 2, 400));
    assert_eq!(matchup.pentanomial, [0, 0, 1, 1, 0]);
    assert_eq!((matchup.wins, matchup.draws, matchup.losses), (2, 1, 1));
    assert_eq!(matchup.score, 0.625);
    assert_eq!((said.done, said.total), (3, 400));
    let bounds = matchup.llr_bounds.unwrap();
    assert!((bounds[0] + 2.944439).abs() < 1e-6 && (bounds[1] - 2.944439).abs() < 1e-6);
    assert!(matchup.llr.unwrap() > 0.0 && matchup.elo.unwrap() > 0.0);
    assert_eq!((matchup.los, matchup.decision), (None, None), "the record still grows");
    assert!(all_finite(&said));
}

#[test]
fn a_gauntlets_sentence_says_by_how_much_the_candidate_leads() {
    let mut run = fresh(gauntlet(1, 8, 10, 400));
    let waits = RunItems { running: 0, ..BUSY };
    let said = report(&run, waits).message;
    assert_eq!(said, "0 of at most 400 pairs; no figures yet; 8 items wait for a free slot");
    let reason = Reason::NoNodeLargeEnough { nodes: 2, short: None };
    let said = explained(&run, waits, Some(&reason)).message;
    let why = "8 items wait; reason of the first: none of 2 nodes has all that it needs";
    assert_eq!(said, format!("0 of at most 400 pairs; no figures yet; {why}"));
    assert!(!explained(&run, BUSY, Some(&reason)).message.contains("wait"), "some run");
    accept(&mut run, 0, &[(0, [Win, Win])]);
    assert_eq!(report(&run, BUSY).message, "1 of at most 400 pairs; no figures yet");
    accept(&mut run, 0, &(1..7).map(|index| (index, [Win, Win])).collect::<Vec<_>>());
    assert_eq!(report(&run, BUSY).message, "7 of at most 400 pairs; every game won");
    accept(&mut run, 0, &(7..12).map(|index| (index, [Win, Win])).collect::<Vec<_>>());
    let said = report(&run, BUSY).message;
    assert_eq!(said, "12 of at most 400 pairs; at least +96.5 Elo");
    run.ledger.pairs[0] = crate::run::Pairs::default();
    let scores = |index| {
        if index % 3 == 0 { [Win, Draw] } else { [Win, Loss] }
    };
    let pairs: Vec<_> = (0..42).map(|index| (index, scores(index))).collect();
    accept(&mut run, 0, &pairs);
    // 7/12 of the points: 400 log10(7/5).
    let said = report(&run, BUSY).message;
    assert_eq!(said, "42 of at most 400 pairs; +58.5 (-9.6 to +132.3) Elo");
    run.ledger.pairs[0] = crate::run::Pairs::default();
    accept(&mut run, 0, &[(0, [Win, Loss]), (1, [Draw, Draw])]);
    assert_eq!(report(&run, BUSY).message, "2 of at most 400 pairs; +0.0 (no bounds yet) Elo");
    run.ledger.pairs[0] = crate::run::Pairs::default();
    accept(&mut run, 0, &[(0, [Loss, Draw]), (1, [Draw, Draw])]);
    let said = report(&run, BUSY).message;
    assert_eq!(said, "2 of at most 400 pairs; -88.7 (no bounds yet) Elo");
}

#[test]
fn the_interval_fits_how_the_record_came_about() {
    let scores = [[Loss, Loss], [Loss, Draw], [Draw, Draw], [Win, Draw], [Win, Win]];
    let record = [6, 66, 216, 102, 6].iter().zip(scores);
    let pairs = record.flat_map(|(count, scores)| core::iter::repeat_n(scores, *count));
    let pairs: Vec<_> = (0..).zip(pairs).collect();
    let figures = |run: &Run| {
        let matchup = report(run, BUSY).matchups.remove(0);
        let elo = difference(matchup.elo, matchup.elo_lower, matchup.elo_upper).unwrap();
        (elo, matchup.los.map(|los| format!("{:.1} %", los * 100.0)), matchup.pairs_expected)
    };
    let RunSpec::Gauntlet(mut spec) = gauntlet(1, 8, 20, 2_000) else { panic!() };
    spec.stop.sprt.elo1_milli = 30_000;
    let mut run = fresh(RunSpec::Gauntlet(spec));
    accept(&mut run, 0, &pairs);
    assert_eq!(figures(&run), ("+15.8 (-5.1 to +36.4)".into(), None, Some(0)));
    run.plan.decided = vec![Some(Decision { kind: DecisionKind::AcceptH1, pairs: 396 })];
    let los = Some("96.7 %".into());
    assert_eq!(figures(&run), ("+13.3 (-0.9 to +26.7)".into(), los, None));
    let RunSpec::Gauntlet(spec) = &mut run.spec else { panic!() };
    spec.stop.pairs_min = 396;
    let los = Some("99.3 %".into());
    assert_eq!(figures(&run), ("+15.8 (+3.3 to +28.4)".into(), los, None), "it was tested once");
    // A tournament's length is fixed beforehand.
    let mut run = fresh(tournament(2, 8, 397));
    accept(&mut run, 0, &pairs);
    assert_eq!(figures(&run), ("+15.8 (-5.1 to +36.4)".into(), None, None));
    accept(&mut run, 0, &[(396, [Draw, Draw])]);
    let los = Some("99.3 %".into());
    assert_eq!(figures(&run), ("+15.8 (+3.2 to +28.3)".into(), los, None));
}

#[test]
fn a_decision_fixes_the_figures_and_what_is_left_to_do() {
    let mut run = fresh(gauntlet(2, 8, 1, 400));
    accept(&mut run, 0, &[(0, [Win, Win]), (1, [Win, Draw]), (2, [Loss, Loss])]);
    accept(&mut run, 1, &[(0, [Draw, Draw])]);
    let kind = DecisionKind::AcceptH1;
    run.plan.decided = vec![Some(Decision { kind, pairs: 2 }), None];
    let said = report(&run, BUSY);
    assert_eq!(said.message, "4 of at most 403 pairs; 1 of 2 match-ups decided");
    assert_eq!((said.done, said.total), (4, 403));
    let first = &said.matchups[0];
    assert_eq!((first.pairs_done, first.pairs_used, first.decision), (3, 2, Some(kind)));
    assert_eq!(first.pentanomial, [0, 0, 0, 1, 1]);
}

#[test]
fn a_played_gauntlet_tells_its_verdict_with_its_figures() {
    let winner = Script { law: [0.0, 0.02, 0.3, 0.4, 0.28], ..Script::equals(5) };
    let mut world = World::new(gauntlet(1, 8, 10, 400), winner.clone());
    world.finish(1);
    let said = report(&world.run, IDLE);
    assert_eq!((said.phase, said.verdict), (Phase::Succeeded, Some(Verdict::Promote)));
    let pairs = said.matchups[0].pairs_used;
    let start = format!("promote: candidate passed against baseline-0 in {pairs} pairs, +");
    assert!(said.message.starts_with(&start) && said.message.ends_with(" Elo"), "{}", said.message);
    assert_eq!(said.done, said.total);
    let mut disturbed = world.run.clone();
    disturbed.failures_count = 3;
    let message = report(&disturbed, IDLE).message;
    assert!(message.ends_with(" Elo; 3 pairs without a score played again"), "{message}");
    let matchup = &said.matchups[0];
    assert!(matchup.llr.unwrap() > matchup.llr_bounds.unwrap()[1]);

    let mut world = World::new(gauntlet(3, 8, 10, 400), winner);
    world.finish(1);
    let said = report(&world.run, IDLE);
    let start = "promote: passed against 3 of 3 baselines in ";
    assert!(said.message.starts_with(start), "{}", said.message);

    let loser = Script { law: [0.28, 0.4, 0.3, 0.02, 0.0], ..Script::equals(5) };
    let mut world = World::new(gauntlet(2, 8, 10, 400), loser);
    world.finish(1);
    let said = report(&world.run, IDLE);
    let round = said.matchups[0].pairs_used;
    let end = format!(" after {round} pairs, {} pairs in all", 2 * round);
    assert!(said.message.starts_with("reject: failed against baseline-"), "{}", said.message);
    assert!(said.message.ends_with(&end), "{}", said.message);
}

#[test]
fn a_table_is_sorted_by_points_and_keeps_the_order_of_equals() {
    let mut run = fresh(tournament(3, 8, 2));
    assert_eq!(report(&run, BUSY).message, "0 of 6 pairs; no figures yet");
    accept(&mut run, 0, &[(0, [Loss, Draw])]); // player-0 against player-1
    accept(&mut run, 2, &[(0, [Draw, Draw])]); // player-1 against player-2
    let said = report(&run, BUSY);
    let table: Vec<_> =
        said.standings.iter().map(|s| (s.name.as_str(), s.points, s.games)).collect();
    assert_eq!(table, [("player-1", 2.5, 4), ("player-2", 1.0, 2), ("player-0", 0.5, 2)]);
    assert_eq!(said.message, "2 of 6 pairs; player-1 leads with 2.5 points from 4 games");
    assert_eq!((said.matchups.len(), said.matchups[0].llr_bounds), (3, None));
    accept(&mut run, 1, &[(0, [Loss, Draw])]); // player-0 against player-2
    let said = report(&run, BUSY);
    assert_eq!(said.standings[1].name, "player-2");
    assert_eq!(said.message, "3 of 6 pairs; 2 players share the lead with 2.5 points");
    assert!(all_finite(&said));
}

#[test]
fn a_played_tournament_names_its_winner() {
    let mut world = World::new(tournament(2, 4, 3), Script::equals(4));
    world.finish(1);
    let said = report(&world.run, IDLE);
    assert_eq!((said.phase, said.verdict, said.done, said.total), (Phase::Succeeded, None, 3, 3));
    assert!(said.message.starts_with("3 pairs; "), "{}", said.message);
    let points: f64 = said.standings.iter().map(|line| line.points).sum();
    assert_eq!(points, 6.0);
}

#[test]
fn no_small_ledger_gives_a_figure_that_is_not_a_number() {
    let results = [[Loss, Loss], [Win, Loss], [Draw, Draw], [Win, Draw], [Win, Win]];
    for code in 0..5_usize.pow(4) {
        let mut run = fresh(gauntlet(1, 8, 1, 400));
        let pairs: Vec<_> =
            (0..4).map(|i| (i, results[code / 5_usize.pow(i) % 5])).take(code % 5).collect();
        accept(&mut run, 0, &pairs);
        assert!(all_finite(&report(&run, BUSY)), "{pairs:?}");
    }
}
