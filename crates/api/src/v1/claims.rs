//! Claims: taking work, waiting for it, keeping it by heartbeats, and learning that it was cancelled.

use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_core::command::{Command, Reply};
use ringrift_core::id::{NodeId, Token, WorkId};
use ringrift_core::limits;
use ringrift_net::limits::WAITS_MAX;
use ringrift_node::requests::Requests;
use ringrift_node::requests::convert::{self, Wanted};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_wire::problem::Problem;
use ringrift_wire::warm::{ProgramsNeeded, ProgramsQuery};
use ringrift_wire::work::{
    Change, Claim, ClaimOutcome, ClaimQuery, Claimed, Heartbeat, HeartbeatQuery, HeldClaim,
    Renewed, Stops, StopsQuery,
};

use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

/// Pause between two looks for cancelled items. Each node that runs something waits for them, so waking all of them after
/// each of thousands of entries a second would cost more than a fifth of a second is worth.
const STOPS_PAUSE: Duration = Duration::from_millis(200);
/// In a large cluster the pause grows, so that all nodes together look 2,000 times a second at most.
const STOPS_PAUSE_PER_WAIT: Duration = Duration::from_micros(500);

/// Takes up to `max_items` items. With `wait_seconds` the reply comes as soon as there is work. In a session, the
/// reply may be empty before that time is over, if other claims took the work. With `key` only that item is taken.
#[utoipa::path(
    post, path = "/work/claim", operation_id = "work_claim", tag = "work",
    params(ClaimQuery),
    request_body = Claim,
    responses((status = 200, body = Claimed), (status = "default", body = Problem))
)]
pub(crate) async fn claim(
    State(requests): State<Arc<Requests>>,
    slot: SessionSlot,
    UrlQuery(ClaimQuery { programs_once }): UrlQuery<ClaimQuery>,
    JsonBody(claim): JsonBody<Claim>,
) -> Answer<Claimed> {
    let (claim, wanted) = convert::claim(claim)?;
    let items = match wanted {
        Wanted::Suitable { wait } => requests.claim(slot, claim, wait).await,
        Wanted::Keyed { queue, key } => requests.claim_keyed(slot, claim, &queue, &key).await,
    };
    let items = items.map_err(convert::wire_field)?;
    let items =
        requests.replica()?.read(|machine| convert::claimed_items(machine, &items, programs_once));
    let status =
        if items.is_empty() { ClaimOutcome::NoWorkAvailable } else { ClaimOutcome::Claimed };
    let work = if programs_once { None } else { items.first().cloned() };
    Ok(Json(Claimed { status, work, items }))
}

/// Renews all claims of a node at once, and names those that it no longer holds.
#[utoipa::path(
    post, path = "/work/heartbeat", operation_id = "work_heartbeat", tag = "work",
    params(HeartbeatQuery),
    request_body = Heartbeat,
    responses((status = 200, body = Renewed), (status = "default", body = Problem))
)]
pub(crate) async fn heartbeat(
    State(requests): State<Arc<Requests>>,
    UrlQuery(HeartbeatQuery { started }): UrlQuery<HeartbeatQuery>,
    JsonBody(Heartbeat { node_id, claims, lease_seconds }): JsonBody<Heartbeat>,
) -> Answer<Renewed> {
    let most = limits::HEARTBEAT_CLAIMS_MAX;
    if claims.len() > most {
        let problem = format!("must hold at most {most}, not {}", claims.len());
        return Err(Failure::invalid("claims", problem));
    }
    let mut held = Vec::with_capacity(claims.len());
    for (at, HeldClaim { work_id, token }) in claims.into_iter().enumerate() {
        let work_id = convert::id(&format!("claims[{at}].work_id"), &work_id)?;
        held.push((work_id, convert::id(&format!("claims[{at}].token"), &token)?));
    }
    let node: NodeId = convert::id("node_id", &node_id)?;
    let command = Command::Heartbeat {
        node: node.clone(),
        claims: held.clone(),
        lease: convert::span("lease_seconds", lease_seconds)?,
    };
    let replica = requests.replica()?;
    let mut commands = vec![command];
    if started > 0 {
        replica.read(|machine| {
            for &(work_id, token) in held.iter().take(started.min(limits::BATCH_ITEMS_MAX - 1)) {
                // The start of a lost claim would free what its process still uses, or be beyond the caller's rights.
                if machine.lease_under(work_id, token).is_some_and(|it| it.node == node) {
                    commands.push(Command::Start { work_id, token });
                }
            }
        });
    }
    let mut replies = requests.commit_each(commands).await?.into_iter();
    let reply = replies.next().ok_or_else(|| Failure::internal("a heartbeat got no reply"))?;
    let started = started > 0 && replies.flatten().count() == started;
    match reply.map_err(|refusal| convert::wire_field(refusal.into()))? {
        Reply::Renewed { renewed, lost } => {
            let lost = lost.iter().map(ToString::to_string).collect();
            // The leader has just applied the heartbeat, so it knows the time.
            let must_give_back = replica.read(|machine| machine.must_give_back(&node));
            let over_budget = replica.read(|machine| {
                let ids = held.iter().map(|(id, _)| *id).filter(|id| machine.is_over_budget(*id));
                ids.map(|id| id.to_string()).collect()
            });
            replica.read(|machine| held.retain(|(id, token)| machine.is_in_grace(*id, *token)));
            let in_grace = held.iter().map(|(id, _)| id.to_string()).collect();
            Ok(Json(Renewed {
                status: Change::Renewed,
                renewed,
                lost,
                must_give_back,
                over_budget,
                in_grace,
                started,
            }))
        }
        other => Err(Failure::unexpected(&other)),
    }
}

