//! The queues of tenants, and their settings.

use std::collections::BTreeSet;
use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::Command;
use ringrift_core::id::QueueName;
use ringrift_core::machine::Machine;
use ringrift_core::queue::tenant;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::Problem;
use ringrift_wire::tenancy::{NO_PRIORITY_CAP, Queue, QueueSettings, Queues, Set, SetOutcome};

use super::commit_setting;
use super::isolation::{may_see, own_namespace};
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// All queues with their settings and what they hold.
#[utoipa::path(
    get, path = "/queues", operation_id = "queues", tag = "queues",
    responses((status = 200, body = Queues), (status = "default", body = Problem))
)]
pub(crate) async fn queues(State(requests): State<Arc<Requests>>) -> Answer<Queues> {
    let queues = requests.view(|machine| {
        let mut queues = all_queues(machine);
        if own_namespace().is_some() {
            let used = BTreeSet::from_iter(
                machine
                    .runs()
                    .filter(|run| may_see(machine, &run.id))
                    .map(|run| run.queue.as_str()),
            );
            queues.retain(|it| used.contains(it.name.as_str()));
        }
        queues
    });
    Ok(Json(Queues { queues: queues.await? }))
}

pub(crate) fn all_queues(machine: &Machine) -> Vec<Queue> {
    let queues = machine.queues().into_iter();
    queues
        .map(|(name, (settings, load))| {
            let tenant::QueueSettings {
                weight,
                max_running,
                max_queued,
                max_gpu_milli,
                max_priority,
            } = settings;
            Queue {
                name: name.to_string(),
                settings: QueueSettings {
                    weight,
                    max_running,
                    max_queued,
                    max_gpu_milli,
                    max_priority: None,
                },
                max_priority: max_priority.map(u32::from),
                queued: load.queued,
                held: load.held,
                gpu_milli: load.gpu_milli,
            }
        })
        .collect()
}

/// Makes a queue or changes its settings.
#[utoipa::path(
    put, path = "/queues/{name}", operation_id = "queue_set", tag = "queues",
    params(("name" = String, Path, description = "The queue.")),
    request_body = QueueSettings,
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn set_queue(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
    JsonBody(settings): JsonBody<QueueSettings>,
) -> Answer<Set> {
    let QueueSettings { weight, max_running, max_queued, max_gpu_milli, max_priority } = settings;
    let queue: QueueName = convert::id("name", &name)?;
    let max_priority = match max_priority {
        // Released clients write back the settings that they read, which lack the cap.
        None => requests.view(|machine| machine.queues().get(&queue)?.0.max_priority).await?,
        Some(NO_PRIORITY_CAP) => None,
        // The machine refuses a cap that is too large, and names the range.
        Some(cap) => Some(u8::try_from(cap).unwrap_or(u8::MAX)),
    };
    let settings =
        tenant::QueueSettings { weight, max_running, max_queued, max_gpu_milli, max_priority };
    commit_setting(&requests, Command::SetQueue { queue, settings }, name, SetOutcome::Set).await
}

/// Removes a queue that holds nothing.
#[utoipa::path(
    delete, path = "/queues/{name}", operation_id = "queue_remove", tag = "queues",
    params(("name" = String, Path, description = "The queue.")),
    responses((status = 200, body = Set), (status = "default", body = Problem))
)]
pub(crate) async fn remove_queue(
    State(requests): State<Arc<Requests>>,
    Path(name): Path<String>,
) -> Answer<Set> {
    let queue = convert::id("name", &name)?;
    commit_setting(&requests, Command::RemoveQueue { queue }, name, SetOutcome::Removed).await
}
