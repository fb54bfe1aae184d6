//! The agent's metrics: one struct, registered once. Labels are bounded: routes, words of enums, queues.

use std::collections::BTreeMap;
use std::time::Duration;

use prometheus::{Gauge, GaugeVec, IntCounterVec, IntGauge, IntGaugeVec, Opts};
use ringrift_consensus::{Committed, ProposeError};
use ringrift_core::command::Refusal;
use ringrift_core::data::Alarm;
use ringrift_core::machine::Wanted;
use ringrift_telemetry::metrics::{Histogram, Histograms, Metrics as Registry, MetricsError};

/// Counters are raised where things happen; gauges are set when somebody asks.
#[derive(Debug, Clone)]
pub struct Metrics {
    registry: Registry,
    requests: IntCounterVec,
    proposals: IntCounterVec,
    refusals: IntCounterVec,
    uptime: Gauge,
    items: IntGaugeVec,
    runs_active: IntGauge,
    local_jobs: IntGauge,
    members: IntGaugeVec,
    raft: GaugeVec,
    is_leader: IntGauge,
    disks: Disks,
    data: DataGauges,
    waiting_claims: IntGauge,
    waits: Histograms,
    streams: IntGauge,
    clock_jumps: IntCounterVec,
    standstill: Gauge,
    backlog: Backlog,
}

impl Metrics {
    /// # Errors
    /// When a name is used twice: a fault of this file.
    pub fn new() -> Result<Self, MetricsError> {
        let registry = Registry::new("ringrift-agent", env!("CARGO_PKG_VERSION"))?;
        let counters = |name: &str, help: &str, labels: &[&str]| {
            registry.register(name, |name| IntCounterVec::new(Opts::new(name, help), labels))
        };
        let gauge =
            |name: &str, help: &str| registry.register(name, |name| IntGauge::new(name, help));
        Ok(Self {
            requests: counters(
                "ringrift_http_requests_total",
                "HTTP requests by route and status class.",
                &["route", "class"],
            )?,
            proposals: counters(
                "ringrift_proposals_total",
                "Commands proposed through this agent, by outcome.",
                &["outcome"],
            )?,
            refusals: counters(
                "ringrift_refusals_total",
                "Commands that the state machine refused, by reason.",
                &["reason"],
            )?,
            uptime: registry.register("ringrift_uptime_seconds", |name| {
                Gauge::new(name, "Time since the agent started.")
            })?,
            items: gauges(
                &registry,
                "ringrift_work_items",
                "Work items by status, on this replica.",
                "status",
            )?,
            runs_active: gauge("ringrift_runs_active", "Runs that have not ended.")?,
            local_jobs: gauge("ringrift_local_jobs", "Work items that this agent holds.")?,
            members: gauges(
                &registry,
                "ringrift_swim_members",
                "Members by state, including this one.",
                "state",
            )?,
            raft: registry.register("ringrift_raft_position", |name| {
                let help = "Position in the log: current term, last log index, applied index.";
                GaugeVec::new(Opts::new(name, help), &["of"])
            })?,
            is_leader: gauge("ringrift_is_leader", "1 if this agent is the leader.")?,
            disks: Disks::new(&registry)?,
            data: DataGauges::new(&registry)?,
            waiting_claims: gauge("ringrift_waiting_claims", "Claims that wait for work here.")?,
            waits: registry.register("ringrift_work_wait_seconds", |name| {
                let help = "Time that claimable items waited for their first claim.";
                Histograms::new(name, help, "work_type")
            })?,
            streams: gauge("ringrift_streams", "Open binary streams.")?,
            clock_jumps: counters(
                "ringrift_clock_jumps_total",
                "Jumps of the wall clock by more than half a second, counted while this agent is the leader.",
                &["direction"],
            )?,
            standstill: registry.register("ringrift_standstill_seconds", |name| {
                let help = "Total time for which this process was stopped or got no CPU time.";
                Gauge::new(name, help)
            })?,
            backlog: Backlog::new(&registry)?,
            registry,
        })
    }

    pub fn count_request(&self, route: &str, status: u16) {
        let class = match status {
            100..=199 => "1xx",
            200..=299 => "2xx",
            300..=399 => "3xx",
            400..=499 => "4xx",
            _server_fault => "5xx",
        };
        self.requests.with_label_values(&[route, class]).inc();
    }

