//! Finds the beginning and the end of the copying of blobs that have lost a holder.
//!
//! Example: a node dies with 40 blobs, which starts a sync. It is complete when they have two living holders again, or are in
//! the object store. A blob whose last holder dies meanwhile is left out.

use alloc::collections::BTreeSet;

use ringrift_core::data::{BlobId, Catalog};
use ringrift_core::event::Incident;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::time::{Moment, Span};

/// A blob with one holder is on its way to its second node for this time, which is worth no event.
const NEW_FOR: Span = Span::seconds(90);

/// The blobs of the sync that is under way. All are in the catalog, which bounds them.
#[derive(Debug, Default)]
pub struct Copying(BTreeSet<BlobId>);

impl Copying {
    /// Looks at the catalog. Returns the incident to record.
    pub fn note(
        &mut self,
        catalog: &Catalog,
        alive: &BTreeSet<NodeId>,
        now: Moment,
    ) -> Option<Incident> {
        let copies = |id: &BlobId| catalog.copies(id, alive);
        let is_done =
            |id: &BlobId| catalog.store().blobs.contains(id) || copies(id) >= limits::COPIES_MIN;
        let has_started = !self.0.is_empty();
        self.0.retain(|id| copies(id) > 0);
        let old = catalog
            .endangered(alive)
            .filter(|(_, it)| it.holders.len() > 1 || now.since(it.used) > NEW_FOR);
        self.0.extend(old.map(|(id, _)| *id));
        let blobs = u32::try_from(self.0.len()).ok().filter(|blobs| *blobs > 0)?;
        if !has_started {
            return Some(Incident::SyncStarted { blobs });
        }
        self.0.iter().all(is_done).then(|| {
            self.0.clear();
            Incident::SyncCompleted { blobs }
        })
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use ringrift_core::command::{Batch, Command, FORMAT};
    use ringrift_core::data::DataChange;
    use ringrift_core::id::Position;
    use ringrift_core::machine::Machine;

    use super::*;

    #[test]
    fn a_sync_is_complete_with_the_copies_and_not_with_the_loss_of_its_blobs() {
        let mut machine = Machine::default();
        let mut copying = Copying::default();
        let mut index = 0;
        let mut look = |holder: &str, alive: [&str; 2]| {
            let change = DataChange::Hold {
                node: holder.parse().unwrap(),
                blobs: vec![(BlobId([1; 32]), 9)],
            };
            let commands =
                vec![Command::RaiseFormat { format: FORMAT }, Command::ChangeData(change)];
            index += 1;
            machine.apply(Position { term: 1, index }, &Batch { now: Moment(1), commands });
            copying.note(machine.catalog(), &alive.map(|it| it.parse().unwrap()).into(), Moment(1))
        };
        assert_eq!([look("a", ["a", "b"]), look("b", ["a", "b"])], [None, None], "it is new");
        assert_eq!(look("a", ["a", "c"]), Some(Incident::SyncStarted { blobs: 1 }));
        assert_eq!([look("a", ["a", "c"]), look("a", ["c", "d"])], [None, None]);
        assert_eq!(look("a", ["a", "c"]), Some(Incident::SyncStarted { blobs: 1 }));
        assert_eq!(look("c", ["a", "c"]), Some(Incident::SyncCompleted { blobs: 1 }));
    }
}
