//! Notices a second writer under this cluster's id, such as an agent that runs on a copy of a voter's disk.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail};
use ringrift_cluster::blobs::archiving;
use ringrift_core::time::Moment;
use ringrift_store::BackupName;

use super::{Archive, Concern};
use crate::leader::change_data;

/// The times of the backups in the cluster's directory.
pub(in crate::leader::archiver) struct Backups {
    pub(in crate::leader::archiver) all: BTreeSet<Moment>,
    /// Those that this cluster did not write.
    pub(in crate::leader::archiver) foreign: BTreeSet<Moment>,
    is_marked: bool,
}

impl Archive<'_> {
    /// Lists the backups, and raises or ends the alarm for foreign ones.
    pub(in crate::leader::archiver) async fn backups(&self) -> Result<Backups> {
        let (names, marked) = self.bucket.backups_and_mark(&self.cluster).await?;
        let all = BTreeSet::from_iter(names.iter().map(|name| name.created));
        // A new leader may not have applied its predecessor's last announcement yet.
        self.consensus.barrier().await?;
        let foreign = archiving::foreign_backups(&self.catalog(), &all, marked);
        self.problems.note(Concern::Rival, self.refuse(&foreign));
        Ok(Backups { all, foreign, is_marked: marked.is_some() })
    }

    /// Records in the log that this cluster is about to write a backup.
    pub(super) async fn announce(&self, name: &BackupName, backups: &Backups) -> Result<()> {
        let announcement = archiving::announcement(&self.catalog(), &backups.all, name.created);
        change_data(self.consensus, vec![announcement]).await?;
        // A cluster below format 12 has no announcements.
        if !backups.is_marked && self.catalog().own_backups().contains(&name.created) {
            self.bucket.mark(name).await.context("cannot write a backup")?;
        }
        Ok(())
    }

    fn refuse(&self, foreign: &BTreeSet<Moment>) -> Result<()> {
        let Some(created) = foreign.first().copied() else { return Ok(()) };
        let first = BackupName { cluster: self.cluster.clone(), created };
        bail!(
            "a copy of this cluster has written backups with another history, beginning with {first}, so nothing is deleted. \
             Stop the agents that run on a copied data directory, and then move {}/backups out of the store",
            self.cluster
        )
    }
}
