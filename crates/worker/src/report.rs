//! Telling the cluster what became of an item, until it has heard.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use ringrift_client::Client;
use ringrift_spec::data::BlobId;
use ringrift_spec::id::{NodeId, WorkId};
use ringrift_spec::limits;
use ringrift_system::clock::Clock;
use ringrift_wire::data::Digests;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::problem::Code;
use ringrift_wire::provenance::{AttemptNews, ReportAttempt};
use ringrift_wire::work;
use serde::Serialize;

use super::completions::{Completions, Haste};
use super::lease::{Holding, Timing};
use super::process::DISCONNECTED_MAX;
use super::reply::{ClusterReply, send, with_jitter};
use super::spool::{Kept, Spool};
use super::starts::StartSender;

/// First and longest pause between two tries. A new leader is there within a second.
const RETRY_FIRST: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(2);
/// Time after the end of the lease for which the worker tries to report a result. Without a leader the
/// cluster's time stands still, so the claim may be valid for longer than this clock says. If it is not,
/// the cluster refuses its token.
const RESULT_TIMEOUT: Duration = Duration::from_secs(300);
/// A step that fails this often after the leader has replied has another cause.
const STEP_REPEATS_MAX: u32 = 3;

/// An attempt that has succeeded.
pub(super) struct Success {
    pub(super) work_id: WorkId,
    pub(super) holding: Holding,
    pub(super) result: ExactJson,
}

/// Reports to the cluster; cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Reporter {
    node_id: Arc<str>,
    client: Client,
    clock: Clock,
    timing: Timing,
    spool: Spool,
    completions: Completions,
    pub(super) starts: StartSender,
}

impl Success {
    fn body(&self) -> work::Complete {
        work::Complete {
            work_id: self.work_id.to_string(),
            token: self.holding.token().to_owned(),
            result: self.result.clone(),
            then: Vec::new(),
        }
    }
}

impl Reporter {
    pub(super) fn new(
        client: Client,
        node: &NodeId,
        clock: Clock,
        timing: Timing,
        spool: Spool,
        starts: StartSender,
    ) -> Self {
        let completions = Completions::new(client.clone(), clock, timing);
        Self { node_id: node.as_str().into(), client, clock, timing, spool, completions, starts }
    }

    pub(super) fn timing(&self) -> Timing {
        self.timing
    }

    /// The time by which leases are judged.
    pub(super) fn now(&self) -> Duration {
        self.clock.since_boot()
    }

    /// Reports the start of the attempt. Returns false if this node does not hold the item, or does not
    /// hold it any more.
    pub(super) async fn start(&self, work_id: WorkId, holding: &Holding) -> bool {
        let body = work::Start { work_id: work_id.to_string(), token: holding.token().to_owned() };
        let reply = self.insist("/work/start", &body, || holding.until()).await;
        log(work_id, "start", &reply);
        matches!(reply, ClusterReply::Accepted)
    }

    /// Adds to the provenance of a run. Returns whether the cluster has accepted that.
    pub(super) async fn tell(&self, work_id: WorkId, report: AttemptNews) -> bool {
        let body = ReportAttempt {
            work_id: work_id.to_string(),
            node_id: self.node_id.to_string(),
            report,
        };
        let until = self.now().saturating_add(RESULT_TIMEOUT);
        let reply = self.insist("/work/report", &body, || until).await;
        log(work_id, "report", &reply);
        matches!(reply, ClusterReply::Accepted)
    }

    /// Like [`Self::start`], but tries once, and returns whether a leader has replied at all.
    pub(super) async fn reaches_leader(&self, work_id: WorkId, holding: &Holding) -> bool {
        let body = work::Start { work_id: work_id.to_string(), token: holding.token().to_owned() };
        !matches!(self.once("/work/start", &body).await, ClusterReply::Unknown(_))
    }

