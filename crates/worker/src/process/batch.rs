//! Gives a supervisor several tasks by one message: `docs/design/execution.md`.

use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use ringrift_supervisor::{BATCH_TIME_MAX, Order, Report, Task};
use ringrift_system::clock::since_boot;
use rustix::process::Pid;

use super::captured::Captured;
use super::child::Child;
use super::idle::ProgramKey;
use super::supervisor::Supervisor;
use super::{
    Attempt, Deadline, Ending, Finished, GIVE_WAIT_MAX, clear, make_folder, reply, run, supervise,
};

/// A batch is not stopped before this time. It usually ends long before, and its program can stay.
const HANGS_AFTER: Duration = Duration::from_millis(500);

/// The longest time for removing the folders of a batch while its last program runs.
const CLEARING_MAX: Duration = Duration::from_secs(1);

/// The result of a batch, in the order of its attempts. The remaining attempts did not start, or the supervisor died before it
/// reported them. They can be [run] as usual.
#[derive(Debug, Default)]
pub struct BatchResult {
    /// The first attempts.
    pub finished: Vec<Finished>,
    /// The attempt after them, if the program is still working at it.
    pub underway: Option<Underway>,
}

/// An attempt that a batch has begun.
#[derive(Debug)]
pub struct Underway(Supervisor);

/// Lets one supervisor do these attempts one after the other, for at most [`BATCH_TIME_MAX`]. Tasks of a persistent
/// program begin only if that program is idle. If the supervisor hangs, it is killed with its program when `stop` completes or the
/// time of an attempt is over. The attempts must not need GPUs.
pub async fn run_batch(
    attempts: Vec<(&Attempt, Deadline)>,
    stop: impl Future<Output = ()> + Send,
) -> BatchResult {
    match attempts.first() {
        None => BatchResult::default(),
        Some(&(first, _)) if first.reply.is_some() => {
            of_persistent_program(first, attempts, stop).await
        }
        Some(&(first, _)) => of_programs(first, attempts, stop).await,
    }
}

async fn of_persistent_program(
    first: &Attempt,
    attempts: Vec<(&Attempt, Deadline)>,
    stop: impl Future<Output = ()> + Send,
) -> BatchResult {
    let Some(supervisor) = first.supervisors.take_idle(first) else {
        return BatchResult::default();
    };
    supervisor.serve(first);
    let command = ProgramKey::of(first);
    let alike = attempts.into_iter().take_while(|(attempt, _)| command.is_of(attempt));
    let tasks: Vec<Task> = alike.map(|(it, mut deadline)| it.task(deadline.at())).collect();
    let until = tasks.iter().map(|task| task.until).min();
    let keep = |supervisor| first.supervisors.keep_idle(first, supervisor);
    carry_out(supervisor, Order::GiveBatch(tasks), until, stop, keep).await
}

/// If a supervisor or a folder cannot be made, the remaining attempts run singly and report the error.
async fn of_programs(
    first: &Attempt,
    attempts: Vec<(&Attempt, Deadline)>,
    stop: impl Future<Output = ()> + Send,
) -> BatchResult {
    let Ok(supervisor) = first.supervisors.take().await.and_then(|it| it.ready_for(first)) else {
        return BatchResult::default();
    };
    supervisor.serve(first);
    let mut prepared = Vec::new();
    let mut programs = Vec::new();
    let late = since_boot().saturating_add(BATCH_TIME_MAX);
    for (attempt, mut deadline) in attempts.into_iter().take_while(|(it, _)| it.reply.is_none()) {
        prepared.push(attempt);
        // A slow disk must not use up the time of the attempts.
        if since_boot() > late || make_folder(attempt).await.is_err() {
            break;
        }
        programs.push(attempt.program(deadline.at(), &supervisor));
    }
    let until = programs.iter().map(|program| program.task.until).min();
    let keep = |supervisor| first.supervisors.put_back(supervisor);
    let result = carry_out(supervisor, Order::StartBatch(programs), until, stop, keep).await;
    let is_underway = result.underway.is_some();
    if is_underway && result.finished.len() < prepared.len() {
        prepared.remove(result.finished.len());
    }
    let cleared = async {
        for attempt in prepared {
            clear(attempt).await;
        }
        first.supervisors.clear_shared_memory().await;
    };
    // The running program needs its deadlines, also if the disk hangs. The next agent removes the folders that are left.
    let _is_cleared =
        tokio::time::timeout(if is_underway { CLEARING_MAX } else { Duration::MAX }, cleared).await;
    result
}

