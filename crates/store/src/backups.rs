//! The backups in a store: writing, expiring and choosing them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};
use std::{fmt, io};

use futures::StreamExt as _;
use object_store::ObjectStoreExt as _;
use object_store::path::Path;
use ringrift_spec::data::{BlobId, DigestRange};
use ringrift_spec::time::Moment;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::lineage::{self, History};
use super::{Bucket, Content, KnownManifests, page};

const BACKUPS: &str = "backups";
const STATE: &str = "backup";
const MANIFEST: &str = "json";
const MARK: &str = "announced";

/// Written as `ringrift-1f2e3d4c/2026-12-24T18-00-00.000Z`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupName {
    /// The id of its cluster.
    pub cluster: String,
    /// The backup has all changes up to this time.
    pub created: Moment,
}

/// A time as part of a name. It has no colons, which some network file systems refuse.
pub(crate) fn in_name(moment: Moment) -> String {
    let time = UNIX_EPOCH + Duration::from_millis(moment.0);
    humantime::format_rfc3339_millis(time).to_string().replace(':', "-")
}

impl BackupName {
    fn stem(&self) -> String {
        in_name(self.created)
    }

    fn of_file(cluster: &str, file: &str, extension: &str) -> Option<Self> {
        let (day, time) = file.strip_suffix(extension)?.strip_suffix('.')?.split_once('T')?;
        let time = humantime::parse_rfc3339(&format!("{day}T{}", time.replace('-', ":"))).ok()?;
        let created = Moment(time.duration_since(UNIX_EPOCH).ok()?.as_millis().try_into().ok()?);
        Some(Self { cluster: cluster.to_owned(), created })
    }
}

impl fmt::Display for BackupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.cluster, self.stem())
    }
}

/// A backup counts once this exists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The clusters that its cluster was restored from, the latest first.
    pub ancestors: Vec<String>,
    /// The time of the state that its cluster began with. Agents of format 10 do not write it.
    #[serde(default)]
    pub forked: Option<Moment>,
    /// The newest backup that a copy of its cluster had written under the same id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rival: Option<Moment>,
    /// The blobs that stay as long as the backup does.
    pub blobs: BTreeSet<BlobId>,
}

/// The backup to restore.
#[derive(Debug)]
pub struct Chosen {
    /// Its name.
    pub name: BackupName,
    /// The blobs that the store has for its cluster.
    pub stored: BTreeSet<BlobId>,
}

impl Bucket {
    fn backup_path(&self, name: &BackupName, extension: &str) -> Path {
        self.path(&name.cluster, BACKUPS).join(format!("{}.{extension}", name.stem()))
    }

    async fn names(&self, cluster: &str, extension: &str) -> io::Result<Vec<BackupName>> {
        let files = self.list(cluster, BACKUPS).await?;
        Ok(files.iter().filter_map(|file| BackupName::of_file(cluster, file, extension)).collect())
    }

    /// The complete backups of a cluster, the oldest first.
    pub async fn backups(&self, cluster: &str) -> io::Result<Vec<BackupName>> {
        self.names(cluster, MANIFEST).await
    }

    /// As [`Self::backups`], and by the same listing the time of the earliest [mark](Self::mark).
    pub async fn backups_and_mark(
        &self,
        cluster: &str,
    ) -> io::Result<(Vec<BackupName>, Option<Moment>)> {
        let files = self.list(cluster, BACKUPS).await?;
        let backups = files.iter().filter_map(|file| BackupName::of_file(cluster, file, MANIFEST));
        let mark = files.iter().find_map(|file| BackupName::of_file(cluster, file, MARK));
        Ok((backups.collect(), mark.map(|name| name.created)))
    }

    /// Notes that this backup and all later ones are announced in the log of their writer.
    pub async fn mark(&self, name: &BackupName) -> io::Result<()> {
        self.put(&name.cluster, self.backup_path(name, MARK), 0, futures::stream::empty().boxed())
            .await
    }

    /// The complete backups of all clusters, the oldest first.
    pub async fn all_backups(&self) -> io::Result<Vec<BackupName>> {
        let mut all = Vec::new();
        for cluster in self.clusters().await? {
            all.extend(self.backups(&cluster).await?);
        }
        all.sort_by_key(|name| name.created);
        Ok(all)
    }

    /// Writes a backup whose blobs are all stored.
    pub async fn put_backup(
        &self,
        name: &BackupName,
        state: Content,
        manifest: Arc<Manifest>,
    ) -> io::Result<()> {
        let text = spawn_blocking(move || serde_json::to_vec(&manifest)).await??;
        let manifest = futures::stream::iter([Ok(text.into())]).boxed();
        // The smallest parts are enough for the largest snapshot.
        self.put(&name.cluster, self.backup_path(name, STATE), 0, state).await?;
        self.put(&name.cluster, self.backup_path(name, MANIFEST), 0, manifest).await
    }

