//! Runs as jobs: a few fields of any run, for programs that want no more.
//!
//! A job here is a Job, a Gauntlet or a Tournament, and its `job_id` is the id of the run.

use ringrift_spec::words;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::pair::Contestant;
use crate::run::{Play, RunKind, RunSpec, Standing, default_queue};
use crate::work::Resources;

/// Body of `POST /api/jobs/submit`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SubmitJob {
    /// The job's id: letters, digits, `-`, `_`, `.`, `:`, at most 128. The same job under the same id again is
    /// harmless. Without an id the job gets a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_id: Option<String>,
    /// The queue of the job's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The work, as in `POST /runs`.
    pub spec: RunSpec,
}

/// Reply of `POST /api/jobs/submit`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SubmittedJob {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The job.
    pub job_id: String,
    /// `job`, `gauntlet` or `tournament`.
    pub job_type: RunKind,
    /// `pending` for a new job; the present status of one that was submitted before.
    pub status: JobStatus,
    /// The state of the job in one sentence.
    pub message: String,
}

words! {
    /// The status of a job.
    pub enum JobStatus {
        /// No part of it runs at present: it waits for workers.
        Pending = "pending",
        /// Workers run parts of it.
        Running = "running",
        /// It did its work.
        Completed = "completed",
        /// It cannot do its work.
        Failed = "failed",
        /// A user cancelled it.
        Cancelled = "cancelled",
    }
}

/// A job in short.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobSummary {
    /// The job.
    pub job_id: String,
    /// `job`, `gauntlet` or `tournament`.
    pub job_type: RunKind,
    /// `pending`, `running`, `completed`, `failed` or `cancelled`.
    pub status: JobStatus,
    /// The node of its task, if it has only one task.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub assigned_to: Option<String>,
    /// Unix time at which it was submitted.
    pub created_at: f64,
}

/// Query of `GET /api/jobs`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct JobsQuery {
    /// Only jobs of this type: `job`, `gauntlet` or `tournament`.
    #[serde(default, rename = "type")]
    #[param(value_type = Option<String>)]
    pub job_type: Option<RunKind>,
    /// Only jobs of this status: `pending`, `running`, `completed`, `failed` or `cancelled`.
    #[serde(default)]
    #[param(value_type = Option<String>)]
    pub status: Option<JobStatus>,
    /// Largest number of jobs in the reply, newest first; 1 to 1,000.
    #[serde(default = "hundred")]
    pub limit: u32,
}

const fn hundred() -> u32 {
    100
}

/// Reply of `GET /api/jobs`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobList {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// Newest first.
    pub jobs: Vec<JobSummary>,
    /// Number of jobs that fit the query, including those beyond its limit.
    pub total: usize,
}

/// Reply of `GET /api/jobs/{job_id}`. `GET /runs/{run_id}` tells more of the same run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct JobState {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The job.
    pub job: JobSummary,
    /// The state of the job in one sentence.
    pub message: String,
}

/// Reply of `POST /api/jobs/{job_id}/cancel`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct CancelledJob {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The state of the job in one sentence.
    pub message: String,
}

/// Body of `POST /tournament/start`: a tournament with its id and queue, all fields on one level.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartTournament {
    /// As in `POST /api/jobs/submit`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub job_id: Option<String>,
    /// The queue of the tournament's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The players, at most 64.
    pub contestants: Vec<Contestant>,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// Pairs of each match-up.
    #[serde(default = "twenty")]
    pub pairs: u32,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
}

const fn twenty() -> u32 {
    20
}

/// Body of `POST /tournament/ssh_start`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartSshTournament {
    /// Names of the machines that play, such as `box` for `--ssh anna@box`. If it is empty, all of them do. If
    /// several are named, one that connects later may play too.
    #[serde(default)]
    pub hosts: Vec<String>,
    /// As in `POST /tournament/start`.
    pub tournament: StartTournament,
}

/// Body of `POST /tournament/ssh_cancel`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelTournament {
    /// The tournament.
    pub job_id: String,
}

/// Query of `GET /tournament/status` and `/tournament/ssh_status`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TournamentQuery {
    /// The tournament.
    pub job_id: String,
}

/// Reply of `POST /tournament/start` and `GET /tournament/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TournamentState {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The tournament.
    pub job_id: String,
    /// `pending`, `running`, `completed`, `failed` or `cancelled`.
    pub status: JobStatus,
    /// The players.
    pub agents: Vec<String>,
    /// Games that it has, two for each pair.
    pub total_matches: u64,
    /// Games that were played.
    pub completed_matches: u64,
    /// Nodes that claim pairs of games, at most 100.
    pub workers: Vec<String>,
    /// The table, best first.
    pub standings: Vec<Standing>,
}

/// Body of `POST /gauntlet/quick-eval`: a fixed number of pairs against one baseline.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuickEval {
    /// The run's id: letters, digits, `-`, `_`, `.`, `:`, at most 128. Requests with an id are idempotent:
    /// repeating one continues the same run. Without an id the run gets a new one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run_id: Option<String>,
    /// The queue of the run's items. `default` always exists; create any other queue first.
    #[serde(default = "default_queue")]
    pub queue: String,
    /// The contestant that is tested.
    pub candidate: Contestant,
    /// Its opponent.
    pub baseline: Contestant,
    /// Pairs of games. Each contestant has White once in a pair.
    #[serde(default = "four")]
    pub pairs: u32,
    /// How games are played.
    #[serde(default)]
    pub play: Play,
    /// Resources that each pair reserves on its node.
    #[serde(default)]
    pub resources: Resources,
    /// Seconds to wait for the end of the run, 0 to 60.
    #[serde(default)]
    pub wait_seconds: f64,
}

const fn four() -> u32 {
    4
}

/// Reply of `POST /gauntlet/quick-eval`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct QuickEvalResult {
    /// Always true; a refusal has a problem body instead.
    pub success: bool,
    /// The agent that sent this reply.
    pub node_id: String,
    /// The run. `GET /runs/{run_id}` shows its progress.
    pub run_id: String,
    /// `pending`, `running`, `completed`, `failed` or `cancelled`.
    pub status: JobStatus,
    /// Name of the candidate.
    pub model_id: String,
    /// Name of the baseline.
    pub baseline_id: String,
    /// Games that the candidate has won.
    pub wins: u32,
    /// Games that were played.
    pub total_games: u32,
    /// Points of the candidate per game, 0 to 1: a win is 1, a draw 0.5. Absent before the first game has ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub win_rate: Option<f64>,
    /// The state of the run in one sentence.
    pub message: String,
    /// Whether the candidate got at least half of the points; absent until the run has completed. A few games prove
    /// little: `POST /gauntlet/execute` tests until the verdict is sound.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub passed: Option<bool>,
}
