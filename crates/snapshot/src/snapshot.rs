//! Turns a directory into a tree and its parts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringrift_spec::data::BlobId;

use crate::manifest::{self, Entry, Kind, total_bytes};
use crate::part::{Files, Part, changed};
use crate::select::{Selection, check_owner};
use crate::times;

/// Bytes of an uploaded project. A larger one usually has data or checkpoints by mistake, and each node would get a copy.
const PROJECT_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// Any other directory may be as large as a blob.
const TREE_BYTES_MAX: u64 = 1 << 40;
/// A directory up to this size is a single blob.
const INLINE_BYTES_MAX: u64 = 1 << 20;
/// Files that the refusal of a large directory names.
const LARGEST_NAMED: usize = 5;

/// A directory that was listed and hashed. The contents of its parts stay on the disk.
#[derive(Debug)]
pub struct Snapshot {
    pub(crate) root: Part,
    /// Each digest once.
    pub(crate) parts: Vec<Part>,
    summary: Summary,
    times: Option<Part>,
    files: Arc<Files>,
}

/// The digest and size of a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Summary {
    /// The digest of its tree.
    pub id: BlobId,
    /// Its files, directories and links.
    pub entries: usize,
    /// The lengths of its files together.
    pub bytes: u64,
}

impl Snapshot {
    /// Reads a directory. With an `owner`, all selected entries must belong to that user id.
    ///
    /// # Errors
    /// An entry cannot be read or has another owner, or the directory is too large.
    pub fn take(directory: &Path, selection: &Selection, owner: Option<u32>) -> io::Result<Self> {
        let root = directory.canonicalize()?;
        let metadata = root.metadata()?;
        check_owner(&metadata, owner)?;
        if !metadata.is_dir() {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        let entries = selection.entries(&root, owner)?;
        check_size(&entries, selection)?;
        let bytes = total_bytes(&entries);
        let mut times = times::read(&root, &entries, selection)?;
        let is_project = matches!(selection, Selection::Project(_));
        let order =
            is_project.then(|| times::order(&entries, &std::mem::take(&mut times))).transpose()?;
        let files = Arc::new(Files { root, owner, entries });
        let mut parts = Vec::new();
        let mut inline = Vec::new();
        for slices in files.cut() {
            if bytes <= INLINE_BYTES_MAX {
                files.read(slices).read_to_end(&mut inline)?;
            } else {
                parts.push(Part::of_slices(&files, slices)?);
            }
        }
        if inline.len() as u64 + parts.iter().map(|part| part.bytes).sum::<u64>() != bytes {
            return Err(changed());
        }
        let mut tree = manifest::write(
            &files.entries,
            &Vec::from_iter(parts.iter().map(|part| part.id.0)),
            &times,
        )?;
        tree.append(&mut inline);
        let root = Part::of_bytes(tree);
        parts.sort_by_key(|part| part.id);
        parts.dedup_by_key(|part| part.id);
        Ok(Self {
            summary: Summary { id: root.id, entries: files.entries.len(), bytes },
            root,
            parts,
            times: order.map(Part::of_bytes),
            files,
        })
    }

    /// The digest of its tree.
    #[must_use]
    pub const fn id(&self) -> BlobId {
        self.summary.id
    }

    /// For a project, a blob with the order in which its files were modified.
    #[must_use]
    pub const fn times(&self) -> Option<&Part> {
        self.times.as_ref()
    }

    /// For each file and link, a digest of its content and kind.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn file_digests(&self) -> io::Result<BTreeMap<PathBuf, BlobId>> {
        let digest = |entry: &Entry| {
            let mut hasher = blake3::Hasher::new();
            hasher.update(&postcard::to_allocvec(&entry.kind).map_err(io::Error::other)?);
            if entry.bytes() > 0 {
                hasher.update_reader(self.files.open(entry, 0..entry.bytes())?)?;
            }
            Ok((entry.path().to_owned(), BlobId(hasher.finalize().into())))
        };
        self.files.entries.iter().filter(|it| it.kind != Kind::Directory).map(digest).collect()
    }

    /// The paths of its links, relative to its directory.
    pub fn links(&self) -> impl Iterator<Item = &Path> {
        let entries = self.files.entries.iter();
        entries.filter(|entry| matches!(entry.kind, Kind::Link { .. })).map(Entry::path)
    }

    /// Its digest and size.
    #[must_use]
    pub const fn summary(&self) -> Summary {
        self.summary
    }
}

fn check_size(entries: &[Entry], selection: &Selection) -> io::Result<()> {
    let (most, advice) = match selection {
        Selection::Project(_) => (
            PROJECT_BYTES_MAX,
            "List files in .ringriftignore, and store data with `ringrift data put`",
        ),
        Selection::All | Selection::Checkpoint { .. } | Selection::Matching(_) => {
            (TREE_BYTES_MAX, "Split it")
        }
    };
    let bytes = total_bytes(entries);
    let mib = |bytes: u64| bytes.div_ceil(1 << 20);
    if bytes <= most {
        return Ok(());
    }
    let mut files = Vec::from_iter(entries.iter().filter(|entry| entry.bytes() > 0));
    files.sort_by_key(|file| Reverse(file.bytes()));
    let largest = files
        .iter()
        .take(LARGEST_NAMED)
        .map(|file| format!("{} ({} MiB)", file.path().display(), mib(file.bytes())));
    Err(io::Error::other(format!(
        "it has {} MiB, and the limit is {} MiB. The largest files are {}. {advice}",
        mib(bytes),
        mib(most),
        Vec::from_iter(largest).join(", ")
    )))
}
