//! `ringrift suspend`, `ringrift resume` and `ringrift update`.

use std::process::ExitCode;

use clap::ArgGroup;
use clap::value_parser;
use ringrift_client::Client;
use ringrift_core::limits;
use ringrift_wire::run::{ChangeRun, RunStatus};

use crate::output::{self, Failure};

/// Change a run while it is active. Example: `ringrift update sweep1 --priority 80`.
#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("change").required(true).multiple(true).args(["parallelism", "priority"]))]
pub(crate) struct Update {
    /// Id of the run.
    pub(crate) run_id: String,
    /// Maximum number of concurrent tasks; for games, of pairs per match-up. Running tasks
    /// continue.
    #[arg(long)]
    pub(crate) parallelism: Option<u32>,
    /// Priority, 0 to 100; larger numbers run first. It applies to waiting tasks too.
    #[arg(long, value_parser = value_parser!(u8).range(0..=limits::PRIORITY_MAX.into()))]
    pub(crate) priority: Option<u8>,
}

/// Suspends a run, or lets it go on.
pub(crate) async fn suspend(
    client: &Client,
    run: &str,
    suspended: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    let change = ChangeRun { suspended: Some(suspended), ..ChangeRun::default() };
    let status = send(client, run, &change).await?;
    let text = match (suspended, status.running) {
        (false, _) => format!("{run} is resumed"),
        (true, 0) => format!("{run} is suspended. Resume it with: ringrift resume {run}"),
        (true, count) => {
            let tasks = if count == 1 { "running task finishes" } else { "running tasks finish" };
            format!(
                "{run} is suspended; {count} {tasks} first. Resume it with: ringrift resume {run}"
            )
        }
    };
    show(&status, &text, json)
}

/// Changes the parallelism or the priority.
pub(crate) async fn update(
    client: &Client,
    args: &Update,
    json: bool,
) -> Result<ExitCode, Failure> {
    let Update { run_id, parallelism, priority } = args;
    let parallelism = *parallelism;
    let priority = *priority;
    let change = ChangeRun { parallelism, priority, ..ChangeRun::default() };
    let status = send(client, run_id, &change).await?;
    let RunStatus { parallelism, priority, .. } = &status;
    show(&status, &format!("{run_id} has parallelism {parallelism} and priority {priority}"), json)
}

async fn send(client: &Client, run: &str, change: &ChangeRun) -> Result<RunStatus, Failure> {
    Ok(client.patch(&format!("/runs/{run}"), change).await?)
}

fn show(status: &RunStatus, text: &str, json: bool) -> Result<ExitCode, Failure> {
    if json {
        output::json(status)?;
    } else {
        output::line(text);
    }
    Ok(ExitCode::SUCCESS)
}
