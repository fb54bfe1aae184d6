//! The original's A/B tests. Each is a tournament of two players, whose id begins with `abtest-`.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::run::Run;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::run::{Phase, RunSpec, RunStatus, TournamentSpec};
use ringrift_wire::training::views::{AbTest, AbTestId, AbTests, NewAbTest};
use serde::Deserialize;

use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;
use crate::v1::runs;

const PREFIX: &str = "abtest-";
/// Tests of one list.
const LIST_MAX: u32 = 100;

/// Query of `GET /abtest/list`.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AbTestsQuery {
    /// Only tests that are `running` (or `active`), `completed` (or `succeeded`), `failed` or `cancelled`.
    status: Option<String>,
    /// Largest number of tests. A reply has at most 100.
    limit: Option<u32>,
}

/// Body of `POST /abtest/run`.
#[derive(Deserialize, utoipa::ToSchema)]
pub(crate) struct RunAbTest {
    /// The id of its run.
    test_id: String,
}

pub(super) fn legacy_status(phase: &Phase) -> &str {
    match phase {
        Phase::Active => "running",
        Phase::Succeeded => "completed",
        Phase::Failed | Phase::Cancelled | Phase::Unknown(_) => phase.as_str(),
    }
}

fn phase_named(word: &str) -> Result<Phase, Failure> {
    let all = [Phase::Active, Phase::Succeeded, Phase::Failed, Phase::Cancelled];
    all.into_iter().find(|it| word == it.as_str() || word == legacy_status(it)).ok_or_else(|| {
        let known = "running, completed, failed, cancelled";
        Failure::invalid("status", format!("is {word:?}, not one of {known}"))
    })
}

fn view(machine: &Machine, run: &Run) -> Option<AbTest> {
    let run = Some(run).filter(|run| run.id.as_str().starts_with(PREFIX))?;
    let RunStatus { run_id, phase, matchups, .. } = convert::run::status(machine, run, &[]);
    let it = matchups.first()?;
    let winner = [
        it.elo_lower.is_some_and(|lower| lower > 0.0),
        it.elo_upper.is_some_and(|upper| upper < 0.0),
    ];
    Some(AbTest {
        test_id: run_id,
        status: phase,
        model_a_wins: it.wins,
        model_b_wins: it.losses,
        draws: it.draws,
        elo: it.difference(),
        likely_winner: it
            .contestants
            .iter()
            .zip(winner)
            .find(|(_, has_won)| *has_won)
            .map(|(name, _)| name.clone()),
    })
}

async fn find(requests: &Requests, test_id: &str) -> Answer<AbTest> {
    let id: RunId = convert::id("test_id", test_id)?;
    let found = requests.view(|machine| view(machine, machine.run(&id)?)).await?;
    let unknown = || {
        Failure::problem(Code::RunUnknown, format!("the A/B test {id} is not known")).at("test_id")
    };
    found.map(Json).ok_or_else(unknown)
}

/// Starts an A/B test. The same one under the same name again is harmless.
#[utoipa::path(
    post, path = "/abtest/create", operation_id = "abtest_create", tag = "tournament",
    request_body = NewAbTest,
    responses((status = 200, body = AbTest), (status = "default", body = Problem))
)]
pub(crate) async fn create(
    State(requests): State<Arc<Requests>>,
    JsonBody(new): JsonBody<NewAbTest>,
) -> Answer<AbTest> {
    let NewAbTest { name, queue, model_a, model_b, target_games, play, resources } = new;
    let id: RunId = convert::id("name", &format!("{PREFIX}{name}"))?;
    let contestants = vec![model_a, model_b];
    let pairs = target_games.unwrap_or(100).div_ceil(2);
    let spec = convert::run::spec(
        "",
        &id,
        RunSpec::Tournament(TournamentSpec {
            contestants,
            play,
            pairs,
            gauntlet: false,
            resources,
        }),
    );
    let in_body = |field: &str| match field {
        "pairs" => "target_games".to_owned(),
        _ => field.replace("contestants[0]", "model_a").replace("contestants[1]", "model_b"),
    };
    let Json(submitted) =
        runs::submit_alone(&requests, id, &queue, spec.map_err(|it| it.rename(in_body))?, "")
            .await?;
    find(&requests, &submitted.run_id).await
}

/// One A/B test.
#[utoipa::path(
    get, path = "/abtest/status", operation_id = "abtest_status", tag = "tournament",
    params(AbTestId),
    responses((status = 200, body = AbTest), (status = "default", body = Problem))
)]
pub(crate) async fn status(
    State(requests): State<Arc<Requests>>,
    UrlQuery(AbTestId { test_id }): UrlQuery<AbTestId>,
) -> Answer<AbTest> {
    find(&requests, &test_id).await
}

/// The newest A/B tests.
#[utoipa::path(
    get, path = "/abtest/list", operation_id = "abtest_list", tag = "tournament",
    params(AbTestsQuery),
    responses((status = 200, body = AbTests), (status = "default", body = Problem))
)]
pub(crate) async fn list(
    State(requests): State<Arc<Requests>>,
    UrlQuery(AbTestsQuery { status, limit }): UrlQuery<AbTestsQuery>,
) -> Answer<AbTests> {
    let phase = status.as_deref().filter(|it| !it.is_empty()).map(phase_named).transpose()?;
    let most = limit.unwrap_or(LIST_MAX).min(LIST_MAX) as usize;
    let tests = requests.view(|machine| {
        let all = machine.runs().filter_map(|run| view(machine, run));
        all.filter(|test| phase.as_ref().is_none_or(|it| test.status == *it)).take(most).collect()
    });
    Ok(Json(AbTests { tests: tests.await? }))
}

/// Shows an A/B test. Legacy callers start its games with this request; here they start when it is created.
#[utoipa::path(
    post, path = "/abtest/run", operation_id = "abtest_run", tag = "tournament",
    request_body = RunAbTest,
    responses((status = 200, body = AbTest), (status = "default", body = Problem))
)]
pub(crate) async fn play(
    State(requests): State<Arc<Requests>>,
    JsonBody(RunAbTest { test_id }): JsonBody<RunAbTest>,
) -> Answer<AbTest> {
    find(&requests, &test_id).await
}

/// Cancels an A/B test.
#[utoipa::path(
    post, path = "/abtest/cancel", operation_id = "abtest_cancel", tag = "tournament",
    request_body = AbTestId,
    responses((status = 200, body = AbTest), (status = "default", body = Problem))
)]
pub(crate) async fn cancel(
    State(requests): State<Arc<Requests>>,
    JsonBody(AbTestId { test_id }): JsonBody<AbTestId>,
) -> Answer<AbTest> {
    let Json(known) = find(&requests, &test_id).await?;
    let Json(_) = runs::cancel(State(Arc::clone(&requests)), Path(known.test_id)).await?;
    find(&requests, &test_id).await
}
