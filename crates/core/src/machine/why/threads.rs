//! Runs whose engines have more threads than any node has CPUs.

use super::Explainer;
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
        let mut needs = run.spec.needs();
        let wanted = core::mem::replace(&mut needs.demand.cpu_milli, 1);
        let suitable =
            self.machine.facts.capacities.iter().filter(|(node, _)| self.suits(node, run, &needs));
        suitable.map(|(_, it)| it.capacity.cpu_milli).max().filter(|most| *most < wanted)
    }
}
