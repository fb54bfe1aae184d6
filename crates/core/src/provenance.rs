//! The record of what a run ran: its snapshots, and the environments of its nodes.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

pub use ringrift_spec::provenance::{Environment, GitState, SnapshotSource};
use serde::{Deserialize, Serialize};

use crate::data::BlobId;
use crate::id::{NodeId, QueueName, Token, WorkId};
use crate::limits;

/// An addition to the records. A repeat changes nothing.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProvenanceChange {
    /// The origin of an upload, for the runs that are submitted with it from now on.
    Describe {
        /// The upload.
        snapshot: BlobId,
        /// The queue that the caller is confined to. Runs of other queues never see the record.
        queue: Option<QueueName>,
        /// Its origin.
        source: Arc<SnapshotSource>,
    },
    /// A report from the node that claimed an item last. It needs no token, since a short task may have ended.
    Report {
        /// The item.
        work_id: WorkId,
        /// The node.
        node: NodeId,
        /// Its report.
        report: Box<AttemptReport>,
    },
    /// The image of a runner, which only Kubernetes knows.
    Image {
        /// The runner.
        node: NodeId,
        /// The image, with its digest.
        image: String,
    },
}

/// The things that a node tells about an attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttemptReport {
    /// It waits for the setup of its directory.
    SettingUp,
    /// It starts in this environment, and without an upload in this working tree.
    Environment(Environment, Option<GitState>),
    /// It has failed, and left these files.
    FailedOutputs(FailedOutputs),
}

/// The stored directories of a failed attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedOutputs {
    /// The matches of its patterns.
    pub matching: Option<BlobId>,
    /// Its named outputs.
    pub named: Option<BlobId>,
}

impl FailedOutputs {
    pub(crate) fn blobs(self) -> impl Iterator<Item = BlobId> {
        self.matching.into_iter().chain(self.named)
    }
}

/// A snapshot that a run has used.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeVersion {
    /// Its digest.
    pub snapshot: BlobId,
    /// `None` if an older client has uploaded it.
    pub source: Option<Arc<SnapshotSource>>,
    /// Items with a lower number have not used it.
    pub first_item: WorkId,
}

/// All that the nodes of a [`NodeGroup`] have in common.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Platform {
    /// The number of its environment, which runs share.
    pub environment: u64,
    /// The snapshot that ran in it.
    pub snapshot: Option<BlobId>,
    /// Without a snapshot, the working tree on the nodes.
    pub git: Option<GitState>,
    /// The image of the pods.
    pub image: Option<String>,
}

/// Nodes that were alike.
pub type NodeGroup = (Platform, BTreeSet<NodeId>);

/// The record of a run. A Training or an Optimization collects those of its runs, since it outlives them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    /// The oldest is first.
    pub code: Vec<CodeVersion>,
    /// The oldest is first.
    pub groups: Vec<NodeGroup>,
    /// By the relative path of the task or pair.
    pub failed_outputs: BTreeMap<String, FailedOutputs>,
    /// Done tasks of which no file matched the output patterns.
    pub unmatched: u32,
    /// Whether an environment found no room.
    pub lacks_environments: bool,
    /// For each node, the last claim that waited for a setup.
    pub(crate) setups: BTreeMap<NodeId, (WorkId, Token)>,
}

impl RunRecord {
    /// The code that an item runs.
    #[must_use]
    pub fn code_of(&self, item: WorkId) -> Option<&CodeVersion> {
        self.code.iter().rfind(|it| it.first_item <= item)
    }

    pub(crate) fn add_code(&mut self, code: CodeVersion) {
        push_bounded(&mut self.code, code);
    }

    pub(crate) fn add_node(&mut self, platform: Platform, node: &NodeId) {
        match self.groups.iter_mut().find(|(known, _)| *known == platform) {
            Some((_, nodes)) if nodes.len() >= limits::NODES_MAX => {}
            Some((_, nodes)) => nodes.extend([node.clone()]),
            None => push_bounded(&mut self.groups, (platform, [node.clone()].into())),
        }
    }

    pub(crate) fn set_image(&mut self, node: &NodeId, image: &str) {
        let mut moved = Vec::new();
        self.groups.retain_mut(|(platform, nodes)| {
            if platform.image.is_none() && nodes.remove(node) {
                moved.push(Platform { image: Some(image.into()), ..platform.clone() });
            }
            !nodes.is_empty()
        });
        moved.into_iter().for_each(|platform| self.add_node(platform, node));
    }
}

fn push_bounded<T>(list: &mut Vec<T>, entry: T) {
    if list.len() >= limits::PROVENANCE_ENTRIES_MAX {
        list.remove(0);
    }
    list.push(entry);
}
