//! Finds the PodTemplate of a pool. An automatic pool has that of its namespace, or else that of the installation.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Namespace, PodTemplate, PodTemplateSpec};
use kube::api::Api;
use ringrift_crds::RunnerPool;

use super::deployment;
use super::trouble::{self, Trouble};
use crate::context::Context;
use crate::events::{self, WARNING};
use crate::origin::CONTAINER;
use crate::server::bare::Bare;
use crate::server::{self, in_time, namespace_of};

/// The annotation by which a namespace names one of its PodTemplates.
const ANNOTATION: &str = "ringrift.dev/pod-template";
/// Time between two readings.
const READ_PERIOD: Duration = Duration::from_secs(10);

/// The result of the last reading.
pub(super) struct KnownTemplate {
    at: Duration,
    /// That of the pool.
    generation: Option<i64>,
    content: Option<PodTemplateSpec>,
}

/// A default is read again only while its pool has work or pods, so the others cost no calls.
pub(super) async fn of(
    context: &Context,
    pool: &RunnerPool,
    is_automatic: bool,
    is_in_use: bool,
    known: &mut Option<KnownTemplate>,
) -> Result<Option<PodTemplateSpec>, Trouble> {
    let now = context.clock.monotonic();
    let generation = pool.metadata.generation;
    let own = &pool.spec.pod_template_name;
    if let Some(known) = known.as_ref().filter(|known| known.generation == generation)
        && (now.saturating_sub(known.at) < READ_PERIOD || own.is_none() && !is_in_use)
    {
        return Ok(known.content.clone());
    }
    let namespace = namespace_of(&pool.metadata);
    let place = match own {
        None if is_automatic => default_in(namespace, context).await?,
        _ => own.clone().map(|name| (namespace, name)),
    };
    let mut content = None;
    if let Some((namespace, name)) = place {
        let text = server::text_of::<PodTemplate>(&context.kube, namespace, &name).await;
        content = deployment::template(&name, &text.map_err(trouble::refusal)?)?.template;
        let containers = content
            .as_ref()
            .and_then(|template| template.spec.as_ref())
            .map_or(&[][..], |spec| &spec.containers);
        if containers.iter().all(|container| container.name != CONTAINER)
            && known.as_ref().is_none_or(|known| known.content != content)
        {
            let note = format!(
                "the PodTemplate {name} has no container named {CONTAINER}, so tasks get none of its mounts and variables"
            );
            events::publish::<RunnerPool>(
                context,
                &pool.metadata,
                WARNING,
                "NoRunnerContainer",
                "Read",
                &note,
            )
            .await;
        }
    }
    Ok(known.insert(KnownTemplate { at: now, generation, content }).content.clone())
}

/// The digest that pods would get from a pool and its own PodTemplate as they are now; `None` if they cannot be read.
pub(crate) async fn inputs_now(
    namespace: &str,
    name: &str,
    cluster_id: &str,
    context: &Context,
) -> Option<u64> {
    let text = server::text_of::<RunnerPool>(&context.kube, namespace, name).await.ok()?;
    let Bare::<RunnerPool>(pool) = serde_json::from_str(&text).ok()?;
    let mut base = None;
    if let Some(name) = &pool.spec.pod_template_name {
        let text = server::text_of::<PodTemplate>(&context.kube, namespace, name).await.ok()?;
        base = deployment::template(name, &text).ok()?.template;
    }
    Some(deployment::inputs(&pool, base.as_ref(), &context.authorities, cluster_id))
}

/// The namespace and the name of the default.
async fn default_in<'a>(
    namespace: &'a str,
    context: &'a Context,
) -> Result<Option<(&'a str, String)>, Trouble> {
    let found =
        in_time(Api::<server::Metadata<Namespace>>::all(context.kube.clone()).get_opt(namespace))
            .await;
    let named = found
        .map_err(trouble::refusal)?
        .and_then(|it| it.0.metadata.annotations?.remove(ANNOTATION));
    let settings = &context.settings;
    let of_installation =
        settings.pools.pod_template.clone().map(|name| (settings.namespace.as_str(), name));
    Ok(named.map(|name| (namespace, name)).or(of_installation).filter(|(_, name)| !name.is_empty()))
}
