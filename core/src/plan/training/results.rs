//! Reads the results of a Training's runs. Each function returns `None` if a result breaks the contract.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use serde::Deserialize;
use serde_json::Value;

use crate::data::BlobId;
use crate::id::NodeId;
use crate::run::report::{self, Judgement, RunItems};
use crate::run::tasks::TaskEnd;
use crate::run::{Run, RunSpec};
use crate::time::Span;
use crate::training::{GateResult, Model, Played, Signal, TrainingSpec};

pub(super) const BROKEN: &str =
    "a result lacks its output, or its games or positions are no whole numbers";

/// The fields of a task's result that the planner reads.
#[derive(Clone, Deserialize)]
pub(super) struct Printed {
    pub(super) output: BlobId,
    games: Option<u32>,
    positions: Option<u32>,
    /// Programs of a Training without `react.quality` may print anything here.
    #[serde(default)]
    first_wins: Value,
    #[serde(default)]
    repeats: Value,
    loss_ppm: Option<f64>,
    holdout_loss_ppm: Option<f64>,
    #[serde(skip)]
    pub(super) node: Option<NodeId>,
    #[serde(skip)]
    took: Span,
}

/// The results of all tasks, by the numbers of their shards.
pub(super) type Shards = BTreeMap<u32, Printed>;

pub(super) fn shards(run: &Run) -> Option<Shards> {
    let RunSpec::Job(job) = &run.spec else { return None };
    let one = |(row, end): (&Vec<String>, &TaskEnd)| {
        let printed = Printed {
            node: end.node.clone(),
            took: end.took,
            ..serde_json::from_str(&end.text).ok()?
        };
        Some((row.last()?.parse().ok()?, printed))
    };
    job.task.each.rows.iter().zip(run.ledger.tasks.done.values()).map(one).collect()
}

/// A shard that reports no positions counts its games.
pub(super) fn played<'a>(
    shards: impl Iterator<Item = &'a Printed> + Clone,
    spec: &TrainingSpec,
) -> Played {
    let games = |shard: &Printed| shard.games.unwrap_or(spec.games_per_shard);
    let sum = |of: fn(&Printed) -> &Value| {
        let sum = shards.clone().try_fold(0_u64, |sum, shard| sum.checked_add(of(shard).as_u64()?));
        sum.filter(|_| spec.react.quality)
    };
    Played {
        games: shards.clone().map(|shard| u64::from(games(shard))).sum(),
        positions: shards
            .clone()
            .map(|shard| u64::from(shard.positions.unwrap_or(games(shard))))
            .sum(),
        cost: Span(shards.clone().map(|shard| shard.took.0).fold(0, u64::saturating_add)),
        shards: shards.clone().map(|shard| shard.output).collect(),
        first_wins: sum(|shard| &shard.first_wins),
        repeats: sum(|shard| &shard.repeats),
    }
}

/// The mean of a signal in some games; `None` if the program does not report it.
pub(super) fn signal(played: &Played, signal: Signal) -> Option<f64> {
    let count = match signal {
        Signal::Length => Some(played.positions),
        Signal::FirstWins => played.first_wins,
        Signal::Repeats => played.repeats,
        Signal::Overfit => None,
    };
    Some(count? as f64 / played.games.max(1) as f64)
}

pub(super) fn replayed(run: &Run) -> Option<Vec<(u32, BlobId)>> {
    Some(shards(run)?.into_iter().map(|(index, shard)| (index, shard.output)).collect())
}

#[expect(clippy::cast_possible_truncation, reason = "a loss beyond the range becomes its end")]
pub(super) fn model(run: &Run) -> Option<Model> {
    let (_, Printed { output, loss_ppm, holdout_loss_ppm, took: cost, .. }) =
        shards(run)?.pop_first()?;
    let [loss_ppm, holdout_loss_ppm] =
        [loss_ppm, holdout_loss_ppm].map(|loss| loss.map(|loss| loss as u64));
    Some(Model { digest: output, loss_ppm, holdout_loss_ppm, cost })
}

pub(super) fn gate(run: &Run, against: u32) -> Option<GateResult> {
    let Judgement { verdict, pairs, elo } = Judgement::of(run)?;
    Some(GateResult { against, verdict, pairs, elo })
}

pub(super) fn pairs(run: &Run) -> Option<[u32; 5]> {
    Some(report::report(run, RunItems::default()).matchups.first()?.pentanomial)
}
