//! Puts a PodTemplate under the pod of a pool.
//!
//! There are three layers: the defaults of RingRift and of the installation, then the PodTemplate, and then what the pool states.

use k8s_openapi::api::core::v1::{Container, PodSpec, PodTemplateSpec};
use ringrift_crds::pool::RunnerPoolSpec;
use ringrift_wire::manifest::number;
use serde_json::{Value, json};

use crate::origin::CONTAINER;

/// Adds `base` to `ours`, the pod template of a pool with this spec.
pub(super) fn add_base(ours: &mut Value, mut base: PodTemplateSpec, spec: &RunnerPoolSpec) {
    let own_pod = ours["spec"].clone();
    if let Some(pod) = &mut base.spec {
        remove_conflicts(pod, &own_pod, spec);
    }
    merge(ours, json!(base));
    let pod = &mut ours["spec"];
    merge(pod, stated(spec));
    let resources = &mut pod["containers"][0]["resources"];
    merge(resources, own_pod["containers"][0]["resources"].clone());
    fit_resources(resources, spec);
}

/// The fields of a pod that a pool sets only if it states them.
fn stated(spec: &RunnerPoolSpec) -> Value {
    let devices = spec.resource_claim_template_name.as_ref();
    let user = |id| json!({ "runAsUser": id, "runAsNonRoot": id != 0 });
    json!({
        "serviceAccountName": spec.service_account_name,
        "priorityClassName": spec.priority_class_name,
        "runtimeClassName": spec.runtime_class_name,
        "nodeSelector": spec.node_selector,
        "securityContext": spec.run_as_user.map(user),
        "resourceClaims": devices.map(|name| [json!({ "name": "devices", "resourceClaimTemplateName": name })]),
        "volumes": [{ "name": "ringrift-work", "emptyDir": { "sizeLimit": spec.scratch } }],
    })
}

/// Removes the parts of a PodTemplate that a merge would not overwrite, and the values that the API server has filled in.
fn remove_conflicts(pod: &mut PodSpec, ours: &Value, spec: &RunnerPoolSpec) {
    let grace = &mut pod.termination_grace_period_seconds;
    *grace = ours["terminationGracePeriodSeconds"].as_i64().max(*grace);
    // The API server copies `serviceAccountName` into this older field.
    pod.service_account = None;
    if spec.resource_claim_template_name.is_some() {
        let claims = pod.resource_claims.iter_mut();
        claims.for_each(|claims| claims.retain(|claim| claim.name != "devices"));
    }
    for container in pod.init_containers.iter_mut().flatten().chain(&mut pod.containers) {
        // The default shows only a file that few programs write, and this also the last lines of a failed container.
        container.termination_message_policy = Some("FallbackToLogsOnError".to_owned());
        if container.name == CONTAINER {
            remove_from_runner(container, &ours["containers"][0], spec);
        }
    }
}

fn remove_from_runner(runner: &mut Container, ours: &Value, spec: &RunnerPoolSpec) {
    // A PodTemplate must name an image, from which the API server derives a pull policy.
    runner.image = None;
    runner.image_pull_policy = None;
    runner.command = None;
    runner.args = None;
    // A variable may not have both a value and a source.
    let own_names = Vec::from_iter(
        ours["env"].as_array().into_iter().flatten().map(|variable| &variable["name"]),
    );
    if let Some(variables) = &mut runner.env {
        variables.retain(|variable| own_names.iter().all(|name| **name != variable.name));
    }
    // The user of a container wins over that of its pod.
    if spec.run_as_user.is_some()
        && let Some(security) = &mut runner.security_context
    {
        security.run_as_user = None;
        security.run_as_non_root = None;
    }
}

/// Kubernetes refuses a request above its limit, so the one that the pool does not state gives way.
fn fit_resources(resources: &mut Value, spec: &RunnerPoolSpec) {
    for name in spec.resources.keys().chain(spec.limits.keys()) {
        let request = resources["requests"][name].clone();
        let limit = resources["limits"][name].clone();
        let (Some(requested), Some(most)) = (amount(name, &request), amount(name, &limit)) else {
            continue;
        };
        // The request of a GPU must equal its limit.
        let is_device = name.contains('/');
        if !spec.limits.contains_key(name) && requested > most {
            resources["limits"][name] = request;
        } else if !spec.resources.contains_key(name) && (requested > most || is_device) {
            resources["requests"][name] = limit;
        }
    }
}

fn amount(resource: &str, quantity: &Value) -> Option<u32> {
    if resource == "cpu" || resource.contains('/') {
        number::milli(quantity)
    } else {
        number::mebibytes(quantity)
    }
}

/// Writes `more` over `base`. Nulls are left out, and entries of lists are merged if they have the same name.
pub(super) fn merge(base: &mut Value, more: Value) {
    match more {
        Value::Null => {}
        Value::Object(fields) => {
            if !base.is_object() {
                *base = json!({});
            }
            for (name, value) in fields.into_iter().filter(|(_, value)| !value.is_null()) {
                merge(&mut base[name], value);
            }
        }
        Value::Array(entries) => {
            let mut list = if let Value::Array(list) = base.take() { list } else { Vec::new() };
            for entry in entries {
                // A volume may be mounted at several paths.
                let is_same = |known: &Value| {
                    entry["name"].is_string()
                        && known["name"] == entry["name"]
                        && known["mountPath"] == entry["mountPath"]
                };
                let at = list.iter().position(is_same).unwrap_or_else(|| {
                    list.push(Value::Null);
                    list.len() - 1
                });
                merge(&mut list[at], entry);
            }
            *base = Value::Array(list);
        }
        plain => *base = plain,
    }
}
