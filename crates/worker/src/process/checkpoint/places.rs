//! The directories of supervisors, and which of them a task must get again.
//!
//! ```text
//! checkpoint-directories/9f3c   the directory of a supervisor
//! checkpoints/4711              a link to that of the supervisor with this process id, for the next agent
//! checkpoint-tasks/7be0         a link to the one in which a task has stored a checkpoint
//! ```
//!
//! Libraries such as Lightning write the real path into a checkpoint, and discard their state if it differs.

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::process::supervisor::NAME;
use crate::process::trash::Trash;

/// A task that ends on another node leaves its link here. After this time it is not expected back.
const TASK_LINK_TTL: Duration = Duration::from_hours(31 * 24);

#[derive(Debug)]
pub(super) struct Places {
    directories: PathBuf,
    of_supervisors: PathBuf,
    of_tasks: PathBuf,
    trash: Trash,
}

impl Places {
    /// Clears them of all but the directories of living supervisors.
    pub(super) fn open(of_supervisors: PathBuf, trash: Trash) -> io::Result<Self> {
        let directories = of_supervisors.with_file_name("checkpoint-directories");
        let of_tasks = of_supervisors.with_file_name("checkpoint-tasks");
        for path in [&directories, &of_supervisors, &of_tasks] {
            fs::create_dir_all(path)?;
            fs::set_permissions(path, Permissions::from_mode(0o711))?;
        }
        let places = Self { directories, of_supervisors, of_tasks, trash };
        for path in entries(&places.of_supervisors)? {
            if !is_of_living_supervisor(&path) {
                places.remove(&path)?;
            }
        }
        for directory in entries(&places.directories)? {
            places.remove_if_abandoned(&directory)?;
        }
        for link in entries(&places.of_tasks)? {
            if link.symlink_metadata()?.modified()?.elapsed().is_ok_and(|age| age > TASK_LINK_TTL) {
                fs::remove_file(link)?;
            }
        }
        Ok(places)
    }

    /// The directory of a supervisor that an earlier agent has started. Older versions have it in the place of the link.
    pub(super) fn of_adopted(&self, supervisor: u32) -> PathBuf {
        let link = self.link_of(supervisor);
        link.read_link().unwrap_or(link)
    }

    /// Chooses a directory for a supervisor: the wanted one, unless an earlier attempt still runs in it.
    pub(super) fn assign(&self, supervisor: u32, wanted: Option<&Path>) -> io::Result<PathBuf> {
        let link = self.link_of(supervisor);
        self.remove(&link)?;
        let directory = match wanted {
            Some(wanted) if self.remove_if_abandoned(wanted)? => wanted.to_owned(),
            Some(_) | None => self.directories.join(format!("{:016x}", getrandom::u64()?)),
        };
        symlink(&directory, link)?;
        Ok(directory)
    }

    /// Removes the directory of a supervisor. That may have another one by now.
    pub(super) fn release(&self, supervisor: u32, directory: &Path) -> io::Result<()> {
        let link = self.link_of(supervisor);
        self.remove(directory)?;
        if link.read_link().is_ok_and(|target| target == directory) {
            fs::remove_file(link)?;
        }
        Ok(())
    }

    /// The directory in which a task has stored its last checkpoint on this node.
    pub(super) fn of_task(&self, task: &str) -> Option<PathBuf> {
        let directory = self.link_of_task(task).read_link().ok()?;
        // The spool may have been moved.
        (directory.parent() == Some(&self.directories)).then_some(directory)
    }

    pub(super) fn remember(&self, task: &str, directory: &Path) {
        self.forget(task);
        if let Err(error) = symlink(directory, self.link_of_task(task)) {
            tracing::warn!(%error, task, "the next attempt will have another checkpoint path");
        }
    }

    pub(super) fn forget(&self, task: &str) {
        let _usually_missing = fs::remove_file(self.link_of_task(task));
    }

    fn link_of(&self, supervisor: u32) -> PathBuf {
        self.of_supervisors.join(supervisor.to_string())
    }

    fn link_of_task(&self, task: &str) -> PathBuf {
        self.of_tasks.join(blake3::hash(task.as_bytes()).to_hex().as_str())
    }

    /// Returns whether no living supervisor has this directory.
    fn remove_if_abandoned(&self, directory: &Path) -> io::Result<bool> {
        let mut links = entries(&self.of_supervisors)?.into_iter();
        let is_used = links.any(|link| {
            link.read_link().is_ok_and(|target| target == directory)
                && is_of_living_supervisor(&link)
        });
        if !is_used {
            self.remove(directory)?;
        }
        Ok(!is_used)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        if path.is_symlink() { fs::remove_file(path) } else { self.trash.take_now(path) }
    }
}

fn entries(directory: &Path) -> io::Result<BTreeSet<PathBuf>> {
    fs::read_dir(directory)?.map(|entry| Ok(entry?.path())).collect()
}

/// After a restart of the machine or the container, another program may have the process id.
fn is_of_living_supervisor(link: &Path) -> bool {
    let process = Path::new("/proc").join(link.file_name().unwrap_or_default());
    fs::read(process.join("cmdline")).is_ok_and(|command| command.starts_with(NAME.as_bytes()))
}