    pub fn count_proposal(&self, outcome: &Result<Committed, ProposeError>) {
        let word = match outcome {
            Ok(_) => "committed",
            Err(ProposeError::NotLeader { .. }) => "not_leader",
            Err(ProposeError::Timeout) => "timeout",
            Err(ProposeError::Overloaded { .. }) => "overloaded",
            Err(ProposeError::TooLarge { .. }) => "too_large",
            Err(ProposeError::Stopped { .. }) => "stopped",
        };
        self.proposals.with_label_values(&[word]).inc();
        let replies = outcome.iter().flat_map(|committed| &committed.replies);
        for refusal in replies.filter_map(|reply| reply.as_ref().err()) {
            self.refusals.with_label_values(&[reason(refusal)]).inc();
        }
    }

    /// Sets the gauges to these figures and writes everything in Prometheus' text form.
    ///
    /// # Errors
    /// When a metric is inconsistent.
    pub fn scrape(&self, figures: Figures) -> Result<String, MetricsError> {
        let Figures { uptime, waiting_claims, streams, members, replica } = figures;
        self.uptime.set(uptime.as_secs_f64());
        self.waiting_claims.set(as_gauge(waiting_claims as u64));
        self.streams.set(as_gauge(streams as u64));
        for (state, count) in members {
            self.members.with_label_values(&[state]).set(i64::from(count));
        }
        if let Some(replica) = replica {
            self.set_replica(replica);
        }
        self.registry.encode()
    }

    fn set_replica(&self, figures: ReplicaFigures) {
        let ReplicaFigures {
            clock_jumps,
            standstill,
            is_leader,
            low_disks,
            alarm,
            backup_age,
            refuses_new_work,
            positions,
            items,
            waits,
            runs_active,
            local_jobs,
            pending,
            wanted,
        } = figures;
        for (direction, jumps) in clock_jumps {
            self.clock_jumps.with_label_values(&[direction]).inc_by(jumps);
        }
        self.standstill.set(standstill.as_secs_f64());
        self.is_leader.set(i64::from(is_leader));
        self.disks.low.set(as_gauge(low_disks as u64));
        self.disks.refuses.set(i64::from(refuses_new_work));
        for (of, place) in positions {
            self.raft.with_label_values(&[of]).set(place as f64);
        }
        for (status, count) in items {
            self.items.with_label_values(&[status.as_str()]).set(as_gauge(count));
        }
        self.data.set(alarm, backup_age);
        self.waits.set(waits);
        self.runs_active.set(as_gauge(runs_active as u64));
        self.local_jobs.set(as_gauge(local_jobs));
        self.backlog.set(pending, wanted);
    }
}

