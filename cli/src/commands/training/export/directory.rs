//! The directory of one generation in an export.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use ringrift_wire::training::{FileKind, GenerationFile, GenerationFiles};
use serde::Serialize;

/// The beginning of the name of a download that is under way, or that was interrupted.
const PARTIAL: &str = ".ringrift-partial-";
const INDEX: &str = "index.jsonl";

/// A line of the index.
#[derive(Serialize)]
struct IndexLine<'a> {
    path: &'a str,
    #[serde(flatten)]
    file: &'a GenerationFile,
}

pub(super) struct GenerationDirectory<'a> {
    root: &'a Path,
    pub(super) path: PathBuf,
}

impl<'a> GenerationDirectory<'a> {
    pub(super) fn new(root: &'a Path, generation: u32) -> Self {
        Self { root, path: root.join(GenerationFile::directory(generation)) }
    }

    pub(super) fn has(&self, file: &GenerationFile) -> bool {
        self.root.join(file.path()).exists()
    }

    pub(super) fn remove_partial_files(&self) -> io::Result<()> {
        for inner in ["", "shards", "dropped"] {
            for entry in self.path.join(inner).read_dir().into_iter().flatten() {
                let entry = entry?;
                if entry.file_name().to_string_lossy().starts_with(PARTIAL) {
                    remove(&entry.path())?;
                }
            }
        }
        Ok(())
    }

    /// Moves the shards of an earlier export that were dropped, replaced, discarded or rolled back since.
    pub(super) fn move_dropped_shards(&self, listed: &GenerationFiles) -> io::Result<()> {
        let (dropped, good): (Vec<_>, Vec<_>) = listed.files.iter().partition(|file| file.dropped);
        let good = BTreeSet::from_iter(good.iter().map(|file| self.root.join(file.path())));
        let bad = listed.removed.iter().chain(dropped.iter().map(|file| &file.digest));
        let bad = BTreeSet::from_iter(bad.map(|digest| GenerationFile::digits(digest)));
        let lists_all_games = !listed.deleted.contains(&FileKind::Shard);
        for entry in self.path.join("shards").read_dir().into_iter().flatten() {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let digits = name.rsplit('-').next().unwrap_or_default();
            let is_dropped = listed.excluded || lists_all_games || bad.contains(digits);
            if is_dropped && !good.contains(&entry.path()) {
                let target = self.path.join("dropped").join(&name);
                fs::create_dir_all(self.path.join("dropped"))?;
                if target.exists() {
                    remove(&target)?;
                }
                fs::rename(entry.path(), target)?;
            }
        }
        Ok(())
    }

    /// Lists the files that are here, also those of an earlier export that the cluster has deleted since. Returns them.
    pub(super) fn update_index(&self, listed: &GenerationFiles) -> io::Result<Vec<GenerationFile>> {
        let earlier = match fs::read_to_string(self.path.join(INDEX)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
            text => text?,
        };
        let mut known = Vec::new();
        for file in earlier.lines().flat_map(serde_json::from_str::<GenerationFile>) {
            known.push(GenerationFile { dropped: !self.has(&file) || file.dropped, ..file });
        }
        known
            .extend(listed.files.iter().map(|file| GenerationFile { lost: false, ..file.clone() }));
        known.retain(|file| self.has(file));
        let by_path = BTreeMap::from_iter(known.into_iter().map(|file| (file.path(), file)));
        if !by_path.is_empty() {
            self.write_index(&by_path)?;
        }
        Ok(by_path.into_values().collect())
    }

    fn write_index(&self, files: &BTreeMap<String, GenerationFile>) -> io::Result<()> {
        let mut text = String::new();
        for (path, file) in files {
            text += &serde_json::to_string(&IndexLine { path, file })?;
            text.push('\n');
        }
        let mut index = tempfile::Builder::new()
            .prefix(PARTIAL)
            .permissions(Permissions::from_mode(0o666))
            .tempfile_in(&self.path)?;
        index.write_all(text.as_bytes())?;
        index.persist(self.path.join(INDEX))?;
        Ok(())
    }
}

fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) }
}