/// Gives the order of a batch, whose first deadline is `until`. `keep` gets the supervisor if it is free afterwards.
async fn carry_out(
    mut supervisor: Supervisor,
    order: Order,
    until: Option<Duration>,
    stop: impl Future<Output = ()> + Send,
    keep: impl FnOnce(Supervisor) + Send,
) -> BatchResult {
    let patience =
        until.map_or(GIVE_WAIT_MAX, |until| until.saturating_sub(since_boot()).min(GIVE_WAIT_MAX));
    let must_end = async {
        tokio::time::sleep(HANGS_AFTER).await;
        stop.await;
    };
    let mut finished = Vec::new();
    let state = tokio::select! {
        biased;
        state = exchange(&mut supervisor, order, &mut finished) => state,
        _ = tokio::time::timeout(patience, must_end) => SupervisorState::Lost,
    };
    match state {
        SupervisorState::Busy => {
            return BatchResult { finished, underway: Some(Underway(supervisor)) };
        }
        SupervisorState::Free => {
            drop(supervisor.checkpoint.as_ref().and_then(|directory| directory.take_files()));
            keep(supervisor);
        }
        SupervisorState::Lost => {
            tracing::warn!("a task supervisor died or hangs in a batch; its tasks will run singly");
            supervisor.kill();
        }
    }
    BatchResult { finished, underway: None }
}

/// The state of a supervisor after a batch.
enum SupervisorState {
    Free,
    Busy,
    Lost,
}

async fn exchange(
    supervisor: &mut Supervisor,
    order: Order,
    finished: &mut Vec<Finished>,
) -> SupervisorState {
    if let Err(error) = supervisor.order(&order).await {
        tracing::debug!(%error, "tasks are too large for a batch; running them singly");
        return SupervisorState::Free;
    }
    let mut finish = |ending, captured| {
        finished.push(Finished { ending, is_gone: true, captured, _inherited: None }.checked())
    };
    // Bounded by the number of tasks.
    while let Some(report) = supervisor.report().await {
        match report {
            Report::Started { group } => supervisor.group = Pid::from_raw(group),
            Report::Ended { end, stdout, stderr, usage } => {
                finish(end.into(), Captured { stdout, stderr, usage })
            }
            Report::Replied { line, stdout, stderr, usage } => {
                finish(reply::read(&line), Captured { stdout, stderr, usage })
            }
            // `BatchOver` follows. The program is tried singly, and its error is reported then.
            Report::NotStarted { .. } | Report::Reading => {}
            Report::BatchOver { is_busy: true } => return SupervisorState::Busy,
            Report::BatchOver { is_busy: false } => return SupervisorState::Free,
            Report::Returned { .. } => break,
        }
    }
    SupervisorState::Lost
}

impl Underway {
    /// Goes on with the attempt, as [`run`] would.
    pub async fn finish(
        self,
        attempt: &Attempt,
        deadline: Deadline,
        stop: impl Future<Output = Duration> + Send,
    ) -> Finished {
        let mut stop = pin!(stop);
        let finished =
            supervise(attempt, Child::new(self.0, attempt), deadline.clone(), stop.as_mut()).await;
        // The program may have ended before it read the task.
        if matches!(finished.ending, Ending::NotStarted { .. }) {
            // Its line may lack the variables that a program of another Job would need.
            let residency = if attempt.is_reusing() { None } else { attempt.residency.clone() };
            return Box::pin(run(&Attempt { residency, ..attempt.clone() }, deadline, stop)).await;
        }
        finished
    }
}
