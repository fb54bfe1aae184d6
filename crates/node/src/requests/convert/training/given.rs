//! The spec of a Training as a caller would give it. Derived values are left out, so that they follow a patch.

use std::collections::BTreeMap;

use ringrift_core::limits;
use ringrift_core::queue::process::OnDisconnect;
use ringrift_core::queue::workspace::Workspace;
use ringrift_core::run::{Contestant, Hypotheses, JobSpec, Openings, Play, Sprt, SprtModel, Stop};
use ringrift_core::time::Span;
use ringrift_core::training::{
    Baseline, GateMode, GateSpec, Initial, Order, PaceRule, PlateauRule, Reactions, RollbackRule,
    TrainingSpec, Trigger, WindowSpec,
};
use ringrift_wire::any_game::GameRunner;
use ringrift_wire::process::Disconnect;
use ringrift_wire::{pair, run, training as wire};
use serde_json::Value;

use crate::requests::convert::run::PAIRS_MIN_DEFAULT;
use crate::requests::convert::{resources, seconds};

/// A spec without its imported games and its pools.
pub(super) fn spec(spec: &TrainingSpec) -> wire::TrainingSpec {
    let (shared, priority) = (&spec.play.task, spec.play.priority);
    let Workspace { cwd, upload, setup, output } = shared.workspace.clone();
    let WindowSpec { positions_min, positions_max } = spec.window;
    let (order, lag, when) = match spec.order {
        Order::Lockstep(lag) => {
            (wire::TrainingOrder::Lockstep, Some(lag).filter(|it| *it != 1), None)
        }
        Order::Free(trigger) => (
            wire::TrainingOrder::Free,
            None,
            Some(when(trigger)).filter(|it| *it != wire::When::default()),
        ),
    };
    let baselines =
        spec.gate.iter().flat_map(|gate| spec.baselines.iter().map(move |it| baseline(it, gate)));
    wire::TrainingSpec {
        seed: spec.seed,
        seed_bits: spec.seed_bits,
        settings: settings(spec),
        priority: Some(priority)
            .filter(|it| spec.gate.is_none() && *it != run::Play::default().priority),
        order,
        lag,
        when,
        generations: spec.generations,
        cwd,
        upload: upload.map(String::from),
        setup,
        output,
        on_disconnect: (shared.on_disconnect == OnDisconnect::Continue)
            .then_some(Disconnect::Continue),
        grace_seconds: shared.grace.map(whole_seconds),
        initial: initial(&spec.initial),
        generation: wire::GenerationSize {
            games: spec.games,
            games_per_shard: (!spec.scales_shards).then_some(spec.games_per_shard),
        },
        play: program(&spec.play),
        window: wire::Window { positions_min, positions_max },
        train: wire::Program { state: spec.has_state, ..program(&spec.train) },
        learning: wire::Learning {
            reuse_milli: spec.reuse_milli,
            restart_after: spec.restart_after,
        },
        gate: spec.gate.clone().map(|it| gate(it, &spec.play)),
        rating: wire::RatingSpec {
            pairs: spec.rating_pairs,
            back: spec.rating_back.clone(),
            baselines: baselines.collect(),
        },
        react: react(spec.react),
    }
}

pub(super) fn settings(spec: &TrainingSpec) -> BTreeMap<String, Value> {
    serde_json::from_str(&spec.settings).unwrap_or_default()
}

pub(super) fn initial(initial: &Initial) -> wire::InitialModel {
    let (program, model) = match initial {
        Initial::Program(job) => (Some(program(job)), None),
        Initial::Model(digest) => (None, Some(digest.to_string())),
    };
    wire::InitialModel { program, model, games: Vec::new(), positions: None }
}

const fn whole_seconds(span: Span) -> u64 {
    span.0 / 1_000
}

fn when(Trigger { games_min, time_min, time_max }: Trigger) -> wire::When {
    let [hours_min, hours_max] = [time_min, time_max].map(|it| seconds(it) / 3_600.0);
    wire::When { games_min, hours_min, hours_max }
}

fn program(job: &JobSpec) -> wire::Program {
    wire::Program {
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
    }
}

