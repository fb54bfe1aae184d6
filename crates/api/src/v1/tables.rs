//! Accepts Jobs with large tables. Replicas cannot read blobs, so the leader checks every row before it proposes the run.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_blobs::data::{DataError, Source};
use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_core::limits::{
    PARAMETERS_BYTES_MAX, ROW_BYTES_MAX, RUN_ITEMS_MAX, TABLE_BLOBS_MAX, TABLE_BYTES_MAX,
    TABLE_REFERENCES_MAX,
};
use ringrift_core::run::stored::StoredRows;
use ringrift_core::run::{Parameters, RunSpec, Task};
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::rows::{Row, RowFile, RowWriter, TableShape};
use ringrift_wire::run as wire;

use super::isolation;
use super::stored::blocking;
use crate::AppState;

/// Blobs that are fetched and checked at once. Each takes a CPU of the leader.
const CHECKS_AT_ONCE_MAX: usize = 2;

/// Converts the spec of `POST /runs`. A table that is too large for a run moves into blobs.
pub(super) async fn spec(
    app: &AppState,
    id: &RunId,
    spec: wire::RunSpec,
) -> Result<RunSpec, Failure> {
    let mut job = match spec {
        wire::RunSpec::Job(job) if !job.each_blobs.is_empty() || is_large(&job.each) => job,
        other => return convert::run::spec("spec", id, other),
    };
    if !job.each.is_empty() && !job.each_blobs.is_empty() {
        return Err(Failure::invalid("spec.job.each_blobs", "cannot be given together with each"));
    }
    isolation::check_readable(&app.requests, &job.each_blobs)?;
    for content in RowWriter::of(&std::mem::take(&mut job.each)).map_err(invalid)?.into_blobs() {
        job.each_blobs.push(app.port.data.store(&content[..], Source::Upload(None)).await?);
    }
    let files = open_all(app, job.each_blobs.clone()).await?;
    blocking(move || checked(job, &files)).await
}

/// The blobs with the rows of a Job.
pub(super) fn blobs_of(spec: &RunSpec) -> Vec<BlobId> {
    let RunSpec::Job(job) = spec else { return Vec::new() };
    job.task.each.stored.iter().flat_map(|it| it.blobs.iter()).map(|(blob, _)| *blob).collect()
}

fn is_large(each: &[Row]) -> bool {
    let names: BTreeSet<&String> = each.iter().flat_map(Row::keys).collect();
    let texts = names.into_iter().chain(each.iter().flat_map(Row::values));
    texts.map(String::len).sum::<usize>() > PARAMETERS_BYTES_MAX
}

fn invalid(cause: String) -> Failure {
    Failure::invalid("spec.job.each", format!("is not valid: {cause}"))
}

fn unreadable(blob: BlobId, error: io::Error) -> Failure {
    match error.kind() {
        io::ErrorKind::InvalidData => invalid(format!("{blob}, {error}")),
        _ => DataError::from(error).into(),
    }
}

/// The checked files are cached, so a caller that times out and asks again makes progress.
async fn open_all(
    app: &AppState,
    blobs: Vec<BlobId>,
) -> Result<Vec<(BlobId, Arc<RowFile>)>, Failure> {
    if blobs.len() > TABLE_BLOBS_MAX {
        return Err(invalid(format!(
            "it is in {} of at most {TABLE_BLOBS_MAX} blobs",
            blobs.len()
        )));
    }
    let bytes = app.requests.view(|machine| {
        let bytes = |id: &BlobId| machine.catalog().blobs().get(id).map(|it| it.bytes).ok_or(*id);
        blobs.iter().map(bytes).sum::<Result<u64, BlobId>>()
    });
    let bytes = bytes.await?.map_err(|id| invalid(DataError::Unknown(id).to_string()))?;
    if bytes > TABLE_BYTES_MAX as u64 {
        return Err(invalid(format!("it has {bytes} of at most {TABLE_BYTES_MAX} bytes")));
    }
    let open = |blob: BlobId| async move {
        let path = app.port.data.fetch(blob).await?;
        let cache = app.port.row_files.clone();
        blocking(move || {
            let file = cache.open(path).map_err(|error| unreadable(blob, error))?;
            file.shape().map_err(|error| unreadable(blob, error))?;
            Ok((blob, file))
        })
        .await
    };
    let mut opened = futures::stream::iter(blobs).map(open).buffered(CHECKS_AT_ONCE_MAX);
    let mut files = Vec::new();
    let mut rows = 0;
    while let Some((blob, file)) = opened.try_next().await? {
        rows += file.count();
        if rows > RUN_ITEMS_MAX {
            return Err(invalid(format!("a run has at most {RUN_ITEMS_MAX} tasks")));
        }
        files.push((blob, file));
    }
    if rows == 0 { Err(invalid("it has no rows".to_owned())) } else { Ok(files) }
}

fn checked(job: wire::JobSpec, files: &[(BlobId, Arc<RowFile>)]) -> Result<RunSpec, Failure> {
    let mut shape = TableShape::default();
    let mut stored = StoredRows::default();
    for (blob, file) in files {
        let own = file.shape().map_err(|error| unreadable(*blob, error))?;
        own.widths
            .iter()
            .try_for_each(|(name, bytes)| shape.widen(name, *bytes))
            .map_err(invalid)?;
        shape.has_references |= own.has_references;
        let end = stored.count() + file.count();
        stored.blobs.push((*blob, end));
    }
    let (names, widths): (Vec<String>, Vec<usize>) = shape.widths.into_iter().unzip();
    let table =
        Parameters { names, stored: Some(Arc::new(stored.clone())), ..Parameters::default() };
    let mut spec = convert::run::spec_with_table("spec", job, table)?;
    if let RunSpec::Job(job) = &mut spec {
        let filler = "x".repeat(ROW_BYTES_MAX);
        let widest = job.task.check_row(|at| filler.get(..widths[at]).unwrap_or(&filler));
        if shape.has_references || job.task.has_reference_pattern() || widest.is_err() {
            stored.references = references(&job.task, files)?;
            job.task.each.stored = Some(Arc::new(stored));
        }
    }
    Ok(spec)
}

/// Checks the command of every task, and collects the references that the run must retain.
fn references(task: &Task, files: &[(BlobId, Arc<RowFile>)]) -> Result<BTreeSet<String>, Failure> {
    let mut words = BTreeSet::new();
    for (blob, file) in files {
        let checked = file.for_each(|row| {
            words.extend(task.check_row(|at| row.get(&task.each.names[at]).map_or("", String::as_str))?);
            if words.len() > TABLE_REFERENCES_MAX {
                return Err(format!("a table has at most {TABLE_REFERENCES_MAX} different references to data; store the files as one directory"));
            }
            Ok(())
        });
        checked.map_err(|error| unreadable(*blob, error))?;
    }
    Ok(words.iter().map(ToString::to_string).collect())
}
