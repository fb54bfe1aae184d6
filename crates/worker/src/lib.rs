//! The worker: claims items from its own agent, runs them, renews its claims and reports the results.
//!
//! One task knows all items that this node holds. It claims items for free slots, starts a task for each
//! item or batch, and renews all claims with one heartbeat. It counts each lease from the moment before the claim or
//! heartbeat was sent, so by its own clock it knows how long a claim is certainly valid. It stops a process
//! before that time ends, so that no two nodes run one item at the same time. If this agent hangs, the
//! process's supervisor kills the process, since it knows that time too. A task with `on_disconnect: continue` gets an hour instead.

mod batch;
mod claim;
mod claimed;
mod completions;
mod config;
mod congestion;
pub mod curves;
mod data;
mod digests;
mod environment;
mod folders;
mod games;
pub mod gpus;
mod inheritance;
mod lease;
pub mod logs;
mod note;
mod overflow;
mod pins;
pub mod process;
mod process_tree;
mod renewal;
mod reply;
mod report;
mod sampler;
mod secrets;
mod shutdown;
mod slots;
mod spool;
mod starts;
mod stops;
mod sweep;
mod task;
mod threads;
pub mod usage;
mod user;
mod warm;
mod workspace;

use std::collections::{BTreeMap, HashMap};
use std::future::Future;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use batch::BatchEnd;
use claim::{Claims, SentClaim, open_session, pause};
use claimed::{ClaimedItem, id_and_token};
pub use config::{AgentEnd, PodConfig, StandIn, WorkerConfig};
pub use data::{Input, InputError, TaskData};
use folders::Folders;
use futures::future::BoxFuture;
use inheritance::Inheritance;
use lease::{Holding, Lease, Timing};
use process::{CheckpointRoot, Interruption, Successor, Supervisors};
use renewal::Contact;
use report::Reporter;
use ringrift_client::{Client, ClientError};
use ringrift_spec::id::WorkId;
use ringrift_spec::limits;
use ringrift_system::clock::Clock;
use ringrift_wire::doctor::NODE_LABEL;
use ringrift_wire::work;
use sampler::Sampler;
pub use shutdown::SHUTDOWN_MAX;
use slots::Slots;
use spool::Spool;
use starts::PendingStarts;
use sweep::Sweeper;
use task::Runners;
use tokio::task::{AbortHandle, Id, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use usage::{Metering, UsageReporter};
pub use user::OtherUser;

/// First and longest time between two claims that bring no item at once: another node was faster, or the agent does not
/// wait.
const CLAIM_EMPTY_FIRST: Duration = Duration::from_millis(10);
const CLAIM_EMPTY_MAX: Duration = Duration::from_millis(250);
/// First and longest pause after a claim that failed.
const CLAIM_RETRY_FIRST: Duration = Duration::from_millis(100);
const CLAIM_RETRY_MAX: Duration = Duration::from_secs(2);
/// Pause without claims after this node had no resources to start an item. Meanwhile other nodes take
/// items, and this node may get free resources again.
const EXHAUSTED_PAUSE: Duration = Duration::from_secs(5);
/// Longest sleep of the loop, so that a lost wake-up could never stop it.
const SLEEP_MAX: Duration = Duration::from_secs(1);

/// Why a worker could not begin.
#[derive(Debug, thiserror::Error)]
pub enum WorkerError {
    /// The spool directory cannot be used.
    #[error("cannot use the spool directory {path}: {cause}")]
    Spool {
        /// The directory.
        path: PathBuf,
        /// The error of the operating system.
        cause: std::io::Error,
    },
}

/// Works until `cancel` is cancelled: then stops every process, gives its items back, and returns
/// within [`SHUTDOWN_MAX`]. The client's own timeout must be longer than a claim's wait of ten seconds.
///
/// # Errors
/// See [`WorkerError`]; before anything is claimed.
pub fn run(
    config: WorkerConfig,
    client: Client,
    clock: Clock,
    cancel: CancellationToken,
) -> BoxFuture<'static, Result<(), WorkerError>> {
    Box::pin(async move {
        let path = config.spool_dir.clone();
        let spool = |cause| WorkerError::Spool { path: path.clone(), cause };
        let (opened, leftover) = Spool::open(path.clone()).await.map_err(spool)?;
        if config.task_user.is_some() {
            opened.let_users_through().map_err(spool)?;
        }
        let (successor, had_another) = Successor::open(opened.root()).map_err(spool)?;
        let outlives = !config.restarts_within.is_zero();
        let next = outlives.then(|| (opened.root().to_owned(), config.restarts_within));
        let mut supervisors =
            Supervisors::new(next, usize::try_from(config.slots).unwrap_or(usize::MAX));
        supervisors.is_tethered = config.end.is_tethered;
        let owner = config.task_user.as_ref().map(|user| (user.numbers.uid, user.numbers.gid));
        opened.allow_result_files(owner).map_err(spool)?;
        let checkpoints = CheckpointRoot::open(
            opened.root().join("checkpoints"),
            opened.trash(),
            owner,
            outlives,
        );
        supervisors.checkpoints = Some(checkpoints.map_err(spool)?);
        if let Some(limit_mib) = config.pod.as_ref().and_then(|pod| pod.memory_limit_mib) {
            supervisors.watch_pod_memory(limit_mib, opened.suspect_path());
        }
        if let Some(directory) = config.pod.as_ref().and_then(|pod| pod.shared_memory.clone()) {
            supervisors.own_shared_memory(directory);
        }
        let lease = Timing::of(config.lease).lease();
        let (inheritance, rests_until) =
            Inheritance::new(successor, had_another, leftover, clock.since_boot(), lease);
        let worker =
            Worker::new(config, client, clock, opened, supervisors, inheritance, rests_until);
        worker.work(cancel).await;
        Ok(())
    })
}

