//! `ringrift checkpoint`.

use std::process::ExitCode;

use ringrift_wire::artifact::CheckpointOutcome;

use crate::output::{self, Failure};

/// Without `json` it leaves the standard output alone, which carries the task's result.
pub(crate) fn run(json: bool) -> Result<ExitCode, Failure> {
    let outcome = ringrift_client::checkpoint::request();
    if json {
        output::json_line(&outcome)?;
    }
    match outcome {
        CheckpointOutcome::Stored { warning: None, .. } | CheckpointOutcome::Ignored => {}
        CheckpointOutcome::Stored { .. }
        | CheckpointOutcome::Deferred
        | CheckpointOutcome::Skipped => output::note(&outcome.to_string()),
        CheckpointOutcome::Failed { .. } => return Err(Failure::failed(outcome.to_string())),
    }
    Ok(ExitCode::SUCCESS)
}
