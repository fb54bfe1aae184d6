//! Makes the agents' run match its object: submits it, or changes it.

use kube::api::{Api, PostParams};
use ringrift_client::ClientError;
use ringrift_crds::RunnerPool;
use ringrift_crds::condition::Reason;
use ringrift_spec::control::Predecessor;
use ringrift_spec::limits;
use ringrift_wire::manifest::Spelling;
use ringrift_wire::problem::Code;
use ringrift_wire::run::{ChangeRun, Phase, RunFailure, RunSpec, RunStatus, Submit};
use ringrift_wire::training::{TrainingAction, TrainingSummary, TrainingUpdate};
use tracing::info;

use super::build::{Built, build};
use super::cached::Reader;
use super::claim::Ours;
use super::dereference::dereference;
use super::{Kind, StageError, digest, extension, forks, freshness, ranges, revision, run_id};
use crate::context::Context;
use crate::namespaces::{self, ConfirmError};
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

/// Returns the run of an object. The spec is read only while the agents do not have it, so a stricter controller never
/// refuses an object that runs. A run that they had is not given to them again.
pub(super) async fn apply<K: Kind>(
    object: &K,
    claim: &Ours<'_>,
    context: &Context,
) -> Result<RunStatus, StageError> {
    let run_id = run_id::<K>(object.meta());
    match context.agents.run(&run_id).await {
        Ok(mut run) => {
            let mut refusal = None;
            if revision::is_pending(object) {
                refusal = update(object, &run, context).await.err();
                run = context.agents.run(&run_id).await?;
            }
            return Ok(revision::record(object, adjust(object, run, context).await?, refusal));
        }
        Err(error) if !has_code(&error, Code::RunUnknown) => return Err(error.into()),
        Err(_) if claim.submitted => return Err(lost(run_id, claim.cluster_id)),
        Err(_) if object.control().suspend => {
            return Err(StageError::Waits(Reason::Suspended, digest::SUSPENDED.to_owned()));
        }
        Err(_) => {}
    }
    let source = match object.fork() {
        Some(fork) => Some(forks::source_of(fork, object.meta(), context).await?),
        None => None,
    };
    // The reader keeps its lock until the submission has been sent.
    let mut reader = Reader::new(context);
    let (mut built, spelling) =
        prepare(object, &object.control().after, &mut reader, context).await?;
    if let RunSpec::Training(spec) = &mut built.submit.spec
        && let Some((fork, source)) = spec.initial.fork.as_mut().zip(source)
    {
        fork.training = source;
    }
    submit(object, built, &spelling, claim.cluster_id, context).await?;
    Ok(revision::record(object, context.agents.run(&run_id).await?, None))
}

fn lost(run_id: String, cluster_id: &str) -> StageError {
    StageError::Lost(Lost { run_id, cluster_id: cluster_id.to_owned() })
}

fn has_code(error: &ClientError, code: Code) -> bool {
    error.problem().is_some_and(|it| it.code == code)
}

/// Builds the run and its pool. It only reads.
async fn prepare<K: Kind>(
    object: &K,
    after: &[Predecessor],
    reader: &mut Reader<'_>,
    context: &Context,
) -> Result<(Built, Spelling), StageError> {
    let referenced = dereference(&mut object.clone(), after, reader, context).await?;
    let (whole, spelling) = reader.whole::<K>(object.meta()).await?;
    let built = build(whole, referenced, &context.settings).map_err(|it| spelling.error(it))?;
    Ok((built, spelling))
}

