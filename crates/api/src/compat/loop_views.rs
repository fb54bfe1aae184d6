//! The original's routes for training, improvement, analytics and data. They are views of Trainings and of the catalog.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_core::id::NodeId;
use ringrift_core::training::{Training, training_priority};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::optimization::LoopStarted;
use ringrift_wire::problem::Problem;
use ringrift_wire::training::StartTraining;
use ringrift_wire::training::views::{
    AnalyticsQuery, DataManifest, Epoch, GameAnalytics, GameFigures, HeldData, PriorityQuery,
    PriorityReply, SyncStatus, TrainingJobs, TrainingMetrics, TriggerQuery, TriggerReply,
};

use crate::AppState;
use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;
use crate::v1::trainings;

/// Models of each Training whose losses are shown.
const EPOCHS_MAX: usize = 20;
/// New games that the legacy orchestrator needs for a training, however long it has waited.
const LEGACY_GAMES_MIN: u64 = 1_000;

/// Starts a Training, as `POST /trainings` does.
#[utoipa::path(
    post, path = "/training/start", operation_id = "training_job_start", tag = "trainings",
    request_body = StartTraining,
    responses((status = 200, body = LoopStarted), (status = "default", body = Problem))
)]
pub(crate) async fn start_training(
    app: State<AppState>,
    start: JsonBody<StartTraining>,
) -> Answer<LoopStarted> {
    let Json(started) = trainings::start(app, start).await?;
    Ok(Json(LoopStarted { success: true, job_id: started.training_id }))
}

/// Starts a Training, as `POST /trainings` does.
#[utoipa::path(
    post, path = "/improvement/start", operation_id = "improvement_start", tag = "trainings",
    request_body = StartTraining,
    responses((status = 200, body = LoopStarted), (status = "default", body = Problem))
)]
pub(crate) async fn start_improvement(
    app: State<AppState>,
    start: JsonBody<StartTraining>,
) -> Answer<LoopStarted> {
    start_training(app, start).await
}

/// All Trainings.
#[utoipa::path(
    get, path = "/training/status", operation_id = "training_jobs", tag = "trainings",
    responses((status = 200, body = TrainingJobs), (status = "default", body = Problem))
)]
pub(crate) async fn trainings(requests: State<Arc<Requests>>) -> Answer<TrainingJobs> {
    Ok(Json(TrainingJobs { success: true, jobs: trainings::list(requests).await?.0.trainings }))
}

/// All Trainings.
#[utoipa::path(
    get, path = "/improvement/status", operation_id = "improvement_jobs", tag = "trainings",
    responses((status = 200, body = TrainingJobs), (status = "default", body = Problem))
)]
pub(crate) async fn improvements(requests: State<Arc<Requests>>) -> Answer<TrainingJobs> {
    trainings(requests).await
}

async fn of_each<T>(
    requests: &Requests,
    view: impl Fn(&Training) -> T,
) -> Result<BTreeMap<String, T>, Failure> {
    let all = requests.view(|machine| machine.trainings().clone()).await?;
    Ok(all.iter().map(|(id, training)| (id.to_string(), view(training))).collect())
}

/// The losses of the newest models.
#[utoipa::path(
    get, path = "/training/metrics", operation_id = "training_metrics", tag = "trainings",
    responses((status = 200, body = TrainingMetrics), (status = "default", body = Problem))
)]
pub(crate) async fn metrics(State(requests): State<Arc<Requests>>) -> Answer<TrainingMetrics> {
    let epochs = |training: &Training| {
        let models =
            training.numbered().rev().filter(|(_, it)| it.model.is_some()).take(EPOCHS_MAX);
        let mut epochs = Vec::from_iter(models.map(|(epoch, it)| {
            let [loss, holdout_loss] = it.losses();
            Epoch { epoch, loss, holdout_loss }
        }));
        epochs.reverse();
        epochs
    };
    Ok(Json(TrainingMetrics { configs: of_each(&requests, epochs).await? }))
}

/// The games of the Trainings in the last hours.
#[utoipa::path(
    get, path = "/games/analytics", operation_id = "games_analytics", tag = "trainings",
    params(AnalyticsQuery),
    responses((status = 200, body = GameAnalytics), (status = "default", body = Problem))
)]
pub(crate) async fn analytics(
    State(requests): State<Arc<Requests>>,
    UrlQuery(AnalyticsQuery { hours }): UrlQuery<AnalyticsQuery>,
) -> Answer<GameAnalytics> {
    let period_hours = Some(hours.unwrap_or(24.0)).filter(|hours| *hours > 0.0);
    let period_hours = period_hours.ok_or_else(|| Failure::invalid("hours", "must be above 0"))?;
    let period = convert::span("hours", period_hours * 3_600.0)?;
    let now = requests.replica()?.next_moment();
    let figures = |training: &Training| {
        let recent = training
            .generations
            .iter()
            .rev()
            .take_while(|it| it.lesson.is_none_or(|it| now.since(it.begun) <= period));
        let (games, positions) = recent
            .flat_map(|it| &it.played)
            .fold((0, 0), |sums, it| (sums.0 + it.games, sums.1 + it.positions));
        let avg_length = (games > 0).then(|| positions as f64 / games as f64);
        GameFigures { games, avg_length, throughput_per_hour: games as f64 / period_hours }
    };
    let configs = of_each(&requests, figures).await?;
    Ok(Json(GameAnalytics {
        period_hours,
        total_games: configs.values().map(|it| it.games).sum(),
        configs,
    }))
}

