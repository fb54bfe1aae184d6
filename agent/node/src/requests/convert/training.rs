//! Trainings between the wire and the core.

use std::collections::BTreeMap;

use ringrift_core::event::TrainingNews;
use ringrift_core::id::{CallerName, RunId};
use ringrift_core::limits;
use ringrift_core::run::{JobSpec, Verdict};
use ringrift_core::time::{Moment, Span};
use ringrift_core::training::{
    ByHand, ChampionRatings, Finding, GateResult, GateSpec, Generation, Initial, Order, PaceRule,
    PlateauRule, Reactions, Reign, RollbackRule, Training, TrainingChange, TrainingSpec,
    TrainingState, TrainingStep, Trigger, WindowSpec,
};
use ringrift_wire::training::{
    self as wire, GenerationState, ReignCause, TrainingAction, TrainingOrder, TrainingPhase,
};
use ringrift_wire::{pair, run};
use serde_json::{Value, json};

use super::run::{job_spec, play_of, stop_of};
use super::{demand, seconds, span, unix_seconds};
use crate::requests::failure::Failure;

/// Each reason stays in the history.
const REASON_BYTES_MAX: usize = 500;

/// A spec that can be run.
pub fn spec(id: &RunId, spec: wire::TrainingSpec) -> Result<TrainingSpec, Failure> {
    // Players wait for the trainer and the gate, so those go first.
    let usual = spec.gate.play.priority;
    let urgent = usual.saturating_add(limits::BAND_WIDTH).min(limits::PRIORITY_MAX);
    let job = |field: &str, program: &wire::Program, priority| {
        job_of(program.clone(), &spec, priority)
            .map_err(|it| it.rename(|inner| as_given(&format!("{field}.{inner}"))))
    };
    let wire::TrainingSpec {
        seed,
        order,
        lag,
        when,
        generations,
        cwd: _,
        upload: _,
        setup: _,
        output: _,
        on_disconnect: _,
        grace_seconds: _,
        ref initial,
        generation,
        ref play,
        window,
        ref train,
        learning,
        gate: _,
        ref rating,
        react,
    } = spec;
    let spec = TrainingSpec {
        seed,
        order: order_of(order, lag, when)?,
        initial: match initial {
            wire::InitialModel::Program(program) => {
                Initial::Program(Box::new(job("initial.program", program, urgent)?))
            }
            wire::InitialModel::Model(digest) => Initial::Model(
                digest
                    .parse()
                    .map_err(|problem: String| Failure::invalid("initial.model", problem))?,
            ),
        },
        play: job("play", play, usual)?,
        games: generation.games,
        games_per_shard: generation.games_per_shard,
        window: WindowSpec {
            positions_min: window.positions_min,
            positions_max: window.positions_max,
        },
        train: job("train", train, urgent)?,
        reuse_milli: learning.reuse_milli,
        restart_after: learning.restart_after,
        gate: gate_of(id, &spec, urgent)
            .map_err(|it| it.rename(|field| format!("gate.{field}")))?,
        rating_pairs: rating.pairs,
        rating_back: rating.back.clone(),
        generations,
        react: reactions(react),
    };
    spec.validate()
        .map(|()| spec)
        .map_err(|error| Failure::invalid(as_given(&error.field), error.problem))
}

/// The path of a field in the request, which has the shared fields of all programs at its top.
fn as_given(path: &str) -> String {
    let shared = ["cwd", "upload", "setup", "output", "grace_seconds"];
    let inner = ["initial.program.", "play.", "train."].iter().find_map(|it| path.strip_prefix(it));
    inner.filter(|inner| shared.iter().any(|it| inner.starts_with(it))).unwrap_or(path).to_owned()
}

/// The gate runs in the Training's directory, unless it has its own.
fn gate_of(id: &RunId, training: &wire::TrainingSpec, priority: u8) -> Result<GateSpec, Failure> {
    let wire::Gate { argv, options, limit, mut play, stop, resources } = training.gate.clone();
    if play.seed.is_some() {
        return Err(Failure::invalid(
            "play.seed",
            "must be left out: each gate gets other openings from the Training's seed",
        ));
    }
    if play.cwd.is_none() && play.upload.is_none() {
        (play.cwd, play.upload) = (training.cwd.clone(), training.upload.clone());
        play.setup = play.setup.or_else(|| training.setup.clone());
    }
    let mut play = play_of(run::Play { priority, ..play }, id, demand(resources)?)?;
    play.reserve_threads(options.threads());
    Ok(GateSpec {
        contestant: pair::Contestant { name: "model".to_owned(), argv, options, limit }.into(),
        play,
        stop: stop_of(stop, &training.gate.play),
    })
}

