//! Claims that go back to the cluster at the same moment share one request.
//!
//! Example: a gate ends while this node holds 30 of its pairs in advance. One request gives all 30 back.

use std::time::Duration;

use ringrift_core::limits;
use ringrift_wire::work::HeldClaim;
use tokio::sync::{mpsc, oneshot};

/// The first claim waits this long for others. Each item has its own task, so they do not arrive all at once.
const GATHER_TIME: Duration = Duration::from_millis(1);

/// Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Releases(mpsc::Sender<(HeldClaim, oneshot::Sender<()>)>);

impl Releases {
    /// `send` gives claims back, and returns whether the cluster has accepted that.
    pub(super) fn new<F: Future<Output = bool> + Send + 'static>(
        send: impl Fn(Vec<HeldClaim>) -> F + Send + 'static,
    ) -> Self {
        // Each item that a node can hold may bring its own message.
        let (releases, mut come) = mpsc::channel(limits::HEARTBEAT_CLAIMS_MAX);
        // This task ends with the last clone.
        tokio::spawn(async move {
            while let Some(first) = come.recv().await {
                tokio::time::sleep(GATHER_TIME).await;
                let others = std::iter::from_fn(|| come.try_recv().ok());
                let (claims, callers): (Vec<_>, Vec<oneshot::Sender<()>>) =
                    [first].into_iter().chain(others).take(limits::BATCH_ITEMS_MAX).unzip();
                if claims.len() > 1 {
                    let sent = send(claims);
                    // A request that hangs must not delay the next claims.
                    tokio::spawn(async move {
                        if sent.await {
                            callers.into_iter().for_each(|caller| caller.send(()).unwrap_or(()));
                        }
                    });
                }
            }
        });
        Self(releases)
    }

    /// Gives a claim back together with others. Returns false if the caller must do that itself: there were no others, or the
    /// request failed. A leader of an earlier version does not know the request.
    pub(super) async fn with_others(&self, claim: HeldClaim) -> bool {
        let (caller, accepted) = oneshot::channel();
        self.0.try_send((claim, caller)).is_ok() && accepted.await.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn claims_share_a_request_and_the_caller_sends_one_that_is_alone_or_has_failed() {
        // The cluster accepts all requests but those with three claims.
        let releases = Releases::new(|claims| async move { claims.len() != 3 });
        for (count, shared) in [(1, 0), (2, 2), (3, 0), (1_001, 1_000)] {
            let claim = HeldClaim { work_id: "w1".to_owned(), token: "t".to_owned() };
            let replies = join_all((0..count).map(|_| releases.with_others(claim.clone()))).await;
            assert_eq!(replies.into_iter().filter(|it| *it).count(), shared, "{count}");
        }
    }
}
