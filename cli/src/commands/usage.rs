//! `ringrift usage`.

use std::io;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::spreadsheet;
use ringrift_wire::usage::words::{FIGURE_COLUMNS, NO_USAGE};
use ringrift_wire::usage::{UsageAmounts, UsageRow, UsageTable};

use crate::output::{self, Failure};

/// Show where the GPU hours, the CPU hours and the money went.
#[derive(Debug, clap::Args)]
pub(crate) struct UsageFlags {
    /// Group by these keys: `day`, `queue`, `namespace`, `submitter`, `run` or `node`. `node` goes only with `day`.
    #[arg(long, value_name = "KEY", value_delimiter = ',', default_value = "run")]
    by: Vec<String>,
    /// The first day in UTC, such as `2027-01-31`.
    #[arg(long, value_name = "DAY")]
    since: Option<String>,
    /// The last day.
    #[arg(long, value_name = "DAY")]
    until: Option<String>,
    /// Only this queue.
    #[arg(long)]
    queue: Option<String>,
    /// Only this run, Training or Optimization.
    #[arg(long)]
    run: Option<String>,
    /// Print all figures as CSV.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
}

pub(crate) async fn run(
    client: &Client,
    UsageFlags { by, since, until, queue, run, csv }: UsageFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let filters = [("since", since), ("until", until), ("queue", queue), ("run", run)];
    let given = filters.into_iter().filter_map(|(name, value)| Some((name, value?)));
    let query = form_urlencoded::Serializer::new(String::new())
        .append_pair("by", &by.join(","))
        .extend_pairs(given)
        .finish();
    let table: UsageTable = client.get(&format!("/usage?{query}")).await?;
    output::print(json, &table, if csv { print_csv } else { print_table })
}

fn print_table(usage: &UsageTable) {
    if usage.rows.is_empty() {
        return output::line(NO_USAGE);
    }
    let keys = usage.by.iter().map(|key| key.as_str());
    let mut table = output::table(&Vec::from_iter(keys.chain(FIGURE_COLUMNS)));
    for row in &usage.rows {
        table.add_row(usage.names_of(row).into_iter().chain(row.figures()));
    }
    output::print_table(&table);
    output::line("");
    usage.sums().iter().for_each(|sentence| output::line(sentence));
}

fn print_csv(usage: &UsageTable) {
    let mut writer = csv::Writer::from_writer(io::stdout().lock());
    let mut write = |cells: Vec<String>| {
        output::written(writer.write_record(cells).map_err(output::of_csv_writer));
    };
    let keys = usage.by.iter().map(|key| key.as_str());
    let fields = fields(&UsageRow::default()).map(|(name, _)| name);
    write(keys.chain(fields).map(str::to_owned).collect());
    for row in &usage.rows {
        let names = usage.by.iter().map(|key| row.key(key).unwrap_or_default());
        let names = names.map(|name| spreadsheet::guarded(name).into_owned());
        write(names.chain(self::fields(row).map(|(_, value)| value)).collect());
    }
    output::written(writer.flush());
}

/// The columns of the CSV after the keys, named as in JSON. An unknown load is an empty cell.
fn fields(row: &UsageRow) -> [(&'static str, String); 15] {
    let UsageAmounts {
        gpu_hours,
        gpu_busy_hours,
        gpu_measured_hours,
        cpu_hours,
        cpu_busy_hours,
        cost,
        lost_attempts,
        lost_gpu_hours,
        lost_cpu_hours,
        lost_cost,
        evicted_attempts,
        evicted_gpu_hours,
        evicted_cpu_hours,
        evicted_cost,
    } = row.amounts;
    [
        ("idle", row.idle.to_string()),
        ("gpu_hours", gpu_hours.to_string()),
        ("gpu_busy_hours", gpu_busy_hours.map(|hours| hours.to_string()).unwrap_or_default()),
        ("gpu_measured_hours", gpu_measured_hours.to_string()),
        ("cpu_hours", cpu_hours.to_string()),
        ("cpu_busy_hours", cpu_busy_hours.to_string()),
        ("cost", cost.to_string()),
        ("lost_attempts", lost_attempts.to_string()),
        ("lost_gpu_hours", lost_gpu_hours.to_string()),
        ("lost_cpu_hours", lost_cpu_hours.to_string()),
        ("lost_cost", lost_cost.to_string()),
        ("evicted_attempts", evicted_attempts.to_string()),
        ("evicted_gpu_hours", evicted_gpu_hours.to_string()),
        ("evicted_cpu_hours", evicted_cpu_hours.to_string()),
        ("evicted_cost", evicted_cost.to_string()),
    ]
}
