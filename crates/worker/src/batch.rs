//! Short tasks of one Job share a slot: `docs/design/execution.md`.
//!
//! Example: a claim brings 100 tasks that take 1 ms each. They are divided into batches of 40, 40 and 20. Each batch
//! waits for a slot, and runs there. Then its results are reported together. Each other item goes on by itself, as
//! [`AfterBatch`] says.
//!
//! The tasks of a persistent program share its arguments, variables and their blobs, so a batch reads and checks them once.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use ringrift_spec::id::WorkId;
use ringrift_spec::program::work_type::PROCESS;
use ringrift_supervisor::BATCH_TIME_MAX;
use ringrift_wire::work::WorkItem;
use tokio::task::Id;

use super::claimed::{ClaimedItem, SharedProgram};
use super::completions::Haste;
use super::lease::Holding;
use super::process::{self, BatchResult, Finished, Interruption, Underway};
use super::report::{Reporter, Success};
use super::slots::{Place, Slot};
use super::task::{self, ItemEnd, Prepared, Runners, TaskContext};
use super::{TaskOutput, Worker, data};

/// A task's timeout starts with its batch. Its secrets, its folder and the tasks before it may each take one
/// [`BATCH_TIME_MAX`]. Tasks with a timeout below this run alone.
const TIMEOUT_SECONDS_MIN: f64 = 10.0;

/// An item that waits for its batch.
struct BatchItem {
    work_id: WorkId,
    place: Place,
    holding: Holding,
}

/// The items of a batch that is over.
#[derive(Default)]
pub(super) struct BatchEnd {
    successes: Vec<Success>,
    others: Vec<(WorkId, Holding, AfterBatch)>,
}

/// The state of an item that goes on by itself.
enum AfterBatch {
    /// Its program has ended or replied.
    Finished(Prepared, Finished),
    /// The program is working at it, in this slot.
    Underway(Prepared, Underway, Slot),
    /// It waits for a slot by itself.
    NotBegun(WorkItem, Place),
    /// No slot became free, so another node should have it.
    WithoutSlot,
    /// This node cannot run it, and the cluster knows.
    Ended(ItemEnd),
}

impl BatchEnd {
    /// Lets an item go on by itself.
    fn add(&mut self, item: BatchItem, state: impl FnOnce(Place) -> AfterBatch) {
        self.others.push((item.work_id, item.holding, state(item.place)));
    }
}

impl Worker {
    /// Holds the items of a claim that was sent at `sent`, and runs them as one batch.
    pub(super) fn start_batch(&mut self, sent: Duration, items: Vec<ClaimedItem>) {
        let mut accepted = Vec::with_capacity(items.len());
        let interruption =
            items.first().map(|it| Interruption::of(it.config_of_program())).unwrap_or_default();
        for item in items {
            let Some((work_id, holding)) = self.accept(sent, &item.item, interruption) else {
                continue;
            };
            let place = self.slots.take_place(&item.item.work_type);
            accepted.push((item, BatchItem { work_id, place, holding }));
        }
        let work_ids = accepted.iter().map(|(_, held)| held.work_id).collect();
        let running = Box::pin(run(accepted, Arc::clone(&self.runners), self.reporter.clone()));
        let id = self.tasks.spawn(async move { TaskOutput::BatchOver(running.await) }).id();
        self.batches.insert(id, work_ids);
    }

