//! Carries out the [handover](ringrift_cluster::blobs::handover) of a leaving node's blobs.
//!
//! Two holders that leave together must not rely on each other. So a node marks itself as leaving before it
//! lists its disk, and a copy counts only if its node was unmarked after storing it.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{MutexGuard, PoisonError};

use futures::StreamExt as _;
use futures::future::BoxFuture;
use ringrift_cluster::blobs::handover::{
    CONFIRMATION_TTL, Confirmation, Handover, Keeper, LivingNode, Quorum, Surroundings,
};
use ringrift_cluster::blobs::last_seen::LastSeen;
use ringrift_core::data::BlobId;
use ringrift_core::id::NodeId;
use ringrift_net::gossip::{Member, State};
use ringrift_wire::data::Synced;
use tokio::time::timeout;

use super::{Data, DataError, SYNC_ROUNDS_MAX, patience_for};

/// Blobs in transit at once. Most are on another node already and need only its confirmation.
const HANDOVERS_MAX: usize = 16;

impl Data {
    /// Whether other nodes must not rely on the copies here. A machine of `--ssh` may go with the agent that asks.
    pub fn is_leaving(&self) -> bool {
        self.0.is_leaving.load(Ordering::SeqCst) || self.connections().upstream.is_some()
    }

    pub fn cancel_handover(&self) {
        self.0.is_leaving.store(false, Ordering::SeqCst);
        *self.handover() = Handover::default();
    }

    fn handover(&self) -> MutexGuard<'_, Handover> {
        self.0.handover.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The cluster with these voters, as gossip shows it now.
    pub fn surroundings(&self, voters: &BTreeSet<NodeId>) -> Surroundings {
        let mut around = Surroundings::default();
        // It reaches only that agent, which forwards its requests.
        if let Some(upstream) = self.upstream() {
            around.alive.insert(upstream.node_id, LivingNode { generation: 0, is_replica: true });
            return around;
        }
        around.voters.clone_from(voters);
        for member in self.connections().gossip.members() {
            if member.node_id == *self.node_id() {
                continue;
            }
            let is_replica = member.raft_address.is_some();
            match member.state {
                State::Alive => {
                    around.alive.insert(
                        member.node_id,
                        LivingNode { generation: member.generation, is_replica },
                    );
                }
                State::Suspected => around.suspects_replica |= is_replica,
                State::Failed => {}
            }
        }
        around
    }