/// The result of a task of the worker.
enum TaskOutput {
    /// A session for claims, or none.
    Opened(Result<String, ClientError>),
    /// Items, or none, or an error.
    Claimed { ask: SentClaim, reply: Result<Vec<work::WorkItem>, ClientError> },
    /// The items of the last claim were given back, and the session is closed.
    Closed,
    /// The reply to a heartbeat that was sent at this time.
    Renewed { sent: Duration, length: Duration, reply: Option<work::Renewed> },
    /// The reply to a request for cancelled items.
    Stops(Result<work::Stops, ClientError>),
    /// This node no longer holds the items of the task.
    Ended(task::ItemEnd),
    /// A batch has left its slot.
    BatchOver(BatchEnd),
}

struct Worker {
    config: WorkerConfig,
    timing: Timing,
    runners: Arc<Runners>,
    reporter: Reporter,
    folders: Folders,
    inheritance: Inheritance,
    /// An attempt that filled the pod, and whose claim was lost before that could be reported.
    overflow: Option<note::Note>,
    slots: Slots,
    client: Client,
    clock: Clock,
    spool: Spool,
    held: BTreeMap<WorkId, Lease>,
    /// No attempt must be stopped for its lease before this time.
    expires_at: Duration,
    tasks: JoinSet<TaskOutput>,
    /// The held items of each task that runs, reports or gives back some.
    items: HashMap<Id, Vec<WorkId>>,
    /// The same for batches that wait for a slot or have one.
    batches: HashMap<Id, Vec<WorkId>>,
    /// Whether the last claim brought fewer items than it asked for.
    is_work_scarce: bool,
    claims: Claims,
    /// The request for a session or for items, and at last what closes the session.
    claiming: Option<AbortHandle>,
    is_closing: bool,
    claim_at: Duration,
    /// No claims before, since this node has no room.
    rests_until: Duration,
    /// Claims in a row that failed.
    claim_failures: u32,
    /// Claims in a row that brought no item and did not wait for one.
    empty_claims: u32,
    renewing: Option<AbortHandle>,
    renew_at: Duration,
    contact: Contact,
    /// Whether a task was evicted because the machine is about to go away.
    is_machine_ending: bool,
    asking_for_stops: Option<AbortHandle>,
    stops_at: Duration,
    sweeper: Sweeper,
}

