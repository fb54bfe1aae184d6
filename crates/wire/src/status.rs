//! Status replies. Field names and shapes are those of the original implementation.

mod members;

use std::collections::BTreeMap;

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::members::{
    AddMember, AddedMember, ClusterMember, ClusterMembers, Join, Joined, Part, Reach, RemoveQuery,
    Removed, ReplacementWait, Snapshotted, Transfer, Transferred,
};
use crate::limits::NearLimit;
use crate::mode::ModeWish;
pub use crate::mode::{ConsensusMode, MembershipMode};
use crate::version::ProgramBuild;

/// Reply of `GET /status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Status {
    /// The agent that sent this reply.
    pub node_id: String,
    /// The agent's role in Raft.
    pub role: Role,
    /// The leader, if known.
    pub leader_id: Option<String>,
    /// Number of live agents, including this one.
    pub alive_peers: u32,
    /// Names of the voters.
    pub voter_node_ids: Vec<String>,
    /// Names of the learners; absent on agents before format 10.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub learner_node_ids: Option<Vec<String>>,
    /// Number of voters that make a majority.
    pub voter_quorum_size: u32,
    /// Number of voters that are alive.
    pub voters_alive: u32,
    /// Whether the live voters are a majority.
    pub voter_quorum_ok: bool,
    /// Peers by id.
    pub peers: BTreeMap<String, Peer>,
    /// Membership and consensus in detail.
    pub swim_raft: SwimRaft,
    /// Heartbeats, and calls to other agents.
    #[serde(default)]
    pub http: HttpSection,
    /// Number of tasks that this agent runs now.
    pub local_jobs: u32,
    /// Version of the agent.
    pub version: String,
    /// Version, format and commit of the agent; absent on agents of version 0.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<ProgramBuild>,
    /// The storage format that the cluster uses, which is older than the agent's during an upgrade; absent on clients, and on agents of version 0.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<u16>,
    /// Seconds since the agent started.
    pub uptime_seconds: f64,
    /// Why the agent has not joined a cluster yet; absent once it has.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joining: Option<String>,
    /// A problem of this agent itself, such as a disk that hangs; absent if none is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Voters whose disk is nearly full. The leader reports all of them; any other agent reports only
    /// itself.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub low_disks: Vec<LowDisk>,
    /// Why the leader refuses new work because disks are nearly full. Absent if it accepts new work, and on
    /// other agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub refuses_new_work: Option<String>,
    /// The leader's alarm about blobs and backups, in words. Absent if all is well, and on clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data_at_risk: Option<String>,
    /// The limits of which the cluster uses at least 80 %, without their users. Absent on clients.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub near_limits: Vec<NearLimit>,
    /// Problems between agents with their remedies, such as a second cluster with the same secret.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

words! {
    /// The role of an agent in Raft.
    pub enum Role {
        /// The agent leads.
        Leader = "leader",
        /// It votes and follows.
        Follower = "follower",
        /// It asks for votes.
        Candidate = "candidate",
        /// It follows without a vote.
        Learner = "learner",
        /// Its part in Raft has stopped.
        Stopped = "stopped",
        /// It does not take part in Raft.
        Client = "client",
    }
}

/// A voter whose disk is nearly full.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LowDisk {
    /// The voter.
    pub node_id: String,
    /// Bytes that are free there.
    pub free_bytes: u64,
}

/// An agent as this one sees it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Peer {
    /// `alive`, `suspected` or `failed`.
    pub state: PeerState,
    /// Its HTTP address.
    pub http_address: String,
    /// Its gossip address.
    pub swim_address: String,
    /// Its Raft address; absent for a client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raft_address: Option<String>,
    /// How this agent knows its state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<PeerLink>,
    /// Its facts; absent while they are not known, and in clusters of more than 250 nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub facts: Option<NodeFacts>,
}

words! {
    /// The state of an agent according to gossip.
    pub enum PeerState {
        /// The agent replies.
        Alive = "alive",
        /// Another agent could not reach it. It can still prove that it is alive.
        Suspected = "suspected",
        /// It did not prove in time that it is alive, or it left.
        Failed = "failed",
        /// Gossip does not know the agent.
        Unseen = "unknown",
    }
}

