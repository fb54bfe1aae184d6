//! The nodes that claim work, as this agent saw them while it led.
//!
//! An item that none of them could run is shown with that reason. Claims that find no work never reach the
//! machine, so they are remembered here. A new leader knows all waiting claimers within a second, and the
//! others when they claim again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ringrift_core::command::Claim;
use ringrift_core::id::NodeId;
use ringrift_core::limits;
use ringrift_core::machine::{Claimer, Machine};
use ringrift_core::queue::capability;

/// Nodes that are remembered; beyond it nothing is said of what nobody can do.
const NODES_MAX: usize = limits::NODES_MAX;
/// Different claimers of one node that are remembered; the oldest go first.
const OF_NODE_MAX: usize = 4;
/// A claimer that holds nothing and has not asked for so long is gone: ten times as long as it may wait
/// in one request.
const REMEMBERED: Duration = Duration::from_secs(600);
/// An agent that lives claims more often than this. Gossip alone does not tell: UDP may be blocked.
const CLAIMS_WITHIN: Duration = Duration::from_secs(15);
/// The list of claimers is made anew after this time, or when a new one came. Thousands of views may ask
/// for it.
const LISTED_FOR: Duration = Duration::from_secs(1);

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(crate) struct Known(Arc<Mutex<KnownNodes>>);

#[derive(Debug, Default)]
struct KnownNodes {
    nodes: BTreeMap<NodeId, Vec<(Claimer, Duration)>>,
    /// Somebody found no room.
    overflown: bool,
    listed: Option<(Arc<[Claimer]>, Duration)>,
}

impl Known {
    /// Notes a claim at this time of the monotonic clock.
    pub(crate) fn note(&self, claim: &Claim, now: Duration) {
        let mut table = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let KnownNodes { nodes, overflown, listed } = &mut *table;
        let Some(of_node) = nodes.get_mut(&claim.node) else {
            if nodes.len() >= NODES_MAX {
                *overflown = true;
            } else {
                nodes.insert(claim.node.clone(), vec![(claimer(claim), now)]);
                *listed = None;
            }
            return;
        };
        if let Some((known, last)) = of_node.iter_mut().find(|(known, _)| is_of(known, claim)) {
            *last = now;
            if known.capabilities != claim.capabilities {
                known.capabilities.clone_from(&claim.capabilities);
                *listed = None;
            }
            return;
        }
        if of_node.len() >= OF_NODE_MAX
            && let Some(oldest) = (0..of_node.len()).min_by_key(|at| of_node[*at].1)
        {
            of_node.remove(oldest);
        }
        of_node.push((claimer(claim), now));
        *listed = None;
    }

    /// The claimers at this time. None when there are more than this agent remembers. `lost` returns the nodes whose
    /// agent seems to be dead; it is called only when the list is made anew.
    pub(crate) fn all(
        &self,
        machine: &Machine,
        now: Duration,
        lost: impl FnOnce() -> BTreeSet<NodeId>,
    ) -> Arc<[Claimer]> {
        let mut table = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((claimers, at)) = &table.listed
            && now.saturating_sub(*at) < LISTED_FOR
        {
            return Arc::clone(claimers);
        }
        let is_fresh = |last: Duration| now.saturating_sub(last) < REMEMBERED;
        table.nodes.retain(|node, of_node| {
            let holds = machine.held_by(node).next().is_some();
            of_node.retain(|(_, last)| holds || is_fresh(*last));
            !of_node.is_empty()
        });
        let has_overflown = std::mem::take(&mut table.overflown);
        let lost = lost();
        let is_there = |(claimer, last): &&(Claimer, Duration)| {
            !lost.contains(&claimer.node) || now.saturating_sub(*last) < CLAIMS_WITHIN
        };
        let claimers: Arc<[Claimer]> = if has_overflown {
            Arc::from([])
        } else {
            let present = table.nodes.values().flatten().filter(is_there);
            present.map(|(claimer, _)| claimer.clone()).collect()
        };
        table.listed = Some((Arc::clone(&claimers), now));
        claimers
    }

    /// The remembered nodes with this capability, also those that are away for a moment.
    pub(crate) fn with_capability(&self, capability: &str, now: Duration) -> BTreeSet<NodeId> {
        let table = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let having = table.nodes.values().flatten().filter(|(claimer, last)| {
            claimer.capabilities.contains(capability) && now.saturating_sub(*last) < REMEMBERED
        });
        having.map(|(claimer, _)| claimer.node.clone()).collect()
    }
}

fn claimer(claim: &Claim) -> Claimer {
    let Claim { node, capabilities, labels, work_types, limit: _, lease: _ } = claim.clone();
    Claimer { node, capabilities, labels, work_types }
}

/// Whether this claimer sent the claim. Words that come and go may have changed.
fn is_of(claimer: &Claimer, claim: &Claim) -> bool {
    let Claimer { node, capabilities, labels, work_types } = claimer;
    let lasting = |word: &&String| !capability::is_passing(word);
    *node == claim.node
        && capabilities.iter().filter(lasting).eq(claim.capabilities.iter().filter(lasting))
        && *labels == claim.labels
        && *work_types == claim.work_types
}

#[cfg(test)]
mod tests {
    use ringrift_core::time::Span;

    use super::*;

    fn claim(node: &str, capability: &str) -> Claim {
        Claim {
            node: node.parse().unwrap(),
            capabilities: [capability.to_owned()].into(),
            labels: BTreeMap::new(),
            work_types: BTreeSet::new(),
            limit: 1,
            lease: Span::seconds(30),
        }
    }

    fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn who_claims_is_known_until_it_is_gone() {
        let known = Known::default();
        let machine = Machine::default();
        known.note(&claim("a", "gpu"), at(0));
        known.note(&claim("a", "gpu"), at(1));
        known.note(&claim("a", "tpu"), at(2));
        known.note(&claim("b", "gpu"), at(500));
        assert_eq!(known.all(&machine, at(600), BTreeSet::new).len(), 3);
        let left = known.all(&machine, at(700), BTreeSet::new);
        assert_eq!(*left, [claimer(&claim("b", "gpu"))]);
    }

    #[test]
    fn a_node_whose_agent_has_died_claims_no_more() {
        let known = Known::default();
        let machine = Machine::default();
        known.note(&claim("a", "gpu"), at(0));
        known.note(&claim("b", "gpu"), at(0));
        let lost = || [claim("a", "gpu").node].into();
        assert_eq!(known.all(&machine, at(10), lost).len(), 2, "it has claimed just now");
        assert_eq!(*known.all(&machine, at(20), lost), [claimer(&claim("b", "gpu"))]);
        assert_eq!(known.with_capability("gpu", at(20)).len(), 2, "it may come back");
    }

    #[test]
    fn a_crowd_is_bounded_and_nothing_is_said_of_it() {
        let known = Known::default();
        let machine = Machine::default();
        for skill in 0..=OF_NODE_MAX {
            known.note(&claim("a", &skill.to_string()), at(skill as u64));
        }
        assert_eq!(known.all(&machine, at(10), BTreeSet::new).len(), OF_NODE_MAX);
        for node in 0..NODES_MAX {
            known.note(&claim(&format!("n{node}"), "gpu"), at(10));
        }
        assert!(known.all(&machine, at(20), BTreeSet::new).is_empty());
    }
}
