//! The format that an agent must know to read a command.
//!
//! The gate names every variant and field of the commands and of the specs that users submit, so a new one does not compile
//! until it has its format. The items and child runs that the leader derives from a spec rely on that spec's gate. Other
//! payloads are positional, and change only by a new variant.

use ringrift_spec::format::{
    FORMAT_10, FORMAT_11, FORMAT_12, FORMAT_WITH_ANY_GAME, FORMAT_WITH_MODES,
    FORMAT_WITH_NOTIFICATIONS, FORMAT_WITH_POOLS, FORMAT_WITH_REACTIONS, FORMAT_WITH_TASKS,
    FORMAT_WITH_TRAINING, newest, since,
};
use ringrift_spec::play::stored::Play;

use crate::access::{AccessChange, Role};
use crate::command::{Claim, Command, WorkResult};
use crate::data::DataChange;
use crate::event::{Duty, Incident};
use crate::mode::ModeChange;
use crate::namespace::NamespaceChange;
use crate::notify::{DeliveryStep, NotifyChange};
use crate::optimization::{OptimizationChange, OptimizationStep};
use crate::provenance::{AttemptReport, ProvenanceChange};
use crate::queue::artifact::Artifact;
use crate::queue::drain::DrainRequest;
use crate::queue::item::{NewItem, Payload};
use crate::queue::resources::{Capacity, Gpu};
use crate::queue::tenant::QueueSettings;
use crate::queue::work_type::PROCESS;
use crate::queue::{capability, pool};
use crate::ratings::RatingsChange;
use crate::run::Ending;
use crate::run::change::RunChange;
use crate::training::{Lesson, TrainingChange, TrainingSpec, TrainingStep};
use crate::usage::UsageChange;

impl Command {
    /// Leaves out that the CPUs of threads are required, in a format that reduces no CPUs and cannot store this.
    pub fn fit_to(&mut self, format: u16) {
        let clear = |play: &mut Play| play.thread_cpus = None;
        let clear_gate =
            |spec: &mut TrainingSpec| spec.gate.iter_mut().for_each(|it| clear(&mut it.play));
        match self {
            _ if format >= FORMAT_11 => {}
            Self::InSession { command, .. } => command.fit_to(format),
            Self::SubmitRun { spec, .. }
            | Self::SubmitOwnedRun { spec, .. }
            | Self::SubmitRunAfter { spec, .. } => {
                spec.play_mut().into_iter().for_each(clear);
            }
            Self::ChangeOptimization { change: OptimizationChange::Start { spec, .. }, .. } => {
                clear(&mut spec.play)
            }
            Self::ChangeTraining { change: TrainingChange::Start { spec, .. }, .. } => {
                clear_gate(spec)
            }
            Self::ChangeTraining { change: TrainingChange::Update(update), .. } => {
                update.declared.iter_mut().chain([&mut update.spec]).for_each(clear_gate);
            }
            _ => {}
        }
    }

