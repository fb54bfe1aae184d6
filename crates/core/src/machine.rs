//! The one replicated state machine: work items, locks, runs.
//!
//! Only [`Machine::apply`] changes the machine. It depends on nothing but the log entry and the earlier
//! entries: the time comes from the entry, every map is ordered, and no number is a float. So all replicas
//! that applied the same entries are equal, and replaying the log gives the same machine.
//!
//! The machine consists of facts, which a snapshot holds, and of an index over them, which is
//! rebuilt when a snapshot is read: a snapshot cannot smuggle in an index that disagrees. Every
//! command costs O(log n) for each item that it touches, and touches a bounded number of them.

mod autoscaling;
mod blob_retention;
mod callers;
mod checks;
mod data;
mod events;
mod items;
mod limit_usage;
mod members;
mod modes;
mod namespaces;
mod nodes;
mod notify;
mod optimizations;
mod owners;
mod query;
mod ratings;
mod runs;
mod state;
mod tenants;
mod test_hooks;
mod trainings;
mod usage;
mod waits;
mod warm;
mod why;

#[cfg(test)]
mod tests;

use alloc::string::{String, ToString};
use alloc::vec::Vec;

pub use autoscaling::Wanted;
pub use blob_retention::{BlobFacts, CleanUp};
pub use events::EventPage;
pub use items::arrays::ArrayStatus;
pub use items::claims::check_claim;
pub use members::{Members, Replacement};
pub use query::RunItems;
pub use runs::tasks::{JobTask, PageBounds, TaskPage, TaskState};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
#[doc(hidden)]
pub use state::bounds::Bounds;
use state::facts::Facts;
pub use state::facts::{ArrayEnds, Totals};
use state::index::Index;
pub use state::index::{Counts, QueueLoad};
use state::written;
pub use usage::{Accounts, IdleTask, booked_name};
pub use waits::OTHER_TYPES;
pub use why::{Claimer, Explainer, UNEXAMINED};

use self::runs::Awaited;
use crate::command::Command as C;
use crate::command::{Batch, Command, Refusal, Reply};
use crate::event::Event;
use crate::id::{Position, Token};
use crate::limits;

/// The replicated state machine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Machine {
    facts: Facts,
    index: Index,
    bounds: Bounds,
}

impl<'de> Deserialize<'de> for Machine {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let facts = written::read(deserializer)?;
        Ok(Self { index: Index::of(&facts), facts, bounds: Bounds::default() })
    }
}

/// The facts of a machine at one moment, ready to be written. It is made within milliseconds, because it
/// shares all unchanged data with the machine.
#[derive(Debug, Clone)]
pub struct Frozen {
    facts: Facts,
}

impl Serialize for Frozen {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        written::write(&self.facts, serializer)
    }
}

/// The tokens that one log entry may grant: each is larger than every one granted before.
#[derive(Debug)]
struct Grants {
    next: Token,
}

impl Grants {
    const fn of(mode_epoch: u32, position: Position) -> Self {
        let Position { term, index } = position;
        Self { next: Token { mode_epoch, term, index, n: 0 } }
    }

    /// Returns the next token. One command grants at most the items of a claim, and before it the expired
    /// locks that go to waiting owners, so the count cannot overflow.
    const fn take(&mut self) -> Token {
        let token = self.next;
        self.next.n = self.next.n.saturating_add(1);
        token
    }
}

const _: () =
    assert!((limits::BATCH_ITEMS_MAX as u64) * (GRANTS_PER_COMMAND_MAX as u64) < u32::MAX as u64);
/// Claimed items, and locks: those whose time is over, and the one that a command is about, twice.
const GRANTS_PER_COMMAND_MAX: usize = limits::CLAIM_ITEMS_MAX + limits::DUE_PER_COMMAND_MAX + 2;

impl Machine {
    /// Applies one log entry and returns the reply to each of its commands, in order.
    ///
    /// `position` must be greater than that of the previous entry, which the log guarantees. A refused
    /// command changes nothing, except that time advances and that a holder counts as heard.
    pub fn apply(&mut self, position: Position, batch: &Batch) -> Vec<Result<Reply, Refusal>> {
        self.facts.now = self.facts.now.max(batch.now);
        if position.term != self.facts.applied.term {
            self.record(Event::TermBegan { term: position.term });
        }
        self.facts.applied = position;
        let mut grants = Grants::of(self.facts.mode_epoch, position);
        if batch.commands.is_empty() {
            self.elapse(&mut grants);
            self.forget_oldest();
        }
        let mut answers = Vec::with_capacity(batch.commands.len());
        for command in &batch.commands {
            let expired = self.elapse(&mut grants);
            answers.push(self.carry_out(command, expired, &mut grants));
            self.forget_oldest();
        }
        answers
    }

    /// Returns the current content of a snapshot. A [`Machine`] can be read from its written form.
    #[must_use]
    pub fn freeze(&self) -> Frozen {
        Frozen { facts: self.facts.clone() }
    }

    fn close_session(&mut self, session: crate::id::SessionId) -> Reply {
        self.drop_session(session);
        Reply::Done
    }

