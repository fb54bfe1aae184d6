//! Legacy workers, which know neither fencing tokens nor heartbeats.
//!
//! The worker `gpu-1` holds its items as `legacy:gpu-1`. That name is replicated with the claim, so every leader knows which
//! claims it must renew, and for which it may supply the token.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use axum::http::{Method, header};
use axum::response::{IntoResponse as _, Response};
use futures::future::BoxFuture;
use ringrift_core::command::{Claim, Command, Refusal};
use ringrift_core::id::{NodeId, Token, WorkId};
use ringrift_core::limits;
use ringrift_core::machine::{Machine, check_claim};
use ringrift_core::queue::item::{Item, Lease, State as ItemState};
use ringrift_core::queue::work_type::{PAIR, PROCESS};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::session::SessionSlot;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::doctor::NODE_LABEL;
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::problem::{Code, Problem};
use serde::Deserialize;
use serde_json::json;

use super::call::{Call, amend, optional, required};
use crate::AppState;
use crate::middleware::body::UrlQuery;

pub(super) const HOLDER_PREFIX: &str = "legacy:";
/// The work types of the legacy queue.
pub(super) const WORK_TYPES: [&str; 10] = [
    "cpu_cmaes",
    "data_merge",
    "data_sync",
    "gauntlet",
    "gpu_cmaes",
    "hyperparam_sweep",
    "selfplay",
    "tournament",
    "training",
    "validation",
];
/// A small part of the longest lease, so that many renewals may fail.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(60);
/// A new leader refuses proposals until a majority has confirmed it.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Query of `GET /work/claim`.
#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct LegacyClaimQuery {
    /// The worker.
    node_id: String,
    /// The work types that it accepts, separated by commas. The default is all legacy types.
    capabilities: Option<String>,
}

/// Claims and starts one item for a legacy worker, until the item's timeout. Needs `--legacy-api`.
#[utoipa::path(
    get, path = "/work/claim", operation_id = "work_claim_legacy", tag = "work",
    params(LegacyClaimQuery),
    responses((status = 200, body = Object), (status = "default", body = Problem))
)]
pub(crate) async fn by_get(
    State(app): State<AppState>,
    method: Method,
    query: Result<UrlQuery<LegacyClaimQuery>, Failure>,
) -> Result<Response, Failure> {
    if app.port.legacy.is_none() || method != Method::GET {
        let text =
            "a claim is a POST with a JSON body; a claim by GET needs agents with --legacy-api";
        let refusal = Failure::problem(Code::MethodNotAllowed, text);
        return Ok(([(header::ALLOW, "POST")], refusal).into_response());
    }
    let requests = &app.requests;
    let claim = claim_of(query?.0)?;
    let items = requests.claim(SessionSlot::default(), claim, Duration::ZERO).await?;
    let Some((item, lease)) = items.first().and_then(|it| Some((it, it.state.lease()?))) else {
        return Ok(Json(json!({ "status": "no_work_available" })).into_response());
    };
    // A legacy claim counts as an attempt. If this step fails, the short first lease frees the item.
    let start = Command::Start { work_id: item.id, token: lease.token };
    for reply in requests.commit_each(vec![start, renewal(item.id, lease)]).await? {
        reply?;
    }
    let work = requests.view_own(|machine| view(machine, machine.item(item.id).unwrap_or(item)))?;
    let reply = [("status", ExactJson::of("claimed")), ("work", ExactJson::of(&work))];
    Ok(Json(BTreeMap::from(reply)).into_response())
}

fn claim_of(
    LegacyClaimQuery { node_id, capabilities }: LegacyClaimQuery,
) -> Result<Claim, Failure> {
    let node = holder(&convert::id("node_id", &node_id)?)?;
    let named = capabilities.iter().flat_map(|list| list.split(',')).map(str::trim);
    let mut work_types: BTreeSet<_> =
        named.filter(|it| !it.is_empty()).map(str::to_owned).collect();
    if work_types.is_empty() {
        work_types.extend(WORK_TYPES.map(str::to_owned));
    }
    if work_types.contains(PROCESS) || work_types.contains(PAIR) {
        let problem = "must not name process or pair, which need a fencing token; claim by POST";
        return Err(Failure::invalid("capabilities", problem));
    }
    let claim = Claim {
        capabilities: [node.to_string()].into(),
        labels: [(NODE_LABEL.to_owned(), node_id)].into(),
        node,
        work_types,
        limit: 1,
        lease: limits::LEASE_DEFAULT,
    };
    check_claim(&claim)?;
    Ok(claim)
}

/// The name under which a legacy worker holds items.
pub(super) fn holder(worker: &NodeId) -> Result<NodeId, Failure> {
    convert::id("node_id", &format!("{HOLDER_PREFIX}{worker}"))
}

