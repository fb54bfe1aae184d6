//! One look at a pool: writes its Deployment and its status.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use kube::api::{Api, Patch, PatchParams};
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::Reason;
use serde_json::json;
use tokio::sync::Semaphore;
use tracing::{debug, info, warn};

use super::plan::{self, Memory, Plan, Sight, Write};
use super::preparation::Preparations;
use super::seen::{DELETION_COST, SeenDeployment, SeenPod};
use super::trouble::{self, Trouble};
use super::{deployment, diagnosis, full_name, template};
use crate::context::Context;
use crate::server::bare::Bare;
use crate::server::{self, FIELD_MANAGER, ServerError, in_time, name_of, namespace_of};
use crate::summary::is_news;

/// Pools of one namespace that are handled at the same time.
const POOLS_OF_NAMESPACE_MAX: usize = 8;
/// The same for all namespaces together. Each look takes a connection.
pub(super) const POOLS_AT_ONCE_MAX: usize = 64;
/// Time between two statuses of a pool with the same state and reason, and between two tries of a call that was refused.
const CALM_PERIOD: Duration = Duration::from_secs(10);

/// A pool after a look, with its trouble.
pub(super) type Looked = (RunnerPool, Memory, Option<Trouble>);

/// The data that all looks of a round share.
#[derive(Clone)]
pub(super) struct Round {
    pub(super) context: Arc<Context>,
    pub(super) preparations: Arc<Preparations>,
    /// It has [`POOLS_AT_ONCE_MAX`] permits for all rounds together.
    pub(super) permits: Arc<Semaphore>,
    pub(super) cluster_id: String,
}

impl Round {
    /// Looks at the pools of one namespace.
    pub(super) async fn look_at(self, pools: Vec<(Sight, Memory)>) -> Vec<Looked> {
        let mut looks = Vec::new();
        for (sight, memory) in pools {
            looks.push(async {
                let _permit = self.permits.acquire().await;
                look(&self.context, sight, memory, &self.preparations, &self.cluster_id).await
            });
        }
        futures::stream::iter(looks).buffer_unordered(POOLS_OF_NAMESPACE_MAX).collect().await
    }
}

/// Whether less than a [`CALM_PERIOD`] has passed since a time.
fn is_recent(time: Duration, now: Duration) -> bool {
    now.saturating_sub(time) < CALM_PERIOD
}

/// Scales one pool and writes its status. Returns its trouble.
async fn look(
    context: &Context,
    sight: Sight,
    mut memory: Memory,
    preparations: &Preparations,
    cluster_id: &str,
) -> Looked {
    let now = context.clock.monotonic();
    let plan = plan::plan(&sight, &mut memory, now);
    let pool = &sight.pool;
    let pools = server::beside::<RunnerPool>(&context.kube, &pool.metadata);
    // The first status claims the pool for this installation.
    let is_ours = pool.status.as_ref().is_some_and(|status| status.summary.controller.is_some());
    if is_ours {
        memory.recorder.record(&sight, context).await;
    }
    if is_ours && !memory.refusal.as_ref().is_some_and(|(at, _)| is_recent(*at, now)) {
        let applied = scale(context, &sight, &plan, &mut memory, cluster_id).await;
        // The pause counts from the end of the calls, or timeouts would use it up.
        memory.refusal = applied.err().map(|trouble| (context.clock.monotonic(), trouble));
    }
    let mut trouble = memory
        .refusal
        .as_ref()
        .map(|(_, it)| it.clone())
        .or_else(|| diagnosis::diagnose(&sight, &plan, preparations, context.clock.wall()));
    if let Some(trouble) = trouble.as_mut().filter(|trouble| trouble.reason == Reason::KueueWaiting)
    {
        if !memory.of_kueue.as_ref().is_some_and(|(at, _)| is_recent(*at, now)) {
            memory.of_kueue =
                diagnosis::ask_kueue(&context.kube, &sight).await.map(|words| (now, words));
        }
        trouble.message.extend(memory.of_kueue.iter().flat_map(|(_, words)| [": ", words]));
    }
    let before = pool.status.clone().unwrap_or_default();
    let mut after = plan::status(&sight, &plan, trouble.as_ref(), context.clock.wall());
    after.summary.controller = Some(context.installation.name.clone());
    let written = if plan.is_forsaken {
        server::delete(&pools, &pool.metadata).await
    } else if is_news(&before.summary, &after.summary)
        || before != after && !is_recent(memory.written, now)
    {
        memory.written = now;
        context.metrics.status_written("runnerpool");
        server::write_status(&pools, &pool.metadata, FIELD_MANAGER, &after).await
    } else {
        Ok(())
    };
    if let Err(error) = written {
        debug!(pool = full_name(pool), %error, "cannot write a pool");
        // A pool without a status gets no pods, so its objects must say why.
        if !is_ours && error.refusal().is_some() && !error.is_outdated() {
            trouble = Some(Trouble::new(Reason::ApiServerRefused, error.to_string()));
        }
    }
    (sight.pool, memory, trouble)
}

