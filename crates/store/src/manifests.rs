//! Remembers which blobs the backups of one cluster need. Manifests never change, so each is read at most once.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_spec::data::BlobId;
use ringrift_spec::time::Moment;

/// The manifests that were read or written so far. They have most blobs in common, so it keeps one entry for each blob.
#[derive(Debug, Default)]
pub struct KnownManifests {
    backups: BTreeSet<Moment>,
    /// The first and the last backup that name a blob. All between them count as naming it, which at worst delays a deletion.
    spans: BTreeMap<BlobId, (Moment, Moment)>,
}

impl KnownManifests {
    /// Adds the blobs of the backup of this time.
    pub fn add(&mut self, created: Moment, blobs: &BTreeSet<BlobId>) {
        self.backups.insert(created);
        for id in blobs {
            let (first, last) = self.spans.entry(*id).or_insert((created, created));
            *first = created.min(*first);
            *last = created.max(*last);
        }
    }

    /// Forgets all other backups.
    pub(super) fn retain(&mut self, existing: &BTreeSet<Moment>) {
        self.backups.retain(|created| existing.contains(created));
        self.spans.retain(|_, (first, last)| self.backups.range(*first..=*last).next().is_some());
    }

    pub(super) fn has(&self, created: Moment) -> bool {
        self.backups.contains(&created)
    }

    pub(super) fn needs(&self, id: BlobId) -> bool {
        self.spans.contains_key(&id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each bit of a set stands for one of four backups. Blob `n` is in the backups of set `n`.
    #[test]
    fn a_blob_is_needed_while_any_backup_names_it() {
        let blob = |set: u8| BlobId([set; 32]);
        let has = |set: u8, backup: u64| (set >> backup) & 1 == 1;
        for existing in 0..16 {
            let mut known = KnownManifests::default();
            for backup in [2, 0, 3, 1] {
                let blobs = (0..16).filter(|set| has(*set, backup)).map(blob).collect();
                known.add(Moment(backup), &blobs);
            }
            known.retain(&(0..4).filter(|backup| has(existing, *backup)).map(Moment).collect());
            for set in 0..16 {
                let is_named = set & existing != 0;
                let has_gap = [0b0101, 0b1001, 0b1010, 0b1011, 0b1101].contains(&set);
                if is_named || !has_gap {
                    assert_eq!(known.needs(blob(set)), is_named, "{set:04b} in {existing:04b}");
                }
            }
        }
    }
}
