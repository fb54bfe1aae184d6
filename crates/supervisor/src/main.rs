//! The supervisor: a small parent between an agent and the programs that it runs, one after the other.
//!
//! It exists because an agent can be killed without a chance to clean up, and because a program may leave
//! child processes that the agent does not know. The supervisor
//! - holds one end of a socket to the agent, which it gets as its standard input. If the socket closes, the agent is dead. Then the
//!   supervisor looks for the next agent, if one is expected, or kills the program with all its processes and ends. (The
//!   kernel's parent-death signal would reach only the program and not its children, and it depends on the thread that
//!   started the program.)
//! - has a deadline, which the agent moves with each renewal of the claim. If the deadline passes, the agent
//!   hangs or sleeps, and the cluster is about to give the work to another node, so the supervisor kills as well.
//! - is a subreaper: orphans anywhere below become its own children, so it can end and reap them;
//! - writes the output of the program into its log;
//! - reports the end of a program, and takes the next one, only when there is no process left below it.
//!
//! One thread waits for all of this at once and never for one thing alone, and another one writes. So neither an agent
//! that reads nothing nor a disk that hangs can keep the supervisor from its deadline.

mod agent;
mod alarm;
mod batch;
mod control_group;
mod echo;
mod eviction;
mod identity;
mod long_line;
mod meter;
mod output;
mod priority;
mod processes;
mod ranks;
mod replies;
mod search;
mod start;
mod streams;
mod successor;
mod tree;
mod watch;

use std::io::{self, Read as _, Write as _};
use std::mem::take;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use agent::Agent;
use alarm::{Alarm, since_boot};
use batch::Batch;
use eviction::{Eviction, Verdict};
use meter::Meter;
use output::Output;
use priority::Priority;
use ringrift_supervisor::{End, IDLE_MAX, Order, Program, Report, Task, Usage, checkpoint};
use rustix::event::{PollFd, PollFlags, poll};
use rustix::io::Errno;
use signal_hook::consts::{
    SIGALRM, SIGCHLD, SIGHUP, SIGINT, SIGPIPE, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2,
};
use start::{ProcessSettings, Running};
use successor::{LOOK_INTERVAL, Legacy};

/// Time between two looks at whether a new persistent program has read its task. No event tells that.
const STARTUP_LOOK_INTERVAL: Duration = Duration::from_millis(20);

fn main() -> ExitCode {
    let mut words = std::env::args_os().skip(1);
    match words.next() {
        Some(word) if word == identity::AS => return identity::become_program(words),
        Some(word) if word == ranks::RANKS => return ranks::main(words),
        Some(_) | None => {}
    }
    let outcome = Agent::new().and_then(|mut agent| match Supervisor::new() {
        Ok(supervisor) => supervisor.serve(agent),
        Err(error) => {
            agent.tell(&not_started("its task supervisor", &error));
            agent.send();
            Err(error)
        }
    });
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let _nobody_listens = writeln!(io::stderr(), "ringrift-leash: {error}");
            ExitCode::FAILURE
        }
    }
}

fn not_started(what: &str, error: &io::Error) -> Report {
    Report::NotStarted { cause: format!("{what}: {error}"), errno: error.raw_os_error() }
}

/// Tells that a persistent program ended before it had read its task. Another one can do it.
fn unread() -> Report {
    Report::NotStarted {
        cause: "the program ended before it read the task".to_owned(),
        errno: None,
    }
}

fn usage(meter: &Meter, running: &Running, output: &Output) -> Option<Usage> {
    Some(Usage { cpu: meter.read()?, memory: running.watch.peak, output: output.bytes() })
}

/// The sources that may have something to read. To ask the others would cost a system call each.
#[derive(Clone, Copy)]
struct News {
    of_death: bool,
    of_agent: bool,
    of_streams: bool,
}

