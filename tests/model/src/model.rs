//! A second opinion: the rules of the machine once more, as simply as they can be said. Lists and
//! linear scans, no index, no code of the machine; only the types of commands are shared.

mod access;
mod admission;
mod answer;
mod arrays;
mod checkpoints;
mod claims;
mod clock;
mod cluster;
mod data;
mod declines;
mod events;
mod jobs;
mod lapses;
mod locks;
mod loops;
mod namespaces;
mod notify;
mod pairs;
mod provenance;
mod reservations;
mod runs;
mod sessions;
mod sharing;
mod stops;
mod tenants;
mod usage;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::command::{Batch, Command, Command as C, WorkResult};
use ringrift_core::event::Event;
use ringrift_core::id::{CallerName, NodeId, Position, RunId, Token, WorkId};
use ringrift_core::machine::Bounds;
use ringrift_core::notify::Deliveries;
use ringrift_core::queue::artifact::LogCopy;
use ringrift_core::queue::drain::DrainRequest;
use ringrift_core::queue::item::{Cause, NewItem, Origin, Payload, Status};
use ringrift_core::queue::resources::{Capacity, ReportedBy};
use ringrift_core::run::{RunOutcome, RunSpec};

use self::admission::bytes;
use self::sessions::Sessions;
use self::stops::Stop;
use self::tenants::{Lane, Room};

const INVALID: Answer = Answer::Refused("Invalid");

/// A reply without its texts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Answer {
    Enqueued(Vec<(u64, bool)>),
    /// Number, token, deadline, attempts, deliveries.
    Claimed(Vec<(u64, Token, u64, u32, u32)>),
    Renewed(u32, Vec<u64>),
    RetryAt(Option<u64>),
    Locked(Token, u64),
    Queued(u32, u64),
    Run(bool),
    Retried(u32),
    Ticked(u32),
    Completed(Vec<(u64, bool)>),
    Session(u64),
    Done,
    Refused(&'static str),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Standing {
    Waiting {
        until: u64,
    },
    /// For whom it waits, and whether only their completion will do.
    Behind(BTreeMap<u64, bool>),
    Open {
        since: u64,
    },
    Held {
        node: String,
        token: Token,
        deadline: u64,
        started: Option<u64>,
        room: Room,
    },
    Done {
        token: Token,
        /// The follow-up items.
        then: Vec<(u64, bool)>,
    },
    Dead,
    Cancelled,
    /// Cancelled with its array before it had a record.
    Gone,
}

#[derive(Debug, Clone)]
pub(super) struct Row {
    pub(super) id: u64,
    request: NewItem,
    pub(super) standing: Standing,
    attempts: u32,
    deliveries: u32,
    claims_lost: u32,
    created: u64,
    /// Its dependencies, and whether each must succeed.
    awaited: Vec<(u64, bool)>,
    /// False while it is one of many of an array.
    recorded: bool,
    pub(super) past: Past,
}

/// The traces of earlier claims.
#[derive(Debug, Clone, Default)]
pub(super) struct Past {
    /// The last holder.
    node: Option<String>,
    /// For the copy of a pair, the node of its first item.
    avoids: Option<String>,
    pub(super) starts: u32,
    pub(super) logs: Vec<LogCopy>,
}

impl Row {
    fn unfinished(&self) -> bool {
        use Standing::{Behind, Held, Open, Waiting};
        matches!(self.standing, Waiting { .. } | Behind(_) | Open { .. } | Held { .. })
    }

    fn is_held(&self) -> bool {
        matches!(self.standing, Standing::Held { .. })
    }

    fn group(&self) -> Option<(&str, &str)> {
        let group = self.request.group.as_ref()?;
        Some((self.request.queue.as_str(), group.as_str()))
    }

    /// Since when it stands in line after a pause: an item of an array since the array began.
    fn begins_again(&self, pause_ends: u64) -> u64 {
        let of_array = matches!(self.request.payload, Payload::OfArray(_));
        if of_array { self.created + self.request.delay.0 } else { pause_ends }
    }

