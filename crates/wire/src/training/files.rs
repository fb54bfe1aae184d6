//! The shards, models and states of a generation, in the cluster and in the archive.

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The digits of a digest in a name. They tell the versions of one shard or model apart.
const NAME_DIGITS: usize = 16;

words! {
    /// Where the file of a model is.
    pub enum ModelFile {
        /// The Training keeps it in the cluster.
        Kept = "kept",
        /// It is only in the Training's archive.
        Archived = "archived",
        /// The Training has released it. It stays only if it has a name.
        Deleted = "deleted",
    }
}

words! {
    /// The part of a file in its generation.
    pub enum FileKind {
        /// Games.
        Shard = "shard",
        /// The model.
        Model = "model",
        /// The state of its trainer.
        State = "state",
        /// The model that the trainer of a fork with `play_on` begins with.
        NewNetwork = "new_network",
        /// The state of that one's trainer.
        NewNetworkState = "new_network_state",
        /// The list of the shards that the model has learnt from.
        Window = "window",
        /// The changes from the list of the model before.
        WindowChanges = "window_changes",
    }
}

/// A file or directory of a generation. The indexes of an archive and of an export have such a line for each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GenerationFile {
    /// The generation.
    pub generation: u32,
    /// Its part in it.
    pub kind: FileKind,
    /// Its digest.
    pub digest: String,
    /// The index of a shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// The champion that played a shard, and its opponent. A streamed shard has all models that played it, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub players: Vec<String>,
    /// The games of a shard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub games: Option<u32>,
    /// Its positions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub positions: Option<u32>,
    /// The model that the training of a model went on from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<u32>,
    /// Its object in the archive.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub object: Option<ArchiveObject>,
    /// Whether all its copies were lost before it was archived.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
    /// Whether a shard was dropped, replaced or rolled back. The archive's own indexes do not say.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dropped: bool,
}

/// An object of an archive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ArchiveObject {
    /// Its path in the archive. That of a directory ends with `.tar`.
    pub path: String,
    /// Its length.
    pub bytes: u64,
    /// The digest of its bytes.
    pub checksum: String,
}

impl GenerationFile {
    /// The directory of a generation, such as `g00012`.
    #[must_use]
    pub fn directory(generation: u32) -> String {
        format!("g{generation:05}")
    }

    /// The end of the name of a file with this digest.
    #[must_use]
    pub fn digits(digest: &str) -> String {
        let digits = digest.rsplit(':').next().unwrap_or_default().chars();
        digits.filter(char::is_ascii_hexdigit).take(NAME_DIGITS).collect()
    }

    /// Its path without an extension, such as `g00012/shards/00003-3f9c1a2b4d5e6f70`.
    #[must_use]
    pub fn path(&self) -> String {
        let directory = Self::directory(self.generation);
        let digits = Self::digits(&self.digest);
        match (self.index, self.dropped) {
            (Some(index), false) => format!("{directory}/shards/{index:05}-{digits}"),
            (Some(index), true) => format!("{directory}/dropped/{index:05}-{digits}"),
            (None, _) => format!("{directory}/{}-{digits}", self.kind),
        }
    }
}

/// Query of `GET /trainings/{training_id}/files`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct FilesQuery {
    /// The generation.
    pub generation: u32,
}

/// Reply of `GET /trainings/{training_id}/files`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GenerationFiles {
    /// Those that the archive or the cluster has. One without an `object` is a blob.
    pub files: Vec<GenerationFile>,
    /// It has `shard` if the generation had shards that are in neither, and `model` if its model is.
    pub deleted: Vec<FileKind>,
    /// The digests of the shards that were dropped or replaced, also if they are deleted.
    pub removed: Vec<String>,
    /// Whether all its games have left the replay buffer by a rollback or a person's order.
    pub excluded: bool,
}

/// Query of `GET /trainings/{training_id}/archive`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ArchiveQuery {
    /// The `path` of an object.
    pub path: String,
}
