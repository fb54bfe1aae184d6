//! When to write a snapshot: when the log has many bytes, or many entries, beside the size of the state.
//!
//! openraft has a fixed bound of entries too: a restart applies each entry again, however large the state is.

use std::sync::Weak;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver as _;

use crate::Inner;

/// Bytes of log that are never worth a snapshot: they are read within a second.
const LOG_BYTES_MIN: u64 = 64 * 1024 * 1024;
/// The log may grow to this many times the last snapshot. So snapshots of a state that does not grow write
/// no more than the log itself does, and a start applies again about as much as it loads.
const LOG_PER_SNAPSHOT: u64 = 1;
/// Entries that are never worth a snapshot. Each takes about 100 bytes of memory until then, so the agent would grow by
/// 50 MB before openraft's own bound is reached.
const LOG_ENTRIES_MIN: u64 = 16_000;
/// The log may hold one entry for each 512 bytes of the last snapshot. The entries then use a fifth of its size in memory.
const SNAPSHOT_BYTES_PER_ENTRY: u64 = 512;
/// Each replica waits longer than the previous one by one part in this many of the threshold.
const STAGGER_PART: u64 = 8;
/// Largest rank that counts, so that no replica waits for more than one and a half times the threshold.
const RANK_MAX: u64 = 4;
/// Pause between two checks. Meanwhile a disk writes at most a few hundred megabytes.
const LOOK_INTERVAL: Duration = Duration::from_secs(1);

/// The log after the last snapshot.
#[derive(Debug, Clone, Copy)]
struct LogSize {
    bytes: u64,
    entries: u64,
}

/// Whether a snapshot is due. `snapshot_bytes` is the size of the last one. All replicas have the same log and often share
/// disks and processors, so they must not all write at the same time. Therefore each threshold is an eighth higher for
/// each replica with a lower id (`rank`).
fn is_due(log: LogSize, snapshot_bytes: u64, rank: u64) -> bool {
    let staggered = |worth: u64| {
        worth.saturating_add((worth / STAGGER_PART).saturating_mul(rank.min(RANK_MAX)))
    };
    log.bytes >= staggered(LOG_BYTES_MIN.max(snapshot_bytes.saturating_mul(LOG_PER_SNAPSHOT)))
        || log.entries >= staggered(LOG_ENTRIES_MIN.max(snapshot_bytes / SNAPSHOT_BYTES_PER_ENTRY))
}

/// Requests snapshots when they are due, until consensus has stopped. `pause` is the least time between two requests.
pub(super) async fn watch(inner: Weak<Inner>, pause: Duration) {
    let mut rest = LOOK_INTERVAL;
    loop {
        tokio::time::sleep(std::mem::replace(&mut rest, LOOK_INTERVAL)).await;
        let Some(inner) = inner.upgrade() else {
            return;
        };
        let metrics = inner.raft.metrics();
        let (behind, applied, rank) = {
            let metrics = metrics.borrow_watched();
            let behind = metrics.snapshot.map_or(0, |snapshot| snapshot.index.saturating_add(1));
            let members = metrics.membership_config.nodes();
            let rank = members.filter(|(raft_id, _)| **raft_id < inner.raft_id).count() as u64;
            (behind, metrics.last_applied.map_or(0, |last| last.index), rank)
        };
        let log = LogSize {
            bytes: inner.log.bytes_from(behind),
            entries: applied.saturating_sub(behind),
        };
        if !is_due(log, inner.snapshots.current_bytes(), rank) {
            continue;
        }
        rest = rest.max(pause);
        tracing::debug!(log.bytes, log.entries, "requesting a snapshot");
        // This does nothing while another snapshot is written, or if there is no space for one. Then the
        // snapshot stays due.
        if let Err(error) = inner.raft.trigger().snapshot().await {
            tracing::debug!(%error, "no snapshot, the raft core has stopped");
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1024 * 1024;

    fn is_due(bytes: u64, snapshot_bytes: u64, rank: u64) -> bool {
        super::is_due(LogSize { bytes, entries: 1 }, snapshot_bytes, rank)
    }

    #[test]
    fn many_small_entries_are_worth_a_snapshot_of_a_small_state() {
        let is_due = |entries, bytes| super::is_due(LogSize { bytes: MIB, entries }, bytes, 0);
        assert!(!is_due(15_999, 4 * MIB) && is_due(16_000, 4 * MIB));
        assert!(!is_due(204_799, 100 * MIB) && is_due(204_800, 100 * MIB));
    }

    #[test]
    fn a_snapshot_is_due_by_the_bytes_of_the_log_and_of_the_last_one() {
        assert!(!is_due(0, 0, 0));
        assert!(!is_due(64 * MIB - 1, 0, 0));
        assert!(is_due(64 * MIB, 0, 0));
        assert!(is_due(64 * MIB, 32 * MIB, 0), "small snapshots do not come more often");
        assert!(!is_due(99 * MIB, 100 * MIB, 0));
        assert!(is_due(100 * MIB, 100 * MIB, 0));
        assert!(!is_due(u64::MAX - 1, u64::MAX, 4), "no overflow");
    }

    #[test]
    fn replicas_of_one_log_take_turns() {
        for rank in 0..4 {
            let due = (64 + 8 * rank) * MIB;
            assert!(is_due(due, 0, rank) && !is_due(due, 0, rank + 1) && !is_due(due - 1, 0, rank));
        }
        assert!(is_due(96 * MIB, 0, 4) && is_due(96 * MIB, 0, 1_000), "there is a longest");
    }
}