fn baseline(baseline: &Baseline, gate: &GateSpec) -> wire::RatingBaseline {
    let Baseline { name, argv, options, limit } = baseline.clone();
    let limit = limit
        .map(|limit| pair::Contestant::from(Contestant { limit, ..gate.contestant.clone() }).limit);
    wire::RatingBaseline { name, argv, options, limit }
}

fn gate(GateSpec { contestant, mut play, stop, mode }: GateSpec, players: &JobSpec) -> wire::Gate {
    let pair::Contestant { name: _, argv, options, limit } = contestant.into();
    let (own, shared) = (&mut play.workspace, &players.task.workspace);
    if own.cwd == shared.cwd
        && own.upload == shared.upload
        && (own.setup.is_some() || shared.setup.is_none())
    {
        (own.cwd, own.upload) = (None, None);
        own.setup.take_if(|setup| Some(&*setup) == shared.setup.as_ref());
    }
    let reserved = std::mem::take(&mut play.demand.cpu_milli);
    play.reserve_threads(options.threads());
    play.demand.cpu_milli = if play.demand.cpu_milli == reserved { 0 } else { reserved };
    wire::Gate {
        mode: match mode {
            GateMode::Better => wire::GateMode::Better,
            GateMode::NotWorse => wire::GateMode::NotWorse,
            GateMode::None => wire::GateMode::None,
        },
        env: BTreeMap::new(),
        labels: BTreeMap::new(),
        argv,
        options,
        limit,
        resources: resources(&play.demand),
        play: rules_of_play(play, players.priority),
        stop: stopping_rule(stop),
    }
}

fn rules_of_play(play: Play, priority: u8) -> run::Play {
    let Workspace { cwd, upload, setup, output } = play.workspace;
    let mut given = run::Play {
        seed: None,
        opening_plies: run::Play::default().opening_plies,
        openings: Vec::new(),
        book: None,
        runner: None,
        unpinned: play.unpinned,
        plies_max: play.plies_max,
        reply_timeout_seconds: whole_seconds(play.reply_timeout),
        time_margin_ms: play.time_margin.0,
        rules: play.rules.into(),
        window: play.window,
        priority,
        cwd,
        upload: upload.map(String::from),
        setup,
        output,
        env: play.env,
        labels: play.labels,
        players: play.players,
    };
    match play.openings {
        Openings::Quiet(plies) => given.opening_plies = plies,
        Openings::Book(positions) => given.openings = positions.to_vec(),
        Openings::Stored(book) => given.book = Some(book.to_string()),
        Openings::Numbered(openings) => {
            given.runner = Some(GameRunner { argv: play.runner, openings })
        }
    }
    given
}

fn stopping_rule(Stop { pairs_min, pairs_max, sprt, baselines }: Stop) -> run::Stop {
    let Sprt { model, elo0_milli, elo1_milli, alpha_ppm, beta_ppm } = sprt;
    let own = |Hypotheses { elo0_milli, elo1_milli }| run::Hypotheses { elo0_milli, elo1_milli };
    run::Stop {
        pairs_min: Some(pairs_min).filter(|it| *it != PAIRS_MIN_DEFAULT.min(pairs_max)),
        pairs_max,
        model: match model {
            SprtModel::Normalized => run::Model::Normalized,
            SprtModel::Logistic => run::Model::Logistic,
        },
        elo0_milli,
        elo1_milli,
        alpha_ppm,
        beta_ppm,
        baselines: baselines.into_iter().map(|(name, it)| (name, own(it))).collect(),
    }
}

fn react(Reactions { pace, plateau, quality, rollback, audit_ppm }: Reactions) -> wire::React {
    wire::React {
        pace: pace.map(|PaceRule { generations, elo_slow, elo_fast }| wire::PaceSpec {
            generations,
            elo_slow,
            elo_fast,
        }),
        plateau: plateau
            .map(|PlateauRule { candidates, elo_max }| wire::PlateauSpec { candidates, elo_max }),
        quality,
        rollback: rollback.map(|RollbackRule { elo_drop, per_day_max }| wire::RollbackSpec {
            elo_drop,
            per_day_max,
        }),
        audit_ppm,
    }
}
