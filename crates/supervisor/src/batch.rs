//! Several short programs, or several tasks of a persistent program, from one order.
//!
//! Example: the agent gives 32 tasks. The program has done 9 of them when the time of the batch is over, and works at the
//! tenth. The agent then gets 9 replies and [`Report::BatchOver`] together, and has the other 22 tasks back.

use std::time::Duration;

use ringrift_supervisor::{BATCH_TIME_MAX, Order, Report};

use crate::agent::Agent;
use crate::alarm::since_boot;

/// The batch ends when so many bytes of replies wait. The supervisor must stay small.
const REPLIES_BYTES_MAX: usize = 128 * 1024;

pub(crate) struct Batch {
    /// An [`Order::Start`] or an [`Order::Give`] for each task that has not begun.
    waiting: std::vec::IntoIter<Order>,
    /// Its end, as time since boot.
    until: Duration,
}

impl Batch {
    /// From now on the reports to the agent wait.
    pub(crate) fn begin(tasks: Vec<Order>, agent: &mut Agent) -> Self {
        agent.hold_back(true);
        Self { waiting: tasks.into_iter(), until: since_boot().saturating_add(BATCH_TIME_MAX) }
    }

    pub(crate) fn time_left(&self) -> Duration {
        self.until.saturating_sub(since_boot())
    }

    /// The next task; `None` if the batch must end.
    pub(crate) fn next(&mut self, agent: &Agent) -> Option<Order> {
        let goes_on = !self.time_left().is_zero() && agent.bytes_unsent() < REPLIES_BYTES_MAX;
        // The supervisor refuses to start a late program, which ends the batch too.
        let is_late =
            |order: &Order| matches!(order, Order::Give(task) if task.until <= since_boot());
        self.waiting.next().filter(|order| goes_on && !is_late(order))
    }

    /// Drops the tasks that have not begun, and lets the reports go.
    pub(crate) fn end(self, is_busy: bool, agent: &mut Agent) {
        agent.tell(&Report::BatchOver { is_busy });
        agent.hold_back(false);
    }
}
