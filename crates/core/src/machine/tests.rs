//! One rule a test, through `apply` only.

mod arrays;
mod artifacts;
mod autoscaling;
mod bounds;
mod changes;
mod claims;
mod data;
mod deadlocks;
mod dependencies;
mod events;
mod health;
mod items;
mod lapses;
mod limit_usage;
mod locks;
mod members;
mod nodes;
mod optimizations;
mod pairs;
mod pins;
mod pools;
mod reservations;
mod runs;
mod sessions;
mod sharing;
mod stops;
mod tasks;
mod tenants;
mod trainings;
mod trial;
mod usage;
mod why;

use std::collections::{BTreeMap, BTreeSet};

use super::Machine;
use crate::command::{Batch, Claim, Command, FORMAT, PairResult, Refusal, Reply, WorkResult};
use crate::event::EventKind;
pub(super) use crate::fixtures::{gauntlet, job, pair_result, task};
use crate::id::{Position, QueueName, Token, WorkId};
use crate::queue::item::{NewItem, State, Status};
use crate::queue::resources::{Capacity, ReportedBy};
use crate::run::RunSpec;
use crate::time::{Moment, Span};

/// A machine, its log position and its clock.
#[derive(Default)]
pub(super) struct Bench {
    pub(super) machine: Machine,
    pub(super) now: u64,
    pub(super) index: u64,
}

impl Bench {
    /// A machine of the newest format, with nodes whose agents have reported.
    fn with_nodes(names: &[&str]) -> Self {
        let mut bench = Self::default();
        bench.apply(Command::RaiseFormat { format: FORMAT }).unwrap();
        names.iter().for_each(|name| bench.report(name));
        bench
    }

    fn report(&mut self, node: &str) {
        let node = node.parse().unwrap();
        let capacity = Some(Capacity::default());
        self.apply(Command::SetCapacity { node, capacity, by: ReportedBy::Agent }).unwrap();
    }

    fn count(&self, kind: EventKind) -> usize {
        self.machine.events(0, 10_000, &[kind].into()).events.len()
    }

    pub(super) fn apply(&mut self, command: Command) -> Result<Reply, Refusal> {
        self.index += 1;
        let position = Position { term: 1, index: self.index };
        let batch = Batch { now: Moment(self.now), commands: vec![command] };
        let reply = self.machine.apply(position, &batch).remove(0);
        assert_eq!(self.machine.violations(), Vec::<String>::new());
        reply
    }

    pub(super) fn enqueue(&mut self, items: Vec<NewItem>) -> Vec<WorkId> {
        match self.apply(Command::Enqueue(items)) {
            Ok(Reply::Enqueued(ids)) => ids.into_iter().map(|(id, _)| id).collect(),
            other => panic!("not enqueued: {other:?}"),
        }
    }

    pub(super) fn claim(&mut self, node: &str, limit: u32) -> Vec<(WorkId, Token)> {
        self.claim_as(Claim { limit, ..claimer(node) })
    }

    pub(super) fn claim_as(&mut self, claim: Claim) -> Vec<(WorkId, Token)> {
        let Ok(Reply::Claimed(items)) = self.apply(Command::Claim(claim)) else {
            panic!("not claimed")
        };
        let token = |state: &State| match state {
            State::Claimed(lease) => lease.token,
            other => panic!("claimed as {other:?}"),
        };
        items.iter().map(|item| (item.id, token(&item.state))).collect()
    }

    pub(super) fn start(&mut self, (work_id, token): (WorkId, Token)) -> Result<Reply, Refusal> {
        self.apply(Command::Start { work_id, token })
    }

    pub(super) fn complete(&mut self, held: (WorkId, Token)) -> Result<Reply, Refusal> {
        self.complete_with(held, None)
    }

    pub(super) fn complete_with(
        &mut self,
        (work_id, token): (WorkId, Token),
        pair: Option<PairResult>,
    ) -> Result<Reply, Refusal> {
        let result = WorkResult { text: "{\"ok\":true}".into(), pair };
        self.apply(Command::Complete { work_id, token, result, then: Vec::new() })
    }

    pub(super) fn fail(&mut self, (work_id, token): (WorkId, Token)) -> Option<Moment> {
        let error = "exit status 1".into();
        match self.apply(Command::Fail { work_id, token, error, retry: true }) {
            Ok(Reply::Failed { retry_at }) => retry_at,
            other => panic!("not failed: {other:?}"),
        }
    }

    pub(super) fn status(&self, id: WorkId) -> Status {
        self.machine.item(id).expect("a known item").status()
    }

    fn attempts(&self, id: WorkId) -> u32 {
        self.machine.item(id).expect("a known item").attempts.into()
    }
}

pub(super) fn claimer(node: &str) -> Claim {
    Claim {
        node: node.parse().expect("a name"),
        capabilities: [].into(),
        labels: BTreeMap::new(),
        work_types: BTreeSet::new(),
        limit: 1,
        lease: Span::seconds(10),
    }
}

pub(super) fn fenced(reply: &Result<Reply, Refusal>) -> bool {
    matches!(reply, Err(Refusal::Fenced { .. }))
}
