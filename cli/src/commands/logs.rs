//! `ringrift logs`.

use std::borrow::Cow;
use std::io::Write as _;
use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_core::run::tasks::in_one_line;
use ringrift_core::training::Stage;
use ringrift_wire::problem::Code;
use ringrift_wire::run::{LedgerPage, Phase, RunKind, RunList, RunStatus};
use ringrift_wire::task::{Task, TaskPage, TaskStatus};
use ringrift_wire::work::{History, ItemStatus, OutputStream, WorkItem};
use serde::Serialize;

use super::get::is_work_id;
use crate::output::log::{self, Followed};
use crate::output::{self, Failure};
use crate::patience::may_pass;
use crate::url::in_path;

/// Pause between two looks at a log that is followed.
const POLL: Duration = Duration::from_millis(500);

/// Tasks of one request.
const PAGE: u32 = 1_000;

/// Failed items of the cluster among which a run's unscored pairs are found.
const RECENT_FAILURES: u32 = 200;

const WAS_CUT: &str = "its node cut it at the size limit of a log";
const DOWNLOAD_FAILED: &str = "its download failed";

/// Print the output of a task, of all tasks or pairs of a run, or of a work item.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct Logs {
    /// Id of a task (`RUN/INDEX`), of a run, or of a work item (`w42`). A Training shows its failed or current step.
    pub(crate) id: String,
    /// Keep printing new output until the task has ended. That of its setup goes to standard error.
    #[arg(short, long, conflicts_with = "json")]
    pub(crate) follow: bool,
    /// Start with this many lines from the end.
    #[arg(short = 'n', long, value_name = "LINES")]
    pub(crate) tail: Option<usize>,
    /// Print this attempt of a task instead of the last one; 1 is the first, and interrupted ones count.
    #[arg(long, value_name = "N", conflicts_with = "follow")]
    pub(crate) attempt: Option<u32>,
    /// Of a run, print only tasks that failed.
    #[arg(long, conflicts_with_all = ["follow", "attempt"])]
    pub(crate) failed: bool,
    /// Print only the standard output. A file or a pipe gets it byte for byte.
    #[arg(long)]
    pub(crate) stdout: bool,
}

impl Logs {
    fn stream(&self) -> Option<OutputStream> {
        self.stdout.then_some(OutputStream::Stdout)
    }

    /// `--stdout` promises the exact bytes, so it fails if there is a gap.
    fn outcome(&self, gap: Option<&str>) -> Result<ExitCode, Failure> {
        if self.stdout
            && let Some(cause) = gap
        {
            return Err(Failure::failed(format!(
                "the output of {} is incomplete: {cause}",
                self.id
            )));
        }
        Ok(ExitCode::SUCCESS)
    }

    /// The part of a task's log that the flags ask for.
    async fn read(&self, client: &Client, task: &str) -> Result<Vec<u8>, ClientError> {
        let attempt = self.attempt.map(|attempt| format!("&attempt={attempt}")).unwrap_or_default();
        let stream = self.stream().map_or("", OutputStream::in_query);
        let path = format!("/work/{}/logs?from=0{attempt}{stream}", in_path(task));
        let mut bytes = Vec::new();
        client.download(&path, |part| bytes.write_all(part)).await?;
        Ok(last_lines(&bytes, self.tail).to_vec())
    }
}

/// The output with `--json`.
#[derive(Serialize)]
struct LogText<'a> {
    work_id: &'a str,
    text: Cow<'a, str>,
}

impl<'a> LogText<'a> {
    fn new(work_id: &'a str, bytes: &'a [u8]) -> Self {
        let text = String::from_utf8_lossy(bytes);
        if text.as_bytes() != bytes {
            output::note(&format!(
                "{work_id}: bytes that are not UTF-8 were replaced; omit --json to keep them"
            ));
        }
        Self { work_id, text }
    }
}

