//! The directory that an agent owns: its name, its generation, and a lock so that two agents never
//! share it.

use std::fs::{self, File, Permissions};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use ringrift_spec::id::{IdError, NodeId};
use ringrift_trust::secret::{PEERS_FILE, TOKEN_FILE};

use crate::lock::FileLock;

/// Held for as long as the agent runs; the operating system frees it when the process ends.
const LOCK_FILE: &str = "lock";
/// The file with the name of the agent.
pub const NODE_ID_FILE: &str = "node-id";
/// Describes the machine on which the agent got its identity.
const MACHINE_FILE: &str = "machine";
/// The entries that belong to one agent. Secrets and blobs serve a clone as well.
const OF_IDENTITY: [&str; 4] = ["raft", "spool", "identity", NODE_ID_FILE];
const GENERATION_FILE: &str = "generation";
/// Addresses of other agents that are kept. An agent whose cluster moved still finds one of them.
const PEERS_MAX: usize = 200;
/// Payloads and output may hold secrets: only the agent's own user reads them.
const PRIVATE: u32 = 0o700;
/// The permissions of everybody else to list a folder and to change it. Those to go through it stay: tasks of other users
/// have their folders inside.
const OF_OTHERS: u32 = 0o066;
/// The folders of an agent.
const FOLDERS: [&str; 2] = ["raft", "spool"];
/// The same, and what a fresh file system has by itself.
const FILES: [&str; 8] = [
    LOCK_FILE,
    NODE_ID_FILE,
    MACHINE_FILE,
    GENERATION_FILE,
    PEERS_FILE,
    TOKEN_FILE,
    "ca.pem",
    "lost+found",
];
/// Characters of the host name in a drawn node id: the id stays far below its bound.
const HOST_NAME_CHARS_MAX: usize = 64;

/// Why the data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// The disk refused.
    #[error("cannot {what} {}: {source}", path.display())]
    Disk {
        /// The failed operation.
        what: &'static str,
        /// On which file.
        path: PathBuf,
        /// Why not.
        source: io::Error,
    },
    /// Another agent runs with it.
    #[error("{} is in use by another agent. Stop it, or give this one its own directory and ports: --data-dir DIR --listen 127.0.0.1:0 --swim-port 0 --raft-port 0", path.display())]
    InUse {
        /// The directory.
        path: PathBuf,
    },
    /// The directory was made by an agent of another name.
    #[error(
        "{} belongs to the agent {owner}, not {wanted}; drop --node-id, or choose another --data-dir. A cloned disk needs --reset-if-cloned",
        path.display()
    )]
    OtherNode {
        /// The directory.
        path: PathBuf,
        /// The agent that owns it.
        owner: NodeId,
        /// The agent that tried to use it.
        wanted: NodeId,
    },
    /// A file holds what no agent writes.
    #[error("{} is damaged: {cause}; repair it, or start with an empty --data-dir", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The problem.
        cause: String,
    },
    /// The host's name cannot be turned into a node id.
    #[error("this host's name cannot be used as a node id; set --node-id: {0}")]
    HostName(#[from] IdError),
}

/// A data directory that this process owns.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    _lock: FileLock,
}

impl DataDir {
    /// Makes the directory where it is missing, closes it to other users, and locks it.
    ///
    /// # Errors
    /// [`DataDirError::InUse`] when another process holds it, [`DataDirError::Disk`] when it cannot
    /// be made.
    pub fn open(path: &Path) -> Result<Self, DataDirError> {
        let mut private = fs::DirBuilder::new();
        private.recursive(true).mode(PRIVATE);
        private.create(path).map_err(disk("create", path))?;
        let path = path.canonicalize().map_err(disk("find", path))?;
        close_to_others(&path).map_err(disk("inspect", &path))?;
        let lock_path = path.join(LOCK_FILE);
        match FileLock::try_acquire(&lock_path).map_err(disk("lock", &lock_path))? {
            Some(lock) => Ok(Self { path, _lock: lock }),
            None => Err(DataDirError::InUse { path }),
        }
    }

    /// Removes the lock and any name from a directory that was empty when it was opened.
    ///
    /// # Errors
    /// When one of them cannot be removed.
    pub fn abandon(self) -> io::Result<()> {
        match fs::remove_file(self.path.join(NODE_ID_FILE)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Ok(()) | Err(_) => fs::remove_file(self.path.join(LOCK_FILE)),
        }
    }

