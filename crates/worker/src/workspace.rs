//! The directories of runs with an uploaded snapshot: `docs/design/execution.md`.
//!
//! ```text
//! snapshot-…   the unpacked snapshot after its setup; no task runs here
//! python-…     a virtual environment, shared by snapshots with equal requirements
//! run-…        the copy that the tasks of one run share
//! ```

mod cache;
mod copy;
mod logins;
mod python;
mod setup;

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use cache::{Pinned, WorkspaceCache};
use python::{Installer, PythonEnvironment};
use ringrift_snapshot::StoredSnapshot;
use ringrift_snapshot::requirements::{self, Choice};
use ringrift_spec::data::BlobId;
use ringrift_system::clock::Clock;
use ringrift_wire::work::WorkItem;
pub(crate) use setup::{Requester, Unready};
use tokio::sync::OnceCell;

use crate::data::TaskData;
use crate::logs;
use crate::spool::Spool;

/// Time between two sweeps. Tasks of an earlier agent have been adopted before the first one.
const SWEEP_PERIOD: Duration = Duration::from_secs(30);
/// The file of an entry with the digest of the times that it was unpacked with.
const TIMES: &str = "times";

/// A directory that is set up.
#[derive(Debug, Clone)]
pub(crate) struct Checkout {
    pub(crate) directory: PathBuf,
    python: Option<PythonEnvironment>,
    /// It stays in the cache, with all that it depends on, while these live.
    pub(crate) pins: Vec<Pinned>,
}

impl Checkout {
    /// Copies it to a path that does not exist.
    pub(crate) async fn copy_to(
        self,
        directory: PathBuf,
        task: &Requester<'_>,
    ) -> io::Result<Self> {
        let from = self.directory.clone();
        let into = directory.clone();
        let owner = task.owner();
        blocking(move || copy::copy(&from, &into, owner)).await?;
        Ok(Self { directory, ..self })
    }
}

/// The workspaces of this node.
#[derive(Debug)]
pub(crate) struct Workspaces {
    cache: Arc<WorkspaceCache>,
    spool: PathBuf,
    python_files: PathBuf,
    has_python_files: OnceCell<()>,
    /// The shared copies that were used since the last sweep, by [`WorkItem::workspace_key`].
    recent: Mutex<BTreeMap<String, Checkout>>,
}

impl Workspaces {
    pub(crate) fn new(spool: &Spool) -> Self {
        let cache = WorkspaceCache::new(spool.root().join("workspaces"), spool.trash());
        Self {
            cache: Arc::new(cache),
            spool: spool.root().to_owned(),
            python_files: spool.root().join("python"),
            has_python_files: OnceCell::new(),
            recent: Mutex::default(),
        }
    }

    /// Activates the environment of a directory, and lets its scripts import `ringrift`.
    pub(crate) fn activate(&self, checkout: &Checkout, env: &mut BTreeMap<String, String>) {
        if let Some(python) = &checkout.python {
            python.activate(&checkout.directory, env);
        }
        python::add_modules(&self.python_files.join("modules"), env);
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
        upload: BlobId,
        setup: Option<&str>,
        data: &dyn TaskData,
        task: &Requester<'_>,
    ) -> Result<Checkout, Unready> {
        self.has_python_files
            .get_or_try_init(|| async { python::provide_files(&self.python_files) })
            .await?;
        let source = task.source.cloned().unwrap_or_default();
        let digest = upload.to_string();
        let times = source.times.map(String::from).unwrap_or_default();
        let build = |more: &[&str]| {
            let inputs = [&[&digest, setup.unwrap_or_default()], more].concat();
            self.build_visibly(self.entry("snapshot", &inputs, task), upload, setup, data, task)
        };
        let choice = Choice::of(setup, &task.attempt.argv);
        let is_command = choice.is_none();
        let settings =
            format!("{times} {} {:?} {choice:?}", python::settings(task), source.describe);
        let settings = if is_command { Vec::new() } else { vec![settings.as_str()] };
        // Only a first build shows what else the directory depends on.
        let first = build(&settings).await?;
        let further = if is_command {
            (!times.is_empty() && needs_other_times(&first.directory, &times)).then_some(times)
        } else {
            first.python.as_ref().and_then(|python| python.variables(task))
        };
        let Some(further) = further else { return Ok(first) };
        let second = build(&[&settings[..], &[&further]].concat()).await?;
        Ok(Checkout { pins: [first.pins, second.pins].concat(), ..second })
    }

