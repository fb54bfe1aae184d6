//! The numbers of a Training's generations.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_core::limits;
use ringrift_core::training::{Generation, Training, TrainingState};
use ringrift_wire::training::{Metric, MetricsPage, MetricsRow};

use crate::requests::convert::unix_seconds;

/// A rating match that is still due after so many generations keeps failing, and a reader should not wait for it.
const GENERATIONS_AWAITED_MAX: u32 = 4 * limits::GENERATIONS_RECENT;

/// The numbers that its programs reported. A loss in millionths is also shown as a plain one.
pub(super) fn reported(generation: &Generation) -> BTreeMap<String, Metric> {
    let of_players = generation.played.iter().flat_map(|it| it.metrics.iter());
    let losses = ["loss", "holdout_loss"].into_iter().zip(generation.losses());
    let of_trainer =
        losses.filter_map(|(name, loss)| Some((name, loss?))).chain(generation.metrics.iter());
    of_players
        .map(|(name, value)| (format!("play/{name}"), Metric(value)))
        .chain(of_trainer.map(|(name, value)| (name.to_owned(), Metric(value))))
        .collect()
}

/// The rows of at most `limit` generations. It fits the ratings, which may take a second.
pub fn metrics(training: &Training, from: u32, limit: usize) -> MetricsPage {
    let ratings = training.ratings().unwrap_or_default().by_model;
    let awaited = BTreeSet::from_iter(training.due_matches().into_iter().map(|(model, _)| model));
    let is_final = |number: u32| {
        let age = training.champion().and(training.settled.checked_sub(number));
        training.state == TrainingState::Complete
            || age.is_some_and(|age| age > GENERATIONS_AWAITED_MAX || !awaited.contains(&number))
    };
    let timed = training.numbered().scan(training.started, |at, (number, it)| {
        *at = it.lesson.map_or(*at, |lesson| lesson.begun);
        Some((number, it, *at))
    });
    let mut rest = timed.skip(from as usize);
    let rows = rest.by_ref().take(limit).map(|(generation, it, at)| MetricsRow {
        generation,
        revision: it.revisions.train,
        at: unix_seconds(at),
        is_final: is_final(generation),
        values: values(it, ratings.get(&generation).copied()),
    });
    MetricsPage { rows: rows.collect(), next: rest.next().map(|(number, ..)| number) }
}

fn values(generation: &Generation, rating: Option<[f64; 2]>) -> BTreeMap<String, Metric> {
    let played = generation.played.as_ref();
    let own = [
        ("play/games", played.map(|it| it.games as f64)),
        ("play/positions", played.map(|it| it.positions as f64)),
        ("gate/elo", generation.gate.and_then(|it| it.elo[0]).map(f64::from)),
        ("rating/elo", rating.map(|[elo, _]| elo)),
        ("rating/error", rating.map(|[_, error]| error)),
    ];
    own.into_iter()
        .filter_map(|(name, value)| Some((name.to_owned(), Metric(value?))))
        .chain(generation.scores().map(|(name, score)| (format!("score/{name}"), Metric(score))))
        .chain(reported(generation))
        .collect()
}
