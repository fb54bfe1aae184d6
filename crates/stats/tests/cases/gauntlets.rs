//! Whole sequential tests, by the product's planner.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use ringrift_core::fixtures;
use ringrift_core::id::WorkId;
use ringrift_core::plan::plan;
use ringrift_core::run::report::{RunItems, report};
use ringrift_core::run::{
    Contestant, Ending, GauntletSpec, Ledger, Limit, Pair, Pairs, PlanState, Play, Run, RunOutcome,
    RunSpec, Score, ScoredGame, Sprt, Stop, Verdict,
};
use ringrift_core::time::Moment;
use ringrift_stats::chance::{Chance, SELF_PLAY, law_at};
use ringrift_stats::{Pentanomial, Status, Test};
use serde_json::{Value, json};

use crate::input::{expect_only, field, number, sprt, test};

/// No simulated test comes near this.
const PAIRS_MAX: u32 = 100_000;

pub(crate) fn of(kind: &str, input: &Value) -> Option<Value> {
    match kind {
        "sprt_monte_carlo" => Some(monte_carlo(input)),
        "property" => Some(races(input)),
        "gauntlet_first_rejection" => Some(first_rejection(input)),
        _ => None,
    }
}

/// Whether a test passes on these pairs, each as its half points, and after how many.
fn decide(test: &Test, pairs: impl Iterator<Item = usize>) -> (bool, u64) {
    let mut counts = [0; 5];
    let mut statuses = pairs.take(PAIRS_MAX as usize).map(|half_points| {
        counts[half_points] += 1;
        test.status(&Pentanomial::from(counts))
    });
    (
        statuses.find(|status| *status != Status::Continue) == Some(Status::AcceptH1),
        Pentanomial::from(counts).total(),
    )
}

/// How often the candidate passes, and after how many pairs on average.
fn monte_carlo(input: &Value) -> Value {
    const RUNS: u32 = 4_000;
    expect_only(input, "batch_pairs", 1);
    let law = law_at(&field(input, "base_pentanomial"), number(input, "true_nelo"));
    let test = test(input);
    let mut chance = Chance::new(20_261_217);
    let ends: Vec<_> =
        (0..RUNS).map(|_| decide(&test, std::iter::repeat_with(|| chance.among(&law)))).collect();
    let mean = |sum: u64| sum as f64 / f64::from(RUNS);
    json!({
        "pass_fraction": mean(ends.iter().map(|end| u64::from(end.0)).sum()),
        "mean_pairs": mean(ends.iter().map(|end| end.1).sum()),
    })
}

/// The half points of a pair between equals, and the time that it takes. A won pair takes 2.5 times less.
fn drawn(seed: u64, index: u32) -> (usize, u64) {
    let mut chance = Chance::of_part(seed, index.into());
    let half_points = chance.among(&SELF_PLAY);
    // The case does not say how the lengths scatter. This width was chosen to give the rival its share: with 1 it is 0.91, with
    // 2 it is 0.63. The planner's share does not depend on it.
    #[expect(clippy::cast_possible_truncation, reason = "lengths are far below 2^64")]
    let length = (1e6 * (1.5 * chance.normal()).exp()) as u64;
    (half_points, if half_points > 2 { length * 2 / 5 } else { length })
}

/// The indexes of pairs in the order in which they end on so many slots.
fn arrivals(seed: u64, slots: u32) -> impl Iterator<Item = u32> {
    let mut ends: BinaryHeap<_> =
        (0..slots).map(|index| Reverse((drawn(seed, index).1, index))).collect();
    (slots..PAIRS_MAX).map(move |next| {
        let Reverse((now, index)) = ends.pop().unwrap();
        ends.push(Reverse((now + drawn(seed, next).1, next)));
        index
    })
}

