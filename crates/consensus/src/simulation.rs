//! A door for the simulation: consensus as it is, on a disk and a network that a seed decides.
//!
//! Only `tests/sim` may use it. Randomness, clock and faults are in that crate. This module opens
//! [`Consensus`] on simulated disks and networks, and shows the data that the invariants need.

mod disk;

use std::collections::BTreeSet;
use std::sync::Arc;

use openraft::SnapshotPolicy;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::vote::RaftLeaderId as _;
use ringrift_core::command::FORMAT;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_system::clock::Clock;

pub use self::disk::{Content, Disk, Logged, Planted};
use crate::log::Log as _;
use crate::machine::{Replica, Shared, position_of};
use crate::start::{self, Ground};
pub use crate::transport::{Handshake, Listener, Stream, Transport};
use crate::type_config::{LeaderId, LogId, Vote};
use crate::{Consensus, ConsensusConfig, ConsensusError, identity, runtime};

/// Identifies an entry by the leader that wrote it and its position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct EntryName {
    /// Its leader's term.
    pub term: u64,
    /// Its leader's raft id.
    pub leader: u64,
    /// Its place in the log.
    pub index: u64,
}

impl EntryName {
    fn of(log_id: LogId) -> Self {
        let LogId { leader_id: LeaderId { term, node_id }, index } = log_id;
        Self { term, leader: node_id, index }
    }

    fn to_log_id(self) -> LogId {
        LogId::new(LeaderId::new(self.term, self.leader), self.index)
    }
}

/// The vote of an agent. Votes are compared field by field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ballot {
    /// The term.
    pub term: u64,
    /// The Raft id of the candidate.
    pub leader: u64,
    /// Whether a majority is known to have voted so.
    pub elected: bool,
}

impl Ballot {
    fn of(vote: Vote) -> Self {
        let LeaderId { term, node_id } = vote.leader_id;
        Self { term, leader: node_id, elected: vote.committed }
    }
}

/// The environment of a simulated agent.
pub struct Seat {
    /// Its log.
    pub disk: Disk,
    /// How it reaches others.
    pub transport: Arc<dyn Transport>,
    /// Its raft id, when its data directory has none yet, or has one that it gives up.
    pub raft_id: u64,
    /// Whether the disk was put back to an older state. Any other disk must hold what was promised.
    pub went_back: bool,
    /// Number of entries after which a snapshot is written.
    pub snapshot_entries: u64,
    /// Number of entries that stay in the log after a snapshot.
    pub tail_entries: u64,
}

/// The state of consensus on one agent, as far as the invariants need it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RaftState {
    /// Its raft id.
    pub raft_id: u64,
    /// Its vote.
    pub vote: Ballot,
    /// Whether it leads.
    pub leads: bool,
    /// Up to where it knows entries of its own log to be committed.
    pub committed: Option<EntryName>,
    /// Up to where it has applied.
    pub applied: Option<EntryName>,
    /// The last entry in its snapshot.
    pub snapshot: Option<EntryName>,
    /// Up to where its log is dropped.
    pub purged: Option<EntryName>,
    /// The last index of its log.
    pub last: u64,
    /// The voters; two sets while they change.
    pub voters: Vec<BTreeSet<u64>>,
    /// All members, by Raft id.
    pub members: Vec<(u64, NodeId)>,
    /// Why its raft core has stopped, if it has.
    pub stopped: Option<String>,
}

/// Makes `seed` determine openraft's random numbers on this thread. Returns the seed that would have
/// determined the next number, so that several agents can share a thread.
pub fn decide_chance(seed: Option<u64>) -> Option<u64> {
    runtime::decide_chance(seed)
}

