//! The ratings of the cluster. The log brings them to every replica, so each one replies from its own copy.

use std::sync::Arc;

use axum::Json;
use axum::extract::{Path, State};
use ringrift_consensus::aside;
use ringrift_core::command::Command;
use ringrift_core::id::RunId;
use ringrift_core::machine::Machine;
use ringrift_core::ratings::{Lead, PoolFit, ROWS_MAX, RatingPool, RatingsChange};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::elo::{
    ELO_MAX, EloFit, EloLead, EloLeadQuery, EloPool, EloQuery, EloRow, EloRows, EloStatus,
    EloTable, EloTableQuery,
};
use ringrift_wire::problem::{Code, Problem};

use crate::middleware::body::{JsonBody, UrlQuery};
use crate::middleware::reply::Answer;

fn summary(name: &RunId, pool: &RatingPool) -> EloPool {
    EloPool {
        pool: name.to_string(),
        conditions: pool.conditions.clone(),
        players: pool.players.len(),
        games: pool.games,
        updated_at: convert::unix_seconds(pool.updated),
    }
}

pub(crate) fn pools(requests: &Requests, machine: &Machine) -> EloStatus {
    let pools = machine.ratings().iter().map(|(name, pool)| summary(name, pool)).collect();
    EloStatus {
        node_id: requests.node_id.to_string(),
        applied_index: machine.applied().index,
        pools,
    }
}

/// The number of lines that a query asks for.
fn lines(limit: Option<u32>) -> Result<usize, Failure> {
    let most = u32::try_from(ROWS_MAX).unwrap_or(u32::MAX);
    convert::page("limit", limit.unwrap_or(most), most)
}

/// The pool of this name, or else the one with the newest results.
fn find(requests: &Requests, wanted: Option<&str>) -> Result<(RunId, Arc<RatingPool>), Failure> {
    let found = requests.view_own(|machine| {
        let all = machine.ratings().iter();
        let named = all.filter(|(name, _)| wanted.is_none_or(|it| it == name.as_str()));
        named
            .max_by_key(|(_, pool)| pool.updated)
            .map(|(name, pool)| (name.clone(), Arc::clone(pool)))
    });
    let text =
        "there is no such pool of ratings; a tournament makes one, and `ringrift elo` lists them";
    found?.ok_or_else(|| Failure::problem(Code::NotFound, text).at("pool"))
}

fn name_of(pool: &RatingPool, player: usize) -> String {
    pool.players.get(player).map(|it| it.name.clone()).unwrap_or_default()
}

/// The number of the player that a field of the query names. A player without games has no rating.
fn rated_player(
    pool: &RatingPool,
    fit: &PoolFit,
    field: &str,
    name: &str,
) -> Result<usize, Failure> {
    let is_rated = |player: &usize| {
        fit.groups(None).any(|it| it.ratings.iter().any(|line| line.player == *player))
    };
    let unknown = || {
        Failure::problem(Code::NotFound, format!("this pool has no games of {name:?}")).at(field)
    };
    pool.players.iter().position(|it| it.name == name).filter(is_rated).ok_or_else(unknown)
}

/// The pools as this agent has them now.
#[utoipa::path(
    get, path = "/elo/sync/status", operation_id = "elo_status", tag = "ratings",
    responses((status = 200, body = EloStatus), (status = "default", body = Problem))
)]
pub(crate) async fn status(State(requests): State<Arc<Requests>>) -> Answer<EloStatus> {
    Ok(Json(requests.replica()?.read(|machine| pools(&requests, machine))))
}

/// The same, once this agent has all that the leader has committed.
#[utoipa::path(
    post, path = "/elo/sync/trigger", operation_id = "elo_catch_up", tag = "ratings",
    responses((status = 200, body = EloStatus), (status = "default", body = Problem))
)]
pub(crate) async fn catch_up(State(requests): State<Arc<Requests>>) -> Answer<EloStatus> {
    Ok(Json(requests.view(|machine| pools(&requests, machine)).await?))
}

/// The ratings of a pool. An agent keeps its last fit, and follows new results from there.
#[utoipa::path(
    get, path = "/elo/table", operation_id = "elo_table", tag = "ratings",
    params(EloTableQuery),
    responses((status = 200, body = EloTable), (status = "default", body = Problem))
)]
pub(crate) async fn table(
    State(requests): State<Arc<Requests>>,
    UrlQuery(EloTableQuery { pool, offset, limit, anchor, anchor_elo }): UrlQuery<EloTableQuery>,
) -> Answer<EloTable> {
    let elo = anchor_elo.unwrap_or(0.0);
    if anchor_elo.is_some() && anchor.is_none() {
        return Err(Failure::invalid("anchor_elo", "needs `anchor`, the name of a player"));
    }
    if !(-ELO_MAX..=ELO_MAX).contains(&elo) {
        return Err(Failure::invalid(
            "anchor_elo",
            format!("must be within ±{ELO_MAX}, but is {elo}"),
        ));
    }
    let _may_be_older = requests.replica()?.barrier().await;
    let limit = lines(limit)?;
    let read = move |name: &_, pool: &_, fit: &_| {
        let anchor = anchor.map(|player| rated_player(pool, fit, "anchor", &player)).transpose()?;
        Ok(table_of(name, pool, fit, offset, limit, anchor.map(|player| (player, elo))))
    };
    read_fit(&requests, pool.as_deref(), read).await?.map(Json)
}

