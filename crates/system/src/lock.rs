//! A lock file that gives a directory one owner at a time.

use std::fs::{File, TryLockError};
use std::io;
use std::path::Path;

/// Held until it is dropped, or until the process ends.
#[derive(Debug)]
pub struct FileLock(File);

impl FileLock {
    /// Creates the file where it is missing, and locks it. `None` if it has an owner.
    ///
    /// # Errors
    /// When the file cannot be opened, or its file system has no locks.
    pub fn try_acquire(path: &Path) -> io::Result<Option<Self>> {
        let file = File::create(path)?;
        match file.try_lock() {
            Ok(()) => Ok(Some(Self(file))),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // Closing is not enough: a child process has a copy of the descriptor from its fork to its exec.
        let _closing_follows = self.0.unlock();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_of_the_descriptor_does_not_keep_the_lock() {
        let root = tempfile::tempdir().unwrap();
        let acquire = || FileLock::try_acquire(&root.path().join("lock")).unwrap();
        let lock = acquire().unwrap();
        let _of_a_child = lock.0.try_clone().unwrap();
        assert!(acquire().is_none());
        drop(lock);
        assert!(acquire().is_some());
    }
}
