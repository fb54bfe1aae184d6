//! Keeps the pods of each RunnerPool: one Deployment, whose number of replicas follows the work.
//!
//! Once a second the controller tells the agents why pools lack runners, and gets the work of all pools in return. So the API
//! server sees a pool grow and shrink, and never a task.

mod deployment;
mod diagnosis;
mod event_watches;
mod plan;
mod preparation;
mod rota;
mod seen;
#[cfg(test)]
mod tests;
mod trouble;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use deployment::LABEL;
use event_watches::EventWatches;
use futures::StreamExt as _;
use k8s_openapi::api::core::v1::{PodTemplate, PodTemplateSpec};
use kube::api::{Api, Patch, PatchParams};
use kube::core::DeserializeGuard;
use kube::runtime::reflector::{ObjectRef, Store};
use plan::{Memory, Plan, Sight, Write};
use preparation::Preparations;
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::Reason;
use ringrift_wire::pool::{PodKeys, PoolLoad, PoolObstacles, Pools};
use seen::{DELETION_COST, SeenDeployment, SeenPod};
use serde_json::json;
use tracing::{debug, info, warn};
use trouble::Trouble;

use crate::agents_error;
use crate::context::{Context, PoolReport, PoolReports};
use crate::server::{self, FIELD_MANAGER, ServerError, in_time, name_of, namespace_of};
use crate::summary::is_news;

/// Time between two rounds, unless a run is submitted.
const ROUND_PERIOD: Duration = Duration::from_secs(1);
/// The shortest time between two rounds, however many runs are submitted.
const ROUND_PAUSE_MIN: Duration = Duration::from_millis(200);
/// Pools that are handled at the same time.
const POOLS_AT_ONCE_MAX: usize = 8;
/// Time between two readings of the keys that sign the tokens of pods.
const KEYS_PERIOD: Duration = Duration::from_secs(60);
/// Time between two statuses of a pool with the same state and reason, and between two tries of a call that was refused.
const CALM_PERIOD: Duration = Duration::from_secs(10);

struct Keeper<'a> {
    context: &'a Context,
    pools: Store<DeserializeGuard<RunnerPool>>,
    deployments: Store<SeenDeployment>,
    pods: Store<SeenPod>,
    events: EventWatches,
    /// By the uids of the pools.
    memories: BTreeMap<String, Memory>,
    obstacles: PoolObstacles,
    /// The cluster that got the keys, and when.
    keys_told: Option<(String, Duration)>,
}

/// Keeps all pools of this installation. Returns only if a watch ends.
pub(crate) async fn keep(context: &Context) {
    let (kube, namespace) = (&context.kube, context.settings.watch_namespace.as_deref());
    let (pools, of_pools) = server::watch(server::within(kube, namespace), None);
    let (deployments, of_deployments) = server::watch(server::within(kube, namespace), Some(LABEL));
    let (pods, of_pods) = server::watch(server::within(kube, namespace), Some(LABEL));
    let (events, memories, obstacles, keys_told) = Default::default();
    let keeper =
        Keeper { context, pools, deployments, pods, events, memories, obstacles, keys_told };
    tokio::select! {
        () = server::follow(of_pools) => {}
        () = server::follow(of_deployments) => {}
        () = server::follow(of_pods) => {}
        () = keeper.run() => {}
    }
}

