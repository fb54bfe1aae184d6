//! The spec of a Training as a caller would give it. Derived values are left out, so that they follow a patch.

use std::collections::BTreeMap;

use ringrift_stats::{Sprt, SprtModel};
use serde_json::Value;

use crate::gauntlet::http::PAIRS_MIN_DEFAULT;
use crate::gauntlet::stored::Stop;
use crate::job::stored::JobSpec;
use crate::play::http::GameRunner;
use crate::play::stored::{Contestant, Openings, Play};
use crate::program::process::OnDisconnect;
use crate::program::workspace::Workspace;
use crate::resources::http::resources;
use crate::time::Span;
use crate::time::seconds;
use crate::training::gate::{Baseline, GateMode, GateSpec};
use crate::training::http;
use crate::training::stored::{Initial, Order, TrainingSpec, Trigger};
use crate::{gauntlet, limits, play};

/// A spec without its imported games and its pools.
pub fn spec(spec: &TrainingSpec) -> http::TrainingSpec {
    let TrainingSpec {
        seed,
        order,
        initial: _,
        ref play,
        games,
        games_per_shard,
        window,
        ref train,
        reuse_milli,
        restart_after,
        gate: ref test,
        rating_pairs,
        ref rating_back,
        generations,
        react,
        settings: _,
        seed_bits,
        has_state,
        scales_shards,
        ref baselines,
        imported: _,
        fork: _,
        ref league,
        on_divergence,
        candidate,
        initial_state: _,
        candidate_state,
        positions_before: _,
        positions_to_begin,
        archive,
        shares_gpus,
        streams,
        ref prepare,
        is_on_policy,
        ref loss_name,
    } = *spec;
    let shared = &play.task;
    let priority = play.priority;
    let Workspace { cwd, upload, setup, output } = shared.workspace.clone();
    let (order, lag, when) = schedule(order);
    let baselines = test.iter().flat_map(|gate| baselines.iter().map(move |it| baseline(it, gate)));
    let mut given = http::TrainingSpec {
        seed,
        seed_bits,
        settings: settings(spec),
        priority: Some(priority)
            .filter(|it| test.is_none() && *it != play::http::Play::default().priority),
        order,
        lag,
        when,
        generations,
        cwd,
        upload: upload.map(String::from),
        setup,
        output,
        on_disconnect: (shared.on_disconnect == OnDisconnect::Continue)
            .then_some(OnDisconnect::Continue),
        grace_seconds: shared.grace.map(whole_seconds),
        sigterm: Some(shared.sigterm).filter(|sigterm| !sigterm.is_all()),
        initial: initial(spec),
        generation: http::GenerationSize {
            games,
            games_per_shard: (!scales_shards).then_some(games_per_shard),
        },
        play: http::Program { stream: streams, ..program(play) },
        window,
        prepare: prepare.as_deref().map(program),
        train: http::Program { state: has_state, ..program(train) },
        learning: http::Learning {
            reuse_milli,
            restart_after,
            on_divergence,
            positions_min: Some(positions_to_begin).filter(|count| *count > 0),
            loss: loss_name.clone(),
        },
        gate: test.clone().map(|it| gate(it, play)),
        rating: http::RatingSpec {
            pairs: rating_pairs,
            back: rating_back.clone(),
            baselines: baselines.collect(),
        },
        react,
        league: league.clone(),
        candidate: candidate.map(String::from),
        candidate_state: candidate_state.map(String::from),
        archive,
        share_gpus: shares_gpus,
        on_policy: is_on_policy,
    };
    if is_on_policy {
        given.lag = None;
        given.window = http::Window::default();
        given.learning.restart_after = http::Learning::default().restart_after;
    }
    given
}

/// The user's own settings.
pub fn settings(spec: &TrainingSpec) -> BTreeMap<String, Value> {
    serde_json::from_str(&spec.settings).unwrap_or_default()
}

/// The first model, without imported games.
pub fn initial(spec: &TrainingSpec) -> http::InitialModel {
    let (program, model) = match &spec.initial {
        Initial::Program(job) => (Some(program(job)), None),
        Initial::Model(digest) => (None, Some(digest.to_string())),
        Initial::Forked => (None, None),
    };
    let fork = spec.fork.as_ref().map(|it| http::Fork {
        training: it.training.to_string(),
        generation: it.generation,
        play_on: it.plays_on,
    });
    http::InitialModel {
        program,
        model,
        state: spec.initial_state.map(String::from),
        games: Vec::new(),
        games_list: None,
        positions: None,
        positions_before: Some(spec.positions_before).filter(|count| *count > 0),
        fork,
    }
}

/// The order, the lag and the conditions.
fn schedule(order: Order) -> (http::TrainingOrder, Option<u32>, Option<http::When>) {
    match order {
        Order::Lockstep(lag) => {
            (http::TrainingOrder::Lockstep, Some(lag).filter(|it| *it != 1), None)
        }
        Order::Free(trigger) => (
            http::TrainingOrder::Free,
            None,
            Some(when(trigger)).filter(|it| *it != http::When::default()),
        ),
    }
}

