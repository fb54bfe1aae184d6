//! The output and the usage of attempts, which lie on the node that ran them.

mod stored;

use std::collections::BTreeSet;
use std::io::{self, SeekFrom};
use std::path::PathBuf;
use std::time::Duration;

use axum::Json;
use axum::body::Body;
use axum::extract::{FromRef, Path, State};
use axum::http::{HeaderValue, Method, header};
use axum::response::{IntoResponse, Response};
use futures::StreamExt as _;
use ringrift_core::command::Refusal;
use ringrift_core::id::{NodeId, WorkId};
use ringrift_core::queue::pool;
use ringrift_node::requests::convert;
use ringrift_node::requests::failure::Failure;
use ringrift_wire::problem::{Code, Problem};
use ringrift_wire::training::{Curve, Curves};
use ringrift_wire::work::{AttemptUsage, LogsQuery, OutputStream, UsageQuery};
use ringrift_worker::curves;
use ringrift_worker::logs::{self, Record};
use tokio::fs::File;
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _};
use tokio::task::spawn_blocking;
use tokio_util::io::ReaderStream;

use super::tasks::{Named, named};
use crate::AppState;
use crate::middleware::body::UrlQuery;
use crate::middleware::forward;

/// Nodes that are asked at the same time for an earlier attempt, and the time for the whole search.
const ASKED_AT_ONCE_MAX: usize = 16;
const SEARCH_MAX: Duration = Duration::from_secs(5);

/// Output of an attempt of an item, from the node that ran it.
#[utoipa::path(
    get, path = "/work/{work_id}/logs", operation_id = "work_logs", tag = "work",
    params(
        ("work_id" = String, Path, description = "The item, or a task such as `sweep1%2F13`."),
        LogsQuery
    ),
    responses(
        (status = 200, body = String, content_type = "text/plain"),
        (status = "default", body = Problem)
    )
)]
pub(crate) async fn of_item(
    State(app): State<AppState>,
    Path(work_id): Path<String>,
    UrlQuery(query): UrlQuery<LogsQuery>,
) -> Result<Response, Failure> {
    find(&app, &work_id, query, Record::Output).await
}

/// Processor time, memory and output of an ended attempt that took at least a second.
#[utoipa::path(
    get, path = "/work/{work_id}/usage", operation_id = "work_usage", tag = "work",
    params(("work_id" = String, Path, description = "The item or task."), UsageQuery),
    responses((status = 200, body = AttemptUsage), (status = "default", body = Problem))
)]
pub(crate) async fn usage(
    State(app): State<AppState>,
    Path(work_id): Path<String>,
    UrlQuery(UsageQuery { attempt }): UrlQuery<UsageQuery>,
) -> Result<Response, Failure> {
    let query = LogsQuery { attempt, from: 0, tail: None, stream: None, setup: false };
    find(&app, &work_id, query, Record::Usage).await
}

async fn find(
    app: &AppState,
    name: &str,
    query: LogsQuery,
    record: Record,
) -> Result<Response, Failure> {
    let Named { id, node, attempts, end } = named(&app.requests, name).await?;
    let (node, attempts) = match node {
        // The run remembers the node for longer than the queue remembers the item.
        Some(node) => (Some(node), attempts),
        None => {
            let item = app.requests.view(|machine| {
                machine.item(id).map(|item| (item.last_node.clone(), Some(item.attempts.into())))
            });
            item.await?.ok_or_else(|| Failure::from(Refusal::UnknownWork(id)))?
        }
    };
    fetch(app, Named { id, node, attempts, end }, query, record).await
}

