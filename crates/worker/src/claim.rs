//! Claims work so that no granted item gets lost.
//!
//! If the reply to a claim gets lost, this worker may hold items that it does not know. They, their devices
//! and their groups would be blocked until the lease ends. So the claims of a worker are numbered in a
//! session: if the same number is sent again, it gets the same reply.

use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_spec::id::WorkId;
use ringrift_wire::problem::Code;
use ringrift_wire::problem::Retry;
use ringrift_wire::tenancy;
use ringrift_wire::work;

use super::CLAIM_RETRY_FIRST;
use super::lease::Timing;
use super::report::Reporter;

/// [`crate::claimed`] finds the program of each task.
const PATH: &str = "/work/claim?programs_once=true";
/// Pause before opening a session is tried again, if there are too many. Until then, claims are sent
/// without one.
const SESSION_PAUSE: Duration = Duration::from_secs(60);
/// Number of attempts to learn the result of the last claim when the worker ends, and the time for that and
/// for giving the items back. Beyond them, the lease ends by itself.
const CALL_IN_TRIES_MAX: u32 = 3;
const CLOSE_MAX: Duration = Duration::from_secs(3);

/// The state of the worker's claims.
#[derive(Debug, Default)]
pub(super) struct Claims {
    session: Session,
    /// Number of the next claim. All earlier ones have a reply or were given up.
    seq: u64,
    /// The claim with that number, if it was sent. Its reply has not arrived yet or is lost.
    asked: Option<SentClaim>,
}

#[derive(Debug)]
enum Session {
    Open(String),
    /// There is no session, and none is requested before this time.
    None {
        until: Duration,
    },
}

impl Default for Session {
    fn default() -> Self {
        Self::None { until: Duration::ZERO }
    }
}

/// A claim.
#[derive(Debug, Clone)]
pub(super) struct SentClaim {
    /// When it was sent first: its lease may count from then.
    pub(super) sent: Duration,
    claim: work::Claim,
    /// Its session and its number there.
    place: Option<(String, u64)>,
}

impl SentClaim {
    pub(super) async fn send(&self, client: &Client) -> Result<Vec<work::WorkItem>, ClientError> {
        let claimed: work::Claimed = match &self.place {
            Some((session, seq)) => {
                client.in_session(session, *seq, *seq).post(PATH, &self.claim).await?
            }
            None => client.post(PATH, &self.claim).await?,
        };
        Ok(claimed.items)
    }

    /// Whether a reply with this number of items has all that were requested.
    pub(super) fn is_filled_by(&self, items: usize) -> bool {
        items as u64 >= u64::from(self.claim.max_items)
    }

    /// The same claim of a node that lacks these folders.
    pub(super) fn without(mut self, folders: Vec<String>) -> Self {
        self.claim.capabilities.extend(folders);
        self
    }

    /// The same claim again, without waiting: it returns available items at once, or none.
    fn again(mut self) -> Self {
        self.claim.wait_seconds = 0.0;
        self
    }
}

impl Claims {
    /// Whether a session should be opened first.
    pub(super) fn lacks_session(&self, now: Duration) -> bool {
        matches!(self.session, Session::None { until } if now >= until)
    }

    /// Handles the reply to opening a session. Returns whether claims can continue; if not, it must be
    /// tried again.
    pub(super) fn opened(&mut self, now: Duration, reply: Result<String, ClientError>) -> bool {
        match reply {
            Ok(session) => self.session = Session::Open(session),
            Err(error) if code(&error) == Some(Code::Backpressure) => {
                self.session = Session::None { until: now.saturating_add(SESSION_PAUSE) };
            }
            Err(error) => {
                tracing::debug!(%error, "cannot open a session; will try again");
                return false;
            }
        }
        true
    }

