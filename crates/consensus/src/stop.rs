//! Leaving: with a word to the others, or without.

use std::sync::PoisonError;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use tokio_util::task::AbortOnDropHandle;

use crate::Consensus;

/// The raft core ends within a flush of its log; a hung disk must not keep the process alive.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

impl Consensus {
    /// Hands leadership over when this agent leads, then stops. The data directory is free
    /// afterwards.
    pub fn shutdown(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let has_others = self.status().voters.len() > 1;
            if !self.hand_over().await && has_others {
                tracing::warn!(
                    "leadership was not handed over; the other voters will elect a leader"
                );
            }
            // The heir has the whole log, so it commits what is on its way; the callers shall hear of it.
            self.inner.proposer.drain().await;
            self.halt().await;
        })
    }

    /// Stops at once, as a crash would, but leaves the data directory and the Raft port free.
    pub fn halt(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let tasks = std::mem::take(
                &mut *self.inner.tasks.lock().unwrap_or_else(PoisonError::into_inner),
            );
            tasks.iter().for_each(AbortOnDropHandle::abort);
            // One of them holds the Raft port until it has ended.
            if tokio::time::timeout(STOP_TIMEOUT, join_all(tasks)).await.is_err() {
                tracing::warn!("the tasks of consensus did not stop in time");
            }
            if tokio::time::timeout(STOP_TIMEOUT, self.inner.raft.shutdown()).await.is_err() {
                tracing::warn!("the raft core did not stop in time");
                return;
            }
            let log = self.inner.log.clone();
            // Closing waits for the flush in progress.
            let closed = tokio::task::spawn_blocking(move || log.close());
            if tokio::time::timeout(STOP_TIMEOUT, closed).await.is_err() {
                tracing::warn!("the raft log did not close in time");
                return;
            }
            self.inner.own_word.renounce().await;
        })
    }
}
