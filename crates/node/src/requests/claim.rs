//! Claims that wait for work, on the leader.
//!
//! All of them stand in one line, kept by one task. When work becomes ready, the task proposes
//! claims for as many waiters as there is work, in one batch: a thousand idle workers cost nothing
//! while there is nothing, and one item wakes one of them. The line is not replicated. A new leader
//! starts with an empty one, and the waiters come back.

mod known;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, AtomicUsize, Ordering};
use std::time::Duration;

use futures::future::{BoxFuture, Fuse, FusedFuture as _};
use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use known::Known;
use ringrift_consensus::{Committed, Consensus, ProposeError};
use ringrift_core::command::{Claim, Command, Refusal, Reply};
use ringrift_core::id::{NodeId, Position, QueueName};
use ringrift_core::machine::{Claimer, Machine};
use ringrift_core::queue::capability;
use ringrift_core::queue::item::Item;
use ringrift_wire::problem::Code;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::Requests;
use super::failure::{Failure, LEADERLESS_RETRY_SECONDS};
use super::session::SessionSlot;

/// Claims that wait at once. Each takes a few hundred bytes.
pub const WAITERS_MAX: usize = 16_384;
/// Claims that arrive at once, before the task has put them in line.
const ARRIVALS_MAX: usize = 1_024;
/// Claims in one batch; the next batch follows while this one is on its way.
const ROUND_CLAIMS_MAX: usize = 256;
/// Nodes whose warm programs are compared with their next items for one batch. Each costs a look at all kinds of work.
const WARM_ASKED_MAX: usize = 32;
/// Batches on their way at once.
const ROUNDS_MAX: usize = 4;
/// Ready items are shared among the nodes that wait. Some of these cannot run them, so a claim may always take this many.
/// Smaller shares of short tasks would cost more in requests than the tasks take.
const SHARE_MIN: u64 = 32;
/// Pause after a look that found ready work which fits nobody in line: a busy queue changes hundreds
/// of times a second, and readers hold up `apply`.
const FUTILE_PAUSE: Duration = Duration::from_millis(2);
/// Such a look asks about each wish, so the pause grows with their number. On a busy GPU cluster, each node has one.
const FUTILE_PAUSE_PER_WISH: Duration = Duration::from_micros(50);

/// The items that a claim got, and its place in the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Granted {
    pub position: Position,
    pub items: Vec<Arc<Item>>,
}

/// Why a claim brought nothing and waits no longer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unserved {
    /// The proposal failed. Only [`ProposeError::Timeout`] leaves the outcome unknown.
    Propose(ProposeError),
    /// The machine refused the claim.
    Refused(Refusal),
    /// Too many wait already.
    Crowded,
}

impl From<ProposeError> for Unserved {
    fn from(error: ProposeError) -> Self {
        Self::Propose(error)
    }
}

impl From<Unserved> for Failure {
    fn from(unserved: Unserved) -> Self {
        match unserved {
            Unserved::Propose(error) => error.into(),
            Unserved::Refused(refusal) => refusal.into(),
            Unserved::Crowded => {
                let text = format!("{WAITERS_MAX} claims wait for work already; retry later");
                Self::problem(Code::Unavailable, text).retry_after(LEADERLESS_RETRY_SECONDS)
            }
        }
    }
}

pub type Outcome = Result<Granted, Unserved>;

/// The handle that requests hold. Cheap to clone.
#[derive(Debug, Clone)]
pub struct ClaimQueue {
    arrivals: mpsc::Sender<Waiter>,
    waiting: Arc<AtomicUsize>,
    /// The nodes that claim, whether they wait or not.
    known: Known,
}

/// Counts one claim among those that wait, until it is dropped.
struct Counted<'a>(&'a AtomicUsize);

