//! Extras and groups that the local environment has, and a task would lack.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use ringrift_snapshot::requirements::text_of;
use toml::Value;

use super::{Files, SETUP_FROM_FILES, entries, name};

/// An extra or a group that a task gets only on request.
struct Part<'a> {
    /// `extra` or `group`.
    kind: &'static str,
    name: &'a str,
    requirements: &'a Value,
}

/// A run that names an extra or a group is taken to know of the others.
pub(super) fn warn(files: &Files<'_>) {
    let installed = installed(&files.project.root);
    let usual = usual_packages(files);
    let is_installed = |part: &Part<'_>| {
        let packages = packages_in(part.requirements);
        packages.is_subset(&installed) && !packages.is_subset(&usual)
    };
    let mut parts = Vec::new();
    if !files.chooses(&["--extra", "--all-extras", "--package"]) {
        parts.extend(optional_extras(files));
    }
    if !files.chooses(&["--group", "--all-groups", "--only-", "--package"]) {
        parts.extend(optional_groups(files));
    }
    let missed = parts.into_iter().filter(|part| is_installed(part) || chooses_source(files, part));
    let options = Vec::from_iter(missed.map(|part| format!("--{} {}", part.kind, part.name)));
    if let Some(first) = options.first() {
        name(
            "the environment leaves out parts of the project that you may use here",
            &options,
            &format!("choose them as in `--setup '{SETUP_FROM_FILES} {first}'`"),
        );
    }
}

fn parts_at<'a>(files: &'a Files<'_>, kind: &'static str, path: &str) -> Vec<Part<'a>> {
    let table = files.setting(path).and_then(Value::as_table).into_iter().flatten();
    table.map(|(name, requirements)| Part { kind, name, requirements }).collect()
}

fn optional_extras<'a>(files: &'a Files<'_>) -> Vec<Part<'a>> {
    let mut extras = parts_at(files, "extra", "project.optional-dependencies");
    extras.extend(parts_at(files, "extra", "tool.poetry.extras"));
    if files.lock().is_none() {
        let list = text_of(&files.project.root.join("requirements.txt"));
        extras.retain(|extra| !is_in_brackets(&list, extra.name));
    }
    extras
}

fn optional_groups<'a>(files: &'a Files<'_>) -> Vec<Part<'a>> {
    let mut groups = parts_at(files, "group", "dependency-groups");
    match files.lock() {
        Some("uv.lock") => groups.retain(|group| !is_default_of_uv(files, group.name)),
        Some("poetry.lock") => {
            let of_poetry = parts_at(files, "group", "tool.poetry.group");
            let with_dependencies = of_poetry.into_iter().filter_map(|group| {
                Some(Part { requirements: group.requirements.get("dependencies")?, ..group })
            });
            groups.extend(with_dependencies);
            groups.retain(|group| {
                let optional = files.setting(&format!("tool.poetry.group.{}.optional", group.name));
                optional.and_then(Value::as_bool) == Some(true)
            });
        }
        // A list or an exported lock has its packages whichever group they came from.
        Some(_) => groups.clear(),
        None if files.has("requirements.txt") => groups.clear(),
        None => {}
    }
    groups
}

fn is_default_of_uv(files: &Files<'_>, group: &str) -> bool {
    match files.setting("tool.uv.default-groups") {
        Some(Value::String(all)) => all == "all",
        Some(groups) => entries(groups).iter().any(|default| default.as_str() == Some(group)),
        None => group == "dev",
    }
}

/// Those that a task gets anyway, so that having them here says nothing about a part.
fn usual_packages(files: &Files<'_>) -> BTreeSet<String> {
    let mut packages = files.setting("project.dependencies").map(packages_in).unwrap_or_default();
    if files.lock() == Some("uv.lock") {
        for group in parts_at(files, "group", "dependency-groups") {
            if is_default_of_uv(files, group.name) {
                packages.extend(packages_in(group.requirements));
            }
        }
    } else {
        packages
            .extend(text_of(&files.project.root.join("requirements.txt")).lines().map(normalized));
    }
    packages
}

/// Without such a part, a task gets another build of a package, and no error.
fn chooses_source(files: &Files<'_>, part: &Part<'_>) -> bool {
    let sources = files.setting("tool.uv.sources").and_then(Value::as_table);
    let mut sources = sources.into_iter().flatten().flat_map(|(_package, value)| entries(value));
    sources.any(|source| source.get(part.kind).and_then(Value::as_str) == Some(part.name))
}

/// Whether a list has an extra, as in `-e .[gpu]`.
fn is_in_brackets(list: &str, extra: &str) -> bool {
    let brackets = list.split('[').skip(1).filter_map(|rest| rest.split(']').next());
    brackets.flat_map(|names| names.split(',')).any(|name| name.trim() == extra)
}

/// The names in a table of Poetry, or in a list of requirements without those that only some machines need.
fn packages_in(requirements: &Value) -> BTreeSet<String> {
    if let Some(table) = requirements.as_table() {
        return table.keys().map(|package| normalized(package)).collect();
    }
    let texts = entries(requirements).iter().filter_map(Value::as_str);
    texts.filter(|text| !text.contains(';')).map(normalized).collect()
}

/// The package at the start of a requirement, as a `.dist-info` directory spells it.
fn normalized(requirement: &str) -> String {
    let is_in_name = |letter: &char| letter.is_ascii_alphanumeric() || "-_.".contains(*letter);
    let name = String::from_iter(requirement.trim().chars().take_while(is_in_name));
    name.to_ascii_lowercase().replace(['-', '.'], "_")
}

/// The packages in the project's own environment, or else in the active one.
fn installed(root: &Path) -> BTreeSet<String> {
    let own = Some(root.join(".venv")).filter(|path| path.is_dir());
    let Some(environment) = own.or_else(|| std::env::var_os("VIRTUAL_ENV").map(PathBuf::from))
    else {
        return BTreeSet::new();
    };
    let children = |directory: PathBuf| directory.read_dir().into_iter().flatten().flatten();
    let mut packages = BTreeSet::new();
    for python in children(environment.join("lib")) {
        for entry in children(python.path().join("site-packages")) {
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.ends_with(".dist-info") {
                packages.extend(name.split('-').next().map(normalized));
            }
        }
    }
    packages
}
