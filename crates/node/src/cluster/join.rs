//! How an agent becomes part of a cluster, and stays known to it under its present addresses.
//!
//! An agent with a membership on disk is part of its cluster already; it only tells the leader where
//! it is now and asks whom to gossip with. Any other starts a cluster, or asks until one takes it.

mod rediscovery;

use std::time::Duration;

use futures::future::BoxFuture;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use ringrift_auth::Authenticator;
use ringrift_client::{Client, ClientError, Proxy};
use ringrift_consensus::{Consensus, MembershipError};
use ringrift_core::machine::Machine;
use ringrift_net::gossip::Gossip;
use ringrift_system::backoff::Backoff;
use ringrift_system::clock::Clock;
use ringrift_wire::problem::Code;
use ringrift_wire::status::{Join, Joined, Part, Reach};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

pub use super::join::rediscovery::Rediscovery;
use crate::settings::config::Entry;

/// First pause between two rounds of asking, and the longest one.
const PAUSE_FIRST: Duration = Duration::from_millis(200);
const PAUSE_MAX: Duration = Duration::from_secs(5);
/// An agent is taken in within a learner's catching up, which the leader bounds at 30 s.
const JOIN_TIMEOUT: Duration = Duration::from_secs(45);
/// With `--bootstrap`: so long none of the joined agents has shown a cluster before one is started.
/// Agents that start together need a moment to listen.
const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(10);
/// An agent that is part of nothing says so again after this time.
const REMINDER_PAUSE: Duration = Duration::from_secs(10);
/// Earlier peers that one round asks. Each that is gone takes 2 s, and the next round asks others.
const EARLIER_PEERS_ASKED: usize = 4;
/// How long a restarted single agent looks for its own leadership before its cluster gets the name
/// that a crash kept it from getting.
const NAMING_TIMEOUT: Duration = Duration::from_secs(30);

/// Why an agent cannot start a cluster.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The log refuses.
    #[error("cannot start a cluster: {0}")]
    Initialize(#[from] MembershipError),
    /// No randomness for the cluster's name, or no TCP stack.
    #[error("cannot {what}: {cause}")]
    System {
        /// The failed operation.
        what: &'static str,
        /// The error of the operating system.
        cause: String,
    },
}

/// Everything that joining needs.
pub struct Joiner {
    /// This agent's description of itself.
    pub own: Join,
    /// Whether this agent has a known end.
    pub is_temporary: bool,
    /// Whether it first asks the leader to call it.
    pub detects_nat: bool,
    pub proxy: Option<Proxy>,
    /// The flags, for an agent that is part of nothing yet.
    pub entry: Entry,
    /// HTTP addresses of agents that this one knew at earlier starts.
    pub earlier_peers: Vec<String>,
    /// `None` for a client.
    pub consensus: Option<Consensus>,
    pub gossip: Gossip,
    pub authenticator: Authenticator,
    pub clock: Clock,
    /// Where the reason is shown while the agent is part of nothing.
    pub joining: watch::Sender<Option<String>>,
    /// Seed of the pauses: agents that start together must not ask together.
    pub chance: u64,
}

/// The result of asking for admission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Entered {
    /// It is part of a cluster, or was asked to stop before.
    Settled,
    /// There are enough voters and learners: it is to go on as a client.
    AsClient,
    /// The leader cannot call it: it is to join as a client behind NAT.
    BehindNat,
}

/// The result of one round of requests.
enum JoinRound {
    /// The agent at this address took this one in.
    Joined(String, Joined),
    /// The leader cannot call this agent.
    Unreachable,
    /// No agent accepted it. `nowhere` is true if no reply showed that a cluster exists. `for_good` is true
    /// if this agent was removed or belongs to another cluster, and `by_name` if its name is the obstacle.
    Refused { reason: String, nowhere: bool, for_good: bool, by_name: bool },
}

