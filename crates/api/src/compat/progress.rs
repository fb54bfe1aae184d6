//! The legacy fields and queries of the routes that show progress.

use std::collections::BTreeMap;

use axum::Json;
use axum::extract::{Query, Request};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use ringrift_core::machine::Machine;
use ringrift_core::run::Run;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::run::{Phase, RunKind};
use ringrift_wire::training::views::{AbTest, AbTests};
use ringrift_wire::work::NodeWork;
use serde_json::{Value, json};

use super::call::{amend, read_reply};
use super::{abtests, claims, jobs, tournament};
use crate::AppState;
use crate::v1::runs;

type QueryWords = BTreeMap<String, String>;

/// The job types that the legacy `/training/status` lists.
const TRAINING_TYPES: [&str; 2] = ["nnue", "cmaes"];

pub(super) async fn translate(
    app: &AppState,
    request: Request,
    next: Next,
) -> Result<Response, Failure> {
    let uri = request.uri().clone();
    let requests = &app.requests;
    let query = Query::<QueryWords>::try_from_uri(&uri).map(|it| it.0).unwrap_or_default();
    if uri.path().starts_with("/tournament/") && query.is_empty() {
        let all = tournament::all(requests, uri.path() == "/tournament/ssh_status").await?;
        return Ok(Json(all).into_response());
    }
    let Some(programs) = &app.port.legacy else { return Ok(next.run(request).await) };
    if uri.path() == "/api/jobs"
        && let Some(name) = query.get("type").filter(|it| programs.jobs.contains_key(*it))
    {
        return jobs_of_type(requests, name, &query).await;
    }
    let reply = next.run(request).await;
    if !reply.status().is_success() {
        return Ok(reply);
    }
    let translated = match (uri.path(), query.get("job_id")) {
        ("/cmaes/status" | "/improvement/status", Some(id)) => {
            return amend(reply, requests.view_own(|it| of_loop(requests, it, id))??).await;
        }
        ("/training/status", _) => {
            let mut list: Value = read_reply(reply).await?;
            if let Some(all) = list["jobs"].as_array_mut() {
                all.extend(requests.view_own(|it| legacy_jobs(it, &TRAINING_TYPES))?);
            }
            list
        }
        ("/abtest/status", _) => abtest(&read_reply(reply).await?),
        ("/abtest/list", _) => {
            let AbTests { tests } = read_reply(reply).await?;
            json!({ "count": tests.len(), "tests": Vec::from_iter(tests.iter().map(abtest)) })
        }
        (path, _) if path.starts_with("/work/node/") => {
            return with_legacy_claims(requests, read_reply(reply).await?);
        }
        _ => return Ok(reply),
    };
    Ok(Json(translated).into_response())
}

fn with_legacy_claims(requests: &Requests, mut work: NodeWork) -> Result<Response, Failure> {
    if let Ok(holder) = claims::holder(&convert::id("node_id", &work.node_id)?) {
        requests.view_own(|machine| {
            let held = machine.held_by(&holder);
            work.work_items.extend(held.map(|item| convert::work_item(machine, item)));
        })?;
    }
    work.count = work.work_items.len();
    Ok(Json(work).into_response())
}

fn legacy_jobs(machine: &Machine, types: &[&str]) -> Vec<Value> {
    let view = |run: &Run| {
        let (name, _) = run.id.as_str().rsplit_once('-').filter(|(it, _)| types.contains(it))?;
        let summary = Some(convert::job::summary(machine, run));
        let mut job = json!(summary.filter(|it| it.job_type == RunKind::Job)?);
        job["job_type"] = name.into();
        Some(job)
    };
    machine.runs().filter_map(view).take(jobs::LIST_MAX as usize).collect()
}

async fn jobs_of_type(
    requests: &Requests,
    name: &str,
    query: &QueryWords,
) -> Result<Response, Failure> {
    let mut jobs = requests.view(|machine| legacy_jobs(machine, &[name])).await?;
    jobs.retain(|job| query.get("status").is_none_or(|status| job["status"] == *status));
    let total = jobs.len();
    if let Some(limit) = query.get("limit") {
        jobs.truncate(convert::id("limit", limit)?);
    }
    Ok(Json(json!({ "success": true, "jobs": jobs, "total": total })).into_response())
}

fn of_loop(requests: &Requests, machine: &Machine, id: &str) -> Result<Value, Failure> {
    let id = convert::id("job_id", id)?;
    let run = runs::status(requests, machine, &id).map_err(jobs::job_field)?;
    let status = abtests::legacy_status(&run.phase);
    let mut state = json!({ "job_id": id, "status": status, "started_at": run.submitted_at });
    if let Some(training) = machine.trainings().get(&id) {
        let summary = convert::training::summary(training);
        state["current_iteration"] = summary.settled.into();
        state["max_iterations"] = summary.generations_max.into();
    }
    if let Some(search) = machine.optimizations().get(&id) {
        let summary = convert::optimization::summary(search);
        let pairs = search.spec.duels.saturating_mul(search.spec.pairs_per_duel).max(1);
        state["current_generation"] = (summary.pairs / pairs).into();
        state["generations"] = (summary.pairs_max / pairs).into();
        let values = convert::optimization::parameters(search).into_iter();
        state["best_weights"] = values.map(|it| (it.name, it.value.parse::<f64>().ok())).collect();
    }
    Ok(state)
}

fn abtest(test: &AbTest) -> Value {
    let games = test.model_a_wins + test.model_b_wins + test.draws;
    let rate =
        |wins: u32| (f64::from(wins) + f64::from(test.draws) / 2.0) / f64::from(games.max(1));
    let ahead = if test.model_a_wins > test.model_b_wins { "model_a" } else { "model_b" };
    let winner = if test.likely_winner.is_some() { Some(ahead) } else { None };
    let final_winner = if test.status == Phase::Succeeded { winner } else { None };
    let mut view = json!(test);
    view["status"] = abtests::legacy_status(&test.status).into();
    view["winner"] = final_winner.into();
    view["games_played"] = games.into();
    view["stats"] = json!({
        "games_played": games,
        "model_a_wins": test.model_a_wins,
        "model_b_wins": test.model_b_wins,
        "draws": test.draws,
        "model_a_winrate": rate(test.model_a_wins),
        "model_b_winrate": rate(test.model_b_wins),
        "likely_winner": winner,
        "statistically_significant": winner.is_some(),
    });
    view
}
