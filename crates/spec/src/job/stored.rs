//! The stored form of a Job.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::format::{FORMAT_10, FORMAT_12, FORMAT_WITH_TASKS, newest, since};
use crate::job::blobs::StoredRows;
use crate::job::parameters::Parameters;
use crate::program::failure::FailureKind;
use crate::program::process::{OnDisconnect, Sigterm};
use crate::program::workspace::Workspace;
use crate::resources::stored::Needs;
use crate::time::Span;

/// The same task, a number of times, each with its index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct JobSpec {
    /// The process to run.
    pub task: Task,
    /// How many times; the index counts from 0.
    pub completions: u32,
    /// How many at once.
    pub parallelism: u32,
    /// Attempts of each task.
    pub attempts_max: u32,
    /// Time of one attempt.
    pub attempt_timeout: Span,
    /// 0 to 100, larger first.
    pub priority: u8,
    /// Requirements on the node.
    pub needs: Needs,
    /// The run ends early when more tasks than this have failed. `None` lets it go on to the last task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failures_max: Option<u32>,
    /// Time from a task's entry into the queue to its end, with all attempts and pauses. `None` for no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_deadline: Option<Span>,
}

/// A process to run. It gets `RINGRIFT_RUN`, `RINGRIFT_WORK_ID`, `RINGRIFT_INDEX` and
/// `RINGRIFT_TOKEN` beside its own environment. Its exit status 0 is success.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Task {
    /// Program and arguments; no shell.
    pub argv: Vec<String>,
    /// Environment beside the few variables that every task gets.
    pub env: BTreeMap<String, String>,
    /// The directory that it runs in.
    #[serde(flatten)]
    pub workspace: Workspace,
    /// Values for the arguments and variables, a row for each task.
    #[serde(default, skip_serializing_if = "Parameters::is_empty")]
    pub each: Parameters,
    /// Whether the program stays, and takes one task after the other.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub persistent: bool,
    /// The failures after which another attempt is made. If it is empty, all are, unless the program cannot be started.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub retry_on: BTreeSet<FailureKind>,
    /// Whether it keeps running while its node cannot reach a leader.
    #[serde(default, skip_serializing_if = "OnDisconnect::is_stop")]
    pub on_disconnect: OnDisconnect,
    /// Time between SIGTERM and SIGKILL; `None` for the default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<Span>,
    /// The processes that get SIGTERM first.
    #[serde(default, skip_serializing_if = "Sigterm::is_all")]
    pub sigterm: Sigterm,
    /// Starts the program so many times, as the ranks of a group. Only trainers have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub processes: Option<u32>,
}

impl JobSpec {
    pub(crate) fn format(&self) -> u16 {
        let Self {
            task,
            completions: _,
            parallelism: _,
            attempts_max: _,
            attempt_timeout: _,
            priority: _,
            needs,
            failures_max,
            task_deadline,
        } = self;
        newest([
            task.format(),
            needs.format(),
            since(FORMAT_WITH_TASKS, failures_max.is_some() || task_deadline.is_some()),
        ])
    }
}

impl Task {
    fn format(&self) -> u16 {
        use FailureKind::{Exit, Memory, Signal, Start, Timeout};
        let Self {
            argv: _,
            env: _,
            workspace,
            each,
            persistent,
            retry_on,
            on_disconnect,
            grace,
            sigterm,
            processes,
        } = self;
        let Parameters { names: _, rows, braces, stored } = each;
        newest([
            workspace.format(),
            braces.format(),
            newest(retry_on.iter().map(|failure| match failure {
                Exit(_) | Signal(_) | Memory | Timeout | Start => FORMAT_WITH_TASKS,
            })),
            match on_disconnect {
                OnDisconnect::Stop => 1,
                OnDisconnect::Continue => FORMAT_10,
            },
            since(FORMAT_WITH_TASKS, !rows.is_empty() || *persistent),
            stored.as_deref().map_or(1, |StoredRows { blobs: _, references: _ }| FORMAT_10),
            since(FORMAT_10, grace.is_some()),
            since(FORMAT_12, !sigterm.is_all()),
            since(FORMAT_12, processes.is_some()),
        ])
    }
}
