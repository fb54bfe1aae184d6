//! Names the ways in which a task's Python environment will differ from the local one: `docs/guides/environments.md`.

mod branches;
mod extras;
mod indexes;

use std::path::Path;

use ringrift_core::queue::workspace::SETUP_FROM_FILES;
use ringrift_snapshot::requirements::{self, Choice, FOLLOWED, text_of};
use toml::{Table, Value};

use super::{Project, Purpose, RESTORE, name};

const PYPROJECT: &str = "pyproject.toml";
const PYLOCK: &str = "pylock.toml";
const OF_CONDA: [&str; 2] = ["environment.yml", "environment.yaml"];
/// Alone, these leave a project on the node's own Python.
const SECONDARY: [&str; 2] = ["setup.py", ".python-version"];
const NEVER: &str = "the environment never follows";
const BY_COMMAND: &str = "install from such a file with --setup COMMAND";
const OF_PDM: &str = "write the packages to a file with `pdm export -f pylock -o pylock.toml`, and add `--setup ringrift-env`";
const OF_PIXI: &str =
    "on nodes that have pixi, add `--setup true` and begin the command with `pixi run`";

/// The files of an upload that describe its environment.
struct Files<'a> {
    project: &'a Project,
    pyproject: Table,
    choice: Choice,
}

/// Prints the warnings. With a setup command, the user sees to the environment.
pub(super) fn warn(project: &Project, purpose: &Purpose) {
    let Some(choice) = purpose.choice() else { return };
    let has_pyproject = project.listing.has(PYPROJECT);
    let pyproject = if has_pyproject { table_of(&project.root) } else { Table::new() };
    let files = Files { project, pyproject, choice };
    files.warn_of_other_tools();
    files.warn_of_unfollowed();
    files.warn_of_outer_lock();
    if !files.have_environment() {
        return;
    }
    let is_other_project = |option: &String| requirements::names_other_project(option);
    name(
        "the environment is that of the uploaded directory, in spite of",
        purpose.options_of_uv_run().into_iter().filter(is_other_project),
        "upload that project instead, or let uv build it with `--setup true`",
    );
    extras::warn(&files);
    if files.lock().is_none() {
        indexes::warn(&files, purpose);
        indexes::warn_of_added(&files, purpose);
        branches::warn(&files);
    }
}