struct Supervisor {
    alarm: Alarm,
    /// Gets a byte whenever a process below has died.
    deaths: UnixStream,
    output: Output,
    meter: Meter,
    priority: Priority,
    settings: ProcessSettings,
    running: Option<Running>,
    batch: Option<Batch>,
    /// The checkpoint directory of the last program.
    checkpoint: Option<PathBuf>,
    /// The last program, for the next agent; `None` if that one need not hear of it.
    legacy: Option<Legacy>,
    /// Whether the control groups were prepared for the start of the next agent.
    has_allowed_restart: bool,
    /// Whether no next agent has come, and the program is in its grace.
    is_abandoned: bool,
    /// Set by SIGTERM.
    is_signalled: Arc<AtomicBool>,
    eviction: Eviction,
}

impl Supervisor {
    fn new() -> io::Result<Self> {
        // Ctrl-C at the agent's terminal must not end the supervisor before its program, and no program may wait there for
        // a password.
        rustix::process::setsid()?;
        let (deaths, died) = UnixStream::pair()?;
        deaths.set_nonblocking(true)?;
        signal_hook::low_level::pipe::register(SIGCHLD, died)?;
        // A service manager that stops the agent may send a signal to every process of the service, and a program may send
        // one to its parent. The supervisor must survive that, because the agent ends it in its own order; only SIGKILL and
        // SIGSTOP cannot be caught. Started programs do not inherit the handlers.
        for signal in [SIGINT, SIGHUP, SIGQUIT, SIGUSR1, SIGUSR2, SIGALRM, SIGPIPE] {
            signal_hook::flag::register(signal, Arc::default())?;
        }
        let is_signalled = Arc::default();
        signal_hook::flag::register(SIGTERM, Arc::clone(&is_signalled))?;
        rustix::process::set_child_subreaper(Some(rustix::process::getpid()))?;
        // A sandbox may forbid it.
        let _same_score = watch::die_before_agent();
        // Otherwise lists of processes show the number of the open file that this program was started from.
        let _other_name = std::fs::write("/proc/self/comm", "ringrift-leash");
        let alarm = Alarm::new()?;
        let output = Output::new();
        let meter = Meter::default();
        let priority = Priority::lower();
        Ok(Self {
            alarm,
            deaths,
            output,
            meter,
            priority,
            settings: ProcessSettings::default(),
            running: None,
            batch: None,
            checkpoint: None,
            legacy: None,
            has_allowed_restart: false,
            is_abandoned: false,
            is_signalled,
            eviction: Eviction::default(),
        })
    }

    /// Runs what the agent orders. Ends when the agent has gone, and with it the last program.
    fn serve(mut self, mut agent: Agent) -> io::Result<()> {
        while agent.is_there() || self.running.is_some() || self.legacy.is_some() {
            let is_persistent = self.running.as_ref().is_some_and(|it| it.streams.is_persistent());
            self.priority.set_patient(is_persistent && self.batch.is_some());
            let news = self.wait(&agent)?;
            if news.of_agent {
                agent.receive();
            }
            while let Some(order) = agent.next_order() {
                self.obey(order, &mut agent)?;
            }
            self.observe(&agent);
            if !agent.is_there() {
                // The next agent gets a new connection, and hears only of the last task.
                self.batch = None;
                self.running.iter_mut().for_each(|running| running.is_starting = false);
                self.look_for_successor(&mut agent)?;
            }
            self.output.look();
            self.priority.keep_trying();
            self.look_after(&mut agent, news)?;
            agent.send();
        }
        Ok(())
    }