    /// The path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The directory for the output of attempts.
    #[must_use]
    pub fn spool(&self) -> PathBuf {
        self.path.join("spool")
    }

    /// The directory for data by digest.
    #[must_use]
    pub fn data(&self) -> PathBuf {
        self.path.join("data")
    }

    /// The folder into which people put the secrets of tasks.
    #[must_use]
    pub fn secrets(&self) -> PathBuf {
        self.path.join("secrets")
    }

    /// Records the machine at the first start. With `reset`, an identity from another machine or path is
    /// moved into a subdirectory, so that the agent draws a new one.
    ///
    /// # Errors
    /// [`DataDirError::Disk`] when a reset fails. The next start completes it.
    pub fn bind_to_machine(
        &self,
        host_name: &str,
        address: &str,
        reset: bool,
    ) -> Result<(), DataDirError> {
        let id = fs::read_to_string("/etc/machine-id").unwrap_or_default();
        let here = format!("{}\n{host_name}\n{address}\n{}\n", id.trim(), self.path.display());
        let path = self.path.join(MACHINE_FILE);
        let record = || {
            write_durably(&self.path, MACHINE_FILE, here.as_bytes()).map_err(disk("write", &path))
        };
        if reset && read(&path)?.as_ref() != Some(&here) {
            self.set_identity_aside()?;
            return record();
        }
        // A full disk must not keep an agent from starting.
        if !path.exists()
            && let Err(error) = record()
        {
            tracing::warn!(%error, "cannot record the machine of the data directory");
        }
        Ok(())
    }

    fn set_identity_aside(&self) -> Result<(), DataDirError> {
        if !self.path.join(NODE_ID_FILE).exists() {
            return Ok(());
        }
        let aside = self.path.join(format!("cloned-{}", self.next_generation(0)));
        fs::DirBuilder::new().mode(PRIVATE).create(&aside).map_err(disk("create", &aside))?;
        for name in OF_IDENTITY {
            let entry = self.path.join(name);
            if entry.exists() {
                fs::rename(&entry, aside.join(name)).map_err(disk("move", &entry))?;
            }
        }
        tracing::warn!(kept = %aside.display(), "the data directory is a clone; taking a new identity");
        sync_directory(&aside).map_err(disk("sync", &aside))
    }

    /// The agent's name: kept here, or `wanted`, or else drawn from the host's name and `chance`.
    ///
    /// # Errors
    /// [`DataDirError::OtherNode`] when another name than `wanted` is kept here; the rest as said.
    pub fn node_id(
        &self,
        wanted: Option<NodeId>,
        host_name: &str,
        chance: u16,
    ) -> Result<NodeId, DataDirError> {
        let path = self.path.join(NODE_ID_FILE);
        if let Some(text) = read(&path)? {
            let owner = text
                .trim()
                .parse::<NodeId>()
                .map_err(|error| DataDirError::Damaged { path, cause: error.to_string() })?;
            return match wanted {
                Some(wanted) if wanted != owner => {
                    Err(DataDirError::OtherNode { path: self.path.clone(), owner, wanted })
                }
                Some(_) | None => Ok(owner),
            };
        }
        let node_id = match wanted {
            Some(wanted) => wanted,
            None => drawn_node_id(host_name, chance)?,
        };
        write_durably(&self.path, NODE_ID_FILE, format!("{node_id}\n").as_bytes())
            .map_err(disk("write", &path))?;
        Ok(node_id)
    }

