//! Fails the runs that no node can run. Only the leader knows the labels and capabilities of nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_core::command::Command;
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::run::{Pair, Run};

use crate::cluster::leader::leads;
use crate::requests::Requests;

const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Looks in a row after which a run fails. Meanwhile an agent that has just started reports its capacity.
const LOOKS_OF_NEW_RUN: u32 = 3;
/// The same for a run with results: a minute, since the node that delivered them may be restarting.
const LOOKS_OF_PROVEN_RUN: u32 = 120;

/// Looks while this agent leads. Returns when consensus has stopped.
pub fn fail_declined_runs(requests: &Requests) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let Some(consensus) = &requests.consensus else { return };
        let mut looks_left = BTreeMap::<RunId, u32>::new();
        while leads(consensus).await {
            let before = std::mem::take(&mut looks_left);
            for (run, looks) in consensus.read(|machine| declined(requests, machine)) {
                let left = before.get(&run).unwrap_or(&looks).saturating_sub(1);
                if left > 0 {
                    looks_left.insert(run, left);
                } else if let Err(error) =
                    consensus.propose(vec![Command::FailDeclinedRun(run)]).await
                {
                    tracing::debug!(%error, "cannot fail a declined run");
                }
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    })
}

/// The runs that no node can run, each with the looks after which it fails.
fn declined(requests: &Requests, machine: &Machine) -> Vec<(RunId, u32)> {
    if !machine.has_declines() {
        return Vec::new();
    }
    let with_looks = |Run { id, ledger, .. }: &Run| {
        // The pairs of a node whose engine has changed since then prove nothing.
        let pins = machine.pins_of(id);
        let is_left_out = |pair: &Pair| pins.is_some_and(|it| it.left_out.contains_key(&pair.node));
        let mut pairs = ledger.pairs.iter().flat_map(|it| it.iter());
        let is_new = ledger.tasks_done == 0 && pairs.all(|(_, pair)| is_left_out(pair));
        (id.clone(), if is_new { LOOKS_OF_NEW_RUN } else { LOOKS_OF_PROVEN_RUN })
    };
    machine.explain(&requests.claimers(machine)).declined_by_all().map(with_looks).collect()
}
