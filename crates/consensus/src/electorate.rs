//! The voters as the leader sees them, and the changes that the leader makes automatically.
//!
//! Each change names the membership entry that it is based on. Example: the leader reads the members of
//! entry 90 and decides to replace voter 2 by learner 4. Meanwhile an operator removes voter 3, which is
//! entry 95. The leader's change names entry 90, so it is refused, and the leader decides again from entry
//! 95.

use std::collections::BTreeSet;
use std::sync::PoisonError;
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::raft::Precondition;
use openraft::{ChangeMembers, Instant as _};
use ringrift_cluster::voters::{Change, Decision, MemberHealth, Obstacle, Rules, spare};
use ringrift_core::command::Command;
use ringrift_core::time::Span;

use crate::members::{CHANGE_TIMEOUT, finished};
use crate::type_config::LogId;
use crate::{Consensus, Member, MembershipError, ProposeError};

/// The number of voters of a cluster. It is odd, because an even number tolerates no more failures than the
/// next smaller odd one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VoterCount(usize);

impl VoterCount {
    /// Accepts 1, 3 or 5; `None` for any other number.
    #[must_use]
    pub const fn new(count: u8) -> Option<Self> {
        match count {
            1 | 3 | 5 => Some(Self(count as usize)),
            _ => None,
        }
    }

    /// The number.
    #[must_use]
    pub const fn get(self) -> usize {
        self.0
    }
}

impl Default for VoterCount {
    fn default() -> Self {
        Self(3)
    }
}

/// The rules for voters that this agent applies while it is the leader.
#[derive(Debug, Clone, Copy, Default)]
pub struct VoterPolicy {
    /// The wanted number of voters. Existing voters are never removed to reach it.
    pub wanted: VoterCount,
    /// Conditions for replacing a dead voter.
    pub rules: Rules,
}

/// One member as the leader's log sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberProgress {
    /// Its raft id.
    pub raft_id: u64,
    /// Its name and addresses.
    pub member: Member,
    /// Whether it is a voter. During a change, a voter of either configuration counts.
    pub votes: bool,
    /// Time since it last acknowledged an entry of this leader; `None` if it never did.
    pub silent_for: Option<Duration>,
    /// Number of entries that it lacks; `None` if unknown.
    pub behind: Option<u64>,
}

/// All members according to the leader's log, and the entry that defines them.
#[derive(Debug, Clone)]
pub struct Electorate {
    /// Raft id of the leader.
    pub leader: u64,
    /// Whether the members are being changed.
    pub change: Change,
    /// The members, by raft id.
    pub members: Vec<MemberProgress>,
    /// The membership entry that a change must be based on.
    entry: Option<LogId>,
    /// The voters of the current configuration; during a change, of the new one.
    target: BTreeSet<u64>,
}

/// The leader's conclusion from its last look at the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outlook {
    /// The members.
    pub members: Vec<MemberHealth>,
    /// The leader's decision.
    pub decision: Decision,
}

impl Consensus {
    /// The rules for voters that this agent applies while it is the leader.
    #[must_use]
    pub fn voter_policy(&self) -> VoterPolicy {
        self.inner.voters
    }

    /// Returns the members according to the leader's log; `None` if this agent is not the leader.
    #[must_use]
    pub fn electorate(&self) -> Option<Electorate> {
        let is_changing = self.inner.membership_turn.try_lock().is_err();
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let this = self.inner.raft_id;
        if metrics.current_leader != Some(this) || !metrics.state.is_leader() {
            return None;
        }
        let membership = &metrics.membership_config;
        let configs = membership.membership().get_joint_config();
        let is_committed = metrics.committed_membership_config.log_id() == membership.log_id();
        let change = match (is_changing || !is_committed, configs.len() > 1) {
            (true, _) => Change::UnderWay,
            (false, true) => Change::Halfway,
            (false, false) => Change::None,
        };
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        let last = metrics.last_log_index.unwrap_or(0);
        let heard = |id: u64| {
            let heard = metrics.heartbeat.as_ref().and_then(|heard| heard.get(&id).copied());
            // This clock stands still while the process is stopped, since the silence of other members
            // during that time means nothing.
            heard.flatten().map(|at| at.elapsed())
        };
        let behind = |id: u64| {
            let matched = metrics.replication.as_ref().and_then(|it| it.get(&id).copied());
            matched.flatten().map(|matched| last.saturating_sub(matched.index))
        };
        let progress = |(id, member): (&u64, &Member)| MemberProgress {
            raft_id: *id,
            member: member.clone(),
            votes: voters.contains(id),
            silent_for: if *id == this { Some(Duration::ZERO) } else { heard(*id) },
            behind: if *id == this { Some(0) } else { behind(*id) },
        };
        Some(Electorate {
            leader: this,
            change,
            members: membership.nodes().map(progress).collect(),
            entry: *membership.log_id(),
            target: configs.last().cloned().unwrap_or_default(),
        })
    }

    /// Stores the leader's conclusion, so that views can show it.
    pub fn note_outlook(&self, outlook: Option<Outlook>) {
        *self.inner.outlook.lock().unwrap_or_else(PoisonError::into_inner) = outlook;
    }

    /// Returns the leader's last conclusion; `None` if this agent is not the leader.
    #[must_use]
    pub fn outlook(&self) -> Option<Outlook> {
        let outlook = self.inner.outlook.lock().unwrap_or_else(PoisonError::into_inner);
        let is_leader = self.inner.leadership.borrow().is_leader;
        if is_leader { outlook.clone() } else { None }
    }

