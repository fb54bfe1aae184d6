//! The address of an opening book that is stored as a blob.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::check::quoted;
use crate::data::BlobId;

/// An indexed book without duplicates, written `blake3:3f9c...:34700`. The address has the count, since replicas cannot read
/// blobs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoredBook {
    /// The blob.
    pub blob: BlobId,
    /// The number of its openings.
    pub count: u32,
}

impl fmt::Display for StoredBook {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.blob, self.count)
    }
}

impl FromStr for StoredBook {
    type Err = String;
    fn from_str(text: &str) -> Result<Self, String> {
        let book = text.rsplit_once(':').and_then(|(blob, count)| {
            Some(Self { blob: blob.parse().ok()?, count: count.parse().ok()? })
        });
        book.filter(|it| it.count > 0).ok_or_else(|| {
            format!(
                "must be the address that `ringrift data book FILE` prints, but is {}",
                quoted(text)
            )
        })
    }
}
