//! The page of a Job: how far it is, which tasks failed and why, and why it waits.

use ringrift_core::run::tasks::in_one_line;
use ringrift_wire::run::{Phase, RunKind, RunStatus};
use ringrift_wire::task::{ResultPage, Task};

use super::{commands, results, run};
use crate::figures::{amount, count, or_dash, part, percent, shortened, took};
use crate::frame::{Made, Page};
use crate::parts::table::{Cell, Table};
use crate::parts::{Fact, Link, Part};

/// Characters of an error, of a task's parameters, and of the command. The page of a task has more.
const TEXT_CHARS_MAX: usize = 300;

/// Tasks and results of a Job for its page.
#[derive(Debug, Clone, Default)]
pub struct JobParts {
    /// The first failed tasks.
    pub failed: Vec<Task>,
    /// Some tasks that run.
    pub running: Vec<Task>,
    /// The first results.
    pub results: Option<ResultPage>,
}

/// The page. It also serves a run of a kind that has no page of its own.
#[must_use]
pub fn page(run: &RunStatus, parts: &JobParts, made: Made) -> Page {
    let first = |shown: usize, all: u64| {
        if (shown as u64) < all { format!("the first {shown}") } else { String::new() }
    };
    let failed = Table::new(
        [("Task", ""), ("Node", "m"), ("Attempts", "n m"), ("Took", "n m"), ("Why", "")],
        parts.failed.iter().map(|task| {
            let [name, node, attempts, took] = cells(task);
            let error = in_one_line(task.error.as_deref().unwrap_or("no error was kept"));
            [name, node, attempts, took, Cell::of(shortened(&error, TEXT_CHARS_MAX))]
        }),
    );
    let running = Table::new(
        [("Task", ""), ("Node", ""), ("Attempts", "n m"), ("So far", "n")],
        parts.running.iter().map(cells),
    );
    run::head(run, answer(run), lead(run), made)
        .with([Part::Bar(percent(part(run.done, run.total))), Part::Facts(facts(run, made))])
        .with(failed.under("Failed tasks", first(parts.failed.len(), run.failed)))
        .with(running.slim().under("Running tasks", first(parts.running.len(), run.running)))
        .with(parts.results.iter().flat_map(|page| {
            results::table(page).under("Results", first(page.results.len(), run.done))
        }))
        .with(run.command.iter().flat_map(|it| {
            [Part::heading("Each task runs", ""), Part::Code(shortened(it, TEXT_CHARS_MAX))]
        }))
        .with((run.kind == RunKind::Job).then(|| commands::of_run(run)).into_iter().flatten())
}

fn answer(run: &RunStatus) -> String {
    let (done, tasks) = (count(run.done), amount(run.total, "task"));
    match &run.phase {
        phase if run.kind != RunKind::Job => format!("The {} is {phase}", run.kind),
        Phase::Succeeded if run.total == 1 => "The task is done".to_owned(),
        Phase::Succeeded => format!("All {tasks} are done"),
        Phase::Failed if run.total == 1 => "The task failed".to_owned(),
        Phase::Failed => format!("{} of {tasks} failed", count(run.failed)),
        Phase::Cancelled => format!("Cancelled after {done} of {tasks}"),
        Phase::Active | Phase::Unknown(_) if run.failed > 0 => {
            format!("{done} of {tasks} are done, {} failed", count(run.failed))
        }
        Phase::Active | Phase::Unknown(_) => format!("{done} of {tasks} are done"),
    }
}

fn lead(run: &RunStatus) -> String {
    if run.kind != RunKind::Job {
        return format!("{}.", run.message);
    } else if run.phase != Phase::Active {
        return String::new();
    }
    match (run.standstill(), run.waits.first()) {
        (Some(reason), _) => format!("No task runs: {}.", reason.message),
        (None, Some(reason)) => {
            format!("Running: {}. The next one: {}.", amount(run.running, "task"), reason.message)
        }
        (None, None) if run.queue_full => "The cluster takes no more tasks now.".to_owned(),
        (None, None) => String::new(),
    }
}

fn facts(run: &RunStatus, made: Made) -> Vec<Fact> {
    let mut facts = vec![run::time(run, made)];
    if run.phase == Phase::Active {
        facts.push(Fact::new("Running", amount(run.running, "task"), ""));
    }
    facts.push(Fact::new("Failed", amount(run.failed, "task"), ""));
    facts.push(Fact::new("Queue", run.queue.as_str(), format!("priority {}", run.priority)));
    facts
}

fn cells(task: &Task) -> [Cell; 4] {
    let parameters: Vec<String> =
        task.parameters.iter().map(|(name, value)| format!("{name}={value}")).collect();
    [
        Cell::link(Link::work(&task.task)).more(shortened(&parameters.join(" "), TEXT_CHARS_MAX)),
        Cell::of(or_dash(task.node_id.clone())),
        Cell::of(task.attempts.to_string()),
        Cell::of(or_dash(task.seconds.map(took))),
    ]
}
