//! Compares the files of a pair's contestants with the [pins](ringrift_spec::run::pins) of its run, before and after the pair.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use ringrift_spec::data::BlobId;
use ringrift_spec::run::pins::{FileCheck, PinnedFile, RESULT_FIELD};
use ringrift_supervisor::TaskUser;
use ringrift_wire::exact::ExactJson;
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use crate::digests::DigestCache;
use crate::process::Attempt;

/// The files as they were when an attempt began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WatchedFiles {
    watched: Vec<(PathBuf, PinnedFile)>,
    /// Those that the run has no pin for.
    new: Vec<PinnedFile>,
}

impl WatchedFiles {
    /// Looks up the words of a claim. An error names a file that differs from its pin.
    ///
    /// Files below `spool` get no pin: each node builds them from the run's snapshot.
    pub(crate) async fn find(
        checks: Vec<FileCheck>,
        attempt: &Attempt,
        spool: &Path,
        cache: &DigestCache,
    ) -> Result<Self, String> {
        let cwd = attempt.cwd.as_ref().map_or_else(|| attempt.directory.clone(), PathBuf::from);
        let search = attempt.env.get("PATH").cloned().unwrap_or_default();
        let user = attempt.user.clone();
        let spool = spool.to_owned();
        let cache = cache.clone();
        let find = move || {
            let mut files = Self::default();
            for check in checks {
                let path = locate(&check, &cwd, &search);
                let content = if path.starts_with(&spool) {
                    None
                } else {
                    cache.content(&path, user.as_ref())
                };
                let found = PinnedFile {
                    name: check.name,
                    digest: content.map(|content| content.digest),
                    architecture: content
                        .filter(|content| content.is_machine_code)
                        .map(|_| std::env::consts::ARCH.to_owned()),
                };
                match check.pins.iter().find(|pin| pin.covers(&found)) {
                    Some(pin) if pin.excludes(&found) => return Err(difference(pin, found.digest)),
                    Some(_) => {}
                    None => files.new.push(found.clone()),
                }
                files.watched.extend(content.map(|_| (path, found)));
            }
            Ok(files)
        };
        spawn_blocking(find).await.map_err(|error| error.to_string())?
    }

    /// Describes the first file that has changed since then.
    pub(crate) async fn change(
        &self,
        user: Option<TaskUser>,
        cache: &DigestCache,
    ) -> Option<String> {
        let watched = self.watched.clone();
        let cache = cache.clone();
        let compare = move || {
            watched.iter().find_map(|(path, before)| {
                let digest = cache.content(path, user.as_ref()).map(|it| it.digest);
                (digest != before.digest).then(|| difference(before, digest))
            })
        };
        spawn_blocking(compare).await.unwrap_or_else(|error| Some(error.to_string()))
    }

    /// Adds the new pins to a result.
    pub(crate) fn put_into(&self, result: &mut ExactJson) {
        if !self.new.is_empty() {
            let mut fields = result.fields();
            fields.insert(RESULT_FIELD.to_owned(), ExactJson::of(&self.new));
            *result = ExactJson::of(&fields);
        }
    }
}

/// For a user's game runner, the first word may also be a model in the working directory.
fn locate(check: &FileCheck, cwd: &Path, search: &str) -> PathBuf {
    let is_searched = check.is_program && !check.name.contains('/');
    let is_executable = |path: &PathBuf| {
        path.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
    };
    let mut candidates = search.split(':').map(|directory| cwd.join(directory).join(&check.name));
    if is_searched && let Some(program) = candidates.find(is_executable) {
        return program;
    }
    cwd.join(&check.name)
}

fn difference(pin: &PinnedFile, found: Option<BlobId>) -> String {
    let describe = |digest: Option<BlobId>| match digest {
        Some(digest) => format!("{:.19}", digest.to_string()),
        None => "no readable file".to_owned(),
    };
    let pinned = describe(pin.digest);
    let found = describe(found);
    format!(
        "{} has changed or differs between nodes: the run began with {pinned}, and this node has {found}. \
         Use --upload to test a snapshot, or --unpinned for a file that may differ",
        pin.name
    )
}
