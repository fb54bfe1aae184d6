//! Numbers the states of the facts about blobs, so that the leader repeats no search whose result it knows.
//!
//! All duties share this one copy of the facts, since an old copy keeps the pages that have changed since.

use std::sync::{MutexGuard, PoisonError};

use ringrift_core::machine::BlobFacts;

use super::Data;

/// Equal numbers stand for equal facts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BlobVersion {
    /// Of the blobs and their holders.
    pub records: u64,
    /// Of those, and of all that needs blobs.
    pub(crate) facts: u64,
}

pub(super) struct Versions {
    last: Option<BlobFacts>,
    version: BlobVersion,
}

impl Versions {
    pub(super) fn new() -> Self {
        // Nodes remember a number across elections, so two leaders must not give the same one. JSON keeps 53 bits.
        let records = getrandom::u64().unwrap_or_default() >> 12;
        Self { last: None, version: BlobVersion { records, facts: 0 } }
    }

    fn number(&mut self, facts: BlobFacts) -> BlobVersion {
        if !self.last.as_ref().is_some_and(|last| last.has_same_records(&facts)) {
            self.version.records += 1;
        }
        if self.last.as_ref() != Some(&facts) {
            self.version.facts += 1;
        }
        self.last = Some(facts);
        self.version
    }
}

impl Data {
    fn versions(&self) -> MutexGuard<'_, Versions> {
        self.0.versions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// For the leader: the version of these facts.
    pub fn version_of(&self, facts: BlobFacts) -> BlobVersion {
        self.versions().number(facts)
    }

    /// Frees the copy when this agent no longer leads.
    pub(crate) fn forget_facts(&self) {
        self.versions().last = None;
    }
}

#[cfg(test)]
mod tests {
    use ringrift_core::command::{Batch, Command, FORMAT};
    use ringrift_core::data::{BlobId, DataChange};
    use ringrift_core::fixtures;
    use ringrift_core::id::{Position, QueueName};
    use ringrift_core::machine::Machine;
    use ringrift_core::time::Moment;

    use super::*;

    #[test]
    fn only_changes_of_blobs_and_of_their_users_make_a_new_version() {
        let blob = BlobId([1; 32]);
        let hold = |node: &str| {
            Command::ChangeData(DataChange::Hold {
                node: node.parse().unwrap(),
                blobs: vec![(blob, 1)],
            })
        };
        let stored = DataChange::SetStored { blobs: vec![blob], is_stored: true };
        let backup = DataChange::AnnounceBackup { created: Moment(1), kept_from: Moment(0) };
        let run = "run".parse().unwrap();
        let submit = Command::SubmitRun { run, queue: QueueName::default(), spec: fixtures::job() };
        let steps = [
            (Command::RaiseFormat { format: FORMAT }, [false, false]),
            (hold("a"), [true, true]),
            (Command::Tick, [false, false]),
            (hold("b"), [true, true]),
            (Command::ChangeData(stored), [false, true]),
            (Command::ChangeData(backup), [false, false]),
            (submit, [false, true]),
            (Command::OpenSession, [false, false]),
        ];
        let mut machine = Machine::default();
        let mut versions = Versions::new();
        for (index, (command, expected)) in (1..).zip(steps) {
            let old = versions.number(machine.blob_facts());
            let batch = Batch { now: Moment(index), commands: vec![command] };
            machine.apply(Position { term: 1, index }, &batch).remove(0).unwrap();
            let new = versions.number(machine.blob_facts());
            assert_eq!([new.records != old.records, new.facts != old.facts], expected, "{batch:?}");
        }
    }
}
