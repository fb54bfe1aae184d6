//! Proposals: concurrent ones are merged into one log entry, and each caller gets its own replies.
//!
//! A few entries are on their way at a time; what arrives meanwhile waits and goes together, and the
//! busier the cluster is, the more must wait before a further entry goes. So an idle cluster adds no
//! delay, and a busy one writes few entries.

pub(super) mod gate;
mod pacing;

use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::future::{Fuse, FusedFuture as _};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use gate::{BYTES_MAX, Gate, PROPOSALS_MAX, ProposalKind};
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{ClientWriteError, ForwardReason, ForwardToLeader};
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResult;
use pacing::{Backlog, Load, spacing};
use ringrift_core::command::{Command, Refusal, Reply};
use ringrift_core::id::Position;
use ringrift_core::limits::BATCH_ITEMS_MAX;
use ringrift_core::time::{Moment, Span};
use ringrift_system::clock::Clock;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use crate::entry::{Encoded, Proposal};
use crate::machine::{Raft, Shared, position_of};
use crate::stamp::{Jump, Jumps, Stamper, on_wall_clock};
use crate::type_config::{LeaderId, Replies, TypeConfig};
use crate::wire::ENTRY_BYTES_MAX;
use crate::{Committed, ProposeError};

/// Timeout after which the caller is told that the result is unknown. It is longer than several elections.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest wait for unfinished entries at a stop. The next leader commits them after two rounds among the
/// voters.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The end that callers hold.
#[derive(Clone)]
pub(super) struct Proposer {
    gate: Arc<Gate<Waiting>>,
    backlog: Arc<Backlog>,
    stamps: Arc<Stamps>,
    ending: Ending,
}

/// Tells the writing task to end, and reports when it has.
#[derive(Clone, Default)]
struct Ending {
    wanted: CancellationToken,
    reached: CancellationToken,
}

fn items_in(entry: &[Waiting]) -> usize {
    entry.iter().map(|waiting| waiting.items).sum()
}

/// The commands of one caller.
struct Waiting {
    commands: Encoded,
    /// How many replies it gets.
    count: usize,
    items: usize,
    answer: oneshot::Sender<Result<Committed, ProposeError>>,
    /// Its share of the queue's bytes, released with the reply.
    _room: OwnedSemaphorePermit,
}

/// The source of stamps.
struct Stamps {
    raft: Raft,
    shared: Arc<Shared>,
    clock: Clock,
    stamper: Mutex<Stamper>,
    jumps: Mutex<Jumps>,
    /// Seconds by which the wall clock is ahead of the voters' clocks.
    skew_seconds: AtomicI64,
}

impl Stamps {
    /// The stamp of a batch. Raft refuses that of a follower, so it must leave no trace.
    fn next(&self) -> Moment {
        if !self.hear_self() {
            return self.now();
        }
        let wall = self.wall();
        self.stamper().stamp(self.shared.anchor(), self.shared.running(), wall)
    }

    fn now(&self) -> Moment {
        let leads = self.hear_self();
        let wall = self.wall();
        self.stamper().read(leads, self.shared.anchor(), self.shared.running(), wall)
    }

    /// Lets running time pass on a leader. Returns whether this agent leads.
    fn hear_self(&self) -> bool {
        leads(&self.raft).inspect(|own| self.shared.hear(*own)).is_some()
    }

    /// The wall clock without its skew.
    fn wall(&self) -> Moment {
        let wall = self.clock.wall();
        let jump = self.jumps().look(self.clock.monotonic(), wall);
        if let Some(Jump { ahead, by }) = jump {
            tracing::warn!(ahead, %by, "wall clock jumped; replicated time approaches it gradually");
        }
        let correction = self.skew_seconds.load(Ordering::Relaxed).saturating_mul(-1_000);
        Moment(wall.0.saturating_add_signed(correction))
    }

