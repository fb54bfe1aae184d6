//! `ringrift training export`.

use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::training::{GenerationFile, GenerationFiles, TrainingPhase, TrainingStatus};
use serde::Serialize;

use super::{generation, path, view};
use crate::output::follow::Follower;
use crate::output::{self, Failure, print};
use crate::transfer;

const DOWNLOADS_AT_ONCE_MAX: usize = 4;
/// Tries of one generation. A blob may move into the archive between its listing and its download, or the leader may change.
const TRIES_MAX: u32 = 5;
/// The beginning of the name of a download that is under way, or that was interrupted.
const PARTIAL: &str = ".ringrift-partial-";

#[derive(Debug, clap::Args)]
pub(crate) struct ExportFlags {
    /// The Training.
    id: RunId,
    /// It gets a directory for each generation. Files that are there already are not downloaded again.
    directory: PathBuf,
    /// The first generation, such as `g12`.
    #[arg(long, value_name = "GENERATION", value_parser = generation, default_value = "g0")]
    from: u32,
    /// The last one [default: the newest that has its verdict].
    #[arg(long, value_name = "GENERATION", value_parser = generation)]
    to: Option<u32>,
    /// Wait for further generations, until the Training is complete or has reached --to.
    #[arg(long)]
    follow: bool,
}

/// The output with `--json`.
#[derive(Debug, Default, Serialize)]
struct Exported {
    generations: u32,
    files: usize,
    /// Those of the files that were not there yet.
    downloaded: usize,
    /// The generations of which data is deleted or lost.
    incomplete: Vec<u32>,
}

/// A line of a generation's `index.jsonl`.
#[derive(Serialize)]
struct IndexLine<'a> {
    path: String,
    #[serde(flatten)]
    file: &'a GenerationFile,
}

pub(super) async fn run(
    client: &Client,
    flags: ExportFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let ExportFlags { id, directory, from, to, follow } = flags;
    let to = to.unwrap_or(u32::MAX);
    if to < from {
        return Err(Failure::usage(format!("--to g{to} lies before --from g{from}")));
    }
    let _lock = claim(&directory)?;
    let mut follower = Follower::<TrainingStatus>::new(client, path(&id, 0), view::concerns);
    let mut exported = Exported::default();
    let mut next = from;
    loop {
        let summary = follower.next().await?.summary;
        while summary.champion.is_some() && next <= summary.settled.min(to) {
            let mut tries = 1;
            while let Err(failure) = export(client, &id, next, &directory, &mut exported).await {
                if tries == TRIES_MAX {
                    return Err(failure);
                }
                tries += 1;
                // It waits for a cluster that is away.
                follower.next().await?;
            }
            next += 1;
        }
        if !follow || next > to || summary.phase == TrainingPhase::Complete {
            break;
        }
    }
    if let (Some(first), Some(last)) = (exported.incomplete.first(), exported.incomplete.last()) {
        output::note(&format!(
            "warning: games or models are deleted or lost in {} from g{first} to g{last}; `archive=true` keeps them",
            output::amount(exported.incomplete.len() as u64, "generation")
        ));
    }
    print(json, &exported, |exported| {
        output::line(&format!(
            "{} has {} of {}; {} downloaded now",
            directory.display(),
            output::amount(exported.files as u64, "file"),
            output::amount(exported.generations.into(), "generation"),
            exported.downloaded
        ));
    })
}

fn unwritten(path: &Path) -> impl Fn(io::Error) -> Failure {
    move |error| Failure::failed(format!("cannot write {}: {error}", path.display()))
}

/// Two exports would remove each other's partial files.
fn claim(directory: &Path) -> Result<fs::File, Failure> {
    fs::create_dir_all(directory).map_err(unwritten(directory))?;
    let lock = fs::File::open(directory).map_err(unwritten(directory))?;
    if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
        return Err(Failure::failed(format!("another export writes into {}", directory.display())));
    }
    Ok(lock)
}

pub(super) async fn files(
    client: &Client,
    id: &RunId,
    number: u32,
) -> Result<GenerationFiles, Failure> {
    let route = format!("/trainings/{id}/files?generation={number}");
    Ok(client.get(&route).await?)
}

/// Writes a file of a generation to a new path.
pub(super) async fn download(
    client: &Client,
    id: &RunId,
    file: &GenerationFile,
    path: &Path,
) -> Result<(), Failure> {
    match &file.object {
        Some(object) => transfer::get_archived(client, id, object, path).await,
        None => transfer::get(client, file.digest.parse().map_err(Failure::failed)?, path).await,
    }
}

async fn export(
    client: &Client,
    id: &RunId,
    number: u32,
    root: &Path,
    exported: &mut Exported,
) -> Result<(), Failure> {
    let GenerationFiles { mut files, has_deleted } = files(client, id, number).await?;
    let is_whole = !has_deleted && files.iter().all(|file| !file.lost || file.dropped);
    files.retain(|file| !file.lost);
    let directory = root.join(GenerationFile::directory(number));
    let mut missing = Vec::new();
    for file in &files {
        if !is_there(root, file).map_err(unwritten(&directory))? {
            missing.push(file);
        }
    }
    remove_partial_files(&directory).map_err(unwritten(&directory))?;
    let downloads = futures::stream::iter(missing)
        .map(async |file| download(client, id, file, &root.join(file.path())).await);
    let mut downloads = downloads.buffer_unordered(DOWNLOADS_AT_ONCE_MAX);
    while downloads.try_next().await?.is_some() {
        exported.downloaded += 1;
    }
    // An earlier export may have listed files that the cluster has deleted since.
    if !files.is_empty() && (is_whole || !directory.join("index.jsonl").exists()) {
        write_index(&directory, &files).map_err(unwritten(&directory))?;
    }
    exported.generations += 1;
    exported.files += files.len();
    exported.incomplete.extend((!is_whole).then_some(number));
    Ok(())
}

/// A file gets its name only when it is whole. A shard that was dropped since an earlier export is moved.
fn is_there(root: &Path, file: &GenerationFile) -> io::Result<bool> {
    let path = root.join(file.path());
    let other = root.join(GenerationFile { dropped: !file.dropped, ..file.clone() }.path());
    if !path.exists() && other.exists() {
        fs::create_dir_all(path.parent().unwrap_or(root))?;
        fs::rename(other, &path)?;
    }
    path.try_exists()
}

fn remove_partial_files(directory: &Path) -> io::Result<()> {
    for inner in ["", "shards", "dropped"] {
        for entry in directory.join(inner).read_dir().into_iter().flatten() {
            let entry = entry?;
            if !entry.file_name().to_string_lossy().starts_with(PARTIAL) {
                continue;
            }
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else {
                fs::remove_file(entry.path())?;
            }
        }
    }
    Ok(())
}

fn write_index(directory: &Path, files: &[GenerationFile]) -> io::Result<()> {
    let mut text = String::new();
    for file in files {
        text += &serde_json::to_string(&IndexLine { path: file.path(), file })?;
        text.push('\n');
    }
    let mut index = tempfile::NamedTempFile::with_prefix_in(PARTIAL, directory)?;
    index.write_all(text.as_bytes())?;
    index.persist(directory.join("index.jsonl"))?;
    Ok(())
}
