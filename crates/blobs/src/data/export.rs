//! Writes blobs into the archive of a Training: a file as it is, and a directory as a tar file. They take no room on this disk.

use std::io::{self, BufWriter, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};

use axum::body::Bytes;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use ringrift_core::data::BlobId;
use ringrift_snapshot::tarball::{HEAD_BYTES, StreamedTree, may_be_tree};
use ringrift_store::{Content, TrainingArchive};
use ringrift_wire::training::ArchiveObject;
use tokio::io::AsyncReadExt as _;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio_util::io::StreamReader;

use super::{Data, DataError};

/// A tar file passes from its thread to the upload in pieces of this size.
const PIECE_BYTES: usize = 1 << 20;

impl Data {
    /// `path` has no extension, and `bytes` are those of the blob with its parts.
    pub async fn put_into(
        &self,
        archive: &TrainingArchive,
        mut path: String,
        id: BlobId,
        bytes: u64,
    ) -> Result<ArchiveObject, DataError> {
        let (content, is_tar) = self.as_file(id).await?;
        if is_tar {
            path.push_str(".tar");
        }
        let hasher = Arc::new(Mutex::new(blake3::Hasher::new()));
        let feeding = Arc::clone(&hasher);
        let hashed = content.inspect_ok(move |piece| {
            feeding.lock().unwrap_or_else(PoisonError::into_inner).update(piece);
        });
        archive.put(&path, bytes, hashed.boxed()).await?;
        let hasher = hasher.lock().unwrap_or_else(PoisonError::into_inner);
        let checksum = BlobId(hasher.finalize().into()).to_string();
        Ok(ArchiveObject { path, bytes: hasher.count(), checksum })
    }

    /// A blob as other programs read it, and whether it is a directory that has become a tar file.
    pub async fn as_file(&self, id: BlobId) -> Result<(Content, bool), DataError> {
        let mut content = self.without_copy(id).await?.fuse();
        let mut head = Vec::new();
        while head.len() < HEAD_BYTES
            && let Some(piece) = content.try_next().await?
        {
            head.extend_from_slice(&piece);
        }
        let is_tree = may_be_tree(&head);
        let content = stream::iter([Ok(Bytes::from(head))]).chain(content).boxed();
        if !is_tree {
            return Ok((content, false));
        }
        match self.as_tar(content).await? {
            Some(tar) => Ok((tar, true)),
            None => Ok((self.without_copy(id).await?, false)),
        }
    }

    /// `None` if the blob is no tree after all.
    async fn as_tar(&self, blob: Content) -> io::Result<Option<Content>> {
        let blob = BlockingReader::new(blob);
        let Some(tree) = tokio::task::spawn_blocking(|| StreamedTree::open(blob)).await?? else {
            return Ok(None);
        };
        let (sender, mut pieces) = mpsc::channel(1);
        let data = self.clone();
        let writing = tokio::task::spawn_blocking(move || {
            let open = |part| {
                let content = Handle::current().block_on(data.without_copy(part));
                content.map(BlockingReader::new).map_err(io::Error::other)
            };
            tree.write_tar(BufWriter::with_capacity(PIECE_BYTES, BlockingWriter(sender)), open)
        });
        let pieces = stream::poll_fn(move |context| pieces.poll_recv(context)).map(Ok);
        // A tar file that breaks off must not become an object.
        let end = stream::once(async { writing.await?.map(|()| Bytes::new()) });
        Ok(Some(pieces.chain(end).boxed()))
    }
}

/// For a thread that may block.
struct BlockingReader(StreamReader<Content, Bytes>);

impl BlockingReader {
    fn new(content: Content) -> Self {
        Self(StreamReader::new(content.fuse().boxed()))
    }
}

impl Read for BlockingReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        Handle::current().block_on(self.0.read(buffer))
    }
}

struct BlockingWriter(mpsc::Sender<Bytes>);

impl Write for BlockingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(Bytes::copy_from_slice(bytes)).map_err(io::Error::other)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
