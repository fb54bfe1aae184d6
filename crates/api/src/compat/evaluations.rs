//! The two legacy requests whose reply holds the results of their games.
//!
//! Games may outlast a forwarded request, or a leader. So the leader waits only briefly and then replies 202 with a request that
//! names the same runs. The agent that the caller asked sends that one, until the results are there.

use std::collections::BTreeMap;
use std::time::Duration;

use axum::Json;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_core::id::RunId;
use ringrift_core::run::{Run, Score};
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::HOPS_HEADER;
use ringrift_wire::job::JobStatus;
use ringrift_wire::problem::Code;
use serde::Deserialize;
use serde_json::{Value, json};

use super::call::{Call, read_reply, required};
use super::order::{LegacyOrder, native};
use crate::AppState;
use crate::v1::runs;

/// Well below the timeout of a forwarded request.
const WAIT: Duration = Duration::from_secs(10);
/// A stopping leader replies without waiting.
const REPEAT_PAUSE: Duration = Duration::from_millis(200);
/// About a day.
const REPEATS_MAX: u32 = 8_640;
/// Each pairing of a batch is a run. Legacy batches have a few dozen games.
const PAIRINGS_MAX: usize = 256;

/// Runs in front of the forwarding to the leader.
pub(crate) async fn until_played(
    State(app): State<AppState>,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    if request.headers().contains_key(HOPS_HEADER) {
        return Ok(next.run(request).await);
    }
    let call = Call::read(request, next).await?;
    let mut reply = call.clone().pass().await;
    for _ in 0..REPEATS_MAX {
        if reply.status() != StatusCode::ACCEPTED {
            return Ok(reply);
        }
        if app.requests.stopping.is_cancelled() {
            break;
        }
        let repeat = read_reply(reply).await?;
        tokio::time::sleep(REPEAT_PAUSE).await;
        reply = call.clone().pass_with(&repeat).await;
    }
    let text = "this agent cannot wait any longer; the games go on, and GET /runs lists them";
    Err(Failure::problem(Code::Unavailable, text))
}

fn not_yet(order: &LegacyOrder<'_>) -> Response {
    (StatusCode::ACCEPTED, Json(&order.fields)).into_response()
}

/// Waits briefly. A failed or cancelled run is an error, since its missing games would count as losses.
async fn have_ended(order: &LegacyOrder<'_>, ids: &[RunId]) -> Result<bool, Failure> {
    let requests = &order.app.requests;
    let _place = requests.place_to_wait()?;
    let deadline = requests.clock.monotonic() + WAIT;
    for id in ids {
        runs::until_ended(requests, id, deadline.saturating_sub(requests.clock.monotonic()))
            .await?;
        let state = runs::submitted(requests, id, convert::job::state)?;
        match state.job.status {
            JobStatus::Completed => {}
            JobStatus::Pending | JobStatus::Running => return Ok(false),
            JobStatus::Failed | JobStatus::Cancelled | JobStatus::Unknown(_) => {
                let text =
                    format!("{id} has no result: {}; another run_id plays again", state.message);
                return Err(Failure::conflict(text));
            }
        }
    }
    Ok(true)
}

pub(super) async fn quick(mut order: LegacyOrder<'_>) -> Result<Response, Failure> {
    let chosen: Option<String> = order.optional("run_id")?;
    let id = runs::id_or_new("run_id", chosen.clone(), "quick-eval")?;
    order.default_to(json!({ "games_per_side": 4, "run_id": id }));
    // Only a request that names its run is sent again to a new leader.
    if chosen.is_none() {
        return Ok(not_yet(&order));
    }
    let player = |field| order.player(field, &order.text(field)?);
    let pairs = order.count("games_per_side")?;
    let spec = order.with_play(json!({
        "candidate": player("model_id")?,
        "baselines": [player("baseline_id")?],
        "stop": { "pairs_min": pairs, "pairs_max": pairs },
    }))?;
    order.submit(&id, "gauntlet", spec).await?;
    if !have_ended(&order, std::slice::from_ref(&id)).await? {
        return Ok(not_yet(&order));
    }
    let requests = &order.app.requests;
    let mut result = runs::submitted(requests, &id, |machine, run| {
        convert::job::quick_result(machine, run, requests.node_id.to_string())
    })??;
    // The legacy rate gives no credit for a draw.
    let rate = f64::from(result.wins) / f64::from(result.total_games.max(1));
    result.win_rate = Some(rate);
    result.passed = Some(rate >= 0.5);
    Ok(Json(result).into_response())
}

/// One game of a batch.
#[derive(Deserialize)]
struct GameTask {
    task_id: Value,
    model_id: String,
    baseline_id: String,
}

pub(super) async fn execute(order: LegacyOrder<'_>) -> Result<Response, Failure> {
    let tasks: Vec<GameTask> = required(&order.fields, "tasks")?;
    let mut pairings = BTreeMap::<[String; 2], Vec<usize>>::new();
    for (at, task) in tasks.iter().enumerate() {
        pairings.entry([task.model_id.clone(), task.baseline_id.clone()]).or_default().push(at);
    }
    if !(1..=PAIRINGS_MAX).contains(&pairings.len()) {
        return Err(Failure::invalid("tasks", format!("must hold 1 to {PAIRINGS_MAX} pairings")));
    }
    let mut ids = Vec::new();
    let mut specs = Vec::new();
    for (names, games) in &pairings {
        let pairs = u32::try_from(games.len().div_ceil(2)).unwrap_or(u32::MAX);
        let spec = order.tournament("tasks", names, pairs)?;
        let id = order.stable_id(&format!("batch-{}", ids.len()))?;
        // A bad pairing must not leave the earlier ones playing.
        convert::run::spec("tasks", &id, native(&json!({ "tournament": spec }))?.0)?;
        specs.push(spec);
        ids.push(id);
    }
    for (id, spec) in ids.iter().zip(specs) {
        order.submit(id, "tournament", spec).await?;
    }
    if !have_ended(&order, &ids).await? {
        return Ok(not_yet(&order));
    }
    let requests = &order.app.requests;
    let mut results = BTreeMap::new();
    for (id, games) in ids.iter().zip(pairings.values()) {
        runs::submitted(requests, id, |_, run| {
            let numbered = games.iter().zip(0..);
            results.extend(
                numbered.filter_map(|(at, game)| Some((*at, result(run, game, &tasks[*at])?))),
            );
        })?;
    }
    let reply = json!({
        "success": true,
        "node_id": requests.node_id,
        "run_id": order.fields.get("run_id"),
        "games_completed": results.len(),
        "results": Vec::from_iter(results.values()),
    });
    Ok(Json(reply).into_response())
}

fn result(run: &Run, number: u32, task: &GameTask) -> Option<Value> {
    let pair = run.ledger.pairs.first()?.get(&(number / 2))?;
    let game = pair.games.get(number as usize % 2)?;
    let score = game.score;
    Some(json!({
        "task_id": task.task_id,
        "model_id": task.model_id,
        "baseline_id": task.baseline_id,
        "model_won": score == Score::Win,
        "baseline_won": score == Score::Loss,
        "draw": score == Score::Draw,
        "game_length": game.plies,
    }))
}
