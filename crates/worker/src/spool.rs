//! The spool directory: outputs of attempts, and results that the cluster has not accepted yet.
//!
//! ```text
//! w42.1.log                output of the first attempt of w42: see [`logs`]
//! w42@0.3.1042.7.result    its result under that token, until it was taken
//! attempts/w42@0.3.1042.7/ temporary folder of a running attempt
//! attempts/w42@0.3.1042.7+out/ the files that it must write
//! bin/ringrift             a link to the agent, if the node lacks the CLI
//! checkpoint*/             the checkpoint directories of running tasks, and links to them
//! leashes.sock             where programs of an earlier agent find this one
//! python/                  the installer of environments, and `ringrift` for uploaded scripts
//! results/w42.0.3.1042.7.json the file in its RINGRIFT_RESULT
//! suspect.json             the note of the largest attempt, while the memory of a pod is nearly full
//! trash/                   such directories, until they are removed
//! workspaces/              uploaded directories and their environments
//! ```

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use ringrift_spec::id::{Token, WorkId};
use ringrift_wire::work;

use crate::logs;
use crate::process::Trash;

/// Results read back after a restart. There is one for each slot at the most, in each life.
const RESULTS_MAX: usize = 10_000;
/// Entries of a folder that are looked at.
pub(super) const ENTRIES_MAX: usize = 100_000;

/// The directory in which tasks write their results.
pub(super) const RESULT_FILES: &str = "results";

/// The directory; cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Spool {
    root: Arc<Path>,
    trash: Trash,
}

/// Temporary folders that were there at the start.
pub(super) type Leftover = Vec<PathBuf>;

/// A result from an earlier life.
#[derive(Debug)]
pub(super) struct Kept {
    pub(super) work_id: WorkId,
    pub(super) body: work::Complete,
}

impl Spool {
    /// Makes the directory. Also returns the folders of earlier attempts, which may run still.
    pub(super) async fn open(root: PathBuf) -> io::Result<(Self, Leftover)> {
        // Attempts run in directories of their own, so a relative path would lead elsewhere.
        let root = std::path::absolute(root)?;
        let attempts = root.join("attempts");
        let trash = Trash::open(root.join("trash"))?;
        tokio::fs::create_dir_all(&attempts).await?;
        let found = std::fs::read_dir(&attempts)?.take(ENTRIES_MAX);
        let leftover = found.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
        let spool = Self { root: root.into(), trash };
        Ok((spool, leftover))
    }

    /// Removes folders of attempts that are over.
    pub(super) async fn clear(&self, leftover: Leftover) {
        for folder in leftover {
            if let Err(error) = self.trash.take(&folder).await {
                tracing::warn!(folder = %folder.display(), %error, "cannot remove the directory of an earlier attempt");
            }
        }
    }

    /// Lets other users come to their temporary folders. They cannot list the folders of the agent on the way.
    pub(super) fn let_users_through(&self) -> io::Result<()> {
        let attempts = self.root.join("attempts");
        // The folder around the spool is the agent's too.
        for own in attempts.ancestors().take(3) {
            let mode = std::fs::metadata(own)?.permissions().mode();
            std::fs::set_permissions(own, Permissions::from_mode(mode | 0o011))?;
        }
        let closed = attempts.ancestors().find(|folder| {
            std::fs::metadata(folder).is_ok_and(|facts| facts.permissions().mode() & 1 == 0)
        });
        closed.map_or(Ok(()), |closed| {
            let text = format!(
                "{} is closed to the user of --task-user; choose another --data-dir, such as /var/lib/ringrift",
                closed.display()
            );
            Err(io::Error::other(text))
        })
    }

    /// Its path.
    pub(super) fn root(&self) -> &Path {
        &self.root
    }

    /// The file for the output of an attempt, which is counted from 1.
    pub(super) fn log_path(&self, work_id: WorkId, attempt: u32) -> PathBuf {
        logs::path(&self.root, work_id, attempt)
    }

    /// Marks the output of a failed attempt, so that it is kept longer.
    pub(super) async fn mark_failed(&self, log: &Path) {
        match tokio::fs::rename(log, logs::failed(log)).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(log = %log.display(), %error, "cannot mark the output of a failed attempt");
            }
            Ok(()) | Err(_) => {}
        }
    }

    /// No two attempts have the same, also if the program of an earlier agent still runs.
    pub(super) fn attempt_directory(&self, work_id: WorkId, token: &str) -> PathBuf {
        self.root.join("attempts").join(format!("{work_id}@{token}"))
    }

    /// The folder for the files that an attempt must write.
    pub(super) fn output_directory(&self, work_id: WorkId, token: &str) -> PathBuf {
        self.attempt_directory(work_id, &format!("{token}+out"))
    }

    /// Creates the directory for result files, for this user and group id. Tasks share it, since most write none.
    pub(super) fn allow_result_files(&self, owner: Option<(u32, u32)>) -> io::Result<()> {
        let directory = self.root.join(RESULT_FILES);
        std::fs::create_dir_all(&directory)?;
        let own = (rustix::process::geteuid().as_raw(), rustix::process::getegid().as_raw());
        let (uid, gid) = owner.unwrap_or(own);
        if directory.metadata()?.uid() != uid && own.0 == 0 {
            std::os::unix::fs::chown(&directory, Some(uid), Some(gid))?;
        }
        Ok(())
    }

    /// The file to which an attempt may write its result.
    pub(super) fn result_file(&self, work_id: WorkId, token: &str) -> PathBuf {
        self.root.join(format!("{RESULT_FILES}/{work_id}.{token}.json"))
    }

    /// The file that names the attempt which is about to fill a pod's memory.
    pub(super) fn suspect_path(&self) -> PathBuf {
        self.root.join("suspect.json")
    }

    /// The trash for the directories of ended attempts.
    pub(super) fn trash(&self) -> Trash {
        self.trash.clone()
    }

    /// Writes a result down, whole or not at all.
    pub(super) async fn keep(&self, body: &work::Complete) {
        let Some(path) = self.result_path(body) else {
            return;
        };
        let being_written = path.with_extension("writing");
        let written = async {
            tokio::fs::write(&being_written, serde_json::to_vec(body)?).await?;
            tokio::fs::File::open(&being_written).await?.sync_all().await?;
            tokio::fs::rename(&being_written, &path).await
        };
        if let Err(error) = written.await {
            tracing::warn!(path = %path.display(), %error, "cannot keep a result on disk");
        }
    }

    pub(super) async fn forget(&self, body: &work::Complete) {
        let Some(path) = self.result_path(body) else {
            return;
        };
        match tokio::fs::remove_file(&path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                tracing::warn!(path = %path.display(), %error, "cannot remove a kept result");
            }
            Ok(()) | Err(_) => {}
        }
    }

    /// The results that an earlier life left. Broken ones are removed.
    pub(super) async fn kept(&self) -> Vec<Kept> {
        let root = Arc::clone(&self.root);
        let read = tokio::task::spawn_blocking(move || kept(&root)).await;
        read.unwrap_or_else(|error| Err(io::Error::other(error))).unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot read results from before the last start");
            Vec::new()
        })
    }

    /// Both parts are checked, because they come from the network and become a file's name.
    fn result_path(&self, body: &work::Complete) -> Option<PathBuf> {
        let work_id: WorkId = body.work_id.parse().ok()?;
        let token: Token = body.token.parse().ok()?;
        Some(self.root.join(format!("{work_id}@{token}.result")))
    }
}

