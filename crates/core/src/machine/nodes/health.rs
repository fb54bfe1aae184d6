//! Nodes that come and go, and the [health](crate::health) that follows from that.

use crate::command::{Command, FORMAT_WITH_REACTIONS, Reply};
use crate::event::Event;
use crate::health::Absence;
use crate::id::NodeId;
use crate::limits;
use crate::machine::Machine;
use crate::queue::pool;
use crate::time::{Moment, Span};

impl Machine {
    /// The cause for which the cluster is unhealthy; `None` while it is healthy.
    #[must_use]
    pub const fn absence(&self) -> Option<Absence> {
        self.facts.health.absence
    }

    /// The command that the leader must propose if the health has changed. `voters_away` has the time of each that is away.
    #[must_use]
    pub fn next_health(&self, voters_away: &[Span], now: Moment) -> Option<Command> {
        let present = self.facts.capacities.keys().filter(|node| self.is_watched(node)).count();
        let absence = self.facts.health.judge(present, voters_away, now);
        let has_changed = absence.is_some() != self.absence().is_some();
        (has_changed && self.facts.format >= FORMAT_WITH_REACTIONS)
            .then_some(Command::SetHealth(absence))
    }

    pub(in crate::machine) fn set_health(&mut self, absence: Option<Absence>) -> Reply {
        if core::mem::replace(&mut self.facts.health.absence, absence).is_some()
            != absence.is_some()
        {
            self.record(Event::HealthChanged(absence));
        }
        Reply::Done
    }

    /// The pods of pools come and go all day.
    fn is_watched(&self, node: &NodeId) -> bool {
        self.facts.format >= FORMAT_WITH_REACTIONS && pool::of_runner(node.as_str()).is_none()
    }

    pub(super) fn note_arrival(&mut self, node: &NodeId) {
        if self.is_watched(node) {
            let is_back = self.facts.health.lost.remove(node).is_some();
            self.record(Event::NodeCame { node: node.clone(), is_back });
        }
    }

    pub(super) fn note_loss(&mut self, node: &NodeId) {
        if !self.is_watched(node) {
            return;
        }
        let lost = &mut self.facts.health.lost;
        if lost.len() >= limits::NODES_MAX
            && let Some(oldest) =
                lost.iter().min_by_key(|(_, at)| **at).map(|(node, _)| node.clone())
        {
            lost.remove(&oldest);
        }
        lost.insert(node.clone(), self.facts.now);
    }
}
