//! The first results of a Job as a small table.

use std::collections::BTreeSet;

use ringrift_wire::task::{ResultPage, TaskResult};

use crate::figures::{or_dash, shortened};
use crate::parts::Link;
use crate::parts::table::{Cell, Table};

/// Columns of the table, and those of them that fit on a phone. `ringrift results` has the rest.
const COLUMNS_MAX: usize = 8;
const PHONE_COLUMNS_MAX: usize = 2;
/// Characters of a cell.
const CELL_CHARS_MAX: usize = 60;

pub(super) fn table(page: &ResultPage) -> Table {
    let objects = page.results.iter().filter_map(|result| result.result.as_object());
    let printed: BTreeSet<&String> = objects.flat_map(|fields| fields.keys()).collect();
    let others = printed.into_iter().filter(|name| !page.parameters.contains(name));
    let names: Vec<&String> = page.parameters.iter().chain(others).take(COLUMNS_MAX).collect();
    let row = |TaskResult { index, result }: &TaskResult| {
        let cell = |name: &&String| {
            let value = result.get(name).filter(|value| !value.is_null());
            let text =
                value.map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
            Cell::of(shortened(&or_dash(text), CELL_CHARS_MAX))
        };
        let task = Link::new(index.to_string(), format!("/ui/work/{}/{index}", page.run_id));
        [Cell::link(task)].into_iter().chain(names.iter().map(cell)).collect()
    };
    let column = |(at, name): (usize, &&String)| {
        (shortened(name, CELL_CHARS_MAX), if at < PHONE_COLUMNS_MAX { "" } else { "m" })
    };
    let columns = [("Task".to_owned(), "n")]
        .into_iter()
        .chain(names.iter().enumerate().map(column))
        .collect();
    Table { class: "slim", columns, rows: page.results.iter().map(row).collect() }
}
