//! Commands that a reader of a run's page may type next.

use ringrift_wire::run::{Phase, RunStatus, Verdict};

use crate::parts::Part;
use crate::parts::table::{Cell, Table};

pub(super) fn of_run(run: &RunStatus) -> Vec<Part> {
    let id = &run.run_id;
    let is_job = !run.kind.has_games();
    let is_active = run.phase == Phase::Active;
    let commands = [
        (
            is_job && run.failed > 0,
            format!("ringrift tasks {id} --failed"),
            "lists the failed tasks",
        ),
        (
            is_job && run.failed > 0,
            format!("ringrift retry {id}"),
            "runs the failed tasks again, and keeps the others",
        ),
        (is_active && !run.waits.is_empty(), format!("ringrift why {id}"), "says why it waits"),
        (is_job, format!("ringrift logs {id}"), "prints the output of its tasks"),
        (is_job && run.done > 0, format!("ringrift results {id}"), "prints the results as a table"),
        (
            !is_job && run.done > 0,
            format!("ringrift games {id} > games.pgn"),
            "writes the games to a file",
        ),
        (
            !is_job && run.verdict == Some(Verdict::Inconclusive),
            format!("ringrift gauntlet extend {id} --pairs-max N"),
            "continues the test",
        ),
        (is_active, format!("ringrift wait {id}"), "watches it until it ends"),
        (is_active, format!("ringrift cancel {id}"), "ends it"),
    ];
    let wanted = commands.into_iter().filter(|(is_wanted, _, _)| *is_wanted);
    let rows = wanted
        .map(|(_, text, meaning)| [Cell { is_code: true, ..Cell::of(text) }, Cell::of(meaning)]);
    Table::new([("Command", ""), ("Purpose", "")], rows).slim().under("Commands", "")
}
