//! Decides whether a node may leave with its blobs, and whom it asks to keep them.
//!
//! A record is not enough while somebody can be asked: its holder may have died, and its object may have been deleted. So a
//! blob counts as handed over only when a living node that stays, or the object store, has confirmed it. Only a node whose whole
//! cluster is gone goes by what it [last saw](super::last_seen).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;

use super::last_seen::{LastSeen, OnRecord};

/// An older confirmation is asked for again before the exit, since a drain may take hours.
pub const CONFIRMATION_TTL: Duration = Duration::from_secs(60);

/// The cluster as a leaving node sees it now.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Surroundings {
    /// The voters, as a replica has last named them; empty if none has.
    pub voters: BTreeSet<NodeId>,
    /// The other nodes that are known to be alive.
    pub alive: BTreeMap<NodeId, LivingNode>,
    /// Whether a replica is suspected, and so may be alive too.
    pub suspects_replica: bool,
}

/// A node that is known to be alive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LivingNode {
    /// It grows with each start of its agent, which may come back with an empty disk.
    pub generation: u64,
    /// Whether it has a copy of the log, from which the cluster could be restored.
    pub is_replica: bool,
}

/// How much of a cluster is left, for a node that does not vote.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quorum {
    /// A leader can be expected.
    Majority,
    /// Replicas live, but they cannot elect a leader.
    Minority,
    /// No replica lives.
    Gone,
}

/// The confirmed fate of a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Confirmation {
    /// A node has it, and was not leaving afterwards.
    Node {
        /// Its name.
        node: NodeId,
        /// Its [`LivingNode::generation`] before it was asked.
        generation: u64,
    },
    /// The object store has it.
    Stored,
    /// The leader does not know it, so it needs no copy.
    Forgotten,
}

/// A place that is asked to keep a blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Keeper {
    /// A node, which fetches the blob unless it has it.
    Node(NodeId),
    /// The object store, through the leader.
    Store,
    /// The object store, through a surviving replica.
    StoreThrough(NodeId),
}

/// The steps that hand one blob over.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandoverPlan {
    /// Whether the node must first tell the catalog of its copy, since the others find it there.
    pub must_report: bool,
    /// The places to ask, in order.
    pub keepers: Vec<Keeper>,
}

/// The replies that a leaving node has got.
#[derive(Debug, Default)]
pub struct Handover {
    /// With the monotonic time of each.
    confirmed: BTreeMap<BlobId, (Confirmation, Duration)>,
    /// The nodes that have said in this pass that they leave too.
    leaving: BTreeSet<NodeId>,
}

impl Surroundings {
    /// How much of the cluster is left.
    #[must_use]
    pub fn quorum(&self) -> Quorum {
        let living_voters =
            self.voters.iter().filter(|voter| self.alive.contains_key(*voter)).count();
        if self.replicas().next().is_none() {
            if self.suspects_replica { Quorum::Minority } else { Quorum::Gone }
        } else if !self.voters.is_empty() && living_voters * 2 <= self.voters.len() {
            Quorum::Minority
        } else {
            Quorum::Majority
        }
    }

    fn replicas(&self) -> impl Iterator<Item = &NodeId> {
        self.alive.iter().filter(|(_, living)| living.is_replica).map(|(node, _)| node)
    }

    /// Plans the handover of a blob of `leaver`; `None` if the cluster has forgotten it. `reply` is that of the leader. Without
    /// one, it goes by `was_stored`. A store that has failed is asked last, since it might cost each blob its whole timeout.
    #[must_use]
    pub fn plan(
        &self,
        leaver: &NodeId,
        id: BlobId,
        reply: Option<OnRecord>,
        was_stored: bool,
        has_store_failed: bool,
    ) -> Option<HandoverPlan> {
        let has_leader = reply.is_some();
        let (is_stored, holders) = match reply {
            Some(OnRecord::Forgotten) => return None,
            Some(OnRecord::Copies { is_stored, holders }) => (is_stored, holders),
            Some(OnRecord::Unreported) => (false, BTreeSet::new()),
            None => (was_stored, BTreeSet::new()),
        };
        Some(HandoverPlan {
            must_report: has_leader && !holders.contains(leaver),
            keepers: self.keepers(id, &holders, is_stored && !has_store_failed),
        })
    }