    /// Makes one pass over the blobs of this node, which `is_last` if the exit follows. One failure does not hold up the rest.
    ///
    /// # Errors
    /// If the node may not leave.
    pub fn hand_over<'a>(
        &'a self,
        voters: &'a BTreeSet<NodeId>,
        is_last: bool,
    ) -> BoxFuture<'a, Result<(), DataError>> {
        Box::pin(async move {
            let begun = self.now();
            self.make_pass(voters, is_last).await?;
            // The first confirmations of a long pass are old by now. Another pass renews them, and has nothing to transfer.
            if is_last && self.now() >= begun + CONFIRMATION_TTL {
                self.make_pass(voters, is_last).await?;
            }
            Ok(())
        })
    }

    async fn make_pass(&self, voters: &BTreeSet<NodeId>, is_last: bool) -> Result<(), DataError> {
        self.0.is_leaving.store(true, Ordering::SeqCst);
        let on_disk = self.on_disk(|store| Ok(store.listing())).await?;
        let around = &self.surroundings(voters);
        self.handover().begin_pass(around, is_last, self.now());
        let Err(open) = self.may_leave(&on_disk, around) else { return Ok(()) };

        let mut problem = "the cluster is gone".to_owned();
        if around.quorum() != Quorum::Gone {
            problem = "a node that took them is gone".to_owned();
            let has_store_failed = &AtomicBool::new(false);
            let mut outcomes = futures::stream::iter(open)
                .map(|id| async move { (id, self.find_keeper(id, around, has_store_failed).await) })
                .buffer_unordered(HANDOVERS_MAX);
            while let Some((id, outcome)) = outcomes.next().await {
                match outcome {
                    Ok(confirmation) => self.handover().confirm(id, confirmation, self.now()),
                    Err(error) => problem = error.to_string(),
                }
            }
        }
        // The pass may have taken long.
        self.may_leave(&on_disk, &self.surroundings(voters)).map_err(|endangered| {
            let count = endangered.len();
            let example = endangered.first().map(ToString::to_string).unwrap_or_default();
            DataError::Unavailable(format!(
                "this node may hold the only copy of {count} blobs, such as {example}: {problem}"
            ))
        })
    }

    fn may_leave(
        &self,
        on_disk: &BTreeSet<BlobId>,
        around: &Surroundings,
    ) -> Result<(), Vec<BlobId>> {
        let handover = self.handover();
        match self.last_seen() {
            Some(last_seen) => handover.may_leave(on_disk, around, &last_seen),
            None => handover.may_leave(on_disk, around, &LastSeen::default()),
        }
    }

    async fn find_keeper(
        &self,
        id: BlobId,
        around: &Surroundings,
        has_store_failed: &AtomicBool,
    ) -> Result<Confirmation, DataError> {
        let has_leader = around.quorum() == Quorum::Majority;
        let reply = if has_leader { Some(self.ask_about(id).await?) } else { None };
        let was_stored = self.last_seen().is_some_and(|last_seen| last_seen.was_stored(&id));
        let is_store_last = has_store_failed.load(Ordering::Relaxed);
        let Some(plan) = around.plan(self.node_id(), id, reply, was_stored, is_store_last) else {
            return Ok(Confirmation::Forgotten);
        };
        if plan.must_report {
            self.report(vec![id]).await?;
        }
        let mut problems = Vec::new();
        for keeper in plan.keepers {
            match self.ask_to_keep(&keeper, id, around).await {
                Ok(confirmation) => return Ok(confirmation),
                Err(error) => {
                    if !matches!(keeper, Keeper::Node(_)) {
                        has_store_failed.store(true, Ordering::Relaxed);
                    }
                    problems.push(error.to_string());
                }
            }
        }
        // The first place is the likeliest, and the last is usually the store.
        if problems.len() > 2 {
            problems.drain(1..problems.len() - 1);
        }
        if problems.is_empty() {
            problems.push("no replica is known to be alive".to_owned());
        }
        Err(DataError::Unavailable(problems.join("; ")))
    }

    async fn ask_to_keep(
        &self,
        keeper: &Keeper,
        id: BlobId,
        around: &Surroundings,
    ) -> Result<Confirmation, DataError> {
        let storing = match keeper {
            Keeper::Node(node) => return self.ask_node_to_keep(node, id, around).await,
            Keeper::Store => self.bring_to_store(id),
            Keeper::StoreThrough(node) => {
                let survivor = self.member(node)?;
                Box::pin(async move { self.ask_until_done(&survivor, id, "store").await })
            }
        };
        let patience = patience_for(self.0.store.bytes(id).unwrap_or(0));
        let late = |_elapsed| {
            DataError::Unavailable(format!("the store has not confirmed it within {patience:?}"))
        };
        timeout(patience, storing).await.map_err(late)??;
        Ok(Confirmation::Stored)
    }

    async fn ask_node_to_keep(
        &self,
        node: &NodeId,
        id: BlobId,
        around: &Surroundings,
    ) -> Result<Confirmation, DataError> {
        let member = self.member(node)?;
        let action = match around.quorum() {
            Quorum::Majority => "sync".to_owned(),
            Quorum::Minority | Quorum::Gone => format!("sync?from={}", self.node_id()),
        };
        for _ in 0..SYNC_ROUNDS_MAX {
            let Synced { done, leaving } = self.ask_to(&member, id, &action).await?;
            if leaving {
                self.handover().note_leaving(node.clone());
                return Err(DataError::Unavailable(format!("{node} leaves too")));
            }
            if done {
                let generation = around.alive.get(node).map_or(0, |living| living.generation);
                return Ok(Confirmation::Node { node: node.clone(), generation });
            }
        }
        Err(DataError::Unavailable(format!("{node} did not fetch {id} within a day")))
    }

    pub(super) fn member(&self, node: &NodeId) -> Result<Member, DataError> {
        let upstream = self.upstream().filter(|upstream| upstream.node_id == *node);
        let member = upstream.or_else(|| self.connections().gossip.member(node));
        member.ok_or_else(|| DataError::Refused(format!("there is no node {node}")))
    }
}
