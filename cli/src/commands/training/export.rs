//! `ringrift training export`.

mod directory;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use futures::{StreamExt as _, TryStreamExt as _};
use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::training::{
    FileKind, GenerationFile, GenerationFiles, ReignCause, TrainingPhase, TrainingStatus,
    TrainingSummary,
};
use serde::Serialize;
use serde_json::json;

use self::directory::GenerationDirectory;
use super::{generation, path, view};
use crate::output::follow::Follower;
use crate::output::{self, Failure, print};
use crate::transfer;

const DOWNLOADS_AT_ONCE_MAX: usize = 4;
/// Tries of one generation. A blob may move into the archive between its listing and its download, or the leader may change.
const TRIES_MAX: u32 = 5;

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
        // A follower waits for the verdict, since it comes back to a generation only if games are taken out.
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
        let known = removals(&status);
        status = follower.next().await?;
        if removals(&status) != known {
            exported = Exported { downloaded: exported.downloaded, ..Exported::default() };
            next = from;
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

/// The number of times that games may have been taken out of the replay buffer.
fn removals(status: &TrainingStatus) -> usize {
    let causes = status.history.iter().map(|reign| &reign.cause);
    let returns =
        causes.filter(|cause| matches!(cause, ReignCause::Rollback | ReignCause::Retrain));
    status.removals.len() + returns.count()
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
    let directory = GenerationDirectory::new(root, number);
    let failed = unwritten(&directory.path);
    directory.remove_partial_files().map_err(&failed)?;
    directory.move_dropped_shards(&listed).map_err(&failed)?;
    let missing = listed.files.iter().filter(|file| !file.lost && !directory.has(file));
    let downloads = futures::stream::iter(missing)
        .map(async |file| download(client, id, file, &root.join(file.path())).await);
    let mut downloads = downloads.buffer_unordered(DOWNLOADS_AT_ONCE_MAX);
    while let Some(was_found) = downloads.try_next().await? {
        exported.downloaded += usize::from(was_found);
    }
    let files = directory.update_index(&listed).map_err(&failed)?;
    // Shards are deleted from the first one on.
    let was_exported = |kind: &FileKind| {
        files.iter().any(|file| file.kind == *kind && file.index.unwrap_or(0) == 0)
    };
    let is_whole = listed.deleted.iter().all(was_exported)
        && listed.files.iter().all(|file| file.dropped || directory.has(file));
    exported.generations += u32::from(!files.is_empty() || !is_whole);
    exported.files += files.len();
    exported.incomplete.extend((!is_whole).then_some(number));
    Ok(())
}
