//! Trainings and Optimizations as runs whose items are runs. `/runs` starts, shows and suspends them, so the controller treats all
//! kinds alike.

use std::collections::BTreeMap;

use ringrift_core::command::Command;
use ringrift_core::id::{Owner, QueueName, RunId};
use ringrift_core::machine::Machine;
use ringrift_core::optimization::{Optimization, OptimizationChange};
use ringrift_core::plan::optimization::OptimizationPlan;
use ringrift_core::queue::workspace::Workspace;
use ringrift_core::run::Run;
use ringrift_core::time::Moment;
use ringrift_core::training::{Stage, Training, TrainingChange, TrainingState};
use ringrift_wire::optimization::OptimizationSpec;
use ringrift_wire::run::{ChangeRun, Phase, RunFailure, RunKind, RunStatus};
use ringrift_wire::training::TrainingSpec;

use super::run::need_of_pool;
use super::{optimization, training, unix_seconds};
use crate::requests::failure::Failure;

/// The parts of a submission beside its spec.
pub struct LoopStart {
    pub id: RunId,
    pub queue: QueueName,
    pub owner: Option<Owner>,
    pub pool: Option<String>,
    pub train_pool: Option<String>,
    pub prepare_pool: Option<String>,
}

impl LoopStart {
    pub fn training(self, spec: TrainingSpec) -> Result<Command, Failure> {
        let Self { id, queue, owner, pool, train_pool, prepare_pool } = self;
        let mut spec = training::spec(&id, spec)
            .map_err(|it| it.rename(|field| format!("spec.training.{field}")))?;
        training::put_into_pools(
            &mut spec,
            pool.as_deref(),
            train_pool.as_deref(),
            prepare_pool.as_deref(),
        )?;
        Ok(Command::ChangeTraining {
            training: id,
            change: TrainingChange::Start { queue, spec: Box::new(spec), owner },
        })
    }

    pub fn optimization(self, spec: OptimizationSpec) -> Result<Command, Failure> {
        let Self { id, queue, owner, pool, train_pool: _, prepare_pool: _ } = self;
        let mut spec = optimization::spec(&id, spec)
            .map_err(|it| it.rename(|field| format!("spec.optimization.{field}")))?;
        spec.play.capabilities.extend(pool.as_deref().map(need_of_pool).transpose()?);
        Ok(Command::ChangeOptimization {
            id,
            change: OptimizationChange::Start { queue, spec: Box::new(spec), owner },
        })
    }
}

/// The command that suspends or resumes a loop; `None` if the id is that of no loop.
pub fn change(
    machine: &Machine,
    id: &RunId,
    change: &ChangeRun,
) -> Option<Result<Command, Failure>> {
    let is_training = machine.trainings().contains_key(id);
    let id = id.clone();
    if machine.run(&id).is_some() || !is_training && !machine.optimizations().contains_key(&id) {
        return None;
    }
    let ChangeRun { suspended: Some(suspended), version: None, parallelism: None, priority: None } =
        *change
    else {
        return Some(Err(Failure::invalid(
            "suspended",
            "is all that can be changed of a Training or an Optimization",
        )));
    };
    Some(Ok(match (is_training, suspended) {
        (true, true) => Command::ChangeTraining { training: id, change: TrainingChange::Pause },
        (true, false) => Command::ChangeTraining {
            training: id,
            change: TrainingChange::Resume { generations: None },
        },
        (false, true) => Command::ChangeOptimization { id, change: OptimizationChange::Pause },
        (false, false) => Command::ChangeOptimization { id, change: OptimizationChange::Resume },
    }))
}

/// A loop as a run; `None` if there is none of this id. `statuses` shows its active runs.
pub fn status<'a>(
    machine: &'a Machine,
    id: &RunId,
    now: Moment,
    step_problem: Option<String>,
    statuses: impl FnOnce(Vec<&'a Run>) -> Vec<RunStatus>,
) -> Option<RunStatus> {
    let (mut status, runs, trouble) = match machine.trainings().get(id) {
        Some(training) => {
            let (trouble, why) =
                machine.ask_planner(training, now, |planner| (planner.trouble(), planner.why()));
            let status = of_training(machine, training, why.first());
            (status, Vec::from_iter(machine.runs_of(training)), trouble)
        }
        None => {
            let optimization = machine.optimizations().get(id)?;
            let trouble = match machine.plan_optimization(optimization, now) {
                OptimizationPlan::Wait(sentence) => Some(sentence),
                OptimizationPlan::Go(_) | OptimizationPlan::Rest => None,
            };
            let status = of_optimization(machine, optimization);
            (status, Vec::from_iter(machine.run_of(optimization)), trouble)
        }
    };
    status.warnings = super::provenance::warnings(machine, id);
    if status.phase != Phase::Active {
        let ends = runs.iter().filter_map(|run| run.ended);
        return Some(RunStatus {
            ended_at: Some(unix_seconds(ends.max().unwrap_or(now))),
            budget: super::usage::budget_of(machine, id, now),
            ..status
        });
    }
    let active = statuses(runs.into_iter().filter(|run| run.ended.is_none()).collect());
    status.running = active.iter().map(|run| run.running).sum();
    status.left_out = active.iter().flat_map(|run| run.left_out.clone()).collect();
    status.left_out.sort_unstable();
    status.left_out.dedup();
    status.declined = active.iter().find_map(|run| run.declined.clone());
    // The players may go on for long while the trainer has no pod, or loses it.
    let trainer = active.iter().find(|run| Stage::of_learning(&run.run_id).is_some());
    let stands = |run: &&RunStatus| run.standstill().is_some();
    status.pool = trainer.and_then(|run| run.pool.clone()).or(status.pool);
    let mut stalled = trainer.filter(stands);
    if stalled.is_none() && status.running == 0 {
        stalled = active.iter().find(stands);
    }
    if let Some(run) = stalled {
        status.message = format!("{}; {}: {}", status.message, run.run_id, run.message);
        status.waits = run.waits.clone();
        status.pool = run.pool.clone();
    }
    if let Some(trouble) = trouble.or(step_problem) {
        status.reason = Some(RunFailure::NeedsAttention);
        status.message = trouble;
    }
    Some(super::usage::with_budget(machine, id, status))
}

