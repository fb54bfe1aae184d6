//! Pages for browsers: the part that all of them share.
//!
//! Each replica makes pages from its own copy, so open pages cost the leader next to nothing, and outlive it. Only the leader
//! knows which nodes ask for work, so a follower with open pages asks it for that every two seconds. An agent without a copy
//! passes the request on to a replica.

pub(crate) mod actions;
pub(crate) mod files;
pub(crate) mod login;
pub(crate) mod of_cluster;
pub(crate) mod of_nodes;
pub(crate) mod of_runs;
pub(crate) mod relative;

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::{MatchedPath, Path, Request, State};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Redirect, Response};
use axum::{Extension, Json};
use ringrift_consensus::Consensus;
use ringrift_core::access::Principal;
use ringrift_core::event::EventKind;
use ringrift_core::machine::{Claimer, Machine};
use ringrift_core::queue::pool::Obstacle;
use ringrift_core::run::{Run, RunOutcome};
use ringrift_core::time::Span;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_web::pages::{needs, refusal};
use ringrift_web::{Made, Page};
use ringrift_wire::TOKEN_HEADER;
use ringrift_wire::routes;
use ringrift_wire::run::RunStatus;
use ringrift_wire::usage::IdleTask;

use crate::AppState;
use crate::middleware::forward::REFRESH_HEADER;
use crate::v1::{nodes, reports, runs, status};

/// Open pages share what was made within this time. They refresh themselves no sooner, so none goes back in time.
const FRESH: Duration = Duration::from_secs(2);
/// Different pages that are shared. Each has about 20 KB.
const SHARED_MAX: usize = 256;
/// Active runs that a list looks at: each may need somebody.
const ACTIVE_READ: usize = 1_000;
/// Ended runs that it looks at, and older failures beside them.
const ENDED_READ: usize = 100;
/// A page tells of a new leader for this time, if it is among so many of the newest events.
const NEW_LEADER: Span = Span::seconds(60);
const NEWEST_EVENTS: u64 = 200;

/// Sent with every page. A browser then runs only our two scripts, loads nothing from other sites, shows the page in no frame
/// of another one, and stores nothing.
const HEADERS: [(HeaderName, &str); 4] = [
    (
        header::CONTENT_SECURITY_POLICY,
        "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src data:; form-action 'self'; \
         base-uri 'none'; frame-ancestors 'none'",
    ),
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    // With `no-referrer`, a browser would hide the origin of our own forms.
    (header::REFERRER_POLICY, "same-origin"),
    (header::CACHE_CONTROL, "no-store"),
];

/// The routes that have a page. If the page's path ends with a slash, the route's id is appended.
const PAGES_OF_ROUTES: [(&str, &str); 12] = [
    ("/", "/dashboard"),
    ("/runs", "/ui/runs"),
    ("/runs/{run_id}", "/ui/runs/"),
    ("/trainings", "/ui/trainings"),
    ("/trainings/{training_id}", "/ui/runs/"),
    ("/work/{work_id}", "/ui/work/"),
    ("/work/status", "/work_queue"),
    ("/queues", "/work_queue"),
    ("/nodes", "/ui/nodes"),
    ("/usage", "/ui/usage"),
    ("/events", "/ui/events"),
    ("/elo/table", "/ui/ratings"),
];

/// The path of a page, and the two rights of its reader.
type PageKey = (String, bool, bool);

/// The things that were made a moment ago, each with its time.
#[derive(Default)]
pub(crate) struct Recent {
    pages: Mutex<BTreeMap<PageKey, (Duration, Bytes)>>,
    needs: tokio::sync::Mutex<Option<(Duration, [usize; 2])>>,
}

/// The result of a page's handler. [`show`] writes it.
pub(crate) type Shown = Result<Extension<Arc<Page>>, Unshown>;

#[expect(clippy::unnecessary_wraps, reason = "handlers end with it")]
fn shown(page: Page) -> Shown {
    Ok(Extension(Arc::new(page)))
}

/// A page in the place of the wanted one.
pub(crate) struct Unshown(StatusCode, Arc<Page>);

