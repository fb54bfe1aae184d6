//! The page of a Job: how far it is, which tasks failed and why, why it waits, and its results.

use std::sync::Arc;

use ringrift_wire::run::{Phase, RunStatus};
use ringrift_wire::task::Task;

use super::{commands, failures, results, run};
use crate::figures::{amount, count, or_dash, part, percent, took};
use crate::frame::{Made, Page};
use crate::parts::pager::Pager;
use crate::parts::table::{Cell, Table};
use crate::parts::{Fact, Link, Part};
use crate::survey::{EndedTasks, ErrorGroup, Survey};

/// Tasks and results of a Job for its page.
#[derive(Debug, Clone, Default)]
pub struct JobParts {
    /// All ended tasks.
    pub ended: Arc<EndedTasks>,
    /// Their order and their groups. That of a large active Job may lack the newest tasks.
    pub survey: Arc<Survey>,
    /// Some tasks that run.
    pub running: Vec<Task>,
    /// A failed task whose group is listed instead of the results.
    pub error: Option<u32>,
    /// The page of that list or of the results, from 1.
    pub page: usize,
}

impl JobParts {
    /// The tasks whose parameters or results the page reads from [`Self::ended`].
    #[must_use]
    pub fn tasks_shown(&self, is_report: bool) -> Vec<u32> {
        let listed = self.group().map_or(&self.survey.order, |group| &group.tasks);
        let rows = Pager::new(self.page, listed.len(), is_report).shown(listed);
        rows.iter().copied().chain(self.running.iter().map(|task| task.index)).collect()
    }

    fn group(&self) -> Option<&ErrorGroup> {
        let task = self.error?;
        self.survey.errors.iter().find(|it| it.tasks.binary_search(&task).is_ok())
    }
}

/// The page.
#[must_use]
pub fn page(run: &RunStatus, parts: &JobParts, made: Made) -> Page {
    let JobParts { ended, survey, running, page, .. } = parts;
    let id = run.run_id.as_str();
    let done = ended.tasks.done.len();
    let failed = ended.tasks.failed.len();
    let lag = ((survey.order.len(), survey.tasks()) != (done, done + failed)).then(|| {
        let tasks = amount(survey.tasks() as u64, "ended task");
        Part::Note(format!("The tables cover {tasks}. While a large Job runs, they refresh less often than its counts."))
    });
    if let Some(group) = parts.group() {
        let tasks = failures::of_group(id, ended, group, *page, made);
        return run::head(run, answer(run), lead(run), made)
            .at([Link::new("Runs", "/ui/runs"), Link::run(id)], "Failed tasks")
            .with(lag)
            .with(gaps(id, parts))
            .with(tasks);
    }
    let row = |task: &Task| {
        [
            failures::task_cell(id, ended, task.index),
            Cell::of(or_dash(task.node_id.clone())),
            Cell::of(task.attempts.to_string()),
            Cell::of(or_dash(task.seconds.map(took))),
        ]
    };
    let columns = [("Task", ""), ("Node", ""), ("Attempts", "n m"), ("So far", "n")];
    let remark = format!("{} of {}", running.len(), count(run.running));
    let csv = (!ended.tasks.done.is_empty())
        .then(|| Link::new("Results as CSV", format!("/ui/runs/{id}/results.csv")));
    let running =
        Table::new(columns, running.iter().map(row)).slim().under("Running tasks", remark);
    let results = results::section(id, ended, survey, *page, made);
    run::head_with(run, answer(run), lead(run), made, csv)
        .with([Part::Bar(percent(part(run.done, run.total))), Part::Facts(facts(run, made))])
        .with(lag)
        .with(failures::by_error(id, &survey.errors))
        .with(running)
        .with(gaps(id, parts))
        .with(results)
        .with(
            run.command
                .iter()
                .flat_map(|it| [Part::heading("Each task runs", ""), Part::Code(it.clone())]),
        )
        .with(super::run::directory(run))
        .with(commands::of_run(run))
}

/// Call it after the tables have read their values.
fn gaps(id: &str, parts: &JobParts) -> Option<Part> {
    (parts.ended.is_partial() || parts.survey.is_partial).then(|| {
        Part::Note(format!("Some values are too large for this page, or unavailable. They may be missing or out of order. ringrift results {id} --json prints whole results."))
    })
}

fn answer(run: &RunStatus) -> String {
    let done = count(run.done);
    let tasks = amount(run.total, "task");
    match &run.phase {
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
    if run.phase != Phase::Active {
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
