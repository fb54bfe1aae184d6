//! The tasks of a Job: their states, their results, and running failed ones again.

pub mod columns;

use std::collections::BTreeMap;

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::artifact::{CheckpointFallback, CheckpointStatus};
use crate::exact::ExactJson;

words! {
    /// The state of a task.
    pub enum TaskStatus {
        /// It waits for a worker, or for its turn in the run.
        Waiting = "waiting",
        /// A worker has started it.
        Running = "running",
        /// It ended well.
        Done = "done",
        /// It failed permanently. `POST /runs/{run_id}/retry` runs it again.
        Failed = "failed",
        /// Its run ended before it did.
        Cancelled = "cancelled",
    }
}

/// A task of a Job.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct Task {
    /// Its name, such as `sweep1/13`. Routes that take a `work_id` take this name too, with `%2F` for the
    /// slash in a path.
    pub task: String,
    /// Its index, from 0.
    pub index: u32,
    /// `waiting`, `running`, `done`, `failed` or `cancelled`.
    pub status: TaskStatus,
    /// Its parameters, when the Job has an entry of `each` for each task.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parameters: BTreeMap<String, String>,
    /// Its last work item; absent before it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub work_id: Option<String>,
    /// The node that ran it last.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_id: Option<String>,
    /// Attempts that were started.
    pub attempts: u32,
    /// Seconds that its last attempt took.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seconds: Option<f64>,
    /// Its last error, with the last lines of output.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The checkpoints that it keeps, the newest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub checkpoints: Vec<CheckpointStatus>,
    /// Its last start without its newest checkpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fallback: Option<CheckpointFallback>,
    /// The snapshot that it ran, if its Job has had several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
}

/// Query of `GET /runs/{run_id}/tasks`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TasksQuery {
    /// Only tasks with this status.
    #[serde(default)]
    #[param(value_type = Option<String>)]
    pub status: Option<TaskStatus>,
    /// The index of the first task.
    #[serde(default)]
    pub offset: u32,
    /// Largest number of tasks in the reply; 1 to 10,000.
    #[serde(default = "thousand")]
    pub limit: u32,
    /// `false` leaves the parameters out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<bool>,
}

/// Query of `GET /runs/{run_id}/results`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ResultsQuery {
    /// The index of the first task.
    #[serde(default)]
    pub offset: u32,
    /// Largest number of results in the reply; 1 to 10,000.
    #[serde(default = "thousand")]
    pub limit: u32,
    /// `false` leaves the parameters out.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parameters: Option<bool>,
}

const fn thousand() -> u32 {
    1_000
}

/// Reply of `GET /runs/{run_id}/tasks`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskPage {
    /// The run.
    pub run_id: String,
    /// The tasks, by index. There may be fewer than `limit`, or none, before the last page.
    pub tasks: Vec<Task>,
    /// The offset of the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_offset: Option<u32>,
}

/// Query of `GET /runs/{run_id}/outputs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OutputsQuery {
    /// The `next_offset` of the page before.
    #[serde(default)]
    pub offset: u32,
    /// Largest number of tasks or pairs in the reply; 1 to 10,000.
    #[serde(default = "thousand")]
    pub limit: u32,
    /// The files of failed attempts instead. Their paths begin with `failed/`.
    #[serde(default)]
    pub failed: bool,
}

/// Reply of `GET /runs/{run_id}/outputs`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct OutputPage {
    /// The outputs. A path occurs again if its task or pair was repeated.
    pub outputs: Vec<StoredOutput>,
    /// The `offset` of the next page; absent on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_offset: Option<u32>,
}

/// A file or directory that a task or pair has written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StoredOutput {
    /// Its place among the outputs of the run, such as `13` for the files of that task.
    pub path: String,
    /// Its blob.
    pub digest: String,
}

/// Reply of `GET /runs/{run_id}/results`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ResultPage {
    /// The run.
    pub run_id: String,
    /// The results of tasks that ended well, by index. There may be fewer than `limit`, or none, before the
    /// last page.
    pub results: Vec<TaskResult>,
    /// The names of the fields that are parameters of the tasks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub parameters: Vec<String>,
    /// The offset of the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_offset: Option<u32>,
}

/// The result of one task.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TaskResult {
    /// The index of the task.
    pub index: u32,
    /// The last line of its output, if that was a JSON object; else an object with `exit_code` and
    /// `output_tail`. Null if there was no space to keep it.
    /// The task's parameters are fields too. One that the program printed with another value is named `parameter.NAME`.
    #[schema(value_type = Value)]
    pub result: ExactJson,
    /// The task's parameters, if `result` is not an object and cannot hold them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(value_type = BTreeMap<String, Value>)]
    pub parameters: BTreeMap<String, ExactJson>,
    /// The digest of the printed JSON, if that has more than 4 MiB. `result` then has only the parameters, the outputs and
    /// some short fields.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub blob: Option<String>,
}

/// Body of `POST /runs/{run_id}/retry`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RetryTasks {
    /// The index of the task; absent for all that failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub index: Option<u32>,
    /// Whether done tasks whose outputs are lost run again too.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
    /// With `index`: the digest of the checkpoint to start from, or `none` for an empty directory. The task may also be waiting.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checkpoint: Option<String>,
    /// The digest of the snapshot that the tasks run from now on. The Job must have ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
}

/// Reply of `POST /runs/{run_id}/retry`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Retried {
    /// The run.
    pub run_id: String,
    /// Tasks that run again, with those that the end of the run had cancelled.
    pub tasks: u32,
}

/// Reply of `POST /runs/{run_id}/forget`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Forgotten {
    /// The run.
    pub run_id: String,
}
