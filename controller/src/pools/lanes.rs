//! Gives each namespace a task of its own, so that slow calls in one namespace delay no other.
//!
//! Example: a webhook hangs for the namespace `a`, and a look at its 80 pools takes 50 s. Meanwhile `a` misses its rounds, and
//! the pools of `b` have theirs.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::task::JoinSet;

/// A round waits this long for its own tasks. A later round gets the results of slower ones.
const WAIT_MAX: Duration = Duration::from_millis(500);

/// At most one task for each namespace. The tasks end when this is dropped.
pub(super) struct Lanes<T> {
    tasks: JoinSet<(String, T)>,
    busy: BTreeSet<String>,
    /// The busy namespaces whose tasks began after the last [`Self::gather`].
    recent: BTreeSet<String>,
}

impl<T: Send + 'static> Lanes<T> {
    pub(super) fn new() -> Self {
        Self { tasks: JoinSet::new(), busy: BTreeSet::new(), recent: BTreeSet::new() }
    }

    /// Whether [`Self::gather`] has yet to return a result of this namespace.
    pub(super) fn is_busy(&self, namespace: &str) -> bool {
        self.busy.contains(namespace)
    }

    /// The namespace must not be busy.
    pub(super) fn begin(
        &mut self,
        namespace: String,
        work: impl Future<Output = T> + Send + 'static,
    ) {
        self.busy.insert(namespace.clone());
        self.recent.insert(namespace.clone());
        self.tasks.spawn(async move { (namespace, work.await) });
    }

    /// Waits for the recent tasks, and returns the results of all tasks that have ended.
    pub(super) async fn gather(&mut self) -> Vec<T> {
        let mut deadline = std::pin::pin!(tokio::time::sleep(WAIT_MAX));
        let mut results = Vec::new();
        loop {
            let joined = if self.recent.is_empty() {
                self.tasks.try_join_next()
            } else {
                tokio::select! {
                    joined = self.tasks.join_next() => joined,
                    () = &mut deadline => None,
                }
            };
            let Some(joined) = joined else { break };
            // Only a panic makes a task fail.
            let (namespace, result) =
                joined.unwrap_or_else(|it| std::panic::resume_unwind(it.into_panic()));
            self.busy.remove(&namespace);
            self.recent.remove(&namespace);
            results.push(result);
        }
        self.recent.clear();
        results
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_slow_namespace_delays_one_round_and_its_result_is_not_lost() {
        let mut lanes = Lanes::new();
        lanes.begin("slow".to_owned(), async {
            tokio::time::sleep(Duration::from_secs(50)).await;
            0
        });
        let two_waits = tokio::time::sleep(WAIT_MAX * 2 - Duration::from_millis(1));
        for round in 1..=3 {
            lanes.begin("quick".to_owned(), async move { round });
            assert_eq!(lanes.gather().await, [round]);
        }
        assert!(two_waits.now_or_never().is_none() && lanes.is_busy("slow"));
        tokio::time::sleep(Duration::from_secs(50)).await;
        assert_eq!((lanes.gather().await, lanes.is_busy("slow")), (vec![0], false));
    }
}
