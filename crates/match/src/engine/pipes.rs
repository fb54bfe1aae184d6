//! Lines to and from a process that may do anything. Every wait has a deadline, and every buffer a limit.

use std::cell::OnceCell;
use std::io::{self, Write};
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, ChildStdin, ExitStatus};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use ringrift_spec::limits;
use rustix::fs::{OFlags, fcntl_getfl, fcntl_setfl};
use rustix::process::Signal;

use super::dialogue::{DialogueLog, ErrorLines};
use super::fault::Fault;
use super::output::{self, Line, Tail};
use super::starvation::{Waits, process_tree};
use crate::clock::now;
use crate::group::Group;
use crate::launcher;

/// Shortest timeout for a reply before the first game.
const HANDSHAKE_TIMEOUT_MIN: Duration = Duration::from_millis(limits::HANDSHAKE_TIMEOUT_MIN.0);
/// The time to load a net, in reply timeouts and at most.
const LOAD_REPLY_TIMEOUTS: u32 = 30;
const LOAD_TIMEOUT_MAX: Duration = Duration::from_millis(limits::LOAD_TIMEOUT_MAX.0);
/// A silent engine is looked at this often: its pipe stays open when a child of its own holds it.
const LIVENESS_POLL: Duration = Duration::from_millis(50);
/// An engine that closed its pipe gets this long to end, so that the cause can be named.
const EXIT_GRACE: Duration = Duration::from_millis(500);
/// An engine that was asked to quit gets this long before it is killed.
const QUIT_GRACE: Duration = Duration::from_millis(200);
/// Step of the short waits above.
const STEP: Duration = Duration::from_millis(1);
/// The signals by which people and machines end programs. No program sends them to itself by mistake,
/// as it does with SIGSEGV and SIGABRT.
const SIGNALS_FROM_OUTSIDE: [Signal; 5] =
    [Signal::HUP, Signal::INT, Signal::QUIT, Signal::KILL, Signal::TERM];
/// A shell whose child was ended by signal 9 exits with status 137.
const EXIT_OF_SIGNAL: i32 = 128;

/// The process of an engine. Dropping it kills the process.
#[derive(Debug)]
pub struct Pipes {
    /// The name of the contestant.
    pub name: String,
    /// The time that a reply may take.
    pub patience: Duration,
    child: Child,
    /// The child and its descendants. Finding them takes too long to do it for each move.
    processes: OnceCell<Vec<u32>>,
    input: ChildStdin,
    lines: Receiver<Line>,
    last_words: Tail,
    errors: ErrorLines,
    log: DialogueLog,
}

impl Pipes {
    /// Starts a process.
    ///
    /// # Errors
    /// [`Fault::CannotStart`]: the system has no process or no thread left.
    pub fn start(
        group: &Group,
        name: &str,
        argv: &[String],
        patience: Duration,
        logs_dialogue: bool,
    ) -> Result<Self, Fault> {
        let log = DialogueLog::new(name, logs_dialogue);
        let started = group.spawn(argv).and_then(|child| Self::of(child, name, patience, log));
        started.map_err(|error| Fault::CannotStart {
            engine: name.to_owned(),
            reason: error.to_string(),
        })
    }

    fn of(mut child: Child, name: &str, patience: Duration, log: DialogueLog) -> io::Result<Self> {
        let (Some(input), Some(output), Some(errors)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(io::Error::other("a pipe to the process is missing"));
        };
        // A write to an engine that does not read must not block the runner.
        fcntl_setfl(&input, fcntl_getfl(&input)? | OFlags::NONBLOCK)?;
        let lines = output::read_lines(output, log.clone())?;
        let last_words = Tail::of(errors, log.clone())?;
        Ok(Self {
            name: name.to_owned(),
            patience,
            child,
            processes: OnceCell::new(),
            input,
            lines,
            last_words,
            errors: ErrorLines::default(),
            log,
        })
    }

    /// The time for the first words of an engine that loads its files later.
    #[must_use]
    pub fn greeting_patience(&self) -> Duration {
        self.patience.max(HANDSHAKE_TIMEOUT_MIN)
    }

    /// The time that a reply may take before the first game, while the engine loads its files.
    #[must_use]
    pub fn first_patience(&self) -> Duration {
        let loading = self.patience.saturating_mul(LOAD_REPLY_TIMEOUTS).min(LOAD_TIMEOUT_MAX);
        loading.max(self.greeting_patience())
    }

    /// Sends the first words of a protocol, and reads lines until `accept` returns a value.
    ///
    /// # Errors
    /// [`Fault::CannotStart`] if there is no such program, and those of [`Self::await_line`].
    pub fn greet<T>(
        &mut self,
        words: &str,
        awaited: &'static str,
        patience: Duration,
        mut accept: impl FnMut(&Line) -> Option<T>,
    ) -> Result<T, Fault> {
        let mut refusal = None;
        let outcome = self.send(words).and_then(|()| {
            self.await_line(awaited, patience, |line| {
                refusal =
                    refusal.take().or_else(|| launcher::refusal(&line.text).map(str::to_owned));
                accept(line)
            })
        });
        // The launcher may have found no engine: then its reason is in the output, not in this error.
        outcome.map_err(|fault| {
            refusal.map_or(fault, |reason| Fault::CannotStart { engine: self.name.clone(), reason })
        })
    }

    /// The fault of an engine that lacks a feature, or refuses a setting.
    #[must_use]
    pub fn unfit(&self, reason: impl Into<String>) -> Fault {
        Fault::Unfit { engine: self.name.clone(), reason: reason.into() }
    }

