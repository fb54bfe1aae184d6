//! Converts the manifest of a Training to its HTTP form.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    Fork, Gate, GateMode, Generation, Initial, League, Learning, OnDivergence, Order, Pace,
    Plateau, Player, Prepare, Program, Rating, RatingBaseline, React, Rollback, Trainer,
    TrainingSpec, When, Window,
};
use crate::job::manifest::Placement;
use crate::manifest::{Converted, ManifestError, Target, convert_list, inside};
use crate::play::manifest::rules::join_options;
use crate::play::manifest::{self as play, Limit};
use crate::program::manifest::{EnvVar, Workspace};
use crate::resources::http::Resources;
use crate::resources::manifest;
use crate::training::http;

/// The needs of a program.
struct Needs {
    resources: Resources,
    labels: BTreeMap<String, String>,
}

impl TrainingSpec {
    /// `resources` are those of all programs, unless `prepare` or the trainer has its own.
    pub(crate) fn into_http(self, target: Target) -> Converted<http::TrainingSpec> {
        let Self {
            seed,
            seed_bits,
            settings,
            exact_settings,
            placement,
            generations,
            order,
            lag,
            when,
            image,
            workspace: Workspace { working_dir, upload, setup, output },
            initial,
            generation: Generation { games, games_per_shard },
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
            interruption,
            delete_champion,
            control,
        } = self;
        target.needs_controller("image", image.is_some())?;
        target.needs_controller("deleteChampion", delete_champion.is_some())?;
        let (priority, resources) = control.into_http(target)?;
        let needs =
            &Needs { resources, labels: placement.map(|it| it.node_labels).unwrap_or_default() };
        let (on_disconnect, grace_seconds, sigterm) = interruption.into_http();
        let when = when.filter(|it| *it != When::default()).map(When::into_http);
        let prepare = prepare.map(|prepare| prepare.into_http(needs, target));
        let gate = gate.map(|it| it.into_http(priority, needs));
        Ok(http::TrainingSpec {
            seed: seed.unwrap_or(0),
            seed_bits,
            settings: super::settings::restored(settings, exact_settings.as_deref())?,
            // Older agents know the priority only as a field of the gate.
            priority: gate.is_none().then_some(priority),
            order: match order {
                Order::Lockstep => http::TrainingOrder::Lockstep,
                Order::Free => http::TrainingOrder::Free,
            },
            lag,
            when: when.transpose().map_err(inside("when"))?,
            generations: generations.unwrap_or_else(http::generations),
            cwd: working_dir,
            upload,
            setup,
            output,
            on_disconnect,
            grace_seconds,
            sigterm,
            initial: initial.into_http(needs).map_err(inside("initial"))?,
            generation: http::GenerationSize { games, games_per_shard },
            play: play.into_http(needs).map_err(inside("play"))?,
            window: window.map(Window::into_http).unwrap_or_default(),
            prepare: prepare.transpose().map_err(inside("prepare"))?,
            train: train.into_http(needs, target).map_err(inside("train"))?,
            learning: learning.map(Learning::into_http).unwrap_or_default(),
            gate: gate.transpose().map_err(inside("gate"))?,
            rating: rating.map(Rating::into_http).transpose()?.unwrap_or_default(),
            react: react.map(React::into_http).unwrap_or_default(),
            league: league.map(League::into_http),
            candidate,
            candidate_state,
            archive: archive.unwrap_or_default(),
            share_gpus: share_gpus.unwrap_or_default(),
            on_policy: on_policy.unwrap_or_default(),
        })
    }
}

impl When {
    fn into_http(self) -> Converted<http::When> {
        let Self { games_min, hours_min, hours_max } = self;
        let default = http::When::default();
        Ok(http::When {
            games_min: games_min.unwrap_or(default.games_min),
            hours_min: hours_min.map_or(Ok(default.hours_min), |it| it.decimal("hoursMin"))?,
            hours_max: hours_max.map_or(Ok(default.hours_max), |it| it.decimal("hoursMax"))?,
        })
    }
}