    fn keepers(&self, id: BlobId, holders: &BTreeSet<NodeId>, is_stored: bool) -> Vec<Keeper> {
        let mut keepers = Vec::new();
        match self.quorum() {
            Quorum::Majority => {
                let mut nodes = Vec::from_iter(self.alive.keys().cloned());
                id.rank(&mut nodes);
                // Replicas tend to stay longest.
                nodes.sort_by_key(|node| !self.alive[node].is_replica);
                let (with_copy, without): (Vec<_>, Vec<_>) =
                    nodes.into_iter().partition(|node| holders.contains(node));
                // Places that need no transfer come first. A look at the store is cheapest, since a node hashes its copy.
                if is_stored {
                    keepers.push(Keeper::Store);
                }
                keepers.extend(with_copy.into_iter().map(Keeper::Node));
                keepers.extend(without.into_iter().map(Keeper::Node));
                if !is_stored {
                    keepers.push(Keeper::Store);
                }
            }
            // No leader would make a client's copy safe later.
            Quorum::Minority => {
                let mut survivors = Vec::from_iter(self.replicas().cloned());
                survivors.sort_by_key(|node| !self.voters.contains(node));
                keepers.extend(survivors.iter().cloned().map(Keeper::Node));
                keepers.extend(survivors.into_iter().map(Keeper::StoreThrough));
                if is_stored {
                    keepers.sort_by_key(|keeper| matches!(keeper, Keeper::Node(_)));
                }
            }
            Quorum::Gone => {}
        }
        keepers
    }
}

impl Handover {
    /// Begins a pass over all blobs. The one before the exit has old confirmations renewed, if anybody is left to do that.
    pub fn begin_pass(&mut self, around: &Surroundings, is_last: bool, now: Duration) {
        self.leaving.clear();
        if is_last && around.quorum() != Quorum::Gone {
            self.confirmed.retain(|_, (_, at)| now < *at + CONFIRMATION_TTL);
        }
    }

    /// Records that a blob is kept.
    pub fn confirm(&mut self, id: BlobId, confirmation: Confirmation, now: Duration) {
        self.confirmed.insert(id, (confirmation, now));
    }

    /// Records that a node leaves too.
    pub fn note_leaving(&mut self, node: NodeId) {
        self.leaving.insert(node);
    }

    /// Whether a node may leave with the blobs on its disk.
    ///
    /// # Errors
    /// The blobs that might be lost with it. Those that it has never seen safe are first, in case its time runs out.
    pub fn may_leave(
        &self,
        on_disk: &BTreeSet<BlobId>,
        around: &Surroundings,
        last_seen: &LastSeen,
    ) -> Result<(), Vec<BlobId>> {
        let mut quorum = around.quorum();
        // Survivors that all leave would wait for each other for ever.
        let do_all_leave =
            !around.suspects_replica && around.replicas().all(|node| self.leaving.contains(node));
        if quorum == Quorum::Minority && do_all_leave {
            quorum = Quorum::Gone;
        }
        let is_kept = |id: &BlobId| match quorum {
            Quorum::Majority => self.is_confirmed(id, around, quorum),
            Quorum::Minority => {
                self.is_confirmed(id, around, quorum) || last_seen.was_forgotten(id)
            }
            Quorum::Gone => {
                self.confirmed.contains_key(id)
                    || last_seen.was_safe(id)
                    || last_seen.was_forgotten(id)
            }
        };
        let mut endangered = Vec::from_iter(on_disk.iter().copied().filter(|id| !is_kept(id)));
        endangered.sort_by_cached_key(|id| last_seen.was_safe(id));
        if endangered.is_empty() { Ok(()) } else { Err(endangered) }
    }

