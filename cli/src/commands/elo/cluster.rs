//! The pools of ratings that the cluster keeps.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_core::ratings::{Counted, RECORDS_MAX, ROWS_MAX, fingerprint};
use ringrift_stats::rating::{Meeting, Results};
use ringrift_wire::elo::{EloPool, EloRow, EloRows, EloStatus};

use crate::input::record::{Entry, Names, Tally};
use crate::output::{self, Failure, print};

/// Lists the pools, after it has forgotten one if asked to.
pub(super) async fn list(
    client: &Client,
    forget: Option<RunId>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let mut status: EloStatus = client.post("/elo/sync/trigger", &()).await?;
    if let Some(pool) = forget {
        if !status.pools.iter().any(|it| it.pool == pool.as_str()) {
            return Err(Failure::failed(format!(
                "there is no pool {pool}; `ringrift elo` lists them"
            )));
        }
        if !output::agrees(&format!("delete all results of {pool}?")) {
            return Err(Failure::failed(format!("{pool} stays")));
        }
        status = client.delete(&format!("/elo/pools/{pool}"), &()).await?;
    }
    print(json, &status, show)
}

fn show(status: &EloStatus) {
    if status.pools.is_empty() {
        return output::line(
            "no ratings yet; play a tournament, or add games with --file and --import",
        );
    }
    let mut table = output::table(&["pool", "players", "games", "newest", "conditions"]);
    for EloPool { pool, conditions, players, games, updated_at } in &status.pools {
        table.add_row([
            pool.clone(),
            players.to_string(),
            games.to_string(),
            output::moment(*updated_at),
            conditions.clone(),
        ]);
    }
    output::print_table(&table);
    output::note("`ringrift elo --pool POOL` rates the players of one");
}

pub(super) async fn download(
    client: &Client,
    pool: &RunId,
    tally: &mut Tally,
) -> Result<(), Failure> {
    for offset in (0..=RECORDS_MAX).step_by(ROWS_MAX) {
        let EloRows { rows, .. } =
            client.get(&format!("/elo/sync/db?pool={pool}&offset={offset}")).await?;
        for row in &rows {
            let counted = row.counted().ok_or_else(|| {
                Failure::failed(format!("the agent sent the counts {:?}", row.counts))
            })?;
            tally
                .add(Entry::Counted(row.players.clone(), counted.into()))
                .map_err(Failure::failed)?;
        }
        if rows.len() < ROWS_MAX {
            break;
        }
    }
    Ok(())
}

/// If it breaks off, the same command adds the rest.
pub(super) async fn import(
    client: &Client,
    pool: &RunId,
    names: &Names,
    meetings: &[Meeting],
    json: bool,
) -> Result<ExitCode, Failure> {
    let row = |Meeting { players, results }: &Meeting| {
        let counted = match *results {
            Results::Games(counts) => Counted::Games(counts.into()),
            Results::Pairs(counts) => Counted::Pairs(counts.into()),
        };
        EloRow::new(players.map(|player| names.all[player].clone()), counted)
    };
    let rows = Vec::from_iter(
        meetings.iter().filter(|meeting| meeting.players[0] != meeting.players[1]).map(row),
    );
    let games = |status: EloStatus| {
        status
            .pools
            .into_iter()
            .find(|summary| summary.pool == pool.as_str())
            .map_or(0, |summary| summary.games)
    };
    let before = games(client.post("/elo/sync/trigger", &()).await?);
    let whole = fingerprint(&rows);
    for (part, rows) in rows.chunks(ROWS_MAX).enumerate() {
        client
            .post::<_, EloStatus>(
                "/elo/sync/upload",
                &EloRows {
                    pool: pool.to_string(),
                    source: Some(format!("{whole:016x}/{part}")),
                    rows: rows.into(),
                },
            )
            .await?;
    }
    if games(client.post("/elo/sync/trigger", &()).await?) == before {
        output::note("no game was added: the same counts were imported before");
    }
    list(client, None, json).await
}