/// Tells a worker whether to keep the idle programs of a Training.
#[utoipa::path(
    get, path = "/work/programs", operation_id = "work_programs", tag = "work",
    params(ProgramsQuery),
    responses((status = 200, body = ProgramsNeeded), (status = "default", body = Problem))
)]
pub(crate) async fn programs(
    State(requests): State<Arc<Requests>>,
    UrlQuery(ProgramsQuery { key }): UrlQuery<ProgramsQuery>,
) -> Answer<ProgramsNeeded> {
    let needed =
        requests.view(|machine| machine.needs_programs(&key, requests.clock.wall())).await?;
    Ok(Json(ProgramsNeeded { needed }))
}

/// Names the claims of a node whose items were cancelled. With `wait_seconds` the reply comes as soon as there is one.
/// The next heartbeat tells of them too.
#[utoipa::path(
    get, path = "/nodes/{node_id}/stops", operation_id = "node_stops", tag = "nodes",
    params(("node_id" = String, Path, description = "The node that holds the claims."), StopsQuery),
    responses((status = 200, body = Stops), (status = "default", body = Problem))
)]
pub(crate) async fn stops(
    State(requests): State<Arc<Requests>>,
    Path(node_id): Path<String>,
    UrlQuery(StopsQuery { wait_seconds }): UrlQuery<StopsQuery>,
) -> Answer<Stops> {
    let node: NodeId = convert::id("node_id", &node_id)?;
    let wait = convert::wait("wait_seconds", wait_seconds)?;
    let replica = requests.replica()?;
    let look = || {
        let held = |(work_id, token): (WorkId, Token)| HeldClaim {
            work_id: work_id.to_string(),
            token: token.to_string(),
        };
        replica.read(|machine| machine.stops_of(&node).map(held).collect::<Vec<_>>())
    };
    let claims = look();
    if !claims.is_empty() || wait.is_zero() {
        return Ok(Json(Stops { claims }));
    }
    let _place = requests.place_to_wait()?;
    let waits = WAITS_MAX.saturating_sub(requests.waits.available_permits());
    let pause = STOPS_PAUSE.max(STOPS_PAUSE_PER_WAIT * u32::try_from(waits).unwrap_or(0));
    let found = async {
        loop {
            // All requests look at the same moments, so that they wake the threads together.
            let excess = (requests.clock.monotonic() + pause).as_nanos() % STOPS_PAUSE.as_nanos();
            tokio::time::sleep(pause - Duration::from_nanos(excess.try_into().unwrap_or(0))).await;
            let claims = look();
            if !claims.is_empty() {
                return claims;
            }
        }
    };
    let claims = tokio::select! {
        claims = found => claims,
        () = tokio::time::sleep(wait) => Vec::new(),
        () = requests.stopping.cancelled() => Vec::new(),
    };
    Ok(Json(Stops { claims }))
}