    async fn build_visibly(
        &self,
        snapshot: Pinned,
        upload: BlobId,
        setup: Option<&str>,
        data: &dyn TaskData,
        task: &Requester<'_>,
    ) -> Result<Checkout, Unready> {
        let log = snapshot.log();
        let link = logs::of_setup(&self.spool, task.work_id);
        let unpack = unpack(upload, &snapshot, data, task);
        tokio::select! {
            built = Box::pin(self.build(&snapshot, setup, unpack, task)) => built,
            never = task.announce(&log, &link) => match never {},
        }
    }

    async fn build(
        &self,
        snapshot: &Pinned,
        setup: Option<&str>,
        unpack: impl Future<Output = Result<(), Unready>>,
        task: &Requester<'_>,
    ) -> Result<Checkout, Unready> {
        let directory = snapshot.files();
        let choice = Choice::of(setup, &task.attempt.argv).unwrap_or_default();
        let follows_all = choice.follows_all;
        let installer = Installer { files: &self.python_files, snapshot, choice, task };
        let steps = async {
            unpack.await?;
            if !follows_all && let Some(command) = setup {
                task.run_shell("the setup", &["-c", command], &[], &directory, snapshot.log())
                    .await?;
            } else if follows_all || requirements::are_followed(&directory, |_| true) {
                create_directory(&installer.local_packages(), task.owner())?;
                let requirements = installer.plan().await?;
                let (_pinned, root) = self.install(&requirements, &installer).await?;
                installer.run_for_snapshot("link", Some(&root)).await?;
                return Ok(requirements);
            }
            Ok(String::new())
        };
        let requirements = self.build_once(snapshot, task, Box::pin(steps)).await?;
        if requirements.is_empty() {
            let root = Some(directory.join(".venv")).filter(|root| copy::is_virtual_env(root));
            let python = root.map(|root| PythonEnvironment::new(root, None));
            return Ok(Checkout { directory, python, pins: vec![Arc::clone(snapshot)] });
        }
        // It may have been evicted since the snapshot was set up.
        let (environment, root) = self.install(&requirements, &installer).await?;
        let python = Some(PythonEnvironment::new(root, Some(installer.local_packages())));
        Ok(Checkout { directory, python, pins: vec![Arc::clone(snapshot), environment] })
    }

    /// Installs the dependencies of a project, unless that was done before.
    async fn install(
        &self,
        requirements: &str,
        installer: &Installer<'_>,
    ) -> Result<(Pinned, PathBuf), Unready> {
        let task = installer.task;
        let entry = self.entry("python", &[requirements, &python::settings(task)], task);
        let root = entry.files().join("venv");
        let install = async {
            create_directory(&entry.files(), task.owner())?;
            installer.run("install", Some(&root), entry.log()).await.map(|()| String::new())
        };
        let built = self.build_once(&entry, task, Box::pin(install));
        match entry.completed().await {
            Some(_) => built.await?,
            None => setup::mirrored(&entry.log(), &installer.snapshot.log(), built).await?,
        };
        Ok((entry, root))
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

/// A `touch` must reach `make`, but must not install an environment again.
fn needs_other_times(directory: &Path, times: &str) -> bool {
    let entries = || directory.read_dir().into_iter().flatten().flatten();
    let built_with = fs::read_to_string(directory.with_file_name(TIMES));
    !built_with.is_ok_and(|it| it == times || entries().any(|it| copy::is_virtual_env(&it.path())))
}

/// Fills an entry with the files of a snapshot, in the order of their times.
async fn unpack(
    upload: BlobId,
    entry: &Pinned,
    data: &dyn TaskData,
    task: &Requester<'_>,
) -> Result<(), Unready> {
    // The task's user cannot enter it, and so cannot swap a directory for a link meanwhile.
    fs::DirBuilder::new().mode(0o700).create(entry.join("private"))?;
    let files = entry.join("private/files");
    task.unless_stopped(data.unpack(upload, files.clone(), task.owner())).await??;
    if let Some(times) = task.source.and_then(|it| it.times) {
        fs::write(entry.join(TIMES), times.to_string())?;
        let both = futures::future::try_join(data.input(upload), data.input(times));
        let (tree, times) = task.unless_stopped(both).await??;
        let files = files.clone();
        blocking(move || {
            StoredSnapshot::open(File::open(tree)?)?
                .map_or(Ok(()), |it| it.restore_times(&files, File::open(times)?))
        })
        .await?;
    }
    Ok(fs::rename(files, entry.files())?)
}

/// Creates an empty directory for this user and group id.
pub(crate) fn create_directory(path: &Path, owner: Option<(u32, u32)>) -> io::Result<()> {
    fs::create_dir(path)?;
    owner.map_or(Ok(()), |(uid, gid)| std::os::unix::fs::chown(path, Some(uid), Some(gid)))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