    /// A number that grows with every start of the agent: peers believe the newest one. It is at
    /// least `wall_millis`, so that it grows even when the last one is lost. So neither a damaged file
    /// nor a full disk keeps an agent from starting.
    #[must_use]
    pub fn next_generation(&self, wall_millis: u64) -> u64 {
        let path = self.path.join(GENERATION_FILE);
        let last = match read(&path) {
            Ok(None) => Ok(0),
            Ok(Some(text)) => text.trim().parse::<u64>().map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        let last = last.unwrap_or_else(|error| {
            let path = path.display();
            tracing::warn!(%path, error, "the stored generation is lost; using the clock instead");
            0
        });
        let generation = last.saturating_add(1).max(wall_millis);
        if let Err(error) = self.keep_generation(generation) {
            tracing::warn!(%error, "cannot store the generation; the next start will use the clock instead");
        }
        generation
    }

    /// Keeps a generation that had to grow while the agent ran.
    ///
    /// # Errors
    /// [`DataDirError::Disk`] when it cannot be written.
    pub fn keep_generation(&self, generation: u64) -> Result<(), DataDirError> {
        write_durably(&self.path, GENERATION_FILE, format!("{generation}\n").as_bytes())
            .map_err(disk("write", &self.path.join(GENERATION_FILE)))
    }

    /// The HTTP addresses of agents that were alive at some time, the latest first. Empty if they cannot be read.
    #[must_use]
    pub fn peers(&self) -> Vec<String> {
        let text = read(&self.path.join(PEERS_FILE)).ok().flatten().unwrap_or_default();
        text.lines().take(PEERS_MAX).map(str::to_owned).collect()
    }

    /// Keeps the addresses of agents that are alive now in front of the earlier ones.
    ///
    /// # Errors
    /// [`DataDirError::Disk`] when they cannot be written.
    pub fn keep_peers(&self, alive: &[String]) -> Result<(), DataDirError> {
        let earlier = self.peers();
        let gone = earlier.iter().filter(|address| !alive.contains(address));
        let peers: Vec<&str> =
            alive.iter().chain(gone).map(String::as_str).take(PEERS_MAX).collect();
        if peers == earlier {
            return Ok(());
        }
        write_durably(&self.path, PEERS_FILE, (peers.join("\n") + "\n").as_bytes())
            .map_err(disk("write", &self.path.join(PEERS_FILE)))
    }
}

/// Closes the agent's folders to other users. Also closes the directory itself if it contains nothing else,
/// since a directory such as `/var/lib` belongs to others too.
fn close_to_others(path: &Path) -> io::Result<()> {
    let mut is_shared = false;
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if FOLDERS.iter().any(|name| entry.file_name() == *name) {
            close(&entry.path());
        } else if !FILES.iter().any(|name| entry.file_name() == *name) {
            is_shared = true;
        }
    }
    if is_shared {
        tracing::debug!(path = %path.display(), "other users have files in the data directory; its permissions stay unchanged");
    } else {
        close(path);
    }
    Ok(())
}

/// In Kubernetes a volume may belong to root, and only root can close it. The agent's umask closes the
/// files that it writes there.
fn close(directory: &Path) {
    let is_open = |facts: fs::Metadata| facts.permissions().mode() & OF_OTHERS != 0;
    if fs::metadata(directory).is_ok_and(is_open)
        && let Err(error) = fs::set_permissions(directory, Permissions::from_mode(PRIVATE))
    {
        tracing::warn!(path = %directory.display(), %error, "other users can list this directory");
    }
}

fn drawn_node_id(host_name: &str, chance: u16) -> Result<NodeId, IdError> {
    let plain: String = host_name
        .chars()
        .take(HOST_NAME_CHARS_MAX)
        .map(|c| if c.is_ascii_alphanumeric() || c == '-' || c == '.' { c } else { '-' })
        .collect();
    let host = if plain.is_empty() { "agent" } else { plain.as_str() };
    format!("{host}-{chance:04x}").parse()
}

fn disk(what: &'static str, path: &Path) -> impl FnOnce(io::Error) -> DataDirError {
    let path = path.to_owned();
    move |source| DataDirError::Disk { what, path, source }
}

fn read(path: &Path) -> Result<Option<String>, DataDirError> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(disk("read", path)(error)),
    }
}

/// Whether an agent has kept a cluster's log in this directory.
pub fn holds_log(directory: &Path) -> bool {
    directory.join("raft").exists()
}

/// Writes a small file for this user alone. After a crash it is there as a whole or not at all.
pub fn write_durably(directory: &Path, name: &str, content: &[u8]) -> io::Result<()> {
    let partial = directory.join(format!("{name}.partial"));
    let mut private = File::options();
    private.create(true).truncate(true).write(true).mode(0o600);
    let mut file = private.open(&partial)?;
    let written = file
        .write_all(content)
        .and_then(|()| file.sync_all())
        .and_then(|()| fs::rename(&partial, directory.join(name)));
    // If the removal fails too, the first error is the one to report.
    written.inspect_err(|_| drop(fs::remove_file(&partial)))?;
    sync_directory(directory)
}

