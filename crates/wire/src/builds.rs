//! The identity of the contestants of a run.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The programs, files and settings that a result is about. Files inside an uploaded directory are identified by the run's
/// `upload` and `setup`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Builds {
    /// In the order of the spec.
    pub contestants: Vec<ContestantBuild>,
    /// The first nodes that were left out after the files were pinned, each with its cause, such as another build.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub left_out: BTreeMap<String, String>,
}

/// One contestant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ContestantBuild {
    /// Its name.
    pub name: String,
    /// Its command as a shell would read it; at most 1,000 characters.
    pub command: String,
    /// Its limit, such as `tc=10+0.1`.
    pub limit: String,
    /// Its options, such as `Threads=1, Hash=16`; at most 1,000 characters.
    pub options: String,
    /// Its program and the files that its arguments and options name, once a node has reported them.
    pub files: Vec<FileDigest>,
    /// With `play.bench`, once a node has reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bench: Option<Bench>,
}

/// The result of an engine's `bench`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Bench {
    /// The node count, which all machines that played have found.
    pub nodes: u64,
    /// Whether the spec names this count, as from a commit's `Bench:` line.
    pub expected: bool,
}

impl fmt::Display for Bench {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} nodes{}", self.nodes, if self.expected { ", as expected" } else { "" })
    }
}

/// A pinned file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FileDigest {
    /// The path as the contestant names it.
    pub name: String,
    /// `blake3:` and the digits that `b3sum` prints.
    pub digest: String,
    /// The CPU architecture, if the file is machine code.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub architecture: Option<String>,
}

impl fmt::Display for FileDigest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.name, self.digest)?;
        self.architecture.iter().try_for_each(|it| write!(f, " ({it})"))
    }
}