/// The [`Spool::output_directory`] of an item that runs on this node.
pub(super) async fn find_outputs(root: &Path, work_id: WorkId) -> io::Result<PathBuf> {
    let mut entries = tokio::fs::read_dir(root.join("attempts")).await?;
    let start = format!("{work_id}@");
    while let Some(entry) = entries.next_entry().await? {
        if entry
            .file_name()
            .to_str()
            .is_some_and(|it| it.starts_with(&start) && it.ends_with("+out"))
        {
            return Ok(entry.path());
        }
    }
    Err(io::ErrorKind::NotFound.into())
}

fn kept(root: &Path) -> io::Result<Vec<Kept>> {
    let mut results = Vec::new();
    for entry in std::fs::read_dir(root)?.take(ENTRIES_MAX) {
        let path = entry?.path();
        if path.extension().is_none_or(|extension| extension != "result") {
            continue;
        }
        let body = serde_json::from_slice::<work::Complete>(&std::fs::read(&path)?);
        match body.ok().and_then(|body| Some((body.work_id.parse().ok()?, body))) {
            Some((work_id, body)) if results.len() < RESULTS_MAX => {
                results.push(Kept { work_id, body });
            }
            Some(_) | None => std::fs::remove_file(&path)?,
        }
    }
    Ok(results)
}

#[cfg(test)]
mod tests {
    use ringrift_support::golden;

    use super::*;

    fn body(token: &str) -> work::Complete {
        let result = serde_json::json!({ "elo": 1 }).into();
        work::Complete {
            work_id: "w7".to_owned(),
            token: token.to_owned(),
            result,
            then: Vec::new(),
        }
    }

    #[tokio::test]
    async fn a_result_survives_a_restart_and_is_forgotten_when_taken() {
        let directory = tempfile::tempdir().unwrap();
        let open = || Spool::open(directory.path().to_owned());
        let (spool, none) = open().await.unwrap();
        let folder = spool.attempt_directory(WorkId(7), "0.1.2.3");
        assert!(none.is_empty());
        std::fs::create_dir(&folder).unwrap();
        spool.keep(&body("0.1.2.3")).await;
        spool.keep(&body("../../etc/passwd")).await;
        std::fs::write(directory.path().join("w1@0.0.0.0.result"), "{").unwrap();

        let (spool, leftover) = open().await.unwrap();
        assert_eq!(leftover, std::slice::from_ref(&folder));
        spool.clear(leftover).await;
        assert!(!folder.exists());
        let kept = spool.kept().await;
        assert_eq!(kept.iter().map(|kept| &kept.body).collect::<Vec<_>>(), [&body("0.1.2.3")]);
        assert!(!directory.path().join("w1@0.0.0.0.result").exists());
        spool.forget(&body("0.1.2.3")).await;
        assert!(spool.kept().await.is_empty());
    }

    #[test]
    fn every_released_result_is_read() {
        let write = || {
            let follow_up =
                serde_json::json!({ "work_type": "training", "config": {}, "priority": 7 });
            let then = vec![serde_json::from_value(follow_up).unwrap()];
            serde_json::to_vec(&work::Complete { then, ..body("0.1.2.3") }).unwrap()
        };
        let read = |bytes: &[u8]| {
            let directory = tempfile::tempdir().unwrap();
            std::fs::write(directory.path().join("w7@0.1.2.3.result"), bytes).unwrap();
            let kept = kept(directory.path()).unwrap();
            kept.iter().map(|kept| serde_json::to_string(&kept.body).unwrap() + "\n").collect()
        };
        golden::check("spool", write, read, &[]);
    }

    #[test]
    fn fuzzed_results_are_kept_or_removed() {
        let directory = tempfile::tempdir().unwrap();
        ringrift_support::fuzz::check(
            &[serde_json::to_vec(&body("0.1.2.3")).unwrap()],
            2_000,
            |bytes| {
                std::fs::write(directory.path().join("w7@0.1.2.3.result"), bytes).unwrap();
                !kept(directory.path()).unwrap().is_empty()
            },
        );
    }
}
