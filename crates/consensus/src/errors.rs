//! The errors of this crate, each with a remedy.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use ringrift_cluster::room::Shortage;
use ringrift_cluster::voters::Obstacle;
use ringrift_core::id::NodeId;

use crate::Member;
use crate::promise::Forgotten;

/// Why consensus cannot start.
#[derive(Debug, thiserror::Error)]
pub enum ConsensusError {
    /// The timing contradicts itself.
    #[error("{field} = {value} ms {problem}")]
    Timing {
        /// The field at fault.
        field: &'static str,
        /// Its value in milliseconds.
        value: u64,
        /// The rule that it breaks.
        problem: &'static str,
    },
    /// openraft refuses the settings.
    #[error("openraft refuses the settings: {cause}")]
    Settings {
        /// Its reason.
        cause: String,
    },
    /// The disk does not do what is needed.
    #[error("cannot {what} {}: {source}", path.display())]
    Disk {
        /// The failed operation.
        what: &'static str,
        /// On which file or directory.
        path: PathBuf,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The file with the raft id is damaged.
    #[error(
        "{} contains {text:?}, which is not a raft id; restore it, or remove the member from the cluster, \
         move the data directory away and join again", path.display()
    )]
    Identity {
        /// The file.
        path: PathBuf,
        /// Its content.
        text: String,
    },
    /// The log is not the one that this agent has kept: what it has promised would be forgotten.
    #[error(
        "{} {problem}; restore the missing files, such as a mount, or remove the member from the cluster, \
         move the data directory away and join again", path.display()
    )]
    Log {
        /// The log's directory.
        path: PathBuf,
        /// The problem. It continues a sentence that begins with the directory.
        problem: String,
    },
    /// The raft port cannot be served.
    #[error("cannot listen for raft on {address}: {source}; choose another --raft-port")]
    Listen {
        /// Where.
        address: SocketAddr,
        /// The error of the operating system.
        source: std::io::Error,
    },
    /// The disk does not hold what this agent has promised the other members.
    #[error(
        "{forgotten}: {} was restored from an older copy, or has lost confirmed data; it joins again \
         under a new raft id", path.display()
    )]
    Forgotten {
        /// The directory.
        path: PathBuf,
        /// Under which raft id it did.
        raft_id: u64,
        /// The promise that is missing on the disk.
        forgotten: Forgotten,
    },
    /// A restore was interrupted here.
    #[error(
        "a restore was interrupted in {}. Delete nothing if it had --alone, and run the same command again. One from a \
         backup begins again in an empty directory",
        path.display()
    )]
    Unfinished {
        /// Its unfinished directory.
        path: PathBuf,
    },
    /// The raft core did not start.
    #[error("the raft core did not start: {cause}")]
    Start {
        /// Its reason.
        cause: String,
    },
}

/// Disks are nearly full, so new work is refused. The request changed nothing. Free some disk space, or let
/// work end.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DiskFull {
    /// The leader's own.
    #[error(
        "the leader's disk has only {free_bytes} free bytes, so new work is refused; free some space there"
    )]
    OfLeader {
        /// Bytes that are free.
        free_bytes: u64,
    },
    /// So many voters have a nearly full disk that the others are no majority.
    #[error(
        "only {} of {} voters have enough disk space and {} are needed, so new work is refused; free \
         some space on {}",
        shortage.roomy, shortage.voters, shortage.needed, listed(low)
    )]
    OfVoters {
        /// The voters whose disk is nearly full.
        low: Vec<LowDisk>,
        /// The number of missing voters.
        shortage: Shortage,
    },
}

/// A voter whose disk is nearly full.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LowDisk {
    /// The voter.
    pub node_id: NodeId,
    /// Bytes that are free there.
    pub free_bytes: u64,
}

fn listed(low: &[LowDisk]) -> String {
    let one =
        |LowDisk { node_id, free_bytes }: &LowDisk| format!("{node_id} ({free_bytes} bytes left)");
    low.iter().map(one).collect::<Vec<_>>().join(", ")
}

/// Why a proposal got no reply from the machine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// This agent is not the leader. The proposal changed nothing. Ask the leader; if it is not known, ask
    /// again soon.
    #[error("this agent is not the leader; the leader is {}", leader.as_ref().map_or("not known", |l| l.node_id.as_str()))]
    NotLeader {
        /// The leader, when one is known.
        leader: Option<Member>,
    },
    /// No outcome in time, or leadership was lost on the way. It may or may not have been applied.
    #[error("no result in time; the request may or may not have taken effect")]
    Timeout,
    /// Too many proposals wait. This one changed nothing; retry later.
    #[error(
        "too many proposals wait: at most {proposals_max}, with {bytes_max} bytes; retry later"
    )]
    Overloaded {
        /// Bound of the waiting proposals.
        proposals_max: usize,
        /// Bound of their bytes.
        bytes_max: usize,
    },
    /// The proposal is too large for one log entry. It changed nothing; split it.
    #[error("a proposal of {size} {what} exceeds {limit}; split it")]
    TooLarge {
        /// The unit: `commands` or `bytes`.
        what: &'static str,
        /// How much there is.
        size: usize,
        /// The bound.
        limit: usize,
    },
    /// The Raft core has stopped because of a shutdown or a failed disk. The proposal changed nothing,
    /// since the Raft core did not get it. This agent must be restarted.
    #[error("consensus has stopped: {cause}")]
    Stopped {
        /// Why.
        cause: String,
    },
}

