//! Read barriers: a read after a barrier sees everything that was committed before it began.
//!
//! Example: the leader of term 5 knows that entry 120 is committed. A read begins. The leader notes 120 and
//! asks voters 2 and 3 whether they still follow term 5. Voter 2 says yes, which makes a majority of three.
//! The leader waits until its own replica has applied entry 120, and then reads.
//!
//! This is Raft's *read index* (Ongaro, "Consensus: Bridging Theory and Practice", section 6.4). If a
//! majority still follows this leader after it noted the index, no other leader can have committed an entry
//! before that. All readers that arrive during a round share the next round.
//!
//! The question to the voters is not a heartbeat, so it does not prevent elections. Otherwise readers could
//! keep a leader in office that has lost its followers or given up.
//!
//! openraft has read barriers too, but they send heartbeats.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use ringrift_core::id::Position;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;

use crate::machine::{Raft, Shared, position_of};
use crate::network::link::{Caller, Link};
use crate::type_config::{LogId, Vote};
use crate::wire::{Purpose, Request, Response};
use crate::{Leadership, Member, ProposeError, raft_state};

/// Largest number of readers that wait for the next round; further ones wait outside. More than one agent
/// serves requests at the same time.
const READERS_MAX: usize = 4_096;
/// Longest wait of a reader. A round among healthy voters takes one round trip, but it may have to wait for
/// the previous round and for a slow replica.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest wait for a majority. After that the majority is probably unreachable, and the reader should look
/// for another leader.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a question. It is asked again afterwards, since it was lost or the voter's Raft core waits
/// for its disk.
const QUESTION_TIMEOUT: Duration = Duration::from_millis(500);
/// Largest number of open questions to one voter. Earlier rounds, which a faster majority ended, leave
/// some, so a slow voter can be this many rounds behind.
const QUESTIONS_MAX: usize = 8;
/// Pause before a question is asked again, and before a new leader checks its commit index again.
const QUESTION_PAUSE: Duration = Duration::from_millis(10);

type BarrierResult = Result<Position, ProposeError>;

/// The handle for readers.
#[derive(Clone)]
pub(super) struct Barrier {
    readers: mpsc::Sender<oneshot::Sender<BarrierResult>>,
}

impl Barrier {
    /// Returns a barrier and the task that runs its rounds.
    pub(super) fn new(
        raft: Raft,
        shared: Arc<Shared>,
        caller: Arc<Caller>,
        leadership: watch::Receiver<Leadership>,
    ) -> (Self, impl Future<Output = ()> + Send + use<>) {
        let (readers, mut arriving) = mpsc::channel(READERS_MAX);
        let mut rounds = Rounds::new(raft, shared, caller, leadership);
        let task = async move {
            while let Some(first) = arriving.recv().await {
                let mut readers: Vec<oneshot::Sender<BarrierResult>> = vec![first];
                while readers.len() < READERS_MAX
                    && let Ok(next) = arriving.try_recv()
                {
                    readers.push(next);
                }
                let outcome = rounds.go(&mut readers).await;
                for reader in readers {
                    // The reader may have stopped waiting.
                    let _ = reader.send(outcome.clone());
                }
            }
        };
        (Self { readers }, task)
    }

    /// Waits until this replica has applied everything that was committed before the call.
    pub(super) async fn pass(&self) -> BarrierResult {
        let round = async {
            let (tell, told) = oneshot::channel();
            let gone = || ProposeError::Stopped { cause: "read barriers have ended".to_owned() };
            self.readers.send(tell).await.map_err(|_closed| gone())?;
            told.await.unwrap_or_else(|_closed| Err(gone()))
        };
        let late = |_elapsed| Err(ProposeError::NotLeader { leader: None });
        tokio::time::timeout(BARRIER_TIMEOUT, round).await.unwrap_or_else(late)
    }
}

/// The leader's state at the beginning of a round.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LeaderState {
    vote: Vote,
    /// The last committed entry that the leader knows of.
    committed: Option<LogId>,
    /// The voters; two sets during a change.
    voters: Vec<BTreeSet<u64>>,
    /// The addresses of each voter.
    addresses: BTreeMap<u64, Member>,
}

