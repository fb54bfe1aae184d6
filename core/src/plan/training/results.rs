//! Reads the results of a Training's runs. Each function returns `None` if a result breaks the contract.

use alloc::vec::Vec;

use serde::Deserialize;

use crate::data::BlobId;
use crate::run::report::{self, Judgement, RunItems};
use crate::run::{Run, RunSpec};
use crate::time::Span;
use crate::training::{GateResult, Model, Played};

pub(super) const BROKEN: &str =
    "a result lacks its output, or its games or positions are no whole numbers";

/// The fields of a task's result that the planner reads.
#[derive(Deserialize)]
struct Printed {
    output: BlobId,
    games: Option<u32>,
    positions: Option<u32>,
    loss_ppm: Option<f64>,
    holdout_loss_ppm: Option<f64>,
}

/// The results of all tasks by index, and their time together.
fn printed(run: &Run) -> Option<(Vec<Printed>, Span)> {
    let ends = || run.ledger.tasks.done.iter().map(|(_, end)| end);
    let results = ends().map(|end| serde_json::from_str(&end.text).ok()).collect::<Option<_>>()?;
    Some((results, Span(ends().map(|end| end.took.0).fold(0, u64::saturating_add))))
}

/// A shard that reports no positions counts its games.
pub(super) fn played(run: &Run, games_per_shard: u32) -> Option<Played> {
    let (shards, cost) = printed(run)?;
    let games = |shard: &Printed| shard.games.unwrap_or(games_per_shard);
    Some(Played {
        games: shards.iter().map(|shard| u64::from(games(shard))).sum(),
        positions: shards
            .iter()
            .map(|shard| u64::from(shard.positions.unwrap_or(games(shard))))
            .sum(),
        cost,
        shards: shards.iter().map(|shard| shard.output).collect(),
    })
}

pub(super) fn replayed(run: &Run) -> Option<Vec<(u32, BlobId)>> {
    let RunSpec::Job(job) = &run.spec else { return None };
    let shards = job.task.each.rows.iter().zip(printed(run)?.0);
    shards.map(|(row, shard)| Some((row.last()?.parse().ok()?, shard.output))).collect()
}

#[expect(clippy::cast_possible_truncation, reason = "a loss beyond the range becomes its end")]
pub(super) fn model(run: &Run) -> Option<Model> {
    let (results, cost) = printed(run)?;
    let Printed { output, loss_ppm, holdout_loss_ppm, .. } = results.first()?;
    let [loss_ppm, holdout_loss_ppm] =
        [loss_ppm, holdout_loss_ppm].map(|loss| loss.map(|loss| loss as u64));
    Some(Model { digest: *output, loss_ppm, holdout_loss_ppm, cost })
}

pub(super) fn gate(run: &Run, against: u32) -> Option<GateResult> {
    let Judgement { verdict, pairs, elo } = Judgement::of(run)?;
    Some(GateResult { against, verdict, pairs, elo })
}

pub(super) fn pairs(run: &Run) -> Option<[u32; 5]> {
    Some(report::report(run, RunItems::default()).matchups.first()?.pentanomial)
}
