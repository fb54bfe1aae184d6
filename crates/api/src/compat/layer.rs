//! Tells legacy requests from native ones on the paths that serve both.

use axum::Json;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_node::requests::failure::Failure;
use ringrift_wire::exact::Fields;
use ringrift_wire::network::RelayCommand;
use ringrift_wire::problem::Problem;

use super::call::{Call, optional, read_reply};
use super::order::LegacyOrder;
use super::{claims, evaluations, items, progress, starts};
use crate::AppState;

/// Runs on the agent that carries the request out, after the caller's rights were checked.
pub(crate) async fn translate(
    State(app): State<AppState>,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    if request.method() != Method::POST {
        return progress::translate(&app, request, next).await;
    }
    let uri = request.uri().clone();
    let programs = app.port.legacy.as_deref();
    let path = uri.path();
    let call = Call::read(request, next).await?;
    if programs.is_none() && is_plain_work(path, &call.body) {
        return Ok(call.pass().await);
    }
    let Some(mut fields) = call.fields() else { return Ok(call.pass().await) };
    let sent = fields.clone();
    match path {
        "/work/add" => items::translate(&mut fields, programs.is_some())?,
        "/work/add_batch" => items::translate_batch(&mut fields, programs.is_some())?,
        "/work/claim" => claims::translate_post(&mut fields)?,
        // The voters decide these.
        "/election/lease" => fields
            .retain(|name, _| !matches!(&**name, "lease_id" | "lease_duration" | "lease_epoch")),
        "/relay/enqueue" => relay_spellings(&mut fields),
        _ => {}
    }
    if !is_legacy(path, &fields) {
        return Ok(if fields == sent { call.pass().await } else { call.pass_with(&fields).await });
    }
    let Some(programs) = programs else { return with_hint(call.pass().await).await };
    if path.starts_with("/work/") {
        return claims::report(&app.requests, call, fields).await;
    }
    start(path, LegacyOrder::new(&app, programs, fields)?).await
}

/// Spares the queue's frequent requests a second parse.
fn is_plain_work(path: &str, body: &[u8]) -> bool {
    let has = |word: &str| str::from_utf8(body).is_ok_and(|text| text.contains(word));
    match path {
        "/work/add" | "/work/add_batch" => !has("\"depends_on\"") && !has("\"force\""),
        _ => path.starts_with("/work/"),
    }
}

/// A legacy body lacks the fields that a native one requires.
fn is_legacy(path: &str, fields: &Fields) -> bool {
    let lacks = |names: &[&str]| !names.iter().any(|name| fields.contains_key(*name));
    match path {
        "/work/start" | "/work/complete" | "/work/fail" => lacks(&["token"]),
        "/gauntlet/execute" | "/gauntlet/quick-eval" => lacks(&["candidate"]),
        "/tournament/start" | "/tournament/ssh_start" => lacks(&["contestants", "tournament"]),
        "/api/jobs/submit" | "/cmaes/start" | "/training/start" | "/improvement/start" => {
            lacks(&["spec", "training_id", "optimization_id"])
        }
        "/abtest/create" => fields.get("model_a").is_some_and(|model| model.is_string()),
        "/relay/enqueue" => matches!(optional(fields, "type"), Ok(Some(RelayCommand::Unknown(_)))),
        _ => false,
    }
}

async fn start(path: &str, order: LegacyOrder<'_>) -> Result<Response, Failure> {
    let reply = match path {
        "/gauntlet/execute" => return evaluations::execute(order).await,
        "/gauntlet/quick-eval" => return evaluations::quick(order).await,
        "/tournament/start" => starts::tournament(order).await,
        "/tournament/ssh_start" => starts::ssh_tournament(order).await,
        "/abtest/create" => starts::abtest(order).await,
        "/cmaes/start" => starts::cmaes(order).await,
        "/improvement/start" => starts::improvement(order).await,
        "/training/start" => starts::training(order).await,
        "/relay/enqueue" => starts::on_node(order).await,
        _ => starts::job(order).await,
    };
    Ok(Json(reply?).into_response())
}

fn relay_spellings(fields: &mut Fields) {
    for (legacy, native) in [("node_id", "target_node_id"), ("cmd_type", "type")] {
        if let Some(value) = fields.remove(legacy) {
            fields.entry(native.to_owned()).or_insert(value);
        }
    }
    fields.retain(|name, value| name != "payload" || !matches!(value.json(), "{}" | "null"));
}

/// Names the flag in the handler's refusal.
async fn with_hint(reply: Response) -> Result<Response, Failure> {
    if reply.status() != StatusCode::BAD_REQUEST {
        return Ok(reply);
    }
    let mut problem: Problem = read_reply(reply).await?;
    problem.error.push_str("; a request of the legacy orchestrator needs agents with --legacy-api");
    Err(Failure::Problem(Box::new(problem)))
}
