//! Fills a data directory from a backup in a file or in the object store.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufReader, Seek as _, Write as _};

use futures::TryStreamExt as _;
use futures::future::BoxFuture;
use ringrift_blobs::data::unpack_blobs;
use ringrift_blobs::origin;
use ringrift_consensus::restore;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_core::time::Moment;
use ringrift_net::peers::Peers;
use ringrift_store::{Bucket, Chosen};
use ringrift_system::data_dir::DataDir;
use ringrift_wire::backup::{BackupError, Reader};

use super::search::finds_cluster;
use super::{BlobCounts, Refused, RestoredCluster};
use crate::cluster::join::drawn_cluster_id;
use crate::settings::config::Config;

/// Carries out `--restore`, unless this agent or one that it joins is part of a cluster.
pub fn at_start<'a>(
    config: &'a Config,
    directory: &'a DataDir,
    node_id: &'a NodeId,
    peers: &'a Peers,
) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        let Some(bucket) = &config.store.bucket else { return Ok(()) };
        let has_replica = restore::copy_in(directory.path()).is_some();
        if has_replica || finds_cluster(config, peers).await? {
            tracing::info!(
                "--restore has no effect, since the data directory has a log or --join leads to a cluster"
            );
            return Ok(());
        }
        let wanted = config.store.backup.as_deref();
        let now = peers.authenticator().clock().wall();
        let cluster = from_store(bucket, wanted, directory, node_id.clone(), now).await?;
        cluster.print_summary();
        Ok(())
    })
}

/// The blobs stay in the store until a node needs them.
pub(super) async fn from_store(
    bucket: &Bucket,
    wanted: Option<&str>,
    directory: &DataDir,
    node_id: NodeId,
    now: Moment,
) -> Result<RestoredCluster, Refused> {
    let download = async {
        let Chosen { name, stored } = bucket.choose(wanted).await?;
        let path = directory.path().join("backup.partial");
        let mut file =
            File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
        // Without a name, it leaves nothing behind.
        fs::remove_file(&path)?;
        let mut content = bucket.state(&name).await?;
        while let Some(piece) = content.try_next().await? {
            file.write_all(&piece)?;
        }
        io::Result::Ok((file, stored))
    };
    let (file, stored) = download.await.map_err(|source| Refused::of_store(bucket, source))?;
    from_file(file, Some(stored), directory, node_id, now)
}

/// `stored` are the blobs in the store, if the backup comes from there.
pub(super) fn from_file(
    mut file: File,
    stored: Option<BTreeSet<BlobId>>,
    directory: &DataDir,
    node_id: NodeId,
    now: Moment,
) -> Result<RestoredCluster, Refused> {
    file.rewind().map_err(BackupError::Io)?;
    let mut backup = Reader::open(BufReader::new(&file))?;
    let on_disk = unpack_blobs(&mut backup, directory.data())?;
    let head = backup.head().clone();
    let has_blobs = backup.omissions().is_some();
    file.rewind().map_err(BackupError::Io)?;
    let mut blobs = BlobCounts::default();
    let relocate = |machine: &mut Machine| {
        // A backup of the state alone keeps its holders, which gives time to copy their files by hand.
        let knows_blobs = has_blobs || stored.is_some();
        let stored =
            stored.unwrap_or_else(|| machine.catalog().store().blobs.iter().copied().collect());
        if knows_blobs {
            machine.relocate_blobs(&node_id, &on_disk, &stored);
        }
        for id in machine.catalog().blobs().keys() {
            match (on_disk.contains(id), stored.contains(id)) {
                (true, _) => blobs.restored += 1,
                (false, true) => blobs.in_store += 1,
                (false, false) => blobs.absent += 1,
            }
        }
    };
    let data_dir = directory.path().to_owned();
    let cluster_id = drawn_cluster_id()?;
    // The replica comes last, since an agent starts from it. An origin without it names a cluster that never exists.
    origin::write(&data_dir, &cluster_id, Moment(head.created_ms))
        .map_err(|source| Refused::Disk { what: "write in", path: data_dir.clone(), source })?;
    let restored = restore::restore_with(file, &data_dir, &node_id, &cluster_id, now, relocate);
    let restored = restored.map_err(Refused::Restore)?;
    Ok(RestoredCluster { restored, node_id, data_dir, head: Some(head), blobs })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_replica_is_left_without_its_origin() {
        let root = tempfile::tempdir().unwrap();
        let directory = DataDir::open(root.path()).unwrap();
        let try_restore = || {
            let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden/backup-11.bin");
            let backup = File::open(path).unwrap();
            from_file(backup, None, &directory, "a".parse().unwrap(), Moment(0))
        };
        let origin = root.path().join("origin");
        fs::create_dir(&origin).unwrap();
        assert!(matches!(try_restore(), Err(Refused::Disk { .. })));
        assert_eq!(restore::copy_in(root.path()), None);

        fs::remove_dir(&origin).unwrap();
        assert!(try_restore().is_ok());
        assert!(origin.is_file() && restore::copy_in(root.path()).is_some());
    }
}
