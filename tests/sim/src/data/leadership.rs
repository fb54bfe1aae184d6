//! Leaders that fail, and majorities that are lost.

use std::collections::BTreeSet;

use ringrift_core::id::NodeId;
use ringrift_core::time::Moment;

use super::nodes::Host;
use super::{Checked, FAULTS_END, Fleet, TICK};

impl Fleet {
    /// The lasting nodes vote. Without any, one worker does.
    pub(super) fn voters(&self) -> BTreeSet<NodeId> {
        let lasting = self.hosts_where(|host| host.is_lasting);
        if lasting.is_empty() {
            return self.hosts_where(|host| host.departure.is_none()).into_iter().take(1).collect();
        }
        lasting
    }

    /// The election takes a tick, which tasks outlive.
    pub(super) fn fail_leader(&mut self) {
        self.leaderless_until = Some(self.now.after(TICK));
    }

    /// Most voters or all go away. Tasks lose their leases, so the `rentals` among the workers are idle and want to leave.
    pub(super) fn lose_majority(&mut self, rentals: &BTreeSet<NodeId>, until: Moment) -> Checked {
        let until = until.min(FAULTS_END);
        let mut voters = Vec::from_iter(self.voters());
        if voters.len() > 1 && self.chance.per_mille(750) {
            voters.swap_remove(self.chance.below(voters.len()));
        }
        self.begin_departures(rentals, self.now);
        for worker in self.hosts_where(|host| host.attempt.is_some()) {
            self.end_attempt(&worker)?;
        }
        for voter in &voters {
            self.cut_off(voter, until)?;
        }
        self.leaderless_until = Some(until);
        Ok(())
    }

    /// The new leader knows only the log. Absent voters may never return, if the cluster goes on from a survivor.
    pub(super) fn elect(&mut self) -> Checked {
        self.leaderless_until = None;
        self.troubled_at = self.now;
        self.looked_at = self.now;
        self.was_alive = self.hosts_where(Host::is_present);
        self.store.change_leader();
        if self.chance.per_mille(300) {
            for voter in self.hosts_where(|host| host.is_lasting && !host.is_present()) {
                self.replace_host(&voter)?;
            }
        }
        Ok(())
    }
}
