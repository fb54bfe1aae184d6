//! Data by digest: the catalog of the files that nodes hold, and the words by which tasks name them.
//!
//! Example: a task has the argument `ringrift-data:blake3:3f9c...`. Its node looks the digest up in the catalog, fetches the file
//! from gpu-1 and gpu-2, and puts its path in the place of the argument. The bytes of a blob never pass through the log.

mod blob_map;
mod grants;
mod holders;
mod parts;
mod retention;
mod safety;
mod stored;
mod wanted;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

pub use ringrift_spec::data::placement::Placement;
pub use ringrift_spec::data::{BlobId, DataWord, DigestRange};
use serde::{Deserialize, Serialize};

pub use self::blob_map::{BlobMap, BlobSet};
use self::holders::Holdings;
pub use self::holders::{Differences, Holders};
use self::parts::Retainers;
use self::retention::Retention;
pub use self::retention::UploadUsage;
use self::safety::Safety;
pub use self::safety::{Alarm, Risk, is_safe};
pub use self::stored::StoreRecord;
pub use self::wanted::WantedList;
use crate::id::{NodeId, Owner, QueueName};
use crate::limits;
use crate::time::Moment;

/// The record of a blob.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Blob {
    /// Its length.
    pub bytes: u64,
    /// Nodes that have it on their disks, at most [`limits::HOLDERS_MAX`]. It is lost without one, unless it is stored.
    pub holders: Holders,
    /// The name that a person gave it. A blob with a name is never cleaned up.
    pub name: Option<String>,
    /// When a node last stored it, or a new run named it.
    pub used: Moment,
}

/// A change of the catalog. A repeat changes nothing. A list has at most [`limits::BATCH_ITEMS_MAX`] blobs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DataChange {
    /// A node has blobs on its disk.
    Hold {
        /// The node.
        node: NodeId,
        /// The blobs with their lengths.
        blobs: Vec<(BlobId, u64)>,
    },
    /// A node has lost blobs. Below format 11 it also stands for [`Self::GiveUp`].
    Lose {
        /// The node.
        node: NodeId,
        /// The blobs.
        blobs: Vec<BlobId>,
    },
    /// Gives a blob a name, or takes it away.
    Name {
        /// The blob.
        blob: BlobId,
        /// Its name from now on.
        name: Option<String>,
    },
    /// Forgets blobs that the leader found no use for. Nodes then delete their files.
    Forget {
        /// The blobs.
        blobs: Vec<BlobId>,
        /// A blob stays if it was used at this time or later, since the leader may not have seen that.
        unused_since: Moment,
    },
    /// Lets a blob retain further parts, which then stay as long as it does.
    Retain {
        /// The blob.
        blob: BlobId,
        /// The parts.
        parts: Vec<BlobId>,
    },
    /// Marks blobs as used, so that they outlast a long upload of others.
    Renew {
        /// The blobs.
        blobs: Vec<BlobId>,
    },
    /// Counts a blob towards the quota of a queue, whose tokens may then read it.
    Charge {
        /// The queue whose token has uploaded it.
        queue: QueueName,
        /// The blob.
        blob: BlobId,
    },
    /// Gives an upload of a queue a name in that queue, or takes it away.
    NameInQueue {
        /// The queue.
        queue: QueueName,
        /// The blob.
        blob: BlobId,
        /// Its name from now on.
        name: Option<String>,
    },
    /// Sets how much the tokens of a queue may upload.
    SetQuota {
        /// The queue.
        queue: QueueName,
        /// The lengths of its uploads together.
        bytes: u64,
    },
    /// Records the leader's object store.
    SetStore {
        /// Its URL or path. With `None`, no blob counts as stored any more.
        location: Option<String>,
    },
    /// The object store has blobs, or lacks them.
    SetStored {
        /// The blobs.
        blobs: Vec<BlobId>,
        /// Whether it has them.
        is_stored: bool,
    },
    /// As [`Self::Lose`], for an absent node that may return with the blobs.
    GiveUp {
        /// The node.
        node: NodeId,
        /// The blobs.
        blobs: Vec<BlobId>,
    },
    /// Names the nodes on which a copy is safe.
    SetLasting {
        /// All of them.
        nodes: BTreeSet<NodeId>,
    },
    /// Keeps blobs that are on their way to the object store. A task's newest pinned checkpoint also stays in its history.
    Pin {
        /// The blobs.
        blobs: Vec<BlobId>,
    },
    /// Releases all pinned blobs.
    Unpin,
    /// Records the leader's findings about data at risk.
    SetAlarm(Alarm),
    /// Begins or ends the isolation of namespaces. At its beginning, each gets the blobs that its runs use.
    Isolate(bool),
    /// Lets an isolated namespace read blobs. They do not count towards its quota.
    Grant {
        /// The namespace.
        scope: QueueName,
        /// The blobs.
        blobs: Vec<BlobId>,
    },
    /// The leader is about to write a backup. One in the store that was never announced has another writer.
    AnnounceBackup {
        /// Its time, which names it.
        created: Moment,
        /// Backups before this time have expired, and are forgotten.
        kept_from: Moment,
    },
    /// The objects of a controller name blobs, or no longer do. Unknown blobs are left out.
    Want {
        /// The installation of the controller.
        owner: Owner,
        /// The blobs. Without any, its list is only renewed.
        blobs: Vec<BlobId>,
        /// Whether they are named.
        is_wanted: bool,
    },
}

