//! Decides about the number of a pool's pods, and sums the pool up, without any calls.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::jiff::Timestamp;
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::{ConditionType, Reason, State};
use ringrift_crds::pool::{AUTOMATIC, RunnerCounts, RunnerPoolStatus, Runners};
use ringrift_spec::resources::pool;
use ringrift_spec::resources::pool::{Backlog, Sizing};
use ringrift_spec::time::Span;
use ringrift_wire::pool::PoolLoad;

use super::deployment::{Digests, gpu_milli};
use super::full_name;
use super::recording::Recorder;
use super::seen::{SeenDeployment, SeenPod};
use super::template::KnownTemplate;
use super::trouble::Trouble;
use crate::server::name_of;
use crate::summary::{Summing, count, whole};

/// A pool that the controller has made is deleted after this time without a run.
const UNUSED_MAX: Duration = Duration::from_secs(3_600);

/// A pool as the API server and the agents show it now.
pub(super) struct Sight {
    pub(super) pool: RunnerPool,
    pub(super) deployment: Option<Arc<SeenDeployment>>,
    /// Without those that are being deleted.
    pub(super) pods: Vec<Arc<SeenPod>>,
    pub(super) load: PoolLoad,
    /// The reason why the agents do not reply. The load is then unknown, and empty here.
    pub(super) outage: Option<Trouble>,
}

impl Sight {
    pub(super) fn replicas(&self) -> u32 {
        self.deployment.as_ref().map_or(0, |it| it.replicas)
    }

    /// The items that the runner of a pod holds; `None` if the agents do not know it, or if it is idle and no GPU of it works.
    pub(super) fn held_by(&self, pod: &SeenPod) -> Option<u64> {
        let held = *self.of_runner(&self.load.runners, pod)?;
        (held > 0 || self.gpu_fault_of(pod).is_none()).then_some(held)
    }

    /// The reason why a pod has no working GPU, although its pool asks for one.
    pub(super) fn gpu_fault_of(&self, pod: &SeenPod) -> Option<&String> {
        let asks_for_gpus = gpu_milli(&self.pool) > Some(0);
        if asks_for_gpus { self.of_runner(&self.load.gpu_faults, pod) } else { None }
    }

    /// The reason why a pod works with only some of the GPUs that its pool asks for.
    pub(super) fn partial_gpu_fault_of(&self, pod: &SeenPod) -> Option<&String> {
        let asks_for_gpus = gpu_milli(&self.pool) > Some(0);
        if asks_for_gpus { self.of_runner(&self.load.partial_gpu_faults, pod) } else { None }
    }

    /// The pods that get no more work.
    pub(super) fn drained(&self) -> impl Iterator<Item = &Arc<SeenPod>> {
        let pool = full_name(&self.pool);
        let has_drains = !self.load.drained.is_empty();
        self.pods.iter().filter(move |pod| {
            has_drains
                && pool::runner(&pool, name_of(&pod.metadata))
                    .is_some_and(|runner| self.load.drained.contains(&runner.into()))
        })
    }

    pub(super) fn is_automatic(&self) -> bool {
        self.pool.metadata.labels.as_ref().is_some_and(|labels| labels.contains_key(AUTOMATIC))
    }

    fn of_runner<'a, T>(&self, runners: &'a BTreeMap<String, T>, pod: &SeenPod) -> Option<&'a T> {
        runners.get(pool::runner(&full_name(&self.pool), name_of(&pod.metadata))?.as_str())
    }
}

/// The controller's memory of a pool. The times are those of its monotonic clock.
pub(super) struct Memory {
    /// The last time that the work needed all ready pods, and that the pool had a run.
    needed: Duration,
    used: Duration,
    pub(super) written: Duration,
    /// Why the Deployment could not be applied.
    pub(super) refusal: Option<(Duration, Trouble)>,
    /// Kueue's reason for a pod that waits.
    pub(super) of_kueue: Option<(Duration, String)>,
    pub(super) base: Option<KnownTemplate>,
    /// [`SeenDeployment::template`] after the last apply, or at the first look.
    pub(super) template: Option<u64>,
    pub(super) recorder: Recorder,
}

impl Memory {
    pub(super) fn new(now: Duration) -> Self {
        Self {
            needed: now,
            used: now,
            written: Duration::ZERO,
            refusal: None,
            of_kueue: None,
            base: None,
            template: None,
            recorder: Recorder::default(),
        }
    }
}

/// The decision about a pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Plan {
    pub(super) replicas: u32,
    pub(super) ready: u32,
    pub(super) busy: u32,
    /// Whether the pool itself is to be deleted.
    pub(super) is_forsaken: bool,
}