/// Returns when the names in a directory are on the disk.
pub fn sync_directory(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_one_owner_at_a_time() {
        let root = tempfile::tempdir().unwrap();
        let first = DataDir::open(root.path()).unwrap();
        let refused = DataDir::open(root.path()).unwrap_err();
        assert!(matches!(refused, DataDirError::InUse { .. }), "{refused}");
        drop(first);
        DataDir::open(root.path()).unwrap();
    }

    #[test]
    fn the_name_is_drawn_once_and_then_kept() {
        let root = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(root.path()).unwrap();
        let drawn = data_dir.node_id(None, "gpu 7", 0xbeef).unwrap();
        assert_eq!(drawn.as_str(), "gpu-7-beef");
        assert_eq!(data_dir.node_id(None, "other", 1).unwrap(), drawn);
        assert_eq!(data_dir.node_id(Some(drawn.clone()), "other", 1).unwrap(), drawn);
        let refused = data_dir.node_id(Some("b".parse().unwrap()), "other", 1).unwrap_err();
        assert!(matches!(refused, DataDirError::OtherNode { .. }), "{refused}");
    }

    #[test]
    fn a_reset_draws_a_new_name_once_and_only_on_another_machine() {
        let root = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(root.path()).unwrap();
        let start = |host, reset, chance| {
            data_dir.bind_to_machine(host, "10.0.0.1", reset).unwrap();
            data_dir.node_id(None, host, chance).unwrap().to_string()
        };
        assert_eq!(start("a", false, 1), "a-0001");
        fs::create_dir(root.path().join("raft")).unwrap();
        assert_eq!(start("a", true, 2), "a-0001");
        assert_eq!(start("b", false, 3), "a-0001");
        assert_eq!(start("b", true, 4), "b-0004");
        assert_eq!(start("b", true, 5), "b-0004");
        assert!(!holds_log(root.path()) && holds_log(&root.path().join("cloned-1")));
    }

    #[test]
    fn a_directory_that_was_open_to_all_is_closed_unless_others_use_it() {
        let root = tempfile::tempdir().unwrap();
        let spool = root.path().join("spool");
        fs::create_dir(&spool).unwrap();
        let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o7777;
        let open = |path: &Path| fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
        [root.path(), &spool].into_iter().for_each(open);
        DataDir::open(root.path()).unwrap();
        assert_eq!([mode(root.path()), mode(&spool)], [PRIVATE, PRIVATE]);

        [root.path(), &spool].into_iter().for_each(open);
        fs::write(root.path().join("theirs"), "").unwrap();
        DataDir::open(root.path()).unwrap();
        assert_eq!([mode(root.path()), mode(&spool)], [0o755, PRIVATE]);
    }

    #[test]
    fn agents_that_are_gone_are_kept_behind_those_that_are_alive() {
        let root = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(root.path()).unwrap();
        assert!(data_dir.peers().is_empty());
        let address = |port: usize| format!("10.0.0.1:{port}");
        data_dir.keep_peers(&[address(1), address(2)]).unwrap();
        data_dir.keep_peers(&[address(3), address(2)]).unwrap();
        assert_eq!(data_dir.peers(), [address(3), address(2), address(1)]);
        data_dir.keep_peers(&(4..400).map(address).collect::<Vec<_>>()).unwrap();
        assert_eq!(data_dir.peers().len(), PEERS_MAX);
    }

    #[test]
    fn generations_grow_and_the_clock_stands_in_for_a_lost_one() {
        let root = tempfile::tempdir().unwrap();
        let data_dir = DataDir::open(root.path()).unwrap();
        assert_eq!(data_dir.next_generation(0), 1);
        assert_eq!(data_dir.next_generation(0), 2);
        assert_eq!(data_dir.next_generation(70), 70);
        data_dir.keep_generation(90).unwrap();
        assert_eq!(data_dir.next_generation(70), 91, "a wall clock may go back");
        for damaged in ["", "two"] {
            fs::write(root.path().join(GENERATION_FILE), damaged).unwrap();
            assert_eq!(data_dir.next_generation(170), 170);
        }
        assert_eq!(data_dir.next_generation(70), 171, "it was kept again");
    }
}
