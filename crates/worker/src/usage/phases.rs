//! Divides the time of an attempt into start-up, transfers and work.
//!
//! Example: a persistent program starts at second 0 and reads its task at second 4. Its GPU shows a load from second 6 on. So
//! its start-up took 6 seconds. Without a load that a driver tells, it would be 4.

use std::time::Duration;

/// The activity of an attempt. All times are since boot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Phase {
    /// It fetches inputs or stores outputs.
    Transfer,
    /// It sets its directory up, or waits for room.
    Setup,
    /// A new process has yet to put a load on its GPU. `has_task` is the time from which it has had its task.
    Launch { has_task: Option<Duration> },
    /// Its program works.
    Work,
}

/// The phase of an attempt, and the time of those before.
#[derive(Debug, Clone, Copy)]
pub(super) struct Phases {
    phase: Phase,
    since: Duration,
    pub(super) startup: Duration,
    pub(super) transfers: Duration,
}

impl Phases {
    pub(super) const fn new(now: Duration) -> Self {
        Self {
            phase: Phase::Transfer,
            since: now,
            startup: Duration::ZERO,
            transfers: Duration::ZERO,
        }
    }

    pub(super) fn enter(&mut self, next: Phase, now: Duration) {
        match self.phase {
            Phase::Transfer => self.transfers += now.saturating_sub(self.since),
            Phase::Setup => self.startup += now.saturating_sub(self.since),
            Phase::Launch { has_task: Some(at) } => self.startup += at.saturating_sub(self.since),
            Phase::Launch { has_task: None } | Phase::Work => {}
        }
        self.phase = next;
        self.since = now;
    }

    /// A new persistent program has read its first task.
    pub(super) fn note_reading(&mut self, now: Duration) {
        if let Phase::Launch { has_task: at @ None } = &mut self.phase {
            *at = Some(now);
        }
    }

    /// Its GPU was busy in a sample that began at this time.
    pub(super) fn note_load(&mut self, begun: Duration) {
        if let Phase::Launch { has_task: Some(at) } = &mut self.phase {
            *at = begun.max(*at);
            self.enter(Phase::Work, begun);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// The inputs take 2 seconds and the directory 1. The program starts at second 3 and ends at 20, and its outputs take 5.
    fn seconds_of(has_task: Option<Duration>, meanwhile: impl FnOnce(&mut Phases)) -> [u64; 2] {
        let mut phases = Phases::new(at(0));
        phases.enter(Phase::Setup, at(2));
        phases.enter(Phase::Launch { has_task }, at(3));
        meanwhile(&mut phases);
        phases.enter(Phase::Transfer, at(20));
        phases.enter(Phase::Work, at(25));
        [phases.startup.as_secs(), phases.transfers.as_secs()]
    }

    #[test]
    fn a_persistent_program_starts_until_it_has_read_its_task_and_uses_its_gpu() {
        assert_eq!(seconds_of(None, |phases| phases.note_reading(at(7))), [5, 7]);
        let with_loads = |phases: &mut Phases| {
            // Another task may share the GPU.
            phases.note_load(at(4));
            phases.note_reading(at(7));
            phases.note_load(at(9));
            phases.note_load(at(10));
        };
        assert_eq!(seconds_of(None, with_loads), [7, 7]);
    }

    #[test]
    fn another_program_starts_until_it_uses_its_gpu_if_it_ever_does() {
        assert_eq!(seconds_of(Some(at(3)), |phases| phases.note_load(at(9))), [7, 7]);
        assert_eq!(seconds_of(Some(at(3)), |_| ()), [1, 7]);
    }
}