/// The figures of an agent at the moment of a scrape.
pub struct Figures {
    pub uptime: Duration,
    pub waiting_claims: usize,
    pub streams: usize,
    /// Members of the cluster by the word for their state.
    pub members: [(&'static str, u32); 3],
    /// `None` on a client, which has no replica.
    pub replica: Option<ReplicaFigures>,
}

/// The figures of this agent's replica.
pub struct ReplicaFigures {
    /// Jumps of the wall clock since the last scrape, by direction.
    pub clock_jumps: [(&'static str, u64); 2],
    pub standstill: Duration,
    pub is_leader: bool,
    pub low_disks: usize,
    pub alarm: Alarm,
    /// Only a leader with a store has it.
    pub backup_age: Option<Duration>,
    pub refuses_new_work: bool,
    pub positions: [(&'static str, u64); 3],
    /// Work items by the word for their status.
    pub items: BTreeMap<String, u64>,
    pub waits: Vec<Histogram>,
    pub runs_active: usize,
    pub local_jobs: u64,
    /// Items that wait, by reason. Empty on a follower, which does not hear of those that claim.
    pub pending: Vec<(&'static str, u64)>,
    /// The room that each queue could use. Empty on a follower, so that no sum counts it twice.
    pub wanted: Vec<(String, Wanted)>,
}

/// How full the disks of the voters are.
#[derive(Debug, Clone)]
struct Disks {
    low: IntGauge,
    refuses: IntGauge,
}

impl Disks {
    fn new(registry: &Registry) -> Result<Self, MetricsError> {
        let gauge =
            |name: &str, help: &str| registry.register(name, |name| IntGauge::new(name, help));
        Ok(Self {
            low: gauge(
                "ringrift_low_disks",
                "On the leader: voters whose disk is nearly full. On other agents: 1 if their own disk is nearly full.",
            )?,
            refuses: gauge(
                "ringrift_refuses_new_work",
                "1 while this agent is the leader and refuses new work because disks are nearly full.",
            )?,
        })
    }
}

#[derive(Debug, Clone)]
struct DataGauges {
    at_risk: IntGaugeVec,
    backup_overdue: IntGauge,
    backup_age: IntGauge,
}

impl DataGauges {
    fn new(registry: &Registry) -> Result<Self, MetricsError> {
        let gauge =
            |name: &str, help: &str| registry.register(name, |name| IntGauge::new(name, help));
        Ok(Self {
            at_risk: gauges(
                registry,
                "ringrift_blobs_at_risk",
                "Needed blobs that are lost, have one copy, or are exposed: on no lasting node and in no store.",
                "risk",
            )?,
            backup_overdue: gauge(
                "ringrift_backup_overdue",
                "1 if the store has missed a backup.",
            )?,
            backup_age: gauge(
                "ringrift_backup_age_seconds",
                "On a leader with a store: the age of the newest backup. Otherwise 0.",
            )?,
        })
    }

    fn set(&self, alarm: Alarm, backup_age: Option<Duration>) {
        let Alarm { lost, one_copy, exposed, is_backup_overdue } = alarm;
        for (risk, count) in [("lost", lost), ("one_copy", one_copy), ("exposed", exposed)] {
            self.at_risk.with_label_values(&[risk]).set(count.into());
        }
        self.backup_overdue.set(is_backup_overdue.into());
        self.backup_age.set(as_gauge(backup_age.unwrap_or_default().as_secs()));
    }
}

/// The items that wait, and the room that they could use.
#[derive(Debug, Clone)]
struct Backlog {
    pending: IntGaugeVec,
    slots: IntGaugeVec,
    gpus: GaugeVec,
}

impl Backlog {
    fn new(registry: &Registry) -> Result<Self, MetricsError> {
        Ok(Self {
            pending: gauges(
                registry,
                "ringrift_work_pending",
                "Waiting items by reason, on the leader. Items with the same work type, queue and needs \
                 share a reason. in_line means that the items wait for their turn only; unexamined \
                 counts the items after the first 64 combinations.",
                "reason",
            )?,
            slots: gauges(
                registry,
                "ringrift_wanted_slots",
                "Slots that the tasks of a queue could use now, on the leader: those that run, and those that could \
                 run if there were a node for them.",
                "queue",
            )?,
            gpus: registry.register("ringrift_wanted_gpus", |name| {
                let help = "GPU devices that the same tasks could use.";
                GaugeVec::new(Opts::new(name, help), &["queue"])
            })?,
        })
    }

    fn set(&self, pending: Vec<(&'static str, u64)>, wanted: Vec<(String, Wanted)>) {
        self.pending.reset();
        for (reason, count) in pending {
            self.pending.with_label_values(&[reason]).set(as_gauge(count));
        }
        self.slots.reset();
        self.gpus.reset();
        for (queue, Wanted { slots, gpu_milli }) in wanted {
            self.slots.with_label_values(&[&queue]).set(as_gauge(slots));
            self.gpus.with_label_values(&[&queue]).set(gpu_milli as f64 / 1_000.0);
        }
    }
}

/// A gauge with a value for each value of its label.
fn gauges(
    registry: &Registry,
    name: &str,
    help: &str,
    label: &str,
) -> Result<IntGaugeVec, MetricsError> {
    registry.register(name, |name| IntGaugeVec::new(Opts::new(name, help), &[label]))
}

fn as_gauge(count: u64) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

const fn reason(refusal: &Refusal) -> &'static str {
    match refusal {
        Refusal::UnknownWork(_) => "work_unknown",
        Refusal::UnknownQueue(_) => "queue_unknown",
        Refusal::QueueInUse { .. } => "queue_in_use",
        Refusal::QueueFull { .. } => "queue_full",
        Refusal::UnknownSession(_) => "session_unknown",
        Refusal::SessionStale { .. } => "session_stale",
        Refusal::SessionFull { .. } => "session_full",
        Refusal::TooManySessions(_) => "too_many_sessions",
        Refusal::Fenced { .. } => "fenced",
        Refusal::Ended { .. } => "work_ended",
        Refusal::Full { .. } => "full",
        Refusal::TooHeavy { .. } => "too_heavy",
        Refusal::TooManyKinds { .. } => "too_many_kinds",
        Refusal::KeyConflict { .. } => "key_conflict",
        Refusal::Invalid { .. } => "invalid",
        Refusal::LockHeld { .. } => "lock_held",
        Refusal::LockCrowded { .. } => "lock_crowded",
        Refusal::LockNotHeld { .. } => "lock_not_held",
        Refusal::UnknownRun(_) => "run_unknown",
        Refusal::RunConflict(_) => "run_conflict",
        Refusal::StaleRun { .. } => "run_stale",
        Refusal::RunEnded(_) => "run_ended",
        Refusal::RunStopping(_) => "run_stopping",
        Refusal::TooManyRuns(_) | Refusal::TooManyLoops => "too_many_runs",
    }
}
