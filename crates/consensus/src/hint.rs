//! Crash hints: when the leader's process has died, the voters elect a new leader at once instead of
//! waiting for the election timeout.
//!
//! Example: the voters are 10, 20 and 30, and 20 is the leader. Its process is killed. Voters 10 and 30 see
//! that its kernel closed their connections. Each tries to connect again, and is refused twice in a row.
//! Both logs are equally long, so 10 starts an election at once, and 30 would start one 8 ms later. By then
//! 10 has won.
//!
//! Closed connections together with refused new ones prove that the process is gone. A paused, slow or
//! unreachable leader causes neither. Therefore the request for votes may tell the other voters to ignore
//! the old leader's lease. This is safe, because the safety of Raft does not depend on leases. Only reads
//! under a lease would, and RingRift has none.
//!
//! This module decides, without clocks and sockets. [`watch`] observes connections and starts elections.

pub(super) mod watch;

use std::time::Duration;

/// Pause between the candidacies of two voters. If all voters are healthy, an election takes less time, so
/// the second voter finds a leader and does not stand.
const RANK_PAUSE: Duration = Duration::from_millis(8);
/// Number of refused connections in a row that prove the death of a process. A single one could be a
/// listener that is being replaced.
const REFUSALS: usize = 2;
/// Largest number of attempts to connect again. A kernel closes the sockets of a dying process one after
/// another, usually the listener last, so the first attempts may still succeed.
const PROBES_MAX: usize = 6;

/// Pause of a voter that knows of a longer log. It cannot win, and by voting for itself it could keep the
/// voter with the longer log from winning the same term. It stands only if that voter does not: after the
/// time of two disk flushes under load.
const SHORTER_PAUSE: Duration = Duration::from_millis(150);

/// The state of consensus as this agent knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TermView {
    /// Raft id of this agent.
    pub(super) this: u64,
    /// The current term.
    pub(super) term: u64,
    /// The leader of this term, if there is one.
    pub(super) leader: Option<u64>,
    /// Raft ids of the voters.
    pub(super) voters: Vec<u64>,
}

/// The result of an attempt to connect again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Probe {
    /// The kernel refused the connection: no process listens.
    Refused,
    /// A process still listens. It is alive, or not completely dead yet.
    Answered,
    /// There was no reply, or there is no route. The leader may be alive.
    Silent,
}

/// The conclusion from the attempts so far.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Try once more.
    Open,
    /// The process is dead.
    Gone,
    /// The attempts do not show whether the process is dead.
    Unknown,
}

/// Draws a conclusion from the attempts to connect again, in their order.
pub(super) fn verdict(probes: &[Probe]) -> Verdict {
    let refusals = probes.iter().rev().take_while(|probe| **probe == Probe::Refused).count();
    if probes.contains(&Probe::Silent) {
        Verdict::Unknown
    } else if refusals >= REFUSALS {
        Verdict::Gone
    } else if probes.len() >= PROBES_MAX {
        Verdict::Unknown
    } else {
        Verdict::Open
    }
}

/// A candidacy to replace a dead leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Campaign {
    /// The dead leader.
    pub(super) leader: u64,
    /// Its term.
    pub(super) term: u64,
}

impl Campaign {
    /// Whether no other voter has started an election meanwhile.
    pub(super) fn still_stands(self, now: &TermView) -> bool {
        now.leader == Some(self.leader) && now.term == self.term
    }

    /// Returns how long this agent must wait before it stands. `own` is the end of its log, and `others`
    /// are the ends of the logs of the other live voters, if they told them.
    ///
    /// If the logs are equal, the voter with the lowest Raft id goes first. If two voters stand in the same
    /// term anyway, the vote for the higher id wins, so they still agree.
    pub(super) fn turn<L: Ord>(this: u64, own: &L, others: &[(u64, Option<L>)]) -> Duration {
        if others.iter().any(|(_, log)| log.as_ref().is_some_and(|log| log > own)) {
            return SHORTER_PAUSE;
        }
        // A voter that did not tell the end of its log may have an equal one.
        let equal = |log: &Option<L>| log.as_ref().is_none_or(|log| log == own);
        let before = others.iter().filter(|(id, log)| *id < this && equal(log)).count();
        RANK_PAUSE.saturating_mul(u32::try_from(before).unwrap_or(u32::MAX))
    }
}

/// The hints of one agent. It uses at most one for each term of a leader.
#[derive(Debug, Default)]
pub(super) struct Hints {
    /// The last term for which a hint was used. Terms only increase.
    spent: Option<u64>,
}