    /// The replicated state of a backup.
    pub async fn state(&self, name: &BackupName) -> io::Result<Content> {
        self.get(&self.backup_path(name, STATE)).await
    }

    /// Whether the store shows the state of a backup. That takes the right to read, and downloads no byte of it.
    pub async fn has_state(&self, name: &BackupName) -> bool {
        page(self.objects.head(&self.backup_path(name, STATE))).await.is_ok()
    }

    async fn manifest(&self, name: &BackupName) -> io::Result<Manifest> {
        let content = self.get(&self.backup_path(name, MANIFEST)).await?;
        let text = object_store::collect_bytes(content, None).await?;
        spawn_blocking(move || serde_json::from_slice(&text)).await?.map_err(|error| {
            io::Error::new(
                io::ErrorKind::InvalidData,
                format!("the manifest of {name} is damaged: {error}"),
            )
        })
    }

    /// `names` are backups of one cluster, the oldest first.
    async fn history(&self, names: &[BackupName]) -> io::Result<Option<History>> {
        let Some((oldest, newest)) = names.first().zip(names.last()) else { return Ok(None) };
        let manifest = self.manifest(newest).await?;
        let forked = manifest.forked.unwrap_or(oldest.created);
        Ok(Some(History { name: newest.clone(), manifest, forked }))
    }

    /// The value of [`Manifest::forked`] that the cluster's backups pass on to the next one.
    pub async fn forked(
        &self,
        cluster: &str,
        known: &mut KnownManifests,
    ) -> io::Result<Option<Moment>> {
        let names = self.backups(cluster).await?;
        match self.history(&names).await {
            // A damaged manifest must not prevent the next backup. The earliest time makes a restore ask.
            Err(error) if error.kind() == io::ErrorKind::InvalidData => Ok(Some(Moment(0))),
            Err(error) => Err(error),
            Ok(None) => Ok(None),
            Ok(Some(History { name, manifest, forked })) => {
                known.add(name.created, &manifest.blobs);
                Ok(Some(forked))
            }
        }
    }

    /// Deletes all but the newest backups of a cluster, and the remains of interrupted ones.
    pub async fn expire(&self, cluster: &str, count: usize) -> io::Result<()> {
        let complete = self.backups(cluster).await?;
        let (expired, kept) = complete.split_at(complete.len().saturating_sub(count));
        // Without its manifest a backup no longer counts, so none is ever listed without its state.
        let old_manifests = expired.iter().map(|name| self.backup_path(name, MANIFEST)).collect();
        let manifests_deleted = self.delete(old_manifests).await;
        let undeleted =
            if manifests_deleted.is_ok() { Vec::new() } else { self.backups(cluster).await? };

        let mut old_states = Vec::new();
        for name in self.names(cluster, STATE).await? {
            // A later state stays even without a manifest: another leader may be completing its backup.
            if let Some(oldest_kept) = kept.first()
                && name.created < oldest_kept.created
                && !undeleted.contains(&name)
            {
                old_states.push(self.backup_path(&name, STATE));
            }
        }
        let states_deleted = self.delete(old_states).await;
        manifests_deleted.and(states_deleted)
    }

    /// Those of the blobs that no backup of the cluster needs.
    pub async fn unneeded(
        &self,
        cluster: &str,
        mut blobs: Vec<BlobId>,
        known: &mut KnownManifests,
    ) -> io::Result<Vec<BlobId>> {
        let names = self.backups(cluster).await?;
        known.retain(&names.iter().map(|name| name.created).collect());
        blobs.retain(|id| !known.needs(*id));
        for name in names {
            if !blobs.is_empty() && !known.has(name.created) {
                let manifest = self.manifest(&name).await?;
                known.add(name.created, &manifest.blobs);
                blobs.retain(|id| !known.needs(*id));
            }
        }
        Ok(blobs)
    }

