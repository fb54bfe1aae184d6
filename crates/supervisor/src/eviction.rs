//! Tells an eviction from a result when SIGTERM goes to all processes of a job, as from Slurm or systemd.
//!
//! The program, its supervisor and the agent get the signal in any order. So the supervisor holds an outcome back until the
//! signal would have reached it, and after a signal until the agent has reacted.

use std::time::Duration;

/// An outcome waits for a signal for this part of its task's time, so short tasks keep their pace.
const SIGNAL_WAIT_PART: u32 = 100;
/// The longest such wait. A sender goes through its list of processes without a pause.
const SIGNAL_WAIT_MAX: Duration = Duration::from_millis(100);
/// The time for a busy agent to react to its own signal. After it, the signal was not meant for the agent.
const AGENT_WAIT: Duration = Duration::from_secs(10);
/// A later end is not the signal's effect. systemd kills after 90 s, and Slurm after 30 s.
const EFFECT_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    Report,
    Hold,
    /// The next agent knows of no signal, and must not take the outcome for a result.
    Discard,
}

/// All times count from the boot.
#[derive(Default)]
pub(crate) struct Eviction {
    signalled: Option<Duration>,
    /// Whether the agent has gone after the signal.
    has_lost_agent: bool,
    begun: Duration,
    ended: Option<Duration>,
    /// Whether the task is being stopped, so its outcome is no result in any case.
    pub(crate) is_ordered: bool,
    pub(crate) held_until: Option<Duration>,
}

impl Eviction {
    pub(crate) fn begin_task(&mut self, now: Duration) {
        *self = Self { signalled: self.signalled, begun: now, ..Self::default() };
    }

    pub(crate) fn observe(&mut self, now: Duration, is_signalled: bool, has_agent: bool) {
        if is_signalled {
            self.signalled = Some(now);
            self.has_lost_agent = false;
        }
        let is_recent = self.signalled.is_some_and(|at| now < at.saturating_add(AGENT_WAIT));
        self.has_lost_agent |= is_recent && !has_agent;
    }

    /// An agent that stops the task needs its true outcome, for the checkpoint.
    pub(crate) fn obey_agent(&mut self) {
        self.is_ordered = true;
        self.has_lost_agent = false;
    }

    /// Judges the task's outcome. `is_terminated` is whether SIGTERM has ended the program.
    pub(crate) fn judge(&mut self, now: Duration, is_terminated: bool) -> Verdict {
        let ended = *self.ended.get_or_insert(now);
        let wait = match ended.saturating_sub(self.begun) {
            _ if is_terminated => SIGNAL_WAIT_MAX,
            took if took < SIGNAL_WAIT_MAX => Duration::ZERO,
            took => (took / SIGNAL_WAIT_PART).min(SIGNAL_WAIT_MAX),
        };
        let after_signal =
            |time| self.signalled.map_or(Duration::ZERO, |at| at.saturating_add(time));
        let until = ended.saturating_add(wait).max(after_signal(AGENT_WAIT));
        let verdict = if self.has_lost_agent && ended < after_signal(EFFECT_MAX) {
            Verdict::Discard
        } else if now < until && !self.is_ordered {
            Verdict::Hold
        } else {
            Verdict::Report
        };
        self.held_until = (verdict == Verdict::Hold).then_some(until);
        verdict
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: fn(u64) -> Duration = Duration::from_millis;

    #[test]
    fn without_a_signal_an_outcome_waits_in_proportion() {
        for (took, is_terminated, until) in [
            (99, false, None),
            (99, true, Some(199)),
            (2_000, false, Some(2_020)),
            (60_000, false, Some(60_100)),
        ] {
            let mut eviction = Eviction::default();
            eviction.judge(AT(took), is_terminated);
            assert_eq!(eviction.held_until, until.map(AT));
            assert_eq!(eviction.judge(AT(took + 100), is_terminated), Verdict::Report);
        }
    }

    #[test]
    fn a_signal_after_the_end_counts_unless_the_agent_goes_on() {
        let mut eviction = Eviction::default();
        assert_eq!(eviction.judge(AT(60_000), false), Verdict::Hold);
        eviction.observe(AT(60_050), true, true);
        assert_eq!(eviction.judge(AT(70_000), false), Verdict::Hold);
        assert_eq!(eviction.judge(AT(70_050), false), Verdict::Report);
    }

    #[test]
    fn a_task_that_outlasts_the_signal_keeps_its_result_across_a_restart() {
        for (ended, verdict) in [(30_000, Verdict::Discard), (200_000, Verdict::Report)] {
            let mut eviction = Eviction::default();
            eviction.observe(AT(1_000), true, false);
            eviction.observe(AT(3_000), false, true);
            eviction.judge(AT(ended), false);
            assert_eq!(eviction.judge(AT(ended + 100), false), verdict);
        }
    }
}
