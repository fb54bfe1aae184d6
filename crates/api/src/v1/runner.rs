//! All that a runner in a pod serves: the files of its attempts, its samples, and a sign of life.

use std::path::PathBuf;

use axum::Router;
use axum::routing::get;

use super::logs::{self, Spool};
use super::utilization;

pub(crate) fn routes(spool: PathBuf) -> Router {
    Router::new()
        .route("/health", get(async || ()))
        .route("/spool/utilization", get(utilization::of_node_here))
        .route("/spool/{work_id}", get(logs::here))
        .route("/spool/{work_id}/curves", get(logs::curves_here))
        .route("/spool/{work_id}/usage", get(logs::usage_here))
        .route("/spool/{work_id}/utilization", get(utilization::of_item_here))
        .with_state(Spool(spool))
}
