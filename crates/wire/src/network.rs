//! The views of gossip and of the relay.

use std::collections::BTreeMap;

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::status::{NodeFacts, Peer};

/// Reply of `POST /gossip` and `POST /gossip/anti-entropy`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct KnownStates {
    /// The agent that sent this reply.
    pub sender: String,
    /// Its own facts; null until it has measured them.
    pub sender_state: Option<NodeFacts>,
    /// The facts that it has of other nodes.
    pub known_states: BTreeMap<String, NodeFacts>,
}

/// Reply of `GET /relay/peers`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RelayPeers {
    /// All known agents.
    pub total_peers: usize,
    /// Agents that take connections.
    pub direct_peers: usize,
    /// Agents that take none.
    pub nat_blocked_peers: usize,
    /// The agents by id.
    pub peers: BTreeMap<String, Peer>,
}

/// Reply of `GET /relay/status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RelayStatus {
    /// The leader, which sent this reply.
    pub node_id: String,
    /// The nodes that have a stream open to it.
    pub nat_blocked_nodes: Vec<String>,
    /// Requests that wait for their turn on these streams.
    pub total_pending_commands: usize,
}

/// Body of `POST /relay/enqueue`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RelayRequest {
    /// The agent that gets the command.
    pub target_node_id: String,
    /// The command.
    #[serde(rename = "type")]
    pub command: RelayCommand,
}

words! {
    /// A command for one agent. Work needs none, since each agent claims it from the queue.
    pub enum RelayCommand {
        /// `GET /health`.
        Health = "health",
        /// `GET /status`.
        Status = "status",
        /// `GET /git/status`.
        GitStatus = "git_status",
        /// `POST /git/update`.
        GitUpdate = "git_update",
    }
}
