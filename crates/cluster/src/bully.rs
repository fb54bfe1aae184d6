//! The election of the mode `bully`: the voter with the highest priority among those with the longest journal goes first.
//!
//! Example: the leader c dies. The voters a and b hear no leader for 3 s, and each asks the others where their journals
//! end. Both end at entry 70, and b has the greater name, so b stands at once. The voter a waits for one turn, in case
//! that b cannot reach a majority.
//!
//! This module only orders the candidates. A candidate leads when a majority has written its vote to disk, so a wrong order
//! costs time and never makes two leaders.

use alloc::collections::BTreeSet;
use core::time::Duration;

use ringrift_core::id::NodeId;
use ringrift_core::mode::{ConsensusMode, Protocol};

/// Time that each voter leaves to the one before it: a round of votes, with a new connection and two flushes.
const TURN: Duration = Duration::from_secs(2);
/// A candidate that can never win, such as one with a slow link, delays the others by this many turns.
const EXTRA_TURNS_MAX: u32 = 4;

/// The times of Bully, and of its part in the mode `hybrid`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BullyTimes {
    /// Time without a word of the leader after which the voters elect another one.
    pub election_timeout: Duration,
    /// Time without the replies of a majority after which a leader stops.
    pub lease: Duration,
    /// Time for which only the HTTP port reaches a majority before Bully steps in. Raft returns after twice this time.
    pub fallback_after: Duration,
}

impl Default for BullyTimes {
    fn default() -> Self {
        Self {
            election_timeout: Duration::from_secs(3),
            lease: Duration::from_secs(90),
            fallback_after: Duration::from_secs(30),
        }
    }
}

impl BullyTimes {
    /// The time for which Raft must fail before a voter steps in; `None` if it never does. A voter that wishes for Bully steps
    /// in under every mode: without a leader, no switch could be recorded.
    #[must_use]
    pub fn patience(&self, wish: Option<ConsensusMode>, mode: ConsensusMode) -> Option<Duration> {
        match (wish, mode) {
            (Some(ConsensusMode::Bully), _) | (_, ConsensusMode::Bully) => {
                Some(self.election_timeout)
            }
            (Some(ConsensusMode::Hybrid), _) | (_, ConsensusMode::Hybrid) => {
                Some(self.fallback_after)
            }
            (Some(ConsensusMode::Raft) | None, ConsensusMode::Raft) => None,
        }
    }
}

/// The next step of a leader that calls by Bully.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LeaderStep {
    /// It goes on.
    Stay,
    /// It has stepped in, and Raft works again before the log says so.
    CallByRaft,
    /// It records in the log that the fallback begins (`true`) or ends.
    RecordFallback(bool),
}

/// Decides for a leader that calls by Bully, while the log names the protocol `logged`. `raft_works` says that the Raft port
/// reaches a majority now, and `is_back` that it has done so for long enough.
#[must_use]
pub fn leader_step(
    mode: ConsensusMode,
    logged: Protocol,
    raft_works: bool,
    is_back: bool,
) -> LeaderStep {
    match (mode, logged, raft_works) {
        (ConsensusMode::Hybrid, Protocol::Bully, _) if is_back => LeaderStep::RecordFallback(false),
        (ConsensusMode::Hybrid, Protocol::Raft, false) => LeaderStep::RecordFallback(true),
        (_, Protocol::Raft, true) => LeaderStep::CallByRaft,
        (_, Protocol::Raft | Protocol::Bully, _) => LeaderStep::Stay,
    }
}

/// A voter in an election. Of two contenders, the greater one goes first.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Contender<End> {
    /// The last entry of its journal.
    pub journal: End,
    /// Its name, which is its priority.
    pub node_id: NodeId,
}

/// Whether the `reached` voters are a strict majority of each set. There are two sets while the voters change.
#[must_use]
pub fn is_majority(reached: &BTreeSet<u64>, voters: &[BTreeSet<u64>]) -> bool {
    voters.iter().all(|set| set.intersection(reached).count() > set.len() / 2)
}

/// Returns the time that `own` waits before it stands. `others` are the voters that replied.
#[must_use]
pub fn turn<End: Ord>(own: &Contender<End>, others: &[Contender<End>]) -> Duration {
    others.iter().filter(|other| *other > own).map(|_| TURN).sum()
}

