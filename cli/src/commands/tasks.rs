//! `ringrift tasks` and `ringrift results`.

use std::collections::BTreeSet;
use std::io;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::run::tasks::in_one_line;
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::spreadsheet;
use ringrift_wire::task::columns::COLUMNS_MAX;
use ringrift_wire::task::{ResultPage, Task, TaskPage, TaskStatus, columns};

use crate::large;
use crate::output::{self, Failure};

/// Tasks or results of one request.
const PAGE: u32 = 10_000;
/// Rows that a table for people has: a longer one is no help, and would have to wait for its last row.
const ROWS_MAX: usize = 1_000;
/// Of a longer value, such a table shows only the first bytes. The end of a task's output fits.
const CELL_BYTES_MAX: usize = 8 * 1024;
const CELL_START_BYTES: usize = 40;

/// List the tasks of a run; with `--json`, one object a line.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag, and only one may be given")]
pub(crate) struct Tasks {
    /// Id of the run.
    pub(crate) run_id: String,
    /// Only tasks that failed.
    #[arg(long, group = "status")]
    pub(crate) failed: bool,
    /// Only running tasks.
    #[arg(long, group = "status")]
    pub(crate) running: bool,
    /// Only waiting tasks.
    #[arg(long, group = "status")]
    pub(crate) waiting: bool,
    /// Only tasks that are done.
    #[arg(long, group = "status")]
    pub(crate) done: bool,
}

/// Print the results of a run's tasks as one table.
#[derive(Debug, clap::Args)]
pub(crate) struct Results {
    /// Id of the run.
    pub(crate) run_id: String,
    /// Output format. `--json` is `--format jsonl`.
    #[arg(long, value_enum, default_value_t = ResultFormat::Table)]
    pub(crate) format: ResultFormat,
    /// The same as `--format csv`.
    #[arg(long, conflicts_with_all = ["format", "json"])]
    pub(crate) csv: bool,
    /// Write CSV cells unchanged. Otherwise text that a spreadsheet would run as a formula, such as
    /// `=1+1`, gets a leading apostrophe.
    #[arg(long)]
    pub(crate) raw: bool,
}

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ResultFormat {
    /// Human-readable: at most a thousand rows.
    Table,
    /// For spreadsheets and data frames.
    Csv,
    /// One JSON object a line.
    Jsonl,
}

/// Prints the tasks of a run.
pub(crate) async fn list(client: &Client, args: &Tasks, json: bool) -> Result<ExitCode, Failure> {
    let status = args.status();
    let filter = status.as_ref().map(|status| format!("&status={status}")).unwrap_or_default();
    let (run, first, limit) = match args.run_id.split_once('/') {
        Some((run, index)) => (run, index, 1),
        None => (args.run_id.as_str(), "0", PAGE),
    };
    let mut table = None;
    let mut rows = 0;
    let mut next = Some(first.to_owned());
    while let Some(offset) = next {
        let path = format!("/runs/{run}/tasks?limit={limit}&offset={offset}{filter}");
        let page: TaskPage = client.get(&path).await?;
        next = if limit == PAGE { page.next_offset.map(|offset| offset.to_string()) } else { None };
        for task in &page.tasks {
            if json {
                output::json_line(task)?;
            } else if rows < ROWS_MAX {
                let empty =
                    || output::table(&Vec::from_iter(titles(task).iter().map(String::as_str)));
                table.get_or_insert_with(empty).add_row(row(task));
            }
            rows += 1;
        }
        if !json && rows > ROWS_MAX {
            break;
        }
    }
    if json {
        return Ok(ExitCode::SUCCESS);
    }
    let Some(table) = table else {
        let which = status.map(|status| format!(" {status}")).unwrap_or_default();
        output::line(&format!("{} has no{which} tasks", args.run_id));
        return Ok(ExitCode::SUCCESS);
    };
    output::print_table(&table);
    if rows > ROWS_MAX {
        output::note(&format!("these are the first {ROWS_MAX} tasks; --json prints all"));
    }
    Ok(ExitCode::SUCCESS)
}

/// The titles of the table. All tasks of a run have the same parameters.
fn titles(task: &Task) -> Vec<String> {
    let mut titles =
        ["task", "status", "node", "attempts", "took", "error"].map(str::to_owned).to_vec();
    for name in task.parameters.keys() {
        let title =
            columns::free_name(columns::PARAMETER, name, |name| titles.iter().any(|it| it == name));
        titles.insert(titles.len() - 1, title);
    }
    titles
}

fn abridged(cell: &str) -> String {
    if cell.len() <= CELL_BYTES_MAX {
        return cell.to_owned();
    }
    format!(
        "{}... ({} bytes; see --json)",
        &cell[..cell.floor_char_boundary(CELL_START_BYTES)],
        cell.len()
    )
}

fn row(task: &Task) -> Vec<String> {
    let before = [
        task.task.clone(),
        task.status.to_string(),
        task.node_id.clone().unwrap_or_default(),
        task.attempts.to_string(),
        task.seconds.map(output::took).unwrap_or_default(),
    ];
    let error = in_one_line(task.error.as_deref().unwrap_or_default());
    before
        .into_iter()
        .chain(task.parameters.values().map(|it| abridged(it)))
        .chain([error])
        .collect()
}

