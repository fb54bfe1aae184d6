//! Work items: adding them, and what their holders say of them.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use ringrift_core::command::{Command, Reply};
use ringrift_core::id::{QueueName, WorkId};
use ringrift_core::limits;
use ringrift_core::machine::Machine;
use ringrift_core::queue::item::{Item, NewItem, Status};
use ringrift_core::time::Span;
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::problem::Problem;
use ringrift_wire::work::{
    Add, AddArray, AddBatch, AddOutcome, Added, AddedArray, AddedBatch, Cancel, CancelArray,
    Change, Changed, Complete, CompleteBatch, Completed, CompletedBatch, Decline, Fail, HeldClaim,
    Redrive, RedriveDead, RedrivenDead, Release, ReleaseBatch, ReleasedBatch, Start,
};

use super::tasks::{Target, target};
use crate::middleware::body::JsonBody;
use crate::middleware::reply::Answer;

/// Adds an item. If an item with its key exists, returns that one.
#[utoipa::path(
    post, path = "/work/add", operation_id = "work_add", tag = "work",
    request_body = Add,
    responses((status = 200, body = Added), (status = "default", body = Problem))
)]
pub(crate) async fn add(
    State(requests): State<Arc<Requests>>,
    retry: SessionSlot,
    JsonBody(add): JsonBody<Add>,
) -> Answer<Added> {
    let work_type = add.work_type.clone();
    let priority = add.priority;
    let items = vec![convert::new_item(add)?];
    let added = enqueue(&requests, retry, items).await.map_err(convert::wire_field_of_one)?;
    let Some((work_id, fresh)) = added.first() else {
        return Err(Failure::internal("an item was added without a number"));
    };
    let status = if *fresh { AddOutcome::Added } else { AddOutcome::Exists };
    Ok(Json(Added { status, work_id: work_id.to_string(), work_type, priority }))
}

/// Adds items, all of them or none.
#[utoipa::path(
    post, path = "/work/add_batch", operation_id = "work_add_batch", tag = "work",
    request_body = AddBatch,
    responses((status = 200, body = AddedBatch), (status = "default", body = Problem))
)]
pub(crate) async fn add_batch(
    State(requests): State<Arc<Requests>>,
    retry: SessionSlot,
    JsonBody(AddBatch { items }): JsonBody<AddBatch>,
) -> Answer<AddedBatch> {
    if items.is_empty() {
        return Err(Failure::invalid("items", "must hold at least one item"));
    }
    let items = new_items("items", items)?;
    let added = enqueue(&requests, retry, items).await.map_err(convert::wire_field)?;
    let work_ids: Vec<_> = added.iter().map(|(work_id, _fresh)| work_id.to_string()).collect();
    Ok(Json(AddedBatch { status: AddOutcome::Added, count: work_ids.len(), work_ids }))
}

/// The items of a batch, a fault in one of them with its place.
fn new_items(name: &str, items: Vec<Add>) -> Result<Vec<NewItem>, Failure> {
    let most = limits::BATCH_ITEMS_MAX;
    if items.len() > most {
        let problem = format!("must hold at most {most} items, not {}", items.len());
        return Err(Failure::invalid(name, problem));
    }
    let mut checked = Vec::with_capacity(items.len());
    for (at, add) in items.into_iter().enumerate() {
        let inside = |failure: Failure| failure.rename(|field| format!("{name}[{at}].{field}"));
        checked.push(convert::new_item(add).map_err(inside)?);
    }
    Ok(checked)
}

async fn enqueue(
    requests: &Requests,
    retry: SessionSlot,
    items: Vec<NewItem>,
) -> Result<Vec<(WorkId, bool)>, Failure> {
    match requests.commit_in(retry, Command::Enqueue(items)).await? {
        Reply::Enqueued(added) => Ok(added),
        other => Err(Failure::unexpected(&other)),
    }
}

