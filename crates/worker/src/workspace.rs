//! The directories of runs with an uploaded snapshot: `docs/design/execution.md`.
//!
//! ```text
//! snapshot-…   the unpacked snapshot after its setup; no task runs here
//! python-…     a virtual environment, shared by snapshots with equal requirements
//! run-…        the copy that the tasks of one run share
//! ```

mod cache;
mod copy;
mod python;
mod setup;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use cache::{Pinned, WorkspaceCache};
use ringrift_spec::data::BlobId;
use ringrift_system::clock::Clock;
use ringrift_wire::work::WorkItem;
pub(crate) use setup::{Requester, Unready};

use crate::data::TaskData;
use crate::spool::Spool;

/// Time between two sweeps. Tasks of an earlier agent have been adopted before the first one.
const SWEEP_PERIOD: Duration = Duration::from_secs(30);

/// A directory that is set up.
#[derive(Debug, Clone)]
pub(crate) struct Checkout {
    pub(crate) directory: PathBuf,
    virtual_env: Option<PathBuf>,
    /// It stays in the cache, with all that it depends on, while these live.
    pub(crate) pins: Vec<Pinned>,
}

impl Checkout {
    /// Activates its virtual environment, if it has one.
    pub(crate) fn activate(&self, env: &mut BTreeMap<String, String>) {
        if let Some(virtual_env) = &self.virtual_env {
            python::activate(virtual_env, &self.directory, env);
        }
    }

    /// Copies it to a path that does not exist.
    pub(crate) async fn copy_to(
        self,
        directory: PathBuf,
        task: &Requester<'_>,
    ) -> io::Result<Self> {
        let (from, into, owner) = (self.directory.clone(), directory.clone(), task.owner());
        blocking(move || copy::copy(&from, &into, owner)).await?;
        Ok(Self { directory, ..self })
    }
}

/// The workspaces of this node.
#[derive(Debug)]
pub(crate) struct Workspaces {
    cache: Arc<WorkspaceCache>,
    /// The shared copies that were used since the last sweep, by [`WorkItem::workspace_key`].
    recent: Mutex<BTreeMap<String, Checkout>>,
}

