//! Runs whose engines have more threads than any node has CPUs.

use super::Explainer;
use crate::queue::pool;
use crate::queue::resources::Demand;
use crate::run::Run;

impl Explainer<'_> {
    /// The CPUs of the largest node that could play a run, if that is too few for its threads.
    ///
    /// A run that has played with all its CPUs waits for such a node to return, so that its games stay comparable.
    #[must_use]
    pub fn cpus_to_settle_for(&self, run: &Run) -> Option<u32> {
        let has_played = || run.ledger.pairs.iter().any(|it| !it.by_node().is_empty());
        if !run.spec.may_get_fewer_cpus() || run.spec.play()?.thread_cpus.is_none() && has_played()
        {
            return None;
        }
        let (needs, facts) = (run.spec.needs(), &self.machine.facts);
        let suitable = facts.capacities.iter().filter(|(node, _)| {
            let is_expected = self.machine.is_counted_on(node)
                && pool::of_runner(node.as_str()) == run.spec.pool();
            (is_expected || self.claimers.contains_key(node))
                && self.is_able(node, (run.spec.work_type(), &needs))
                && self.is_large_enough(node, &Demand { cpu_milli: 1, ..needs.demand })
        });
        suitable
            .map(|(_, it)| it.capacity.cpu_milli)
            .max()
            .filter(|most| *most < needs.demand.cpu_milli)
    }
}