impl Worker {
    fn new(
        mut config: WorkerConfig,
        client: Client,
        clock: Clock,
        spool: Spool,
        supervisors: Supervisors,
        inheritance: Inheritance,
        rests_until: Duration,
    ) -> Self {
        // One heartbeat must be able to name all held items.
        let most = u32::try_from(limits::HEARTBEAT_CLAIMS_MAX).unwrap_or(u32::MAX);
        config.slots = config.slots.min(most);
        if config.labels.len() < limits::NEEDS_MAX {
            config.labels.insert(NODE_LABEL.to_owned(), config.node_id.to_string());
        }
        let timing = Timing::of(config.lease);
        let environment = config.environment();
        let folders = Folders::new(config.secrets_dir.clone());
        let runners = Runners::new(&config, environment, &spool, folders.clone(), supervisors);
        let (starts, sender) = PendingStarts::new();
        let reporter =
            Reporter::new(client.clone(), &config.node_id, clock, timing, spool.clone(), sender);
        Self {
            timing,
            runners: Arc::new(runners),
            reporter,
            folders,
            inheritance,
            overflow: None,
            slots: Slots::new(config.slots),
            client,
            clock,
            sweeper: Sweeper::new(spool.root(), config.disk_limit),
            spool,
            held: BTreeMap::new(),
            expires_at: Duration::ZERO,
            tasks: JoinSet::new(),
            items: HashMap::new(),
            batches: HashMap::new(),
            is_work_scarce: true,
            claims: Claims::default(),
            claiming: None,
            is_closing: false,
            claim_at: Duration::ZERO,
            rests_until,
            claim_failures: 0,
            empty_claims: 0,
            renewing: None,
            renew_at: Duration::ZERO,
            contact: Contact::new(timing, clock.since_boot(), starts),
            is_machine_ending: false,
            asking_for_stops: None,
            stops_at: Duration::ZERO,
            config,
        }
    }

    async fn work(mut self, cancel: CancellationToken) {
        let leftover = self.reporter.clone();
        let leftover = tokio::spawn(async move { leftover.report_leftover().await });
        let runners = Arc::clone(&self.runners);
        let clock = self.clock;
        let limit = self.config.disk_limit;
        let sweeping =
            tokio::spawn(async move { runners.workspaces.keep_bounded(clock, limit).await });
        let runners = Arc::clone(&self.runners);
        let client = self.client.clone();
        let tending = tokio::spawn(async move {
            runners.warm.tend_residents(&runners.supervisors, &client, clock).await
        });
        let supervisors = self.runners.supervisors.clone();
        let Metering { price, load_command } = self.config.metering.clone();
        let meter = supervisors.meter.clone();
        let mut usage =
            UsageReporter::new(meter, self.client.clone(), clock, &self.config.node_id, price);
        let spool = self.spool.root().to_owned();
        let access = self.config.gpu_access.clone();
        let sampling =
            tokio::spawn(Sampler::new(supervisors, spool, load_command, access, clock).run());
        tokio::select! {
            biased;
            () = Box::pin(self.work_until(&cancel)) => {}
            () = usage.run() => {}
        }
        self.config.idle_since.send_replace(Some(self.clock.monotonic()));
        leftover.abort();
        sweeping.abort();
        tending.abort();
        sampling.abort();
        usage.finish(!self.has_successor()).await;
        // Dropping the tasks that are left kills what they still run.
        tracing::info!(abandoned = self.held.len(), "worker stopped");
    }

