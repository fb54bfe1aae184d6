//! Requests to the queue, whichever interface they came by.
//!
//! The HTTP routes and the binary stream of `ringrift-api` translate what callers say into the core's words, ask [`Requests`], and translate
//! the reply. What both need is here: one way to commit commands, one way to look at the machine, claims
//! that wait for work, requests that wait for locks, and places for all who wait.

pub mod admission;
pub mod caller;
pub mod claim;
pub mod convert;
pub mod failure;
pub mod lock;
pub mod metrics;
pub mod over_http;
pub mod seen;
pub mod session;

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::future::BoxFuture;
use ringrift_cluster::membership::{Member, State as MemberState};
use ringrift_consensus::{Consensus, aside};
use ringrift_core::access::Principal;
use ringrift_core::command::{Command, CommandClass, FORMAT_WITH_MODES, Refusal, Reply};
use ringrift_core::id::{NodeId, Position, RunId};
use ringrift_core::limits;
use ringrift_core::machine::{Claimer, Explainer, Machine};
use ringrift_core::mode::{ModeState, ModeWish};
use ringrift_core::queue::pool::Obstacle;
use ringrift_core::ratings::PoolFit;
use ringrift_net::gossip::Gossip;
use ringrift_net::peers::Peers;
use ringrift_system::clock::Clock;
use ringrift_wire::problem::Code;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

use self::claim::ClaimQueue;
use self::failure::Failure;
use self::lock::LockWaits;
use self::session::SessionSlot;
use crate::requests::metrics::Metrics;

/// The errors of the leader's last tries, by Training or Optimization.
pub type StepProblems = watch::Sender<BTreeMap<RunId, String>>;

/// Carries requests out on this agent.
pub struct Requests {
    pub node_id: NodeId,
    pub clock: Clock,
    /// `None` on a client, which takes no part in Raft.
    pub consensus: Option<Consensus>,
    pub gossip: Gossip,
    /// `host:port` of the agent that takes the requests of this one, if it hears of no others.
    pub upstream: Option<String>,
    /// The modes that the settings of this agent ask for.
    pub wish: ModeWish,
    /// On a client: the modes as a replica has told them.
    pub learned_mode: watch::Sender<ModeState>,
    pub metrics: Metrics,
    /// Claims that wait for work.
    pub claims: ClaimQueue,
    /// Requests that wait for locks.
    pub locks: LockWaits,
    /// The last fit of a pool of ratings, with the name of the pool.
    pub last_fit: Arc<tokio::sync::Mutex<Option<(RunId, PoolFit)>>>,
    /// The one turn of [`Self::compute`].
    pub computing: Arc<tokio::sync::Mutex<()>>,
    /// The obstacles of pools by their names, as the controller has last told them to this agent.
    pub obstacles: watch::Sender<Arc<BTreeMap<String, Obstacle>>>,
    /// On the leader: why the next step of a Training or an Optimization has failed.
    pub step_problems: StepProblems,
    /// On a follower: the claimers as the leader has last told them, for pages.
    pub learned_claimers: watch::Sender<Arc<[Claimer]>>,
    /// Places for requests that wait.
    pub waits: Semaphore,
    /// The shares of namespaces: of those places, of connections, of requests in progress (as many as all waits), of memory for bodies, and of the streams of runners.
    pub wait_shares: admission::Shares,
    pub connection_shares: admission::Shares,
    pub request_shares: admission::Shares,
    pub body_shares: admission::Shares,
    pub stream_shares: admission::Shares,
    /// Why the agent is not part of a cluster yet; `None` once it is.
    pub joining: watch::Receiver<Option<String>>,
    /// Cancelled when the agent begins to stop. Requests that wait get their reply then.
    pub stopping: CancellationToken,
}

