//! Watches the GPUs of this node: repeats the [probe](ringrift_hardware::gpus), and compares the tasks that ran on each.

use std::collections::BTreeMap;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_cluster::devices::{Devices, Outcomes};
use ringrift_cluster::idle::IdleGpus;
use ringrift_core::id::NodeId;
use ringrift_core::queue::resources::Gpu;
use ringrift_core::time::Span;
use ringrift_hardware::gpus::{Found, GpuProbe, amd_driver_version};
use ringrift_net::incidents;
use ringrift_system::clock::Clock;
use ringrift_wire::admin::NodeIncident;
use ringrift_wire::run::RunStatus;
use ringrift_worker::gpus::{GpuAccess, GpuTask};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;

/// Time between two looks. A device can fail, and a driver can be installed while the agent runs.
const LOOK_INTERVAL: Duration = Duration::from_secs(600);
/// The same while the driver fails, or tells how busy its devices are.
const BUSY_INTERVAL: Duration = Duration::from_secs(30);
/// Time from the failure of a task that had a GPU to the next look. More tasks may fail in it.
const FAILURE_PAUSE: Duration = Duration::from_secs(5);
/// A driver that takes longer than this counts as failed until it replies. The first call after a boot takes some seconds.
const REPLY_USUAL: Duration = Duration::from_secs(15);

/// The devices that tasks can have, and the others with the reason. `None` until the drivers have replied for the first
/// time.
pub type Cards = watch::Receiver<Option<Found>>;

/// Looks for GPUs as long as the result is wanted: now and then, and after each
/// failure of a task that had one. Without a probe there are none. Idle GPUs are reported in the name of `agent`; a runner has
/// none.
pub fn keep_looking(
    probe: Option<GpuProbe>,
    tasks: mpsc::Receiver<GpuTask>,
    access: watch::Sender<Option<GpuAccess>>,
    client: Client,
    clock: Clock,
    agent: Option<NodeId>,
) -> Cards {
    let (known, seen) = watch::channel(probe.is_none().then(Found::default));
    if let Some(probe) = probe {
        let watcher = Watcher {
            probe,
            access,
            tasks,
            client,
            clock,
            agent,
            idle: IdleGpus::default(),
            reports: JoinSet::new(),
            reply: None,
            found: None,
            devices: Devices::default(),
            look_at: clock.monotonic(),
        };
        tokio::spawn(async move {
            tokio::select! {
                () = known.closed() => {}
                () = watcher.run(&known) => {}
            }
        });
    }
    seen
}

struct Watcher {
    probe: GpuProbe,
    /// Tells the worker how tasks reach the devices.
    access: watch::Sender<Option<GpuAccess>>,
    /// Tasks that have ended. They show which devices do not work, whatever the drivers say.
    tasks: mpsc::Receiver<GpuTask>,
    client: Client,
    clock: Clock,
    agent: Option<NodeId>,
    idle: IdleGpus,
    /// Reports of idle GPUs. Each returns its GPU if the cluster has not taken it, as during a training.
    reports: JoinSet<Option<String>>,
    /// The last reply of the drivers, and the same with the devices that are still known.
    reply: Option<Found>,
    found: Option<Found>,
    devices: Devices,
    look_at: Duration,
}

impl Watcher {
    async fn run(mut self, known: &watch::Sender<Option<Found>>) {
        // At most one: a driver may hang for ever, and tasks are compared meanwhile.
        let mut looking = JoinSet::new();
        let mut overdue_at = None;
        loop {
            if looking.is_empty() && self.look_at <= self.clock.monotonic() {
                looking.spawn(self.probe.clone().run());
                overdue_at = Some(self.clock.monotonic().saturating_add(REPLY_USUAL));
                self.look_at = self.clock.monotonic().saturating_add(LOOK_INTERVAL);
            }
            let now = self.now();
            let usable =
                self.found.as_ref().map(|found| without_resting(found, &self.devices, now));
            known.send_if_modified(|before| {
                let is_new = usable.is_some() && *before != usable;
                if is_new {
                    *before = usable;
                }
                is_new
            });
            let returns = self.devices.next_return(now).map(|span| Duration::from_millis(span.0));
            let look = self.look_at.saturating_sub(self.clock.monotonic());
            let look = looking.is_empty().then_some(look);
            let pause = look.into_iter().chain(returns).min().unwrap_or(LOOK_INTERVAL);
            let patience = overdue_at.map(|at| at.saturating_sub(self.clock.monotonic()));
            tokio::select! {
                Some(found) = looking.join_next() => {
                    overdue_at = None;
                    let mut found = found.unwrap_or_else(|error| Found::failed(error.to_string()));
                    let busy = std::mem::take(&mut found.busy_percent);
                    self.report_idle(&busy);
                    self.learn(found);
                    self.access.send_modify(|access| {
                        access.iter_mut().for_each(|access| access.busy_percent.clone_from(&busy));
                    });
                }
                () = tokio::time::sleep(patience.unwrap_or_default()), if patience.is_some() => {
                    overdue_at = None;
                    self.learn(Found::failed(format!("the GPU driver has not replied for {REPLY_USUAL:?}")));
                }
                Some(task) = self.tasks.recv() => self.note(task).await,
                () = tokio::time::sleep(pause) => {}
            }
        }
    }