fn is_legacy(node: &NodeId) -> bool {
    node.as_str().starts_with(HOLDER_PREFIX)
}

/// A claimed item with the legacy fields only, since legacy code refuses others.
fn view(machine: &Machine, item: &Item) -> Fields {
    let work = convert::work_item(machine, item);
    let started = item.state.lease().and_then(|lease| lease.started).map(convert::unix_seconds);
    let fields = json!({
        "work_id": work.work_id,
        "work_type": work.work_type,
        "priority": work.priority,
        "status": "claimed",
        "claimed_by": work.claimed_by.as_deref().and_then(|it| it.strip_prefix(HOLDER_PREFIX)),
        "created_at": work.created_at,
        "claimed_at": started,
        "attempts": work.attempts,
        "max_attempts": work.max_attempts,
        "timeout_seconds": work.timeout_seconds,
        "error": work.error.unwrap_or_default(),
        "depends_on": Vec::from_iter(item.awaited.iter().map(|(id, _)| id.to_string())),
    });
    let mut fields = ExactJson::from(fields).fields();
    fields.insert("config".to_owned(), work.config);
    fields
}

/// A half-ported worker claims by POST, but still names its work types as capabilities.
pub(super) fn translate_post(claim: &mut Fields) -> Result<(), Failure> {
    if required::<String>(claim, "node_id")?.starts_with(HOLDER_PREFIX) {
        let problem = format!("must not begin with {HOLDER_PREFIX:?}, which marks claims by GET");
        return Err(Failure::invalid("node_id", problem));
    }
    let mut types: Vec<String> = optional(claim, "capabilities")?.unwrap_or_default();
    types.retain(|word| WORK_TYPES.contains(&word.as_str()));
    if !types.is_empty() {
        claim.entry("work_types".to_owned()).or_insert_with(|| ExactJson::of(&types));
    }
    Ok(())
}

/// Supplies the token for `start`, `complete` or `fail`.
pub(super) async fn report(
    requests: &Requests,
    call: Call,
    mut fields: Fields,
) -> Result<Response, Failure> {
    let id = convert::id("work_id", &required::<String>(&fields, "work_id")?)?;
    let result = fields.get("result").cloned().unwrap_or_default().to_string();
    let token = requests.view(|machine| token_of(machine, id, &result)).await??;
    fields.insert("token".to_owned(), ExactJson::of(&token.to_string()));
    if call.parts.uri.path() != "/work/fail" {
        return Ok(call.pass_with(&fields).await);
    }
    fields.entry("error".to_owned()).or_insert_with(|| ExactJson::of(""));
    amend(call.pass_with(&fields).await, json!({ "status": "failed" })).await
}

fn token_of(machine: &Machine, id: WorkId, result: &str) -> Result<Token, Failure> {
    let item = machine.item(id).ok_or(Refusal::UnknownWork(id))?;
    match &item.state {
        ItemState::Claimed(lease) if is_legacy(&lease.node) => Ok(lease.token),
        // A repeat gets the first reply.
        ItemState::Completed(first) if is_legacy(&first.node) && first.result == result => {
            Ok(first.token)
        }
        _ => {
            let status = item.status();
            let text = format!(
                "{id} is {status}; a call without a token acts only on a current claim made by GET"
            );
            Err(Failure::problem(Code::Fenced, text).at("token"))
        }
    }
}

fn renewal(id: WorkId, lease: &Lease) -> Command {
    let node = lease.node.clone();
    let claims = vec![(id, lease.token)];
    Command::Heartbeat { node, claims, lease: limits::LEASE_MAX }
}

/// While this agent leads, renews the legacy claims whose timeout lies beyond their lease.
pub fn renew_legacy_claims(app: &AppState) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let (Some(consensus), Some(_)) = (&app.requests.consensus, &app.port.legacy) else {
            return;
        };
        let due = |item: &Item| {
            let lease = item.state.lease().filter(|lease| is_legacy(&lease.node))?;
            let end = lease.started?.after(item.request.attempt_timeout);
            (lease.deadline < end).then(|| renewal(item.id, lease))
        };
        while consensus.leadership().wait_for(|it| it.is_leader).await.is_ok() {
            let mut is_done = consensus.barrier().await.is_ok();
            let renewals: Vec<_> =
                consensus.read(|it| it.held(usize::MAX).filter_map(due).collect());
            for batch in renewals.chunks(limits::BATCH_ITEMS_MAX) {
                if let Err(error) = consensus.propose(batch.to_vec()).await {
                    tracing::debug!(%error, "cannot renew the claims of legacy workers");
                    is_done = false;
                }
            }
            tokio::time::sleep(if is_done { RENEWAL_INTERVAL } else { RETRY_PAUSE }).await;
        }
    })
}
