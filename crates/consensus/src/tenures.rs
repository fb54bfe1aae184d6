//! The leader's knowledge of how long members stay, and its invitations to clients.
//!
//! This is not in the log: agents repeat their reports, and a new leader has them before any member has
//! been ready for long enough to get a vote.

use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use ringrift_cluster::voters::{Tenure, displaced, has_room};
use ringrift_core::id::{NodeId, ZoneName};

use crate::Consensus;

/// Time for an invited client to join. No other is invited meanwhile, or all would come for one place.
const INVITATION_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Default)]
pub(super) struct Tenures {
    reported: BTreeMap<NodeId, Tenure>,
    /// When the open invitation ends, on the monotonic clock.
    pub(super) invited_until: Duration,
}

/// A place for a new learner.
pub(super) enum Vacancy {
    Free,
    /// That of the learner with this Raft id.
    Of(u64),
}

impl Consensus {
    pub(super) fn tenures(&self) -> MutexGuard<'_, Tenures> {
        self.inner.tenures.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The tenure that a member last reported to this leader. Lasting members report none.
    #[must_use]
    pub fn tenure(&self, node_id: &NodeId) -> Tenure {
        self.tenures().reported.get(node_id).copied().unwrap_or_default()
    }

    /// Records a report, and forgets those of agents that are not members.
    pub fn note_tenure(&self, node_id: &NodeId, tenure: Tenure) {
        let membership = self.membership();
        let mut tenures = self.tenures();
        tenures.reported.retain(|name, _| membership.nodes().any(|(_, it)| it.node_id == *name));
        tenures.reported.insert(node_id.clone(), tenure);
    }

    /// Forgets the reports of the others, which go to another leader from here on.
    pub fn forget_tenures(&self) {
        self.tenures().reported.retain(|name, _| *name == self.inner.this.node_id);
    }

    /// Whether a client should join as a learner; only on the leader. `now` is the monotonic time.
    pub fn invite(&self, tenure: Tenure, zone: Option<&ZoneName>, now: Duration) -> bool {
        let has_place = self.vacancy(tenure, zone).is_some();
        let mut tenures = self.tenures();
        let is_invited = has_place && tenures.invited_until <= now;
        if is_invited {
            tenures.invited_until = now.saturating_add(INVITATION_TIMEOUT);
        }
        is_invited
    }

    pub(super) fn vacancy(&self, tenure: Tenure, zone: Option<&ZoneName>) -> Option<Vacancy> {
        let membership = self.membership();
        let policy = self.inner.voters;
        let learners: Vec<u64> = membership.membership().non_write_voter_ids().collect();
        if has_room(tenure, membership.voter_ids().count(), learners.len(), policy.wanted.get()) {
            return Some(Vacancy::Free);
        }
        let mut members = self.outlook()?.members;
        // The outlook may be older than the last change.
        members.retain(|it| it.votes || learners.contains(&it.raft_id));
        displaced(&policy.rules, &members, tenure, zone).map(|it| Vacancy::Of(it.raft_id))
    }
}
