//! Uploads a project with its origin, and warns of files that go, or stay, against the user's likely intent.

mod environment;
mod purpose;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringrift_client::{Client, ClientError};
use ringrift_core::data::BlobId;
use ringrift_snapshot::{Exclusion, Listing, Selection, Snapshot, git};
use ringrift_wire::provenance::{GitState, SnapshotSource};

pub(crate) use self::purpose::Purpose;
use crate::output::{self, Failure};
use crate::transfer::{self, unreadable};

/// Paths in one warning.
const NAMED_MAX: usize = 8;
const RESTORE: &str = "a line `!NAME` in .ringriftignore uploads one";
const SECRET_NAMES: [&str; 7] =
    [".env", ".envrc", ".netrc", ".pypirc", ".git-credentials", "credentials", "kaggle.json"];
/// Endings of files such as `.env.example`, which have no real values.
const TEMPLATES: [&str; 4] = ["example", "sample", "template", "dist"];
/// Endings of the files that are searched for a private key. SSH keys have none.
const KEY_EXTENSIONS: [&str; 5] = ["", "pem", "key", "json", "p8"];
/// A key file with its chain of certificates is smaller.
const KEY_BYTES_MAX: u64 = 32 * 1024;

/// A local directory, and the files of it that an upload has.
pub(crate) struct Project {
    pub(crate) root: PathBuf,
    pub(crate) listing: Arc<Listing>,
}

impl Project {
    pub(crate) fn open(directory: &Path) -> Result<Self, Failure> {
        Self::list(directory, true)
    }

    /// A directory whose files git has chosen already.
    pub(crate) fn open_export(directory: &Path) -> Result<Self, Failure> {
        Self::list(directory, false)
    }

    fn list(directory: &Path, follows_git: bool) -> Result<Self, Failure> {
        if !directory.is_dir() {
            return Err(Failure::usage(format!(
                "cannot upload {directory:?}: it is not a directory"
            )));
        }
        let root = directory.canonicalize().map_err(unreadable(directory))?;
        let listing = Listing::of(&root, follows_git).map_err(unreadable(directory))?;
        Ok(Self { root, listing: Arc::new(listing) })
    }

    pub(crate) fn selection(&self) -> Selection {
        Selection::Project(Arc::clone(&self.listing))
    }

    pub(crate) fn snapshot(&self) -> Result<Snapshot, Failure> {
        Snapshot::take(&self.root, &self.selection(), None).map_err(unreadable(&self.root))
    }

    pub(crate) fn source(&self) -> SnapshotSource {
        let ask = |arguments: &[&str]| {
            git::top_of(&self.root).and_then(|_| git::text(&self.root, arguments).ok())
        };
        let git = ask(&["rev-parse", "--verify", "HEAD"]).map(|commit| {
            let has_edits =
                || ask(&["status", "--porcelain", "-uno", "."]).is_none_or(|it| !it.is_empty());
            GitState { commit, dirty: self.listing.has_untracked || has_edits() }
        });
        let describe = ask(&["describe", "--tags", "--long", "--match", "*[0-9]*"]);
        SnapshotSource {
            directory: self.root.display().to_string(),
            git,
            describe,
            revisions: BTreeMap::new(),
            times: None,
        }
    }

    pub(crate) async fn send(
        &self,
        client: &Client,
        source: SnapshotSource,
    ) -> Result<BlobId, Failure> {
        let snapshot = self.snapshot()?;
        let id = transfer::put_snapshot(client, &self.root, &snapshot).await?;
        let source = SnapshotSource { times: snapshot.times().map(|it| it.id), ..source };
        match client.put::<_, SnapshotSource>(&format!("/data/{id}/source"), &source).await {
            // An older cluster still runs it.
            Err(ClientError::Refused(problem)) if problem.status < 500 => output::note(&format!(
                "warning: the cluster keeps neither the commit nor the file times, so `make` may miss an edit: {}",
                problem.error
            )),
            reply => drop(reply?),
        }
        Ok(id)
    }

    /// Prints its warnings.
    pub(crate) fn warn(&self, purpose: &Purpose) {
        self.warn_of_omissions();
        self.warn_of_contents();
        environment::warn(self, purpose);
    }

