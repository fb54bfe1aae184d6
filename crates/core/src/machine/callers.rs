//! Tokens and identities, the rights of their callers, and the record of which caller did what.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::access::{Access, AccessChange, Principal, Role};
use crate::command::{Command, FORMAT_12, Refusal, Reply};
use crate::data::{BlobId, DataChange};
use crate::event::Event;
use crate::id::{CallerName, QueueName, RunId, SessionId, WorkId};
use crate::limits;
use crate::machine::{Grants, Machine, invalid};
use crate::optimization::OptimizationChange;
use crate::provenance::ProvenanceChange;
use crate::queue::artifact::Artifact;
use crate::queue::item::{NewItem, Predecessor};
use crate::queue::pool;
use crate::queue::resources::ReportedBy;
use crate::training::{TrainingChange, TrainingStep};
use crate::usage::UsageChange;

/// The callers that caused events, runs and sessions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Authors {
    /// By the number of the event; at most as many as events are kept.
    events: BTreeMap<u64, CallerName>,
    /// For runs, Trainings and Optimizations that are kept.
    pub(super) runs: BTreeMap<RunId, CallerName>,
    /// For open sessions.
    pub(super) sessions: BTreeMap<SessionId, CallerName>,
}

impl Machine {
    /// The tokens, the identities, and the rotations of the gossip key.
    #[must_use]
    pub fn access(&self) -> &Access {
        &self.facts.access
    }

    /// The caller whose request caused an event; `None` if the cluster acted by itself.
    #[must_use]
    pub fn author_of_event(&self, seq: u64) -> Option<&CallerName> {
        self.facts.authors.events.get(&seq)
    }

    /// The caller that submitted a run.
    #[must_use]
    pub fn author_of_run(&self, run: &RunId) -> Option<&CallerName> {
        self.facts.authors.runs.get(run)
    }

    /// Whether an item is known, and in this queue or namespace. A namespace has only the items of runs that are kept.
    #[must_use]
    pub fn has_item_in(&self, queue: &QueueName, id: WorkId) -> bool {
        self.find(id).is_some_and(|item| {
            item.request.queue == *queue
                || item.origin().is_some_and(|origin| self.has_run_in(queue, &origin.run))
        })
    }

    /// Whether a run is known, and in this queue or namespace.
    #[must_use]
    pub fn has_run_in(&self, queue: &QueueName, id: &RunId) -> bool {
        self.queue_and_pool(id).is_some_and(|(own, pool)| {
            own == queue || pool.is_some() && self.scope_of(id).as_ref() == Some(queue)
        })
    }

    /// Checks the limits of a caller that its route does not show: its sessions, its queue, and its node. The leader calls
    /// this before it proposes, so a change of these rules cannot make replicas differ.
    ///
    /// # Errors
    /// A sentence for the caller.
    pub fn check_rights(&self, caller: &Principal, command: &Command) -> Result<(), String> {
        let Principal { name, role, queue } = caller;
        if let Some(blob) = self.foreign_blob(name.as_str(), command) {
            return Err(format!("{blob} is not known in the namespace of {name}"));
        }
        match (command, queue) {
            _ if *role == Role::Operate => Ok(()),
            (Command::InSession { session, .. } | Command::CloseSession { session }, _)
                if self.facts.sessions.get(session).is_some()
                    && self.facts.authors.sessions.get(session) != Some(name) =>
            {
                Err(format!("{name} has not opened the session {session}"))
            }
            // Its session then keeps one reply, so one namespace cannot take the room for replies from the others.
            (Command::InSession { seq, acknowledged, .. }, _)
                if *role == Role::Runner && acknowledged < seq =>
            {
                Err(format!(
                    "the runner {name} must acknowledge all earlier replies with each request"
                ))
            }
            (Command::InSession { command, .. }, _) => self.check_rights(caller, command),
            (Command::ChangeTraining { training, change }, Some(own))
                if self.may_steer(own, training, change) =>
            {
                Ok(())
            }
            (
                Command::DisownRun { run }
                | Command::ChangeTraining { training: run, change: TrainingChange::Discard },
                _,
            ) if self.is_loop(run) => {
                Err(format!("{name} may not disown {run}, since its models would be deleted"))
            }
            (Command::Complete { then, .. }, _) if !then.is_empty() => {
                Err(format!("{name} may complete items, but not add others"))
            }
            (command, _)
                if *role == Role::Runner && !self.stays_in_pool(name.as_str(), command) =>
            {
                Err(format!("the runner {name} may serve its own pool only"))
            }
            (command, _) if *role == Role::Runner && self.exceeds_share(name.as_str(), command) => {
                let runners = limits::NAMESPACE_RUNNERS_MAX;
                let sessions = limits::NAMESPACE_SESSIONS_MAX;
                Err(format!(
                    "the namespace of {name} may have {runners} runners and {sessions} sessions at most"
                ))
            }
            (command, _) if *role != Role::Runner && names_pool(command) => Err(format!(
                "{name} may not use a pool; create an object in the namespace of that pool"
            )),
            (
                Command::SubmitRun { run, .. }
                | Command::SubmitOwnedRun { run, .. }
                | Command::SubmitRunAfter { run, .. }
                | Command::SubmitRunAfterTests { run, .. }
                | Command::ReplaceRun { run, .. },
                _,
            ) if self.parent_of(run).is_some() => Err(format!(
                "the id {run} is kept for a Training or an Optimization; choose another one"
            )),
            (command, _) if role.is_node() && !self.is_own_business(name.as_str(), command) => {
                Err(format!("the node {name} may not speak for another node, or for an operator"))
            }
            (command, Some(queue)) if !self.stays_in(queue, command) => {
                Err(confinement(name, queue))
            }
            (_, Some(_) | None) => Ok(()),
        }
    }

