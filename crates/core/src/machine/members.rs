//! The cluster itself: its name, its format, the removed members, and the time of the last change of members.
//!
//! The log itself stores the members. This module keeps the facts that the next leader needs: a removed
//! Raft id must never return.

use alloc::collections::BTreeSet;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::command::{FORMAT_10, FORMAT_12, Refusal, Reply};
use crate::event::Event;
use crate::id::WorkId;
use crate::limits;
use crate::machine::checks::check_text;
use crate::machine::{Machine, invalid};
use crate::queue::item::State;
use crate::time::{Moment, Span};

/// How the members changed. All moments are those of the intention: it is written before the change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Members {
    retired: BTreeSet<u64>,
    changed: Option<Moment>,
    replaced: Option<Replacement>,
}

/// A replacement that the cluster undertook by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replacement {
    /// Raft id of the voter that was given up.
    pub retired: u64,
    /// When.
    pub at: Moment,
}

impl Members {
    /// Whether this raft id went and must not return.
    #[must_use]
    pub fn is_retired(&self, raft_id: u64) -> bool {
        self.retired.contains(&raft_id)
    }

    /// Raft ids that went, so far.
    #[must_use]
    pub fn retired(&self) -> usize {
        self.retired.len()
    }

    /// The time at which a member was last added or removed.
    #[must_use]
    pub const fn changed(&self) -> Option<Moment> {
        self.changed
    }

    /// The last replacement that the cluster undertook by itself.
    #[must_use]
    pub const fn replaced(&self) -> Option<Replacement> {
        self.replaced
    }
}

impl Machine {
    /// How the members changed so far.
    #[must_use]
    pub const fn members(&self) -> &Members {
        &self.facts.members
    }

    /// Starts a new cluster with the state of this one. The mode epoch comes first in the order of tokens
    /// and is raised, so the new cluster's tokens are greater than all tokens of the old one, including
    /// those that the old one still grants. Its time begins at `now`, and never goes back. Leases and locks last as long
    /// from there as they did: between the clusters nobody could renew them.
    ///
    /// # Errors
    /// [`Refusal::Invalid`] when the name is not one, is the old one, or no epoch is left.
    pub fn begin_anew(&mut self, cluster_id: &str, now: Moment) -> Result<(), Refusal> {
        check_text("cluster_id", cluster_id, limits::NAME_BYTES_MAX)?;
        if cluster_id == self.facts.cluster_id {
            return Err(invalid(
                "cluster_id",
                "is the old one; a new cluster needs a name of its own",
            ));
        }
        let next = self.facts.mode_epoch.checked_add(1);
        self.facts.mode_epoch = next.ok_or_else(|| invalid("mode_epoch", "has no successor"))?;
        let former = core::mem::replace(&mut self.facts.cluster_id, cluster_id.to_string());
        if self.facts.format >= FORMAT_10 {
            Arc::make_mut(&mut self.facts.catalog).descend_from(former);
        }
        self.pass_over_usage(now);
        self.pass_over(now.since(self.facts.now));
        self.facts.events.begin_epoch(self.facts.mode_epoch);
        self.record(Event::ClusterNamed { cluster_id: cluster_id.to_string() });
        // Raft ids of the old cluster have no meaning in the new one.
        self.facts.members = Members::default();
        Ok(())
    }

    /// Lets time pass in which no lease and no lock grows older.
    fn pass_over(&mut self, gap: Span) {
        let held = self.facts.items.values().filter(|item| item.state.lease().is_some());
        for id in held.map(|item| item.id).collect::<Vec<WorkId>>() {
            self.alter(id, |item| {
                if let State::Claimed(lease) = &mut item.state {
                    lease.deadline = lease.deadline.after(gap);
                    lease.started = lease.started.map(|started| started.after(gap));
                }
            });
        }
        self.index.locks_due.clear();
        for (name, lock) in &mut self.facts.locks {
            lock.expires = lock.expires.after(gap);
            self.index.locks_due.insert((lock.expires, name.clone()));
        }
        self.facts.now = self.facts.now.after(gap);
    }

    pub(super) fn name_cluster(&mut self, cluster_id: &str) -> Result<Reply, Refusal> {
        check_text("cluster_id", cluster_id, limits::NAME_BYTES_MAX)?;
        if self.facts.cluster_id.is_empty() {
            self.facts.cluster_id = String::from(cluster_id);
            self.record(Event::ClusterNamed { cluster_id: cluster_id.to_string() });
        } else if self.facts.cluster_id != cluster_id {
            let problem = alloc::format!("is {:?} already", self.facts.cluster_id);
            return Err(invalid("cluster_id", problem));
        }
        Ok(Reply::Done)
    }

    /// The format that all members know: entries, snapshots and messages use no newer one.
    #[must_use]
    pub const fn format(&self) -> u16 {
        // `u16::max` is not `const`.
        if self.facts.format == 0 { 1 } else { self.facts.format }
    }

    pub(super) fn raise_format(&mut self, format: u16) -> Reply {
        self.note_placement(format);
        let begins_accounts = self.facts.format < FORMAT_12 && format >= FORMAT_12;
        self.facts.format = self.facts.format.max(format);
        if begins_accounts {
            self.open_all_holdings();
        }
        self.migrate_checkpoints();
        Reply::Done
    }

    pub(super) fn change_members(
        &mut self,
        retired: Option<u64>,
        automatic: bool,
    ) -> Result<Reply, Refusal> {
        let now = self.facts.now;
        // A machine that was only away may join again, and endless replacements must not fill the set.
        let may_return = automatic && self.facts.format >= FORMAT_10;
        let members = &mut self.facts.members;
        if !may_return && let Some(raft_id) = retired {
            let full = members.retired.len() >= limits::MEMBERS_RETIRED_MAX;
            if full && !members.retired.contains(&raft_id) {
                let most = limits::MEMBERS_RETIRED_MAX;
                let problem = alloc::format!(
                    "is one more than the {most} that are remembered; begin a new cluster from a backup"
                );
                return Err(invalid("retired", problem));
            }
            members.retired.insert(raft_id);
        }
        if automatic && let Some(retired) = retired {
            members.replaced = Some(Replacement { retired, at: now });
        }
        members.changed = Some(now);
        self.record(Event::MembersChanged { retired, automatic });
        Ok(Reply::Done)
    }
}

impl Replacement {
    /// How long ago it was undertaken.
    #[must_use]
    pub const fn age(self, now: Moment) -> Span {
        now.since(self.at)
    }
}