impl LeaderState {
    /// Returns the entry that a read must include. `None` until the leader has committed an entry of its
    /// own term, because it does not know before how much its predecessors have committed.
    fn read_index(&self) -> Option<LogId> {
        self.committed.filter(|last| *last.committed_leader_id() == self.vote.leader_id)
    }

    /// Whether `some` are a majority.
    fn is_majority(&self, some: &BTreeSet<u64>) -> bool {
        ringrift_cluster::bully::is_majority(some, &self.voters)
    }
}

/// A voter and its connection.
struct Voter {
    /// A separate connection, opened when needed, so that a question never waits behind an append.
    link: Arc<Link>,
    unanswered: usize,
}

impl Voter {
    fn new(caller: &Arc<Caller>, id: u64, member: &Member) -> Self {
        let link = Link::new(Arc::clone(caller), id, member.clone(), Purpose::Barrier);
        Self { link: Arc::new(link), unanswered: 0 }
    }
}

/// The result of a question.
struct Answer {
    voter: u64,
    /// The round of the question.
    round: u64,
    /// Whether the voter still follows this leader; `None` if the question was lost.
    stays: Option<bool>,
}

struct Rounds {
    raft: Raft,
    shared: Arc<Shared>,
    caller: Arc<Caller>,
    leadership: watch::Receiver<Leadership>,
    round: u64,
    voters: BTreeMap<u64, Voter>,
    /// Open questions: at most [`QUESTIONS_MAX`] for each voter, and those to a voter's former address
    /// until they time out.
    asked: JoinSet<Answer>,
}

impl Rounds {
    fn new(
        raft: Raft,
        shared: Arc<Shared>,
        caller: Arc<Caller>,
        leadership: watch::Receiver<Leadership>,
    ) -> Self {
        let voters = BTreeMap::new();
        let asked = JoinSet::new();
        Self { raft, shared, caller, leadership, round: 0, voters, asked }
    }

    /// Runs one round for all readers. It ends early if no reader waits any more.
    async fn go(&mut self, readers: &mut [oneshot::Sender<BarrierResult>]) -> BarrierResult {
        let given_up = futures::future::join_all(readers.iter_mut().map(oneshot::Sender::closed));
        tokio::select! {
            biased;
            outcome = self.round() => outcome,
            _ = given_up => Err(ProposeError::Timeout),
        }
    }

    async fn round(&mut self) -> BarrierResult {
        let (leader, upto) = loop {
            let leader = self.leader().await?;
            if let Some(upto) = leader.read_index() {
                break (leader, upto);
            }
            tokio::time::sleep(QUESTION_PAUSE).await;
        };
        let confirmed = self.is_confirmed(&leader);
        if tokio::time::timeout(CONFIRM_TIMEOUT, confirmed).await != Ok(true) {
            return Err(ProposeError::NotLeader { leader: None });
        }
        let mut applied = self.shared.applied();
        let reached = applied.wait_for(|applied| *applied >= upto.index).await;
        let stopped = |_gone| ProposeError::Stopped { cause: "nothing is applied any more".into() };
        reached.map_err(stopped)?;
        Ok(position_of(upto))
    }

    /// Reads this leader's state from the Raft core in one step.
    async fn leader(&self) -> Result<LeaderState, ProposeError> {
        let this = self.caller.raft_id();
        let look = raft_state::read(&self.raft, move |state| {
            let vote = *state.vote_ref();
            let members = state.membership_state.effective();
            let address = |(id, member): (&u64, &Member)| (*id, member.clone());
            let leads = state.server_state.is_leader() && vote.leader_id.node_id == this;
            (leads && vote.committed).then(|| LeaderState {
                vote,
                committed: state.local_committed().copied(),
                voters: members.get_joint_config().clone(),
                addresses: members.nodes().map(address).collect(),
            })
        });
        match look.await {
            Ok(Some(leader)) => Ok(leader),
            Ok(None) => {
                let leader = self.leadership.borrow().leader.clone();
                // `leadership` may be older than the core's state and still name this agent.
                let leader = leader.filter(|leader| leader.node_id != *self.caller.node_id());
                Err(ProposeError::NotLeader { leader })
            }
            Err(fatal) => Err(ProposeError::Stopped { cause: fatal.to_string() }),
        }
    }

