//! The timers of one member in the order in which they come due. One queue, so that a shell needs
//! one sleep and a simulation none.

use alloc::collections::BTreeMap;
use core::net::SocketAddr;
use core::time::Duration;

use super::identity::Identity;

/// A timer that is handed back when it is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timer {
    pub(super) due: Duration,
    /// Whether it came late once, and was given more time.
    pub(super) graced: bool,
    pub(super) event: foca::Timer<Identity>,
}

impl Timer {
    /// When to hand it back, in the time that each step is given.
    #[must_use]
    pub fn due(&self) -> Duration {
        self.due
    }
}

/// The subject of a timer. foca keeps one member for each address, so one timer of each kind for each
/// address is enough. So a flood of forged identities cannot make the queue longer than the roster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    IndirectProbe,
    Probe,
    Suspicion(SocketAddr),
    Announce,
    Gossip,
    Forget(SocketAddr),
    AnnounceDown,
}

/// The queue.
#[derive(Debug, Default)]
pub struct Timers {
    by_subject: BTreeMap<Subject, Timer>,
    by_time: BTreeMap<(Duration, Subject), ()>,
}

impl Timers {
    /// Adds a timer. It displaces an older one about the same subject, which no longer matters; only
    /// a suspicion that is raised again keeps its first, earlier end.
    pub fn insert(&mut self, timer: Timer) {
        let subject = subject_of(&timer);
        if let Some(held) = self.by_subject.get(&subject) {
            if held.event == timer.event && held.due <= timer.due {
                return;
            }
            self.by_time.remove(&(held.due, subject));
        }
        self.by_time.insert((timer.due, subject), ());
        self.by_subject.insert(subject, timer);
    }

    /// When the shell must wake. While its member [is quiet](super::Membership::is_quiet), the timers of gossip and of
    /// indirect probes would do nothing, so they wait for another cause.
    #[must_use]
    pub fn next_due(&self, is_quiet: bool) -> Option<Duration> {
        let may_wait =
            |subject| is_quiet && matches!(subject, Subject::Gossip | Subject::IndirectProbe);
        self.by_time.keys().find(|(_, subject)| !may_wait(*subject)).map(|(due, _)| *due)
    }

    /// Removes and returns the first timer that is due by `now`.
    pub fn pop_due(&mut self, now: Duration) -> Option<Timer> {
        let entry = self.by_time.first_entry()?;
        if entry.key().0 > now {
            return None;
        }
        let ((_, subject), ()) = entry.remove_entry();
        self.by_subject.remove(&subject)
    }

    /// Timers waiting.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_subject.len()
    }

    /// Whether none waits.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_subject.is_empty()
    }
}

fn subject_of(timer: &Timer) -> Subject {
    match &timer.event {
        foca::Timer::SendIndirectProbe { .. } => Subject::IndirectProbe,
        foca::Timer::ProbeRandomMember(_) => Subject::Probe,
        foca::Timer::ChangeSuspectToDown { member_id, .. } => {
            Subject::Suspicion(member_id.swim_address())
        }
        foca::Timer::PeriodicAnnounce(_) => Subject::Announce,
        foca::Timer::PeriodicGossip(_) => Subject::Gossip,
        foca::Timer::RemoveDown(member) => Subject::Forget(member.swim_address()),
        foca::Timer::PeriodicAnnounceDown(_) => Subject::AnnounceDown,
    }
}
