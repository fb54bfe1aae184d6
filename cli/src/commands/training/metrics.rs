//! `ringrift training metrics`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

use ringrift_client::{Client, ClientError};
use ringrift_core::id::RunId;
use ringrift_wire::spreadsheet;
use ringrift_wire::training::{Metric, MetricsPage, MetricsRow, TrainingPhase, TrainingStatus};

use super::curves::CurveExport;
use super::{path, status, view};
use crate::output::follow::Follower;
use crate::output::tensorboard::EventFile;
use crate::output::{self, Failure};
use crate::patience::may_pass;

/// Room for a number such as `-1.234e-10`.
const COLUMN_CHARS_MIN: usize = 10;
/// The trainer's node reads its whole file for each request, so it gets one in two seconds.
const LOOKS_PER_CURVES: u32 = 5;

#[derive(Debug, clap::Args)]
pub(crate) struct MetricsFlags {
    /// The Training.
    id: RunId,
    /// Print CSV with all digits. It cannot follow, because later generations may add columns.
    #[arg(long, conflicts_with_all = ["tensorboard", "follow"])]
    csv: bool,
    /// Write an event file for `tensorboard --logdir DIR` into `DIR/ID`, with the trainer's curves as `step/NAME`.
    #[arg(long, value_name = "DIR")]
    tensorboard: Option<PathBuf>,
    /// Continue with each new generation until the Training is complete.
    #[arg(short, long)]
    follow: bool,
}

/// The destination of rows that may arrive one by one.
enum RowSink {
    /// With the columns of the last header.
    Table(Option<BTreeSet<String>>),
    JsonLines,
    Events(EventFile, CurveExport),
}

pub(super) async fn run(
    client: &Client,
    flags: MetricsFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let id = &flags.id;
    if json && (flags.csv || flags.tensorboard.is_some()) {
        return Err(Failure::usage("choose one of --json, --csv and --tensorboard".to_owned()));
    }
    if flags.csv {
        output::data(&as_csv(&fetch(client, id, 0).await?).map_err(unwritten)?);
        return Ok(ExitCode::SUCCESS);
    }
    let mut sink = match flags.tensorboard.map(|it| it.join(id.as_str())) {
        Some(directory) => {
            let started_at = status(client, id, 0).await?.summary.started_at;
            let file = EventFile::create(&directory, started_at).map_err(unwritten)?;
            output::line(&directory.display().to_string());
            RowSink::Events(file, CurveExport::default())
        }
        None if json => RowSink::JsonLines,
        None => RowSink::Table(None),
    };
    if flags.follow {
        stream(client, id, &mut sink).await?;
    } else {
        let rows = fetch(client, id, 0).await?;
        if rows.is_empty() {
            output::note(&format!("{id} has no metrics yet"));
        }
        sink.write(&rows)?;
        sink.write_curves(client, id).await?;
    }
    Ok(ExitCode::SUCCESS)
}

fn unwritten(error: impl std::fmt::Display) -> Failure {
    Failure::failed(format!("cannot write the metrics: {error}"))
}

async fn fetch(client: &Client, id: &RunId, from: u32) -> Result<Vec<MetricsRow>, ClientError> {
    let mut rows = Vec::new();
    let mut next = Some(from);
    while let Some(from) = next {
        let page: MetricsPage = client.get(&format!("/trainings/{id}/metrics?from={from}")).await?;
        rows.extend(page.rows);
        next = page.next;
    }
    Ok(rows)
}

/// Writes each row once, when it is final.
async fn stream(client: &Client, id: &RunId, sink: &mut RowSink) -> Result<(), Failure> {
    let mut from = 0;
    let mut follower = Follower::new(client, path(id, 0), view::concerns);
    for look in (0..LOOKS_PER_CURVES).cycle() {
        let TrainingStatus { summary, .. } = follower.next().await?;
        let is_complete = summary.phase == TrainingPhase::Complete;
        if look == 0 || is_complete {
            sink.write_curves(client, id).await?;
        }
        if summary.settled < from && !is_complete {
            continue;
        }
        let mut rows = match fetch(client, id, from).await {
            Err(error) if may_pass(&error) => continue,
            rows => rows?,
        };
        rows.truncate(rows.iter().take_while(|it| it.is_final || is_complete).count());
        sink.write(&rows)?;
        from = rows.last().map_or(from, |it| it.generation + 1);
        if is_complete {
            break;
        }
    }
    Ok(())
}

impl RowSink {
    async fn write_curves(&mut self, client: &Client, id: &RunId) -> Result<(), Failure> {
        let Self::Events(file, export) = self else { return Ok(()) };
        loop {
            let step = match export.fetch(client, id).await {
                Err(error) if may_pass(&error) => None,
                step => step?,
            };
            if !step.map_or(Ok(false), |it| export.write(&it, file)).map_err(unwritten)? {
                return Ok(());
            }
        }
    }

    fn write(&mut self, rows: &[MetricsRow]) -> Result<(), Failure> {
        match self {
            _ if rows.is_empty() => Ok(()),
            Self::JsonLines => rows.iter().try_for_each(output::json_line),
            Self::Events(file, _) => rows.iter().try_for_each(|row| {
                let scalars = row.values.iter().map(|(name, it)| (name.as_str(), it.0));
                file.append(row.generation.into(), row.at, scalars).map_err(unwritten)
            }),
            Self::Table(printed) => {
                let mut names = names(rows);
                names.extend(printed.iter().flatten().cloned());
                let header = header(&names);
                if printed.as_ref() != Some(&names) {
                    output::line(&aligned(&header, &header));
                }
                for row in rows {
                    output::line(&aligned(&cells(row, &names, short), &header));
                }
                *printed = Some(names);
                Ok(())
            }
        }
    }
}

fn names(rows: &[MetricsRow]) -> BTreeSet<String> {
    rows.iter().flat_map(|row| row.values.keys().cloned()).collect()
}

fn header(names: &BTreeSet<String>) -> Vec<String> {
    ["generation", "revision"].map(str::to_owned).into_iter().chain(names.iter().cloned()).collect()
}

fn cells(
    row: &MetricsRow,
    names: &BTreeSet<String>,
    text: fn(Option<&Metric>) -> String,
) -> Vec<String> {
    let values = names.iter().map(|name| text(row.values.get(name)));
    [row.generation, row.revision].map(|it| it.to_string()).into_iter().chain(values).collect()
}

fn aligned(cells: &[String], header: &[String]) -> String {
    let padded = |(cell, name): (&String, &String)| {
        format!("{cell:>0$}", name.chars().count().max(COLUMN_CHARS_MIN))
    };
    Vec::from_iter(cells.iter().zip(header).map(padded)).join(" ")
}

fn short(value: Option<&Metric>) -> String {
    match value {
        None => "-".to_owned(),
        Some(it) if !it.0.is_finite() => it.to_string(),
        Some(Metric(it)) if it.fract() == 0.0 && it.abs() < 1e9 => it.to_string(),
        Some(Metric(it)) if (1e-3..1e4).contains(&it.abs()) => format!("{it:.4}"),
        Some(Metric(it)) => format!("{it:.3e}"),
    }
}

fn as_csv(rows: &[MetricsRow]) -> Result<Vec<u8>, csv::Error> {
    let names = names(rows);
    let mut table = csv::Writer::from_writer(Vec::new());
    table.write_record(header(&names).iter().map(|it| spreadsheet::guarded(it).into_owned()))?;
    for row in rows {
        table
            .write_record(cells(row, &names, |it| it.map(Metric::to_string).unwrap_or_default()))?;
    }
    table.into_inner().map_err(|error| error.into_error().into())
}
