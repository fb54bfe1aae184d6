//! Gives a running Optimization the ranges of its object.

use std::collections::BTreeMap;

use ringrift_client::ClientError;
use ringrift_wire::optimization::{OptimizationAction, OptimizationStatus, OptimizationSummary};
use ringrift_wire::run::{RunFailure, RunStatus};

use super::{Kind, StageError};
use crate::context::Context;

/// A refused range must not fail an object that runs, so it is only reported.
pub(super) async fn adjust<K: Kind>(
    object: &K,
    mut run: RunStatus,
    context: &Context,
) -> Result<RunStatus, StageError> {
    if object.parameters().is_empty() || object.meta().generation <= Some(1) {
        return Ok(run);
    }
    // The API server has checked that these are numbers.
    let parameters = object.parameters().iter().filter_map(|one| one.clone().into_http().ok());
    let ranges = BTreeMap::from_iter(parameters.map(|one| (one.name, [one.min, one.max])));
    let path = format!("/optimizations/{}", run.run_id);
    let status: OptimizationStatus = context.agents.get(&path).await?;
    let known = status.parameters.into_iter();
    let known = known.map(|one| (one.name, one.clamped_from.unwrap_or([one.min, one.max])));
    if ranges == BTreeMap::from_iter(known) {
        return Ok(run);
    }
    let order = OptimizationAction::Update { ranges };
    match context.agents.post::<_, OptimizationSummary>(&format!("{path}/orders"), &order).await {
        Ok(_) => {}
        Err(ClientError::Refused(problem)) => {
            run.reason = Some(RunFailure::NeedsAttention);
            run.message =
                format!("the changed ranges are not applied: {}; {}", problem.error, run.message);
        }
        Err(error) => return Err(error.into()),
    }
    Ok(run)
}
