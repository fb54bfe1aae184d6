//! Short tasks of one Job share a slot: `docs/adr/2026-12-25-short-tasks-travel-in-batches.md`.
//!
//! Example: a claim brings 100 tasks that take 0.3 ms each. They are divided into batches of 32, 32, 32 and 4. Each batch
//! waits for a slot, and runs there. Then each of its items goes on by itself, as [`AfterBatch`] says.
//!
//! The tasks of a persistent program share its arguments and variables, so a batch reads and checks them once.

use std::sync::Arc;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use ringrift_core::id::WorkId;
use ringrift_core::queue::work_type::PROCESS;
use ringrift_leash::BATCH_TIME_MAX;
use ringrift_wire::work::WorkItem;
use tokio::sync::oneshot;

use super::claimed::{ClaimedItem, SharedProgram};
use super::data;
use super::lease::Holding;
use super::process::{self, BatchResult, Finished, Underway};
use super::report::Reporter;
use super::slots::{Place, Slot};
use super::task::{self, ItemEnd, Prepared, Runners};

/// A task's timeout starts with its batch. Its secrets, its folder and the tasks before it may each take one
/// [`BATCH_TIME_MAX`]. Tasks with a timeout below this run alone.
const TIMEOUT_SECONDS_MIN: f64 = 10.0;

/// An item that waits for its batch.
pub(super) struct BatchItem {
    work_id: WorkId,
    place: Place,
    holding: Holding,
    after: oneshot::Sender<Box<AfterBatch>>,
}

/// The state of an item after its batch.
pub(super) enum AfterBatch {
    /// Its program has ended or replied.
    Finished(Prepared, Finished),
    /// The program is working at it, in this slot.
    Underway(Prepared, Underway, Slot),
    /// It waits for a slot by itself.
    NotBegun(WorkItem, Place),
    /// This node cannot run it, and the cluster knows.
    Ended(ItemEnd),
}

impl BatchItem {
    pub(super) fn new(
        work_id: WorkId,
        place: Place,
        holding: Holding,
        after: oneshot::Sender<Box<AfterBatch>>,
    ) -> Self {
        Self { work_id, place, holding, after }
    }

    /// Lets the item go on by itself.
    fn leave(self, state: impl FnOnce(Place) -> AfterBatch) {
        let _worker_ended = self.after.send(Box::new(state(self.place)));
    }
}

/// Divides claimed items into batches of at most `size`, and keeps their order. A list of one item is no batch.
pub(super) fn divide(items: Vec<ClaimedItem>, size: usize) -> Vec<Vec<ClaimedItem>> {
    let mut batches: Vec<Vec<ClaimedItem>> = Vec::new();
    for next in items {
        match batches.last_mut() {
            Some(last) if last.len() < size && are_alike(&last[0].item, &next.item) => {
                last.push(next)
            }
            Some(_) | None => batches.push(vec![next]),
        }
    }
    batches
}

/// Whether both are tasks of one Job, and reserve nothing.
fn are_alike(one: &WorkItem, other: &WorkItem) -> bool {
    let is_fit = |item: &WorkItem| {
        item.work_type == PROCESS
            && !task::reserves(item)
            && item.timeout_seconds >= TIMEOUT_SECONDS_MIN
    };
    one.run_id.is_some() && one.run_id == other.run_id && is_fit(one) && is_fit(other)
}