/// How often equals pass: by the planner, and by a rival that counts the pairs as they arrive.
fn races(input: &Value) -> Value {
    const RUNS: u32 = 1_000;
    expect_only(input, "true_nelo", 0);
    expect_only(input, "durations", "pairs won finish 2.5 times sooner than others");
    let test = test(input);
    let slots = field(input, "slots");
    let mut passed = [0; 2];
    for seed in 0..u64::from(RUNS) {
        let mut run = gauntlet(sprt(input), 1, PAIRS_MAX, vec![Pairs::default()]);
        for index in arrivals(seed, slots) {
            run.ledger.pairs[0].insert(index, pair(drawn(seed, index).0));
            if index % 16 == 0 && advance(&mut run) {
                break;
            }
        }
        let is_promoted = run.outcome == Some(RunOutcome::Verdict(Verdict::Promote));
        if seed % 10 == 0 {
            assert_eq!(
                is_promoted,
                decide(&test, (0..).map(|index| drawn(seed, index).0)).0,
                "seed {seed}"
            );
        }
        passed[0] += u32::from(is_promoted);
        passed[1] +=
            u32::from(decide(&test, arrivals(seed, slots).map(|index| drawn(seed, index).0)).0);
    }
    let [by_index, by_arrival] = passed.map(|count| f64::from(count) / f64::from(RUNS));
    json!({ "index_order_type1": by_index, "arrival_order_type1": by_arrival })
}

/// Of two users, one always extends an inconclusive test, and one only while the candidate leads.
#[test]
fn extending_a_test_keeps_its_error_rates() {
    const RUNS: u32 = 2_000;
    let model = ringrift_stats::SprtModel::Normalized;
    let sprt =
        Sprt { model, elo0_milli: 0, elo1_milli: 60_000, alpha_ppm: 50_000, beta_ppm: 50_000 };
    let test = Test::new(&sprt, 1).unwrap();
    for (nelo, is_picky, wrong) in [
        (0.0, false, Verdict::Promote),
        (0.0, true, Verdict::Promote),
        (60.0, false, Verdict::Reject),
    ] {
        let law = law_at(&SELF_PLAY, nelo);
        let mut errors = 0;
        let mut extended = 0;
        for seed in 0..u64::from(RUNS) {
            let draw = |index: u32| Chance::of_part(seed, index.into()).among(&law);
            let mut run = gauntlet(sprt, 1, 40, vec![Pairs::default()]);
            for end in (40..PAIRS_MAX).step_by(40) {
                run.ledger.pairs[0].extend((end - 40..end).map(|it| (it, pair(draw(it)))));
                assert!(advance(&mut run));
                let tally = run.ledger.pairs[0].tally(end);
                if is_picky && tally.wins <= tally.losses || run.extend(end + 40).is_err() {
                    break;
                }
            }
            errors += u32::from(run.outcome == Some(RunOutcome::Verdict(wrong)));
            extended += u32::from(run.spec.pairs_max() > 40);
            if !is_picky && seed % 10 == 0 {
                let is_promoted = run.outcome == Some(RunOutcome::Verdict(Verdict::Promote));
                let end = (is_promoted, u64::from(run.plan.decided[0].unwrap().pairs));
                assert_eq!(end, decide(&test, (0..).map(draw)), "seed {seed}");
            }
        }
        // 5 % and two standard errors.
        assert!(
            (40..=120).contains(&errors) && extended > RUNS / 3,
            "{nelo}: {errors}, {extended}"
        );
    }
}