    /// Claims and runs items until it is cancelled, and then ends those that it holds.
    async fn work_until(&mut self, cancel: &CancellationToken) {
        cancel.run_until_cancelled(self.report_overflow()).await;
        while !cancel.is_cancelled() {
            if self.config.idle_since.borrow().is_some() != self.held.is_empty() {
                self.config
                    .idle_since
                    .send_replace(self.held.is_empty().then(|| self.clock.monotonic()));
            }
            self.add_slots_for_gpus();
            self.claim_if_free();
            self.turn(cancel.cancelled()).await;
        }
        self.shut_down().await;
    }

    /// Waits for one thing to happen and deals with it, or with all tasks that have ended.
    async fn turn(&mut self, stop: impl Future<Output = ()>) {
        self.notice_pause();
        self.stop_expiring();
        self.renew_if_due();
        self.ask_for_stops();
        self.clear_leftover();
        // While a new agent rests, programs of the one before may still return.
        if self.clock.since_boot() >= self.rests_until {
            self.sweeper.sweep_if_due(self.clock, self.held.keys().copied());
        }
        let pause = self.pause();
        tokio::select! {
            () = stop => {}
            () = self.slots.freed() => {}
            Some(()) = self.contact.starts.gather(self.held.len()), if self.renewing.is_none() => self.renew_at = Duration::ZERO,
            returned = self.inheritance.next() => self.inherit(returned),
            Some(ended) = self.tasks.join_next_with_id() => {
                self.settle(ended);
                // Hundreds of items end together, and each turn sets a timer.
                for _ in 0..self.tasks.len() {
                    let Some(ended) = self.tasks.try_join_next_with_id() else { break };
                    self.settle(ended);
                }
            }
            () = tokio::time::sleep(pause) => {}
        }
    }

    fn pause(&self) -> Duration {
        let now = self.clock.since_boot();
        let claim_at = self.claim_at.max(self.rests_until);
        let claim = self.claiming.is_none().then_some(claim_at).filter(|at| *at > now);
        let renew = (self.renewing.is_none() && !self.held.is_empty()).then_some(self.renew_at);
        let expiring = (!self.held.is_empty()).then_some(self.expires_at);
        let first = [claim, renew, expiring].into_iter().flatten().min();
        first.map_or(SLEEP_MAX, |at| at.saturating_sub(now)).min(SLEEP_MAX)
    }

    fn add_slots_for_gpus(&mut self) {
        let gpus = self.config.gpu_access.borrow().as_ref().map_or(0, |access| access.count);
        while self.config.has_slot_per_gpu && (self.config.slots as usize) < gpus {
            self.config.slots += 1;
            self.slots.add_one();
            self.runners.supervisors.add_slot();
        }
    }

    fn claim_if_free(&mut self) {
        // Items whose result is on its way are held too.
        let room = limits::HEARTBEAT_CLAIMS_MAX.saturating_sub(self.held.len());
        let room = room.min(self.contact.window.room(self.held.len()));
        let wanted = self.slots.wanted().min(u32::try_from(room).unwrap_or(u32::MAX));
        let now = self.clock.since_boot();
        if wanted == 0 || self.claiming.is_some() || now < self.claim_at.max(self.rests_until) {
            return;
        }
        if self.is_machine_ending || self.may_have_lapsed_claims(now) {
            return;
        }
        let most = u32::try_from(limits::CLAIM_ITEMS_MAX).unwrap_or(u32::MAX);
        let is_busy = !self.held.is_empty();
        let wait = self.timing.claim_wait().min(self.slots.patience());
        let claim = work::Claim {
            node_id: self.config.node_id.to_string(),
            capabilities: self.runners.warm.beside(&self.config.capabilities, is_busy, now),
            labels: self.config.labels.clone(),
            work_types: self.runners.work_types(),
            max_items: wanted.min(most),
            lease_seconds: self.timing.lease().as_secs_f64(),
            wait_seconds: wait.as_secs_f64(),
            key: None,
            queue: None,
        };
        let client = self.client.clone();
        if self.claims.lacks_session(now) {
            let opening = async move { TaskOutput::Opened(open_session(client).await) };
            self.claiming = Some(self.tasks.spawn(opening));
            return;
        }
        let ask = self.claims.next(now, self.timing, claim);
        let folders = self.folders.clone();
        self.claiming = Some(self.tasks.spawn(async move {
            let ask = ask.without(folders.words(now).await);
            let reply = ask.send(&client).await;
            TaskOutput::Claimed { ask, reply }
        }));
    }

