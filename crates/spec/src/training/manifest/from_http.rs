//! Converts the HTTP form of a Training to its manifest. The caller checks that no field was lost.

use super::{
    Fork, Gate, GateMode, Generation, Initial, League, Learning, OnDivergence, Order, Pace,
    Plateau, Player, Prepare, Program, Rating, RatingBaseline, React, Rollback, Trainer,
    TrainingSpec, When, Window,
};
use crate::control::Control;
use crate::job::manifest::Placement;
use crate::manifest::number::{Amount, saturated};
use crate::play::manifest::rules::split_options;
use crate::program::manifest::{EnvVar, Interruption, Workspace};
use crate::training::http;

impl TrainingSpec {
    pub(crate) fn from_http(spec: http::TrainingSpec, queue: &str) -> Self {
        let control = Control::new(queue, spec.play_priority(), spec.play.resources);
        let http::TrainingSpec {
            seed,
            seed_bits,
            settings,
            priority: _,
            order,
            lag,
            when,
            generations,
            cwd,
            upload,
            setup,
            output,
            on_disconnect,
            grace_seconds,
            sigterm,
            initial,
            generation: http::GenerationSize { games, games_per_shard },
            play,
            window,
            prepare,
            train,
            learning,
            gate,
            rating,
            react,
            league,
            candidate,
            candidate_state,
            archive,
            share_gpus,
            on_policy,
        } = spec;
        Self {
            exact_settings: super::settings::exact(&settings),
            placement: Some(Placement { node_labels: play.labels.clone() }),
            seed: Some(seed),
            seed_bits,
            settings,
            generations: Some(generations),
            order: match order {
                http::TrainingOrder::Lockstep => Order::Lockstep,
                http::TrainingOrder::Free => Order::Free,
            },
            lag,
            when: when.map(When::from),
            image: None,
            workspace: Workspace { working_dir: cwd, upload, setup, output },
            initial: initial.into(),
            generation: Generation { games, games_per_shard },
            play: Player { stream: play.stream.then_some(true), program: play.into() },
            window: Some(window.into()),
            prepare: prepare.map(|program| Prepare {
                resources: Some(program.resources.into()),
                placement: Some(Placement { node_labels: program.labels.clone() }),
                runner_pool_name: None,
                program: program.into(),
            }),
            train: Trainer {
                state: Some(train.state),
                processes: train.processes,
                resources: Some(train.resources.into()),
                placement: Some(Placement { node_labels: train.labels.clone() }),
                runner_pool_name: None,
                program: train.into(),
            },
            learning: Some(learning.into()),
            gate: gate.map(Gate::from),
            rating: Some(rating.into()),
            react: Some(react.into()),
            league: league.map(League::from),
            candidate,
            candidate_state,
            archive: archive.then_some(true),
            share_gpus: share_gpus.then_some(true),
            on_policy: on_policy.then_some(true),
            interruption: Interruption::new(on_disconnect, grace_seconds, sigterm),
            delete_champion: None,
            control,
        }
    }
}

impl From<http::When> for When {
    fn from(http::When { games_min, hours_min, hours_max }: http::When) -> Self {
        let [hours_min, hours_max] = [hours_min, hours_max].map(Amount::from_decimal).map(Some);
        Self { games_min: Some(games_min), hours_min, hours_max }
    }
}

impl From<http::InitialModel> for Initial {
    fn from(
        http::InitialModel {
            program,
            model,
            state,
            games,
            games_list,
            positions,
            positions_before,
            fork,
        }: http::InitialModel,
    ) -> Self {
        let program = program.map(Program::from).map(|it| {
            (Some(it.command), it.env, it.persistent, it.max_attempts, it.task_timeout_seconds)
        });
        let (command, env, persistent, max_attempts, task_timeout_seconds) =
            program.unwrap_or_default();
        let fork = fork.map(|http::Fork { training, generation, play_on }| Fork {
            training,
            generation,
            play_on: play_on.then_some(true),
        });
        Self {
            command,
            env,
            persistent,
            max_attempts,
            task_timeout_seconds,
            model,
            state,
            games,
            games_list,
            positions,
            positions_before,
            fork,
        }
    }
}