/// Reads the fit of a pool, as this agent's copy has it.
pub(crate) async fn read_fit<T: Send + 'static>(
    requests: &Requests,
    pool: Option<&str>,
    read: impl FnOnce(&RunId, &RatingPool, &PoolFit) -> T + Send + 'static,
) -> Result<T, Failure> {
    // The lock stays with the fit, so a caller that leaves cannot have two run at once.
    let mut last = Arc::clone(&requests.last_fit).lock_owned().await;
    let (name, pool) = find(requests, pool)?;
    let found = aside(move || {
        let earlier = last.take().filter(|(of, _)| *of == name).map(|(_, fit)| fit);
        let fit = PoolFit::of(&pool, earlier)
            .map_err(|error| Failure::invalid("pool", format!("has no ratings: {error}")))?;
        let found = read(&name, &pool, &fit);
        *last = Some((name, fit));
        Ok(found)
    });
    found.await.map_err(|error| Failure::internal(error.to_string()))?
}

pub(crate) fn table_of(
    name: &RunId,
    pool: &RatingPool,
    fit: &PoolFit,
    offset: usize,
    limit: usize,
    anchor: Option<(usize, f64)>,
) -> EloTable {
    let groups =
        fit.groups(anchor).map(|group| EloFit::new(&group, offset, limit, |at| name_of(pool, at)));
    EloTable { pool: summary(name, pool), groups: groups.collect() }
}

/// The lead of one player over another, with its own error. That error cannot be computed from those of the table.
#[utoipa::path(
    get, path = "/elo/lead", operation_id = "elo_lead", tag = "ratings",
    params(EloLeadQuery),
    responses((status = 200, body = EloLead), (status = "default", body = Problem))
)]
pub(crate) async fn lead(
    State(requests): State<Arc<Requests>>,
    UrlQuery(EloLeadQuery { pool, player, over }): UrlQuery<EloLeadQuery>,
) -> Answer<EloLead> {
    let _may_be_older = requests.replica()?.barrier().await;
    let read = move |_: &_, pool: &_, fit: &_| lead_in(pool, fit, &player, &over);
    read_fit(&requests, pool.as_deref(), read).await?.map(Json)
}

pub(crate) fn lead_in(
    pool: &RatingPool,
    fit: &PoolFit,
    player: &str,
    over: &str,
) -> Result<EloLead, Failure> {
    let player_index = rated_player(pool, fit, "player", player)?;
    let over_index = rated_player(pool, fit, "over", over)?;
    let found = fit.lead([player_index, over_index]);
    let unlinked = || {
        let text =
            format!("no games lead from {player:?} to {over:?}; name two players of one table");
        Failure::problem(Code::NotFound, text).at("over")
    };
    found
        .map(|Lead { elo, error, above, is_open }| EloLead { elo, error, above, is_open })
        .ok_or_else(unlinked)
}

/// The counted results of a pool, in the form that the upload takes.
#[utoipa::path(
    get, path = "/elo/sync/db", operation_id = "elo_rows", tag = "ratings",
    params(EloQuery),
    responses((status = 200, body = EloRows), (status = "default", body = Problem))
)]
pub(crate) async fn rows(
    State(requests): State<Arc<Requests>>,
    UrlQuery(query): UrlQuery<EloQuery>,
) -> Answer<EloRows> {
    let _may_be_older = requests.replica()?.barrier().await;
    let limit = lines(query.limit)?;
    let (name, pool) = find(&requests, query.pool.as_deref())?;
    let rows = pool.results().skip(query.offset).take(limit);
    let rows =
        rows.map(|(players, counted)| EloRow::new(players.map(|at| name_of(&pool, at)), counted));
    Ok(Json(EloRows { pool: name.to_string(), source: None, rows: rows.collect() }))
}

/// Adds results to a pool, and makes the pool if it is new. A repeat is harmless only with `source`.
#[utoipa::path(
    post, path = "/elo/sync/upload", operation_id = "elo_upload", tag = "ratings",
    request_body = EloRows,
    responses((status = 200, body = EloStatus), (status = "default", body = Problem))
)]
pub(crate) async fn upload(
    State(requests): State<Arc<Requests>>,
    JsonBody(EloRows { pool, source, rows }): JsonBody<EloRows>,
) -> Answer<EloStatus> {
    let one = |(at, row): (usize, EloRow)| {
        let wrong = || {
            Failure::invalid(
                format!("rows[{at}].counts"),
                "must be three counts of games or five of pairs",
            )
        };
        row.counted().map(|counted| (row.players, counted)).ok_or_else(wrong)
    };
    let change = RatingsChange::Import {
        source,
        rows: rows.into_iter().enumerate().map(one).collect::<Result<_, _>>()?,
    };
    requests.commit(Command::ChangeRatings { pool: convert::id("pool", &pool)?, change }).await?;
    status(State(requests)).await
}

/// Forgets a pool with all its results.
#[utoipa::path(
    delete, path = "/elo/pools/{pool}", operation_id = "elo_forget", tag = "ratings",
    params(("pool" = String, Path, description = "The pool.")),
    responses((status = 200, body = EloStatus), (status = "default", body = Problem))
)]
pub(crate) async fn forget(
    State(requests): State<Arc<Requests>>,
    Path(pool): Path<String>,
) -> Answer<EloStatus> {
    requests
        .commit(Command::ChangeRatings {
            pool: convert::id("pool", &pool)?,
            change: RatingsChange::Forget,
        })
        .await?;
    status(State(requests)).await
}
