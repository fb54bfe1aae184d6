//! Reports to the leader how long this agent stays, and finds out when its present role ends: a client is
//! invited to become a learner, a member has lost its place, or the agent [leaves](ringrift_cluster::departure).

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::BoxFuture;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom as _;
use ringrift_auth::Authenticator;
use ringrift_blobs::data::Data;
use ringrift_client::{Client, ClientError};
use ringrift_cluster::blobs::handover::Quorum;
use ringrift_cluster::departure::{Departure, Lifetime, Ties};
use ringrift_cluster::voters::Tenure;
use ringrift_core::id::NodeId;
use ringrift_wire::status::{Join, Joined, Part, RaftStatus};
use ringrift_wire::tenancy::{Drain, Set};
use ringrift_wire::tenure::{self as wire, TenureReply, TenureReport};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::join::join_path;
use crate::requests::Requests;
use crate::settings::config::Config;

/// Time between two reports, and the timeout of one. A new leader waits ten seconds for them.
const REPORT_INTERVAL: Duration = Duration::from_secs(3);
/// Clients report less often for each so many members, to spare the leader.
const MEMBERS_PER_INTERVAL: usize = 25;
/// A client learns of `drain --leave` within so many intervals.
const INTERVALS_MAX: u32 = 10;
/// Time between two steps of leaving. A provider's notice may be half a minute.
const LEAVING_INTERVAL: Duration = Duration::from_millis(500);
/// Time between two log lines about why the agent has not left.
const REMINDER_INTERVAL: Duration = Duration::from_secs(15);
/// Time for joining, before an agent takes its cluster for gone. One that exits meanwhile could be given a vote.
const SEARCH_TIME: Duration = Duration::from_secs(15);

/// Time between two reports of a client that stays.
pub fn client_report_interval(members: usize) -> Duration {
    REPORT_INTERVAL
        * u32::try_from(members / MEMBERS_PER_INTERVAL).unwrap_or(u32::MAX).clamp(1, INTERVALS_MAX)
}

/// Why an agent's present role ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RoleChange {
    /// The log has no place for it.
    Client,
    /// The leader has invited it.
    Learner,
    /// It has handed everything over and may exit.
    Leave,
}

/// The orders in the leader's replies.
#[derive(Clone, Copy, Default)]
struct Orders {
    leave: bool,
    /// The agent was not idle before this monotonic time.
    kept_at: Duration,
}

/// Follows the tenure of this agent in one role.
pub struct TenureWatch<'a> {
    pub config: &'a Config,
    pub requests: &'a Requests,
    /// A client of this agent itself.
    pub client: &'a Client,
    pub authenticator: &'a Authenticator,
    pub data: &'a Data,
    /// The request with which this agent joined.
    pub own: Join,
    /// The monotonic time since which the worker has held no item.
    pub idle_since: watch::Receiver<Option<Duration>>,
    /// Cancelled when a spot notice has come.
    pub noticed: &'a CancellationToken,
    /// The monotonic time from which this client offers to become a learner.
    pub standby_from: Option<Duration>,
    /// The monotonic time at which this role began.
    pub begun: Duration,
}

