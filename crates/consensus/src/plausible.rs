//! Numbers that no cluster reaches are refused before they get to openraft.
//!
//! The raft core adds one to terms and indexes, and a number that has no successor ends the agent. A term is
//! written to the disk as well, so the agent would end at each start from then on. Here is where the words
//! of others come in, and where they are looked at.

use openraft::raft::{AppendEntriesRequest, VoteResponse};

use crate::type_config::{LogId, SnapshotMeta, TypeConfig, Vote};
use crate::wire::{
    AppendEntriesResponse, Appended, Request, Response, SnapshotBegin, SnapshotPart, VoteRequest,
};

/// Largest difference between another agent's term and the own one. An election raises the term by one, and
/// a hundred elections a second reach this difference after a year and four months.
const TERMS_AHEAD_MAX: u64 = 1 << 32;
/// The greatest index that is taken: a million entries a second reach it after a hundred thousand years.
const INDEX_MAX: u64 = 1 << 62;

/// Why a message is refused. It changed nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(super) enum Implausible {
    /// No cluster has this many elections.
    #[error(
        "term {term} is more than {TERMS_AHEAD_MAX} ahead of term {own}, which no election can cause"
    )]
    Term { term: u64, own: u64 },
    /// No cluster writes this many entries.
    #[error("entry {index} is beyond {INDEX_MAX}, so no log holds it")]
    Index { index: u64 },
    /// The entries of an append leave one out.
    #[error("entry {index} came where entry {expected} must follow")]
    Gap { index: u64, expected: u64 },
    /// An append from the very beginning cannot conflict with what is there.
    #[error("it says that an append from the beginning conflicts with its log")]
    Conflict,
}

/// Looks at what others say, from an agent in this term.
#[derive(Debug, Clone, Copy)]
pub(super) struct Plausible {
    pub(super) own_term: u64,
}

impl Plausible {
    fn term(self, term: u64) -> Result<(), Implausible> {
        let own = self.own_term;
        if term > own.saturating_add(TERMS_AHEAD_MAX) {
            return Err(Implausible::Term { term, own });
        }
        Ok(())
    }

    fn vote(self, vote: Vote) -> Result<(), Implausible> {
        self.term(vote.leader_id.term)
    }

    fn log_id(self, log_id: Option<LogId>) -> Result<(), Implausible> {
        let Some(LogId { leader_id, index }) = log_id else {
            return Ok(());
        };
        if index > INDEX_MAX {
            return Err(Implausible::Index { index });
        }
        self.term(leader_id.term)
    }

    fn snapshot(self, meta: &SnapshotMeta) -> Result<(), Implausible> {
        self.log_id(meta.last_log_id)?;
        self.log_id(*meta.last_membership.log_id())
    }

    fn append(self, request: &AppendEntriesRequest<TypeConfig>) -> Result<(), Implausible> {
        self.vote(request.vote)?;
        self.log_id(request.prev_log_id)?;
        self.log_id(request.leader_commit)?;
        let mut expected =
            request.prev_log_id.map_or(0, |previous| previous.index.saturating_add(1));
        for entry in &request.entries {
            self.log_id(Some(entry.log_id))?;
            let index = entry.log_id.index;
            if index != expected {
                return Err(Implausible::Gap { index, expected });
            }
            expected = expected.saturating_add(1);
        }
        Ok(())
    }

    fn candidate(self, request: &VoteRequest) -> Result<(), Implausible> {
        self.vote(request.vote)?;
        self.log_id(request.last_log_id)
    }

    fn ballot(self, response: &VoteResponse<TypeConfig>) -> Result<(), Implausible> {
        self.vote(response.vote)?;
        self.log_id(response.last_log_id)
    }

    /// # Errors
    /// When a request must not reach the raft core.
    pub(super) fn request(self, request: &Request) -> Result<(), Implausible> {
        match request {
            Request::Append(request) => self.append(request),
            Request::Vote(request) | Request::PreVote(request) => self.candidate(request),
            Request::TransferLeader(request) => {
                self.vote(*request.from_leader())?;
                self.log_id(request.last_log_id().copied())
            }
            Request::Follows(vote) => self.vote(*vote),
            Request::SnapshotBegin(SnapshotBegin { meta, total: _ }) => self.snapshot(meta),
            Request::SnapshotPart(SnapshotPart { vote, meta, offset: _, total: _, data: _ }) => {
                self.vote(*vote)?;
                self.snapshot(meta)
            }
        }
    }