/// A pool grows at once. Pods that have not started go at once too, and ready ones after `idleSeconds` unless
/// they keep the programs of a Training. While the agents
/// are away, a pool keeps its size unless it is suspended.
pub(super) fn plan(sight: &Sight, memory: &mut Memory, now: Duration) -> Plan {
    let spec = &sight.pool.spec;
    let PoolLoad { runs, slots, slots_untimed, work_ms, .. } = &sight.load;
    let Runners { min, max, idle_seconds, start_together } = spec.runners;
    let held = sight.pods.iter().filter_map(|pod| sight.held_by(pod));
    let (ready, busy) =
        held.fold((0, 0), |(ready, busy), held| (ready + 1, busy + u32::from(held > 0)));
    let sizing = Sizing {
        min: whole(min),
        max: if spec.suspend { 0 } else { whole(max) },
        slots: whole(spec.slots_per_runner),
        target_wait: Span::seconds(whole(spec.target_wait_seconds).into()),
        start_together: whole(start_together),
    };
    if sight.outage.is_some() {
        memory.needed = now;
        memory.used = now;
        let replicas = if sizing.max == 0 { 0 } else { sight.replicas() };
        let last = sight.pool.status.as_ref().map(|status| status.runners).unwrap_or_default();
        let ready = u32::try_from(last.ready).unwrap_or(0).min(replicas);
        let busy = u32::try_from(last.busy).unwrap_or(0).min(replicas);
        return Plan { replicas, ready, busy, is_forsaken: false };
    }
    let backlog =
        Backlog { runs: *runs, slots: *slots, slots_untimed: *slots_untimed, work: Span(*work_ms) };
    let needed = sizing.runners(&backlog, ready, busy);
    let present = ready.min(sight.replicas());
    // The free slots of a drained pod are of no use to waiting work.
    let draining =
        sight.drained().filter(|pod| sight.held_by(pod) > Some(0)).fold(0, |pods, _| pods + 1);
    let needed = if draining > 0 && *slots > sight.load.runners.values().sum() {
        needed.max(draining + 1).min(sizing.max)
    } else {
        needed
    };
    if needed >= present {
        memory.needed = now;
    }
    if *runs > 0 || sight.replicas() > 0 {
        memory.used = now;
    }
    let lingers = sight.load.is_warm
        || now.saturating_sub(memory.needed) < Duration::from_secs(whole(idle_seconds).into());
    Plan {
        replicas: if lingers { needed.max(present).min(sizing.max) } else { needed },
        ready,
        busy,
        is_forsaken: sight.is_automatic() && now.saturating_sub(memory.used) >= UNUSED_MAX,
    }
}

/// A write to the Deployment of a pool.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Write {
    /// Only the number of pods changes.
    Replicas,
    /// The whole Deployment is applied, which may replace its pods.
    Whole,
}

/// Returns the write that the Deployment needs. `wanted` is `None` if the Deployment cannot be built now.
///
/// An upgrade of RingRift must not stop a task of a month. So a busy pool keeps its pods, unless the inputs have changed
/// or somebody has edited the Deployment.
pub(super) fn write(
    sight: &Sight,
    plan: &Plan,
    memory: &mut Memory,
    wanted: Option<Digests>,
) -> Option<Write> {
    let Some(present) = sight.deployment.as_deref() else {
        return wanted.map(|_| Write::Whole);
    };
    let is_edited = *memory.template.get_or_insert(present.template) != present.template;
    let is_due = |wanted: Digests| {
        present.applied.is_some_and(|applied| applied.inputs != wanted.inputs)
            || present.applied != Some(wanted) && plan.busy == 0
    };
    if wanted.is_some_and(|wanted| is_edited || is_due(wanted)) {
        return Some(Write::Whole);
    }
    let may_scale = wanted.is_some() || shrinks(sight, plan);
    (may_scale && present.replicas != plan.replicas).then_some(Write::Replicas)
}

/// A pool whose Deployment cannot be built or applied must still give its GPUs back. It does not grow, since new pods would
/// have the old spec.
pub(super) fn shrinks(sight: &Sight, plan: &Plan) -> bool {
    plan.replicas < sight.replicas()
}

pub(super) fn status(
    sight: &Sight,
    plan: &Plan,
    trouble: Option<&Trouble>,
    now: Timestamp,
) -> RunnerPoolStatus {
    let Plan { replicas, ready, busy, is_forsaken: _ } = *plan;
    let (state, reason) = match trouble.map(|trouble| trouble.reason) {
        Some(Reason::PoolSuspended) => (State::Suspended, Reason::PoolSuspended),
        Some(reason) if reason.stalls() => (State::Stalled, reason),
        Some(Reason::GpusMissing) if ready >= replicas => (State::Steady, Reason::GpusMissing),
        Some(reason) => (State::Scaling, reason),
        None if replicas == 0 => (State::Idle, Reason::ScaledToZero),
        None if ready < replicas => (State::Scaling, Reason::RunnersStarting),
        None => (State::Steady, Reason::RunnersReady),
    };
    let reason = sight.outage.as_ref().map_or(reason, |outage| outage.reason);
    let cause = sight
        .outage
        .as_ref()
        .or(trouble)
        .map(|trouble| format!("; {}", trouble.message))
        .unwrap_or_default();
    let message = format!("{ready} of {replicas} runners are ready{cause}");
    let before = sight.pool.status.clone().unwrap_or_default();
    // An outage hides the causes for which pods are missing, and does not end them.
    let earlier = before.summary.state.as_deref().and_then(State::parse);
    let keeps_state = sight.outage.is_some() && state != State::Suspended;
    let state = if keeps_state { earlier.unwrap_or(state) } else { state };
    let mut summing =
        Summing::new(&before.summary, sight.pool.metadata.generation, state, reason, &message, now);
    summing.tell(ConditionType::Available, Some(ready > 0));
    summing.flag(ConditionType::Stalled, state == State::Stalled);
    match sight.outage {
        Some(_) => summing.tell(ConditionType::Observed, None),
        None => summing.plain(ConditionType::Observed, true, Reason::AsExpected),
    }
    RunnerPoolStatus {
        summary: summing.summary,
        runners: RunnerCounts { desired: replicas.into(), ready: ready.into(), busy: busy.into() },
        backlog: if sight.outage.is_some() { before.backlog } else { count(sight.load.slots) },
    }
}
