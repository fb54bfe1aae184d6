//! Raft messages whose encoding differs from that of openraft's types. Agents of all formats must read them alike.

use openraft::raft::{self, AppendError, AppendResult};
use serde::{Deserialize, Serialize};

use crate::type_config::{LogId, TypeConfig, Vote};

/// A candidate's request for a vote or a pre-vote.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct VoteRequest {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    /// The leader has handed over or died, so the voter ignores its lease.
    pub(crate) leadership_transfer: bool,
}

impl VoteRequest {
    pub(crate) const fn new(vote: Vote, last_log_id: Option<LogId>) -> Self {
        Self { vote, last_log_id, leadership_transfer: false }
    }

    /// The request for the Raft core of a voter whose vote is `current`. openraft ignores only the lease of the leader that
    /// a request names. This message names none, so it applies to the leader that the voter follows.
    pub(crate) fn for_voter(self, current: Vote) -> raft::VoteRequest<TypeConfig> {
        let Self { vote, last_log_id, leadership_transfer } = self;
        let leadership_transfer_from = leadership_transfer.then_some(current);
        raft::VoteRequest { vote, last_log_id, leadership_transfer_from }
    }
}

impl From<raft::VoteRequest<TypeConfig>> for VoteRequest {
    fn from(request: raft::VoteRequest<TypeConfig>) -> Self {
        let raft::VoteRequest { vote, last_log_id, leadership_transfer_from } = request;
        Self { vote, last_log_id, leadership_transfer: leadership_transfer_from.is_some() }
    }
}

/// The outcome of an append on a follower.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AppendEntriesResponse {
    /// All entries are on its disk.
    Success,
    /// The entries up to this one are on its disk.
    PartialSuccess(Option<LogId>),
    /// Its log lacks the entry that precedes the new ones.
    Conflict,
    /// It has voted for a later leader.
    HigherVote(Vote),
}

impl AppendEntriesResponse {
    /// The result for the Raft core of the leader, which sent the entries after `previous` up to `last`. `None` for a
    /// conflict with the beginning of the log, which is impossible.
    pub(crate) fn for_leader(
        self,
        previous: Option<LogId>,
        last: Option<LogId>,
    ) -> Option<AppendResult<TypeConfig>> {
        Some(match self {
            Self::Success => Ok(last),
            Self::PartialSuccess(matched) => Ok(matched),
            Self::Conflict => Err(AppendError::Conflict { log_id: previous?, hint: None }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

impl From<AppendResult<TypeConfig>> for AppendEntriesResponse {
    fn from(result: AppendResult<TypeConfig>) -> Self {
        match result {
            Ok(_last) => Self::Success,
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}
