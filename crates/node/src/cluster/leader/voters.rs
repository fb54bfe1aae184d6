//! Voters that died are replaced by learners, and too few are made more: the core decides, this looks
//! and acts.

use std::time::Duration;

use ringrift_cluster::membership::State;
use ringrift_cluster::voters::{Change, Decision, LeaderView, MemberSample, Watch, decide};
use ringrift_consensus::duty::leads;
use ringrift_consensus::{Consensus, Electorate, MemberProgress, MembershipError, Outlook};
use ringrift_core::time::Span;
use ringrift_net::gossip::{Gossip, Member};
use ringrift_system::clock::Clock;

/// How often the leader looks: twice in the time within which a member that is well is heard.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Keeps the voters as many and as alive as wanted, while this agent leads. Returns when consensus has
/// stopped.
pub(super) async fn keep_voters(consensus: &Consensus, gossip: &Gossip) {
    let clock = Clock::start();
    while leads(consensus).await {
        let mut watch = Watch::default();
        let mut told = Told::default();
        let leadership = consensus.leadership();
        while leadership.borrow().is_leader {
            if let Some(seen) = consensus.electorate() {
                let now = Span::from(clock.monotonic());
                let view = leader_view(consensus, &mut watch, now, &seen, &gossip.members());
                let decision = decide(&consensus.voter_policy().rules, &view);
                told.tell(&view, &decision);
                let outlook = Outlook { members: view.members, decision: decision.clone() };
                consensus.note_outlook(Some(outlook));
                act(consensus, &seen, decision).await;
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
        consensus.note_outlook(None);
        consensus.forget_tenures();
    }
}

/// The input for the core's decision.
fn leader_view(
    consensus: &Consensus,
    watch: &mut Watch,
    now: Span,
    seen: &Electorate,
    gossip: &[Member],
) -> LeaderView {
    let policy = consensus.voter_policy();
    let lives = |progress: &MemberProgress| {
        let known = gossip.iter().find(|member| member.node_id == progress.member.node_id);
        // Suspicion is not enough: it may still be refuted. A member that runs as a client has no log.
        known.is_some_and(|member| member.state != State::Failed && member.raft_address.is_some())
    };
    let sample = |progress: &MemberProgress| MemberSample {
        raft_id: progress.raft_id,
        node_id: progress.member.node_id.clone(),
        zone: progress.member.zone.clone(),
        votes: progress.votes,
        tenure: consensus.tenure(&progress.member.node_id),
        lives: lives(progress),
        silent_for: progress.silent_for.map(Span::from),
        behind: progress.behind,
    };
    let members = watch.look(&policy.rules, now, seen.members.iter().map(sample).collect());
    LeaderView {
        leader: seen.leader,
        voters_wanted: policy.wanted.get(),
        change: seen.change,
        members,
    }
}

async fn act(consensus: &Consensus, seen: &Electorate, decision: Decision) {
    match consensus.enact(seen, decision).await {
        Ok(()) => {}
        // The next look sees the other change.
        Err(MembershipError::Changed) => tracing::debug!("the members were changed meanwhile"),
        Err(error) => tracing::warn!(%error, "cannot change the voters"),
    }
}

/// The last logged state. Each state is logged once, not at every look.
#[derive(Default)]
struct Told {
    last: Option<(Option<String>, &'static str)>,
}

impl Told {
    fn tell(&mut self, view: &LeaderView, decision: &Decision) {
        let name = |raft_id: u64| {
            let member = view.members.iter().find(|member| member.raft_id == raft_id);
            member.map_or_else(|| format!("{raft_id:016x}"), |member| member.node_id.to_string())
        };
        let (subject, word) = match decision {
            Decision::Rest => (None, "rest"),
            Decision::Wait { dead, obstacle } => (Some(dead.to_string()), obstacle.word()),
            Decision::Replace { dead, .. } => (Some(name(*dead)), "replace"),
            Decision::Promote { learner } => (Some(name(*learner)), "promote"),
            Decision::Demote { voter, .. } => (Some(name(*voter)), "demote"),
            Decision::Transfer { to } => (Some(to.to_string()), "transfer"),
            Decision::Dismiss { learner } => (Some(name(*learner)), "dismiss"),
            Decision::Finish => (None, "finish"),
        };
        let now = Some((subject, word));
        if self.last == now {
            return;
        }
        let was_rest = self.last.as_ref().is_none_or(|(_, word)| *word == "rest");
        match decision {
            Decision::Rest if was_rest => {}
            Decision::Rest => tracing::info!("the voter set needs no further change"),
            Decision::Wait { dead, obstacle } => {
                tracing::info!(voter = %dead, waits_for = word, %obstacle, "a dead voter is not replaced yet");
            }
            Decision::Replace { dead, by } => {
                tracing::info!(dead = name(*dead), by = name(*by), "replacing a dead voter");
            }
            Decision::Promote { learner } => {
                tracing::info!(learner = name(*learner), "making a learner a voter");
            }
            Decision::Demote { voter, successor } => {
                let successor = successor.map(name);
                tracing::info!(voter = name(*voter), successor, "making a voter a learner");
            }
            Decision::Transfer { to } => {
                tracing::info!(%to, "transferring leadership to a voter that stays longer")
            }
            Decision::Dismiss { learner } => {
                tracing::info!(learner = name(*learner), "removing a learner that has left");
            }
            Decision::Finish if view.change == Change::Halfway => {
                tracing::info!("finishing an interrupted change of members");
            }
            Decision::Finish => {}
        }
        self.last = now;
    }
}