fn order_of(
    order: TrainingOrder,
    lag: Option<u32>,
    when: Option<wire::When>,
) -> Result<Order, Failure> {
    match (order, lag, when) {
        (TrainingOrder::Lockstep, lag, None) => Ok(Order::Lockstep(lag.unwrap_or(1))),
        (TrainingOrder::Lockstep, _, Some(_)) => Err(Failure::invalid(
            "when",
            "needs order: free; in lockstep each generation is trained",
        )),
        (TrainingOrder::Free, Some(_), _) => Err(Failure::invalid("lag", "needs order: lockstep")),
        (TrainingOrder::Free, None, when) => trigger(when.unwrap_or_default())
            .map(Order::Free)
            .map_err(|it| it.rename(|field| format!("when.{field}"))),
    }
}

pub fn trigger(
    wire::When { games_min, hours_min, hours_max }: wire::When,
) -> Result<Trigger, Failure> {
    let (time_min, time_max) =
        (span("hours_min", hours_min * 3_600.0)?, span("hours_max", hours_max * 3_600.0)?);
    Ok(Trigger { games_min, time_min, time_max })
}

fn reactions(
    wire::React { pace, plateau, quality, rollback, audit_ppm }: wire::React,
) -> Reactions {
    Reactions {
        pace: pace.map(|wire::PaceSpec { generations, elo_slow, elo_fast }| PaceRule {
            generations,
            elo_slow,
            elo_fast,
        }),
        plateau: plateau
            .map(|wire::PlateauSpec { candidates, elo_max }| PlateauRule { candidates, elo_max }),
        quality,
        rollback: rollback.map(|wire::RollbackSpec { elo_drop, per_day_max }| RollbackRule {
            elo_drop,
            per_day_max,
        }),
        audit_ppm,
    }
}

pub fn loss(ppm: u64) -> f64 {
    ppm as f64 / 1e6
}

fn job_of(
    program: wire::Program,
    training: &wire::TrainingSpec,
    priority: u8,
) -> Result<JobSpec, Failure> {
    let wire::Program { argv, env, labels, resources, parallelism, max_attempts, timeout_seconds } =
        program;
    job_spec(run::JobSpec {
        argv,
        env,
        cwd: training.cwd.clone(),
        upload: training.upload.clone(),
        setup: training.setup.clone(),
        output: training.output.clone(),
        on_disconnect: training.on_disconnect,
        grace_seconds: training.grace_seconds,
        each: Vec::new(),
        each_blobs: Vec::new(),
        completions: 1,
        parallelism: parallelism.unwrap_or(limits::RUN_OUTSTANDING_MAX),
        max_attempts,
        timeout_seconds: timeout_seconds.unwrap_or(limits::ATTEMPT_TIMEOUT_MAX.0 / 1_000),
        priority,
        labels,
        resources,
        max_failures: None,
        task_deadline_seconds: None,
        retry_on: Vec::new(),
        persistent: false,
    })
}

/// The order of a person.
pub fn change(
    action: TrainingAction,
    training: &Training,
    by: Option<CallerName>,
) -> Result<TrainingChange, Failure> {
    let (is_rollback, wire::NewChampion { champion, model, reason }) = match action {
        TrainingAction::Pause {} => return Ok(TrainingChange::Pause),
        TrainingAction::Resume { generations } => {
            return Ok(TrainingChange::Resume { generations });
        }
        TrainingAction::Replay { generation } => return Ok(TrainingChange::Replay { generation }),
        TrainingAction::Drop { model } if training.candidate() == Some(model) => {
            let (version, step) = (training.version, TrainingStep::Skip);
            return Ok(TrainingChange::Step { version, generation: model, step });
        }
        TrainingAction::Drop { model } => {
            return Err(Failure::invalid(
                "model",
                format!("must be the candidate that waits for its verdict, but g{model} is not"),
            ));
        }
        TrainingAction::Promote(new) => (false, new),
        TrainingAction::Rollback(new) => (true, new),
    };
    if reason.trim().is_empty() || reason.len() > REASON_BYTES_MAX {
        return Err(Failure::invalid("reason", format!("must have 1 to {REASON_BYTES_MAX} bytes")));
    }
    Ok(TrainingChange::Crown { champion, model, by_hand: ByHand { is_rollback, reason, by } })
}