/// Whether a training is due, by the rule of Trainings in free order.
#[utoipa::path(
    get, path = "/training/trigger", operation_id = "training_trigger", tag = "trainings",
    params(TriggerQuery),
    responses((status = 200, body = TriggerReply), (status = "default", body = Problem))
)]
pub(crate) async fn trigger(
    State(app): State<AppState>,
    UrlQuery(query): UrlQuery<TriggerQuery>,
) -> Answer<TriggerReply> {
    let trigger = convert::training::trigger(query.when())?;
    let time =
        convert::span("hours_since_last_training", query.hours_since_last_training * 3_600.0)?;
    let games = query.games_available;
    if app.port.legacy.is_some() && query.games_min.is_none() && query.hours_max.is_none() {
        let hours = query.hours_since_last_training;
        let hours_min = query.when().hours_min;
        return Ok(Json(TriggerReply {
            should_train: games >= LEGACY_GAMES_MIN && hours >= hours_min,
            reason: format!("{games} of {LEGACY_GAMES_MIN} games, {hours} of {hours_min} hours"),
        }));
    }
    Ok(Json(TriggerReply {
        should_train: trigger.is_due(games, time),
        reason: trigger.figures(games, time),
    }))
}

/// The priority of a node for a training, by the rule with which Trainings choose one.
#[utoipa::path(
    get, path = "/training/priority", operation_id = "training_priority", tag = "trainings",
    params(PriorityQuery),
    responses((status = 200, body = PriorityReply), (status = "default", body = Problem))
)]
pub(crate) async fn priority(UrlQuery(query): UrlQuery<PriorityQuery>) -> Answer<PriorityReply> {
    let PriorityQuery { gpu_type, memory_gb, current_load, has_training_data } = query;
    for (field, value) in [("memory_gb", memory_gb), ("current_load", current_load)] {
        if !(0.0..f64::INFINITY).contains(&value) {
            return Err(Failure::invalid(field, format!("must be 0 or more, but is {value}")));
        }
    }
    Ok(Json(PriorityReply {
        priority: training_priority(&gpu_type, memory_gb, current_load, has_training_data),
    }))
}

/// Whether blobs are being copied. The leader begins that by itself.
#[utoipa::path(
    get, path = "/sync/status", operation_id = "sync_status", tag = "data",
    responses((status = 200, body = SyncStatus), (status = "default", body = Problem))
)]
pub(crate) async fn sync_status(State(app): State<AppState>) -> Answer<SyncStatus> {
    let catalog = app.requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let pending = catalog.endangered(&app.port.data.alive()).count();
    Ok(Json(SyncStatus { sync_in_progress: pending > 0, pending, lost: catalog.lost().len() }))
}

async fn manifest(
    requests: &Requests,
    is_wanted: impl Fn(&NodeId) -> bool,
) -> Answer<DataManifest> {
    let catalog = requests.view(|machine| Arc::clone(machine.catalog())).await?;
    let mut nodes = BTreeMap::<&NodeId, HeldData>::new();
    for blob in catalog.blobs().values() {
        for node in blob.holders.iter().filter(|node| is_wanted(node)) {
            let held = nodes.entry(node).or_default();
            *held =
                HeldData { blobs: held.blobs + 1, bytes: held.bytes.saturating_add(blob.bytes) };
        }
    }
    Ok(Json(DataManifest {
        nodes: nodes.into_iter().map(|(node, held)| (node.to_string(), held)).collect(),
    }))
}

/// The blobs of the replica that replies.
#[utoipa::path(
    get, path = "/data_manifest", operation_id = "data_manifest", tag = "data",
    responses((status = 200, body = DataManifest), (status = "default", body = Problem))
)]
pub(crate) async fn own_manifest(State(requests): State<Arc<Requests>>) -> Answer<DataManifest> {
    manifest(&requests, |node| *node == requests.node_id).await
}

/// The blobs of each node.
#[utoipa::path(
    get, path = "/cluster_data_manifest", operation_id = "cluster_data_manifest", tag = "data",
    responses((status = 200, body = DataManifest), (status = "default", body = Problem))
)]
pub(crate) async fn cluster_manifest(
    State(requests): State<Arc<Requests>>,
) -> Answer<DataManifest> {
    manifest(&requests, |_any| true).await
}