/// Whether a voter whose turn has come leaves one more turn to those before it, of which it has left `left` already.
///
/// It does so while it is asked for its vote: a slow flush makes a vote late, and the candidate asks again. It also does so if
/// too few voters replied to its survey, since it then cannot know its place.
#[must_use]
pub const fn defers(left: u32, has_voted_meanwhile: bool, has_reached_majority: bool) -> bool {
    left < EXTRA_TURNS_MAX && (has_voted_meanwhile || !has_reached_majority)
}

/// Measures for how long a condition has held without a break.
#[derive(Debug, Clone, Copy, Default)]
pub struct Streak {
    since: Option<Duration>,
}

impl Streak {
    /// Records a look at the time `now`, and returns whether the condition has held for `length`.
    pub fn lasts(&mut self, holds: bool, now: Duration, length: Duration) -> bool {
        self.since = holds.then(|| self.since.unwrap_or(now));
        self.since.is_some_and(|since| now.saturating_sub(since) >= length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voter(name: &str, journal: u64) -> Contender<u64> {
        Contender { journal, node_id: name.parse().unwrap() }
    }

    #[test]
    fn the_greatest_name_goes_first_among_equal_journals() {
        assert_eq!(turn(&voter("b", 70), &[voter("a", 70)]), Duration::ZERO);
        assert_eq!(turn(&voter("a", 70), &[voter("b", 70), voter("c", 70)]), 2 * TURN);
    }

    #[test]
    fn a_longer_journal_beats_a_greater_name() {
        assert_eq!(turn(&voter("a", 71), &[voter("c", 70)]), Duration::ZERO);
        assert_eq!(turn(&voter("c", 70), &[voter("a", 71)]), TURN);
    }

    #[test]
    fn a_majority_is_more_than_half_of_each_set() {
        assert!(!is_majority(&[1, 2].into(), &[[1, 2, 3, 4].into()]));
        assert!(is_majority(&[1, 2].into(), &[[1, 2, 3].into(), [1, 2, 4].into()]));
        assert!(!is_majority(&[1, 3].into(), &[[1, 2, 3].into(), [1, 2, 4].into()]));
    }

    #[test]
    fn a_voter_steps_in_only_if_the_cluster_or_its_own_wish_allows_bully() {
        use ConsensusMode::{Bully, Hybrid, Raft};
        let seconds =
            |wish, mode| BullyTimes::default().patience(wish, mode).map(|it| it.as_secs());
        assert_eq!([seconds(None, Raft), seconds(Some(Raft), Raft)], [None; 2]);
        assert_eq!([seconds(Some(Raft), Hybrid), seconds(Some(Hybrid), Raft)], [Some(30); 2]);
        assert_eq!([seconds(Some(Bully), Raft), seconds(Some(Hybrid), Bully)], [Some(3); 2]);
    }

    #[test]
    fn only_the_mode_hybrid_records_a_fallback_and_its_end() {
        use ConsensusMode::{Bully, Hybrid, Raft};
        for (mode, logged, raft_works, is_back, step) in [
            (Hybrid, Protocol::Raft, false, false, LeaderStep::RecordFallback(true)),
            (Hybrid, Protocol::Raft, true, false, LeaderStep::CallByRaft),
            (Hybrid, Protocol::Bully, true, false, LeaderStep::Stay),
            (Hybrid, Protocol::Bully, true, true, LeaderStep::RecordFallback(false)),
            (Raft, Protocol::Raft, false, false, LeaderStep::Stay),
            (Raft, Protocol::Raft, true, false, LeaderStep::CallByRaft),
            (Bully, Protocol::Bully, true, true, LeaderStep::Stay),
        ] {
            assert_eq!(leader_step(mode, logged, raft_works, is_back), step, "{mode:?} {logged:?}");
        }
    }

    #[test]
    fn one_break_begins_a_streak_again() {
        let mut streak = Streak::default();
        let seconds = Duration::from_secs;
        let looks = [(true, 0), (true, 29), (false, 30), (true, 31), (true, 60), (true, 61)];
        let lasted = looks.map(|(holds, at)| streak.lasts(holds, seconds(at), seconds(30)));
        assert_eq!(lasted, [false, false, false, false, false, true]);
    }

    #[test]
    fn a_voter_defers_to_a_candidate_with_late_votes_but_not_for_ever() {
        assert!(!defers(0, false, true));
        assert!(defers(0, true, true) && defers(0, false, false));
        assert!(!defers(EXTRA_TURNS_MAX, true, false));
    }
}
