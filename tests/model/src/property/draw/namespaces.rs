//! Draws the commands by which namespaces get data, go, and come again.

use ringrift_core::access::{AccessChange, Principal, Role};
use ringrift_core::command::Command;
use ringrift_core::data::DataChange;
use ringrift_core::fixtures::job;
use ringrift_core::id::QueueName;
use ringrift_core::namespace::{NamespaceChange, Sighting};
use ringrift_core::queue::pool;
use ringrift_core::run::RunSpec;

use super::{Dice, SCOPES};

impl Dice<'_> {
    pub(super) fn namespace(&self) -> Command {
        let model = &self.state.model;
        let queue: QueueName = self.name(&[SCOPES[0], SCOPES[0], SCOPES[1]]);
        let blob = self.blob();
        match self.below(14) {
            0..3 => self.job_in_pool(),
            3..5 => Command::ChangeData(DataChange::Charge { queue, blob }),
            5 => Command::ChangeData(DataChange::NameInQueue {
                queue,
                blob,
                name: Some(self.name(&["book", "model"])),
            }),
            6 if model.runs.is_empty() => Command::ChangeData(DataChange::Isolate(true)),
            6 => Command::ChangeData(DataChange::Grant { scope: queue, blobs: self.blobs(2) }),
            7 => {
                let principal =
                    Principal { name: self.name(&["anna"]), role: Role::Read, queue: Some(queue) };
                Command::ChangeAccess(AccessChange::CreateToken {
                    principal,
                    digest: [1; 32],
                    life: None,
                })
            }
            8..12 => {
                let scope = self.mostly([self.name(&SCOPES[..1])].into_iter(), self.name(&SCOPES));
                let recorded = self.state.machine.namespaces().uid(&scope).map(str::to_owned);
                let known_uid = self.mostly([recorded].into_iter(), self.maybe(self.name(&["u1"])));
                let found = Sighting {
                    uid: self.name(&["u1", "u2"]),
                    created: self.below(3),
                    read: self.below(4),
                    accounts: vec![self.name(&["a", "b"])],
                };
                let change = NamespaceChange::Observe {
                    known_uid,
                    found: (!self.one_in(4)).then_some(found),
                };
                Command::ChangeNamespace { scope, change }
            }
            _ => {
                let deleted = self.state.machine.remains().into_iter().map(|remains| remains.scope);
                let change = self.of(&[NamespaceChange::HandOver, NamespaceChange::Purge]);
                Command::ChangeNamespace { scope: self.mostly(deleted, self.name(&SCOPES)), change }
            }
        }
    }

    /// Its id is new, like those of objects.
    fn job_in_pool(&self) -> Command {
        let RunSpec::Job(mut job) = job() else { panic!("a Job") };
        job.needs.capabilities.insert(pool::capability(self.of(&[
            "lab:gpu",
            "lab:cpu",
            "other:gpu",
        ])));
        let run = self.name(&[&format!("job-{}", self.below::<u32>(1_000_000))]);
        Command::SubmitRunAfter {
            run,
            queue: QueueName::default(),
            spec: RunSpec::Job(job),
            owner: self.owner(),
            after: Vec::new(),
        }
    }
}
