//! Short names for the types with which openraft is instantiated. No other crate uses openraft.

use ringrift_core::command::{Refusal, Reply};

use crate::Member;
use crate::entry::Proposal;
use crate::runtime::Runtime;

/// The result of applying a log entry: one reply for each command, in order.
pub(super) type Replies = Vec<Result<Reply, Refusal>>;

openraft::declare_raft_types!(
    /// RingRift's choice of openraft's types.
    ///
    /// A leader is identified by term *and* raft id, so two candidates of one term do not block each
    /// other. A position (term, index) still names one committed entry only, since one index is
    /// committed once.
    pub(super) TypeConfig:
        D = Proposal,
        R = Replies,
        NodeId = u64,
        Node = Member,
        AsyncRuntime = Runtime,
);

pub(super) type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;
pub(super) type LogId = openraft::LogId<LeaderId>;
pub(super) type Vote = openraft::Vote<LeaderId>;
pub(super) type MemberSets = openraft::Membership<u64, Member>;
pub(super) type Payload = openraft::EntryPayload<Proposal, MemberSets>;
pub(super) type Entry = openraft::Entry<LeaderId, Payload>;
pub(super) type Membership = openraft::StoredMembership<LeaderId, MemberSets>;
pub(super) type SnapshotMeta = openraft::SnapshotMeta<LeaderId, MemberSets>;
pub(super) type RaftMetrics = openraft::RaftMetrics<TypeConfig>;
