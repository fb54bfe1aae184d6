//! Reads of the Raft core's own state, which may be newer than its metrics.

use openraft::RaftState;
use openraft::errors::Fatal;
use tokio::sync::oneshot;

use crate::machine::Raft;
use crate::type_config::TypeConfig;

/// Runs `look` in the Raft core. The caller may give up: openraft's `with_raft_state` would log that as an error.
pub(crate) async fn read<T: Send + 'static>(
    raft: &Raft,
    look: impl FnOnce(&RaftState<TypeConfig>) -> T + Send + 'static,
) -> Result<T, Fatal<TypeConfig>> {
    let (reply, replied) = oneshot::channel();
    raft.external_request(|state| drop(reply.send(look(state)))).await?;
    match replied.await {
        Ok(seen) => Ok(seen),
        // The core has stopped, and its refusal of a further request has the cause.
        Err(_) => raft.external_request(|_| {}).await.and(Err(Fatal::Stopped)),
    }
}