/// Adds many items that are alike but for their index, in the room of one.
#[utoipa::path(
    post, path = "/work/add_array", operation_id = "work_add_array", tag = "work",
    request_body = AddArray,
    responses((status = 200, body = AddedArray), (status = "default", body = Problem))
)]
pub(crate) async fn add_array(
    State(requests): State<Arc<Requests>>,
    retry: SessionSlot,
    JsonBody(AddArray { item, count }): JsonBody<AddArray>,
) -> Answer<AddedArray> {
    let inside = |failure: Failure| failure.rename(|field| format!("item.{field}"));
    let request = convert::new_item(item).map_err(inside)?;
    let command = Command::EnqueueArray { request, count };
    match requests.commit_in(retry, command).await.map_err(convert::wire_field_of_one)? {
        Reply::Enqueued(added) => {
            let Some((first, fresh)) = added.first() else {
                return Err(Failure::internal("an array was added without a number"));
            };
            let status = if *fresh { AddOutcome::Added } else { AddOutcome::Exists };
            Ok(Json(AddedArray { status, array_id: first.to_string(), count }))
        }
        other => Err(Failure::unexpected(&other)),
    }
}

/// The holder begins: from here on the attempt counts.
#[utoipa::path(
    post, path = "/work/start", operation_id = "work_start", tag = "work",
    request_body = Start,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn start(
    State(requests): State<Arc<Requests>>,
    session: SessionSlot,
    JsonBody(Start { work_id, token }): JsonBody<Start>,
) -> Answer<Changed> {
    let command = Command::Start {
        work_id: convert::id("work_id", &work_id)?,
        token: convert::id("token", &token)?,
    };
    done(&requests, session, command, work_id, Change::Started).await
}

/// Completes an item. A repeat with the same token gets the first reply again.
#[utoipa::path(
    post, path = "/work/complete", operation_id = "work_complete", tag = "work",
    request_body = Complete,
    responses((status = 200, body = Completed), (status = "default", body = Problem))
)]
pub(crate) async fn complete(
    State(requests): State<Arc<Requests>>,
    retry: SessionSlot,
    JsonBody(body): JsonBody<Complete>,
) -> Answer<Completed> {
    let work_id = body.work_id.clone();
    let command = completion(&requests, body).await?;
    match requests.commit_in(retry, command).await.map_err(convert::wire_field)? {
        Reply::Completed { then } => {
            let then = then.iter().map(|(id, _fresh)| id.to_string()).collect();
            Ok(Json(Completed { status: Change::Completed, work_id, then }))
        }
        other => Err(Failure::unexpected(&other)),
    }
}

/// Completes items, each by itself. So a worker reports many short ones with one request.
#[utoipa::path(
    post, path = "/work/complete_batch", operation_id = "work_complete_batch", tag = "work",
    request_body = CompleteBatch,
    responses((status = 200, body = CompletedBatch), (status = "default", body = Problem))
)]
pub(crate) async fn complete_batch(
    State(requests): State<Arc<Requests>>,
    JsonBody(CompleteBatch { items }): JsonBody<CompleteBatch>,
) -> Answer<CompletedBatch> {
    check_count("items", "completions", items.len())?;
    let mut commands = Vec::with_capacity(items.len());
    let mut refused = Vec::new();
    for item in items {
        match completion(&requests, item).await {
            Ok(command) => {
                commands.push(command);
                refused.push(None);
            }
            Err(Failure::Problem(problem)) => refused.push(Some(*problem)),
            Err(Failure::NotLeader) => return Err(Failure::NotLeader),
        }
    }
    let replies =
        if commands.is_empty() { Vec::new() } else { requests.commit_results(commands).await? };
    let accepted = refused.iter_mut().filter(|refused| refused.is_none());
    for (place, reply) in accepted.zip(replies) {
        *place = reply.err().and_then(|refusal| match convert::wire_field(refusal.into()) {
            Failure::Problem(problem) => Some(*problem),
            Failure::NotLeader => None,
        });
    }
    Ok(Json(CompletedBatch { refused }))
}

fn check_count(field: &'static str, things: &str, count: usize) -> Result<(), Failure> {
    let most = limits::BATCH_ITEMS_MAX;
    if (1..=most).contains(&count) {
        return Ok(());
    }
    Err(Failure::invalid(field, format!("must hold 1 to {most} {things}, not {count}")))
}

async fn completion(requests: &Requests, body: Complete) -> Result<Command, Failure> {
    let Complete { work_id, token, result, then } = body;
    let work_id = convert::id("work_id", &work_id)?;
    let token = convert::id("token", &token)?;
    let result = convert::work_result(&result, pair_index(requests, work_id).await?)?;
    let then = new_items("then", then)?;
    Ok(Command::Complete { work_id, token, result, then })
}

