//! The rights that routes ask for, and the roles that have them.

use ringrift_spec::access::{Principal, Role};

/// The right to use a group of routes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Right {
    /// Needs no token: health, and counts and addresses of the cluster.
    Open,
    /// For operators alone.
    Operate,
    /// Views that show one run or item, or no payloads. A token of one queue may use them for its queue.
    ViewInQueue,
    /// Views across queues.
    View,
    /// The leader checks the commands of these against the queue of the token.
    SubmitInQueue,
    /// Starting and steering work across queues.
    Submit,
    /// Opening and closing sessions.
    Sessions,
    /// Distributed locks.
    Locks,
    /// Claiming items and reporting on them.
    Work,
    /// A node uses those with `{node_id}` for itself only.
    OwnNode,
    /// A runner in a pod offers its logs by a stream, and has its blobs from the voters.
    Runner,
    /// Agents with an identity use these too, and tokens do not.
    Peer,
    /// Nodes use these, as people do.
    NodeData,
    /// Only for the cluster's secret: a stream would outlive the token that opened it.
    Secret,
    /// Asking for the programs and the identity of a node.
    Join,
}

/// Whether the caller has one of the rights.
pub(super) fn has_any(caller: &Principal, rights: &[Right]) -> bool {
    use Right::{
        Join, Locks, NodeData, Open, OwnNode, Peer, Runner, Secret, Sessions, Submit,
        SubmitInQueue, View, ViewInQueue, Work,
    };
    let is_among = |some: &[Right]| rights.iter().any(|right| some.contains(right));
    let own: &[Right] = match (caller.role, &caller.queue) {
        (Role::Read, Some(_)) => &[ViewInQueue],
        (Role::Read, None) => &[ViewInQueue, View],
        (Role::Submit, Some(_)) => &[ViewInQueue, SubmitInQueue, Sessions],
        (Role::Submit, None) => &[ViewInQueue, View, SubmitInQueue, Submit, Sessions, Locks],
        (Role::Work, _) => &[Work, Sessions, Locks],
        (Role::Node, _) => &[Work, Sessions, OwnNode, Peer, NodeData],
        (Role::Runner, _) => &[Work, Sessions, OwnNode, Runner],
        (Role::Join | Role::JoinMany, _) => &[Join],
        (Role::Operate, _) => {
            return caller.holds_secret() || !is_among(&[Peer, Secret, Join]);
        }
    };
    is_among(own) || is_among(&[Open])
}
