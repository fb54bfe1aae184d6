//! `ringrift wait`, and what `ringrift submit --wait` does after it has submitted.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::run::{Phase, RunStatus, Verdict};

use super::games;
use crate::output::{self, Failure, crosstable, watch};

/// The run failed, or was cancelled.
pub(crate) const EXIT_RUN_FAILED: u8 = 4;
/// The verdict is another one than `--expect` named.
const EXIT_OTHER_VERDICT: u8 = 5;

/// Waits until the run has ended, and says how. The output of a single task goes to standard output.
pub(crate) async fn run(client: &Client, run_id: &str, json: bool) -> Result<ExitCode, Failure> {
    let status = watch::to_the_end(client, run_id, json).await?;
    if json {
        output::json(&status)?;
        return Ok(exit_code(&status));
    }
    if status.kind.has_games() {
        crosstable::show(client, &status).await;
        games::tell_a_fault(client, &status).await;
    }
    // Only a diverged Training ends the wait while it is active.
    let phase =
        if status.phase == Phase::Active { "stopped".to_owned() } else { status.phase.to_string() };
    let sentence = format!("run {} {phase}: {}", status.run_id, status.message);
    if !status.kind.has_games() && status.total == 1 {
        output::note(&sentence);
    } else {
        output::line(&sentence);
    }
    if !status.kind.has_games() && status.failed > 0 {
        output::note(&format!(
            "see them with `ringrift tasks {run_id} --failed`, and run them again with `ringrift retry {run_id}`"
        ));
    }
    Ok(exit_code(&status))
}

/// Says that the verdict is not the expected one, and returns the exit status for that. `None` if it is.
pub(crate) fn other_verdict(verdict: &Verdict, expected: Option<Verdict>) -> Option<ExitCode> {
    let expected = expected.filter(|expected| expected != verdict)?;
    Some(output::fail(&format!("the verdict is {verdict}, not {expected}"), EXIT_OTHER_VERDICT))
}

/// The exit status that tells how a run ended.
pub(crate) fn exit_code(status: &RunStatus) -> ExitCode {
    match status.phase {
        Phase::Succeeded => ExitCode::SUCCESS,
        Phase::Active | Phase::Failed | Phase::Cancelled | Phase::Unknown(_) => {
            ExitCode::from(EXIT_RUN_FAILED)
        }
    }
}