    /// Carries out a decision that was made from `seen`; only on the leader.
    ///
    /// # Errors
    /// As [`Consensus::replace_voter`].
    pub fn enact<'a>(
        &'a self,
        seen: &'a Electorate,
        decision: Decision,
    ) -> BoxFuture<'a, Result<(), MembershipError>> {
        Box::pin(async move {
            match decision {
                Decision::Rest | Decision::Wait { .. } => self.correct_own_address(seen).await,
                Decision::Replace { dead, by } => self.replace_voter(seen, dead, by).await,
                Decision::Promote { learner } => self.promote(seen, learner).await,
                Decision::Finish => self.finish_change(seen).await,
                Decision::Demote { voter, successor } => {
                    let _turn = self.own_turn()?;
                    self.announce_change(None, true).await?;
                    let others = seen.target.iter().copied().filter(|id| *id != voter);
                    let voters = others.chain(successor).collect();
                    self.change_if(seen, voters, true).await
                }
                Decision::Dismiss { learner } => {
                    let _turn = self.own_turn()?;
                    self.change(ChangeMembers::RemoveNodes(BTreeSet::from([learner])), true).await
                }
                Decision::Transfer { to } => {
                    let transferred = self.transfer(Some(&to)).await;
                    transferred
                        .map(drop)
                        .map_err(|error| MembershipError::Raft { cause: error.to_string() })
                }
            }
        })
    }

    /// Replaces a voter by a learner; only on the leader.
    ///
    /// # Errors
    /// When the members changed meanwhile, or the voters do not agree in time.
    pub async fn replace_voter(
        &self,
        seen: &Electorate,
        dead: u64,
        by: u64,
    ) -> Result<(), MembershipError> {
        let _turn = self.own_turn()?;
        self.announce_change(Some(dead), true).await?;
        let mut voters = seen.target.clone();
        voters.remove(&dead);
        voters.insert(by);
        self.change_if(seen, voters, false).await
    }

    /// Makes a learner a voter; only on the leader.
    ///
    /// # Errors
    /// As [`Consensus::replace_voter`].
    pub async fn promote(&self, seen: &Electorate, learner: u64) -> Result<(), MembershipError> {
        let _turn = self.own_turn()?;
        self.announce_change(None, true).await?;
        let mut voters = seen.target.clone();
        voters.insert(learner);
        self.change_if(seen, voters, false).await
    }

    /// Finishes a change that another leader did not complete; only on the leader.
    ///
    /// # Errors
    /// As [`Consensus::replace_voter`].
    pub async fn finish_change(&self, seen: &Electorate) -> Result<(), MembershipError> {
        let _turn = self.own_turn()?;
        self.change_if(seen, seen.target.clone(), false).await
    }

    /// Publishes this agent's address if the members know an old one; only on the leader. A follower would
    /// tell the leader. An agent that started from a backup, or that was alone and has moved, has nobody to
    /// tell.
    ///
    /// # Errors
    /// As [`Consensus::replace_voter`].
    pub async fn correct_own_address(&self, seen: &Electorate) -> Result<(), MembershipError> {
        let this = &self.inner.this;
        let known = seen.members.iter().find(|progress| progress.raft_id == seen.leader);
        if known.is_none_or(|known| known.member == *this) || seen.change != Change::None {
            return Ok(());
        }
        let _turn = self.own_turn()?;
        tracing::info!(
            http_address = this.http_address,
            "publishing this agent's new address to the members"
        );
        self.change_named(seen.leader, this.clone()).await
    }

    /// Whether the remaining voters can work without this one, according to the leader.
    pub(super) fn can_spare(&self, leaving: u64) -> Result<(), Obstacle> {
        let seen = self.electorate().map(|seen| seen.members).unwrap_or_default();
        let staying = seen.iter().filter(|it| it.votes && it.raft_id != leaving);
        let known = staying.map(|it| (it.silent_for.map(Span::from), it.behind));
        spare(&self.inner.voters.rules, known)
    }

    /// Writes into the log that the members are about to change. So every later leader
    /// knows which Raft id must not return.
    pub(super) async fn announce_change(
        &self,
        retired: Option<u64>,
        automatic: bool,
    ) -> Result<(), MembershipError> {
        let command = Command::ChangeMembers { retired, automatic };
        let committed = self.propose(vec![command]).await?;
        match committed.replies.into_iter().next() {
            Some(Ok(_)) => Ok(()),
            Some(Err(refusal)) => Err(MembershipError::Raft { cause: refusal.to_string() }),
            None => Err(MembershipError::Raft { cause: "no reply to ChangeMembers".to_owned() }),
        }
    }

    fn own_turn(&self) -> Result<tokio::sync::MutexGuard<'_, ()>, MembershipError> {
        let leadership = self.inner.leadership.borrow().clone();
        if !leadership.is_leader {
            return Err(ProposeError::NotLeader { leader: leadership.leader }.into());
        }
        self.inner.membership_turn.try_lock().map_err(|_busy| MembershipError::Changed)
    }

    async fn change_if(
        &self,
        seen: &Electorate,
        voters: BTreeSet<u64>,
        keep_as_learners: bool,
    ) -> Result<(), MembershipError> {
        let authenticator =
            Precondition::LastMembershipLogId { last_membership_log_id: seen.entry };
        let change = ChangeMembers::ReplaceAllVoters(voters);
        let changed =
            self.inner.raft.change_membership_if(change, keep_as_learners, [authenticator]);
        finished("a change of voters", tokio::time::timeout(CHANGE_TIMEOUT, changed).await)
    }
}
