//! Keeps the pods of each RunnerPool: one Deployment, whose number of replicas follows the work.
//!
//! Once a second the controller tells the agents why pools lack runners, and gets the work of all pools in return. So the API
//! server sees a pool grow and shrink, and never a task.

mod deployment;
mod diagnosis;
mod event_watches;
mod lanes;
mod layers;
mod look;
mod plan;
mod preparation;
mod recording;
mod rota;
mod seen;
mod template;
#[cfg(test)]
mod tests;
mod trouble;

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use deployment::LABEL;
use event_watches::EventWatches;
use kube::core::DeserializeGuard;
use kube::runtime::reflector::{ObjectRef, Store};
use lanes::Lanes;
use look::{Looked, POOLS_AT_ONCE_MAX, Round};
use plan::{Memory, Sight};
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::Reason;
use ringrift_spec::resources::pool::runner;
use ringrift_wire::pool::{PodKeys, PoolLoad, PoolObstacles, Pools, RunnerImages};
use ringrift_wire::tenancy::Set;
use seen::{SeenDeployment, SeenPod};
pub(crate) use template::inputs_now;
use tokio::sync::Semaphore;
use tracing::{debug, warn};
use trouble::Trouble;

use crate::agents_error;
use crate::context::{Context, PoolReport, PoolReports};
use crate::origin::{Origin, Origins};
use crate::server::{self, name_of, namespace_of};

/// Time between two rounds, unless a run is submitted.
const ROUND_PERIOD: Duration = Duration::from_secs(1);
/// The shortest time between two rounds, however many runs are submitted.
const ROUND_PAUSE_MIN: Duration = Duration::from_millis(200);
/// Time between two readings of the keys that sign the tokens of pods.
const KEYS_PERIOD: Duration = Duration::from_secs(60);

struct Keeper<'a> {
    context: &'a Arc<Context>,
    pools: Store<DeserializeGuard<RunnerPool>>,
    deployments: Store<SeenDeployment>,
    pods: Store<SeenPod>,
    events: EventWatches,
    lanes: Lanes<Vec<Looked>>,
    permits: Arc<Semaphore>,
    /// By the uids of the pools. A look has the memory of its pool until it ends.
    memories: BTreeMap<String, Memory>,
    /// The result of the last look at each pool, by its [`full_name`].
    troubles: BTreeMap<String, Trouble>,
    obstacles: PoolObstacles,
    /// The cluster that got the keys, and when.
    keys_told: Option<(String, Duration)>,
}