/// Opens consensus on simulated ground. The runtime must be of one thread, with a paused clock.
///
/// # Errors
/// As [`Consensus::open`].
pub async fn open(
    config: ConsensusConfig,
    clock: Clock,
    seat: Seat,
) -> Result<Consensus, ConsensusError> {
    match open_once(config.clone(), clock, &seat).await {
        Err(ConsensusError::Forgotten { path, raft_id, forgotten: _ }) if seat.went_back => {
            identity::replace(&path, raft_id, seat.raft_id)?;
            open_once(config, clock, &seat).await
        }
        opened => opened,
    }
}

async fn open_once(
    config: ConsensusConfig,
    clock: Clock,
    seat: &Seat,
) -> Result<Consensus, ConsensusError> {
    let Seat { disk: log, transport, raft_id, went_back: _, snapshot_entries, tail_entries } = seat;
    let snapshot_entries = *snapshot_entries;
    let tail_entries = *tail_entries;
    let settings = openraft::Config {
        snapshot_policy: SnapshotPolicy::LogsSinceLast(snapshot_entries),
        max_in_snapshot_log_to_keep: tail_entries,
        replication_lag_threshold: 2 * (snapshot_entries + tail_entries),
        purge_batch_size: 1,
        ..openraft::Config::clone(&*config.timing.raft_config()?)
    };
    let directory = config.data_dir.join("raft");
    let created = std::fs::create_dir_all(&directory);
    created.map_err(|source| ConsensusError::Disk {
        what: "create",
        path: directory.clone(),
        source,
    })?;
    let raft_id = identity::load_or_create(&directory, || Ok(*raft_id))?;
    let mut disk = start::Storage::open(&directory, clock, raft_id, FORMAT, Box::new(log.clone()))?;
    if log.planted() == Some(Planted::FurtherSnapshot) {
        let replica = disk.shared.read(|held| further(held, log));
        disk.shared = Arc::new(Shared::new(replica, clock));
    }
    let transport = Arc::clone(transport);
    let ground = Ground { settings: Arc::new(settings), disk, transport };
    Consensus::start(config, clock, ground).await
}

/// A replica whose machine has what is committed behind its snapshot already.
fn further(held: &Replica, log: &Disk) -> Replica {
    let mut machine = held.machine.clone();
    let applied = held.applied;
    let committed = log.ends().committed;
    if applied.is_some() {
        for entry in log.entries() {
            let log_id = Some(entry.name.to_log_id());
            if let Ok(Content::Batch(batch)) = entry.content()
                && applied < log_id
                && log_id <= committed
            {
                machine.apply(position_of(entry.name.to_log_id()), &batch);
            }
        }
    }
    Replica { applied, membership: held.membership.clone(), machine }
}

/// Looks at what an agent knows.
#[must_use]
pub fn look(consensus: &Consensus) -> RaftState {
    let metrics = consensus.inner.raft.metrics();
    let metrics = metrics.borrow_watched();
    let members = &metrics.membership_config;
    let name = |log_id: Option<LogId>| log_id.map(EntryName::of);
    RaftState {
        raft_id: metrics.id,
        vote: Ballot::of(metrics.vote),
        leads: metrics.state.is_leader(),
        committed: name(metrics.local_committed),
        // The metrics are updated after the replica, and a caller may have its reply before that.
        applied: consensus.inner.shared.read(|replica| name(replica.applied)),
        snapshot: name(metrics.snapshot),
        purged: name(metrics.purged),
        last: metrics.last_log_index.unwrap_or(0),
        voters: members.membership().get_joint_config().clone(),
        members: members.nodes().map(|(id, member)| (*id, member.node_id.clone())).collect(),
        stopped: metrics.running_state.as_ref().err().map(ToString::to_string),
    }
}

/// Looks at an agent's replica, and at the last entry that is in it.
pub fn replica<R>(consensus: &Consensus, look: impl FnOnce(Option<EntryName>, &Machine) -> R) -> R {
    let shared = &consensus.inner.shared;
    shared.read(|replica| look(replica.applied.map(EntryName::of), &replica.machine))
}
