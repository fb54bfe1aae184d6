//! Where the code of a run came from, and what its nodes had installed. The log stores these by position.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::data::BlobId;

/// The state of a git working tree.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GitState {
    /// The hash of `HEAD`.
    pub commit: String,
    /// Whether the files differed from that commit.
    pub dirty: bool,
}

impl fmt::Display for GitState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.commit, if self.dirty { " (dirty)" } else { "" })
    }
}

/// The origin of a snapshot. It is no part of the digest, so a commit or a `touch` leaves that as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SnapshotSource {
    /// The directory on the submitter's machine.
    pub directory: String,
    /// Null outside a repository.
    pub git: Option<GitState>,
    /// The output of `git describe`, if the repository has a version tag.
    pub describe: Option<String>,
    /// The commit of each contestant with a `--revision`.
    #[serde(default)]
    pub revisions: BTreeMap<String, String>,
    /// A blob with the order in which its files were modified.
    #[schema(value_type = Option<String>)]
    pub times: Option<BlobId>,
}

impl SnapshotSource {
    /// The bytes that it counts for.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let Self { directory, git, describe, revisions, times: _ } = self;
        let texts = git.iter().map(|it| &it.commit).chain(describe).chain([directory]);
        bytes_of(texts.chain(revisions.keys()).chain(revisions.values()))
    }
}

/// The software and the GPUs that a task found on its node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Environment {
    /// The version of its Python; null without one.
    pub python: Option<String>,
    /// The version of each package of that Python. Those of conda begin with `conda:`.
    pub packages: BTreeMap<String, String>,
    /// The models of the node's GPUs.
    pub gpus: BTreeSet<String>,
    /// The version of their driver.
    pub driver: Option<String>,
}

impl Environment {
    /// The bytes that it counts for.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let Self { python, packages, gpus, driver } = self;
        bytes_of(
            python.iter().chain(packages.keys()).chain(packages.values()).chain(gpus).chain(driver),
        )
    }

    /// The first package, or else Python itself, whose version differs, with both versions.
    #[must_use]
    pub fn first_difference<'a>(
        &'a self,
        other: &'a Self,
    ) -> Option<(&'a str, [Option<&'a String>; 2])> {
        let names = self.packages.keys().chain(other.packages.keys());
        names
            .map(|name| (name.as_str(), [self, other].map(|it| it.packages.get(name))))
            .chain([("Python", [self, other].map(|it| it.python.as_ref()))])
            .find(|(_, [one, other])| one != other)
    }
}

/// Even an empty text takes memory.
fn bytes_of<'a>(texts: impl Iterator<Item = &'a String>) -> usize {
    texts.map(|text| text.len() + 24).sum()
}
