//! Lists the entries of a directory that belong in its snapshot.

use std::collections::BTreeSet;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use ignore::{DirEntry, Walk, WalkBuilder};

use crate::manifest::{Entry, Kind, check_count};
use crate::project::Listing;
use crate::{at, link};

/// The entries to take. Sockets, pipes and devices are always left out, and links are never followed.
#[derive(Debug, Clone)]
pub enum Selection {
    /// Those of a project.
    Project(Arc<Listing>),
    /// All of them.
    All,
    /// All of them, with their modification times.
    Checkpoint {
        /// The paths under which its task has seen the directory, if it was moved since.
        former: Vec<PathBuf>,
    },
    /// The matches, with all contents of matching directories, and the targets of their links below the root.
    Matching(Patterns),
}

/// Shell patterns for paths from the root, such as `plots`, `*.csv` or `**/best.pt`.
#[derive(Debug, Clone)]
pub struct Patterns {
    globs: GlobSet,
    /// Targets of selected links, which count as matches.
    targets: BTreeSet<PathBuf>,
    /// No path with more components can match.
    depth: usize,
}

impl Patterns {
    /// Compiles patterns.
    ///
    /// # Errors
    /// A pattern is malformed, or leads out of the directory.
    pub fn new(patterns: &[String]) -> Result<Self, String> {
        let mut globs = GlobSetBuilder::new();
        let mut depth = 0;
        for pattern in patterns {
            let names: Vec<&str> =
                pattern.split('/').filter(|name| !matches!(*name, "" | ".")).collect();
            if pattern.is_empty() || pattern.starts_with('/') || names.contains(&"..") {
                return Err(format!(
                    "the pattern {pattern:?} must be a relative path without `..`"
                ));
            }
            let glob = if names.is_empty() { "**".to_owned() } else { names.join("/") };
            depth = depth.max(if glob.contains("**") { usize::MAX } else { names.len() });
            // As in a shell, a pattern also stands for itself: a parameter in it may be `[64,64]`.
            for glob in [globset::escape(&glob), glob] {
                globs.add(
                    GlobBuilder::new(&glob)
                        .literal_separator(true)
                        .build()
                        .map_err(|error| error.to_string())?,
                );
            }
        }
        let globs = globs.build().map_err(|error| error.to_string())?;
        Ok(Self { globs, targets: BTreeSet::new(), depth })
    }

    /// Whether a directory is readable and has no match. This blocks.
    #[must_use]
    pub fn match_nothing_in(self, root: &Path, owner: Option<u32>) -> bool {
        Selection::Matching(self).list(root, owner).is_ok_and(|entries| entries.is_empty())
    }

    fn select(&self, path: &Path) -> bool {
        let is_match = |it: &Path| self.globs.is_match(it) || self.targets.contains(it);
        path.ancestors().any(|it| !it.as_os_str().is_empty() && is_match(it))
    }

    /// Adds the targets of links, since `best.pt -> epoch9.pt` alone would lose the file. Returns whether any is new.
    fn add_targets(&mut self, root: &Path, entries: &[Entry]) -> bool {
        let known = self.targets.len();
        let links = entries.iter().filter(|it| matches!(it.kind, Kind::Link { .. }));
        for target in links.filter_map(|link| target_below(root, link.path())) {
            if !self.select(&target) {
                self.depth = self.depth.max(target.components().count());
                self.targets.insert(target);
            }
        }
        self.targets.len() > known
    }
}

impl Selection {
    /// The files that an upload of this directory has.
    ///
    /// # Errors
    /// As [`Listing::of`].
    pub fn project(directory: &Path) -> io::Result<Self> {
        Ok(Self::Project(Arc::new(Listing::of(&directory.canonicalize()?, true)?)))
    }

    /// The entries in the order of a manifest. `root` is canonical.
    pub(crate) fn entries(&self, root: &Path, owner: Option<u32>) -> io::Result<Vec<Entry>> {
        let mut selection = self.clone();
        loop {
            let entries = selection.list(root, owner)?;
            let Self::Matching(patterns) = &mut selection else { return Ok(entries) };
            if !patterns.add_targets(root, &entries) {
                return Ok(entries);
            }
        }
    }

