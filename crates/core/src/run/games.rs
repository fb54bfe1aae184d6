//! The games of a run: the report of each accepted pair.
//!
//! Reports are appended to one sequence of bytes in order of arrival, and a pair keeps its range of that sequence. The newest
//! part is in the replicated state, so a game is as durable as its score. The leader moves the oldest part into a blob, which
//! changes no range.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::data::{BlobId, Catalog};
use crate::id::WorkId;
use crate::limits;
use crate::run::packing::PACK_BYTES;
use crate::run::stored::StoredResult;

/// Ranges that are copied together when a snapshot shares them.
const PAGE_PAIRS: u32 = 1_024;

/// The JSON text of a pair's result, or its address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeptReport {
    /// In the replicated state.
    Text(String),
    /// In a blob.
    Stored(StoredResult),
}

/// The part of a result that is named by [`StoredResult::FIELD`].
#[derive(Deserialize)]
struct WithAddress {
    #[serde(rename = "ringrift-result")]
    address: String,
}

impl KeptReport {
    /// A report that was too long for the log is in a blob, which its result names.
    fn of(result: &str) -> Self {
        let stored = Some(result)
            .filter(|result| result.contains(StoredResult::FIELD))
            .and_then(|result| serde_json::from_str::<WithAddress>(result).ok())
            .and_then(|result| StoredResult::parse(&result.address))
            .filter(|stored| (1..=limits::PAIR_REPORT_BYTES_MAX).contains(&stored.bytes));
        stored.map_or_else(|| Self::Text(result.into()), Self::Stored)
    }

    /// The blob that begins with this report, if no node has it now. Its holder may return, so it serves as a pack of its own.
    #[must_use]
    pub fn lost_blob(&self, catalog: &Catalog) -> Option<BlobId> {
        match self {
            Self::Stored(StoredResult { blob, at: 0, .. }) if catalog.lost().contains(blob) => {
                Some(*blob)
            }
            Self::Stored(_) | Self::Text(_) => None,
        }
    }

    /// The length of the text.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Text(text) => text.len() as u64,
            Self::Stored(stored) => stored.bytes,
        }
    }
}

/// A range of the sequence; empty for a pair without a report.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Extent {
    at: u64,
    bytes: u32,
    /// The number of reports before it.
    number: u32,
}

/// The reports in a new blob.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackedGames {
    /// The item of the first one. It makes a repeated command harmless, also for a later run with the same id.
    pub first: WorkId,
    /// Their number.
    pub count: u32,
}

type ExtentPages = BTreeMap<u32, Arc<Vec<Extent>>>;

/// The reports of a run's pairs. Copies share them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Games {
    /// By match-up.
    extents: BTreeMap<u16, ExtentPages>,
    /// The blobs, by the offset at which each begins.
    packs: Arc<BTreeMap<u64, BlobId>>,
    /// The reports after the last blob, by number.
    unpacked: CowMap<u32, (WorkId, KeptReport)>,
    count: u32,
    bytes: u64,
    packed_bytes: u64,
}