/// Reads the stored copy of a log. Without one it asks the node of the item's last attempt, and for an earlier attempt the other nodes too.
pub(crate) async fn fetch(
    app: &AppState,
    item: Named,
    query: LogsQuery,
    record: Record,
) -> Result<Response, Failure> {
    let Named { id, node, attempts, end } = item;
    let attempts = app.requests.view_own(|machine| machine.starts(id))?.or(attempts);
    let attempt = query.attempt.or(attempts).filter(|attempt| *attempt > 0);
    let query = LogsQuery { attempt, ..query };
    let node = node.ok_or_else(|| missing(id, record, "nobody has claimed it yet"))?;
    if query.setup {
        return ask(app, &node, id, query, record).await;
    }
    let text =
        |bytes: Vec<u8>| ([(header::CONTENT_TYPE, content_type(record))], bytes).into_response();
    if record == Record::Output
        && let Some(bytes) = stored::copy(app, id, query).await
    {
        return Ok(text(bytes));
    }
    let at_last_node = ask(app, &node, id, query, record).await;
    // A caller that names a stream or an offset relies on the exact bytes.
    let takes_tail = record == Record::Output
        && query.from == 0
        && query.stream.is_none()
        && attempt == attempts;
    let is_gone = at_last_node.is_err() && node != app.requests.node_id;
    if takes_tail
        && is_gone
        && let Some(end) = app.requests.view_own(|it| end.or_else(|| stored::end_of(it, id)))?
    {
        return Ok(text(stored::tail(&node, &end, query.tail)));
    }
    let is_there =
        |reply: &Result<Response, Failure>| reply.as_ref().is_ok_and(|it| it.status().is_success());
    if is_there(&at_last_node) || attempt.is_none() || attempt >= attempts {
        return at_last_node;
    }
    // The cluster remembers only the node of the last attempt.
    let members = app.requests.gossip.members().into_iter().map(|member| member.node_id);
    let mut others: BTreeSet<NodeId> = members.chain(app.port.relay.nodes().into_keys()).collect();
    others.retain(|other| pool::of_runner(other.as_str()) == pool::of_runner(node.as_str()));
    let mut replies = futures::stream::iter(others)
        .map(|other| async move { ask(app, &other, id, query, record).await })
        .buffer_unordered(ASKED_AT_ONCE_MAX)
        .filter(|reply| std::future::ready(is_there(reply)));
    let why = "that attempt printed none, or its node is gone or does not keep it any more";
    let found = tokio::time::timeout(SEARCH_MAX, replies.next()).await.ok().flatten();
    found.unwrap_or_else(|| {
        if is_gone || record == Record::Usage {
            at_last_node
        } else {
            Err(missing(id, record, why))
        }
    })
}

async fn ask(
    app: &AppState,
    node: &NodeId,
    id: WorkId,
    query: LogsQuery,
    record: Record,
) -> Result<Response, Failure> {
    if *node == app.requests.node_id {
        return kept(Spool::from_ref(app), id, query, record).await;
    }
    let LogsQuery { attempt, from, tail, stream, setup } = query;
    let attempt = attempt.map(|attempt| format!("attempt={attempt}")).unwrap_or_default();
    let tail = tail.map(|bytes| format!("&tail={bytes}")).unwrap_or_default();
    let stream = stream.map_or("", OutputStream::in_query);
    let path = match record {
        Record::Output if setup => format!("/spool/{id}?from={from}{tail}&setup=true"),
        Record::Output => format!("/spool/{id}?from={from}&{attempt}{tail}{stream}"),
        Record::Usage => format!("/spool/{id}/usage?{attempt}"),
    };
    if pool::of_runner(node.as_str()).is_some() && !app.port.relay.has_stream(node) {
        let why = format!(
            "the pod of the runner {node} has gone. The log of that pod had the end of the output"
        );
        return Err(missing(id, record, &why));
    }
    let mut reply = forward::ask_node(app, node, Method::GET, &path, None).await?;
    // A tenant controls its runners, and must not send a web page through this agent.
    let content_type =
        content_type(if reply.status().is_success() { record } else { Record::Usage });
    reply.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    Ok(reply)
}

