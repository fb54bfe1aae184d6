//! Compares a run with the files on this machine, before it is repeated or its result is shown again.

use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_wire::provenance::Provenance;
use ringrift_wire::run::RunStatus;

use crate::output::{self, Failure};
use crate::project::Project;
use crate::url::in_path;

pub(crate) async fn provenance(client: &Client, run_id: &str) -> Result<Provenance, Failure> {
    Ok(client.get(&format!("/runs/{}/provenance", in_path(run_id))).await?)
}

/// Whether its tasks are calls of a pickled Python function.
pub(crate) async fn has_function(client: &Client, run_id: &str) -> bool {
    provenance(client, run_id)
        .await
        .is_ok_and(|it| it.spec.contains_key("env.SETTINGS_OF_RINGRIFT"))
}

/// The current snapshot of a run.
pub(crate) struct Uploaded {
    pub(crate) snapshot: BlobId,
    /// The directory that it was taken of, if this machine has that.
    pub(crate) directory: Option<PathBuf>,
}

impl Uploaded {
    /// `None` if the run has no upload, or the cluster does not tell.
    pub(crate) async fn of(client: &Client, run_id: &str) -> Option<Self> {
        let code = provenance(client, run_id).await.ok()?.code.pop()?;
        // A snapshot with revisions has a directory for each.
        let source = code.source.filter(|it| it.revisions.is_empty());
        let directory = source.map(|it| PathBuf::from(it.directory)).filter(|it| it.is_dir());
        Some(Self { snapshot: code.snapshot, directory })
    }

    /// A note for a run that uses it again; `None` if its directory is unchanged. `command` takes `--upload`.
    pub(crate) fn note(&self, run_id: &str, command: &str) -> Option<String> {
        let Some(directory) = &self.directory else {
            return Some(format!(
                "{run_id} runs the snapshot that was uploaded before; for new code, cancel it and use `{command} --upload DIR`"
            ));
        };
        let is_same = Project::open(directory)
            .and_then(|it| it.snapshot())
            .is_ok_and(|it| it.id() == self.snapshot);
        let path = directory.to_string_lossy();
        let quoted = shlex::try_quote(&path).unwrap_or_default();
        (!is_same).then(|| format!("warning: {path} has changed, and {run_id} runs the old snapshot; for the new code, cancel it and use `{command} --upload {quoted}`"))
    }
}

/// The pinned files of a test that have been replaced here since its submission. An older file that differs only gets a note, since
/// the nodes may have their own.
pub(crate) fn replaced_files(run: &RunStatus) -> Vec<String> {
    let pins =
        Vec::from_iter(run.builds.iter().flat_map(|it| &it.contestants).flat_map(|it| &it.files));
    let submitted = Duration::try_from_secs_f64(run.submitted_at).unwrap_or_default().as_secs();
    let cwd = Path::new(run.cwd.as_deref().unwrap_or("/"));
    let is_replaced = |name: &String| {
        let path = locate(name, cwd)?;
        let digest = BlobId(
            blake3::Hasher::new().update_reader(File::open(&path).ok()?).ok()?.finalize().into(),
        );
        if pins.iter().any(|pin| pin.name == *name && pin.digest == digest.to_string()) {
            return None;
        }
        // A link or a directory may have been swapped.
        let way = path.ancestors().filter(|it| it.is_symlink() || !cwd.starts_with(it));
        let mut changes = way.flat_map(Path::symlink_metadata).chain(path.metadata());
        let is_new = changes.any(|it| it.ctime() >= submitted.cast_signed());
        if !is_new {
            output::note(&format!(
                "warning: {name} on this machine is not the file that {} has tested",
                run.run_id
            ));
        }
        Some(is_new)
    };
    let names = BTreeSet::from_iter(pins.iter().map(|it| &it.name));
    names.into_iter().filter(|it| is_replaced(it) == Some(true)).cloned().collect()
}

fn locate(name: &str, cwd: &Path) -> Option<PathBuf> {
    let search = if name.contains('/') { None } else { std::env::var_os("PATH") };
    let search = search.unwrap_or_default();
    let directories = std::env::split_paths(&search).chain([PathBuf::new()]);
    directories.map(|directory| cwd.join(directory).join(name)).find(|path| path.is_file())
}
