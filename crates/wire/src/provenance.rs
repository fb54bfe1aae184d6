//! The record of what a run ran, and the reports that it is made of.

use std::collections::BTreeMap;

use ringrift_spec::data::BlobId;
pub use ringrift_spec::provenance::{Environment, GitState, SnapshotSource};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Nodes of one environment that a text names.
const NODES_NAMED_MAX: usize = 8;

/// Reply of `GET /runs/{run_id}/provenance`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Provenance {
    /// The run.
    pub run_id: String,
    /// Its snapshots, the oldest first.
    pub code: Vec<CodeStatus>,
    /// Each distinct environment with its nodes. A node whose environment has changed occurs twice.
    pub environments: Vec<NodeEnvironment>,
    /// Its settings as texts, for a comparison with another run. Their names may differ between versions.
    pub spec: BTreeMap<String, String>,
}

/// A snapshot that a run has used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CodeStatus {
    /// Its digest.
    #[schema(value_type = String)]
    pub snapshot: BlobId,
    /// Its origin; null if that is unknown.
    pub source: Option<SnapshotSource>,
}

/// Nodes that were alike.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct NodeEnvironment {
    /// Their names.
    pub nodes: Vec<String>,
    /// The snapshot that they ran.
    #[schema(value_type = Option<String>)]
    pub snapshot: Option<BlobId>,
    /// Without a snapshot, the working tree on these nodes.
    pub git: Option<GitState>,
    /// For pods of a pool, their image with its digest.
    pub image: Option<String>,
    /// Their software and GPUs.
    pub environment: Environment,
}

/// A title and a value, for people.
pub type Labelled = (&'static str, String);

impl CodeStatus {
    /// The facts that are known.
    #[must_use]
    pub fn facts(&self) -> Vec<Labelled> {
        let mut facts = vec![("snapshot", self.snapshot.to_string())];
        if let Some(SnapshotSource { directory, git, describe: _, revisions, times: _ }) =
            &self.source
        {
            facts.push(("directory", directory.clone()));
            facts.extend(git.iter().map(|it| ("commit", it.to_string())));
            facts.extend(
                revisions.iter().map(|(name, commit)| ("revision", format!("{name}={commit}"))),
            );
        }
        facts
    }
}

impl NodeEnvironment {
    /// The facts that are known, without nodes, snapshot and packages.
    #[must_use]
    pub fn facts(&self) -> Vec<Labelled> {
        let Environment { python, packages: _, gpus, driver } = &self.environment;
        let facts = [
            ("commit", self.git.as_ref().map(ToString::to_string)),
            ("image", self.image.clone()),
            ("GPU", gpus.iter().cloned().reduce(|all, next| format!("{all}, {next}"))),
            ("driver", driver.clone()),
            ("Python", python.clone()),
        ];
        facts.into_iter().filter_map(|(title, value)| Some((title, value?))).collect()
    }

    /// The first nodes, and the number of the others.
    #[must_use]
    pub fn nodes_in_words(&self) -> String {
        match self.nodes.split_at(self.nodes.len().min(NODES_NAMED_MAX)) {
            (all, []) => all.join(", "),
            (first, others) => format!("{} and {} more", first.join(", "), others.len()),
        }
    }

    /// Each package as pip lists it.
    pub fn requirements(&self) -> impl Iterator<Item = String> {
        self.environment.packages.iter().map(|(name, version)| format!("{name}=={version}"))
    }
}

/// In a claim: asks the worker for reports, and has what a setup needs of the snapshot's origin.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClaimedSource {
    /// Items of one run with the same round need one report of their environment.
    pub round: u64,
    /// As in [`SnapshotSource`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times: Option<BlobId>,
    /// As in [`GitState`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub commit: Option<String>,
    /// As in [`SnapshotSource`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub describe: Option<String>,
}

/// Body of `POST /work/report`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportAttempt {
    /// The item.
    pub work_id: String,
    /// The node that claimed it last.
    pub node_id: String,
    /// One of `setting_up`, `environment` and `failed_outputs`.
    #[schema(value_type = Object)]
    pub report: AttemptNews,
}

/// The things that a node tells about an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum AttemptNews {
    /// It waits for the setup of its directory.
    SettingUp,
    /// It is about to start.
    Environment {
        /// Its software and GPUs.
        environment: Environment,
        /// Its working tree, without an upload.
        git: Option<GitState>,
    },
    /// It has failed, and these directories are stored.
    FailedOutputs {
        /// The matches of its patterns.
        matching: Option<BlobId>,
        /// Its named outputs.
        named: Option<BlobId>,
    },
}
