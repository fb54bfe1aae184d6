//! Gives the agents a queue for each WorkQueue, and shows its load in the status.

use std::collections::BTreeMap;
use std::time::Duration;

use kube::api::Api;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::Store;
use ringrift_client::ClientError;
use ringrift_crds::WorkQueue;
use ringrift_crds::condition::{ConditionType, Reason, State};
use ringrift_crds::queue::{StopPolicy, WorkQueueSpec, WorkQueueStatus};
use ringrift_spec::control::DEFAULT;
use ringrift_wire::manifest::number;
use ringrift_wire::problem::Code;
use ringrift_wire::tenancy::{NO_PRIORITY_CAP, Queue, QueueSettings, Queues, Set};
use serde_json::json;
use tracing::{debug, warn};

use crate::context::Context;
use crate::server::{self, FIELD_MANAGER, ServerError, name_of};
use crate::summary::{Summing, count, is_news, whole};

/// Time between two rounds.
const ROUND_PERIOD: Duration = Duration::from_secs(1);
/// Each queue renews its figures in one of so many rounds.
const FIGURES_ROUNDS: usize = 10;

/// Why a queue is not as its object says.
#[derive(Debug, thiserror::Error)]
enum QueueError {
    #[error("the request to the agents failed: {0}")]
    Agents(#[from] ClientError),
    #[error("the request to the API server failed: {0}")]
    Server(#[from] ServerError),
}

/// Keeps all queues of this installation. Returns only if the watch ends.
pub(crate) async fn keep(context: &Context) {
    let (objects, changes) = server::watch(Api::all(context.kube.clone()), None);
    let rounds = async {
        for number in (0..FIGURES_ROUNDS).cycle() {
            tokio::time::sleep(ROUND_PERIOD).await;
            if let Err(error) = round(context, &objects, number).await {
                debug!(%error, "cannot read the queues");
            }
        }
    };
    tokio::select! {
        () = server::follow(changes) => {}
        () = rounds => {}
    }
}

async fn round(
    context: &Context,
    objects: &Store<DeserializeGuard<WorkQueue>>,
    number: usize,
) -> Result<(), ClientError> {
    let mut objects: Vec<WorkQueue> =
        objects.state().iter().filter_map(|object| object.0.clone().ok()).collect();
    objects.retain(|it| {
        context.serves(&it.spec.cluster_name, it.status.as_ref().map(|status| &status.summary))
    });
    if objects.is_empty() {
        return Ok(());
    }
    objects.sort_by(|one, other| one.metadata.name.cmp(&other.metadata.name));
    let queues = context.agents.get::<Queues>("/queues").await?.queues;
    let queues: BTreeMap<&str, &Queue> =
        queues.iter().map(|queue| (queue.name.as_str(), queue)).collect();
    for (at, object) in objects.iter().enumerate() {
        let name = name_of(&object.metadata);
        if let Err(error) =
            look(context, object, queues.get(name).copied(), at % FIGURES_ROUNDS == number).await
        {
            warn!(name, %error, "reconciliation of a queue failed");
        }
    }
    Ok(())
}

/// `has_turn` is whether new figures alone are worth a write.
async fn look(
    context: &Context,
    object: &WorkQueue,
    queue: Option<&Queue>,
    has_turn: bool,
) -> Result<(), QueueError> {
    let api: Api<server::Metadata<WorkQueue>> = Api::all(context.kube.clone());
    let metadata = &object.metadata;
    let name = name_of(&object.metadata);
    let path = format!("/queues/{name}");
    let is_deleted = metadata.deletion_timestamp.is_some();
    let wanted = if is_deleted { QueueSettings::default() } else { settings(&object.spec) };
    let refusal = match (is_deleted, server::is_held(metadata)) {
        (true, false) => return Ok(()),
        (false, false) => return Ok(server::hold(&api, metadata, true).await?),
        (false, true) if queue.is_some_and(|queue| queue.all_settings() == wanted) => None,
        (false, true) => context.agents.put::<_, Set>(&path, &wanted.replacing(queue)).await.err(),
        (true, true) => {
            // The queue `default` is always there.
            let removed = match name {
                DEFAULT => context.agents.put::<_, Set>(&path, &wanted.replacing(queue)).await,
                _ => context.agents.delete::<_, Set>(&path, &()).await,
            };
            match removed.err().filter(|error| {
                error.problem().is_none_or(|problem| problem.code != Code::QueueUnknown)
            }) {
                None => return Ok(server::hold(&api, metadata, false).await?),
                refusal => refusal,
            }
        }
    };
    let (state, reason, message) = match refusal {
        Some(ClientError::Refused(problem)) if problem.code == Code::QueueInUse => {
            (State::Deleting, Reason::QueueInUse, problem.error)
        }
        Some(ClientError::Refused(problem)) if problem.code == Code::InvalidValue => {
            (State::Held, Reason::SpecRefused, problem.error)
        }
        Some(error) => return Err(error.into()),
        None if object.spec.stop_policy == StopPolicy::Hold => (
            State::Held,
            Reason::QueueHeld,
            "no item begins while spec.stopPolicy is Hold".to_owned(),
        ),
        None => (State::Active, Reason::AsExpected, "the agents have the queue".to_owned()),
    };
    let before = object.status.clone().unwrap_or_default();
    let mut summing = Summing::new(
        &before.summary,
        metadata.generation,
        state,
        reason,
        &message,
        context.clock.wall(),
    );
    summing.tell(ConditionType::Active, Some(state == State::Active));
    summing.summary.controller = Some(context.installation.name.clone());
    let (queued, held, milli) =
        queue.map_or((0, 0, 0), |queue| (queue.queued, queue.held, queue.gpu_milli));
    let gpu = if milli % 1_000 == 0 { (milli / 1_000).to_string() } else { format!("{milli}m") };
    let after = WorkQueueStatus {
        summary: summing.summary,
        queued: count(queued),
        running: count(held),
        gpu,
    };
    if is_news(&before.summary, &after.summary) || before != after && has_turn {
        server::write_status(&api, metadata, FIELD_MANAGER, &after).await?;
        context.metrics.status_written("workqueue");
    }
    Ok(())
}

fn settings(spec: &WorkQueueSpec) -> QueueSettings {
    QueueSettings {
        weight: whole(spec.weight),
        max_running: if spec.stop_policy == StopPolicy::Hold {
            Some(0)
        } else {
            spec.limits.running.map(whole)
        },
        max_queued: spec.limits.queued.map(whole),
        max_gpu_milli: number::milli(&json!(spec.limits.gpu)),
        max_priority: spec.limits.priority.map(whole).filter(|cap| *cap != NO_PRIORITY_CAP),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_priority_limit_becomes_the_cap_of_the_queue() {
        let cap = |spec| settings(&serde_json::from_value(spec).unwrap()).max_priority;
        assert_eq!(cap(json!({ "limits": { "priority": 40 } })), Some(40));
        assert_eq!(cap(json!({ "limits": { "priority": 100 } })), None);
        assert_eq!(cap(json!({})), None);
    }
}
