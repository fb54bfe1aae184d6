//! Tells by its files whether a project describes a Python environment.

mod choice;

use std::path::Path;

pub use choice::{Choice, chosen_by, options_of_uv_run};

const FOLLOWED: [&str; 3] = ["uv.lock", "poetry.lock", "requirements.txt"];
const OF_CONDA: [&str; 2] = ["environment.yml", "environment.yaml"];
/// Alone, these leave a project on the node's own Python.
const SECONDARY: [&str; 2] = ["setup.py", ".python-version"];
/// These never count.
const FOREIGN: [&str; 6] =
    ["Pipfile", "Pipfile.lock", "pdm.lock", "pylock.toml", "pixi.toml", "conda-lock.yml"];
/// Without one of these, a `pyproject.toml` only configures tools.
const PROJECT_TABLES: [&str; 3] = ["[project", "[build-system", "[tool.poetry"];
/// Far more than any real `pyproject.toml` has.
const PYPROJECT_BYTES_MAX: u64 = 16 << 20;

/// Whether the project gets an environment by default. `is_sent` tells which of its files count.
pub fn are_followed(project: &Path, is_sent: impl Fn(&str) -> bool) -> bool {
    let has = |name: &str| is_sent(name) && project.join(name).is_file();
    FOLLOWED.into_iter().any(has)
        || (has("pyproject.toml") && declares_project(&project.join("pyproject.toml")))
}

/// The files that describe an environment, but count only on request.
pub fn unfollowed(project: &Path, is_sent: impl Fn(&str) -> bool) -> Vec<&'static str> {
    let secondary = if are_followed(project, &is_sent) { &[][..] } else { &SECONDARY };
    OF_CONDA.iter().chain(secondary).copied().filter(|name| is_sent(name)).collect()
}

/// The files of other tools, and those that `uv.lock` replaces.
pub fn unsupported(is_sent: impl Fn(&str) -> bool) -> Vec<&'static str> {
    let [first, others @ ..] = FOLLOWED;
    let replaced: &[&str] = if is_sent(first) { &others } else { &[] };
    replaced.iter().copied().chain(FOREIGN).filter(|name| is_sent(name)).collect()
}

/// The files that would shape the environment, but are ignored.
pub fn unsent(project: &Path, is_sent: impl Fn(&str) -> bool) -> Vec<&'static str> {
    FOLLOWED.into_iter().filter(|name| project.join(name).is_file() && !is_sent(name)).collect()
}

fn declares_project(path: &Path) -> bool {
    let file = std::fs::File::open(path).map(|file| std::io::Read::take(file, PYPROJECT_BYTES_MAX));
    let text = file.and_then(std::io::read_to_string).unwrap_or_default();
    let mut lines = text.lines().map(|line| line.trim_start_matches([' ', '\t', '\u{feff}']));
    lines.any(|line| PROJECT_TABLES.iter().any(|table| line.starts_with(table)))
}
