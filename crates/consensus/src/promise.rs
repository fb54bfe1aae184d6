//! Promises: members remember the votes and entries that the others confirmed, to detect a disk that has
//! lost some of them.
//!
//! Example: the leader of term 3 remembers that this agent confirmed entry 350. After a restart, the log
//! here ends with entry 141 of term 3. So this agent gives up its Raft id, keeps the log as if it were a
//! new member, and joins again. The leader replaces the old Raft id.
//!
//! A voter confirms votes and entries when they are on its disk, and the other members rely on this. They
//! can get lost if the machine is restored from an image, if the disk lied about a flush, or if a file was
//! truncated, and the disk itself does not show it. Such a voter must not vote: it could elect a leader
//! that lacks entries which this voter helped to commit.
//!
//! Therefore every member remembers the last promise of each other member and repeats it in its greeting,
//! and a starting member asks all others before it takes part.
//!
//! With two voters, neither can be replaced. The other one has every committed entry, and it becomes the
//! leader, since it never votes for a shorter log. It begins a new term, in which it sends the missing
//! entries again.
//!
//! The promises are only in memory. If the leader dies too, two members have failed at the same time, which
//! three voters do not survive anyway.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use ringrift_core::id::NodeId;
use serde::{Deserialize, Serialize};

use crate::type_config::{LeaderId, LogId, Membership};

/// Largest number of members whose promises are remembered: far more than a cluster has. Beyond it the
/// oldest promise is forgotten.
const MEMBERS_MAX: usize = 64;
/// Smallest number of voters with which one can be replaced: the others must be a majority.
const VOTERS_SPARE_ONE_MIN: usize = 3;

/// The votes and entries that a member has confirmed.
///
/// Promises only increase, compared in the order of the fields. The vote is first, since a later leader may
/// remove entries that were confirmed to an earlier one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Promise {
    /// The leader that it voted for or followed.
    pub(super) vote: Option<LeaderId>,
    /// The last entry that it confirmed to that leader.
    pub(super) last: Option<LogId>,
}

impl Promise {
    pub(super) const fn under(vote: LeaderId, last: Option<LogId>) -> Self {
        Self { vote: Some(vote), last }
    }
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let index = self.last.map_or(0, |last| last.index);
        let term = self.vote.map_or(0, |vote| vote.term);
        write!(f, "entry {index} and a vote in term {term}")
    }
}

/// The last promise that each member gave to this process.
#[derive(Debug, Default)]
pub(super) struct Promises(Mutex<BTreeMap<u64, Promise>>);

impl Promises {
    // No code panics while it holds this lock.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Promise>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores a promise. Responses may arrive in the wrong order, so the greatest promise counts.
    pub(super) fn note(&self, raft_id: u64, promise: Promise) {
        let mut given = self.lock();
        if let Some(known) = given.get_mut(&raft_id) {
            *known = promise.max(*known);
            return;
        }
        if given.len() >= MEMBERS_MAX {
            let oldest = given.iter().min_by_key(|(_, promise)| **promise).map(|(id, _)| *id);
            oldest.and_then(|oldest| given.remove(&oldest));
        }
        given.insert(raft_id, promise);
    }

    pub(super) fn of(&self, raft_id: u64) -> Option<Promise> {
        self.lock().get(&raft_id).copied()
    }
}

/// Whether this member can be replaced: the other voters must be a majority.
pub(super) fn can_be_replaced(membership: &Membership, raft_id: u64) -> bool {
    let of_set =
        |voters: &BTreeSet<u64>| !voters.contains(&raft_id) || voters.len() >= VOTERS_SPARE_ONE_MIN;
    membership.get_node(&raft_id).is_some() && membership.get_joint_config().iter().all(of_set)
}

/// A promise that the disk of this agent does not hold.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("this agent promised {promised} to {told_by}, and its disk holds {held}")]
pub struct Forgotten {
    /// The member that remembers it.
    told_by: NodeId,
    // Boxed, to keep the error type small.
    promised: Box<Promise>,
    held: Box<Promise>,
}

impl Forgotten {
    pub(super) fn promised(&self) -> Promise {
        *self.promised
    }

    /// Compares the promise that a member remembers with this agent's disk.
    pub(super) fn between(told_by: &NodeId, told: Option<Promise>, held: Promise) -> Option<Self> {
        let promised = told.filter(|promised| *promised > held)?;
        let promised = Box::new(promised);
        let held = Box::new(held);
        Some(Self { told_by: told_by.clone(), promised, held })
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId as _;

    use super::*;
    use crate::Member;

    fn promise(term: u64, entry: Option<(u64, u64)>) -> Promise {
        let last = entry.map(|(term, index)| LogId::new(LeaderId::new(term, 7), index));
        Promise::under(LeaderId::new(term, 7), last)
    }

    fn forgot(told: Promise, held: Promise) -> bool {
        Forgotten::between(&"a".parse().unwrap(), Some(told), held).is_some()
    }

    #[test]
    fn a_lost_vote_and_lost_entries_of_the_same_leader_are_noticed() {
        let held = promise(3, Some((3, 141)));
        assert!(forgot(promise(3, Some((3, 350))), held), "entries are gone");
        assert!(forgot(promise(4, None), held), "a vote is gone");
        assert!(!forgot(promise(3, Some((3, 141))), held), "all of it is there");
        assert!(!forgot(promise(3, None), held));
        assert!(!forgot(promise(2, Some((2, 350))), held), "a later leader cut the log back");
        assert!(forgot(promise(1, None), Promise::default()), "an empty disk holds nothing");
    }

    #[test]
    fn the_greatest_promise_counts_and_the_oldest_is_forgotten_first() {
        let promises = Promises::default();
        promises.note(1, promise(3, Some((3, 9))));
        promises.note(1, promise(3, Some((3, 8))));
        assert_eq!(promises.of(1), Some(promise(3, Some((3, 9)))));
        for raft_id in 2..=MEMBERS_MAX as u64 + 1 {
            promises.note(raft_id, promise(4, None));
        }
        assert_eq!(promises.of(1), None);
        assert!(promises.of(2).is_some());
        assert_eq!(promises.lock().len(), MEMBERS_MAX);
    }

    #[test]
    fn one_of_three_voters_can_be_replaced_and_one_of_two_cannot() {
        let member = Member {
            node_id: "a".parse().unwrap(),
            raft_address: "a.invalid:1".to_owned(),
            http_address: "a.invalid:2".to_owned(),
            zone: None,
        };
        let of = |sets: &[&[u64]]| {
            let sets: Vec<BTreeSet<u64>> =
                sets.iter().map(|set| set.iter().copied().collect()).collect();
            let nodes: BTreeMap<u64, Member> = (1..=4).map(|id| (id, member.clone())).collect();
            Membership::new(None, openraft::Membership::new(sets, nodes).unwrap())
        };
        assert!(can_be_replaced(&of(&[&[1, 2, 3]]), 1));
        assert!(!can_be_replaced(&of(&[&[1, 2]]), 1));
        assert!(can_be_replaced(&of(&[&[1, 2]]), 4), "a learner");
        assert!(!can_be_replaced(&of(&[&[1, 2], &[1, 2, 3]]), 1), "two voters become three");
        assert!(!can_be_replaced(&of(&[&[1, 2, 3]]), 9), "a stranger");
    }
}