    /// Reports results, in the order of the calls. One that gets no reply at the first try stays on disk until the cluster
    /// has replied.
    pub(super) fn complete(
        self,
        successes: Vec<Success>,
        haste: Haste,
    ) -> impl Future<Output = ()> {
        let replies = self.completions.send(successes.iter().map(Success::body).collect(), haste);
        async move {
            let mut others = Vec::new();
            for (success, reply) in successes.into_iter().zip(replies.await) {
                match reply {
                    ClusterReply::Accepted => log(success.work_id, "complete", &reply),
                    ClusterReply::Refused(_) | ClusterReply::Unknown(_) => {
                        others.push(self.go_on_after(success, reply));
                    }
                }
            }
            join_all(others).await;
        }
    }

    /// Deals with a result that the cluster did not accept at the first try.
    async fn go_on_after(&self, success: Success, mut reply: ClusterReply) {
        let body = success.body();
        let Success { work_id, holding, result: _ } = success;
        if let ClusterReply::Unknown(cause) = &reply {
            tracing::warn!(%work_id, cause, "the result was not accepted; keeping it to try again");
            self.spool.keep(&body).await;
            let until = || holding.until().saturating_add(RESULT_TIMEOUT);
            reply = self.insist("/work/complete", &body, until).await;
            if !matches!(reply, ClusterReply::Unknown(_)) {
                self.spool.forget(&body).await;
            }
        }
        log(work_id, "complete", &reply);
        if let ClusterReply::Refused(problem) = reply
            && !is_about_the_claim(problem.code)
        {
            let error = format!("the result was refused: {}", problem.error);
            self.fail(work_id, &holding, &error, true).await;
        }
    }

    /// Reports a failed attempt. Tries until the lease ends.
    pub(super) async fn fail(&self, work_id: WorkId, holding: &Holding, error: &str, retry: bool) {
        // The failure may end a Job, which would cancel the tasks whose results still gather.
        self.completions.flush().await;
        // It counts against the item only if the cluster knows that it began. A repeat changes nothing.
        if !self.start(work_id, holding).await {
            return;
        }
        let body = work::Fail {
            work_id: work_id.to_string(),
            token: holding.token().to_owned(),
            error: error[..error.floor_char_boundary(limits::ERROR_BYTES_MAX)].to_owned(),
            retry,
        };
        let reply = self.insist("/work/fail", &body, || holding.until()).await;
        log(work_id, "fail", &reply);
    }

    /// Gives the claim back, so that another node can take the item at once and the attempt does not count.
    /// Tries until the lease ends.
    pub(super) async fn release(&self, work_id: WorkId, token: &str, until: Duration) {
        let work_id_text = work_id.to_string();
        let token = token.to_owned();
        let body = work::Release { work_id: work_id_text, token, delay_seconds: 0.0 };
        let reply = self.insist("/work/release", &body, || until).await;
        log(work_id, "release", &reply);
    }

    /// Gives a claim back when contact returns. The cluster's time may have stood still, and the task would seem to run.
    pub(super) fn release_later(&self, work_id: WorkId, token: &str) {
        let reporter = self.clone();
        let token = token.to_owned();
        let until = self.now().saturating_add(DISCONNECTED_MAX);
        tokio::spawn(async move { reporter.release(work_id, &token, until).await });
    }

    /// Runs a step that needs the leader, such as storing outputs. For a task that continues without contact, a failed step
    /// is repeated when the leader replies again.
    pub(super) async fn despite_outage<T, E, F: Future<Output = Result<T, E>>>(
        &self,
        work_id: WorkId,
        holding: &Holding,
        step: impl Fn() -> F,
    ) -> Result<T, E> {
        let mut repeats = 0..if holding.interruption.continues() { STEP_REPEATS_MAX } else { 0 };
        loop {
            let result = Box::pin(step()).await;
            if result.is_ok() || repeats.next().is_none() || !self.start(work_id, holding).await {
                return result;
            }
        }
    }

    /// Asks the leader to keep the blob of a result. A cluster with older agents refuses, since they would delete it.
    pub(super) async fn retain(&self, blob: BlobId) -> Result<(), String> {
        let body = Digests { blobs: vec![blob] };
        let until = self.now().saturating_add(RESULT_TIMEOUT);
        loop {
            match send::<_, Digests>(&self.client, self.timing, "/data/missing", &body).await {
                Ok(_) | Err(ClusterReply::Accepted) => return Ok(()),
                Err(ClusterReply::Refused(problem)) => return Err(problem.error),
                Err(ClusterReply::Unknown(cause)) if self.now() >= until => return Err(cause),
                Err(ClusterReply::Unknown(_)) => tokio::time::sleep(RETRY_MAX).await,
            }
        }
    }

