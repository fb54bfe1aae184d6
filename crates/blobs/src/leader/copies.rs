//! Restores the missing copies of blobs, and forgets holders that are gone and blobs that nothing needs.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use ringrift_cluster::blobs::absence;
use ringrift_cluster::blobs::placement::{self, Shortfall, Sites, StoreUse};
use ringrift_cluster::copying::Copying;
use ringrift_cluster::voters::Tenure;
use ringrift_consensus::duty::{DutyHealth, leads, record_incident};
use ringrift_consensus::{Consensus, aside};
use ringrift_core::data::DataChange;
use ringrift_core::event::Duty;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;

use crate::data::Data;
use crate::leader::{SearchInputs, change_data, facts_version, versioned_facts};

/// Time between two searches for blobs with too few copies.
const COPY_PERIOD: Duration = Duration::from_secs(5);
/// While nothing changes, as when no node has room, copies are tried again after so many times the length of their search.
const RETRY_PAUSE_FACTOR: u32 = 200;
/// Copies that are on their way at once.
const COPIES_AT_ONCE_MAX: usize = 8;
/// A pass ends after so many blobs in a row without a new copy: a full lasting node refuses thousands.
const FAILURES_MAX: usize = 64;

/// The voters without a known end. Only the leader knows them.
#[must_use]
pub fn lasting_nodes(consensus: &Consensus) -> BTreeSet<NodeId> {
    let voters = consensus.status().voters.into_iter().map(|voter| voter.node_id);
    voters.filter(|node| consensus.tenure(node) == Tenure::Lasting).collect()
}

/// Has blobs copied that lack a second or a safe copy. Returns when consensus has stopped.
pub(super) async fn copy(consensus: &Consensus, data: &Data) {
    while leads(consensus).await {
        let mut copying = Copying::default();
        let mut last = None;
        let mut health = DutyHealth::new(Duty::Copier);
        while consensus.leadership().borrow().is_leader {
            let error = copy_once(consensus, data, &mut copying, &mut last).await;
            health.update(consensus, data.node_id(), error.as_deref()).await;
            tokio::time::sleep(COPY_PERIOD).await;
        }
        data.forget_facts();
    }
}

/// The last pass of the copier.
struct Pass {
    inputs: SearchInputs,
    /// The monotonic time until which the same inputs need no other.
    holds_until: Duration,
    error: Option<String>,
}

/// Returns the first error.
async fn copy_once(
    consensus: &Consensus,
    data: &Data,
    copying: &mut Copying,
    last: &mut Option<Pass>,
) -> Option<String> {
    if consensus.read(|machine| machine.catalog().blobs().is_empty()) {
        return None;
    }
    let mut inputs = SearchInputs::new(facts_version(consensus, data), consensus, data);
    let lasting = &inputs.lasting;
    if consensus.read(|machine| machine.catalog().lasting() != lasting) {
        let _next_pass =
            change_data(consensus, vec![DataChange::SetLasting { nodes: lasting.clone() }]).await;
    }
    let begun = data.now();
    if let Some(pass) = last
        && pass.inputs == inputs
        && begun < pass.holds_until
    {
        return pass.error.clone();
    }
    let (facts, version) = versioned_facts(consensus, data);
    inputs.version = version;
    let alive = inputs.alive.clone();
    let safe = lasting.clone();
    let now = consensus.next_moment();
    let mut moved = std::mem::take(copying);
    let look = aside(move || {
        let mut short = placement::shortfalls(&facts, &alive, &safe);
        // Chance keeps the same failures from ending each pass.
        short.sort_by_cached_key(|it| (it.holders.len(), getrandom::u32().ok()));
        (short, moved.note(facts.catalog(), &alive, now), moved)
    });
    let (short, incident, updated) = look.await.ok()?;
    *copying = updated;
    let pause = data.now().saturating_sub(begun) * RETRY_PAUSE_FACTOR;
    let holds_until = if short.is_empty() { Duration::MAX } else { begun + pause };
    if let Some(incident) = incident {
        record_incident(consensus, data.node_id(), incident).await;
    }
    let one = |blob: Shortfall| async move {
        let nodes = data.nodes_that_reach(&blob.holders);
        let sites = Sites { nodes, lasting: lasting.clone(), store: StoreUse::Never };
        data.place(&blob, sites, 1, Duration::MAX)
            .await
            .map_err(|error| format!("{}: {error}", blob.id))
    };
    let mut outcomes = futures::stream::iter(short).map(one).buffer_unordered(COPIES_AT_ONCE_MAX);
    let mut first_error = None;
    let mut failures = 0;
    while let Some(outcome) = outcomes.next().await {
        failures = if outcome == Ok(true) { 0 } else { failures + 1 };
        first_error = first_error.or(outcome.err());
        if failures >= FAILURES_MAX || !consensus.leadership().borrow().is_leader {
            break;
        }
    }
    *last = Some(Pass { inputs: inputs.clone(), holds_until, error: first_error.clone() });
    first_error
}

/// Cleans the catalog up. Returns when consensus has stopped.
pub(super) async fn forget(consensus: &Consensus, data: &Data) {
    // The version of the facts at the last search, and the time at which the next one is due even so.
    let mut searched: Option<(u64, Moment)> = None;
    while leads(consensus).await {
        let was_alive = data.alive();
        tokio::time::sleep(absence::LOOK_PERIOD).await;
        let seen = &was_alive | &data.alive();
        // Another agent may lead by now, and it has its own view of the nodes.
        if !consensus.leadership().borrow().is_leader {
            continue;
        }
        let catalog = consensus.read(|machine| Arc::clone(machine.catalog()));
        if catalog.blobs().is_empty() {
            continue;
        }
        let format = consensus.read(Machine::format);
        let now = consensus.next_moment();
        let give_up = aside(move || absence::give_up(&catalog, &seen, format));
        let Ok(mut changes) = give_up.await else { continue };
        if searched
            .is_none_or(|(known, next)| now >= next || known != facts_version(consensus, data))
        {
            let (facts, version) = versioned_facts(consensus, data);
            let Ok(clean_up) = aside(move || facts.clean_up(now)).await else { continue };
            changes.extend(clean_up.changes);
            searched = Some((version, clean_up.next));
        }
        if let Err(error) = change_data(consensus, changes).await {
            tracing::debug!(%error, "cannot clean the catalog up");
            searched = None;
        }
    }
}
