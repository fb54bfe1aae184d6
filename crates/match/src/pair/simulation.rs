//! Whether crashes can promote a candidate: simulated pairs, judged as the runner judges games and by
//! the planner's own rule.

use ringrift_core::fixtures;
use ringrift_core::id::WorkId;
use ringrift_core::plan::plan;
use ringrift_core::queue::item::Payload;
use ringrift_core::run::{
    Contestant, Ending, GauntletSpec, Ledger, Limit, Pair, Pairs, PlanState, Play, Run, RunOutcome,
    RunSpec, Score, ScoredGame, Sprt, SprtModel, Stop, Verdict,
};
use ringrift_core::time::{Moment, Span};

use super::{End, report};
use crate::chess::Game;
use crate::engine::Fault;

/// Both games of a pair between equals that seldom draw, as the candidate sees them, and how often they
/// come: lost twice, lost and drawn, won and lost, won and drawn, won twice.
const PAIRS: [([Score; 2], f64); 5] = [
    ([Score::Loss, Score::Loss], 0.20),
    ([Score::Loss, Score::Draw], 0.08),
    ([Score::Win, Score::Loss], 0.44),
    ([Score::Win, Score::Draw], 0.08),
    ([Score::Win, Score::Win], 0.20),
];
/// The share of lost games in which the candidate crashes.
const CRASHES: f64 = 0.1;
const GAUNTLETS: u32 = 2_000;
/// The probability of a false promotion that the gauntlets ask for.
const ALPHA: f64 = 0.05;

/// SplitMix64 as numbers from 0 to 1.
struct Chance(u64);

impl Chance {
    fn unit(&mut self) -> f64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        ((z ^ (z >> 31)) >> 11) as f64 / (1_u64 << 53) as f64
    }

    fn pair(&mut self) -> [Score; 2] {
        let mut rest = self.unit();
        let drawn = PAIRS.iter().find(|(_, share)| {
            rest -= share;
            rest < 0.0
        });
        drawn.map_or([Score::Win; 2], |(scores, _)| *scores)
    }
}

/// The candidate's score of a game that it ended by a crash, as the runner reports it.
fn score_of_a_crash() -> Option<Score> {
    let contestant = |name: &str| ringrift_wire::pair::Contestant {
        name: name.to_owned(),
        argv: vec!["own".to_owned()],
        options: [].into(),
        limit: ringrift_wire::pair::Limit::MovetimeMs(50),
    };
    let contestants = serde_json::json!([contestant("candidate"), contestant("baseline")]);
    let spec = serde_json::json!({ "contestants": contestants, "seed": 1, "index": 0 });
    let spec = serde_json::from_value(spec).unwrap();
    let crash = Fault::Crash { engine: "candidate".into(), awaited: "bestmove", cause: "?".into() };
    let game = Game::default();
    let report = report(&spec, 0, &game, &game, End::by_fault(0, &crash));
    report.score.map(|score| match score {
        ringrift_wire::pair::Score::Win => Score::Win,
        ringrift_wire::pair::Score::Draw => Score::Draw,
        ringrift_wire::pair::Score::Loss => Score::Loss,
    })
}

/// Plays one pair until it has a score. On the clock no two plays are alike, so a play without a score
/// is followed by another pair of games.
fn play(chance: &mut Chance, of_a_crash: Option<Score>) -> [Score; 2] {
    loop {
        let scores = chance.pair().map(|score| {
            let crashes = score == Score::Loss && chance.unit() < CRASHES;
            if crashes { of_a_crash } else { Some(score) }
        });
        if let [Some(first), Some(second)] = scores {
            return [first, second];
        }
    }
}

fn fresh() -> Run {
    let contestant = |name: &str| Contestant {
        name: name.to_owned(),
        argv: vec!["own".to_owned()],
        options: [].into(),
        limit: Limit::MoveTime(Span(50)),
    };
    let sprt = Sprt {
        model: SprtModel::Normalized,
        elo0_milli: 0,
        elo1_milli: 30_000,
        alpha_ppm: 50_000,
        beta_ppm: 50_000,
    };
    Run {
        id: "simulated".parse().unwrap(),
        queue: "default".parse().unwrap(),
        spec: RunSpec::Gauntlet(GauntletSpec {
            candidate: contestant("candidate"),
            baselines: vec![contestant("baseline")],
            play: Play { plies_max: 400, ..fixtures::play(32) },
            stop: Stop {
                pairs_min: 20,
                pairs_max: 2_000,
                sprt,
                baselines: std::collections::BTreeMap::new(),
            },
        }),
        version: 0,
        submitted: Moment(0),
        ended: None,
        plan: PlanState::default(),
        ledger: Ledger { pairs: vec![Pairs::default()], ..Ledger::default() },
        fallen: vec![],
        failures: vec![],
        failures_count: 0,
        outcome: None,
    }
}

/// Whether a candidate that is no better than its baseline is promoted.
fn is_promoted(seed: u32, of_a_crash: Option<Score>) -> bool {
    let mut chance = Chance(u64::from(seed) << 32);
    let mut run = fresh();
    while let Some(step) = plan(&run, u64::MAX) {
        if let Some(outcome) = step.outcome {
            return outcome == RunOutcome::Verdict(Verdict::Promote);
        }
        for item in step.enqueue {
            let Payload::OfRun(origin) = item.payload else { panic!("a part of no run") };
            let games = play(&mut chance, of_a_crash).map(|score| ScoredGame {
                score,
                ending: Ending::Checkmate,
                plies: 60,
                moves_hash: 0,
            });
            let node = "n".parse().unwrap();
            let pair = Pair { work_id: WorkId(1), node, at: Moment(0), games };
            run.ledger.pairs[0].insert(origin.index, pair);
        }
        run.plan = step.plan;
    }
    panic!("the planner stopped without a verdict");
}

/// The share of gauntlets that promote the candidate.
fn promoted(gauntlets: u32, of_a_crash: Option<Score>) -> f64 {
    let promoted = (0..gauntlets).filter(|seed| is_promoted(*seed, of_a_crash)).count();
    promoted as f64 / f64::from(gauntlets)
}

#[test]
fn a_candidate_that_crashes_when_it_loses_is_not_promoted_more_often() {
    let share = promoted(GAUNTLETS, score_of_a_crash());
    let error = (ALPHA * (1.0 - ALPHA) / f64::from(GAUNTLETS)).sqrt();
    assert!(share <= ALPHA + 3.0 * error, "{share} of the equals were promoted");
    assert!(share > 0.01, "{share}: the gauntlets decide nothing");
    // The result if pairs with a crash were played again.
    let forgiven = promoted(GAUNTLETS / 10, None);
    assert!(forgiven > 0.4, "only {forgiven}: the experiment is too tame");
}
