//! The members of the Raft group, and the requests that change them.

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::PeerState;

/// Body of `POST /cluster/join` and `POST /cluster/reach`, from agent to agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Join {
    /// The newcomer.
    pub node_id: String,
    /// Its HTTP address.
    pub http_address: String,
    /// Its gossip address.
    pub swim_address: String,
    /// Its Raft address; absent for a client, which takes no part in Raft.
    #[serde(default)]
    pub raft_address: Option<String>,
}

/// Reply of `POST /cluster/reach`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reach {
    /// Whether the leader can connect to the newcomer at its HTTP address.
    pub reachable: bool,
}

/// Reply of `POST /cluster/join`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Joined {
    /// `voter`, `learner` or `client`.
    pub part: Part,
    /// The cluster.
    pub cluster_id: String,
    /// Gossip addresses of other members, from which the new agent learns of the rest.
    pub swim_seeds: Vec<String>,
    /// Largest number of voters, from the leader's settings.
    #[serde(default)]
    pub voters_wanted: Option<u32>,
}

words! {
    /// The role of an agent in the log.
    pub enum Part {
        /// It votes and leads.
        Leader = "leader",
        /// It votes.
        Voter = "voter",
        /// It follows without a vote.
        Learner = "learner",
        /// It has no copy of the log.
        Client = "client",
    }
}

/// Body of `POST /cluster/transfer`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Transfer {
    /// The voter that will lead. It is named so that a repeated request does not move leadership twice.
    pub to: String,
}

/// Reply of `POST /cluster/transfer`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Transferred {
    /// The new leader.
    pub leader_id: String,
}

/// Query of `DELETE /cluster/members/{node_id}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RemoveQuery {
    /// Remove a voter even if too few of the remaining voters are healthy. No change is committed until
    /// enough of them are.
    #[serde(default)]
    pub force: bool,
}

/// Reply of `DELETE /cluster/members/{node_id}`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Removed {
    /// The removed agent.
    pub node_id: String,
    /// Names of the remaining voters.
    pub voters: Vec<String>,
}

/// Reply of `POST /cluster/snapshot`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Snapshotted {
    /// The agent that wrote the snapshot: the one that got the request.
    pub node_id: String,
    /// Index of the last log entry in the snapshot.
    pub index: u64,
}

/// Reply of `GET /cluster/members`: the members as the leader sees them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterMembers {
    /// The cluster.
    pub cluster_id: String,
    /// The leader. It sent this reply.
    pub leader_id: String,
    /// Its term.
    pub term: u64,
    /// Last index of its log.
    pub last_log_index: u64,
    /// Largest number of voters, from the leader's settings.
    pub voters_wanted: u32,
    /// The leader's plan for the voters, in one sentence.
    pub voters_outlook: String,
    /// Why a dead voter is not replaced yet, in one word.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<ReplacementWait>,
    /// Seconds since a member was added or removed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_change_seconds: Option<f64>,
    /// Seconds since the cluster last replaced a dead voter automatically.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_replacement_seconds: Option<f64>,
    /// Number of Raft ids that were removed permanently.
    pub retired: u64,
    /// Voters first, then learners, by name.
    pub members: Vec<ClusterMember>,
}

words! {
    /// Why a dead voter is not replaced yet.
    pub enum ReplacementWait {
        /// Voters are not replaced automatically here.
        Off = "off",
        /// It failed a short time ago and may come back.
        JustFailed = "just_failed",
        /// The leader heard from it after gossip declared it dead.
        JustHeard = "just_heard",
        /// Another change of the members is in progress.
        UnderWay = "under_way",
        /// Too few of the other voters are healthy.
        NoMajority = "no_majority",
        /// Only from older leaders: the members changed a short time ago.
        JustChanged = "just_changed",
        /// Only from older leaders: another voter was replaced a short time ago.
        JustReplaced = "just_replaced",
        /// No learner is alive.
        NoLearner = "no_learner",
        /// Any learner would put more voters into one zone, where they could fail together.
        WorseSpread = "worse_spread",
        /// The best learner does not have the whole log yet, or has had it only for a short time.
        LearnerBehind = "learner_behind",
    }
}

/// One member of the log. Clients are not members; `GET /swim/members` lists them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClusterMember {
    /// Its name.
    pub node_id: String,
    /// `leader`, `voter` or `learner`.
    pub part: Part,
    /// `alive`, `suspected` or `failed`; `unknown` if gossip does not know the agent.
    pub state: PeerState,
    /// Number of log entries that it lacks, if known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub behind: Option<u64>,
    /// Seconds since the leader heard from it; absent if it never did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_contact_seconds: Option<f64>,
    /// Its Raft id, 16 hexadecimal digits.
    pub raft_id: String,
    /// Its Raft address, as `host:port`.
    pub raft_address: String,
    /// Its HTTP address, as `host:port`.
    pub http_address: String,
    /// Its zone: machines in one zone can fail together. Absent if the agent has none configured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
}

/// Body of `POST /cluster/members`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AddMember {
    /// The agent to add. It must be running, and gossip must know it.
    pub node_id: String,
}

/// Reply of `POST /cluster/members`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct AddedMember {
    /// The agent.
    pub node_id: String,
    /// `voter` or `learner`; `client` if there are enough of both.
    pub part: Part,
}
