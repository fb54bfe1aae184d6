//! The addresses of rows and results that are stored in blobs.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::check::{Checked, at_most, refuse_if};
use crate::data::{BlobId, DataWord};
use crate::limits;

/// A table of parameters in blobs of JSON lines.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StoredRows {
    /// Each blob in order, with the number of rows up to its end.
    pub blobs: Vec<(BlobId, u32)>,
    /// The references to data that the tasks get from their rows.
    pub references: BTreeSet<String>,
}

impl StoredRows {
    /// The number of rows.
    #[must_use]
    pub fn count(&self) -> u32 {
        self.blobs.last().map_or(0, |(_, end)| *end)
    }

    /// The blob with the row of a task, and the row's position in it.
    #[must_use]
    pub fn locate(&self, index: u32) -> Option<(BlobId, u32)> {
        let (before, rest) =
            self.blobs.split_at(self.blobs.partition_point(|(_, end)| *end <= index));
        Some((rest.first()?.0, index.checked_sub(before.last().map_or(0, |(_, end)| *end))?))
    }

    /// Its own blobs and its references.
    pub fn words(&self) -> impl Iterator<Item = DataWord> {
        let references = self.references.iter().filter_map(|text| DataWord::read(text)?.ok());
        self.blobs.iter().map(|(blob, _)| DataWord::Input(*blob)).chain(references)
    }

    pub(crate) fn check(&self) -> Checked {
        let Self { blobs, references } = self;
        at_most("each_blobs", "blobs", blobs.len(), limits::TABLE_BLOBS_MAX)?;
        at_most("each", "references to data", references.len(), limits::TABLE_REFERENCES_MAX)?;
        refuse_if(!blobs.is_sorted_by_key(|(_, end)| *end), "each_blobs", || {
            "must be in order".to_string()
        })
    }
}

/// The place of a result's JSON text. The task's record has it as `"ringrift-result":"blake3:3f9c...:0:91000"`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredResult {
    /// The blob.
    pub blob: BlobId,
    /// The offset of the text.
    pub at: u64,
    /// Its length.
    pub bytes: u64,
}

impl StoredResult {
    /// The name of the field.
    pub const FIELD: &str = "ringrift-result";
    /// The field with the place of a result that is not JSON, such as a pickle. Readers get only that address.
    pub const BYTES_FIELD: &str = "ringrift-bytes";

    /// The address in the JSON text of a task's record, if it has one.
    #[must_use]
    pub fn in_record(record: &str) -> Option<Self> {
        Self::after("\"ringrift-result\":\"", record)
    }

    /// The blob with the result of a task, in either form.
    #[must_use]
    pub fn blob_in(record: &str) -> Option<BlobId> {
        let of_bytes = || Self::after("\"ringrift-bytes\":\"", record);
        Some(Self::in_record(record).or_else(of_bytes)?.blob)
    }

    fn after(start: &str, record: &str) -> Option<Self> {
        Self::parse(record.split_once(start)?.1.split_once('"')?.0)
    }

    /// Reads the text that `Display` writes.
    pub fn parse(address: &str) -> Option<Self> {
        let mut parts = address.rsplitn(3, ':');
        let bytes = parts.next()?.parse().ok()?;
        let at = parts.next()?.parse().ok()?;
        Some(Self { blob: parts.next()?.parse().ok()?, at, bytes })
    }
}

impl fmt::Display for StoredResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.blob, self.at, self.bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_is_found_beside_an_empty_blob() {
        let a = BlobId([1; 32]);
        let b = BlobId([2; 32]);
        let c = BlobId([3; 32]);
        let rows = StoredRows { blobs: [(a, 2), (b, 2), (c, 4)].into(), ..StoredRows::default() };
        let expected = [Some((a, 0)), Some((a, 1)), Some((c, 0)), Some((c, 1)), None];
        assert_eq!([0, 1, 2, 3, 4].map(|index| rows.locate(index)), expected);
    }

    #[test]
    fn only_a_whole_address_marks_a_result_as_stored() {
        let stored = StoredResult { blob: BlobId([1; 32]), at: 7, bytes: 9 };
        let record = format!(r#"{{"loss":1,"{}":"{stored}"}}"#, StoredResult::FIELD);
        assert_eq!(StoredResult::in_record(&record), Some(stored));
        assert_eq!(StoredResult::in_record(r#"{"ringrift-result":"a:1:2"}"#), None);
        let bytes = record.replace(StoredResult::FIELD, StoredResult::BYTES_FIELD);
        assert_eq!(StoredResult::in_record(&bytes), None);
        assert_eq!([record, bytes].map(|it| StoredResult::blob_in(&it)), [Some(stored.blob); 2]);
    }
}
