//! Triggers a leader's heartbeats and keeps the election clock running, with as few wake-ups as possible.
//!
//! openraft's own heartbeats cannot slow down in an idle cluster. It also sleeps until an election is due, which
//! [`instant`] would take for a standstill of the process unless the clock is read meanwhile.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver as _;

use crate::machine::{Raft, Shared};
use crate::runtime::instant;
use crate::timing::Timing;

/// How long a leader without followers may rest: for ever. A much longer time would overflow the clock.
const REST_MAX: Duration = Duration::from_secs(365 * 24 * 3_600);

/// After so many heartbeats without a new log entry, a leader leaves out every second one. They are most of what an idle
/// agent does. With the default timing, followers then hear it each 200 ms, and campaign after 800 ms at the earliest.
const IDLE_AFTER_HEARTBEATS: u32 = 50;

/// Counts the heartbeats since the last log entry.
#[derive(Debug, Default)]
struct Idleness {
    last_entry: Option<u64>,
    heartbeats: u32,
}

impl Idleness {
    /// Counts a heartbeat, and returns whether the cluster is idle.
    fn count(&mut self, last_entry: Option<u64>) -> bool {
        if last_entry != self.last_entry {
            *self = Self { last_entry, heartbeats: 0 };
        }
        self.heartbeats = self.heartbeats.saturating_add(1);
        self.heartbeats > IDLE_AFTER_HEARTBEATS
    }
}

/// The needs of openraft at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Need {
    /// Regular readings of the clock, since an election may be due.
    Ticks,
    /// A heartbeat to its followers.
    Heartbeat,
    /// Neither of them for this time, unless the server state changes.
    Rest(Duration),
}

/// `silence` is the time since this agent heard the leader that it follows, or `None` if it follows no leader. No
/// election is due before `quiet` has passed, so ticks begin again then.
fn need(state: ServerState, is_alone: bool, silence: Option<Duration>, quiet: Duration) -> Need {
    match (state, silence) {
        (ServerState::Leader, _) if is_alone => Need::Rest(REST_MAX),
        (ServerState::Leader, _) => Need::Heartbeat,
        (_, Some(silence)) if silence < quiet => Need::Rest(quiet.saturating_sub(silence)),
        (_, Some(_) | None) => Need::Ticks,
    }
}

/// Gives openraft what it needs until consensus has stopped. While `is_silenced`, a leader sends no heartbeats.
pub(super) async fn steer(
    raft: Raft,
    shared: Arc<Shared>,
    timing: Timing,
    is_silenced: Arc<AtomicBool>,
) {
    let heartbeat = Duration::from_millis(timing.heartbeat_ms);
    let quiet = Duration::from_millis(timing.election_max_ms);
    let mut metrics = raft.server_metrics();
    let mut idleness = Idleness::default();
    loop {
        let last_entry = raft.metrics().borrow_watched().last_log_index;
        let need = {
            let metrics = metrics.borrow_and_update();
            let is_alone = metrics.membership_config.nodes().all(|(id, _)| *id == metrics.id);
            let silence = metrics.current_leader.map(|_leader| shared.contact().1);
            need(metrics.state, is_alone, silence, quiet)
        };
        let (rest, pause) = match need {
            Need::Ticks => (Duration::ZERO, heartbeat / 2),
            Need::Heartbeat if idleness.count(last_entry) => (heartbeat, 2 * heartbeat),
            Need::Heartbeat => (Duration::ZERO, heartbeat),
            Need::Rest(time) => (time, time),
        };
        instant::allow_rest(rest);
        if need == Need::Heartbeat
            && !is_silenced.load(Ordering::Relaxed)
            && raft.trigger().heartbeat().await.is_err()
        {
            return;
        }
        if let Ok(Err(_stopped)) = tokio::time::timeout(pause, metrics.changed()).await {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn a_follower_needs_ticks_only_after_half_a_second_of_silence() {
        let follower = |silence| need(ServerState::Follower, false, silence, 500 * MS);
        assert_eq!(follower(Some(90 * MS)), Need::Rest(410 * MS));
        assert_eq!(follower(Some(500 * MS)), Need::Ticks);
        assert_eq!(follower(None), Need::Ticks, "no leader is known");
    }

    #[test]
    fn a_leader_needs_heartbeats_if_it_has_followers() {
        let leader = |is_alone| need(ServerState::Leader, is_alone, Some(MS), 500 * MS);
        assert_eq!((leader(false), leader(true)), (Need::Heartbeat, Need::Rest(REST_MAX)));
        assert_eq!(need(ServerState::Candidate, false, None, 500 * MS), Need::Ticks);
    }

    #[test]
    fn a_new_log_entry_ends_the_idle_time() {
        let mut idleness = Idleness::default();
        assert!((0..IDLE_AFTER_HEARTBEATS).all(|_| !idleness.count(Some(7))));
        assert!(idleness.count(Some(7)));
        assert!(!idleness.count(Some(8)));
    }
}