    /// Returns the claim to send now: this one, or the previous one if its reply got lost.
    pub(super) fn next(&mut self, now: Duration, timing: Timing, claim: work::Claim) -> SentClaim {
        let ends = |ask: &SentClaim| {
            ask.sent
                .saturating_add(timing.lease())
                .saturating_sub(timing.margin(Default::default()))
        };
        let ask = match self.asked.take() {
            // Later than that its items could only be stopped.
            Some(ask) if now < ends(&ask) => ask.again(),
            lost => {
                self.seq = self.seq.saturating_add(u64::from(lost.is_some()));
                let place = match &self.session {
                    Session::Open(session) => Some((session.clone(), self.seq)),
                    Session::None { .. } => None,
                };
                SentClaim { sent: now, claim, place }
            }
        };
        self.asked = Some(ask.clone());
        ask
    }

    pub(super) fn settle(&mut self, reply: &Result<Vec<work::WorkItem>, ClientError>) {
        let is_lost = reply.as_ref().is_err_and(is_unknown);
        if is_lost && self.asked.as_ref().is_some_and(|ask| ask.place.is_some()) {
            return;
        }
        self.asked = None;
        self.seq = self.seq.saturating_add(1);
        let refused = reply.as_ref().err().and_then(code);
        if matches!(refused, Some(Code::SessionUnknown | Code::SessionStale)) {
            // A session ends if it is silent for a while, and claims without a result do not count as a
            // sign of life.
            self.session = Session::default();
        }
    }

    /// Learns the result of the last claim, gives its items back, and closes the session.
    pub(super) async fn close(self, client: Client, timing: Timing, reporter: Reporter) {
        let closed = tokio::time::timeout(CLOSE_MAX, self.hand_back(client, timing, reporter));
        if closed.await.is_err() {
            tracing::warn!("the result of the last claim is unknown; letting its lease end");
        }
    }

    async fn hand_back(self, client: Client, timing: Timing, reporter: Reporter) {
        let Session::Open(session) = self.session else { return };
        if let Some(ask) = self.asked.filter(|ask| ask.place.is_some()) {
            let until = reporter.now().saturating_add(timing.lease());
            for item in call_in(ask.again(), &client).await {
                let work_id = item.work_id.parse::<WorkId>();
                if let (Ok(work_id), Some(token)) = (work_id, &item.token) {
                    reporter.release(work_id, token, until).await;
                }
            }
        }
        let path = format!("/sessions/{session}");
        if let Err(error) = client.delete::<_, tenancy::Session>(&path, &()).await {
            tracing::debug!(%error, "cannot close the session; it will expire");
        }
    }
}

/// Returns the items of a claim. If the claim never arrived, it may get an item now, which is given back as
/// well.
async fn call_in(mut ask: SentClaim, client: &Client) -> Vec<work::WorkItem> {
    ask.claim.max_items = 1;
    for _ in 0..CALL_IN_TRIES_MAX {
        match ask.send(client).await {
            Ok(items) => return items,
            Err(error) => tracing::debug!(%error, "what the last claim brought is not known"),
        }
        tokio::time::sleep(CLAIM_RETRY_FIRST).await;
    }
    Vec::new()
}

pub(super) async fn open_session(client: Client) -> Result<String, ClientError> {
    let opened: tenancy::Session = client.post("/sessions", &()).await?;
    Ok(opened.session_id)
}

fn code(error: &ClientError) -> Option<Code> {
    error.problem().map(|problem| problem.code)
}

/// Whether the claim may have been carried out.
fn is_unknown(error: &ClientError) -> bool {
    code(error).is_none_or(|code| code.retry() == Retry::IfHarmless)
}

/// The pause after so many claims in a row: `first` after one, and twice as long after each further one, up to `longest`.
pub(super) fn pause(claims: u32, first: Duration, longest: Duration) -> Duration {
    first.saturating_mul(1 << claims.saturating_sub(1).min(8)).min(longest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{CLAIM_EMPTY_FIRST, CLAIM_EMPTY_MAX};

    #[test]
    fn pauses_between_claims_double_up_to_a_bound() {
        let pauses =
            [1, 2, 5, 6, 99].map(|claims| pause(claims, CLAIM_EMPTY_FIRST, CLAIM_EMPTY_MAX));
        assert_eq!(pauses, [10, 20, 160, 250, 250].map(Duration::from_millis));
    }
}
