//! Keeps this agent's gossip keys and its list of revoked identities at the state of the log. A replica reads its own copy of
//! the log, and a client asks a replica.

use std::time::Duration;

use futures::future::BoxFuture;
use ringrift_consensus::Consensus;
use ringrift_net::peers::{ASK_BACKOFF, ASK_TIMEOUT, Peers, Revoked};
use ringrift_trust::pin::fixed_from_hex;
use ringrift_trust::{Standing, Trust};
use ringrift_wire::access::KeysInForce;

use super::identity::{IdentityError, OwnIdentity};
use crate::requests::Requests;

/// Time between two questions of a client. A step of a rotation takes a minute, so two questions in a row may fail.
const CLIENT_PAUSE: Duration = Duration::from_secs(20);
/// Time until a client asks the next agent, and until a replica looks again during a rotation.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

/// The standing by a replica's log.
fn standing(replica: &Consensus) -> Standing {
    let now = replica.next_moment();
    replica.read(|machine| {
        let keys = machine.access().generations(now);
        let identities = machine.access().identities();
        let others = keys.accepted.filter(|generation| *generation != keys.sealing);
        let revoked =
            identities.iter().filter(|(_, identity)| identity.is_revoked).map(|(key, _)| *key);
        let generations = std::iter::once(keys.sealing).chain(others).collect();
        Standing { generations, revoked: revoked.collect() }
    })
}

/// The reply of a replica to a client.
pub fn in_force(replica: &Consensus, trust: &Trust) -> KeysInForce {
    let log_index = *replica.applied().borrow();
    let standing = standing(replica);
    set(trust, standing.clone());
    KeysInForce {
        log_index,
        generations: standing.generations,
        gossip_keys: trust.gossip_keys().iter().map(hex::encode).collect(),
        authorities: trust.pins().iter().map(ToString::to_string).collect(),
        revoked: standing.revoked.iter().map(hex::encode).collect(),
    }
}

fn set(trust: &Trust, standing: Standing) {
    if let Err(error) = trust.set_standing(standing) {
        tracing::error!(%error, "cannot update the gossip keys and revoked identities");
    }
}

/// Follows the keys. `known` are the HTTP addresses by which this agent joins.
///
/// # Errors
/// When this agent is revoked. It must stop then: a minute later it could not read gossip, and would call all members failed.
pub fn follow<'a>(
    requests: &'a Requests,
    peers: &'a Peers,
    known: &'a [String],
    identity: Option<&'a mut OwnIdentity>,
) -> BoxFuture<'a, Result<(), IdentityError>> {
    Box::pin(async move {
        match &requests.consensus {
            Some(replica) => follow_log(replica, peers.authenticator().trust()).await,
            None => follow_replicas(requests, peers, known, identity).await?,
        }
        Ok(())
    })
}

async fn follow_log(replica: &Consensus, trust: &Trust) {
    let mut events = replica.last_event();
    loop {
        // Each change is an event, but the steps of a rotation come with time.
        let now = replica.next_moment();
        let is_rotating = replica.read(|machine| machine.access().is_rotating(now));
        set(trust, standing(replica));
        tokio::time::sleep(SHORT_PAUSE).await;
        if !is_rotating && events.changed().await.is_err() {
            return;
        }
    }
}

/// With old keys gossip finds no living replica, and a lying node names wrong ones. So after a failure this asks all
/// addresses in turn.
async fn follow_replicas(
    requests: &Requests,
    peers: &Peers,
    known: &[String],
    mut identity: Option<&mut OwnIdentity>,
) -> Result<(), IdentityError> {
    let trust = peers.authenticator().trust();
    let mut log_index = 0;
    let mut has_failed = false;
    for turn in (0..usize::MAX).cycle() {
        let replicas = requests.gossip.members().into_iter().filter(|it| it.raft_address.is_some());
        let all: Vec<String> =
            known.iter().cloned().chain(replicas.map(|it| it.http_address)).collect();
        let in_turn = turn.checked_rem(all.len()).and_then(|at| all.get(at)).cloned();
        let address = if has_failed {
            in_turn.or(requests.any_replica(peers))
        } else {
            requests.any_replica(peers).or(in_turn)
        };
        let Some(address) = address else { break };
        let asked = requests.clock.monotonic();
        let keys = peers.ask_or_revoked::<KeysInForce>(&address, "/ca/keys").await;
        let keys = keys.map_err(|Revoked| IdentityError::Revoked)?;
        let keys = keys.filter(|keys| keys.log_index >= log_index);
        has_failed = keys.is_none();
        let Some(keys) = keys else {
            let took = requests.clock.monotonic().saturating_sub(asked).min(ASK_TIMEOUT);
            tokio::time::sleep(SHORT_PAUSE + ASK_BACKOFF * took).await;
            continue;
        };
        log_index = keys.log_index;
        let revoked = keys.revoked.iter().filter_map(|key| fixed_from_hex(key)).collect();
        set(trust, Standing { generations: keys.generations.clone(), revoked });
        if let Some(identity) = &mut identity {
            let address = peers.detours().resolve(&address);
            identity.keep_fresh(&keys, &address, peers).await;
        }
        tokio::time::sleep(CLIENT_PAUSE).await;
    }
    Ok(())
}
