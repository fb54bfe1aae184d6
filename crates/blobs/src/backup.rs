//! Encodes backups as streams, so that only a few blocks are in memory.

use std::collections::BTreeSet;
use std::io;

use axum::body::Bytes;
use futures::future::BoxFuture;
use futures::stream::{iter, try_unfold};
use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_consensus::{Backup, BackupError, Consensus, aside};
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Frozen;
use ringrift_core::time::Moment;
use ringrift_store::Content;
use ringrift_wire::backup::{self, BLOCK_BYTES_MAX, BlobChoice, Head, Omissions, Section};
use tokio_util::io::ReaderStream;

use crate::data::{Data, DataError};

/// Takes a backup for a file.
pub fn take<'a>(
    consensus: &'a Consensus,
    data: &'a Data,
    choice: BlobChoice,
    now: Moment,
) -> BoxFuture<'a, Result<(Head, Content), BackupError>> {
    Box::pin(async move {
        let failed = |error: io::Error| BackupError::Failed { cause: error.to_string() };
        let (snapshot, facts) = consensus.backup().await?;
        let all = facts.catalog().blobs().len();
        let blobs =
            aside(move || chosen(&facts, choice)).await.map_err(|error| failed(error.into()))?;
        let head = head(&snapshot, data.node_id(), now);
        let content = if choice == BlobChoice::None || all == 0 {
            state(backup::begin(&head).map_err(failed)?, &snapshot).map_err(failed)?
        } else {
            let omissions = Omissions { left_out: all.saturating_sub(blobs.len()), missing: 0 };
            let state = state(backup::begin_with_blobs(&head).map_err(failed)?, &snapshot);
            state.map_err(failed)?.chain(sections(data.clone(), blobs, omissions)).boxed()
        };
        let content = content.inspect(move |_| {
            let _one_at_a_time = &snapshot;
        });
        Ok((head, content.boxed()))
    })
}

fn chosen(facts: &Frozen, choice: BlobChoice) -> BTreeSet<BlobId> {
    match choice {
        BlobChoice::None => BTreeSet::new(),
        BlobChoice::Essential => facts.essential_blobs(),
        BlobChoice::All => facts.catalog().blobs().keys().copied().collect(),
    }
}

pub(crate) fn head(snapshot: &Backup, node: &NodeId, created: Moment) -> Head {
    Head {
        cluster_id: snapshot.cluster_id.clone(),
        node_id: node.to_string(),
        term: snapshot.position.term,
        index: snapshot.position.index,
        created_ms: created.0,
        version: env!("CARGO_PKG_VERSION").to_owned(),
    }
}

/// The replicated state, after the beginning of a backup.
pub(crate) fn state(begin: Vec<u8>, snapshot: &Backup) -> io::Result<Content> {
    let file = tokio::fs::File::from_std(snapshot.file.try_clone()?);
    let content = ReaderStream::with_capacity(file, BLOCK_BYTES_MAX).boxed();
    Ok(framed(begin, content, Some(snapshot.bytes)))
}

/// The stream breaks if the content lacks the expected length, so that no reader takes it for whole.
fn framed(begin: Vec<u8>, content: Content, expected: Option<u64>) -> Content {
    let blocks = try_unfold(Some((content, 0_u64)), move |left| async move {
        let Some((mut content, sent)) = left else { return Ok(None) };
        match content.try_next().await? {
            Some(piece) => {
                let blocks = Vec::from_iter(piece.chunks(BLOCK_BYTES_MAX).map(backup::block));
                Ok(Some((blocks.concat(), Some((content, sent + piece.len() as u64)))))
            }
            None if expected.is_none_or(|bytes| bytes == sent) => {
                Ok(Some((backup::end(sent), None)))
            }
            None => Err(io::Error::from(io::ErrorKind::UnexpectedEof)),
        }
    });
    iter([Ok(begin)]).chain(blocks).map_ok(Bytes::from).boxed()
}

/// A blob that cannot be fetched is counted, since the rest of the backup is still worth having.
fn sections(data: Data, blobs: BTreeSet<BlobId>, omissions: Omissions) -> Content {
    let sections = try_unfold(Some((data, blobs, omissions)), |left| async move {
        let Some((data, mut blobs, mut omissions)) = left else { return io::Result::Ok(None) };
        while let Some(id) = blobs.pop_first() {
            let content = match data.pass_through(id).await {
                Ok(content) => Ok(content),
                Err(_only_in_store) => data.content(id).await,
            };
            match content {
                Ok(content) => {
                    let section = framed(Section::Blob(id).encode()?, content, None);
                    return Ok(Some((section, Some((data, blobs, omissions)))));
                }
                Err(DataError::Unknown(_)) => {}
                Err(error) => {
                    tracing::warn!(%id, %error, "a blob is missing from a backup");
                    omissions.missing += 1;
                }
            }
        }
        Ok(Some((iter([Ok(Section::End(omissions).encode()?.into())]).boxed(), None)))
    });
    sections.try_flatten().boxed()
}
