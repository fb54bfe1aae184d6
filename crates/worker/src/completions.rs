//! Results on their way to the cluster. They gather for a moment, so many short items cost few requests and few log entries.

use std::mem::take;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_spec::limits;
use ringrift_system::clock::Clock;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::work;
use tokio::sync::{mpsc, oneshot};

use super::lease::Timing;
use super::reply::{ClusterReply, reply_to, send};

/// Gathering ends at this many results. A request costs the cluster as much as fifty small results do.
const ENOUGH: usize = 512;
/// Bytes of the results of one request: half of what a body may have.
const TOGETHER_BYTES_MAX: usize = 4 * 1024 * 1024;
/// The pause after a request, for each of its results. So a node with a single short task at a time loses little, and one
/// with many sends few requests.
const PAUSE_PER_RESULT: Duration = Duration::from_millis(20);
/// The longest pause.
const PAUSE_MAX: Duration = Duration::from_millis(100);
/// The results of a batch wait this long for those of further batches.
const BATCH_WAIT: Duration = Duration::from_millis(250);

/// How soon results must leave this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Haste {
    /// At once, since other work may wait for them.
    Awaited,
    /// When the pause after the last request is over.
    OfSingleTask,
    /// After [`BATCH_WAIT`].
    OfBatch,
    /// After [`PAUSE_MAX`]. The last claim was not filled, so the Job may add tasks only when others end.
    OfScarceBatch,
}

/// Results on their way.
#[derive(Debug)]
struct Waiting {
    bodies: Vec<work::Complete>,
    /// When they must leave, as time since boot; `None` for the end of the pause.
    due: Option<Duration>,
    replies: oneshot::Sender<Vec<ClusterReply>>,
}

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Completions {
    waiting: mpsc::Sender<Waiting>,
    clock: Clock,
    patience: Duration,
}

impl Completions {
    pub(super) fn new(client: Client, clock: Clock, timing: Timing) -> Self {
        // Each item that a node can hold may bring its own message.
        let (waiting, come) = mpsc::channel(limits::HEARTBEAT_CLAIMS_MAX);
        tokio::spawn(send_all(come, client, clock, timing));
        Self { waiting, clock, patience: timing.request_wait() }
    }

    /// Sends results once, together with others. They take their place in line at this call. The future returns a reply for each.
    pub(super) fn send(
        &self,
        bodies: Vec<work::Complete>,
        haste: Haste,
    ) -> impl Future<Output = Vec<ClusterReply>> + use<> {
        let wait = match haste {
            Haste::Awaited => Some(Duration::ZERO),
            Haste::OfSingleTask => None,
            Haste::OfBatch => Some(BATCH_WAIT),
            Haste::OfScarceBatch => Some(PAUSE_MAX),
        };
        let count = bodies.len();
        let due = wait.map(|wait| self.clock.since_boot().saturating_add(wait));
        let (replies, replied) = oneshot::channel();
        // After an error, `replied` fails too.
        let _full_or_ended = self.waiting.try_send(Waiting { bodies, due, replies });
        // An earlier request may hang. The caller then keeps the results on disk.
        let patience = self.patience.saturating_add(wait.unwrap_or_default());
        async move {
            match tokio::time::timeout(patience, replied).await {
                Ok(Ok(replies)) => replies,
                Ok(Err(_dropped)) => unknown(count, "too many results wait, or the worker ended"),
                Err(_elapsed) => unknown(count, &format!("no answer within {patience:?}")),
            }
        }
    }

    /// Sends the results that gather, and waits for the reply to them.
    pub(super) async fn flush(&self) {
        self.send(Vec::new(), Haste::Awaited).await;
    }
}

fn unknown(count: usize, cause: &str) -> Vec<ClusterReply> {
    (0..count).map(|_| ClusterReply::Unknown(cause.to_owned())).collect()
}

/// Ends with the last clone of [`Completions`].
async fn send_all(mut come: mpsc::Receiver<Waiting>, client: Client, clock: Clock, timing: Timing) {
    let mut pause_end = Duration::ZERO;
    while let Some(first) = come.recv().await {
        let mut gathered = gather(first, &mut come, clock, pause_end).await;
        let counts: Vec<usize> = gathered.iter().map(|it| it.bodies.len()).collect();
        let mut bodies: Vec<_> = gathered.iter_mut().flat_map(|it| take(&mut it.bodies)).collect();
        let mut replies = Vec::with_capacity(bodies.len());
        while !bodies.is_empty() {
            let rest = bodies.split_off(fitting(bodies.iter().map(|it| &it.result)));
            replies.extend(send_together(&client, timing, bodies).await);
            bodies = rest;
        }
        let pause =
            PAUSE_PER_RESULT.saturating_mul(u32::try_from(replies.len()).unwrap_or(u32::MAX));
        pause_end = clock.since_boot().saturating_add(pause.min(PAUSE_MAX));
        let mut replies = replies.into_iter();
        for (waiting, count) in gathered.into_iter().zip(counts) {
            // The attempts were given up.
            let _nobody_waits = waiting.replies.send(replies.by_ref().take(count).collect());
        }
    }
}

