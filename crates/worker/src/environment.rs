//! Finds the Python, the packages and the git commit that a task will see.

use std::collections::BTreeMap;
use std::io::{BufReader, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use ringrift_wire::provenance::{Environment, GitState};
use serde_json::Value;
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

use crate::process::Attempt;

const PROBE: &str = include_str!("environment/probe.py");
/// Time for Python or git to reply, also from a cold network file system.
const PROBE_TIMEOUT: Duration = Duration::from_secs(60);
/// The rest of a reply or of a package's record is not read.
const REPLY_BYTES_MAX: u64 = 256 * 1024;
/// An interpreter is asked for its module path again after this time. Its packages are listed afresh for each report.
const INTERPRETER_TTL: Duration = Duration::from_secs(60);
/// Within a run, a probe is repeated only after so many times its duration, or it would keep a slow node overloaded.
const PROBE_BACKOFF: u32 = 60;
/// Shorter than an edit and a commit take.
const GIT_TTL: Duration = Duration::from_secs(1);
/// The variables that choose an interpreter and its modules begin with these.
const PYTHON_VARIABLES: [&str; 7] =
    ["PATH", "PY", "HOME", "VIRTUAL_ENV", "CONDA", "UV_", "RINGRIFT_LOCAL"];

#[derive(Debug, Default)]
struct Interpreter {
    version: String,
    program: PathBuf,
    prefix: PathBuf,
    module_path: Vec<PathBuf>,
    changed: Option<(i64, i64)>,
}

#[derive(Debug, Clone)]
struct Probe {
    asked: Duration,
    took: Duration,
    found: Option<Arc<Interpreter>>,
}

impl Probe {
    fn is_fresh(&self, now: Duration, is_recheck: bool) -> bool {
        let age = now.saturating_sub(self.asked);
        self.found.is_some() && age < INTERPRETER_TTL
            || is_recheck && age < self.took * PROBE_BACKOFF
    }
}

/// The interpreters that tasks have used lately, so that a short run starts no further one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interpreters(Arc<Mutex<BTreeMap<String, Probe>>>);

impl Interpreters {
    /// The Python and the packages of a task; `None` if it has no Python.
    pub(crate) async fn environment(
        &self,
        attempt: &Attempt,
        is_recheck: bool,
        clock: impl Fn() -> Duration,
    ) -> Option<Environment> {
        let task = attempt.clone();
        let now = clock();
        let program = spawn_blocking(move || python_of(&task)).await.ok()?;
        let variables = attempt
            .env
            .iter()
            .filter(|(name, _)| PYTHON_VARIABLES.iter().any(|it| name.starts_with(it)));
        let key = format!("{:?}", (&program, &attempt.cwd, Vec::from_iter(variables)));
        let known = {
            let mut all = self.0.lock().await;
            all.retain(|_, it| it.is_fresh(now, true));
            all.get(&key).filter(|it| it.is_fresh(now, is_recheck)).map(|it| it.found.clone())
        };
        let python = match known {
            Some(None) => return None,
            Some(Some(known)) if last_change(&known.program).await == known.changed => known,
            Some(Some(_)) | None => {
                let found = Interpreter::ask(&program, attempt).await.map(Arc::new);
                let probe =
                    Probe { asked: now, took: clock().saturating_sub(now), found: found.clone() };
                self.0.lock().await.insert(key, probe);
                found?
            }
        };
        let list = move || Environment {
            python: Some(python.version.clone()),
            packages: python.packages(),
            ..Environment::default()
        };
        spawn_blocking(list).await.ok()
    }
}

impl Interpreter {
    async fn ask(program: &Path, attempt: &Attempt) -> Option<Self> {
        let reply = output(program, &["-c", PROBE], attempt).await?;
        let mut lines = reply.lines();
        let version = lines
            .next()
            .filter(|it| it.starts_with(|first: char| first.is_ascii_digit()))?
            .to_owned();
        let program = PathBuf::from(lines.next()?);
        let prefix = lines.next()?.into();
        let changed = last_change(&program).await;
        Some(Self {
            version,
            program,
            prefix,
            module_path: lines.map(PathBuf::from).collect(),
            changed,
        })
    }

    /// The names of the installers' records have all that is needed. As for an import, the first one on the path counts.
    fn packages(&self) -> BTreeMap<String, String> {
        let mut packages = BTreeMap::new();
        let of_conda = self.prefix.join("conda-meta");
        for directory in self.module_path.iter().chain([&of_conda]).rev() {
            let mut paths = Vec::from_iter(
                directory.read_dir().into_iter().flatten().flatten().map(|it| it.path()),
            );
            paths.sort();
            packages.extend(paths.iter().filter_map(|path| package(path, *directory == of_conda)));
        }
        packages
    }
}

fn package(record: &Path, is_of_conda: bool) -> Option<(String, String)> {
    let (stem, extension) = record.file_name()?.to_str()?.rsplit_once('.')?;
    if is_of_conda {
        let (name, version) = stem.split_at(stem.rmatch_indices('-').nth(1)?.0);
        return Some((format!("conda:{name}"), version[1..].to_owned()));
    }
    let mut words =
        matches!(extension, "dist-info" | "egg-info" | "egg").then(|| stem.split('-'))?;
    let name = words.next()?.to_lowercase().replace(['_', '.'], "-");
    let version = words.next()?;
    // Many commits of a package from git share one version.
    let commit = || {
        let (file, _) =
            ringrift_snapshot::open_owned(&record.join("direct_url.json"), None).ok()?;
        let origin: Value =
            serde_json::from_reader(BufReader::new(file.take(REPLY_BYTES_MAX))).ok()?;
        Some(format!("@{:.12}", origin["vcs_info"]["commit_id"].as_str()?))
    };
    Some((name, format!("{version}{}", commit().unwrap_or_default())))
}

/// The interpreter that a command names or lies beside, or else `python3` on its `PATH`.
fn python_of(Attempt { argv, env, cwd, .. }: &Attempt) -> PathBuf {
    let cwd = Path::new(cwd.as_deref().unwrap_or("/"));
    let program = argv.first().map_or("", String::as_str);
    // The client's launchers change to the submitter's interpreter, unless the run has its own environment.
    let settings = env
        .get("SETTINGS_OF_RINGRIFT")
        .and_then(|json| json.parse::<Value>().ok())
        .unwrap_or_default();
    let of_training =
        argv.last_chunk().filter(|[flag, _]| flag == "--python").map(|[_, path]| path.as_str());
    let of_submitter = settings["executable"]
        .as_str()
        .or(of_training)
        .or((program == "uv").then_some(".venv/bin/python"));
    let has_own_environment = env.contains_key("UV_PROJECT_ENVIRONMENT");
    let of_submitter =
        if has_own_environment { None } else { of_submitter.map(|path| cwd.join(path)) };
    let name = program.rsplit('/').next().unwrap_or(program);
    let is_python = matches!(
        name.trim_end_matches(|last: char| last.is_ascii_digit() || last == '.'),
        "python" | "pypy"
    );
    let beside = cwd.join(program).with_file_name(if is_python { name } else { "python3" });
    let is_in_environment = || {
        ["../pyvenv.cfg", "../conda-meta"]
            .iter()
            .any(|marker| beside.with_file_name(marker).exists())
    };
    let beside = (name != program && (is_python || is_in_environment())).then_some(beside);
    let found = of_submitter.into_iter().chain(beside).find(|path| path.is_file());
    found.unwrap_or_else(|| if is_python { program } else { "python3" }.into())
}

/// The state of the repository that a task runs in. Untracked files do not count, since tasks write their results there.
async fn git_state(attempt: &Attempt) -> Option<GitState> {
    let cwd = PathBuf::from(attempt.cwd.as_ref()?);
    spawn_blocking(move || ringrift_snapshot::git::top_of(&cwd).map(drop)).await.ok()??;
    let arguments = [
        "--no-optional-locks",
        "status",
        "--porcelain=v2",
        "--branch",
        "--no-ahead-behind",
        "-uno",
    ];
    let status = output(Path::new("git"), &arguments, attempt).await?;
    let commit =
        status.lines().next()?.strip_prefix("# branch.oid ").filter(|it| *it != "(initial)")?;
    Some(GitState {
        commit: commit.to_owned(),
        dirty: status.lines().any(|it| !it.starts_with('#')),
    })
}

/// The last state of a checkout. An executor may start a hundred runs a second.
#[derive(Debug, Default)]
pub(crate) struct RecentGit {
    /// A reuse key and a directory.
    key: (Option<String>, Option<String>),
    asked: Duration,
    state: Option<GitState>,
}

impl RecentGit {
    pub(crate) async fn state(
        recent: &Mutex<Self>,
        attempt: &Attempt,
        reuse_key: Option<String>,
        now: Duration,
    ) -> Option<GitState> {
        let key = (reuse_key, attempt.cwd.clone());
        let known = recent.lock().await;
        if key.0.is_some() && known.key == key && now < known.asked + GIT_TTL {
            return known.state.clone();
        }
        drop(known);
        let state = git_state(attempt).await;
        *recent.lock().await = Self { key, asked: now, state: state.clone() };
        state
    }
}

/// Runs a program with the task's user, variables and directory.
async fn output(program: &Path, arguments: &[&str], attempt: &Attempt) -> Option<String> {
    let mut command = Command::new(program);
    command
        .args(arguments)
        .env_clear()
        .envs(&*attempt.env)
        .current_dir(attempt.cwd.as_deref().unwrap_or("/"));
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    if let Some(user) = &attempt.user {
        command.uid(user.uid).gid(user.gid);
    }
    // The start waits for the file system.
    let mut child = spawn_blocking(move || command.spawn()).await.ok()?.ok()?;
    let mut bytes = Vec::new();
    let mut reply = child.stdout.take()?.take(REPLY_BYTES_MAX);
    let read = tokio::time::timeout(PROBE_TIMEOUT, reply.read_to_end(&mut bytes)).await;
    let _has_ended = child.kill().await;
    read.ok()?.ok().map(|_| String::from_utf8_lossy(&bytes).into_owned())
}

async fn last_change(path: &Path) -> Option<(i64, i64)> {
    tokio::fs::symlink_metadata(path).await.ok().map(|it| (it.ctime(), it.ctime_nsec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_probe_is_repeated_for_a_new_run_but_not_every_minute() {
        let asked = Duration::ZERO;
        let seconds = Duration::from_secs;
        for found in [None, Some(Arc::default())] {
            let slow = Probe { asked, took: seconds(20), found };
            assert!(slow.is_fresh(seconds(61), true));
            assert!(!slow.is_fresh(seconds(1_200), true));
            assert!(!slow.is_fresh(seconds(61), false));
            assert_eq!(slow.is_fresh(seconds(30), false), slow.found.is_some());
            assert!(!Probe { took: seconds(1), ..slow }.is_fresh(seconds(61), true));
        }
    }

    #[test]
    fn the_name_of_a_record_tells_the_package() {
        for (record, is_of_conda, expected) in [
            ("torch-2.5.1+cu124.dist-info", false, Some("torch 2.5.1+cu124")),
            ("Zope.Event_x-5.0-py3.11.egg-info", false, Some("zope-event-x 5.0")),
            (
                "cuda-cudart-12.4.127-he02047a_2.json",
                true,
                Some("conda:cuda-cudart 12.4.127-he02047a_2"),
            ),
            ("distutils-precedence.pth", false, None),
            ("history", true, None),
        ] {
            let found = package(Path::new(record), is_of_conda)
                .map(|(name, version)| format!("{name} {version}"));
            assert_eq!(found.as_deref(), expected);
        }
    }
}