fn of_training(machine: &Machine, it: &Training, why: Option<&String>) -> RunStatus {
    let summary = training::summary(it);
    let champion = summary.champion.map(|model| format!("g{model}"));
    let settled = it.settled;
    let last = it.spec.generations;
    let games = summary.games;
    let parts = [
        Some(format!(
            "{settled} of {last} generations, {games} games, champion {}",
            champion.as_deref().unwrap_or("none yet")
        )),
        why.cloned(),
    ];
    let diverged = summary.diverged.map(|model| format!("g{model}"));
    let results =
        [("champion", champion), ("digest", summary.champion_digest), ("diverged", diverged)];
    RunStatus {
        pool: it.spec.pools().next().map(str::to_owned),
        phase: if it.state == TrainingState::Complete { Phase::Succeeded } else { Phase::Active },
        // One that has paused itself must not be resumed by an object whose `suspend` is false.
        suspended: it.state == TrainingState::Paused && it.paused_for.is_none(),
        priority: it.spec.play.priority,
        version: it.version,
        done: settled.into(),
        total: last.into(),
        message: Vec::from_iter(parts.into_iter().flatten()).join("; "),
        results: results
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect(),
        ..bare(
            machine,
            &it.id,
            &it.queue,
            RunKind::Training,
            it.started,
            &it.spec.play.task.workspace,
        )
    }
}

fn of_optimization(machine: &Machine, it: &Optimization) -> RunStatus {
    let summary = optimization::summary(it);
    let pairs = summary.pairs;
    let all = summary.pairs_max;
    let verdict = summary.confirmation.map(|test| test.verdict);
    let values = it.spec.parameters.iter().zip(&it.search.values);
    RunStatus {
        pool: it.spec.pool().map(str::to_owned),
        phase: if verdict.is_some() { Phase::Succeeded } else { Phase::Active },
        suspended: it.is_paused,
        priority: it.spec.play.priority,
        version: it.version,
        done: pairs.into(),
        total: all.into(),
        message: match (&verdict, &it.finding) {
            (_, Some(finding)) => {
                format!("the values after {pairs} pairs cannot be confirmed: {finding}")
            }
            (Some(verdict), None) => format!(
                "the values after {pairs} pairs were tested against those of the start: {verdict}"
            ),
            (None, None) => format!("it is {}: {pairs} of {all} pairs", summary.phase),
        },
        warnings: optimization::warnings(it),
        verdict,
        results: values
            .map(|(parameter, value)| (parameter.name.clone(), parameter.text(value.get())))
            .collect(),
        ..bare(
            machine,
            &it.id,
            &it.queue,
            RunKind::Optimization,
            it.started,
            &it.spec.play.workspace,
        )
    }
}

fn bare(
    machine: &Machine,
    id: &RunId,
    queue: &QueueName,
    kind: RunKind,
    started: Moment,
    workspace: &Workspace,
) -> RunStatus {
    RunStatus {
        run_id: id.to_string(),
        queue: queue.to_string(),
        pool: None,
        submitted_by: machine.author_of_run(id).map(ToString::to_string),
        resources: Default::default(),
        kind,
        command: None,
        cwd: workspace.cwd.clone(),
        builds: None,
        left_out: Vec::new(),
        images: super::provenance::images(machine, id),
        without_image: super::provenance::without_image(machine, id),
        declined: None,
        warnings: Vec::new(),
        upload: workspace.upload.map(String::from),
        setup: workspace.setup.clone(),
        output: workspace.output.clone(),
        phase: Phase::Active,
        suspended: false,
        budget: None,
        parallelism: 0,
        priority: 0,
        version: 0,
        log_index: machine.applied().index,
        submitted_at: unix_seconds(started),
        ended_at: None,
        done: 0,
        total: 0,
        running: 0,
        failed: 0,
        message: String::new(),
        waits: Vec::new(),
        queue_full: false,
        verdict: None,
        reason: None,
        matchups: Vec::new(),
        standings: Vec::new(),
        openings: None,
        failures: Vec::new(),
        compared: None,
        results: BTreeMap::new(),
    }
}
