//! `ringrift ls`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::run::{RunList, RunStatus};

use crate::output::{self, Failure};

/// List runs, newest first.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Ls {
    /// List ended runs too.
    #[arg(short, long)]
    all: bool,
    /// List the runs of each Training and Optimization in its place, as --json does.
    #[arg(long)]
    children: bool,
}

async fn fetch(client: &Client, query: &str, is_folded: bool) -> Result<RunList, Failure> {
    if is_folded {
        match client.get(&format!("/runs?{query}&loops=true")).await {
            // An older agent does not know the parameter.
            Err(error) if error.problem().is_some_and(|it| it.status == 400) => {}
            list => return Ok(list?),
        }
    }
    Ok(client.get(&format!("/runs?{query}")).await?)
}

pub(crate) async fn run(
    client: &Client,
    Ls { all, children }: Ls,
    json: bool,
) -> Result<ExitCode, Failure> {
    let list = fetch(client, &format!("active={}", !all), !children && !json).await?;
    if json {
        output::json(&list)?;
        return Ok(ExitCode::SUCCESS);
    }
    if list.runs.is_empty() {
        let last = fetch(client, "active=false", !children).await?;
        output::line(&match last.runs.first() {
            Some(RunStatus { run_id, phase, message, .. }) => {
                format!(
                    "no active runs; --all shows ended ones. The last one: {run_id} {phase}: {message}"
                )
            }
            None => "no runs".to_owned(),
        });
        return Ok(ExitCode::SUCCESS);
    }
    let mut table = output::table(&[
        "run", "began", "took", "phase", "done", "running", "failed", "command", "message",
    ]);
    for run in &list.runs {
        table.add_row(row(run));
    }
    output::print_table(&table);
    if !all {
        output::note("these runs are active; --all shows the ended ones too");
    }
    Ok(ExitCode::SUCCESS)
}

fn row(run: &RunStatus) -> [String; 9] {
    [
        run.run_id.clone(),
        output::moment(run.submitted_at),
        run.ended_at.map_or_else(|| "-".to_owned(), |end| output::took(end - run.submitted_at)),
        run.verdict.as_ref().map_or_else(|| run.phase.to_string(), ToString::to_string),
        format!("{}/{}", run.done, run.total),
        run.running.to_string(),
        run.failed.to_string(),
        run.command.clone().unwrap_or_else(|| run.kind.to_string()),
        match run.standstill() {
            Some(reason) => format!("waits: {}", reason.message),
            None => run.message.replace('\n', " "),
        },
    ]
}
