//! The pages about the whole cluster.

use std::sync::Arc;

use axum::Extension;
use axum::extract::{Query, State};
use ringrift_core::event::{Event, EventKind, Severity};
use ringrift_core::machine::Machine;
use ringrift_node::requests::{Requests, convert};
use ringrift_web::pages::overview::{Insight, Overview};
use ringrift_web::pages::{events, nodes, overview, queues, ratings, training};
use ringrift_web::{Made, Page};
use ringrift_wire::event::Event as WireEvent;
use ringrift_wire::status::{RaftStats, WorkStats};
use ringrift_wire::tenancy::Nodes;

use super::{Shown, of_runs, shown};
use crate::AppState;
use crate::middleware::forward;
use crate::v1::nodes::{capacities, drained};
use crate::v1::{elo, limit_usage, queue, queue_settings, raft, status};

/// Events on the overview.
const LATELY_SHOWN: usize = 6;

/// The counts of work items, as everybody may see them.
async fn work(app: &AppState) -> Option<WorkStats> {
    let counts: RaftStats<WorkStats> = if app.requests.consensus.is_some() {
        raft::work(State(app.requests.clone())).await.ok()?.0
    } else {
        forward::ask_replica(app, "/raft/work").await?
    };
    Some(counts.stats)
}

async fn overview_with(app: &AppState, insight: Insight<'_>, made: Made) -> Page {
    let mut status = status::status(State(app.clone())).await.0;
    if matches!(insight, Insight::Open { .. })
        && let Ok(named) = limit_usage::with_users(app.clone()).await
    {
        status.near_limits = named;
    }
    let work = work(app).await;
    overview::page(&Overview { status: &status, work: work.as_ref(), insight }, made)
}

/// The overview for a browser without a login.
pub(crate) async fn for_stranger(app: &AppState, made: Made) -> Page {
    overview_with(app, Insight::Closed, made).await
}

pub(crate) async fn dashboard(
    State(app): State<AppState>,
    Extension(made): Extension<Made>,
) -> Shown {
    let matters = |event: &Event| {
        use EventKind::{ModelPromoted, NodeBack, NodeDrained, Note};
        event.severity() > Severity::Info
            || matches!(event.kind(), ModelPromoted | NodeBack | NodeDrained | Note)
    };
    let (runs, nodes, idle, events) = app.requests.view_own(|machine| {
        (
            of_runs::listed(&app.requests, machine, ""),
            capacities(machine),
            super::idle_tasks(machine),
            newest(machine, u64::MAX, LATELY_SHOWN, matters),
        )
    })?;
    shown(
        overview_with(
            &app,
            Insight::Open { runs: &runs, nodes: &nodes, idle: &idle, events: &events },
            made,
        )
        .await,
    )
}

/// The last wanted events before a number, the newest first.
fn newest(
    machine: &Machine,
    before: u64,
    most: usize,
    is_wanted: impl Fn(&Event) -> bool,
) -> Vec<WireEvent> {
    let all = machine.events_where(0, usize::MAX, is_wanted).events;
    all.into_iter()
        .rev()
        .filter(|it| it.seq < before)
        .take(most)
        .map(|it| convert::event::one(machine, it))
        .collect()
}

#[derive(serde::Deserialize)]
pub(crate) struct EventsChoice {
    show: Option<String>,
    before: Option<u64>,
}

pub(crate) async fn events(
    State(AppState { requests, port }): State<AppState>,
    Extension(made): Extension<Made>,
    Query(EventsChoice { show, before }): Query<EventsChoice>,
) -> Shown {
    let only_trouble = show.as_deref() == Some("trouble");
    let now = requests.replica()?.next_moment();
    let (list, receivers) = requests.view_own(|machine| {
        let is_wanted = |event: &Event| !only_trouble || event.severity() > Severity::Info;
        let list = newest(machine, before.unwrap_or(u64::MAX), events::EVENTS_SHOWN, is_wanted);
        (list, port.notifier.status(machine, now, requests.clock.wall()))
    })?;
    shown(events::page(&list, only_trouble, &receivers, made))
}

#[derive(serde::Deserialize)]
pub(crate) struct NodesChoice {
    #[serde(default)]
    offset: usize,
}

pub(crate) async fn nodes(
    State(app): State<AppState>,
    Extension(made): Extension<Made>,
    Query(NodesChoice { offset }): Query<NodesChoice>,
) -> Shown {
    let status = status::status(State(app.clone())).await.0;
    let (all, held) = app.requests.view_own(|machine| {
        let all = Nodes { nodes: capacities(machine), drained: drained(machine) };
        let names = status.peers.keys().chain(all.nodes.iter().map(|it| &it.node_id));
        let held = names
            .filter_map(|name| Some((name.clone(), status::held_by(machine, &name.parse().ok()?))))
            .collect();
        (all, held)
    })?;
    shown(nodes::page(&status, &all, &held, offset, made))
}

pub(crate) async fn queues(
    State(requests): State<Arc<Requests>>,
    Extension(made): Extension<Made>,
) -> Shown {
    let (all, work) = requests.view_own(|machine| {
        (queue_settings::all_queues(machine), queue::status_of(&requests, machine))
    })?;
    shown(queues::page(&all, &work, made))
}

pub(crate) async fn trainings(
    State(requests): State<Arc<Requests>>,
    Extension(made): Extension<Made>,
) -> Shown {
    let all = requests.view_own(|machine| machine.trainings().clone())?;
    shown(training::list(
        &Vec::from_iter(all.values().map(|it| convert::training::summary(it))),
        made,
    ))
}

#[derive(serde::Deserialize)]
pub(crate) struct RatingsChoice {
    pool: Option<String>,
    #[serde(default)]
    offset: usize,
    player: Option<String>,
    over: Option<String>,
}

pub(crate) async fn ratings(
    State(requests): State<Arc<Requests>>,
    Query(RatingsChoice { pool, offset, player, over }): Query<RatingsChoice>,
) -> Shown {
    let pools = requests.view_own(|machine| elo::pools(&requests, machine).pools)?;
    if pools.is_empty() {
        return shown(ratings::empty());
    }
    let page = elo::read_fit(&requests, pool.as_deref(), move |name, pool, fit| {
        let table = elo::table_of(name, pool, fit, offset, ratings::PLAYERS_SHOWN, None);
        let players = player.zip(over).map_or_else(|| ratings::first_two(&table), Into::into);
        let lead = elo::lead_in(pool, fit, &players[0], &players[1])
            .map_err(|failure| super::reason(failure).1);
        ratings::page(&table, &pools, offset, ratings::Comparison { players, lead })
    });
    shown(page.await?)
}