    /// Asks the voters whether they still follow this leader. Returns true if a majority does. This agent
    /// counts as following.
    async fn is_confirmed(&mut self, leader: &LeaderState) -> bool {
        let this = self.caller.raft_id();
        self.round = self.round.saturating_add(1);
        self.voters.retain(|id, _| leader.addresses.contains_key(id));
        let mut unasked: BTreeSet<u64> = leader.voters.iter().flatten().copied().collect();
        let mut undecided = unasked.clone();
        unasked.remove(&this);
        let mut staying = BTreeSet::from([this]);
        while !leader.is_majority(&staying) && leader.is_majority(&undecided) {
            unasked.retain(|id| !self.ask(*id, leader));
            // `None` means that there is no open question and no voter left to ask.
            let Some(Ok(Answer { voter, round, stays })) = self.asked.join_next().await else {
                return false;
            };
            if let Some(voter) = self.voters.get_mut(&voter) {
                voter.unanswered = voter.unanswered.saturating_sub(1);
            }
            // A reply to an earlier round proves nothing about this one.
            if round != self.round {
                continue;
            }
            match stays {
                Some(true) => staying.insert(voter),
                Some(false) => undecided.remove(&voter),
                None => unasked.insert(voter),
            };
        }
        leader.is_majority(&staying)
    }

    /// Asks a voter, unless it has too many open questions. Returns whether the question was sent.
    fn ask(&mut self, id: u64, leader: &LeaderState) -> bool {
        let Some(member) = leader.addresses.get(&id) else {
            return false;
        };
        let fresh = || Voter::new(&self.caller, id, member);
        let voter = self.voters.entry(id).or_insert_with(fresh);
        if voter.link.member() != member {
            *voter = Voter::new(&self.caller, id, member);
        }
        if voter.unanswered >= QUESTIONS_MAX {
            return false;
        }
        voter.unanswered = voter.unanswered.saturating_add(1);
        let link = Arc::clone(&voter.link);
        let vote = leader.vote;
        let round = self.round;
        self.asked
            .spawn(async move { Answer { voter: id, round, stays: question(&link, vote).await } });
        true
    }
}

/// Asks a voter whether it still follows `vote`; `None` if it does not reply.
async fn question(link: &Arc<Link>, vote: Vote) -> Option<bool> {
    match link.call(&Request::Follows(vote), QUESTION_TIMEOUT).await {
        Ok(Response::Follows(follows)) => Some(follows),
        Ok(_) | Err(_) => {
            tokio::time::sleep(QUESTION_PAUSE).await;
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::vote::RaftLeaderId as _;

    use super::*;
    use crate::type_config::LeaderId;

    fn leader(term: u64, committed: Option<(u64, u64)>, voters: &[&[u64]]) -> LeaderState {
        LeaderState {
            vote: Vote { leader_id: LeaderId::new(term, 1), committed: true },
            committed: committed.map(|(term, index)| LogId::new(LeaderId::new(term, 1), index)),
            voters: voters.iter().map(|set| set.iter().copied().collect()).collect(),
            addresses: BTreeMap::new(),
        }
    }

    #[test]
    fn a_new_leader_does_not_know_how_far_the_log_is_committed() {
        assert_eq!(leader(3, None, &[]).read_index(), None);
        assert_eq!(leader(3, Some((2, 9)), &[]).read_index(), None);
        let upto = leader(3, Some((3, 10)), &[]).read_index();
        assert_eq!(upto.map(|upto| upto.index), Some(10));
    }

    #[test]
    fn a_majority_is_one_of_each_set_of_voters() {
        let confirmed = |voters: &[&[u64]], some: &[u64]| {
            leader(3, None, voters).is_majority(&some.iter().copied().collect())
        };
        assert!(confirmed(&[&[1]], &[1]));
        assert!(!confirmed(&[&[1, 2, 3]], &[1]));
        assert!(confirmed(&[&[1, 2, 3]], &[1, 3]));
        assert!(!confirmed(&[&[1, 2, 3, 4]], &[1, 2]), "half is no majority");
        assert!(!confirmed(&[&[1, 2, 3]], &[1, 4, 5]), "who has no vote does not count");
        assert!(!confirmed(&[&[1, 2, 3], &[3, 4, 5]], &[1, 2, 3]));
        assert!(confirmed(&[&[1, 2, 3], &[3, 4, 5]], &[1, 3, 4]));
        assert!(!confirmed(&[&[2, 3]], &[1, 2]), "a leader that leaves has no vote");
    }
}
