//! PodTemplates as the API server returns them, with the values that it has filled in.

use serde_json::{Value, json};

use crate::api::control::apply;
use crate::api::world::{Checked, SOON, World};

/// A pool that states every field of its pods.
fn full_pool() -> Value {
    json!({
        "image": "selfplay:1", "imagePullPolicy": "Never", "graceSeconds": 120, "runAsUser": 0, "scratch": "2Gi",
        "resources": { "cpu": 4, "memory": "512Mi", "nvidia.com/gpu": 1 }, "limits": { "ephemeral-storage": "1Gi" },
        "env": [
            { "name": "PLAIN", "value": "mine" },
            { "name": "KEY", "valueFrom": { "secretKeyRef": { "name": "mine", "key": "key" } } },
        ],
        "nodeSelector": { "disk": "mine" }, "tolerations": [{ "key": "mine" }], "podLabels": { "cost": "mine" },
        "runtimeClassName": "mine", "priorityClassName": "mine", "serviceAccountName": "mine",
        "imagePullSecretNames": ["mine"], "resourceClaimTemplateName": "mine",
    })
}

/// The pod template that a pool gets on top of this one, as it is stored.
async fn merged(world: &World, name: &str, mut pool: Value, base: Option<Value>) -> Checked<Value> {
    if let Some(base) = base {
        let object = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": name }, "template": base });
        world.apply(&object.to_string()).await?;
        pool["podTemplateName"] = name.into();
    }
    apply(world, "RunnerPool", name, pool).await?;
    let deployment = format!("deployment/ringrift-{name}");
    let mut deployment = world.wait(&deployment, "exists", SOON, |_| true).await?;
    let mut template = deployment["spec"]["template"].take();
    template["metadata"]["annotations"]["ringrift.dev/inputs"] = Value::Null;
    Ok(serde_json::from_str(&template.to_string().replace(name, "POOL"))?)
}

pub(crate) async fn an_empty_template_changes_nothing(world: &World) -> Checked<()> {
    let empty = json!({ "spec": { "containers": [{ "name": "runner", "image": "unused" }] } });
    for (number, pool) in [json!({ "image": "selfplay:1" }), full_pool()].into_iter().enumerate() {
        let without = merged(world, &format!("bare-{number}"), pool.clone(), None).await?;
        let with = merged(world, &format!("based-{number}"), pool, Some(empty.clone())).await?;
        assert_eq!(with, without);
    }
    Ok(())
}

/// A template that has another value for each field of [`full_pool`].
fn contrary() -> Value {
    let secret = json!({ "secretKeyRef": { "name": "theirs", "key": "other" } });
    let runner = json!({
        "name": "runner", "image": "theirs", "command": ["theirs"], "args": ["theirs"], "imagePullPolicy": "Always",
        "env": [{ "name": "KEY", "value": "theirs" }, { "name": "PLAIN", "valueFrom": secret }],
        "securityContext": { "runAsUser": 7, "runAsNonRoot": true },
        "resources": {
            "requests": { "cpu": "1", "memory": "200Mi", "ephemeral-storage": "5Gi", "nvidia.com/gpu": "2" },
            "limits": { "cpu": "2", "memory": "200Mi", "ephemeral-storage": "5Gi", "nvidia.com/gpu": "2" },
        },
    });
    json!({
        "metadata": { "labels": { "cost": "theirs" } },
        "spec": {
            "containers": [runner], "terminationGracePeriodSeconds": 100, "nodeSelector": { "disk": "theirs" },
            "runtimeClassName": "theirs", "priorityClassName": "theirs", "serviceAccountName": "theirs",
            "securityContext": { "runAsUser": 8, "runAsNonRoot": true },
            "resourceClaims": [{ "name": "devices", "resourceClaimName": "theirs" }],
            "volumes": [{ "name": "ringrift-work", "emptyDir": { "sizeLimit": "9Gi" } }],
        },
    })
}

pub(crate) async fn a_pool_wins_over_its_template(world: &World) -> Checked<()> {
    let mut expected = merged(world, "alone", full_pool(), None).await?;
    // Kubernetes refuses a request above its limit, so the template's values yield only that far.
    let resources = &mut expected["spec"]["containers"][0]["resources"];
    resources["limits"]["cpu"] = "4".into();
    resources["requests"]["ephemeral-storage"] = "1Gi".into();
    assert_eq!(merged(world, "against", full_pool(), Some(contrary())).await?, expected);
    Ok(())
}

pub(crate) async fn a_template_wins_over_the_defaults(world: &World) -> Checked<()> {
    let mut base = contrary();
    base["metadata"]["annotations"] =
        json!({ "cluster-autoscaler.kubernetes.io/safe-to-evict": "false" });
    base["spec"]["automountServiceAccountToken"] = true.into();
    base["spec"]["enableServiceLinks"] = true.into();
    base["spec"]["nodeSelector"]["kubernetes.io/arch"] = "riscv64".into();
    let pool = json!({ "image": "selfplay:1" });
    let pod = merged(world, "under", pool, Some(base.clone())).await?;
    for pointer in [
        "/metadata/labels/cost",
        "/metadata/annotations/cluster-autoscaler.kubernetes.io~1safe-to-evict",
        "/spec/automountServiceAccountToken",
        "/spec/enableServiceLinks",
        "/spec/terminationGracePeriodSeconds",
        "/spec/nodeSelector",
        "/spec/runtimeClassName",
        "/spec/priorityClassName",
        "/spec/serviceAccountName",
        "/spec/resourceClaims",
        "/spec/securityContext/runAsUser",
        "/spec/containers/0/resources",
        "/spec/containers/0/securityContext/runAsUser",
    ] {
        assert_eq!(pod.pointer(pointer), base.pointer(pointer), "{pointer}");
    }
    assert_eq!(pod["spec"]["volumes"][2], base["spec"]["volumes"][0]);
    Ok(())
}
