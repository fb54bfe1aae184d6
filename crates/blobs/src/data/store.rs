//! The blobs on the disk of this node. All calls block.
//!
//! ```text
//! blobs/3f9c...     a blob; it gets this name when it is whole, checked and on the disk
//! blocks/3f9c...    the hashes of its blocks, if it has several
//! lists/3f9c...     the paths of the blobs that it lists, for a task
//! trees/3f9c...     the directory that it describes, unpacked for tasks
//! partial/3f9c...   a blob on its way; the next try keeps its good blocks
//! ```

mod checks;
mod uses;

use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Read as _, Seek as _};
use std::num::NonZeroU64;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringrift_core::data::BlobId;
use ringrift_core::limits;
use ringrift_core::time::{Moment, Span};
use ringrift_snapshot::Stamp;
use ringrift_system::data_dir::{sync_directory, write_durably};
use ringrift_system::disk;
use rustix::fs::{Advice, fadvise};

use self::checks::Checks;
pub(super) use self::checks::Condition;
use self::uses::Uses;
use super::blocks::{BLOCK_BYTES, BLOCK_LENGTH, Blocks, NewBlocks};

/// A write leaves this much free, for the log of the agent.
const SPARE_BYTES: u64 = 256 << 20;
/// Files of a directory that are read. A node has those of the catalog, and forgotten ones until it compares.
const FILES_MAX: usize = 2 * limits::BLOBS_MAX;
/// A partial file that has not grown for this time is removed.
const PARTIAL_KEPT: Span = Span::seconds(3_600);

/// Any blob may be a program. So its digest depends on its bytes alone.
const BLOB_MODE: u32 = 0o555;

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Store {
    root: Arc<Path>,
    checks: Arc<Checks>,
    uses: Arc<Uses>,
}

impl Store {
    /// The folders are made at the first write.
    pub(super) fn new(root: PathBuf) -> Self {
        // Tasks run in other folders.
        let root = std::path::absolute(&root).unwrap_or(root);
        Self { root: root.into(), checks: Arc::new(Checks::new()), uses: Arc::new(Uses::new()) }
    }

    fn file(&self, folder: &str, id: BlobId) -> PathBuf {
        self.root.join(folder).join(id.digits())
    }

    pub(super) fn path(&self, id: BlobId) -> PathBuf {
        self.file("blobs", id)
    }

    /// The length of a blob; `None` if it is not here.
    pub(super) fn bytes(&self, id: BlobId) -> Option<u64> {
        fs::metadata(self.path(id)).ok().map(|facts| facts.len())
    }

    /// Tasks of another user may pass through the folders, and cannot list them.
    fn folder(&self, name: &str) -> io::Result<PathBuf> {
        let folder = self.root.join(name);
        if !folder.is_dir() {
            fs::create_dir_all(&folder)?;
            for made in [&*self.root, &folder] {
                fs::set_permissions(made, Permissions::from_mode(0o711))?;
                made.parent().map_or(Ok(()), sync_directory)?;
            }
        }
        Ok(folder)
    }

