//! The common parts of the leader's duties, which run on every replica and act only while it leads.

use ringrift_core::command::Command;
use ringrift_core::event::{Duty, Incident};
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::machine::Machine;

use crate::Consensus;

/// Waits until this agent leads; false when consensus has stopped.
pub async fn leads(consensus: &Consensus) -> bool {
    consensus.leadership().wait_for(|leadership| leadership.is_leader).await.is_ok()
}

/// Records an event about the leader `node`, if all members can read it.
pub async fn record_incident(consensus: &Consensus, node: &NodeId, incident: Incident) {
    let command = Command::RecordIncident { node: node.clone(), incident };
    if command.format() <= consensus.read(Machine::format)
        && let Err(error) = consensus.propose(vec![command]).await
    {
        tracing::debug!(%error, "cannot record an event of the leader");
    }
}

/// As much of an error's text as the log accepts.
#[must_use]
pub fn clipped(error: &str) -> String {
    error[..error.floor_char_boundary(limits::ERROR_BYTES_MAX)].to_owned()
}

/// Records an event when a duty begins to fail, and another when it works again.
#[derive(Debug)]
pub struct DutyHealth {
    duty: Duty,
    is_failing: bool,
}

impl DutyHealth {
    /// The health of a duty that has not failed yet.
    #[must_use]
    pub fn new(duty: Duty) -> Self {
        Self { duty, is_failing: false }
    }

    /// Whether the last pass failed.
    #[must_use]
    pub fn is_failing(&self) -> bool {
        self.is_failing
    }

    /// Takes the outcome of one pass of the duty on the leader `node`.
    pub async fn update(&mut self, consensus: &Consensus, node: &NodeId, error: Option<&str>) {
        if self.is_failing == error.is_some() {
            return;
        }
        self.is_failing = error.is_some();
        let incident = Incident::Duty { duty: self.duty, error: error.map(clipped) };
        record_incident(consensus, node, incident).await;
    }
}