/// Keeps all pools of this installation. Returns only if a watch ends.
pub(crate) async fn keep(context: &Arc<Context>) {
    let kube = &context.kube;
    let namespace = context.settings.watch_namespace.as_deref();
    let (pools, of_pools) = server::watch(server::within(kube, namespace), None);
    let (deployments, of_deployments) = server::watch(server::within(kube, namespace), Some(LABEL));
    let (pods, of_pods) = server::watch(server::within(kube, namespace), Some(LABEL));
    let lanes = Lanes::new();
    let permits = Arc::new(Semaphore::new(POOLS_AT_ONCE_MAX));
    let keeper = Keeper {
        context,
        pools,
        deployments,
        pods,
        events: Default::default(),
        lanes,
        permits,
        memories: Default::default(),
        troubles: Default::default(),
        obstacles: Default::default(),
        keys_told: Default::default(),
    };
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
        let all_pods = self.pods_by_pool();
        self.context.origins.send_replace(Some(origins(&all_pods)));
        let mut pods = all_pods.clone();
        for of_pool in pods.values_mut() {
            of_pool.retain(|pod| pod.metadata.deletion_timestamp.is_none());
        }
        let (Pools { cluster_id, pools: mut loads, self_service, unconfirmed }, outage) =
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
        self.context.unconfirmed.send_replace(unconfirmed);
        // Without keys a runner ends after its start, and its pool shows that. Pools must still shrink.
        if (!pools.is_empty() || self_service || self.context.settings.self_service.is_some())
            && outage.is_none()
            && let Err(error) = self.tell_keys(&cluster_id).await
        {
            warn!(%error, "cannot give the agents the keys of service accounts from /openid/v1/jwks");
        }
        self.end_drains(&loads, &all_pods).await;
        let images = wanted_images(&loads, &pods);
        if !images.images.is_empty()
            && let Err(error) =
                self.context.agents.put::<_, RunnerImages>("/pools/images", &images).await
        {
            debug!(%error, "cannot tell the images of the runners");
        }
        if outage.is_none() {
            self.context.reports.send_replace(Arc::new(self.reports(&pods)));
        }
        let sight = |pool: RunnerPool| {
            let name = full_name(&pool);
            let object =
                ObjectRef::new(&deployment::name(&pool)).within(namespace_of(&pool.metadata));
            let load = loads.remove(&name).unwrap_or_default();
            let pods = pods.remove(&name).unwrap_or_default();
            let deployment = self.deployments.get(&object);
            Sight { deployment, pool, pods, load, outage: outage.clone() }
        };
        let sights: Vec<Sight> = pools.into_iter().map(sight).collect();
        let served = sights.iter().flat_map(|sight| &sight.pods);
        self.events.adjust(self.context, &self.pods, &served.map(Arc::as_ref).collect::<Vec<_>>());
        self.look_at(sights, cluster_id).await;
        let mut troubles = missing(loads);
        troubles.extend(self.troubles.clone());
        self.context.metrics.pools_seen(troubles.values().map(|trouble| trouble.reason));
        self.obstacles = trouble::obstacles(&troubles);
    }

    /// Begins the looks in each namespace whose last ones have ended, and takes in the results that come soon.
    async fn look_at(&mut self, sights: Vec<Sight>, cluster_id: String) {
        let mut memories = take(&mut self.memories);
        let mut troubles = take(&mut self.troubles);
        let mut due: BTreeMap<String, Vec<_>> = BTreeMap::new();
        for sight in sights {
            let metadata = &sight.pool.metadata;
            self.troubles.extend(troubles.remove_entry(&full_name(&sight.pool)));
            if !self.lanes.is_busy(namespace_of(metadata)) {
                let memory = metadata.uid.as_ref().and_then(|uid| memories.remove(uid));
                let memory = memory.unwrap_or_else(|| Memory::new(self.context.clock.monotonic()));
                due.entry(namespace_of(metadata).to_owned()).or_default().push((sight, memory));
            }
        }
        let context = self.context.clone();
        let permits = self.permits.clone();
        let preparations = self.events.preparations.clone();
        let round = Round { context, preparations, permits, cluster_id };
        for (namespace, pools) in due {
            self.lanes.begin(namespace, round.clone().look_at(pools));
        }
        for (pool, memory, trouble) in self.lanes.gather().await.into_iter().flatten() {
            match trouble {
                Some(trouble) => self.troubles.insert(full_name(&pool), trouble),
                None => self.troubles.remove(&full_name(&pool)),
            };
            self.memories.insert(pool.metadata.uid.unwrap_or_default(), memory);
        }
    }

    /// Ends the drains of runners whose pods have gone.
    async fn end_drains(
        &self,
        loads: &BTreeMap<String, PoolLoad>,
        pods: &BTreeMap<String, Vec<Arc<SeenPod>>>,
    ) {
        for (pool, load) in loads.iter().filter(|(_, load)| !load.drained.is_empty()) {
            let present = runners(pool, pods.get(pool).map_or(&[], Vec::as_slice));
            for node in load
                .drained
                .iter()
                .filter(|it| !present.contains_key(*it) && !load.runners.contains_key(*it))
            {
                if let Err(error) =
                    self.context.agents.delete::<_, Set>(&format!("/nodes/{node}/drain"), &()).await
                {
                    return debug!(node, %error, "cannot end the drain of a runner");
                }
            }
        }
    }

    /// The obstacles that the agents have just been told, and the recent kills.
    fn reports(&self, pods: &BTreeMap<String, Vec<Arc<SeenPod>>>) -> PoolReports {
        let mut reports = PoolReports::new();
        for (pool, obstacle) in &self.obstacles.obstacles {
            let lacks_gpus = obstacle.reason == Reason::GpusMissing.as_str();
            let impairment = lacks_gpus.then(|| (Reason::GpusMissing, obstacle.message.clone()));
            let obstacle = Some(obstacle.reason.clone());
            reports.insert(pool.clone(), PoolReport { obstacle, impairment });
        }
        for (pool, pods) in pods {
            if let Some(kill) = diagnosis::recent_kill(pods, self.context.clock.wall()) {
                reports.entry(pool.clone()).or_default().impairment =
                    Some((kill.reason, kill.message));
            }
        }
        reports
    }

    /// The pods, by the [`full_name`] of their pool.
    fn pods_by_pool(&self) -> BTreeMap<String, Vec<Arc<SeenPod>>> {
        let mut pods: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for pod in self.pods.state() {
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
        let keys = server::signing_keys(&self.context.kube).await?;
        let keys = PodKeys { user_audience: self.context.settings.self_service.clone(), ..keys };
        self.context.agents.put::<_, PodKeys>("/pools/keys", &keys).await?;
        self.keys_told = Some((cluster_id.to_owned(), now));
        Ok(())
    }
}

/// The name of a pool among the agents, such as `lab:gpu`.
fn full_name(pool: &RunnerPool) -> String {
    format!("{}:{}", namespace_of(&pool.metadata), name_of(&pool.metadata))
}

fn runners(pool: &str, pods: &[Arc<SeenPod>]) -> BTreeMap<String, Arc<Origin>> {
    pods.iter()
        .filter_map(|pod| {
            Some((runner(pool, name_of(&pod.metadata))?.to_string(), pod.origin.clone()))
        })
        .collect()
}

fn origins(pods: &BTreeMap<String, Vec<Arc<SeenPod>>>) -> Origins {
    pods.iter().map(|(pool, pods)| (pool.clone(), runners(pool, pods))).collect()
}

/// The images that the agents ask for, as far as the pods' statuses have them.
fn wanted_images(
    loads: &BTreeMap<String, PoolLoad>,
    pods: &BTreeMap<String, Vec<Arc<SeenPod>>>,
) -> RunnerImages {
    let mut images = BTreeMap::new();
    for (pool, load) in loads.iter().filter(|(_, load)| !load.without_image.is_empty()) {
        let present = runners(pool, pods.get(pool).map_or(&[], Vec::as_slice));
        let known =
            present.into_iter().filter_map(|(node, origin)| Some((node, origin.image.clone()?)));
        images.extend(known.filter(|(node, _)| load.without_image.contains(node)));
    }
    RunnerImages { images }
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
