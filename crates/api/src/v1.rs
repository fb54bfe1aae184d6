//! The handlers of the API, one resource a file.

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod archives;
pub(crate) mod artifacts;
pub(crate) mod backup;
pub(crate) mod books;
pub(crate) mod claims;
pub(crate) mod cluster;
pub(crate) mod curves;
pub(crate) mod data;
pub(crate) mod elo;
pub(crate) mod events;
pub(crate) mod games;
pub(crate) mod gossip;
pub(crate) mod health;
pub(crate) mod imports;
pub(crate) mod isolation;
pub(crate) mod join;
pub(crate) mod limit_usage;
mod lineage;
pub(crate) mod locks;
pub mod logs;
pub(crate) mod members;
pub(crate) mod metrics;
pub(crate) mod modes;
pub(crate) mod namespaces;
pub(crate) mod nodes;
pub(crate) mod notify;
pub(crate) mod optimizations;
pub(crate) mod pod_cluster;
pub(crate) mod pools;
pub(crate) mod provenance;
pub(crate) mod queue;
pub(crate) mod queue_settings;
pub(crate) mod raft;
pub(crate) mod relay;
pub(crate) mod reports;
pub(crate) mod runner;
pub(crate) mod runs;
pub(crate) mod sessions;
pub(crate) mod status;
pub(crate) mod stored;
pub(crate) mod stream;
pub(crate) mod swim;
mod tables;
pub(crate) mod tasks;
mod training_specs;
pub(crate) mod trainings;
pub(crate) mod uploads;
pub(crate) mod usage;
pub(crate) mod utilization;
pub(crate) mod wanted;
pub(crate) mod work;

use axum::Json;
use ringrift_core::command::{Command, Reply};
use ringrift_node::requests::failure::Failure;
use ringrift_node::requests::{Requests, convert};
use ringrift_wire::tenancy::{Set, SetOutcome};

use crate::middleware::reply::Answer;

/// Commits a command that sets or removes a setting of the queue or node `name`.
async fn commit_setting(
    requests: &Requests,
    command: Command,
    name: String,
    status: SetOutcome,
) -> Answer<Set> {
    match requests.commit(command).await.map_err(convert::wire_field)? {
        Reply::Done => Ok(Json(Set { status, name })),
        other => Err(Failure::unexpected(&other)),
    }
}