/// With work that grew with the ledger, the steps and reports of this test would read five billion pairs.
#[test]
fn a_million_pairs_are_planned_and_reported_as_they_arrive() {
    const PAIRS: u32 = 1_000_000;
    let model = ringrift_stats::SprtModel::Normalized;
    let sprt = Sprt { model, elo0_milli: -250, elo1_milli: 250, alpha_ppm: 1, beta_ppm: 1 };
    let mut run = gauntlet(sprt, PAIRS - 1_000, PAIRS, vec![Pairs::default()]);
    for end in (100..=PAIRS).step_by(100) {
        let snapshot = run.clone();
        run.ledger.pairs[0].extend((end - 100..end).map(|it| (it, pair(it as usize % 5))));
        assert_eq!(advance(&mut run), end == PAIRS);
        let shown = report(&snapshot, RunItems::default());
        assert_eq!(shown.matchups[0].pentanomial, [(end - 100) / 5; 5]);
    }
    assert_eq!(run.outcome, Some(RunOutcome::Verdict(Verdict::Inconclusive)));
}

/// Lets the planner read the ledger, and returns whether the run has ended.
fn advance(run: &mut Run) -> bool {
    while let Some(advance) = plan(run, 0) {
        run.plan = advance.plan;
        run.outcome = advance.outcome;
    }
    run.outcome.is_some()
}

/// A gauntlet whose pairs are given as digits: their half points for the candidate.
fn first_rejection(input: &Value) -> Value {
    let rows: Vec<String> = field(input, "pairs");
    let ended = |rows: &[String]| {
        // The case names the beta of each test; a gauntlet names the one that its tests share.
        let mut sprt = sprt(input);
        sprt.beta_ppm *= u32::try_from(rows.len()).unwrap();
        let played = |row: &String| {
            let mut pairs = Pairs::default();
            (0..).zip(row.bytes()).for_each(|(index, digit)| {
                _ = pairs.insert(index, pair(usize::from(digit - b'0')))
            });
            pairs
        };
        let length = u32::try_from(rows.iter().map(String::len).max().unwrap()).unwrap();
        let mut run =
            gauntlet(sprt, field(input, "pairs_min"), length, rows.iter().map(played).collect());
        advance(&mut run);
        report(&run, RunItems::default())
    };
    let together = ended(&rows);
    json!({
        "verdict": together.verdict.map(|verdict| verdict.as_str()),
        "pairs_used": together.matchups.iter().map(|matchup| matchup.pairs_used).collect::<Vec<_>>(),
        "pentanomials": together.matchups.iter().map(|matchup| matchup.pentanomial).collect::<Vec<_>>(),
        // Each match-up as a gauntlet of its own.
        "pairs_used_today": rows.chunks(1).map(|row| ended(row).matchups[0].pairs_used).collect::<Vec<_>>(),
    })
}

fn gauntlet(sprt: Sprt, pairs_min: u32, pairs_max: u32, pairs: Vec<Pairs>) -> Run {
    let contestant = |name: String| Contestant {
        name,
        argv: vec!["own".to_owned()],
        options: [].into(),
        limit: Limit::Nodes(1),
    };
    let spec = RunSpec::Gauntlet(GauntletSpec {
        candidate: contestant("candidate".to_owned()),
        baselines: (0..pairs.len()).map(|i| contestant(format!("baseline-{i}"))).collect(),
        play: Play { plies_max: 400, ..fixtures::play(32) },
        stop: Stop { pairs_min, pairs_max, sprt, baselines: BTreeMap::new() },
    });
    Run {
        id: "case".parse().unwrap(),
        queue: "default".parse().unwrap(),
        spec,
        version: 0,
        submitted: Moment(0),
        ended: None,
        plan: PlanState::default(),
        ledger: Ledger { pairs, ..Ledger::default() },
        fallen: Vec::new(),
        failures: Vec::new(),
        failures_count: 0,
        outcome: None,
    }
}

fn pair(half_points: usize) -> Pair {
    let scores = [half_points.div_ceil(2), half_points / 2]
        .map(|points| [Score::Loss, Score::Draw, Score::Win][points]);
    let games = scores.map(|score| ScoredGame {
        score,
        ending: Ending::Checkmate,
        plies: 40,
        moves_hash: 0,
    });
    Pair { work_id: WorkId(1), node: "node-1".parse().unwrap(), at: Moment(0), games }
}
