//! The deadline, by a clock that continues while the machine sleeps.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use rustix::time::{
    ClockId, Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, clock_gettime,
    timerfd_create, timerfd_settime,
};

const NEVER: Timespec = Timespec { tv_sec: 0, tv_nsec: 0 };

pub(crate) struct Alarm {
    timer: OwnedFd,
    at: Duration,
}

impl Alarm {
    pub(crate) fn new() -> io::Result<Self> {
        let timer = timerfd_create(TimerfdClockId::Boottime, TimerfdFlags::CLOEXEC)?;
        Ok(Self { timer, at: Duration::ZERO })
    }

    /// Sets it to a time since boot. An alarm that has rung can be set again.
    pub(crate) fn set(&mut self, at: Duration) -> io::Result<()> {
        // The tasks of a batch share their deadline.
        if std::mem::replace(&mut self.at, at) == at && !self.has_rung() {
            return Ok(());
        }
        // An alarm at 0 would be none.
        let at = at.max(Duration::from_millis(1));
        let tv_sec = i64::try_from(at.as_secs()).unwrap_or(i64::MAX);
        let at = Timespec { tv_sec, tv_nsec: at.subsec_nanos().into() };
        let times = Itimerspec { it_interval: NEVER, it_value: at };
        timerfd_settime(&self.timer, TimerfdTimerFlags::ABSTIME, &times)?;
        Ok(())
    }

    /// Whether its time has come.
    pub(crate) fn has_rung(&self) -> bool {
        since_boot() >= self.at
    }
}

impl AsFd for Alarm {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.timer.as_fd()
    }
}

pub(crate) fn since_boot() -> Duration {
    let time = clock_gettime(ClockId::Boottime);
    Duration::new(time.tv_sec.try_into().unwrap_or(0), time.tv_nsec.try_into().unwrap_or(0))
}
