//! The folders that tasks want to run in. Their secrets are looked for in the same way.
//!
//! This node gives a task back when it lacks the task's folder. From then on it names the folder in its claims, as
//! [`capability`] describes, so that it gets no such task before the folder is there.

use std::collections::{BTreeMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use ringrift_spec::limits::FOLDERS_LACKING_MAX;
use ringrift_spec::program::process::SECRET;
use ringrift_spec::resources::capability;
use tokio::sync::watch;

/// Longest wait for a look at a folder. After that a network drive hangs, and the folder counts as lacking.
const LOOK_MAX: Duration = Duration::from_secs(1);
/// Pause between two looks at the folders that this node lacks. Claims can be far more frequent.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);
/// Looks at the same time, each at another folder. One at a drive that hangs keeps a thread until the drive is back.
const LOOKS_MAX: usize = 64;

/// Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(super) struct Folders(Arc<Mutex<KnownFolders>>);

#[derive(Debug, Default)]
struct KnownFolders {
    secrets_dir: PathBuf,
    /// The oldest first.
    lacking: VecDeque<String>,
    /// The last folder that a task found, and when.
    seen: Option<(String, Duration)>,
    /// When to look at them again.
    look_at: Duration,
    /// Looks on their way, and at last whether the folder is there.
    looks: BTreeMap<String, watch::Receiver<Option<bool>>>,
}

impl Folders {
    pub(super) fn new(secrets_dir: PathBuf) -> Self {
        Self(Arc::new(Mutex::new(KnownFolders { secrets_dir, ..KnownFolders::default() })))
    }

    fn lock(&self) -> MutexGuard<'_, KnownFolders> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether a process of this agent can run in the folder. A thousand short tasks need one look a second.
    pub(super) async fn had(&self, folder: &str, now: Duration) -> bool {
        let is_known = |(seen, at): &(String, Duration)| {
            seen == folder && now < at.saturating_add(LOOK_INTERVAL)
        };
        if self.lock().seen.as_ref().is_some_and(is_known) {
            return true;
        }
        let is_there = self.has(folder).await;
        self.lock().seen = is_there.then(|| (folder.to_owned(), now));
        is_there
    }

    /// The same at this moment.
    pub(super) async fn has(&self, folder: &str) -> bool {
        let Some(mut look) = self.look(folder) else { return false };
        let seen = tokio::time::timeout(LOOK_MAX, look.wait_for(Option::is_some)).await;
        matches!(seen, Ok(Ok(seen)) if *seen == Some(true))
    }

    /// Begins to look at the folder, or joins the look that is on its way. `None` if there are too many.
    fn look(&self, folder: &str) -> Option<watch::Receiver<Option<bool>>> {
        let mut known = self.lock();
        if let Some(look) = known.looks.get(folder) {
            return Some(look.clone());
        }
        if known.looks.len() >= LOOKS_MAX {
            return None;
        }
        let (seen, look) = watch::channel(None);
        known.looks.insert(folder.to_owned(), look.clone());
        let path = match folder.strip_prefix(SECRET) {
            Some(name) => known.secrets_dir.join(name),
            // The dot needs the right to enter the folder.
            None => Path::new(folder).join("."),
        };
        let folders = self.clone();
        let folder = folder.to_owned();
        tokio::spawn(async move {
            let is_there = tokio::fs::metadata(path).await.is_ok();
            folders.lock().looks.remove(&folder);
            seen.send_replace(Some(is_there));
        });
        Some(look)
    }

    /// Remembers that this node lacks a folder. Returns false if it forgot another one for it.
    pub(super) fn note_lacking(&self, folder: &str) -> bool {
        let lacking = &mut self.lock().lacking;
        if lacking.iter().any(|one| one == folder) {
            return true;
        }
        tracing::warn!(
            folder,
            "this node lacks the directory or a secret of a task; the task was given back"
        );
        lacking.push_back(folder.to_owned());
        let has_room = lacking.len() <= FOLDERS_LACKING_MAX;
        if !has_room {
            lacking.pop_front();
        }
        has_room
    }

    /// The words of the next claim: one for each folder that was not there at the last look. `now` is the time of a
    /// clock that never goes back.
    pub(super) async fn words(&self, now: Duration) -> Vec<String> {
        for group in self.due(now).chunks(LOOKS_MAX / 2) {
            let looks =
                group.iter().map(|folder| async move { self.has(folder).await.then_some(folder) });
            for folder in join_all(looks).await.into_iter().flatten() {
                tracing::info!(folder, "the missing directory or secret is now available");
                self.lock().lacking.retain(|one| one != folder);
            }
        }
        self.lock().lacking.iter().map(|folder| capability::no_folder(folder)).collect()
    }

    /// The folders to look at now. A look that is still on its way is not waited for again.
    fn due(&self, now: Duration) -> Vec<String> {
        let mut known = self.lock();
        if now < known.look_at {
            return Vec::new();
        }
        known.look_at = now.saturating_add(LOOK_INTERVAL);
        let looks = &known.looks;
        known.lacking.iter().filter(|folder| !looks.contains_key(*folder)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_folder_is_named_until_it_is_there() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name).to_str().unwrap().to_owned();
        std::fs::write(path("file"), "").unwrap();
        let folders = Folders::default();
        assert!(folders.has(&path("")).await);
        assert!(!folders.has(&path("file")).await && !folders.has(&path("new")).await);
        assert!(folders.note_lacking(&path("new")) && folders.note_lacking(&path("new")));
        let begin = Duration::from_secs(60);
        let lacks = [capability::no_folder(&path("new"))];
        assert_eq!(folders.words(begin).await, lacks);
        std::fs::create_dir(path("new")).unwrap();
        assert_eq!(folders.words(begin).await, lacks, "it was looked at just now");
        assert!(folders.words(begin + LOOK_INTERVAL).await.is_empty());
    }

    #[tokio::test]
    async fn a_folder_that_was_there_is_looked_at_again_after_a_second() {
        let root = tempfile::tempdir().unwrap();
        let folder = root.path().to_str().unwrap().to_owned();
        let folders = Folders::default();
        let begin = Duration::from_secs(60);
        assert!(folders.had(&folder, begin).await);
        root.close().unwrap();
        assert!(folders.had(&folder, begin + LOOK_INTERVAL / 2).await);
        assert!(!folders.had(&folder, begin + LOOK_INTERVAL).await && !folders.has(&folder).await);
    }

    #[tokio::test]
    async fn a_look_at_a_drive_that_hangs_is_not_repeated() {
        let folders = Folders::default();
        let (_drive, hangs) = watch::channel(None);
        folders.lock().looks.insert("/mnt/models".to_owned(), hangs);
        assert!(!folders.has("/mnt/models").await);
        assert_eq!(folders.lock().looks.len(), 1);
        assert!(folders.has("/").await, "other folders are not affected");
    }

    #[tokio::test]
    async fn the_oldest_folder_is_forgotten_when_there_are_too_many() {
        let folders = Folders::default();
        let noted = (0..=FOLDERS_LACKING_MAX).map(|at| format!("/nonexistent/{at}"));
        let noted = noted.map(|folder| folders.note_lacking(&folder));
        assert_eq!(noted.filter(|has_room| !has_room).count(), 1);
        let words = folders.words(Duration::ZERO).await;
        assert_eq!((words.len(), &*words[0]), (FOLDERS_LACKING_MAX, "no folder /nonexistent/1"));
    }
}