const fn phase(state: TrainingState) -> TrainingPhase {
    match state {
        TrainingState::Running => TrainingPhase::Running,
        TrainingState::Paused => TrainingPhase::Paused,
        TrainingState::Complete => TrainingPhase::Complete,
    }
}

pub fn summary(training: &Training) -> wire::TrainingSummary {
    let champion = training.champion();
    wire::TrainingSummary {
        training_id: training.id.to_string(),
        queue: training.queue.to_string(),
        phase: phase(training.state),
        started_at: unix_seconds(training.started),
        settled: training.settled,
        generations_max: training.spec.generations,
        games: training
            .generations
            .iter()
            .flat_map(|it| &it.played)
            .map(|played| played.games)
            .sum(),
        champion,
        champion_digest: champion.and_then(|model| training.digest(model)).map(String::from),
    }
}

/// A Training with its `last` generations, and without its runs.
pub fn status(training: &Training, last: Option<usize>, now: Moment) -> wire::TrainingStatus {
    let ChampionRatings { by_model: ratings, has_cycle, has_sweep } =
        training.ratings().unwrap_or_default();
    let mut reigned = BTreeMap::new();
    for (at, reign) in training.reigns.iter().enumerate() {
        if reign.by_hand.as_ref().is_some_and(|it| it.is_rollback) {
            reigned
                .range_mut(reign.model..)
                .for_each(|(_, state)| *state = GenerationState::RolledBack);
        }
        let is_last = at + 1 == training.reigns.len();
        reigned.insert(
            reign.model,
            if is_last { GenerationState::Champion } else { GenerationState::Retired },
        );
    }
    let first = (training.settled + 1)
        .saturating_sub(last.map_or(u32::MAX, |last| u32::try_from(last).unwrap_or(u32::MAX)));
    let shown = training
        .numbered()
        .filter(|(number, _)| *number >= first || Some(*number) == training.champion());
    let one = |(number, it): (u32, &Generation)| {
        let state = reigned
            .remove(&number)
            .unwrap_or_else(|| state(number, it, number <= training.settled));
        generation(number, it, state, ratings.get(&number).copied())
    };
    wire::TrainingStatus {
        summary: summary(training),
        why: Vec::new(),
        runs: Vec::new(),
        generations: shown.map(one).collect(),
        history: training.reigns.iter().map(reign).collect(),
        has_cycle,
        has_sweep,
        gain_of_day: training.gain_of_day(now),
        seed: training.spec.seed,
        play: program(&training.spec.play),
        train: program(&training.spec.train),
    }
}

fn program(JobSpec { task, .. }: &JobSpec) -> wire::ProgramStatus {
    wire::ProgramStatus { argv: task.argv.clone(), env: task.env.clone() }
}

/// The state of a generation whose model was never champion.
fn state(number: u32, generation: &Generation, is_settled: bool) -> GenerationState {
    match generation {
        Generation { gate: Some(GateResult { verdict: Verdict::Inconclusive, .. }), .. } => {
            GenerationState::Inconclusive
        }
        Generation { gate: Some(_), .. } => GenerationState::Rejected,
        Generation { model: Some(_), .. } | Generation { is_excluded: true, .. } if is_settled => {
            GenerationState::Dropped
        }
        Generation { model: Some(_), .. } => GenerationState::Gating,
        Generation { lesson: Some(_), .. } if !is_settled => GenerationState::Training,
        Generation { played: Some(_), .. } => GenerationState::Played,
        _ if number == 0 => GenerationState::Training,
        _ => GenerationState::Playing,
    }
}

