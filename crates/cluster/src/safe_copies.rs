//! A temporary node's record of the other copies of its blobs. By it, the node may exit when no leader is left to ask.
//!
//! A copy is safe in the store or on a voter: if the cluster ever returns, it does so from one of them.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use ringrift_core::data::BlobId;

/// The pause between two questions about a blob grows by this factor, since some blobs never get a safe copy.
const BACKOFF: u32 = 3;
const PAUSE_FIRST: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// The leader's last replies about the blobs of one node.
#[derive(Debug, Default)]
pub struct SafeCopies {
    blobs: BTreeMap<BlobId, Copies>,
    /// The voters besides this node.
    pub voters: Vec<String>,
}

#[derive(Debug, Default)]
struct Copies {
    is_stored: bool,
    holders: Vec<String>,
    ask_at: Duration,
    pause: Duration,
}

impl SafeCopies {
    /// Starts afresh with blobs that have just arrived, or that another node has handed over.
    pub fn reset(&mut self, blobs: &[BlobId]) {
        self.blobs.extend(blobs.iter().map(|id| (*id, Copies::default())));
    }

    /// Follows a listing of the disk. Blobs without a reply stay, since they may be newer than the listing.
    pub fn set_blobs(&mut self, on_disk: &BTreeSet<BlobId>) {
        self.blobs.retain(|id, copies| {
            let has_reply = !copies.pause.is_zero();
            on_disk.contains(id) || !has_reply
        });
        for id in on_disk {
            self.blobs.entry(*id).or_default();
        }
    }

    /// The blobs to ask the leader about.
    pub fn due(&self, now: Duration) -> impl Iterator<Item = BlobId> {
        let due = self
            .blobs
            .iter()
            .filter(move |(_, copies)| copies.ask_at <= now && !self.outlive_node(copies));
        due.map(|(id, _)| *id)
    }

    /// Records a reply.
    pub fn learn(&mut self, id: BlobId, is_stored: bool, holders: Vec<String>, now: Duration) {
        let copies = self.blobs.entry(id).or_default();
        let pause = (copies.pause * BACKOFF).clamp(PAUSE_FIRST, PAUSE_MAX);
        *copies = Copies { is_stored, holders, ask_at: now + pause, pause };
    }

    /// Whether the blob is known to outlive this node.
    #[must_use]
    pub fn is_safe(&self, id: &BlobId) -> bool {
        self.blobs.get(id).is_some_and(|copies| self.outlive_node(copies))
    }

    fn outlive_node(&self, copies: &Copies) -> bool {
        copies.is_stored || copies.holders.iter().any(|node| self.voters.contains(node))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_is_safe_in_the_store_or_while_its_holder_votes() {
        let mut copies = SafeCopies::default();
        let id = BlobId([1; 32]);
        let at = Duration::from_secs;
        copies.set_blobs(&[id].into());
        assert!(copies.due(at(0)).eq([id]));
        copies.learn(id, false, vec!["head".into()], at(0));
        assert_eq!([1, 2].map(|now| copies.due(at(now)).count()), [0, 1]);
        for (voter, is_safe) in [("head", true), ("successor", false)] {
            copies.voters = vec![voter.into()];
            assert_eq!(copies.is_safe(&id), is_safe);
        }
        copies.learn(id, true, Vec::new(), at(2));
        assert!(copies.is_safe(&id) && copies.due(at(999)).count() == 0);
        copies.reset(&[id]);
        assert!(!copies.is_safe(&id));
    }
}
