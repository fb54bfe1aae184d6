//! Programs have a lower priority than the agent, so that it can reply while they are busy.

use std::io;

/// Their nice value.
const NICENESS: i32 = 5;

pub(crate) struct Priority {
    /// Whether the session of this leash has yet to get the value.
    is_pending: bool,
}

impl Priority {
    pub(crate) fn lower() -> Self {
        // A sandbox may forbid it; programs then run at the agent's own priority.
        let _same_priority = rustix::process::nice(NICENESS);
        Self { is_pending: true }
    }

    /// With autogroups, `nice` counts only within a session, and a leash has its own. So the session gets the value too.
    /// From users other than root, the kernel takes only ten such changes a second.
    pub(crate) fn keep_trying(&mut self) {
        if self.is_pending {
            let written = std::fs::write("/proc/self/autogroup", NICENESS.to_string());
            self.is_pending = written.is_err_and(|it| it.kind() == io::ErrorKind::WouldBlock);
        }
    }
}