    /// Refuses `bytes` more if the disk would be full, or more than `percent` of it is in use.
    pub(super) fn check_room(&self, bytes: u64, percent: u8) -> io::Result<()> {
        let folder = self.folder("partial")?;
        let used = disk::used(&folder);
        let free = disk::free(&folder);
        if used <= percent && free >= bytes.saturating_add(SPARE_BYTES) {
            return Ok(());
        }
        let text = format!(
            "{bytes} bytes do not fit in {}: {free} are free, and {used} % of at most {percent} % are in use",
            self.root.display()
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, text))
    }

    /// Also refuses a download that would pass `percent` before its last block, and fail there.
    pub(super) fn check_room_for_download(&self, bytes: u64, percent: u8) -> io::Result<()> {
        self.check_room(bytes, percent)?;
        let used = disk::used_with(&self.root, bytes.saturating_sub(BLOCK_BYTES));
        if used <= percent {
            return Ok(());
        }
        let text = format!(
            "{bytes} bytes do not fit in {}: {used} % of at most {percent} % would be in use",
            self.root.display()
        );
        Err(io::Error::new(io::ErrorKind::StorageFull, text))
    }

    /// Whether [`Self::check_room`] refuses even an empty blob. A node without blobs gets no folders from this.
    pub(super) fn is_over(&self, percent: u8) -> bool {
        self.root.is_dir()
            && (disk::used(&self.root) > percent || disk::free(&self.root) < SPARE_BYTES)
    }

    /// Opens a partial file with all that it has.
    pub(super) fn partial(&self, name: String) -> io::Result<Partial> {
        let path = self.folder("partial")?.join(name);
        File::options().append(true).create(true).open(&path)?;
        Ok(Partial { path })
    }

    /// Gives a whole blob its name.
    pub(super) fn keep(&self, partial: &Partial, blocks: &Blocks) -> io::Result<()> {
        if blocks.count() > 1 {
            write_durably(&self.folder("blocks")?, &blocks.id().digits(), &blocks.to_bytes())?;
        }
        let folder = self.folder("blobs")?;
        let file = partial.open()?;
        file.set_len(blocks.bytes())?;
        file.set_permissions(Permissions::from_mode(BLOB_MODE | 0o200))?;
        ringrift_snapshot::backdate(&file);
        file.sync_all()?;
        drop(file);
        fs::rename(&partial.path, self.path(blocks.id()))?;
        fs::set_permissions(self.path(blocks.id()), Permissions::from_mode(BLOB_MODE))?;
        self.trust_new(blocks.id());
        sync_directory(&folder)
    }

    pub(super) fn tree(&self, id: BlobId) -> PathBuf {
        self.file("trees", id)
    }

    pub(super) fn has_tree(&self, id: BlobId) -> bool {
        self.tree(id).symlink_metadata().is_ok_and(|metadata| metadata.is_dir())
    }

    /// Gives the directory that `unpack` creates its name, once it is on the disk.
    pub(super) fn keep_tree(
        &self,
        id: BlobId,
        unpack: impl FnOnce(&Path) -> io::Result<()>,
    ) -> io::Result<()> {
        let draft = self.scratch_path();
        self.folder("trees")?;
        // A task may have put a file or a link in its place.
        let _usually_missing = fs::remove_file(self.tree(id));
        unpack(&draft)?;
        // One flush, rather than one for each of many small files.
        rustix::fs::syncfs(File::open(&draft)?)?;
        fs::rename(draft, self.tree(id))
    }

    /// Moves a directory away for deletion, so that a crash cannot leave half of it under its name.
    pub(super) fn discard_tree(&self, id: BlobId) -> PathBuf {
        let discarded = self.scratch_path();
        let _missing = fs::rename(self.tree(id), &discarded);
        discarded
    }

    pub(super) fn scratch_path(&self) -> PathBuf {
        self.root.join(format!("partial/tree-{:016x}", getrandom::u64().unwrap_or_default()))
    }

    pub(super) fn blocks(&self, id: BlobId) -> io::Result<Blocks> {
        match fs::metadata(self.path(id))?.len() {
            bytes @ ..=BLOCK_BYTES => Ok(Blocks::single(id, bytes)),
            _ => fs::read(self.file("blocks", id))
                .ok()
                .and_then(|list| Blocks::read(id, &list))
                .map_or_else(|| self.hash_again(id), Ok),
        }
    }

    /// The list of hashes is damaged or missing, and the blob itself may be whole.
    fn hash_again(&self, id: BlobId) -> io::Result<Blocks> {
        let file = File::open(self.path(id))?;
        let mut blocks = NewBlocks::default();
        let mut block = Vec::new();
        while (&file).take(BLOCK_BYTES).read_to_end(&mut block)? > 0 {
            blocks.add(&block);
            block.clear();
        }
        let blocks =
            Some(blocks.finish()).filter(|blocks| blocks.id() == id).ok_or_else(damaged)?;
        write_durably(&self.folder("blocks")?, &id.digits(), &blocks.to_bytes()).map(|()| blocks)
    }

    /// Reads a block, and checks it.
    pub(super) fn block(&self, blocks: &Blocks, number: u64) -> io::Result<Vec<u8>> {
        read_block(&File::open(self.path(blocks.id()))?, blocks, number)
    }

    /// Writes the paths of the blobs of a list, one a line.
    pub(super) fn write_list(&self, list: BlobId, paths: &[PathBuf]) -> io::Result<PathBuf> {
        let lines: String = paths.iter().map(|path| format!("{}\n", path.display())).collect();
        write_durably(&self.folder("lists")?, &list.digits(), lines.as_bytes())?;
        let path = self.file("lists", list);
        fs::set_permissions(&path, Permissions::from_mode(0o444)).map(|()| path)
    }

    pub(super) fn remove(&self, id: BlobId) {
        let _missing = fs::remove_dir_all(self.discard_tree(id));
        let _missing = fs::remove_file(self.file("lists", id));
        self.remove_file(id);
    }

    /// Leaves the directory and the list that were made of a blob, which tasks may be using.
    pub(super) fn remove_file(&self, id: BlobId) {
        // A task may have put a directory in its place.
        let _missing =
            fs::remove_file(self.path(id)).or_else(|_| fs::remove_dir_all(self.path(id)));
        self.distrust(id);
    }

    /// Whether a blob was written so long ago that the cluster would know it by now.
    pub(super) fn is_old(&self, id: BlobId, now: Moment) -> bool {
        is_older(&self.path(id), limits::BLOB_GRACE, now)
    }

    fn entries(&self, folder: &str) -> impl Iterator<Item = fs::DirEntry> {
        fs::read_dir(self.root.join(folder)).into_iter().flatten().flatten().take(FILES_MAX)
    }

    /// Removes partial files that no longer grow.
    pub(super) fn remove_stale_partials(&self, now: Moment) {
        let paths = self.entries("partial").map(|entry| entry.path());
        for stale in paths.filter(|path| is_older(path, PARTIAL_KEPT, now)) {
            let _gone = fs::remove_file(&stale).or_else(|_| fs::remove_dir_all(&stale));
        }
    }

    /// The blobs that are here.
    pub(super) fn listing(&self) -> BTreeSet<BlobId> {
        let entries = self.entries("blobs");
        let here =
            entries.filter_map(|entry| BlobId::of_digits(entry.file_name().to_str()?)).collect();
        self.forget_other_uses(&here);
        here
    }

    /// It changes whenever [`Self::listing`] does.
    pub(super) fn listing_stamp(&self, now: Moment) -> Option<Stamp> {
        Stamp::of_file(&fs::metadata(self.root.join("blobs")).ok()?, now)
    }
}

