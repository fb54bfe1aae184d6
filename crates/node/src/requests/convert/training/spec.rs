//! The spec of a Training, from the wire to the core.

use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_core::limits;
use ringrift_core::run::JobSpec;
use ringrift_core::training::{
    Baseline, GateMode, GateSpec, ImportedGames, Initial, Order, PaceRule, PlateauRule, Reactions,
    RollbackRule, TrainingSpec, Trigger, WindowSpec,
};
use ringrift_wire::training::{self as wire, TrainingOrder};
use ringrift_wire::{pair, run};
use serde_json::json;

use crate::requests::convert::json::check_depth;
use crate::requests::convert::run::{job_spec, need_of_pool, play_of, stop_of};
use crate::requests::convert::{demand, span};
use crate::requests::failure::Failure;

/// Shards of a generation by default: enough to keep many slots busy, and few enough that their overhead is small.
const SHARDS_DEFAULT: u32 = 100;

/// A spec that can be run.
pub fn spec(id: &RunId, spec: wire::TrainingSpec) -> Result<TrainingSpec, Failure> {
    let wire::TrainingSpec { generation, window, learning, .. } = spec;
    let of_gate = spec.gate.as_ref().map(|gate| gate.play.priority);
    let usual = spec.priority.or(of_gate).unwrap_or_else(|| run::Play::default().priority);
    // Players wait for the trainer and the gate, so those go first.
    let urgent = usual.saturating_add(limits::BAND_WIDTH).min(limits::PRIORITY_MAX);
    let job = |field: &str, program: &wire::Program, priority| {
        if program.state && field != "train" {
            return Err(Failure::invalid(format!("{field}.state"), "is for train only"));
        }
        job_of(program.clone(), &spec, priority)
            .map_err(|it| it.rename(|inner| as_given(&format!("{field}.{inner}"))))
    };
    let gate = spec.gate.clone().map(|gate| gate_of(id, gate, &spec, urgent)).transpose();
    let settings =
        if spec.settings.is_empty() { String::new() } else { json!(spec.settings).to_string() };
    check_depth("settings", &settings)?;
    let spec = TrainingSpec {
        seed: spec.seed,
        seed_bits: spec.seed_bits,
        settings,
        order: order_of(spec.order, spec.lag, spec.when)?,
        initial: match (&spec.initial.program, &spec.initial.model) {
            (Some(program), None) => {
                Initial::Program(Box::new(job("initial.program", program, urgent)?))
            }
            (None, Some(model)) => Initial::Model(digest("initial.model", model)?),
            _ => return Err(Failure::invalid("initial", "must have either program or model")),
        },
        imported: imported(&spec.initial)?,
        play: job("play", &spec.play, usual)?,
        games: generation.games,
        games_per_shard: generation
            .games_per_shard
            .unwrap_or((generation.games / SHARDS_DEFAULT).max(1)),
        scales_shards: generation.games_per_shard.is_none(),
        window: WindowSpec {
            positions_min: window.positions_min,
            positions_max: window.positions_max,
        },
        train: job("train", &spec.train, urgent)?,
        has_state: spec.train.state,
        reuse_milli: learning.reuse_milli,
        restart_after: learning.restart_after,
        gate: gate.map_err(|it| it.rename(|field| format!("gate.{field}")))?,
        rating_pairs: spec.rating.pairs,
        rating_back: spec.rating.back.clone(),
        baselines: spec.rating.baselines.iter().cloned().map(baseline).collect(),
        generations: spec.generations,
        react: reactions(spec.react),
    };
    spec.validate()
        .map(|()| spec)
        .map_err(|error| Failure::invalid(as_given(&error.field), error.problem))
}

/// Lets pods run the programs. The trainer uses `pool` unless it has its own.
pub(in crate::requests::convert) fn put_into_pools(
    spec: &mut TrainingSpec,
    pool: Option<&str>,
    train_pool: Option<&str>,
) -> Result<(), Failure> {
    let [need, of_trainer] = [pool, train_pool.or(pool)].map(|it| it.map(need_of_pool).transpose());
    let need = need?;
    let of_trainer = of_trainer.map_err(|it| it.rename(|_| "train_pool".to_owned()))?;
    spec.train.needs.capabilities.extend(of_trainer);
    spec.play.needs.capabilities.extend(need.clone());
    if let Some(gate) = &mut spec.gate {
        gate.play.capabilities.extend(need.clone());
    }
    if let Initial::Program(program) = &mut spec.initial {
        program.needs.capabilities.extend(need);
    }
    Ok(())
}

fn digest(field: &str, text: &str) -> Result<BlobId, Failure> {
    text.parse().map_err(|problem: String| Failure::invalid(field, problem))
}

fn imported(
    wire::InitialModel { games, positions, .. }: &wire::InitialModel,
) -> Result<Option<ImportedGames>, Failure> {
    if games.is_empty() && positions.is_some() {
        return Err(Failure::invalid("initial.positions", "needs initial.games"));
    }
    let shards =
        games.iter().enumerate().map(|(at, it)| digest(&format!("initial.games[{at}]"), it));
    let imported =
        ImportedGames { shards: shards.collect::<Result<_, _>>()?, positions: *positions };
    Ok((!games.is_empty()).then_some(imported))
}

fn baseline(wire::RatingBaseline { name, argv, options, limit }: wire::RatingBaseline) -> Baseline {
    Baseline { name, argv, options, limit: limit.map(Into::into) }
}

/// The path of a field in the request, which has the shared fields of all programs at its top.
fn as_given(path: &str) -> String {
    let shared = ["cwd", "upload", "setup", "output", "grace_seconds", "priority"];
    let inner = ["initial.program.", "play.", "train."].iter().find_map(|it| path.strip_prefix(it));
    inner.filter(|inner| shared.iter().any(|it| inner.starts_with(it))).unwrap_or(path).to_owned()
}

/// The gate runs in the Training's directory, unless it has its own.
fn gate_of(
    id: &RunId,
    gate: wire::Gate,
    training: &wire::TrainingSpec,
    priority: u8,
) -> Result<GateSpec, Failure> {
    let wire::Gate { mode, env, labels, argv, options, limit, mut play, stop, resources } = gate;
    play.env.extend(env);
    play.labels.extend(labels);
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
    let stop = stop_of(stop, &play);
    let mut play = play_of(run::Play { priority, ..play }, id, demand(resources)?)?;
    play.reserve_threads(options.threads());
    Ok(GateSpec {
        contestant: pair::Contestant { name: "model".to_owned(), argv, options, limit }.into(),
        play,
        stop,
        mode: match mode {
            wire::GateMode::Better => GateMode::Better,
            wire::GateMode::NotWorse => GateMode::NotWorse,
            wire::GateMode::None => GateMode::None,
        },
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

fn job_of(
    program: wire::Program,
    training: &wire::TrainingSpec,
    priority: u8,
) -> Result<JobSpec, Failure> {
    let wire::Program {
        argv,
        env,
        labels,
        resources,
        parallelism,
        max_attempts,
        timeout_seconds,
        persistent,
        state: _,
    } = program;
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
        persistent,
    })
}
