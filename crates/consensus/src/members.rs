//! The members of the log: the first voter, new members, removals.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{ClientWriteError, InitializeError, RaftError};
use ringrift_cluster::voters::{Tenure, may_vote, needs_partner};
use ringrift_core::command::Command;
use ringrift_core::id::NodeId;
use ringrift_core::machine::Machine;
use ringrift_core::mode::{ModeChange, ModeWish};
use ringrift_core::time::Span;

use crate::tenures::Vacancy;
use crate::type_config::{Membership, RaftMetrics, TypeConfig};
use crate::wire::Identity;
use crate::{Consensus, Member, MemberProgress, MembershipError, Part, ProposeError};

/// A single voter elects itself within an election timeout.
const FIRST_ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// A newcomer gets the log, or a snapshot and the rest of the log, within this time; then it stays a
/// learner until it is added again.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// Largest number of entries that a new voter may lack: as many as one append has.
const CATCH_UP_ENTRIES: u64 = 256;
/// A change of membership needs up to two commits of the voters.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// On whose request an agent is added.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Asker {
    Operator,
    Newcomer,
}

impl Consensus {
    /// Founds a cluster of this agent alone and names it. Doing so twice with one name is harmless.
    ///
    /// # Errors
    /// When this agent belongs to a cluster already, or cannot write its log.
    pub fn initialize(&self, cluster_id: String) -> BoxFuture<'_, Result<(), MembershipError>> {
        Box::pin(async move {
            let this = self.inner.this.clone();
            let founders = BTreeMap::from([(self.inner.raft_id, this)]);
            match self.inner.raft.initialize(founders).await {
                Ok(()) => {}
                // A crash between founding and naming left the name to this second call.
                Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {
                    let named = self.read(|machine| machine.cluster_id().to_owned());
                    if named == cluster_id {
                        return Ok(());
                    }
                    let alone = self.membership().nodes().all(|(id, _)| *id == self.inner.raft_id);
                    if !named.is_empty() || !alone {
                        return Err(MembershipError::Initialized { cluster_id: named });
                    }
                }
                Err(error) => {
                    return Err(MembershipError::Raft { cause: error.to_string() });
                }
            }
            let mut leadership = self.leadership();
            let elected = leadership.wait_for(|leadership| leadership.is_leader);
            match tokio::time::timeout(FIRST_ELECTION_TIMEOUT, elected).await {
                Ok(Ok(_)) => {}
                Ok(Err(_)) | Err(_) => {
                    return Err(MembershipError::Late { what: "the first election" });
                }
            }
            let format = Command::RaiseFormat { format: self.inner.caller.format() };
            let mut commands = vec![Command::InitCluster { cluster_id }, format];
            // The only voter's wish is that of all voters. A newcomer may have another one a moment later.
            let wish = Some(self.inner.modes.wish).filter(|wish| *wish != ModeWish::default());
            commands.extend(wish.map(ModeChange::Wish).map(Command::ChangeMode));
            let committed = self.propose(commands).await?;
            match committed.replies.into_iter().next() {
                Some(Ok(_)) => Ok(()),
                Some(Err(refusal)) => Err(MembershipError::Raft { cause: refusal.to_string() }),
                None => Err(MembershipError::Raft { cause: "no reply to InitCluster".to_owned() }),
            }
        })
    }

    /// Adds an agent for an operator; only on the leader. It becomes a learner first, and then a voter if there are fewer
    /// than wanted. If there are enough learners, it stays a client. Adding a member
    /// again is harmless and completes an interrupted addition.
    ///
    /// # Errors
    /// [`MembershipError::WipedVoter`] when a voter comes back without its log;
    /// [`MembershipError::Retired`] when it went for good; [`MembershipError::Foreign`] when it belongs
    /// to another cluster; others when it cannot be reached or does not catch up. What was done so far
    /// stays.
    pub async fn add_member(&self, member: Member) -> Result<Part, MembershipError> {
        let tenure = self.tenure(&member.node_id);
        self.add(member, tenure, Asker::Operator).await
    }

    /// Like [`Consensus::add_member`], for an agent that asks itself and says how long it stays. It becomes the second voter
    /// only together with a third.
    ///
    /// # Errors
    /// As [`Consensus::add_member`].
    pub async fn add_newcomer(
        &self,
        member: Member,
        tenure: Tenure,
    ) -> Result<Part, MembershipError> {
        self.add(member, tenure, Asker::Newcomer).await
    }

    fn add(
        &self,
        mut member: Member,
        tenure: Tenure,
        asker: Asker,
    ) -> BoxFuture<'_, Result<Part, MembershipError>> {
        Box::pin(async move {
            // Allows one change at a time; openraft would refuse a second one.
            let _turn = self.inner.membership_turn.lock().await;
            self.must_lead()?;
            // A new leader must first know all removed Raft ids.
            self.barrier().await?;
            let Identity { raft_id, zone, former, .. } = self.identify(&member).await?;
            // Only the agent itself knows its zone.
            member.zone = zone;
            let membership = self.membership();
            let named = membership.nodes().filter(|(_, known)| known.node_id == member.node_id);
            // While one raft id of an agent replaces another, both have its name.
            let known = named.max_by_key(|(id, _)| **id == raft_id);
            let known = known.map(|(id, known)| (*id, known.clone()));
            let former =
                former.filter(|former| membership.voter_ids().any(|voter| voter == *former));
            former.map_or(Ok(()), |former| self.must_be_silent(former))?;
            let node_id = member.node_id.clone();
            match known {
                Some((id, known)) if id == raft_id => {
                    if known != member {
                        self.change_named(id, member).await?;
                    }
                    if membership.voter_ids().any(|voter| voter == id) {
                        self.note_tenure(&node_id, tenure);
                        return Ok(Part::Voter);
                    }
                }
                // The agent itself says that it had the other Raft id and will never use it again.
                Some((id, _)) if former == Some(id) => self.add_learner(raft_id, member).await?,
                Some((id, known)) => {
                    if membership.voter_ids().any(|voter| voter == id) {
                        return Err(MembershipError::WipedVoter { node_id: known.node_id });
                    }
                    self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id])), true).await?;
                    self.add_learner(raft_id, member).await?;
                }
                None => {
                    match self.vacancy(tenure, member.zone.as_ref()) {
                        None => return Ok(Part::Client),
                        Some(Vacancy::Free) => {}
                        Some(Vacancy::Of(id)) => {
                            let learner = membership.get_node(&id).map(|it| it.node_id.as_str());
                            tracing::info!(learner, newcomer = %node_id, "removing a learner to make room");
                            self.change(ChangeMembers::RemoveNodes(BTreeSet::from([id])), true)
                                .await?;
                        }
                    }
                    self.add_learner(raft_id, member).await?;
                    self.tenures().invited_until = Duration::ZERO;
                }
            }
            self.note_tenure(&node_id, tenure);
            if let Some(former) = former {
                return self.succeed(former, raft_id).await;
            }
            self.give_vote(raft_id, tenure, asker).await
        })
    }

    /// Makes a learner a voter, if one is missing.
    async fn give_vote(
        &self,
        learner: u64,
        tenure: Tenure,
        asker: Asker,
    ) -> Result<Part, MembershipError> {
        let voters = self.status().voters;
        let tenures = Vec::from_iter(voters.iter().map(|voter| self.tenure(&voter.node_id)));
        if voters.len() >= self.inner.voters.wanted.get()
            || !may_vote(tenure, tenures.iter().copied())
        {
            return Ok(Part::Learner);
        }
        self.wait_caught_up(learner).await?;
        let mut new_voters = BTreeSet::from([learner]);
        if asker == Asker::Newcomer && needs_partner(tenure, &tenures) {
            let Some(partner) = self.partner_of(learner, tenure) else { return Ok(Part::Learner) };
            new_voters.insert(partner);
        }
        self.announce_change(None, false).await?;
        self.change(ChangeMembers::AddVoterIds(new_voters), true).await?;
        Ok(Part::Voter)
    }

    /// Another learner that is well, and stays at least as long.
    fn partner_of(&self, learner: u64, tenure: Tenure) -> Option<u64> {
        let rules = self.inner.voters.rules;
        let fits = |other: &MemberProgress| {
            !other.votes
                && other.raft_id != learner
                && self.tenure(&other.member.node_id) <= tenure
                && rules.is_well(other.silent_for.map(Span::from), other.behind)
        };
        self.electorate()?.members.into_iter().find(fits).map(|partner| partner.raft_id)
    }

    /// Checks that no agent still votes with a Raft id that was given up.
    fn must_be_silent(&self, former: u64) -> Result<(), MembershipError> {
        let members = self.electorate().map(|seen| seen.members).unwrap_or_default();
        let contact = Duration::from_millis(self.inner.voters.rules.contact.0);
        let is_heard = |progress: &MemberProgress| {
            progress.raft_id == former && progress.silent_for.is_some_and(|silent| silent < contact)
        };
        match members.into_iter().find(is_heard) {
            Some(heard) => Err(MembershipError::Doubled { node_id: heard.member.node_id }),
            None => Ok(()),
        }
    }

    /// Gives the vote of an agent's former raft id to its new one.
    async fn succeed(&self, former: u64, raft_id: u64) -> Result<Part, MembershipError> {
        let old = format!("{former:016x}");
        let new = format!("{raft_id:016x}");
        tracing::warn!(
            old,
            new,
            "the disk of a voter has an older state than before; replacing its raft id"
        );
        self.wait_caught_up(raft_id).await?;
        self.announce_change(Some(former), false).await?;
        let mut voters = self.membership().get_joint_config().last().cloned().unwrap_or_default();
        voters.remove(&former);
        voters.insert(raft_id);
        self.change(ChangeMembers::ReplaceAllVoters(voters), false).await?;
        tracing::info!(new, "the voter has the whole log again");
        Ok(Part::Voter)
    }

    /// Removes an agent from the cluster, on the leader; its raft id never returns.
    ///
    /// # Errors
    /// When it is not a member, leads, is the last voter, cannot be spared, or the voters do not agree in
    /// time.
    pub async fn remove_member(&self, node_id: &NodeId) -> Result<(), MembershipError> {
        self.remove(node_id, false).await
    }

    /// Like [`Consensus::remove_member`], but also removes a voter that the others need. Until enough of
    /// the remaining voters are healthy, no change is committed.
    ///
    /// # Errors
    /// As [`Consensus::remove_member`].
    pub async fn remove_member_by_force(&self, node_id: &NodeId) -> Result<(), MembershipError> {
        self.remove(node_id, true).await
    }

    async fn remove(&self, node_id: &NodeId, by_force: bool) -> Result<(), MembershipError> {
        let _turn = self.inner.membership_turn.lock().await;
        self.must_lead()?;
        let membership = self.membership();
        let known = membership.nodes().find(|(_, known)| known.node_id == *node_id);
        let Some((id, _)) = known else {
            return Err(MembershipError::Unknown { node_id: node_id.clone() });
        };
        let ids = BTreeSet::from([*id]);
        let voters: BTreeSet<u64> = membership.voter_ids().collect();
        if voters == ids {
            return Err(MembershipError::LastVoter { node_id: node_id.clone() });
        }
        if *id == self.inner.raft_id {
            return Err(MembershipError::Leads { node_id: node_id.clone() });
        }
        if voters.contains(id) && !by_force {
            self.can_spare(*id).map_err(|obstacle| MembershipError::Needed {
                node_id: node_id.clone(),
                obstacle,
            })?;
        }
        self.announce_change(Some(*id), false).await?;
        if voters.contains(id) {
            self.change(ChangeMembers::RemoveVoters(ids), false).await
        } else {
            self.change(ChangeMembers::RemoveNodes(ids), false).await
        }
    }

    /// Membership as another agent sees it may be old, so only the leader judges it.
    fn must_lead(&self) -> Result<(), ProposeError> {
        let leadership = self.inner.leadership.borrow();
        if leadership.is_leader {
            return Ok(());
        }
        let leader = leadership.leader.clone();
        Err(ProposeError::NotLeader { leader })
    }

    /// Asks the new agent for its identity, which also proves that it can be reached.
    async fn identify(&self, member: &Member) -> Result<Identity, MembershipError> {
        let address = member.address(self.inner.caller.protocol());
        let identity = self.inner.caller.identify(member).await;
        let identity = identity.map_err(|error| MembershipError::Unreachable {
            address: address.clone(),
            cause: error.to_string(),
        })?;
        let Identity { node_id, raft_id, format, cluster_id, initialized, .. } = identity.clone();
        if node_id != member.node_id {
            let expected = member.node_id.clone();
            let found = node_id;
            return Err(MembershipError::Impostor { address: address.clone(), expected, found });
        }
        let ours = self.membership().nodes().any(|(id, _)| *id == raft_id);
        if !ours && self.read(|machine| machine.members().is_retired(raft_id)) {
            return Err(MembershipError::Retired { node_id, raft_id });
        }
        let needed = self.read(Machine::format);
        if format < needed {
            return Err(MembershipError::Outdated { node_id, format, needed });
        }
        if initialized && !ours && cluster_id != self.inner.caller.cluster_id() {
            return Err(MembershipError::Foreign { node_id, cluster_id });
        }
        Ok(identity)
    }

    pub(super) fn membership(&self) -> Membership {
        let metrics = self.inner.raft.server_metrics();
        Membership::clone(&metrics.borrow_watched().membership_config)
    }

    async fn add_learner(&self, raft_id: u64, member: Member) -> Result<(), MembershipError> {
        let added = self.inner.raft.add_learner(raft_id, member, false);
        finished("adding a learner", tokio::time::timeout(CHANGE_TIMEOUT, added).await)
    }

    /// Changes a member's addresses.
    pub(super) async fn change_named(
        &self,
        raft_id: u64,
        member: Member,
    ) -> Result<(), MembershipError> {
        self.change(ChangeMembers::SetNodes(BTreeMap::from([(raft_id, member)])), true).await
    }

    pub(super) async fn change(
        &self,
        change: ChangeMembers<u64, Member>,
        retain: bool,
    ) -> Result<(), MembershipError> {
        let changed = self.inner.raft.change_membership(change, retain);
        finished("a change of membership", tokio::time::timeout(CHANGE_TIMEOUT, changed).await)
    }

    async fn wait_caught_up(&self, raft_id: u64) -> Result<(), MembershipError> {
        let caught_up = move |metrics: &RaftMetrics| {
            let Some(replication) = &metrics.replication else {
                return false;
            };
            let has = replication.get(&raft_id).and_then(|matched| *matched).map(|id| id.index);
            let last = metrics.last_log_index.unwrap_or(0);
            has.is_some_and(|has| last.saturating_sub(has) <= CATCH_UP_ENTRIES)
        };
        let wait = self.inner.raft.wait(Some(CATCH_UP_TIMEOUT));
        let what = "the newcomer's catching up";
        wait.metrics(caught_up, what)
            .await
            .map(drop)
            .map_err(|_late| MembershipError::Late { what })
    }
}

pub(super) type Changed<T> = Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>;

pub(super) fn finished<T>(
    what: &'static str,
    outcome: Result<Changed<T>, tokio::time::error::Elapsed>,
) -> Result<(), MembershipError> {
    match outcome {
        Ok(Ok(_)) => Ok(()),
        Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))) => {
            Err(MembershipError::Propose(super::propose::not_leader(forward)))
        }
        Ok(Err(RaftError::APIError(ClientWriteError::PreconditionFailed(_)))) => {
            Err(MembershipError::Changed)
        }
        Ok(Err(error)) => Err(MembershipError::Raft { cause: error.to_string() }),
        Err(_elapsed) => Err(MembershipError::Late { what }),
    }
}
