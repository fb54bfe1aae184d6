//! Reads the reports of pairs back from their blobs.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use ringrift_consensus::aside;
use ringrift_core::run::games::KeptReport;
use ringrift_core::run::stored::StoredResult;

use crate::data::{Data, DataError};

/// The text of each report; `None` for one whose blob is lost.
///
/// # Errors
/// If a blob cannot be fetched or read at the moment.
pub async fn read(
    data: &Data,
    reports: Vec<KeptReport>,
) -> Result<Vec<Option<Vec<u8>>>, DataError> {
    let mut paths = BTreeMap::new();
    for report in &reports {
        if let KeptReport::Stored(stored) = report {
            paths.insert(stored.blob, None);
        }
    }
    let _pins = Vec::from_iter(paths.keys().map(|blob| data.pin(*blob)));
    for (blob, path) in &mut paths {
        *path = match data.fetch(*blob).await {
            Err(DataError::Lost(_) | DataError::Unknown(_)) => None,
            fetched => Some(fetched?),
        };
    }
    let text = move |report: KeptReport| match report {
        KeptReport::Text(text) => Ok(Some(text.into_bytes())),
        KeptReport::Stored(stored) => match paths.get(&stored.blob) {
            Some(Some(path)) => read_range(path, stored),
            Some(None) | None => Ok(None),
        },
    };
    let texts = aside(move || reports.into_iter().map(text).collect::<io::Result<Vec<_>>>());
    Ok(texts.await.map_err(io::Error::other)??)
}

/// `None` if the file ends too early: the address may be from any worker.
fn read_range(path: &Path, stored: StoredResult) -> io::Result<Option<Vec<u8>>> {
    let file = File::open(path)?;
    if stored.at.saturating_add(stored.bytes) > file.metadata()?.len() {
        return Ok(None);
    }
    let mut text = vec![0; usize::try_from(stored.bytes).map_err(io::Error::other)?];
    file.read_exact_at(&mut text, stored.at)?;
    Ok(Some(text))
}
