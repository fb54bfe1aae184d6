//! The archives of Trainings. They lie beside the clusters' directories, and nothing here deletes from them.

use std::io;

use object_store::path::Path;
use ringrift_spec::time::Moment;

use crate::backups::in_name;
use crate::{Bucket, Content};

pub(crate) const ARCHIVE: &str = "archive";

/// The directory of one Training.
#[derive(Debug, Clone)]
pub struct TrainingArchive {
    bucket: Bucket,
    /// The cluster that writes.
    cluster: String,
    directory: Path,
}

impl Bucket {
    /// The time of its start tells a Training from others with its id, and stays the same after a restore.
    #[must_use]
    pub fn archive(&self, cluster: &str, training: &str, started: Moment) -> TrainingArchive {
        let directory = self.path(ARCHIVE, training).join(in_name(started));
        TrainingArchive { bucket: self.clone(), cluster: cluster.to_owned(), directory }
    }
}

impl TrainingArchive {
    /// The name of the index of a batch, below the directory of its generation.
    #[must_use]
    pub fn index_name(batch: Moment) -> String {
        format!("index-{}.jsonl", in_name(batch))
    }

    /// Its path in the store, without the store's own prefix.
    #[must_use]
    pub fn name(&self) -> String {
        let parts = self.directory.prefix_match(&self.bucket.prefix).into_iter().flatten();
        Path::from_iter(parts).to_string()
    }

    /// Each part is encoded, so no path leads out of the directory.
    fn path(&self, relative: &str) -> Path {
        relative.split('/').fold(self.directory.clone(), Path::join)
    }

    /// Writes an object of about this length. It appears whole or not at all.
    pub async fn put(&self, path: &str, bytes: u64, content: Content) -> io::Result<()> {
        self.bucket.require(&self.cluster).await?;
        self.bucket.create(ARCHIVE).await?;
        self.bucket.put(&self.cluster, self.path(path), bytes, content).await
    }

    /// Reads an object. A store that is away fails with another error than an object that is absent.
    pub async fn get(&self, path: &str) -> io::Result<Content> {
        self.bucket.require(&self.cluster).await?;
        self.bucket.get(&self.path(path)).await
    }
}
