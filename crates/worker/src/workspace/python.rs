//! The Python environment of a project: the steps of its installer, and its activation.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use ringrift_snapshot::requirements::Choice;

use super::cache::CacheEntry;
use super::logins::lasting_part;
use super::setup::{Requester, Unready, mirrored};

const FILES: [(&str, &str); 7] = [
    ("installer/main.sh", include_str!("installer/main.sh")),
    ("installer/__main__.py", include_str!("installer/__main__.py")),
    ("installer/choice.py", include_str!("installer/choice.py")),
    ("installer/project.py", include_str!("installer/project.py")),
    ("installer/tools.py", include_str!("installer/tools.py")),
    ("modules/ringrift/__init__.py", include_str!("fallback.py")),
    (
        "modules/ringrift/checkpoints.py",
        include_str!("../../../../clients/python/src/ringrift/checkpoints.py"),
    ),
];
/// The variables that begin with these choose interpreters and indexes, so an environment depends on them.
const INSTALLER_VARIABLES: [&str; 5] = ["PIP_", "UV_", "POETRY_", "CONDA_", "MAMBA_"];
/// Room for the names of hundreds of variables that requirements refer to.
const VARIABLE_NAMES_BYTES_MAX: u64 = 64 * 1024;

/// Writes the installer and the module `ringrift` for all users.
pub(super) fn provide_files(root: &Path) -> io::Result<()> {
    for (path, text) in FILES.map(|(name, text)| (root.join(name), text)) {
        if fs::read_to_string(&path).is_ok_and(|found| found == text) {
            continue;
        }
        fs::create_dir_all(path.parent().unwrap_or(root))?;
        fs::write(&path, text)?;
        let mut own = path.ancestors().take_while(|it| it.starts_with(root));
        own.try_for_each(|it| fs::set_permissions(it, Permissions::from_mode(0o755)))?;
    }
    Ok(())
}

/// The settings of a task's installers as one text.
pub(super) fn settings(task: &Requester<'_>) -> String {
    let names = task.attempt.env.keys().map(String::as_str);
    let is_of_installer =
        |name: &&str| INSTALLER_VARIABLES.iter().any(|start| name.starts_with(start));
    values_of(names.filter(is_of_installer), task)
}

/// The task's values of the variables that the requirements refer to, as in `--index-url ${INDEX}`.
fn referred_variables(local_packages: &Path, task: &Requester<'_>) -> Option<String> {
    let owner = task.owner().map(|(uid, _gid)| uid);
    let (file, _) = ringrift_snapshot::open_owned(&local_packages.join("variables"), owner).ok()?;
    let names = io::read_to_string(file.take(VARIABLE_NAMES_BYTES_MAX)).ok()?;
    if names.is_empty() { None } else { Some(values_of(names.split(' '), task)) }
}

fn values_of<'a>(names: impl Iterator<Item = &'a str>, task: &Requester<'_>) -> String {
    let values = names.map(|name| {
        let value = task.attempt.env.get(name);
        (name, value.map(|value| lasting_part(name, value, task.secrets)))
    });
    format!("{:?}", Vec::from_iter(values))
}

/// Runs the steps of `installer/main.sh` in a snapshot.
pub(super) struct Installer<'a> {
    pub(super) files: &'a Path,
    pub(super) snapshot: &'a CacheEntry,
    pub(super) choice: Choice,
    pub(super) task: &'a Requester<'a>,
}

