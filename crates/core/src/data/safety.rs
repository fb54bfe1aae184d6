//! Whether blobs would outlive the nodes that run tasks. A blob is *safe* on a lasting node or in the object store.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_spec::format::FORMAT_12;
use serde::{Deserialize, Serialize};

use super::{BlobId, BlobSet, Catalog};
use crate::id::NodeId;

/// Whether a blob with these copies is safe.
#[must_use]
pub fn is_safe<'a>(
    is_stored: bool,
    holders: impl IntoIterator<Item = &'a NodeId>,
    lasting: &BTreeSet<NodeId>,
) -> bool {
    is_stored || holders.into_iter().any(|holder| lasting.contains(holder))
}

/// The part of the catalog that snapshots have from format 11 on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Safety {
    pub(super) lasting: BTreeSet<NodeId>,
    /// Blobs of which a holder was given up.
    pub(super) may_return: BlobSet,
    pub(super) pinned: BlobSet,
    pub(super) alarm: Alarm,
}

/// The danger to a blob that is not in the object store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Risk {
    /// No living node has it.
    Lost,
    /// One has it.
    OneCopy,
    /// Several have it, but no lasting one.
    Exposed,
}

/// The needed blobs at each [`Risk`], and the state of the backups. With the default, all is well.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alarm {
    /// See [`Risk::Lost`].
    pub lost: u32,
    /// See [`Risk::OneCopy`].
    pub one_copy: u32,
    /// See [`Risk::Exposed`].
    pub exposed: u32,
    /// Whether the store lacks a recent backup.
    pub is_backup_overdue: bool,
}

impl FromIterator<Risk> for Alarm {
    fn from_iter<I: IntoIterator<Item = Risk>>(risks: I) -> Self {
        let mut alarm = Self::default();
        for risk in risks {
            match risk {
                Risk::Lost => alarm.lost += 1,
                Risk::OneCopy => alarm.one_copy += 1,
                Risk::Exposed => alarm.exposed += 1,
            }
        }
        alarm
    }
}

impl Alarm {
    /// Whether it has no finding.
    #[must_use]
    pub const fn is_clear(self) -> bool {
        self.lost == 0 && self.one_copy == 0 && self.exposed == 0 && !self.is_backup_overdue
    }

    /// Whether the change is worth an event: each further loss, a new kind of danger, and the end of all.
    pub(crate) const fn is_news_after(self, old: Self) -> bool {
        self.lost > old.lost
            || self.one_copy > 0 && old.one_copy == 0
            || self.exposed > 0 && old.exposed == 0
            || self.is_backup_overdue && !old.is_backup_overdue
            || self.is_clear() && !old.is_clear()
    }

    /// Its findings, such as `2 blobs lost, 1 blob with one copy`; `None` if it is clear.
    #[must_use]
    pub fn in_words(self) -> Option<String> {
        let Self { lost, one_copy, exposed, is_backup_overdue } = self;
        let counts = [(lost, "lost"), (one_copy, "with one copy"), (exposed, "on no lasting node")];
        let blobs = counts.into_iter().filter(|(count, _)| *count > 0).map(|(count, words)| {
            format!("{count} {} {words}", if count == 1 { "blob" } else { "blobs" })
        });
        let backup = is_backup_overdue.then(|| "the backup is overdue".into());
        (!self.is_clear()).then(|| Vec::from_iter(blobs.chain(backup)).join(", "))
    }
}

impl Catalog {
    /// The lasting nodes, as the leader has recorded them.
    #[must_use]
    pub const fn lasting(&self) -> &BTreeSet<NodeId> {
        &self.safety.lasting
    }

    /// The blobs that are kept for an upload.
    #[must_use]
    pub const fn pinned(&self) -> &BlobSet {
        &self.safety.pinned
    }

    /// The leader's last findings.
    #[must_use]
    pub const fn alarm(&self) -> Alarm {
        self.safety.alarm
    }

    /// The living holders of a blob, and one more if it is in the store.
    #[must_use]
    pub fn copies(&self, id: &BlobId, alive: &BTreeSet<NodeId>) -> usize {
        let holders = self.blobs.get(id).map_or(0, |blob| blob.holders.among(alive).count());
        holders + usize::from(self.store().blobs.contains(id))
    }

    /// Whether the store or one of these nodes has a blob.
    #[must_use]
    pub fn is_safe(&self, id: &BlobId, lasting: &BTreeSet<NodeId>) -> bool {
        let Some(blob) = self.blobs.get(id) else { return false };
        is_safe(self.store().blobs.contains(id), blob.holders.iter(), lasting)
    }

    /// The lost ones among a blob and its parts.
    pub(crate) fn lost_parts(&self, id: BlobId) -> impl Iterator<Item = BlobId> {
        self.parts(&id).chain([id]).filter(|id| self.lost.contains(id))
    }

    /// Whether neither a blob nor any of its parts is lost.
    #[must_use]
    pub fn is_available(&self, id: BlobId) -> bool {
        self.lost_parts(id).next().is_none()
    }

    /// Whether a Training must do without a model or shard. Below format 12, a lost part does not count.
    pub(crate) fn is_lost_to_training(&self, id: BlobId, format: u16) -> bool {
        if format >= FORMAT_12 {
            !self.lost.is_empty() && !self.is_available(id)
        } else {
            self.lost.contains(&id)
        }
    }

    /// Whether absent nodes could bring back all that a blob and its parts lack.
    pub(crate) fn may_return(&self, id: BlobId) -> bool {
        self.lost_parts(id).all(|id| self.safety.may_return.contains(&id))
    }

    pub(super) fn pin(&mut self, blobs: &[BlobId]) {
        for id in blobs.iter().filter(|id| self.blobs.contains_key(id)) {
            self.safety.pinned.insert(*id);
        }
    }

    pub(super) fn give_up(&mut self, node: &NodeId, blobs: &[BlobId]) {
        for id in blobs {
            if self.blobs.get(id).is_some_and(|blob| blob.holders.contains(node)) {
                self.safety.may_return.insert(*id);
            }
        }
        self.lose(node, blobs);
    }
}