/// Output that lies on this agent.
#[utoipa::path(
    get, path = "/spool/{work_id}", operation_id = "spool", tag = "work",
    params(("work_id" = String, Path, description = "The item."), LogsQuery),
    responses(
        (status = 200, body = String, content_type = "text/plain"),
        (status = "default", body = Problem)
    )
)]
pub(crate) async fn here(
    State(spool): State<Spool>,
    Path(work_id): Path<String>,
    UrlQuery(query): UrlQuery<LogsQuery>,
) -> Result<Response, Failure> {
    // Read as a number, so that no path can come of it.
    kept(spool, convert::id("work_id", &work_id)?, query, Record::Output).await
}

/// Usage that lies on this agent.
#[utoipa::path(
    get, path = "/spool/{work_id}/usage", operation_id = "spool_usage", tag = "work",
    params(("work_id" = String, Path, description = "The item."), UsageQuery),
    responses((status = 200, body = AttemptUsage), (status = "default", body = Problem))
)]
pub(crate) async fn usage_here(
    State(spool): State<Spool>,
    Path(work_id): Path<String>,
    UrlQuery(UsageQuery { attempt }): UrlQuery<UsageQuery>,
) -> Result<Response, Failure> {
    let query = LogsQuery { attempt, from: 0, tail: None, stream: None, setup: false };
    kept(spool, convert::id("work_id", &work_id)?, query, Record::Usage).await
}

/// The curves of a trainer that runs on this agent.
#[utoipa::path(
    get, path = "/spool/{work_id}/curves", operation_id = "spool_curves", tag = "work",
    params(("work_id" = String, Path, description = "The item.")),
    responses((status = 200, body = std::collections::BTreeMap<String, Curve>), (status = "default", body = Problem))
)]
pub(crate) async fn curves_here(
    State(Spool(spool)): State<Spool>,
    Path(work_id): Path<String>,
) -> Result<Json<Curves>, Failure> {
    Ok(Json(curves::of_running(&spool, convert::id("work_id", &work_id)?).await))
}

/// The folder with the files of attempts on this node.
#[derive(Clone)]
pub(crate) struct Spool(pub(crate) PathBuf);

impl FromRef<AppState> for Spool {
    fn from_ref(app: &AppState) -> Self {
        Self(app.port.spool.clone())
    }
}

const fn content_type(record: Record) -> &'static str {
    match record {
        Record::Output => "text/plain; charset=utf-8",
        Record::Usage => "application/json",
    }
}

async fn kept(
    Spool(spool): Spool,
    id: WorkId,
    query: LogsQuery,
    record: Record,
) -> Result<Response, Failure> {
    let LogsQuery { attempt, from, tail, stream, setup } = query;
    let absent = match record {
        Record::Output => "it printed none",
        Record::Usage => "it still runs, it took less than a second",
    };
    let body = async {
        if setup {
            return read_from(File::open(logs::of_setup(&spool, id)).await?, from, tail).await;
        }
        if stream.is_some() {
            return spawn_blocking(move || logs::read_stream(&spool, id, query))
                .await?
                .map(Body::from);
        }
        let file = spawn_blocking(move || logs::open(&spool, id, attempt, record)).await??;
        read_from(File::from_std(file), from, tail).await
    };
    match body.await {
        Ok(body) => Ok(([(header::CONTENT_TYPE, content_type(record))], body).into_response()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            Err(missing(id, record, &format!("{absent}, or its node does not keep it any more")))
        }
        Err(error) => Err(Failure::internal(format!("the output of {id} cannot be read: {error}"))),
    }
}

fn missing(id: WorkId, record: Record, why: &str) -> Failure {
    let what = match record {
        Record::Output => "output",
        Record::Usage => "usage",
    };
    let text = format!("there is no {what} of {id}: {why}");
    Failure::problem(Code::NotFound, text).at("work_id")
}

/// The part of the file that is there now: a running attempt may write on.
async fn read_from(mut file: File, from: u64, tail: Option<u64>) -> io::Result<Body> {
    let length = file.metadata().await?.len();
    let from = from.min(length).max(length.saturating_sub(tail.unwrap_or(length)));
    file.seek(SeekFrom::Start(from)).await?;
    Ok(Body::from_stream(ReaderStream::new(file.take(length - from))))
}
