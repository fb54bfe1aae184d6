//! Converts a submitted Training to its stored form.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::check::{Checked, SpecError, refuse_if};
use crate::data::BlobId;
use crate::exact::check_depth;
use crate::gauntlet::http::stop_of;
use crate::id::RunId;
use crate::job::http::job_spec;
use crate::job::stored::JobSpec;
use crate::parsers::Parsers;
use crate::play::http::play_of;
use crate::resources::http::demand;
use crate::time::{Span, span};
use crate::training::gate::{Baseline, GateMode, GateSpec};
use crate::training::http;
use crate::training::http::TrainingOrder;
use crate::training::stored::{
    ForkPoint, ImportedGames, Initial, Order, TrainingSpec, Trigger, WindowSpec,
};
use crate::{job, limits, play};

/// Shards of a generation by default: enough to keep many slots busy, and few enough that their overhead is small.
const SHARDS_DEFAULT: u32 = 100;

/// A spec that can be run.
pub fn spec(
    parsers: Parsers,
    id: &RunId,
    given: http::TrainingSpec,
) -> Result<TrainingSpec, SpecError> {
    // `job_of` reads the fields that all programs share.
    let http::TrainingSpec {
        seed,
        seed_bits,
        settings,
        priority: _,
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
        sigterm: _,
        initial,
        generation: http::GenerationSize { games, games_per_shard },
        play,
        window,
        prepare,
        train,
        learning: http::Learning { reuse_milli, restart_after, on_divergence, positions_min, loss },
        gate,
        rating: http::RatingSpec { pairs, back, baselines },
        react,
        league,
        candidate,
        candidate_state,
        archive,
        share_gpus,
        on_policy,
    } = given.clone();
    let [usual, urgent] = priorities(&given);
    let job = |field, program: &_, priority| role(parsers, field, program, &given, priority);
    let gate = gate.map(|gate| gate_of(parsers, id, gate, &given, urgent)).transpose();
    let mut spec = TrainingSpec {
        seed,
        seed_bits,
        settings: settings_text(&settings)?,
        order: order_of(order, lag, when)?,
        initial: first_model(&initial, |program| job("initial.program", program, urgent))?,
        imported: imported(&initial)?,
        play: job("play", &play, usual)?,
        games,
        games_per_shard: games_per_shard.unwrap_or((games / SHARDS_DEFAULT).max(1)),
        scales_shards: games_per_shard.is_none(),
        window,
        prepare: prepare
            .map(|program| job("prepare", &program, urgent).map(Box::new))
            .transpose()?,
        train: job("train", &train, urgent)?,
        has_state: train.state,
        reuse_milli,
        restart_after,
        gate: gate.map_err(|it| it.rename(|field| format!("gate.{field}")))?,
        rating_pairs: pairs,
        rating_back: back,
        baselines: baselines.into_iter().map(baseline).collect(),
        generations,
        react,
        fork: fork_point(&initial)?,
        league,
        on_divergence,
        candidate: candidate.map(|it| digest("candidate", &it)).transpose()?,
        positions_to_begin: positions_min.unwrap_or(0),
        archive,
        shares_gpus: share_gpus,
        streams: play.stream,
        is_on_policy: on_policy,
        loss_name: loss,
        positions_before: initial.positions_before.unwrap_or(0),
        initial_state: initial.state.as_ref().map(|it| digest("initial.state", it)).transpose()?,
        candidate_state: candidate_state.map(|it| digest("candidate_state", &it)).transpose()?,
    };
    if on_policy {
        make_on_policy(&mut spec)?;
    }
    spec.validate().map(|()| spec).map_err(|error| error.rename(as_given))
}

