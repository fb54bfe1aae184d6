//! Indexes and constraints that only this machine knows. Without them, a private name may come from the public index.

use std::path::{Path, PathBuf};

use ringrift_snapshot::requirements::text_of;

use super::{Files, Purpose, name, shown};

const INDEX_VARIABLES: [&str; 6] = [
    "PIP_INDEX_URL",
    "PIP_EXTRA_INDEX_URL",
    "UV_DEFAULT_INDEX",
    "UV_INDEX",
    "UV_INDEX_URL",
    "UV_EXTRA_INDEX_URL",
];
const OTHER_VARIABLES: [&str; 8] = [
    "PIP_FIND_LINKS",
    "UV_FIND_LINKS",
    "PIP_CONSTRAINT",
    "UV_CONSTRAINT",
    "UV_OVERRIDE",
    "UV_EXCLUDE_NEWER",
    "UV_INDEX_STRATEGY",
    "UV_TORCH_BACKEND",
];
/// Their lines begin so if they name an index.
const INDEX_SETTINGS: [&str; 5] =
    ["index", "index-url", "extra-index-url", "find-links", "[[index]]"];

/// These have further builds of public packages, and no private ones.
const VENDORS: [&str; 3] = ["download.pytorch.org", "pypi.nvidia.com", "repo.radeon.com"];

/// Warns a run without a lock, which would name its indexes.
pub(super) fn warn(files: &Files<'_>, purpose: &Purpose) {
    let is_left_here = |variable: &&str| {
        std::env::var_os(variable).is_some_and(|value| !value.is_empty())
            && !purpose.names(variable)
    };
    name(
        "the environment does not follow your variables",
        INDEX_VARIABLES.into_iter().chain(OTHER_VARIABLES).filter(is_left_here),
        "pass each with --env NAME, or with --secret NAME if it has a password",
    );
    if !INDEX_VARIABLES.iter().any(|variable| purpose.names(variable)) {
        name(
            "nodes use their own indexes, and not those of",
            users_files().into_iter().chain(outer_file(files)).filter(|file| names_index(file)),
            "name the index in the project, or pass it with --env PIP_INDEX_URL=URL",
        );
    }
}

/// pip's rule for an added index lets anyone who publishes a private name replace that package.
pub(super) fn warn_of_added(files: &Files<'_>, purpose: &Purpose) {
    if purpose.names("UV_INDEX_STRATEGY") || files.setting("tool.uv.index-strategy").is_some() {
        return;
    }
    let list = text_of(&files.project.root.join("requirements.txt"));
    let values = list.lines().filter_map(|line| line.trim().strip_prefix("--extra-index-url"));
    let urls = values.filter_map(|value| value.trim_start_matches('=').split_whitespace().next());
    let added = urls.map(|url| shown(url, None));
    name(
        "warning: as with pip, a higher version on the default index replaces a package of",
        added.filter(|place| !VENDORS.iter().any(|vendor| place.starts_with(vendor))),
        "`--env UV_INDEX_STRATEGY=first-index` prefers the added index, and `=unsafe-best-match` confirms pip's rule",
    );
}

/// The configuration of pip and uv that belongs to this user.
fn users_files() -> Vec<PathBuf> {
    let path_in = |variable| std::env::var_os(variable).map(PathBuf::from);
    let home = std::env::home_dir().unwrap_or_default();
    let config = path_in("XDG_CONFIG_HOME").unwrap_or_else(|| home.join(".config"));
    let mut files = vec![
        config.join("pip/pip.conf"),
        config.join("uv/uv.toml"),
        home.join(".pip/pip.conf"),
        home.join("Library/Application Support/pip/pip.conf"),
    ];
    files.extend(path_in("VIRTUAL_ENV").map(|environment| environment.join("pip.conf")));
    files.extend(["PIP_CONFIG_FILE", "UV_CONFIG_FILE"].into_iter().filter_map(path_in));
    files
}

/// uv takes the nearest `uv.toml` above a project that has no settings of its own.
fn outer_file(files: &Files<'_>) -> Option<PathBuf> {
    if files.has("uv.toml") || files.setting("tool.uv").is_some() {
        return None;
    }
    let above = files.project.root.ancestors().skip(1);
    above.map(|directory| directory.join("uv.toml")).find(|file| file.is_file())
}

fn names_index(file: &Path) -> bool {
    let text = text_of(file);
    let mut keys = text.lines().filter_map(|line| line.split([' ', '=']).next());
    keys.any(|key| INDEX_SETTINGS.contains(&key.replace('_', "-").as_str()))
}
