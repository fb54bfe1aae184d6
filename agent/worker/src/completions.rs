//! Results on their way to the cluster. They gather while the last ones are sent, so many short items cost few requests
//! and few log entries.

use std::pin::{Pin, pin};
use std::time::Duration;

use ringrift_client::Client;
use ringrift_core::limits;
use ringrift_wire::work;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Sleep;

use super::lease::Timing;
use super::reply::{ClusterReply, reply_to, send};

/// Results of one request. A request costs the cluster as much as twenty small results do.
const TOGETHER_MAX: usize = 256;
const _: () = assert!(TOGETHER_MAX <= limits::BATCH_ITEMS_MAX);
/// Bytes of the results of one request: half of what a body may have.
const TOGETHER_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Time between two requests for each result of the first one. In it results gather for the next request. So a node with a
/// single short task at a time loses little, and one with many sends few requests.
const GATHERING: Duration = Duration::from_millis(20);
/// The longest of these times. A result may wait that long.
const GATHERING_MAX: Duration = Duration::from_millis(100);

/// A result on its way.
#[derive(Debug)]
struct Waiting {
    body: work::Complete,
    /// Whether it ends the pause.
    is_awaited: bool,
    reply: oneshot::Sender<ClusterReply>,
}

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Completions {
    waiting: mpsc::Sender<Waiting>,
    patience: Duration,
}

impl Completions {
    pub(super) fn new(client: Client, timing: Timing) -> Self {
        let (waiting, come) = mpsc::channel(TOGETHER_MAX);
        tokio::spawn(send_all(come, client, timing));
        Self { waiting, patience: timing.request_wait() }
    }

    /// Sends a result once, together with others; at once if another item waits for it.
    pub(super) async fn send(&self, body: work::Complete, is_awaited: bool) -> ClusterReply {
        let (reply, replied) = oneshot::channel();
        let exchange = async {
            // Both errors mean that the worker has ended.
            let _ended = self.waiting.send(Waiting { body, is_awaited, reply }).await;
            replied.await
        };
        // An earlier request may hang. The caller then keeps the result on disk.
        match tokio::time::timeout(self.patience, exchange).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(_ended)) => ClusterReply::Unknown("the worker ended".to_owned()),
            Err(_elapsed) => ClusterReply::Unknown(format!("no answer within {:?}", self.patience)),
        }
    }
}

/// Ends with the last clone of [`Completions`].
async fn send_all(mut come: mpsc::Receiver<Waiting>, client: Client, timing: Timing) {
    let mut batch = Vec::with_capacity(TOGETHER_MAX);
    let mut pause = pin!(tokio::time::sleep(Duration::ZERO));
    while come.recv_many(&mut batch, TOGETHER_MAX).await > 0 {
        gather(&mut batch, &mut come, pause.as_mut()).await;
        let count = u32::try_from(batch.len()).unwrap_or(u32::MAX);
        while !batch.is_empty() {
            let fitting = fitting(batch.iter().map(|it| &it.body.result));
            let (items, waiting): (Vec<_>, Vec<_>) =
                batch.drain(..fitting).map(|it| (it.body, it.reply)).unzip();
            let replies = send_together(&client, timing, items).await;
            for (waiting, reply) in waiting.into_iter().zip(replies) {
                // The attempt was given up.
                let _nobody_waits = waiting.send(reply);
            }
        }
        pause.set(tokio::time::sleep(GATHERING.saturating_mul(count).min(GATHERING_MAX)));
    }
}

/// The number of these results that fit into one request; at least one.
fn fitting<'a>(results: impl Iterator<Item = &'a Value>) -> usize {
    let (mut bytes, mut text) = (0, Vec::new());
    let fits = |result: &&Value| {
        text.clear();
        let _cannot_fail = serde_json::to_writer(&mut text, result);
        bytes += text.len();
        bytes <= TOGETHER_BYTES_MAX
    };
    results.take_while(fits).count().max(1)
}

/// Takes more results until the pause is over, one of them is awaited, or the request is full.
async fn gather(
    batch: &mut Vec<Waiting>,
    come: &mut mpsc::Receiver<Waiting>,
    mut pause: Pin<&mut Sleep>,
) {
    while batch.len() < TOGETHER_MAX {
        if pause.is_elapsed() || batch.iter().any(|it| it.is_awaited) {
            // The results of a batch come one by one, but at the same moment. They share a request.
            tokio::task::yield_now().await;
            if come.is_empty() {
                return;
            }
        }
        let room = TOGETHER_MAX - batch.len();
        tokio::select! {
            biased;
            more = come.recv_many(batch, room) => if more == 0 { return },
            () = &mut pause => {}
        }
    }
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
    (0..count).map(|_| ClusterReply::Unknown(cause.clone())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_results_are_divided_among_requests() {
        // JSON adds two quotes.
        let of = |bytes: usize| fitting(vec![Value::from("x".repeat(bytes - 2)); 70].iter());
        assert_eq!([of(10), of(64 * 1024)], [70, 64]);
        assert_eq!(fitting([Value::from("x".repeat(TOGETHER_BYTES_MAX))].iter()), 1);
    }
}
