//! The arrows between our crates, and what may never be in a crate's tree.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use cargo_metadata::DependencyKind;

use super::Violation;

/// The crates of this repository that each product crate may use. Crates for tests and chores may use all.
const ARROWS: &[(&str, &[&str])] = &[
    (
        "ringrift-agent",
        &[
            "ringrift-api",
            "ringrift-auth",
            "ringrift-blobs",
            "ringrift-client",
            "ringrift-cluster",
            "ringrift-consensus",
            "ringrift-core",
            "ringrift-hardware",
            "ringrift-match",
            "ringrift-net",
            "ringrift-node",
            "ringrift-system",
            "ringrift-telemetry",
            "ringrift-trust",
            "ringrift-wire",
            "ringrift-worker",
        ],
    ),
    (
        "ringrift-api",
        &[
            "ringrift-auth",
            "ringrift-blobs",
            "ringrift-client",
            "ringrift-cluster",
            "ringrift-consensus",
            "ringrift-core",
            "ringrift-match",
            "ringrift-net",
            "ringrift-node",
            "ringrift-system",
            "ringrift-telemetry",
            "ringrift-trust",
            "ringrift-web",
            "ringrift-wire",
            "ringrift-worker",
        ],
    ),
    ("ringrift-embedded", &[]),
    (
        "ringrift-cli",
        &[
            "ringrift-client",
            "ringrift-cluster",
            "ringrift-core",
            "ringrift-match",
            "ringrift-ratings",
            "ringrift-snapshot",
            "ringrift-stats",
            "ringrift-trust",
            "ringrift-wire",
        ],
    ),
    ("ringrift-client", &["ringrift-spec", "ringrift-trust", "ringrift-wire"]),
    ("ringrift-cluster", &["ringrift-core"]),
    (
        "ringrift-consensus",
        &[
            "ringrift-auth",
            "ringrift-cluster",
            "ringrift-core",
            "ringrift-system",
            "ringrift-trust",
            "ringrift-wire",
        ],
    ),
    (
        "ringrift-controller",
        &[
            "ringrift-client",
            "ringrift-crds",
            "ringrift-spec",
            "ringrift-telemetry",
            "ringrift-trust",
            "ringrift-wire",
        ],
    ),
    ("ringrift-core", &["ringrift-spec", "ringrift-stats"]),
    ("ringrift-crds", &["ringrift-spec"]),
    ("ringrift-auth", &["ringrift-system", "ringrift-trust"]),
    ("ringrift-supervisor", &[]),
    ("hexzero", &[]),
    ("ringrift-match", &["ringrift-core", "ringrift-spec", "ringrift-wire"]),
    (
        "ringrift-node",
        &[
            "ringrift-auth",
            "ringrift-blobs",
            "ringrift-client",
            "ringrift-cluster",
            "ringrift-consensus",
            "ringrift-core",
            "ringrift-hardware",
            "ringrift-match",
            "ringrift-net",
            "ringrift-snapshot",
            "ringrift-spec",
            "ringrift-store",
            "ringrift-system",
            "ringrift-telemetry",
            "ringrift-trust",
            "ringrift-web",
            "ringrift-wire",
            "ringrift-worker",
        ],
    ),
    ("ringrift-gpu-probe", &[]),
    (
        "ringrift-hardware",
        &[
            "ringrift-core",
            "ringrift-embedded",
            "ringrift-system",
            "ringrift-wire",
            "ringrift-worker",
        ],
    ),
    (
        "ringrift-blobs",
        &[
            "ringrift-client",
            "ringrift-cluster",
            "ringrift-consensus",
            "ringrift-core",
            "ringrift-net",
            "ringrift-snapshot",
            "ringrift-store",
            "ringrift-system",
            "ringrift-wire",
            "ringrift-worker",
        ],
    ),
    (
        "ringrift-net",
        &[
            "ringrift-auth",
            "ringrift-client",
            "ringrift-cluster",
            "ringrift-core",
            "ringrift-system",
            "ringrift-trust",
            "ringrift-wire",
        ],
    ),
    ("ringrift-ratings", &["ringrift-stats"]),
    ("ringrift-spec", &["ringrift-stats"]),
    // Only in the test of its cases: `PURE` keeps them out of the crate itself.
    ("ringrift-stats", &["ringrift-core", "ringrift-match", "ringrift-ratings"]),
    ("ringrift-store", &["ringrift-spec"]),
    ("ringrift-system", &["ringrift-spec", "ringrift-trust"]),
    ("ringrift-telemetry", &[]),
    ("ringrift-snapshot", &["ringrift-client", "ringrift-spec"]),
    ("ringrift-trust", &[]),
    ("ringrift-web", &["ringrift-core", "ringrift-wire"]),
    ("ringrift-wire", &["ringrift-spec", "ringrift-stats"]),
    (
        "ringrift-worker",
        &[
            "ringrift-client",
            "ringrift-embedded",
            "ringrift-snapshot",
            "ringrift-spec",
            "ringrift-supervisor",
            "ringrift-system",
            "ringrift-wire",
        ],
    ),
];
/// The tests of every crate may use these.
const SUPPORT: &[&str] = &["ringrift-features", "ringrift-support"];
/// Crates that are no part of the product.
const FREE: &[&str] = &[
    "ringrift-bench",
    "ringrift-chaos",
    "ringrift-demo",
    "ringrift-drivers",
    "ringrift-features",
    "ringrift-harness",
    "ringrift-model",
    "ringrift-product",
    "ringrift-sim",
    "ringrift-support",
    "xtask",
];

