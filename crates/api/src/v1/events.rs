//! Events of the cluster, for those who react to them: a long poll on the local replica. What is there
//! is committed, so no replica ever tells of something that did not happen; one that is behind tells
//! of it later.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, header};
use axum::response::sse::{self, Sse};
use axum::response::{IntoResponse as _, Response};
use futures::{StreamExt as _, stream};
use ringrift_core::event::EventKind;
use ringrift_core::machine::{EventPage, Machine};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::event::{EventStreamQuery, Events, EventsQuery};
use ringrift_wire::problem::Problem;
use serde_json::{Value, json};

use crate::AppState;
use crate::middleware::body::UrlQuery;

/// A stream ends after this time, so that its token is checked again. Clients go on by `Last-Event-ID`.
const STREAM_MAX: Duration = Duration::from_secs(300);
/// A silent stream has a comment after so many seconds, which keeps proxies from closing it.
const SILENCE_SECONDS: f64 = 5.0;
/// Events of one reply.
pub(crate) const PAGE_MAX: u32 = 1_000;

/// Events after a number. With `wait_seconds` the reply comes as soon as there is one. With
/// `Accept: application/cloudevents-batch+json` it is a list of CloudEvents.
#[utoipa::path(
    get, path = "/events", operation_id = "events", tag = "events",
    params(EventsQuery),
    responses((status = 200, body = Events), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(requests): State<Arc<Requests>>,
    headers: HeaderMap,
    UrlQuery(query): UrlQuery<EventsQuery>,
) -> Result<Response, Failure> {
    let after = query.after;
    let page = page(&requests, query).await?;
    if !headers
        .get(header::ACCEPT)
        .is_some_and(|it| it.as_bytes().starts_with(b"application/cloudevents"))
    {
        return Ok(Json(page).into_response());
    }
    // A list has no field for a gap, so the gap is its first event.
    let gap =
        (page.gap && (after > 0 || page.events.is_empty())).then(|| convert::event::gap(&page));
    let events = page.events.iter().map(|it| convert::event::cloud_event(&page.cluster_id, it));
    let events = Vec::from_iter(gap.into_iter().chain(events));
    Ok(([(header::CONTENT_TYPE, "application/cloudevents-batch+json")], Json(events))
        .into_response())
}

/// Events as server-sent events: `id` is the number, and `event` the kind. The event `gap` says that some are no longer kept.
#[utoipa::path(
    get, path = "/events/stream", operation_id = "events_stream", tag = "events",
    params(EventStreamQuery),
    responses((status = 200, body = String, content_type = "text/event-stream"), (status = "default", body = Problem))
)]
pub(crate) async fn follow(
    State(app): State<AppState>,
    headers: HeaderMap,
    UrlQuery(EventStreamQuery { after, kinds, cloudevents }): UrlQuery<EventStreamQuery>,
) -> Result<Response, Failure> {
    Filter::read(kinds.as_deref())?;
    let last = headers
        .get("last-event-id")
        .map(|id| convert::id("Last-Event-ID", id.to_str().unwrap_or_default()));
    let after = last.transpose()?.unwrap_or(after);
    let stopping = app.requests.stopping.clone();
    let pages = stream::unfold((app, after, kinds), move |(app, after, kinds)| async move {
        let page: Events = if app.requests.consensus.is_some() {
            let query = EventsQuery {
                after,
                max: PAGE_MAX,
                wait_seconds: SILENCE_SECONDS,
                kinds: kinds.clone(),
            };
            page(&app.requests, query).await.ok()?
        } else {
            let only = kinds.iter().map(|it| format!("&kinds={it}")).collect::<String>();
            let _place = app.requests.place_to_wait().ok()?;
            app.port
                .own_client
                .get(&format!("/events?after={after}&wait_seconds={SILENCE_SECONDS}{only}"))
                .await
                .ok()?
        };
        Some((stream::iter(sent(&page, after, cloudevents)), (app, page.next, kinds)))
    });
    let end = async move { tokio::time::timeout(STREAM_MAX, stopping.cancelled()).await };
    Ok(Sse::new(pages.flatten().map(Ok::<_, Infallible>).take_until(end)).into_response())
}

fn sent(page: &Events, after: u64, cloudevents: bool) -> Vec<sse::Event> {
    let gap = sse::Event::default()
        .event("gap")
        .data(json!({ "first_kept": page.first_kept }).to_string());
    let events = page.events.iter().map(|event| {
        let data = if cloudevents {
            convert::event::cloud_event(&page.cluster_id, event)
        } else {
            json!(event)
        };
        sse::Event::default().id(event.seq.to_string()).event(&event.kind).data(data.to_string())
    });
    // The number also passes events of other kinds.
    let cursor = sse::Event::default().comment("").id(page.next.to_string());
    (page.gap && after > 0).then_some(gap).into_iter().chain(events).chain([cursor]).collect()
}

async fn page(requests: &Requests, query: EventsQuery) -> Result<Events, Failure> {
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
            convert::event::page(machine, &filter.page(machine, after, max))
        });
        if !page.events.is_empty() || page.gap || wait.is_zero() {
            return Ok(page);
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
            return Ok(page);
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

    fn page<'a>(&self, machine: &'a Machine, after: u64, max: usize) -> EventPage<'a> {
        if self.originals.is_empty() {
            return machine.events(after, max, &self.kinds);
        }
        // A legacy name depends on the event's time, which the machine's filter does not see.
        let names = convert::event::LegacyNames::default();
        let mut page = machine.events_where(after, usize::MAX, |_| true);
        page.events.retain(|it| {
            self.kinds.contains(&it.event.kind())
                || names.of(machine, it).is_some_and(|name| self.originals.contains(name))
        });
        if page.events.len() > max {
            page.events.truncate(max);
            page.next = page.events.last().map_or(after, |it| it.seq);
        }
        page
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
