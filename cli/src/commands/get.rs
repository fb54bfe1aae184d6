//! `ringrift get`.

use std::process::ExitCode;
use std::time::{Duration, UNIX_EPOCH};

use indicatif::HumanBytes;
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_wire::artifact::CheckpointStatus;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::run::{FailureStatus, RunStatus};
use ringrift_wire::task::{ResultPage, Task, TaskPage, TaskStatus};
use ringrift_wire::usage::{UsageAmounts, UsageOfRun};
use ringrift_wire::work::{ArrayProgress, AttemptUsage, Resources, WorkItem};
use serde::Serialize;

use crate::large;
use crate::output::{self, Failure, crosstable};
use crate::url::in_path;

/// Time for the node of a task to tell its usage. The other lines do not need that node.
const USAGE_WAIT_MAX: Duration = Duration::from_secs(3);

/// Whether an id belongs to a work item and not to a run.
pub(crate) fn is_work_id(id: &str) -> bool {
    id.strip_prefix('w').is_some_and(|digits| {
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
    })
}

pub(crate) async fn run(client: &Client, id: &str, json: bool) -> Result<ExitCode, Failure> {
    if let Some((run, index)) = id.split_once('/') {
        return task(client, run, index, json).await;
    }
    if is_work_id(id) {
        let item: WorkItem = client.get(&format!("/work/{id}")).await?;
        if json {
            output::json(&item)?;
        } else {
            show_item(&item);
            if let Some(array) = &item.array_id {
                let progress = client.get(&format!("/work/arrays/{array}")).await?;
                show_array(&progress);
            }
        }
        return Ok(ExitCode::SUCCESS);
    }
    let status = client.run(id).await?;
    if json {
        output::json(&status)?;
    } else {
        show_run(client, &status).await;
    }
    Ok(ExitCode::SUCCESS)
}

/// A task with its result, if it has one.
#[derive(Serialize)]
struct WithResult<'a> {
    #[serde(flatten)]
    task: &'a Task,
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<ExactJson>,
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<AttemptUsage>,
    #[serde(skip_serializing_if = "Option::is_none")]
    starts: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    checkpoint: Option<BlobId>,
}

