//! Trainings between the wire and the core.

mod files;
mod metrics;
mod revisions;
mod spec;

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::event::TrainingNews;
use ringrift_core::id::{CallerName, RunId};
use ringrift_core::run::{JobSpec, Verdict};
use ringrift_core::time::{Moment, Span};
use ringrift_core::training::{
    ByHand, ChampionRatings, Finding, GateResult, Generation, Reign, StageRevisions, Training,
    TrainingChange, TrainingState, TrainingStep,
};
use ringrift_spec::training::http::from_stored;
pub use ringrift_spec::training::http::to_stored::trigger;
use ringrift_wire::training::{
    self as wire, GenerationState, ModelFile, ReignCause, TrainingAction, TrainingPhase,
};
use serde_json::{Value, json};

pub use self::files::{file, files};
pub use self::metrics::metrics;
pub use self::revisions::spec_at;
pub(super) use self::spec::put_into_pools;
pub use self::spec::spec;
use super::words;
use super::{seconds, unix_seconds};
use crate::requests::failure::Failure;

/// Each reason stays in the history.
const REASON_BYTES_MAX: usize = 500;

/// The order of a person.
pub fn change(
    action: TrainingAction,
    training: &Training,
    by: Option<CallerName>,
) -> Result<TrainingChange, Failure> {
    let (is_rollback, wire::NewChampion { champion, model, reason }) = match action {
        TrainingAction::Pause {} => return Ok(TrainingChange::Pause),
        TrainingAction::Resume { generations } => {
            return Ok(TrainingChange::Resume { generations });
        }
        TrainingAction::Replay { generation, replace: false } => {
            return Ok(TrainingChange::Replay { generation });
        }
        TrainingAction::Replay { generation, replace: true } => {
            return Ok(TrainingChange::Replace { generation, by });
        }
        TrainingAction::DropGames { generation, shards, reason } => {
            let reason = reason.map(checked_reason).transpose()?.unwrap_or_default();
            let shards = shards.into_iter().collect();
            return Ok(TrainingChange::DropGames { generation, shards, reason, by });
        }
        TrainingAction::Drop { model } if training.candidate() == Some(model) => {
            let version = training.version;
            let step = TrainingStep::Skip;
            return Ok(TrainingChange::Step { version, generation: model, step });
        }
        TrainingAction::Drop { model } => {
            return Err(Failure::invalid(
                "model",
                format!("must be the candidate that waits for its verdict, but g{model} is not"),
            ));
        }
        TrainingAction::Update(update) => return revisions::update(training, *update, by),
        TrainingAction::Retrain { model, reason, drop_games } => {
            let reason = reason.map(checked_reason).transpose()?.unwrap_or_default();
            return Ok(TrainingChange::Retrain { model, reason, by, drops_games: drop_games });
        }
        TrainingAction::Promote(new) => (false, new),
        TrainingAction::Rollback(new) => (true, new),
    };
    let by_hand = ByHand { is_rollback, reason: checked_reason(reason)?, by, is_retrain: false };
    Ok(TrainingChange::Crown { champion, model, by_hand })
}

fn checked_reason(reason: String) -> Result<String, Failure> {
    if reason.trim().is_empty() || reason.len() > REASON_BYTES_MAX {
        return Err(Failure::invalid("reason", format!("must have 1 to {REASON_BYTES_MAX} bytes")));
    }
    Ok(reason)
}

const fn phase(state: TrainingState) -> TrainingPhase {
    match state {
        TrainingState::Running => TrainingPhase::Running,
        TrainingState::Paused => TrainingPhase::Paused,
        TrainingState::Complete => TrainingPhase::Complete,
    }
}

pub fn summary(training: &Training) -> wire::TrainingSummary {
    let champion = training.champion();
    wire::TrainingSummary {
        training_id: training.id.to_string(),
        queue: training.queue.to_string(),
        phase: phase(training.state),
        started_at: unix_seconds(training.started),
        settled: training.settled,
        generations_max: training.spec.generations,
        games: training
            .generations
            .iter()
            .flat_map(|it| &it.played)
            .map(|played| played.games)
            .sum(),
        champion,
        revision: training.revision(),
        diverged: training.diverged(),
        champion_digest: champion.and_then(|model| training.digest(model)).map(String::from),
    }
}