impl From<http::Program> for Program {
    fn from(program: http::Program) -> Self {
        let http::Program {
            argv,
            env,
            labels: _,
            resources: _,
            parallelism,
            max_attempts,
            timeout_seconds,
            persistent,
            state: _,
            stream: _,
            processes: _,
        } = program;
        Self {
            command: argv,
            env: EnvVar::from_map(env),
            persistent: Some(persistent),
            parallelism,
            max_attempts: Some(max_attempts),
            task_timeout_seconds: timeout_seconds.map(saturated),
        }
    }
}

impl From<http::Window> for Window {
    fn from(http::Window { positions_min, positions_max }: http::Window) -> Self {
        Self { positions_min: Some(positions_min), positions_max: Some(positions_max) }
    }
}

impl From<http::Learning> for Learning {
    fn from(
        http::Learning { reuse_milli, restart_after, on_divergence, positions_min, loss }: http::Learning,
    ) -> Self {
        let on_divergence = on_divergence.map(|it| match it {
            http::OnDivergence::Pause => OnDivergence::Pause,
            http::OnDivergence::Rollback => OnDivergence::Rollback,
            http::OnDivergence::Continue => OnDivergence::Continue,
        });
        Self {
            reuse_milli: Some(reuse_milli),
            restart_after: Some(restart_after),
            on_divergence,
            positions_min,
            loss,
        }
    }
}

impl From<http::League> for League {
    fn from(league: http::League) -> Self {
        let http::League { champion, earlier, baselines, size, prioritized } = league;
        let champion = Some(champion);
        let earlier = Some(earlier);
        let size = Some(size);
        Self { champion, earlier, baselines, size, prioritized: Some(prioritized) }
    }
}

impl From<http::Gate> for Gate {
    fn from(gate: http::Gate) -> Self {
        let http::Gate {
            mode,
            env: _,
            labels: _,
            argv,
            options,
            limit,
            play,
            stop,
            resources: _,
            batch_pairs,
            timeout_seconds,
        } = gate;
        let (options, ordered_options) = split_options(&options);
        Self {
            mode: Some(match mode {
                http::GateMode::Better => GateMode::Better,
                http::GateMode::NotWorse => GateMode::NotWorse,
                http::GateMode::None => GateMode::None,
            }),
            command: Some(argv),
            options,
            ordered_options,
            limit: limit.into(),
            parallelism: Some(play.window),
            play: play.into(),
            test: stop.into(),
            batch_pairs,
            task_timeout_seconds: timeout_seconds.map(saturated),
        }
    }
}

impl From<http::RatingSpec> for Rating {
    fn from(http::RatingSpec { pairs, back, baselines }: http::RatingSpec) -> Self {
        let baseline = |http::RatingBaseline { name, argv, options, limit }| {
            let (options, ordered_options) = split_options(&options);
            let limit = limit.map(Into::into);
            RatingBaseline { name, command: argv, options, ordered_options, limit }
        };
        let baselines = baselines.into_iter().map(baseline).collect();
        Self { pairs: Some(pairs), back: Some(Vec::from_iter(back)), baselines }
    }
}

impl From<http::React> for React {
    fn from(http::React { pace, plateau, quality, rollback, audit_ppm }: http::React) -> Self {
        Self {
            pace: pace.map(|http::PaceSpec { generations, elo_slow, elo_fast }| Pace {
                generations: Some(generations),
                elo_slow: Some(elo_slow),
                elo_fast: Some(elo_fast),
            }),
            plateau: plateau.map(|http::PlateauSpec { candidates, elo_max }| Plateau {
                candidates: Some(candidates),
                elo_max: Some(elo_max),
            }),
            quality: Some(quality),
            rollback: rollback.map(|http::RollbackSpec { elo_drop, per_day_max }| Rollback {
                elo_drop: Some(elo_drop),
                per_day_max: Some(per_day_max),
            }),
            audit_ppm: Some(audit_ppm),
        }
    }
}
