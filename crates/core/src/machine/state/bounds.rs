//! The bounds that the machine itself relies on. Tests lower them: the real ones take minutes to reach.

use crate::command::FORMAT_12;
use crate::data::CatalogLimits;
use crate::limits;
use crate::machine::Machine;

/// How much the machine takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bounds {
    /// Unfinished items with a record of their own.
    pub records: u64,
    /// Extra room for follow-up items of completions.
    pub follow_ups: u64,
    /// Arrays.
    pub arrays: usize,
    /// Held and retried items of one array.
    pub array_outstanding: usize,
    /// Bytes of unfinished items and of arrays.
    pub bytes: u64,
    /// Extra room for follow-up items of completions.
    pub follow_up_bytes: u64,
    /// Bytes of ended items that are kept, and of dead ones.
    pub finished_bytes: u64,
    /// Replies that one session keeps.
    pub session_answers: usize,
    /// Claims of an item that may end before its start.
    pub claims_lost: u32,
    /// Runs kept.
    pub runs: usize,
    /// Bytes of the ended tasks that Jobs keep.
    pub task_bytes: u64,
    /// Blobs and their parts, from format 12 on.
    pub catalog: CatalogLimits,
}

impl Bounds {
    /// The real limits, from [`limits`].
    pub const REAL: Self = Self {
        records: limits::ITEMS_UNFINISHED_MAX as u64,
        follow_ups: limits::FOLLOW_UPS_SPARE as u64,
        arrays: limits::ARRAYS_MAX,
        array_outstanding: limits::ARRAY_OUTSTANDING_MAX as usize,
        bytes: limits::UNFINISHED_BYTES_MAX,
        follow_up_bytes: limits::FOLLOW_UP_BYTES_SPARE,
        finished_bytes: limits::FINISHED_BYTES_MAX,
        session_answers: limits::SESSION_ANSWERS_MAX,
        claims_lost: limits::CLAIMS_LOST_MAX,
        runs: limits::RUNS_MAX,
        task_bytes: limits::TASK_ENDS_BYTES_MAX,
        catalog: CatalogLimits::REAL,
    };

    /// Whether an item may leave its array and get a record of its own. `outstanding` items of the array
    /// are held or retried, `records` items have records, and `bytes` is the size of all records, including
    /// this one.
    pub(in crate::machine) const fn let_leave(
        &self,
        outstanding: usize,
        records: u64,
        bytes: u64,
    ) -> bool {
        outstanding < self.array_outstanding && records < self.records && bytes <= self.bytes
    }
}

impl Default for Bounds {
    fn default() -> Self {
        Self::REAL
    }
}

impl Machine {
    /// Unfinished items with a record of their own, and ended ones whose holder has yet to hear of it:
    /// what counts towards [`limits::ITEMS_UNFINISHED_MAX`]. Unclaimed items of arrays do not.
    #[must_use]
    pub fn records(&self) -> u64 {
        self.index.records()
    }

    pub(in crate::machine) const fn catalog_limits(&self) -> CatalogLimits {
        if self.facts.format >= FORMAT_12 {
            self.bounds.catalog
        } else {
            CatalogLimits::BELOW_FORMAT_12
        }
    }

    /// Whether new items are refused in all queues.
    #[must_use]
    pub fn is_full(&self) -> bool {
        let bytes = self.index.bytes.saturating_add(limits::RECORD_BYTES);
        self.records() >= self.bounds.records || bytes > self.bounds.bytes
    }
}