/// The crates that only make decisions, each with its allowed dependencies beside [`PURE_TREE`]. None of
/// these reads a clock, a file, a socket or entropy.
const PURE: &[(&str, &[&str])] = &[
    ("ringrift-stats", &[]),
    ("ringrift-spec", &["ringrift-stats"]),
    ("ringrift-core", &["ringrift-spec", "ringrift-stats"]),
    (
        "ringrift-cluster",
        &[
            "bytes",
            "cfg-if",
            "chacha20",
            "cpufeatures",
            "foca",
            "rand",
            "rand_core",
            "ringrift-core",
            "ringrift-spec",
            "ringrift-stats",
        ],
    ),
];
/// The dependencies that every crate of [`PURE`] may have.
const PURE_TREE: &[&str] = &[
    "fearless_simd",
    "itoa",
    "libm",
    "memchr",
    "proc-macro2",
    "quote",
    "serde",
    "serde_core",
    "serde_derive",
    "serde_json",
    "syn",
    "thiserror",
    "thiserror-impl",
    "unicode-ident",
    "zmij",
];
/// The schemas of `ringrift-spec` bring these to the crates above it.
const SCHEMA_TREE: &[&str] = &[
    "dyn-clone",
    "equivalent",
    "hashbrown",
    "indexmap",
    "ref-cast",
    "ref-cast-impl",
    "schemars",
    "schemars_derive",
    "serde_derive_internals",
    "utoipa",
    "utoipa-gen",
];
/// Crates that are never in the tree of a product, and why.
const KEPT_OUT: &[(&str, &[&str], &str)] = &[
    (
        "ringrift-agent",
        &["k8s-openapi", "kube", "kube-client", "kube-core", "kube-runtime"],
        "the agent works while the API server is down",
    ),
    ("ringrift-supervisor", &["tokio"], "each slot has one, so it must be small"),
    ("ringrift-match", &["reqwest", "hyper", "tokio", "rustls"], "the game runner calls nobody"),
    ("ringrift-match", &["ringrift-core"], "only its tests may wait for the state machine"),
];

/// Checks the workspace under `root`.
pub(crate) fn check(root: &Path) -> Result<Vec<Violation>, String> {
    let mut broken = arrows(&workspace(root)?);
    for (name, allowed) in PURE {
        broken.extend(pure_tree(name, allowed, &crate_tree(root, name)?));
    }
    for (name, strangers, why) in KEPT_OUT {
        broken.extend(kept_out(name, strangers, why, &crate_tree(root, name)?));
    }
    Ok(broken)
}

/// Our crates, each with those of ours that it uses, tests included.
type Workspace = BTreeMap<String, BTreeSet<String>>;

