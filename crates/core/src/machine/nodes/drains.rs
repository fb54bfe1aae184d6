//! Drained nodes: their claims get no work until somebody says that they may.
//!
//! Example: gpu-1 runs two tasks when a person drains it within ten minutes. It gets no others. After ten minutes its
//! agent stops what still runs and gives it back, and another node begins it anew.
//!
//! Step by step: `crates/core/tests/transcripts/drain.txt`.

use alloc::format;

use crate::command::{Refusal, Reply};
use crate::event::Event;
use crate::id::NodeId;
use crate::limits;
use crate::machine::checks::{check_span, check_text};
use crate::machine::{Machine, invalid};
use crate::queue::drain::{Drain, DrainRequest};
use crate::queue::resources::ReportedBy;
use crate::time::Span;

impl Machine {
    /// Drains a node, or lets it take work again. An agent's own word changes nothing while a person's one stands.
    pub(in crate::machine) fn drain_node(
        &mut self,
        node: &NodeId,
        request: Option<&DrainRequest>,
        by: ReportedBy,
    ) -> Result<Reply, Refusal> {
        let known = self.facts.drains.get(node);
        // An agent that was told to leave removes the drain as its last step.
        let has_left = request.is_none() && known.is_some_and(|known| known.request.leave);
        if !has_left && by.yields_to(known.map(|known| known.by)) {
            return Ok(Reply::Done);
        }
        let Some(request) = request else {
            if self.facts.drains.remove(node).is_some() {
                self.record(Event::NodeResumed { node: node.clone() });
            }
            return Ok(Reply::Done);
        };
        check_text("reason", &request.reason, limits::ERROR_BYTES_MAX)?;
        check_span(
            "deadline",
            request.deadline.unwrap_or_default(),
            Span::default(),
            limits::DELAY_MAX,
        )?;
        // A repeat does not begin anew.
        if known.is_some_and(|known| known.request == *request && known.by == by) {
            return Ok(Reply::Done);
        }
        if known.is_none() && self.facts.drains.len() >= limits::NODES_MAX {
            let problem = format!("would be one more than {} drained nodes", limits::NODES_MAX);
            return Err(invalid("node", problem));
        }
        let drain = Drain { request: request.clone(), since: self.facts.now, by };
        self.facts.drains.insert(node.clone(), drain);
        self.record(Event::NodeDrained { node: node.clone(), reason: request.reason.clone() });
        Ok(Reply::Done)
    }

    /// The nodes that get no new work.
    pub fn drains(&self) -> impl Iterator<Item = (&NodeId, &Drain)> {
        self.facts.drains.iter()
    }

    /// The drain of one node.
    #[must_use]
    pub fn drain_of(&self, node: &NodeId) -> Option<&Drain> {
        self.facts.drains.get(node)
    }

    /// Whether a node is drained, and its time to go on with what it holds is over.
    #[must_use]
    pub fn must_give_back(&self, node: &NodeId) -> bool {
        let ends = self.facts.drains.get(node).and_then(Drain::ends);
        ends.is_some_and(|ends| ends <= self.facts.now)
    }
}
