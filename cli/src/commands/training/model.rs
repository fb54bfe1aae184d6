//! `ringrift training model`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::training::GenerationStatus;

use super::{export, generation, status};
use crate::output::{self, Failure, print};
use crate::transfer;

#[derive(Debug, clap::Args)]
pub(crate) struct ModelFlags {
    /// The Training.
    id: RunId,
    /// The model, such as `g12`.
    #[arg(value_parser = generation)]
    model: Option<u32>,
    /// Print the shards that it was trained on instead: digest, generation, index, players.
    #[arg(long)]
    shards: bool,
    /// Print or download its trainer's state instead.
    #[arg(long, conflicts_with = "shards")]
    state: bool,
    /// Download it as this file or directory, which must not exist yet.
    #[arg(short, long, value_name = "PATH", conflicts_with = "shards")]
    output: Option<PathBuf>,
}

pub(super) async fn run(
    client: &Client,
    flags: ModelFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let id = &flags.id;
    let status = status(client, id, usize::MAX).await?;
    let wanted = flags.model.or(status.summary.champion);
    let found =
        status.generations.iter().find(|it| Some(it.generation) == wanted && it.model.is_some());
    let found = found.ok_or_else(|| {
        Failure::failed(format!(
            "{id} has no such model; `ringrift training show {id}` lists its models"
        ))
    })?;
    if flags.shards {
        return print_shards(client, found, json).await;
    }
    let number = found.generation;
    let digest = if flags.state { &found.trainer_state } else { &found.model };
    let digest = digest
        .as_deref()
        .ok_or_else(|| Failure::failed(format!("g{number} of {id} has no trainer's state")))?;
    if let Some(path) = &flags.output {
        let blob = digest.parse().map_err(Failure::failed)?;
        if transfer::is_known(client, blob).await? {
            transfer::get(client, blob, path).await?;
        } else {
            download_archived(client, id, number, digest, path).await?;
        }
    }
    print(json, found, |_| output::line(digest))
}

async fn download_archived(
    client: &Client,
    id: &RunId,
    number: u32,
    digest: &str,
    path: &Path,
) -> Result<(), Failure> {
    if path.symlink_metadata().is_ok() {
        let text = format!("{} exists already; name a path that does not", path.display());
        return Err(Failure::usage(text));
    }
    let files = export::files(client, id, number).await?.files;
    if let Some(file) = files.iter().find(|file| file.digest == digest && !file.lost)
        && export::download(client, id, file, path).await?
    {
        return Ok(());
    }
    Err(Failure::failed(format!(
        "that file of g{number} is deleted; `ringrift training update {id} archive=true` keeps all from now on"
    )))
}

async fn print_shards(
    client: &Client,
    generation: &GenerationStatus,
    json: bool,
) -> Result<ExitCode, Failure> {
    let manifest = generation.manifest.as_ref().ok_or_else(|| {
        Failure::failed(format!("g{} was not trained here", generation.generation))
    })?;
    let text = client.get_text(&format!("/data/{manifest}/content")).await?;
    print(json, &Vec::from_iter(text.lines()), |_| output::data(text.as_bytes()))
}