pub(crate) async fn run(client: &Client, args: &Logs, json: bool) -> Result<ExitCode, Failure> {
    let work_id = args.id.as_str();
    if !is_work_id(work_id) && !work_id.contains('/') {
        let status = client.run(work_id).await?;
        if matches!(status.kind, RunKind::Training | RunKind::Optimization) {
            return Box::pin(run(client, &of_step(client, args).await?, json)).await;
        }
        if status.kind.has_games() || status.total > 1 || args.failed {
            return of_run(client, args, status.kind.has_games(), json).await;
        }
    }
    if args.follow {
        return follow(client, args).await;
    }
    let bytes = match args.read(client, work_id).await {
        Err(ClientError::Refused(problem)) if problem.code == Code::NotFound => {
            let mut log = Followed::new(work_id, None);
            log.look(client).await;
            let setup = log.of_setup(client).await;
            let cause = if setup.is_empty() { &problem.error } else { "it waits for this setup" };
            output::note(&format!("{work_id}: {cause}"));
            output::task_errors(last_lines(&setup, args.tail));
            Vec::new()
        }
        Err(ClientError::Refused(problem)) if problem.code == Code::NodeUnreachable => {
            let error = item(client, work_id).await.ok().and_then(|item| item.error);
            let last = error.map(|error| format!("\nThe task's last error was: {error}"));
            return Err(Failure::failed(format!("{problem}.{}", last.unwrap_or_default())));
        }
        bytes => bytes?,
    };
    if json {
        output::json(&LogText::new(work_id, &bytes))?;
    } else {
        log::print(&bytes);
    }
    // A program that was killed could not say so itself.
    if args.attempt.is_none()
        && let Ok(WorkItem { status: ItemStatus::Failed, error: Some(error), .. }) =
            item(client, work_id).await
    {
        output::note(&format!("{work_id} has failed: {}", in_one_line(&error)));
    }
    args.outcome(log::is_cut(&bytes).then_some(WAS_CUT))
}

/// The same flags for the step of a Training or an Optimization that most needs a look.
async fn of_step(client: &Client, args: &Logs) -> Result<Logs, Failure> {
    let list = client.get::<RunList>(&format!("/runs?limit={PAGE}")).await?;
    let prefix = format!("{}.g", args.id);
    let steps = list.runs.into_iter().rev().filter(|it| it.run_id.starts_with(&prefix));
    let rank = |it: &RunStatus| {
        let has_failed = it.phase == Phase::Failed || it.phase == Phase::Active && it.failed > 0;
        (has_failed, it.running > 0, it.running + it.done > 0, Stage::Train.is_of(&it.run_id))
    };
    let step = steps.max_by_key(rank).ok_or_else(|| {
        Failure::failed(format!("{0} has no recent step; `ringrift why {0}` says why", args.id))
    })?;
    output::note(&format!("{}: {}", step.run_id, step.message));
    let has_many = step.total > 1 || step.kind.has_games();
    let mut chosen =
        Logs { failed: args.failed || rank(&step).0 && has_many, id: step.run_id, ..args.clone() };
    if args.follow && has_many {
        let path = format!("/runs/{}/tasks?limit=1&status=running", chosen.id);
        match client.get::<TaskPage>(&path).await.ok().and_then(|mut it| it.tasks.pop()) {
            Some(running) if !chosen.failed => chosen.id = running.task,
            Some(_) | None => chosen.follow = false,
        }
    }
    Ok(chosen)
}

async fn item(client: &Client, id: &str) -> Result<WorkItem, ClientError> {
    client.get(&format!("/work/{}", in_path(id))).await
}

/// The id and the heading of each log on a page, and the offset of the next page.
type LogPage = (Vec<(String, String)>, Option<u64>);

async fn tasks(client: &Client, args: &Logs, offset: u64) -> Result<LogPage, ClientError> {
    let which = if args.failed { "&status=failed" } else { "" };
    let page: TaskPage =
        client.get(&format!("/runs/{}/tasks?limit={PAGE}&offset={offset}{which}", args.id)).await?;
    let begun = page.tasks.into_iter().filter(|task| task.work_id.is_some());
    Ok((
        begun.map(|it| (it.task, it.status.to_string())).collect(),
        page.next_offset.map(u64::from),
    ))
}

/// The ledger has only scored pairs, so the first page begins with the recent ones that failed.
async fn pairs(client: &Client, args: &Logs, offset: u64) -> Result<LogPage, ClientError> {
    let mut logs = Vec::new();
    if offset == 0 {
        let failed: History =
            client.get(&format!("/work/history?status=failed&limit={RECENT_FAILURES}")).await?;
        let own =
            failed.history.into_iter().rev().filter(|it| it.run_id.as_ref() == Some(&args.id));
        logs.extend(own.map(|it| (it.work_id, "failed".to_owned())));
    }
    if args.failed {
        return Ok((logs, None));
    }
    let page: LedgerPage =
        client.get(&format!("/runs/{}/ledger?limit={PAGE}&offset={offset}", args.id)).await?;
    logs.extend(page.pairs.into_iter().map(|it| {
        (it.work_id, format!("pair {} of match-up {} on {}", it.index, it.matchup, it.node))
    }));
    Ok((logs, page.next_offset))
}

