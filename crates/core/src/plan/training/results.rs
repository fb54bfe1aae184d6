//! Reads the results of a Training's runs. Each function returns `None` if a result breaks the contract.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use ringrift_spec::training::children::{CURVES_FIELD, NOT_YET_FIELD};

use super::fields::{self, ResultFields};
use crate::command::FORMAT_11;
use crate::data::BlobId;
use crate::id::NodeId;
use crate::run::report::{self, Judgement, RunItems};
use crate::run::tasks::TaskEnd;
use crate::run::{Run, RunSpec};
use crate::time::Span;
use crate::training::gate_verdict;
use crate::training::{GateMode, GateResult, Model, Played, Signal, TrainingSpec, TrainingStep};

pub(super) const BROKEN: &str =
    "a result lacks its output, or its games or positions are no whole numbers";

/// The name of the trainer's second output.
pub(super) const STATE: &str = "state";
/// The counts that a player reports.
const COUNTS: [&str; 2] = ["games", "positions"];

/// The result of a task.
#[derive(Clone)]
pub(super) struct Printed {
    pub(super) output: BlobId,
    pub(super) node: Option<NodeId>,
    index: u32,
    took: Span,
    fields: ResultFields,
}

/// The results of all tasks, by the numbers of their shards.
pub(super) type Shards = BTreeMap<u32, Printed>;

fn tasks(run: &Run) -> Option<Shards> {
    let RunSpec::Job(job) = &run.spec else { return None };
    let one = |(row, end): (&Vec<String>, &TaskEnd)| {
        let index = row.last()?.parse::<u32>().ok()?;
        let fields = ResultFields::read(&end.text)?;
        let output = fields.blob("output")?;
        Some((index, Printed { output, node: end.node.clone(), index, took: end.took, fields }))
    };
    job.task.each.rows.iter().zip(run.ledger.tasks.done.values()).map(one).collect()
}

/// The results of players.
pub(super) fn shards(run: &Run) -> Option<Shards> {
    let is_sound = |Printed { fields, .. }: &Printed| {
        COUNTS.iter().all(|name| !fields.has(name) || fields.count(name).is_some())
    };
    tasks(run).filter(|shards| shards.values().all(is_sound))
}

/// A shard that reports no positions counts its games. `room` is that for metrics; `None` leaves them out.
pub(super) fn played<'a>(
    shards: impl Iterator<Item = &'a Printed> + Clone,
    spec: &TrainingSpec,
    room: Option<usize>,
) -> Played {
    let games = |shard: &Printed| shard.fields.count("games").unwrap_or(spec.games_of(shard.index));
    let positions = |shard: &Printed| shard.fields.count("positions").unwrap_or(games(shard));
    let reported = || shards.clone().map(|shard| &shard.fields);
    let sum = |name: &str| -> Option<u64> {
        if !spec.react.quality {
            return None;
        }
        reported().map(|fields| fields.count(name).map(u64::from)).sum()
    };
    let streamed = reported().filter(|_| spec.streams);
    let players: Arc<[Vec<u32>]> =
        streamed.map(|fields| fields.models().unwrap_or_default()).collect();
    Played {
        games: shards.clone().map(|shard| u64::from(games(shard))).sum(),
        positions: shards.clone().map(|shard| u64::from(positions(shard))).sum(),
        cost: Span(shards.clone().map(|shard| shard.took.0).fold(0, u64::saturating_add)),
        shards: shards.clone().map(|shard| shard.output).collect(),
        sizes: shards.clone().map(|shard| [games(shard), positions(shard)]).collect(),
        first_wins: sum("first_wins"),
        repeats: sum("repeats"),
        metrics: room.map(|room| fields::means(reported(), &COUNTS, room)).unwrap_or_default(),
        lacks_positions: room.is_some() && reported().any(|fields| !fields.has("positions")),
        departed: 0,
        models: players.iter().flatten().copied().collect(),
        players,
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

/// The output of a `prepare` step.
pub(crate) fn prepared(run: &Run) -> Option<BlobId> {
    Some(tasks(run)?.pop_first()?.1.output)
}

/// Whether a trainer or its `prepare` step has replied that it needs more games.
pub(super) fn is_too_early(run: &Run) -> bool {
    let mut results =
        run.ledger.tasks.done.values().filter_map(|end| ResultFields::read(&end.text));
    results.any(|fields| fields.is_true(NOT_YET_FIELD) && !fields.has("output"))
}

/// The step that records a model. `room` is that for metrics; `None` leaves them out.
#[expect(clippy::cast_possible_truncation, reason = "a loss beyond the range becomes its end")]
pub(super) fn trained(
    run: &Run,
    has_state: bool,
    loss_name: Option<&str>,
    room: Option<usize>,
    format: u16,
) -> Option<TrainingStep> {
    let (_, Printed { output, took: cost, mut fields, .. }) = tasks(run)?.pop_first()?;
    if let Some(name) = loss_name {
        fields.take_as_loss(name);
    }
    let loss_ppm = fields.finite("loss_ppm").map(|loss| loss as u64);
    let holdout_loss_ppm = fields.finite("holdout_loss_ppm").map(|loss| loss as u64);
    let state = if has_state { Some(fields.blob(STATE)?) } else { None };
    let curves = if format >= FORMAT_11 { fields.blob(CURVES_FIELD) } else { None };
    let model = Model { digest: output, loss_ppm, holdout_loss_ppm, cost, state, curves };
    Some(match room {
        Some(room) => {
            TrainingStep::Measured(model.into(), fields::means([&fields].into_iter(), &[], room))
        }
        None => TrainingStep::Trained(model.into()),
    })
}

pub(super) fn gate(run: &Run, against: u32, mode: GateMode) -> Option<GateResult> {
    let Judgement { verdict, pairs, elo } = Judgement::of(run)?;
    let score = run.counts(0, pairs).score().unwrap_or_default();
    Some(GateResult { against, verdict: gate_verdict(mode, verdict, score, elo[2]), pairs, elo })
}

pub(super) fn pairs(run: &Run) -> Option<[u32; 5]> {
    Some(report::report(run, RunItems::default()).matchups.first()?.pentanomial)
}