/// A Training with its `last` generations, and without its runs and warnings.
pub fn status(training: &Training, last: Option<usize>, now: Moment) -> wire::TrainingStatus {
    let ChampionRatings { by_model: ratings, by_baseline, anchor, has_cycle, has_sweep } =
        training.ratings().unwrap_or_default();
    let mut reigned = BTreeMap::new();
    for (at, reign) in training.reigns.iter().enumerate() {
        if reign.by_hand.as_ref().is_some_and(|it| it.is_rollback) {
            reigned
                .range_mut(reign.model..)
                .for_each(|(_, state)| *state = GenerationState::RolledBack);
        }
        let is_last = at + 1 == training.reigns.len();
        reigned.insert(
            reign.model,
            if is_last { GenerationState::Champion } else { GenerationState::Retired },
        );
    }
    let first = (training.settled + 1)
        .saturating_sub(last.map_or(u32::MAX, |last| u32::try_from(last).unwrap_or(u32::MAX)));
    let shown = training
        .numbered()
        .filter(|(number, _)| *number >= first || Some(*number) == training.champion());
    let kept = BTreeSet::from_iter(training.blobs_without_games());
    let one = |(number, it): (u32, &Generation)| {
        let state = reigned
            .remove(&number)
            .unwrap_or_else(|| state(number, it, number <= training.settled));
        let model_file = it.model.map(|model| match it.has_archived_model {
            _ if kept.contains(&model.digest) => ModelFile::Kept,
            true => ModelFile::Archived,
            false => ModelFile::Deleted,
        });
        wire::GenerationStatus {
            model_file,
            ..generation(number, it, state, ratings.get(&number).copied())
        }
    };
    wire::TrainingStatus {
        summary: summary(training),
        why: Vec::new(),
        runs: Vec::new(),
        generations: shown.map(one).collect(),
        history: training.reigns.iter().map(|it| reign(training, it)).collect(),
        has_cycle,
        has_sweep,
        gain_of_day: training.gain_of_day(now),
        seed: training.spec.seed,
        play: program(&training.spec.play),
        train: program(&training.spec.train),
        warnings: Vec::new(),
        settings: from_stored::settings(&training.spec),
        revisions: revisions::history(training),
        removals: removals(training),
        rating_anchor: anchor,
        baselines: by_baseline,
    }
}

fn removals(training: &Training) -> Vec<wire::RemovalStatus> {
    let mut all = Vec::new();
    for (number, generation) in training.numbered() {
        all.extend(generation.removals.iter().map(|removal| wire::RemovalStatus {
            generation: number,
            shards: removal.shards.keys().copied().collect(),
            replaced: removal.is_replacement,
            at: unix_seconds(removal.at),
            reason: Some(removal.reason.clone()).filter(|reason| !reason.is_empty()),
            by: removal.by.clone().map(String::from),
        }));
    }
    all.sort_by(|one, other| one.at.total_cmp(&other.at));
    all
}

fn program(JobSpec { task, .. }: &JobSpec) -> wire::ProgramStatus {
    wire::ProgramStatus { argv: task.argv.clone(), env: task.env.clone() }
}

/// The state of a generation whose model was never champion.
fn state(number: u32, generation: &Generation, is_settled: bool) -> GenerationState {
    match generation {
        Generation { gate: Some(GateResult { verdict: Verdict::Inconclusive, .. }), .. } => {
            GenerationState::Inconclusive
        }
        Generation { gate: Some(_), .. } => GenerationState::Rejected,
        Generation { model: Some(_), .. } | Generation { is_excluded: true, .. } if is_settled => {
            GenerationState::Dropped
        }
        Generation { model: Some(_), .. } => GenerationState::Gating,
        Generation { lesson: Some(_), .. } if !is_settled => GenerationState::Training,
        _ if number == 0 => GenerationState::Training,
        Generation { played: Some(_), .. } => GenerationState::Played,
        _ => GenerationState::Playing,
    }
}

fn generation(
    number: u32,
    generation: &Generation,
    state: GenerationState,
    rating: Option<[f64; 2]>,
) -> wire::GenerationStatus {
    let Generation {
        player,
        played,
        is_excluded,
        wants_replay: _,
        replayed,
        lesson,
        model,
        gate,
        meetings: _,
        review: _,
        findings,
        revisions,
        metrics: _,
        baselines: _,
        is_unrated: _,
        is_abandoned: _,
        opponents,
        was_too_early,
        wanted_replacement: _,
        differing,
        removals: _,
        archived: _,
        discarded_until: _,
        has_archived_model: _,
    } = generation;
    let [loss, holdout_loss] = generation.losses().map(|it| it.filter(|loss| loss.is_finite()));
    let costs: [Option<Span>; 2] = [played.as_ref().map(|it| it.cost), model.map(|it| it.cost)];
    let players = Vec::from_iter(generation.streamed_by().into_iter().flatten().copied());
    let too_early = was_too_early.then(|| "its trainer needed more games".to_owned());
    wire::GenerationStatus {
        generation: number,
        state,
        player: players.last().copied().unwrap_or(*player),
        players,
        games: played.as_ref().map_or(0, |it| it.games),
        positions: played.as_ref().map_or(0, |it| it.positions),
        excluded: *is_excluded,
        task_seconds: seconds(Span(
            costs.into_iter().flatten().map(|cost| cost.0).fold(0, u64::saturating_add),
        )),
        replayed: *replayed,
        differing: differing.clone(),
        parent: lesson.map(|it| it.parent),
        window: lesson.map(|it| it.positions),
        manifest: lesson.map(|it| it.manifest.to_string()),
        model: model.map(|it| it.digest.to_string()),
        model_file: None,
        trainer_state: model.and_then(|it| it.state).map(String::from),
        loss,
        holdout_loss,
        revisions: stage_revisions(*revisions),
        metrics: metrics::reported(generation),
        scores: generation.scores().collect(),
        meetings: generation.scores_against_champions().collect(),
        opponents: opponents.iter().map(|(it, shards)| (it.to_string(), *shards)).collect(),
        gate: gate.map(gate_status),
        rating,
        findings: findings.iter().map(ToString::to_string).chain(too_early).collect(),
    }
}

