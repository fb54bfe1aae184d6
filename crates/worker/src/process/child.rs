//! A program under its supervisor.

use std::sync::Arc;
use std::time::Duration;

use ringrift_spec::id::WorkId;
use ringrift_supervisor::{Order, Report};
use ringrift_system::clock::since_boot;
use rustix::process::Pid;

use super::captured::Captured;
use super::checkpoint::CheckpointDir;
use super::supervisor::Supervisor;
use super::{Attempt, Deadline, Ending, object, reply};
use crate::usage::{Meter, Phase};

/// Dropping it leaves the program to the next agent if there will be one, or kills it with all its processes.
#[derive(Debug)]
pub(super) struct Child {
    supervisor: Supervisor,
    ending: Option<Ending>,
    captured: Captured,
    /// Whether it was asked to end. Then it may do so after its reply.
    is_asked: bool,
    /// Whether `NaN` and infinities in its reply become strings instead of null.
    keeps_non_finite: bool,
    /// The meter with the item of its task, if that is measured.
    metered: Option<(Meter, WorkId)>,
}

impl Child {
    pub(super) fn new(supervisor: Supervisor, attempt: &Attempt) -> Self {
        let meter = &attempt.supervisors.meter;
        if let (Some(metered), Some(pid)) = (&attempt.metered, supervisor.serve(attempt)) {
            let phase = match (supervisor.group, &attempt.reply) {
                (Some(_running), _) => Phase::Work,
                (None, Some(_persistent)) => Phase::Launch { has_task: None },
                (None, None) => Phase::Launch { has_task: Some(since_boot()) },
            };
            meter.begin_program(metered.work_id, pid, &attempt.log, phase);
        }
        Self {
            metered: attempt.metered.as_ref().map(|metered| (meter.clone(), metered.work_id)),
            supervisor,
            ending: None,
            captured: Captured::default(),
            is_asked: false,
            keeps_non_finite: attempt.residency.is_some() && !attempt.is_reusing(),
        }
    }

    /// Gives a program to the supervisor, or the next task to its persistent program. [`Child::ended`] reports what came of it.
    pub(super) async fn begin(&mut self, order: Order) {
        if let Err(error) = self.supervisor.order(&order).await {
            self.ending = Some(Ending::NotStarted { cause: error.to_string() });
        }
    }

    /// Waits until the program has ended, with all its processes. May be dropped and asked again.
    pub(super) async fn ended(&mut self) {
        while self.ending.is_none() {
            self.ending = match self.supervisor.report().await {
                Some(Report::Started { group }) => {
                    self.supervisor.group = Pid::from_raw(group);
                    None
                }
                Some(Report::NotStarted { cause, errno }) => Some(Ending::not_begun(cause, errno)),
                Some(Report::Ended { end, stdout, stderr, usage }) => {
                    self.captured = Captured { stdout, stderr, usage };
                    Some(end.into())
                }
                Some(Report::Replied { line, stdout, stderr, usage }) => {
                    self.captured = Captured { stdout, stderr, usage };
                    let line =
                        if self.keeps_non_finite { object::quote_non_finite(&line) } else { line };
                    Some(reply::read(&line))
                }
                Some(Report::Reading) => {
                    self.metered
                        .iter()
                        .for_each(|(meter, work_id)| meter.note_first_read(*work_id));
                    None
                }
                // These come before a child is made.
                Some(Report::Returned { .. } | Report::BatchOver { .. }) => None,
                None => Some(Ending::Lost),
            };
        }
    }

    pub(super) fn checkpoint(&self) -> Option<Arc<CheckpointDir>> {
        self.supervisor.checkpoint.clone()
    }

    /// Takes the task's files out of the checkpoint directory, and has them stored if it `is_evicted`.
    pub(super) fn end_checkpoint(&self, attempt: &Attempt, is_evicted: bool) {
        if let Some(directory) = &self.supervisor.checkpoint {
            directory.end(&attempt.checkpoint, self.ending.as_ref(), is_evicted);
        }
    }

