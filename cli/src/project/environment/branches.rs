//! Requirements on a git branch. A node keeps an environment while their text stays, so it misses new commits.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ringrift_snapshot::requirements::text_of;
use toml::Value;

use super::{Files, OF_CONDA, name, shown};

/// Git abbreviates a commit to no fewer digits.
const COMMIT_DIGITS_MIN: usize = 7;

/// Warns a run without a lock, which would name the commits.
pub(super) fn warn(files: &Files<'_>) {
    let mut moving = BTreeSet::new();
    let mut read = BTreeSet::new();
    for list in
        files.among(&[&["requirements.txt", "setup.py", "setup.cfg"][..], &OF_CONDA].concat())
    {
        add_of_list(&files.project.root.join(list), &mut read, &mut moving);
    }
    let mut paths = vec!["project.dependencies", "tool.uv", "tool.poetry"];
    if !files.choice.options.is_empty() {
        paths.extend(["project.optional-dependencies", "dependency-groups"]);
    }
    for path in paths {
        files.setting(path).into_iter().for_each(|value| add_of_value(value, &mut moving));
    }
    name(
        "each node keeps the commit that it has first installed from",
        moving,
        "name a commit or a version's tag, or upload a lock",
    );
}

/// Also follows the lists that this one includes.
fn add_of_list(list: &Path, read: &mut BTreeSet<PathBuf>, moving: &mut BTreeSet<String>) {
    if !list.canonicalize().is_ok_and(|real| read.insert(real)) {
        return;
    }
    for line in text_of(list).lines().map(str::trim).filter(|line| !line.starts_with('#')) {
        match line.strip_prefix("--requirement").or(line.strip_prefix("-r")) {
            Some(other) => {
                let other = other.trim_start_matches('=').split_whitespace().next();
                add_of_list(&list.with_file_name(other.unwrap_or_default()), read, moving);
            }
            None => moving.extend(moving_url(line)),
        }
    }
}

fn add_of_value(value: &Value, moving: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => moving.extend(moving_url(text)),
        Value::Array(values) => values.iter().for_each(|inner| add_of_value(inner, moving)),
        Value::Table(table) => {
            let text = |key: &str| table.get(key).and_then(Value::as_str);
            let Some(url) = text("git") else {
                return table.values().for_each(|inner| add_of_value(inner, moving));
            };
            if text("tag").is_none() && !text("rev").is_some_and(is_fixed) {
                moving.insert(shown(url, text("branch").or(text("rev"))));
            }
        }
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) | Value::Datetime(_) => {}
    }
}

/// The repository and the branch in a requirement such as `net @ git+https://host/net@main`.
fn moving_url(requirement: &str) -> Option<String> {
    let (_name, rest) = requirement.split(" #").next()?.split_once("git+")?;
    let url = rest.split([' ', '#', '?', ';', '"', '\'']).next()?;
    let (_scheme, location) = url.split_once("//")?;
    // An `@` before the path belongs to the login.
    let path = &location[location.find('/')?..];
    match path.split_once('@') {
        Some((_repository, reference)) if is_fixed(reference) => None,
        Some((_repository, reference)) => {
            Some(shown(&url[..url.len() - reference.len() - 1], Some(reference)))
        }
        None => Some(shown(url, None)),
    }
}

/// Whether a reference is a commit, or looks like the tag of a version.
fn is_fixed(reference: &str) -> bool {
    let is_commit = reference.len() >= COMMIT_DIGITS_MIN
        && reference.chars().all(|digit| digit.is_ascii_hexdigit());
    let mut parts = reference.trim_start_matches('v').split('.');
    let is_version = (reference.starts_with('v') || reference.contains('.'))
        && parts.all(|part| part.starts_with(|digit: char| digit.is_ascii_digit()));
    is_commit || is_version || reference.starts_with("refs/tags/")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_branch_moves() {
        for (requirement, expected) in [
            (
                "net @ git+https://robot:key@host/net.git@feature/x#egg=net",
                Some("host/net.git@feature/x"),
            ),
            ("-e git+ssh://git@host/net ; os_name == 'posix'", Some("host/net")),
            ("git+https://host/net@1.x", Some("host/net@1.x")),
            ("git+https://host/net@v1.2.0rc1", None),
            ("git+https://host/net@0a1b2c3", None),
            ("git+https://host/net?private_token=key", Some("host/net")),
            ("git+https://host/net@v2", None),
            ("net==1  # was git+https://host/net", None),
        ] {
            assert_eq!(moving_url(requirement).as_deref(), expected, "{requirement}");
        }
        let sources =
            "a = {git = 'https://host/a', branch = 'dev'}\nb = {git = 'https://host/b', tag = 'x'}";
        let mut moving = BTreeSet::new();
        add_of_value(&Value::Table(sources.parse().unwrap()), &mut moving);
        assert_eq!(Vec::from_iter(moving), ["host/a@dev"]);
    }
}