    fn settle(&mut self, ended: Result<(Id, TaskOutput), JoinError>) {
        match ended {
            // The closing task asks for this result again.
            Ok((_, TaskOutput::Opened(_) | TaskOutput::Claimed { .. })) if self.is_closing => {}
            Ok((_, TaskOutput::Opened(reply))) => {
                self.claiming = None;
                if !self.claims.opened(self.clock.since_boot(), reply) {
                    self.retry_claim();
                }
            }
            Ok((_, TaskOutput::Claimed { ask, reply })) => self.settle_claim(&ask, reply),
            Ok((_, TaskOutput::Closed)) => self.claiming = None,
            Ok((_, TaskOutput::Renewed { sent, length, reply })) => {
                self.settle_renewal(sent, length, reply)
            }
            Ok((_, TaskOutput::Stops(reply))) => self.settle_stops(reply),
            Ok((id, TaskOutput::BatchOver(end))) => self.settle_batch(id, end),
            Ok((id, TaskOutput::Ended(end))) => {
                if end == task::ItemEnd::NodeExhausted {
                    self.rests_until = self.clock.since_boot().saturating_add(EXHAUSTED_PAUSE);
                }
                self.settle_items(id);
            }
            Err(error) => {
                // A claim that was aborted, or a fault of this program: the item is handed to
                // another by the end of its lease.
                if error.is_panic() {
                    tracing::error!(%error, "a task of the worker failed");
                }
                let is_other = |task: &AbortHandle| task.id() != error.id();
                self.claiming = self.claiming.take().filter(is_other);
                self.renewing = self.renewing.take().filter(is_other);
                self.asking_for_stops = self.asking_for_stops.take().filter(is_other);
                self.settle_items(error.id());
            }
        }
    }

    fn settle_items(&mut self, id: Id) {
        for work_id in
            self.items.remove(&id).or_else(|| self.batches.remove(&id)).unwrap_or_default()
        {
            self.held.remove(&work_id);
            self.sweeper.note_end_of_attempt();
        }
    }

    fn settle_claim(&mut self, ask: &SentClaim, reply: Result<Vec<work::WorkItem>, ClientError>) {
        let sent = ask.sent;
        self.claiming = None;
        self.claims.settle(&reply);
        let now = self.clock.since_boot();
        let mut items = match reply {
            Ok(items) => items,
            Err(error) => {
                tracing::debug!(%error, "claim failed; will try again");
                return self.retry_claim();
            }
        };
        if now > sent.saturating_add(self.timing.claim_wait() + self.timing.renew_period()) {
            self.note_outage();
        }
        self.claim_failures = 0;
        self.contact.window.note_claim(now.saturating_sub(sent));
        self.is_work_scarce = !ask.is_filled_by(items.len());
        let is_early = items.is_empty() && now < sent.saturating_add(CLAIM_EMPTY_MAX);
        if items.is_empty() && !is_early {
            self.slots.forget();
        }
        self.empty_claims = if is_early { self.empty_claims.saturating_add(1) } else { 0 };
        self.claim_at = match self.empty_claims {
            0 => now,
            empty => sent.saturating_add(pause(empty, CLAIM_EMPTY_FIRST, CLAIM_EMPTY_MAX)),
        };
        let kept = self.slots.count_to_keep(items.iter().map(|item| item.work_type.as_str()));
        items.drain(kept..).for_each(|item| self.give_back(sent, &item));
        items.iter().for_each(|item| self.runners.warm.note(item, None, now));
        let has_deferred = items.iter().any(|item| self.deferral(item).is_some());
        let size = if has_deferred { 1 } else { self.slots.batch_size(items.len()) };
        for batch in batch::divide(ClaimedItem::all(items), size) {
            match <[_; 1]>::try_from(batch) {
                Ok([item]) => self.start(sent, item.whole()),
                Err(several) => self.start_batch(sent, several),
            }
        }
    }