/// The status of a failure, and its sentence.
fn reason(failure: Failure) -> (u16, String) {
    match failure {
        Failure::Problem(problem) => (problem.status, format!("{}.", problem.error)),
        Failure::NotLeader => (503, "This agent has no copy of the cluster's state.".to_owned()),
    }
}

impl From<Failure> for Unshown {
    fn from(failure: Failure) -> Self {
        let (status, reason) = reason(failure);
        // A follower may not have a new run yet.
        Self(
            StatusCode::from_u16(status).unwrap_or_default(),
            Arc::new(refusal("This cannot be shown", &reason, status == 404)),
        )
    }
}

impl IntoResponse for Unshown {
    fn into_response(self) -> Response {
        (self.0, Extension(self.1)).into_response()
    }
}

/// Adds the headers that protect a page.
pub(crate) async fn protected(mut page: Response) -> Response {
    for (name, value) in HEADERS {
        page.headers_mut().entry(name).or_insert(HeaderValue::from_static(value));
    }
    page
}

/// Leads a browser from a route to its page. Some programs ask for HTML too, but they send a token.
pub(crate) async fn instead(route: MatchedPath, request: Request, next: Next) -> Response {
    let headers = request.headers();
    let wants_page = request.method() == Method::GET
        && headers
            .get(header::ACCEPT)
            .is_some_and(|it| it.as_bytes().starts_with(b"text/html,application/xhtml"))
        && !headers.contains_key(header::AUTHORIZATION)
        && !headers.contains_key(TOKEN_HEADER);
    let found = PAGES_OF_ROUTES.iter().find(|(own, _)| wants_page && *own == route.as_str());
    let Some((_, page)) = found else {
        return next.run(request).await;
    };
    let path = request.uri().path();
    let id = if page.ends_with('/') { path.rsplit('/').next().unwrap_or_default() } else { "" };
    let page = page.trim_start_matches('/');
    Redirect::to(&format!("{}{page}{id}", relative::way_to_root(path))).into_response()
}

/// The style sheet or a script.
pub(crate) async fn asset(Path(name): Path<String>) -> Response {
    let Some((_, kind, content)) =
        ringrift_web::ASSETS.into_iter().find(|(own, _, _)| *own == name)
    else {
        return StatusCode::NOT_FOUND.into_response();
    };
    // It changes with the agent's version only.
    ([(header::CONTENT_TYPE, kind), (header::CACHE_CONTROL, "max-age=300")], content)
        .into_response()
}

/// Around each page, on a replica: gives the handler the circumstances, and writes its page.
pub(crate) async fn show(
    State(app): State<AppState>,
    Extension(reader): Extension<Principal>,
    mut request: Request,
    next: Next,
) -> Response {
    let may_steer = routes::by_template("PATCH", "/runs/{run_id}").allows(&reader);
    let may_drain = routes::by_template("PUT", "/nodes/{node_id}/drain").allows(&reader);
    let is_refresh =
        request.method() == Method::GET && request.headers().contains_key(REFRESH_HEADER);
    let key = (request.uri().to_string(), may_steer, may_drain);
    let now = app.requests.clock.monotonic();
    let pages = || app.port.pages.pages.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some((_, page)) = pages().get(&key).filter(|(at, _)| is_refresh && now < *at + FRESH) {
        return Html(page.clone()).into_response();
    }
    let made = Made { may_steer, may_drain, needs: count_needs(&app).await, ..made(&app) };
    request.extensions_mut().insert(made);
    let response = next.run(request).await;
    let Some(page) = response.extensions().get::<Arc<Page>>() else { return response };
    let html = match page.html(made) {
        Ok(html) => Bytes::from(html),
        Err(error) => return reports::unwritten(error).into_response(),
    };
    let mut pages = pages();
    pages.retain(|_, (at, _)| now < *at + FRESH);
    if is_refresh && response.status().is_success() && pages.len() < SHARED_MAX {
        pages.insert(key, (now, html.clone()));
    }
    (response.status(), Html(html)).into_response()
}