impl Initial {
    fn into_http(self, needs: &Needs) -> Converted<http::InitialModel> {
        let Self {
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
        } = self;
        if command.is_none()
            && (!env.is_empty()
                || persistent.is_some()
                || max_attempts.or(task_timeout_seconds).is_some())
        {
            return Err(ManifestError::missing("command"));
        }
        let program = command.map(|command| Program {
            command,
            env,
            persistent,
            parallelism: None,
            max_attempts,
            task_timeout_seconds,
        });
        let program = program.map(|it| it.into_http(needs)).transpose()?;
        let fork = fork.map(|Fork { training, generation, play_on }| http::Fork {
            training,
            generation,
            play_on: play_on.unwrap_or_default(),
        });
        Ok(http::InitialModel {
            program,
            model,
            state,
            games,
            games_list,
            positions,
            positions_before,
            fork,
        })
    }
}

impl Program {
    fn into_http(self, needs: &Needs) -> Converted<http::Program> {
        let Self { command, env, persistent, parallelism, max_attempts, task_timeout_seconds } =
            self;
        Ok(http::Program {
            argv: command,
            env: EnvVar::into_map(env)?,
            labels: needs.labels.clone(),
            resources: needs.resources,
            parallelism,
            max_attempts: max_attempts.unwrap_or_else(http::attempts),
            timeout_seconds: task_timeout_seconds.map(u64::from),
            persistent: persistent.unwrap_or_default(),
            state: false,
            stream: false,
            processes: None,
        })
    }
}

impl Player {
    fn into_http(self, needs: &Needs) -> Converted<http::Program> {
        let Self { program, stream } = self;
        Ok(http::Program { stream: stream.unwrap_or_default(), ..program.into_http(needs)? })
    }
}

impl Needs {
    /// Those of a program that may have its own.
    fn replaced(
        &self,
        resources: Option<manifest::Resources>,
        placement: Option<Placement>,
    ) -> Converted<Self> {
        let labels = placement.map_or_else(|| self.labels.clone(), |own| own.node_labels);
        let resources = resources
            .map_or(Ok(self.resources), |own| own.into_http().map_err(inside("resources")))?;
        Ok(Self { resources, labels })
    }
}

impl Prepare {
    fn into_http(self, shared: &Needs, target: Target) -> Converted<http::Program> {
        let Self { program, resources, placement, runner_pool_name } = self;
        target.needs_controller("runnerPoolName", runner_pool_name.is_some())?;
        let without_gpu = Needs {
            resources: Resources { gpus: 0.0, gpu_memory_mib: 0, ..shared.resources },
            labels: shared.labels.clone(),
        };
        program.into_http(&without_gpu.replaced(resources, placement)?)
    }
}

impl Trainer {
    fn into_http(self, shared: &Needs, target: Target) -> Converted<http::Program> {
        let Self { program, state, processes, resources, placement, runner_pool_name } = self;
        target.needs_controller("runnerPoolName", runner_pool_name.is_some())?;
        Ok(http::Program {
            state: state.unwrap_or_default(),
            processes,
            ..program.into_http(&shared.replaced(resources, placement)?)?
        })
    }
}

impl Window {
    fn into_http(self) -> http::Window {
        let Self { positions_min, positions_max } = self;
        let default = http::Window::default();
        http::Window {
            positions_min: positions_min.unwrap_or(default.positions_min),
            positions_max: positions_max.unwrap_or(default.positions_max),
        }
    }
}

