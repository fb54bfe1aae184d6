//! Clears the shared memory of a pod between its programs. Files there count as the pod's memory, and outlive a killed task.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use tokio::sync::Mutex;

use super::trash;

/// The directory, usually `/dev/shm`. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct SharedMemory {
    directory: Arc<Path>,
    /// Each program has a clone of the inner value. The lock is held while the directory is cleared.
    users: Arc<Mutex<InUse>>,
}

/// The files stay while this lives.
pub(super) type InUse = Arc<()>;

impl SharedMemory {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory: directory.into(), users: Arc::default() }
    }

    /// Removes all files unless a program may use them. The result is for a program that starts next.
    pub(super) async fn clear_if_unused(&self) -> InUse {
        let users = Arc::clone(&self.users).lock_owned().await;
        let has_files =
            || fs::read_dir(&self.directory).is_ok_and(|mut entries| entries.next().is_some());
        if Arc::strong_count(&users) > 1 || !has_files() {
            return Arc::clone(&users);
        }
        // Freeing gigabytes takes seconds. The thread keeps the lock, also if this task is stopped meanwhile.
        let directory = Arc::clone(&self.directory);
        let cleared =
            tokio::task::spawn_blocking(move || (trash::empty_now(&directory), drop(users)).0)
                .await;
        if let Err(error) = cleared.map_err(io::Error::other).flatten() {
            tracing::warn!(%error, "cannot clear the shared memory");
        }
        Arc::clone(&*self.users.lock().await)
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[tokio::test]
    async fn files_go_when_the_last_program_has_ended_and_links_are_not_followed() {
        let outside = tempfile::tempdir().unwrap();
        fs::write(outside.path().join("kept"), "").unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path();
        let memory = SharedMemory::new(path.to_owned());
        let first = memory.clear_if_unused().await;
        fs::create_dir_all(path.join("0/closed")).unwrap();
        fs::write(path.join("0/closed/batch"), "").unwrap();
        fs::set_permissions(path.join("0/closed"), fs::Permissions::from_mode(0o0)).unwrap();
        fs::write(path.join("torch_1"), "").unwrap();
        std::os::unix::fs::symlink(outside.path(), path.join("link")).unwrap();
        let second = memory.clear_if_unused().await;
        drop(first);
        memory.clear_if_unused().await;
        assert_eq!(fs::read_dir(path).unwrap().count(), 3);
        drop(second);
        memory.clear_if_unused().await;
        assert_eq!(fs::read_dir(path).unwrap().count(), 0);
        assert!(outside.path().join("kept").exists());
    }
}
