//! The content of a snapshot.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::access::Access;
use crate::command::session::Session;
use crate::cow_map::CowMap;
use crate::data::{BlobId, Catalog};
use crate::health::Health;
use crate::id::{
    GroupName, LockName, NodeId, Owner, Position, QueueName, RunId, SessionId, Token, WorkId,
};
use crate::machine::callers::Authors;
use crate::machine::events::Events;
use crate::machine::members::Members;
use crate::machine::state::history::History;
use crate::machine::state::line::sharing::PlayingTimes;
use crate::machine::state::provenance::ProvenanceState;
use crate::machine::usage::Accounts;
use crate::mode::ModeState;
use crate::namespace::Namespaces;
use crate::notify::Deliveries;
use crate::optimization::Optimization;
use crate::queue::drain::Drain;
use crate::queue::item::{Item, Lease, NewItem, Origin};
use crate::queue::lock::Lock;
use crate::queue::resources::{ReportedCapacity, Share};
use crate::queue::tenant::{QueueSettings, Service};
use crate::queue::waits::Waits;
use crate::ratings::RatingPool;
use crate::run::Run;
use crate::run::change::ChangedRun;
use crate::run::copies::PairCopies;
use crate::run::pins::Pins;
use crate::time::Moment;
use crate::training::Training;

