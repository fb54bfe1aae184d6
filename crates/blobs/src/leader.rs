//! The leader's duties for blobs: copies, the object store, alarms, and moving results out of the replicated state.

mod alarm;
mod archiver;
mod copies;
mod packer;

use std::collections::BTreeSet;

pub use archiver::{Archiver, StoreSettings};
pub use copies::lasting_nodes;
use futures::future::BoxFuture;
use ringrift_consensus::{Consensus, ProposeError};
use ringrift_core::command::Command;
use ringrift_core::data::DataChange;
use ringrift_core::id::NodeId;
use ringrift_core::machine::{Frozen, Machine};
pub use ringrift_store::TrainingArchive;

use crate::data::Data;

/// Does these duties whenever this agent leads. Returns when consensus has stopped.
pub fn run<'a>(
    consensus: &'a Consensus,
    data: &'a Data,
    archiver: &'a Archiver,
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        tokio::join!(
            archiver.run(consensus, data),
            alarm::watch(consensus, data, archiver),
            copies::copy(consensus, data),
            copies::forget(consensus, data),
            packer::run(consensus, data),
        );
    })
}

/// All that a search for missing copies depends on. While it stays equal, the leader does not search again.
#[derive(Debug, Clone, PartialEq, Eq)]
struct SearchInputs {
    /// That of the facts.
    version: u64,
    alive: BTreeSet<NodeId>,
    lasting: BTreeSet<NodeId>,
}

impl SearchInputs {
    fn new(version: u64, consensus: &Consensus, data: &Data) -> Self {
        Self { version, alive: data.alive(), lasting: lasting_nodes(consensus) }
    }
}

/// The version of the facts, without the cost of a whole copy.
fn facts_version(consensus: &Consensus, data: &Data) -> u64 {
    data.facts_version(consensus.read(Machine::blob_facts))
}

/// The facts for a search, and their version.
fn versioned_facts(consensus: &Consensus, data: &Data) -> (Frozen, u64) {
    let (frozen, facts) = consensus.read(|machine| (machine.freeze(), machine.blob_facts()));
    (frozen, data.facts_version(facts))
}

/// Commits changes of the catalog one by one. It leaves out those that the cluster's format does not have yet.
async fn change_data(consensus: &Consensus, changes: Vec<DataChange>) -> Result<(), ProposeError> {
    for command in changes.into_iter().map(Command::ChangeData) {
        if command.format() <= consensus.read(Machine::format) {
            consensus.propose(vec![command]).await?;
        }
    }
    Ok(())
}
