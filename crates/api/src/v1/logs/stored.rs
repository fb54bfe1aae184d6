//! The output that the cluster has when the node of an attempt is gone.

use std::fs::File;

use ringrift_core::id::{NodeId, WorkId};
use ringrift_core::machine::Machine;
use ringrift_core::queue::item::State;
use ringrift_core::queue::work_type::PROCESS;
use ringrift_wire::work::LogsQuery;
use ringrift_worker::logs;

use crate::AppState;

/// Reads the copy of a failed or evicted attempt's log; `None` if there is none within reach.
pub(super) async fn copy(app: &AppState, id: WorkId, query: LogsQuery) -> Option<Vec<u8>> {
    let copy = app.requests.view_own(|machine| machine.log_copy(id, query.attempt?)).ok()??;
    let _pin = app.port.data.pin(copy.log);
    let log = app.port.data.fetch(copy.log).await.ok()?;
    let switches = if query.stream.is_some()
        && let Some(blob) = copy.switches
    {
        tokio::fs::read(app.port.data.fetch(blob).await.ok()?).await.ok()?
    } else {
        Vec::new()
    };
    let read = move || {
        let log = File::open(log)?;
        logs::read_part(&log, log.metadata()?.len(), &switches, query)
    };
    tokio::task::spawn_blocking(read).await.ok()?.ok()
}

/// The result or the error of an ended process. Those of other items are not taken from their output.
pub(super) fn end_of(machine: &Machine, id: WorkId) -> Option<String> {
    match &machine.item(id).filter(|item| item.request.work_type == PROCESS)?.state {
        State::Completed(completion) => Some(completion.result.clone()),
        State::Dead { error, .. } => Some(error.to_string()),
        _ => None,
    }
}

/// The output in a result or an error, under a line that explains it.
pub(super) fn tail(node: &NodeId, end: &str, bytes_max: Option<u64>) -> Vec<u8> {
    let result: serde_json::Value = serde_json::from_str(end).unwrap_or_default();
    // Any other result is the last line that the task printed.
    let tail = result["output_tail"].as_str().unwrap_or(end).trim_end_matches('\n');
    let mut text = format!(
        "[ringrift: {node} is out of reach, so this is only the stored end of the output]\n{tail}\n"
    )
    .into_bytes();
    let most = bytes_max.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(usize::MAX);
    text.split_off(text.len().saturating_sub(most))
}
