//! Events of the cluster, for those who react to them: a long poll on the local replica. What is there
//! is committed, so no replica ever tells of something that did not happen; one that is behind tells
//! of it later.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_core::event::{Event, EventKind};
use ringrift_wire::event::{Events, EventsQuery};
use ringrift_wire::problem::Problem;
use serde_json::Value;

use super::body::UrlQuery;
use super::reply::Answer;
use crate::convert;
use crate::requests::Requests;
use crate::requests::failure::Failure;

/// Events of one reply.
const PAGE_MAX: u32 = 1_000;

/// Events after a number. With `wait_seconds` the reply comes as soon as there is one.
#[utoipa::path(
    get, path = "/events", operation_id = "events", tag = "events",
    params(EventsQuery),
    responses((status = 200, body = Events), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(requests): State<Arc<Requests>>,
    UrlQuery(query): UrlQuery<EventsQuery>,
) -> Answer<Events> {
    let EventsQuery { mut after, max, wait_seconds, kinds } = query;
    let max = convert::page("max", max, PAGE_MAX)?;
    let wait = convert::wait("wait_seconds", wait_seconds)?;
    let filter = Filter::read(kinds.as_deref())?;
    let replica = requests.replica()?;
    let mut last = replica.last_event();
    let mut place = None;
    let late = tokio::time::sleep(wait);
    tokio::pin!(late);
    // Ends with the wait.
    loop {
        last.borrow_and_update();
        let page = replica.read(|machine| {
            // The id of an event has the cluster's name in it.
            let max = if machine.cluster_id().is_empty() { 0 } else { max };
            convert::event::page(
                machine,
                &machine.events_where(after, max, |event| filter.takes(event)),
            )
        });
        if !page.events.is_empty() || page.gap || wait.is_zero() {
            return Ok(Json(page));
        }
        if place.is_none() {
            place = Some(requests.place_to_wait()?);
        }
        // Events that were passed over need not be looked at again.
        after = page.next;
        let more = tokio::select! {
            changed = last.changed() => changed.is_ok(),
            () = &mut late => false,
            () = requests.stopping.cancelled() => false,
        };
        if !more {
            return Ok(Json(page));
        }
    }
}

/// The kinds and the names of the original that a query asks for.
#[derive(Default)]
struct Filter {
    kinds: BTreeSet<EventKind>,
    originals: BTreeSet<&'static str>,
}

impl Filter {
    fn read(words: Option<&str>) -> Result<Self, Failure> {
        let mut filter = Self::default();
        for word in words.into_iter().flat_map(|words| words.split(',')) {
            let original = EventKind::ALL
                .iter()
                .flat_map(|kind| kind.facts().originals)
                .find(|it| **it == word);
            if original.is_none() && EventKind::named(word).is_none() {
                let known = EventKind::ALL.map(|kind| kind.facts().word).join(", ");
                return Err(Failure::invalid(
                    "kinds",
                    format!("names {word:?}, which is none of {known}"),
                ));
            }
            filter.originals.extend(original);
            filter.kinds.extend(EventKind::named(word));
        }
        Ok(filter)
    }

    fn takes(&self, event: &Event) -> bool {
        self.kinds.is_empty() && self.originals.is_empty()
            || self.kinds.contains(&event.kind())
            || event.original_name().is_some_and(|name| self.originals.contains(name))
    }
}

/// The JSON Schema of the kind and the data of an event.
#[utoipa::path(
    get, path = "/events/schema", operation_id = "events_schema", tag = "events",
    responses((status = 200, body = Object), (status = "default", body = Problem))
)]
pub(crate) async fn schema() -> Json<Value> {
    Json(convert::event::schema())
}