impl<'a> Counted<'a> {
    fn new(waiting: &'a AtomicUsize) -> Self {
        waiting.fetch_add(1, Ordering::Relaxed);
        Self(waiting)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// One claim in line. Whoever waited for it is gone when `answer` is closed.
#[derive(Debug)]
struct Waiter {
    claim: Claim,
    slot: SessionSlot,
    answer: oneshot::Sender<Outcome>,
    state: Arc<WaiterState>,
}

/// The state of a waiter. Both sides change it, so that no caller leaves while its claim is on its way: the
/// claim may take items, and no node would work on them.
#[derive(Debug, Default)]
struct WaiterState(AtomicU8);

impl WaiterState {
    const IN_LINE: u8 = 0;
    /// Its claim is on its way.
    const CHOSEN: u8 = 1;
    /// Its claim is on its way, and the wait has timed out. The caller waits for the claim's result anyway.
    const LEAVING: u8 = 2;
    /// Its time was over while it stood in line.
    const GONE: u8 = 3;

    fn change(&self, from: u8, to: u8) -> bool {
        self.0.compare_exchange(from, to, Ordering::AcqRel, Ordering::Acquire).is_ok()
    }

    /// Its claim goes on its way. False when it has gone.
    fn choose(&self) -> bool {
        self.change(Self::IN_LINE, Self::CHOSEN)
    }

    /// Its claim brought nothing. False when its time is over, too.
    fn back_in_line(&self) -> bool {
        self.change(Self::CHOSEN, Self::IN_LINE)
    }

    /// Its time is over. False when its claim is on its way.
    fn leave(&self) -> bool {
        // At most two rounds: what is chosen stays so or comes back, and then it goes.
        loop {
            if self.change(Self::IN_LINE, Self::GONE) {
                return true;
            }
            if self.change(Self::CHOSEN, Self::LEAVING) {
                return false;
            }
        }
    }

    fn is_on_its_way(&self) -> bool {
        matches!(self.0.load(Ordering::Acquire), Self::CHOSEN | Self::LEAVING)
    }
}

impl ClaimQueue {
    /// A queue and its task, which ends when consensus stops or the last handle is gone.
    pub fn new(consensus: Consensus) -> (Self, impl Future<Output = ()> + Send) {
        let (arrivals, arriving) = mpsc::channel(ARRIVALS_MAX);
        let waiting = Arc::default();
        let known = Known::default();
        (Self { arrivals, waiting, known }, serve(consensus, arriving))
    }

    /// A queue that serves no claim: for an agent that never leads.
    pub fn closed() -> Self {
        let (arrivals, _) = mpsc::channel(1);
        Self { arrivals, waiting: Arc::default(), known: Known::default() }
    }

    /// Remembers a node that claims, at this time of the monotonic clock.
    pub fn note(&self, claim: &Claim, now: Duration) {
        self.known.note(claim, now);
    }

    /// The nodes with this capability that have claimed, also if they are away for a moment.
    pub fn with_capability(&self, capability: &str, now: Duration) -> BTreeSet<NodeId> {
        self.known.with_capability(capability, now)
    }

    /// Claims that wait.
    pub fn waiting(&self) -> usize {
        self.waiting.load(Ordering::Relaxed)
    }

    /// Waits for work. Returns `None` when `wait` is over or the agent is `stopping`. If the claim is on its way
    /// then, its result is waited for. A claim of a session is made once, so it may bring no items before its time
    /// is over.
    pub async fn wait(
        &self,
        claim: Claim,
        slot: SessionSlot,
        wait: Duration,
        stopping: &CancellationToken,
    ) -> Option<Outcome> {
        let _counted = Counted::new(&self.waiting);
        let (answer, mut answered) = oneshot::channel();
        let state = Arc::new(WaiterState::default());
        let gone = || {
            let error = if state.is_on_its_way() {
                ProposeError::Timeout
            } else {
                ProposeError::NotLeader { leader: None }
            };
            Err(Unserved::Propose(error))
        };
        let waiter = Waiter { claim, slot, answer, state: Arc::clone(&state) };
        let waiting = async {
            if self.arrivals.send(waiter).await.is_err() {
                return gone();
            }
            (&mut answered).await.unwrap_or_else(|_dropped| gone())
        };
        let enough = async {
            tokio::select! {
                () = tokio::time::sleep(wait) => {}
                () = stopping.cancelled() => {}
            }
        };
        let outcome = tokio::select! {
            biased;
            outcome = waiting => return Some(outcome),
            () = enough => None,
        };
        if state.leave() {
            return outcome;
        }
        // Bounded by the patience of proposals.
        Some(answered.await.unwrap_or_else(|_dropped| gone()))
    }
}

/// Example: 120 items are ready, and two more nodes wait. A claim for 60 items gets 40.
fn share(limit: u32, ready: u64, others: usize) -> u32 {
    let part = (ready / (others as u64).saturating_add(1)).max(SHARE_MIN);
    limit.min(u32::try_from(part).unwrap_or(u32::MAX))
}

/// Takes what there is now.
pub async fn take(consensus: &Consensus, claim: Claim) -> Outcome {
    let committed = consensus.propose(vec![Command::Claim(claim)]).await?;
    let Committed { position, mut replies } = committed;
    granted(position, replies.pop())
}

fn granted(position: Position, reply: Option<Result<Reply, Refusal>>) -> Outcome {
    match reply {
        Some(Ok(Reply::Claimed(items))) => Ok(Granted { position, items }),
        Some(Err(refusal)) => Err(Unserved::Refused(refusal)),
        other => {
            // It is committed, and what it took is not known.
            tracing::error!(?other, "the state machine returned an unexpected reply to a claim");
            Err(Unserved::Propose(ProposeError::Timeout))
        }
    }
}

impl Requests {
    /// Takes work for a claim. When there is none, waits for some as long as asked, and returns no items
    /// after that time. In a session it may return no items sooner, when other claims were faster.
    pub async fn claim(
        &self,
        slot: SessionSlot,
        claim: Claim,
        wait: Duration,
    ) -> Result<Vec<Arc<Item>>, Failure> {
        self.admit_claimer(slot, &claim)?;
        let replica = self.replica()?;
        let must_wait = |machine: &Machine| !wait.is_zero() && machine.is_in_handover(&claim.node);
        let has_reply = |machine: &Machine| {
            machine.claimable(&claim) && !must_wait(machine) || slot.is_answered(machine)
        };
        // Idle workers must not fill the log with claims that can only bring nothing. But what was
        // acknowledged before, perhaps by a former leader, must be looked at.
        if !replica.read(has_reply) {
            replica.barrier().await?;
        }
        // A repeat gets what the first try got, even when nothing is claimable any more. The first try may
        // still be on its way, so a repeat that does not wait always goes through the log.
        let (is_due, ready) = replica.read(|machine| (has_reply(machine), machine.counts().ready));
        if is_due || (slot.is_some() && wait.is_zero()) {
            let limit = share(claim.limit, ready, self.claims.waiting());
            let now = Claim { limit, ..claim.clone() };
            let items = self.claim_now(slot, Command::Claim(now)).await?;
            // A number of a session is used up by its first reply.
            if !items.is_empty() || slot.is_some() {
                return Ok(items);
            }
        }
        if wait.is_zero() {
            return Ok(Vec::new());
        }
        let _place = self.place_to_wait()?;
        match self.claims.wait(claim.clone(), slot, wait, &self.stopping).await {
            Some(outcome) => Ok(outcome?.items),
            None if replica.read(|machine| slot.is_answered(machine)) => {
                self.claim_now(slot, Command::Claim(claim)).await
            }
            None => Ok(Vec::new()),
        }
    }

    /// The nodes that claim now. None when there are more than this agent remembers.
    pub fn claimers(&self, machine: &Machine) -> Arc<[Claimer]> {
        if self.consensus.as_ref().is_some_and(|it| !it.leadership().borrow().is_leader) {
            return self.learned_claimers.borrow().clone();
        }
        let lost = || self.gossip.failed();
        self.claims.known.all(machine, self.clock.monotonic(), lost)
    }

    /// Takes the item that was added with this key. Returns no item if it cannot be claimed, or does not suit the
    /// claimer.
    pub async fn claim_keyed(
        &self,
        slot: SessionSlot,
        claim: Claim,
        queue: &QueueName,
        key: &str,
    ) -> Result<Vec<Arc<Item>>, Failure> {
        self.admit_claimer(slot, &claim)?;
        let work_id = self.view(|machine| machine.keyed(queue, key).map(|item| item.id)).await?;
        let work_id = work_id.ok_or_else(|| {
            let text = format!("queue {queue} knows no item with the key {key:?}");
            Failure::problem(Code::WorkUnknown, text).at("key")
        })?;
        self.claim_now(slot, Command::ClaimItem { work_id, claim }).await
    }

    /// Checks the rights of the caller now, since another task proposes a claim that waits. Then it remembers the node.
    fn admit_claimer(&self, slot: SessionSlot, claim: &Claim) -> Result<(), Failure> {
        if let Some(caller) = super::caller::current() {
            self.check_rights(&caller, &[slot.wrap(Command::Claim(claim.clone()))])?;
        }
        self.claims.note(claim, self.clock.monotonic());
        Ok(())
    }

    async fn claim_now(
        &self,
        slot: SessionSlot,
        command: Command,
    ) -> Result<Vec<Arc<Item>>, Failure> {
        match self.commit_in(slot, command).await? {
            Reply::Claimed(items) => Ok(items),
            other => Err(Failure::unexpected(&other)),
        }
    }
}

/// A batch that came back: who was in it, and what it brought.
type Round = (Vec<Waiter>, Result<Committed, ProposeError>);

/// The parts of a claim that decide which work fits it. The machine is asked once for all claims that
/// are alike in them. A node with a known capacity is a part too, since only work that it has room for
/// fits its claims.
type Wish = (Option<NodeId>, BTreeSet<String>, BTreeMap<String, String>, BTreeSet<String>);

fn wish(claim: &Claim, machine: &Machine) -> Wish {
    let Claim { node, capabilities, labels, work_types, limit: _, lease: _ } = claim;
    let node = if machine.capacity(node).is_some() { Some(node.clone()) } else { None };
    (node, capabilities.clone(), labels.clone(), work_types.clone())
}

/// Those who wish the same, by arrival.
type Alike = VecDeque<(i64, Waiter)>;

/// Nodes that have the program of their next item come first, so that others need not start it. Then the order of arrival counts.
type Turn = (bool, i64);

/// The waiting claims, by wish and in order of arrival.
#[derive(Debug, Default)]
struct Line {
    wishes: BTreeMap<Wish, Alike>,
    length: usize,
    last: i64,
    /// Numbers of those who came back empty-handed: before everyone who has one.
    first: i64,
}

impl Line {
    fn push_back(&mut self, waiter: Waiter, machine: &Machine) {
        self.last = self.last.saturating_add(1);
        self.length = self.length.saturating_add(1);
        let number = self.last;
        self.wishes.entry(wish(&waiter.claim, machine)).or_default().push_back((number, waiter));
    }

    fn push_front(&mut self, waiter: Waiter, machine: &Machine) {
        self.first = self.first.saturating_sub(1);
        self.length = self.length.saturating_add(1);
        let number = self.first;
        self.wishes.entry(wish(&waiter.claim, machine)).or_default().push_front((number, waiter));
    }

    /// Forgets those who have gone.
    fn tidy(&mut self) {
        self.wishes.retain(|_, waiters| {
            waiters.retain(|(_, waiter)| !waiter.answer.is_closed());
            !waiters.is_empty()
        });
        self.length = self.wishes.values().map(VecDeque::len).sum();
    }

    fn drain(&mut self) -> impl Iterator<Item = Waiter> + use<> {
        std::mem::take(self).wishes.into_values().flatten().map(|(_, waiter)| waiter)
    }

    /// The waiters that a batch shall serve: as many as the ready items that are not promised may
    /// serve, in order of arrival. Nothing when there are no such items.
    fn choose(&mut self, machine: &Machine, promised: u64) -> Option<Vec<Waiter>> {
        let mut free = machine.counts().ready.checked_sub(promised).filter(|free| *free > 0)?;
        // Each with whether the machine was asked: only those whose turn comes are asked about, for
        // there may be as many wishes as nodes.
        let mut heads: BTreeMap<Turn, (bool, &mut Alike)> = BTreeMap::new();
        let mut warm_asked = 0..WARM_ASKED_MAX;
        let in_handover = machine.nodes_in_handover();
        for waiters in self.wishes.values_mut() {
            if let Some((number, Waiter { claim, .. })) = waiters.front()
                && !in_handover.contains_key(&claim.node)
            {
                let is_warm = claim.capabilities.iter().any(|word| capability::is_warm(word))
                    && warm_asked.next().is_some()
                    && machine.is_warm(claim);
                heads.insert((!is_warm, *number), (is_warm, waiters));
            }
        }
        let mut chosen = Vec::new();
        let mut taken = 0_usize;
        let ready = free;
        while free > 0
            && chosen.len() < ROUND_CLAIMS_MAX
            && let Some(((is_cold, _), (asked, waiters))) = heads.pop_first()
        {
            let fits = |waiter: &Waiter| asked || machine.claimable(&waiter.claim);
            let Some((_, mut waiter)) = waiters.pop_front_if(|(_, waiter)| fits(waiter)) else {
                continue;
            };
            waiter.claim.limit = share(waiter.claim.limit, ready, self.length.saturating_sub(1));
            taken = taken.saturating_add(1);
            if let Some((number, _)) = waiters.front() {
                heads.insert((is_cold, *number), (true, waiters));
            }
            // A claim whose caller has gone is skipped.
            if !waiter.answer.is_closed() && waiter.state.choose() {
                free = free.saturating_sub(u64::from(waiter.claim.limit));
                chosen.push(waiter);
            }
        }
        self.length = self.length.saturating_sub(taken);
        self.wishes.retain(|_, waiters| !waiters.is_empty());
        Some(chosen)
    }
}

/// The line and what is on its way for it.
struct ClaimServer {
    consensus: Consensus,
    line: Line,
    rounds: FuturesUnordered<BoxFuture<'static, Round>>,
    /// Items that the batches on their way may take.
    promised: u64,
}

async fn serve(consensus: Consensus, mut arriving: mpsc::Receiver<Waiter>) {
    let mut applied = consensus.applied();
    let mut leadership = consensus.leadership();
    let line = Line::default();
    let rounds = FuturesUnordered::new();
    let mut server = ClaimServer { consensus, line, rounds, promised: 0 };
    let mut arrived = Vec::new();
    let mut pause = std::pin::pin!(Fuse::<tokio::time::Sleep>::terminated());
    let mut is_look_due = false;
    // Ends with the last handle, or with consensus.
    loop {
        is_look_due |= tokio::select! {
            biased;
            () = &mut pause => false,
            Some((waiters, outcome)) = server.rounds.next() => {
                server.settle(waiters, outcome);
                true
            }
            taken = arriving.recv_many(&mut arrived, ARRIVALS_MAX) => {
                if taken == 0 {
                    return;
                }
                server.admit(arrived.drain(..));
                true
            }
            changed = leadership.changed() => {
                if changed.is_err() {
                    return;
                }
                false
            }
            changed = applied.changed(), if server.line.length > 0 && !is_look_due => {
                if changed.is_err() {
                    return;
                }
                true
            }
        };
        // An entry may have been applied just as another branch won, and no later one need follow.
        is_look_due |= applied.borrow_and_update().has_changed();
        let (leads, leader) = {
            let now = leadership.borrow_and_update();
            (now.is_leader, now.leader.clone())
        };
        if !leads {
            for Waiter { claim: _, slot: _, answer, state: _ } in server.line.drain() {
                let error = ProposeError::NotLeader { leader: leader.clone() };
                // The caller may have given up.
                let _ = answer.send(Err(Unserved::Propose(error)));
            }
        } else if pause.is_terminated() && std::mem::take(&mut is_look_due) && !server.look() {
            let wishes = u32::try_from(server.line.wishes.len()).unwrap_or(u32::MAX);
            pause.set(tokio::time::sleep(FUTILE_PAUSE.max(FUTILE_PAUSE_PER_WISH * wishes)).fuse());
        }
    }
}

impl ClaimServer {
    fn admit(&mut self, arrived: impl Iterator<Item = Waiter>) {
        for waiter in arrived {
            if self.line.length >= WAITERS_MAX {
                self.line.tidy();
            }
            if self.line.length < WAITERS_MAX {
                let line = &mut self.line;
                self.consensus.read(|machine| line.push_back(waiter, machine));
            } else {
                // The caller may have given up.
                let _ = waiter.answer.send(Err(Unserved::Crowded));
            }
        }
    }

    /// Proposes claims for as many waiters as there is work. False when there is work that fits none
    /// of those who wait.
    fn look(&mut self) -> bool {
        while self.rounds.len() < ROUNDS_MAX && self.line.length > 0 {
            let line = &mut self.line;
            let promised = self.promised;
            let Some(chosen) = self.consensus.read(|machine| line.choose(machine, promised)) else {
                return true;
            };
            if chosen.is_empty() {
                return false;
            }
            self.promised = self.promised.saturating_add(wanted(&chosen));
            let command = |it: &Waiter| it.slot.wrap(Command::Claim(it.claim.clone()));
            let commands = chosen.iter().map(command);
            let consensus = self.consensus.clone();
            let commands = commands.collect();
            self.rounds.push(Box::pin(async move { (chosen, consensus.propose(commands).await) }));
        }
        true
    }

    /// Hands out what a batch brought. Who went away empty-handed stands in front again.
    fn settle(&mut self, waiters: Vec<Waiter>, outcome: Result<Committed, ProposeError>) {
        self.promised = self.promised.saturating_sub(wanted(&waiters));
        let Committed { position, replies } = match outcome {
            Ok(committed) => committed,
            Err(error) => {
                for Waiter { claim: _, slot: _, answer, state: _ } in waiters {
                    let _ = answer.send(Err(Unserved::Propose(error.clone())));
                }
                return;
            }
        };
        for (waiter, reply) in waiters.into_iter().zip(replies).rev() {
            let granted = granted(position, Some(reply));
            if granted.as_ref().is_ok_and(|granted| granted.items.is_empty())
                && !waiter.slot.is_some()
                && waiter.state.back_in_line()
            {
                let line = &mut self.line;
                self.consensus.read(|machine| line.push_front(waiter, machine));
                continue;
            }
            // One whose connection has gone meanwhile holds the items until their lease ends.
            let _ = waiter.answer.send(granted);
        }
    }
}

fn wanted(waiters: &[Waiter]) -> u64 {
    waiters.iter().map(|waiter| u64::from(waiter.claim.limit)).sum()
}

#[cfg(test)]
mod tests;
