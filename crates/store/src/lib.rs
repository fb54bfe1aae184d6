//! Blobs and backups in object storage. A cluster deletes only below its own id, and a restore draws a new id.
//!
//! ```text
//! CLUSTER/blobs/3f9c...          the bytes of a blob
//! CLUSTER/backups/TIME.backup    the replicated state
//! CLUSTER/backups/TIME.json      its manifest, written last and deleted first
//! CLUSTER/backups/TIME.announced  empty; the log knows all backups from this time on
//! CLUSTER/check-NODE             exists while the leader tests its rights
//! archive/TRAINING/TIME/...      the archive of the Training that started then
//! ```

mod archive;
mod backups;
mod check;
mod connect;
pub mod lineage;
mod listing;
mod manifests;
mod transport;
mod upload;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use std::{fmt, io};

pub use archive::TrainingArchive;
pub use backups::{BackupName, Chosen, Manifest};
use bytes::Bytes;
pub use check::{Access, AccessError};
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
pub use listing::BlobSlice;
pub use manifests::KnownManifests;
use object_store::buffered::BufWriter;
use object_store::client::HttpError;
use object_store::multipart::MultipartStore;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, RetryError};
use ringrift_spec::data::BlobId;
use tokio::io::AsyncWriteExt as _;
use tokio::sync::Semaphore;

/// Larger objects are uploaded in parts. S3 needs at least 5 MiB, and allows 10,000 parts.
const PART_BYTES_MIN: u64 = 8 << 20;
const PARTS_MAX: u64 = 9_000;
/// Parts of one object that are in memory and in transit.
const PARTS_AT_ONCE_MAX: usize = 2;
/// Mebibytes of all uploads that are in transit, in parts of the smallest size. On a slow link, more would only finish later.
const IN_TRANSIT_MIB_MAX: usize = 40;
/// The time for one page of a listing, so that a store that hangs is reported.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

const BLOBS: &str = "blobs";

/// The kind of an error for which the object is not to blame: the store was out of reach or overloaded.
pub const OUTAGE: io::ErrorKind = io::ErrorKind::ResourceBusy;

/// The bytes of an object.
pub type Content = BoxStream<'static, io::Result<Bytes>>;

/// A prefix in a bucket, or a directory; cheap to clone.
#[derive(Clone)]
pub struct Bucket {
    location: String,
    objects: Arc<dyn ObjectStore>,
    /// The same client, unless the store is a directory.
    multipart: Option<Arc<dyn MultipartStore>>,
    prefix: Path,
    /// Set for a store in the file system.
    directory: Option<PathBuf>,
    /// A permit for each mebibyte in transit.
    uplink: Arc<Semaphore>,
    outages: upload::Outages,
}

impl fmt::Debug for Bucket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.location)
    }
}

impl Bucket {
    /// Its URL or absolute path.
    #[must_use]
    pub fn location(&self) -> &str {
        &self.location
    }

    /// The ids of the clusters that have written here.
    pub async fn clusters(&self) -> io::Result<Vec<String>> {
        let found = page(self.objects.list_with_delimiter(Some(&self.prefix))).await?;
        let names = found.common_prefixes.iter().filter_map(Path::filename);
        Ok(names.filter(|name| *name != archive::ARCHIVE).map(str::to_owned).collect())
    }

    /// Whether a cluster has a blob of this length; false also if the store does not reply.
    pub async fn has_blob(&self, cluster: &str, id: BlobId, bytes: u64) -> bool {
        page(self.objects.head(&self.blob_path(cluster, id)))
            .await
            .is_ok_and(|object| object.size == bytes)
    }

