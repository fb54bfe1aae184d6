//! The actions of the pages. Each becomes a request to a route of programs, on behalf of the reader. So that route checks the
//! rights, finds the leader, and puts the reader's name into the events.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::{Path, Request, State};
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Redirect, Response};
use axum::{Extension, Router};
use ringrift_core::access::Principal;
use ringrift_core::id::RunId;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_web::pages::action::{Action, Target, ask_for_rollback};
use ringrift_web::pages::refusal;
use ringrift_wire::POSITION_HEADER;
use ringrift_wire::problem::{Code, Problem};
use serde_json::json;
use tower::ServiceExt as _;

use super::{Shown, Unshown, shown};
use crate::AppState;
use crate::middleware::auth::{Authenticated, Caller, Certificate};
use crate::middleware::body::FormBody;
use crate::middleware::observe;
use crate::v1::{runs, status, trainings};

/// An error of a route.
const PROBLEM_BYTES_MAX: usize = 64 * 1024;

/// The word of an action, and the name of its run or node. Both kinds of name have the same characters.
fn read(word: &str, name: &str) -> Result<(Action, RunId), Failure> {
    let action = Action::named(word)
        .ok_or_else(|| Failure::problem(Code::NotFound, "there is no such action"))?;
    Ok((action, convert::id("name", name)?))
}

/// Runs on the agent that the browser has called. It takes only forms of its own pages, and leads back after an action.
pub(crate) async fn from_own_page(
    Path((word, name)): Path<(String, String)>,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    let (action, name) = read(&word, &name)?;
    let headers = request.headers();
    // `check_host` has refused another origin, unless the request has a token. An agent that passes it on has checked both.
    let is_own = headers.contains_key(header::ORIGIN)
        && headers.get("sec-fetch-site").is_none_or(|site| site == "same-origin");
    let is_passed_on = request
        .extensions()
        .get::<Caller>()
        .is_some_and(|caller| caller.certificate == Certificate::OfSecret);
    if request.method() == Method::POST && !is_own && !is_passed_on {
        return Err(Failure::problem(
            Code::ForeignHost,
            "this form does not come from a page of this agent",
        ));
    }
    let response = next.run(request).await;
    Ok(if response.status() == StatusCode::SEE_OTHER {
        Redirect::to(&action.back(name.as_str())).into_response()
    } else {
        response
    })
}

pub(crate) async fn ask(
    State(requests): State<Arc<Requests>>,
    Path((word, name)): Path<(String, String)>,
) -> Shown {
    let (action, name) = read(&word, &name)?;
    shown(match action.target() {
        Target::Run => action
            .ask_for_run(&requests.view_own(|machine| runs::status(&requests, machine, &name))??),
        Target::Node => {
            let node = convert::id("node_id", name.as_str())?;
            action.ask_for_node(
                name.as_str(),
                requests.view_own(|machine| status::held_by(machine, &node))?,
            )
        }
        Target::Training => ask_for_rollback(&trainings::status(&requests, &name, Some(0)).await?),
    })
}

#[derive(serde::Deserialize)]
pub(crate) struct ActionFields {
    #[serde(default)]
    reason: String,
    #[serde(default)]
    priority: i64,
    champion: Option<u32>,
    model: Option<u32>,
}

pub(crate) async fn carry_out(
    State(app): State<AppState>,
    Extension(routes): Extension<Router>,
    Extension(reader): Extension<Principal>,
    Path((word, name)): Path<(String, String)>,
    FormBody(ActionFields { reason, priority, champion, model }): FormBody<ActionFields>,
) -> Result<StatusCode, Unshown> {
    let (action, name) = read(&word, &name)?;
    let (method, path, body) = match action {
        Action::Cancel => (Method::POST, format!("/runs/{name}/cancel"), json!({})),
        Action::Retry => (Method::POST, format!("/runs/{name}/retry"), json!({})),
        Action::Priority => {
            (Method::PATCH, format!("/runs/{name}"), json!({ "priority": priority }))
        }
        Action::Pause | Action::Resume => (
            Method::PATCH,
            format!("/runs/{name}"),
            json!({ "suspended": action == Action::Pause }),
        ),
        Action::Drain => (Method::PUT, format!("/nodes/{name}/drain"), json!({ "reason": reason })),
        Action::Undrain => (Method::DELETE, format!("/nodes/{name}/drain"), json!({})),
        Action::Rollback => (
            Method::POST,
            format!("/trainings/{name}/orders"),
            json!({ "action": "rollback", "champion": champion, "model": model, "reason": reason }),
        ),
    };
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header(header::CONTENT_TYPE, "application/json");
    let request = request.extension(Authenticated(Some(reader))).body(Body::from(body.to_string()));
    let Ok(reply) =
        routes.oneshot(request.map_err(|error| Failure::internal(error.to_string()))?).await;
    let status = reply.status();
    if status.is_success() {
        // The next page comes from this agent's copy, and shall show the change.
        let _may_be_older = observe::catch_up(&app, reply.headers().get(POSITION_HEADER)).await;
        return Ok(StatusCode::SEE_OTHER);
    }
    let body = to_bytes(reply.into_body(), PROBLEM_BYTES_MAX).await.unwrap_or_default();
    let reason = serde_json::from_slice::<Problem>(&body)
        .map_or_else(|_other| status.to_string(), |problem| problem.error);
    Err(Unshown(status, Arc::new(refusal("That did not work", &format!("{reason}."), false))))
}
