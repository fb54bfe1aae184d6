//! Notifications: notes, tests of receivers, and the state of each receiver.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::exact::ExactJson;

/// Body of `POST /notify`. All texts together may have 2,000 bytes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SendNote {
    /// A name of your own, such as `training_complete`; `note` if absent.
    #[serde(default)]
    pub event_type: Option<String>,
    /// One line.
    pub title: String,
    /// The text below it.
    #[serde(default)]
    pub message: String,
    /// `info`, `warning`, `error` or `critical`; `info` if absent.
    #[serde(default)]
    pub severity: Option<String>,
    /// At most ten names with their values.
    #[serde(default)]
    #[schema(value_type = Object)]
    #[schema(value_type = BTreeMap<String, Value>)]
    pub details: BTreeMap<String, ExactJson>,
}

/// Body of `PUT /notify/quiet`.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Quiet {
    /// The time for which only critical events are sent, at most a week. 0 ends it.
    pub seconds: f64,
}

/// The notification targets of the leader.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Receivers {
    /// By name.
    pub receivers: Vec<ReceiverStatus>,
    /// Seconds for which only critical events are sent; 0 if that is over.
    pub quiet_seconds: f64,
}

/// One notification target. Its address is a secret.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ReceiverStatus {
    /// Its name.
    pub name: String,
    /// `slack`, `discord`, `webhook` or `cloudevents`.
    pub kind: String,
    /// The lowest severity that it gets.
    pub severity: String,
    /// Whether its quiet hours are now.
    pub is_quiet: bool,
    /// Events that it wants and has not got yet.
    pub waiting: u64,
    /// When it last took a message, in Unix seconds.
    pub delivered_at: Option<f64>,
    /// Why it has not taken the present message.
    pub error: Option<String>,
    /// Seconds until the next try of that message.
    pub retry_seconds: Option<f64>,
}

/// Query of `POST /webhook/test`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct WebhookTestQuery {
    /// The notification target; all if absent.
    #[serde(default)]
    pub receiver: Option<String>,
    /// The severity of the message; `info` if absent.
    #[serde(default)]
    pub level: Option<String>,
    /// Its text.
    #[serde(default)]
    pub message: Option<String>,
}

/// Reply of `POST /webhook/test`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WebhookTest {
    /// Whether each notification target accepted the message.
    pub success: bool,
    /// The error of each notification target, or null if it accepted the message.
    pub errors: BTreeMap<String, Option<String>>,
}
