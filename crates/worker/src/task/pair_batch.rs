//! Stores the reports of a batch of pairs as one blob. The cluster gets their scores.

use ringrift_spec::play::batch::{BatchGame, BatchSummary};
use ringrift_spec::play::seats::Score;
use ringrift_spec::program::work_type::PAIR;
use ringrift_wire::any_game::{BatchPair, RunnerGame, RunnerReport};
use ringrift_wire::exact::ExactJson;
use ringrift_wire::pair;
use ringrift_wire::work::WorkItem;
use serde_json::json;

use super::{TaskContext, large, returns};
use crate::note::Note;
use crate::process::{Ending, Finished};
use crate::secrets::TaskSecrets;

/// The seats of each pair; empty for any other item.
pub(super) fn seats(item: &WorkItem) -> Vec<Option<[Vec<u8>; 2]>> {
    if item.work_type != PAIR {
        return Vec::new();
    }
    let batch = item.config.get("payload").and_then(|payload| payload.get("batch"));
    let pairs = batch.and_then(|batch| serde_json::from_str::<Vec<BatchPair>>(batch.json()).ok());
    pairs.into_iter().flatten().map(|pair| pair.seats).collect()
}

/// Replaces the runner's result with the scores of the first pair, and the summary of all.
pub(super) async fn store(
    finished: &mut Finished,
    note: &Note,
    secrets: Option<&TaskSecrets>,
    context: TaskContext<'_>,
) {
    secrets.inspect(|it| it.hide_in(finished));
    let Ending::Done { result } = &finished.ending else { return };
    let summed = async {
        secrets.ok_or("the secrets to hide in the games are unknown")?;
        let reports = read(result, note)
            .map_err(|it| format!("the game runner's report is invalid: {it}"))?;
        let text = String::from_iter(reports.iter().map(|(whole, _)| whole.json()));
        let log = context.runners.spool.log_path(note.work_id, note.attempt);
        let storing =
            async { large::store_file(large::file_with(text, &log).await?, context).await };
        let blob = storing.await.map_err(|error| format!("cannot store the games: {error}"))?;
        let pairs = reports.iter().map(|(whole, it)| {
            (u32::try_from(whole.json().len()).unwrap_or(u32::MAX), it.games.each_ref().map(brief))
        });
        let first = reports
            .first()
            .map(|(_, it)| it.games.each_ref().map(|game| json!({ "score": game.score })));
        let summary = BatchSummary { blob, pairs: pairs.collect() };
        Ok::<_, String>(json!({ "games": first, BatchSummary::FIELD: summary }))
    };
    finished.ending = match summed.await {
        Ok(result) => Ending::Done { result: result.into() },
        Err(error) => Ending::Failed { error, retry: true },
    };
}

/// Each report as the runner wrote it, with its scores, and as it is understood.
fn read(result: &ExactJson, note: &Note) -> Result<Vec<(ExactJson, RunnerReport)>, String> {
    let pairs =
        result.get("pairs").and_then(|it| serde_json::from_str::<Vec<ExactJson>>(it.json()).ok());
    let pairs = pairs.filter(|it| it.len() == note.batch.len()).ok_or_else(|| {
        format!("pairs must list a report for each of the {} pairs of the batch", note.batch.len())
    })?;
    let reports = pairs.into_iter().zip(&note.batch).enumerate().map(|(at, (mut whole, seats))| {
        let report = returns::add_scores(&mut whole, seats.as_ref())
            .and_then(|()| RunnerReport::read(&whole.rounded()));
        report.map(|it| (whole, it)).map_err(|error| format!("pairs[{at}]: {error}"))
    });
    reports.collect()
}

fn brief(game: &RunnerGame) -> BatchGame {
    let score = match game.score {
        pair::Score::Win => Score::Win,
        pair::Score::Draw => Score::Draw,
        pair::Score::Loss => Score::Loss,
    };
    (
        score,
        game.fault,
        u16::try_from(game.moves.len()).unwrap_or(u16::MAX),
        pair::hash_of(&game.moves.join(" ")),
    )
}