impl Workspaces {
    pub(crate) fn new(spool: &Spool) -> Self {
        let cache = WorkspaceCache::new(spool.root().join("workspaces"), spool.trash());
        Self { cache: Arc::new(cache), recent: Mutex::default() }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Checkout>> {
        self.recent.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether an item can start without unpacking or copying.
    pub(crate) fn is_ready(&self, item: &WorkItem) -> bool {
        item.workspace_key.as_ref().is_none_or(|key| self.lock().contains_key(key))
    }

    /// The shared copy of a run, if it is known to be ready.
    pub(crate) fn recent(&self, key: &str) -> Option<Checkout> {
        let known = self.lock().get(key).cloned();
        known.filter(|it| it.directory.is_dir())
    }

    /// Keeps the directories of a task in the cache.
    pub(crate) fn pin(&self, names: &[String]) -> Vec<Pinned> {
        names.iter().map(|name| self.cache.pin(name)).collect()
    }

    /// Unpacks a snapshot and sets it up, unless that was done before.
    pub(crate) async fn set_up(
        &self,
        (upload, setup): (BlobId, Option<&str>),
        data: &dyn TaskData,
        task: &Requester<'_>,
    ) -> Result<Checkout, Unready> {
        let snapshot =
            self.entry("snapshot", &[&upload.to_string(), setup.unwrap_or_default()], task);
        let directory = snapshot.files();
        let unpack = async {
            task.unless_stopped(data.unpack(upload, directory.clone(), task.owner())).await??;
            if let Some(command) = setup {
                return task
                    .run_shell("the setup", &[command], &directory, &snapshot)
                    .await
                    .map(|()| String::new());
            }
            let project = directory.clone();
            Ok(blocking(move || python::requirements_digest(&project)).await?.unwrap_or_default())
        };
        let requirements = self.build_once(&snapshot, task, Box::pin(unpack)).await?;
        if requirements.is_empty() {
            let virtual_env = Some(directory.join(".venv")).filter(|it| copy::is_virtual_env(it));
            return Ok(Checkout { directory, virtual_env, pins: vec![snapshot] });
        }
        let version = task.attempt.env.get("UV_PYTHON").map_or("", String::as_str);
        let environment = self.entry("python", &[&requirements, version], task);
        let virtual_env = environment.files().join("venv");
        let install = async {
            create_directory(&environment.files(), task.owner())?;
            let target = virtual_env.to_string_lossy();
            let argv = [python::INSTALL, "sh", &target, python::INSTALL_WITH_PIP];
            task.run_shell("the setup of the Python environment", &argv, &directory, &environment)
                .await
                .map(|()| String::new())
        };
        self.build_once(&environment, task, Box::pin(install)).await?;
        Ok(Checkout {
            directory,
            virtual_env: Some(virtual_env),
            pins: vec![snapshot, environment],
        })
    }

    /// The copy of a snapshot that the tasks with this key share.
    pub(crate) async fn share(
        &self,
        mut checkout: Checkout,
        key: &str,
        task: &Requester<'_>,
    ) -> Result<Checkout, Unready> {
        let shared = self.entry("run", &[key, &checkout.directory.to_string_lossy()], task);
        let copy = async {
            checkout.clone().copy_to(shared.files(), task).await?;
            Ok(String::new())
        };
        self.build_once(&shared, task, copy).await?;
        checkout.directory = shared.files();
        checkout.pins.push(shared);
        self.lock().insert(key.to_owned(), checkout.clone());
        Ok(checkout)
    }

    /// Queues do not share directories, since a setup may use secrets.
    fn entry(&self, kind: &str, inputs: &[&str], task: &Requester<'_>) -> Pinned {
        let identity = serde_json::json!([inputs, task.queue, task.owner()]).to_string();
        self.cache.pin(&format!("{kind}-{}", &blake3::hash(identity.as_bytes()).to_hex()[..32]))
    }

    /// Lets one task fill an entry while the others wait. Returns the text that `build` returned then.
    async fn build_once(
        &self,
        entry: &Pinned,
        task: &Requester<'_>,
        build: impl Future<Output = Result<String, Unready>>,
    ) -> Result<String, Unready> {
        let mut failure = task.unless_stopped(entry.lock.lock()).await?;
        if let Some(text) = entry.completed().await {
            return Ok(text);
        }
        if let Some(known) = failure.as_ref().filter(|it| it.concerns(task.holding.since)) {
            return Err(Unready::Failed(Arc::clone(known)));
        }
        self.cache.reset(entry).await?;
        let text = build.await.inspect_err(|error| {
            if let Unready::Failed(new) = error {
                *failure = Some(Arc::clone(new));
            }
        })?;
        entry.complete(&text).await?;
        Ok(text)
    }

    /// Bounds the cache until it is dropped. `disk_limit` is in percent.
    pub(crate) async fn keep_bounded(&self, clock: Clock, disk_limit: u8) {
        loop {
            tokio::time::sleep(SWEEP_PERIOD).await;
            self.lock().clear();
            let now = SystemTime::UNIX_EPOCH + Duration::from_millis(clock.wall().0);
            if let Err(error) = self.cache.sweep(now, disk_limit).await {
                tracing::warn!(%error, "cannot sweep the workspaces");
            }
        }
    }
}

/// Creates an empty directory for this user and group id.
pub(crate) fn create_directory(path: &Path, owner: Option<(u32, u32)>) -> io::Result<()> {
    std::fs::create_dir(path)?;
    owner.map_or(Ok(()), |(uid, gid)| std::os::unix::fs::chown(path, Some(uid), Some(gid)))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