/// All blobs of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Catalog {
    blobs: BlobMap<Blob>,
    /// The blobs that neither a node nor the object store has.
    lost: BlobSet,
    #[serde(skip)]
    pub(crate) retention: Retention,
    /// When the cluster reached format 10. Earlier work keeps [`Placement::Whole`].
    #[serde(skip)]
    pub(crate) embeds_since: Moment,
    #[serde(skip)]
    pub(crate) safety: Safety,
    #[serde(skip)]
    pub(crate) grants: grants::BlobGrants,
    #[serde(skip)]
    pub(crate) own_backups: BTreeSet<Moment>,
    #[serde(skip)]
    pub(crate) wanted: BTreeMap<Owner, WantedList>,
    /// This and the next follow from the other fields.
    #[serde(skip)]
    holdings: Holdings,
    #[serde(skip)]
    retainers: Retainers,
}

/// How much a catalog takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CatalogLimits {
    /// See [`limits::BLOBS_MAX`].
    pub blobs: usize,
    /// See [`limits::BLOB_PARTS_MAX`].
    pub parts: usize,
}

impl CatalogLimits {
    /// Those from format 12 on.
    pub const REAL: Self = Self { blobs: limits::BLOBS_MAX, parts: limits::BLOB_PARTS_MAX };
    /// Replicas of earlier releases refuse more, so all must.
    pub(crate) const BELOW_FORMAT_12: Self = Self { blobs: 100_000, parts: 500_000 };
}

impl Catalog {
    /// The records by digest.
    #[must_use]
    pub const fn blobs(&self) -> &BlobMap<Blob> {
        &self.blobs
    }

    /// The blobs that neither a node nor the object store has.
    #[must_use]
    pub const fn lost(&self) -> &BlobSet {
        &self.lost
    }

    /// Computes the fields that a snapshot lacks.
    pub(crate) fn rebuild_index(&mut self) {
        self.holdings = Holdings::of(&mut self.blobs);
        self.retainers = Retainers::of(&self.retention.parts);
    }

    /// Whether both say the same about each blob. It costs almost nothing if one is an unchanged copy of the other.
    pub(crate) fn has_same_blobs(&self, other: &Self) -> bool {
        self.blobs == other.blobs
            && self.retention == other.retention
            && self.wanted == other.wanted
            && self.pinned() == other.pinned()
            && self.lasting() == other.lasting()
    }

    /// Marks a blob as used. Returns false if it is not known.
    pub(crate) fn touch(&mut self, id: &BlobId, now: Moment) -> bool {
        let Some(blob) = self.blobs.get_mut(id) else { return false };
        blob.used = now;
        true
    }

