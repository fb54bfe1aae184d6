//! `ringrift outputs`.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::process::ExitCode;

use futures::StreamExt as _;
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_snapshot::{Selection, Snapshot};
use ringrift_wire::task::{OutputPage, StoredOutput};

use crate::output::{self, Failure};
use crate::transfer;

/// Most outputs are small, so round trips dominate.
const DOWNLOADS_AT_ONCE: usize = 8;

#[derive(Debug, clap::Args)]
pub(crate) struct Outputs {
    /// Id of the run, Training or Optimization, or of one task (`sweep1/13`).
    pub(crate) run_id: String,
    /// Directory to write to. Existing files are never replaced.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// Fetch the files that failed tasks have left instead, into `DIR/failed`.
    #[arg(long)]
    failed: bool,
}

pub(crate) async fn run(client: &Client, args: &Outputs, json: bool) -> Result<ExitCode, Failure> {
    let Outputs { run_id, directory, failed } = args;
    let (run, part) = run_id.split_once('/').unwrap_or((run_id, ""));
    let mut outputs = list(client, run, *failed).await?;
    let part = Path::new(if *failed { "failed" } else { "" }).join(part);
    outputs.retain(|path, _| path.starts_with(&part) || path.with_extension("") == part);
    if !failed {
        client.run(run).await?.warnings.iter().for_each(|it| output::note(&format!("{run}: {it}")));
    }
    if outputs.is_empty() {
        let which = if *failed { " of failed tasks" } else { "" };
        return Err(Failure::failed(format!(
            "{run_id} has no outputs{which}; a task stores the files that match --output when it ends"
        )));
    }
    let fetches =
        futures::stream::iter(&outputs).map(|(path, id)| fetch(client, *id, directory.join(path)));
    let fetched: Vec<_> = fetches.buffered(DOWNLOADS_AT_ONCE).collect().await;
    let mut failures = fetched.into_iter().filter_map(Result::err);
    if let Some(mut first) = failures.next() {
        first.message = format!(
            "{} of {} outputs were not fetched: {}",
            failures.count() + 1,
            outputs.len(),
            first.message
        );
        return Err(first);
    }
    if json {
        output::json(&outputs)?;
    } else {
        let noun = if outputs.len() == 1 { "output" } else { "outputs" };
        output::line(&format!("{} {noun} of {run_id} in {}", outputs.len(), directory.display()));
    }
    Ok(ExitCode::SUCCESS)
}

/// The outputs by their relative paths, none of which lies inside another.
async fn list(
    client: &Client,
    run: &str,
    failed: bool,
) -> Result<BTreeMap<PathBuf, BlobId>, Failure> {
    let which = if failed { "&failed=true" } else { "" };
    let mut outputs = BTreeMap::new();
    let mut next = Some(0);
    while let Some(offset) = next {
        let page: OutputPage =
            client.get(&format!("/runs/{run}/outputs?offset={offset}{which}")).await?;
        for StoredOutput { path, digest } in page.outputs {
            if !Path::new(&path).components().all(|it| matches!(it, Component::Normal(_))) {
                return Err(Failure::failed(format!(
                    "the output {path:?} would leave the directory"
                )));
            }
            outputs.insert(path.into(), digest.parse().map_err(Failure::failed)?);
        }
        next = page.next_offset;
    }
    Ok(outputs)
}

async fn fetch(client: &Client, id: BlobId, path: PathBuf) -> Result<(), Failure> {
    if digest(&path).is_ok_and(|found| found == id) {
        return Ok(());
    }
    transfer::get(client, id, &path).await
}

fn digest(path: &Path) -> io::Result<BlobId> {
    if !path.is_file() {
        return Ok(Snapshot::take(path, &Selection::All, None)?.id());
    }
    Ok(BlobId(blake3::Hasher::new().update_reader(File::open(path)?)?.finalize().into()))
}
