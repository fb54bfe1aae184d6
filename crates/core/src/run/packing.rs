//! Moves the results of a large Job into blobs, so that each task keeps a small record.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::data::BlobId;
use crate::id::WorkId;
use crate::run::stored::StoredResult;
use crate::run::tasks::Tasks;

/// One block of the blob store. A million results of 64 KiB then take a sixth of the catalog.
pub const PACK_BYTES: usize = 4 << 20;
/// An address would save little of a shorter result.
const PACKED_BYTES_MIN: usize = 200;

/// A result in a blob of many.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedTask {
    /// The index of its task.
    pub index: u32,
    /// Its item, which tells it from the task of a later run with the same id.
    pub work_id: WorkId,
    /// Its length.
    pub bytes: u64,
}

impl Tasks {
    /// The content and the tasks of the next blob, from this index on; `None` if they would not fill it.
    /// A result with a digest stays, since it retains that blob.
    #[must_use]
    pub fn next_pack(&self, from: u32) -> Option<(String, Vec<PackedTask>)> {
        let mut content = String::new();
        let mut tasks = Vec::new();
        for index in from..=self.done.last_key()? {
            let Some(end) = self.done.get(&index) else { continue };
            if end.text.len() < PACKED_BYTES_MIN || BlobId::all_in(&end.text).next().is_some() {
                continue;
            }
            if content.len() + end.text.len() > PACK_BYTES {
                return Some((content, tasks));
            }
            content.push_str(&end.text);
            tasks.push(PackedTask { index, work_id: end.work_id, bytes: end.text.len() as u64 });
        }
        None
    }

    pub(crate) fn pack(&mut self, blob: BlobId, tasks: &[PackedTask]) {
        let mut at = 0_u64;
        for &PackedTask { index, work_id, bytes } in tasks {
            if let Some(end) = self.done.get_mut(&index).filter(|end| end.work_id == work_id) {
                let before = end.bytes();
                let address = StoredResult { blob, at, bytes };
                end.text = format!(r#"{{"{}":"{address}"}}"#, StoredResult::FIELD).into();
                self.bytes = self.bytes.saturating_sub(before).saturating_add(end.bytes());
            }
            at = at.saturating_add(bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::tasks::TaskEnd;
    use crate::time::{Moment, Span};

    #[test]
    fn long_results_become_addresses_unless_they_name_a_blob() {
        let blob = BlobId([1; 32]);
        let mut tasks = Tasks::default();
        for index in 0..100 {
            let text = match index {
                1 => "{}".into(),
                2 => format!("{blob} {index:0999}").into(),
                _ => format!("{index:060000}").into(),
            };
            let end = TaskEnd {
                work_id: WorkId(index.into()),
                replay: 0,
                node: None,
                attempts: 1,
                took: Span(1),
                at: Moment(1),
                text,
            };
            tasks.end(index, end, true);
        }
        let (content, mut packed) = tasks.next_pack(0).unwrap();
        packed[0].work_id = WorkId(777);
        for _also_for_a_repeat in 0..2 {
            tasks.pack(blob, &packed);
            assert_eq!(tasks.bytes, tasks.done.values().map(TaskEnd::bytes).sum::<u64>());
        }
        let address = |index| StoredResult::in_record(&tasks.done.get(&index).unwrap().text);
        assert_eq!([0, 1, 2, 99].map(address), [None; 4]);
        assert_eq!(address(3), Some(StoredResult { blob, at: 60_000, bytes: 60_000 }));
        assert!(content[..120_000].ends_with("03") && tasks.next_pack(0).is_none());
    }
}
