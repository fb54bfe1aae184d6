//! Events of the cluster, for programs that react to them.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::ToSchema;

/// Query of `GET /events`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EventsQuery {
    /// Only events after this number: `next` of the previous reply, or 0 for all events that are kept.
    #[serde(default)]
    pub after: u64,
    /// Largest number of events in the reply; 1 to 1,000.
    #[serde(default = "hundred")]
    pub max: u32,
    /// Seconds to wait if there is no event yet, at most 60.
    #[serde(default)]
    pub wait_seconds: f64,
    /// Only these kinds or legacy event names, separated by commas; all kinds if absent.
    #[serde(default)]
    pub kinds: Option<String>,
}

/// Query of `GET /events/stream`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EventStreamQuery {
    /// Only events after this number; all that are kept if absent. The header `Last-Event-ID` wins over it.
    #[serde(default)]
    pub after: u64,
    /// Only these kinds or legacy event names, separated by commas; all kinds if absent.
    #[serde(default)]
    pub kinds: Option<String>,
    /// Whether each event comes as a CloudEvent.
    #[serde(default)]
    pub cloudevents: bool,
}

const fn hundred() -> u32 {
    100
}

/// Reply of `GET /events`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Events {
    /// The events in the order in which they happened; empty if none came in time.
    pub events: Vec<Event>,
    /// The value of `after` for the next request. Store it after you have handled the events: then you may
    /// see an event twice, but never miss one.
    pub next: u64,
    /// Number of the oldest event that is kept, or of the next event if none is kept.
    pub first_kept: u64,
    /// True if events after `after` are no longer kept. You missed some: read the cluster's state instead.
    pub gap: bool,
    /// The cluster of these events. Event numbers of another cluster have no meaning here.
    pub cluster_id: String,
    /// Index of the last log entry that the replying agent has applied.
    pub applied_index: u64,
}

/// An event.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Event {
    /// Its number: one more than that of the previous event.
    pub seq: u64,
    /// Identifies this event everywhere; no other event of any cluster has the same id.
    pub id: String,
    /// Unix seconds.
    pub time: f64,
    /// The kind of event, such as `item_died`; docs/reference/events.md lists all kinds.
    pub kind: String,
    /// The name that the legacy orchestrator has for this event, such as `TASK_FAILED`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub original: Option<String>,
    /// `info`, `warning`, `error` or `critical`.
    #[serde(default)]
    pub severity: String,
    /// The event in one sentence.
    #[serde(default)]
    pub message: String,
    /// Version of this kind's `data`. New fields do not raise it; removed or changed fields do.
    pub version: u32,
    /// The name of the token or node whose request caused it, or `secret` for a person with the cluster's secret. Absent if
    /// the cluster acted by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
    /// Details of the event.
    #[schema(value_type = Object)]
    pub data: Value,
}
