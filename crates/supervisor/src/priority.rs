//! Programs have a lower priority than the agent, so that it can reply while they are busy.

use std::io;

use thread_priority::{
    NormalThreadSchedulePolicy as Policy, ThreadPriority, ThreadSchedulePolicy,
    set_thread_priority_and_policy, thread_native_id, thread_schedule_policy,
};

/// Their nice value.
const NICENESS: i32 = 5;

pub(crate) struct Priority {
    /// Whether the session of this supervisor has yet to get the value.
    is_pending: bool,
    /// The nice value of the supervisor, on the library's scale. `None` if the agent has an unusual policy, which the supervisor keeps.
    level: Option<ThreadPriority>,
    is_patient: bool,
}

impl Priority {
    pub(crate) fn lower() -> Self {
        // A sandbox may forbid it; programs then run at the agent's own priority.
        let nice = rustix::process::nice(NICENESS).ok();
        let usual = ThreadSchedulePolicy::Normal(Policy::Other);
        let mut levels = (0..=u8::MAX).filter_map(|level| ThreadPriority::try_from(level).ok());
        let level = if let Some(nice) = nice
            && thread_schedule_policy() == Ok(usual)
        {
            levels.find(|level| level.to_posix(usual) == Ok(nice))
        } else {
            None
        };
        Self { is_pending: true, level, is_patient: false }
    }

    /// A patient supervisor interrupts no process when it wakes up: `docs/design/execution.md`. A program that it
    /// starts would inherit that.
    pub(crate) fn set_patient(&mut self, is_patient: bool) {
        if std::mem::replace(&mut self.is_patient, is_patient) != is_patient
            && let Some(level) = self.level
        {
            let policy = ThreadSchedulePolicy::Normal(if is_patient {
                Policy::Batch
            } else {
                Policy::Other
            });
            // A sandbox may forbid it; batches then take a tenth longer.
            let _same_policy = set_thread_priority_and_policy(thread_native_id(), level, policy);
        }
    }

    /// With autogroups, `nice` counts only within a session, and a supervisor has its own. So the session gets the value too.
    /// From users other than root, the kernel takes only ten such changes a second.
    pub(crate) fn keep_trying(&mut self) {
        if self.is_pending {
            let written = std::fs::write("/proc/self/autogroup", NICENESS.to_string());
            self.is_pending = written.is_err_and(|it| it.kind() == io::ErrorKind::WouldBlock);
        }
    }
}