impl Requests {
    /// Does work of up to a second beside the threads that serve requests. One at a time, so readers take at most one processor.
    /// The turn stays with the work, also if its caller leaves.
    pub async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let turn = Arc::clone(&self.computing).lock_owned().await;
        aside(move || (work(), drop(turn)).0)
            .await
            .map_err(|error| Failure::internal(error.to_string()))
    }

    /// A sentence, if the leader cannot take the next step of this Training or Optimization.
    pub fn step_problem(&self, id: &RunId) -> Option<String> {
        self.step_problems
            .borrow()
            .get(id)
            .map(|problem| format!("the next step cannot begin: {problem}"))
    }

    /// The replica here. A client has none; its requests were forwarded before they came this far.
    pub fn replica(&self) -> Result<&Consensus, Failure> {
        self.consensus.as_ref().ok_or(Failure::NotLeader)
    }

    /// Carries out one command and returns its reply.
    pub async fn commit(&self, command: Command) -> Result<Reply, Failure> {
        self.commit_all(vec![command]).await
    }

    /// Carries out one command of a session: a repeat gets the reply of the first try.
    pub async fn commit_in(&self, slot: SessionSlot, command: Command) -> Result<Reply, Failure> {
        self.commit(slot.wrap(command)).await
    }

    /// Carries out commands one after another in one log entry, and returns the reply of the first.
    pub(crate) async fn commit_all(&self, commands: Vec<Command>) -> Result<Reply, Failure> {
        let reply = self.commit_each(commands).await?.into_iter().next();
        Ok(reply.ok_or_else(|| Failure::internal("a command was committed without a reply"))??)
    }

    /// Carries out commands one after another in one log entry, and returns the reply of each.
    pub fn commit_each(
        &self,
        commands: Vec<Command>,
    ) -> BoxFuture<'_, Result<Vec<Result<Reply, Refusal>>, Failure>> {
        Box::pin(async move { self.propose(self.checked(commands)?).await })
    }

    /// The same for results of items. If the leader has room for it, the entry also gets the next step of their Job. The step is
    /// the leader's own, so it needs no rights, and its reply is left out.
    pub async fn commit_results(
        &self,
        results: Vec<Command>,
    ) -> Result<Vec<Result<Reply, Refusal>>, Failure> {
        let replica = self.replica()?;
        let count = results.len();
        // A step brings new work, so it could make an overloaded leader refuse the results too.
        let has_room =
            count < limits::BATCH_ITEMS_MAX && replica.admit().is_ok() && !replica.is_crowded();
        let step = match results.first() {
            Some(Command::Complete { work_id, .. }) if has_room => {
                replica.read(|machine| machine.step_after(*work_id))
            }
            Some(_) | None => None,
        };
        let mut commands = self.checked(results)?;
        commands.extend(step);
        let mut replies = self.propose(commands).await?;
        replies.truncate(count);
        Ok(replies)
    }

    /// Returns the commands of a request as the log gets them, if the cluster takes them now.
    fn checked(&self, mut commands: Vec<Command>) -> Result<Vec<Command>, Failure> {
        let replica = self.replica()?;
        if self.check_format(&commands).is_err() {
            // A new cluster gets its name and its format by one log entry. That may have happened since the first check.
            if replica.read(|machine| machine.cluster_id().is_empty()) {
                return Err(Failure::leaderless("the cluster is just starting; try again"));
            }
            let format = replica.read(Machine::format);
            commands.iter_mut().for_each(|it| it.fit_to(format));
            self.check_format(&commands)
                .map_err(|text| Failure::problem(Code::Unsupported, text))?;
        }
        if commands.iter().any(|command| command.class() == CommandClass::Brings) {
            replica.admit()?;
        }
        self.with_caller(commands)
    }

    async fn propose(
        &self,
        commands: Vec<Command>,
    ) -> Result<Vec<Result<Reply, Refusal>>, Failure> {
        let outcome = self.replica()?.propose(commands).await;
        self.metrics.count_proposal(&outcome);
        Ok(outcome?.replies)
    }

    /// Checks the commands against the rights of the request's caller, and returns them with its name.
    fn with_caller(&self, commands: Vec<Command>) -> Result<Vec<Command>, Failure> {
        let Some(caller) = caller::current() else {
            return Ok(commands);
        };
        self.check_rights(&caller, &commands)?;
        if self.replica()?.read(Machine::format) < FORMAT_WITH_MODES {
            return Ok(commands);
        }
        Ok(commands.into_iter().map(|command| command.by(&caller.name)).collect())
    }

    /// Refuses commands that go beyond the rights of a caller.
    fn check_rights(&self, caller: &Principal, commands: &[Command]) -> Result<(), Failure> {
        let checked = self
            .replica()?
            .read(|machine| commands.iter().try_for_each(|it| machine.check_rights(caller, it)));
        checked.map_err(|text| Failure::problem(Code::Forbidden, text))
    }

    /// Looks at the machine as it is after everything that was acknowledged before. Leader only.
    pub async fn view<R>(&self, look: impl FnOnce(&Machine) -> R) -> Result<R, Failure> {
        self.replica()?.barrier().await?;
        self.view_own(look)
    }

    /// Looks at this agent's copy without asking the leader.
    pub fn view_own<R>(&self, look: impl FnOnce(&Machine) -> R) -> Result<R, Failure> {
        let (view, position) = self.replica()?.read(|machine| (look(machine), machine.applied()));
        seen::note(position);
        Ok(view)
    }

    /// Explains why items wait. `claimers` come from [`Requests::claimers`].
    pub fn explainer<'a>(&self, machine: &'a Machine, claimers: &'a [Claimer]) -> Explainer<'a> {
        machine
            .explain(claimers)
            .with_failed(&self.gossip.failed())
            .with_obstacles(self.obstacles.borrow().clone())
    }

    /// The place in the log that replies reflect; zero on a client.
    pub fn position(&self) -> Position {
        self.consensus.as_ref().map_or_else(Position::default, |it| it.read(Machine::applied))
    }

    /// The voters and learners that gossip knows to be alive: where a client sends its requests.
    pub fn replicas_alive(&self) -> Vec<Member> {
        self.gossip.replicas(MemberState::Alive)
    }

    /// The HTTP address of a random living replica, else of the agent that takes the requests of this one.
    /// Those with an open connection are preferred.
    pub(crate) fn any_replica(&self, peers: &Peers) -> Option<String> {
        let mut alive = self.replicas_alive();
        let connected =
            Vec::from_iter(alive.extract_if(.., |it| peers.is_connected(&it.http_address)));
        let mut alive = if connected.is_empty() { alive } else { connected };
        let at = usize::try_from(getrandom::u32().ok()?).ok()?.checked_rem(alive.len());
        at.map(|at| alive.swap_remove(at).http_address).or_else(|| self.upstream.clone())
    }

    /// The modes of the cluster as this agent knows them.
    pub fn mode(&self) -> ModeState {
        self.consensus
            .as_ref()
            .map_or_else(|| *self.learned_mode.borrow(), |it| *it.mode().borrow())
    }

    /// The voters that are away, if those that are left cannot elect a leader.
    pub fn missing_majority(&self) -> Option<String> {
        let status = self.consensus.as_ref()?.status();
        let voters = &status.voters;
        let is_alive = |name: &NodeId| {
            *name == self.node_id
                || self.gossip.member(name).is_some_and(|member| member.state == MemberState::Alive)
        };
        let away = voters.iter().map(|voter| &voter.node_id).filter(|name| !is_alive(name));
        let away: Vec<&str> = away.map(NodeId::as_str).collect();
        (!away.is_empty() && away.len() * 2 >= voters.len()).then(|| {
            let count = away.len();
            let all = voters.len();
            let names = away.join(", ");
            // Clients pass this text on, so it names the agent.
            let replicas = voters.iter().chain(&status.learners).map(|it| &it.node_id);
            let left: Vec<&str> = replicas.filter(|name| is_alive(name)).map(NodeId::as_str).collect();
            let survivor = match left[..] {
                [] => self.node_id.to_string(),
                [only] => only.to_owned(),
                _ => format!("whichever of {} has the highest `last_log_index` in its /raft/status", left.join(", ")),
            };
            format!(
                "{count} of {all} voters are away: {names}; start their agents again. If they are \
                 permanently lost, stop {survivor}, run `ringrift-agent restore --alone` there, and \
                 start it again. If they run at new addresses, name these in --join"
            )
        })
    }

    /// Problems between agents, each with its remedy.
    pub fn warnings(&self) -> Vec<String> {
        let Some(consensus) = &self.consensus else { return Vec::new() };
        let mut warnings = Vec::from_iter(consensus.other_cluster());
        if consensus.out_of_touch().is_none() {
            return warnings;
        }
        let alive = self.replicas_alive();
        for voter in consensus.status().voters {
            let name = &voter.node_id;
            let old = &voter.raft_address;
            let seen = alive.iter().find(|it| it.node_id == *name);
            if let Some(new) =
                seen.and_then(|it| it.raft_address.as_ref()).filter(|new| *new != old)
            {
                warnings.push(format!(
                    "the voter {name} has moved from {old} to {new}; if the voters do not find each \
                     other, name their new HTTP addresses in --join"
                ));
            }
        }
        if self.missing_majority().is_none() {
            let text = "most voters are alive, but this agent has no contact with a working leader; \
                        check that their advertised Raft addresses can be reached";
            warnings.push(text.to_owned());
        }
        warnings
    }

    /// A problem of this agent itself: it stops, it was removed, or its disk does not respond.
    pub fn problem(&self) -> Option<String> {
        if self.stopping.is_cancelled() {
            return Some("it is stopping".to_owned());
        }
        let consensus = self.consensus.as_ref()?;
        // One that leads serves, even if agents of another cluster refuse it.
        if consensus.is_initialized()
            && !consensus.leadership().borrow().is_leader
            && let Some(reason) = self.joining.borrow().clone()
        {
            return Some(reason);
        }
        if consensus.is_returning() {
            let text =
                "its disk had lost votes or entries, so it joins again under another raft id";
            return Some(text.to_owned());
        }
        let stalled = consensus.disk_stalled()?;
        Some(format!("its disk has not answered for {} ms", stalled.as_millis()))
    }

    /// Why this agent cannot serve a cluster yet; `None` when it can.
    pub fn not_joined(&self) -> Option<Failure> {
        if self.consensus.as_ref().is_none_or(Consensus::is_initialized) {
            return None;
        }
        let reason = self.joining.borrow().clone();
        let reason = reason.unwrap_or_else(|| "it waits for its membership".to_owned());
        let text = format!("agent {} is not part of a cluster yet: {reason}", self.node_id);
        Some(Failure::problem(Code::NoCluster, text).retry_after(1))
    }

    /// Refuses commands that agents of the version before cannot read, while the cluster may have some.
    pub fn check_format(&self, commands: &[Command]) -> Result<(), String> {
        let needed = commands.iter().map(Command::format).max().unwrap_or_default();
        // Nearly all commands are as old as the first format, so the replica need not be asked.
        if needed <= 1 {
            return Ok(());
        }
        match self.consensus.as_ref().map(|replica| replica.read(Machine::format)) {
            Some(format) if format < needed => Err(format!(
                "this needs format {needed}, and the cluster uses format {format}; upgrade all agents, and try again ten \
                 minutes later"
            )),
            Some(_) | None => Ok(()),
        }
    }
}
