//! Foresees when a busy node has room again, and finds a smaller demand that would fit now.
//!
//! Example: the last tasks of a run took 10, 12 and 20 minutes, and one has run for 11. Of the two that took longer, the
//! middle one counts, so it should end in about a minute. After 20 minutes only its time limit says when it ends.

use alloc::vec::Vec;

use crate::id::{NodeId, WorkId};
use crate::limits;
use crate::machine::Machine;
use crate::queue::resources::Demand;
use crate::queue::why::{Forecast, Outlook, Shortage};
use crate::run::{Run, RunSpec};
use crate::time::Span;

/// Nodes that one sentence names.
const NAMED_MAX: usize = 3;
/// Held items that are examined for one forecast. A list of runs makes up to a hundred forecasts.
const HELD_LOOKED_AT_MAX: usize = 256;

impl Machine {
    /// The outlook for an item with this demand, which `could_run` on some nodes.
    pub(super) fn outlook(&self, demand: &Demand, could_run: impl Fn(&NodeId) -> bool) -> Outlook {
        let nodes = self.index.nodes.iter();
        let busy: Vec<_> =
            nodes.filter(|(node, of)| !of.held.is_empty() && could_run(node)).collect();
        let held = busy.iter().flat_map(|(_, of)| &of.held).take(HELD_LOOKED_AT_MAX);
        Outlook {
            busy: busy.len(),
            names: busy.iter().take(NAMED_MAX).map(|(node, _)| (*node).clone()).collect(),
            first: held.filter_map(|id| self.forecast(*id, demand)).min_by_key(|it| it.left),
        }
    }

    /// `None` also if the end of this item frees no resource that is wanted.
    fn forecast(&self, id: WorkId, wanted: &Demand) -> Option<Forecast> {
        let item = self.item(id)?;
        let lease = item.state.lease()?;
        let origin = item.origin()?;
        let wants_gpu = wanted.gpu_milli > 0 || wanted.gpu_memory_mib > 0;
        let frees = if wants_gpu {
            !lease.share.gpus.is_empty()
        } else {
            wanted.is_nothing() || !item.request.needs.demand.is_nothing()
        };
        let run =
            self.run(&origin.run).filter(|run| frees && matches!(run.spec, RunSpec::Job(_)))?;
        let so_far = self.facts.now.since(lease.started?);
        let usual = usual_time(run, so_far);
        let limit =
            Some(item.request.attempt_timeout).filter(|it| *it < limits::ATTEMPT_TIMEOUT_MAX);
        Some(Forecast {
            node: lease.node.clone(),
            run: origin.run.clone(),
            index: origin.index,
            left: Span(usual.or(limit)?.0.saturating_sub(so_far.0)),
            is_limit: usual.is_none(),
        })
    }

    /// The amount of one resource with which an item would fit on this node now.
    pub(super) fn with_less(&self, node: &NodeId, demand: &Demand) -> Option<Shortage> {
        let capacity = &self.facts.capacities.get(node)?.capacity;
        let reserved = self.index.nodes.get(node).map(|of| of.reserved.clone()).unwrap_or_default();
        let free = |all: u32, taken: u64| all.saturating_sub(u32::try_from(taken).unwrap_or(all));
        let gpu_milli = free(capacity.gpu_devices.into(), reserved.gpus.len() as u64) * 1_000;
        let cpu_milli = free(capacity.cpu_milli, reserved.cpu_milli);
        let memory_mib = free(capacity.memory_mib, reserved.memory_mib);
        let fits = |less: Demand, unit, amount: fn(&Demand) -> u64| {
            let asked = amount(demand);
            let most = amount(&less);
            let helps = (1..asked).contains(&most) && reserved.place(&less, capacity).is_some();
            helps.then_some(Shortage { unit, asked, most })
        };
        let gpus = fits(Demand { gpu_milli, ..*demand }, Shortage::GPUS, |it| it.gpu_milli.into());
        let cpus =
            fits(Demand { cpu_milli, ..*demand }, Shortage::PROCESSORS, |it| it.cpu_milli.into());
        let memory = |it: &Demand| u64::from(it.memory_mib) * 1_000;
        gpus.or(cpus).or_else(|| fits(Demand { memory_mib, ..*demand }, Shortage::MEMORY, memory))
    }
}

/// The median time of the last tasks of a run, among those that took longer than `so_far`.
fn usual_time(run: &Run, so_far: Span) -> Option<Span> {
    let mut longer: Vec<Span> =
        run.ledger.tasks.last_times().filter(|took| *took > so_far).collect();
    longer.sort_unstable();
    longer.get(longer.len().saturating_sub(1) / 2).copied()
}
