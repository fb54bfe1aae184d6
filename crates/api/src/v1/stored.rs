//! Reads the rows and results of a Job back from their blobs.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::StreamExt as _;
use ringrift_blobs::data::DataError;
use ringrift_consensus::aside;
use ringrift_core::data::BlobId;
use ringrift_core::limits::PAGED_RESULT_BYTES_MAX;
use ringrift_core::run::Parameters;
use ringrift_core::run::stored::StoredResult;
use ringrift_node::requests::failure::Failure;
use ringrift_web::survey::TaskValues;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::rows::{self, Row, RowFile};
use ringrift_wire::task::{TaskResult, columns};

use crate::AppState;

/// Blobs of results that are fetched at once. Most are small, so latency decides.
const FETCHES_AT_ONCE_MAX: usize = 16;

/// Runs work that reads files, off the request threads.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    aside(work).await.map_err(|error| Failure::internal(error.to_string()))?
}

/// The address in a task's record, if an agent may hold that result in memory.
pub(crate) fn paged(record: &str) -> Option<StoredResult> {
    StoredResult::in_record(record).filter(|it| it.bytes <= PAGED_RESULT_BYTES_MAX)
}

/// The blobs of a Job that have been fetched for a request.
#[derive(Debug)]
pub(crate) struct JobBlobs {
    parameters: Parameters,
    rows: BTreeMap<BlobId, Arc<RowFile>>,
    results: BTreeMap<BlobId, PathBuf>,
    /// The files of results are opened only when all are here.
    pins: Vec<Arc<()>>,
    has_gaps: AtomicBool,
}

impl JobBlobs {
    pub(crate) const fn new(parameters: Parameters) -> Self {
        Self {
            parameters,
            rows: BTreeMap::new(),
            results: BTreeMap::new(),
            pins: Vec::new(),
            has_gaps: AtomicBool::new(false),
        }
    }

    pub(crate) fn fetched(&self) -> usize {
        self.rows.len() + self.results.len()
    }

    fn locate(&self, index: u32) -> Option<(BlobId, u32)> {
        self.parameters.stored.as_ref()?.locate(index)
    }

    /// Fetches the blob with a task's row, if that is stored. Returns the bytes of the row.
    pub(crate) async fn fetch_row(&mut self, app: &AppState, index: u32) -> Result<usize, Failure> {
        let Some((blob, position)) = self.locate(index) else { return Ok(0) };
        if let Some(file) = self.rows.get(&blob) {
            return Ok(file.bytes_of(position));
        }
        let path = app.port.data.fetch(blob).await?;
        let cache = app.port.row_files.clone();
        let file = blocking(move || Ok(cache.open(path).map_err(DataError::from)?)).await?;
        Ok(self.rows.entry(blob).or_insert(file).bytes_of(position))
    }

    /// Fetches all that it can, and returns the first error.
    pub(crate) async fn fetch_results(
        &mut self,
        app: &AppState,
        blobs: BTreeSet<BlobId>,
    ) -> Result<(), Failure> {
        self.pins.extend(blobs.iter().map(|blob| app.port.data.pin(*blob)));
        let fetch = |blob: BlobId| async move { (blob, app.port.data.fetch(blob).await) };
        let mut fetches =
            futures::stream::iter(blobs).map(fetch).buffer_unordered(FETCHES_AT_ONCE_MAX);
        let mut outcome = Ok(());
        while let Some((blob, path)) = fetches.next().await {
            outcome = outcome.and(path.map(|path| drop(self.results.insert(blob, path))));
        }
        Ok(outcome?)
    }

    /// The parameters of a task. It blocks.
    pub(crate) fn read_row(&self, index: u32) -> Result<Row, DataError> {
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let Some((blob, position)) = self.locate(index) else {
            return Ok(self.parameters.row(index).map(owned).collect());
        };
        let row = self.rows.get(&blob).ok_or(DataError::Lost(blob))?.row(position)?;
        let names = &self.parameters.names;
        Ok(if row.len() == names.len() {
            row
        } else {
            rows::values(names, &row).map(owned).collect()
        })
    }

    /// A result with its parameters. One whose blob was not fetched only names it. It blocks.
    pub(crate) fn read_result(&self, index: u32, record: &str) -> Result<TaskResult, DataError> {
        let mut printed: ExactJson = record.parse().unwrap_or_default();
        let mut blob = None;
        if let Some(stored) = StoredResult::in_record(record)
            && let mut beside = printed.fields()
            && beside.remove(StoredResult::FIELD).is_some()
        {
            (printed, blob) = match self.content(stored)? {
                Some(content) => (columns::joined(content, beside, &[]), None),
                None => (ExactJson::of(&beside), Some(stored.blob.to_string())),
            };
        }
        let row = self.read_row(index)?;
        Ok(TaskResult {
            blob,
            ..TaskResult::new(index, printed, rows::values(&self.parameters.names, &row))
        })
    }

    fn content(
        &self,
        StoredResult { blob, at, bytes }: StoredResult,
    ) -> io::Result<Option<ExactJson>> {
        if bytes > PAGED_RESULT_BYTES_MAX {
            return Ok(None);
        }
        let Some(path) = self.results.get(&blob) else { return Ok(None) };
        let mut json = vec![0; usize::try_from(bytes).map_err(io::Error::other)?];
        File::open(path)?.read_exact_at(&mut json, at)?;
        Ok(Some(str::from_utf8(&json).map_err(io::Error::other)?.parse()?))
    }
}

impl TaskValues for JobBlobs {
    fn parameters(&self, index: u32) -> Option<Row> {
        let row = self.read_row(index).ok();
        self.has_gaps.fetch_or(row.is_none(), Ordering::Relaxed);
        row
    }

    fn result(&self, index: u32, record: &str) -> Option<TaskResult> {
        let result = self.read_result(index, record).ok();
        let is_missing = result.as_ref().is_none_or(|it| it.blob.is_some());
        self.has_gaps.fetch_or(is_missing, Ordering::Relaxed);
        result
    }

    fn has_gaps(&self) -> bool {
        self.has_gaps.load(Ordering::Relaxed)
    }
}