    /// Gives the claim back, because this node cannot run its run. Returns false if the attempt must fail instead, as in a
    /// cluster with older agents.
    pub(super) async fn decline(
        &self,
        work_id: WorkId,
        holding: &Holding,
        error: &str,
        lacks_program: bool,
    ) -> bool {
        tracing::warn!(%work_id, error, "this node cannot run an item");
        let token = holding.token().to_owned();
        let error = error.to_owned();
        let body = work::Decline { work_id: work_id.to_string(), token, error, lacks_program };
        let reply = self.insist("/work/decline", &body, || holding.until()).await;
        log(work_id, "decline", &reply);
        matches!(reply, ClusterReply::Accepted)
    }

    /// Hands in the results that an earlier life of this agent could not.
    pub(super) async fn report_leftover(&self) {
        let until = self.clock.since_boot().saturating_add(DISCONNECTED_MAX);
        for Kept { work_id, body } in self.spool.kept().await {
            let reply = self.insist("/work/complete", &body, || until).await;
            log(work_id, "complete after a restart", &reply);
            self.spool.forget(&body).await;
        }
    }

    /// Repeats a request until it has a reply, or `until` has passed.
    pub(super) async fn insist<B: Serialize + Sync>(
        &self,
        path: &'static str,
        body: &B,
        until: impl Fn() -> Duration,
    ) -> ClusterReply {
        let mut pause = RETRY_FIRST;
        loop {
            let sent = self.now();
            let reply = self.once(path, body).await;
            let has_timed_out = self.now().saturating_sub(sent) >= self.timing.request_wait();
            let left = until().saturating_sub(self.clock.since_boot());
            let (ClusterReply::Unknown(_), Some(wait)) = (&reply, pause_within(pause, left)) else {
                return reply;
            };
            tokio::time::sleep(with_jitter(wait)).await;
            // One timeout may mean a vanished leader. After the next, it is more likely overloaded.
            pause =
                if has_timed_out { self.timing.request_wait() } else { (2 * pause).min(RETRY_MAX) };
        }
    }

    async fn once<B: Serialize + Sync>(&self, path: &'static str, body: &B) -> ClusterReply {
        // This future is large, and would be part of that of every task. Most tasks send no request of their own.
        match Box::pin(send::<B, work::Changed>(&self.client, self.timing, path, body)).await {
            Ok(_changed) => ClusterReply::Accepted,
            Err(reply) => reply,
        }
    }
}

/// Shortens a pause so that another request fits into the time that is left; `None` if none does.
fn pause_within(pause: Duration, left: Duration) -> Option<Duration> {
    (left > RETRY_FIRST).then(|| pause.min(left / 2))
}

fn log(work_id: WorkId, what: &'static str, reply: &ClusterReply) {
    match reply {
        ClusterReply::Accepted => tracing::debug!(%work_id, what, "report accepted"),
        // Those who cancelled the item, or the node that has it now, know better.
        ClusterReply::Refused(problem) if is_about_the_claim(problem.code) => {
            tracing::debug!(%work_id, what, %problem, "report refused")
        }
        ClusterReply::Refused(problem) => {
            tracing::info!(%work_id, what, %problem, "report refused")
        }
        ClusterReply::Unknown(cause) => tracing::warn!(%work_id, what, cause, "report given up"),
    }
}

/// Whether a refusal means that this node does not hold the item any more, so that there is nothing left to
/// report.
fn is_about_the_claim(code: Code) -> bool {
    matches!(code, Code::Fenced | Code::WorkUnknown | Code::WorkEnded | Code::RunEnded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_pause_does_not_end_the_retries_early() {
        let pause = |left| {
            pause_within(Duration::from_secs(10), Duration::from_secs(left)).map(|it| it.as_secs())
        };
        assert_eq!([60, 8, 0].map(pause), [Some(10), Some(4), None]);
    }
}
