//! The runs whose persistent programs this node has started. Its claims name them, so it gets their tasks before other nodes.
//!
//! A claim waits for up to ten seconds, and was mostly sent while the program was busy or starting. So a run counts from the
//! moment at which its task arrives. After a failure it does not count until a task succeeds: a node that lacks a module
//! must not attract the tasks that need it.
//!
//! A Training that keeps its programs counts as one run, for as long as they are here.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use futures::future::join_all;
use ringrift_client::Client;
use ringrift_spec::limits;
use ringrift_spec::resources::capability;
use ringrift_supervisor::IDLE_MAX;
use ringrift_system::clock::Clock;
use ringrift_wire::warm::ProgramsNeeded;
use ringrift_wire::work::WorkItem;

use crate::process::Supervisors;

/// Runs that a claim names. The log holds each claim, so they must be few.
const RUNS_MAX: usize = 4;
/// Time between two checks of the idle programs of Trainings. Each costs the leader one read for each Training.
const TENDING_PERIOD: Duration = Duration::from_secs(3);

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
        let key = item.training.as_ref().and_then(|part| part.programs_key.as_ref());
        let id = key.or(item.reuse_key.as_ref()).or(item.run_id.as_ref());
        let known =
            runs.iter().position(|run| run.id.as_ref() == id).and_then(|at| runs.remove(at));
        let run =
            known.unwrap_or_else(|| WarmRun { id: id.cloned(), seen: now, has_failed: false });
        runs.push_front(WarmRun {
            seen: now,
            has_failed: has_failed.unwrap_or(run.has_failed),
            ..run
        });
        runs.truncate(RUNS_MAX);
    }

    /// Keeps the idle programs of Trainings alive until the leader needs them no more, or memory is short. They stay
    /// through an outage, and end with their deadline if this agent hangs.
    pub(super) async fn tend_residents(
        &self,
        supervisors: &Supervisors,
        client: &Client,
        clock: Clock,
    ) {
        loop {
            tokio::time::sleep(TENDING_PERIOD).await;
            supervisors.pause_unasked_streams();
            supervisors.free_memory(0).await;
            let keys = supervisors.renew_residents(IDLE_MAX);
            self.refresh(&keys, clock.since_boot());
            join_all(keys.into_iter().map(|key| end_unless_needed(key, supervisors, client))).await;
        }
    }

    fn refresh(&self, keys: &BTreeSet<String>, now: Duration) {
        let mut runs = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for run in runs.iter_mut().filter(|run| run.id.as_ref().is_some_and(|id| keys.contains(id)))
        {
            run.seen = now;
        }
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

async fn end_unless_needed(key: String, supervisors: &Supervisors, client: &Client) {
    let path = format!("/work/programs?key={key}");
    let reply = tokio::time::timeout(IDLE_MAX / 4, client.get::<ProgramsNeeded>(&path)).await;
    if reply.is_ok_and(|reply| reply.is_ok_and(|it| !it.needed)) {
        supervisors.end_residents(&key).await;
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
        let warm = WarmRuns::default();
        let task = item("sweep", json!({ "payload": {} }));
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

    #[test]
    fn a_training_is_named_once_while_its_programs_stay() {
        let warm = WarmRuns::default();
        for run in ["t.g1.play", "t.g2.play"] {
            let training = json!({ "role": "play", "programs_key": "key" });
            let fields =
                json!({ "run_id": run, "config": { "payload": {} }, "training": training });
            warm.note(&crate::claimed::tests::task(&fields), None, Duration::ZERO);
        }
        warm.refresh(&["key".to_owned()].into(), 9 * IDLE_MAX);
        let words = warm.beside(&BTreeSet::new(), false, 9 * IDLE_MAX);
        assert_eq!(Vec::from_iter(words), ["keeps a program of key"]);
    }
}
