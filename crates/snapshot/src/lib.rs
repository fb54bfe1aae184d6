//! Directories as blobs.
//!
//! A *tree* is a blob with a manifest: the sorted entries of a directory, and the *parts* whose bytes, joined, are the contents of
//! its files. A small directory has its contents behind the manifest instead. Owners are left out, and so are times except in
//! checkpoints, so equal content has an equal digest. All calls but [`Snapshot::send`] block.

mod copy;
pub mod git;
mod link;
mod manifest;
mod mend;
mod part;
mod project;
pub mod requirements;
mod select;
mod send;
mod snapshot;
mod stamp;
pub mod tarball;
#[cfg(test)]
mod tests;
mod times;
mod unpack;

use std::io;
use std::path::Path;

pub use copy::copy;
pub use part::{Part, PartReader, open_owned};
pub use project::{Exclusion, Listing};
pub use select::{Patterns, Selection};
pub use send::SendError;
pub use snapshot::{Snapshot, Summary};
pub use stamp::{Stamp, backdate};
pub use unpack::{Access, StoredSnapshot};

/// Adds the path to an error.
fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
    move |error| io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
