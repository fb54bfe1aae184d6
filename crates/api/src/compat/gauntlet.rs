//! Gauntlets in one call. Each is a run.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_core::run::RunSpec as CoreSpec;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::job::{QuickEval, QuickEvalResult};
use ringrift_wire::problem::Problem;
use ringrift_wire::run::{Execute, GauntletSpec, RunSpec, Submitted};
use ringrift_wire::status::GauntletCapability;

use crate::AppState;
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;
use crate::v1::{books, runs};

/// Submits a gauntlet as a run; the same one under the same id again is harmless.
#[utoipa::path(
    post, path = "/gauntlet/execute", operation_id = "gauntlet_execute", tag = "gauntlet",
    request_body = Execute,
    responses((status = 200, body = Submitted), (status = "default", body = Problem))
)]
pub(crate) async fn execute(
    State(app): State<AppState>,
    JsonBody(execute): JsonBody<Execute>,
) -> Answer<Submitted> {
    let Execute { run_id, queue, candidate, baselines, mut play, stop, resources } = execute;
    books::index(&app, "", &mut play).await?;
    let spec = RunSpec::Gauntlet(GauntletSpec { candidate, baselines, play, stop, resources });
    let run = convert::id("run_id", &run_id)?;
    let spec = convert::run::spec("", &run, spec)?;
    runs::submit_alone(&app.requests, run, &queue, spec, "").await
}

/// Plays a fixed number of pairs against one baseline. With `wait_seconds` the reply comes when the last pair has
/// ended; a reply before that has the figures so far.
#[utoipa::path(
    post, path = "/gauntlet/quick-eval", operation_id = "gauntlet_quick_eval", tag = "gauntlet",
    request_body = QuickEval,
    responses((status = 200, body = QuickEvalResult), (status = "default", body = Problem))
)]
pub(crate) async fn quick_eval(
    State(requests): State<Arc<Requests>>,
    JsonBody(mut eval): JsonBody<QuickEval>,
) -> Answer<QuickEvalResult> {
    let wait = convert::wait("wait_seconds", eval.wait_seconds)?;
    let id = runs::id_or_new("run_id", eval.run_id.take(), "quick-eval")?;
    let queue = std::mem::take(&mut eval.queue);
    let spec = RunSpec::Gauntlet(convert::job::quick_gauntlet(eval));
    let spec = convert::run::spec("", &id, spec);
    let spec = spec.map_err(|failure| failure.rename(convert::job::quick_field))?;
    // Taken before the run begins: a caller that finds no place here has started nothing.
    let _place = if wait.is_zero() { None } else { Some(requests.place_to_wait()?) };
    let Json(_) = runs::submit_alone(&requests, id.clone(), &queue, spec, "").await?;
    runs::until_ended(&requests, &id, wait).await?;
    let node_id = requests.node_id.to_string();
    let result = runs::submitted(&requests, &id, |machine, run| {
        convert::job::quick_result(machine, run, node_id)
    });
    Ok(Json(result??))
}

/// Whether this agent can play, and which gauntlets are active in the cluster.
#[utoipa::path(
    get, path = "/gauntlet/status", operation_id = "gauntlet_status", tag = "gauntlet",
    responses((status = 200, body = GauntletCapability), (status = "default", body = Problem))
)]
pub(crate) async fn status(State(app): State<AppState>) -> Json<GauntletCapability> {
    let processors = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let active_runs = app.requests.consensus.as_ref().map(|consensus| {
        consensus.read(|machine| {
            let gauntlets = machine.active_runs().filter(|run| match run.spec {
                CoreSpec::Gauntlet(_) => true,
                CoreSpec::Job(_) | CoreSpec::Tournament(_) => false,
            });
            gauntlets.map(|run| run.id.to_string()).collect()
        })
    });
    Json(GauntletCapability {
        node_id: app.requests.node_id.to_string(),
        available: app.port.match_program.is_some(),
        has_gpu: None,
        gpu_name: None,
        cpu_count: u32::try_from(processors).unwrap_or(u32::MAX),
        active_runs: active_runs.unwrap_or_default(),
    })
}