impl Hints {
    /// Whether a closed connection from `peer` is a reason to check whether its process still listens.
    pub(super) fn suspects(&self, peer: u64, now: &TermView) -> bool {
        let both_vote = now.voters.contains(&peer) && now.voters.contains(&now.this);
        let fresh = self.spent.is_none_or(|spent| spent < now.term);
        now.leader == Some(peer) && peer != now.this && both_vote && fresh
    }

    /// Uses the hint of this term if the dead `peer` still counts as the leader.
    pub(super) fn spend(&mut self, peer: u64, now: &TermView) -> Option<Campaign> {
        if !self.suspects(peer, now) {
            return None;
        }
        self.spent = Some(now.term);
        Some(Campaign { leader: peer, term: now.term })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The voters are 10, 20 and 30, and 20 is the leader.
    fn seen_by(this: u64) -> TermView {
        TermView { this, term: 7, leader: Some(20), voters: vec![10, 20, 30] }
    }

    #[test]
    fn the_longest_log_goes_first_and_equal_ones_go_by_raft_id() {
        let turn =
            |this, own: u64, others: &[(u64, Option<u64>)]| Campaign::turn(this, &own, others);
        let ms = Duration::from_millis;
        assert_eq!(turn(10, 7, &[(30, Some(7))]), ms(0));
        assert_eq!(turn(30, 7, &[(10, Some(7))]), ms(8));
        assert_eq!(turn(30, 8, &[(10, Some(7))]), ms(0), "the other one waits");
        assert_eq!(turn(10, 7, &[(30, Some(8))]), SHORTER_PAUSE);
        assert_eq!(turn(30, 7, &[(10, None)]), ms(8), "it may have as much");
        assert_eq!(turn(50, 7, &[(10, Some(7)), (30, Some(6)), (40, None)]), ms(16));
        assert_eq!(turn(10, 7, &[]), ms(0));
    }

    #[test]
    fn two_refusals_in_a_row_are_needed_and_silence_ends_it() {
        use Probe::{Answered, Refused, Silent};
        assert_eq!(verdict(&[]), Verdict::Open);
        assert_eq!(verdict(&[Refused]), Verdict::Open);
        assert_eq!(verdict(&[Refused, Refused]), Verdict::Gone);
        assert_eq!(verdict(&[Answered, Answered, Refused, Refused]), Verdict::Gone);
        assert_eq!(verdict(&[Refused, Answered, Refused]), Verdict::Open);
        assert_eq!(verdict(&[Answered; PROBES_MAX]), Verdict::Unknown, "a paused process answers");
        assert_eq!(verdict(&[Silent]), Verdict::Unknown, "as from behind a partition");
        assert_eq!(verdict(&[Refused, Silent]), Verdict::Unknown);
    }

    #[test]
    fn a_term_has_one_hint() {
        let mut hints = Hints::default();
        assert!(hints.spend(20, &seen_by(10)).is_some());
        assert!(!hints.suspects(20, &seen_by(10)));
        assert_eq!(hints.spend(20, &seen_by(10)), None);
        let older = TermView { term: 6, ..seen_by(10) };
        assert_eq!(hints.spend(20, &older), None);
        let next = TermView { term: 8, leader: Some(30), ..seen_by(10) };
        assert!(hints.spend(30, &next).is_some());
    }

    #[test]
    fn only_a_voter_hints_and_only_against_the_leader() {
        let hints = Hints::default();
        assert!(hints.suspects(20, &seen_by(10)));
        assert!(!hints.suspects(30, &seen_by(10)), "a follower's end changes nothing");
        assert!(!hints.suspects(20, &seen_by(20)), "the leader sees itself");
        assert!(!hints.suspects(20, &seen_by(99)), "a learner has no vote");
        assert!(!hints.suspects(20, &TermView { leader: None, ..seen_by(10) }));
        let removed = TermView { voters: vec![10, 30], ..seen_by(10) };
        assert!(!hints.suspects(20, &removed), "a removed leader steps down by itself");
    }

    #[test]
    fn a_campaign_ends_when_somebody_else_has_begun() {
        let campaign = Hints::default().spend(20, &seen_by(30)).unwrap();
        assert!(campaign.still_stands(&seen_by(30)));
        assert!(!campaign.still_stands(&TermView { term: 8, ..seen_by(30) }));
        assert!(!campaign.still_stands(&TermView { leader: None, ..seen_by(30) }));
        assert!(!campaign.still_stands(&TermView { leader: Some(10), ..seen_by(30) }));
    }
}