    pub(crate) fn warn_of_omissions(&self) {
        let Listing { taken, excluded, has_untracked: _, git_error } = &*self.listing;
        if taken.is_empty() && !excluded.is_empty() {
            output::note(&format!(
                "warning: the upload is empty, since all of {} is ignored; a line `!*` in its .ringriftignore overrides .gitignore",
                self.root.display()
            ));
        }
        if let Some(cause) = git_error.as_ref().and_then(|it| it.lines().next()) {
            output::note(&format!(
                "warning: tracked files that an ignore rule matches are left out: {cause}"
            ));
        }
        let global = excluded
            .iter()
            .filter(|(_, why)| matches!(why, Exclusion::Rule { is_global: true, .. }));
        name("left out by your global git rules", global.map(|(path, _)| path), RESTORE);
    }

    pub(crate) fn warn_of_contents(&self) {
        let taken = &self.listing.taken;
        let links = taken
            .iter()
            .filter(|link| leads_outside(&self.root, link, |path| self.listing.has(path)));
        name(
            "warning: links that point outside the upload",
            links,
            "nodes need the same paths, or upload a directory that holds their targets",
        );
        let secrets = taken.iter().filter(|it| looks_secret(&self.root.join(it)));
        name(
            "warning: files that look like secrets, which every reader of the run can fetch",
            secrets,
            "list them in .ringriftignore, and use --secret",
        );
    }
}

/// Stores a whole directory without a name.
pub(crate) async fn put_directory(client: &Client, path: &Path) -> Result<BlobId, Failure> {
    let root = path.canonicalize().map_err(unreadable(path))?;
    let snapshot = Snapshot::take(path, &Selection::All, None).map_err(unreadable(path))?;
    name(
        &format!("warning: links that point outside {}", path.display()),
        snapshot.links().filter(|link| leads_outside(&root, link, |_path| true)),
        "nodes get only the links, so store a copy made with `cp -rL`, unless they have the same paths",
    );
    transfer::put_snapshot(client, path, &snapshot).await
}

/// Whether a link would miss its target on a node. `root` is canonical, and the other paths are relative to it.
fn leads_outside(root: &Path, link: &Path, is_taken: impl Fn(&Path) -> bool) -> bool {
    let path = root.join(link);
    let Ok(target) = path.read_link() else { return false };
    let is_sent = |real: PathBuf| real == root || real.strip_prefix(root).is_ok_and(&is_taken);
    // A setup may create a target that is missing here.
    let stays_inside = is_inside(&link.with_file_name(&target));
    path.canonicalize()
        .map_or(!stays_inside, |real| !is_sent(real) || (target.is_relative() && !stays_inside))
}

/// Whether a path stays below the directory that it starts from.
pub(crate) fn is_inside(path: &Path) -> bool {
    use std::path::Component::{CurDir, Normal, ParentDir, Prefix, RootDir};
    let step = |depth: usize, part| match part {
        Normal(_) => Some(depth + 1),
        CurDir => Some(depth),
        ParentDir => depth.checked_sub(1),
        Prefix(_) | RootDir => None,
    };
    path.components().try_fold(0, step).is_some()
}

/// Uploads a directory, unless it is given by its digest.
pub(crate) async fn upload(
    client: &Client,
    directory: &Path,
    purpose: &Purpose,
) -> Result<BlobId, Failure> {
    if let Ok(digest) = directory.to_string_lossy().parse() {
        return Ok(digest);
    }
    let project = Project::open(directory)?;
    project.warn(purpose);
    project.send(client, project.source()).await
}

fn name(title: &str, paths: impl IntoIterator<Item = impl AsRef<Path>>, remedy: &str) {
    let mut names = Vec::from_iter(paths.into_iter().map(|it| it.as_ref().display().to_string()));
    if names.len() > NAMED_MAX {
        let rest = names.split_off(NAMED_MAX).len();
        names.push(format!("and {rest} more"));
    }
    if !names.is_empty() {
        output::note(&format!("{title}: {}; {remedy}", names.join(", ")));
    }
}

fn looks_secret(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let extension = path.extension().unwrap_or_default().to_string_lossy();
    let has_name = SECRET_NAMES.contains(&&*name)
        || extension == "env"
        || (name.starts_with(".env.") && !TEMPLATES.contains(&&*extension));
    let has_key = |file: File| {
        let mut bytes = Vec::new();
        file.take(KEY_BYTES_MAX).read_to_end(&mut bytes).is_ok()
            && memchr::memmem::find(&bytes, b"PRIVATE KEY-----").is_some()
    };
    (has_name || KEY_EXTENSIONS.contains(&&*extension))
        && fs::symlink_metadata(path).is_ok_and(|metadata| {
            metadata.is_file()
                && (has_name
                    || (metadata.len() <= KEY_BYTES_MAX && File::open(path).is_ok_and(has_key)))
        })
}