    fn stamper(&self) -> MutexGuard<'_, Stamper> {
        self.stamper.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn jumps(&self) -> MutexGuard<'_, Jumps> {
        self.jumps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Under which leader id this agent leads, if it does.
pub(super) fn leads(raft: &Raft) -> Option<LeaderId> {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    metrics.state.is_leader().then_some(metrics.vote.leader_id)
}

impl Proposer {
    /// Returns a proposer and the task that merges and writes proposals. The task ends when the last
    /// proposer is dropped.
    pub(super) fn new(
        raft: Raft,
        shared: Arc<Shared>,
        clock: Clock,
    ) -> (Self, impl Future<Output = ()> + Send + use<>) {
        let (gate, waiting) = Gate::new();
        let stamps = Arc::new(Stamps {
            raft: raft.clone(),
            shared,
            clock,
            stamper: Default::default(),
            jumps: Default::default(),
            skew_seconds: Default::default(),
        });
        let backlog = Arc::new(Backlog::default());
        let ending = Ending::default();
        let task =
            write_merged(raft, waiting, Arc::clone(&backlog), Arc::clone(&stamps), ending.clone());
        (Self { gate: Arc::new(gate), backlog, stamps, ending }, task)
    }

    /// Whether so many proposals wait that new work may soon be refused.
    pub(super) fn is_crowded(&self) -> bool {
        self.gate.is_crowded()
    }

    /// How often the wall clock jumped ahead and back since this was asked last.
    pub(super) fn take_clock_jumps(&self) -> (u64, u64) {
        self.stamps.jumps().take()
    }

    pub(super) fn replace_clock_skew(&self, seconds: i64) -> i64 {
        self.stamps.skew_seconds.swap(seconds, Ordering::Relaxed)
    }

    /// Accepts no more proposals, and waits a short time for the results of the accepted ones.
    pub(super) async fn drain(&self) {
        self.ending.wanted.cancel();
        let reached = self.ending.reached.cancelled();
        if tokio::time::timeout(DRAIN_TIMEOUT, reached).await.is_err() {
            tracing::warn!(
                "proposals timed out; their callers are told that the outcome is unknown"
            );
        }
    }

    /// The moment that a batch proposed now would carry.
    pub(super) fn next_moment(&self) -> Moment {
        self.stamps.now()
    }

    pub(super) fn lag(&self) -> Span {
        self.stamps.wall().since(self.stamps.now())
    }

    /// See [`on_wall_clock`].
    pub(super) fn on_wall_clock(&self, moment: Moment) -> Moment {
        on_wall_clock(moment, self.stamps.now(), self.stamps.wall())
    }

