//! Makes the agents' run match its object: submits it, or changes it.

use kube::api::{Api, PostParams};
use ringrift_core::limits;
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::Reason;
use ringrift_wire::problem::Code;
use ringrift_wire::run::{ChangeRun, Phase, RunStatus, Submit};
use tracing::info;

use super::build::{Built, build};
use super::cached::Reader;
use super::claim::Ours;
use super::dereference::dereference;
use super::{Kind, StageError, digest, run_id};
use crate::context::Context;
use crate::server::{ServerError, in_time, name_of, namespace_of};

/// The agents do not have a run that the status says was submitted.
#[derive(Debug, thiserror::Error)]
#[error(
    "run {run_id} was submitted to cluster {cluster_id}, but the agents do not know it: they have lost \
     their data, or belong to another cluster"
)]
pub(crate) struct Lost {
    pub(super) run_id: String,
    pub(super) cluster_id: String,
}

/// Returns the run of an object. The spec is read only while the agents do not have the run, so a stricter controller never
/// refuses an object that runs. A run that they had is not given to them again.
pub(super) async fn apply<K: Kind>(
    object: &K,
    claim: &Ours<'_>,
    context: &Context,
) -> Result<RunStatus, StageError> {
    let run_id = run_id::<K>(object.meta());
    let lost = || {
        StageError::Lost(Lost { run_id: run_id.clone(), cluster_id: claim.cluster_id.to_owned() })
    };
    let has_code = |error: &ringrift_client::ClientError, code| {
        error.problem().is_some_and(|it| it.code == code)
    };
    match context.agents.run(&run_id).await {
        Ok(run) => return adjust(object, run, context).await,
        Err(error) if !has_code(&error, Code::RunUnknown) => return Err(error.into()),
        Err(_) if claim.submitted => return Err(lost()),
        Err(_) if object.control().suspend => {
            return Err(StageError::Waits(Reason::Suspended, digest::SUSPENDED.to_owned()));
        }
        Err(_) => {}
    }
    let owner = Some(context.installation.owner(namespace_of(object.meta())));
    // The reader keeps its lock until the submission has been sent.
    let mut reader = Reader::new(context);
    let submit = prepare(object, None, &mut reader, context).await?;
    let submit = Submit { owner, cluster_id: Some(claim.cluster_id.to_owned()), ..submit };
    // Submitting twice is harmless, so it does not matter whether an earlier attempt took effect.
    match context.agents.submit(&submit).await {
        Ok(submitted) => info!(run_id, status = %submitted.status, "run submitted"),
        Err(error) if has_code(&error, Code::OtherCluster) => return Err(lost()),
        Err(error) => return Err(error.into()),
    }
    if submit.pool.is_some() {
        context.pool_has_work.notify_one();
    }
    Ok(context.agents.run(&run_id).await?)
}

/// Builds the run, and creates its pool if the controller makes that. A run that is there keeps `pool_name`, even
/// if its Engines or the settings of pools have changed since.
async fn prepare<K: Kind>(
    object: &K,
    pool_name: Option<&str>,
    reader: &mut Reader<'_>,
    context: &Context,
) -> Result<Submit, StageError> {
    // A run that is there needs its predecessors no more, and a TTL may have deleted them.
    let after = if pool_name.is_some() { &[] } else { object.control().after.as_slice() };
    let referenced = dereference(&mut object.clone(), after, reader, context).await?;
    let whole = reader.whole::<K>(object.meta()).await?;
    let Built { submit, pool } = build(whole, referenced, &context.settings)?;
    let Some(mut pool) = pool else { return Ok(submit) };
    pool.metadata.name = pool_name.map(str::to_owned).or(pool.metadata.name);
    let pools: Api<RunnerPool> =
        Api::namespaced(context.kube.clone(), namespace_of(&pool.metadata));
    if in_time(pools.get_metadata_opt(name_of(&pool.metadata))).await?.is_none() {
        match in_time(pools.create(&PostParams::default(), &pool)).await {
            // Another object of the same shape was faster.
            Err(ServerError::Api(kube::Error::Api(status))) if status.is_already_exists() => {}
            created => drop(created?),
        }
    }
    Ok(submit)
}

/// Gives an active run the settings that may change. The object wins over `ringrift suspend` and `ringrift update`.
async fn adjust<K: Kind>(
    object: &K,
    run: RunStatus,
    context: &Context,
) -> Result<RunStatus, StageError> {
    if run.phase != Phase::Active {
        return Ok(run);
    }
    if digest::reason_of(&run) == Reason::PoolMissing && object.control().runner_pool_name.is_none()
    {
        // Somebody has deleted a pool that the controller made. If it cannot be made again, the status says that it is missing.
        let name = run.pool.as_deref().and_then(|pool| pool.split_once(':')).map(|(_, name)| name);
        if let Err(error) = prepare(object, name, &mut Reader::new(context), context).await {
            info!(run_id = run.run_id, %error, "cannot make the pool of a run again");
        }
    }
    match change(object, &run) {
        Some(change) => Ok(context.agents.patch(&format!("/runs/{}", run.run_id), &change).await?),
        None => Ok(run),
    }
}

fn change<K: Kind>(object: &K, run: &RunStatus) -> Option<ChangeRun> {
    // All match-ups share the items that a run may have.
    let widest = limits::RUN_OUTSTANDING_MAX / u32::try_from(run.matchups.len().max(1)).ok()?;
    let change = ChangeRun {
        version: None,
        suspended: Some(object.control().suspend).filter(|it| *it != run.suspended),
        parallelism: u32::try_from(object.parallelism())
            .ok()
            .map(|it| it.min(widest))
            .filter(|it| *it != run.parallelism),
        priority: u8::try_from(object.control().priority).ok().filter(|it| *it != run.priority),
    };
    (change != ChangeRun::default()).then_some(change)
}