async fn task(client: &Client, run: &str, index: &str, json: bool) -> Result<ExitCode, Failure> {
    let page = |what: &str| format!("/runs/{run}/{what}?limit=1&offset={index}");
    let tasks: TaskPage = client.get(&page("tasks")).await?;
    let Some(task) = tasks.tasks.first() else {
        return Err(Failure::failed(format!("run {run} has no task {index}")));
    };
    let result = if task.status == TaskStatus::Done {
        let results: ResultPage = client.get(&page("results")).await?;
        match results.results.into_iter().next() {
            Some(result) => Some(large::whole(client, result, &results.parameters).await?.result),
            None => None,
        }
    } else {
        None
    };
    // Short tasks have none, and the node may be gone.
    let path = format!("/work/{}/usage", in_path(&task.task));
    let usage = tokio::time::timeout(USAGE_WAIT_MAX, client.get(&path)).await;
    let usage = usage.ok().and_then(Result::ok);
    // The task may have no item yet, or a forgotten one.
    let item = client.get::<WorkItem>(&format!("/work/{}", in_path(&task.task))).await;
    let (starts, checkpoint) = item.map(|it| (it.starts, it.checkpoint)).unwrap_or_default();
    if json {
        output::json(&WithResult { task, result, usage, starts, checkpoint })?;
        return Ok(ExitCode::SUCCESS);
    }
    let lines = [
        ("task", Some(task.task.clone())),
        ("status", Some(task.status.to_string())),
        ("node", task.node_id.clone()),
        ("attempts", Some(task.attempts.to_string())),
        ("upload", task.upload.clone()),
        ("starts", starts.map(|starts| starts.to_string())),
        ("checkpoint", checkpoint.map(String::from)),
        ("history", history(&task.checkpoints)),
        ("fallback", task.fallback.map(|it| it.to_string())),
        ("took", task.seconds.map(output::took)),
        ("used", usage.map(used)),
        ("work item", task.work_id.clone()),
        ("error", task.error.clone()),
        ("result", result.map(|result| result.to_string())),
    ];
    for (title, value) in lines {
        if let Some(value) = value {
            output::line(&format!("{title:<10} {value}"));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// A line for each checkpoint, indented for the column of values.
fn history(checkpoints: &[CheckpointStatus]) -> Option<String> {
    let line = |CheckpointStatus { digest, stored_at, lost }: &CheckpointStatus| {
        let at = UNIX_EPOCH + Duration::try_from_secs_f64(*stored_at).unwrap_or_default();
        format!(
            "{digest}  {}{}",
            humantime::format_rfc3339_seconds(at),
            if *lost { "  lost" } else { "" }
        )
    };
    checkpoints.iter().map(line).reduce(|lines, next| format!("{lines}\n{:<10} {next}", ""))
}

fn used(AttemptUsage { cpu_seconds, peak_memory_bytes, output_bytes }: AttemptUsage) -> String {
    let cpu = output::took(cpu_seconds);
    let memory = HumanBytes(peak_memory_bytes);
    format!(
        "{cpu} of CPU time, {memory} of memory at its peak, {} of output",
        HumanBytes(output_bytes)
    )
}

fn show_item(item: &WorkItem) {
    let mut lines = vec![
        format!("work item  {}", item.work_id),
        format!("type       {}", item.work_type),
        format!("status     {}", item.status),
        format!("priority   {}", item.priority),
        format!("attempts   {} of {}", item.attempts, item.max_attempts),
    ];
    let optional = [
        ("starts", item.starts.map(|starts| starts.to_string())),
        ("checkpoint", item.checkpoint.map(String::from)),
        ("history", history(&item.checkpoints)),
        ("fallback", item.fallback.as_ref().map(ToString::to_string)),
        ("queue", Some(item.queue.clone()).filter(|queue| !queue.is_empty())),
        ("array", item.array_id.clone()),
        ("index", item.array_index.map(|index| index.to_string())),
        ("run", item.run_id.clone()),
        ("cause", item.cause.as_ref().map(ToString::to_string)),
        ("node", item.claimed_by.clone()),
        ("error", item.error.clone()),
        ("result", item.result.as_ref().map(ToString::to_string)),
    ];
    for (title, value) in optional {
        lines.extend(value.map(|value| format!("{title:<10} {value}")));
    }
    lines.push(format!("config     {}", item.config));
    for text in lines {
        output::line(&text);
    }
}

fn show_array(progress: &ArrayProgress) {
    let ArrayProgress { count, unclaimed, outstanding, completed, failed, cancelled, .. } =
        progress;
    output::line(&format!(
        "of array   {completed} of {count} completed, {failed} failed, {cancelled} cancelled, \
         {outstanding} outstanding, {unclaimed} unclaimed"
    ));
}

/// When a run was submitted, and how long it took or has taken.
fn began(status: &RunStatus) -> String {
    let at = output::moment(status.submitted_at);
    match status.ended_at {
        Some(end) => format!("{at}, took {}", output::took(end - status.submitted_at)),
        None => at,
    }
}

/// Resources that each item of a run reserves, without the zeros.
fn needs(resources: Resources) -> String {
    let Resources { cpu, memory_mib, gpus, gpu_memory_mib, disk_free_mib, stay_seconds } =
        resources;
    let parts = [
        (cpu > 0.0).then(|| format!("cpu {cpu}")),
        (memory_mib > 0).then(|| format!("memory {memory_mib} MiB")),
        (gpus > 0.0).then(|| format!("gpus {gpus}")),
        (gpu_memory_mib > 0).then(|| format!("memory on a GPU {gpu_memory_mib} MiB")),
        (disk_free_mib > 0).then(|| format!("free disk {disk_free_mib} MiB")),
        (stay_seconds > 0)
            .then(|| format!("a node that stays for {}", output::took(stay_seconds.into()))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

async fn show_run(client: &Client, status: &RunStatus) {
    output::line(&format!("run      {} ({})", status.run_id, status.kind));
    for (title, text) in [
        ("command", &status.command),
        ("folder", &status.cwd),
        ("upload", &status.upload),
        ("setup", &status.setup),
        ("output", &(!status.output.is_empty()).then(|| status.output.join(", "))),
        ("nodes", &status.left_out_sentence()),
        ("pool", &status.pool),
        ("by", &status.submitted_by),
    ] {
        if let Some(text) = text {
            output::line(&format!("{title:<8} {text}"));
        }
    }
    output::line(&format!("began    {}", began(status)));
    output::line(&format!("queue    {}", status.queue));
    if status.resources != Resources::default() {
        output::line(&format!("needs    {}", needs(status.resources)));
    }
    // Older agents lack the route, and the runs of a Training have no usage of their own.
    if let Ok(usage) = client.get::<UsageOfRun>(&format!("/runs/{}/usage", status.run_id)).await {
        if usage.amounts != UsageAmounts::default() {
            output::line(&format!("usage    {}", usage.amounts));
        }
        usage.budget.iter().for_each(|budget| output::line(&format!("budget   {budget}")));
    }
    output::line(&format!("phase    {}", status.phase));
    let is_job = !status.kind.has_games();
    let at_most = if is_job { "" } else { "at most " };
    output::line(&format!("done     {} of {at_most}{}", status.done, status.total));
    output::line(&format!("message  {}", status.message));
    for reason in status.waits.iter().filter(|it| !status.message.contains(&it.message)) {
        output::line(&format!("waits    {}", reason.message));
    }
    status.warnings.iter().for_each(|it| output::line(&format!("warning  {it}")));
    for failure in &status.failures {
        let FailureStatus { matchup, index, error } = failure;
        let part = if is_job {
            format!("task {index}")
        } else {
            format!("match-up {matchup}, pair {index}")
        };
        output::line(&format!("failure  {part}: {error}"));
    }
    if !status.matchups.is_empty() {
        output::line("");
        crosstable::show(client, status).await;
    }
}

#[cfg(test)]
mod tests {
    use super::{Resources, is_work_id, needs};

    #[test]
    fn what_is_not_asked_for_is_not_shown() {
        let asked = Resources { gpus: 0.5, memory_mib: 64, ..Resources::default() };
        assert_eq!(needs(asked), "memory 64 MiB, gpus 0.5");
    }

    #[test]
    fn a_run_named_like_a_word_is_not_a_work_item() {
        assert!(is_work_id("w42"));
        assert!(!is_work_id("w") && !is_work_id("week-3") && !is_work_id("42"));
    }
}