    pub(super) async fn propose(&self, commands: Vec<Command>) -> Result<Committed, ProposeError> {
        let items = commands.iter().map(items_of).sum::<usize>().max(1);
        if commands.len() > BATCH_ITEMS_MAX {
            let size = commands.len();
            let limit = BATCH_ITEMS_MAX;
            return Err(ProposeError::TooLarge { what: "commands", size, limit });
        }
        let count = commands.len();
        let purpose = ProposalKind::of(&commands);
        let commands = Encoded::of(&commands).map_err(unwritable)?;
        let bytes = commands.len();
        if bytes > ENTRY_BYTES_MAX {
            let size = bytes;
            let limit = ENTRY_BYTES_MAX;
            return Err(ProposeError::TooLarge { what: "bytes", size, limit });
        }
        let overloaded =
            || ProposeError::Overloaded { proposals_max: PROPOSALS_MAX, bytes_max: BYTES_MAX };
        let room = self.gate.room(bytes, purpose).ok_or_else(overloaded)?;
        let (answer, answered) = oneshot::channel();
        let waiting = Waiting { commands, count, items, answer, _room: room };
        // First, so that it is never taken off before it was put on.
        self.backlog.grow(items);
        if let Err(refused) = self.gate.send(waiting, purpose) {
            self.backlog.shrink(items);
            return Err(match refused {
                mpsc::error::TrySendError::Full(_) => overloaded(),
                mpsc::error::TrySendError::Closed(_) => stopped(),
            });
        }
        match tokio::time::timeout(PROPOSE_TIMEOUT, answered).await {
            Ok(Ok(outcome)) => outcome,
            // The task ended with it; it may be in the log, and the others may commit it.
            Ok(Err(_)) | Err(_) => Err(ProposeError::Timeout),
        }
    }
}

fn stopped() -> ProposeError {
    ProposeError::Stopped { cause: "the agent is shutting down".to_owned() }
}

/// How much a command weighs in a batch: the items that it makes.
fn items_of(command: &Command) -> usize {
    match command {
        Command::Enqueue(items) => items.len().max(1),
        Command::AdvanceRun { advance, .. } => advance.enqueue.len().max(1),
        Command::Complete { then, .. } => then.len().max(1),
        Command::InSession { command, .. } | Command::By { command, .. } => items_of(command),
        Command::EnqueueArray { .. }
        | Command::Release { .. }
        | Command::CancelArray { .. }
        | Command::Redrive { .. }
        | Command::SetQueue { .. }
        | Command::RemoveQueue { .. }
        | Command::SetCapacity { .. }
        | Command::ExpireNode { .. }
        | Command::DrainNode { .. }
        | Command::ChangeRun { .. }
        | Command::ReduceCpus { .. }
        | Command::SubmitRunAfter { .. }
        | Command::SubmitRunAfterTests { .. }
        | Command::ReplaceRun { .. }
        | Command::ChangeNamespace { .. }
        | Command::ChangeUsage(_)
        | Command::StepJob { .. }
        | Command::OpenSession
        | Command::CloseSession { .. }
        | Command::Claim(_)
        | Command::ClaimItem { .. }
        | Command::Start { .. }
        | Command::Heartbeat { .. }
        | Command::Fail { .. }
        | Command::Cancel { .. }
        | Command::LockAcquire { .. }
        | Command::LockLeave { .. }
        | Command::LockRelease { .. }
        | Command::SubmitRun { .. }
        | Command::SubmitOwnedRun { .. }
        | Command::CancelRun { .. }
        | Command::DisownRun { .. }
        | Command::Decline { .. }
        | Command::FailDeclinedRun(_)
        | Command::CancelTask { .. }
        | Command::RecordIncident { .. }
        | Command::RetryRun { .. }
        | Command::RetryLost { .. }
        | Command::RetryFrom { .. }
        | Command::RetryWith { .. }
        | Command::Provenance(_)
        | Command::ForgetRun { .. }
        | Command::InitCluster { .. }
        | Command::ChangeMembers { .. }
        | Command::ChangeMode(_)
        | Command::ChangeAccess(_)
        | Command::ChangeData(_)
        | Command::PackResults { .. }
        | Command::PackGames { .. }
        | Command::ExtendRun { .. }
        | Command::Keep { .. }
        | Command::ChangeTraining { .. }
        | Command::ChangeOptimization { .. }
        | Command::CopyPair { .. }
        | Command::ChangeRatings { .. }
        | Command::SetHealth(_)
        | Command::Notify(_)
        | Command::RaiseFormat { .. }
        | Command::Tick => 1,
    }
}

fn unwritable(error: postcard::Error) -> ProposeError {
    ProposeError::Stopped { cause: format!("cannot encode commands: {error}") }
}

type Write = (Vec<Waiting>, Result<(Position, Replies), ProposeError>);

async fn write_merged(
    raft: Raft,
    mut waiting: mpsc::Receiver<Waiting>,
    backlog: Arc<Backlog>,
    stamps: Arc<Stamps>,
    ending: Ending,
) {
    let Ending { wanted, reached } = ending;
    let _reached = reached.drop_guard();
    let mut in_flight = FuturesUnordered::new();
    let mut load = Load::default();
    let mut held_back: Option<Waiting> = None;
    let mut open = true;
    let mut pause = std::pin::pin!(Fuse::<tokio::time::Sleep>::terminated());
    while open || held_back.is_some() || !in_flight.is_empty() {
        let needed = load
            .next_needs()
            .map(|items| if pause.is_terminated() { items } else { BATCH_ITEMS_MAX });
        // Proposals that are held back still count as waiting.
        let room = needed.is_some_and(|items| backlog.has(items) || items <= 1);
        if room && let Some(first) = held_back.take() {
            backlog.shrink(first.items);
            // A caller that gave up while a leader was missing must not be served minutes later.
            if first.answer.is_closed() {
                continue;
            }
            let merged = merge(first, &mut waiting, &mut held_back, &backlog);
            load.add(items_in(&merged));
            let nodes = || stamps.shared.read(|replica| replica.machine.node_count());
            pause.set(
                spacing(merged.len(), nodes)
                    .map_or_else(Fuse::terminated, |length| tokio::time::sleep(length).fuse()),
            );
            in_flight.push(write(&raft, merged, stamps.next()).await);
            continue;
        }
        tokio::select! {
            biased;
            Some((merged, outcome)) = in_flight.next() => {
                load.remove(items_in(&merged));
                answer(merged, outcome);
            }
            first = waiting.recv(), if open && room => match first {
                Some(first) => held_back = Some(first),
                None => open = false,
            },
            () = &mut pause => {}
            () = backlog.enough.notified(), if needed.is_some() && !room => {}
            // Waiting proposals still go to the Raft core, which knows the current leader.
            () = wanted.cancelled(), if !waiting.is_closed() => waiting.close(),
        }
    }
}

/// Adds the proposals behind `first`, up to the size of one entry.
fn merge(
    first: Waiting,
    waiting: &mut mpsc::Receiver<Waiting>,
    held_back: &mut Option<Waiting>,
    backlog: &Backlog,
) -> Vec<Waiting> {
    let mut items = first.items;
    let mut bytes = first.commands.len();
    let mut merged = vec![first];
    // The queue is bounded, and so are the items: every proposal weighs at least one.
    while let Ok(next) = waiting.try_recv() {
        items = items.saturating_add(next.items);
        bytes = bytes.saturating_add(next.commands.len());
        if items > BATCH_ITEMS_MAX || bytes > ENTRY_BYTES_MAX {
            *held_back = Some(next);
            break;
        }
        backlog.shrink(next.items);
        if !next.answer.is_closed() {
            merged.push(next);
        }
    }
    merged
}

/// Gives one entry to the Raft core. The returned future waits for the result.
async fn write(
    raft: &Raft,
    merged: Vec<Waiting>,
    now: Moment,
) -> impl Future<Output = Write> + Send + use<> {
    let (responder, outcome) =
        ProgressResponder::<TypeConfig, ClientWriteResult<TypeConfig>>::complete_only();
    let accepted = match Proposal::merge(now, merged.iter().map(|waiting| &waiting.commands)) {
        Ok(proposal) => {
            let accepted = raft.client_write_ff(proposal, Some(responder)).await;
            accepted.map_err(|fatal| ProposeError::Stopped { cause: fatal.to_string() })
        }
        Err(error) => Err(unwritable(error)),
    };
    async move {
        if let Err(error) = accepted {
            return (merged, Err(error));
        }
        let outcome = match outcome.await {
            Ok(Ok(written)) => Ok((position_of(written.log_id), written.data)),
            Ok(Err(error)) => Err(refused(error)),
            // The raft core ended with it. It had the entry, so the others may have it too.
            Err(_dropped) => Err(ProposeError::Timeout),
        };
        (merged, outcome)
    }
}

fn refused(error: ClientWriteError<TypeConfig>) -> ProposeError {
    match error {
        ClientWriteError::ForwardToLeader(forward) => not_leader(forward),
        // It was in the log of a leader that lost its office; whether it is committed is unknown.
        ClientWriteError::LogEntryDiscarded(_) => ProposeError::Timeout,
        other @ (ClientWriteError::ChangeMembershipError(_)
        | ClientWriteError::PreconditionFailed(_)) => {
            ProposeError::Stopped { cause: other.to_string() }
        }
    }
}

pub(super) fn not_leader(forward: ForwardToLeader<TypeConfig>) -> ProposeError {
    let ForwardToLeader { leader_id: _, leader_node, reason } = forward;
    let leader = match reason {
        ForwardReason::NotLeader => leader_node,
        // The next leader is not known yet: it has not started, or this leader has lost its followers.
        ForwardReason::LeadershipTransfer | ForwardReason::LeaseExpired => None,
    };
    ProposeError::NotLeader { leader }
}

/// Gives every caller its slice of the replies.
fn answer(merged: Vec<Waiting>, outcome: Result<(Position, Replies), ProposeError>) {
    let mut outcome = outcome.map(|(position, replies)| (position, replies.into_iter()));
    for waiting in merged {
        let wanted = waiting.count;
        let own = match &mut outcome {
            Ok((position, replies)) => {
                let replies: Vec<Result<Reply, Refusal>> = replies.by_ref().take(wanted).collect();
                if replies.len() == wanted {
                    Ok(Committed { position: *position, replies })
                } else {
                    // It is committed, and what became of it is not known.
                    tracing::error!(
                        wanted,
                        "the state machine returned fewer replies than it got commands"
                    );
                    Err(ProposeError::Timeout)
                }
            }
            Err(error) => Err(error.clone()),
        };
        // The caller may have given up.
        let _ = waiting.answer.send(own);
    }
}
