//! Notifications: notes, quiet times, the state of the receivers, and their test.

use axum::Json;
use axum::extract::State;
use futures::future::join_all;
use ringrift_cluster::notifying::{NOTES_MAX, NOTES_WITHIN, has_too_many_notes};
use ringrift_core::command::Command;
use ringrift_core::event::{Note, Severity};
use ringrift_core::notify::NotifyChange;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::settings::config::receivers;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::notify::{Quiet, Receivers, SendNote, WebhookTest, WebhookTestQuery};
use ringrift_wire::problem::{Code, Problem};

use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

fn severity(field: &str, word: Option<&str>) -> Result<Severity, Failure> {
    receivers::severity(word.unwrap_or("info")).map_err(|problem| Failure::invalid(field, problem))
}

/// The receivers of the leader, each with its state.
#[utoipa::path(
    get, path = "/notify", operation_id = "notify_receivers", tag = "notifications",
    responses((status = 200, body = Receivers), (status = "default", body = Problem))
)]
pub(crate) async fn receivers(
    State(AppState { requests, port }): State<AppState>,
) -> Answer<Receivers> {
    let now = requests.replica()?.next_moment();
    let wall = requests.clock.wall();
    Ok(Json(requests.view_own(|machine| port.notifier.status(machine, now, wall))?))
}

/// Records a note as an event. Every receiver gets it, whatever its severity.
#[utoipa::path(
    post, path = "/notify", operation_id = "notify_send", tag = "notifications",
    request_body = SendNote,
    responses((status = 200, body = Receivers), (status = "default", body = Problem))
)]
pub(crate) async fn send(
    State(app): State<AppState>,
    session: SessionSlot,
    JsonBody(SendNote { event_type, title, message, severity: word, details }): JsonBody<SendNote>,
) -> Answer<Receivers> {
    let text = |(name, value): (String, ExactJson)| {
        (name, if value.is_string() { value.text() } else { value.to_string() })
    };
    let note = Note {
        event_type: event_type.unwrap_or_else(|| "note".to_owned()),
        title,
        message,
        severity: severity("severity", word.as_deref())?,
        details: details.into_iter().map(text).collect(),
    };
    let turn = app.port.notifier.turn_of_note.lock().await;
    let now = app.requests.replica()?.next_moment();
    if app
        .requests
        .view_own(|machine| has_too_many_notes(machine, now) && !session.is_answered(machine))?
    {
        let text = format!(
            "the cluster has had {NOTES_MAX} notes within {NOTES_WITHIN}, or fewer large ones, and more would hold up its alerts; send fewer"
        );
        return Err(Failure::problem(Code::Backpressure, text));
    }
    app.port.notifier.enrol(&app.requests).await?;
    app.requests.commit_in(session, Command::Notify(NotifyChange::Send(note))).await?;
    drop(turn);
    receivers(State(app)).await
}

/// Holds back all but critical events for some time. They are sent afterwards.
#[utoipa::path(
    put, path = "/notify/quiet", operation_id = "notify_quiet", tag = "notifications",
    request_body = Quiet,
    responses((status = 200, body = Receivers), (status = "default", body = Problem))
)]
pub(crate) async fn quiet(
    State(app): State<AppState>,
    JsonBody(Quiet { seconds }): JsonBody<Quiet>,
) -> Answer<Receivers> {
    app.requests
        .commit(Command::Notify(NotifyChange::Quiet(convert::span("seconds", seconds)?)))
        .await?;
    receivers(State(app)).await
}

/// Sends one message at once, in its real form, and returns what the receivers replied.
#[utoipa::path(
    post, path = "/webhook/test", operation_id = "notify_test", tag = "notifications",
    params(WebhookTestQuery),
    responses((status = 200, body = WebhookTest), (status = "default", body = Problem))
)]
pub(crate) async fn test(
    State(AppState { requests, port }): State<AppState>,
    UrlQuery(WebhookTestQuery { receiver: only, level, message }): UrlQuery<WebhookTestQuery>,
) -> Answer<WebhookTest> {
    let severity = severity("level", level.as_deref())?;
    let notifier = &port.notifier;
    let chosen = Vec::from_iter(
        notifier
            .receivers
            .iter()
            .filter(|it| only.as_ref().is_none_or(|only| it.name.as_str() == only)),
    );
    if chosen.is_empty() {
        let leader = &requests.node_id;
        let name = only.map(|name| format!(" {name}")).unwrap_or_default();
        let text = format!(
            "the leader {leader} has no notification target{name}; start each voter and learner with one, such as RINGRIFT_SLACK_WEBHOOK_URL"
        );
        return Err(Failure::problem(Code::NotFound, text).at("receiver"));
    }
    let text = message.unwrap_or_default();
    let tell = |receiver| notifier.test(&requests, receiver, severity, &text);
    let ends = join_all(chosen.iter().copied().map(tell)).await;
    let success = ends.iter().all(Result::is_ok);
    Ok(Json(WebhookTest {
        success,
        errors: chosen.iter().zip(ends).map(|(it, end)| (it.name.to_string(), end.err())).collect(),
    }))
}
