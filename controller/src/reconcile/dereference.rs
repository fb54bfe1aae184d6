//! Reads the other objects that a spec names: its WorkQueue, its Engines, and the objects that must be complete first.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::Namespace;
use kube::api::Api;
use ringrift_crds::condition::Reason;
use ringrift_crds::engine::EngineSpec;
use ringrift_crds::{Engine, Gauntlet, Job, Optimization, Tournament, Training, WorkQueue};
use ringrift_spec::control::{self, Predecessor, PredecessorKind};
use ringrift_wire::run::IF_PROMOTED;

use super::cached::{Cached, Reader};
use super::claim::{Claim, claim_of};
use super::{Kind, StageError, run_id, status};
use crate::context::Context;
use crate::server::{in_time, namespace_of};

/// The content of those objects.
#[derive(Debug, Default)]
pub(super) struct Referenced {
    /// The LocalQueue of Kueue that the WorkQueue names.
    pub(super) kueue_queue: Option<String>,
    pub(super) engines: BTreeMap<String, EngineSpec>,
    /// The runs that must end first, and have not ended yet.
    pub(super) after: Vec<String>,
}

/// # Errors
/// [`StageError::Waits`] while one of the objects is missing or not ready, and [`StageError::Fails`] when one has failed.
pub(super) async fn dereference<K: Kind>(
    object: &mut K,
    after: &[Predecessor],
    reader: &mut Reader<'_>,
    context: &Context,
) -> Result<Referenced, StageError> {
    let namespace = namespace_of(object.meta()).to_owned();
    let kueue_queue = admit(&object.control().queue_name, &namespace, context).await?;
    let mut found = Referenced { kueue_queue, ..Referenced::default() };
    for awaited in after {
        found.after.extend(match awaited.kind {
            PredecessorKind::Job => {
                predecessor::<Job>(&namespace, awaited, K::IS_LOOP, context).await?
            }
            PredecessorKind::Gauntlet => {
                predecessor::<Gauntlet>(&namespace, awaited, K::IS_LOOP, context).await?
            }
            PredecessorKind::Tournament => {
                predecessor::<Tournament>(&namespace, awaited, K::IS_LOOP, context).await?
            }
            PredecessorKind::Training => {
                predecessor::<Training>(&namespace, awaited, K::IS_LOOP, context).await?
            }
            PredecessorKind::Optimization => {
                predecessor::<Optimization>(&namespace, awaited, K::IS_LOOP, context).await?
            }
        });
    }
    let names: Vec<String> =
        object.contestants().into_iter().filter_map(|one| one.engine_name.clone()).collect();
    for name in names {
        let missing = || {
            StageError::Waits(
                Reason::EngineUnknown,
                format!("the Engine {name} does not exist in this namespace"),
            )
        };
        let (engine, _) = reader.read::<Engine>(&namespace, &name).await?.ok_or_else(missing)?;
        found.engines.insert(name, engine.spec);
    }
    Ok(found)
}

/// Checks that a namespace may use a queue. Returns the LocalQueue for its pools.
async fn admit(
    name: &str,
    namespace: &str,
    context: &Context,
) -> Result<Option<String>, StageError> {
    let queue = in_time(Api::<WorkQueue>::all(context.kube.clone()).get_opt(name)).await?;
    // All installations have a queue `default`, and there is only one object of that name. So it guards them all.
    let is_for_us = |queue: &WorkQueue| {
        name == control::DEFAULT || queue.spec.cluster_name == context.settings.cluster_name
    };
    let Some(queue) = queue.filter(is_for_us) else {
        let missing = StageError::Waits(
            Reason::QueueUnknown,
            format!(
                "the installation {} has no WorkQueue {name}; ask an administrator for it",
                context.settings.cluster_name
            ),
        );
        return if name == control::DEFAULT { Ok(None) } else { Err(missing) };
    };
    let own = in_time(Api::<Namespace>::all(context.kube.clone()).get_metadata(namespace)).await?;
    let labels = own.metadata.labels.unwrap_or_default();
    let admits = queue.spec.namespaces.is_some_and(|wanted| {
        wanted.match_labels.iter().all(|(label, value)| labels.get(label) == Some(value))
    });
    match (admits, queue.metadata.deletion_timestamp) {
        (_, Some(_)) => Err(StageError::Waits(
            Reason::QueueUnknown,
            format!("the WorkQueue {name} is being deleted"),
        )),
        (false, None) => Err(StageError::Waits(
            Reason::QueueForbidden,
            format!(
                "spec.namespaces of the WorkQueue {name} does not admit the namespace {namespace}"
            ),
        )),
        (true, None) => Ok(queue.spec.kueue_queue_name),
    }
}

/// The run to wait for; `None` if the object is complete. The agents do the waiting, so it needs no API server. If one of
/// the two is a loop, the controller waits instead.
async fn predecessor<K: Kind>(
    namespace: &str,
    Predecessor { kind: _, name, verdict }: &Predecessor,
    is_for_loop: bool,
    context: &Context,
) -> Result<Option<String>, StageError> {
    let objects: Api<Cached<K>> = Api::namespaced(context.kube.clone(), namespace);
    let kind = K::kind(&());
    let waits = |why| {
        StageError::Waits(
            Reason::Dependencies,
            format!("it begins after the {kind} {name}, which {why}"),
        )
    };
    let object = in_time(objects.get_opt(name)).await?.ok_or_else(|| waits("does not exist"))?;
    let object = object.0.0.map_err(|_malformed| waits("cannot be read"))?;
    match (status::end_of(&object), claim_of(&object, &context.installation)) {
        (Some(true), _) => match object.status().and_then(|status| status.verdict.as_deref()) {
            Some(other) if verdict.is_some() && other != "Promote" => Err(StageError::Fails(
                Reason::DependencyFailed,
                format!("the {kind} {name} has the verdict {other}"),
            )),
            Some(_) | None => Ok(None),
        },
        (Some(false), _) => Err(StageError::Fails(
            Reason::DependencyFailed,
            format!("the {kind} {name} has failed"),
        )),
        (None, Claim::Ours(claim)) if claim.submitted && !is_for_loop && !K::IS_LOOP => {
            let condition = if verdict.is_some() { IF_PROMOTED } else { "" };
            Ok(Some(run_id::<K>(object.meta()) + condition))
        }
        (None, Claim::Ours(_) | Claim::Free | Claim::Theirs(_)) => Err(waits("is not complete")),
    }
}
