//! Lets a client agent keep the addresses by which it has joined, where the advertised ones do not work from its machine.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use reqwest::Method;
use ringrift_core::id::NodeId;

use crate::detours::Detours;
use crate::gossip::{Gossip, State};
use crate::peers::{Peers, answerer};

/// Time for a reply on a slow link.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The shortest time between two looks.
const LOOK_PAUSE: Duration = Duration::from_secs(10);

/// The addresses of `--join`.
#[derive(Debug)]
pub struct Contacts<'a> {
    addresses: &'a [String],
    gossip: &'a Gossip,
    detours: &'a Detours,
    /// It takes no detours.
    direct: Peers,
}

impl<'a> Contacts<'a> {
    pub fn new(addresses: &'a [String], gossip: &'a Gossip, peers: &'a Peers) -> Self {
        let direct = peers.clone().with_detours(Detours::default());
        Self { addresses, gossip, detours: peers.detours(), direct }
    }

    /// Waits until gossip knows a replica, and then adds the detours that are needed.
    pub fn first_look(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut changes = self.gossip.changes();
            let _has_ended = changes.wait_for(|_| !self.replicas().is_empty()).await.map(drop);
            self.look().await;
        })
    }

    /// Looks again whenever the living replicas change, and while there is none. Returns when gossip has ended.
    pub fn follow(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut changes = self.gossip.changes();
            let mut seen = self.replicas();
            loop {
                tokio::time::sleep(LOOK_PAUSE).await;
                if changes.wait_for(|_| seen.is_empty() || self.replicas() != seen).await.is_err() {
                    return;
                }
                seen = self.replicas();
                self.look().await;
            }
        })
    }

    fn replicas(&self) -> BTreeSet<String> {
        let living = self.gossip.replicas(State::Alive);
        living.into_iter().map(|replica| replica.http_address).collect()
    }

    async fn look(&self) {
        let advertised = self.replicas();
        let others = self.addresses.iter().filter(|address| !advertised.contains(*address));
        join_all(others.map(|contact| self.compare(contact))).await;
    }

    /// The advertised address is better where it works, since a contact may be a load balancer.
    async fn compare(&self, contact: &str) {
        let Some(node) = self.agent_at(contact).await else { return };
        let Some(member) = self.gossip.member(&node) else { return };
        let advertised = member.http_address;
        if self.agent_at(&advertised).await.as_ref() == Some(&node) {
            self.detours.remove(&advertised);
        } else if self.detours.resolve(&advertised) != contact {
            tracing::info!(%node, advertised, contact, "its advertised address does not work from here, so using that of --join");
            self.detours.add(&advertised, contact);
        }
    }

    async fn agent_at(&self, address: &str) -> Option<NodeId> {
        let reply = self.direct.send_ignoring_breaker(Method::GET, address, "/health", |request| {
            request.timeout(ANSWER_TIMEOUT)
        });
        answerer(reply.await.ok()?.headers())
    }
}
