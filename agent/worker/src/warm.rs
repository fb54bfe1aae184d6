//! The runs whose persistent programs this node has started. Its claims name them, so it gets their tasks before other nodes.
//!
//! A claim waits for up to ten seconds, and was mostly sent while the program was busy or starting. So a run counts from the
//! moment at which its task arrives. After a failure it does not count until a task succeeds: a node that lacks a module
//! must not attract the tasks that need it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringrift_core::limits;
use ringrift_core::queue::capability;
use ringrift_leash::IDLE_MAX;
use ringrift_wire::work::WorkItem;

/// Runs that a claim names. The log holds each claim, so they must be few.
const RUNS_MAX: usize = 4;

/// The newest run is first.
#[derive(Debug, Default)]
pub(super) struct WarmRuns(Mutex<VecDeque<WarmRun>>);

#[derive(Debug)]
struct WarmRun {
    /// `None` for items without a run.
    id: Option<String>,
    /// When its last task came or ended, as time since boot.
    seen: Duration,
    has_failed: bool,
}

impl WarmRuns {
    /// Notes that an item has come to this node, or has ended here. `has_failed` is `None` if it has no result yet.
    pub(super) fn note(&self, item: &WorkItem, has_failed: Option<bool>, now: Duration) {
        if item.engines_key.is_none() && item.config.get("payload").is_none() {
            return;
        }
        let mut runs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let known =
            runs.iter().position(|run| run.id == item.run_id).and_then(|at| runs.remove(at));
        let run = known.unwrap_or_else(|| WarmRun {
            id: item.run_id.clone(),
            seen: now,
            has_failed: false,
        });
        runs.push_front(WarmRun {
            seen: now,
            has_failed: has_failed.unwrap_or(run.has_failed),
            ..run
        });
        runs.truncate(RUNS_MAX);
    }

    /// These capabilities, and the words of as many runs as a claim has room for. On a node that `is_busy`, an old run may
    /// still have a long task.
    pub(super) fn beside(
        &self,
        given: &BTreeSet<String>,
        is_busy: bool,
        now: Duration,
    ) -> BTreeSet<String> {
        let runs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let warm = runs
            .iter()
            .filter(|run| !run.has_failed && (is_busy || now.saturating_sub(run.seen) < IDLE_MAX));
        let words = warm.map(|run| capability::warm(run.id.as_deref()));
        given
            .iter()
            .cloned()
            .chain(words.take(limits::NEEDS_MAX.saturating_sub(given.len())))
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_run_is_named_while_its_program_works_and_has_not_ended() {
        let item = |run: &str, config| {
            crate::claimed::tests::task(&json!({ "run_id": run, "config": config }))
        };
        let (warm, task) = (WarmRuns::default(), item("sweep", json!({ "payload": {} })));
        let words = |now| Vec::from_iter(warm.beside(&BTreeSet::new(), false, now));
        warm.note(&item("plain", json!({})), None, Duration::ZERO);
        for (has_failed, count) in [(None, 1), (Some(true), 0), (None, 0), (Some(false), 1)] {
            warm.note(&task, has_failed, Duration::ZERO);
            assert_eq!(
                words(IDLE_MAX / 2),
                ["keeps a program of sweep"][..count],
                "{has_failed:?}"
            );
        }
        assert!(words(IDLE_MAX).is_empty());
        assert_eq!(warm.beside(&BTreeSet::new(), true, IDLE_MAX).len(), 1, "its task may be long");
    }
}
