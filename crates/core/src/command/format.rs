//! The formats of log entries: which one an agent must know to read a command.

use crate::access::{AccessChange, Role};
use crate::command::Command;
use crate::data::{DataChange, Placement};
use crate::event::{Duty, Incident};
use crate::optimization::OptimizationChange;
use crate::queue::capability;
use crate::queue::item::{NewItem, Payload};
use crate::queue::pool;
use crate::queue::resources::{Capacity, Demand, Gpu};
use crate::queue::work_type::PROCESS;
use crate::run::matchup::game_time;
use crate::run::runner_option::is_xboard;
use crate::run::{Contestant, Ending, Limit, Play, RunSpec};
use crate::training::{Reactions, TrainingChange};

/// The newest format of log entries, snapshots and messages between agents that this version knows.
///
/// A version that adds a command, or a field to what is in an entry, raises this number. Its agents write the new
/// format only when [`crate::machine::Machine::format`] has reached it: until then, agents of the version before can
/// be members too.
pub const FORMAT: u16 = 10;

/// The first format in which Jobs keep how each task ended, failed tasks can be retried, tasks run in folders, a
/// lost node costs a task no attempt, a claim can name its item, nodes name their GPUs, nodes can be drained or go away
/// at a known time, and runs can be changed and wait for others.
pub const FORMAT_WITH_TASKS: u16 = 2;

/// The first format in which the log names the modes of membership and consensus, tokens, identities, and callers.
pub const FORMAT_WITH_MODES: u16 = 3;

/// The first format in which engines are tried before the first pair, and pools of pods run work.
pub const FORMAT_WITH_POOLS: u16 = 4;

/// The first format in which a program of the user plays pairs of any game, and chess engines may resign.
pub const FORMAT_WITH_ANY_GAME: u16 = 5;

/// The first format with data by digest, Trainings and Optimizations.
pub const FORMAT_WITH_TRAINING: u16 = 6;

/// The first format in which Trainings react to their results, objects of Kubernetes own Trainings and Optimizations, pairs are
/// played twice, items prefer nodes, and the log has ratings and the health of the cluster.
pub const FORMAT_WITH_REACTIONS: u16 = 7;

/// The first format with notes, and with the progress of notifications.
pub const FORMAT_WITH_NOTIFICATIONS: u16 = 8;

/// The first format in which a trainer that waits does not hide idle GPUs, a person's replay goes on during a pause, and a rollback
/// ends all rounds of a check. It has no new command.
pub const FORMAT_WITH_TRAINING_FIXES: u16 = 9;

/// The first format in which values keep their text, the shell's `${…}` is no placeholder, a large task gets a node reserved,
/// nodes report how long tasks outlive their agent, and queues can cap priorities.
pub const FORMAT_10: u16 = 10;

/// Older agents refuse an engine with more options.
const OPTIONS_OF_FORMAT_9_MAX: usize = 64;