const fn stage_revisions(
    StageRevisions { play, train, gate }: StageRevisions,
) -> wire::StageRevisions {
    wire::StageRevisions { play, train, gate }
}

fn gate_status(gate: GateResult) -> wire::GateStatus {
    let GateResult { against, verdict, pairs, elo: [elo, elo_lower, elo_upper] } = gate;
    wire::GateStatus { against, verdict: words::verdict(verdict), pairs, elo, elo_lower, elo_upper }
}

fn reign(
    training: &Training,
    Reign { model, since, by_hand, plays_from: _, after }: &Reign,
) -> wire::ReignStatus {
    wire::ReignStatus {
        model: *model,
        since: unix_seconds(*since),
        after: *after,
        cause: match by_hand {
            None if *model == 0 => ReignCause::First,
            None if training.generation(*model).is_some_and(|it| it.gate.is_none()) => {
                ReignCause::Ungated
            }
            None => ReignCause::Verdict,
            Some(ByHand { is_retrain: true, .. }) => ReignCause::Retrain,
            Some(ByHand { is_rollback: false, .. }) => ReignCause::Promotion,
            Some(ByHand { is_rollback: true, .. }) => ReignCause::Rollback,
        },
        reason: by_hand.as_ref().map(|it| it.reason.clone()).filter(|it| !it.is_empty()),
        by: by_hand.as_ref().and_then(|it| it.by.clone()).map(String::from),
    }
}

/// The data of an event.
pub(super) fn of_news(training: &RunId, generation: u32, news: &TrainingNews) -> Value {
    let mut data = match *news {
        TrainingNews::Found(ref finding) => of_finding(finding),
        TrainingNews::State(state) => json!({ "phase": phase(state) }),
        TrainingNews::Updated(revision, state) => {
            json!({ "phase": phase(state), "revision": revision })
        }
        TrainingNews::Played { games, positions } => {
            json!({ "games": games, "positions": positions })
        }
        TrainingNews::Replayed { same, other } => json!({ "same": same, "other": other }),
        TrainingNews::Began(manifest) => json!({ "manifest": manifest }),
        TrainingNews::Trained(model)
        | TrainingNews::Promoted(model)
        | TrainingNews::RolledBack(model) => json!({ "model": model }),
        TrainingNews::Judged { against, verdict } => {
            json!({ "against": against, "verdict": words::verdict(verdict) })
        }
        TrainingNews::NotPromoted => json!({}),
        TrainingNews::Rated { against, pairs } => {
            json!({ "against": against, "pentanomial": pairs })
        }
    };
    data["training_id"] = training.as_str().into();
    data["generation"] = generation.into();
    data
}

fn of_finding(finding: &Finding) -> Value {
    let mut data = match finding {
        Finding::Pace { pace, elo, error } => {
            json!({ "pace": pace.as_str(), "elo": elo, "error": error })
        }
        Finding::Plateau { remedy, elo_upper } => {
            json!({ "remedy": remedy.words()[0], "elo_upper": elo_upper })
        }
        Finding::Diverged { champion, model: _, pauses: _ } => json!({ "champion": champion }),
        Finding::NoState { .. } => json!({ "signal": null, "node_id": null, "replaced": 0 }),
        Finding::Boost { milli } => json!({ "factor_milli": milli }),
        Finding::Drift(signal) => {
            json!({ "signal": signal.words()[0], "node_id": null, "replaced": 0 })
        }
        Finding::WrongNode { node, signal, replaced } => {
            json!({ "signal": signal.map(|it| it.words()[0]), "node_id": node, "replaced": replaced })
        }
    };
    data["message"] = finding.to_string().into();
    data
}
