//! The input and the report of a game runner: ours for chess, or the user's own for any game.

use std::path::Path;

use ringrift_leash::INPUT_BYTES_MAX;
use ringrift_wire::any_game::{REPORT_FIELD, RunnerReport};
use ringrift_wire::pair::PairReport;
use serde_json::{Value, json};

use crate::logs;
use crate::process::{Ending, Finished};

/// The standard input of the runner for chess.
pub(super) fn input(config: &Value) -> Result<Vec<u8>, String> {
    let stdin = serde_json::to_vec(config).map_err(|error| format!("config: {error}"))?;
    if stdin.len() > INPUT_BYTES_MAX {
        return Err(format!("config: longer than {INPUT_BYTES_MAX} bytes"));
    }
    Ok(stdin)
}

/// The result of a pair for the cluster. Afterwards the report is the last line of `log`, where `ringrift games` finds it.
pub(super) async fn report(finished: &Finished, log: &Path) -> Result<Value, String> {
    let invalid = |error: String| format!("the game runner's report is invalid: {error}");
    if let Ending::Done { result } = &finished.ending {
        logs::append_line(log, result.to_string()).await;
        return Ok(json!({ REPORT_FIELD: RunnerReport::read(result).map_err(invalid)? }));
    }
    let object = finished.object().ok_or("the game runner printed no report")?;
    serde_path_to_error::deserialize::<_, PairReport>(&object)
        .map_err(|error| invalid(error.to_string()))?;
    Ok(object)
}