/// Submitting twice is harmless, so it does not matter whether an earlier attempt took effect.
async fn submit<K: Kind>(
    object: &K,
    Built { submit, pool, train_pool, prepare_pool }: Built,
    spelling: &Spelling,
    cluster_id: &str,
    context: &Context,
) -> Result<(), StageError> {
    let namespace = namespace_of(object.meta());
    for pool in [pool, train_pool, prepare_pool].into_iter().flatten() {
        make_pool(pool, context).await?;
    }
    // In a new Kubernetes cluster, the agents take reports only after they have got its keys, which takes a pool.
    let pools = [&submit.pool, &submit.train_pool, &submit.prepare_pool];
    if pools.iter().any(|pool| pool.is_some()) {
        confirm_namespace(namespace, context).await?;
    }
    for pool in object.control().runner_pool_name.iter().chain(object.pools_of_steps()) {
        freshness::await_rollout(namespace, pool, cluster_id, context).await?;
    }
    let stale = match &object.meta().creation_timestamp {
        Some(created) if !was_held_back(object) => {
            let stale = freshness::stale_runners(pools, created.0, context).await?;
            freshness::await_starts(&stale)?;
            stale
        }
        // It does not wait for pods that are starting, since it would then forget that it was held back.
        _ => freshness::stale_runners(pools, context.clock.wall(), context).await?,
    };
    freshness::drain(stale, context).await?;
    let owner = Some(context.installation.owner(namespace));
    let submit = Submit { owner, cluster_id: Some(cluster_id.to_owned()), ..submit };
    let run_id = run_id::<K>(object.meta());
    match context.agents.submit(&submit).await {
        Ok(submitted) => info!(run_id, status = %submitted.status, "run submitted"),
        Err(error) if has_code(&error, Code::OtherCluster) => return Err(lost(run_id, cluster_id)),
        // A predecessor's run has ended or is lost, and its object does not say so yet. That object decides.
        Err(ClientError::Refused(problem)) if problem.field.as_deref() == Some("after") => {
            let why = "it waits for the status of an object in spec.after, whose run has ended or is lost";
            return Err(StageError::Waits(Reason::Dependencies, why.to_owned()));
        }
        Err(ClientError::Refused(mut problem)) => {
            problem.error = spelling.refusal(&problem.error);
            return Err(ClientError::Refused(problem).into());
        }
        Err(error) => return Err(error.into()),
    }
    if submit.pool.is_some() {
        context.pool_has_work.notify_one();
    }
    Ok(())
}

/// Otherwise the run could be taken for one of an earlier namespace of that name.
async fn confirm_namespace(namespace: &str, context: &Context) -> Result<(), StageError> {
    match namespaces::confirm(namespace, Vec::new(), context).await {
        Ok(()) => Ok(()),
        // A role from an earlier chart must not keep work from running. The agents then record no UID.
        Err(ConfirmError::Server(error)) if error.refusal().is_some() => Ok(()),
        Err(ConfirmError::Server(error)) => Err(error.into()),
        Err(ConfirmError::Agents(ClientError::Refused(problem)))
            if problem.code == Code::InvalidValue =>
        {
            Err(StageError::Waits(Reason::Submitting, problem.error))
        }
        Err(ConfirmError::Agents(error)) => Err(error.into()),
    }
}

/// Whether an object has waited for a person or for another object, so that its age says nothing about the images it expects.
fn was_held_back<K: Kind>(object: &K) -> bool {
    let reason =
        object.status().and_then(|status| Reason::parse(status.summary.reason.as_deref()?));
    matches!(
        reason,
        Some(
            Reason::Suspended
                | Reason::Dependencies
                | Reason::EngineUnknown
                | Reason::QueueForbidden
        )
    )
}

/// Sends the changed spec of a Training, with the pools for its image and resources.
async fn update<K: Kind>(object: &K, run: &RunStatus, context: &Context) -> Result<(), StageError> {
    let mut reader = Reader::new(context);
    let (built, spelling) = prepare(object, &[], &mut reader, context).await?;
    let Submit { spec: RunSpec::Training(mut spec), pool, train_pool, prepare_pool, .. } =
        built.submit
    else {
        return Ok(());
    };
    // It cannot change, and the object that it names may have been deleted.
    spec.initial.fork = None;
    if run.pool.is_some() && pool.is_none() && train_pool.is_none() {
        let text = "a Training in pods needs spec.image or spec.runnerPoolName";
        return Err(StageError::Waits(Reason::SpecInvalid, text.to_owned()));
    }
    for pool in [built.pool, built.train_pool, built.prepare_pool].into_iter().flatten() {
        make_pool(pool, context).await?;
    }
    let train_pool = train_pool.or_else(|| pool.clone());
    let stale = freshness::stale_runners(
        [&pool, &train_pool, &prepare_pool],
        context.clock.wall(),
        context,
    )
    .await?;
    let update = TrainingUpdate { spec: Some(*spec), patch: None, pool, train_pool, prepare_pool };
    let path = format!("/trainings/{}/orders", run.run_id);
    let order = TrainingAction::Update(Box::new(update));
    match context.agents.post::<_, TrainingSummary>(&path, &order).await {
        Ok(summary) => info!(run_id = run.run_id, revision = summary.revision, "training updated"),
        Err(ClientError::Refused(mut problem)) if problem.field.is_some() => {
            problem.error = spelling.refusal(&format!("spec.{}", problem.error));
            return Err(ClientError::Refused(problem).into());
        }
        Err(error) => return Err(error.into()),
    }
    // A refused change is sent again and again, and must not replace pods each time.
    freshness::drain(stale, context).await?;
    context.pool_has_work.notify_one();
    Ok(())
}

