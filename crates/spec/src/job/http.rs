//! The HTTP form of a Job.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::data::BlobId;
use crate::job::parameters::Parameters;
use crate::job::stored;
use crate::parsers::Parsers;
use crate::program::failure::FailureKind;
use crate::program::http::workspace;
use crate::program::placeholder::Braces;
use crate::program::process::{OnDisconnect, Sigterm};
use crate::resources::http::{Resources, asks_for_nothing, demand};
use crate::resources::stored::Needs;
use crate::time::Span;
use crate::{limits, texts};

/// Runs one command, several times if asked.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct JobSpec {
    /// Program and arguments; no shell.
    pub argv: Vec<String>,
    /// Environment.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty", deserialize_with = "texts::read")]
    pub env: BTreeMap<String, String>,
    /// Absolute path of the directory that the tasks run in. Only nodes that have it run them. Without it,
    /// each attempt gets an empty directory, which is deleted when the attempt ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// Digest of an uploaded directory, in which the programs run on any node; instead of `cwd`.
    /// In a file for `ringrift`, it may be a path relative to that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
    /// Shell command that prepares the uploaded directory, once on each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// Patterns of the files and directories to store, relative to the working directory.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// Whether a task keeps running while its node cannot reach a leader. The default is `stop`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub on_disconnect: Option<OnDisconnect>,
    /// Seconds between SIGTERM and SIGKILL, at most 3,600. For evictions the default is 30.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_seconds: Option<u64>,
    /// With `main`, only the main process gets SIGTERM, and the others get it when that has exited. The default is `all`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sigterm: Option<Sigterm>,
    /// Parameters: one task for each entry. With `{"lr": 0.1}` the text `{lr}` in `argv` and `env` becomes `0.1`
    /// for that task, and its result has the field `lr`.
    #[serde(default, skip_serializing_if = "Vec::is_empty", deserialize_with = "texts::rows")]
    #[schema(value_type = Vec<BTreeMap<String, Value>>)]
    pub each: Vec<BTreeMap<String, String>>,
    /// For a table that is too large for a request, instead of `each`: the digests of blobs that have one entry on each
    /// line. A node fetches only the blobs of its tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<String>)]
    pub each_blobs: Vec<BlobId>,
    /// Number of tasks. Each task reads its index from `RINGRIFT_INDEX`.
    #[serde(default = "one")]
    pub completions: u32,
    /// Number of tasks that may run at the same time. By default the run uses all free slots.
    #[serde(default = "parallelism")]
    pub parallelism: u32,
    /// Attempts that each task has. One that is lost with its node does not count.
    #[serde(default = "attempts")]
    pub max_attempts: u32,
    /// Seconds that one attempt may take. The default is 31 days, the most.
    #[serde(default = "timeout_seconds")]
    pub timeout_seconds: u64,
    /// Priority, 0 to 100; larger numbers run first.
    #[serde(default = "priority")]
    pub priority: u8,
    /// Labels that a node must have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Resources that each task reserves on its node.
    #[serde(default, skip_serializing_if = "asks_for_nothing")]
    pub resources: Resources,
    /// The run ends early when more tasks than this have failed. By default it continues to the last task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u32>,
    /// Seconds within which a task must have ended after it came into the queue, with all attempts and pauses. By default
    /// there is no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_deadline_seconds: Option<u64>,
    /// The failures after which a task is tried again, if it has attempts left: `exit`, `exit:75`, `signal`, `signal:9`,
    /// `memory`, `timeout`, `start`. By default all but `start`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub retry_on: Vec<String>,
    /// The program stays, and takes one task after the other: a line of JSON for each on its standard input, with the
    /// task's parameters as `payload`. It replies with a line that has the same `id`, and a `result` or an `error`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub persistent: bool,
}

pub(super) const fn one() -> u32 {
    1
}

pub(super) const fn parallelism() -> u32 {
    limits::RUN_OUTSTANDING_MAX
}

pub(super) const fn attempts() -> u32 {
    1
}

/// The default timeout of an attempt.
#[must_use]
pub const fn timeout_seconds() -> u64 {
    limits::ATTEMPT_TIMEOUT_MAX.0 / 1_000
}

const fn priority() -> u8 {
    50
}

/// The stored form, not yet validated.
pub fn job_spec(parsers: Parsers, job: JobSpec) -> Result<stored::JobSpec, SpecError> {
    if !job.each_blobs.is_empty() {
        return Err(SpecError::new("each_blobs", "is for POST /runs only"));
    }
    let each = parameters(&job.each);
    job_with(parsers, job, each)
}

/// The same with a table that the caller has read.
pub fn job_with(
    parsers: Parsers,
    job: JobSpec,
    mut each: Parameters,
) -> Result<stored::JobSpec, SpecError> {
    let JobSpec {
        argv,
        env,
        cwd,
        upload,
        setup,
        output,
        on_disconnect,
        grace_seconds,
        sigterm,
        each: _,
        each_blobs: _,
        completions,
        parallelism,
        max_attempts,
        timeout_seconds,
        priority,
        labels,
        resources,
        max_failures,
        task_deadline_seconds,
        retry_on,
        persistent,
    } = job;
    let kind = |(at, text): (usize, &String)| {
        let refuse = |problem| SpecError::new(format!("retry_on[{at}]"), problem);
        text.parse::<FailureKind>().map_err(refuse)
    };
    let retry_on = retry_on.iter().enumerate().map(kind).collect::<Result<_, _>>()?;
    each.bind(persistent, argv.iter().chain(env.values()))?;
    let mut spec = stored::JobSpec {
        completions: match (completions, u32::try_from(each.count())) {
            (1, Ok(tasks)) if tasks > 0 => tasks,
            (given, _) => given,
        },
        task: stored::Task {
            argv,
            env,
            workspace: workspace(parsers, "", cwd, upload, setup, output)?,
            each,
            persistent,
            retry_on,
            on_disconnect: on_disconnect.unwrap_or_default(),
            grace: grace_seconds.map(Span::seconds),
            sigterm: sigterm.unwrap_or_default(),
            processes: None,
        },
        parallelism,
        attempts_max: max_attempts,
        attempt_timeout: Span::seconds(timeout_seconds),
        priority,
        needs: Needs { capabilities: BTreeSet::new(), labels, demand: demand(resources)? },
        failures_max: max_failures,
        task_deadline: task_deadline_seconds.map(Span::seconds),
    };
    spec.needs.capabilities = spec.program().local_files();
    Ok(spec)
}

/// One row for each entry. A name that an entry lacks has no value there.
fn parameters(each: &[BTreeMap<String, String>]) -> Parameters {
    let names: BTreeSet<&String> = each.iter().flat_map(BTreeMap::keys).collect();
    let row = |entry: &BTreeMap<String, String>| {
        names.iter().map(|name| entry.get(*name).cloned().unwrap_or_default()).collect()
    };
    Parameters {
        rows: each.iter().map(row).collect(),
        names: names.into_iter().cloned().collect(),
        braces: Braces::Plain,
        stored: None,
    }
}