    fn carry_out(
        &mut self,
        command: &Command,
        expired: u32,
        grants: &mut Grants,
    ) -> Result<Reply, Refusal> {
        match command {
            C::Enqueue(requests) => self.enqueue(requests),
            C::Claim(claim) => self.claim(claim, grants),
            C::ClaimItem { work_id, claim } => self.claim_item(*work_id, claim, grants),
            C::Start { work_id, token } => self.start(*work_id, *token),
            C::Heartbeat { node, claims, lease } => self.heartbeat(node, claims, *lease),
            C::EnqueueArray { request, count } => self.enqueue_array(request, *count),
            C::Complete { work_id, token, result, then } => {
                self.complete(*work_id, *token, result, then)
            }
            C::Release { work_id, token, delay } => self.release(*work_id, *token, *delay),
            C::Fail { work_id, token, error, retry } => self.fail(*work_id, *token, error, *retry),
            C::Decline { work_id, token, error } => self.decline(*work_id, *token, error),
            C::FailDeclinedRun(run) => self.fail_declined_run(run),
            C::Cancel { work_id } => self.cancel(*work_id),
            C::CancelArray { array } => self.cancel_array(*array),
            C::Redrive { work_id } => self.redrive(*work_id),
            C::SetQueue { queue, settings } => self.set_queue(queue, *settings),
            C::RemoveQueue { queue } => self.remove_queue(queue),
            C::SetCapacity { node, capacity: it, by } => self.set_capacity(node, it.as_ref(), *by),
            C::DrainNode { node, drain, by } => self.drain_node(node, drain.as_ref(), *by),
            C::ExpireNode { node } => Ok(Reply::Ticked { expired: self.expire_node(node) }),
            C::RecordIncident { node, incident } => Ok(self.record_incident(node, incident)),
            C::OpenSession => self.open_session(),
            C::CloseSession { session } => Ok(self.close_session(*session)),
            C::InSession { session, seq, acknowledged, command } => {
                self.in_session(*session, *seq, *acknowledged, command, expired, grants)
            }
            C::LockAcquire { name, owner, ttl, wait, asker } => {
                self.acquire_lock(name, owner, *ttl, *wait, *asker, grants)
            }
            C::LockLeave { name, owner, asker } => self.leave_lock(name, owner, *asker, grants),
            C::LockRelease { name, token } => self.release_lock(name, *token, grants),
            C::SubmitRun { run, queue, spec } => {
                self.submit_run(run, queue, spec, None, Awaited::NOTHING)
            }
            C::SubmitOwnedRun { run, queue, spec, owner } => self.own_run(run, queue, spec, owner),
            C::SubmitRunAfter { run, queue, spec, owner, after } => {
                self.submit_run(run, queue, spec, owner.as_ref(), Awaited { after, tests: &[] })
            }
            C::SubmitRunAfterTests { run, queue, spec, owner, after, tests } => {
                self.submit_run(run, queue, spec, owner.as_ref(), Awaited { after, tests })
            }
            C::ReplaceRun { run, queue, spec, after, tests } => {
                self.replace_run(run, queue, spec, Awaited { after, tests })
            }
            C::ChangeRun { run, version, change } => {
                self.change_run_for_caller(run, *version, *change)
            }
            C::DisownRun { run } => Ok(self.disown_run(run)),
            C::StepJob { run, most } => self.step_job(run, *most),
            C::AdvanceRun { run, version, advance } => self.step_run(run, *version, advance),
            C::CancelRun { run } => self.cancel_run(run),
            C::ExtendRun { run, pairs_max, owner } => self.extend(run, *pairs_max, owner.as_ref()),
            C::PackGames { run, blob, games } => self.pack_games(run, *blob, *games),
            C::PackResults { run, blob, tasks } => self.pack_results(run, *blob, tasks),
            C::CancelTask { run, index } => self.cancel_task(run, *index),
            C::RetryRun { run, index } => self.retry_run(run, *index, &[]),
            C::RetryLost { run, index } => self.retry_lost(run, *index),
            C::ReduceCpus { run, cpu_milli } => self.reduce_cpus(run, *cpu_milli),
            C::RetryFrom { run, index, checkpoint } => self.retry_from(run, *index, *checkpoint),
            C::RetryWith { run, index, upload } => self.retry_with(run, *index, *upload),
            C::Provenance(change) => self.change_provenance(change),
            C::ForgetRun { run } => self.forget_run(run),
            C::Tick => Ok(Reply::Ticked { expired }),
            C::InitCluster { cluster_id } => self.name_cluster(cluster_id),
            C::ChangeMembers { retired, automatic } => self.change_members(*retired, *automatic),
            C::ChangeMode(change) => Ok(self.change_mode(*change)),
            C::ChangeAccess(change) => self.change_access(change),
            C::ChangeNamespace { scope, change } => self.change_namespace(scope, change),
            C::ChangeData(change) => self.change_data(change),
            C::ChangeTraining { training, change } => self.change_training(training, change),
            C::ChangeOptimization { id, change } => self.change_optimization(id, change),
            C::CopyPair { run, matchup, index } => self.copy_pair(run, *matchup, *index),
            C::ChangeRatings { pool, change } => self.change_ratings(pool, change),
            C::SetHealth(absence) => Ok(self.set_health(*absence)),
            C::Keep { work_id, artifact } => self.keep_artifact(*work_id, *artifact),
            C::Notify(change) => self.notify(change),
            C::ChangeUsage(change) => self.change_usage(change),
            C::By { caller, command } => self.carry_out_for(caller, command, expired, grants),
            C::RaiseFormat { format } => Ok(self.raise_format(*format)),
        }
    }
}

fn invalid(field: impl Into<String>, problem: impl Into<String>) -> Refusal {
    Refusal::Invalid { field: field.into(), problem: problem.into() }
}

/// The text up to the error bound, cut at a character.
fn clip(text: &str) -> String {
    text[..text.floor_char_boundary(limits::ERROR_BYTES_MAX)].to_string()
}
