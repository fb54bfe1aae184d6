//! Trainings: starting, watching and steering them.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, FORMAT_10};
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::run::{Play, RunSpec, TournamentSpec, opening};
use ringrift_core::training::{Training, TrainingChange};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, caller, convert};
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::run::Submitted;
use ringrift_wire::training::{
    MetricsPage, MetricsQuery, SpecQuery, StartTraining, TrainingAction, TrainingList,
    TrainingMatch, TrainingQuery, TrainingSpec, TrainingStatus, TrainingSummary,
};

use super::{books, isolation, runs, training_specs};
use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// Generations of one page of metrics.
pub(crate) const METRICS_PAGE_MAX: usize = 1_000;

pub(super) fn find(machine: &Machine, id: &RunId) -> Result<Arc<Training>, Failure> {
    let unknown = || {
        Failure::problem(
            Code::RunUnknown,
            format!("the Training {id} is not known; `ringrift training ls` lists them"),
        )
    };
    let visible = machine.trainings().get(id).filter(|_| isolation::may_see(machine, id));
    visible.cloned().ok_or_else(|| unknown().at("training_id"))
}

async fn summary(requests: &Requests, id: &RunId) -> Answer<TrainingSummary> {
    Ok(Json(convert::training::summary(&*requests.view(|machine| find(machine, id)).await??)))
}

/// Starts a Training. The same one under the same id again is harmless.
#[utoipa::path(
    post, path = "/trainings", operation_id = "training_start", tag = "trainings",
    request_body = StartTraining,
    responses((status = 200, body = TrainingSummary), (status = "default", body = Problem))
)]
pub(crate) async fn start(
    State(app): State<AppState>,
    JsonBody(StartTraining { training_id, queue, budget, spec }): JsonBody<StartTraining>,
) -> Answer<TrainingSummary> {
    let requests = Arc::clone(&app.requests);
    let id: RunId = convert::id("training_id", &training_id)?;
    let budget = runs::budget_command(&requests, &id, budget)?;
    let spec = training_specs::admitted(&app, &id, spec).await?;
    let change = TrainingChange::Start {
        queue: convert::id("queue", &queue)?,
        spec: Box::new(spec),
        owner: None,
    };
    requests.commit(Command::ChangeTraining { training: id.clone(), change }).await?;
    runs::give_budget(&requests, &id, budget).await?;
    summary(&requests, &id).await
}

/// All Trainings.
#[utoipa::path(
    get, path = "/trainings", operation_id = "training_list", tag = "trainings",
    responses((status = 200, body = TrainingList), (status = "default", body = Problem))
)]
pub(crate) async fn list(State(requests): State<Arc<Requests>>) -> Answer<TrainingList> {
    let own = |machine: &Machine| {
        Vec::from_iter(
            machine.trainings().values().filter(|it| isolation::may_see(machine, &it.id)).cloned(),
        )
    };
    let all = requests.view(own).await?;
    Ok(Json(TrainingList {
        trainings: all.iter().map(|training| convert::training::summary(training)).collect(),
    }))
}

/// One Training with its generations, models, ratings and champions.
#[utoipa::path(
    get, path = "/trainings/{training_id}", operation_id = "training_get", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training."), TrainingQuery),
    responses((status = 200, body = TrainingStatus), (status = "default", body = Problem))
)]
pub(crate) async fn show(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    UrlQuery(TrainingQuery { last }): UrlQuery<TrainingQuery>,
) -> Answer<TrainingStatus> {
    let id = convert::id("training_id", &id)?;
    requests.replica()?.barrier().await?;
    status(&requests, &id, last).await.map(Json)
}

/// A Training with its `last` generations, as this agent's copy has it.
pub(crate) async fn status(
    requests: &Requests,
    id: &RunId,
    last: Option<usize>,
) -> Result<TrainingStatus, Failure> {
    let now = requests.replica()?.next_moment();
    let (why, warnings, runs, training) = requests.view_own(|machine| {
        let training = find(machine, id)?;
        let runs = runs::statuses(
            requests,
            machine,
            machine.runs_of(&training).filter(|run| run.ended.is_none()),
        );
        Ok::<_, Failure>((
            convert::usage::exhaustion(machine, id).into_iter().chain(machine.ask_planner(
                &training,
                now,
                |planner| planner.why(),
            )),
            machine.training_warnings(&training, now),
            runs,
            training,
        ))
    })??;
    let why = requests.step_problem(id).into_iter().chain(why).collect();
    // The fit of a thousand champions takes a second.
    requests
        .compute(move || TrainingStatus {
            why,
            warnings,
            runs,
            ..convert::training::status(&training, last, now)
        })
        .await
}

/// The spec of a Training, in its newest or an earlier revision.
#[utoipa::path(
    get, path = "/trainings/{training_id}/spec", operation_id = "training_spec", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training."), SpecQuery),
    responses((status = 200, body = TrainingSpec), (status = "default", body = Problem))
)]
pub(crate) async fn spec(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    UrlQuery(SpecQuery { revision }): UrlQuery<SpecQuery>,
) -> Answer<TrainingSpec> {
    let id: RunId = convert::id("training_id", &id)?;
    let training = requests.view(|machine| find(machine, &id)).await??;
    let newest = training.revision();
    let revision = revision.unwrap_or(newest);
    if revision > newest {
        return Err(Failure::invalid(
            "revision",
            format!("must be 0 to {newest}, but is {revision}"),
        ));
    }
    Ok(Json(convert::training::spec_at(&training, revision)))
}