impl Joiner {
    /// Becomes part of a cluster and makes itself known, or ends when `stop` is cancelled.
    ///
    /// # Errors
    /// [`JoinError`] when a cluster of its own cannot be started.
    pub fn run(self, stop: CancellationToken) -> BoxFuture<'static, Result<Entered, JoinError>> {
        Box::pin(async move {
            tokio::select! {
                () = stop.cancelled() => Ok(Entered::Settled),
                outcome = self.enter() => outcome,
            }
        })
    }

    async fn enter(mut self) -> Result<Entered, JoinError> {
        let is_member = self.consensus.as_ref().is_some_and(Consensus::is_initialized);
        match (self.consensus.clone(), self.entry.clone()) {
            (Some(consensus), _) if is_member => {
                self.joining.send_replace(None);
                self.finish_naming(&consensus).await;
            }
            (Some(consensus), Entry::Found) => {
                self.found(&consensus).await?;
                return Ok(Entered::Settled);
            }
            (Some(_) | None, Entry::Tethered { upstream }) => {
                self.joining.send_replace(None);
                self.learn_cluster(upstream).await?;
                return Ok(Entered::Settled);
            }
            (Some(_) | None, Entry::Join { .. } | Entry::Found) => {}
        }
        self.ask_around().await
    }

    /// Facts are sealed with the cluster's name, which an agent over SSH gets from no admission.
    async fn learn_cluster(&self, upstream: String) -> Result<(), JoinError> {
        let client = self.client_of(&upstream)?;
        loop {
            if let Ok(members) = client.members().await {
                self.gossip.set_cluster(&members.cluster_id).await;
                return Ok(());
            }
            tokio::time::sleep(PAUSE_MAX).await;
        }
    }

    fn client_of(&self, address: &str) -> Result<Client, JoinError> {
        let trust = self.authenticator.trust();
        let client = Client::of_agent_behind(
            self.proxy.as_ref(),
            &[address.to_owned()],
            trust,
            JOIN_TIMEOUT,
        );
        client.map_err(|error| JoinError::System {
            what: "set up an HTTP client",
            cause: error.to_string(),
        })
    }

    async fn found(&self, consensus: &Consensus) -> Result<(), JoinError> {
        let cluster_id = drawn_cluster_id()?;
        consensus.initialize(cluster_id.clone()).await?;
        tracing::info!(cluster_id, "cluster started");
        self.joining.send_replace(None);
        Ok(())
    }

    /// A crash between starting a cluster and naming it leaves it without a name.
    async fn finish_naming(&self, consensus: &Consensus) {
        if consensus.status().voters.len() != 1 {
            return;
        }
        let mut leadership = consensus.leadership();
        let leads = leadership.wait_for(|leadership| leadership.is_leader);
        let Ok(Ok(_)) = tokio::time::timeout(NAMING_TIMEOUT, leads).await.map(|it| it.map(drop))
        else {
            return;
        };
        if consensus.barrier().await.is_err()
            || !consensus.read(|machine: &Machine| machine.cluster_id().is_empty())
        {
            return;
        }
        let named = match drawn_cluster_id() {
            Ok(cluster_id) => consensus.initialize(cluster_id).await.map_err(JoinError::from),
            Err(error) => Err(error),
        };
        match named {
            Ok(()) => tracing::info!("assigned the cluster id, which a crash had left unset"),
            Err(error) => tracing::warn!(%error, "cannot name the cluster"),
        }
    }

    /// Asks until somebody answers. Endless, since whoever is awaited may come back after hours.
    async fn ask_around(&mut self) -> Result<Entered, JoinError> {
        let begun = self.clock.monotonic();
        let mut chance = StdRng::seed_from_u64(self.chance);
        let mut backoff = Backoff::new(PAUSE_FIRST, PAUSE_MAX);
        let mut was_somewhere = false;
        let mut was_told = false;
        let mut said_at = begun;
        loop {
            let addresses = self.addresses(&mut chance);
            if addresses.is_empty() {
                // There is nobody to ask: this is a restarted single agent, or one that joins only itself.
                if self.may_bootstrap()
                    && let Some(consensus) = &self.consensus
                {
                    self.found(consensus).await?;
                }
                return Ok(Entered::Settled);
            }
            match self.round(&addresses).await? {
                JoinRound::Joined(address, joined) => {
                    return Ok(self.settle(address, joined).await);
                }
                JoinRound::Unreachable => return Ok(Entered::BehindNat),
                JoinRound::Refused { reason, nowhere, for_good, by_name } => {
                    let now = self.clock.monotonic();
                    if !self.is_member() && now.saturating_sub(said_at) >= REMINDER_PAUSE {
                        said_at = now;
                        tracing::warn!(
                            reason,
                            "still not part of a cluster; is --join right? In a new cluster, one agent needs --bootstrap"
                        );
                    } else if !self.is_member() && self.joining.borrow().as_ref() != Some(&reason) {
                        tracing::info!(reason, "not part of a cluster yet");
                    }
                    was_somewhere |= !nowhere;
                    let waited = now.saturating_sub(begun);
                    if !was_somewhere
                        && waited >= BOOTSTRAP_TIMEOUT
                        && self.may_bootstrap()
                        && let Some(consensus) = &self.consensus
                    {
                        tracing::info!(reason, "no agent to join has a cluster, starting one");
                        self.found(consensus).await?;
                        return Ok(Entered::Settled);
                    }
                    if for_good && !std::mem::replace(&mut was_told, true) {
                        tracing::error!(reason, "the cluster has permanently refused this agent");
                    }
                    tracing::debug!(reason, "not joined yet");
                    let is_shown = for_good || by_name || !self.is_member() || self.is_returning();
                    self.joining.send_replace(is_shown.then_some(reason));
                }
            }
            tokio::time::sleep(backoff.pause().mul_f64(chance.random_range(0.5..1.0))).await;
        }
    }

    fn is_member(&self) -> bool {
        self.consensus.as_ref().is_some_and(Consensus::is_initialized)
    }

    /// Whether it was a member under a raft id that it has given up.
    fn is_returning(&self) -> bool {
        self.consensus.as_ref().is_some_and(Consensus::is_returning)
    }

    fn may_bootstrap(&self) -> bool {
        match &self.entry {
            Entry::Join { addresses: _, bootstrap } => *bootstrap && !self.is_member(),
            Entry::Found | Entry::Tethered { .. } => false,
        }
    }

    /// The addresses to ask: the given ones, the members on disk, and some earlier peers.
    fn addresses(&self, chance: &mut StdRng) -> Vec<String> {
        let mut addresses = match &self.entry {
            Entry::Join { addresses, bootstrap: _ } => addresses.clone(),
            Entry::Found | Entry::Tethered { .. } => Vec::new(),
        };
        if let Some(consensus) = &self.consensus {
            let status = consensus.status();
            // This agent itself may still be known under an earlier address.
            let others = status.voters.into_iter().chain(status.learners);
            let others = others.filter(|member| member.node_id.as_str() != self.own.node_id);
            addresses.extend(others.map(|member| member.http_address));
        }
        addresses.sort();
        addresses.dedup();
        if !addresses.is_empty() {
            let new = self.earlier_peers.iter().filter(|address| !addresses.contains(address));
            let some = new.cloned().sample(chance, EARLIER_PEERS_ASKED);
            addresses.extend(some);
        }
        addresses.retain(|address| *address != self.own.http_address);
        addresses
    }

    async fn round(&self, addresses: &[String]) -> Result<JoinRound, JoinError> {
        let mut reasons = Vec::with_capacity(addresses.len());
        let mut nowhere = true;
        let mut for_good = false;
        let mut by_name = false;
        for address in addresses {
            let client = self.client_of(address)?;
            let joined = match self.is_unreachable(&client).await {
                Ok(true) => return Ok(JoinRound::Unreachable),
                Ok(false) => {
                    client.post::<Join, Joined>(join_path(self.is_temporary), &self.own).await
                }
                Err(error) => Err(error),
            };
            match joined {
                Ok(joined) => return Ok(JoinRound::Joined(address.clone(), joined)),
                Err(error) => {
                    nowhere &= shows_no_cluster(&error);
                    let code = error.problem().map(|problem| problem.code);
                    // Not `Code::retry`: a name that is taken now, or an address that does not answer, may
                    // be free or answer a minute later.
                    for_good |= matches!(code, Some(Code::MemberRetired | Code::OtherCluster));
                    by_name |=
                        error.problem().is_some_and(|it| it.field.as_deref() == Some("node_id"));
                    // Such a refusal quotes that agent's own reasons. Among agents that ask each other,
                    // the text would multiply with each round.
                    reasons.push(if code == Some(Code::NoCluster) {
                        format!("{address}: that agent is not part of a cluster yet")
                    } else {
                        format!("{address}: {error}")
                    });
                }
            }
        }
        Ok(JoinRound::Refused { reason: reasons.join("; "), nowhere, for_good, by_name })
    }

    async fn is_unreachable(&self, client: &Client) -> Result<bool, ClientError> {
        if !self.detects_nat || self.is_member() || self.is_returning() {
            return Ok(false);
        }
        match client.post::<Join, Reach>("/cluster/reach", &self.own).await {
            Ok(reach) => Ok(!reach.reachable),
            // Older agents lack the route.
            Err(ClientError::Refused(problem))
                if matches!(problem.code, Code::NotFound | Code::Forbidden) =>
            {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }

    async fn settle(&self, address: String, joined: Joined) -> Entered {
        let Joined { part, cluster_id, swim_seeds, voters_wanted } = joined;
        tracing::info!(%part, cluster_id, "joined");
        if let Some(consensus) = &self.consensus {
            if part == Part::Client {
                return Entered::AsClient;
            }
            let own = consensus.voter_policy().wanted.get();
            let theirs = voters_wanted.and_then(|wanted| usize::try_from(wanted).ok());
            if let Some(theirs) = theirs.filter(|theirs| *theirs != own) {
                tracing::warn!(
                    own,
                    theirs,
                    "--voters differs from the leader's value, which applies"
                );
            }
        }
        self.gossip.set_cluster(&cluster_id).await;
        self.gossip.meet(address).await;
        self.gossip.join(swim_seeds).await;
        self.joining.send_replace(None);
        Entered::Settled
    }
}

pub(super) const fn join_path(is_temporary: bool) -> &'static str {
    if is_temporary { "/cluster/join?temporary=true" } else { "/cluster/join" }
}

/// Whether an error leaves it open that the agent there has no cluster. A refusal for any other
/// reason comes from a cluster.
fn shows_no_cluster(error: &ClientError) -> bool {
    match error {
        ClientError::Unreachable { .. } | ClientError::Unanswered { .. } => true,
        ClientError::Refused(problem) => problem.code == Code::NoCluster,
        ClientError::Foreign { .. } => false,
    }
}

/// A name that no other cluster has, most likely.
///
/// # Errors
/// When there is no randomness.
pub(crate) fn drawn_cluster_id() -> Result<String, JoinError> {
    let chance = getrandom::u32().map_err(|error| JoinError::System {
        what: "draw the cluster's name",
        cause: error.to_string(),
    })?;
    Ok(format!("ringrift-{chance:08x}"))
}
