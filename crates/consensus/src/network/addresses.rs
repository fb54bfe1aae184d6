//! The addresses at which a member may be. The log has one, but changing it needs a majority, which
//! members that have moved lack until they find each other. So gossip may name another.

use std::io;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ringrift_core::id::NodeId;

use crate::Member;

/// The lead that an address gets over the next one. A vanished machine does not refuse connections, so
/// the next attempt cannot wait for a failure.
const HEAD_START: Duration = Duration::from_millis(250);

/// Members as gossip shows them.
#[derive(Default)]
pub(crate) struct Sightings(Mutex<Vec<Member>>);

impl Sightings {
    pub(crate) fn set(&self, members: Vec<Member>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = members;
    }

    pub(crate) fn of(&self, node_id: &NodeId) -> Option<Member> {
        let members = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        members.iter().find(|member| member.node_id == *node_id).cloned()
    }
}

/// Starts the attempts one after another, and returns the first success or the last failure.
pub(crate) async fn first_success<T>(
    attempts: Vec<impl Future<Output = io::Result<T>>>,
) -> io::Result<T> {
    let mut staggered = Vec::new();
    for (rank, attempt) in (0_u32..).zip(attempts) {
        staggered.push(Box::pin(async move {
            if rank > 0 {
                tokio::time::sleep(HEAD_START * rank).await;
            }
            attempt.await
        }));
    }
    if staggered.is_empty() {
        return Err(io::ErrorKind::AddrNotAvailable.into());
    }
    futures::future::select_ok(staggered).await.map(|(first, _slower)| first)
}
