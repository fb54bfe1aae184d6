//! The failed tasks of a Job: one row for each error, or the tasks of one error.

use crate::figures::{amount, or_dash, shortened, took};
use crate::frame::Made;
use crate::parts::pager::Pager;
use crate::parts::table::{Cell, Table};
use crate::parts::{Link, Part};
use crate::survey::{EndedTasks, ErrorGroup, Likeness, error_of};

/// Characters of an error, and of a task's parameters.
const TEXT_CHARS_MAX: usize = 300;

pub(super) fn by_error(id: &str, groups: &[ErrorGroup]) -> Vec<Part> {
    let row = |ErrorGroup { error, likeness, tasks, shared }: &ErrorGroup| {
        let first = tasks.first()?;
        let error = Cell::verbatim(error, TEXT_CHARS_MAX);
        Some([
            Cell::link(Link::new(
                amount(tasks.len() as u64, "task"),
                format!("/ui/runs/{id}?error={first}"),
            )),
            match likeness {
                Likeness::Same => error,
                Likeness::ExceptNumbers => error.more("the numbers vary between tasks"),
                Likeness::Mixed => Cell::of("various other errors"),
            },
            Cell::verbatim(
                &or_dash((!shared.is_empty()).then(|| shared.join(", "))),
                TEXT_CHARS_MAX,
            ),
            Cell::link(Link::work(&format!("{id}/{first}"))),
        ])
    };
    let columns = [("Failed", "n"), ("Error", ""), ("In common", "m"), ("Example", "t m")];
    Table::new(columns, groups.iter().filter_map(row))
        .under("Failures by error", "the most frequent first")
}

pub(super) fn of_group(
    id: &str,
    ended: &EndedTasks,
    group: &ErrorGroup,
    page: usize,
    made: Made,
) -> Vec<Part> {
    let row = |index: &u32| {
        let end = ended.tasks.failed.get(index)?;
        Some([
            task_cell(id, ended, *index),
            Cell::of(or_dash(end.node.as_ref().map(ToString::to_string))),
            Cell::of(end.attempts.to_string()),
            Cell::of(took(end.took.0 as f64 / 1e3)),
            Cell::verbatim(&error_of(end), TEXT_CHARS_MAX),
        ])
    };
    let columns =
        [("Task", ""), ("Node", "t m"), ("Attempts", "n m"), ("Took", "n m"), ("Error", "")];
    let pager = Pager::new(page, group.tasks.len(), made.is_report);
    let first = group.tasks.first().unwrap_or(&0);
    let mut parts = Table::new(columns, pager.shown(&group.tasks).iter().filter_map(row))
        .under("Failed tasks of this group", pager.remark());
    parts.push(pager.buttons(|page| format!("/ui/runs/{id}?error={first}&page={page}")));
    parts
}

/// A task's name above its parameters.
pub(super) fn task_cell(id: &str, ended: &EndedTasks, index: u32) -> Cell {
    let parameters = Vec::from_iter(
        ended.parameters_of(index).iter().map(|(name, value)| format!("{name}={value}")),
    );
    Cell::link(Link::work(&format!("{id}/{index}")))
        .more(shortened(&parameters.join(" "), TEXT_CHARS_MAX))
}
