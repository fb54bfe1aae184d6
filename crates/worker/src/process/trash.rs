//! The directories of attempts that are over: out of the way at once, removed later.
//!
//! A program may leave any files, such as ten thousand nested directories. Removing them recursively would
//! need a stack frame and an open file for each level. So each directory inside a directory is first moved
//! next to it:
//!
//! ```text
//! trash/7/a/b/c   ──▶   trash/7, trash/8/b/c   ──▶   trash/8, trash/9/c   ──▶   trash/9, trash/10
//! ```

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};

/// Taken from the priority of the thread that removes: tasks and the agent go first.
const NICENESS: i32 = 10;

/// Directories that wait for their removal; cheap to clone.
#[derive(Debug, Clone)]
pub struct Trash {
    heap: Heap,
    /// Wakes the thread that removes. One call that waits is enough, however much is there.
    wake: SyncSender<()>,
}

/// The directory of these directories, each under a number of its own.
#[derive(Debug, Clone)]
struct Heap {
    path: Arc<Path>,
    next: Arc<AtomicU64>,
}

impl Trash {
    /// Begins to remove what an earlier agent has left at this path. All removal is done by one
    /// thread, which ends with the process or with the last clone.
    ///
    /// # Errors
    /// When no thread can be started.
    pub fn open(path: PathBuf) -> io::Result<Self> {
        let heap = Heap { path: path.into(), next: Arc::default() };
        let (wake, woken) = sync_channel(1);
        let removed = heap.clone();
        let thread = std::thread::Builder::new().name("trash".to_owned());
        thread.spawn(move || removed.remove_when(&woken))?;
        let trash = Self { heap, wake };
        trash.wake();
        Ok(trash)
    }

    /// Removes an empty directory, and moves any other one here, which is fast even if it has much content. It must be
    /// on the same file system. A missing directory is no error.
    ///
    /// # Errors
    /// When it cannot be moved; it is where it was then.
    pub async fn take(&self, directory: &Path) -> io::Result<()> {
        let heap = self.heap.clone();
        let directory = directory.to_owned();
        // The disk may hang.
        let taken = tokio::task::spawn_blocking(move || heap.take(&directory)).await;
        if taken.map_err(io::Error::other)?? {
            self.wake();
        }
        Ok(())
    }

    /// [`Self::take`] on the caller's thread.
    pub(super) fn take_now(&self, directory: &Path) -> io::Result<()> {
        if self.heap.take(directory)? {
            self.wake();
        }
        Ok(())
    }

    fn wake(&self) {
        let _is_awake = self.wake.try_send(());
    }
}

impl Heap {
    /// Returns whether there is something to remove now.
    fn take(&self, directory: &Path) -> io::Result<bool> {
        match fs::remove_dir(directory) {
            Ok(()) => return Ok(false),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            Err(_not_empty) => {}
        }
        fs::create_dir_all(&self.path)?;
        self.add(directory)?;
        Ok(true)
    }

    fn place(&self, number: u64) -> PathBuf {
        self.path.join(number.to_string())
    }

    fn add(&self, directory: &Path) -> io::Result<()> {
        // Ends with the first number that no earlier agent has used.
        loop {
            let place = self.place(self.next.fetch_add(1, Ordering::Relaxed));
            let mut moved = fs::rename(directory, &place);
            if moved.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied) {
                // Moving a directory requires write permission for it.
                open_up(directory)?;
                moved = fs::rename(directory, &place);
            }
            match moved {
                Err(error) if is_taken(&error) => {}
                moved => return moved,
            }
        }
    }

    fn remove_when(&self, woken: &Receiver<()>) {
        // Of this thread alone, on Linux. A sandbox may forbid it.
        let _same_priority = rustix::process::nice(NICENESS);
        let mut told = String::new();
        for () in woken {
            let Err(error) = self.remove_all() else { continue };
            let error = error.to_string();
            // The removal is tried again after each attempt, so the same error is logged only once.
            if error != told {
                let trash = self.path.display();
                tracing::warn!(%trash, error, "cannot remove all files of ended attempts; will try again");
                told = error;
            }
        }
    }

    /// Removes as much as possible. Returns the first error.
    fn remove_all(&self) -> io::Result<()> {
        let left = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            left => left?,
        };
        let mut outcome = Ok(());
        for entry in left {
            let mut number = self.next.load(Ordering::Relaxed);
            outcome = outcome.and(self.remove(&entry?.path()));
            // Its directories are next to it now. This loop ends, because no directory is moved here twice.
            while number < self.next.load(Ordering::Relaxed) {
                outcome = outcome.and(self.remove(&self.place(number)));
                number += 1;
            }
        }
        outcome
    }

    /// Removes one directory of the heap; the directories in it become others of the heap.
    fn remove(&self, directory: &Path) -> io::Result<()> {
        let about = |error: io::Error| {
            io::Error::new(error.kind(), format!("{}: {error}", directory.display()))
        };
        let found = match fs::symlink_metadata(directory) {
            // It was removed before, or its number was not used.
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            found => found.map_err(about)?,
        };
        // A process that outlived its attempt may have put a link in the place of a directory.
        if !found.is_dir() {
            return fs::remove_file(directory).map_err(about);
        }
        // When that is refused, so is what follows, with a better reason.
        let _refused = open_up(directory);
        let mut outcome = Ok(());
        for entry in fs::read_dir(directory).map_err(about)? {
            let entry = entry.map_err(about)?;
            let is_directory = entry.file_type().map_err(about)?.is_dir();
            let path = entry.path();
            let gone = if is_directory { self.add(&path) } else { fs::remove_file(&path) };
            outcome = outcome.and(gone);
        }
        outcome.and_then(|()| fs::remove_dir(directory)).map_err(about)
    }
}

