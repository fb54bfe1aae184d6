//! A stand-in for the agent that a worker claims from. It notes what the worker tells, and fails as a test wants.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::{SEQ_HEADER, SESSION_HEADER, work};
use serde_json::{Value, json};
use tokio::sync::Notify;

use crate::worker::TIMEOUT;

/// The token of all claims.
pub(crate) const TOKEN: &str = "0.1.2.3";

/// No completion with this result is accepted.
pub(crate) const REFUSED_RESULT: u64 = 13;

/// The requests that the fake agent got, in order.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Told {
    Start(String),
    Complete(String, Value),
    Fail(String, String, bool),
    Release(String),
}

#[derive(Default)]
pub(crate) struct Script {
    pub(crate) waiting: VecDeque<work::WorkItem>,
    pub(crate) told: Vec<Told>,
    pub(crate) heartbeats: usize,
    /// The items that the heartbeats named.
    pub(crate) renewed: BTreeSet<String>,
    /// A heartbeat is answered so late.
    pub(crate) heartbeat_takes: Duration,
    pub(crate) lost: BTreeSet<String>,
    pub(crate) in_grace: Vec<String>,
    /// Items that were cancelled while the worker runs them.
    pub(crate) cancelled: BTreeSet<String>,
    /// The node is drained, and its time is over.
    pub(crate) is_drained: bool,
    /// Heartbeats are answered 503.
    pub(crate) is_mute: bool,
    /// So many more reports are carried out and then answered 503.
    pub(crate) replies_lost: usize,
    /// So many more completions are refused with this code.
    pub(crate) refuse_completions: Option<Code>,
    /// A start is answered so late.
    pub(crate) start_takes: Duration,
    /// The items of the session's claims, by their numbers.
    pub(crate) answers: BTreeMap<String, Vec<work::WorkItem>>,
    /// So many more claims that bring something are then answered 502.
    pub(crate) claims_lost: usize,
    /// Claims that bring something are not answered.
    pub(crate) claims_stall: bool,
    pub(crate) sessions_closed: usize,
    /// Requests with several completions.
    pub(crate) batches: usize,
}

#[derive(Clone, Default)]
pub(crate) struct Agent {
    script: Arc<Mutex<Script>>,
    changed: Arc<Notify>,
}

impl Agent {
    pub(crate) fn with<R>(&self, act: impl FnOnce(&mut Script) -> R) -> R {
        let result = act(&mut self.script.lock().unwrap());
        self.changed.notify_waiters();
        result
    }

    pub(crate) async fn until(&self, condition: impl Fn(&Script) -> bool) {
        let reached = tokio::time::timeout(TIMEOUT, async {
            loop {
                let changed = self.changed.notified();
                if condition(&self.script.lock().unwrap()) {
                    return;
                }
                // Files that the scripts write change without a word.
                let _either = tokio::time::timeout(Duration::from_millis(20), changed).await;
            }
        });
        assert!(reached.await.is_ok(), "told so far: {:?}", self.script.lock().unwrap().told);
    }

    fn reply(&self, told: Told) -> Response {
        let is_lost = self.with(|script| {
            script.told.push(told);
            let is_lost = script.replies_lost > 0;
            script.replies_lost = script.replies_lost.saturating_sub(1);
            is_lost
        });
        if is_lost {
            return problem(StatusCode::SERVICE_UNAVAILABLE, Code::LeaderUnknown);
        }
        Json(json!({ "status": "done", "work_id": "w1" })).into_response()
    }
}

fn refusal(status: StatusCode, code: Code) -> Problem {
    Problem {
        error: "as the test wants".to_owned(),
        status: status.as_u16(),
        code,
        field: None,
        retry_after_seconds: None,
    }
}

fn problem(status: StatusCode, code: Code) -> Response {
    (status, Json(refusal(status, code))).into_response()
}

async fn open_session() -> Json<Value> {
    Json(json!({ "status": "open", "session_id": "1" }))
}

async fn close_session(State(agent): State<Agent>) -> Json<Value> {
    agent.with(|script| script.sessions_closed += 1);
    Json(json!({ "status": "closed", "session_id": "1" }))
}

