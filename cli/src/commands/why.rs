//! `ringrift why`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::run::Phase;
use ringrift_wire::task::{TaskPage, TaskStatus};
use ringrift_wire::work::{Pending, PendingReason, Why};

use super::get::is_work_id;
use crate::output::{self, Failure};
use crate::url::in_path;

pub(crate) async fn run(client: &Client, id: &str, json: bool) -> Result<ExitCode, Failure> {
    if !is_work_id(id) && !id.contains('/') {
        return of_run(client, id, json).await;
    }
    if let Some((run, index)) = id.split_once('/') {
        let tasks: TaskPage =
            client.get(&format!("/runs/{run}/tasks?limit=1&offset={index}")).await?;
        let task = tasks.tasks.first();
        if let Some(error) = task.filter(|task| task.status == TaskStatus::Failed && !json) {
            let error = error.error.as_deref().unwrap_or("no error was kept");
            output::line(&format!("{id} has failed: {error}"));
            return Ok(ExitCode::SUCCESS);
        }
        if task.is_some_and(|task| task.work_id.is_none()) {
            if index != "0" && !json {
                output::note(&format!("{id} comes after other tasks of {run}"));
            }
            return of_run(client, run, json).await;
        }
    }
    let why: Why = client.get(&format!("/work/{}/why", in_path(id))).await?;
    if json {
        output::json(&why)?;
        return Ok(ExitCode::SUCCESS);
    }
    if why.pending.is_empty() {
        output::line(&format!("{id} does not wait: it is {}", why.status));
    }
    show(id, &why.pending);
    Ok(ExitCode::SUCCESS)
}

/// The reasons for which the first waiting task of a run waits.
async fn of_run(client: &Client, id: &str, json: bool) -> Result<ExitCode, Failure> {
    let status = client.run(id).await?;
    if json {
        output::json(&status.waits)?;
        return Ok(ExitCode::SUCCESS);
    }
    if status.phase != Phase::Active {
        output::line(&format!("{id} does not wait: it has ended ({})", status.phase));
    } else if status.waits.is_empty() {
        output::line(&format!("{id}: {}", status.message));
        let is_loop = matches!(
            status.kind,
            ringrift_wire::run::RunKind::Training | ringrift_wire::run::RunKind::Optimization
        );
        if !is_loop
            && status.running > 0
            && status.done + status.failed + status.running < status.total
        {
            output::line("the others wait for the run's own limit, --parallelism");
        }
    }
    if status.standstill().is_none()
        && let Some(reason) = status.waits.first()
    {
        output::line(&format!(
            "{id}: {} of {} run; the next one waits: {}",
            status.running, status.total, reason.message
        ));
    } else {
        show(id, &status.waits);
    }
    let setups = status
        .waits
        .iter()
        .skip(1)
        .filter(|wait| status.running > 0 && wait.reason == PendingReason::SettingUp);
    setups.for_each(|setup| output::line(&setup.message));
    if let Some(sentence) = status.left_out_sentence() {
        output::line(&sentence);
    }
    Ok(ExitCode::SUCCESS)
}

fn show(id: &str, reasons: &[Pending]) {
    for reason in reasons {
        output::line(&format!("{id} waits: {}", reason.message));
    }
}