/// Removes the content of a directory on the caller's thread, as much as possible.
pub(super) fn empty_now(directory: &Path) -> io::Result<()> {
    // A program may have used small numbers as names.
    Heap { path: directory.into(), next: Arc::new(AtomicU64::new(1 << 62)) }.remove_all()
}

/// Lets the owner do everything with a directory: a program may have taken that from itself.
fn open_up(directory: &Path) -> io::Result<()> {
    fs::set_permissions(directory, Permissions::from_mode(0o700))
}

/// Whether another directory is at the place already. An empty one would have been replaced.
fn is_taken(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::DirectoryNotEmpty | io::ErrorKind::AlreadyExists)
}

#[cfg(test)]
mod tests {
    use rustix::fs::{CWD, Mode, OFlags, mkdirat, openat};

    use super::*;

    /// More than a stack of 2 MiB has frames for, or a process has files to open.
    const LEVELS: usize = 25_000;

    fn nest(root: &Path, levels: usize) {
        let flags = OFlags::DIRECTORY | OFlags::CLOEXEC;
        let mut at = openat(CWD, root, flags, Mode::empty()).unwrap();
        for _ in 0..levels {
            mkdirat(&at, "d", Mode::RWXU).unwrap();
            at = openat(&at, "d", flags, Mode::empty()).unwrap();
        }
    }

    fn heap(root: &Path) -> Heap {
        Heap { path: root.join("trash").into(), next: Arc::default() }
    }

    #[test]
    fn directories_inside_each_other_go_however_many_they_are() {
        let root = tempfile::tempdir().unwrap();
        let heap = heap(root.path());
        let left = root.path().join("left");
        fs::create_dir(&left).unwrap();
        nest(&left, LEVELS);
        heap.take(&left).unwrap();
        assert!(!left.exists());
        heap.remove_all().unwrap();
        assert_eq!(fs::read_dir(&heap.path).unwrap().count(), 0);
    }

    #[test]
    fn what_an_earlier_agent_left_is_not_mixed_up_with_what_comes() {
        let root = tempfile::tempdir().unwrap();
        let left = root.path().join("left");
        for life in 0..3 {
            let heap = heap(root.path());
            fs::create_dir_all(left.join("inner")).unwrap();
            fs::write(left.join("file"), life.to_string()).unwrap();
            heap.take(&left).unwrap();
        }
        let heap = heap(root.path());
        assert_eq!(fs::read_dir(&heap.path).unwrap().count(), 3);
        heap.remove_all().unwrap();
        assert_eq!(fs::read_dir(&heap.path).unwrap().count(), 0);
        heap.take(&left).unwrap();
    }

    #[test]
    fn links_are_removed_and_not_followed() {
        let root = tempfile::tempdir().unwrap();
        let heap = heap(root.path());
        let left = root.path().join("left");
        let kept = root.path().join("kept");
        fs::create_dir_all(kept.join("inner")).unwrap();
        fs::create_dir(&left).unwrap();
        std::os::unix::fs::symlink(&kept, left.join("link")).unwrap();
        heap.take(&left).unwrap();
        heap.remove_all().unwrap();
        assert_eq!(fs::read_dir(&heap.path).unwrap().count(), 0);
        assert!(kept.join("inner").exists());
    }
}