    /// Whether a blob has a confirmation that still holds.
    fn is_confirmed(&self, id: &BlobId, around: &Surroundings, quorum: Quorum) -> bool {
        let Some((confirmation, _)) = self.confirmed.get(id) else { return false };
        match confirmation {
            Confirmation::Stored | Confirmation::Forgotten => true,
            Confirmation::Node { node, generation } => {
                let Some(living) = around.alive.get(node) else { return false };
                living.generation == *generation
                    && (living.is_replica || quorum == Quorum::Majority)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BLOB: BlobId = BlobId([1; 32]);

    fn node(letter: char) -> NodeId {
        letter.to_string().parse().unwrap()
    }

    fn nodes(letters: &str) -> BTreeSet<NodeId> {
        letters.chars().map(node).collect()
    }

    /// A, B and C vote, L and M are learners, and small letters are clients.
    fn around(alive: &str) -> Surroundings {
        let living = |letter: char| {
            (node(letter), LivingNode { generation: 1, is_replica: letter.is_uppercase() })
        };
        Surroundings {
            voters: nodes("ABC"),
            alive: alive.chars().map(living).collect(),
            suspects_replica: false,
        }
    }

    /// A and B are lasting, and `$` is the store.
    fn seen_on(places: &str) -> LastSeen {
        let mut seen = LastSeen::default();
        seen.set_lasting(nodes("AB"));
        let reply = OnRecord::Copies {
            is_stored: places.contains('$'),
            holders: nodes(&places.replace('$', "")),
        };
        seen.learn(BLOB, reply, Duration::ZERO);
        seen
    }

    fn confirmed_by(place: Option<char>) -> Handover {
        let mut handover = Handover::default();
        match place {
            Some('$') => handover.confirm(BLOB, Confirmation::Stored, Duration::ZERO),
            Some(letter) => handover.confirm(
                BLOB,
                Confirmation::Node { node: node(letter), generation: 1 },
                Duration::ZERO,
            ),
            None => {}
        }
        handover
    }

    fn may_leave(handover: &Handover, around: &Surroundings, seen: &LastSeen) -> bool {
        handover.may_leave(&[BLOB].into(), around, seen).is_ok()
    }

    #[test]
    fn while_a_replica_lives_only_a_confirmation_by_the_living_or_the_store_counts() {
        for alive in ["ABCx", "ABx", "BC", "Ax", "C", "Lx"] {
            let has_majority = alive.matches(['A', 'B', 'C']).count() >= 2;
            for seen in ["", "A", "C", "x", "$", "AB$"] {
                for place in [None, Some('A'), Some('C'), Some('L'), Some('x'), Some('$')] {
                    let expected = match place {
                        None => false,
                        Some('$') => true,
                        Some('x') => alive.contains('x') && has_majority,
                        Some(replica) => alive.contains(replica),
                    };
                    let found = may_leave(&confirmed_by(place), &around(alive), &seen_on(seen));
                    assert_eq!(
                        found, expected,
                        "alive {alive}, seen on {seen}, confirmed by {place:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn without_any_replica_a_node_goes_by_what_it_last_saw() {
        for (seen, expected) in [("", false), ("x", false), ("C", false), ("A", true), ("$", true)]
        {
            assert_eq!(
                may_leave(&Handover::default(), &around("x"), &seen_on(seen)),
                expected,
                "{seen}"
            );
        }
        assert!(may_leave(&confirmed_by(Some('C')), &around(""), &seen_on("")));
        let unsure = Surroundings { suspects_replica: true, ..around("") };
        assert!(!may_leave(&Handover::default(), &unsure, &seen_on("A")));
    }

    #[test]
    fn blobs_that_were_never_seen_safe_are_handed_over_first() {
        let only_here = BlobId([2; 32]);
        let refusal =
            Handover::default().may_leave(&[BLOB, only_here].into(), &around("ABC"), &seen_on("$"));
        assert_eq!(refusal, Err([only_here, BLOB].into()));
    }

    #[test]
    fn a_keeper_that_has_restarted_is_asked_again() {
        let mut restarted = around("ABC");
        restarted.alive.get_mut(&node('A')).unwrap().generation = 2;
        assert!(!may_leave(&confirmed_by(Some('A')), &restarted, &seen_on("A")));
    }

    #[test]
    fn old_confirmations_are_renewed_before_the_exit_if_that_is_possible() {
        for (alive, is_last, expected) in
            [("ABC", false, true), ("ABC", true, false), ("", true, true)]
        {
            let mut handover = confirmed_by(Some('$'));
            handover.begin_pass(&around(alive), is_last, CONFIRMATION_TTL);
            assert_eq!(
                may_leave(&handover, &around(alive), &seen_on("")),
                expected,
                "{alive} {is_last}"
            );
        }
    }

    #[test]
    fn survivors_that_all_leave_do_not_wait_for_each_other() {
        let mut handover = Handover::default();
        handover.note_leaving(node('L'));
        assert!(may_leave(&handover, &around("L"), &seen_on("A")));
        assert!(!may_leave(&handover, &around("L"), &seen_on("L")));
        assert!(!may_leave(&handover, &around("LM"), &seen_on("A")));
    }

    #[test]
    fn places_that_have_the_blob_are_asked_first_and_without_a_leader_only_replicas() {
        let asked = |alive: &str, holders: &str, is_stored: bool| {
            let voter = Surroundings { voters: nodes("A"), ..around(alive) };
            let names = voter.keepers(BLOB, &nodes(holders), is_stored).into_iter().map(|keeper| {
                match keeper {
                    Keeper::Node(node) => node.to_string(),
                    Keeper::Store => "$".to_owned(),
                    Keeper::StoreThrough(node) => format!("${node}"),
                }
            });
            Vec::from_iter(names).join(" ")
        };
        assert_eq!(asked("Axy", "x", false), "x A y $");
        assert_eq!(asked("Axy", "x", true), "$ x A y");
        assert_eq!(asked("Lx", "x", false), "L $L");
        assert_eq!(asked("Lx", "x", true), "$L L");
        assert_eq!(asked("x", "x", true), "");
    }
}
