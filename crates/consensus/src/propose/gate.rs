//! Limits the proposals that wait to be merged. A share is reserved for proposals that end or renew work,
//! so that a flood of new work never makes running work lose its leases.

use std::sync::Arc;

use ringrift_core::command::Command;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::wire::ENTRY_BYTES_MAX;

/// Proposals that wait to be merged; further ones are refused as overload.
pub(super) const PROPOSALS_MAX: usize = 4_096;
/// Bytes of those proposals: many large ones must not fill the memory.
pub(super) const BYTES_MAX: usize = 64 * 1024 * 1024;
/// Of the proposals, those that only what keeps or ends work may add.
const PROPOSALS_RESERVED: usize = PROPOSALS_MAX / 4;
/// Of the bytes, those that only what keeps or ends work may take.
const BYTES_RESERVED: usize = BYTES_MAX / 4;

const _: () = assert!(ENTRY_BYTES_MAX <= BYTES_RESERVED && BYTES_RESERVED < BYTES_MAX);
const _: () = assert!(PROPOSALS_RESERVED < PROPOSALS_MAX);

/// The purpose of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProposalKind {
    /// It keeps or ends what is on its way already.
    Settle,
    /// It adds or claims work.
    Begin,
}

impl ProposalKind {
    /// Commands that go together have room together: one that begins makes all wait.
    pub(super) fn of(commands: &[Command]) -> Self {
        let settles = commands.iter().all(|command| command.class().has_reserve());
        if settles { Self::Settle } else { Self::Begin }
    }
}

/// The entrance of the queue of proposals.
pub(super) struct Gate<T> {
    queue: mpsc::Sender<T>,
    common: Arc<Semaphore>,
    reserved: Arc<Semaphore>,
}

impl<T> Gate<T> {
    pub(super) fn new() -> (Self, mpsc::Receiver<T>) {
        let (queue, waiting) = mpsc::channel(PROPOSALS_MAX);
        let common = Arc::new(Semaphore::new(BYTES_MAX - BYTES_RESERVED));
        let reserved = Arc::new(Semaphore::new(BYTES_RESERVED));
        (Self { queue, common, reserved }, waiting)
    }

    /// Reserves bytes until the proposal has its reply; `None` if there are not enough.
    pub(super) fn room(&self, bytes: usize, purpose: ProposalKind) -> Option<OwnedSemaphorePermit> {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX);
        let take = |from: &Arc<Semaphore>| Arc::clone(from).try_acquire_many_owned(bytes).ok();
        match purpose {
            ProposalKind::Begin => take(&self.common),
            ProposalKind::Settle => take(&self.common).or_else(|| take(&self.reserved)),
        }
    }

    /// Adds a proposal to the queue. Several that arrive at the same time may use a few of the reserved
    /// places, of which there are many.
    pub(super) fn send(&self, waiting: T, purpose: ProposalKind) -> Result<(), TrySendError<T>> {
        if purpose == ProposalKind::Begin && self.queue.capacity() <= PROPOSALS_RESERVED {
            return Err(TrySendError::Full(waiting));
        }
        self.queue.try_send(waiting)
    }

    /// Whether so many proposals wait that those which add or claim work may soon be refused.
    pub(super) fn is_crowded(&self) -> bool {
        self.queue.capacity() <= PROPOSALS_MAX / 2
            || self.common.available_permits() <= (BYTES_MAX - BYTES_RESERVED) / 2
    }
}

#[cfg(test)]
mod tests {
    use ringrift_core::id::{NodeId, SessionId};
    use ringrift_core::time::Span;

    use super::*;

    fn heartbeat() -> Command {
        let node: NodeId = "n".parse().unwrap();
        Command::Heartbeat { node, claims: Vec::new(), lease: Span::seconds(30) }
    }

    #[test]
    fn large_adds_leave_room_for_heartbeats() {
        let (gate, _waiting) = Gate::<()>::new();
        let adds: Vec<_> =
            std::iter::from_fn(|| gate.room(ENTRY_BYTES_MAX, ProposalKind::Begin)).collect();
        assert!(!adds.is_empty() && gate.is_crowded());
        let kept = gate.room(ENTRY_BYTES_MAX, ProposalKind::Settle);
        assert!(kept.is_some(), "whatever waits");
        assert!(gate.room(ENTRY_BYTES_MAX, ProposalKind::Begin).is_none());
    }

    #[test]
    fn many_adds_leave_places_for_heartbeats() {
        let (gate, _waiting) = Gate::new();
        while gate.send((), ProposalKind::Begin).is_ok() {}
        assert!(gate.is_crowded());
        for _ in 0..PROPOSALS_RESERVED {
            gate.send((), ProposalKind::Settle).unwrap();
        }
        assert!(gate.send((), ProposalKind::Settle).is_err(), "all have a bound");
    }

    #[test]
    fn a_proposal_that_begins_anything_has_no_claim_to_the_reserve() {
        let in_session = |command| Command::InSession {
            session: SessionId(1),
            seq: 1,
            acknowledged: 0,
            command: Box::new(command),
        };
        let adds = || Command::Enqueue(Vec::new());
        assert_eq!(ProposalKind::of(&[heartbeat(), in_session(heartbeat())]), ProposalKind::Settle);
        assert_eq!(ProposalKind::of(&[heartbeat(), adds()]), ProposalKind::Begin);
        assert_eq!(ProposalKind::of(&[in_session(adds())]), ProposalKind::Begin);
    }
}