/// The fate of a blob's pages once they are on the disk.
#[derive(Debug, Clone, Copy)]
pub(super) enum PageCache {
    /// It is about to be read.
    Keep,
    /// It is a spare copy, and must not displace the data of tasks.
    Free,
}

/// A blob on its way. It keeps no open file, since a program cannot start while it is open for writing.
#[derive(Debug)]
pub(super) struct Partial {
    path: PathBuf,
}

impl Partial {
    pub(super) fn open_to_read(&self) -> io::Result<File> {
        File::open(&self.path)
    }

    fn open(&self) -> io::Result<File> {
        File::options().read(true).write(true).open(&self.path)
    }

    pub(super) fn write(&self, number: u64, block: &[u8]) -> io::Result<()> {
        self.write_at(number * BLOCK_BYTES, block)?;
        if block.len() == BLOCK_LENGTH {
            self.start_flush(number, PageCache::Keep);
        }
        Ok(())
    }

    pub(super) fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.open()?.write_all_at(bytes, offset)
    }

    /// Lets the disk write a block while the next ones arrive. This advice starts that, and frees only pages that are clean.
    pub(super) fn start_flush(&self, number: u64, cache: PageCache) {
        let first = match cache {
            PageCache::Keep => number,
            PageCache::Free => 0,
        };
        let length = NonZeroU64::new((number + 1 - first) * BLOCK_BYTES);
        let _only_advice =
            self.open().map(|file| fadvise(file, first * BLOCK_BYTES, length, Advice::DontNeed));
    }

    /// The numbers of the blocks that it lacks.
    pub(super) fn missing(&self, blocks: &Blocks) -> Vec<u64> {
        (0..blocks.count())
            .filter(|number| {
                self.open().and_then(|file| read_block(&file, blocks, *number)).is_err()
            })
            .collect()
    }

    pub(super) fn discard(&self) {
        // It has its final name if all went well.
        let _kept = fs::remove_file(&self.path);
    }
}

