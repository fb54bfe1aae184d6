//! Tells by its files whether a project describes a Python environment.

mod choice;

use std::path::Path;

pub use choice::{Choice, chosen_by, names_other_project, options_of_uv_run};

/// The files that give a project an environment by default, besides `pyproject.toml`. The first replaces the others.
pub const FOLLOWED: [&str; 3] = ["uv.lock", "poetry.lock", "requirements.txt"];
/// Without one of these, a `pyproject.toml` only configures tools.
const PROJECT_TABLES: [&str; 3] = ["[project", "[build-system", "[tool.poetry"];
/// Far more than any real file of requirements has, and than the largest locks.
const FILE_BYTES_MAX: u64 = 16 << 20;

/// Whether the project gets an environment by default. `is_sent` tells which of its files count.
pub fn are_followed(project: &Path, is_sent: impl Fn(&str) -> bool) -> bool {
    let has = |name: &str| is_sent(name) && project.join(name).is_file();
    FOLLOWED.into_iter().any(has)
        || (has("pyproject.toml") && declares_project(&project.join("pyproject.toml")))
}

/// The text of such a file; empty if it cannot be read.
#[must_use]
pub fn text_of(path: &Path) -> String {
    let file = std::fs::File::open(path).map(|file| std::io::Read::take(file, FILE_BYTES_MAX));
    file.and_then(std::io::read_to_string).unwrap_or_default()
}

fn declares_project(path: &Path) -> bool {
    let text = text_of(path);
    let mut lines = text.lines().map(|line| line.trim_start_matches([' ', '\t', '\u{feff}']));
    lines.any(|line| PROJECT_TABLES.iter().any(|table| line.starts_with(table)))
}