    fn now(&self) -> Span {
        Span::from(self.clock.monotonic())
    }

    fn report_idle(&mut self, busy: &BTreeMap<String, u8>) {
        if busy.is_empty() {
            return;
        }
        let Some(node) = &self.agent else { return };
        self.look_at = self.look_at.min(self.clock.monotonic().saturating_add(BUSY_INTERVAL));
        let now = self.now();
        while let Some(report) = self.reports.try_join_next() {
            report.into_iter().flatten().for_each(|gpu| self.idle.forget(&gpu));
        }
        for gpu in self.idle.note(busy, now) {
            let client = self.client.clone();
            let node = node.clone();
            self.reports.spawn(async move {
                let incident = NodeIncident::GpuIdle { gpu: gpu.clone() };
                let error = incidents::report(&client, &node, &incident, None).await.err()?;
                tracing::debug!(%error, "cannot report an idle GPU; will try again in a minute");
                Some(gpu)
            });
        }
    }

    fn learn(&mut self, mut found: Found) {
        if found.has_driver_failed {
            self.look_at = self.look_at.min(self.clock.monotonic().saturating_add(BUSY_INTERVAL));
        }
        if self.reply.as_ref() == Some(&found) {
            return;
        }
        tell(&found);
        self.reply = Some(found.clone());
        // The known devices stay if only the driver has failed, as after its upgrade. Programs go on with the old one.
        if found.has_driver_failed
            && let Some(known) = self.found.take()
        {
            found = Found { faults: found.faults, ..known };
        }
        let models = found.gpus.iter().map(|gpu| gpu.model.clone()).collect();
        let driver =
            if found.access.is_amd { amd_driver_version() } else { found.driver_version.clone() };
        self.access.send_replace(Some(GpuAccess {
            count: found.gpus.len(),
            ids: found.gpus.iter().map(|gpu| gpu.id.clone()).collect(),
            models,
            driver,
            ..found.access.clone()
        }));
        self.found = Some(found);
    }

    /// Compares a task with others of its run.
    async fn note(&mut self, task: GpuTask) {
        let GpuTask { gpus, run_id, may_retry, running_here, has_failed } = task;
        if has_failed {
            let soon = self.clock.monotonic().saturating_add(FAILURE_PAUSE);
            self.look_at = self.look_at.min(soon);
        }
        // Of several devices none can be told to be at fault.
        let ([gpu], Some(run_id)) = (gpus.as_slice(), run_id) else { return };
        let here = may_retry.then(|| self.devices.count_here(&run_id, has_failed, running_here));
        if !self.devices.is_of_interest(gpu, &run_id, has_failed) {
            return;
        }
        let all = if here.is_some() { here } else { self.in_cluster(&run_id).await };
        let now = self.now();
        if all.is_some_and(|all| self.devices.note(gpu, &run_id, has_failed, all, now)) {
            let reason = self.devices.rests(gpu, now);
            tracing::warn!(gpu, reason, "this GPU fails tasks that succeed on other GPUs");
        }
    }

    /// The tasks of a run on all nodes.
    async fn in_cluster(&self, run_id: &str) -> Option<Outcomes> {
        let status = self.client.run(run_id).await.inspect_err(|error| {
            tracing::debug!(%error, run_id, "cannot compare a task with others");
        });
        let RunStatus { done, failed, running, .. } = status.ok()?;
        // This leaves out the next task, which may run on the same device already.
        let running = running.saturating_sub(1);
        Some(Outcomes { failed, ended: done.saturating_add(failed), running })
    }
}

/// Moves the devices that rest to the faults.
fn without_resting(found: &Found, devices: &Devices, now: Span) -> Found {
    let rests = |gpu: &&Gpu| devices.rests(&gpu.id, now).is_some();
    let (resting, gpus): (Vec<&Gpu>, Vec<&Gpu>) = found.gpus.iter().partition(rests);
    let reason = |gpu: &Gpu| devices.rests(&gpu.id, now).unwrap_or_default();
    let resting =
        resting.into_iter().map(|gpu| format!("{} ({}): {}", gpu.id, gpu.model, reason(gpu)));
    let faults = found.faults.iter().cloned().chain(resting).collect();
    Found { gpus: gpus.into_iter().cloned().collect(), faults, ..found.clone() }
}

fn tell(Found { gpus, faults, .. }: &Found) {
    for fault in faults {
        tracing::warn!(fault, "a GPU or its driver does not work");
    }
    for Gpu { id, model, memory_mib, group: _ } in gpus {
        tracing::info!(id, model, memory_mib, "found a GPU");
    }
}
