//! Finds the source of a fork that names an object, and waits until it has the model.

use kube::api::{Api, ObjectMeta};
use ringrift_crds::Training;
use ringrift_crds::condition::Reason;
use ringrift_spec::id::RunId;
use ringrift_spec::training::manifest::Fork;
use ringrift_wire::problem::Code;
use ringrift_wire::run::RunKind;

use super::cached::Cached;
use super::{Kind, StageError, run_id, status};
use crate::context::Context;
use crate::server::{in_time, name_of, namespace_of};

/// The length of a UID in the run id of an object.
const UID_BYTES: usize = 36;

/// The id that the agents know the source by. An id wins over a name.
pub(super) async fn source_of(
    fork: &Fork,
    object: &ObjectMeta,
    context: &Context,
) -> Result<String, StageError> {
    let name = &fork.training;
    if name == name_of(object) || is_id(name, context).await? {
        return Ok(name.clone());
    }
    let waits = |why: &str| {
        StageError::Waits(
            Reason::Dependencies,
            format!("it forks the Training {name}, which {why}"),
        )
    };
    let trainings: Api<Cached<Training>> =
        Api::namespaced(context.kube.clone(), namespace_of(object));
    let source = in_time(trainings.get_opt(name)).await?.ok_or_else(|| waits("does not exist"))?;
    let source = source.0.0.map_err(|_malformed| waits("cannot be read"))?;
    let id = run_id::<Training>(&source.metadata);
    let progress = source.status.as_ref().filter(|status| status.run_id.as_ref() == Some(&id));
    // The newest generation that needs no more verdict.
    let settled = progress
        .filter(|status| status.results.contains_key("digest"))
        .and_then(|status| status.succeeded);
    let needed = fork.generation.or(source.spec.0.generations).unwrap_or(0);
    let is_there = settled >= Some(needed.into());
    match status::end_of(&source) {
        _ if is_there => Ok(id),
        // The agents name a generation that it lacks.
        Some(true) => Ok(id),
        Some(false) => Err(StageError::Fails(
            Reason::DependencyFailed,
            format!("the Training {name} has failed before g{needed}"),
        )),
        None => Err(waits(&format!("has not finished g{needed}"))),
    }
}

async fn is_id(name: &str, context: &Context) -> Result<bool, StageError> {
    let uid = name.strip_prefix(Training::NAME).and_then(|rest| rest.strip_prefix('-'));
    if uid.is_some_and(|uid| {
        uid.len() == UID_BYTES
            && uid.chars().all(|letter| letter == '-' || letter.is_ascii_hexdigit())
    }) {
        return Ok(true);
    }
    // With self-service, a namespace can fork only the runs of its own objects.
    if context.settings.self_service.is_some() || name.parse::<RunId>().is_err() {
        return Ok(false);
    }
    match context.agents.run(name).await {
        Ok(run) => Ok(run.kind == RunKind::Training),
        Err(error) if error.problem().is_some_and(|problem| problem.code == Code::RunUnknown) => {
            Ok(false)
        }
        Err(error) => Err(error.into()),
    }
}