/// The time, and what this agent knows of the leader.
pub(crate) fn made(app: &AppState) -> Made {
    let replica = app.requests.consensus.as_ref();
    let changed = replica.and_then(|replica| {
        let last = *replica.last_event().borrow();
        let now = replica.next_moment();
        // The first event is the term of the first leader.
        let after = last.saturating_sub(NEWEST_EVENTS).max(1);
        let at = replica.read(|machine| {
            machine
                .events(after, usize::MAX, &[EventKind::TermBegan].into())
                .events
                .last()
                .map(|it| it.at)
        });
        at.filter(|at| now.since(*at) < NEW_LEADER)
    });
    Made {
        at: convert::unix_seconds(app.requests.clock.wall()),
        age: replica.and_then(Consensus::out_of_touch).map(|age| age.as_secs_f64()),
        leader_changed_at: changed.map(convert::unix_seconds),
        ..Made::default()
    }
}

/// The reply of `GET /ui/claimers`.
type Claimers = (Arc<[Claimer]>, Arc<BTreeMap<String, Obstacle>>);

/// The part of why work waits that is not in the log.
pub(crate) async fn claimers(
    State(requests): State<Arc<Requests>>,
) -> Result<Json<Claimers>, Failure> {
    let claimers = requests.view_own(|machine| requests.claimers(machine))?;
    Ok(Json((claimers, requests.obstacles.borrow().clone())))
}

/// A follower asks the leader for its [`claimers`].
async fn learn_claimers(AppState { requests, port }: &AppState) {
    let leader = requests.consensus.as_ref().and_then(|it| it.leadership().borrow().leader.clone());
    if let Some(leader) = leader.filter(|it| it.node_id != requests.node_id)
        && let Some((claimers, obstacles)) =
            port.peers.ask::<Claimers>(&leader.http_address, "/ui/claimers").await
    {
        requests.learned_claimers.send_replace(claimers);
        requests.obstacles.send_replace(obstacles);
    }
}

/// Counts the things that need somebody, at most once in [`FRESH`].
async fn count_needs(app: &AppState) -> [usize; 2] {
    let mut known = app.port.pages.needs.lock().await;
    let requests = &app.requests;
    if let Some((_, needs)) = known.filter(|(at, _)| requests.clock.monotonic() < *at + FRESH) {
        return needs;
    }
    learn_claimers(app).await;
    let status = status::status(State(app.clone())).await.0;
    let seen = requests.view_own(|machine| {
        let may_need = |run: &Run| {
            has_failed(run)
                || machine.first_held_up(&run.id).is_some()
                || machine.is_exhausted_run(&run.id)
        };
        let mut runs = recent_runs(requests, machine, may_need);
        runs.extend(
            runs::loop_statuses(requests, machine).into_iter().filter(RunStatus::is_exhausted),
        );
        (runs, nodes::capacities(machine), idle_tasks(machine))
    });
    let (runs, nodes, idle) = seen.unwrap_or_default();
    let needs = needs::counts(&status, &runs, &nodes, &idle, made(app));
    known.insert((requests.clock.monotonic(), needs)).1
}

fn idle_tasks(machine: &Machine) -> Vec<IdleTask> {
    convert::usage::idle_tasks(machine, machine.now(), |_| true)
}

/// The `wanted` runs: the active ones, newest first, and then the ended ones, by their end.
fn recent_runs(
    requests: &Requests,
    machine: &Machine,
    wanted: impl Fn(&Run) -> bool,
) -> Vec<RunStatus> {
    let (active, mut ended): (Vec<&Run>, Vec<&Run>) =
        machine.runs().filter(|run| wanted(run)).partition(|run| run.ended.is_none());
    // Only the first ones get the reason for their wait, and a stuck run is usually old.
    let mut all = runs::statuses(requests, machine, active.into_iter().rev().take(ACTIVE_READ));
    all.reverse();
    ended.sort_by_key(|run| Reverse(run.ended));
    let (newest, older) = ended.split_at(ended.len().min(ENDED_READ));
    let failed = older.iter().filter(|run| has_failed(run)).take(ENDED_READ);
    all.extend(runs::statuses(requests, machine, newest.iter().chain(failed).copied()));
    all
}

const fn has_failed(run: &Run) -> bool {
    matches!(run.outcome, Some(RunOutcome::Failed { .. }))
}
