//! The input and the report of a game runner: ours for chess, or the user's own for any game.

use std::path::Path;

use ringrift_spec::program::workspace::Workspace;
use ringrift_supervisor::INPUT_BYTES_MAX;
use ringrift_wire::any_game::{REPORT_FIELD, RunnerReport};
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::pair::{PairReport, WARM_REPORT_FIELD};
use ringrift_wire::process::ProcessSpec;
use ringrift_wire::work::WorkItem;

use crate::logs;
use crate::process::{Ending, Finished};

/// The runner for chess. If the engines may stay, it is a persistent program, and the pair is its payload.
pub(super) fn for_chess(program: &Path, item: &WorkItem) -> Result<ProcessSpec, String> {
    let key = item.engines_key.as_ref();
    let command = if key.is_some() { "pairs" } else { "pair" };
    let invalid = |error: serde_json::Error| format!("config: {error}");
    let workspace: Workspace = serde_json::from_str(item.config.json()).map_err(invalid)?;
    let mut process = ProcessSpec {
        argv: vec![program.to_string_lossy().into_owned(), command.to_owned()],
        payload: key.map(|_| item.config.clone()),
        ..workspace.into()
    };
    if let Some(env) = item.config.get("env") {
        process.env = serde_json::from_str(env.json()).map_err(invalid)?;
    }
    // A persistent program is reused only if its variables are equal.
    process.env.extend(key.map(|key| ("RINGRIFT_ENGINES_KEY".to_owned(), key.clone())));
    Ok(process)
}

/// Refuses an input of the runner for chess that its supervisor would not take.
pub(super) fn bounded(stdin: Vec<u8>) -> Result<Vec<u8>, String> {
    if stdin.len() > INPUT_BYTES_MAX {
        return Err(format!("config: longer than {INPUT_BYTES_MAX} bytes"));
    }
    Ok(stdin)
}

/// The result of a pair for the cluster. Afterwards the report is also the last line of `log`, where older releases look.
pub(super) async fn report(finished: &Finished, log: &Path) -> Result<ExactJson, String> {
    let invalid = |error: String| format!("the game runner's report is invalid: {error}");
    let object = if let Ending::Done { result } = &finished.ending {
        let of_chess = result.get(WARM_REPORT_FIELD);
        logs::append_line(log, of_chess.as_ref().unwrap_or(result).to_string()).await;
        let Some(report) = of_chess else {
            RunnerReport::read(&result.rounded()).map_err(invalid)?;
            return Ok(ExactJson::of(&Fields::from([(REPORT_FIELD.to_owned(), result.clone())])));
        };
        report
    } else {
        finished.object().ok_or("the game runner printed no report")?
    };
    serde_path_to_error::deserialize::<_, PairReport>(object.rounded())
        .map_err(|error| invalid(error.to_string()))?;
    Ok(object)
}

/// The fields of such a result, without the texts that the ledger does not need.
pub(super) fn summary(result: &ExactJson) -> Result<Fields, String> {
    let mut fields = result.fields();
    if let Some(whole) = fields.get_mut(REPORT_FIELD) {
        let mut report = RunnerReport::read(&whole.rounded())?;
        for game in &mut report.games {
            game.sgf = None;
            game.detail = None;
        }
        *whole = ExactJson::of(&report);
    } else {
        let mut report: PairReport =
            serde_json::from_str(result.json()).map_err(|error| error.to_string())?;
        report.games.iter_mut().for_each(|game| game.pgn.clear());
        fields.insert("games".to_owned(), ExactJson::of(&report.games));
    }
    Ok(fields)
}