/// Why no snapshot was written. The one before it stays, and the log leads on from there.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The Raft core has stopped because of a shutdown or a failed disk. This agent must be restarted.
    #[error("consensus has stopped: {cause}")]
    Stopped {
        /// Why.
        cause: String,
    },
    /// It is still being written.
    #[error("the snapshot was not finished within {patience:?}; try again")]
    Late {
        /// How long it was waited for.
        patience: Duration,
    },
    /// Disk space, file descriptors or similar resources are used up. It is tried again automatically.
    #[error("cannot write a snapshot: {cause}; free some disk space, then try again")]
    Unwritten {
        /// The error of the operating system, or the space that the snapshot needs.
        cause: String,
    },
}

/// Why the members did not change.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// Proposing failed.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// This agent belongs to a cluster already.
    #[error("this agent already belongs to cluster {cluster_id:?}")]
    Initialized {
        /// Its cluster.
        cluster_id: String,
    },
    /// The new agent does not reply.
    #[error(
        "no agent replies at the raft address {address}: {cause}; check its --advertise and --raft-port"
    )]
    Unreachable {
        /// The address that was tried.
        address: String,
        /// The error.
        cause: String,
    },
    /// Another agent replies at the new agent's address.
    #[error("{found} replies at the raft address {address}, not {expected}")]
    Impostor {
        /// The address.
        address: String,
        /// The agent that should be added.
        expected: NodeId,
        /// The agent that replies.
        found: NodeId,
    },
    /// The newcomer cannot read what the cluster writes.
    #[error(
        "{node_id} knows formats up to {format}, and this cluster uses format {needed}; install the version of the \
         other agents there"
    )]
    Outdated {
        /// The newcomer.
        node_id: NodeId,
        /// The newest format that it knows.
        format: u16,
        /// The cluster's format.
        needed: u16,
    },
    /// The newcomer belongs to another cluster.
    #[error(
        "{node_id} belongs to cluster {cluster_id:?}; to join this one, start it with an empty --data-dir (its \
         queue stays in the old one; after a restore, move `data` with its blobs over); \
         to keep the old cluster, start it without --join"
    )]
    Foreign {
        /// The newcomer.
        node_id: NodeId,
        /// Its cluster.
        cluster_id: String,
    },
    /// A voter came back without its log.
    #[error(
        "{node_id} is a voter of this cluster, but has lost its data directory; a voter with an empty \
         disk may not return under its old name: remove it first"
    )]
    WipedVoter {
        /// The voter.
        node_id: NodeId,
    },
    /// An agent says that it has given up a Raft id, but the voter with that id was heard a short time ago.
    #[error(
        "{node_id} was heard a short time ago under the raft id that this agent has given up; if this \
         continues, two agents run with copies of one data directory: stop one of them and empty its directory"
    )]
    Doubled {
        /// The name of both.
        node_id: NodeId,
    },
    /// The remaining voters cannot work without this voter.
    #[error(
        "{node_id} cannot be removed, because the cluster would stop: {obstacle}; repair the other voters \
         first, or remove it by force if they are certain to come back"
    )]
    Needed {
        /// The voter.
        node_id: NodeId,
        /// The problem of the remaining voters.
        obstacle: Obstacle,
    },
    /// An agent that was removed for good came back.
    #[error(
        "{node_id} has raft id {raft_id:016x}, which was removed from this cluster permanently; stop it, \
         move its data directory away, and start it again: it joins under a new raft id"
    )]
    Retired {
        /// The agent.
        node_id: NodeId,
        /// Its raft id.
        raft_id: u64,
    },
    /// The leader cannot remove itself.
    #[error("{node_id} is the leader; move leadership first: ringrift cluster transfer NODE")]
    Leads {
        /// The leader.
        node_id: NodeId,
    },
    /// Another change was made meanwhile.
    #[error("the members were changed meanwhile; try again")]
    Changed,
    /// No such member.
    #[error("{node_id} is not a member")]
    Unknown {
        /// The agent that should be removed.
        node_id: NodeId,
    },
    /// The only voter cannot be removed.
    #[error("{node_id} is the last voter; add another one first")]
    LastVoter {
        /// The voter.
        node_id: NodeId,
    },
    /// It took too long. It may still happen; ask again.
    #[error("{what} took too long; try again")]
    Late {
        /// The operation.
        what: &'static str,
    },
    /// openraft refuses.
    #[error("the raft core refuses: {cause}")]
    Raft {
        /// Its reason.
        cause: String,
    },
}

/// Why leadership did not go to another voter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TransferError {
    /// This agent does not lead, or has stopped.
    #[error(transparent)]
    Propose(#[from] ProposeError),
    /// There is no voter to take over leadership.
    #[error("{} can take over leadership; name another voter, or add one first", node_id.as_ref().map_or_else(|| "no other voter".to_owned(), |name| format!("no voter named {name}")))]
    NoHeir {
        /// The requested voter.
        node_id: Option<NodeId>,
    },
    /// The voter did not take over in time. The cluster still has a leader.
    #[error("{} did not take over leadership in time; check whether it is healthy, or name another voter", node_id.as_ref().map_or("the voter", |name| name.as_str()))]
    Refused {
        /// The requested voter.
        node_id: Option<NodeId>,
    },
}