/// Gives a claim back: the item is for another claimer, at once or after a delay, and the attempt does
/// not count.
#[utoipa::path(
    post, path = "/work/release", operation_id = "work_release", tag = "work",
    request_body = Release,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn release(
    State(requests): State<Arc<Requests>>,
    retry: SessionSlot,
    JsonBody(Release { work_id, token, delay_seconds }): JsonBody<Release>,
) -> Answer<Changed> {
    let command = Command::Release {
        work_id: convert::id("work_id", &work_id)?,
        token: convert::id("token", &token)?,
        delay: convert::span("delay_seconds", delay_seconds)?,
    };
    done(&requests, retry, command, work_id, Change::Released).await
}

/// Gives a claim back, because the node cannot set up the item's run or lacks its program. The node gets no item of
/// that run for ten minutes. The run fails once every suitable node has declined it.
#[utoipa::path(
    post, path = "/work/decline", operation_id = "work_decline", tag = "work",
    request_body = Decline,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn decline(
    State(requests): State<Arc<Requests>>,
    retry: SessionSlot,
    JsonBody(Decline { work_id, token, mut error, lacks_program }): JsonBody<Decline>,
) -> Answer<Changed> {
    let id = convert::id("work_id", &work_id)?;
    if lacks_program && requests.view(|machine| machine.starts_separately(id)).await? {
        return Err(Failure::invalid(
            "lacks_program",
            "concerns this task alone; use POST /work/fail",
        ));
    }
    error.truncate(error.floor_char_boundary(limits::ERROR_BYTES_MAX));
    let command = Command::Decline { work_id: id, token: convert::id("token", &token)?, error };
    done(&requests, retry, command, work_id, Change::Released).await
}

/// Gives several claims back with one request.
#[utoipa::path(
    post, path = "/work/release_batch", operation_id = "work_release_batch", tag = "work",
    request_body = ReleaseBatch,
    responses((status = 200, body = ReleasedBatch), (status = "default", body = Problem))
)]
pub(crate) async fn release_batch(
    State(requests): State<Arc<Requests>>,
    JsonBody(ReleaseBatch { claims }): JsonBody<ReleaseBatch>,
) -> Answer<ReleasedBatch> {
    check_count("claims", "claims", claims.len())?;
    let mut commands = Vec::with_capacity(claims.len());
    for (at, HeldClaim { work_id, token }) in claims.iter().enumerate() {
        let inside = |failure: Failure| failure.rename(|field| format!("claims[{at}].{field}"));
        commands.push(Command::Release {
            work_id: convert::id("work_id", work_id).map_err(inside)?,
            token: convert::id("token", token).map_err(inside)?,
            delay: Span::default(),
        });
    }
    let replies = requests.commit_each(commands).await?;
    Ok(Json(ReleasedBatch { released: replies.iter().flatten().count() }))
}

/// Returns the item's pair index; `None` if the item is not a pair. It never changes, so any replica that has the
/// item knows it. A leader that has just begun may not have the item yet, and catches up first.
async fn pair_index(requests: &Requests, id: WorkId) -> Result<Option<u32>, Failure> {
    let look = |machine: &Machine| machine.item(id).map(|item| convert::pair_of(machine, item));
    match requests.replica()?.read(look) {
        Some(pair) => Ok(pair),
        None => Ok(requests.view(look).await?.flatten()),
    }
}

/// Ends an attempt badly: the item is tried again after a pause, or it is dead.
#[utoipa::path(
    post, path = "/work/fail", operation_id = "work_fail", tag = "work",
    request_body = Fail,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn fail(
    State(requests): State<Arc<Requests>>,
    session: SessionSlot,
    JsonBody(Fail { work_id, token, mut error, retry }): JsonBody<Fail>,
) -> Answer<Changed> {
    // The machine keeps no more, and the rest would fill the log.
    error.truncate(error.floor_char_boundary(ringrift_core::limits::ERROR_BYTES_MAX));
    let command = Command::Fail {
        work_id: convert::id("work_id", &work_id)?,
        token: convert::id("token", &token)?,
        error,
        retry,
    };
    match requests.commit_in(session, command).await? {
        Reply::Failed { retry_at } => {
            let status = if retry_at.is_some() { Change::Retrying } else { Change::Failed };
            let retry_at = retry_at.map(convert::unix_seconds);
            Ok(Json(Changed { status, work_id, retry_at }))
        }
        other => Err(Failure::unexpected(&other)),
    }
}

