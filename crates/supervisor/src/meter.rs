//! Measures the processor time of one task after the other.
//!
//! The kernel keeps sums: for each process that lives, and for those that a parent has collected. The time of a task is the
//! growth of all sums below the supervisor. So it is right for a persistent program too, which has had other tasks.

use std::time::Duration;

use ringrift_supervisor::MEASURED_FROM;

use crate::alarm::since_boot;
use crate::processes;

/// Tasks that begin within this time share one reading, so thousands of them a second cost twenty readings. The time of a
/// task may include this much of those before it.
const READING_AGE_MAX: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(crate) struct Meter {
    /// The start of the task and the time of the last reading, both since boot.
    begun: Duration,
    read_at: Duration,
    reading: Duration,
}

impl Meter {
    /// `has_program` says whether a persistent program runs already. Otherwise no process is below the supervisor.
    pub(crate) fn begin(&mut self, has_program: bool) {
        self.begun = since_boot();
        if self.begun.saturating_sub(self.read_at) > READING_AGE_MAX {
            let read =
                if has_program { processes::processor_time } else { processes::time_of_ended };
            self.reading = read();
            self.read_at = self.begun;
        }
    }

    /// The processor time since [`Self::begin`]; `None` for a short task.
    pub(crate) fn read(&self) -> Option<Duration> {
        let is_long = since_boot().saturating_sub(self.begun) >= MEASURED_FROM;
        is_long.then(|| processes::processor_time().saturating_sub(self.reading))
    }
}