/// Section `swim_raft` of `GET /status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimRaft {
    /// `http`, `swim` or `hybrid`.
    pub membership_mode: MembershipMode,
    /// `bully`, `raft` or `hybrid`.
    pub consensus_mode: ConsensusMode,
    /// The phase that this agent runs, 1 to 5; null for another combination of the modes.
    #[serde(default)]
    pub phase: Option<u8>,
    /// Agents whose settings ask for other modes than the cluster's.
    #[serde(default)]
    pub differing: Vec<String>,
    /// Membership.
    pub swim: SwimSection,
    /// Consensus.
    pub raft: RaftSection,
    /// Whether a fallback is in use.
    pub hybrid_status: HybridStatus,
}

/// Membership in `GET /status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimSection {
    /// Whether it is switched on.
    pub enabled: bool,
    /// Whether this agent can run it.
    pub available: bool,
    /// Whether it runs.
    pub started: bool,
    /// Members alive, this one included.
    pub alive_count: u32,
    /// Members suspected.
    pub suspected_count: u32,
    /// Members failed.
    pub failed_count: u32,
}

/// Consensus in `GET /status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RaftSection {
    /// Whether it is switched on.
    pub enabled: bool,
    /// Whether this agent can run it.
    pub available: bool,
    /// Whether this agent is part of a cluster.
    pub initialized: bool,
    /// Whether this agent leads.
    pub is_leader: bool,
    /// The leader's Raft address, as `host:port`.
    pub leader_address: Option<String>,
    /// Number of unfinished work items.
    pub work_queue_size: u64,
    /// Number of active runs.
    pub pending_jobs: u64,
}

/// Whether a fallback is in use.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HybridStatus {
    /// Whether HTTP heartbeats replace SWIM now.
    pub swim_fallback_active: bool,
    /// Whether the bully algorithm replaces Raft now.
    pub raft_fallback_active: bool,
}

/// Reply of `GET /swim/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimStatus {
    /// The agent that sent this reply.
    pub node_id: String,
    /// Whether it is switched on.
    pub swim_enabled: bool,
    /// Whether this agent can run it.
    pub swim_available: bool,
    /// Whether it runs.
    pub swim_started: bool,
    /// `http`, `swim` or `hybrid`.
    pub membership_mode: MembershipMode,
    /// Settings of SWIM.
    pub config: SwimConfigStatus,
    /// Counts of members.
    pub summary: SwimSummary,
    /// The work of the detector.
    #[serde(default)]
    pub health: SwimHealth,
}

/// Settings of SWIM; times in seconds.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimConfigStatus {
    /// UDP port.
    pub bind_port: u16,
    /// Seconds within which every agent knows of a dead member.
    pub failure_timeout: f64,
    /// Seconds that a suspected member has to prove that it is alive.
    pub suspicion_timeout: f64,
    /// Seconds between two probes.
    pub ping_interval: f64,
    /// Seconds between two rounds of gossip.
    #[serde(default)]
    pub gossip_interval: f64,
}

/// Counts of members, this agent included.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimSummary {
    /// All.
    pub members: u32,
    /// Alive.
    pub alive: u32,
    /// Suspected.
    pub suspected: u32,
    /// Failed.
    pub failed: u32,
}

/// Reply of `GET /swim/members`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimMembers {
    /// The agent that sent this reply.
    pub node_id: String,
    /// Whether it runs.
    pub swim_started: bool,
    /// The members, this agent included.
    pub members: Vec<SwimMember>,
    /// Alive.
    pub alive_count: u32,
    /// Suspected.
    pub suspected_count: u32,
    /// Failed.
    pub failed_count: u32,
}

/// One member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct SwimMember {
    /// The agent.
    pub id: String,
    /// `alive`, `suspected` or `failed`.
    pub state: PeerState,
    /// Its gossip address.
    pub address: String,
}

/// Reply of `GET /raft/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RaftStatus {
    /// The agent that sent this reply.
    pub node_id: String,
    /// Whether it is switched on.
    pub raft_enabled: bool,
    /// Whether the Raft engine is built in: always true. The name comes from the legacy orchestrator.
    pub pysyncobj_available: bool,
    /// Whether this agent is part of a cluster.
    pub raft_initialized: bool,
    /// `bully`, `raft` or `hybrid`.
    pub consensus_mode: ConsensusMode,
    /// The queue's readiness.
    pub work_queue: Readiness,
    /// The job assignments' readiness.
    pub job_assignments: Readiness,
    /// `healthy`, `partial`, `unavailable` or `disabled`.
    pub cluster_health: ClusterHealth,
    /// The leader, if known.
    pub leader_id: Option<String>,
    /// Current term.
    pub term: u64,
    /// Index of the last log entry that this agent applied.
    pub applied_index: u64,
    /// The format that all members know. It rises ten minutes after the last agent was upgraded; until then the
    /// version before can be installed again.
    #[serde(default)]
    pub format: u16,
    /// Seconds since this agent heard from the leader; on the leader, since a majority replied to it. The
    /// data of this agent can be as old as this.
    #[serde(default)]
    pub contact_age_seconds: f64,
    /// Index of the last entry in this agent's log.
    pub last_log_index: u64,
    /// Names of the voters.
    pub voters: Vec<String>,
    /// The learners.
    pub learners: Vec<String>,
    /// Only on the leader: its plan for the voters, such as why it does not replace a dead one yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub voters_outlook: Option<String>,
    /// The Raft id of the agent that sent this reply, 16 hexadecimal digits.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub raft_id: Option<String>,
}

