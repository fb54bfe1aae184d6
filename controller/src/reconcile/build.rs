//! Turns an object into a run for the agents and a pool for its pods, without any calls.
//!
//! Objects with the same image, resources and nodes share one pool. So the second of two such Jobs finds its pods warm.

use std::collections::{BTreeMap, BTreeSet};

use kube::api::ObjectMeta;
use ringrift_crds::RunnerPool;
use ringrift_crds::pool::{AUTOMATIC, KUEUE_QUEUE, RunnerPoolSpec};
use ringrift_spec::job::manifest::Placement;
use ringrift_spec::program::manifest::EnvVar;
use ringrift_trust::pin::digest_of;
use ringrift_wire::manifest::{ManifestError, Target, number};
use ringrift_wire::run::Submit;
use serde_json::{Value, json};

use super::dereference::Referenced;
use super::kind::Step;
use super::{Kind, run_id};
use crate::args::Settings;
use crate::server::namespace_of;

/// Memory of a pod beside that of its tasks: for the runner, its supervisors, and pages of files.
const RUNNER_MIB: u64 = 128;
/// Disk of a pod beside that of its tasks: for the runner's programs, 1 GiB of kept output, and the pod's log.
const RUNNER_DISK_MIB: u64 = 2_048;
/// Tasks that may share one GPU in a pool that the controller makes.
const SHARES_MAX: u32 = 64;
/// Characters of the image's name with which the name of such a pool begins.
const STEM_CHARS_MAX: usize = 24;

/// A run that the agents can take.
#[derive(Debug)]
pub(super) struct Built {
    pub(super) submit: Submit,
    /// The pool that the controller makes for it, unless that exists.
    pub(super) pool: Option<RunnerPool>,
    /// The same for the trainer of a Training.
    pub(super) train_pool: Option<RunnerPool>,
    /// The same for its `prepare` step.
    pub(super) prepare_pool: Option<RunnerPool>,
}

/// The API server has checked bounds by the schema and relations by CEL. So a spec that is refused here was stored under an older
/// definition, or does not fit this installation.
///
/// # Errors
/// [`ManifestError`] names the first field that cannot be used.
pub(super) fn build<K: Kind>(
    mut object: K,
    referenced: Referenced,
    settings: &Settings,
) -> Result<Built, ManifestError> {
    let image = complete_contestants(&mut object, &referenced)?
        .or_else(|| settings.pools.default_image.clone());
    let namespace = namespace_of(object.meta()).to_owned();
    let label = object.meta().labels.as_ref().and_then(|labels| labels.get(KUEUE_QUEUE)).cloned();
    let kueue_queue = referenced.kueue_queue.or(label);
    let mut pool = None;
    let mut train_pool = None;
    let mut prepare_pool = None;
    if object.control().runner_pool_name.is_none()
        && let Some(image) = image
    {
        let grace_seconds = object.grace_seconds().and_then(|seconds| seconds.try_into().ok());
        let mut labels = object.meta().labels.clone().unwrap_or_default();
        labels.retain(|label, _| settings.pools.inherited_labels.contains(label));
        let pool_for = |resources, env, placement| {
            let spec = shape(&image, resources, env, placement, kueue_queue.clone(), settings)?;
            Ok::<_, ManifestError>(automatic(
                &namespace,
                RunnerPoolSpec { grace_seconds, pod_labels: labels.clone(), ..spec },
                settings,
            ))
        };
        let (env, placement) = object.take_for_pods();
        pool = Some(pool_for(json!(object.control().resources), env, placement.clone())?);
        for (step, made) in [(Step::Prepare, &mut prepare_pool), (Step::Train, &mut train_pool)] {
            if object.pool_of(step).is_none()
                && let Some((resources, env, own)) = object.take_for(step)
            {
                *made = Some(pool_for(json!(resources), env, own.or_else(|| placement.clone()))?);
            }
        }
    }
    let name = |given: Option<&String>, made: &Option<RunnerPool>| {
        let name = given.or(made.as_ref().and_then(|pool| pool.metadata.name.as_ref()))?;
        Some(format!("{namespace}:{name}"))
    };
    let pool_name = name(object.control().runner_pool_name.as_ref(), &pool);
    let train_pool_name = name(object.pool_of(Step::Train), &train_pool);
    let prepare_pool_name = name(object.pool_of(Step::Prepare), &prepare_pool);
    let run_id = run_id::<K>(object.meta());
    let budget = object.control().budget()?;
    let (queue, spec) = object.into_manifest().into_http(Target::Kubernetes)?;
    let submit = Submit {
        after: referenced.after,
        pool: pool_name,
        train_pool: train_pool_name,
        prepare_pool: prepare_pool_name,
        budget,
        ..Submit::new(run_id, queue, spec)
    };
    Ok(Built { submit, pool, train_pool, prepare_pool })
}

