//! Fails the runs that no node can run, or reduces their CPUs if that helps.
//!
//! Only the leader knows the labels and capabilities of nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_consensus::duty::leads;
use ringrift_core::command::{Command, FORMAT_11};
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::run::{Pair, Run};

use crate::requests::Requests;

const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// Looks in a row after which a run fails. Meanwhile an agent that has just started reports its capacity.
const LOOKS_OF_NEW_RUN: u32 = 3;
/// The same for a run with results: a minute, since the node that delivered them may be restarting.
const LOOKS_OF_PROVEN_RUN: u32 = 120;

/// Looks while this agent leads. Returns when consensus has stopped.
pub fn settle_runs(requests: &Requests) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let Some(consensus) = &requests.consensus else { return };
        let mut looks_left = BTreeMap::<RunId, u32>::new();
        while leads(consensus).await {
            let before = std::mem::take(&mut looks_left);
            let stuck =
                consensus.read(|it| [declined(requests, it), too_many_threads(requests, it)]);
            for (run, looks, command) in stuck.into_iter().flatten() {
                let left = before.get(&run).unwrap_or(&looks).saturating_sub(1);
                if left > 0 {
                    looks_left.insert(run, left);
                } else if let Err(error) = consensus.propose(vec![command]).await {
                    tracing::debug!(%error, "cannot settle a run that no node can run");
                }
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    })
}

/// The runs that no node can run, each with the looks after which it fails.
fn declined(requests: &Requests, machine: &Machine) -> Vec<(RunId, u32, Command)> {
    if !machine.has_declines() {
        return Vec::new();
    }
    let with_looks = |Run { id, ledger, .. }: &Run| {
        // The pairs of a node whose engine has changed since then prove nothing.
        let pins = machine.pins_of(id);
        let is_left_out = |pair: &Pair| pins.is_some_and(|it| it.left_out.contains_key(&pair.node));
        let mut pairs = ledger.pairs.iter().flat_map(|it| it.iter());
        let is_new = ledger.tasks_done == 0 && pairs.all(|(_, pair)| is_left_out(pair));
        (
            id.clone(),
            if is_new { LOOKS_OF_NEW_RUN } else { LOOKS_OF_PROVEN_RUN },
            Command::FailDeclinedRun(id.clone()),
        )
    };
    machine.explain(&requests.claimers(machine)).declined_by_all().map(with_looks).collect()
}

fn too_many_threads(requests: &Requests, machine: &Machine) -> Vec<(RunId, u32, Command)> {
    if machine.format() < FORMAT_11 || !machine.active_runs().any(|it| it.spec.may_get_fewer_cpus())
    {
        return Vec::new();
    }
    let claimers = requests.claimers(machine);
    let explainer = machine.explain(&claimers);
    let reduce = |run: &Run| {
        let cpu_milli = explainer.cpus_to_settle_for(run)?;
        Some((
            run.id.clone(),
            LOOKS_OF_NEW_RUN,
            Command::ReduceCpus { run: run.id.clone(), cpu_milli },
        ))
    };
    machine.active_runs().filter_map(reduce).collect()
}
