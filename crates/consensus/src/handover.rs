//! Handing leadership over: when the leader leaves, when an operator asks, when its disk hangs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::{TransferLeaderRequest, VoteRequest};
use openraft::vote::RaftLeaderId as _;
use ringrift_core::id::NodeId;

use crate::network::link::Link;
use crate::type_config::{LeaderId, LogId, RaftMetrics, Vote};
use crate::wire::{Purpose, Request};
use crate::{Consensus, Member, ProposeError, TransferError, raft_state};

/// Timeout for a successor to take over. Among healthy voters this takes a few milliseconds, and up to
/// three disk flushes on busy ones. No proposals are accepted meanwhile, so a failing successor must not
/// delay the others. The timeout is shorter than the other voters' election timeouts, which are at least
/// 500 ms with the safe profile.
const HEIR_TIMEOUT: Duration = Duration::from_millis(200);
/// Heirs that are tried: every other voter of a cluster of five.
const HEIRS_MAX: usize = 4;
/// Timeout for questions that the Raft core answers from memory. It may be waiting for a hung disk, and
/// callers should not wait with it.
const CORE_TIMEOUT: Duration = Duration::from_millis(200);
/// Timeout for winning a new election: a round among the voters and two disk flushes.
const REELECTION_TIMEOUT: Duration = Duration::from_millis(500);

/// The voters that may lead next, the one with the longest log first: it need not catch up.
fn heirs(
    this: u64,
    voters: impl Iterator<Item = u64>,
    matched: &BTreeMap<u64, Option<LogId>>,
) -> Vec<u64> {
    let mut heirs: Vec<u64> = voters.filter(|voter| *voter != this).collect();
    heirs.sort_by_key(|voter| std::cmp::Reverse(matched.get(voter).copied().flatten()));
    heirs.truncate(HEIRS_MAX);
    heirs
}

/// Returns the reply of the Raft core, or an error if it does not reply in time.
async fn in_time<T, E: std::fmt::Display>(
    patience: Duration,
    asked: impl Future<Output = Result<T, E>>,
) -> Result<T, ProposeError> {
    match tokio::time::timeout(patience, asked).await {
        Ok(Ok(said)) => Ok(said),
        Ok(Err(error)) => Err(ProposeError::Stopped { cause: error.to_string() }),
        Err(_elapsed) => Err(ProposeError::Timeout),
    }
}