/// The reported numbers, the rating and the scores of each generation.
#[utoipa::path(
    get, path = "/trainings/{training_id}/metrics", operation_id = "training_metrics_page", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training."), MetricsQuery),
    responses((status = 200, body = MetricsPage), (status = "default", body = Problem))
)]
pub(crate) async fn metrics(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    UrlQuery(MetricsQuery { from, limit }): UrlQuery<MetricsQuery>,
) -> Answer<MetricsPage> {
    let id: RunId = convert::id("training_id", &id)?;
    let limit = limit.unwrap_or(METRICS_PAGE_MAX);
    if !(1..=METRICS_PAGE_MAX).contains(&limit) {
        return Err(Failure::invalid(
            "limit",
            format!("must be 1 to {METRICS_PAGE_MAX}, but is {limit}"),
        ));
    }
    let training = requests.view(|machine| find(machine, &id)).await??;
    requests
        .compute(move || convert::training::metrics(&training, from.unwrap_or(0), limit))
        .await
        .map(Json)
}

/// Updates, pauses or resumes a Training, names its champion, retrains from a model, drops its candidate, plays a generation again, or drops games.
#[utoipa::path(
    post, path = "/trainings/{training_id}/orders", operation_id = "training_order", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training.")),
    request_body = TrainingAction,
    responses((status = 200, body = TrainingSummary), (status = "default", body = Problem))
)]
pub(crate) async fn order(
    State(app): State<AppState>,
    Path(id): Path<String>,
    session: SessionSlot,
    JsonBody(mut action): JsonBody<TrainingAction>,
) -> Answer<TrainingSummary> {
    let requests = Arc::clone(&app.requests);
    let id: RunId = convert::id("training_id", &id)?;
    let training = requests.view(|machine| find(machine, &id)).await??;
    if let TrainingAction::Update(update) = &mut action {
        let pool = training.spec.pools().next();
        isolation::admit_training(&requests, update).await?;
        isolation::admit(&requests, &training.queue, pool, update).await?;
        if let Some(whole) = &mut update.spec {
            let book = books::index_gate(&app, "gate.", whole).await?;
            isolation::grant(&requests, pool, Vec::from_iter(book)).await?;
        }
    }
    let change =
        convert::training::change(action, &training, caller::current().map(|caller| caller.name))?;
    if let TrainingChange::Update(update) = &change
        && !training.spec.archive
    {
        training_specs::admit_archive(&app, "archive", &update.spec)?;
    }
    // The controller sends the spec after each edit, also of `suspend`, and older formats refuse updates.
    if matches!(&change, TrainingChange::Update(update) if update.spec.repeats(&training.spec))
        && requests.view_own(Machine::format)? < FORMAT_10
    {
        return summary(&requests, &id).await;
    }
    requests.commit_in(session, Command::ChangeTraining { training: id.clone(), change }).await?;
    summary(&requests, &id).await
}

/// Forgets a Training that is paused or complete, with its runs. Models and games that have no name are then deleted.
#[utoipa::path(
    delete, path = "/trainings/{training_id}", operation_id = "training_forget", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training.")),
    responses((status = 200, body = TrainingList), (status = "default", body = Problem))
)]
pub(crate) async fn forget(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    session: SessionSlot,
) -> Answer<TrainingList> {
    let training = convert::id("training_id", &id)?;
    requests
        .commit_in(session, Command::ChangeTraining { training, change: TrainingChange::Forget })
        .await?;
    list(State(requests)).await
}

/// Submits a tournament between the models of two Trainings. Each model has the arguments and options of its own Training, and
/// both have the limit of this one.
#[utoipa::path(
    post, path = "/trainings/{training_id}/match", operation_id = "training_match", tag = "trainings",
    params(("training_id" = String, Path, description = "The Training.")),
    request_body = TrainingMatch,
    responses((status = 200, body = Submitted), (status = "default", body = Problem))
)]
pub(crate) async fn play_match(
    State(requests): State<Arc<Requests>>,
    Path(id): Path<String>,
    JsonBody(asked): JsonBody<TrainingMatch>,
) -> Answer<Submitted> {
    let TrainingMatch { run_id, model, other, other_model, pairs } = asked;
    let run = convert::id("run_id", &run_id)?;
    let id = convert::id("training_id", &id)?;
    let other = convert::id("other", &other)?;
    let (own, other) = requests
        .view(|machine| Ok::<_, Failure>((find(machine, &id)?, find(machine, &other)?)))
        .await??;
    let no_gate =
        || Failure::invalid("training_id", "has no gate, which says how matches are played");
    let gate = own.spec.gate.as_ref().ok_or_else(no_gate)?;
    let contestant = |field, training: &Training, model| {
        let digest = training
            .digest(model)
            .ok_or_else(|| Failure::invalid(field, format!("g{model} is not known")))?;
        let mut contestant = training
            .spec
            .gate
            .as_ref()
            .unwrap_or(gate)
            .model(format!("{}.g{model}", training.id), digest);
        contestant.limit = gate.contestant.limit;
        Ok::<_, Failure>(contestant)
    };
    let contestants =
        vec![contestant("model", &own, model)?, contestant("other_model", &other, other_model)?];
    let play = Play { seed: opening::seed_of(&run), ..gate.play.clone() };
    let mut tournament =
        TournamentSpec { contestants, play, pairs, has_duels: false, is_gauntlet: false };
    RunSpec::Tournament(tournament.clone()).validate()?;
    // The check refuses this variable, since callers may not set it.
    tournament.play.env.extend(own.spec.settings_variable());
    runs::submit_alone(&requests, run, own.queue.as_str(), RunSpec::Tournament(tournament), "")
        .await
}