    /// Goes on with the items of the batch that the task `id` has run.
    pub(super) fn settle_batch(&mut self, id: Id, BatchEnd { successes, others }: BatchEnd) {
        self.batches.remove(&id);
        let haste = match (self.batches.is_empty(), self.is_work_scarce) {
            (true, _) => Haste::Awaited,
            (false, true) => Haste::OfScarceBatch,
            (false, false) => Haste::OfBatch,
        };
        // Without results of its own, the batch still sends those of earlier ones on their way.
        let work_ids = successes.iter().map(|success| success.work_id).collect();
        self.attend(work_ids, |_runners, reporter| {
            reporter.complete(successes, haste).map(|()| ItemEnd::Settled)
        });
        for (work_id, holding, after) in others {
            self.attend(vec![work_id], |runners, reporter| async move {
                follow(
                    work_id,
                    after,
                    holding,
                    TaskContext { runners: &runners, reporter: &reporter },
                )
                .await
            });
        }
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

async fn run(
    mut items: Vec<(ClaimedItem, BatchItem)>,
    runners: Arc<Runners>,
    reporter: Reporter,
) -> BatchEnd {
    let mut end = BatchEnd::default();
    fill_rows(&mut items, &runners).await;
    let Some((claimed, first)) = items.first() else { return end };
    let Some(turn) = first.place.turn().await else {
        items.into_iter().for_each(|(_, held)| end.add(held, |_place| AfterBatch::WithoutSlot));
        return end;
    };
    runners.make_way_for(&claimed.item, turn.free_beside()).await;
    let context = TaskContext { runners: &runners, reporter: &reporter };
    let begun = reporter.now();
    // A folder or a secret may be on a slow drive. That time must not count for other tasks.
    let is_late = || reporter.now().saturating_sub(begun) > BATCH_TIME_MAX;
    let mut ready: Vec<(Prepared, SharedProgram, BatchItem)> = Vec::with_capacity(items.len());
    for (ClaimedItem { item, program }, held) in items {
        let like = ready.last().filter(|(_, known, _)| known.is(&program));
        let item = if like.is_some() { item } else { program.put_into(item) };
        let must_wait = item.checkpoint.is_some()
            || item.fallback.is_some()
            || data::is_used_alone(&item)
            || !runners.workspaces.is_ready(&item);
        if held.holding.cause().is_some() || is_late() || must_wait {
            end.add(held, |place| AfterBatch::NotBegun(program.put_into(item), place));
            continue;
        }
        let prepared = match like {
            Some((like, _, _)) => {
                Ok(like.again_for(held.work_id, item, held.holding.token(), &runners))
            }
            None => prepare_first(item, &held, begun, context).await,
        };
        match prepared {
            Ok(prepared) => ready.push((prepared, program, held)),
            Err(ended) => end.add(held, |_place| AfterBatch::Ended(ended)),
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
    let now = reporter.now();
    turn.note(finished.len(), now.saturating_sub(begun));
    tracing::debug!(tasks = ready.len(), finished = finished.len(), "batch ended");
    let mut ready = ready.into_iter();
    for (mut finished, (prepared, _, held)) in finished.into_iter().zip(&mut ready) {
        if let Some(result) = prepared.short_result(&mut finished, &runners, now) {
            end.successes.push(Success { work_id: held.work_id, holding: held.holding, result });
        } else {
            end.add(held, |_place| AfterBatch::Finished(prepared, finished));
        }
    }
    if let Some(underway) = underway
        && let Some((prepared, _, held)) = ready.next()
    {
        end.add(held, |place| AfterBatch::Underway(prepared, underway, place.into_slot(turn)));
    }
    for (prepared, program, held) in ready {
        end.add(held, |place| AfterBatch::NotBegun(program.put_into(prepared.item), place));
    }
    end
}

/// An item whose row cannot be read goes on by itself, and reports the error then.
async fn fill_rows(items: &mut [(ClaimedItem, BatchItem)], runners: &Runners) {
    let Some((_, first)) = items.first().filter(|(it, _)| it.item.row.is_some()) else { return };
    let holding = first.holding.clone();
    let items = items.iter_mut().map(|(claimed, _)| &mut claimed.item).collect();
    tokio::select! {
    _filled = runners.fill_rows(items) => {}
    _cause = holding.stopped() => {}
    }
}

/// The item keeps its references. If it does not begin, it is prepared again, and must pin its inputs then.
async fn prepare_first(
    item: WorkItem,
    held: &BatchItem,
    begun: Duration,
    shared: TaskContext<'_>,
) -> Result<Prepared, ItemEnd> {
    let with_references = data::is_used(&item).then(|| item.config.clone());
    let mut prepared = task::prepare(held.work_id, item, begun, &held.holding, shared).await?;
    prepared.equip_resident(shared.runners);
    if let Some(config) = with_references {
        prepared.item.config = config;
    }
    Ok(prepared)
}

/// Does the rest of the work of an item.
async fn follow(
    work_id: WorkId,
    after: AfterBatch,
    holding: Holding,
    context: TaskContext<'_>,
) -> ItemEnd {
    // These futures are large, and hundreds of items may wait.
    let rest: futures::future::BoxFuture<'_, ItemEnd> = match after {
        AfterBatch::Finished(prepared, finished) => {
            Box::pin(task::report(prepared, finished, holding, context))
        }
        AfterBatch::Underway(prepared, underway, slot) => {
            Box::pin(task::run(prepared, Some(underway), slot, holding, context))
        }
        AfterBatch::NotBegun(item, place) => Box::pin(task::carry_out(
            work_id,
            item,
            place,
            holding,
            context.runners,
            context.reporter,
        )),
        AfterBatch::WithoutSlot => {
            context.reporter.release(work_id, holding.token(), holding.until()).await;
            return ItemEnd::Settled;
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
