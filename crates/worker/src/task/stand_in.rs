//! Attempts that start no process.

use ringrift_spec::id::WorkId;
use serde_json::json;

use super::{ItemEnd, give_up, stop};
use crate::completions::Haste;
use crate::config::StandIn;
use crate::lease::{Cause, Holding};
use crate::report::{Reporter, Success};
use crate::slots::Slot;

/// Reports the start and the end as for a process of a run.
pub(super) async fn run(
    stand_in: &dyn StandIn,
    work_id: WorkId,
    slot: Slot,
    holding: Holding,
    reporter: &Reporter,
) -> ItemEnd {
    let begun = reporter.now();
    tokio::select! {
        () = stand_in.run() => {}
        _grace = stop(work_id, true, false, &holding, reporter) => {
            give_up(work_id, &holding, holding.cause().unwrap_or(Cause::Lost), reporter).await;
            return ItemEnd::Settled;
        }
    }
    let is_awaited = slot.leave(reporter.now().saturating_sub(begun));
    let haste = if is_awaited { Haste::Awaited } else { Haste::OfSingleTask };
    let result = json!({ "exit_code": 0, "output_tail": "" }).into();
    reporter.clone().complete(vec![Success { work_id, holding, result }], haste).await;
    ItemEnd::Settled
}
