//! Runs a program as several processes, the ranks of `torch.distributed`, and lets them look like one.
//!
//! The supervisor starts a copy of itself for this. The ranks stay in its process group. Rank 0 has the standard output, and
//! gives the result. If a rank fails, the others are killed. A persistent program gets each task in all ranks, and has
//! replied when all have.

mod lines;
mod rank;

use std::ffi::OsString;
use std::io::{self, BufRead as _, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::net::UnixStream;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rank::{Outcome, Rank};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use signal_hook::consts::{SIGCHLD, SIGTERM};

use crate::alarm::since_boot;

/// The first argument of such a copy.
pub(crate) const RANKS: &str = "ranks";
const PERSISTENT: &str = "persistent";
/// A failure that only follows from another waits so long for its cause. Python takes seconds to exit from CUDA.
const CAUSE_WAIT: Duration = Duration::from_secs(10);

/// The command that runs `argv` in so many processes.
pub(crate) fn command(count: u32, is_persistent: bool, argv: &[String]) -> Vec<String> {
    let mode = if is_persistent { PERSISTENT } else { "once" };
    let own = ["/proc/self/exe", RANKS, &count.to_string(), mode].map(str::to_owned);
    [&own, argv].concat()
}

pub(crate) fn main(words: impl Iterator<Item = OsString>) -> ExitCode {
    let _other_name = std::fs::write("/proc/self/comm", "ringrift-ranks");
    match Group::start(&Vec::from_iter(words)).and_then(Group::run) {
        Ok(code) => code,
        Err(error) => {
            let _nobody_reads = writeln!(io::stderr(), "ringrift: cannot run the ranks: {error}");
            ExitCode::FAILURE
        }
    }
}

struct Group {
    ranks: Vec<Rank>,
    has_task: bool,
    /// Gets a byte with each signal.
    signals: UnixStream,
    is_signalled: Arc<AtomicBool>,
    /// Whether the ranks have got SIGTERM. Each may then end in its own time.
    is_in_grace: bool,
    /// When to stop waiting for the cause of a failure, as time since boot.
    waits_until: Option<Duration>,
}

impl Group {
    fn start(words: &[OsString]) -> io::Result<Self> {
        let [count, mode, program, arguments @ ..] = words else {
            return Err(io::Error::other("no program is named"));
        };
        let count: usize = count.to_string_lossy().parse().map_err(io::Error::other)?;
        let is_persistent = mode == PERSISTENT;
        let (signals, signalled) = UnixStream::pair()?;
        signals.set_nonblocking(true)?;
        let is_signalled = Arc::default();
        signal_hook::flag::register(SIGTERM, Arc::clone(&is_signalled))?;
        signal_hook::low_level::pipe::register(SIGTERM, signalled.try_clone()?)?;
        signal_hook::low_level::pipe::register(SIGCHLD, signalled)?;
        let port = free_port()?;
        let mut ranks = Vec::new();
        for number in 0..count {
            let mut command = std::process::Command::new(program);
            command.args(arguments);
            ranks.push(Rank::start(command, number, count, port, is_persistent)?);
        }
        Ok(Self {
            ranks,
            has_task: !is_persistent,
            signals,
            is_signalled,
            is_in_grace: false,
            waits_until: None,
        })
    }

    fn run(mut self) -> io::Result<ExitCode> {
        loop {
            let has_input = self.wait()?;
            if self.is_signalled.swap(false, Ordering::Relaxed) {
                self.is_in_grace = true;
                self.ranks.iter_mut().for_each(Rank::terminate);
            }
            for rank in &mut self.ranks {
                rank.look()?;
            }
            if !self.has_task {
                // A worker may exit after any reply. The next task then gets new ones.
                if self.ranks.iter().any(Rank::has_exited) || has_input && !self.give_task()? {
                    return Ok(ExitCode::SUCCESS);
                }
            } else if let Some(number) = self.decisive_rank()
                && let Some(code) = self.conclude(number)?
            {
                return Ok(code);
            }
        }
    }

    /// Waits until there is something to do. Returns whether the next task has come.
    fn wait(&mut self) -> io::Result<bool> {
        let stdin = io::stdin();
        let mut sources = vec![PollFd::new(&self.signals, PollFlags::IN)];
        self.ranks.iter().for_each(|rank| rank.add_sources(&mut sources));
        if !self.has_task {
            sources.push(PollFd::new(&stdin, PollFlags::IN));
        }
        let pause = self.waits_until.map(|until| until.saturating_sub(since_boot()));
        match poll(&mut sources, pause.and_then(|pause| pause.try_into().ok()).as_ref()) {
            Ok(_) | Err(Errno::INTR) => {}
            Err(error) => return Err(error.into()),
        }
        let is_last_ready = sources.last().is_some_and(|source| !source.revents().is_empty());
        let _usually_empty = self.signals.read(&mut [0; 64]);
        Ok(!self.has_task && is_last_ready)
    }

    /// Returns false if no further task will come.
    fn give_task(&mut self) -> io::Result<bool> {
        let mut task = Vec::new();
        if io::stdin().lock().read_until(b'\n', &mut task)? == 0 {
            return Ok(false);
        }
        // The store of the last group may still listen on its port, with the addresses of that group.
        let task = lines::with_port(&task, free_port()?);
        self.ranks.iter_mut().for_each(|rank| rank.give(&task));
        self.has_task = true;
        Ok(true)
    }

    /// The rank whose outcome is that of the task; `None` while that is open.
    fn decisive_rank(&mut self) -> Option<usize> {
        let are_all_done = self.ranks.iter().all(|rank| rank.outcome().is_some());
        if self.is_in_grace {
            self.waits_until = None;
            return are_all_done.then_some(0);
        }
        let is_cause = |rank: &Rank| rank.has_failed() && !rank.has_failed_through_others();
        if let Some(cause) = self.ranks.iter().position(is_cause) {
            return Some(cause);
        }
        let Some(effect) = self.ranks.iter().position(Rank::has_failed) else {
            return are_all_done.then_some(0);
        };
        let now = since_boot();
        let until = *self.waits_until.get_or_insert(now.saturating_add(CAUSE_WAIT));
        (are_all_done || until <= now).then_some(effect)
    }

    /// Passes the outcome of a rank on. Returns the exit code, unless the ranks stay for another task.
    fn conclude(&mut self, number: usize) -> io::Result<Option<ExitCode>> {
        let has_failed = self.ranks[number].has_failed();
        let outcome = self.ranks[number].outcome();
        if has_failed && !self.is_in_grace {
            self.ranks.iter_mut().for_each(Rank::kill);
        }
        for rank in &mut self.ranks {
            rank.pass_rest()?;
        }
        match outcome {
            Some(Outcome::Replied(reply)) => {
                let mut stdout = io::stdout().lock();
                stdout.write_all(&lines::with_rank_in_error(&reply, number))?;
                stdout.flush()?;
                self.has_task = false;
                let stays = !has_failed && !self.is_in_grace;
                Ok((!stays).then_some(ExitCode::SUCCESS))
            }
            Some(Outcome::Exited(code)) => {
                if has_failed && !self.is_in_grace {
                    io::stderr().write_all(self.ranks[number].failure().as_bytes())?;
                }
                Ok(Some(code.into()))
            }
            None => Ok(None),
        }
    }
}

fn free_port() -> io::Result<u16> {
    Ok(TcpListener::bind((Ipv4Addr::UNSPECIFIED, 0))?.local_addr()?.port())
}