    /// Waits until there is something to do.
    fn wait(&self, agent: &Agent) -> io::Result<News> {
        let mut sources = vec![PollFd::new(&self.deaths, PollFlags::IN)];
        agent.add_sources(&mut sources);
        let others = sources.len();
        self.output.add_sources(&mut sources);
        if let Some(running) = &self.running {
            if !running.tree.is_late() {
                sources.push(PollFd::new(&self.alarm, PollFlags::IN));
            }
            running.streams.add_sources(&mut sources, self.output.has_room());
        }
        let is_looking = !agent.is_there() && self.legacy.is_some();
        let watched = self.running.as_ref().filter(|running| !running.tree.is_ending());
        let pauses = [
            watched.map(|it| it.watch.pause()),
            watched.filter(|running| running.is_starting).map(|_| STARTUP_LOOK_INTERVAL),
            is_looking.then_some(LOOK_INTERVAL),
            self.batch.as_ref().map(Batch::time_left),
            self.eviction.held_until.map(|until| until.saturating_sub(since_boot())),
        ];
        let pause = pauses.into_iter().flatten().min().and_then(|pause| pause.try_into().ok());
        match poll(&mut sources, pause.as_ref()) {
            Ok(_) => {
                let any =
                    |sources: &[PollFd<'_>]| sources.iter().any(|it| !it.revents().is_empty());
                Ok(News {
                    of_death: any(&sources[..1]),
                    of_agent: any(&sources[1..others]),
                    of_streams: any(&sources[others..]),
                })
            }
            // The signal of a death does this. Other news waits for the next turn.
            Err(Errno::INTR) => Ok(News { of_death: true, of_agent: false, of_streams: true }),
            Err(error) => Err(error.into()),
        }
    }

    fn obey(&mut self, order: Order, agent: &mut Agent) -> io::Result<()> {
        match order {
            Order::Start(program) if self.running.is_none() => self.start(*program, agent),
            Order::Start(_) => agent.leave(),
            Order::Give(task) => self.give(*task, agent)?,
            Order::GiveBatch(tasks) => {
                self.begin_batch(
                    tasks.into_iter().map(|it| Order::Give(it.into())).collect(),
                    agent,
                )?;
            }
            Order::StartBatch(programs) => {
                self.begin_batch(
                    programs.into_iter().map(|it| Order::Start(it.into())).collect(),
                    agent,
                )?;
            }
            Order::KeepUntil(until) => {
                // Without a program there is no deadline to keep.
                if self.running.is_some() {
                    self.alarm.set(until)?;
                }
                if let Some(legacy) = &mut self.legacy {
                    legacy.until = until;
                    legacy.given_up_at = None;
                }
            }
            Order::Pause | Order::Resume => {
                if let Some(running) = &mut self.running {
                    running.tree.set_paused(order == Order::Pause);
                }
            }
            Order::AskToEnd | Order::Kill => {
                self.legacy = None;
                self.eviction.obey_agent();
                match &mut self.running {
                    Some(running) if order == Order::Kill => running.tree.kill(),
                    Some(running) => running.tree.terminate(),
                    None => {}
                }
            }
        }
        Ok(())
    }

    fn start(&mut self, mut program: Program, agent: &mut Agent) {
        self.checkpoint = program.env.get(checkpoint::VARIABLE).map(PathBuf::from);
        let mut name = program.argv.first().cloned().unwrap_or_default();
        if name.contains('/') && !name.starts_with('/') {
            name = format!("{name} in {}", program.cwd.display());
        }
        let until = program.task.until;
        let successor = program.task.successor.take();
        let started = self.begin(&mut program.task).and_then(|()| {
            if self.alarm.has_rung() {
                return Err(rustix::io::Errno::TIME.into());
            }
            start::start(program, &mut self.settings)
        });
        match started {
            Ok(running) => {
                let group = running.tree.group();
                agent.tell(&Report::Started { group });
                self.legacy = successor.map(|successor| Legacy::new(successor, group, until));
                self.running = Some(running);
            }
            Err(error) => agent.tell(&not_started(&name, &error)),
        }
    }

    fn begin(&mut self, task: &mut Task) -> io::Result<()> {
        self.legacy = None;
        self.eviction.begin_task(since_boot());
        self.meter.begin(self.running.is_some());
        self.output.begin(
            take(&mut task.log),
            take(&mut task.cut),
            take(&mut task.hidden),
            task.echo.take(),
        );
        self.output.outlasts_reply = task.works_on;
        self.output.add_notice(&task.notice);
        self.alarm.set(task.until)
    }

    /// Gives the persistent program its next task, unless it has died or is about to.
    fn give(&mut self, mut task: Task, agent: &mut Agent) -> io::Result<()> {
        match &mut self.running {
            Some(running) if running.takes_tasks() => {
                let group = running.tree.group();
                running.tree.set_paused(false);
                running.has_task = true;
                running.is_experienced = true;
                running.watch.peak = 0;
                running.streams.give(take(&mut task.input), task.reply.take().unwrap_or_default());
                if !running.streams.is_open() {
                    // The program has closed its input. Its end is reported as that of one that has not read the task.
                    running.tree.kill();
                }
                let until = task.until;
                let successor = task.successor.take();
                self.begin(&mut task)?;
                self.legacy = successor.map(|successor| Legacy::new(successor, group, until));
            }
            Some(_) | None => agent.tell(&unread()),
        }
        Ok(())
    }

    fn begin_batch(&mut self, tasks: Vec<Order>, agent: &mut Agent) -> io::Result<()> {
        self.batch = Some(Batch::begin(tasks, agent));
        self.go_on_with_batch(agent).map(drop)
    }

    /// Begins the next task of the batch, or ends the batch. Returns whether a task has begun.
    fn go_on_with_batch(&mut self, agent: &mut Agent) -> io::Result<bool> {
        let next = self.batch.as_mut().and_then(|batch| batch.next(agent));
        let has_begun = match next {
            // The agent must clear a used checkpoint directory before the next task sees it.
            Some(_)
                if self.checkpoint.as_deref().is_some_and(|path| !checkpoint::is_unused(path)) =>
            {
                false
            }
            Some(Order::Give(task)) if self.running.as_ref().is_some_and(Running::takes_tasks) => {
                self.give(*task, agent)?;
                true
            }
            Some(Order::Start(program)) if self.running.is_none() => {
                self.start(*program, agent);
                self.running.is_some()
            }
            Some(_) | None => false,
        };
        if !has_begun && let Some(batch) = self.batch.take() {
            batch.end(false, agent);
        }
        Ok(has_begun)
    }

    /// Does what the running program needs, and reports its end.
    fn look_after(&mut self, agent: &mut Agent, news: News) -> io::Result<()> {
        let mut has_died = news.of_death && self.deaths.read(&mut [0; 64]).is_ok();
        if (news.of_streams || has_died)
            && let Some(running) = &mut self.running
        {
            running.streams.pass(&mut self.output);
            // The end of the output usually comes with the death, so this saves another wait.
            if !has_died && running.streams.have_ended() {
                has_died = self.deaths.read(&mut [0; 64]).is_ok();
            }
        }
        if let Some(running) = &mut self.running
            && running.is_starting
            && !running.streams.is_unread()
        {
            running.is_starting = false;
            agent.tell(&Report::Reading);
        }
        self.pass_on_reply(agent)?;
        let Some(running) = &mut self.running else { return Ok(()) };
        let is_late = self.alarm.has_rung();
        if is_late {
            running.tree.kill_late();
        } else if !agent.is_there() && self.legacy.is_none() && !self.is_abandoned {
            running.tree.kill();
        } else if !running.tree.is_ending()
            && let Some(excess) = running.watch.look(&mut running.tree, agent.is_there())
        {
            running.tree.kill_for(excess);
        }
        if has_died
            && running.end.is_none()
            && let Some(end) = running.tree.reap()?
        {
            running.streams.pass_rest(&mut self.output);
            if !running.has_task && running.tree.has_failed() {
                self.output.note_end_after_reply(end);
            }
            if running.reply.is_none() {
                self.output.finish();
                // A program may end right after its reply, so these last bytes may complete one.
                running.reply = running.streams.take_reply();
            }
            running.end = Some(end);
            self.pass_on_reply(agent)?;
        }
        let Some(running) = &mut self.running else { return Ok(()) };
        let has_lost_program = running.end.is_some() && running.streams.is_persistent();
        if let Some(batch) =
            self.batch.take_if(|batch| has_lost_program || batch.time_left().is_zero())
        {
            batch.end(running.has_task, agent);
        }
        self.report_end(agent, is_late)
    }

    fn observe(&mut self, agent: &Agent) {
        let is_signalled = self.is_signalled.swap(false, Ordering::Relaxed);
        self.eviction.observe(since_boot(), is_signalled, agent.is_there());
    }

    /// Returns whether the task's outcome must wait. One that is discarded becomes [`End::Late`], which no agent counts.
    fn holds_outcome(&mut self, agent: &Agent) -> bool {
        self.observe(agent);
        self.eviction.held_until = None;
        let has_outcome = |running: &&mut Running| {
            running.end.is_some() || running.reply.is_some() || running.tree.is_lingering()
        };
        let Some(running) = self.running.as_mut().filter(has_outcome) else { return false };
        self.eviction.is_ordered |= self.alarm.has_rung();
        let verdict = if running.has_task {
            self.eviction.judge(since_boot(), running.tree.is_terminated())
        } else {
            Verdict::Report
        };
        match verdict {
            Verdict::Discard => {
                running.reply = None;
                if running.end.is_some() {
                    running.end = Some(End::Late);
                }
                running.tree.kill();
            }
            Verdict::Report if running.tree.is_lingering() => running.tree.kill(),
            Verdict::Report | Verdict::Hold => {}
        }
        verdict == Verdict::Hold
    }

    /// Reports the end of the program unless it is held, and goes on with the batch.
    fn report_end(&mut self, agent: &mut Agent, is_late: bool) -> io::Result<()> {
        let Some(running) = &mut self.running else { return Ok(()) };
        let Some(end) = running.end else { return Ok(()) };
        if self.eviction.held_until.is_some() {
            return Ok(());
        }
        let is_written = self.output.is_written();
        if is_written || is_late {
            let (stdout, stderr) = self.output.take_tails();
            if running.is_experienced && running.streams.is_unread() {
                agent.tell(&unread());
                self.legacy = None;
            } else if running.has_task {
                let usage = usage(&self.meter, running, &self.output);
                let ended = Report::Ended { end, stdout, stderr, usage };
                agent.tell(&ended);
                if let Some(legacy) = &mut self.legacy {
                    legacy.ended = Some(ended);
                }
            }
            self.running = None;
        }
        if !is_written && self.running.is_none() {
            // The disk hangs, so this supervisor can run no other program.
            agent.hold_back(false);
            agent.send();
            agent.leave();
            self.legacy = None;
        } else if self.running.is_none() {
            self.go_on_with_batch(agent)?;
        }
        Ok(())
    }

    /// Judges the task's outcome, and reports it if it is the reply of a persistent program.
    fn pass_on_reply(&mut self, agent: &mut Agent) -> io::Result<()> {
        let Some(running) = &mut self.running else { return Ok(()) };
        if let Some(reply) = running.streams.take_reply() {
            running.streams.pass_before_reply(&mut self.output);
            if !self.output.outlasts_reply {
                self.output.finish();
            }
            running.reply = Some(reply);
        }
        if !self.holds_outcome(agent)
            && self.output.is_written()
            && let Some(running) = &mut self.running
            && let Some(line) = running.reply.take()
        {
            let (stdout, stderr) = self.output.take_tails();
            let usage = usage(&self.meter, running, &self.output);
            let replied = Report::Replied { line, stdout, stderr, usage };
            agent.tell(&replied);
            if let Some(legacy) = &mut self.legacy {
                legacy.ended = Some(replied);
            }
            running.has_task = false;
            running.is_starting = false;
            if !self.go_on_with_batch(agent)? {
                self.alarm.set(since_boot().saturating_add(IDLE_MAX))?;
            }
        }
        Ok(())
    }

    /// The agent has died. The next one gets what this one had, if it comes in time.
    fn look_for_successor(&mut self, agent: &mut Agent) -> io::Result<()> {
        let Some(legacy) = &mut self.legacy else { return Ok(()) };
        self.alarm.set(legacy.look())?;
        if self.alarm.has_rung() {
            if let (Some(running), Some(at)) = (&mut self.running, legacy.end_of_grace()) {
                running.tree.terminate();
                self.alarm.set(at)?;
                self.is_abandoned = true;
            }
            self.legacy = None;
        } else if let Ok(socket) = legacy.find() {
            *agent = Agent::at(socket);
            legacy.words().iter().for_each(|report| agent.tell(report));
            self.alarm.set(legacy.until)?;
            self.has_allowed_restart = false;
        } else if !std::mem::replace(&mut self.has_allowed_restart, true)
            && let Some(own) = control_group::own_group()
        {
            control_group::allow_restart(&own);
        }
        Ok(())
    }
}