/// Fills in what contestants take from their Engines. Returns the image of the object, or else that of its Engines.
fn complete_contestants<K: Kind>(
    object: &mut K,
    referenced: &Referenced,
) -> Result<Option<String>, ManifestError> {
    for contestant in object.contestants() {
        let Some(engine) =
            contestant.engine_name.take().and_then(|name| referenced.engines.get(&name))
        else {
            continue;
        };
        contestant.command.get_or_insert_with(|| engine.command.clone());
        contestant.options = engine
            .options
            .clone()
            .into_iter()
            .chain(std::mem::take(&mut contestant.options))
            .collect();
    }
    let mut images: BTreeSet<&String> =
        referenced.engines.values().filter_map(|engine| engine.image.as_ref()).collect();
    if object.image().is_none() && object.control().runner_pool_name.is_none() && images.len() > 1 {
        let problem = format!(
            "must name an image that has all engines, since a pair is played in one pod; the Engines have {images:?}"
        );
        return Err(ManifestError { field: "spec.image".to_owned(), problem });
    }
    Ok(object.image().or(images.pop_first()).cloned())
}

/// A pod has one task, or as many as share one GPU.
fn shape(
    image: &str,
    task: Value,
    env: Vec<EnvVar>,
    placement: Option<Placement>,
    kueue_queue: Option<String>,
    settings: &Settings,
) -> Result<RunnerPoolSpec, ManifestError> {
    if let Some(EnvVar { name, .. }) = env.iter().find(|variable| variable.value_from.is_none()) {
        let problem = format!(
            "takes {name} from a secret file of agents, which pods lack; use valueFrom.secretKeyRef"
        );
        return Err(ManifestError { field: "spec".to_owned(), problem });
    }
    let cpu = number::milli(&task["cpu"]).unwrap_or(0);
    let gpu = number::milli(&task["gpu"]).unwrap_or(0);
    let memory = number::mebibytes(&task["memory"]).unwrap_or(0);
    let gpu_memory = number::mebibytes(&task["gpuMemory"]).unwrap_or(0);
    let disk = number::mebibytes(&task["disk"]).unwrap_or(0);
    let slots = u64::from(1_000_u32.checked_div(gpu).unwrap_or(1).clamp(1, SHARES_MAX));
    let gpus = gpu.div_ceil(1_000).max(u32::from(gpu_memory > 0));
    let gpu_resource = settings.pools.gpu_resource.as_str();
    let of_cpu = (cpu > 0).then(|| ("cpu", format!("{}m", slots * u64::from(cpu))));
    let disk_limit = format!("{}Mi", slots * u64::from(disk) + RUNNER_DISK_MIB);
    let limits = [of_cpu.clone(), (disk > 0).then_some(("ephemeral-storage", disk_limit))];
    let limits = if settings.pools.runners_limited {
        BTreeMap::from_iter(limits.into_iter().flatten())
    } else {
        BTreeMap::new()
    };
    let resources = [
        of_cpu,
        (memory > 0).then(|| ("memory", format!("{}Mi", slots * u64::from(memory) + RUNNER_MIB))),
        (disk > 0).then(|| ("ephemeral-storage", format!("{}Mi", slots * u64::from(disk)))),
        (gpus > 0).then(|| (gpu_resource, gpus.to_string())),
    ];
    let spec = json!({
        "clusterName": settings.cluster_name,
        "image": image,
        "runners": { "max": settings.pools.runners_max, "idleSeconds": settings.pools.runners_idle },
        "slotsPerRunner": slots,
        "resources": resources.into_iter().flatten().collect::<BTreeMap<_, _>>(),
        "limits": limits,
        "env": env,
        "nodeSelector": placement.map(|placement| placement.node_labels).unwrap_or_default(),
        "tolerations": Vec::from_iter((gpus > 0).then(|| json!({ "key": gpu_resource, "operator": "Exists" }))),
        "kueueQueueName": kueue_queue,
    });
    serde_json::from_value(spec)
        .map_err(|error| ManifestError { field: "spec".to_owned(), problem: error.to_string() })
}

/// The pool of a shape, with a name such as `selfplay-3f0c9a61d2`. Each installation has its own.
fn automatic(namespace: &str, spec: RunnerPoolSpec, settings: &Settings) -> RunnerPool {
    let digest =
        digest_of(json!([settings.namespace, settings.lease, spec]).to_string().as_bytes());
    let repository =
        spec.image.split('@').next().and_then(|image| image.rsplit('/').next()).unwrap_or_default();
    let letters =
        repository.chars().take_while(|it| *it != ':').filter(char::is_ascii_alphanumeric);
    let stem: String = letters.take(STEM_CHARS_MAX).collect::<String>().to_ascii_lowercase();
    let metadata = ObjectMeta {
        name: Some(
            format!("{stem}-{}", hex::encode(&digest[..5])).trim_start_matches('-').to_owned(),
        ),
        namespace: Some(namespace.to_owned()),
        labels: Some([(AUTOMATIC.to_owned(), "true".to_owned())].into()),
        ..ObjectMeta::default()
    };
    RunnerPool { metadata, spec, status: None }
}