    /// The total time for which the engine and the runner have waited for processors.
    pub(super) fn waits(&self) -> Waits {
        Waits::of(self.processes.get_or_init(|| process_tree(self.child.id())))
    }

    /// Lets the next [`Self::waits`] include the processes that the engine has started since the first.
    pub(super) fn forget_processes(&mut self) {
        self.processes.take();
    }

    /// Sends `quit`. The engine replies by ending its process: see [`Self::await_end`].
    pub fn ask_to_quit(&mut self) {
        self.log.write('<', "quit");
        // An engine that cannot hear it is killed soon.
        let _ = self.input.write_all(b"quit\n");
    }

    /// Waits a short while for a process that was asked to quit.
    pub fn await_end(&mut self) {
        self.exit_status(now() + QUIT_GRACE);
    }

    /// Writes a line.
    ///
    /// # Errors
    /// The process does not read its input.
    pub fn send(&mut self, line: &str) -> Result<(), Fault> {
        self.log.write('<', line);
        let deadline = now() + self.patience;
        let bytes = format!("{line}\n").into_bytes();
        let mut rest = bytes.as_slice();
        while !rest.is_empty() {
            match self.input.write(rest) {
                Ok(written) => rest = &rest[written..],
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    if now() >= deadline {
                        return Err(self.silence(
                            "reading of its input",
                            self.patience,
                            Duration::ZERO,
                        ));
                    }
                    thread::sleep(STEP);
                }
                // The pipe is closed. The earlier output can still be read, and it shows the end of the
                // process.
                Err(_) => return Ok(()),
            }
        }
        Ok(())
    }

    /// Reads lines until one of them is the awaited one.
    ///
    /// # Errors
    /// The process has ended, or the time is over.
    pub fn await_line<T>(
        &mut self,
        awaited: &'static str,
        patience: Duration,
        mut accept: impl FnMut(&Line) -> Option<T>,
    ) -> Result<T, Fault> {
        let deadline = now() + patience;
        let mut ended = false;
        let mut waits = None;
        // An engine that chatters without an end must not escape its deadline: look at each turn.
        while let Some(left) = remaining(deadline) {
            match self.lines.recv_timeout(left.min(LIVENESS_POLL)) {
                Ok(line) => {
                    self.errors.note(&line.text);
                    if let Some(accepted) = accept(&line) {
                        return Ok(accepted);
                    }
                }
                // The second silence after the end: what the process wrote last has been read.
                Err(RecvTimeoutError::Timeout) if ended => return Err(self.crash(awaited)),
                Err(RecvTimeoutError::Timeout) => {
                    ended = matches!(self.child.try_wait(), Ok(Some(_)));
                    // This is done late, so that fast replies need no look at the kernel's counters.
                    waits.get_or_insert_with(|| self.waits());
                }
                Err(RecvTimeoutError::Disconnected) => return Err(self.crash(awaited)),
            }
        }
        let starved = waits.map_or(Duration::ZERO, |waits| self.waits().since(&waits, patience));
        Err(self.silence(awaited, patience, starved))
    }

    /// An engine that had a processor for less than half of the time may yet be a sound one.
    fn silence(&self, awaited: &'static str, patience: Duration, starved: Duration) -> Fault {
        let engine = self.name.clone();
        let waited_ms = patience.as_millis();
        if starved > patience / 2 {
            let starved_ms = starved.as_millis();
            return Fault::Starved { engine, awaited, waited_ms, starved_ms };
        }
        Fault::Hang { engine, awaited, waited_ms, said: self.last_output() }
    }

    /// The error lines in its standard output since the last call.
    pub(super) fn take_errors(&mut self) -> Vec<String> {
        std::mem::take(&mut self.errors.lines)
    }

    /// Its error lines and the end of its standard error, as the end of a sentence.
    fn last_output(&self) -> String {
        let ErrorLines { lines, remark } = &self.errors;
        let parts = lines.iter().chain(remark).cloned().chain([self.last_words.text()]);
        let words = Vec::from_iter(parts.filter(|it| !it.is_empty())).join(" ");
        if words.is_empty() { words } else { format!("; its last output: {words}") }
    }

    fn crash(&mut self, awaited: &'static str) -> Fault {
        let deadline = now() + EXIT_GRACE;
        let status = self.exit_status(deadline);
        let mut cause = status.map_or_else(
            || "it closed its output and still runs".to_owned(),
            |status| status.to_string(),
        );
        while !self.last_words.is_complete() && remaining(deadline).is_some() {
            thread::sleep(STEP);
        }
        cause.push_str(&self.last_output());
        let engine = self.name.clone();
        if status.is_some_and(is_from_outside) {
            return Fault::Killed { engine, awaited, cause };
        }
        Fault::Crash { engine, awaited, cause }
    }

    fn exit_status(&mut self, deadline: Instant) -> Option<ExitStatus> {
        loop {
            let status = self.child.try_wait().ok()?;
            if status.is_some() || remaining(deadline).is_none() {
                return status;
            }
            thread::sleep(STEP);
        }
    }
}

impl Drop for Pipes {
    fn drop(&mut self) {
        // Fails only when the process has ended and was waited for.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Whether a process was ended from outside, or the engine inside a shell.
fn is_from_outside(status: ExitStatus) -> bool {
    let signal = status.signal().or_else(|| Some(status.code()? - EXIT_OF_SIGNAL));
    SIGNALS_FROM_OUTSIDE.iter().any(|outside| signal == Some(outside.as_raw()))
}

fn remaining(deadline: Instant) -> Option<Duration> {
    deadline.checked_duration_since(now()).filter(|left| !left.is_zero())
}