/// Writes the Deployment if it differs from the plan.
async fn scale(
    context: &Context,
    sight: &Sight,
    plan: &Plan,
    memory: &mut Memory,
    cluster_id: &str,
) -> Result<(), Trouble> {
    let plan = &replace_drained(context, sight, *plan, memory).await;
    let pool = &sight.pool;
    let runner = deployment::RunnerSetup {
        image: &context.settings.pools.runner_image,
        agents: context.settings.agents.join(","),
        authorities: &context.authorities,
        cluster_id,
        log_format: context.settings.log_format.to_string(),
        defaults: context.settings.pools.pods.clone(),
    };
    // A pool whose PodTemplate has gone must still give its GPUs back.
    let is_in_use = sight.load.runs > 0 || sight.replicas() > 0;
    let base = template::of(context, pool, sight.is_automatic(), is_in_use, &mut memory.base).await;
    let wanted = if sight.outage.is_none() { base.as_ref().ok() } else { None };
    let (whole, digests) =
        wanted.map(|base| deployment::build(pool, base.clone(), &runner, plan.replicas)).unzip();
    if let Some(write) = plan::write(sight, plan, memory, digests) {
        if (1..sight.replicas()).contains(&plan.replicas) {
            mark_busy(context, sight).await.map_err(trouble::refusal)?;
        }
        if let Some(whole) = &whole
            && (plan.replicas > sight.replicas() || write == Write::Whole && plan.replicas > 0)
        {
            memory.recorder.prepare(sight, &deployment::sources(whole), context).await;
        }
        let deployments: Api<Bare<SeenDeployment>> =
            Api::namespaced(context.kube.clone(), namespace_of(&pool.metadata));
        let name = deployment::name(pool);
        let how = PatchParams::apply(FIELD_MANAGER);
        let replicas = Patch::Merge(json!({ "spec": { "replicas": plan.replicas } }));
        let written = match write {
            Write::Replicas => in_time(deployments.patch(&name, &how, &replicas)).await,
            Write::Whole => {
                let whole = Patch::Apply(whole.unwrap_or_default());
                let applied = in_time(deployments.patch(&name, &how.clone().force(), &whole)).await;
                if applied.is_err() && plan::shrinks(sight, plan) {
                    in_time(deployments.patch(&name, &how, &replicas))
                        .await
                        .map_err(trouble::refusal)?;
                }
                applied
            }
        };
        let Bare(written) = written.map_err(trouble::refusal)?;
        if write == Write::Whole {
            memory.template = Some(written.template);
        }
        info!(pool = full_name(pool), replicas = plan.replicas, ?write, "deployment written");
    }
    base.map(drop)
}

/// Deletes drained pods that are idle. If a role or a policy forbids that, the pool goes through zero pods once all are idle.
async fn replace_drained(
    context: &Context,
    sight: &Sight,
    plan: Plan,
    memory: &mut Memory,
) -> Plan {
    let pods = server::beside::<SeenPod>(&context.kube, &sight.pool.metadata);
    let idle = Vec::from_iter(sight.drained().filter(|pod| sight.held_by(pod) < Some(1)));
    let sources = BTreeSet::from_iter(idle.iter().flat_map(|pod| &pod.origin.sources).cloned());
    memory.recorder.prepare(sight, &sources, context).await;
    for pod in idle {
        if let Err(error) = server::delete(&pods, &pod.metadata).await {
            debug!(pod = name_of(&pod.metadata), %error, "cannot delete a drained pod");
            let is_forbidden = error.refusal().is_some() && !error.is_outdated();
            return if is_forbidden && plan.busy == 0 {
                Plan { replicas: 0, ..plan }
            } else {
                plan
            };
        }
    }
    plan
}

/// Lets Kubernetes delete pods without a working GPU first, and then idle ones. A busy pod that it deletes anyway gives its
/// items back, so the pool shrinks even if a pod has gone or a policy refuses its mark. After a passing error of the API
/// server, it tries again.
async fn mark_busy(context: &Context, sight: &Sight) -> Result<(), ServerError> {
    let pods = server::beside::<SeenPod>(&context.kube, &sight.pool.metadata);
    for pod in &sight.pods {
        let is_busy = sight.held_by(pod) > Some(0);
        let cost = if is_busy { 1 } else { -i32::from(sight.gpu_fault_of(pod).is_some()) };
        if pod.deletion_cost != cost {
            let annotations = json!({ DELETION_COST: cost.to_string() });
            let patch = Patch::Merge(json!({ "metadata": { "annotations": annotations } }));
            let name = name_of(&pod.metadata);
            let marked = in_time(pods.patch(name, &PatchParams::default(), &patch)).await;
            if let Err(error) = marked {
                let Some(refusal) = error.refusal() else { return Err(error) };
                warn!(pod = name, refusal, "a pod has gone or refuses its deletion cost");
            }
        }
    }
    Ok(())
}
