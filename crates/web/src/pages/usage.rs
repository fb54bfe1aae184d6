//! The page of usage: where the GPU hours and the money went.

use ringrift_wire::usage::words::{FIGURE_COLUMNS, figure, percent};
use ringrift_wire::usage::{UsageKey, UsageRow, UsageTable};

use crate::figures::capitalized;
use crate::frame::{Page, Section};
use crate::parts::table::{Cell, Table};
use crate::parts::{Link, Part};

/// The days that the page covers, up to today.
pub const DAYS_SHOWN: u32 = 30;
/// Rows on the page.
const ROWS_MAX: usize = 200;
const KEYS: [&str; 6] = ["run", "queue", "submitter", "namespace", "node", "day"];
/// The classes of [`FIGURE_COLUMNS`].
const CLASSES: [&str; 7] = ["n", "n m", "n w", "n w", "n m", "n m", "n"];

/// `usage` has one key, and begins with the day `since`.
#[must_use]
pub fn page(usage: &UsageTable, since: &str) -> Page {
    let key = usage.by.first().map_or("run", UsageKey::as_str);
    let hours = figure(usage.tasks.gpu_hours);
    let answer = match usage.cost {
        0.0 => format!("{hours} GPU hours in {DAYS_SHOWN} days"),
        cost => format!("{hours} GPU hours and a cost of {} in {DAYS_SHOWN} days", figure(cost)),
    };
    let load =
        usage.tasks.gpu_load().map(|load| format!("The load of the reserved GPUs was {load}."));
    let idle = if usage.cost > 0.0 {
        format!(
            "Idle nodes make up {} of the cost.",
            percent(usage.cost - usage.tasks.cost, usage.cost)
        )
    } else {
        "No node has had a price.".to_owned()
    };
    let lead = Vec::from_iter(load.into_iter().chain([idle])).join(" ");
    let tab = |word: &str| {
        Link::new(format!("By {word}"), format!("/ui/usage?by={word}")).current_if(word == key)
    };
    let row = |row: &UsageRow| {
        let name = Cell::of(usage.names_of(row).concat());
        let of_run = row.run.as_deref().map(Link::run);
        let link = of_run.or_else(|| row.node.as_deref().map(Link::node)).map(|link| link.to);
        [Cell { link, ..name }].into_iter().chain(row.figures().map(Cell::of)).collect()
    };
    let columns = [(key, "")].into_iter().chain(FIGURE_COLUMNS.into_iter().zip(CLASSES));
    let table = Table {
        class: "",
        columns: columns.map(|(name, class)| (capitalized(name), class)).collect(),
        rows: usage.rows.iter().take(ROWS_MAX).map(row).collect(),
    };
    let remark = match usage.rows.len() {
        ..=ROWS_MAX => format!("since {since}, in UTC"),
        all => format!("the first {ROWS_MAX} of {all} rows since {since}"),
    };
    let command = format!("ringrift usage --by {key} --since {since} --csv");
    Page::new(Section::Usage, answer, lead)
        .with([Part::Tabs("Which key", KEYS.map(tab).into())])
        .with(table.under("Usage", remark))
        .with(Part::command("This exports all figures:", command))
}
