//! Keeps callers to the runs of their queue or namespace, and isolated namespaces to their own blobs.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_blobs::data::DataError;
use ringrift_core::access::Role;
use ringrift_core::command::Command;
use ringrift_core::data::{BlobId, DataChange};
use ringrift_core::id::{QueueName, RunId};
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::pool;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, caller, convert};
use ringrift_wire::data::Stored;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::run::{RunSpec, Submit};

use crate::middleware::reply::Answer;

/// The queue or namespace that the caller is confined to.
pub(super) fn own_queue() -> Option<QueueName> {
    caller::current()?.queue
}

/// The same, if it is a namespace.
pub(super) fn own_namespace() -> Option<QueueName> {
    own_queue().filter(|it| pool::namespace_in(it).is_some())
}

/// Whether the caller may see a run, a Training or an Optimization.
pub(super) fn may_see(machine: &Machine, id: &RunId) -> bool {
    own_queue().is_none_or(|own| machine.has_run_in(&own, id))
}

fn is_on(requests: &Requests) -> bool {
    requests.consensus.as_ref().is_some_and(|it| it.read(|machine| machine.catalog().isolates()))
}

/// The queue or namespace whose blobs the caller may read; `None` for all blobs.
pub(super) fn blob_scope(requests: &Requests) -> Option<QueueName> {
    let caller = caller::current()?;
    if caller.queue.is_some() {
        return caller.queue;
    }
    let pool = pool::of_runner(caller.name.as_str())?;
    if is_on(requests) { pool::scope(pool) } else { None }
}

/// Refuses to parse the blobs of others for a confined caller, since an error would quote them.
pub(super) fn check_readable(requests: &Requests, blobs: &[BlobId]) -> Result<(), Failure> {
    let Some(own) = own_queue() else { return Ok(()) };
    if !is_on(requests) {
        return Ok(());
    }
    let foreign = requests
        .view_own(|machine| blobs.iter().find(|id| !machine.catalog().belongs_to(&own, id)))?;
    foreign.map_or(Ok(()), |id| Err(DataError::Unknown(*id).into()))
}

/// Refuses a spec for a pool that names a blob of others. It must come before the leader reads a table or a book.
pub(super) async fn admit(
    requests: &Requests,
    queue: &QueueName,
    pool: Option<&str>,
    body: &(impl serde::Serialize + Sync),
) -> Result<(), Failure> {
    let Some(pool) = pool else { return Ok(()) };
    if !is_on(requests) {
        return Ok(());
    }
    let text = serde_json::to_string(body).map_err(|error| Failure::internal(error.to_string()))?;
    let lacking = requests.view(|machine| machine.admit_inputs(queue, pool, &text)).await?;
    let lacking = Vec::from_iter(lacking.map_err(|problem| Failure::invalid("data", problem))?);
    grant(requests, Some(pool), lacking).await
}

/// Refuses a Training of a queue's token that names a blob of others. The queue could read it afterwards.
pub(super) async fn admit_training(
    requests: &Requests,
    spec: &(impl serde::Serialize + Sync),
) -> Result<(), Failure> {
    let Some(own) = own_queue().filter(|own| pool::namespace_in(own).is_none()) else {
        return Ok(());
    };
    let text = serde_json::to_string(spec).map_err(|error| Failure::internal(error.to_string()))?;
    let facts = requests.view(Machine::freeze).await?;
    let foreign = requests.compute(move || {
        let catalog = facts.catalog();
        let known = BlobId::all_in(&text).filter(|id| catalog.blobs().contains_key(id));
        let mut of_others = known.filter(|id| !catalog.belongs_to(&own, id)).peekable();
        of_others.peek()?;
        let outputs = facts.outputs_of(&own);
        of_others.find(|id| !outputs.contains(id))
    });
    match foreign.await? {
        Some(id) => Err(Failure::invalid("data", DataError::Unknown(id).to_string())),
        None => Ok(()),
    }
}

/// [`admit`] for a submission, which must not fork the Training of another namespace either.
pub(super) async fn admit_run(requests: &Requests, submit: &Submit) -> Result<(), Failure> {
    if let RunSpec::Training(spec) = &submit.spec {
        admit_training(requests, spec).await?;
    }
    let Some(pool) = submit.pool.as_deref() else { return Ok(()) };
    if !is_on(requests) {
        return Ok(());
    }
    // The command is checked only after the grants.
    if caller::current().is_some_and(|caller| caller.role != Role::Operate) {
        return Err(Failure::problem(
            Code::Forbidden,
            "only the controller may use a pool; create an object in its namespace",
        ));
    }
    if let RunSpec::Training(spec) = &submit.spec
        && let Some((fork, own)) = spec.initial.fork.as_ref().zip(pool::scope(pool))
    {
        let field = "spec.training.initial.fork.training";
        let source = convert::id(field, &fork.training)?;
        if !requests.view(|machine| machine.has_run_in(&own, &source)).await? {
            return Err(Failure::invalid(field, "must be a Training of this namespace"));
        }
    }
    admit(requests, &convert::id("queue", &submit.queue)?, Some(pool), &submit.spec).await
}

/// Lets the namespace of a pool read blobs, if it is isolated. The leader does this by its own right.
pub(super) async fn grant(
    requests: &Requests,
    pool: Option<&str>,
    mut blobs: Vec<BlobId>,
) -> Result<(), Failure> {
    let Some(scope) = pool.and_then(pool::scope) else { return Ok(()) };
    requests.view_own(|machine| blobs.retain(|id| machine.catalog().withholds(pool, id)))?;
    for blobs in blobs.chunks(limits::BATCH_ITEMS_MAX) {
        let change = DataChange::Grant { scope: scope.clone(), blobs: blobs.to_vec() };
        requests.replica()?.propose(vec![Command::ChangeData(change)]).await?;
    }
    Ok(())
}

/// For agents: a runner of a namespace has sent a blob.
#[utoipa::path(
    post, path = "/uploads/{queue}/{digest}/grant", operation_id = "uploads_grant", tag = "data",
    params(("queue" = String, Path, description = "The namespace, as `namespace:NAME`."), ("digest" = String, Path, description = "The blob.")),
    responses((status = 200, body = Stored), (status = "default", body = Problem))
)]
pub(crate) async fn grant_output(
    State(requests): State<Arc<Requests>>,
    Path((queue, digest)): Path<(String, String)>,
) -> Answer<Stored> {
    let scope: QueueName = convert::id("queue", &queue)?;
    requests.replica()?.barrier().await?;
    grant(&requests, pool::namespace_in(&scope), vec![convert::id("digest", &digest)?]).await?;
    Ok(Json(Stored { digest }))
}