/// The replicated facts. Everything else can be computed from them. Large parts are shared with copies
/// until they change, so that a copy takes only milliseconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct Facts {
    /// Empty until the cluster is named.
    pub(in crate::machine) cluster_id: String,
    /// The format that all members know; 0 stands for the first.
    pub(in crate::machine) format: u16,
    /// Raised when a cluster begins from a backup. A switch of the modes keeps it, since terms and indexes go on.
    pub(in crate::machine) mode_epoch: u32,
    /// How the members changed.
    pub(in crate::machine) members: Members,
    /// Replicated time.
    pub(in crate::machine) now: Moment,
    /// The last applied entry.
    pub(in crate::machine) applied: Position,
    /// Counted since the cluster began.
    pub(in crate::machine) totals: Totals,
    /// Unfinished items, and the finished ones that are still remembered.
    pub(in crate::machine) items: CowMap<WorkId, Item>,
    /// Holders that have yet to hear that their item has ended, by the item.
    pub(in crate::machine) stops: CowMap<WorkId, StoppingProcess>,
    /// Arrays of which items are unclaimed or remembered, by their first item.
    pub(in crate::machine) arrays: BTreeMap<WorkId, Array>,
    /// Runs of numbers whose items were never claimed, by the first of them.
    pub(in crate::machine) ranges: BTreeMap<WorkId, Range>,
    /// How long items waited for their first claim, by work type.
    pub(in crate::machine) waits: BTreeMap<String, Waits>,
    /// Queues that were set up, and the default one once it was used.
    pub(in crate::machine) queues: BTreeMap<QueueName, Queue>,
    /// The known capacity of nodes.
    pub(in crate::machine) capacities: BTreeMap<NodeId, ReportedCapacity>,
    /// Open sessions.
    pub(in crate::machine) sessions: CowMap<SessionId, Session>,
    /// Keys of items that are no longer remembered, numbered in the order of forgetting.
    pub(in crate::machine) forgotten: CowMap<u64, ForgottenKey>,
    /// The locks that are held.
    pub(in crate::machine) locks: BTreeMap<LockName, Lock>,
    /// How often owners left the line before a lock, with the lock or without.
    pub(in crate::machine) lines_moved: u64,
    /// Events for other programs.
    pub(in crate::machine) events: Events,
    /// Active runs, and the ended ones that are still remembered.
    pub(in crate::machine) runs: BTreeMap<RunId, Arc<Run>>,
    /// The owners that must still learn how their run ended, by run.
    pub(in crate::machine) owners: BTreeMap<RunId, Owner>,
    /// Nodes that get no new work. Written apart, since format 1 does not have them.
    #[serde(skip)]
    pub(in crate::machine) drains: BTreeMap<NodeId, Drain>,
    /// Runs that a person has changed. Written apart as well, like the next.
    #[serde(skip)]
    pub(in crate::machine) changed_runs: BTreeMap<RunId, ChangedRun>,
    /// For each run that has not begun, the runs that must end first. A cancelled run is here too, since it can be retried.
    #[serde(skip)]
    pub(in crate::machine) awaited_runs: BTreeMap<RunId, Vec<RunId>>,
    /// The modes of membership and consensus. Format 3 added them and the next two.
    #[serde(skip)]
    pub(in crate::machine) mode: ModeState,
    /// Tokens and identities.
    #[serde(skip)]
    pub(in crate::machine) access: Arc<Access>,
    /// The callers that caused events and runs.
    #[serde(skip)]
    pub(in crate::machine) authors: Authors,
    /// The blobs and their holders. Format 6 added them, the Trainings and the Optimizations.
    #[serde(skip)]
    pub(in crate::machine) catalog: Arc<Catalog>,
    /// Trainings, until a person forgets them.
    #[serde(skip)]
    pub(in crate::machine) trainings: BTreeMap<RunId, Arc<Training>>,
    /// Optimizations, until a person forgets them.
    #[serde(skip)]
    pub(in crate::machine) optimizations: BTreeMap<RunId, Arc<Optimization>>,
    /// The health of the cluster. Format 7 added it and the next two.
    #[serde(skip)]
    pub(in crate::machine) health: Health,
    /// The results of tournaments and imports, by pool.
    #[serde(skip)]
    pub(in crate::machine) ratings: BTreeMap<RunId, Arc<RatingPool>>,
    /// The kept runs of which pairs were played twice.
    #[serde(skip)]
    pub(in crate::machine) copies: BTreeMap<RunId, PairCopies>,
    /// The progress of notifications. Format 8 added it.
    #[serde(skip)]
    pub(in crate::machine) deliveries: Deliveries,
    /// The waiting items for which each node keeps room, and since when. Format 10 added them.
    #[serde(skip)]
    pub(in crate::machine) reservations: BTreeMap<NodeId, BTreeMap<WorkId, Moment>>,
    /// Ended claims whose tasks may still run, by unfinished item. Format 10 added them.
    #[serde(skip)]
    pub(in crate::machine) lapsed: CowMap<WorkId, LapsedClaim>,
    /// The files of the contestants of kept runs and Optimizations. Format 10 added them.
    #[serde(skip)]
    pub(in crate::machine) pins: BTreeMap<RunId, Pins>,
    /// The nodes that cannot run an active run. Format 10 added them and the outputs.
    #[serde(skip)]
    pub(in crate::machine) declines: BTreeMap<RunId, BTreeMap<NodeId, Decline>>,
    /// The newest outputs of all kinds but Jobs, each with its relative path.
    #[serde(skip)]
    pub(in crate::machine) outputs: BTreeMap<RunId, CowMap<u32, (String, BlobId)>>,
    /// The `pairs_max` with which each extended gauntlet was submitted. Format 10 added them.
    #[serde(skip)]
    pub(in crate::machine) extended_runs: BTreeMap<RunId, u32>,
    /// The starts, checkpoints and logs of earlier attempts. Format 10 added them.
    #[serde(skip)]
    pub(in crate::machine) history: History,
    /// The code and the environments of runs. Format 11 added them and the next.
    #[serde(skip)]
    pub(in crate::machine) provenance: ProvenanceState,
    /// The gauntlets and tournaments that no node could go on with, and the pairs that were cancelled then.
    #[serde(skip)]
    pub(in crate::machine) stopped_tests: BTreeMap<RunId, Vec<Origin>>,
    /// The UIDs of namespaces, and the runs of deleted ones. Format 12 added them.
    #[serde(skip)]
    pub(in crate::machine) namespaces: Arc<Namespaces>,
    /// The use of GPUs and CPUs, and its cost. Format 12 added them.
    #[serde(skip)]
    pub(in crate::machine) accounts: Accounts,
    /// The gauntlets that must promote, for the runs of `awaited_runs` that require it. Format 12 added them and the next.
    #[serde(skip)]
    pub(in crate::machine) awaited_tests: BTreeMap<RunId, BTreeSet<RunId>>,
    /// The time that tests have played.
    #[serde(skip)]
    pub(in crate::machine) playing_times: PlayingTimes,
    /// Runs that are no longer kept, or that were disowned before they were submitted, in the order in
    /// which this happened.
    pub(in crate::machine) past_runs: CowMap<u64, RunId>,
}

impl Facts {
    /// The settings of a queue; the default queue may have no record yet.
    pub(in crate::machine) fn settings(&self, queue: &QueueName) -> QueueSettings {
        self.queues.get(queue).map(|queue| queue.settings).unwrap_or_default()
    }

    /// Whether work of this queue and priority waits because the cluster is unhealthy.
    pub(in crate::machine) fn holds_back(&self, queue: &QueueName, priority: u8) -> bool {
        // A healthy cluster skips the lookup.
        self.health.absence.is_some()
            && self.health.holds_back(self.settings(queue).capped(priority))
    }

