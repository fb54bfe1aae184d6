//! The flags of `ringrift data`.

use std::path::PathBuf;

use clap::Subcommand;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;

/// Store files in the cluster, by their digests.
#[derive(Debug, Subcommand)]
pub(crate) enum Data {
    /// Store a file on two nodes, and print its digest.
    ///
    /// A task gets its path for the argument or the variable `ringrift-data:DIGEST`.
    Put {
        /// The file.
        file: PathBuf,
        /// Its name in lists [default: that of the file].
        #[arg(long)]
        name: Option<String>,
        /// Refuse the file unless it has this digest, such as `sha256:9f86...`.
        #[arg(long, value_name = "DIGEST")]
        expect: Option<String>,
    },
    /// Write a blob into a file.
    Get {
        /// The blob.
        digest: BlobId,
        /// The file; it must not exist yet.
        file: PathBuf,
    },
    /// List the blobs that have a name.
    Ls {
        /// List those of runs and Trainings too.
        #[arg(short, long)]
        all: bool,
    },
    /// Give a blob a name, so that it stays when its run or Training is forgotten.
    Keep {
        /// The blob.
        digest: BlobId,
        /// Its name.
        name: String,
    },
    /// Take the name of a blob away. It is deleted when no run or Training needs it.
    Rm {
        /// The blob.
        digest: BlobId,
    },
    /// Copy a blob to nodes before their tasks need it.
    Sync {
        /// The blob.
        digest: BlobId,
        /// The nodes.
        #[arg(required = true)]
        nodes: Vec<NodeId>,
    },
}