    fn retry_claim(&mut self) {
        self.note_outage();
        self.claim_failures = self.claim_failures.saturating_add(1);
        let pause = pause(self.claim_failures, CLAIM_RETRY_FIRST, CLAIM_RETRY_MAX);
        self.claim_at = self.clock.since_boot().saturating_add(reply::with_jitter(pause));
    }

    fn start(&mut self, sent: Duration, item: work::WorkItem) {
        let Some((work_id, holding)) = self.accept(sent, &item, Interruption::of(&item.config))
        else {
            return;
        };
        let deferral = self.deferral(&item);
        let place = self.slots.take_place(&item.work_type);
        self.attend(vec![work_id], |runners, reporter| async move {
            if let Some(wait) = deferral
                && let Ok(cause) = tokio::time::timeout(wait, holding.stopped()).await
            {
                task::give_up(work_id, &holding, cause, &reporter).await;
                return task::ItemEnd::Settled;
            }
            task::carry_out(work_id, item, place, holding, &runners, &reporter).await
        });
    }

    /// Gives a claimed item back without holding it.
    fn give_back(&mut self, sent: Duration, item: &work::WorkItem) {
        let Some((work_id, token)) = id_and_token(item) else { return };
        let until = sent.saturating_add(self.timing.lease());
        self.attend(Vec::new(), |_runners, reporter| async move {
            reporter.release(work_id, &token, until).await;
            task::ItemEnd::Settled
        });
    }

    /// Holds a claimed item; `None` if this node cannot hold it.
    fn accept(
        &mut self,
        sent: Duration,
        item: &work::WorkItem,
        interruption: Interruption,
    ) -> Option<(WorkId, Holding)> {
        if self.fail_if_overflowed(sent, item) {
            return None;
        }
        let (work_id, token) = id_and_token(item)?;
        self.plan_first_renewal(sent);
        if !self.held.contains_key(&work_id) {
            return Some((work_id, self.hold(work_id, token, sent, interruption)));
        }
        // It was given back a moment ago, and came again before that was done here.
        self.give_back(sent, item);
        None
    }

    /// Holds an item under a lease that counts from `sent`. A task must [attend](Self::attend) to it.
    fn hold(
        &mut self,
        work_id: WorkId,
        token: String,
        sent: Duration,
        interruption: Interruption,
    ) -> Holding {
        let (mut lease, holding) =
            Lease::new(token, sent, self.clock.since_boot(), self.timing, interruption);
        lease.evict_at = self.eviction_time(interruption).unwrap_or(Duration::MAX);
        self.expires_at =
            lease.stop_at().unwrap_or_default().min(lease.evict_at).min(self.expires_at);
        self.held.insert(work_id, lease);
        holding
    }

    /// Starts the task that deals with these items. They are held until it ends.
    fn attend<F: Future<Output = task::ItemEnd> + Send + 'static>(
        &mut self,
        work_ids: Vec<WorkId>,
        task: impl FnOnce(Arc<Runners>, Reporter) -> F,
    ) {
        // It is large, and would be copied several times on its way into the task.
        let task = Box::pin(task(Arc::clone(&self.runners), self.reporter.clone()));
        let id = self.tasks.spawn(async move { TaskOutput::Ended(task.await) }).id();
        self.items.insert(id, work_ids);
    }
}