impl Files<'_> {
    fn has(&self, name: &str) -> bool {
        self.project.listing.has(name)
    }

    fn have_environment(&self) -> bool {
        self.choice.follows_all
            || requirements::are_followed(&self.project.root, |name| self.has(name))
    }

    /// The lock that nodes follow.
    fn lock(&self) -> Option<&'static str> {
        let locks = ["uv.lock", "poetry.lock", PYLOCK];
        let first = locks.into_iter().find(|name| self.has(name))?;
        if first == PYLOCK && !self.choice.follows_all { None } else { Some(first) }
    }

    /// Whether the run has an option that begins in one of these ways.
    fn chooses(&self, starts: &[&str]) -> bool {
        let mut options = self.choice.options.iter();
        options.any(|option| starts.iter().any(|start| option.starts_with(start)))
    }

    /// A value of `pyproject.toml`, such as `tool.uv.sources`.
    fn setting(&self, path: &str) -> Option<&Value> {
        value_at(&self.pyproject, path)
    }

    /// Those of these files, and of these `[tables]` of `pyproject.toml`, that the upload has.
    fn among(&self, names: &[&'static str]) -> Vec<&'static str> {
        let is_there = |name: &&str| match name.strip_prefix('[') {
            Some(table) => self.setting(table.trim_end_matches(']')).is_some(),
            None => self.has(name),
        };
        names.iter().copied().filter(is_there).collect()
    }

    fn warn_of_other_tools(&self) {
        let replaced: &[&str] = match self.lock() {
            Some("uv.lock") => &["poetry.lock", "requirements.txt", PYLOCK],
            Some("poetry.lock") => &[PYLOCK],
            Some(_) => &["requirements.txt"],
            None => &[],
        };
        let others = [
            "Pipfile",
            "Pipfile.lock",
            "conda-lock.yml",
            "requirements.lock",
            "[tool.rye.sources]",
        ];
        let is_named_pylock =
            |name: &&str| name.starts_with("pylock.") && name.ends_with(".toml") && *name != PYLOCK;
        let taken = self.project.listing.taken.iter().filter_map(|path| path.to_str());
        let mut never = self.among(&[replaced, &others].concat());
        never.extend(taken.filter(is_named_pylock));
        name(NEVER, never, BY_COMMAND);
        name(NEVER, self.among(&["pixi.toml", "pixi.lock", "[tool.pixi]"]), OF_PIXI);
        if self.lock() != Some(PYLOCK) {
            let of_pdm = ["pdm.lock", "[tool.pdm.source]", "[tool.pdm.resolution]"];
            name(NEVER, self.among(&of_pdm), OF_PDM);
        }
    }

    fn warn_of_unfollowed(&self) {
        if !self.choice.follows_all {
            let mut unfollowed = self.among(&OF_CONDA);
            if self.lock().is_none() {
                unfollowed.extend(self.among(&[PYLOCK]));
            }
            if !self.have_environment() {
                unfollowed.extend(self.among(&SECONDARY));
            }
            let remedy = format!(
                "`--setup {SETUP_FROM_FILES}` follows such files, and `--setup true` uses the node's Python"
            );
            name("the environment does not follow", unfollowed, &remedy);
        }
        let is_ignored = |name: &&str| self.project.root.join(name).is_file() && !self.has(name);
        let locks = FOLLOWED.into_iter().chain([PYLOCK, "pdm.lock", "pixi.lock", "uv.toml"]);
        name("the environment does not follow ignored files", locks.filter(is_ignored), RESTORE);
    }

    /// The local tools look for their project in the directories above, which are not uploaded.
    fn warn_of_outer_lock(&self) {
        let root = &self.project.root;
        let is_python = |path: &Path| path.extension().is_some_and(|extension| extension == "py");
        let has_python =
            self.has(PYPROJECT) || self.project.listing.taken.iter().any(|path| is_python(path));
        if self.lock().is_some() || !has_python {
            return;
        }
        let Some(outer) = root.ancestors().skip(1).find(|above| above.join(PYPROJECT).is_file())
        else {
            return;
        };
        let inner = root.strip_prefix(outer).unwrap_or(root).display();
        let own_name = self.setting("project.name").and_then(Value::as_str);
        if let Some(member) = own_name {
            let lock = outer.join("uv.lock");
            if text_of(&lock).contains(&format!(" = \"{inner}\" }}")) {
                let remedy = format!(
                    "upload {}, and add `--setup '{SETUP_FROM_FILES} --package {member}'`",
                    outer.display()
                );
                name("the environment does not follow the lock of its workspace", [lock], &remedy);
            }
        } else if !self.have_environment() {
            let locks = ["uv.lock", "poetry.lock", "pdm.lock", "pixi.lock", PYLOCK];
            let locks =
                locks.into_iter().map(|lock| outer.join(lock)).filter(|lock| lock.is_file());
            let remedy =
                format!("upload {}, or use the node's Python with `--setup true`", outer.display());
            name("the environment does not follow files above the upload", locks, &remedy);
        }
    }
}

/// The `pyproject.toml` of a directory. It is empty if that is broken, which the node will explain.
fn table_of(directory: &Path) -> Table {
    let text = text_of(&directory.join(PYPROJECT));
    text.trim_start_matches('\u{feff}').parse().unwrap_or_default()
}

fn value_at<'a>(table: &'a Table, path: &str) -> Option<&'a Value> {
    let mut keys = path.split('.');
    let first = table.get(keys.next()?)?;
    keys.try_fold(first, |value, key| value.get(key))
}

/// The entries of a list, or the value alone.
fn entries(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

/// A URL without its scheme, and without a login or a query that may hold one.
fn shown(url: &str, branch: Option<&str>) -> String {
    let url = url.split('?').next().unwrap_or(url);
    let place = url.rsplit('@').next().unwrap_or(url);
    let place = place.split_once("//").map_or(place, |(_scheme, rest)| rest);
    branch.map_or_else(|| place.to_owned(), |branch| format!("{place}@{branch}"))
}
