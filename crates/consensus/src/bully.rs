//! The elections of Bully, and its turns with Raft in the mode `hybrid`. [`ringrift_cluster::bully`] orders the candidates.
//!
//! Example: a firewall closes the Raft port at 0 s. The voters hear no leader, and reach each other on the HTTP port only.
//! At 30 s each of them calls and elects by Bully, and the new leader records the fallback in the log. The firewall opens
//! at 100 s. At 160 s the leader has reached a majority on the Raft port for a minute, and records the return.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;

use futures::future::join_all;
use ringrift_cluster::bully::{
    BullyTimes, Contender, LeaderStep, Streak, defers, is_majority, leader_step, turn,
};
use ringrift_core::command::Command;
use ringrift_core::mode::{ConsensusMode, ModeChange, ModeState, Protocol};

use crate::type_config::LogId;
use crate::{Consensus, Inner, ProposeError};

/// Time between two looks at the leader and the ports.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
/// A voter that takes longer to reply counts as not reached.
const ASK_TIMEOUT: Duration = Duration::from_secs(1);
/// After this silence, Raft has had time for an election of its own.
const RAFT_SILENCE: Duration = Duration::from_secs(1);

/// The state between two looks.
struct Referee {
    times: BullyTimes,
    wish: Option<ConsensusMode>,
    /// Only the HTTP port reaches a majority.
    raft_fails: Streak,
    /// The Raft port reaches a majority again.
    raft_works: Streak,
}

/// Holds elections and decides on the fallback, until consensus has stopped. `wish` is this agent's own.
pub(super) async fn watch(inner: Weak<Inner>, times: BullyTimes, wish: Option<ConsensusMode>) {
    let mut referee =
        Referee { times, wish, raft_fails: Streak::default(), raft_works: Streak::default() };
    while let Some(inner) = inner.upgrade() {
        let consensus = Consensus { inner };
        let mut mode = consensus.mode();
        let state = *mode.borrow_and_update();
        let is_needed = referee.look(&consensus, state).await;
        drop(consensus);
        tokio::select! {
            biased;
            _ = mode.changed() => {}
            () = tokio::time::sleep(LOOK_INTERVAL), if is_needed => {}
        }
    }
}

impl Referee {
    /// Returns whether another look is needed before the modes change. A cluster that runs Raft alone needs none.
    async fn look(&mut self, consensus: &Consensus, state: ModeState) -> bool {
        let leads = consensus.leadership().borrow().is_leader;
        if !leads {
            self.raft_works = Streak::default();
        }
        match consensus.inner.caller.protocol() {
            // An earlier look has acted on modes that changed meanwhile.
            Protocol::Raft if state.protocol() == Protocol::Bully => {
                consensus.call_by(Protocol::Bully)
            }
            Protocol::Raft => match self.times.patience(self.wish, state.modes.consensus) {
                Some(patience) => self.step_in(consensus, patience).await,
                None => return false,
            },
            Protocol::Bully if leads => self.lead(consensus, state).await,
            Protocol::Bully if consensus.contact_age() < RAFT_SILENCE => {
                // A leader is heard, so its log decides. Only a replica that stepped in alone differs from it.
                if state.protocol() == Protocol::Raft
                    && consensus.reaches_majority(Protocol::Raft).await
                {
                    consensus.call_by(Protocol::Raft);
                }
            }
            Protocol::Bully => consensus.elect_after(self.times.election_timeout).await,
        }
        true
    }

    async fn step_in(&mut self, consensus: &Consensus, patience: Duration) {
        let fails = consensus.is_initialized()
            && consensus.contact_age() >= RAFT_SILENCE
            && !consensus.reaches_majority(Protocol::Raft).await
            && consensus.reaches_majority(Protocol::Bully).await;
        if self.raft_fails.lasts(fails, consensus.inner.shared.monotonic(), patience) {
            tracing::warn!(
                "a majority of the voters replies on the http port only; falling back to bully election"
            );
            consensus.call_by(Protocol::Bully);
            self.raft_fails = Default::default();
            self.raft_works = Default::default();
        }
    }