    /// A queue may start and steer its Trainings. Those of a namespace begin and end with their objects, and only the namespace
    /// may change the code that runs in its pools.
    fn may_steer(&self, own: &QueueName, training: &RunId, change: &TrainingChange) -> bool {
        let is_queue = pool::namespace_in(own).is_none();
        let is_own = self.facts.trainings.contains_key(training) && self.has_run_in(own, training);
        let has_pool = self.scope_of(training).is_some();
        match change {
            TrainingChange::Start { queue, spec, owner } => {
                is_queue && queue == own && owner.is_none() && spec.pools().next().is_none()
            }
            TrainingChange::Update(update) if is_queue => {
                is_own && !has_pool && update.spec.pools().next().is_none()
            }
            TrainingChange::Update(update) => {
                is_own && update.spec.pools().all(|pool| pool::is_in(own, Some(pool)))
            }
            TrainingChange::Forget => is_own && is_queue && !has_pool,
            TrainingChange::Pause
            | TrainingChange::Resume { .. }
            | TrainingChange::Crown { .. }
            | TrainingChange::Replay { .. }
            | TrainingChange::Replace { .. }
            | TrainingChange::DropGames { .. }
            | TrainingChange::Retrain { .. }
            | TrainingChange::Step { step: TrainingStep::Skip, .. } => is_own,
            TrainingChange::Step { .. } | TrainingChange::Discard | TrainingChange::Archived(_) => {
                false
            }
        }
    }

    fn exceeds_share(&self, runner: &str, command: &Command) -> bool {
        let namespace = pool::namespace_of(runner);
        let is_ours = |node: &str| pool::namespace_of(node) == namespace;
        match command {
            Command::OpenSession => {
                self.facts.authors.sessions.values().filter(|it| is_ours(it.as_str())).count()
                    >= limits::NAMESPACE_SESSIONS_MAX
            }
            Command::SetCapacity { node, .. } if !self.facts.capacities.contains_key(node) => {
                self.facts.capacities.keys().filter(|it| is_ours(it.as_str())).count()
                    >= limits::NAMESPACE_RUNNERS_MAX
            }
            _ => false,
        }
    }

    /// The pool of an item never changes, so it does not matter what happens between this check and the command.
    fn stays_in_pool(&self, runner: &str, command: &Command) -> bool {
        let Some(own) = pool::of_runner(runner) else { return false };
        match command {
            Command::Claim(claim) => pool::all_among(&claim.capabilities).eq([own]),
            Command::ClaimItem { .. } => false,
            Command::Start { work_id, .. }
            | Command::Complete { work_id, .. }
            | Command::Fail { work_id, .. }
            | Command::Decline { work_id, .. }
            | Command::Keep { work_id, .. }
            | Command::Provenance(ProvenanceChange::Report { work_id, .. })
            | Command::Release { work_id, .. } => match self.find(*work_id) {
                Some(item) => pool::among(&item.request.needs.capabilities) == Some(own),
                // A forgotten item does not come back.
                None => work_id.0 <= self.facts.totals.enqueued,
            },
            _ => true,
        }
    }

