//! The health of the cluster. While it is unhealthy, work that is not critical waits, so that the rest gets the nodes that are left.
//!
//! Example: 3 of 20 nodes vanish. A minute later the cluster is unhealthy, and items with a priority below 50 do not begin. It is
//! healthy again when two of them are back, or a quarter of an hour after their loss: rented machines may never return.

use alloc::collections::BTreeMap;
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::time::{Moment, Span};

/// Work with a lower priority is not critical.
pub const CRITICAL_PRIORITY_MIN: u8 = 50;
/// A voter or a node counts once it has been away for so long.
const AWAY_MIN: Span = Span::seconds(60);
/// After this time a lost node is no part of the cluster any more.
const GIVEN_UP: Span = Span::seconds(900);
/// The cluster is unhealthy without one in so many of its nodes.
const NODES_PER_LOSS: u32 = 10;

/// The cause for which a cluster is unhealthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Absence {
    /// Voters that are away.
    pub voters: u32,
    /// Nodes with work or capacity that are lost.
    pub lost: u32,
    /// All nodes, these included.
    pub nodes: u32,
}

impl fmt::Display for Absence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { voters, lost, nodes } = self;
        write!(f, "voters away: {voters}; nodes lost: {lost} of {nodes}")
    }
}

/// The replicated part.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Health {
    /// `None` while the cluster is healthy.
    pub(crate) absence: Option<Absence>,
    /// The nodes that were lost and have not returned, each with the time.
    pub(crate) lost: BTreeMap<NodeId, Moment>,
}

impl Health {
    pub(crate) const fn holds_back(&self, priority: u8) -> bool {
        self.absence.is_some() && priority < CRITICAL_PRIORITY_MIN
    }

    /// The cause for which the cluster is unhealthy now. An unhealthy one does not wait for [`AWAY_MIN`], since a new leader has
    /// just begun to watch the voters.
    pub(crate) fn judge(
        &self,
        present: usize,
        voters_away: &[Span],
        now: Moment,
    ) -> Option<Absence> {
        let least = if self.absence.is_some() { Span(0) } else { AWAY_MIN };
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let ages = || self.lost.values().map(|at| now.since(*at)).filter(|age| *age < GIVEN_UP);
        let voters = count(voters_away.iter().filter(|away| **away >= least).count());
        let lost = count(ages().filter(|age| *age >= least).count());
        let nodes = count(present + ages().count());
        let is_unhealthy = voters > 0 || lost > 0 && lost.saturating_mul(NODES_PER_LOSS) >= nodes;
        is_unhealthy.then_some(Absence { voters, lost, nodes })
    }
}