fn read_block(mut file: &File, blocks: &Blocks, number: u64) -> io::Result<Vec<u8>> {
    // For a zeroed buffer, the allocator would take fresh pages each time.
    let mut block =
        Vec::with_capacity(usize::try_from(blocks.length(number)).map_err(io::Error::other)?);
    file.seek(io::SeekFrom::Start(number.saturating_mul(BLOCK_BYTES)))?;
    file.take(blocks.length(number)).read_to_end(&mut block)?;
    if blocks.has(number, &block) { Ok(block) } else { Err(damaged()) }
}

fn damaged() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "the file does not have its digest any more")
}

fn written_at(path: &Path) -> Option<Moment> {
    let seconds = u64::try_from(fs::metadata(path).ok()?.mtime()).ok()?;
    Some(Moment(Span::seconds(seconds).0))
}

fn is_older(path: &Path, age: Span, now: Moment) -> bool {
    written_at(path).is_some_and(|written| now.since(written) > age)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_that_would_pass_the_limit_is_refused_before_it_begins() {
        let root = tempfile::tempdir().unwrap();
        let store = Store::new(root.path().to_owned());
        let nearly_all = disk::free(root.path()) / 10 * 9;
        let limit = disk::used(root.path()).midpoint(100);
        store.check_room_for_download(BLOCK_BYTES, limit).unwrap();
        let refusal = store.check_room_for_download(nearly_all, limit).unwrap_err();
        assert_eq!(refusal.kind(), io::ErrorKind::StorageFull);
    }

    #[test]
    fn a_second_try_keeps_the_good_blocks_and_only_a_whole_blob_has_a_name() {
        let root = tempfile::tempdir().unwrap();
        let store = Store::new(root.path().join("data"));
        let content = [vec![1; 4 << 20], vec![2; 4 << 20], vec![3; 9]];
        let mut blocks = NewBlocks::default();
        content.iter().for_each(|block| blocks.add(block));
        let blocks = blocks.finish();
        let first = store.partial("x".to_owned()).unwrap();
        first.write(1, &content[1]).and_then(|()| first.write(2, &[9; 20])).unwrap();
        let second = store.partial("x".to_owned()).unwrap();
        assert_eq!((second.missing(&blocks), store.listing()), (vec![0, 2], [].into()));
        second.write(0, &content[0]).and_then(|()| second.write(2, &content[2])).unwrap();
        store.keep(&second, &blocks).unwrap();
        assert!(fs::read(store.path(blocks.id())).unwrap() == content.concat());
        fs::write(store.file("blocks", blocks.id()), "damaged").unwrap();
        assert_eq!(
            (store.blocks(blocks.id()).unwrap(), store.listing()),
            (blocks.clone(), [blocks.id()].into())
        );
        assert_eq!(store.check_room(u64::MAX, 100).unwrap_err().kind(), io::ErrorKind::StorageFull);
    }
}