/// Runs a batch. If no slot becomes free, its items are dropped, and [`follow`] gives them back.
pub(super) async fn run(
    items: Vec<(ClaimedItem, BatchItem)>,
    runners: Arc<Runners>,
    reporter: Reporter,
) {
    let Some((_, first)) = items.first() else { return };
    let Some(turn) = first.place.turn().await else { return };
    let begun = reporter.now();
    // A folder or a secret may be on a slow drive. That time must not count for other tasks.
    let is_late = || reporter.now().saturating_sub(begun) > BATCH_TIME_MAX;
    let mut ready: Vec<(Prepared, SharedProgram, BatchItem)> = Vec::with_capacity(items.len());
    for (ClaimedItem { item, program }, held) in items {
        let like = ready.last().filter(|(_, known, _)| known.is(&program));
        let mut item = if like.is_some() { item } else { program.put_into(item) };
        if held.holding.cause().is_some() || is_late() || data::is_used(&mut item.config) {
            held.leave(|place| AfterBatch::NotBegun(program.put_into(item), place));
            continue;
        }
        let prepared = match like {
            Some((like, _, _)) => {
                Ok(like.again_for(held.work_id, item, held.holding.token(), &runners))
            }
            None => {
                task::prepare(held.work_id, item, begun, &held.holding, (&runners, &reporter)).await
            }
        };
        match prepared {
            Ok(prepared) => ready.push((prepared, program, held)),
            Err(end) => held.leave(|_place| AfterBatch::Ended(end)),
        }
    }
    let timing = reporter.timing();
    let attempts = ready.iter().map(|(it, _, held)| (&it.attempt, held.holding.deadline(timing)));
    let attempts = if is_late() { Vec::new() } else { attempts.collect() };
    let stop = async {
        let ends: FuturesUnordered<_> =
            ready.iter().map(|(_, _, it)| it.holding.must_end()).collect();
        ends.take(1).count().await;
    };
    let BatchResult { finished, underway } = process::run_batch(attempts, stop).await;
    let is_last = turn.note(finished.len(), reporter.now().saturating_sub(begun));
    tracing::debug!(tasks = ready.len(), finished = finished.len(), "batch ended");
    let mut ready = ready.into_iter();
    for (finished, (mut prepared, _, held)) in finished.into_iter().zip(&mut ready) {
        prepared.attempt.is_awaited = is_last;
        held.leave(|_place| AfterBatch::Finished(prepared, finished));
    }
    if let Some(underway) = underway
        && let Some((prepared, _, held)) = ready.next()
    {
        held.leave(|place| AfterBatch::Underway(prepared, underway, place.into_slot(turn)));
    }
    for (prepared, program, held) in ready {
        held.leave(|place| AfterBatch::NotBegun(program.put_into(prepared.item), place));
    }
}

/// Waits for the batch of an item, and does the rest of its work.
pub(super) async fn follow(
    work_id: WorkId,
    after: oneshot::Receiver<Box<AfterBatch>>,
    holding: Holding,
    (runners, reporter): (&Runners, &Reporter),
) -> ItemEnd {
    let Ok(after) = after.await else {
        reporter.release(work_id, holding.token(), holding.until()).await;
        return ItemEnd::Settled;
    };
    // These futures are large, and hundreds of items may wait.
    let rest: futures::future::BoxFuture<'_, ItemEnd> = match *after {
        AfterBatch::Finished(prepared, finished) => {
            Box::pin(task::report(prepared, finished, holding, (runners, reporter)))
        }
        AfterBatch::Underway(prepared, underway, slot) => {
            Box::pin(task::run(prepared, Some(underway), slot, holding, (runners, reporter)))
        }
        AfterBatch::NotBegun(item, place) => {
            Box::pin(task::carry_out(work_id, item, place, holding, runners, reporter))
        }
        AfterBatch::Ended(end) => return end,
    };
    rest.await
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::claimed::tests::task;

    /// The sizes of the batches of five tasks, of which the third has these fields.
    fn sizes(third: &Value) -> Vec<usize> {
        let plain = json!({});
        let items = [&plain, &plain, third, &plain, &plain].map(task);
        divide(ClaimedItem::all(items.into()), 4).iter().map(Vec::len).collect()
    }

    #[test]
    fn a_batch_has_short_tasks_of_one_job_that_reserve_nothing() {
        assert_eq!(sizes(&json!({})), [4, 1]);
        for other in [
            json!({ "run_id": "b" }),
            json!({ "run_id": null }),
            json!({ "work_type": "pair" }),
            json!({ "cpu": 0.5 }),
            json!({ "memory_mib": 1 }),
            json!({ "devices": [{ "device": 0, "part": 0.5 }] }),
            json!({ "timeout_seconds": 9.5 }),
        ] {
            assert_eq!(sizes(&other), [2, 1, 2], "{other}");
        }
    }
}