impl Keeper<'_> {
    async fn run(mut self) {
        let filled = tokio::try_join!(
            self.pools.wait_until_ready(),
            self.deployments.wait_until_ready(),
            self.pods.wait_until_ready()
        );
        while filled.is_ok() {
            self.round().await;
            tokio::time::sleep(ROUND_PAUSE_MIN).await;
            let _is_due = tokio::time::timeout(
                ROUND_PERIOD - ROUND_PAUSE_MIN,
                self.context.pool_has_work.notified(),
            )
            .await;
        }
    }

    async fn round(&mut self) {
        let (Pools { cluster_id, pools: mut loads }, outage) =
            match self.context.agents.put("/pools", &self.obstacles).await {
                Ok(pools) => (pools, None),
                Err(error) if self.context.outage.is_brief(self.context.clock.monotonic()) => {
                    return debug!(%error, "cannot read the work of the pools");
                }
                Err(error) => (
                    Pools::default(),
                    Some(Trouble::new(agents_error::reason(&error), error.to_string())),
                ),
            };
        let mut pools: Vec<RunnerPool> =
            self.pools.state().iter().filter_map(|pool| pool.0.clone().ok()).collect();
        pools.retain(|pool| {
            let summary = pool.status.as_ref().map(|status| &status.summary);
            self.context.serves(&pool.spec.cluster_name, summary)
                && pool.metadata.deletion_timestamp.is_none()
        });
        // Without keys a runner ends after its start, and its pool shows that. Pools must still shrink.
        if !pools.is_empty()
            && outage.is_none()
            && let Err(error) = self.tell_keys(&cluster_id).await
        {
            warn!(%error, "cannot give the agents the keys of service accounts from /openid/v1/jwks");
        }
        let mut pods = self.pods_by_pool();
        if outage.is_none() {
            self.context.reports.send_replace(Arc::new(self.reports(&pods)));
        }
        let mut memories = std::mem::take(&mut self.memories);
        let mut sights = Vec::new();
        for pool in pools {
            let name = full_name(&pool);
            let object =
                ObjectRef::new(&deployment::name(&pool)).within(namespace_of(&pool.metadata));
            let memory = pool.metadata.uid.as_ref().and_then(|uid| memories.remove(uid));
            let memory = memory.unwrap_or_else(|| Memory::new(self.context.clock.monotonic()));
            let (load, pods) =
                (loads.remove(&name).unwrap_or_default(), pods.remove(&name).unwrap_or_default());
            let deployment = self.deployments.get(&object);
            sights.push((Sight { deployment, pool, pods, load, outage: outage.clone() }, memory));
        }
        let served = sights.iter().flat_map(|(sight, _)| &sight.pods);
        self.events.adjust(self.context, &self.pods, &served.map(Arc::as_ref).collect::<Vec<_>>());
        let looks = sights.into_iter().map(|(sight, memory)| {
            look(self.context, sight, memory, &self.events.preparations, &cluster_id)
        });
        let looked: Vec<_> =
            futures::stream::iter(looks).buffer_unordered(POOLS_AT_ONCE_MAX).collect().await;
        let mut troubles = missing(loads);
        for (pool, memory, trouble) in looked {
            troubles.extend(trouble.map(|trouble| (full_name(&pool), trouble)));
            self.memories.insert(pool.metadata.uid.unwrap_or_default(), memory);
        }
        self.context.metrics.pools_seen(troubles.values().map(|trouble| trouble.reason));
        self.obstacles = trouble::obstacles(&troubles);
    }

    /// The obstacles that the agents have just been told, and the recent kills.
    fn reports(&self, pods: &BTreeMap<String, Vec<Arc<SeenPod>>>) -> PoolReports {
        let mut reports = PoolReports::new();
        for (pool, obstacle) in &self.obstacles.obstacles {
            let obstacle = Some(obstacle.reason.clone());
            reports.insert(pool.clone(), PoolReport { obstacle, kill: None });
        }
        for (pool, pods) in pods {
            if let Some(kill) = diagnosis::recent_kill(pods, self.context.clock.wall()) {
                reports.entry(pool.clone()).or_default().kill = Some((kill.reason, kill.message));
            }
        }
        reports
    }

    /// The pods that are not being deleted, by the [`full_name`] of their pool.
    fn pods_by_pool(&self) -> BTreeMap<String, Vec<Arc<SeenPod>>> {
        let mut pods: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for pod in
            self.pods.state().into_iter().filter(|pod| pod.metadata.deletion_timestamp.is_none())
        {
            pods.entry(format!("{}:{}", namespace_of(&pod.metadata), pod.pool))
                .or_default()
                .push(pod);
        }
        pods
    }

    /// Gives the agents the keys with which they check the tokens of runners.
    async fn tell_keys(
        &mut self,
        cluster_id: &str,
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        let now = self.context.clock.monotonic();
        if self
            .keys_told
            .as_ref()
            .is_some_and(|(told, at)| told == cluster_id && now.saturating_sub(*at) < KEYS_PERIOD)
        {
            return Ok(());
        }
        let mut request = axum::http::Request::new(Vec::new());
        *request.uri_mut() = axum::http::Uri::from_static("/openid/v1/jwks");
        let keys: PodKeys = in_time(self.context.kube.request(request)).await?;
        self.context.agents.put::<_, PodKeys>("/pools/keys", &keys).await?;
        self.keys_told = Some((cluster_id.to_owned(), now));
        Ok(())
    }
}

/// The name of a pool among the agents, such as `lab:gpu`.
fn full_name(pool: &RunnerPool) -> String {
    format!("{}:{}", namespace_of(&pool.metadata), name_of(&pool.metadata))
}