words! {
    /// Whether the cluster serves, as one agent sees it.
    pub enum ClusterHealth {
        /// A leader is known and this agent follows it.
        Healthy = "healthy",
        /// Only some of the replicated parts are ready.
        Partial = "partial",
        /// No leader is known, or this agent has stopped.
        Unavailable = "unavailable",
        /// This agent is not part of a cluster.
        Disabled = "disabled",
    }
}

/// Whether a replicated part is ready.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Readiness {
    /// A leader is known and this agent follows it.
    pub is_ready: bool,
    /// Whether this agent leads.
    pub is_leader: bool,
    /// The leader's Raft address, as `host:port`.
    pub leader_address: Option<String>,
}

/// Reply of `GET /raft/work` and `GET /raft/jobs`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RaftStats<S> {
    /// The agent that sent this reply.
    pub node_id: String,
    /// Whether it is switched on.
    pub enabled: bool,
    /// A leader is known and this agent follows it.
    pub is_ready: bool,
    /// Whether this agent leads.
    pub is_leader: bool,
    /// The leader's Raft address, as `host:port`.
    pub leader_address: Option<String>,
    /// The counts.
    pub stats: S,
}

/// Counts of work items.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WorkStats {
    /// Items that can be claimed now or later.
    pub pending: u64,
    /// Claimed, but not started.
    pub claimed: u64,
    /// Started.
    pub running: u64,
    /// Completed, among the items that are still remembered.
    pub completed: u64,
    /// Failed permanently, among the items that are still remembered.
    pub failed: u64,
    /// Cancelled, among the items that are still remembered.
    pub cancelled: u64,
    /// All of them.
    pub total: u64,
    /// How long items waited for their first claim since the cluster began, by work type. `*` has all types
    /// after the first 256.
    #[serde(default)]
    pub waits: BTreeMap<String, WaitStats>,
}

/// How long items of one type waited for their first claim. Quantiles are rounded up to a power of two of a
/// millisecond.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct WaitStats {
    /// Items that were claimed.
    pub claimed: u64,
    /// Half of the items waited at most this long.
    pub p50_seconds: f64,
    /// 99 % of the items waited at most this long.
    pub p99_seconds: f64,
    /// The longest wait.
    pub longest_seconds: f64,
    /// The sum of all waits.
    pub total_seconds: f64,
}

/// Counts of job assignments.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobStats {
    /// Claimed, but not started.
    pub assigned: u64,
    /// Started.
    pub running: u64,
    /// Completed, among the items that are still remembered.
    pub completed: u64,
    /// Failed permanently, among the items that are still remembered.
    pub failed: u64,
    /// All of them.
    pub total: u64,
    /// Runs that have not ended.
    #[serde(default)]
    pub active_runs: u64,
    /// By node.
    pub by_node: BTreeMap<String, NodeJobs>,
}

/// One node's assignments.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeJobs {
    /// Held now.
    pub active: u64,
    /// Held now, or ended there and still remembered.
    pub total: u64,
}

/// Reply of `GET /health`. The status is 503 if `healthy` is false.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Health {
    /// True if the agent is part of a cluster with a leader, is not stopping, and its disk responds.
    pub healthy: bool,
    /// The agent that sent this reply.
    pub node_id: String,
    /// As in `GET /status`.
    pub role: Role,
    /// The leader, if known.
    pub leader_id: Option<String>,
    /// A problem of this agent itself, such as a disk that hangs; absent if none is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
    /// Something that an operator should look at although this agent serves, such as peers that hold
    /// another secret; absent if there is nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub notice: Option<String>,
    /// Unix time by this agent's own clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now: Option<f64>,
    /// Seconds since the agent started.
    pub uptime_seconds: f64,
    /// Version of the agent.
    pub version: String,
}

