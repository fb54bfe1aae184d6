//! Tables and results that travel as blobs.

use std::io::Cursor;

use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_wire::data::BlobStatus;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::rows::RowWriter;
use ringrift_wire::run::JobSpec;
use ringrift_wire::task::{TaskResult, columns};

use crate::output::Failure;

/// A larger table would not fit into a request beside its command.
pub(crate) const IN_REQUEST_BYTES_MAX: usize = 1_900 * 1024;
/// The same for a Kubernetes object, which `kubectl apply` repeats in an annotation of at most 256 KiB.
pub(crate) const IN_OBJECT_BYTES_MAX: usize = 128 * 1024;

/// Gives a Job its table: as `each` up to `inline_max` bytes, and otherwise in blobs.
pub(crate) async fn put_table(
    client: &Client,
    job: &mut JobSpec,
    table: RowWriter,
    inline_max: usize,
) -> Result<(), Failure> {
    if table.bytes() <= inline_max {
        job.each = table.to_rows();
    } else {
        let snapshot = job.upload.as_ref().and_then(|digest| digest.parse().ok());
        job.each = Vec::new();
        job.each_blobs = upload(client, table, snapshot).await?;
    }
    Ok(())
}

/// Stores a table. No run needs its blobs or the `snapshot` yet, so they are renewed on the way.
pub(crate) async fn upload(
    client: &Client,
    table: RowWriter,
    snapshot: Option<BlobId>,
) -> Result<Vec<BlobId>, Failure> {
    let mut blobs = Vec::new();
    for content in table.into_blobs() {
        let stored: BlobStatus =
            client.upload_from("/data", || Ok(Cursor::new(content.clone()))).await?;
        blobs.push(stored.digest.parse().map_err(Failure::failed)?);
        client.missing_blobs(&[&blobs[..], snapshot.as_slice()].concat()).await?;
    }
    Ok(blobs)
}

/// Completes a result that was too large for its page. `parameters` are the names in that page.
pub(crate) async fn whole(
    client: &Client,
    mut task: TaskResult,
    parameters: &[String],
) -> Result<TaskResult, Failure> {
    let Some(blob) = task.blob.take() else { return Ok(task) };
    let mut json = Vec::new();
    client
        .download(&format!("/data/{blob}/content"), |piece| {
            std::io::Write::write_all(&mut json, piece)
        })
        .await?;
    let printed: ExactJson = String::from_utf8_lossy(&json).parse().map_err(|error| {
        Failure::failed(format!("the result of task {} in {blob} is not JSON: {error}", task.index))
    })?;
    drop(json);
    task.result = columns::joined(printed, task.result.fields(), parameters);
    Ok(task)
}
