//! Reads the state in backups of format 0, which the release 379de6e wrote.
//!
//! That format stores everything by field position. A type has an `Old` copy here only if format 1 changed its layout.
//! `tests/golden/backup-0.bin` is such a backup.

mod runs;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Deserializer};

use self::runs::OldRun;
use super::facts::{Array, ArrayEnds, Facts, ForgottenKey, Queue, Range, StoppingProcess, Totals};
use super::index::Index;
use crate::command::FORMAT;
use crate::command::session::Session;
use crate::cow_map::CowMap;
use crate::id::{GroupName, LockName, NodeId, Position, QueueName, RunId, SessionId, WorkId};
use crate::machine::events::Events;
use crate::machine::{Bounds, Machine, Members};
use crate::queue::item::{Dependency, Item, Needs, NewItem, Payload, State};
use crate::queue::lock::Lock;
use crate::queue::resources::{Capacity, Demand, ReportedBy, ReportedCapacity};
use crate::queue::tenant::{QueueSettings, Service, UncappedSettings};
use crate::queue::waits::Waits;
use crate::time::{Moment, Span};

impl Machine {
    /// Reads a machine of format 0 and converts it to the newest format.
    ///
    /// # Errors
    /// When the input is not such a machine.
    pub fn from_format_0<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let facts = OldFacts::deserialize(deserializer)?.upgrade();
        Ok(Self { index: Index::of(&facts), facts, bounds: Bounds::default() })
    }
}

/// A list of pairs has the same encoding as a map.
#[derive(Deserialize)]
struct OldFacts {
    cluster_id: String,
    mode_epoch: u32,
    members: Members,
    now: Moment,
    applied: Position,
    totals: Totals,
    items: Vec<(WorkId, OldItem)>,
    stops: CowMap<WorkId, StoppingProcess>,
    arrays: Vec<(WorkId, OldArray)>,
    ranges: BTreeMap<WorkId, Range>,
    waits: BTreeMap<String, Waits>,
    queues: Vec<(QueueName, OldQueue)>,
    capacities: Vec<(NodeId, OldCapacity)>,
    sessions: CowMap<SessionId, Session>,
    forgotten: CowMap<u64, ForgottenKey>,
    locks: BTreeMap<LockName, Lock>,
    lines_moved: u64,
    events: Events,
    runs: Vec<(RunId, OldRun)>,
}

impl OldFacts {
    fn upgrade(self) -> Facts {
        let mut items = CowMap::default();
        items.extend(self.items.into_iter().map(|(id, item)| (id, item.upgrade())));
        Facts {
            cluster_id: self.cluster_id,
            // No older agent belongs to the restored cluster, so there is no rollback to wait for.
            format: FORMAT,
            mode_epoch: self.mode_epoch,
            members: self.members,
            now: self.now,
            applied: self.applied,
            totals: self.totals,
            runs: runs::upgrade(self.runs, &items),
            items,
            stops: self.stops,
            arrays: self.arrays.into_iter().map(|(id, it)| (id, it.upgrade())).collect(),
            ranges: self.ranges,
            waits: self.waits,
            queues: self.queues.into_iter().map(|(name, it)| (name, it.upgrade())).collect(),
            capacities: self.capacities.into_iter().map(|(id, it)| (id, it.upgrade())).collect(),
            sessions: self.sessions,
            forgotten: self.forgotten,
            locks: self.locks,
            lines_moved: self.lines_moved,
            events: self.events,
            ..Facts::default()
        }
    }
}

#[derive(Deserialize)]
struct OldItem {
    id: WorkId,
    request: OldRequest,
    awaited: Box<[(WorkId, bool)]>,
    state: State,
    attempts: u16,
    deliveries: u32,
    claims_lost: u16,
    created: Moment,
    last_error: Option<Box<str>>,
    last_node: Option<NodeId>,
}

impl OldItem {
    fn upgrade(self) -> Item {
        Item {
            id: self.id,
            request: self.request.upgrade(),
            awaited: self.awaited,
            state: self.state,
            attempts: self.attempts,
            deliveries: self.deliveries,
            claims_lost: self.claims_lost,
            created: self.created,
            last_error: self.last_error,
            last_node: self.last_node,
        }
    }
}

#[derive(Deserialize)]
struct OldRequest {
    key: Option<String>,
    queue: QueueName,
    work_type: String,
    priority: u8,
    payload: Payload,
    needs: OldNeeds,
    attempts_max: u32,
    attempt_timeout: Span,
    pending_timeout: Option<Span>,
    total_timeout: Option<Span>,
    delay: Span,
    group: Option<GroupName>,
    after: Box<[Dependency]>,
    notify: bool,
}

impl OldRequest {
    fn upgrade(self) -> NewItem {
        NewItem {
            key: self.key,
            queue: self.queue,
            work_type: self.work_type,
            priority: self.priority,
            payload: self.payload,
            needs: self.needs.upgrade(),
            attempts_max: self.attempts_max,
            attempt_timeout: self.attempt_timeout,
            pending_timeout: self.pending_timeout,
            total_timeout: self.total_timeout,
            delay: self.delay,
            group: self.group,
            after: self.after,
            notify: self.notify,
        }
    }
}

#[derive(Deserialize)]
struct OldNeeds {
    capabilities: BTreeSet<String>,
    labels: BTreeMap<String, String>,
    demand: OldDemand,
}

impl OldNeeds {
    fn upgrade(self) -> Needs {
        Needs {
            capabilities: self.capabilities,
            labels: self.labels,
            demand: self.demand.upgrade(),
        }
    }
}

#[derive(Deserialize)]
struct OldDemand {
    cpu_milli: u32,
    memory_mib: u32,
    gpu_milli: u32,
    disk_floor_mib: u32,
}

impl OldDemand {
    fn upgrade(self) -> Demand {
        let Self { cpu_milli, memory_mib, gpu_milli, disk_floor_mib } = self;
        Demand { cpu_milli, memory_mib, gpu_milli, disk_floor_mib, ..Demand::default() }
    }
}

#[derive(Deserialize)]
struct OldArray {
    request: OldRequest,
    created: Moment,
    count: u32,
    left: u32,
    ended: ArrayEnds,
}

impl OldArray {
    fn upgrade(self) -> Array {
        let Self { request, created, count, left, ended } = self;
        Array { request: Arc::new(request.upgrade()), created, count, left, ended }
    }
}

#[derive(Deserialize)]
struct OldQueue {
    #[serde(with = "UncappedSettings")]
    settings: QueueSettings,
    service: Service,
}

impl OldQueue {
    fn upgrade(self) -> Queue {
        Queue { settings: self.settings, service: self.service }
    }
}

#[derive(Deserialize)]
struct OldCapacity {
    cpu_milli: u32,
    memory_mib: u32,
    gpu_devices: u16,
    disk_free_mib: u32,
    by: ReportedBy,
}

impl OldCapacity {
    fn upgrade(self) -> ReportedCapacity {
        let Self { cpu_milli, memory_mib, gpu_devices, disk_free_mib, by } = self;
        let capacity =
            Capacity { cpu_milli, memory_mib, gpu_devices, disk_free_mib, ..Capacity::default() };
        ReportedCapacity { capacity, by }
    }
}