    /// The first format that has the command. An older agent cannot read it.
    #[must_use]
    pub fn format(&self) -> u16 {
        match self {
            Self::By { caller: _, command } => command.format().max(FORMAT_WITH_MODES),
            Self::InSession { session: _, seq: _, acknowledged: _, command } => command.format(),
            Self::Enqueue(items) => of_items(items),
            Self::EnqueueArray { request, count: _ } => of_item(request),
            Self::Claim(claim) => of_claim(claim),
            Self::ClaimItem { work_id: _, claim } => of_claim(claim).max(FORMAT_WITH_TASKS),
            Self::Complete { work_id: _, token: _, result, then } => {
                of_result(result).max(of_items(then))
            }
            Self::SubmitRun { run: _, queue: _, spec }
            | Self::SubmitOwnedRun { run: _, queue: _, spec, owner: _ } => spec.format(),
            Self::SubmitRunAfter { run: _, queue: _, spec, owner: _, after: _ } => {
                spec.format().max(FORMAT_WITH_TASKS)
            }
            Self::SubmitRunAfterTests { run: _, queue: _, spec, owner: _, after: _, tests: _ }
            | Self::ReplaceRun { run: _, queue: _, spec, after: _, tests: _ } => {
                spec.format().max(FORMAT_12)
            }
            Self::ChangeNamespace {
                scope: _,
                change:
                    NamespaceChange::Observe { known_uid: _, found: _ }
                    | NamespaceChange::HandOver
                    | NamespaceChange::Purge,
            } => FORMAT_12,
            Self::ChangeUsage(
                UsageChange::Report { node: _, report: _ }
                | UsageChange::SetBudget { run: _, budget: _ }
                | UsageChange::Exhaust(_)
                | UsageChange::SetLag(_),
            ) => FORMAT_12,
            Self::ChangeRun { run: _, version: _, change } => of_run_change(change),
            Self::SetQueue { queue: _, settings } => of_queue(settings),
            Self::SetCapacity { node: _, capacity, by: _ } => {
                capacity.as_ref().map_or(1, of_capacity)
            }
            Self::DrainNode { node: _, drain, by: _ } => of_drain(drain.as_ref()),
            Self::RecordIncident { node: _, incident } => of_incident(incident),
            Self::ChangeMode(change) => of_mode(change),
            Self::ChangeAccess(change) => of_access(change),
            Self::ChangeData(change) => of_data(change),
            Self::ChangeTraining { training: _, change } => of_training(change),
            Self::ChangeOptimization { id: _, change } => of_optimization(change),
            Self::ChangeRatings { pool: _, change } => of_ratings(change),
            Self::Notify(change) => of_notification(change),
            Self::Keep { work_id: _, artifact } => of_artifact(artifact),
            Self::Provenance(change) => of_provenance(change),
            Self::RetryLost { run: _, index: _ }
            | Self::RetryWith { run: _, index: _, upload: _ }
            | Self::ReduceCpus { run: _, cpu_milli: _ }
            | Self::RetryFrom { run: _, index: _, checkpoint: _ } => FORMAT_11,
            Self::Decline { work_id: _, token: _, error: _ }
            | Self::FailDeclinedRun(_)
            | Self::PackGames { run: _, blob: _, games: _ }
            | Self::PackResults { run: _, blob: _, tasks: _ }
            | Self::ExtendRun { run: _, pairs_max: _, owner: _ } => FORMAT_10,
            Self::CopyPair { run: _, matchup: _, index: _ } | Self::SetHealth(_) => {
                FORMAT_WITH_REACTIONS
            }
            Self::RetryRun { run: _, index: _ }
            | Self::ForgetRun { run: _ }
            | Self::CancelTask { run: _, index: _ }
            | Self::StepJob { run: _, most: _ } => FORMAT_WITH_TASKS,
            Self::Start { work_id: _, token: _ }
            | Self::Heartbeat { node: _, claims: _, lease: _ }
            | Self::Fail { work_id: _, token: _, error: _, retry: _ }
            | Self::Release { work_id: _, token: _, delay: _ }
            | Self::Cancel { work_id: _ }
            | Self::CancelArray { array: _ }
            | Self::Redrive { work_id: _ }
            | Self::RemoveQueue { queue: _ }
            | Self::ExpireNode { node: _ }
            | Self::OpenSession
            | Self::CloseSession { session: _ }
            | Self::LockAcquire { name: _, owner: _, ttl: _, wait: _, asker: _ }
            | Self::LockLeave { name: _, owner: _, asker: _ }
            | Self::LockRelease { name: _, token: _ }
            | Self::AdvanceRun { run: _, version: _, advance: _ }
            | Self::CancelRun { run: _ }
            | Self::Tick
            | Self::InitCluster { cluster_id: _ }
            | Self::ChangeMembers { retired: _, automatic: _ }
            | Self::RaiseFormat { format: _ }
            | Self::DisownRun { run: _ } => 1,
        }
    }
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

fn of_items(items: &[NewItem]) -> u16 {
    newest(items.iter().map(of_item))
}

fn of_item(item: &NewItem) -> u16 {
    let NewItem {
        key: _,
        queue: _,
        work_type,
        priority: _,
        payload,
        needs,
        attempts_max: _,
        attempt_timeout: _,
        pending_timeout: _,
        total_timeout: _,
        delay: _,
        group: _,
        after: _,
        notify: _,
    } = item;
    let excludes = needs.capabilities.iter().any(|need| need.starts_with(capability::WITHOUT));
    let has_rules = match payload {
        // Agents write the payload of a process themselves, without blanks.
        Payload::Opaque(text) => work_type == PROCESS && text.contains("\"retry_on\":["),
        Payload::OfRun(_) | Payload::OfArray(_) => false,
    };
    since(FORMAT_WITH_TASKS, excludes || has_rules).max(needs.format())
}

fn of_claim(claim: &Claim) -> u16 {
    let Claim { node: _, capabilities, labels: _, work_types: _, limit: _, lease: _ } = claim;
    since(FORMAT_WITH_POOLS, pool::among(capabilities).is_some())
}

fn of_result(WorkResult { text: _, pair }: &WorkResult) -> u16 {
    newest(pair.iter().flat_map(|pair| &pair.games).map(|game| match game.ending {
        Ending::Rules => FORMAT_WITH_ANY_GAME,
        Ending::Checkmate
        | Ending::Stalemate
        | Ending::Repetition
        | Ending::FiftyMoves
        | Ending::InsufficientMaterial
        | Ending::PlyLimit
        | Ending::IllegalMove
        | Ending::TimeLoss
        | Ending::Crash
        | Ending::Hang
        | Ending::Infrastructure => 1,
    }))
}

fn of_run_change(RunChange { suspended: _, parallelism: _, priority: _ }: &RunChange) -> u16 {
    FORMAT_WITH_TASKS
}

fn of_queue(settings: &QueueSettings) -> u16 {
    let QueueSettings { weight: _, max_running: _, max_queued: _, max_gpu_milli: _, max_priority } =
        settings;
    since(FORMAT_10, max_priority.is_some())
}

fn of_capacity(capacity: &Capacity) -> u16 {
    let Capacity {
        cpu_milli: _,
        memory_mib: _,
        gpu_devices: _,
        disk_free_mib: _,
        gpus,
        until,
        gpu_faults,
        restarts_within,
    } = capacity;
    let is_mig = |gpu @ Gpu { id: _, model: _, memory_mib: _, group: _ }: &Gpu| gpu.is_mig();
    newest([
        since(FORMAT_WITH_TASKS, !gpus.is_empty() || until.is_some() || !gpu_faults.is_empty()),
        since(FORMAT_10, restarts_within.is_some() || gpus.values().any(is_mig)),
    ])
}

fn of_drain(drain: Option<&DrainRequest>) -> u16 {
    let leaves = drain.is_some_and(|DrainRequest { reason: _, deadline: _, leave }| *leave);
    since(FORMAT_10, leaves).max(FORMAT_WITH_TASKS)
}

fn of_incident(incident: &Incident) -> u16 {
    match incident {
        Incident::SwimRecovered { recoveries: _ }
        | Incident::CheckoutUpdateBegan { from: _, to: _ } => FORMAT_WITH_TASKS,
        Incident::ElectionReset | Incident::LeaderForced { to: _ } => FORMAT_WITH_MODES,
        Incident::Elected { term: _ } | Incident::Online => FORMAT_10,
        Incident::Duty { duty, error: _ } => match duty {
            Duty::Planner | Duty::Copier => FORMAT_WITH_REACTIONS,
            Duty::Archiver => FORMAT_10,
        },
        Incident::StepFailed { of: _, error: _ }
        | Incident::SyncStarted { blobs: _ }
        | Incident::SyncCompleted { blobs: _ }
        | Incident::GpuIdle { gpu: _ } => FORMAT_WITH_REACTIONS,
        Incident::Damaged { place: _, blob: _, copies: _ } | Incident::NearLimit(_) => FORMAT_12,
    }
}

fn of_mode(change: &ModeChange) -> u16 {
    match change {
        ModeChange::Set(_) | ModeChange::Wish(_) | ModeChange::Fallback(_) => FORMAT_WITH_MODES,
    }
}

fn of_access(change: &AccessChange) -> u16 {
    match change {
        AccessChange::CreateToken { principal, digest: _, life: _ } => match principal.role {
            Role::Read
            | Role::Submit
            | Role::Work
            | Role::Operate
            | Role::Join
            | Role::Node
            | Role::Runner => FORMAT_WITH_MODES,
            Role::JoinMany => FORMAT_10,
        },
        AccessChange::TrustPods(_) => FORMAT_WITH_POOLS,
        AccessChange::RevokeToken(_)
        | AccessChange::Admit { token: _, node: _, key: _ }
        | AccessChange::Renew(_)
        | AccessChange::Revoke(_)
        | AccessChange::RotateGossipKey => FORMAT_WITH_MODES,
    }
}

fn of_data(change: &DataChange) -> u16 {
    match change {
        DataChange::Hold { node: _, blobs: _ }
        | DataChange::Lose { node: _, blobs: _ }
        | DataChange::Name { blob: _, name: _ }
        | DataChange::Forget { blobs: _, unused_since: _ } => FORMAT_WITH_TRAINING,
        DataChange::Retain { blob: _, parts: _ }
        | DataChange::Renew { blobs: _ }
        | DataChange::Charge { queue: _, blob: _ }
        | DataChange::NameInQueue { queue: _, blob: _, name: _ }
        | DataChange::SetQuota { queue: _, bytes: _ }
        | DataChange::SetStore { location: _ }
        | DataChange::SetStored { blobs: _, is_stored: _ } => FORMAT_10,
        DataChange::GiveUp { node: _, blobs: _ }
        | DataChange::SetLasting { nodes: _ }
        | DataChange::Isolate(_)
        | DataChange::Grant { scope: _, blobs: _ }
        | DataChange::Pin { blobs: _ }
        | DataChange::Unpin
        | DataChange::SetAlarm(_) => FORMAT_11,
        DataChange::AnnounceBackup { created: _, kept_from: _ }
        | DataChange::Want { owner: _, blobs: _, is_wanted: _ } => FORMAT_12,
    }
}

fn of_training(change: &TrainingChange) -> u16 {
    match change {
        TrainingChange::Start { queue: _, spec, owner } => {
            since(FORMAT_WITH_REACTIONS, owner.is_some()).max(spec.format())
        }
        TrainingChange::Step { version: _, generation: _, step } => of_training_step(step),
        TrainingChange::Update(update) => {
            newest(update.declared.iter().chain([&update.spec]).map(|it| it.format()))
                .max(FORMAT_10)
        }
        TrainingChange::Archived(_)
        | TrainingChange::Replace { generation: _, by: _ }
        | TrainingChange::DropGames { generation: _, shards: _, reason: _, by: _ } => FORMAT_12,
        TrainingChange::Discard => FORMAT_10,
        TrainingChange::Retrain { model: _, reason: _, by: _, drops_games } => {
            since(FORMAT_11, *drops_games).max(FORMAT_10)
        }
        TrainingChange::Pause
        | TrainingChange::Resume { generations: _ }
        | TrainingChange::Crown { champion: _, model: _, by_hand: _ }
        | TrainingChange::Replay { generation: _ }
        | TrainingChange::Forget => FORMAT_WITH_TRAINING,
    }
}

/// A step needs no format for what the spec of its Training has brought, such as reactions.
fn of_training_step(step: &TrainingStep) -> u16 {
    match step {
        TrainingStep::Release | TrainingStep::NotYet | TrainingStep::Replaced(_, _) => FORMAT_12,
        TrainingStep::Submit(_, _, Some(lesson)) => of_lesson(lesson),
        TrainingStep::Diverged { pauses: _ } | TrainingStep::Matched(_) => FORMAT_11,
        TrainingStep::Measured(_, _)
        | TrainingStep::Ungated
        | TrainingStep::Scored(_, _)
        | TrainingStep::Unrated
        | TrainingStep::Revise(_) => FORMAT_10,
        TrainingStep::Open(_)
        | TrainingStep::Submit(_, _, None)
        | TrainingStep::Retry(_)
        | TrainingStep::Close(_)
        | TrainingStep::Replayed(_)
        | TrainingStep::Trained(_)
        | TrainingStep::Judged(_)
        | TrainingStep::Skip
        | TrainingStep::Rated(_, _)
        | TrainingStep::End
        | TrainingStep::Checked { played: _, same: _, other: _, findings: _ }
        | TrainingStep::Reviewed(_, _)
        | TrainingStep::RollBack(_, _) => FORMAT_WITH_TRAINING,
    }
}

fn of_lesson(lesson: &Lesson) -> u16 {
    let Lesson {
        parent: _,
        oldest: _,
        positions: _,
        manifest: _,
        begun: _,
        skipped,
        is_cut,
        lacks_state,
        changes,
        lost,
    } = *lesson;
    since(
        FORMAT_12,
        skipped > 0 || is_cut || lacks_state.is_some() || changes.is_some() || lost > 0,
    )
    .max(FORMAT_WITH_TRAINING)
}

fn of_optimization(change: &OptimizationChange) -> u16 {
    match change {
        OptimizationChange::Start { queue: _, spec, owner } => {
            since(FORMAT_WITH_REACTIONS, owner.is_some()).max(spec.format())
        }
        OptimizationChange::Step { started: _, version: _, step } => match step {
            OptimizationStep::Submit(_) | OptimizationStep::Judged(_) => FORMAT_WITH_TRAINING,
            OptimizationStep::Learnt(search) => {
                since(FORMAT_12, !search.forfeiter.is_empty()).max(FORMAT_WITH_TRAINING)
            }
            OptimizationStep::Clamp(_) | OptimizationStep::Unconfirmed { pairs: _, finding: _ } => {
                FORMAT_12
            }
        },
        OptimizationChange::SetRanges(_) => FORMAT_12,
        OptimizationChange::Pause | OptimizationChange::Resume | OptimizationChange::Forget => {
            FORMAT_WITH_TRAINING
        }
    }
}

fn of_ratings(change: &RatingsChange) -> u16 {
    match change {
        RatingsChange::Import { source: _, rows: _ } | RatingsChange::Forget => {
            FORMAT_WITH_REACTIONS
        }
    }
}

fn of_notification(change: &NotifyChange) -> u16 {
    match change {
        NotifyChange::Step { receiver: _, seen: _, step } => match step {
            DeliveryStep::Skip(_)
            | DeliveryStep::Begin(_)
            | DeliveryStep::Delivered
            | DeliveryStep::Failed { error: _, is_refused: _, pause: _ }
            | DeliveryStep::GiveUp => FORMAT_WITH_NOTIFICATIONS,
        },
        NotifyChange::Send(_) | NotifyChange::Quiet(_) | NotifyChange::Add(_) => {
            FORMAT_WITH_NOTIFICATIONS
        }
    }
}

fn of_artifact(artifact: &Artifact) -> u16 {
    match artifact {
        Artifact::Checkpoint { token: _, checkpoint: _ } | Artifact::Log(_) => FORMAT_10,
        Artifact::CheckpointAfterError { token: _, checkpoint: _ } => FORMAT_12,
    }
}

fn of_provenance(change: &ProvenanceChange) -> u16 {
    match change {
        ProvenanceChange::Describe { snapshot: _, queue: _, source: _ }
        | ProvenanceChange::Image { node: _, image: _ } => FORMAT_11,
        ProvenanceChange::Report { work_id: _, node: _, report } => match **report {
            AttemptReport::SettingUp
            | AttemptReport::Environment(_, _)
            | AttemptReport::FailedOutputs(_) => FORMAT_11,
        },
    }
}
