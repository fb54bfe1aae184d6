//! Reports of damaged copies.

use std::collections::BTreeMap;

use ringrift_core::data::BlobId;
use ringrift_core::event::{self, Event, EventKind, Incident};
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::time::{Moment, Span};
use ringrift_wire::store::{DamagePlace, DamagedCopies};

/// Damage is mended at once, but its cause remains. So a person who looks once a day must still see it.
const SHOWN_FOR: Span = Span::seconds(86_400);

/// The log's form of a node's report.
#[must_use]
pub const fn incident(place: DamagePlace, blob: BlobId, copies: u32) -> Incident {
    let place = match place {
        DamagePlace::File => event::DamagePlace::File,
        DamagePlace::Directory => event::DamagePlace::Directory,
        DamagePlace::Store => event::DamagePlace::Store,
    };
    Incident::Damaged { place, blob, copies }
}

pub(super) fn damaged_copies(
    node: &str,
    place: event::DamagePlace,
    blob: BlobId,
    copies: u32,
) -> DamagedCopies {
    let place = match place {
        event::DamagePlace::File => DamagePlace::File,
        event::DamagePlace::Directory => DamagePlace::Directory,
        event::DamagePlace::Store => DamagePlace::Store,
    };
    DamagedCopies { node_id: node.to_owned(), place, digest: blob.to_string(), copies }
}

/// The sums of the recent reports, by node and place.
#[must_use]
pub fn recent(machine: &Machine, now: Moment) -> Vec<DamagedCopies> {
    let page = machine.events(0, limits::EVENTS_MAX, &[EventKind::DataDamaged].into());
    let mut sums = BTreeMap::new();
    for recorded in page.events {
        if now.since(recorded.at) <= SHOWN_FOR
            && let Event::OnNode { node, incident } = &recorded.event
            && let Incident::Damaged { place, blob, copies } = incident
        {
            let sum = sums
                .entry((node, *place))
                .or_insert_with(|| damaged_copies(node.as_str(), *place, *blob, 0));
            sum.copies = sum.copies.saturating_add(*copies);
        }
    }
    sums.into_values().collect()
}