    /// Whether a node gets no items of the run that this item belongs to.
    pub(in crate::machine) fn has_declined(&self, node: &NodeId, item: WorkId) -> bool {
        let decline = || self.declines.get(&self.items.get(&item)?.origin()?.run)?.get(node);
        !self.declines.is_empty() && decline().is_some_and(|it| it.holds_at(self.now))
    }

    /// The blobs that `outputs` has for this id.
    pub(in crate::machine) fn output_blobs(&self, id: &RunId) -> impl Iterator<Item = BlobId> {
        self.outputs.get(id).into_iter().flatten().map(|(_, (_, blob))| *blob)
    }

    /// A run, to be changed. It is copied first when a copy of the facts shares it.
    pub(in crate::machine) fn run_mut(&mut self, id: &RunId) -> Option<&mut Run> {
        self.runs.get_mut(id).map(Arc::make_mut)
    }
}

/// A node's last report that it cannot run the items of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct Decline {
    pub(in crate::machine) work_id: WorkId,
    pub(in crate::machine) error: String,
    pub(in crate::machine) at: Moment,
}

impl Decline {
    pub(in crate::machine) fn holds_at(&self, now: Moment) -> bool {
        now.since(self.at) < crate::limits::DECLINE_PAUSE
    }
}

/// Resources of a process whose item has ended without the holder knowing it. The item itself may be
/// forgotten meanwhile.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct StoppingProcess {
    pub(in crate::machine) node: NodeId,
    pub(in crate::machine) token: Token,
    /// The time by which the holder has stopped the process, even if it does not confirm it.
    pub(in crate::machine) until: Moment,
    pub(in crate::machine) share: Share,
    pub(in crate::machine) group: Option<(QueueName, GroupName)>,
}

/// A claim that its holder can take up again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct LapsedClaim {
    pub(in crate::machine) lease: Lease,
    /// The capacity of its node, if it reserved some. That of a lost node is forgotten.
    pub(in crate::machine) capacity: Option<ReportedCapacity>,
    /// The item's error before the lapse.
    pub(in crate::machine) last_error: Option<String>,
}

/// Counts since the cluster began, forgotten items included.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Totals {
    /// Items enqueued; also the number of the last one.
    pub enqueued: u64,
    /// Of these, enqueued by planners.
    pub planned: u64,
    /// Items completed.
    pub completed: u64,
    /// Items that died.
    pub dead: u64,
    /// Items cancelled.
    pub cancelled: u64,
    /// Leases that ended without a word from their holder, and attempts that ran out of time.
    pub expired: u64,
    /// Dead items that were given their attempts again.
    pub redriven: u64,
    /// Sessions opened; also the number of the last one.
    pub sessions: u64,
}

/// Items that are alike but for their index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct Array {
    pub(in crate::machine) request: Arc<NewItem>,
    pub(in crate::machine) created: Moment,
    pub(in crate::machine) count: u32,
    /// Number of items that are unclaimed or remembered. At zero, the array is forgotten.
    pub(in crate::machine) left: u32,
    pub(in crate::machine) ended: ArrayEnds,
}

/// How the items of an array have ended, remembered or not.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArrayEnds {
    /// Ended well.
    pub completed: u32,
    /// Given up.
    pub dead: u32,
    /// Cancelled, claimed before or not.
    pub cancelled: u32,
}

/// Items of an array that were never claimed, from its key up to `last`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct Range {
    pub(in crate::machine) array: WorkId,
    pub(in crate::machine) last: WorkId,
    /// Claimable from then on; before that the range is delayed.
    pub(in crate::machine) since: Moment,
    /// Whether that moment was reached.
    pub(in crate::machine) ready: bool,
}

impl Range {
    /// Items from `first` to the end.
    pub(in crate::machine) const fn len(self, first: WorkId) -> u64 {
        self.last.0.saturating_sub(first.0).saturating_add(1)
    }
}

/// A tenant's queue.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct Queue {
    #[serde(with = "crate::by_name")]
    pub(in crate::machine) settings: QueueSettings,
    pub(in crate::machine) service: Service,
}

/// The idempotency key of an item that is no longer remembered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::machine) struct ForgottenKey {
    pub(in crate::machine) queue: QueueName,
    pub(in crate::machine) key: String,
    pub(in crate::machine) work_id: WorkId,
    /// Of the request, to tell a repeat from another request under the same key.
    pub(in crate::machine) digest: [u64; 2],
}