/// Players wait for each model, the window has only new games, and the trainer continues from the model that has played them.
fn make_on_policy(spec: &mut TrainingSpec) -> Checked {
    let window = WindowSpec { positions_min: 1, positions_max: 1 };
    let restart_default = http::Learning::default().restart_after;
    for (field, is_set) in [
        ("order", matches!(spec.order, Order::Free(_))),
        ("lag", matches!(spec.order, Order::Lockstep(2..))),
        ("window", ![window, WindowSpec::default()].contains(&spec.window)),
        ("learning.restart_after", ![1, restart_default].contains(&spec.restart_after)),
    ] {
        refuse_if(is_set, field, || "must be left out with on_policy, which sets it".into())?;
    }
    spec.order = Order::Lockstep(0);
    spec.window = window;
    spec.restart_after = 1;
    Ok(())
}

/// The program in a field.
fn role(
    parsers: Parsers,
    field: &str,
    program: &http::Program,
    training: &http::TrainingSpec,
    priority: u8,
) -> Result<JobSpec, SpecError> {
    if program.state && field != "train" {
        return Err(SpecError::new(format!("{field}.state"), "is for train only"));
    }
    if program.processes.is_some() && field != "train" {
        return Err(SpecError::new(format!("{field}.processes"), "is for train only"));
    }
    if program.stream && field != "play" {
        return Err(SpecError::new(format!("{field}.stream"), "is for play only"));
    }
    job_of(parsers, program.clone(), training, priority)
        .map_err(|it| it.rename(|inner| as_given(&format!("{field}.{inner}"))))
}

/// Of the players, and of the trainer and the gate. Players wait for those, so they go first.
fn priorities(spec: &http::TrainingSpec) -> [u8; 2] {
    let usual = spec.play_priority();
    [usual, usual.saturating_add(limits::BAND_WIDTH).min(limits::PRIORITY_MAX)]
}

fn settings_text(settings: &BTreeMap<String, Value>) -> Result<String, SpecError> {
    let text = if settings.is_empty() { String::new() } else { json!(settings).to_string() };
    check_depth("settings", &text).map(|()| text)
}

fn first_model(
    http::InitialModel { program, model, fork, .. }: &http::InitialModel,
    job: impl FnOnce(&http::Program) -> Result<JobSpec, SpecError>,
) -> Result<Initial, SpecError> {
    match (program, model) {
        (Some(program), None) => Ok(Initial::Program(Box::new(job(program)?))),
        (None, Some(model)) => Ok(Initial::Model(digest("initial.model", model)?)),
        (None, None) if fork.is_some() => Ok(Initial::Forked),
        _ => Err(SpecError::new("initial", "must have either program or model")),
    }
}

fn fork_point(initial: &http::InitialModel) -> Result<Option<ForkPoint>, SpecError> {
    let Some(http::Fork { training, generation, play_on }) = &initial.fork else { return Ok(None) };
    if !initial.games.is_empty() {
        return Err(SpecError::new("initial.games", "must be left out with initial.fork"));
    }
    let training = training.parse().map_err(|_error| {
        SpecError::new("initial.fork.training", "must be the id of a Training")
    })?;
    Ok(Some(ForkPoint { training, generation: *generation, plays_on: *play_on }))
}

fn digest(field: &str, text: &str) -> Result<BlobId, SpecError> {
    text.parse().map_err(|problem: String| SpecError::new(field, problem))
}

fn imported(
    http::InitialModel { games, positions, .. }: &http::InitialModel,
) -> Result<Option<ImportedGames>, SpecError> {
    if games.is_empty() && positions.is_some() {
        return Err(SpecError::new("initial.positions", "needs initial.games"));
    }
    let shards =
        games.iter().enumerate().map(|(at, it)| digest(&format!("initial.games[{at}]"), it));
    let imported =
        ImportedGames { shards: shards.collect::<Result<_, _>>()?, positions: *positions };
    Ok((!games.is_empty()).then_some(imported))
}

fn baseline(http::RatingBaseline { name, argv, options, limit }: http::RatingBaseline) -> Baseline {
    Baseline { name, argv, options, limit: limit.map(Into::into) }
}

