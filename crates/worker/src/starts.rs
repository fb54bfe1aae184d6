//! Starts of attempts that a heartbeat carries. It is sent early for them, and so replaces the next regular one.

use std::collections::BTreeMap;

use ringrift_spec::id::WorkId;
use ringrift_spec::limits;
use tokio::sync::{mpsc, oneshot};

/// Renewing so many claims costs the voters about as much as a request does.
const CLAIMS_PER_START_MAX: usize = 16;

type Announcement = (WorkId, oneshot::Sender<()>);

/// The side of the attempts.
#[derive(Debug, Clone)]
pub(super) struct StartSender(mpsc::Sender<Announcement>);

impl StartSender {
    /// Returns false if the start needs a request of its own.
    pub(super) async fn send(&self, work_id: WorkId) -> bool {
        let (accept, accepted) = oneshot::channel();
        self.0.try_send((work_id, accept)).is_ok() && accepted.await.is_ok()
    }
}

/// The side of the worker.
#[derive(Debug)]
pub(super) struct PendingStarts {
    arriving: mpsc::Receiver<Announcement>,
    gathered: BTreeMap<WorkId, oneshot::Sender<()>>,
}

impl PendingStarts {
    pub(super) fn new() -> (Self, StartSender) {
        let (sender, arriving) = mpsc::channel(limits::HEARTBEAT_CLAIMS_MAX);
        (Self { arriving, gathered: BTreeMap::new() }, StartSender(sender))
    }

    /// Waits for starts that are worth a heartbeat of `held` claims. No heartbeat may be on its way.
    pub(super) async fn gather(&mut self, held: usize) -> Option<()> {
        let mut arrived = Vec::new();
        while self.arriving.recv_many(&mut arrived, limits::HEARTBEAT_CLAIMS_MAX).await > 0 {
            if held <= arrived.len() * CLAIMS_PER_START_MAX {
                self.gathered.extend(arrived);
                return Some(());
            }
            arrived.clear();
        }
        None
    }

    /// Whether the next heartbeat has this start. After the end of its attempt, the item may be here under another claim.
    pub(super) fn has(&self, work_id: &WorkId) -> bool {
        self.gathered.get(work_id).is_some_and(|it| !it.is_closed())
    }

    /// A heartbeat has its reply. After a failed one, the starts stay for the next.
    pub(super) fn settle(&mut self, are_accepted: bool) {
        let gathered = std::mem::take(&mut self.gathered);
        if are_accepted {
            for accept in gathered.into_values() {
                let _attempt_ended = accept.send(());
            }
        }
    }
}