/// Prints the output of all pairs that have ended or tasks that have begun, one after another.
async fn of_run(
    client: &Client,
    args: &Logs,
    has_games: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    let run_id = args.id.as_str();
    let one = if has_games { "w42".to_owned() } else { format!("{run_id}/0") };
    if args.follow {
        return Err(Failure::usage(format!(
            "--follow prints one task, such as {one}; `ringrift wait {run_id}` follows the run"
        )));
    }
    if args.attempt.is_some() {
        return Err(Failure::usage(format!("--attempt is for one task, such as {one}")));
    }
    let mut next = Some(0);
    let mut missing = 0;
    let mut gap = None;
    while let Some(offset) = next {
        let (logs, after) = if has_games {
            pairs(client, args, offset).await?
        } else {
            tasks(client, args, offset).await?
        };
        next = after;
        for (id, heading) in logs {
            let bytes = match args.read(client, &id).await {
                Ok(bytes) => bytes,
                Err(ClientError::Refused(problem)) if problem.code == Code::NotFound => {
                    missing += 1;
                    continue;
                }
                // Its node may be down; the output of the others is of use all the same.
                Err(error) => {
                    output::note(&format!("{id}: {error}"));
                    gap = Some(DOWNLOAD_FAILED);
                    continue;
                }
            };
            gap = log::is_cut(&bytes).then_some(WAS_CUT).or(gap);
            if json {
                output::json_line(&LogText::new(&id, &bytes))?;
            } else {
                output::line(&format!("==> {id} {heading} <=="));
                log::print(&output::whole_lines(&bytes));
            }
        }
    }
    if missing > 0 {
        output::note(&format!(
            "tasks without output: {missing}. They printed none, or their nodes kept newer output instead."
        ));
    }
    args.outcome(gap)
}

/// Prints new output until the task has ended.
async fn follow(client: &Client, args: &Logs) -> Result<ExitCode, Failure> {
    await_item(client, &args.id).await?;
    let mut output = Followed::new(&args.id, args.stream());
    let mut tail = args.tail;
    let mut gap = None;
    let mut setup_tail = args.tail;
    loop {
        let fresh = output.look(client).await;
        output::task_errors(last_lines(&output.of_setup(client).await, setup_tail.take()));
        if !fresh.stdout.is_empty() {
            let bytes = last_lines(&fresh.stdout, tail.take());
            log::print(bytes);
            gap = log::is_cut(bytes).then_some(WAS_CUT).or(gap);
        }
        if fresh.has_ended {
            return args.outcome(fresh.lacks_end.then_some(DOWNLOAD_FAILED).or(gap));
        }
        tokio::time::sleep(POLL).await;
    }
}

/// Waits until the task is in the queue. Fails if there is no such task, or if it ended without getting there.
async fn await_item(client: &Client, id: &str) -> Result<(), ClientError> {
    if !is_work_id(id) {
        let (run_id, index) = id.split_once('/').unwrap_or((id, "0"));
        let path = format!("/runs/{}/tasks?limit=1&offset={}", in_path(run_id), in_path(index));
        let is_unplanned =
            |task: &Task| task.work_id.is_none() && task.status == TaskStatus::Waiting;
        let mut has_waited = false;
        while match client.get::<TaskPage>(&path).await {
            Ok(page) => page.tasks.iter().any(is_unplanned),
            Err(error) => has_waited && may_pass(&error),
        } {
            if !std::mem::replace(&mut has_waited, true) {
                output::note(&format!("waiting for {id} to start; `ringrift why {id}` says why"));
            }
            tokio::time::sleep(POLL).await;
        }
    }
    item(client, id).await.map(drop)
}

/// The end of a text with this number of lines, or all of it.
pub(crate) fn last_lines(text: &[u8], lines: Option<usize>) -> &[u8] {
    let Some(lines) = lines else { return text };
    let last = text.split_inclusive(|byte| *byte == b'\n').rev().take(lines);
    &text[text.len() - last.map(<[u8]>::len).sum::<usize>()..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_of_a_log_has_as_many_lines_as_asked_for() {
        let text = "one\ntwo\nthree\n";
        for (lines, tail) in [
            (None, text),
            (Some(0), ""),
            (Some(1), "three\n"),
            (Some(2), "two\nthree\n"),
            (Some(9), text),
        ] {
            assert_eq!(last_lines(text.as_bytes(), lines), tail.as_bytes());
        }
    }
}