fn workspace(root: &Path) -> Result<Workspace, String> {
    let metadata = cargo_metadata::MetadataCommand::new()
        .manifest_path(root.join("Cargo.toml"))
        .no_deps()
        .exec()
        .map_err(|error| format!("cargo metadata: {error}"))?;
    let ours: BTreeSet<String> =
        metadata.packages.iter().map(|package| package.name.to_string()).collect();
    let uses = |package: &cargo_metadata::Package| {
        package
            .dependencies
            .iter()
            .filter(|it| {
                !SUPPORT.contains(&it.name.as_str()) || it.kind != DependencyKind::Development
            })
            .map(|it| it.name.clone())
            .filter(|name| ours.contains(name))
            .collect()
    };
    Ok(metadata.packages.iter().map(|package| (package.name.to_string(), uses(package))).collect())
}

/// Names of everything that a crate is built from, itself included, with its own features alone.
fn crate_tree(root: &Path, name: &str) -> Result<BTreeSet<String>, String> {
    let arguments = [
        "tree",
        "--quiet",
        "--prefix",
        "none",
        "--edges",
        "normal,build",
        "--format",
        "{p}",
        "--package",
        name,
    ];
    let output = Command::new("cargo")
        .args(arguments)
        .current_dir(root)
        .output()
        .map_err(|error| format!("cargo tree: {error}"))?;
    if !output.status.success() {
        return Err(format!("cargo tree: {}", String::from_utf8_lossy(&output.stderr).trim()));
    }
    let listing = String::from_utf8_lossy(&output.stdout).into_owned();
    Ok(listing.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned).collect())
}

fn arrows(workspace: &Workspace) -> Vec<Violation> {
    let mut broken = Vec::new();
    for (name, uses) in workspace {
        if FREE.contains(&name.as_str()) {
            continue;
        }
        let Some((_, allowed)) = ARROWS.iter().find(|(crate_name, _)| crate_name == name) else {
            broken
                .push(Violation::of_file(name, "a new crate: give it its place among the ARROWS"));
            continue;
        };
        for used in uses.iter().filter(|used| !allowed.contains(&used.as_str())) {
            broken.push(Violation::of_file(
                name,
                format!("may not use {used}: docs/architecture.md"),
            ));
        }
    }
    broken
}

fn pure_tree(name: &str, allowed: &[&str], tree: &BTreeSet<String>) -> Vec<Violation> {
    let is_allowed = |used: &str| {
        used == name
            || allowed.contains(&used)
            || PURE_TREE.contains(&used)
            || tree.contains("ringrift-spec") && SCHEMA_TREE.contains(&used)
    };
    tree.iter()
        .filter(|used| !is_allowed(used))
        .map(|used| {
            let what = format!("{used} is not on the list of what {name} may be built from");
            Violation::of_file(name, what)
        })
        .collect()
}

fn kept_out(name: &str, strangers: &[&str], why: &str, tree: &BTreeSet<String>) -> Vec<Violation> {
    let found = strangers.iter().filter(|stranger| tree.contains(**stranger));
    found
        .map(|stranger| Violation::of_file(name, format!("is built with {stranger}: {why}")))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn finds_the_wrong_arrow_and_the_crate_without_a_place() {
        let mut workspace = Workspace::from([
            ("ringrift-agent".to_owned(), names(&["ringrift-core", "ringrift-wire"])),
            ("ringrift-product".to_owned(), names(&["ringrift-agent"])),
        ]);
        assert_eq!(arrows(&workspace), []);
        workspace.insert("ringrift-core".to_owned(), names(&["ringrift-wire"]));
        workspace.insert("ringrift-new".to_owned(), names(&[]));
        assert_eq!(arrows(&workspace).len(), 2);
    }

    #[test]
    fn finds_the_runtime_in_the_core_and_the_client_in_the_runner() {
        let core = |tree: &[&str]| pure_tree("ringrift-core", &["ringrift-stats"], &names(tree));
        assert_eq!(core(&["ringrift-core", "ringrift-stats", "serde"]), []);
        assert_eq!(core(&["ringrift-core", "tokio"]).len(), 1);
        let in_runner =
            |tree: &[&str]| kept_out("ringrift-match", &["tokio"], "it is alone", &names(tree));
        assert_eq!(in_runner(&["serde"]), []);
        assert_eq!(in_runner(&["serde", "tokio"]).len(), 1);
    }
}
