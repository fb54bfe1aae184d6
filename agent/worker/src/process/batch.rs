//! Gives a persistent program several tasks by one message: `docs/adr/2026-12-25-short-tasks-travel-in-batches.md`.

use std::future::Future;
use std::pin::pin;
use std::time::Duration;

use ringrift_leash::{Order, Report, Task};
use ringrift_system::clock::since_boot;

use super::captured::Captured;
use super::child::Child;
use super::leash::Leash;
use super::{Attempt, Deadline, Ending, Finished, GIVE_WAIT_MAX, reply, run, supervise};

/// A batch is not stopped before this time. It usually ends long before, and its program can stay.
const HANGS_AFTER: Duration = Duration::from_millis(500);

/// The result of a batch, in the order of its attempts. The remaining attempts did not start, or the leash died before it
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
pub struct Underway(Leash);

/// Lets an idle program do these attempts one after the other, for at most [`ringrift_leash::BATCH_TIME_MAX`]. Without such
/// a program none of them begins. If its leash hangs, both are killed when `stop` completes or the time of an attempt is over.
pub async fn run_batch(
    attempts: Vec<(&Attempt, Deadline)>,
    stop: impl Future<Output = ()> + Send,
) -> BatchResult {
    let Some(&(first, _)) = attempts.first() else { return BatchResult::default() };
    let Some(mut leash) = first.leashes.take_idle(first) else { return BatchResult::default() };
    let alike = attempts.into_iter().take_while(|(attempt, _)| leash.keeps_program_of(attempt));
    let tasks: Vec<Task> = alike.map(|(it, mut deadline)| it.task(deadline.at())).collect();
    let times = tasks.iter().map(|task| task.until.saturating_sub(since_boot()));
    let patience = times.fold(GIVE_WAIT_MAX, Duration::min);
    let must_end = async {
        tokio::time::sleep(HANGS_AFTER).await;
        stop.await;
    };
    let mut finished = Vec::new();
    let state = tokio::select! {
        biased;
        state = exchange(&mut leash, Order::GiveBatch(tasks), &mut finished) => state,
        _ = tokio::time::timeout(patience, must_end) => ProgramState::Lost,
    };
    match state {
        ProgramState::Busy => return BatchResult { finished, underway: Some(Underway(leash)) },
        ProgramState::Idle => first.leashes.keep_idle(first, leash),
        ProgramState::Lost => {
            tracing::warn!("a leash died or hangs in a batch; its tasks will run singly");
            leash.kill();
        }
    }
    BatchResult { finished, underway: None }
}

/// The state of a program after a batch.
enum ProgramState {
    Idle,
    Busy,
    Lost,
}

async fn exchange(leash: &mut Leash, order: Order, finished: &mut Vec<Finished>) -> ProgramState {
    if let Err(error) = leash.order(&order).await {
        tracing::debug!(%error, "tasks are too large for a batch; running them singly");
        return ProgramState::Idle;
    }
    // Bounded by the number of tasks.
    while let Some(report) = leash.report().await {
        match report {
            Report::Replied { line, stdout, stderr, usage } => {
                let (ending, captured) = (reply::read(&line), Captured { stdout, stderr, usage });
                finished.push(Finished { ending, is_gone: true, captured, _inherited: None });
            }
            Report::BatchOver { is_busy: true } => return ProgramState::Busy,
            Report::BatchOver { is_busy: false } => return ProgramState::Idle,
            Report::Started { .. }
            | Report::NotStarted { .. }
            | Report::Ended { .. }
            | Report::Returned { .. } => break,
        }
    }
    ProgramState::Lost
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
            supervise(attempt, Child::new(self.0), deadline.clone(), stop.as_mut()).await;
        // The program may have ended before it read the task.
        if matches!(finished.ending, Ending::NotStarted { .. }) {
            return Box::pin(run(attempt, deadline, stop)).await;
        }
        finished
    }
}