    /// Carries a change out, or returns its problem and changes nothing.
    pub(crate) fn apply(
        &mut self,
        change: &DataChange,
        now: Moment,
        room: CatalogLimits,
    ) -> Result<(), String> {
        let count = match change {
            DataChange::Hold { blobs, node: _ } => blobs.len(),
            DataChange::Lose { blobs, .. }
            | DataChange::GiveUp { blobs, .. }
            | DataChange::Pin { blobs }
            | DataChange::Grant { blobs, .. }
            | DataChange::Retain { parts: blobs, .. }
            | DataChange::Renew { blobs }
            | DataChange::Want { blobs, .. }
            | DataChange::SetStored { blobs, .. }
            | DataChange::Forget { blobs, .. } => blobs.len(),
            DataChange::SetLasting { nodes } => nodes.len(),
            DataChange::Name { .. }
            | DataChange::Unpin
            | DataChange::AnnounceBackup { .. }
            | DataChange::Isolate(_)
            | DataChange::SetAlarm(_)
            | DataChange::Charge { .. }
            | DataChange::SetStore { .. }
            | DataChange::NameInQueue { .. }
            | DataChange::SetQuota { .. } => 1,
        };
        if count > limits::BATCH_ITEMS_MAX {
            return Err(format!("names {count} of at most {} blobs", limits::BATCH_ITEMS_MAX));
        }
        match change {
            DataChange::Hold { node, blobs } => self.hold(node, blobs, now, room.blobs)?,
            DataChange::Lose { node, blobs } => self.lose(node, blobs),
            DataChange::GiveUp { node, blobs } => self.give_up(node, blobs),
            DataChange::SetLasting { nodes } => self.safety.lasting.clone_from(nodes),
            DataChange::Pin { blobs } => self.pin(blobs),
            DataChange::Unpin => self.safety.pinned = BlobSet::default(),
            DataChange::SetAlarm(alarm) => self.safety.alarm = *alarm,
            DataChange::Isolate(is_on) => {
                if *is_on {
                    self.grants.get_or_insert_default();
                } else {
                    self.grants = None;
                }
            }
            DataChange::Grant { scope, blobs } => self.grant(scope, blobs.iter().copied()),
            DataChange::Name { blob, name } => self.rename(blob, None, name.as_ref())?,
            DataChange::Forget { blobs, unused_since } => self.forget(blobs, *unused_since),
            DataChange::Retain { blob, parts } => self.retain(*blob, parts, room.parts)?,
            DataChange::Renew { blobs } => {
                for id in blobs {
                    self.touch(id, now);
                }
            }
            DataChange::Charge { queue, blob } => self.charge(queue, *blob)?,
            DataChange::NameInQueue { queue, blob, name } => {
                self.rename(blob, Some(queue), name.as_ref())?
            }
            DataChange::SetQuota { queue, bytes } => self.set_quota(queue, *bytes)?,
            DataChange::AnnounceBackup { created, kept_from } => {
                self.announce_backup(*created, *kept_from)
            }
            DataChange::Want { owner, blobs, is_wanted } => {
                self.want(owner, blobs, *is_wanted, now)
            }
            DataChange::SetStore { location } => self.set_store(location.as_ref()),
            DataChange::SetStored { blobs, is_stored } => self.set_stored(blobs, *is_stored),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: BlobId = BlobId([0x1f; 32]);
    const B: BlobId = BlobId([2; 32]);

    fn node(name: &str) -> NodeId {
        name.parse().unwrap()
    }

    fn held(holders: &[(&str, BlobId)]) -> Catalog {
        let mut catalog = Catalog::default();
        for (name, id) in holders {
            catalog
                .apply(
                    &DataChange::Hold { node: node(name), blobs: vec![(*id, 5)] },
                    Moment(10),
                    CatalogLimits::REAL,
                )
                .unwrap();
        }
        catalog
    }

    #[test]
    fn a_blob_is_lost_with_its_last_holder_and_found_with_the_next() {
        let mut catalog = held(&[("a", A), ("b", A)]);
        let alive = |names: &[&str]| names.iter().map(|name| node(name)).collect::<BTreeSet<_>>();
        let endangered = |names: &[&str]| catalog.endangered(&alive(names)).count();
        assert_eq!(
            [&["a", "b"][..], &["a", "c"], &["a"], &["c", "d"]].map(endangered),
            [0, 1, 0, 0]
        );
        for (name, lost) in [("a", 0), ("b", 1)] {
            catalog
                .apply(
                    &DataChange::Lose { node: node(name), blobs: vec![A] },
                    Moment(11),
                    CatalogLimits::REAL,
                )
                .unwrap();
            assert_eq!(catalog.lost().len(), lost);
        }
        catalog
            .apply(
                &DataChange::Hold { node: node("c"), blobs: vec![(A, 5)] },
                Moment(12),
                CatalogLimits::REAL,
            )
            .unwrap();
        assert!(catalog.lost().is_empty());
    }

    #[test]
    fn a_blob_that_was_used_or_named_since_the_leader_looked_stays() {
        let third = BlobId([3; 32]);
        let mut catalog = held(&[("a", A), ("a", B), ("a", third)]);
        catalog.touch(&A, Moment(20));
        catalog
            .apply(
                &DataChange::Name { blob: B, name: Some("book".into()) },
                Moment(21),
                CatalogLimits::REAL,
            )
            .unwrap();
        catalog
            .apply(
                &DataChange::Forget { blobs: vec![A, B, third], unused_since: Moment(20) },
                Moment(22),
                CatalogLimits::REAL,
            )
            .unwrap();
        assert_eq!(Vec::from_iter(catalog.blobs().keys()), [&B, &A]);
    }

    #[test]
    fn a_disk_is_compared_with_the_catalog() {
        let unknown = BlobId([3; 32]);
        let found = held(&[("a", A), ("b", B)]).compare(
            &node("a"),
            &[B, unknown].into(),
            DigestRange::default(),
        );
        assert_eq!(
            found,
            Differences { unknown: vec![unknown], unlisted: vec![B], missing: vec![A] }
        );
    }

    #[test]
    fn a_comparison_finds_only_the_missing_blobs_of_its_range() {
        let catalog = held(&[("a", A), ("a", B)]);
        let missing = |after, through| {
            catalog.compare(&node("a"), &BTreeSet::new(), DigestRange { after, through }).missing
        };
        assert_eq!(missing(None, Some(B)), [B]);
        assert_eq!(missing(Some(B), None), [A]);
        assert_eq!(missing(Some(B), Some(B)), []);
    }

    #[test]
    fn copies_spread_over_all_nodes() {
        let mut firsts = BTreeMap::<_, u32>::new();
        for byte in 0..=255 {
            let mut nodes = ["gpu-1", "gpu-2", "gpu-3", "gpu-4"].map(node);
            BlobId([byte; 32]).rank(&mut nodes);
            *firsts.entry(nodes[0].clone()).or_default() += 1;
        }
        assert!(firsts.len() == 4 && firsts.values().all(|count| *count > 32), "{firsts:?}");
    }
}