    async fn lead(&mut self, consensus: &Consensus, state: ModeState) {
        if consensus.lease_left().is_zero() {
            tracing::warn!("no majority has renewed the lease; this agent stops leading");
            return drop(consensus.resign().await);
        }
        if state.modes.consensus == ConsensusMode::Bully {
            self.raft_works = Streak::default();
            return;
        }
        let works = consensus.reaches_majority(Protocol::Raft).await;
        let now = consensus.inner.shared.monotonic();
        let is_back = self.raft_works.lasts(works, now, 2 * self.times.fallback_after);
        let change = match leader_step(state.modes.consensus, state.protocol(), works, is_back) {
            LeaderStep::Stay => return,
            LeaderStep::CallByRaft => return consensus.call_by(Protocol::Raft),
            LeaderStep::RecordFallback(is_active) => ModeChange::Fallback(is_active),
        };
        self.raft_works = Streak::default();
        if let Err(error) = consensus.propose(vec![Command::ChangeMode(change)]).await {
            tracing::debug!(%error, ?change, "cannot record the fallback");
        }
    }
}

impl Consensus {
    /// The other voters that reply on the port of a protocol, by Raft id, each with the end of its log.
    async fn survey(&self, protocol: Protocol) -> BTreeMap<u64, Contender<Option<LogId>>> {
        let membership = self.membership();
        let ask = async |raft_id: u64| {
            let asked = self.inner.caller.find(protocol, raft_id, membership.get_node(&raft_id)?);
            let identity = tokio::time::timeout(ASK_TIMEOUT, asked).await.ok()?.ok()?;
            let journal = identity.held.and_then(|held| held.last);
            Some((raft_id, Contender { journal, node_id: identity.node_id }))
        };
        let others = membership.voter_ids().filter(|id| *id != self.inner.raft_id);
        join_all(others.map(ask)).await.into_iter().flatten().collect()
    }

    /// Says why the cluster must not switch from one protocol to the other: voters that reply now would be lost.
    pub async fn closed_port(&self, from: Protocol, to: Protocol) -> Option<String> {
        if from == to {
            return None;
        }
        let (now, then) = tokio::join!(self.survey(from), self.survey(to));
        let lost = now.iter().filter(|(raft_id, _)| !then.contains_key(raft_id));
        let mut names: Vec<&str> = lost.map(|(_, voter)| voter.node_id.as_str()).collect();
        names.sort_unstable();
        let names = names.join(", ");
        let port = if to == Protocol::Raft { "Raft" } else { "HTTP" };
        (!names.is_empty()).then(|| {
            format!("the leader does not reach {names} on the {port} port; open that port first")
        })
    }

    async fn reaches_majority(&self, protocol: Protocol) -> bool {
        let reached = self.survey(protocol).await.into_keys().chain([self.inner.raft_id]).collect();
        is_majority(&reached, self.membership().get_joint_config())
    }

    /// Stands for election in its turn, if the leader has been silent for `timeout`.
    async fn elect_after(&self, timeout: Duration) {
        let is_alone = self.membership().voter_ids().eq([self.inner.raft_id]);
        let is_due = || is_alone || self.contact_age() >= timeout;
        let held = || self.inner.own_word.held().unwrap_or_default();
        for left in 0.. {
            if !is_due() {
                return;
            }
            let vote = held().vote;
            let (mut reached, others): (BTreeSet<_>, Vec<_>) =
                self.survey(Protocol::Bully).await.into_iter().unzip();
            reached.insert(self.inner.raft_id);
            let own = Contender { journal: held().last, node_id: self.inner.this.node_id.clone() };
            tokio::time::sleep(turn(&own, &others)).await;
            let knows_its_place = is_majority(&reached, self.membership().get_joint_config());
            if !defers(left, held().vote != vote, knows_its_place) {
                break;
            }
        }
        if is_due() {
            // openraft ignores this on a learner. A voter asks first whether a majority would vote for it, so that it does not
            // disturb a leader that others hear.
            let _stopped = self.inner.raft.trigger().elect(true).await;
        }
    }

    /// The time after which the leader's lease ends by this agent's view, unless the leader and a majority hear each other.
    #[must_use]
    pub fn lease_left(&self) -> Duration {
        self.inner.modes.bully.lease.saturating_sub(self.contact_age())
    }

    /// Ends the leadership of this agent. The voters then elect a leader as if it had died. A single voter goes on leading.
    ///
    /// # Errors
    /// When the Raft core does not reply.
    pub async fn resign(&self) -> Result<(), ProposeError> {
        // It counts the silence from now on, as the other voters do.
        if let Some(vote) = self.inner.log.ends().and_then(|ends| ends.vote) {
            self.inner.shared.hear(vote.leader_id);
        }
        match self.membership().voter_ids().find(|id| *id != self.inner.raft_id) {
            Some(other) => self.yield_to(other).await.map(drop),
            None => Ok(()),
        }
    }
}