impl Command {
    /// The first format that has the command. An older agent cannot read it.
    #[must_use]
    pub fn format(&self) -> u16 {
        match self {
            _ if self.has_fields_of_format_10() => FORMAT_10,
            Self::Decline { .. } | Self::FailDeclinedRun(_) => FORMAT_10,
            Self::Notify(_) => FORMAT_WITH_NOTIFICATIONS,
            Self::ChangeAccess(AccessChange::TrustPods(_)) => FORMAT_WITH_POOLS,
            Self::By { command, .. } => command.format().max(FORMAT_WITH_MODES),
            Self::InSession { command, .. } => command.format(),
            Self::ChangeTraining { change: TrainingChange::Start { spec, owner, .. }, .. }
                if owner.is_some() || spec.react != Reactions::default() =>
            {
                FORMAT_WITH_REACTIONS
            }
            Self::ChangeOptimization {
                change: OptimizationChange::Start { owner: Some(_), .. },
                ..
            }
            | Self::CopyPair { .. }
            | Self::ChangeRatings { .. }
            | Self::SetHealth(_)
            | Self::RecordIncident {
                incident:
                    Incident::Duty { .. }
                    | Incident::StepFailed { .. }
                    | Incident::SyncStarted { .. }
                    | Incident::SyncCompleted { .. }
                    | Incident::GpuIdle { .. },
                node: _,
            } => FORMAT_WITH_REACTIONS,
            Self::ChangeData(_) | Self::ChangeTraining { .. } | Self::ChangeOptimization { .. } => {
                FORMAT_WITH_TRAINING
            }
            Self::SubmitRun { spec, .. }
            | Self::SubmitOwnedRun { spec, .. }
            | Self::SubmitRunAfter { spec, .. }
                if spec.has_duels()
                    || !spec
                        .data_words_by(Placement::Whole)
                        .is_ok_and(|words| words.is_empty()) =>
            {
                FORMAT_WITH_TRAINING
            }
            _ if self.has_new_endings() => FORMAT_WITH_ANY_GAME,
            _ if self.names_pool() => FORMAT_WITH_POOLS,
            Self::ChangeMode(_)
            | Self::ChangeAccess(_)
            | Self::RecordIncident {
                incident: Incident::ElectionReset | Incident::LeaderForced { .. },
                node: _,
            } => FORMAT_WITH_MODES,
            Self::RetryRun { .. }
            | Self::ForgetRun { .. }
            | Self::ClaimItem { .. }
            | Self::DrainNode { .. }
            | Self::ChangeRun { .. }
            | Self::SubmitRunAfter { .. }
            | Self::CancelTask { .. }
            | Self::RecordIncident { .. }
            | Self::StepJob { .. } => FORMAT_WITH_TASKS,
            Self::SubmitRun { spec, .. } | Self::SubmitOwnedRun { spec, .. } => format_of_run(spec),
            Self::Enqueue(items) | Self::Complete { then: items, .. } => {
                items.iter().map(format_of).max().unwrap_or(1)
            }
            Self::EnqueueArray { request, .. } => format_of(request),
            Self::SetCapacity { capacity: Some(capacity), .. }
                if *capacity != in_first_format(capacity) =>
            {
                FORMAT_WITH_TASKS
            }
            _ => 1,
        }
    }

    /// Whether it brings a field that agents of format 9 cannot read.
    fn has_fields_of_format_10(&self) -> bool {
        match self {
            Self::ChangeAccess(AccessChange::CreateToken { principal, .. }) => {
                principal.role == Role::JoinMany
            }
            Self::ChangeData(
                DataChange::Retain { .. }
                | DataChange::Renew { .. }
                | DataChange::Charge { .. }
                | DataChange::NameInQueue { .. }
                | DataChange::SetQuota { .. }
                | DataChange::SetStore { .. }
                | DataChange::SetStored { .. },
            ) => true,
            Self::RecordIncident {
                incident: Incident::Elected { .. } | Incident::Online, ..
            } => true,
            Self::RecordIncident { incident: Incident::Duty { duty, .. }, .. } => {
                *duty == Duty::Archiver
            }
            Self::PackGames { .. } | Self::ExtendRun { .. } => true,
            Self::PackResults { .. } | Self::Keep { .. } => true,
            Self::DrainNode { drain: Some(drain), .. } => drain.leave,
            Self::SetQueue { settings, .. } => settings.max_priority.is_some(),
            Self::ChangeTraining { change, .. } if change.needs_format_10() => true,
            Self::SetCapacity { capacity: Some(it), .. } => {
                it.restarts_within.is_some() || it.gpus.values().any(Gpu::is_mig)
            }
            Self::SubmitRun { spec, .. }
            | Self::SubmitOwnedRun { spec, .. }
            | Self::SubmitRunAfter { spec, .. } => run_needs_format_10(spec),
            Self::ChangeTraining { change: TrainingChange::Start { spec, .. }, .. } => {
                spec.patterns().iter().any(|(_, run)| run_needs_format_10(run))
            }
            Self::ChangeOptimization { change: OptimizationChange::Start { spec, .. }, .. } => {
                !spec.braces.is_plain()
                    || spec.parameters.len() + spec.engine.options.len() > OPTIONS_OF_FORMAT_9_MAX
                    || play_needs_format_10(&spec.play)
                    || engine_needs_format_10(&spec.engine, &spec.play)
            }
            _ => false,
        }
    }

    /// Whether it is about games that may end by [`Ending::Rules`].
    fn has_new_endings(&self) -> bool {
        match self {
            Self::SubmitRun { spec, .. }
            | Self::SubmitOwnedRun { spec, .. }
            | Self::SubmitRunAfter { spec, .. } => {
                spec.has_own_runner() || spec.players().any(|player| is_xboard(&player.options))
            }
            Self::Complete { result, .. } => result
                .pair
                .iter()
                .flat_map(|pair| &pair.games)
                .any(|game| game.ending == Ending::Rules),
            _ => false,
        }
    }

