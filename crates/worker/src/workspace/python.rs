//! The virtual environment of a project: its identity, its installers and its activation.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read as _};
use std::path::Path;

use ringrift_snapshot::{Selection, Snapshot};

pub(super) const INSTALL: &str = include_str!("install.sh");
pub(super) const INSTALL_WITH_PIP: &str = include_str!("install_with_pip.py");

/// Bytes of a requirements file that are searched for local paths. Large lock files have a few megabytes.
const SEARCHED_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// The TOML keys and the pip options that a local path may follow.
const PATH_KEYS: [&str; 6] = ["path", "file", "directory", "registry", "find-links", "editable"];
const PATH_OPTIONS: [&str; 8] =
    ["-r", "--requirement", "-c", "--constraint", "-f", "--find-links", "-e", "--editable"];

/// A digest of the requirements and of the local files that they name; `None` if the project has none.
pub(super) fn requirements_digest(project: &Path) -> io::Result<Option<String>> {
    let project = project.canonicalize()?;
    let has_requirements =
        ["uv.lock", "requirements.txt"].iter().any(|it| project.join(it).is_file());
    if !has_requirements && !declares_project(&project.join("pyproject.toml")) {
        return Ok(None);
    }
    let names = [
        "uv.lock",
        "pyproject.toml",
        "requirements.txt",
        "uv.toml",
        ".python-version",
        "setup.py",
        "setup.cfg",
    ];
    let mut pending = names.map(|name| project.join(name)).to_vec();
    let (mut hasher, mut seen) = (blake3::Hasher::new(), BTreeSet::new());
    while let Some(path) = pending.pop() {
        let Ok(path) = path.canonicalize() else { continue };
        let Ok(relative) = path.strip_prefix(&project) else { continue };
        if !seen.insert(path.clone()) {
            continue;
        }
        hasher.update(relative.as_os_str().as_encoded_bytes());
        if path.is_file() {
            hasher.update_reader(File::open(&path)?)?;
            let is_list = path.extension().is_none_or(|it| it == "txt" || it == "in");
            for name in text(&path).lines().flat_map(|line| local_paths(line, is_list)) {
                pending
                    .extend(path.parent().into_iter().chain([&*project]).map(|it| it.join(name)));
            }
        } else if ["pyproject.toml", "setup.py"].iter().any(|it| path.join(it).exists()) {
            // An editable package points into this very snapshot.
            hasher.update(project.as_os_str().as_encoded_bytes());
        } else {
            hasher.update(&Snapshot::take(&path, &Selection::All, None)?.id().0);
        }
    }
    Ok(Some(hasher.finalize().to_string()))
}

/// A `pyproject.toml` may only configure a linter.
fn declares_project(path: &Path) -> bool {
    let tables = ["[project", "[build-system", "[tool.poetry"];
    let blanks = [' ', '\t', '\u{feff}'];
    path.is_file()
        && text(path)
            .lines()
            .any(|line| tables.iter().any(|it| line.trim_start_matches(blanks).starts_with(it)))
}

/// Empty for a binary file, such as a wheel.
fn text(path: &Path) -> String {
    File::open(path)
        .and_then(|file| io::read_to_string(file.take(SEARCHED_BYTES_MAX)))
        .unwrap_or_default()
}

/// The words that may be paths, in a line of a list for pip or of TOML. One too many costs a needless build at worst.
fn local_paths(line: &str, is_list: bool) -> impl Iterator<Item = &str> {
    let code = line.split('#').next().unwrap_or_default();
    let words = code
        .split(|it: char| it.is_whitespace() || "\"'=,;:[]{}".contains(it))
        .filter(|it| !it.is_empty());
    let pairs = std::iter::once("").chain(words.clone()).zip(words);
    pairs.filter_map(move |(before, word)| {
        let is_path = match is_list {
            true => PATH_OPTIONS.contains(&before) || word.contains(['.', '/']),
            // A lock file lists the project itself, which is not installed.
            false => PATH_KEYS.contains(&before) && word != ".",
        };
        is_path.then_some(word)
    })
}

/// Sets the variables of a task that runs in `project`. Its modules are found there, since they are not installed.
pub(super) fn activate(virtual_env: &Path, project: &Path, env: &mut BTreeMap<String, String>) {
    let (root, project) = (virtual_env.display(), project.display());
    let path = env.get("PATH").map_or("/bin:/usr/bin", String::as_str);
    let modules = env.get("PYTHONPATH").map(|own| format!("{own}:")).unwrap_or_default();
    let variables = [
        ("PATH", format!("{root}/bin:{path}")),
        ("PYTHONPATH", format!("{modules}{project}:{project}/src")),
        ("VIRTUAL_ENV", root.to_string()),
        // `uv run` uses it as it is.
        ("UV_PROJECT_ENVIRONMENT", root.to_string()),
        ("UV_NO_SYNC", "1".to_owned()),
    ];
    env.extend(variables.map(|(name, value)| (name.to_owned(), value)));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(files: &[(&str, &str)]) -> Option<String> {
        let project = tempfile::tempdir().unwrap();
        std::fs::create_dir(project.path().join("sub")).unwrap();
        for (name, text) in files {
            std::fs::write(project.path().join(name), text).unwrap();
        }
        requirements_digest(project.path()).unwrap()
    }

    #[test]
    fn an_environment_is_rebuilt_only_for_files_that_the_requirements_name() {
        assert_eq!(digest(&[("pyproject.toml", "[tool.ruff]")]), None);
        assert!(digest(&[("pyproject.toml", "\u{feff}[project]\r\n")]).is_some());
        for (file, edited, is_rebuilt) in [
            (("requirements.txt", "sub==1.0 # for train.py"), "train.py", false),
            (("requirements.txt", "sub==1.0"), "sub/a.py", false),
            (("requirements.txt", ""), "requirements.txt", true),
            (("requirements.txt", "-r sub/base.txt\n-r requirements.txt"), "sub/base.txt", true),
            (("requirements.txt", "--find-links=sub"), "sub/a.whl", true),
            (("requirements.txt", "./sub/a.whl"), "train.py", false),
            (("requirements.txt", "-e .[gpu]"), "train.py", true),
            (("pyproject.toml", "[project]\nreadme = 'README.md'"), "README.md", false),
            (("uv.lock", "source = { editable = \".\" }"), "train.py", false),
            (("uv.lock", "source = { path = \"sub/a.whl\" }"), "sub/a.whl", true),
        ] {
            let [before, after] = ["a", "b"].map(|text| digest(&[file, (edited, text)]).unwrap());
            assert_eq!(before != after, is_rebuilt, "{file:?} {edited}");
        }
    }
}