    pub(super) fn supervisor(&self) -> Option<u32> {
        self.supervisor.pid()
    }

    pub(super) fn keep_until(&self, deadline: Duration) {
        self.supervisor.tell(&Order::KeepUntil(deadline));
    }

    /// Sends SIGTERM, and returns whether the program has ended within the grace. A grace can outlast a lease, so the
    /// deadline keeps moving, up to `latest`.
    pub(super) async fn terminate(
        &mut self,
        grace: Duration,
        deadline: &mut Deadline,
        latest: Duration,
    ) -> bool {
        self.is_asked = true;
        let ended = async {
            let _short = self.supervisor.order(&Order::AskToEnd).await;
            loop {
                tokio::select! {
                    () = self.ended() => return,
                    at = deadline.moved() => self.keep_until(at.min(latest)),
                }
            }
        };
        tokio::time::timeout(grace, ended).await.is_ok()
    }

    /// Kills the program and its processes. Returns false when there may be some left after `patience`.
    pub(super) async fn kill(&mut self, patience: Duration) -> bool {
        let ended = async {
            let _short = self.supervisor.order(&Order::Kill).await;
            self.ended().await;
        };
        tokio::time::timeout(patience, ended).await.is_ok()
    }

    /// Returns how the program ended, with the end of its output. The supervisor waits for the next program if it can.
    pub(super) async fn finish(
        mut self,
        attempt: &Attempt,
    ) -> (Ending, Captured, Option<EarlierSupervisor>) {
        if let Some((meter, work_id)) = &self.metered {
            meter.end_program(*work_id);
        }
        let mut inherited = None;
        match &self.ending {
            Some(
                Ending::Exited { .. }
                | Ending::Signalled { .. }
                | Ending::OutOfMemory { .. }
                | Ending::TooManyProcesses { .. }
                | Ending::LeaseEnded,
            ) if self.supervisor.is_own() => {
                attempt.supervisors.put_back(self.supervisor);
            }
            Some(Ending::Failed { .. })
                if self.supervisor.is_own() && self.supervisor.has_reserved_path() =>
            {
                drop(self.supervisor.order(&Order::Kill).await);
            }
            // An error may last, as those of CUDA do, and no later run would replace this process.
            Some(Ending::Failed { .. } | Ending::Oversized { .. })
                if self.supervisor.is_own()
                    && attempt.keeps_programs()
                    && !attempt.is_reusing() =>
            {
                drop(self.supervisor.order(&Order::Kill).await);
            }
            Some(Ending::Done { .. } | Ending::Failed { .. } | Ending::Oversized { .. })
                if self.supervisor.is_own() && !self.is_asked =>
            {
                attempt.supervisors.keep_idle(attempt, self.supervisor);
            }
            Some(
                Ending::Exited { .. }
                | Ending::Signalled { .. }
                | Ending::OutOfMemory { .. }
                | Ending::TooManyProcesses { .. }
                | Ending::Done { .. }
                | Ending::Failed { .. },
            ) => {
                inherited = Some(EarlierSupervisor(self.supervisor));
            }
            // It was killed from outside, or does not get rid of the program: all that is known is killed.
            None | Some(Ending::Lost) => self.supervisor.kill(),
            // It may have ended too, if it was the one that could not start. Without this order it could look for the
            // next agent.
            Some(_) => drop(self.supervisor.order(&Order::Kill).await),
        }
        (self.ending.unwrap_or(Ending::Lost), self.captured, inherited)
    }
}

/// The supervisor of an earlier agent after its program. Until this is dropped, it keeps the result for the next agent.
#[derive(Debug)]
pub(super) struct EarlierSupervisor(Supervisor);

impl Drop for EarlierSupervisor {
    fn drop(&mut self) {
        self.0.tell(&Order::Kill);
    }
}