/// Makes the deleted pool of a run again. It keeps its name, even if the Engines or the settings of pools have changed since.
async fn restore_pool<K: Kind>(
    object: &K,
    name: Option<&str>,
    context: &Context,
) -> Result<(), StageError> {
    if object.pools_of_steps().iter().any(|own| Some(own.as_str()) == name) {
        return Ok(());
    }
    // A run that is there needs its predecessors no more, and a TTL may have deleted them.
    let (built, _) = prepare(object, &[], &mut Reader::new(context), context).await?;
    let Some(mut pool) = built.pool else { return Ok(()) };
    let is_named = |it: &RunnerPool| it.metadata.name.as_deref() == name;
    let of_steps = Vec::from_iter(built.train_pool.into_iter().chain(built.prepare_pool));
    if of_steps.is_empty() {
        pool.metadata.name = name.map(str::to_owned).or(pool.metadata.name);
    } else if let Some(own) = of_steps.into_iter().find(is_named) {
        // With several pools, that of a step is made again only if the name matches.
        pool = own;
    }
    Ok(make_pool(pool, context).await?)
}

async fn make_pool(pool: RunnerPool, context: &Context) -> Result<(), ServerError> {
    let pools: Api<RunnerPool> =
        Api::namespaced(context.kube.clone(), namespace_of(&pool.metadata));
    if in_time(pools.get_metadata_opt(name_of(&pool.metadata))).await?.is_none() {
        match in_time(pools.create(&PostParams::default(), &pool)).await {
            // Another object of the same shape was faster.
            Err(ServerError::Api(kube::Error::Api(status))) if status.is_already_exists() => {}
            created => drop(created?),
        }
    }
    Ok(())
}

/// Gives an active run the settings that may change. The object wins over `ringrift suspend` and `ringrift update`.
async fn adjust<K: Kind>(
    object: &K,
    run: RunStatus,
    context: &Context,
) -> Result<RunStatus, StageError> {
    let run = extension::extend(object, run, context).await?;
    if run.phase != Phase::Active {
        return Ok(run);
    }
    if digest::reason_of(&run) == Reason::PoolMissing && object.control().runner_pool_name.is_none()
    {
        // Somebody has deleted a pool that the controller made. If it cannot be made again, the status says that it is missing.
        let name = run.pool.as_deref().and_then(|pool| pool.split_once(':')).map(|(_, name)| name);
        if let Err(error) = restore_pool(object, name, context).await {
            info!(run_id = run.run_id, %error, "cannot make the pool of a run again");
        }
    }
    let run = adjust_budget(object, run, context).await?;
    let run = ranges::adjust(object, run, context).await?;
    let Some(change) = change(object, &run) else { return Ok(run) };
    if change.suspended == Some(false) {
        let [of_trainer, of_prepare] = pools_of_steps(object, context).await.unwrap_or_default();
        let stale = freshness::stale_runners(
            [&run.pool, &of_trainer, &of_prepare],
            context.clock.wall(),
            context,
        )
        .await?;
        freshness::drain(stale, context).await?;
    }
    Ok(context.agents.patch(&format!("/runs/{}", run.run_id), &change).await?)
}

/// A budget that cannot be read leaves the earlier one in force, and must not fail an object that runs.
async fn adjust_budget<K: Kind>(
    object: &K,
    mut run: RunStatus,
    context: &Context,
) -> Result<RunStatus, StageError> {
    let limits = match object.control().budget() {
        Ok(limits) => limits.unwrap_or_default(),
        Err(error) => {
            run.reason = Some(RunFailure::NeedsAttention);
            run.message = format!("the changed budget is not applied: {error}; {}", run.message);
            return Ok(run);
        }
    };
    if run.budget.map(|budget| budget.limits).unwrap_or_default() == limits {
        return Ok(run);
    }
    Ok(context.agents.put(&format!("/runs/{}/budget", run.run_id), &limits).await?)
}

/// The status of a Training names only the pool of its players.
async fn pools_of_steps<K: Kind>(object: &K, context: &Context) -> Option<[Option<String>; 2]> {
    object.generations()?;
    let (built, _) = prepare(object, &[], &mut Reader::new(context), context).await.ok()?;
    Some([built.submit.train_pool, built.submit.prepare_pool])
}

fn change<K: Kind>(object: &K, run: &RunStatus) -> Option<ChangeRun> {
    // All match-ups share the items that a run may have.
    let widest = limits::RUN_OUTSTANDING_MAX / u32::try_from(run.matchups.len().max(1)).ok()?;
    let change = ChangeRun {
        version: None,
        suspended: Some(object.control().suspend)
            .filter(|suspend| *suspend != run.suspended && !run.is_exhausted()),
        parallelism: object
            .parallelism()
            .map(|it| it.min(widest))
            .filter(|it| *it != run.parallelism),
        priority: Some(object.control().priority).filter(|it| *it != run.priority && !K::IS_LOOP),
    };
    (change != ChangeRun::default()).then_some(change)
}
