//! Proves that the credentials may write, read and delete. Backups succeed without the last two, but a restore does not.

use std::{fmt, io};

use object_store::path::Path;
use object_store::{ObjectStoreExt as _, PutPayload};

use super::{Bucket, page};

const SAMPLE: &[u8] = b"RingRift has tested its rights with this object. It may be deleted.\n";

/// A use of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Creating it.
    Write,
    /// Downloading it.
    Read,
    /// Deleting it.
    Delete,
}

impl Access {
    pub(super) fn failed(self, error: io::Error) -> AccessError {
        AccessError { access: self, error }
    }
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Write => "write",
            Self::Read => "read",
            Self::Delete => "delete",
        })
    }
}

/// The first of several uses that has failed.
#[derive(Debug)]
pub struct AccessError {
    /// The use.
    pub access: Access,
    /// The cause.
    pub error: io::Error,
}

impl Bucket {
    /// Writes, reads and deletes an object in a cluster's directory. Checks at the same time need different names.
    pub async fn check_cluster(&self, cluster: &str, name: &str) -> Result<(), AccessError> {
        self.require(cluster).await.map_err(|error| Access::Write.failed(error))?;
        self.check_in(self.prefix.clone().join(cluster), name).await
    }

    /// The same beside the directories of clusters. For a directory that does not exist yet, it checks the nearest one above.
    pub async fn check_prefix(&self, name: &str) -> Result<(), AccessError> {
        let Some(directory) = &self.directory else {
            return self.check_in(self.prefix.clone(), name).await;
        };
        let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(directory);
        let parent = Path::from_absolute_path(existing)
            .map_err(|error| Access::Write.failed(io::Error::other(error)))?;
        self.check_in(parent, name).await
    }

    async fn check_in(&self, parent: Path, name: &str) -> Result<(), AccessError> {
        let path = parent.join(format!("check-{name}"));
        let written = page(self.objects.put(&path, PutPayload::from_static(SAMPLE))).await;
        written.map_err(|error| Access::Write.failed(error))?;
        let read = page(async { self.objects.get(&path).await?.bytes().await }).await;
        let deleted = page(self.objects.delete(&path)).await;
        let content = read.map_err(|error| Access::Read.failed(error))?;
        if content != SAMPLE {
            return Err(Access::Read.failed(io::Error::other("the store has changed its content")));
        }
        deleted.map_err(|error| Access::Delete.failed(error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_check_leaves_no_file_and_creates_no_directory() {
        let directory = tempfile::tempdir().unwrap();
        let bucket = Bucket::open(directory.path().join("new/store").to_str().unwrap()).unwrap();
        bucket.check_prefix("a").await.unwrap();
        assert_eq!(bucket.check_cluster("c", "a").await.unwrap_err().access, Access::Write);
        assert_eq!(directory.path().read_dir().unwrap().count(), 0);
        bucket.create("c").await.unwrap();
        bucket.check_cluster("c", "a").await.unwrap();
        assert_eq!(directory.path().join("new/store/c").read_dir().unwrap().count(), 0);
    }
}
