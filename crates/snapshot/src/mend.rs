//! Compares an unpacked directory with its tree, and undoes all changes.
//!
//! It works in place, since running tasks may use the directory. They keep their paths, working directories and open files.

use std::collections::BTreeSet;
use std::fs::{self, File, Metadata, Permissions};
use std::io::{self, BufRead, BufReader, Read, Seek as _, SeekFrom};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use ringrift_spec::data::BlobId;

use crate::manifest::{Entry, Kind};
use crate::part::{Joined, open_owned};
use crate::stamp::BYTECODE_CACHE;
use crate::unpack::{Access, BUFFER_BYTES, StoredSnapshot, create};
use crate::{at, times};

/// The entries of a directory on the disk.
#[derive(Default)]
struct Survey {
    /// Those that have their kind, by their positions in the manifest. No path to them passes through a link.
    present: BTreeSet<usize>,
    /// The relative paths of the others.
    strangers: Vec<PathBuf>,
}

impl StoredSnapshot {
    /// Makes the read-only copy at `root` equal to this tree, and returns whether it differed. New times, further permissions and
    /// Python's bytecode are no difference. `root` must be no link, and `draft` an unused path in the same file system.
    ///
    /// # Errors
    /// As [`Self::unpack`].
    pub fn mend<R: Read>(
        self,
        root: &Path,
        draft: &Path,
        open: impl Fn(BlobId) -> io::Result<R>,
    ) -> io::Result<bool> {
        let entries = &self.manifest.entries;
        let mut inline = &self.inline;
        let start = inline.stream_position()?;
        let read_contents = || {
            let parts = Joined::new(self.parts().into_iter().map(&open));
            BufReader::with_capacity(BUFFER_BYTES, Read::chain(&self.inline, parts))
        };

        let Survey { present, strangers } = survey(root, entries)?;
        let mut wrong = BTreeSet::new();
        let mut contents = read_contents();
        for (position, entry) in entries.iter().enumerate() {
            let mut expected = contents.by_ref().take(entry.bytes());
            if !present.contains(&position) || !is_intact(root, entry, &mut expected)? {
                wrong.insert(position);
            }
            io::copy(&mut expected, &mut io::sink())?;
        }
        let is_bytecode = |path: &Path| path.iter().any(|name| name == BYTECODE_CACHE);
        if strangers.iter().all(|path| is_bytecode(path))
            && wrong.iter().all(|position| is_bytecode(entries[*position].path()))
        {
            return Ok(false);
        }

        for stranger in &strangers {
            remove(&root.join(stranger)).map_err(at(stranger))?;
        }
        inline.seek(SeekFrom::Start(start))?;
        let mut contents = read_contents();
        for (position, entry) in entries.iter().enumerate() {
            let mut expected = contents.by_ref().take(entry.bytes());
            if wrong.contains(&position) {
                create(draft, &entry.kind, Access::ReadOnly, &mut expected)
                    .and_then(|()| fs::rename(draft, root.join(entry.path())))
                    .map_err(at(entry.path()))?;
            }
            io::copy(&mut expected, &mut io::sink())?;
        }
        times::restore(root, entries, &self.manifest.times).map(|()| true)
    }
}

/// Also gives back the permissions that entries have lost.
fn survey(root: &Path, entries: &[Entry]) -> io::Result<Survey> {
    let mut survey = Survey::default();
    permit(root, &root.symlink_metadata()?, 0o755)?;
    let mut directories = vec![PathBuf::new()];
    while let Some(directory) = directories.pop() {
        for found in fs::read_dir(root.join(&directory))? {
            let found = found?;
            let metadata = match found.metadata() {
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                metadata => metadata?,
            };
            let path = directory.join(found.file_name());
            let Ok(position) = entries.binary_search_by(|entry| entry.path().cmp(path.as_path()))
            else {
                survey.strangers.push(path);
                continue;
            };
            match entries[position].kind {
                Kind::Directory if metadata.is_dir() => {
                    permit(&found.path(), &metadata, 0o755)?;
                    directories.push(path);
                }
                Kind::File { bytes: _, is_executable } if metadata.is_file() => {
                    permit(&found.path(), &metadata, if is_executable { 0o555 } else { 0o444 })?;
                }
                Kind::Link { .. } if metadata.is_symlink() => {}
                Kind::Directory | Kind::File { .. } | Kind::Link { .. } => {
                    survey.strangers.push(path);
                    continue;
                }
            }
            survey.present.insert(position);
        }
    }
    Ok(survey)
}

fn permit(path: &Path, metadata: &Metadata, needed: u32) -> io::Result<()> {
    if metadata.mode() & needed == needed {
        return Ok(());
    }
    fs::set_permissions(path, Permissions::from_mode(metadata.mode() | needed))
}

/// An unreadable file counts as changed, since writing it again loses nothing. The error is that of `expected`.
fn is_intact(root: &Path, entry: &Entry, expected: &mut impl BufRead) -> io::Result<bool> {
    let path = root.join(entry.path());
    match &entry.kind {
        Kind::Directory => Ok(true),
        Kind::Link { target } => Ok(path
            .read_link()
            .is_ok_and(|found| found.as_os_str().as_bytes() == target.as_slice())),
        Kind::File { bytes, is_executable: _ } => match open_owned(&path, None) {
            Ok((file, metadata)) if metadata.len() == *bytes => begins_with(file, expected),
            Ok(_) | Err(_) => Ok(false),
        },
    }
}

fn begins_with(mut file: File, expected: &mut impl BufRead) -> io::Result<bool> {
    let mut found = Vec::new();
    loop {
        let piece = expected.fill_buf()?;
        if piece.is_empty() {
            return Ok(true);
        }
        found.resize(piece.len(), 0);
        if file.read_exact(&mut found).is_err() || found != piece {
            return Ok(false);
        }
        expected.consume(found.len());
    }
}

/// The task that has made it may be removing it too.
fn remove(path: &Path) -> io::Result<()> {
    let remove_directory = || open_up(path).and_then(|()| fs::remove_dir_all(path));
    match fs::remove_file(path).or_else(|_is_directory| remove_directory()) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Makes all directories below `root` writable, since a task may have added read-only ones. It follows no link.
fn open_up(root: &Path) -> io::Result<()> {
    let mut paths = vec![root.to_owned()];
    while let Some(path) = paths.pop() {
        let Ok(metadata) = path.symlink_metadata() else { continue };
        if metadata.is_dir() {
            permit(&path, &metadata, 0o700)?;
            paths.extend(fs::read_dir(&path)?.flatten().map(|entry| entry.path()));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn added_directories_become_writable_but_none_behind_a_link() {
        let outer = tempfile::tempdir().unwrap();
        let [added, inner, foreign] =
            ["added", "added/inner", "foreign"].map(|name| outer.path().join(name));
        fs::create_dir_all(&inner).unwrap();
        fs::create_dir(&foreign).unwrap();
        std::os::unix::fs::symlink(&foreign, inner.join("link")).unwrap();
        for directory in [&inner, &added, &foreign] {
            fs::set_permissions(directory, Permissions::from_mode(0o555)).unwrap();
        }
        open_up(&added).unwrap();
        let modes =
            [added, inner, foreign].map(|directory| directory.metadata().unwrap().mode() & 0o777);
        assert_eq!(modes, [0o755, 0o755, 0o555]);
    }
}
