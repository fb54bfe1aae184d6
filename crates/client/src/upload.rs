//! Sends blobs, which may be too large for memory.

use std::io::{self, Read};
use std::path::Path;
use std::sync::PoisonError;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use ringrift_spec::data::BlobId;
use ringrift_spec::limits;
use ringrift_wire::data::{BlobStatus, Digests};
use serde::de::DeserializeOwned;

use crate::{Client, ClientError};

/// A terabyte over a slow line.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);
/// Each chunk costs a switch to another thread and back.
const CHUNK_BYTES: usize = 1 << 20;

/// The bytes of a blocking reader. The next chunk is read while the caller handles one.
pub fn chunks<R: Read + Send + 'static>(reader: R) -> impl Stream<Item = io::Result<Bytes>> + Send {
    let read = |mut reader: R| {
        tokio::task::spawn_blocking(move || {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            reader.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut chunk)?;
            io::Result::Ok((Bytes::from(chunk), reader))
        })
    };
    futures::stream::try_unfold(read(reader), move |reading| async move {
        let (chunk, reader) = reading.await??;
        io::Result::Ok((!chunk.is_empty()).then(|| (chunk, read(reader))))
    })
}

impl Client {
    /// Those of the blobs that must be uploaded. The others are kept for another [`limits::BLOB_GRACE`].
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn missing_blobs(&self, blobs: &[BlobId]) -> Result<Vec<BlobId>, ClientError> {
        let mut missing = Vec::new();
        for batch in blobs.chunks(limits::BATCH_ITEMS_MAX) {
            let reply: Digests =
                self.post("/data/missing", &Digests { blobs: batch.to_vec() }).await?;
            missing.extend(reply.blobs);
        }
        Ok(missing)
    }

    /// Lets a blob retain others, which then stay as long as it does.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn retain_parts(&self, blob: BlobId, parts: &[BlobId]) -> Result<(), ClientError> {
        for batch in parts.chunks(limits::BATCH_ITEMS_MAX) {
            self.post::<_, BlobStatus>(
                &format!("/data/{blob}/parts"),
                &Digests { blobs: batch.to_vec() },
            )
            .await?;
        }
        Ok(())
    }

    /// Sends a POST whose body is a file, to one address after the other. A repeat must be harmless.
    ///
    /// # Errors
    /// As [`ClientError`] says; [`ClientError::Unreachable`] also when the file cannot be read.
    pub async fn upload<R: DeserializeOwned>(
        &self,
        path: &str,
        file: &Path,
    ) -> Result<R, ClientError> {
        self.upload_from(path, || std::fs::File::open(file)).await
    }

    /// The same for any content. Each try calls `open`.
    ///
    /// # Errors
    /// As [`Client::upload`].
    pub async fn upload_from<R: DeserializeOwned, C: Read + Send + 'static>(
        &self,
        path: &str,
        open: impl Fn() -> io::Result<C>,
    ) -> Result<R, ClientError> {
        let mut cause = String::new();
        for (at, address) in
            self.turns(self.addresses.len()).filter_map(|at| Some((at, self.addresses.get(at)?)))
        {
            let body = open()
                .map(chunks)
                .map(reqwest::Body::wrap_stream)
                .map_err(|error| self.unreachable(error.to_string()))?;
            let mut request =
                self.http.post(format!("{address}{path}")).body(body).timeout(UPLOAD_TIMEOUT);
            if let Some(token) = &self.token {
                request = request.bearer_auth(token.read().unwrap_or_else(PoisonError::into_inner));
            }
            let outcome = match request.send().await {
                Ok(response) => self.receive(at, address.clone(), response).await,
                Err(error) => Err(self.lost(&error).await),
            };
            match outcome {
                // Another agent may have the room that this one lacks.
                Ok(reply) => return reply.read().inspect_err(|_| self.avoid(at)),
                Err(lost) => lost.explain(&mut cause),
            }
        }
        Err(self.unreachable(cause))
    }
}