    fn list(&self, root: &Path, owner: Option<u32>) -> io::Result<Vec<Entry>> {
        let roots = match self {
            Self::Project(listing) => return of_project(root, listing, owner),
            Self::All | Self::Matching(_) => vec![root.to_owned()],
            Self::Checkpoint { former } => [former, &[root.to_owned()][..]].concat(),
        };
        // Directories that do not match wait here until something in them does.
        let mut entries = Vec::new();
        let mut parents = Vec::<Entry>::new();
        for found in self.walk(root).filter(|it| !it.as_ref().is_ok_and(|it| it.depth() == 0)) {
            let found = found.map_err(io::Error::other)?;
            let relative = found.path().strip_prefix(root).map_err(io::Error::other)?;
            let path = relative.as_os_str().as_bytes().to_vec();
            parents.retain(|parent| relative.starts_with(parent.path()));
            if matches!(self, Self::Matching(patterns) if !patterns.select(relative)) {
                parents
                    .extend(is_directory(&found).then_some(Entry { path, kind: Kind::Directory }));
            } else if let Some(kind) =
                kind(found.path(), relative, &roots, owner).map_err(at(relative))?
            {
                entries.append(&mut parents);
                entries.push(Entry { path, kind });
            }
            check_count(entries.len(), relative)?;
        }
        Ok(entries)
    }

    fn walk(&self, root: &Path) -> Walk {
        let mut walk = WalkBuilder::new(root);
        walk.standard_filters(false).sort_by_file_name(|one, other| one.cmp(other));
        if let Self::Matching(patterns) = self {
            let patterns = patterns.clone();
            let root = root.to_owned();
            walk.filter_entry(move |it| {
                it.depth() < patterns.depth
                    || it.path().strip_prefix(&root).is_ok_and(|path| patterns.select(path))
            });
        }
        walk.build()
    }
}

fn of_project(root: &Path, listing: &Listing, owner: Option<u32>) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for relative in &listing.taken {
        let path = root.join(relative);
        // An absolute link stays if its target is left out, since that may exist on the nodes.
        let is_inside =
            path.read_link().is_ok_and(|it| it.strip_prefix(root).is_ok_and(|it| listing.has(it)));
        let roots = is_inside.then(|| root.to_owned());
        let kind = kind(&path, relative, roots.as_slice(), owner).map_err(at(relative))?;
        entries.extend(
            kind.map(|kind| Entry { path: relative.as_os_str().as_bytes().to_vec(), kind }),
        );
    }
    Ok(entries)
}

/// The entry that a link names, which may be a link again. Both paths are relative to `root`.
fn target_below(root: &Path, link: &Path) -> Option<PathBuf> {
    let link = root.join(link);
    let target = link.parent()?.join(link.read_link().ok()?);
    let directory = target.parent()?.canonicalize().ok()?;
    Some(directory.strip_prefix(root).ok()?.join(target.file_name()?))
}

fn is_directory(entry: &DirEntry) -> bool {
    entry.file_type().is_some_and(|it| it.is_dir())
}

fn kind(
    path: &Path,
    relative: &Path,
    roots: &[PathBuf],
    owner: Option<u32>,
) -> io::Result<Option<Kind>> {
    let metadata = fs::symlink_metadata(path)?;
    check_owner(&metadata, owner)?;
    Ok(if metadata.is_symlink() {
        let target = link::portable(relative, fs::read_link(path)?, roots);
        Some(Kind::Link { target: target.into_os_string().into_vec() })
    } else if metadata.is_file() {
        Some(Kind::File { bytes: metadata.len(), is_executable: metadata.mode() & 0o100 != 0 })
    } else {
        metadata.is_dir().then_some(Kind::Directory)
    })
}

/// A task of another user must not make the agent read a file of its own, such as the cluster's secret.
pub(crate) fn check_owner(metadata: &Metadata, owner: Option<u32>) -> io::Result<()> {
    if owner.is_none_or(|uid| uid == metadata.uid()) {
        Ok(())
    } else {
        Err(io::Error::other("it does not belong to the task's user"))
    }
}