/// Cancels an item whoever holds it.
#[utoipa::path(
    post, path = "/work/cancel", operation_id = "work_cancel", tag = "work",
    request_body = Cancel,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn cancel(
    State(requests): State<Arc<Requests>>,
    session: SessionSlot,
    JsonBody(Cancel { work_id }): JsonBody<Cancel>,
) -> Answer<Changed> {
    let command = match target(&requests, &work_id).await? {
        Target::Item(item) => Command::Cancel { work_id: item.id },
        Target::Unplanned { run, index } => Command::CancelTask { run, index },
    };
    done(&requests, session, command, work_id, Change::Cancelled).await
}

/// Cancels what has not ended of an array.
#[utoipa::path(
    post, path = "/work/cancel_array", operation_id = "work_cancel_array", tag = "work",
    request_body = CancelArray,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn cancel_array(
    State(requests): State<Arc<Requests>>,
    session: SessionSlot,
    JsonBody(CancelArray { array_id }): JsonBody<CancelArray>,
) -> Answer<Changed> {
    let array = convert::id("array_id", &array_id)?;
    done(&requests, session, Command::CancelArray { array }, array_id, Change::Cancelled).await
}

/// Gives a dead item all its attempts again; its history stays.
#[utoipa::path(
    post, path = "/work/redrive", operation_id = "work_redrive", tag = "work",
    request_body = Redrive,
    responses((status = 200, body = Changed), (status = "default", body = Problem))
)]
pub(crate) async fn redrive(
    State(requests): State<Arc<Requests>>,
    session: SessionSlot,
    JsonBody(Redrive { work_id }): JsonBody<Redrive>,
) -> Answer<Changed> {
    let id = convert::id("work_id", &work_id)?;
    done(&requests, session, Command::Redrive { work_id: id }, work_id, Change::Pending).await
}

/// Gives dead items of a queue or a type all their attempts again, the newest first. Those of runs are
/// left to their planners.
#[utoipa::path(
    post, path = "/work/redrive_dead", operation_id = "work_redrive_dead", tag = "work",
    request_body = RedriveDead,
    responses((status = 200, body = RedrivenDead), (status = "default", body = Problem))
)]
pub(crate) async fn redrive_dead(
    State(requests): State<Arc<Requests>>,
    JsonBody(RedriveDead { queue, work_type, max_items }): JsonBody<RedriveDead>,
) -> Answer<RedrivenDead> {
    let queue: Option<QueueName> = queue.map(|queue| convert::id("queue", &queue)).transpose()?;
    let most = u32::try_from(limits::BATCH_ITEMS_MAX).unwrap_or(u32::MAX);
    let most = convert::page("max_items", max_items, most)?;
    let wanted = |item: &&Item| {
        item.origin().is_none()
            && queue.as_ref().is_none_or(|queue| item.request.queue == *queue)
            && work_type.as_ref().is_none_or(|name| item.request.work_type == *name)
    };
    let dead = requests.view(|machine| {
        let dead = machine.history(limits::ITEMS_DEAD_MAX, Some(Status::Dead)).filter(wanted);
        dead.map(|item| item.id).take(most.saturating_add(1)).collect::<Vec<_>>()
    });
    let mut dead = dead.await?;
    let more = dead.len() > most;
    dead.truncate(most);
    let commands = dead.iter().map(|work_id| Command::Redrive { work_id: *work_id }).collect();
    let replies = if dead.is_empty() { Vec::new() } else { requests.commit_each(commands).await? };
    let pending = dead.iter().zip(&replies).filter(|(_, reply)| reply.is_ok());
    let work_ids: Vec<_> = pending.map(|(work_id, _)| work_id.to_string()).collect();
    let refused = dead.len().saturating_sub(work_ids.len()) as u64;
    Ok(Json(RedrivenDead { status: Change::Pending, work_ids, refused, more }))
}

async fn done(
    requests: &Requests,
    session: SessionSlot,
    command: Command,
    work_id: String,
    status: Change,
) -> Answer<Changed> {
    match requests.commit_in(session, command).await.map_err(convert::wire_field)? {
        Reply::Done => Ok(Json(Changed { status, work_id, retry_at: None })),
        other => Err(Failure::unexpected(&other)),
    }
}
