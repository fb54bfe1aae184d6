//! Waiting for a lock, on the leader.
//!
//! The line itself is replicated; a request that waits only watches the log until its owner stands in
//! line no longer, and asks again. So nobody is told that it holds a lock but by an entry, and the
//! machine knows whom a request whose caller has gone may take it from. When leadership goes, the
//! request goes to the new leader, where its owner has kept its place.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ringrift_core::command::{Command, Reply};
use ringrift_core::id::{LockName, Token};
use ringrift_core::machine::Machine;
use ringrift_core::queue::lock::RequestId;
use ringrift_core::time::{Moment, Span};
use ringrift_wire::problem::Code;

use super::Requests;
use super::failure::Failure;

/// Times that one request asks: for a place in line, and for the lock when its turn has come. It loses
/// its place when another request of the same owner gives up, and two that do so in turn must not go on
/// for ever.
const ASKS_MAX: u32 = 8;

/// A request for a lock.
#[derive(Debug, Clone)]
pub struct LockRequest {
    pub name: LockName,
    pub owner: String,
    pub ttl: Span,
    /// The request.
    pub asker: RequestId,
}

/// The token of a lock that is held, and when it frees itself.
type Held = (Token, Moment);

impl LockRequest {
    fn acquire(&self, wait: Option<Span>) -> Command {
        let Self { name, owner, ttl, asker } = self.clone();
        Command::LockAcquire { name, owner, ttl, wait, asker }
    }

    fn leave(&self, asker: Option<RequestId>) -> Command {
        Command::LockLeave { name: self.name.clone(), owner: self.owner.clone(), asker }
    }

    fn is_in_line(&self, machine: &Machine) -> bool {
        let lock = machine.lock(&self.name);
        lock.is_some_and(|lock| lock.waiters.iter().any(|waiter| waiter.owner == self.owner))
    }
}

/// Why a request waits no longer.
enum End {
    /// The owner is no longer in line: its turn has come, or it lost its place.
    Out,
    /// It has waited as long as it wanted to.
    Late,
}

/// Requests in line here, by lock and owner: bounded as all requests in progress are.
#[derive(Debug)]
pub struct LockWaits {
    /// Begins anywhere, so that no two agents have the same at a time.
    next_asker: AtomicU64,
    waiting: Mutex<BTreeMap<(LockName, String), usize>>,
}

impl LockWaits {
    pub fn new(chance: u64) -> Self {
        Self { next_asker: AtomicU64::new(chance), waiting: Mutex::default() }
    }

    /// Tells one request from all others.
    pub fn asker(&self) -> RequestId {
        RequestId(self.next_asker.fetch_add(1, Ordering::Relaxed))
    }

    fn begin(&self, request: &LockRequest) {
        *self.lock().entry((request.name.clone(), request.owner.clone())).or_default() += 1;
    }

    /// Returns whether it was the last request of its owner.
    fn end(&self, request: &LockRequest) -> bool {
        let mut waits = self.lock();
        let of_owner = (request.name.clone(), request.owner.clone());
        if let Some(count) = waits.get_mut(&of_owner).filter(|count| **count > 1) {
            *count -= 1;
            return false;
        }
        waits.remove(&of_owner);
        true
    }

    /// Whether no other request of this owner waits.
    fn is_alone(&self, request: &LockRequest) -> bool {
        self.lock()
            .get(&(request.name.clone(), request.owner.clone()))
            .is_none_or(|count| *count <= 1)
    }