    /// Looks at the response to a request of this agent, which was asked in its own term.
    ///
    /// # Errors
    /// When the response must not reach the raft core.
    pub(super) fn answer(request: &Request, response: &Response) -> Result<(), Implausible> {
        let vote = match request {
            Request::Append(request) => request.vote,
            Request::Vote(request) | Request::PreVote(request) => request.vote,
            Request::TransferLeader(request) => *request.from_leader(),
            Request::Follows(vote) => *vote,
            Request::SnapshotPart(part) => part.vote,
            // The reply is a number of bytes.
            Request::SnapshotBegin(_) => return Ok(()),
        };
        let this = Self { own_term: vote.leader_id.term };
        let begins_the_log =
            matches!(request, Request::Append(request) if request.prev_log_id.is_none());
        match response {
            Response::Append(Appended { response, low: _ }) => match response {
                AppendEntriesResponse::Success => Ok(()),
                AppendEntriesResponse::PartialSuccess(log_id) => this.log_id(*log_id),
                AppendEntriesResponse::Conflict if begins_the_log => Err(Implausible::Conflict),
                AppendEntriesResponse::Conflict => Ok(()),
                AppendEntriesResponse::HigherVote(vote) => this.vote(*vote),
            },
            Response::Vote(response) | Response::PreVote(response) => this.ballot(response),
            Response::SnapshotPart(Some(response)) => this.vote(response.vote),
            // Whether leadership was taken over is only logged.
            Response::TransferLeader(_)
            | Response::Follows(_)
            | Response::SnapshotBegun(_)
            | Response::SnapshotPart(None)
            | Response::Failed(_) => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId as _;

    use super::*;
    use crate::type_config::{Entry, LeaderId, Payload};

    const HERE: Plausible = Plausible { own_term: 5 };

    fn vote(term: u64) -> Vote {
        Vote { leader_id: LeaderId::new(term, 7), committed: true }
    }

    fn log_id(term: u64, index: u64) -> LogId {
        LogId::new(LeaderId::new(term, 7), index)
    }

    fn append(entries: &[u64]) -> Request {
        let entry = |index: &u64| Entry { log_id: log_id(5, *index), payload: Payload::Blank };
        Request::Append(AppendEntriesRequest {
            vote: vote(5),
            prev_log_id: Some(log_id(5, 8)),
            entries: entries.iter().map(entry).collect(),
            leader_commit: Some(log_id(5, 8)),
        })
    }

    #[test]
    fn a_term_that_no_election_led_to_is_refused_wherever_it_stands() {
        let last = 5 + TERMS_AHEAD_MAX;
        let refused = Err(Implausible::Term { term: last + 1, own: 5 });
        let ask = |term, log_id| Request::Vote(VoteRequest::new(vote(term), log_id));
        assert_eq!(HERE.request(&ask(last, None)), Ok(()));
        assert_eq!(HERE.request(&ask(last + 1, None)), refused);
        assert_eq!(HERE.request(&ask(5, Some(log_id(last + 1, 3)))), refused);
        assert_eq!(HERE.request(&Request::Follows(vote(last + 1))), refused);
        let higher = AppendEntriesResponse::HigherVote(vote(last + 1));
        let answer = Response::Append(Appended { response: higher, low: None });
        assert_eq!(Plausible::answer(&append(&[]), &answer), refused);
        let ballot = Response::PreVote(VoteResponse::new(vote(last + 1), None, false));
        assert_eq!(Plausible::answer(&ask(5, None), &ballot), refused);
    }

    #[test]
    fn entries_follow_each_other_and_have_successors() {
        assert_eq!(HERE.request(&append(&[9, 10])), Ok(()));
        let gap = Err(Implausible::Gap { index: 11, expected: 10 });
        assert_eq!(HERE.request(&append(&[9, 11])), gap);
        let index = u64::MAX;
        let far = Request::Vote(VoteRequest::new(vote(5), Some(log_id(5, index))));
        assert_eq!(HERE.request(&far), Err(Implausible::Index { index }));
    }

    #[test]
    fn nothing_conflicts_with_the_beginning_of_a_log() {
        let conflict = AppendEntriesResponse::Conflict;
        let conflict = Response::Append(Appended { response: conflict, low: None });
        assert_eq!(Plausible::answer(&append(&[]), &conflict), Ok(()));
        let first = AppendEntriesRequest {
            vote: vote(5),
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        let refused = Plausible::answer(&Request::Append(first), &conflict);
        assert_eq!(refused, Err(Implausible::Conflict));
    }
}