    /// Finds the newest backup. `wanted` is the name of a backup or the id of a cluster.
    ///
    /// # Errors
    /// If there is none, if the store has several histories, or if blobs are missing and the backup was not named.
    pub async fn choose(&self, wanted: Option<&str>) -> io::Result<Chosen> {
        let refuse = |text: String| Err(io::Error::other(text));
        let is_named = |name: &BackupName| wanted == Some(name.to_string().as_str());
        let mut histories = Vec::new();
        for cluster in self.clusters().await? {
            let mut names = self.backups(&cluster).await?;
            let is_cluster_wanted = wanted.is_none_or(|id| id == cluster);
            if !is_cluster_wanted {
                names.retain(is_named);
            }
            histories.extend(self.history(&names).await?);
        }
        let mut candidates = lineage::tips(histories);
        if candidates.len() > 1 {
            let describe = |History { name, manifest, .. }: &History| {
                let origin = manifest.ancestors.first().map(|id| format!(", restored from {id}"));
                format!("{name} ({} blobs{})", manifest.blobs.len(), origin.unwrap_or_default())
            };
            let names = Vec::from_iter(candidates.iter().map(describe)).join(", ");
            return refuse(format!(
                "it has backups of several clusters, whose histories differ; choose with --backup: {names}"
            ));
        }
        let Some(History { manifest, name, .. }) = candidates.pop() else {
            return refuse(match wanted {
                Some(wanted) => format!(
                    "it has no backup {wanted}; `ringrift-agent restore --store URL --list` shows all"
                ),
                None => {
                    "it has no complete backup; give the old cluster's value of --store".to_owned()
                }
            });
        };
        if let Some(created) = manifest.rival
            && !is_named(&name)
        {
            let rival = BackupName { cluster: name.cluster.clone(), created };
            if self.backups(&name.cluster).await?.contains(&rival) {
                return refuse(format!(
                    "two copies of one cluster have written backups, whose histories differ; choose with --backup: {name}, {rival}"
                ));
            }
        }
        let all = self.blobs(&name.cluster, DigestRange::default(), usize::MAX).await?;
        let stored = all.objects.into_keys().collect();
        let missing = manifest.blobs.difference(&stored).count();
        if missing > 0 && !is_named(&name) {
            return refuse(format!(
                "{missing} of the newest backup's blobs were deleted; to restore it anyway, add --backup {name}"
            ));
        }
        Ok(Chosen { name, stored })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: BlobId = BlobId([1; 32]);
    const B: BlobId = BlobId([2; 32]);

    fn content() -> Content {
        futures::stream::iter([Ok("x".into())]).boxed()
    }

    /// `line` is a cluster and its ancestors.
    async fn write(bucket: &Bucket, line: &[&str], at: u64, blob: BlobId) -> BackupName {
        let name = BackupName { cluster: line[0].to_owned(), created: Moment(at) };
        let ancestors = line[1..].iter().map(ToString::to_string).collect();
        bucket.create(line[0]).await.unwrap();
        bucket.put_blob(line[0], blob, 1, content()).await.unwrap();
        bucket
            .put_backup(
                &name,
                content(),
                Arc::new(Manifest { ancestors, forked: None, rival: None, blobs: [blob].into() }),
            )
            .await
            .unwrap();
        name
    }

    #[tokio::test]
    async fn a_blob_is_needed_until_its_last_backup_expires() {
        let directory = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(directory.path().to_str().unwrap()).unwrap();
        let first = write(&bucket, &["c"], 1, A).await;
        let second = write(&bucket, &["c"], 2, B).await;
        let mut known = KnownManifests::default();
        for (kept, unneeded) in [(2, vec![]), (1, vec![A])] {
            bucket.expire("c", kept).await.unwrap();
            assert_eq!(bucket.unneeded("c", vec![A, B], &mut known).await.unwrap(), unneeded);
            assert_eq!(bucket.state(&first).await.is_ok(), kept == 2);
        }
        let broken = content().chain(futures::stream::iter([Err(io::Error::other("gone"))]));
        let third = BackupName { created: Moment(3), ..first };
        let manifest = bucket.manifest(&second).await.unwrap();
        bucket.put_backup(&third, broken.boxed(), Arc::new(manifest)).await.unwrap_err();
        assert_eq!(bucket.all_backups().await.unwrap(), [second]);
    }

    #[tokio::test]
    async fn a_restore_follows_the_line_of_restores_and_never_guesses() {
        let directory = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(directory.path().to_str().unwrap()).unwrap();
        let refusal = async |wanted| bucket.choose(wanted).await.unwrap_err().to_string();
        assert!(refusal(None).await.contains("no complete backup"));
        write(&bucket, &["old"], 1, A).await;
        write(&bucket, &["new", "old"], 2, A).await;
        let newest = write(&bucket, &["new", "old"], 3, B).await;
        assert_eq!(bucket.choose(None).await.unwrap().name, newest);
        write(&bucket, &["stranger"], 1, A).await;
        assert!(refusal(None).await.contains("stranger"));
        bucket.expire("stranger", 0).await.unwrap();
        // Without the time of its fork, a slow clock looks like a rehearsal.
        write(&bucket, &["old"], 9, A).await;
        assert!(refusal(None).await.contains("several clusters"));
        let manifest =
            Manifest { forked: Some(Moment(9)), ..bucket.manifest(&newest).await.unwrap() };
        bucket.put_backup(&newest, content(), Arc::new(manifest)).await.unwrap();
        assert_eq!(bucket.choose(None).await.unwrap().name, newest);
        bucket.delete_blobs("new", &[B]).await.unwrap();
        assert!(refusal(Some("new")).await.contains("were deleted"));
        let chosen = bucket.choose(Some("new/1970-01-01T00-00-00.003Z")).await.unwrap();
        assert_eq!((chosen.name, chosen.stored), (newest, [A].into()));
    }
}