/// The number of these results that fit into one request; at least one.
fn fitting<'a>(results: impl Iterator<Item = &'a ExactJson>) -> usize {
    let mut bytes = 0;
    let fits = |result: &&ExactJson| {
        bytes += result.json().len();
        bytes <= TOGETHER_BYTES_MAX
    };
    results.take(limits::BATCH_ITEMS_MAX).take_while(fits).count().max(1)
}

/// Takes more results until one of them must leave, or there are enough.
async fn gather(
    first: Waiting,
    come: &mut mpsc::Receiver<Waiting>,
    clock: Clock,
    pause_end: Duration,
) -> Vec<Waiting> {
    let mut count = first.bodies.len();
    let mut due = first.due.unwrap_or(pause_end);
    let mut gathered = vec![first];
    while count < ENOUGH {
        let next = match due.saturating_sub(clock.since_boot()) {
            // A timer would wait for the next millisecond.
            Duration::ZERO => come.try_recv().ok(),
            left => tokio::time::timeout(left, come.recv()).await.ok().flatten(),
        };
        let Some(next) = next else { break };
        count += next.bodies.len();
        due = due.min(next.due.unwrap_or(pause_end));
        gathered.push(next);
    }
    gathered
}

async fn send_together(
    client: &Client,
    timing: Timing,
    items: Vec<work::Complete>,
) -> Vec<ClusterReply> {
    if let [item] = items.as_slice() {
        let sent = send::<_, work::Changed>(client, timing, "/work/complete", item).await;
        return vec![sent.map_or_else(|reply| reply, |_changed| ClusterReply::Accepted)];
    }
    let count = items.len();
    let body = work::CompleteBatch { items };
    let sent = send::<_, work::CompletedBatch>(client, timing, "/work/complete_batch", &body).await;
    let cause = match sent {
        Ok(work::CompletedBatch { refused }) if refused.len() == count => {
            let replies = refused.into_iter().map(|refused| match refused {
                None => ClusterReply::Accepted,
                Some(problem) => reply_to(problem),
            });
            return replies.collect();
        }
        Ok(_fewer) => "the agent left out results".to_owned(),
        // Each of them is sent again by itself: a leader of an earlier version does not know this request.
        Err(ClusterReply::Refused(problem)) => problem.to_string(),
        Err(ClusterReply::Unknown(cause)) => cause,
        Err(ClusterReply::Accepted) => String::new(),
    };
    unknown(count, &cause)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The numbers of results that leave first, if these wait in this order. Each has a count, and whether it is awaited.
    async fn first_request(waiting: &[(usize, bool)]) -> Vec<usize> {
        let body = json!({ "work_id": "w1", "token": "t" });
        let body: work::Complete = serde_json::from_value(body).unwrap();
        let clock = Clock::start();
        let in_an_hour = clock.since_boot() + Duration::from_secs(3_600);
        let (sender, mut come) = mpsc::channel(ENOUGH);
        for (count, is_awaited) in waiting {
            let due = Some(if *is_awaited { Duration::ZERO } else { in_an_hour });
            let bodies = vec![body.clone(); *count];
            let replies = oneshot::channel().0;
            sender.try_send(Waiting { bodies, due, replies }).unwrap();
        }
        let gathered = gather(come.try_recv().unwrap(), &mut come, clock, in_an_hour);
        let gathered = tokio::time::timeout(Duration::from_secs(60), gathered).await;
        gathered.unwrap_or_default().iter().map(|it| it.bodies.len()).collect()
    }

    #[tokio::test(start_paused = true)]
    async fn results_wait_until_one_is_awaited_or_there_are_enough() {
        assert!(first_request(&[(32, false), (32, false)]).await.is_empty());
        assert_eq!(first_request(&[(32, false), (1, true), (5, false)]).await, [32, 1, 5]);
        assert_eq!(first_request(&[(500, false), (32, false), (7, false)]).await, [500, 32]);
    }

    #[test]
    fn large_results_are_divided_among_requests() {
        // JSON adds two quotes.
        let of = |bytes: usize| fitting(vec![ExactJson::of(&"x".repeat(bytes - 2)); 70].iter());
        assert_eq!([of(10), of(64 * 1024)], [70, 64]);
        assert_eq!(fitting([ExactJson::of(&"x".repeat(TOGETHER_BYTES_MAX))].iter()), 1);
    }
}