    fn is_own_business(&self, own: &str, command: &Command) -> bool {
        match command {
            Command::Claim(claim) | Command::ClaimItem { claim, .. } => claim.node.as_str() == own,
            Command::Heartbeat { node, .. }
            | Command::ChangeUsage(UsageChange::Report { node, .. })
            | Command::Provenance(ProvenanceChange::Report { node, .. }) => node.as_str() == own,
            Command::SetCapacity { by, .. } | Command::DrainNode { by, .. } => {
                *by == ReportedBy::Agent
            }
            // With an old token it is refused as fenced, so that its worker stops the task.
            Command::Start { work_id, token }
            | Command::Complete { work_id, token, .. }
            | Command::Fail { work_id, token, .. }
            | Command::Decline { work_id, token, .. }
            | Command::Keep {
                work_id,
                artifact:
                    Artifact::Checkpoint { token, .. } | Artifact::CheckpointAfterError { token, .. },
            }
            | Command::Release { work_id, token, .. } => {
                let lease = self.item(*work_id).and_then(|item| item.state.lease());
                let lapsed = self.facts.lapsed.get(work_id).map(|it| &it.lease);
                lease
                    .into_iter()
                    .chain(lapsed)
                    .all(|lease| lease.token != *token || lease.node.as_str() == own)
            }
            Command::ChangeData(DataChange::Hold { node, .. } | DataChange::Lose { node, .. }) => {
                node.as_str() == own
            }
            Command::ChangeData(DataChange::Retain { .. } | DataChange::Renew { .. }) => true,
            // Another node may have the item by now.
            Command::Keep { artifact: Artifact::Log(_), .. } => true,
            // The routes check the node in these.
            Command::RecordIncident { .. } | Command::ChangeAccess(AccessChange::Renew(_)) => true,
            Command::OpenSession | Command::CloseSession { .. } => true,
            _ => false,
        }
    }

    fn stays_in(&self, own: &QueueName, command: &Command) -> bool {
        let has_run = |run| self.run(run).is_some() && self.has_run_in(own, run);
        let is_upload = |id: &BlobId| self.facts.catalog.is_upload_of(own, id);
        let is_own = |item: &NewItem| {
            item.queue == *own
                && item.after.iter().all(|first| match first.on {
                    Predecessor::Item(id) => self.has_item_in(own, id),
                    Predecessor::Earlier(_) => true,
                })
        };
        match command {
            Command::OpenSession | Command::CloseSession { .. } => true,
            Command::ChangeData(DataChange::Retain { blob, parts }) => {
                is_upload(blob) && parts.iter().all(is_upload)
            }
            Command::ChangeData(DataChange::Renew { blobs }) => blobs.iter().all(is_upload),
            Command::ChangeData(DataChange::NameInQueue { queue, .. }) => queue == own,
            Command::Provenance(ProvenanceChange::Describe { snapshot, queue, source }) => {
                queue.as_ref() == Some(own) && source.times.iter().chain([snapshot]).all(is_upload)
            }
            Command::Enqueue(_)
            | Command::EnqueueArray { .. }
            | Command::SubmitRun { .. }
            | Command::SubmitRunAfter { .. }
            | Command::SubmitRunAfterTests { .. }
            | Command::ReplaceRun { .. }
                if pool::namespace_in(own).is_some() =>
            {
                false
            }
            Command::Enqueue(items) => items.iter().all(is_own),
            Command::EnqueueArray { request, count: _ } => is_own(request),
            Command::SubmitRun { queue, .. } => queue == own,
            Command::SubmitRunAfter { queue, owner: None, after, .. }
            | Command::SubmitRunAfterTests { queue, owner: None, after, .. } => {
                queue == own && after.iter().all(has_run)
            }
            Command::ReplaceRun { run, queue, spec: _, after, tests: _ } => {
                queue == own && has_run(run) && after.iter().all(has_run)
            }
            Command::CancelRun { run }
            | Command::CancelTask { run, .. }
            | Command::ChangeRun { run, .. }
            | Command::ExtendRun { run, owner: None, .. }
            | Command::RetryRun { run, .. }
            | Command::RetryLost { run, .. }
            | Command::RetryFrom { run, .. }
            | Command::RetryWith { run, .. }
            | Command::ForgetRun { run } => has_run(run),
            Command::ChangeUsage(UsageChange::SetBudget { run, .. }) => self.has_run_in(own, run),
            Command::Cancel { work_id } | Command::Redrive { work_id } => {
                self.has_item_in(own, *work_id)
            }
            _ => false,
        }
    }