    pub(super) fn origin(&self) -> Option<Origin> {
        match &self.request.payload {
            Payload::OfRun(origin) => Some(origin.clone()),
            Payload::Opaque(_) | Payload::OfArray(_) => None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct HeldLock {
    pub(super) name: String,
    pub(super) owner: String,
    pub(super) token: Token,
    pub(super) expires: u64,
    /// The requests that were told of it.
    pub(super) told: BTreeSet<u64>,
    /// Owner, time to live, end of the wait.
    pub(super) line: Vec<(String, u64, u64)>,
}

/// The visible state of a run.
#[derive(Debug, Clone)]
pub(super) struct RunRow {
    pub(super) id: RunId,
    pub(super) queue: String,
    spec: RunSpec,
    /// The priority that it has now; that of `spec` is the first one.
    priority: u8,
    /// The CPUs of its pairs, if they are fewer than in `spec`.
    cpu_milli: Option<u32>,
    suspended: bool,
    pub(super) version: u64,
    pub(super) job: jobs::Job,
    pub(super) games: pairs::Games,
    pub(super) record: provenance::Record,
    /// The pairs that were cancelled when no node could play.
    stopped: Option<Vec<Origin>>,
    /// The runs that it still waits for.
    after: Vec<RunId>,
    /// The runs that it required to promote.
    tests: Vec<RunId>,
    /// Time, node and row.
    declines: Vec<(u64, String, usize)>,
    pub(super) author: Option<CallerName>,
    pub(super) tasks: (u32, u32),
    pub(super) fallen: Vec<Origin>,
    pub(super) failures: u64,
    pub(super) outcome: Option<RunOutcome>,
    ended: u64,
    /// Whether somebody has yet to learn of its end.
    pub(super) owned: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Model {
    now: u64,
    pub(super) bounds: Bounds,
    pub(super) rows: Vec<Row>,
    pub(super) stops: Vec<Stop>,
    pub(super) locks: Vec<HeldLock>,
    pub(super) runs: Vec<RunRow>,
    /// Runs that cannot be submitted any more.
    past_runs: Vec<RunId>,
    /// First item, count, request.
    arrays: Vec<(u64, u32, NewItem)>,
    lanes: BTreeMap<String, Lane>,
    /// The capacity of the nodes, and its source.
    nodes: BTreeMap<String, (Capacity, ReportedBy)>,
    /// Nodes that get no work, with the reason and how soon they must be empty.
    drained: BTreeMap<String, (DrainRequest, ReportedBy)>,
    sessions: Sessions,
    pub(super) format: u16,
    pub(super) data: data::Data,
    uploads: Vec<provenance::Upload>,
    pub(super) histories: Vec<checkpoints::History>,
    pub(super) cluster: cluster::Cluster,
    pub(super) access: access::Access,
    pub(super) namespaces: namespaces::Namespaces,
    pub(super) usage: usage::Usage,
    pub(super) deliveries: Deliveries,
    pub(super) loops: Vec<loops::Loop>,
    /// The rare rules that have applied, so that tests can demand them.
    pub(super) reached: Vec<&'static str>,
    /// Ended claims that can be taken up again, by item.
    lapsed: BTreeMap<u64, Standing>,
    pub(super) reinstated: u32,
    /// Node and item, and since when.
    reserved: BTreeMap<(String, u64), u64>,
    /// By queue and priority.
    playing_times: BTreeMap<(String, u8), sharing::Times>,
    /// Work type and milliseconds of each first claim.
    pub(super) waits: Vec<(String, u64)>,
    grants: u32,
    at: Position,
    /// The time and what happened, from the first on.
    pub(super) events: Vec<(u64, Event)>,
}

impl Model {
    pub(super) fn apply(&mut self, position: Position, batch: &Batch) -> Vec<Answer> {
        self.count_until(batch.now.0);
        self.now = self.now.max(batch.now.0);
        if self.at.term != position.term {
            self.tell(Event::TermBegan { term: position.term });
        }
        self.at = position;
        self.grants = 0;
        if batch.commands.is_empty() {
            self.pass_time();
            self.hold_suspended();
        }
        batch.commands.iter().map(|command| self.one(command)).collect()
    }

    /// Delayed, blocked, ready, claimed, running, completed, dead, cancelled.
    pub(super) fn counts(&self) -> [u64; 8] {
        let mut counts = [0; 8];
        for row in &self.rows {
            counts[match row.standing {
                Standing::Waiting { .. } => 0,
                Standing::Behind(_) => 1,
                Standing::Open { .. } => 2,
                Standing::Held { started: None, .. } => 3,
                Standing::Held { started: Some(_), .. } => 4,
                Standing::Done { .. } => 5,
                Standing::Dead => 6,
                Standing::Cancelled => 7,
                Standing::Gone => continue,
            }] += 1;
        }
        counts
    }

    fn one(&mut self, command: &Command) -> Answer {
        let expired = self.pass_time();
        self.hold_suspended();
        let answer = self.carry_out(command, expired);
        self.hold_suspended();
        answer
    }

    fn hear_holder(&mut self, command: &Command) {
        if let Command::Start { work_id, token }
        | Command::Complete { work_id, token, .. }
        | Command::Fail { work_id, token, .. }
        | Command::Decline { work_id, token, .. }
        | Command::Release { work_id, token, .. } = command
        {
            self.hear(work_id.0, *token);
            self.reinstate(work_id.0, *token);
        }
    }

    fn carry_out(&mut self, command: &Command, expired: u32) -> Answer {
        self.hear_holder(command);
        self.dispatch(command, expired)
    }

    fn dispatch(&mut self, command: &Command, expired: u32) -> Answer {
        match command {
            C::Enqueue(requests) => self.enqueue(requests, By::Submitter),
            C::EnqueueArray { request, count } => self.enqueue_array(request, *count),
            C::Claim(claim) => self.claim(claim, None),
            C::ClaimItem { work_id, claim } => self.claim(claim, Some(work_id.0)),
            C::Start { work_id, token } => self.start_held(work_id.0, *token),
            C::Heartbeat { node, claims, lease } => self.heartbeat(node.as_str(), claims, lease.0),
            C::Complete { work_id, token, result, then } => {
                self.complete(work_id.0, *token, result, then)
            }
            C::Fail { work_id: id, token, retry, .. } => self.fail_held(id.0, *token, *retry),
            C::Release { work_id, token, delay } => self.give_back(work_id.0, *token, delay.0),
            C::Cancel { work_id } => self.cancel(work_id.0),
            C::CancelArray { array } => self.cancel_array(array.0),
            C::Redrive { work_id } => self.redrive(work_id.0),
            C::SetQueue { queue, settings } => self.set_queue(queue, *settings),
            C::RemoveQueue { queue } => self.remove_queue(queue),
            C::SetCapacity { node, capacity: it, by } => self.set_capacity(node, it.as_ref(), *by),
            C::ExpireNode { node } => self.lose_node(node),
            C::DrainNode { node, drain, by } => self.drain(node, drain.as_ref(), *by),
            C::ChangeRun { run, version: _, change } => self.change_run(run, *change),
            C::OpenSession => self.open_session(),
            C::CloseSession { session } => self.close_session(*session),
            C::InSession { session, seq, acknowledged, command } => {
                self.in_session(*session, *seq, *acknowledged, command, expired)
            }
            C::LockAcquire { name, owner, ttl, wait, asker } => {
                self.lock(name.as_str(), owner, ttl.0, wait.map(|wait| wait.0), asker.0)
            }
            C::LockLeave { name, owner, asker } => self.leave(name.as_str(), owner, *asker),
            C::LockRelease { name, token } => self.release(name.as_str(), *token),
            C::SubmitRun { run, queue, spec } => self.submit(run, queue, spec, false, [&[], &[]]),
            C::SubmitOwnedRun { run, queue, spec, .. } => {
                self.submit(run, queue, spec, true, [&[], &[]])
            }
            C::SubmitRunAfter { run, queue, spec, owner, after } => {
                self.submit(run, queue, spec, owner.is_some(), [after, &[]])
            }
            C::SubmitRunAfterTests { run, queue, spec, owner, after, tests } => {
                self.submit(run, queue, spec, owner.is_some(), [after, tests])
            }
            C::ReplaceRun { run, queue, spec, after, tests } => {
                self.replace(run, queue, spec, [after, tests])
            }
            C::RetryRun { run, .. }
            | C::RetryLost { run, .. }
            | C::RetryFrom { run, .. }
            | C::ReduceCpus { run, .. }
            | C::RetryWith { run, .. }
            | C::StepJob { run, .. }
            | C::CancelTask { run, .. }
            | C::PackResults { run, .. }
            | C::PackGames { run, .. }
            | C::ExtendRun { run, .. }
            | C::CopyPair { run, .. }
            | C::FailDeclinedRun(run) => self.on_run(run, command),
            C::Decline { work_id, token, error: _ } => self.decline(work_id.0, *token),
            C::Keep { work_id, artifact } => self.keep(work_id.0, *artifact),
            C::Provenance(change) => self.change_provenance(change),
            C::ChangeData(change) => self.change_data(change),
            C::ChangeNamespace { scope, change } => self.change_namespace(scope, change),
            C::ChangeUsage(change) => self.change_usage(change),
            C::ChangeAccess(change) => self.change_access(change),
            C::ChangeTraining { training, change } => self.change_training(training, change),
            C::ChangeOptimization { id, change } => self.change_optimization(id, change),
            C::ChangeRatings { pool, change } => self.change_ratings(pool, change),
            C::RecordIncident { node, incident } => self.record_incident(node, incident),
            C::By { caller, command } => self.by(caller, command, expired),
            C::SetHealth(absence) => self.set_health(*absence),
            C::Notify(change) => self.notify(change),
            C::DisownRun { run } => self.disown(run),
            C::AdvanceRun { run, version, advance } => self.advance(run, *version, advance),
            C::CancelRun { run } => self.cancel_run(run),
            C::ForgetRun { run } => self.forget_run(run),
            C::Tick => Answer::Ticked(expired),
            C::InitCluster { cluster_id } => self.name_cluster(cluster_id),
            C::ChangeMembers { retired, automatic } => self.change_members(*retired, *automatic),
            C::ChangeMode(change) => self.change_mode(*change),
            C::RaiseFormat { format } => self.raise_format(*format),
        }
    }

    fn start_held(&mut self, id: u64, token: Token) -> Answer {
        self.held(id, token).map_or_else(|refused| refused, |at| self.begin(at))
    }

    fn fail_held(&mut self, id: u64, token: Token, retry: bool) -> Answer {
        match self.held(id, token) {
            Err(refused) => refused,
            Ok(at) if self.distrust(at) => {
                self.give_back(id, token, 0);
                Answer::RetryAt(Some(self.now))
            }
            Ok(at) => Answer::RetryAt(self.fail(at, retry)),
        }
    }

    fn lose_node(&mut self, node: &NodeId) -> Answer {
        let claims = self.expire_node(node.as_str());
        self.end_stay(node.as_str());
        self.nodes.retain(|name, (_, by)| *by == ReportedBy::Operator || name != node.as_str());
        self.drained.retain(|name, (_, by)| *by == ReportedBy::Operator || name != node.as_str());
        self.tell(Event::NodeGone { node: node.clone(), claims });
        Answer::Ticked(claims)
    }

    fn grant(&mut self) -> Token {
        self.grants += 1;
        Token { mode_epoch: 0, term: self.at.term, index: self.at.index, n: self.grants - 1 }
    }

    fn held(&self, id: u64, wanted: Token) -> Result<usize, Answer> {
        let at = self.rows.iter().position(|row| row.id == id && row.recorded);
        let at = at.ok_or(Answer::Refused("UnknownWork"))?;
        match &self.rows[at].standing {
            Standing::Held { token, .. } if *token == wanted => Ok(at),
            _ => Err(Answer::Refused("Fenced")),
        }
    }

    fn begin(&mut self, at: usize) -> Answer {
        let now = self.now;
        let row = &mut self.rows[at];
        if let Standing::Held { started: started @ None, .. } = &mut row.standing {
            *started = Some(now);
            self.lapsed.remove(&row.id);
            row.attempts += 1;
            row.past.starts += 1;
        }
        Answer::Done
    }

    fn heartbeat(&mut self, node: &str, claims: &[(WorkId, Token)], lease: u64) -> Answer {
        if !(1_000..=3_600_000).contains(&lease) {
            return Answer::Refused("Invalid");
        }
        let mut renewed = 0;
        let mut lost = vec![];
        for (id, token) in claims {
            let until = self.now + lease;
            self.reinstate(id.0, *token);
            match self.held(id.0, *token).ok().map(|at| &mut self.rows[at].standing) {
                Some(Standing::Held { node: by, deadline, .. }) if by == node => {
                    *deadline = until;
                    renewed += 1;
                }
                _ => {
                    self.tell_holder(node, id.0, *token, lease);
                    lost.push(id.0);
                }
            }
        }
        Answer::Renewed(renewed, lost)
    }

    fn complete(
        &mut self,
        id: u64,
        token: Token,
        brought: &WorkResult,
        then: &[NewItem],
    ) -> Answer {
        let row = self.rows.iter().find(|row| row.id == id).map(|row| &row.standing);
        if let Some(Standing::Done { token: by, then }) = row
            && *by == token
        {
            return Answer::Completed(then.clone());
        }
        let at = match self.held(id, token) {
            Err(refused) => return refused,
            Ok(at) => at,
        };
        let standing = self.rows[at].standing.clone();
        let ending = bytes(&self.rows[at].request);
        let added = match self.enqueue_for(then, By::Worker, ending) {
            Answer::Enqueued(added) => added,
            refused => return refused,
        };
        self.rows[at].standing = standing;
        self.count_playing_time(at);
        self.begin(at);
        self.rows[at].standing = Standing::Done { token, then: added.clone() };
        // The follow-up items were added after the completion, so they never waited for it.
        for (new, _) in added.iter().filter(|(_, fresh)| *fresh) {
            self.stop_waiting(*new, id);
        }
        let key = self.rows[at].key();
        self.histories.iter_mut().filter(|it| it.key == key).for_each(|it| it.kept.clear());
        self.tell_end(at, Status::Completed);
        self.bring(at, brought);
        Answer::Completed(added)
    }

    fn fail(&mut self, at: usize, retry: bool) -> Option<u64> {
        let row = &self.rows[at];
        if !retry || row.attempts >= row.request.attempts_max {
            self.die(at, if retry { Cause::AttemptsFailed } else { Cause::Final });
            return None;
        }
        Some(self.wait(at))
    }

    /// Back to its place in line, or later, as if it had not begun.
    fn give_back(&mut self, id: u64, token: Token, delay: u64) -> Answer {
        let at = match self.held(id, token) {
            Err(refused) => return refused,
            Ok(at) => at,
        };
        if delay > ringrift_core::limits::DELAY_MAX.0 {
            return Answer::Refused("Invalid");
        }
        let row = &mut self.rows[at];
        let started = matches!(row.standing, Standing::Held { started: Some(_), .. });
        row.attempts -= u32::from(started);
        row.standing = match delay {
            0 => Standing::Open { since: row.created },
            _ => Standing::Waiting { until: self.now + delay },
        };
        Answer::Done
    }

    fn cancel_run(&mut self, run: &RunId) -> Answer {
        let Some(at) = self.runs.iter().position(|row| row.id == *run) else {
            let is_loop = self.loops.iter().any(|it| it.is(run));
            return if is_loop { INVALID } else { Answer::Refused("UnknownRun") };
        };
        match &self.runs[at].outcome {
            Some(RunOutcome::Cancelled) => Answer::Done,
            Some(_) => Answer::Refused("RunEnded"),
            None => {
                self.runs[at].version += 1;
                self.end_run(at, RunOutcome::Cancelled);
                Answer::Done
            }
        }
    }

    fn cancel(&mut self, id: u64) -> Answer {
        let Some(at) = self.rows.iter().position(|row| row.id == id) else {
            return Answer::Refused("UnknownWork");
        };
        if self.rows[at].standing == Standing::Gone {
            return Answer::Refused("UnknownWork");
        }
        self.rows[at].recorded = true;
        if self.rows[at].unfinished() {
            self.stop(at);
            self.rows[at].standing = Standing::Cancelled;
            self.tell_end(at, Status::Cancelled);
            self.lose(at);
            return Answer::Done;
        }
        let cancelled = self.rows[at].standing == Standing::Cancelled;
        if cancelled { Answer::Done } else { Answer::Refused("Ended") }
    }

    /// Unfinished items by type.
    pub(super) fn by_type(&self) -> BTreeMap<&str, u64> {
        let mut counts = BTreeMap::new();
        for row in self.rows.iter().filter(|row| row.unfinished()) {
            *counts.entry(row.request.work_type.as_str()).or_insert(0) += 1;
        }
        counts
    }
}

/// The source of new items.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum By {
    Submitter,
    Planner,
    Worker,
}

/// SplitMix64, by its definition.
pub(super) fn split_mix(seed: u64) -> u64 {
    let mut z = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}
