//! The content of a log and its places on the disk. It is the same for a log that is written and for one
//! that is read again.

use std::collections::VecDeque;
use std::io;

use bytes::Bytes;

use crate::log::LogEnds;
use crate::type_config::{LogId, Vote};

/// Recent entries kept in memory, so that feeding followers does not read the disk: some seconds of
/// full load.
const CACHE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The most entries in that cache. Entries of a light load are small: without this bound, an agent would grow for an hour.
const CACHE_ENTRIES_MAX: usize = 1_024;

/// One change of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Record {
    Entry(LogId, Bytes),
    Vote(Vote),
    /// All entries after this one were removed.
    Truncate(Option<LogId>),
    /// All entries up to this one, which is included, may be deleted.
    Purge(LogId),
    Committed(LogId),
    /// The Raft id of the log's owner.
    Owner(u64),
}

/// The state of a log besides its entries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct LogSummary {
    /// The Raft id of the log's owner; zero if it has none.
    pub(super) owner: u64,
    pub(super) ends: LogEnds,
}

/// The place of an entry's payload.
#[derive(Debug, Clone, Copy)]
pub(super) struct PayloadPlace {
    pub(super) segment: u64,
    /// In the segment's file.
    pub(super) offset: u64,
    /// The flush that writes it.
    pub(super) flush: u64,
}

impl PayloadPlace {
    /// The place in a log that finds a payload by the index of its entry.
    pub(super) const fn of_flush(flush: u64) -> Self {
        Self { segment: 0, offset: 0, flush }
    }
}

/// An entry of the log.
#[derive(Debug)]
pub(super) struct LogEntry {
    pub(super) log_id: LogId,
    pub(super) place: PayloadPlace,
    pub(super) bytes: usize,
    pub(super) checksum: u32,
    /// Bytes of all entries up to this one and of some before them: only differences mean something.
    pub(super) through: u64,
    pub(super) cached: Option<Bytes>,
}

/// Vote, ends and entries. Memory is bounded by the log's length, which compaction bounds, and by
/// [`CACHE_BYTES_MAX`] and [`CACHE_ENTRIES_MAX`].
#[derive(Debug, Default)]
pub(super) struct Index {
    summary: LogSummary,
    /// Without gaps, in the order of their indexes.
    slots: VecDeque<LogEntry>,
    /// Number of slots at the front without a payload in memory.
    uncached: usize,
    cached_bytes: usize,
}

impl Index {
    /// A log of which everything before is elsewhere.
    pub(super) fn from(summary: LogSummary) -> Self {
        Self { summary, ..Self::default() }
    }

    pub(super) const fn summary(&self) -> LogSummary {
        self.summary
    }

    /// The entries of the indexes `from` to before `to` that there are.
    pub(super) fn range(&self, from: u64, to: u64) -> impl Iterator<Item = &LogEntry> {
        let first = self.slots.front().map_or(0, |slot| slot.log_id.index);
        let place = |index: u64| {
            usize::try_from(index.saturating_sub(first))
                .map_or(self.slots.len(), |at| at.min(self.slots.len()))
        };
        let begin = place(from);
        let end = place(to);
        self.slots.range(begin..end.max(begin))
    }

    /// As [`Log::read`](super::Log::read). `payload` fetches the payload of an entry.
    pub(super) fn read(
        &self,
        from: u64,
        to: u64,
        bytes_max: usize,
        payload: impl Fn(&LogEntry) -> io::Result<Bytes>,
    ) -> io::Result<Vec<(LogId, Bytes)>> {
        let mut entries = Vec::new();
        let mut bytes: usize = 0;
        for slot in self.range(from, to) {
            bytes = bytes.saturating_add(slot.bytes);
            if bytes > bytes_max && !entries.is_empty() {
                break;
            }
            entries.push((slot.log_id, payload(slot)?));
        }
        Ok(entries)
    }

    /// The Raft id of the log's owner; `None` if the log is new.
    pub(super) fn owner(&self) -> Option<u64> {
        Some(self.summary.owner).filter(|owner| *owner != 0)
    }

    /// The record of how far entries are committed, if that is to be written down now.
    pub(super) fn mark(&self, committed: Option<LogId>) -> Option<Record> {
        let ends = self.summary.ends;
        // A snapshot can be committed beyond the end of the log until the purge that follows it, and
        // a log that was cut back must not claim more than it holds.
        if committed > ends.committed && committed <= ends.last {
            committed.map(Record::Committed)
        } else {
            None
        }
    }