/// Reply of `GET /gauntlet/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GauntletCapability {
    /// The agent that sent this reply.
    pub node_id: String,
    /// Whether the game runner was found.
    pub available: bool,
    /// Whether a GPU was found; absent if the agent did not look for one.
    pub has_gpu: Option<bool>,
    /// Its name.
    pub gpu_name: Option<String>,
    /// CPUs.
    pub cpu_count: u32,
    /// Gauntlets that are active in the cluster.
    pub active_runs: Vec<String>,
}

words! {
    /// The way by which an agent knows whether a peer is alive.
    pub enum PeerLink {
        /// By SWIM over UDP.
        Udp = "udp",
        /// By SWIM over TCP, since UDP does not get through.
        Tcp = "tcp",
        /// By heartbeats over HTTP.
        Heartbeats = "heartbeats",
        /// By heartbeats of a peer that takes no connections. Voters reach it over a stream that it keeps open.
        Relay = "relay",
    }
}

/// The work of the failure detector since it started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SwimHealth {
    /// 0 to 8. It grows while this agent seems slow or cut off itself, and slows its probes down.
    pub doubt: u32,
    /// Probes that were sent.
    pub probes: u64,
    /// Probes that were repeated over TCP and through other members.
    pub probes_repeated: u64,
    /// Probes without any reply.
    pub probes_failed: u64,
    /// Suspicions of this agent that it has refuted.
    pub refutations: u64,
    /// How often the detector was broken and started again.
    pub recoveries: u32,
    /// Why the detector does not run; absent if it runs or is switched off.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// Section `http` of `GET /status`: heartbeats, and calls to other agents.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct HttpSection {
    /// Whether this agent sends heartbeats. Every agent replies to them.
    pub sends_heartbeats: bool,
    /// Seconds between two heartbeats.
    pub heartbeat_interval: f64,
    /// Seconds without a heartbeat after which a peer counts as failed.
    pub peer_timeout: f64,
    /// Heartbeats that this agent sent.
    pub heartbeats_sent: u64,
    /// Heartbeats that it received, replies included.
    pub heartbeats_received: u64,
    /// The circuit breakers of addresses whose last call timed out.
    pub circuits: BTreeMap<String, Circuit>,
}

/// The circuit breaker of one address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Circuit {
    /// Whether calls fail at once, except for a trial now and then.
    pub open: bool,
    /// Calls in a row that timed out.
    pub failures: u32,
}

/// The facts that a node shares about itself. A figure that it could not measure is null, never 0.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeFacts {
    /// Unix time of the measurement, by the clock of that node.
    pub measured_at: f64,
    /// Seconds since then, by the clock of the agent that sent this reply.
    pub age_seconds: f64,
    /// The version of its agent.
    pub version: String,
    /// Version, format and commit of its agent; absent on agents of version 0.1.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<ProgramBuild>,
    /// A hash of the settings that should be the same on all agents.
    pub settings_hash: String,
    /// The modes that its settings ask for.
    #[serde(default)]
    pub wish: ModeWish,
    /// Its role in Raft.
    pub role: Role,
    /// Number of tasks that it runs at the same time.
    pub slots: u32,
    /// Its working GPUs: the number of each model. Null until the drivers have replied.
    pub gpus: Option<BTreeMap<String, u32>>,
    /// Processes that ran or waited to run, as a mean of the last minute.
    pub load: Option<f64>,
    /// Percent of its memory in use.
    pub memory_percent: Option<u8>,
    /// Percent of the disk under its data directory in use.
    pub disk_percent: Option<u8>,
    /// Seconds by which its clock is ahead of the voters' median; negative if behind, 0 if within 2 s. Null on a client.
    #[serde(default)]
    pub clock_skew_seconds: Option<i64>,
}

impl Peer {
    /// If it is alive and its clock is wrong, a warning that follows its name.
    #[must_use]
    pub fn clock_warning(&self) -> Option<String> {
        if self.state != PeerState::Alive {
            return None;
        }
        let facts = self.facts.as_ref()?;
        let skew = facts.clock_skew_seconds.filter(|seconds| *seconds != 0)?;
        let seconds = skew.unsigned_abs();
        let side = if skew > 0 { "ahead of" } else { "behind" };
        Some(format!(
            "has a clock that is {seconds} s {side} the voters'; check its time synchronization"
        ))
    }
}
