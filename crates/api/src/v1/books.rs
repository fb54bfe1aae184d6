//! Accepts a book by the digest of its EPD or PGN file, for callers that cannot index it themselves.

use std::fs::File;

use ringrift_blobs::data::{DataError, Source};
use ringrift_core::data::BlobId;
use ringrift_core::run::book::StoredBook;
use ringrift_match::book::{self, BookSettings, IndexedBook};
use ringrift_node::requests::failure::Failure;
use ringrift_wire::run::{Play, RunSpec};
use ringrift_wire::training::TrainingSpec;

use super::isolation;
use super::stored::blocking;
use crate::AppState;

/// Bytes of a file that the leader indexes within one request: about 300,000 positions.
const TEXT_BYTES_MAX: u64 = 20 * 1024 * 1024;

/// [`index`] for the spec of `POST /runs`.
pub(super) async fn index_in(
    app: &AppState,
    spec: &mut RunSpec,
) -> Result<Option<BlobId>, Failure> {
    match spec {
        RunSpec::Job(_) => Ok(None),
        RunSpec::Gauntlet(it) => index(app, "spec.gauntlet.", &mut it.play).await,
        RunSpec::Tournament(it) => index(app, "spec.tournament.", &mut it.play).await,
        RunSpec::Training(it) => index_gate(app, "spec.training.gate.", it).await,
        RunSpec::Optimization(it) => index(app, "spec.optimization.", &mut it.play).await,
    }
}

/// [`index`] for the gate of a Training.
pub(super) async fn index_gate(
    app: &AppState,
    prefix: &str,
    spec: &mut TrainingSpec,
) -> Result<Option<BlobId>, Failure> {
    let Some(gate) = &mut spec.gate else { return Ok(None) };
    index(app, prefix, &mut gate.play).await
}

/// Replaces a plain digest with the address of a stored book, and returns its blob. `prefix` is the path of `play` in the body.
pub(crate) async fn index(
    app: &AppState,
    prefix: &str,
    play: &mut Play,
) -> Result<Option<BlobId>, Failure> {
    let Some(blob) = play.book.as_ref().and_then(|it| it.parse::<BlobId>().ok()) else {
        return Ok(None);
    };
    let invalid = |cause: String| {
        Failure::invalid(format!("{prefix}play.book"), format!("is not valid: {cause}"))
    };
    isolation::check_readable(&app.requests, &[blob])?;
    let bytes = app
        .requests
        .view(|machine| machine.catalog().blobs().get(&blob).map(|it| it.bytes))
        .await?;
    let bytes = bytes.ok_or_else(|| invalid(DataError::Unknown(blob).to_string()))?;
    if bytes >= TEXT_BYTES_MAX {
        return Err(invalid(format!(
            "it has {TEXT_BYTES_MAX} bytes or more; give the address that `ringrift data book` prints"
        )));
    }
    let path = app.port.data.fetch(blob).await?;
    let settings = BookSettings {
        variant: play.rules.variant,
        plies: None,
        text_bytes_max: Some(TEXT_BYTES_MAX),
    };
    let read = blocking(move || {
        let open = || File::open(&path).map_err(DataError::from);
        Ok(match IndexedBook::open(open()?) {
            Ok(indexed) => Ok((None, indexed.count)),
            Err(_is_text) => book::prepare(open()?, settings).map(|it| (Some(it.bytes), it.count)),
        })
    });
    let (content, count) = read.await?.map_err(invalid)?;
    let blob = match content {
        Some(content) => app.port.data.store(&content[..], Source::Upload(None)).await?,
        None => blob,
    };
    play.book = Some(StoredBook { blob, count }.to_string());
    Ok(Some(blob))
}
