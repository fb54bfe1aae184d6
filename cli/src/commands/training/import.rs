//! Uploads the models and games that a Training gets from outside.

use std::cell::RefCell;
use std::io::{self, Cursor};
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::limits;
use ringrift_wire::data::BlobStatus;
use ringrift_wire::training::{InitialModel, TrainingSpec};

use super::python;
use crate::input::{file, text};
use crate::output::Failure;
use crate::transfer;

/// Blobs that no Training needs yet last ten minutes, so a long import renews them this often.
const RENEWAL_PERIOD: Duration = Duration::from_secs(60);
/// Each upload of a small shard mostly waits for the log.
const UPLOADS_AT_ONCE_MAX: usize = 8;
/// A list of as many paths as a window has shards, each of the greatest length.
const LIST_BYTES_MAX: u64 = 4_096 * limits::WINDOW_SHARDS_MAX as u64;
/// The most digests of `initial.games` in an object of Kubernetes.
const GAMES_IN_OBJECT_MAX: usize = 10_000;

/// The paths in a file that has a line for each.
pub(super) fn listed(list: &Path) -> Result<Vec<PathBuf>, Failure> {
    let text = text::read(list, LIST_BYTES_MAX).map_err(|cause| file::unreadable(list, &cause))?;
    let lines = text::lines(&text).map(|(_, line)| line).filter(|line| !line.trim().is_empty());
    let paths = Vec::from_iter(lines.map(PathBuf::from));
    if paths.is_empty() { Err(file::unreadable(list, "it lists no shard")) } else { Ok(paths) }
}

pub(super) fn as_digest(path: &Path) -> Option<BlobId> {
    path.to_string_lossy().parse().ok()
}

/// The number of uploads, and their bytes. It fails for a path that cannot be uploaded.
pub(super) fn measure(paths: &[&PathBuf]) -> Result<(usize, u64), Failure> {
    let mut uploads = 0;
    let mut bytes = 0;
    for path in paths.iter().filter(|path| as_digest(path).is_none()) {
        uploads += 1;
        bytes += bytes_of(path).map_err(|error| file::unreadable(path, &error.to_string()))?;
    }
    Ok((uploads, bytes))
}

fn bytes_of(path: &Path) -> io::Result<u64> {
    let metadata = path.metadata()?;
    if metadata.is_file() {
        return std::fs::File::open(path).map(|_readable| metadata.len());
    }
    if !metadata.is_dir() {
        return Err(io::Error::other("it is not a regular file or a directory"));
    }
    let mut bytes = 0;
    for entry in path.read_dir()? {
        let entry = entry?;
        let kind = entry.file_type()?;
        if kind.is_file() || kind.is_dir() {
            bytes += bytes_of(&entry.path())?;
        }
    }
    Ok(bytes)
}

/// Refuses a state that the trainer of this spec could not get.
pub(super) fn check_state(state: Option<&Path>, spec: &TrainingSpec) -> Result<(), Failure> {
    let problem = match state {
        Some(_) if !spec.train.state => "--state needs a spec whose train.state is true",
        Some(path) if path.is_file() && python::file_of(spec).is_some() => {
            "--state must be a directory, which a Python trainer finds as step.state"
        }
        Some(_) | None => return Ok(()),
    };
    Err(Failure::usage(problem.to_owned()))
}

/// Uploads models and shards, and returns their digests. The blobs of `spec` stay meanwhile.
pub(super) async fn upload(
    client: &Client,
    paths: &[&PathBuf],
    spec: &TrainingSpec,
) -> Result<Vec<String>, Failure> {
    let words = spec.upload.iter().chain(&spec.play.argv);
    let code = words.filter_map(|it| it.trim_start_matches("ringrift-data:").parse().ok());
    let stored = RefCell::new(Vec::<BlobId>::from_iter(code));
    let digests = futures::stream::iter(paths).map(|path| put(client, path));
    let digests = digests.buffered(UPLOADS_AT_ONCE_MAX).map_ok(|digest| {
        stored.borrow_mut().push(digest);
        digest.to_string()
    });
    let renewing = async {
        loop {
            tokio::time::sleep(RENEWAL_PERIOD).await;
            let blobs = stored.borrow().clone();
            if let Err(error) = client.missing_blobs(&blobs).await {
                return error;
            }
        }
    };
    tokio::select! {
        digests = digests.try_collect() => digests,
        error = renewing => Err(error.into()),
    }
}

async fn put(client: &Client, path: &Path) -> Result<BlobId, Failure> {
    if let Some(digest) = as_digest(path) {
        return Ok(digest);
    }
    let metadata = path.metadata().map_err(|error| file::unreadable(path, &error.to_string()))?;
    if metadata.is_dir() {
        return crate::project::put_directory(client, path).await;
    }
    let blob = transfer::put_file(client, path, metadata.len(), "").await?;
    blob.digest.parse().map_err(Failure::failed)
}

/// Moves more digests than an object of Kubernetes can hold into a blob, which retains their shards.
pub(super) async fn list_many_games(
    client: &Client,
    initial: &mut InitialModel,
) -> Result<(), Failure> {
    if initial.games.len() <= GAMES_IN_OBJECT_MAX {
        return Ok(());
    }
    let games = std::mem::take(&mut initial.games);
    let text = games.join("\n");
    let list: BlobStatus = client.upload_from("/data", || Ok(Cursor::new(text.clone()))).await?;
    let shards = Vec::from_iter(BlobId::all_in(&text));
    client.retain_parts(list.digest.parse().map_err(Failure::failed)?, &shards).await?;
    initial.games_list = Some(list.digest);
    Ok(())
}