/// The path of a field in the request, which has the shared fields of all programs at its top.
fn as_given(path: &str) -> String {
    let shared = ["cwd", "upload", "setup", "output", "grace_seconds", "priority"];
    let inner = ["initial.program.", "play.", "prepare.", "train."]
        .iter()
        .find_map(|it| path.strip_prefix(it));
    inner.filter(|inner| shared.iter().any(|it| inner.starts_with(it))).unwrap_or(path).to_owned()
}

/// The gate runs in the Training's directory, unless it has its own.
fn gate_of(
    parsers: Parsers,
    id: &RunId,
    gate: http::Gate,
    training: &http::TrainingSpec,
    priority: u8,
) -> Result<GateSpec, SpecError> {
    let http::Gate {
        mode,
        env,
        labels,
        argv,
        options,
        limit,
        mut play,
        stop,
        resources,
        batch_pairs,
        timeout_seconds,
    } = gate;
    play.env.extend(env);
    play.labels.extend(labels);
    if play.seed.is_some() {
        return Err(SpecError::new(
            "play.seed",
            "must be left out: each gate gets other openings from the Training's seed",
        ));
    }
    if play.cwd.is_none() && play.upload.is_none() {
        play.cwd = training.cwd.clone();
        play.upload = training.upload.clone();
        play.setup = play.setup.or_else(|| training.setup.clone());
    }
    let stop = stop_of(stop, &play);
    let mut play = play_of(parsers, play::http::Play { priority, ..play }, id, demand(resources)?)?;
    play.reserve_threads(options.threads());
    play.batch = batch_pairs;
    play.timeout = timeout_seconds.map(Span::seconds);
    Ok(GateSpec {
        contestant: play::http::Contestant { name: "model".to_owned(), argv, options, limit }
            .into(),
        play,
        stop,
        mode: match mode {
            http::GateMode::Better => GateMode::Better,
            http::GateMode::NotWorse => GateMode::NotWorse,
            http::GateMode::None => GateMode::None,
        },
    })
}

fn order_of(
    order: TrainingOrder,
    lag: Option<u32>,
    when: Option<http::When>,
) -> Result<Order, SpecError> {
    match (order, lag, when) {
        (TrainingOrder::Lockstep, lag, None) => Ok(Order::Lockstep(lag.unwrap_or(1))),
        (TrainingOrder::Lockstep, _, Some(_)) => {
            Err(SpecError::new("when", "needs order: free; in lockstep each generation is trained"))
        }
        (TrainingOrder::Free, Some(_), _) => Err(SpecError::new("lag", "needs order: lockstep")),
        (TrainingOrder::Free, None, when) => trigger(when.unwrap_or_default())
            .map(Order::Free)
            .map_err(|it| it.rename(|field| format!("when.{field}"))),
    }
}

/// The stored form of the conditions for a training.
pub fn trigger(
    http::When { games_min, hours_min, hours_max }: http::When,
) -> Result<Trigger, SpecError> {
    let time_min = span("hours_min", hours_min * 3_600.0)?;
    let time_max = span("hours_max", hours_max * 3_600.0)?;
    Ok(Trigger { games_min, time_min, time_max })
}

fn job_of(
    parsers: Parsers,
    program: http::Program,
    training: &http::TrainingSpec,
    priority: u8,
) -> Result<JobSpec, SpecError> {
    let http::Program {
        argv,
        env,
        labels,
        resources,
        parallelism,
        max_attempts,
        timeout_seconds,
        persistent,
        state: _,
        stream,
        processes,
    } = program;
    let mut job = job_spec(
        parsers,
        job::http::JobSpec {
            argv,
            env,
            cwd: training.cwd.clone(),
            upload: training.upload.clone(),
            setup: training.setup.clone(),
            output: training.output.clone(),
            on_disconnect: training.on_disconnect,
            grace_seconds: training.grace_seconds,
            sigterm: training.sigterm,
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
            persistent: persistent || stream,
        },
    )?;
    job.task.processes = processes;
    Ok(job)
}
