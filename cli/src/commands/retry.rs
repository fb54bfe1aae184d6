//! `ringrift retry`.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_wire::problem::Code;
use ringrift_wire::task::{Retried, RetryTasks};
use ringrift_wire::work::{Changed, Redrive, RedriveDead, RedrivenDead};

use super::get::is_work_id;
use super::wait;
use crate::output::{self, Failure};
use crate::project;
use crate::staleness::{self, Uploaded};

/// Run failed tasks of a run again, and keep the good ones.
#[derive(Debug, clap::Args)]
pub(crate) struct Retry {
    /// Id of a run, of a task (`RUN/INDEX`) or of a work item (`w42`).
    #[arg(required_unless_present_any = ["queue", "work_type"])]
    pub(crate) id: Option<String>,
    /// Wait until the run ends. The exit status is 0 on success, and 4 otherwise.
    #[arg(long, requires = "id")]
    pub(crate) wait: bool,
    /// Also run the done tasks again whose outputs are lost.
    #[arg(long, requires = "id")]
    pub(crate) lost: bool,
    /// Start one task from this checkpoint of `ringrift get RUN/INDEX`, or with `none` from an empty directory.
    /// If the task was cancelled with its run, the whole run is retried.
    #[arg(long, value_name = "DIGEST", requires = "id", conflicts_with = "lost")]
    pub(crate) checkpoint: Option<String>,
    /// Run the tasks of an ended Job with a new snapshot of this directory. Without DIR, that is the current directory, if the
    /// run came from there.
    #[arg(long, value_name = "DIR", requires = "id", conflicts_with_all = ["lost", "checkpoint"])]
    pub(crate) upload: Option<Option<PathBuf>>,
    /// Retry all failed items of this queue that belong to no run, at most a thousand at once.
    #[arg(long, conflicts_with = "id")]
    pub(crate) queue: Option<String>,
    /// Retry all failed items of this type that belong to no run, at most a thousand at once.
    #[arg(long, value_name = "TYPE", conflicts_with = "id")]
    pub(crate) work_type: Option<String>,
}

pub(crate) async fn run(client: &Client, args: Retry, json: bool) -> Result<ExitCode, Failure> {
    let Retry { id, wait, lost, checkpoint, upload, queue, work_type } = args;
    if checkpoint.is_some() && id.as_ref().is_none_or(|id| !id.contains('/')) {
        return Err(Failure::usage("--checkpoint needs one task, such as train/0".to_owned()));
    }
    if (lost || upload.is_some()) && id.as_deref().is_none_or(is_work_id) {
        return Err(Failure::usage(
            "--lost and --upload need a run or a task, such as sweep1 or sweep1/0".to_owned(),
        ));
    }
    match id {
        Some(id) if is_work_id(&id) => item(client, id, json).await,
        Some(id) => {
            let upload = match upload {
                Some(directory) => Some(new_code(client, &id, directory).await?),
                None => None,
            };
            tasks(client, &id, RetryTasks { index: None, lost, checkpoint, upload }, wait, json)
                .await
        }
        None => all(client, queue, work_type, json).await,
    }
}

/// The run's record is another user's word, so it never chooses which files leave this machine.
async fn new_code(
    client: &Client,
    id: &str,
    directory: Option<PathBuf>,
) -> Result<String, Failure> {
    let status = client.run(id.split('/').next().unwrap_or(id)).await?;
    let recorded = Uploaded::of(client, &status.run_id).await.and_then(|it| it.directory);
    let directory = directory
        .or_else(|| std::env::current_dir().ok().filter(|it| Some(it) == recorded.as_ref()));
    let directory = directory.ok_or_else(|| {
        Failure::usage(format!(
            "{id} was not uploaded from the current directory; write --upload DIR"
        ))
    })?;
    let words = status.command.iter().flat_map(|command| command.split(' ')).map(str::to_owned);
    let purpose = project::Purpose { words: words.collect(), setup: status.setup };
    Ok(project::upload(client, &directory, &purpose).await?.to_string())
}

async fn tasks(
    client: &Client,
    id: &str,
    retry: RetryTasks,
    wait: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    let (run, index) = match id.split_once('/') {
        None => (id, None),
        Some((run, index)) => {
            let index = index.parse().map_err(|_not_a_number| {
                Failure::usage(format!("{id:?} must name a task by its index, such as {run}/0"))
            })?;
            (run, Some(index))
        }
    };
    let retry = RetryTasks { index, ..retry };
    let retried = once_stopped(client, run, &retry).await?;
    if retried.tasks > 0 && staleness::has_function(client, run).await {
        output::note(
            "functions that the submitting script defines run as they were; to change one, submit it again",
        );
    }
    let has_games = client.run(run).await.is_ok_and(|it| it.kind.has_games());
    if retry.upload.is_none() && retried.tasks > 0 {
        let command = if has_games { "--again".to_owned() } else { format!("ringrift retry {id}") };
        Uploaded::of(client, run)
            .await
            .and_then(|it| it.note(run, &command))
            .inspect(|it| output::note(it));
    }
    if wait {
        return wait::run(client, run, json).await;
    }
    if json {
        output::json(&retried)?;
        return Ok(ExitCode::SUCCESS);
    }
    output::line(&match retried.tasks {
        0 if retry.lost => format!(
            "{id} has no failed task or lost output; an absent node is given up within two minutes"
        ),
        0 => format!("{run} has no failed task"),
        _ if has_games => format!("{run} continues. Watch: ringrift wait {run}"),
        1 => format!("1 task of {run} runs again. Watch: ringrift wait {run}"),
        count => format!("{count} tasks of {run} run again. Watch: ringrift wait {run}"),
    });
    Ok(ExitCode::SUCCESS)
}

/// Sends the request again while workers still stop the tasks of a run that was cancelled a moment ago.
async fn once_stopped(client: &Client, run: &str, retry: &RetryTasks) -> Result<Retried, Failure> {
    let path = format!("/runs/{run}/retry");
    for _ in 0..STOPPING_TRIES_MAX {
        match client.post(&path, retry).await {
            Err(ClientError::Refused(problem)) if problem.code == Code::RunStopping => {
                tokio::time::sleep(STOPPING_PAUSE).await;
            }
            reply => return Ok(reply?),
        }
    }
    Ok(client.post(&path, retry).await?)
}

async fn item(client: &Client, work_id: String, json: bool) -> Result<ExitCode, Failure> {
    let changed: Changed = client.post("/work/redrive", &Redrive { work_id }).await?;
    if json {
        output::json(&changed)?;
    } else {
        output::line(&format!("work item {} is {} again", changed.work_id, changed.status));
    }
    Ok(ExitCode::SUCCESS)
}

async fn all(
    client: &Client,
    queue: Option<String>,
    work_type: Option<String>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let body = RedriveDead { queue, work_type, max_items: ITEMS_MAX };
    let driven: RedrivenDead = client.post("/work/redrive_dead", &body).await?;
    if json {
        output::json(&driven)?;
        return Ok(ExitCode::SUCCESS);
    }
    let more = if driven.more { "; there are more, so repeat the command" } else { "" };
    let count = driven.work_ids.len();
    let refused = driven.refused;
    output::line(&format!("{count} work items are pending again, {refused} were refused{more}"));
    Ok(ExitCode::SUCCESS)
}

/// Pause between two tries while workers stop tasks.
const STOPPING_PAUSE: Duration = Duration::from_millis(500);
/// Together the tries last longer than the lease of a worker that is gone.
const STOPPING_TRIES_MAX: u32 = 90;
/// As many as the agents take at once.
const ITEMS_MAX: u32 = 1_000;
