//! The program's processes: the program, what it has started, and what those have started.

use std::io;
use std::process::Child;

use ringrift_supervisor::{End, SIGNAL_EXIT_BASE};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, WaitStatus};

use crate::control_group::ControlGroup;
use crate::processes;

pub(crate) struct ProcessTree {
    group: Pid,
    /// How the program itself ended.
    status: Option<WaitStatus>,
    signals_main_first: bool,
    /// Whether it has got SIGTERM.
    is_in_grace: bool,
    is_ending: bool,
    is_late: bool,
    is_paused: bool,
    has_ended_by_itself: bool,
    /// Its use of the machine that was too much.
    excess: Option<End>,
    control_group: Option<ControlGroup>,
}

impl ProcessTree {
    /// The program leads a process group of its own.
    pub(crate) fn new(program: &Child, signals_main_first: bool) -> Self {
        let group = Pid::from_child(program);
        Self {
            group,
            status: None,
            signals_main_first,
            is_in_grace: false,
            is_ending: false,
            is_late: false,
            is_paused: false,
            has_ended_by_itself: false,
            excess: None,
            control_group: None,
        }
    }

    /// Lets these processes enter a control group. What they start from now on belongs to it too.
    pub(crate) fn enter(&mut self, control_group: ControlGroup, processes: &[Pid]) {
        processes.iter().for_each(|process| control_group.add(*process));
        self.control_group = Some(control_group);
    }

    /// Sets the limits of its control group again, if they were removed.
    pub(crate) fn restore_limits(&mut self) {
        if let Some(control_group) = &mut self.control_group {
            control_group.restore_limits();
        }
    }

    pub(crate) fn group(&self) -> i32 {
        self.group.as_raw_nonzero().get()
    }

    /// Whether it has ended by itself, or was killed for using too much.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_ended_by_itself || self.excess.is_some()
    }

    /// Whether it was killed because its time was over.
    pub(crate) fn is_late(&self) -> bool {
        self.is_late
    }

    /// Whether SIGTERM has ended the program, or the command of a shell.
    pub(crate) fn is_terminated(&self) -> bool {
        let signal = |status: WaitStatus| {
            status.terminating_signal().or_else(|| Some(status.exit_status()? - SIGNAL_EXIT_BASE))
        };
        self.status.and_then(signal) == Some(Signal::TERM.as_raw())
    }

    /// Whether processes outlive a program that SIGTERM from outside has ended. They may be saving their state.
    pub(crate) fn is_lingering(&self) -> bool {
        self.status.is_some() && !self.is_in_grace && !self.is_ending
    }

    /// Whether it dies already.
    pub(crate) fn is_ending(&self) -> bool {
        self.is_ending
    }

    /// Sends SIGTERM. The whole group gets the grace: a shell around the real program dies at once.
    pub(crate) fn terminate(&mut self) {
        self.is_in_grace = true;
        if self.signals_main_first && self.status.is_none() {
            let _gone = rustix::process::kill_process(self.group, Signal::TERM);
        } else {
            self.signal_group(Signal::TERM);
        }
        self.set_paused(false);
    }

    /// Stops or continues all processes, also those that have left the group.
    pub(crate) fn set_paused(&mut self, is_paused: bool) {
        if std::mem::replace(&mut self.is_paused, is_paused) == is_paused {
            return;
        }
        let signal = if is_paused { Signal::STOP } else { Signal::CONT };
        self.signal_group(signal);
        for process in processes::below(processes::PROCESSES_MAX) {
            let _gone = rustix::process::kill_process(process, signal);
        }
    }

    fn signal_group(&self, signal: Signal) {
        // The group may be gone already.
        let _gone = rustix::process::kill_process_group(self.group, signal);
    }

    /// Kills all processes. Ask [`Self::reap`] after each death until they are gone.
    pub(crate) fn kill(&mut self) {
        if !self.is_ending {
            self.is_ending = true;
            self.kill_groups();
            kill_children();
        }
    }

    fn kill_groups(&self) {
        if let Some(control_group) = &self.control_group {
            control_group.kill();
        }
        self.signal_group(Signal::KILL);
    }

    /// Like [`Self::kill`], because the time is over.
    pub(crate) fn kill_late(&mut self) {
        self.is_late = true;
        self.kill();
    }

    /// Like [`Self::kill`], because it uses too much.
    pub(crate) fn kill_for(&mut self, excess: End) {
        if !self.is_ending {
            self.excess = Some(excess);
            self.kill();
        }
    }

    /// Collects the dead. Returns how the program ended when no process is left.
    pub(crate) fn reap(&mut self) -> io::Result<Option<End>> {
        loop {
            match rustix::process::wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) if pid == self.group => {
                    self.status = Some(status);
                    self.has_ended_by_itself = !self.is_ending && !self.is_in_grace;
                    if self.is_in_grace && self.signals_main_first {
                        self.signal_group(Signal::TERM);
                    }
                    if self.is_in_grace || self.is_terminated() {
                        continue;
                    }
                    // The remaining processes are not needed any more. The group's number cannot have been
                    // reused in the short time since the wait, so this kills no other process.
                    self.is_ending = true;
                    self.kill_groups();
                }
                Ok(Some(_)) | Err(Errno::INTR) => {}
                // There are still processes below. If the program is ending, they are its orphans, perhaps in
                // their own groups.
                Ok(None) => {
                    if self.is_ending {
                        kill_children();
                    } else if self.status.is_some()
                        && rustix::process::test_kill_process_group(self.group).is_err()
                    {
                        self.kill();
                    }
                    return Ok(None);
                }
                Err(Errno::CHILD) => {
                    self.is_ending = true;
                    return Ok(Some(self.end()));
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn end(&self) -> End {
        if let Some(excess) = self.excess {
            return excess;
        }
        let exceeded = self.control_group.as_ref().and_then(ControlGroup::memory_exceeded);
        if let Some(used) = exceeded {
            return End::Memory { used };
        }
        let signal = self.status.and_then(WaitStatus::terminating_signal);
        match self.status.and_then(WaitStatus::exit_status) {
            Some(code) => End::Exited { code },
            None if self.is_late => End::Late,
            None => End::Signalled { signal: signal.unwrap_or_default() },
        }
    }
}

/// A supervisor that cannot go on leaves no process behind.
impl Drop for ProcessTree {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Kills every direct child. What they leave behind becomes a direct child in turn, and each death wakes the supervisor,
/// which calls this again.
fn kill_children() {
    for pid in processes::children() {
        let _gone = rustix::process::kill_process(pid, Signal::KILL);
    }
}