/// Prints the results of a run's tasks as one table.
pub(crate) async fn results(
    client: &Client,
    args: &Results,
    json: bool,
) -> Result<ExitCode, Failure> {
    let run_id = args.run_id.as_str();
    let format = match (json, args.csv) {
        (true, _) => ResultFormat::Jsonl,
        (false, true) => ResultFormat::Csv,
        (false, false) => args.format,
    };
    if format == ResultFormat::Jsonl {
        each(client, run_id, |result| {
            output::json_line(&result)?;
            Ok(true)
        })
        .await?;
        return Ok(ExitCode::SUCCESS);
    }
    // The columns are known only at the end. Asking twice needs less memory than a million results.
    let mut names = BTreeSet::new();
    let mut count = 0;
    let mut without_json = 0;
    let parameters = each(client, run_id, |result| {
        count += 1;
        without_json += usize::from(result.contains_key("output_tail"));
        names.extend(result.into_keys());
        Ok(names.len() <= COLUMNS_MAX)
    })
    .await?;
    if names.len() > COLUMNS_MAX {
        return Err(Failure::failed(format!(
            "the results have more than {COLUMNS_MAX} different fields, too many for a table; use --format jsonl"
        )));
    }
    if count == 0 {
        output::note(&format!("{run_id} has no results yet: see ringrift get {run_id}"));
        return Ok(ExitCode::SUCCESS);
    }
    if without_json > 0 {
        output::note(&format!(
            "the last line of {without_json} of {count} tasks is not a JSON object, so their rows show the end of their output"
        ));
    }
    let header = columns::header(names, &parameters);
    let header: Vec<&str> = header.iter().map(String::as_str).collect();
    if format == ResultFormat::Csv {
        csv(client, run_id, &header, args.raw).await?;
        return note_missing(client, run_id).await;
    }
    let mut table = output::table(&header);
    let mut rows = 0;
    each(client, run_id, |result| {
        // A line break would break the row.
        let cells = cells(&header, &result);
        table.add_row(cells.iter().map(|cell| abridged(cell.trim_end()).replace('\n', "\\n")));
        rows += 1;
        Ok(rows < ROWS_MAX)
    })
    .await?;
    output::print_table(&table);
    if count > ROWS_MAX {
        output::note(&format!("these are {ROWS_MAX} of {count} results; --format csv prints all"));
    }
    note_missing(client, run_id).await
}

/// Says how many tasks have no row, so that nobody takes the table for all of them.
async fn note_missing(client: &Client, run_id: &str) -> Result<ExitCode, Failure> {
    let status = client.run(run_id).await?;
    let missing = status.total.saturating_sub(status.done);
    if missing > 0 {
        output::note(&format!(
            "{missing} of {} tasks have no result; see them with `ringrift tasks {run_id}`",
            status.total
        ));
    }
    Ok(ExitCode::SUCCESS)
}

async fn csv(client: &Client, run_id: &str, header: &[&str], is_raw: bool) -> Result<(), Failure> {
    let mut table = csv::Writer::from_writer(io::stdout().lock());
    let mut formulas = 0;
    let is_terminal = output::is_terminal();
    let mut write = |mut row: Vec<String>| {
        for cell in &mut row {
            if !is_raw && spreadsheet::is_formula(cell) {
                formulas += 1;
                *cell = spreadsheet::guarded(cell).into_owned();
            }
            if is_terminal {
                *cell = output::harmless(cell).into_owned();
            }
        }
        output::written(table.write_record(row).map_err(output::of_csv_writer));
    };
    write(header.iter().map(ToString::to_string).collect());
    let written = each(client, run_id, |result| {
        write(cells(header, &result));
        Ok(true)
    });
    written.await?;
    output::written(table.flush());
    if formulas > 0 {
        output::note(&format!(
            "put an apostrophe before {} that a spreadsheet would run as a formula; --raw writes exact values",
            output::amount(formulas, "cell")
        ));
    }
    Ok(())
}

/// Hands each result to `take` until there are no more, or `take` returns false. Returns the names of the tasks'
/// parameters.
async fn each(
    client: &Client,
    run_id: &str,
    mut take: impl FnMut(Fields) -> Result<bool, Failure>,
) -> Result<Vec<String>, Failure> {
    let mut next = Some(0);
    let mut parameters = Vec::new();
    while let Some(offset) = next {
        let path = format!("/runs/{run_id}/results?limit={PAGE}&offset={offset}");
        let page: ResultPage = client.get(&path).await?;
        next = page.next_offset;
        parameters = page.parameters;
        for result in page.results {
            let row = large::whole(client, result, &parameters).await?.row(&parameters);
            if !take(row)? {
                return Ok(parameters);
            }
        }
    }
    Ok(parameters)
}

/// The values of a row in the order of the header.
fn cells(header: &[&str], row: &Fields) -> Vec<String> {
    header.iter().map(|name| row.get(*name).map(ExactJson::text).unwrap_or_default()).collect()
}

impl Tasks {
    /// The status that the flags ask for.
    const fn status(&self) -> Option<TaskStatus> {
        match self {
            Self { failed: true, .. } => Some(TaskStatus::Failed),
            Self { running: true, .. } => Some(TaskStatus::Running),
            Self { waiting: true, .. } => Some(TaskStatus::Waiting),
            Self { done: true, .. } => Some(TaskStatus::Done),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn fields_that_a_result_lacks_leave_their_cells_empty() {
        let header = ["task", "loss", "lr", "tags"];
        let result =
            ExactJson::of(&json!({ "task": 3, "loss": null, "lr": 0.5, "tags": ["a"] })).fields();
        assert_eq!(cells(&header, &result), ["3", "", "0.5", "[\"a\"]"]);
        let result = ExactJson::of(&json!({ "task": 4 })).fields();
        assert_eq!(cells(&header, &result), ["4", "", "", ""]);
    }
}