    pub(super) fn change_access(&mut self, change: &AccessChange) -> Result<Reply, Refusal> {
        let access = Arc::make_mut(&mut self.facts.access);
        let is_new = access.apply(change, self.facts.now);
        if is_new.map_err(|(field, problem)| invalid(field, problem))? {
            self.record(Event::AccessChanged(change.clone()));
        }
        Ok(Reply::Done)
    }

    /// Carries out a command, and records `caller` as the author of its events and of the runs that they submit.
    pub(super) fn carry_out_for(
        &mut self,
        caller: &CallerName,
        command: &Command,
        expired: u32,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        let before = self.facts.events.last;
        let reply = self.carry_out(command, expired, grants);
        let events = &self.facts.events;
        let authors = &mut self.facts.authors;
        if let Ok(Reply::SessionOpened(session)) = &reply {
            authors.sessions.insert(*session, caller.clone());
        }
        for seq in before.saturating_add(1)..=events.last {
            authors.events.insert(seq, caller.clone());
            if let Some(Event::RunSubmitted { run, .. }) = events.kept.get(&seq).map(|it| &it.event)
            {
                authors.runs.insert(run.clone(), caller.clone());
            }
        }
        if let Command::ChangeTraining { training: id, .. } | Command::ChangeOptimization { id, .. } =
            command
            && reply == Ok(Reply::RunAccepted { fresh: true })
            && self.facts.format >= FORMAT_12
        {
            authors.runs.insert(id.clone(), caller.clone());
        }
        authors.events = authors.events.split_off(&events.first_kept());
        reply
    }
}

/// The sentence for a caller that has asked for more than its queue or namespace.
fn confinement(name: &CallerName, scope: &QueueName) -> String {
    match pool::namespace_in(scope) {
        Some(namespace) => format!(
            "{name} may use only the objects of the namespace {namespace}; create one with `apply` or `submit --image`"
        ),
        None => format!(
            "{name} may use the queue {scope} only; name that queue, or a run or item of it"
        ),
    }
}

/// Whether the id of a run begins like `hex.g7`, where `hex` is a Training or an Optimization.
pub(super) fn is_kept_for(parent: &RunId, run: &RunId) -> bool {
    let rest = run.as_str().strip_prefix(parent.as_str()).and_then(|rest| rest.strip_prefix(".g"));
    rest.is_some_and(|rest| rest.starts_with(|it: char| it.is_ascii_digit()))
}

/// Whether a command brings work for a [pool], or claims some as one of its runners.
fn names_pool(command: &Command) -> bool {
    let is_for_pool = |item: &NewItem| pool::among(&item.needs.capabilities).is_some();
    match command {
        Command::Claim(claim) | Command::ClaimItem { claim, .. } => {
            pool::among(&claim.capabilities).is_some()
        }
        Command::Enqueue(items) | Command::Complete { then: items, .. } => {
            items.iter().any(is_for_pool)
        }
        Command::EnqueueArray { request, .. } => is_for_pool(request),
        Command::SubmitRun { spec, .. }
        | Command::SubmitOwnedRun { spec, .. }
        | Command::SubmitRunAfter { spec, .. }
        | Command::SubmitRunAfterTests { spec, .. }
        | Command::ReplaceRun { spec, .. } => spec.pool().is_some(),
        Command::ChangeTraining { change, .. } => {
            change.spec().is_some_and(|spec| spec.pools().next().is_some())
        }
        Command::ChangeOptimization { change: OptimizationChange::Start { spec, .. }, .. } => {
            spec.pool().is_some()
        }
        _ => false,
    }
}
