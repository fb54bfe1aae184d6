//! A temporary node's record of the other copies of its blobs. It goes by this record when its whole cluster is gone.

use alloc::collections::{BTreeMap, BTreeSet};
use core::mem;
use core::time::Duration;

use ringrift_core::data::{self, BlobId};
use ringrift_core::id::NodeId;

/// The pause between two questions about a blob grows by this factor, since some blobs never get a safe copy.
const BACKOFF: u32 = 3;
const PAUSE_FIRST: Duration = Duration::from_secs(2);
const PAUSE_MAX: Duration = Duration::from_secs(600);

/// The leader's last replies about the blobs of one node.
#[derive(Debug, Default)]
pub struct LastSeen {
    blobs: BTreeMap<BlobId, Question>,
    lasting: BTreeSet<NodeId>,
    /// The blobs that are not known to be safe or forgotten, by the time of the next question.
    open: BTreeSet<(Duration, BlobId)>,
}

/// The leader's reply about one blob.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OnRecord {
    /// The catalog has it.
    Copies {
        /// Whether the object store has it.
        is_stored: bool,
        /// The nodes that have it.
        holders: BTreeSet<NodeId>,
    },
    /// The catalog lacks it, but its report may still be on its way.
    Unreported,
    /// The cluster has forgotten it.
    Forgotten,
}

#[derive(Debug, Default)]
struct Question {
    reply: Option<OnRecord>,
    ask_at: Duration,
    pause: Duration,
}

impl LastSeen {
    /// Names the nodes on which a copy is safe.
    pub fn set_lasting(&mut self, lasting: BTreeSet<NodeId>) {
        if self.lasting != lasting {
            self.lasting = lasting;
            self.open.clear();
            for (id, question) in mem::take(&mut self.blobs) {
                self.put(id, question);
            }
        }
    }

    /// Starts afresh with blobs that have just arrived, or that another node has handed over.
    pub fn reset(&mut self, blobs: &[BlobId]) {
        for id in blobs {
            self.put(*id, Question::default());
        }
    }

    /// Follows a listing of the disk. Blobs without a reply stay, since they may be newer than the listing.
    pub fn set_blobs(&mut self, on_disk: &BTreeSet<BlobId>) {
        self.blobs.retain(|id, question| on_disk.contains(id) || question.reply.is_none());
        self.open.retain(|(_, id)| self.blobs.contains_key(id));
        for id in on_disk {
            if !self.blobs.contains_key(id) {
                self.put(*id, Question::default());
            }
        }
    }

    /// The blobs to ask the leader about.
    pub fn due(&self, now: Duration) -> impl Iterator<Item = BlobId> {
        self.open.iter().take_while(move |(ask_at, _)| *ask_at <= now).map(|(_, id)| *id)
    }

    /// Records a reply.
    pub fn learn(&mut self, id: BlobId, reply: OnRecord, now: Duration) {
        let last_pause = self.blobs.get(&id).map_or(Duration::ZERO, |question| question.pause);
        let pause = (last_pause * BACKOFF).clamp(PAUSE_FIRST, PAUSE_MAX);
        self.put(id, Question { reply: Some(reply), ask_at: now + pause, pause });
    }

    fn put(&mut self, id: BlobId, question: Question) {
        let ask_at = question.ask_at;
        if let Some(replaced) = self.blobs.insert(id, question) {
            self.open.remove(&(replaced.ask_at, id));
        }
        if !self.was_safe(&id) && !self.was_forgotten(&id) {
            self.open.insert((ask_at, id));
        }
    }

    /// Whether the blob was in the store or on a lasting node.
    #[must_use]
    pub fn was_safe(&self, id: &BlobId) -> bool {
        match self.reply(id) {
            Some(OnRecord::Copies { is_stored, holders }) => {
                data::is_safe(*is_stored, holders, &self.lasting)
            }
            Some(OnRecord::Unreported | OnRecord::Forgotten) | None => false,
        }
    }

    /// Whether the blob was in the store.
    #[must_use]
    pub fn was_stored(&self, id: &BlobId) -> bool {
        matches!(self.reply(id), Some(OnRecord::Copies { is_stored: true, holders: _ }))
    }

    pub(super) fn was_forgotten(&self, id: &BlobId) -> bool {
        self.reply(id) == Some(&OnRecord::Forgotten)
    }

    fn reply(&self, id: &BlobId) -> Option<&OnRecord> {
        self.blobs.get(id)?.reply.as_ref()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_blob_is_asked_about_until_it_is_in_the_store_or_on_a_lasting_node() {
        let mut seen = LastSeen::default();
        let id = BlobId([1; 32]);
        let at = Duration::from_secs;
        let only = |name: &str| BTreeSet::from([name.parse().unwrap()]);
        seen.set_blobs(&[id].into());
        assert!(seen.due(at(0)).eq([id]));
        seen.learn(id, OnRecord::Copies { is_stored: false, holders: only("head") }, at(0));
        assert_eq!(seen.due(at(1)).count(), 0);
        assert_eq!(seen.due(at(2)).count(), 1);
        for (lasting, was_safe) in [("head", true), ("successor", false)] {
            seen.set_lasting(only(lasting));
            assert_eq!(seen.was_safe(&id), was_safe);
        }
        seen.learn(id, OnRecord::Copies { is_stored: true, holders: BTreeSet::new() }, at(2));
        assert!(seen.was_safe(&id));
        assert_eq!(seen.due(at(999)).count(), 0);
        seen.reset(&[id]);
        assert!(!seen.was_safe(&id));
    }
}