    /// Reads a blob from the first of these clusters that has it. The caller checks its digest.
    pub async fn blob(&self, clusters: &[String], id: BlobId) -> io::Result<Content> {
        for cluster in clusters {
            match self.get(&self.blob_path(cluster, id)).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                found => return found,
            }
        }
        Err(io::Error::new(io::ErrorKind::NotFound, format!("{} lacks {id}", self.location)))
    }

    /// Writes a blob of this length. It appears whole or not at all.
    pub async fn put_blob(
        &self,
        cluster: &str,
        id: BlobId,
        bytes: u64,
        content: Content,
    ) -> io::Result<()> {
        self.put(cluster, self.blob_path(cluster, id), bytes, content).await
    }

    /// Copies a blob from one cluster to another, inside the store if possible.
    pub async fn copy_blob(
        &self,
        from: &str,
        to: &str,
        id: BlobId,
        bytes: u64,
    ) -> Result<(), AccessError> {
        let source = self.blob_path(from, id);
        self.require(to).await.map_err(|error| Access::Write.failed(error))?;
        if self.objects.copy(&source, &self.blob_path(to, id)).await.is_ok() {
            return Ok(());
        }
        // S3 copies at most 5 GiB, and some file systems have no hard links.
        let content = self.get(&source).await.map_err(|error| Access::Read.failed(error))?;
        let has_broken_off = Arc::new(AtomicBool::new(false));
        let noted = Arc::clone(&has_broken_off);
        let content = content.map_err(move |error| {
            noted.store(true, Ordering::Relaxed);
            error
        });
        let written = self.put_blob(to, id, bytes, content.boxed()).await;
        let access =
            if has_broken_off.load(Ordering::Relaxed) { Access::Read } else { Access::Write };
        written.map_err(|error| access.failed(error))
    }

    /// Deletes blobs of a cluster.
    pub async fn delete_blobs(&self, cluster: &str, blobs: &[BlobId]) -> io::Result<()> {
        self.delete(blobs.iter().map(|id| self.blob_path(cluster, *id)).collect()).await
    }

    fn path(&self, cluster: &str, kind: &str) -> Path {
        self.prefix.clone().join(cluster).join(kind)
    }

    fn blob_path(&self, cluster: &str, id: BlobId) -> Path {
        self.path(cluster, BLOBS).join(id.digits())
    }

    async fn list(&self, cluster: &str, kind: &str) -> io::Result<BTreeSet<String>> {
        let mut listing = self.objects.list(Some(&self.path(cluster, kind)));
        let mut found = BTreeSet::new();
        while let Some(object) = page(listing.try_next()).await? {
            found.extend(object.location.filename().map(str::to_owned));
        }
        Ok(found)
    }

    async fn get(&self, path: &Path) -> io::Result<Content> {
        let object = self.objects.get(path).await.map_err(explained)?;
        Ok(object.into_stream().map_err(explained).boxed())
    }

    async fn put(
        &self,
        cluster: &str,
        path: Path,
        bytes: u64,
        mut content: Content,
    ) -> io::Result<()> {
        self.require(cluster).await?;
        let in_transit = bytes.min(PART_BYTES_MIN * PARTS_AT_ONCE_MAX as u64) >> 20;
        let _share =
            self.uplink.acquire_many(in_transit.try_into().map_err(io::Error::other)?).await;
        let part =
            usize::try_from(PART_BYTES_MIN.max(bytes / PARTS_MAX)).map_err(io::Error::other)?;
        if let Some(store) = &self.multipart {
            return self.upload(Arc::clone(store), path, part, content).await;
        }
        let mut writer = BufWriter::with_capacity(Arc::clone(&self.objects), path, part)
            .with_max_concurrency(PARTS_AT_ONCE_MAX);
        let writing = async {
            while let Some(piece) = content.try_next().await? {
                writer.put(piece).await.map_err(explained)?;
            }
            writer.shutdown().await
        };
        let written = writing.await;
        if written.is_err() {
            let _first_error_counts = writer.abort().await;
        }
        written
    }

    /// Goes on after the refusal of an object, and returns that error at the end.
    async fn delete(&self, paths: Vec<Path>) -> io::Result<()> {
        let mut results = self.objects.delete_stream(futures::stream::iter(paths).map(Ok).boxed());
        let mut outcome = Ok(());
        while let Some(result) = results.next().await {
            match result {
                Ok(_) | Err(object_store::Error::NotFound { .. }) => {}
                Err(error) if is_outage(&error) => return Err(explained(error)),
                Err(error) => outcome = Err(explained(error)),
            }
        }
        outcome
    }

    /// Fails if a cluster's directory has vanished. Otherwise an unmounted share would look empty, and the disk below it would
    /// get the backups.
    pub async fn require(&self, cluster: &str) -> io::Result<()> {
        match self.directory.as_ref().map(|directory| directory.join(cluster)) {
            Some(path) if !tokio::fs::try_exists(&path).await? => Err(io::Error::other(format!(
                "{} has vanished; mount it again, or create it with mode 700 to fill it anew",
                path.display()
            ))),
            Some(_) | None => Ok(()),
        }
    }

    /// Creates a cluster's directory. It is private, since backups contain the environment variables of tasks.
    pub async fn create(&self, cluster: &str) -> io::Result<()> {
        let Some(directory) = &self.directory else { return Ok(()) };
        tokio::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory.join(cluster))
            .await
    }
}

async fn page<T>(request: impl Future<Output = object_store::Result<T>>) -> io::Result<T> {
    let late = |_elapsed| io::Error::new(OUTAGE, format!("no reply within {PAGE_TIMEOUT:?}"));
    tokio::time::timeout(PAGE_TIMEOUT, request).await.map_err(late)?.map_err(explained)
}

/// Whether the store was out of reach or overloaded, rather than refusing the request.
fn is_outage(error: &object_store::Error) -> bool {
    let mut next: Option<&(dyn std::error::Error + 'static)> = Some(error);
    while let Some(cause) = next {
        if let Some(status) = cause.downcast_ref::<RetryError>().and_then(RetryError::status) {
            // S3 reports some of its own faults in the body of a reply with status 200.
            return status.is_server_error() || matches!(status.as_u16(), 200 | 408 | 429);
        }
        if cause.is::<HttpError>() {
            return true;
        }
        next = cause.source();
    }
    false
}

/// One line with the root cause, such as a refused connection, which the library's message omits.
fn explained(error: object_store::Error) -> io::Error {
    let causes = std::iter::successors(Some(&error as &dyn std::error::Error), |it| it.source());
    let cause = causes.last().map(ToString::to_string);
    let mut text = error.to_string();
    if let Some(cause) = cause.filter(|cause| !text.contains(cause)) {
        text = format!("{cause}: {text}");
    }
    // `doctor` and a restore have no log for that warning.
    if text.contains("certificate")
        && let Err(problem) = transport::aws_bundle()
    {
        text = format!("{problem}: {text}");
    }
    let kind = if is_outage(&error) { OUTAGE } else { io::Error::from(error).kind() };
    io::Error::new(kind, text.replace('\n', " "))
}
