//! Keeps a new object off the pods whose image or values may be outdated, and finds the images that it got.
//!
//! Such runners are drained before the submission. They finish their tasks, and the loop of the pools then replaces their pods.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use ringrift_crds::condition::Reason;
use ringrift_wire::problem::Code;
use ringrift_wire::run::{Phase, RunStatus};
use ringrift_wire::tenancy::{Drain, Set};

use super::StageError;
use crate::context::Context;
use crate::origin::{Origin, Origins};
use crate::pools;
use crate::values::Values;

/// A short run can end before the kubelet has reported its pod. Its last status waits this long for the image.
const IMAGE_WAIT_MAX: Duration = Duration::from_secs(3);
/// A round of the pools takes less, unless the agents or the API server are away.
const ROUND_WAIT_MAX: Duration = Duration::from_secs(10);

/// A runner that an object must not use.
pub(super) type StaleRunner = (String, Arc<Origin>);

/// The runners of these pools that are stale for an object that has been ready to run since this time.
pub(super) async fn stale_runners(
    pools: [&Option<String>; 3],
    since: Timestamp,
    context: &Context,
) -> Result<Vec<StaleRunner>, StageError> {
    let mut stale = Vec::new();
    for pool in BTreeSet::from_iter(pools.into_iter().flatten()) {
        let runners = changeable(pool, context).await?;
        let namespace = pool.split(':').next().unwrap_or_default();
        let mut values = Values::default();
        values
            .read(namespace, runners.values().flat_map(|origin| &origin.sources).collect(), context)
            .await?;
        stale.extend(
            runners.into_iter().filter(|(_, origin)| {
                origin.is_stale(since, values.digest(&origin.sources, context))
            }),
        );
    }
    Ok(stale)
}

/// Waits while a pool has pods from an earlier version of its spec or its PodTemplate. `kubectl apply` may have changed those a
/// moment before it created the object, and the Deployment follows a few seconds later.
pub(super) async fn await_rollout(
    namespace: &str,
    pool: &str,
    cluster_id: &str,
    context: &Context,
) -> Result<(), StageError> {
    let present = |all: &Origins| {
        let runners = all.get(&format!("{namespace}:{pool}"))?;
        let live = runners.values().filter(|origin| origin.is_starting || origin.starts > 0);
        Some(BTreeSet::from_iter(live.filter_map(|origin| origin.inputs)))
    };
    let present = context.origins.borrow().as_ref().and_then(present).unwrap_or_default();
    if !present.is_empty()
        && let Some(wanted) = pools::inputs_now(namespace, pool, cluster_id, context).await
        && present != BTreeSet::from([wanted])
    {
        let text = format!(
            "the RunnerPool {pool} has changed, and still has earlier pods; `kubectl get rrp {pool}` shows its state"
        );
        return Err(StageError::Waits(Reason::RunnersStarting, text));
    }
    Ok(())
}

/// The runners of a pool as of the next round, unless none of them can be stale.
async fn changeable(
    pool: &str,
    context: &Context,
) -> Result<BTreeMap<String, Arc<Origin>>, StageError> {
    let mut origins = context.origins.subscribe();
    let is_fixed =
        |all: &Origins| all.get(pool).into_iter().flatten().all(|(_, origin)| origin.is_fixed());
    if origins.borrow_and_update().as_ref().is_some_and(is_fixed) {
        return Ok(BTreeMap::new());
    }
    context.pool_has_work.notify_one();
    if tokio::time::timeout(ROUND_WAIT_MAX, origins.changed()).await.is_err() {
        return Err(StageError::Waits(
            Reason::Submitting,
            "the controller is reading the pods of its pool".to_owned(),
        ));
    }
    Ok(origins.borrow().as_ref().and_then(|all| all.get(pool).cloned()).unwrap_or_default())
}

/// Replacing pods that are still starting would let a stream of new objects starve the pool.
pub(super) fn await_starts(stale: &[StaleRunner]) -> Result<(), StageError> {
    if stale.iter().all(|(_, origin)| !origin.is_starting) {
        return Ok(());
    }
    let text = "it needs new pods, and waits until the earlier pods of its pool have started";
    Err(StageError::Waits(Reason::RunnersStarting, text.to_owned()))
}

pub(super) async fn drain(stale: Vec<StaleRunner>, context: &Context) -> Result<(), StageError> {
    let reason = "its image or values may be outdated; a new pod follows when its tasks have ended"
        .to_owned();
    let drain = Drain { reason, deadline_seconds: None, leave: false };
    for (runner, _) in stale {
        match context.agents.put::<_, Set>(&format!("/nodes/{runner}/drain"), &drain).await {
            // Older agents cannot drain runners.
            Err(error) if error.problem().is_some_and(|it| it.code == Code::NotFound) => break,
            drained => drop(drained?),
        }
    }
    Ok(())
}

/// Adds the images that the agents have not been told yet.
pub(super) async fn with_images(mut run: RunStatus, context: &Context) -> RunStatus {
    let known = |all: &Option<Origins>| {
        let image = |runner: &String| {
            all.iter().flatten().find_map(|(_, it)| it.get(runner)?.image.clone())
        };
        Vec::from_iter(run.without_image.iter().filter_map(image))
    };
    let mut origins = context.origins.subscribe();
    if run.phase != Phase::Active && run.images.is_empty() && !run.without_image.is_empty() {
        drop(
            tokio::time::timeout(IMAGE_WAIT_MAX, origins.wait_for(|all| !known(all).is_empty()))
                .await,
        );
    }
    let found = known(&origins.borrow());
    for image in found {
        if !run.images.contains(&image) {
            run.images.push(image);
        }
    }
    run
}
