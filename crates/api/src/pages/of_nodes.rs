//! The pages of one node, and of the usage of all.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Path, Query, State};
use ringrift_core::id::{NodeId, WorkId};
use ringrift_core::queue::item::Item;
use ringrift_core::usage::day_of;
use ringrift_node::requests::convert::usage::{self, Selection};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_web::Made;
use ringrift_web::pages::load::SAMPLES_DRAWN;
use ringrift_web::pages::node::{self, HeldTask, NodeView};
use ringrift_web::pages::usage::DAYS_SHOWN;
use ringrift_wire::problem::Code;
use ringrift_wire::usage::TotalsQuery;
use ringrift_wire::usage::utilization::{Utilization, UtilizationQuery};
use serde::Deserialize;

use super::{Shown, reason, shown};
use crate::AppState;
use crate::v1::nodes::{capacities, drained};
use crate::v1::usage::table;
use crate::v1::{status, utilization};

/// The queries of these pages.
#[derive(Deserialize)]
pub(crate) struct UsageChoice {
    last: Option<String>,
    by: Option<String>,
}

pub(crate) async fn node(
    State(app): State<AppState>,
    Extension(made): Extension<Made>,
    Path(name): Path<String>,
    Query(choice): Query<UsageChoice>,
) -> Shown {
    let id: NodeId = convert::id("node_id", &name)?;
    let requests = &app.requests;
    let now = requests.replica()?.next_moment();
    let peer = status::status(State(app.clone())).await.0.peers.remove(&name);
    let by_node = TotalsQuery { by: Some("node".to_owned()), ..TotalsQuery::default() };
    let mut rows = table(requests, Selection::of(&by_node, None)?).await?.rows;
    rows.retain(|row| row.node.as_ref() == Some(&name));
    let period = node::period(choice.last.as_deref());
    let mut view = requests.view_own(|machine| {
        let is_here = |item: &Item| item.state.lease().is_some_and(|lease| lease.node == id);
        NodeView {
            capacity: capacities(machine).into_iter().find(|node| node.node_id == name),
            drain: drained(machine).into_iter().find(|drain| drain.node_id == name),
            held: status::held_by(machine, &id),
            tasks: machine.held_by(&id).take(node::TASKS_SHOWN).filter_map(held_task).collect(),
            idle_tasks: usage::idle_tasks(machine, now, is_here),
            name: name.clone(),
            peer,
            usage: rows,
            period,
            utilization: Err("Its samples are gone with it.".to_owned()),
        }
    })?;
    if view.peer.is_none() && view.capacity.is_none() && view.usage.is_empty() {
        return Err(Failure::problem(Code::NotFound, format!("no node is named {name}")).into());
    }
    if !view.is_gone() {
        let query = UtilizationQuery { last_seconds: Some(period), ..UtilizationQuery::default() };
        view.utilization = samples(&app, &id, None, query).await;
    }
    shown(node::page(&view, made))
}

fn held_task(item: &Item) -> Option<HeldTask> {
    let lease = item.state.lease()?;
    Some(HeldTask {
        name: usage::task_name(item),
        gpu_milli: lease.share.gpu_milli(),
        started_at: lease.started.map(convert::unix_seconds),
    })
}

/// As many samples as a plot has. An error is a sentence for people.
pub(super) async fn samples(
    app: &AppState,
    node: &NodeId,
    item: Option<WorkId>,
    query: UtilizationQuery,
) -> Result<Utilization, String> {
    let query = UtilizationQuery { samples: Some(SAMPLES_DRAWN), ..query };
    utilization::fetch(app, node, item, query).await.map_err(|failure| reason(failure).1)
}

pub(crate) async fn usage(
    State(requests): State<Arc<Requests>>,
    Query(UsageChoice { by, .. }): Query<UsageChoice>,
) -> Shown {
    let now = requests.replica()?.next_moment();
    let today = requests.view_own(|machine| day_of(machine.time_of_accounts(now)))?;
    let since = usage::day_in_words(today.saturating_sub(DAYS_SHOWN - 1));
    let first_key = by.and_then(|keys| keys.split(',').next().map(str::to_owned));
    let query = TotalsQuery { by: first_key, since: Some(since.clone()), ..TotalsQuery::default() };
    let totals = table(&requests, Selection::of(&query, None)?).await?;
    shown(ringrift_web::pages::usage::page(&totals, &since))
}
