//! One request to the cluster, and what its reply means for a repeat.

use std::time::Duration;

use ringrift_client::{Client, ClientError};
use ringrift_wire::problem::{Problem, Retry};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::lease::Timing;

/// The cluster's reply.
#[derive(Debug)]
pub(super) enum ClusterReply {
    Accepted,
    Refused(Box<Problem>),
    /// There was no reply, or an unclear one. A repeat is harmless, since the token identifies it.
    Unknown(String),
}

/// Sends a request once. An error is never [`ClusterReply::Accepted`].
pub(super) async fn send<B: Serialize + Sync, R: DeserializeOwned>(
    client: &Client,
    timing: Timing,
    path: &'static str,
    body: &B,
) -> Result<R, ClusterReply> {
    match tokio::time::timeout(timing.request_wait(), client.post(path, body)).await {
        Ok(Ok(reply)) => Ok(reply),
        Ok(Err(ClientError::Refused(problem))) => Err(reply_to(*problem)),
        Ok(Err(error)) => Err(ClusterReply::Unknown(error.to_string())),
        Err(_elapsed) => {
            Err(ClusterReply::Unknown(format!("no answer within {:?}", timing.request_wait())))
        }
    }
}

/// Whether a refusal is final.
pub(super) fn reply_to(problem: Problem) -> ClusterReply {
    if problem.code.retry() == Retry::Never {
        ClusterReply::Refused(Box::new(problem))
    } else {
        ClusterReply::Unknown(problem.to_string())
    }
}

/// Half of a pause to all of it, so that workers that failed together do not retry together.
pub(super) fn with_jitter(pause: Duration) -> Duration {
    pause.mul_f64(1.0 - f64::from(getrandom::u32().unwrap_or(0)) / f64::from(u32::MAX) / 2.0)
}
