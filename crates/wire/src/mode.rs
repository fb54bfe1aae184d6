//! The modes of membership and consensus, and the views of elections.

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

words! {
    /// How agents find out which agents are alive.
    pub enum MembershipMode {
        /// By heartbeats over HTTP.
        Http = "http",
        /// By gossip.
        Swim = "swim",
        /// By gossip, and by heartbeats where it does not work.
        Hybrid = "hybrid",
    }
}

words! {
    /// How the agents agree on a leader and on the queue.
    pub enum ConsensusMode {
        /// By the bully algorithm.
        Bully = "bully",
        /// By Raft.
        Raft = "raft",
        /// By Raft, and by the bully algorithm where it does not work.
        Hybrid = "hybrid",
    }
}

/// The modes of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Modes {
    /// The phase of the migration, 1 to 5; null for another combination of the modes.
    pub phase: Option<u8>,
    /// The mode of membership.
    pub membership: MembershipMode,
    /// The mode of consensus.
    pub consensus: ConsensusMode,
}

impl std::fmt::Display for Modes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { phase, membership, consensus } = self;
        match phase {
            Some(phase) => {
                write!(f, "phase {phase} (membership {membership}, consensus {consensus})")
            }
            None => write!(f, "membership {membership}, consensus {consensus}"),
        }
    }
}

/// Body of `PUT /cluster/mode`, and query of `GET /cluster/mode/plan`: a phase, or one mode or both.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ModeRequest {
    /// The phase, 1 to 5.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<u8>,
    /// The mode of membership; absent to keep it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub membership: Option<MembershipMode>,
    /// The mode of consensus; absent to keep it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consensus: Option<ConsensusMode>,
}

/// The modes that the settings of an agent ask for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ModeWish {
    /// Null if no setting names it.
    pub membership: Option<MembershipMode>,
    /// Null if no setting names it.
    pub consensus: Option<ConsensusMode>,
}

impl ModeWish {
    /// Whether it names a mode that the cluster does not use.
    #[must_use]
    pub fn differs_from(&self, modes: &Modes) -> bool {
        self.membership.as_ref().is_some_and(|wished| *wished != modes.membership)
            || self.consensus.as_ref().is_some_and(|wished| *wished != modes.consensus)
    }
}

words! {
    /// The protocol of consensus that a replica runs.
    pub enum Protocol {
        /// On the Raft port, with the log in segment files.
        Raft = "raft",
        /// On the HTTP port, with the log in SQLite.
        Bully = "bully",
    }
}

/// The modes as the log has them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LoggedModes {
    /// The modes.
    pub modes: Modes,
    /// Whether all agents run that mode of membership. Until a switch names one, each uses its preferred
    /// mode.
    pub names_membership: bool,
    /// Whether Bully stands in for Raft.
    pub fallback: bool,
    /// The number of switches so far.
    pub epoch: u32,
    /// The modes before the last switch, to which a rollback returns.
    pub previous: Option<Modes>,
}

/// Reply of `GET /cluster/mode/own`: the modes of one agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct AgentModes {
    /// The agent.
    pub node_id: String,
    /// The modes of the cluster as it knows them.
    pub cluster: LoggedModes,
    /// The modes that its settings ask for.
    pub wish: ModeWish,
    /// The mode of membership that it runs.
    pub membership: MembershipMode,
    /// The protocol by which it calls and elects; null on a client.
    pub calls: Option<Protocol>,
    /// The protocol whose files hold its log; null on a client.
    pub files: Option<Protocol>,
    /// Whether it has carried out the last switch that it knows of.
    pub has_switched: bool,
    /// Why it cannot carry that switch out.
    pub problem: Option<String>,
}

/// Reply of `GET /cluster/mode` and `PUT /cluster/mode`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ClusterModes {
    /// The modes of the cluster.
    pub cluster: LoggedModes,
    /// The voters and learners that replied.
    pub replicas: Vec<AgentModes>,
    /// The voters and learners that did not reply. They switch when they return.
    pub silent: Vec<String>,
    /// Agents whose settings ask for other modes.
    pub differing: Vec<String>,
}

impl ClusterModes {
    /// Whether all replicas that replied have carried out the last switch.
    #[must_use]
    pub fn has_switched(&self) -> bool {
        self.replicas.iter().all(|it| it.has_switched && it.cluster.epoch >= self.cluster.epoch)
    }
}

/// Reply of `GET /cluster/mode/plan`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ModePlan {
    /// The modes now.
    pub from: Modes,
    /// The modes afterwards.
    pub to: Modes,
    /// The effects of the switch, one sentence each.
    pub steps: Vec<String>,
    /// Why the switch would be refused now; null if it would not.
    pub obstacle: Option<String>,
}

/// Body of `POST /election`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Challenge {
    /// The agent that thinks of standing for election.
    pub candidate_id: String,
}

words! {
    /// The reply of an agent to a challenge.
    pub enum ChallengeWord {
        /// It can lead and has the higher priority.
        Alive = "ALIVE",
        /// It does not go before the candidate.
        Ok = "OK",
    }
}

/// Reply of `POST /election`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ChallengeReply {
    /// `ALIVE` or `OK`.
    pub response: ChallengeWord,
    /// The agent that sent this reply.
    pub node_id: String,
    /// Whether it is a voter and knows a majority of the voters to be alive.
    pub eligible: bool,
}

/// Body of `POST /election/lease` and `POST /election/force_leader`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NamedLeader {
    /// A voter.
    #[serde(alias = "candidate_id")]
    pub leader_id: String,
}

/// Reply of `GET /election/grant` and `POST /election/lease`: the leader that a voter follows.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct LeaderGrant {
    /// The voter that sent this reply.
    pub voter_id: String,
    /// Whether it follows a leader whose lease has not ended.
    pub granted: bool,
    /// That leader.
    pub leader_id: Option<String>,
    /// The leader and its term, such as `gpu-3:7`.
    pub lease_id: Option<String>,
    /// Unix time of this reply.
    pub now: f64,
    /// Unix time at which the lease ends unless the leader renews it.
    pub lease_expires: f64,
    /// Seconds until then.
    pub lease_ttl_seconds: f64,
}

/// Reply of `POST /election/reset` and `POST /election/force_leader`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct LeaderChange {
    /// `reset` or `leader_forced`.
    pub status: String,
    /// The agent that led before.
    pub node_id: String,
    /// The agent that leads now; null while the voters elect.
    pub leader_id: Option<String>,
}
