//! The person, program or node for which a request is carried out.
//!
//! The caller belongs to the task that serves the request. A spawned task has no caller, and so has all rights: check the
//! rights before you hand a command to another task.

use std::future::Future;

use ringrift_core::access::Principal;
use ringrift_wire::problem::Code;

use super::failure::Failure;

tokio::task_local! {
    static CALLER: Principal;
}

/// Serves a request for a caller.
pub async fn on_behalf_of<R>(caller: Principal, request: impl Future<Output = R>) -> R {
    CALLER.scope(caller, request).await
}

/// The caller of the request in progress; `None` for an agent with the secret, and for the cluster's own duties.
pub fn current() -> Option<Principal> {
    CALLER.try_with(Principal::clone).ok()
}

/// Refuses a node that speaks for another one.
pub fn must_be(node_id: &str) -> Result<(), Failure> {
    match current().filter(|caller| caller.role.is_node() && caller.name.as_str() != node_id) {
        Some(Principal { name, .. }) => Err(Failure::problem(
            Code::Forbidden,
            format!("the node {name} may not speak for {node_id}"),
        )),
        None => Ok(()),
    }
}
