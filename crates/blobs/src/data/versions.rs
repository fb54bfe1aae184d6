//! Numbers the states of the facts about blobs, so that the leader repeats no search whose result it knows.
//!
//! All duties share this one copy of the facts, since an old copy keeps the pages that have changed since.

use std::sync::{Arc, MutexGuard, PoisonError};

use ringrift_core::data::Catalog;
use ringrift_core::machine::BlobFacts;

use super::Data;

/// Equal numbers stand for equal states.
pub(super) struct Versions {
    last_catalog: Option<Arc<Catalog>>,
    last_facts: Option<BlobFacts>,
    /// That of the blobs and their holders.
    records: u64,
    /// That of the records and of all that needs blobs.
    facts: u64,
}

impl Versions {
    pub(super) fn new() -> Self {
        // Nodes remember a number across elections, so two leaders must not give the same one. JSON keeps 53 bits.
        let records = getrandom::u64().unwrap_or_default() >> 12;
        Self { last_catalog: None, last_facts: None, records, facts: 0 }
    }

    fn of_records(&mut self, catalog: &Arc<Catalog>) -> u64 {
        if self.last_catalog.as_ref().is_none_or(|last| last.blobs() != catalog.blobs()) {
            self.records += 1;
        }
        self.last_catalog = Some(Arc::clone(catalog));
        self.records
    }

    fn of_facts(&mut self, facts: BlobFacts) -> u64 {
        // Nodes ask only every few minutes, and the catalog of their last question would keep old pages until then.
        self.of_records(facts.catalog());
        if self.last_facts.as_ref() != Some(&facts) {
            self.facts += 1;
        }
        self.last_facts = Some(facts);
        self.facts
    }
}

impl Data {
    fn versions(&self) -> MutexGuard<'_, Versions> {
        self.0.versions.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// For the leader: the version of the blobs and their holders.
    pub fn records_version(&self, catalog: &Arc<Catalog>) -> u64 {
        self.versions().of_records(catalog)
    }

    /// For the leader: the version of these facts.
    pub(crate) fn facts_version(&self, facts: BlobFacts) -> u64 {
        self.versions().of_facts(facts)
    }

    /// Frees the copies when this agent no longer leads.
    pub(crate) fn forget_facts(&self) {
        let mut versions = self.versions();
        versions.last_catalog = None;
        versions.last_facts = None;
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
        let mut numbers = |machine: &Machine| {
            [versions.of_records(machine.catalog()), versions.of_facts(machine.blob_facts())]
        };
        for (index, (command, expected)) in (1..).zip(steps) {
            let old = numbers(&machine);
            let batch = Batch { now: Moment(index), commands: vec![command] };
            machine.apply(Position { term: 1, index }, &batch).remove(0).unwrap();
            let new = numbers(&machine);
            assert_eq!([new[0] != old[0], new[1] != old[1]], expected, "{batch:?}");
        }
    }
}
