//! `ringrift training export`.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::training::{
    GenerationFile, GenerationFiles, TrainingPhase, TrainingStatus, TrainingSummary,
};
use serde::Serialize;
use serde_json::json;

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
    /// The last one [default: the newest].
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
    let mut follower = Follower::<TrainingStatus>::new(client, path(&id, 1), view::concerns);
    let mut status = follower.next().await?;
    let _lock = claim(&directory, &status.summary)?;
    let mut exported = Exported::default();
    let mut next = from;
    loop {
        let TrainingSummary { settled, champion, ref phase, .. } = status.summary;
        let newest = status.generations.last().map_or(settled, |newest| newest.generation);
        if !follow && from > newest {
            return Err(Failure::failed(format!("{id} has only reached g{newest}")));
        }
        // A follower waits for the verdict, since it visits each generation once.
        let is_last_round = !follow || *phase == TrainingPhase::Complete;
        let last = if is_last_round { Some(newest) } else { champion.map(|_| settled) };
        while last.is_some_and(|last| next <= last.min(to)) {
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
        if is_last_round || next > to {
            break;
        }
        status = follower.next().await?;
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

/// Two exports would remove each other's partial files, and those of two Trainings would mix their games.
fn claim(directory: &Path, training: &TrainingSummary) -> Result<fs::File, Failure> {
    fs::create_dir_all(directory).map_err(unwritten(directory))?;
    let lock = fs::File::open(directory).map_err(unwritten(directory))?;
    if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
        return Err(Failure::failed(format!("another export writes into {}", directory.display())));
    }
    let marker = directory.join("training.json");
    let own = json!({ "training_id": training.training_id, "started_at": training.started_at });
    let own = format!("{own}\n");
    match fs::read_to_string(&marker) {
        Ok(known) if known == own => Ok(lock),
        Ok(known) if !known.is_empty() => Err(Failure::usage(format!(
            "{} has the export of another Training; name another directory",
            directory.display()
        ))),
        Ok(_) | Err(_) => fs::write(&marker, own).map(|()| lock).map_err(unwritten(&marker)),
    }
}

pub(super) async fn files(
    client: &Client,
    id: &RunId,
    number: u32,
) -> Result<GenerationFiles, Failure> {
    let route = format!("/trainings/{id}/files?generation={number}");
    Ok(client.get(&route).await?)
}

/// Writes a file of a generation to a new path. Returns false if neither the archive nor the cluster has it.
pub(super) async fn download(
    client: &Client,
    id: &RunId,
    file: &GenerationFile,
    path: &Path,
) -> Result<bool, Failure> {
    let blob = file.digest.parse().map_err(Failure::failed)?;
    if let Some(object) = &file.object {
        if transfer::get_archived(client, id, object, path).await? {
            return Ok(true);
        }
        if !transfer::is_known(client, blob).await? {
            return Ok(false);
        }
    }
    transfer::get(client, blob, path).await.map(|()| true)
}

async fn export(
    client: &Client,
    id: &RunId,
    number: u32,
    root: &Path,
    exported: &mut Exported,
) -> Result<(), Failure> {
    let listed = files(client, id, number).await?;
    let directory = root.join(GenerationFile::directory(number));
    remove_partial_files(&directory).map_err(unwritten(&directory))?;
    move_dropped_shards(&directory, &listed).map_err(unwritten(&directory))?;
    let is_there = |file: &GenerationFile| root.join(file.path()).exists();
    let missing = listed.files.iter().filter(|file| !file.lost && !is_there(file));
    let downloads = futures::stream::iter(missing)
        .map(async |file| download(client, id, file, &root.join(file.path())).await);
    let mut downloads = downloads.buffer_unordered(DOWNLOADS_AT_ONCE_MAX);
    while let Some(was_found) = downloads.try_next().await? {
        exported.downloaded += usize::from(was_found);
    }
    let (files, absent): (Vec<_>, Vec<_>) = listed.files.iter().cloned().partition(is_there);
    let is_whole = !listed.has_deleted && absent.iter().all(|file| file.dropped);
    // An earlier export may have listed files that the cluster has deleted since.
    if !files.is_empty() && (is_whole || !directory.join("index.jsonl").exists()) {
        write_index(&directory, &files).map_err(unwritten(&directory))?;
    }
    exported.generations += u32::from(!files.is_empty() || !is_whole);
    exported.files += files.len();
    exported.incomplete.extend((!is_whole).then_some(number));
    Ok(())
}

/// Moves the shards of an earlier export that were dropped, replaced or rolled back since.
fn move_dropped_shards(directory: &Path, listed: &GenerationFiles) -> io::Result<()> {
    let digits = |file: &GenerationFile| GenerationFile::digits(&file.digest);
    let (dropped, good): (Vec<_>, Vec<_>) = listed.files.iter().partition(|file| file.dropped);
    let good = BTreeSet::from_iter(good.into_iter().map(digits));
    let removed = listed.removed.iter().map(|digest| GenerationFile::digits(digest));
    let bad = BTreeSet::from_iter(removed.chain(dropped.into_iter().map(digits)));
    for entry in directory.join("shards").read_dir().into_iter().flatten() {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().into_owned();
        let own = name.rsplit('-').next().unwrap_or_default();
        let target = directory.join("dropped").join(&name);
        if (listed.excluded || bad.contains(own) && !good.contains(own)) && !target.exists() {
            fs::create_dir_all(directory.join("dropped"))?;
            fs::rename(entry.path(), target)?;
        }
    }
    Ok(())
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