    /// Whether it brings work for a [pool], or claims some as one of its runners.
    #[must_use]
    pub fn names_pool(&self) -> bool {
        let is_for_pool = |item: &NewItem| pool::among(&item.needs.capabilities).is_some();
        match self {
            Self::Claim(claim) | Self::ClaimItem { claim, .. } => {
                pool::among(&claim.capabilities).is_some()
            }
            Self::Enqueue(items) | Self::Complete { then: items, .. } => {
                items.iter().any(is_for_pool)
            }
            Self::EnqueueArray { request, .. } => is_for_pool(request),
            Self::SubmitRun { spec, .. }
            | Self::SubmitOwnedRun { spec, .. }
            | Self::SubmitRunAfter { spec, .. } => spec.pool().is_some(),
            Self::ChangeTraining { change, .. } => {
                change.spec().is_some_and(|spec| spec.pools().next().is_some())
            }
            Self::ChangeOptimization { change: OptimizationChange::Start { spec, .. }, .. } => {
                spec.pool().is_some()
            }
            _ => false,
        }
    }
}

fn engine_needs_format_10(engine: &Contestant, play: &Play) -> bool {
    // The game runner of an older agent refuses a longer clock.
    let longest = game_time(play.plies_max, play.reply_timeout).0 / 2;
    !engine.options.is_map()
        || matches!(engine.limit, Limit::Clock { base, moves, .. }
            if moves > 0 || base.0 == 0 || engine.limit.thinking_time(play.plies_max).0 > longest)
}

fn run_needs_format_10(spec: &RunSpec) -> bool {
    if spec.players().any(|it| it.options.len() > OPTIONS_OF_FORMAT_9_MAX)
        || spec.play().is_some_and(|play| spec.players().any(|it| engine_needs_format_10(it, play)))
    {
        return true;
    }
    let RunSpec::Job(job) = spec else { return spec.play().is_some_and(play_needs_format_10) };
    let task = &job.task;
    !task.each.braces.is_plain()
        || task.each.stored.is_some()
        || task.workspace.transfers_files()
        || !task.on_disconnect.is_stop()
        || task.grace.is_some()
}

fn play_needs_format_10(play: &Play) -> bool {
    play.workspace.transfers_files()
        || play.openings.stored().is_some()
        || !play.unpinned.is_empty()
        || !play.env.is_empty()
        || !play.labels.is_empty()
        || !play.rules.is_default()
        || play.players.is_some()
        || play.counts_repeats_once
}

/// The capacity without the fields that agents of the first format cannot read.
#[must_use]
pub fn in_first_format(capacity: &Capacity) -> Capacity {
    let Capacity {
        cpu_milli,
        memory_mib,
        gpu_devices,
        disk_free_mib,
        gpus: _,
        until: _,
        gpu_faults: _,
        restarts_within: _,
    } = *capacity;
    Capacity { cpu_milli, memory_mib, gpu_devices, disk_free_mib, ..Capacity::default() }
}

/// The first format that has the needs of an item.
fn format_of(item: &NewItem) -> u16 {
    let excludes = item.needs.capabilities.iter().any(|need| need.starts_with(capability::WITHOUT));
    // Agents write the payload of a process themselves, without blanks.
    let has_rules =
        matches!(&item.payload, Payload::Opaque(text) if text.contains("\"retry_on\":["));
    let is_newer =
        excludes || is_newer(&item.needs.demand) || has_rules && item.work_type == PROCESS;
    if is_newer { FORMAT_WITH_TASKS } else { 1 }
}

const fn is_newer(demand: &Demand) -> bool {
    demand.gpu_memory_mib > 0 || demand.stay_s > 0
}

/// The first format that has the fields of a run.
fn format_of_run(spec: &RunSpec) -> u16 {
    let is_newer = spec.cwd().is_some()
        || is_newer(&spec.needs().demand)
        || spec.play().is_some_and(|play| !play.capabilities.is_empty())
        || match spec {
            RunSpec::Job(spec) => {
                spec.failures_max.is_some()
                    || spec.task_deadline.is_some()
                    || !spec.task.each.is_empty()
                    || !spec.task.retry_on.is_empty()
                    || spec.task.persistent
            }
            RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => spec.players().any(has_clock),
        };
    if is_newer { FORMAT_WITH_TASKS } else { 1 }
}

fn has_clock(contestant: &Contestant) -> bool {
    matches!(contestant.limit, Limit::Clock { .. })
}