impl Games {
    /// Whether there is no report.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The length of the reports that the leader has yet to pack.
    #[must_use]
    pub const fn unpacked_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.packed_bytes)
    }

    /// Whether the run gets no new pairs until reports are packed.
    pub(crate) const fn is_full(&self) -> bool {
        self.unpacked_bytes() >= limits::UNPACKED_GAMES_BYTES_MAX
    }

    pub(crate) fn add(&mut self, matchup: u16, index: u32, item: WorkId, result: &str) {
        let report = KeptReport::of(result);
        let bytes = u32::try_from(report.bytes()).unwrap_or(u32::MAX);
        self.unpacked.insert(self.count, (item, report));
        self.append(matchup, index, bytes);
    }

    /// Adds the reports in a blob, by index and length. A run that has such packs has no other reports.
    pub(crate) fn add_pack(
        &mut self,
        matchup: u16,
        blob: BlobId,
        reports: impl Iterator<Item = (u32, u32)>,
    ) {
        Arc::make_mut(&mut self.packs).insert(self.bytes, blob);
        reports.for_each(|(index, bytes)| self.append(matchup, index, bytes));
        self.packed_bytes = self.bytes;
    }

    fn append(&mut self, matchup: u16, index: u32, bytes: u32) {
        let page = self.extents.entry(matchup).or_default().entry(index / PAGE_PAIRS).or_default();
        let page = Arc::make_mut(page);
        let slot = (index % PAGE_PAIRS) as usize;
        page.resize(page.len().max(slot + 1), Extent::default());
        page[slot] = Extent { at: self.bytes, bytes, number: self.count };
        self.count += 1;
        self.bytes += u64::from(bytes);
    }

    /// The report of a pair; `None` also if it was accepted before format 10.
    #[must_use]
    pub fn report(&self, matchup: u16, index: u32) -> Option<KeptReport> {
        let page = self.extents.get(&matchup)?.get(&(index / PAGE_PAIRS))?;
        let Extent { at, bytes, number } =
            *page.get((index % PAGE_PAIRS) as usize).filter(|it| it.bytes > 0)?;
        if let Some((_, report)) = self.unpacked.get(&number) {
            return Some(report.clone());
        }
        let (start, blob) = self.packs.range(..=at).next_back()?;
        Some(KeptReport::Stored(StoredResult { blob: *blob, at: at - start, bytes: bytes.into() }))
    }

    /// The oldest unpacked reports, as many as fit into a blob. One with a [lost blob](KeptReport::lost_blob) comes alone.
    #[must_use]
    pub fn next_pack(&self, catalog: &Catalog) -> Option<(PackedGames, Vec<KeptReport>)> {
        let first = self.unpacked.values().next()?.0;
        let mut reports = Vec::new();
        let mut bytes = 0;
        for (_, report) in self.unpacked.values() {
            bytes += report.bytes();
            let is_lost = |it: &KeptReport| it.lost_blob(catalog).is_some();
            if reports
                .first()
                .is_some_and(|first| bytes > PACK_BYTES as u64 || is_lost(first) || is_lost(report))
            {
                break;
            }
            reports.push(report.clone());
        }
        Some((PackedGames { first, count: u32::try_from(reports.len()).ok()? }, reports))
    }

    pub(crate) fn pack(&mut self, blob: BlobId, PackedGames { first, count }: PackedGames) {
        if self.unpacked.values().next().is_none_or(|(item, _)| *item != first) {
            return;
        }
        Arc::make_mut(&mut self.packs).insert(self.packed_bytes, blob);
        for (_, (_, report)) in (0..count).map_while(|_| self.unpacked.pop_first()) {
            self.packed_bytes += report.bytes();
        }
    }

    /// The blobs that hold reports.
    pub fn blobs(&self) -> impl Iterator<Item = BlobId> {
        let single = self.unpacked.values().filter_map(|(_, report)| match report {
            KeptReport::Text(_) => None,
            KeptReport::Stored(stored) => Some(stored.blob),
        });
        self.packs.values().copied().chain(single)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::{CatalogLimits, DataChange};
    use crate::time::Moment;

    #[test]
    fn a_report_whose_holder_is_absent_keeps_its_blob() {
        let mut games = Games::default();
        let mut catalog = Catalog::default();
        let node = || "a".parse().unwrap();
        let blob = BlobId([1; 32]);
        catalog
            .apply(
                &DataChange::Hold { node: node(), blobs: vec![(blob, 9)] },
                Moment(1),
                CatalogLimits::REAL,
            )
            .unwrap();
        catalog
            .apply(
                &DataChange::GiveUp { node: node(), blobs: vec![blob] },
                Moment(1),
                CatalogLimits::REAL,
            )
            .unwrap();
        let address = StoredResult { blob, at: 0, bytes: 9 };
        for (index, result) in
            (0..).zip(["{}", &format!(r#"{{"ringrift-result":"{address}"}}"#), "{}"])
        {
            games.add(0, index, WorkId(index.into()), result);
        }
        while let Some((packed, reports)) = games.next_pack(&catalog) {
            assert_eq!(packed.count, 1);
            games.pack(reports[0].lost_blob(&catalog).unwrap_or(BlobId([2; 32])), packed);
        }
        assert_eq!(games.report(0, 1), Some(KeptReport::Stored(address)));
    }

    #[test]
    fn a_report_is_found_before_and_after_it_is_packed() {
        let mut games = Games::default();
        let mut blobs = BTreeMap::<BlobId, String>::new();
        let text = |index: u32| format!("{index},").repeat(1_000);
        let read = |blobs: &BTreeMap<BlobId, String>, report| match report {
            KeptReport::Text(text) => text,
            KeptReport::Stored(StoredResult { blob, at, bytes }) => {
                let from = usize::try_from(at).unwrap();
                let to = usize::try_from(at + bytes).unwrap();
                blobs[&blob][from..to].to_owned()
            }
        };
        (1..2_500).rev().for_each(|it| games.add(1, it, WorkId(it.into()), &text(it)));
        for blob in [1, 2, 3].map(|byte| BlobId([byte; 32])) {
            let (packed, reports) = games.next_pack(&Catalog::default()).unwrap();
            let content = reports.into_iter().map(|report| read(&blobs, report)).collect();
            blobs.insert(blob, content);
            games.pack(blob, packed);
            games.pack(BlobId([9; 32]), packed);
            assert!((1..2_500).all(|it| read(&blobs, games.report(1, it).unwrap()) == text(it)));
        }
        assert_eq!(
            (games.unpacked_bytes(), games.report(1, 0), games.report(0, 1)),
            (0, None, None)
        );
        assert!(games.blobs().eq(blobs.into_keys()));
    }

    #[test]
    fn only_the_workers_own_field_is_an_address() {
        let stored = StoredResult { blob: BlobId([1; 32]), at: 0, bytes: 99_000 };
        let result = format!(r#"{{"{}":"{stored}"}}"#, StoredResult::FIELD);
        assert_eq!(KeptReport::of(&result), KeptReport::Stored(stored));
        let nested = format!(r#"{{"of_runner":{result}}}"#);
        assert_eq!(KeptReport::of(&nested), KeptReport::Text(nested.clone()));
    }
}