async fn claim(
    State(agent): State<Agent>,
    headers: HeaderMap,
    Json(claim): Json<work::Claim>,
) -> Response {
    assert_eq!(headers[SESSION_HEADER], "1");
    let seq = headers[SEQ_HEADER].to_str().unwrap().to_owned();
    if let Some(items) = agent.with(|script| script.answers.get(&seq).cloned()) {
        return claimed(items);
    }
    let take = |script: &mut Script| -> Vec<work::WorkItem> {
        let count = script.waiting.len().min(claim.max_items as usize);
        script.waiting.drain(..count).collect()
    };
    let wait = Duration::from_secs_f64(claim.wait_seconds);
    let waited = tokio::time::timeout(wait, agent.until(|script| !script.waiting.is_empty()));
    let _nothing_came = waited.await;
    let (items, stalls, is_lost) = agent.with(|script| {
        let items = take(script);
        script.answers.insert(seq, items.clone());
        let is_lost = !items.is_empty() && script.claims_lost > 0;
        script.claims_lost -= usize::from(is_lost);
        (items.clone(), script.claims_stall && !items.is_empty(), is_lost)
    });
    if is_lost {
        return problem(StatusCode::BAD_GATEWAY, Code::LeaderUnreachable);
    }
    if stalls {
        std::future::pending::<()>().await;
    }
    claimed(items)
}

fn claimed(items: Vec<work::WorkItem>) -> Response {
    let status = if items.is_empty() {
        work::ClaimOutcome::NoWorkAvailable
    } else {
        work::ClaimOutcome::Claimed
    };
    Json(work::Claimed { status, work: items.first().cloned(), items }).into_response()
}

async fn start(State(agent): State<Agent>, Json(body): Json<work::Start>) -> Response {
    let takes = agent.with(|script| script.start_takes);
    tokio::time::sleep(takes).await;
    agent.reply(Told::Start(body.work_id))
}

async fn heartbeat(State(agent): State<Agent>, Json(body): Json<work::Heartbeat>) -> Response {
    let (is_mute, lost, takes, must_give_back) = agent.with(|script| {
        script.heartbeats += 1;
        script.renewed.extend(body.claims.iter().map(|claim| claim.work_id.clone()));
        (script.is_mute, script.lost.clone(), script.heartbeat_takes, script.is_drained)
    });
    tokio::time::sleep(takes).await;
    if is_mute {
        return problem(StatusCode::SERVICE_UNAVAILABLE, Code::LeaderUnknown);
    }
    let named = |id: &String| body.claims.iter().any(|claim| claim.work_id == *id);
    let lost: Vec<String> = lost.into_iter().filter(named).collect();
    let renewed = u32::try_from(body.claims.len() - lost.len()).unwrap();
    let status = work::Change::Renewed;
    let in_grace = agent.with(|script| script.in_grace.clone());
    Json(work::Renewed {
        status,
        renewed,
        lost,
        must_give_back,
        over_budget: Vec::new(),
        in_grace,
        started: false,
    })
    .into_response()
}

/// Does not wait; the worker pauses between its requests.
async fn stops(State(agent): State<Agent>) -> Json<work::Stops> {
    let claim =
        |work_id: &String| work::HeldClaim { work_id: work_id.clone(), token: TOKEN.to_owned() };
    let claims = agent.with(|script| script.cancelled.iter().map(claim).collect());
    Json(work::Stops { claims })
}

async fn complete(State(agent): State<Agent>, Json(body): Json<work::Complete>) -> Response {
    let refused = agent.with(|script| script.refuse_completions.take());
    let refused =
        refused.or((body.result.rounded() == REFUSED_RESULT).then_some(Code::InvalidValue));
    if let Some(code) = refused {
        return problem(StatusCode::CONFLICT, code);
    }
    agent.reply(Told::Complete(body.work_id, body.result.rounded()))
}

async fn complete_batch(
    State(agent): State<Agent>,
    Json(body): Json<work::CompleteBatch>,
) -> Response {
    let mut refused = Vec::new();
    agent.with(|script| script.batches += 1);
    for work::Complete { work_id, result, .. } in body.items {
        let is_refused = result.rounded() == REFUSED_RESULT;
        refused.push(is_refused.then(|| refusal(StatusCode::BAD_REQUEST, Code::InvalidValue)));
        if !is_refused {
            agent.reply(Told::Complete(work_id, result.rounded()));
        }
    }
    Json(work::CompletedBatch { refused }).into_response()
}

async fn release(State(agent): State<Agent>, Json(body): Json<work::Release>) -> Response {
    agent.reply(Told::Release(body.work_id))
}

async fn fail(State(agent): State<Agent>, Json(body): Json<work::Fail>) -> Response {
    agent.reply(Told::Fail(body.work_id, body.error, body.retry))
}

pub(crate) fn routes(agent: Agent) -> Router {
    Router::new()
        .route("/sessions", post(open_session))
        .route("/sessions/{id}", delete(close_session))
        .route("/nodes/{node_id}/stops", get(stops))
        .route("/work/claim", post(claim))
        .route("/work/start", post(start))
        .route("/work/heartbeat", post(heartbeat))
        .route("/work/complete", post(complete))
        .route("/work/complete_batch", post(complete_batch))
        .route("/work/fail", post(fail))
        .route("/work/release", post(release))
        .with_state(agent)
}
