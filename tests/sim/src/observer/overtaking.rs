//! No small item takes the room of a more urgent large one, unless another node is reserved for that one.

use ringrift_core::command::{Command, FORMAT_10, Reply};
use ringrift_core::id::QueueName;
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::item::Item;

use crate::message::Replies;

#[derive(Debug, Default)]
pub(super) struct Overtaking {
    /// Whether the log has reached a format with reservations.
    is_forbidden: bool,
}

/// The number of resources that an item needs. A small item of the scenario needs some of all three, a large one all of one.
fn resources(item: &Item) -> usize {
    let demand = item.request.needs.demand;
    [demand.cpu_milli, demand.memory_mib, demand.gpu_milli].iter().filter(|it| **it > 0).count()
}

impl Overtaking {
    /// Judges the last command of an entry, since `machine` is the state after it.
    pub(super) fn judge(
        &mut self,
        machine: &Machine,
        commands: &[Command],
        replies: &Replies,
    ) -> Result<(), String> {
        self.is_forbidden |=
            commands.iter().any(|it| matches!(it, Command::RaiseFormat { format: FORMAT_10.. }));
        let (true, Some(Command::Claim(claim)), Some(Ok(Reply::Claimed(items)))) =
            (self.is_forbidden, commands.last(), replies.last())
        else {
            return Ok(());
        };
        let is_young = |item: &Item| machine.now().since(item.created) < limits::AGING_STEP;
        for small in items.iter().filter(|item| resources(item) == 3 && is_young(item)) {
            // The other queue has limits, which may hold its items up.
            let overtaken = machine.ready(usize::MAX).find(|large| {
                resources(large) == 1
                    && large.request.queue == QueueName::default()
                    && large.request.priority > small.request.priority
                    && large.request.needs.capabilities.is_subset(&claim.capabilities)
                    && !machine
                        .reservations()
                        .any(|(node, id)| id == large.id && *node != claim.node)
            });
            if let Some(large) = overtaken {
                return Err(format!(
                    "{} took the room of {} on {}",
                    small.id, large.id, claim.node
                ));
            }
        }
        Ok(())
    }
}
