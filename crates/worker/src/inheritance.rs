//! The heritage of an earlier agent on this node: running programs, and the folders of others.
//!
//! Example: the agent of gpu-1 is killed, and systemd starts it again after a second. The supervisors of its eight programs
//! find the new agent, which renews the leases of their items and reports their results. The cluster notices nothing.

use std::path::PathBuf;
use std::time::Duration;

use super::note::Note;
use super::process::{Returned, Successor};
use super::spool::Leftover;
use super::{Worker, task};

/// Pause before the first claim when programs may return. Their supervisors call ten times a second, and each takes a slot.
const RETURN_WAIT: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct Inheritance {
    /// `None` when this agent ends itself.
    successor: Option<Successor>,
    /// Folders of earlier attempts that have not returned.
    leftover: Leftover,
    /// Then the leases of all programs have ended that have not returned.
    settled_at: Duration,
}

impl Inheritance {
    /// Returns also when the first claim may be sent.
    pub(super) fn new(
        successor: Successor,
        had_another: bool,
        leftover: Leftover,
        now: Duration,
        lease: Duration,
    ) -> (Self, Duration) {
        let settled_at = if had_another { now.saturating_add(lease) } else { now };
        let claim_at = if had_another { now.saturating_add(RETURN_WAIT) } else { now };
        (Self { successor: Some(successor), leftover, settled_at }, claim_at)
    }

    /// Waits for the next program. May be dropped and asked again.
    pub(super) async fn next(&mut self) -> Returned {
        match &mut self.successor {
            Some(successor) => successor.next().await,
            None => std::future::pending().await,
        }
    }

    /// From now on no program finds this agent. Without a socket in its place, the next one expects none.
    pub(super) fn end(&mut self, leaves_programs: bool) {
        if let Some(successor) = self.successor.take()
            && !leaves_programs
        {
            successor.remove();
        }
    }

    fn claim_folder(&mut self, folder: Option<&PathBuf>) {
        self.leftover.retain(|one| Some(one) != folder);
    }
}

impl Worker {
    /// Goes on with a program of an earlier agent.
    pub(super) fn inherit(&mut self, returned: Returned) {
        let note: Note = match serde_json::from_slice(&returned.note) {
            Ok(note) => note,
            Err(error) => {
                tracing::error!(%error, "an earlier agent left a program with unreadable metadata; killing it");
                return returned.refuse();
            }
        };
        let work_id = note.work_id;
        if self.held.contains_key(&work_id) {
            tracing::warn!(%work_id, "this node has the item again; killing the earlier attempt");
            return returned.refuse();
        }
        if returned.has_ended {
            tracing::debug!(%work_id, "reporting an attempt of the agent before, perhaps again");
        } else {
            tracing::info!(%work_id, "adopting a program started by the previous agent");
        }
        self.inheritance.claim_folder(note.scratch.as_ref());
        for directory in note.outputs.iter().flat_map(crate::data::Outputs::temporary) {
            self.inheritance.claim_folder(Some(directory));
        }
        let now = self.clock.since_boot();
        // The supervisor knows how long the lease certainly holds, and keeps to that until the next heartbeat is accepted.
        self.renew_at = now;
        let slot = self.slots.take_place(&note.work_type).of_running();
        let holding = self.hold(work_id, note.token.clone(), now, note.interruption);
        self.attend(vec![work_id], |runners, reporter| async move {
            task::go_on(note, returned, slot, holding, &runners, &reporter).await
        });
    }

    /// Removes the folders of earlier attempts that cannot return any more.
    pub(super) fn clear_leftover(&mut self) {
        if !self.inheritance.leftover.is_empty()
            && self.clock.since_boot() >= self.inheritance.settled_at
        {
            let spool = self.spool.clone();
            let leftover = std::mem::take(&mut self.inheritance.leftover);
            tokio::spawn(async move { spool.clear(leftover).await });
        }
    }
}
