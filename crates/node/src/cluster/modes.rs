//! This agent's part in the modes of the cluster. It runs the membership that the log names, and as the leader it grants the
//! wish that all living voters have. Consensus follows the log by itself.

use std::time::Duration;

use futures::future::{BoxFuture, join_all};
use ringrift_consensus::{Consensus, Member};
use ringrift_core::command::Command;
use ringrift_core::mode::{ModeChange, ModeState};
use ringrift_net::gossip::State;
use ringrift_net::peers::{ASK_BACKOFF, ASK_TIMEOUT, Peers};
use ringrift_wire::mode::AgentModes;

use crate::requests::{Requests, convert};

/// Time between two questions of a client to a replica. Agents of different modes work together meanwhile.
const CLIENT_PAUSE: Duration = Duration::from_secs(30);
/// Least time between two questions, of a client or of the leader.
const ASK_PAUSE: Duration = Duration::from_secs(2);

/// The modes of the agent that serves HTTP at `address`; `None` if it does not reply soon.
pub async fn ask(peers: &Peers, address: &str) -> Option<AgentModes> {
    peers.ask(address, "/cluster/mode/own").await
}

/// The modes of each member.
pub fn ask_all<'a>(
    peers: &'a Peers,
    members: &'a [Member],
) -> BoxFuture<'a, Vec<Option<AgentModes>>> {
    Box::pin(async move {
        join_all(members.iter().map(|member| ask(peers, &member.http_address))).await
    })
}

/// Does this agent's part until consensus has stopped.
pub fn follow<'a>(requests: &'a Requests, peers: &'a Peers) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        match &requests.consensus {
            Some(consensus) => {
                tokio::join!(
                    follow_log(requests, consensus),
                    grant_wishes(requests, consensus, peers)
                );
            }
            None => follow_replicas(requests, peers).await,
        }
    })
}

async fn run_membership(requests: &Requests, state: ModeState) {
    if let Some(mode) = state.membership() {
        requests.gossip.switch(mode.into()).await;
    }
}

async fn follow_log(requests: &Requests, consensus: &Consensus) {
    let mut mode = consensus.mode();
    mode.mark_changed();
    while mode.changed().await.is_ok() {
        let state = *mode.borrow_and_update();
        run_membership(requests, state).await;
    }
}

/// A client has no log, so it asks. It asks earlier when it suspects a replica, whose SWIM a switch may have stopped.
async fn follow_replicas(requests: &Requests, peers: &Peers) {
    let mut changes = requests.gossip.changes();
    let suspects_replica = || !requests.gossip.replicas(State::Suspected).is_empty();
    loop {
        let asked = requests.clock.monotonic();
        let told = match requests.any_replica(peers) {
            Some(address) => ask(peers, &address).await,
            None => None,
        };
        let state = told.and_then(|told| convert::mode::learned(&told.cluster));
        if let Some(state) = state.filter(|state| state.epoch > requests.mode().epoch) {
            requests.learned_mode.send_replace(state);
            run_membership(requests, state).await;
        }
        let took = requests.clock.monotonic().saturating_sub(asked).min(ASK_TIMEOUT);
        tokio::time::sleep(ASK_PAUSE + ASK_BACKOFF * took).await;
        if state.is_some() {
            let suspicion = changes.wait_for(|_| suspects_replica());
            let _due = tokio::time::timeout(CLIENT_PAUSE, suspicion).await.is_ok();
        }
    }
}

/// Whether a majority of all voters has this agent's wish, and the others are dead.
async fn is_agreed(requests: &Requests, peers: &Peers, voters: &[Member]) -> bool {
    let own = convert::mode::wish(requests.wish);
    let replies = ask_all(peers, voters).await;
    let alive = requests.replicas_alive();
    replies.iter().flatten().count() > voters.len() / 2
        && voters.iter().zip(&replies).all(|(voter, reply)| match reply {
            Some(reply) => reply.wish == own,
            None => alive.iter().all(|member| member.node_id != voter.node_id),
        })
}

/// The living voters include the leader, so it asks the others only while the log lacks its own wish.
async fn grant_wishes(requests: &Requests, consensus: &Consensus, peers: &Peers) {
    let mut leadership = consensus.leadership();
    let mut mode = consensus.mode();
    let mut told = None;
    while mode.wait_for(|state| state.wished != requests.wish).await.is_ok()
        && leadership.wait_for(|leadership| leadership.is_leader).await.is_ok()
    {
        if is_agreed(requests, peers, &consensus.status().voters).await {
            let change = ModeChange::Wish(requests.wish);
            let now = requests.mode();
            match consensus.closed_port(now.protocol(), now.after(change).protocol()).await {
                Some(obstacle) if told.as_ref() == Some(&obstacle) => {}
                Some(obstacle) => {
                    tracing::warn!(
                        obstacle = told.insert(obstacle),
                        "cannot switch to the voters' preferred mode yet"
                    )
                }
                None => drop(requests.commit(Command::ChangeMode(change)).await),
            }
        }
        tokio::time::sleep(ASK_PAUSE).await;
    }
}