impl Learning {
    fn into_http(self) -> http::Learning {
        let Self { reuse_milli, restart_after, on_divergence, positions_min, loss } = self;
        let default = http::Learning::default();
        http::Learning {
            reuse_milli: reuse_milli.unwrap_or(default.reuse_milli),
            restart_after: restart_after.unwrap_or(default.restart_after),
            positions_min,
            loss,
            on_divergence: on_divergence.map(|it| match it {
                OnDivergence::Pause => http::OnDivergence::Pause,
                OnDivergence::Rollback => http::OnDivergence::Rollback,
                OnDivergence::Continue => http::OnDivergence::Continue,
            }),
        }
    }
}

impl League {
    fn into_http(self) -> http::League {
        let Self { champion, earlier, baselines, size, prioritized } = self;
        let default = http::League::default();
        http::League {
            champion: champion.unwrap_or(default.champion),
            earlier: earlier.unwrap_or(default.earlier),
            baselines,
            size: size.unwrap_or(default.size),
            prioritized: prioritized.unwrap_or(default.prioritized),
        }
    }
}

impl Gate {
    fn into_http(self, priority: u8, needs: &Needs) -> Converted<http::Gate> {
        let Self {
            mode,
            command,
            options,
            ordered_options,
            limit,
            play,
            parallelism,
            test,
            batch_pairs,
            task_timeout_seconds,
        } = self;
        let parallelism = parallelism.unwrap_or_else(play::parallelism);
        Ok(http::Gate {
            mode: match mode {
                None | Some(GateMode::Better) => http::GateMode::Better,
                Some(GateMode::NotWorse) => http::GateMode::NotWorse,
                Some(GateMode::None) => http::GateMode::None,
            },
            env: BTreeMap::new(),
            labels: needs.labels.clone(),
            argv: command.unwrap_or_else(http::model_alone),
            options: join_options(options, ordered_options),
            limit: limit.into_http()?,
            play: play.into_http(parallelism, priority).map_err(inside("play"))?,
            stop: test.into_http().map_err(inside("test"))?,
            batch_pairs,
            timeout_seconds: task_timeout_seconds.map(u64::from),
            resources: needs.resources,
        })
    }
}

impl Rating {
    fn into_http(self) -> Converted<http::RatingSpec> {
        let Self { pairs, back, baselines } = self;
        let default = http::RatingSpec::default();
        let baseline = |RatingBaseline { name, command, options, ordered_options, limit }| {
            let limit = limit.filter(|it| *it != Limit::default()).map(Limit::into_http);
            let options = join_options(options, ordered_options);
            Ok(http::RatingBaseline { name, argv: command, options, limit: limit.transpose()? })
        };
        Ok(http::RatingSpec {
            pairs: pairs.unwrap_or(default.pairs),
            back: back.map_or(default.back, BTreeSet::from_iter),
            baselines: convert_list("rating.baselines", baselines, baseline)?,
        })
    }
}

impl React {
    fn into_http(self) -> http::React {
        let Self { pace, plateau, quality, rollback, audit_ppm } = self;
        http::React {
            pace: pace.map(|Pace { generations, elo_slow, elo_fast }| {
                let default = http::PaceSpec::default();
                http::PaceSpec {
                    generations: generations.unwrap_or(default.generations),
                    elo_slow: elo_slow.unwrap_or(default.elo_slow),
                    elo_fast: elo_fast.unwrap_or(default.elo_fast),
                }
            }),
            plateau: plateau.map(|Plateau { candidates, elo_max }| {
                let default = http::PlateauSpec::default();
                http::PlateauSpec {
                    candidates: candidates.unwrap_or(default.candidates),
                    elo_max: elo_max.unwrap_or(default.elo_max),
                }
            }),
            quality: quality.unwrap_or_default(),
            rollback: rollback.map(|Rollback { elo_drop, per_day_max }| {
                let default = http::RollbackSpec::default();
                http::RollbackSpec {
                    elo_drop: elo_drop.unwrap_or(default.elo_drop),
                    per_day_max: per_day_max.unwrap_or(default.per_day_max),
                }
            }),
            audit_ppm: audit_ppm.unwrap_or(0),
        }
    }
}