    // No code panics while it is held.
    fn lock(&self) -> MutexGuard<'_, BTreeMap<(LockName, String), usize>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A request in line. When its caller goes away, and it is dropped before it ended, the owner leaves
/// the line, unless it has asked again meanwhile. A lock that it was just granted is given back, also
/// when the entry that does so is still on its way: proposals keep their order.
struct PlaceInLine {
    requests: Arc<Requests>,
    request: LockRequest,
    ended: bool,
}

impl PlaceInLine {
    fn new(requests: &Arc<Requests>, request: LockRequest) -> Self {
        requests.locks.begin(&request);
        Self { requests: Arc::clone(requests), request, ended: false }
    }
}

impl Drop for PlaceInLine {
    fn drop(&mut self) {
        let last = self.requests.locks.end(&self.request);
        if self.ended || !last {
            return;
        }
        let requests = Arc::clone(&self.requests);
        let leave = self.request.leave(Some(self.request.asker));
        // When that fails, the wait ends by itself at its time, and so does the hold.
        tokio::spawn(async move { requests.commit(leave).await.map(drop) });
    }
}

/// Takes a lock, waiting for it as long as asked.
pub async fn take(
    requests: &Arc<Requests>,
    request: LockRequest,
    wait: Duration,
) -> Result<Held, Failure> {
    if wait.is_zero() {
        return locked(requests.commit(request.acquire(None)).await?);
    }
    let _waiting = match requests.place_to_wait() {
        Ok(waiting) => waiting,
        Err(full) => {
            // Only a lock that another owner holds is waited for.
            let taken = requests.commit(request.acquire(None)).await.and_then(locked);
            return taken.map_err(|failure| if is_held(&failure) { full } else { failure });
        }
    };
    let mut place = PlaceInLine::new(requests, request);
    let outcome = wait_for(requests, &place.request, wait).await;
    place.ended = !leaves(&outcome);
    outcome
}

fn is_held(failure: &Failure) -> bool {
    matches!(failure, Failure::Problem(problem) if problem.code == Code::LockHeld)
}

/// Whether the owner must be taken out of the line: nobody knows whether it stands there or was granted
/// the lock, and no request watches any more.
fn leaves(outcome: &Result<Held, Failure>) -> bool {
    match outcome {
        Ok(_) | Err(Failure::NotLeader) => false,
        Err(Failure::Problem(problem)) => problem.code == Code::CommitTimeout,
    }
}

async fn wait_for(
    requests: &Requests,
    request: &LockRequest,
    wait: Duration,
) -> Result<Held, Failure> {
    let begun = requests.clock.monotonic();
    for _ in 0..ASKS_MAX {
        let left = wait.saturating_sub(requests.clock.monotonic().saturating_sub(begun));
        let span = Span::from(left);
        if span == Span::default() {
            break;
        }
        match requests.commit(request.acquire(Some(span))).await? {
            Reply::LockQueued { .. } => {}
            reply => return locked(reply),
        }
        match watch(requests, request, left).await? {
            End::Out => {}
            End::Late => break,
        }
    }
    if !requests.locks.is_alone(request) {
        return locked(requests.commit(request.acquire(None)).await?);
    }
    // In one step: what was granted before it is answered, and nothing can be granted after it.
    locked(requests.commit_all(vec![request.acquire(None), request.leave(None)]).await?)
}

/// Looks at the machine whenever a line has moved, until the wait has an end.
async fn watch(requests: &Requests, request: &LockRequest, left: Duration) -> Result<End, Failure> {
    let replica = requests.replica()?;
    let mut lines = replica.lines_moved();
    let mut leadership = replica.leadership();
    let late = tokio::time::sleep(left);
    tokio::pin!(late);
    // Ends with the wait.
    loop {
        lines.borrow_and_update();
        if !leadership.borrow_and_update().is_leader {
            return Err(Failure::NotLeader);
        }
        if !replica.read(|machine| request.is_in_line(machine)) {
            return Ok(End::Out);
        }
        let there = tokio::select! {
            changed = lines.changed() => changed.is_ok(),
            changed = leadership.changed() => changed.is_ok(),
            () = &mut late => return Ok(End::Late),
            () = requests.stopping.cancelled() => false,
        };
        if !there {
            return Err(stopping(request));
        }
    }
}

fn stopping(request: &LockRequest) -> Failure {
    let LockRequest { name, owner, ttl: _, asker: _ } = request;
    let text = format!(
        "the agent is stopping; {owner} keeps its place before lock {name} if it asks again"
    );
    Failure::problem(Code::Unavailable, text).retry_after(1)
}

fn locked(reply: Reply) -> Result<Held, Failure> {
    match reply {
        Reply::Locked { token, expires } => Ok((token, expires)),
        other => Err(Failure::unexpected(&other)),
    }
}