const fn whole_seconds(span: Span) -> u64 {
    span.0 / 1_000
}

fn when(Trigger { games_min, time_min, time_max }: Trigger) -> http::When {
    let hours_min = seconds(time_min) / 3_600.0;
    let hours_max = seconds(time_max) / 3_600.0;
    http::When { games_min, hours_min, hours_max }
}

fn program(job: &JobSpec) -> http::Program {
    http::Program {
        argv: job.task.argv.clone(),
        env: job.task.env.clone(),
        labels: job.needs.labels.clone(),
        resources: resources(&job.needs.demand),
        parallelism: Some(job.parallelism).filter(|it| *it != limits::RUN_OUTSTANDING_MAX),
        max_attempts: job.attempts_max,
        timeout_seconds: Some(job.attempt_timeout)
            .filter(|it| *it != limits::ATTEMPT_TIMEOUT_MAX)
            .map(whole_seconds),
        persistent: job.task.persistent,
        state: false,
        stream: false,
        processes: job.task.processes,
    }
}

fn baseline(baseline: &Baseline, gate: &GateSpec) -> http::RatingBaseline {
    let Baseline { name, argv, options, limit } = baseline.clone();
    let limit = limit.map(|limit| {
        play::http::Contestant::from(Contestant { limit, ..gate.contestant.clone() }).limit
    });
    http::RatingBaseline { name, argv, options, limit }
}

fn gate(GateSpec { contestant, mut play, stop, mode }: GateSpec, players: &JobSpec) -> http::Gate {
    let play::http::Contestant { name: _, argv, options, limit } = contestant.into();
    let own = &mut play.workspace;
    let shared = &players.task.workspace;
    if own.cwd == shared.cwd
        && own.upload == shared.upload
        && (own.setup.is_some() || shared.setup.is_none())
    {
        own.cwd = None;
        own.upload = None;
        own.setup.take_if(|setup| Some(&*setup) == shared.setup.as_ref());
    }
    let reserved = std::mem::take(&mut play.demand.cpu_milli);
    play.reserve_threads(options.threads());
    let is_implied = play.demand.cpu_milli == reserved && play.thread_cpus.is_none();
    play.demand.cpu_milli = if is_implied { 0 } else { reserved };
    http::Gate {
        mode: match mode {
            GateMode::Better => http::GateMode::Better,
            GateMode::NotWorse => http::GateMode::NotWorse,
            GateMode::None => http::GateMode::None,
        },
        env: BTreeMap::new(),
        labels: BTreeMap::new(),
        argv,
        options,
        limit,
        resources: resources(&play.demand),
        batch_pairs: play.batch,
        timeout_seconds: play.timeout.map(whole_seconds),
        play: rules_of_play(play, players.priority),
        stop: stopping_rule(stop),
    }
}

fn rules_of_play(play: Play, priority: u8) -> play::http::Play {
    let Play {
        seed: _,
        openings,
        plies_max,
        reply_timeout,
        time_margin,
        rules,
        window,
        priority: _,
        demand: _,
        workspace,
        unpinned,
        env,
        labels,
        capabilities: _,
        runner,
        players,
        counts_repeats_once: _,
        bench,
        thread_cpus: _,
        batch: _,
        timeout: _,
    } = play;
    let Workspace { cwd, upload, setup, output } = workspace;
    let mut given = play::http::Play {
        seed: None,
        opening_plies: play::http::Play::default().opening_plies,
        openings: Vec::new(),
        book: None,
        runner: None,
        unpinned,
        plies_max: Some(plies_max),
        bench,
        reply_timeout_seconds: whole_seconds(reply_timeout),
        time_margin_ms: time_margin.0,
        rules: rules.into(),
        window,
        priority,
        cwd,
        upload: upload.map(String::from),
        setup,
        output,
        env,
        labels,
        players,
    };
    match openings {
        Openings::Quiet(plies) => given.opening_plies = plies,
        Openings::Book(positions) => given.openings = positions.to_vec(),
        Openings::Stored(book) => given.book = Some(book.to_string()),
        Openings::Numbered(openings) => given.runner = Some(GameRunner { argv: runner, openings }),
    }
    given
}

fn stopping_rule(Stop { pairs_min, pairs_max, sprt, baselines }: Stop) -> gauntlet::http::Stop {
    let Sprt { model, elo0_milli, elo1_milli, alpha_ppm, beta_ppm } = sprt;

    gauntlet::http::Stop {
        pairs_min: Some(pairs_min).filter(|it| *it != PAIRS_MIN_DEFAULT.min(pairs_max)),
        pairs_max,
        model: match model {
            SprtModel::Normalized => gauntlet::http::Model::Normalized,
            SprtModel::Logistic => gauntlet::http::Model::Logistic,
        },
        elo0_milli,
        elo1_milli,
        alpha_ppm,
        beta_ppm,
        baselines,
    }
}