    /// Bytes of the entries with an index of `from` or above.
    pub(super) fn bytes_from(&self, from: u64) -> u64 {
        let last = self.slots.back().map_or(0, |slot| slot.through);
        let first = self.range(from, u64::MAX).next();
        first.map_or(0, |first| {
            last.saturating_sub(first.through).saturating_add(first.bytes as u64)
        })
    }

    /// # Errors
    /// When one of the entries does not follow the one before it.
    pub(super) fn check_follows(&self, entries: &[(LogId, Bytes)]) -> io::Result<()> {
        let mut last = self.summary.ends.last;
        for (log_id, _) in entries {
            if last.is_some_and(|last| last.index.checked_add(1) != Some(log_id.index)) {
                let last = last.map_or(0, |last| last.index);
                let index = log_id.index;
                let text = format!("entry {index} of the raft log does not follow entry {last}");
                return Err(io::Error::new(io::ErrorKind::InvalidData, text));
            }
            last = Some(*log_id);
        }
        Ok(())
    }

    /// Adds an entry that follows the last one.
    pub(super) fn append(&mut self, log_id: LogId, payload: Bytes, place: PayloadPlace) {
        self.summary.ends.last = Some(log_id);
        self.cached_bytes = self.cached_bytes.saturating_add(payload.len());
        let bytes = payload.len();
        let checksum = crc32fast::hash(&payload);
        let before = self.slots.back().map_or(0, |slot| slot.through);
        let through = before.saturating_add(bytes as u64);
        let cached = Some(payload);
        self.slots.push_back(LogEntry { log_id, place, bytes, checksum, through, cached });
    }

    /// Notes a record that is no entry.
    pub(super) fn note(&mut self, record: &Record) {
        match record {
            Record::Entry(..) => {}
            Record::Vote(vote) => self.summary.ends.vote = Some(*vote),
            Record::Truncate(keep) => {
                let keep_index = keep.map(|keep| keep.index);
                while self.slots.back().is_some_and(|slot| Some(slot.log_id.index) > keep_index) {
                    let slot = self.slots.pop_back();
                    self.uncache(slot);
                    self.uncached = self.uncached.min(self.slots.len());
                }
                self.summary.ends.last = *keep;
            }
            Record::Purge(upto) => {
                while self.slots.front().is_some_and(|slot| slot.log_id.index <= upto.index) {
                    let slot = self.slots.pop_front();
                    self.uncache(slot);
                    self.uncached = self.uncached.saturating_sub(1);
                }
                self.summary.ends.purged = Some(*upto);
                if self.summary.ends.last.is_none_or(|last| last.index < upto.index) {
                    self.summary.ends.last = Some(*upto);
                }
            }
            Record::Owner(owner) => self.summary.owner = *owner,
            Record::Committed(committed) => self.summary.ends.committed = Some(*committed),
        }
    }

    fn uncache(&mut self, slot: Option<LogEntry>) {
        let bytes = slot.and_then(|slot| slot.cached).map_or(0, |payload| payload.len());
        self.cached_bytes = self.cached_bytes.saturating_sub(bytes);
    }

    /// Gives memory back, of entries that the flushes up to `durable` have written.
    pub(super) fn shrink(&mut self, durable: u64) {
        while self.cached_bytes > CACHE_BYTES_MAX
            || self.slots.len().saturating_sub(self.uncached) > CACHE_ENTRIES_MAX
        {
            let Some(slot) = self.slots.get_mut(self.uncached) else {
                return;
            };
            if slot.place.flush > durable {
                return;
            }
            let payload = slot.cached.take();
            self.cached_bytes -= payload.map_or(0, |payload| payload.len());
            self.uncached += 1;
        }
    }

    /// The first segment that entries need.
    pub(super) fn first_segment(&self) -> Option<u64> {
        self.slots.front().map(|slot| slot.place.segment)
    }

    /// Whether every entry is there that was not purged.
    pub(super) fn is_whole(&self) -> bool {
        let begin = self.summary.ends.purged.map_or(0, |purged| purged.index.saturating_add(1));
        let end = self.summary.ends.last.map_or(0, |last| last.index.saturating_add(1));
        match self.slots.front() {
            Some(first) => first.log_id.index <= begin,
            None => end <= begin,
        }
    }
}