impl<'a> TenureWatch<'a> {
    /// Returns when the role is to change.
    pub fn run(self) -> BoxFuture<'a, RoleChange> {
        Box::pin(async move {
            let orders = watch::Sender::default();
            tokio::select! {
                () = self.until_invited(&orders) => RoleChange::Learner,
                () = self.until_displaced() => RoleChange::Client,
                () = self.until_overdue(&orders) => RoleChange::Leave,
                () = self.until_free(&orders) => RoleChange::Leave,
            }
        })
    }

    fn lifetime(&self, orders: &watch::Sender<Orders>) -> Lifetime {
        let clock = self.requests.clock;
        let Orders { leave, kept_at } = *orders.borrow();
        let idle_for = self
            .idle_since
            .borrow()
            .map(|since| clock.monotonic().saturating_sub(since.max(kept_at)));
        Lifetime {
            time_left: self.config.given.until.map(|until| until.since(clock.wall())),
            is_idle: self.config.exit_when_idle.map(|limit| idle_for >= Some(limit)),
            is_told: leave || self.noticed.is_cancelled(),
            is_spot: self.config.spot.is_some(),
        }
    }

    async fn report(&self, orders: &watch::Sender<Orders>) -> Result<TenureReply, String> {
        let tenure = match self.lifetime(orders).tenure() {
            Tenure::Lasting => wire::Tenure::Lasting,
            Tenure::Temporary => wire::Tenure::Temporary,
            Tenure::Leaving => wire::Tenure::Leaving,
        };
        let standby = self.standby_from.is_some_and(|from| from <= self.requests.clock.monotonic());
        let report = TenureReport {
            tenure,
            standby,
            zone: self.config.zone.as_ref().map(ToString::to_string),
        };
        let path = format!("/nodes/{}/tenure", self.requests.node_id);
        let reply: TenureReply = in_time(self.client.post(&path, &report)).await?;
        orders.send_if_modified(|known| {
            if reply.kept {
                known.kept_at = self.requests.clock.monotonic();
            }
            std::mem::replace(&mut known.leave, reply.leave) != reply.leave
        });
        Ok(reply)
    }

    async fn until_invited(&self, orders: &watch::Sender<Orders>) {
        let Requests { node_id, consensus, .. } = self.requests;
        // Leaders assume that a member lasts, so most members never need to report.
        let mut must_report = consensus.is_none() || self.config.is_temporary();
        loop {
            if let Some(consensus) = consensus {
                consensus.note_tenure(node_id, self.lifetime(orders).tenure());
                must_report |= consensus
                    .read(|it| it.drain_of(node_id).is_some_and(|drain| drain.request.leave));
            }
            if must_report && self.report(orders).await.is_ok_and(|reply| reply.invited) {
                return;
            }
            let of_client = || client_report_interval(self.requests.gossip.count_living());
            sleep(if consensus.is_some() { REPORT_INTERVAL } else { of_client() }).await;
        }
    }

    /// A member that was replaced or displaced only notices that the leader is silent, so it asks to join again.
    async fn until_displaced(&self) {
        let Some(consensus) = &self.requests.consensus else { return std::future::pending().await };
        let mut chance = StdRng::seed_from_u64(self.requests.clock.wall().0);
        loop {
            sleep(REPORT_INTERVAL).await;
            if consensus.out_of_touch().is_none() {
                continue;
            }
            let mut others = self.requests.replicas_alive();
            others.retain(|it| it.node_id != self.requests.node_id);
            let Some(other) = others.into_iter().choose(&mut chance) else { continue };
            let joined = in_time(async {
                let client = Client::of_agent(
                    &[other.http_address],
                    self.authenticator.trust(),
                    REPORT_INTERVAL,
                )?;
                client.post::<_, Joined>(join_path(self.config.is_temporary()), &self.own).await
            });
            if joined.await.is_ok_and(|joined| joined.part == Part::Client) {
                return;
            }
        }
    }

    async fn until_free(&self, orders: &watch::Sender<Orders>) {
        let clock = self.requests.clock;
        let mut news = orders.subscribe();
        let mut voters = BTreeSet::new();
        let mut remind_at = None;
        loop {
            let lifetime = self.lifetime(orders);
            if lifetime.tenure() != Tenure::Leaving {
                remind_at = None;
                self.data.cancel_handover();
                self.noticed.run_until_cancelled(timeout(REPORT_INTERVAL, news.changed())).await;
                continue;
            }
            let remind_at = remind_at.get_or_insert_with(|| {
                tracing::info!(?lifetime, "preparing to leave the cluster");
                clock.monotonic() + REMINDER_INTERVAL
            });
            if let Some(current) = self.voters().await {
                voters = current;
            }
            match self.step(orders, &voters).await {
                Ok(true) => return,
                Err(reason) if *remind_at <= clock.monotonic() => {
                    *remind_at = clock.monotonic() + REMINDER_INTERVAL;
                    tracing::warn!(
                        reason,
                        "this agent cannot leave yet; --leave-timeout sets a deadline"
                    );
                }
                Ok(false) | Err(_) => {}
            }
            sleep(LEAVING_INTERVAL).await;
        }
    }

    /// Completes when only the handover has kept this agent for `--leave-timeout`.
    async fn until_overdue(&self, orders: &watch::Sender<Orders>) {
        let Some(limit) = self.config.leave_timeout else { return std::future::pending().await };
        let clock = self.requests.clock;
        let mut since = clock.monotonic();
        while clock.monotonic() - since < limit {
            sleep(LEAVING_INTERVAL).await;
            let has_work = self.idle_since.borrow().is_none();
            let without_ties = Ties { is_drained: true, has_work, ..Ties::default() };
            if self.lifetime(orders).next_step(without_ties) != Departure::Exit {
                since = clock.monotonic();
            }
        }
        tracing::error!(
            "--leave-timeout has passed; the data directory may hold a needed vote or the only copies of blobs"
        );
    }

    /// Takes one step of leaving. Returns whether the agent may exit, or the obstacle.
    async fn step(
        &self,
        orders: &watch::Sender<Orders>,
        voters: &BTreeSet<NodeId>,
    ) -> Result<bool, String> {
        let ties = self.ties(orders, voters).await?;
        let step = self.lifetime(orders).next_step(ties);
        if ties.votes {
            // The last voter keeps the log, so the blobs belong on its disk too.
            self.data.cancel_handover();
        } else if step != Departure::Stay {
            let quorum = self.data.surroundings(voters).quorum();
            let quorum_changes = async {
                while self.data.surroundings(voters).quorum() == quorum {
                    sleep(LEAVING_INTERVAL).await;
                }
            };
            tokio::select! {
                // Without the leader, each blob would wait for its own timeout.
                () = quorum_changes => return Ok(false),
                outcome = self.data.hand_over(voters, step == Departure::Exit) => outcome.map_err(|error| error.to_string())?,
            }
        }
        match step {
            Departure::Stay | Departure::HandOver => Ok(false),
            Departure::AwaitDemotion => {
                Err("other agents need its vote, and none can take it over".to_owned())
            }
            Departure::Drain | Departure::Exit => {
                // The handover may have taken long.
                let ties = self.ties(orders, voters).await?;
                let holds = self.lifetime(orders).next_step(ties) == step;
                if holds && step == Departure::Drain {
                    let reason = "its agent is about to exit".to_owned();
                    let drain = Drain { reason, deadline_seconds: None, leave: false };
                    let path = format!("/nodes/{}/drain?by=agent", self.requests.node_id);
                    let _: Set = in_time(self.client.put(&path, &drain)).await?;
                }
                Ok(holds && step == Departure::Exit)
            }
        }
    }

    /// The voters by the log of any replica, which needs no leader; `None` if none replies.
    async fn voters(&self) -> Option<BTreeSet<NodeId>> {
        if let Some(consensus) = &self.requests.consensus {
            return Some(
                consensus.status().voters.into_iter().map(|voter| voter.node_id).collect(),
            );
        }
        let status: RaftStatus = in_time(self.client.get("/raft/status")).await.ok()?;
        Some(status.voters.iter().flat_map(|name| name.parse()).collect())
    }

    /// Whether no leader can be expected to reply.
    fn is_deserted(&self, voters: &BTreeSet<NodeId>) -> bool {
        self.requests.clock.monotonic() >= self.begun + SEARCH_TIME
            && self.data.surroundings(voters).quorum() != Quorum::Majority
    }

    async fn ties(
        &self,
        orders: &watch::Sender<Orders>,
        voters: &BTreeSet<NodeId>,
    ) -> Result<Ties, String> {
        let Requests { node_id, consensus, .. } = self.requests;
        let reply = self.report(orders).await;
        // A pass may take long, and a replica may have got a vote meanwhile.
        let voters_now =
            consensus.as_ref().map(|replica| replica.status().voters).unwrap_or_default();
        let is_busy = self.idle_since.borrow().is_none();
        match reply {
            Ok(TenureReply { votes, drained, has_work, .. }) => Ok(Ties {
                votes,
                is_alone: voters_now.len() == 1
                    && self.data.alive().iter().all(|node| node == node_id),
                is_drained: drained,
                has_work: has_work || is_busy,
            }),
            // A machine whose cluster is gone, or was never found, must not run up a bill.
            Err(_) if self.is_deserted(voters) => {
                let votes = voters_now.iter().any(|voter| voter.node_id == *node_id);
                Ok(Ties { votes, is_alone: false, is_drained: true, has_work: is_busy })
            }
            Err(error) => Err(format!("no reply from the leader: {error}")),
        }
    }
}

/// Removes the capacity and the drain of an agent that has left, so that it is not reported as lost.
pub fn sign_off<'a>(requests: &'a Requests, client: &'a Client) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        for record in ["capacity", "drain"] {
            let path = format!("/nodes/{}/{record}?by=agent", requests.node_id);
            if let Err(error) = in_time::<Set>(client.delete(&path, &())).await {
                tracing::debug!(record, error, "cannot remove a record of this node");
            }
        }
        tracing::info!("this agent has left the cluster");
    })
}

async fn in_time<T>(call: impl Future<Output = Result<T, ClientError>>) -> Result<T, String> {
    let reply = timeout(REPORT_INTERVAL, call).await.map_err(|late| late.to_string())?;
    reply.map_err(|error| error.to_string())
}