fn generation(
    number: u32,
    generation: &Generation,
    state: GenerationState,
    rating: Option<[f64; 2]>,
) -> wire::GenerationStatus {
    let Generation {
        player,
        played,
        is_excluded,
        wants_replay: _,
        replayed,
        lesson,
        model,
        gate,
        meetings: _,
        review: _,
        findings,
    } = generation;
    let costs: [Option<Span>; 2] = [played.as_ref().map(|it| it.cost), model.map(|it| it.cost)];
    wire::GenerationStatus {
        generation: number,
        state,
        player: *player,
        games: played.as_ref().map_or(0, |it| it.games),
        positions: played.as_ref().map_or(0, |it| it.positions),
        excluded: *is_excluded,
        task_seconds: seconds(Span(
            costs.into_iter().flatten().map(|cost| cost.0).fold(0, u64::saturating_add),
        )),
        replayed: *replayed,
        parent: lesson.map(|it| it.parent),
        window: lesson.map(|it| it.positions),
        manifest: lesson.map(|it| it.manifest.to_string()),
        model: model.map(|it| it.digest.to_string()),
        loss: model.and_then(|it| it.loss_ppm).map(loss),
        holdout_loss: model.and_then(|it| it.holdout_loss_ppm).map(loss),
        gate: gate.map(gate_status),
        rating,
        findings: findings.iter().map(ToString::to_string).collect(),
    }
}

fn gate_status(gate: GateResult) -> wire::GateStatus {
    let GateResult { against, verdict, pairs, elo: [elo, elo_lower, elo_upper] } = gate;
    wire::GateStatus { against, verdict: verdict.into(), pairs, elo, elo_lower, elo_upper }
}

fn reign(Reign { model, since, by_hand, plays_from: _, after }: &Reign) -> wire::ReignStatus {
    wire::ReignStatus {
        model: *model,
        since: unix_seconds(*since),
        after: *after,
        cause: match by_hand {
            None if *model == 0 => ReignCause::First,
            None => ReignCause::Verdict,
            Some(ByHand { is_rollback: false, .. }) => ReignCause::Promotion,
            Some(ByHand { is_rollback: true, .. }) => ReignCause::Rollback,
        },
        reason: by_hand.as_ref().map(|it| it.reason.clone()),
        by: by_hand.as_ref().and_then(|it| it.by.clone()).map(String::from),
    }
}

/// The data of an event.
pub(super) fn of_news(training: &RunId, generation: u32, news: &TrainingNews) -> Value {
    let mut data = match *news {
        TrainingNews::Found(ref finding) => of_finding(finding),
        TrainingNews::State(state) => json!({ "phase": phase(state) }),
        TrainingNews::Played { games, positions } => {
            json!({ "games": games, "positions": positions })
        }
        TrainingNews::Replayed { same, other } => json!({ "same": same, "other": other }),
        TrainingNews::Began(manifest) => json!({ "manifest": manifest }),
        TrainingNews::Trained(model)
        | TrainingNews::Promoted(model)
        | TrainingNews::RolledBack(model) => json!({ "model": model }),
        TrainingNews::Judged { against, verdict } => {
            json!({ "against": against, "verdict": run::Verdict::from(verdict) })
        }
        TrainingNews::NotPromoted => json!({}),
        TrainingNews::Rated { against, pairs } => {
            json!({ "against": against, "pentanomial": pairs })
        }
    };
    (data["training_id"], data["generation"]) = (training.as_str().into(), generation.into());
    data
}

fn of_finding(finding: &Finding) -> Value {
    let mut data = match finding {
        Finding::Pace { pace, elo, error } => {
            json!({ "pace": pace.as_str(), "elo": elo, "error": error })
        }
        Finding::Plateau { remedy, elo_upper } => {
            json!({ "remedy": remedy.words()[0], "elo_upper": elo_upper })
        }
        Finding::Boost { milli } => json!({ "factor_milli": milli }),
        Finding::Drift(signal) => {
            json!({ "signal": signal.words()[0], "node_id": null, "replaced": 0 })
        }
        Finding::WrongNode { node, signal, replaced } => {
            json!({ "signal": signal.map(|it| it.words()[0]), "node_id": node, "replaced": replaced })
        }
    };
    data["message"] = finding.to_string().into();
    data
}