impl Consensus {
    /// Hands over leadership to the named voter, or to the one with the longest log; only on the leader. If
    /// that voter does not take over at once, this agent stands for election again, so that the cluster has
    /// a leader. Returns the new leader.
    ///
    /// # Errors
    /// When this agent is not the leader, the voter does not exist, or it did not take over.
    pub fn transfer<'a>(
        &'a self,
        to: Option<&'a NodeId>,
    ) -> BoxFuture<'a, Result<Member, TransferError>> {
        Box::pin(async move {
            let metrics = self.metrics();
            if metrics.current_leader != Some(self.inner.raft_id) {
                let leader = self.inner.leadership.borrow().leader.clone();
                return Err(ProposeError::NotLeader { leader }.into());
            }
            if to == Some(&self.inner.this.node_id) {
                return Ok(self.inner.this.clone());
            }
            let mut heirs = self.heirs(&metrics);
            if let Some(name) = to {
                let membership = &metrics.membership_config;
                heirs.retain(|id| membership.get_node(id).is_some_and(|it| it.node_id == *name));
            }
            // If no voter was named, any successor is right, but only one is tried: no proposals are accepted
            // meanwhile.
            let Some(heir) = heirs.into_iter().next() else {
                return Err(TransferError::NoHeir { node_id: to.cloned() });
            };
            self.trigger_transfer(heir).await?;
            if let Some(leader) = self.successor().await {
                return Ok(leader);
            }
            self.stand_again(heir).await?;
            let member = metrics.membership_config.get_node(&heir).cloned();
            Err(TransferError::Refused { node_id: member.map(|member| member.node_id) })
        })
    }

    /// Hands over leadership to any voter, if this agent is the leader. Tries one voter after another.
    /// Returns whether one took over.
    pub(super) async fn hand_over(&self) -> bool {
        let metrics = self.metrics();
        if metrics.current_leader != Some(self.inner.raft_id) {
            return true;
        }
        let mut first = true;
        for heir in self.heirs(&metrics) {
            let asked = if first {
                self.trigger_transfer(heir).await.is_ok()
            } else {
                // openraft asks only one voter. The request is the same for another successor.
                self.ask_directly(heir, &metrics).await
            };
            first = false;
            if asked && let Some(leader) = self.successor().await {
                tracing::info!(leader = leader.node_id.as_str(), "leadership handed over");
                return true;
            }
            tracing::warn!(heir = format!("{heir:016x}"), "a voter did not take over leadership");
        }
        false
    }

    fn metrics(&self) -> RaftMetrics {
        self.inner.raft.metrics().borrow_watched().clone()
    }

    fn heirs(&self, metrics: &RaftMetrics) -> Vec<u64> {
        let matched = metrics.replication.clone().unwrap_or_default();
        heirs(self.inner.raft_id, metrics.membership_config.voter_ids(), &matched)
    }

    async fn trigger_transfer(&self, heir: u64) -> Result<(), ProposeError> {
        in_time(CORE_TIMEOUT, self.inner.raft.trigger().transfer_leader(heir)).await
    }

    async fn ask_directly(&self, heir: u64, metrics: &RaftMetrics) -> bool {
        let Some(member) = metrics.membership_config.get_node(&heir) else {
            return false;
        };
        let last = raft_state::read(&self.inner.raft, |state| state.log_ids.last().copied());
        let Ok(last) = in_time(CORE_TIMEOUT, last).await else {
            return false;
        };
        let link = Link::new(Arc::clone(&self.inner.caller), heir, member.clone(), Purpose::Log);
        let request = TransferLeaderRequest::new(metrics.vote, heir, last);
        let request = Request::TransferLeader(request);
        Arc::new(link).call(&request, HEIR_TIMEOUT).await.is_ok()
    }

    /// Waits for another leader and returns it.
    async fn successor(&self) -> Option<Member> {
        let this = self.inner.raft_id;
        let another = move |metrics: &RaftMetrics| {
            metrics.current_leader.is_some_and(|leader| leader != this)
        };
        let wait = self.inner.raft.wait(Some(HEIR_TIMEOUT));
        let metrics = wait.metrics(another, "another leader").await.ok()?;
        let leader = metrics.current_leader?;
        metrics.membership_config.get_node(&leader).cloned()
    }

    /// Ends the leadership of this agent by a vote for another voter in the next term. Returns that vote, or `None` if this
    /// agent has voted for another one already.
    pub(super) async fn yield_to(&self, heir: u64) -> Result<Option<Vote>, ProposeError> {
        let raft = &self.inner.raft;
        let state =
            raft_state::read(raft, |state| (*state.vote_ref(), state.log_ids.last().copied()));
        let (vote, last_log_id) = in_time(CORE_TIMEOUT, state).await?;
        if vote.leader_id.node_id != self.inner.raft_id {
            return Ok(None);
        }
        let term = vote.leader_id.term.saturating_add(1);
        let next = Vote { leader_id: LeaderId::new(term, heir), committed: false };
        let yielding =
            VoteRequest { vote: next, last_log_id, leadership_transfer_from: Some(vote) };
        in_time(REELECTION_TIMEOUT, raft.vote(yielding)).await?;
        Ok(Some(next))
    }

    /// After a leader has begun to hand over, it accepts no proposals, and openraft waits for an election timeout. So
    /// this agent votes for the successor, although that did not ask for a vote. This ends its own
    /// leadership, and it stands for election in the next term. If the successor asks for the vote later,
    /// its log is checked as usual.
    pub(super) async fn stand_again(&self, heir: u64) -> Result<(), ProposeError> {
        let raft = &self.inner.raft;
        let this = self.inner.raft_id;
        let Some(next) = self.yield_to(heir).await? else {
            return Ok(());
        };
        let term = next.leader_id.term;
        let campaign = TransferLeaderRequest::new(next, this, None);
        let stood = in_time(REELECTION_TIMEOUT, raft.handle_transfer_leader(campaign)).await?;
        if let Err(error) = stood {
            tracing::debug!(%error, "another voter started an election first");
        }
        let led = move |metrics: &RaftMetrics| {
            metrics.current_leader.is_some() && metrics.current_term > term
        };
        let wait = raft.wait(Some(REELECTION_TIMEOUT));
        if wait.metrics(led, "a leader again").await.is_err() {
            tracing::warn!("no leader after a failed transfer; the voters will elect one");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_id(index: u64) -> LogId {
        LogId::new(LeaderId::new(3, 1), index)
    }

    #[test]
    fn the_longest_log_comes_first_and_the_leader_not_at_all() {
        let matched = BTreeMap::from([
            (1, Some(log_id(9))),
            (2, Some(log_id(7))),
            (3, Some(log_id(8))),
            (4, None),
            (9, Some(log_id(9))),
        ]);
        assert_eq!(heirs(1, [1, 2, 3, 4, 5].into_iter(), &matched), [3, 2, 4, 5]);
        assert_eq!(heirs(1, [1].into_iter(), &matched), [0_u64; 0], "learner 9 is no heir");
    }
}