/// The troubles of pools that have runs and no object.
fn missing(loads: BTreeMap<String, PoolLoad>) -> BTreeMap<String, Trouble> {
    let trouble = Trouble::new(
        Reason::PoolMissing,
        "no RunnerPool of this name is served by this installation; create it",
    );
    loads
        .into_iter()
        .filter(|(_, load)| load.runs > 0)
        .map(|(name, _)| (name, trouble.clone()))
        .collect()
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
) -> (RunnerPool, Memory, Option<Trouble>) {
    let now = context.clock.monotonic();
    let plan = plan::plan(&sight, &mut memory, now);
    let pool = &sight.pool;
    let pools = server::beside::<RunnerPool>(&context.kube, &pool.metadata);
    // The first status claims the pool for this installation.
    let is_ours = pool.status.as_ref().is_some_and(|status| status.summary.controller.is_some());
    if is_ours && !memory.refusal.as_ref().is_some_and(|(at, _)| is_recent(*at, now)) {
        let applied = scale(context, &sight, &plan, &mut memory, cluster_id).await;
        memory.refusal = applied.err().map(|trouble| (now, trouble));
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
    let pool = &sight.pool;
    let runner = deployment::RunnerSetup {
        image: &context.settings.pools.runner_image,
        agents: context.settings.agents.join(","),
        authorities: &context.authorities,
        cluster_id,
        log_format: context.settings.log_format.to_string(),
    };
    // A pool whose PodTemplate has gone must still give its GPUs back.
    let base = base(context, pool, memory).await;
    let wanted = base.as_ref().ok().filter(|_| sight.outage.is_none());
    let (whole, digests) =
        wanted.map(|base| deployment::build(pool, base.clone(), &runner, plan.replicas)).unzip();
    if let Some(write) = plan::write(sight, plan, memory, digests) {
        if (1..sight.replicas()).contains(&plan.replicas) {
            mark_busy(context, sight).await.map_err(trouble::refusal)?;
        }
        let deployments: Api<SeenDeployment> =
            Api::namespaced(context.kube.clone(), namespace_of(&pool.metadata));
        let (name, how) = (deployment::name(pool), PatchParams::apply(FIELD_MANAGER));
        let replicas = Patch::Merge(json!({ "spec": { "replicas": plan.replicas } }));
        let written = match write {
            Write::Replicas => in_time(deployments.patch(&name, &how, &replicas)).await,
            Write::Whole => {
                let whole = Patch::Apply(whole.unwrap_or_default());
                let applied = in_time(deployments.patch(&name, &how.clone().force(), &whole)).await;
                if applied.is_err() && plan::scales_after_refusal(sight, plan) {
                    in_time(deployments.patch(&name, &how, &replicas))
                        .await
                        .map_err(trouble::refusal)?;
                }
                applied
            }
        };
        let written = written.map_err(trouble::refusal)?;
        if write == Write::Whole {
            memory.template = Some(written.template);
        }
        info!(pool = full_name(pool), replicas = plan.replicas, ?write, "deployment written");
    }
    base.map(drop)
}

/// The content of the pool's PodTemplate; `None` if it names none.
async fn base(
    context: &Context,
    pool: &RunnerPool,
    memory: &mut Memory,
) -> Result<Option<PodTemplateSpec>, Trouble> {
    let Some(name) = &pool.spec.pod_template_name else {
        return Ok(None);
    };
    let now = context.clock.monotonic();
    let is_fresh = |(at, base): &&(Duration, PodTemplate)| {
        name == name_of(&base.metadata) && is_recent(*at, now)
    };
    if let Some((_, base)) = memory.base.as_ref().filter(is_fresh) {
        return Ok(base.template.clone());
    }
    let text =
        server::text_of::<PodTemplate>(&context.kube, namespace_of(&pool.metadata), name).await;
    let template = deployment::template(name, &text.map_err(trouble::refusal)?)?;
    Ok(memory.base.insert((now, template)).1.template.clone())
}

/// Lets Kubernetes delete idle pods first. A busy pod that it deletes anyway gives its items back, so the pool
/// shrinks even if a pod has gone or a policy refuses its mark. After a passing error of the API server, it tries again.
async fn mark_busy(context: &Context, sight: &Sight) -> Result<(), ServerError> {
    let pods: Api<SeenPod> =
        Api::namespaced(context.kube.clone(), namespace_of(&sight.pool.metadata));
    for pod in &sight.pods {
        let is_busy = sight.held_by(pod) > Some(0);
        if pod.is_marked != is_busy {
            let cost = if is_busy { "1" } else { "0" };
            let patch =
                Patch::Merge(json!({ "metadata": { "annotations": { DELETION_COST: cost } } }));
            let name = name_of(&pod.metadata);
            let marked = in_time(pods.patch_metadata(name, &PatchParams::default(), &patch)).await;
            if let Err(error) = marked {
                let Some(refusal) = error.refusal() else { return Err(error) };
                warn!(pod = name, refusal, "a pod has gone or refuses its deletion cost");
            }
        }
    }
    Ok(())
}
