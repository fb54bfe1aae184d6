//! Items that are alike to every claimer, and their places in line.

use alloc::collections::{BTreeMap, BTreeSet};
use core::cmp::Reverse;

use crate::id::{RunId, WorkId};
use crate::limits;
use crate::queue::item::{Item, NewItem, Payload};
use crate::queue::tenant::QueueSettings;
use crate::queue::work_type::PAIR;
use crate::time::Moment;

/// The place of a claimable item, or of a range of them, inside its class.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::machine) struct PlaceInClass {
    pub(in crate::machine) priority: Reverse<u8>,
    pub(in crate::machine) since: Moment,
    pub(in crate::machine) id: WorkId,
}

impl PlaceInClass {
    pub(in crate::machine) const fn new(priority: u8, since: Moment, id: WorkId) -> Self {
        Self { priority: Reverse(priority), since, id }
    }

    pub(in crate::machine) const fn of(item: &Item, since: Moment) -> Self {
        Self::new(item.request.priority, since, item.id)
    }

    /// The priority as it counts now: its queue caps it, then waiting raises it.
    pub(in crate::machine) fn aged(&self, settings: &QueueSettings, now: Moment) -> u8 {
        let steps = now.since(self.since).0 / limits::AGING_STEP.0;
        let raised = steps.saturating_mul(u64::from(limits::BAND_WIDTH));
        let aged = raised.saturating_add(u64::from(settings.capped(self.priority.0)));
        u8::try_from(aged).unwrap_or(u8::MAX).min(limits::PRIORITY_MAX)
    }
}

/// Unfinished items of one work type, one queue and equal needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(in crate::machine) struct Class {
    pub(in crate::machine) unfinished: u64,
    pub(in crate::machine) ready: BTreeMap<Reverse<u8>, BTreeSet<PlaceInClass>>,
    /// In a class of pairs, the same places by their runs, so that tests can take turns.
    pub(in crate::machine) by_run: BTreeMap<(Reverse<u8>, Option<RunId>), BTreeSet<PlaceInClass>>,
}

/// The key of a place in [`Class::by_run`]; `None` unless it is that of a pair.
fn key_by_run(place: PlaceInClass, request: &NewItem) -> Option<(Reverse<u8>, Option<RunId>)> {
    if request.work_type != PAIR {
        return None;
    }
    let run = match &request.payload {
        Payload::OfRun(origin) => Some(origin.run.clone()),
        Payload::Opaque(_) | Payload::OfArray(_) => None,
    };
    Some((place.priority, run))
}

fn remove<K: Ord>(lines: &mut BTreeMap<K, BTreeSet<PlaceInClass>>, key: &K, place: PlaceInClass) {
    if let Some(line) = lines.get_mut(key) {
        line.remove(&place);
        if line.is_empty() {
            lines.remove(key);
        }
    }
}

impl Class {
    /// A class with this number of items, none of them in line.
    pub(in crate::machine) const fn of(unfinished: u64) -> Self {
        Self { unfinished, ready: BTreeMap::new(), by_run: BTreeMap::new() }
    }

    pub(in crate::machine) fn join(&mut self, place: PlaceInClass, request: &NewItem) {
        self.ready.entry(place.priority).or_default().insert(place);
        if let Some(key) = key_by_run(place, request) {
            self.by_run.entry(key).or_default().insert(place);
        }
    }

    pub(in crate::machine) fn quit(&mut self, place: PlaceInClass, request: &NewItem) {
        remove(&mut self.ready, &place.priority, place);
        if let Some(key) = key_by_run(place, request) {
            remove(&mut self.by_run, &key, place);
        }
    }

    pub(in crate::machine) fn is_idle(&self) -> bool {
        self.ready.is_empty()
    }
}
