//! Fails the attempt that filled this pod's memory, after the kernel has killed the runner with it.

use std::time::Duration;

use ringrift_spec::program::failure::{FailureKind, is_retried};
use ringrift_wire::work::WorkItem;

use super::Worker;
use super::claimed::id_and_token;
use super::lease::{Holding, Lease};
use super::note::Note;
use super::process::Ending;
use super::report::Reporter;
use super::task::ItemEnd;

impl Worker {
    /// Reports the attempt that the previous runner has recorded, if there is one.
    pub(super) async fn report_overflow(&mut self) {
        let file = self.spool.suspect_path();
        let Ok(bytes) = tokio::fs::read(&file).await else { return };
        if let Ok(note) = serde_json::from_slice::<Note>(&bytes) {
            tracing::warn!(work_id = %note.work_id, "the previous runner died while a task filled the pod's memory");
            self.spool.mark_failed(&self.spool.log_path(note.work_id, note.attempt)).await;
            let now = self.clock.since_boot();
            let (_lease, holding) =
                Lease::new(note.token.clone(), now, now, self.timing, note.interruption);
            if self.reporter.start(note.work_id, &holding).await {
                fail(&note, &holding, &self.reporter).await;
            } else {
                self.overflow = Some(note);
            }
        }
        if let Err(error) = tokio::fs::remove_file(&file).await {
            tracing::warn!(%error, "cannot remove the record of the previous runner");
        }
    }

    /// The kubelet may delay a restart beyond the lease. The attempt then fails when it is claimed again, without running.
    /// Returns whether that is this item.
    pub(super) fn fail_if_overflowed(&mut self, sent: Duration, item: &WorkItem) -> bool {
        let is_same = |note: &mut Note| {
            id_and_token(item).is_some_and(|(work_id, _)| work_id == note.work_id)
                && (item.attempts..=item.last_start()).contains(&note.attempt.saturating_sub(1))
        };
        let Some(note) = self.overflow.take_if(is_same) else { return false };
        if let Some((work_id, holding)) = self.accept(sent, item, note.interruption) {
            self.attend(vec![work_id], |_runners, reporter| async move {
                fail(&note, &holding, &reporter).await;
                ItemEnd::Settled
            });
        }
        true
    }
}

async fn fail(note: &Note, holding: &Holding, reporter: &Reporter) {
    let retry = is_retried(&note.retry_on, FailureKind::Memory);
    reporter.fail(note.work_id, holding, &Ending::PodFull.to_string(), retry).await;
}