impl Installer<'_> {
    pub(super) fn local_packages(&self) -> PathBuf {
        self.snapshot.join("local")
    }

    /// Returns a digest of all files and variables that the environment depends on.
    pub(super) async fn plan(&self) -> Result<String, Unready> {
        self.run_for_snapshot("plan", None).await?;
        let owner = self.task.owner().map(|(uid, _gid)| uid);
        let (key, _) = ringrift_snapshot::open_owned(&self.local_packages().join("key"), owner)?;
        let variables = referred_variables(&self.local_packages(), self.task);
        Ok(blake3::Hasher::new()
            .update(variables.unwrap_or_default().as_bytes())
            .update_reader(key)?
            .finalize()
            .to_string())
    }

    pub(super) async fn run_for_snapshot(
        &self,
        step: &str,
        environment: Option<&Path>,
    ) -> Result<(), Unready> {
        let log = self.snapshot.join(&format!("{step}.log"));
        mirrored(&log, &self.snapshot.log(), self.run(step, environment, log.clone())).await
    }

    pub(super) async fn run(
        &self,
        step: &str,
        environment: Option<&Path>,
        log: PathBuf,
    ) -> Result<(), Unready> {
        let script = self.files.join("installer/main.sh");
        let local = self.local_packages();
        let paths = [&*script, Path::new(step), &local].into_iter().chain(environment);
        let arguments = Vec::from_iter(paths.filter_map(Path::to_str));
        let source = self.task.source.cloned().unwrap_or_default();
        let variables = [
            ("RINGRIFT_FOLLOW_ALL", self.choice.follows_all.then(|| "1".to_owned())),
            ("RINGRIFT_CHOICE", Some(self.choice.options.join(" "))),
            ("RINGRIFT_GIT_COMMIT", source.commit),
            ("RINGRIFT_GIT_DESCRIBE", source.describe),
        ];
        let variables =
            Vec::from_iter(variables.into_iter().filter_map(|(name, it)| Some((name, it?))));
        let title = "the setup of the Python environment";
        self.task.run_shell(title, &arguments, &variables, &self.snapshot.files(), log).await
    }
}

/// A virtual or conda environment.
#[derive(Debug, Clone)]
pub(super) struct PythonEnvironment {
    root: PathBuf,
    local_packages: Option<PathBuf>,
    is_conda: bool,
    /// The directory of the uv that the installer has fetched, for `uv run` on a node without one.
    fetched_uv: Option<String>,
}

impl PythonEnvironment {
    pub(super) fn new(root: PathBuf, local_packages: Option<PathBuf>) -> Self {
        let is_conda = root.join("conda-meta").exists();
        let fetched_uv = Some(format!("{}-uv/bin", root.display()))
            .filter(|bin| Path::new(bin).join("uv").is_file());
        Self { root, local_packages, is_conda, fetched_uv }
    }

    pub(super) fn variables(&self, task: &Requester<'_>) -> Option<String> {
        referred_variables(self.local_packages.as_ref()?, task)
    }

    /// Sets the variables of a task that runs in `project`. Its modules are found there, even if they are not installed.
    pub(super) fn activate(&self, project: &Path, env: &mut BTreeMap<String, String>) {
        let root = self.root.display();
        let local = self.local_packages.as_ref().map(|it| it.display().to_string());
        let scripts = local.as_ref().map(|it| format!("{it}/bin:")).unwrap_or_default();
        let path = env.get("PATH").map_or("/bin:/usr/bin", String::as_str);
        let uv = self.fetched_uv.as_ref().map(|bin| format!(":{bin}")).unwrap_or_default();
        let variables = [
            ("PATH", Some(format!("{scripts}{root}/bin:{path}{uv}"))),
            ("VIRTUAL_ENV", Some(root.to_string())),
            ("CONDA_PREFIX", self.is_conda.then(|| root.to_string())),
            ("RINGRIFT_LOCAL_PACKAGES", local),
            // `uv run` uses it as it is.
            ("UV_PROJECT_ENVIRONMENT", Some(root.to_string())),
            ("UV_NO_SYNC", Some("1".to_owned())),
        ];
        env.extend(variables.into_iter().filter_map(|(name, it)| Some((name.to_owned(), it?))));
        add_modules(project, env);
        add_modules(&project.join("src"), env);
    }
}

pub(super) fn add_modules(directory: &Path, env: &mut BTreeMap<String, String>) {
    let path = env.entry("PYTHONPATH".to_owned()).or_default();
    path.extend([if path.is_empty() { "" } else { ":" }, &directory.to_string_lossy()]);
}
