//! Calls with types of their own. [`Client::get`] and [`Client::post`] reach the other routes.

use std::time::Duration;

use reqwest::Method;
use ringrift_wire::{lock, run, status, work};

use crate::{Client, ClientError};

/// The leader fetches and checks a stored table before it replies.
const TABLE_TIMEOUT: Duration = Duration::from_secs(120);

impl Client {
    /// `GET /status`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn status(&self) -> Result<status::Status, ClientError> {
        self.get("/status").await
    }

    /// `POST /work/claim`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn claim(&self, claim: &work::Claim) -> Result<work::Claimed, ClientError> {
        self.post("/work/claim", claim).await
    }

    /// `POST /raft/lock/{name}`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn acquire(
        &self,
        name: &str,
        acquire: &lock::AcquireLock,
    ) -> Result<lock::AcquiredLock, ClientError> {
        self.post(&format!("/raft/lock/{name}"), acquire).await
    }

    /// `POST /runs`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn submit(&self, submit: &run::Submit) -> Result<run::Submitted, ClientError> {
        self.post_run("/runs", submit).await
    }

    /// `POST /runs/{run_id}/replace`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn replace(&self, submit: &run::Submit) -> Result<run::Submitted, ClientError> {
        self.post_run(&format!("/runs/{}/replace", submit.run_id), submit).await
    }

    async fn post_run(
        &self,
        path: &str,
        submit: &run::Submit,
    ) -> Result<run::Submitted, ClientError> {
        let has_table =
            matches!(&submit.spec, run::RunSpec::Job(job) if !job.each_blobs.is_empty());
        let patience = has_table.then_some(TABLE_TIMEOUT);
        let body = serde_json::to_vec(submit).map(Some);
        self.call_with_json(Method::POST, path, body, patience).await?.read()
    }

    /// `GET /runs/{run_id}`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn run(&self, run_id: &str) -> Result<run::RunStatus, ClientError> {
        self.get(&format!("/runs/{run_id}")).await
    }

    /// `POST /runs/{run_id}/cancel`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn cancel_run(&self, run_id: &str) -> Result<run::RunStatus, ClientError> {
        self.post(&format!("/runs/{run_id}/cancel"), &serde_json::json!({})).await
    }

    /// `POST /runs/{run_id}/disown`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn disown_run(&self, run_id: &str) -> Result<run::Disowned, ClientError> {
        self.post(&format!("/runs/{run_id}/disown"), &serde_json::json!({})).await
    }

    /// `GET /owned_runs`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn owned_runs(&self) -> Result<run::OwnedRuns, ClientError> {
        self.get("/owned_runs?loops=true").await
    }

    /// `GET /cluster/members`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn members(&self) -> Result<status::ClusterMembers, ClientError> {
        self.get("/cluster/members").await
    }
}
