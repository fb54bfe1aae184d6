//! The Deployment of a pool. No kubelet runs here, so no pod starts.

use ringrift_harness::agents::wait_for;
use ringrift_product::apiserver::ApiServerError;
use ringrift_product::cluster::TROUBLE_LIMIT;
use serde_json::{Value, json};

use crate::api::control::{apply, has_reason};
use crate::api::world::{Checked, SOON, USERS, World, condition};

const DEPLOYMENT: &str = "deployment/ringrift-kept";

fn image(deployment: &Value) -> &Value {
    &deployment["spec"]["template"]["spec"]["containers"][0]["image"]
}

pub(crate) async fn a_pool_is_scaled_and_an_edit_of_its_deployment_is_undone(
    world: &World,
) -> Checked<()> {
    apply(
        world,
        "RunnerPool",
        "kept",
        json!({ "image": "selfplay", "price": "1.25", "runners": { "min": 0, "max": 0 } }),
    )
    .await?;
    has_reason(world, "rrp/kept", "PoolSuspended").await?;
    apply(
        world,
        "Job",
        "pooled",
        json!({ "runnerPoolName": "kept", "template": { "command": ["x"] }, "completions": 9 }),
    )
    .await?;
    assert_eq!(
        condition(&has_reason(world, "rrj/pooled", "PoolSuspended").await?, "Stalled")["status"],
        "True"
    );
    world.api.kubectl(&["scale", "--namespace", USERS, "rrp/kept", "--replicas=2"]).await?;
    world.wait(DEPLOYMENT, "has two replicas", SOON, |it| it["spec"]["replicas"] == 2).await?;
    let deployment = world.object(DEPLOYMENT).await?;
    assert!(deployment["spec"].to_string().contains("--price=1.25"), "{deployment}");
    has_reason(world, "rrp/kept", "RunnersStarting").await?;
    let columns = world.api.kubectl(&["get", "--namespace", USERS, "rrp"]).await?;
    let columns = columns.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(columns.contains("kept Scaling 0 2 0 RunnersStarting selfplay"), "{columns}");
    world
        .api
        .kubectl(&["set", "image", "--namespace", USERS, DEPLOYMENT, "runner=by-hand"])
        .await?;
    world
        .wait(DEPLOYMENT, "has the pool's image again", SOON, |it| image(it) == "selfplay")
        .await
        .map(drop)
}

/// The agents are away when this begins.
pub(crate) async fn a_pool_can_be_suspended_without_the_agents(world: &World) -> Checked<()> {
    let told = has_reason(world, "rrp/kept", "AgentsUnreachable").await?;
    assert_eq!(condition(&told, "Observed")["status"], "Unknown");
    assert_eq!(world.object(DEPLOYMENT).await?["spec"]["replicas"], 2);
    let suspend = r#"--patch={"spec":{"suspend":true}}"#;
    world
        .api
        .kubectl(&["patch", "--namespace", USERS, "rrp/kept", "--type=merge", suspend])
        .await?;
    world.wait(DEPLOYMENT, "has no replicas", SOON, |it| it["spec"]["replicas"] == 0).await?;
    world
        .api
        .kubectl(&["delete", "--namespace", USERS, "rrp/kept", "rrj/pooled", "--wait=false"])
        .await?;
    Ok(())
}

pub(crate) async fn a_large_pod_template_stalls_only_its_own_pool(world: &World) -> Checked<()> {
    let env: Vec<Value> =
        (0..20_000).map(|number| json!({ "name": format!("V{number}") })).collect();
    let spec = json!({ "containers": [{ "name": "runner", "image": "unused", "env": env }] });
    let template = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": "large" }, "template": { "spec": spec } });
    world
        .api
        .kubectl_with(
            &["create", "--namespace", USERS, "--filename=-"],
            Some(&template.to_string()),
        )
        .await?;
    apply(world, "RunnerPool", "large", json!({ "image": "selfplay", "podTemplateName": "large" }))
        .await?;
    let pool = has_reason(world, "rrp/large", "PodsRefused").await?;
    assert!(
        condition(&pool, "Stalled")["message"].to_string().contains("of at most 32768"),
        "{pool}"
    );
    world.api.kubectl(&["delete", "--namespace", USERS, "rrp/large", "podtemplate/large"]).await?;
    Ok(())
}

/// The API server refuses a Deployment that asks for half a GPU.
pub(crate) async fn a_pool_shrinks_although_its_new_deployment_is_refused(
    world: &World,
) -> Checked<()> {
    let pool = |gpus: &str, pods: u32| json!({ "image": "selfplay", "resources": { "nvidia.com/gpu": gpus }, "runners": { "min": pods, "max": pods } });
    let deployment = "deployment/ringrift-halved";
    apply(world, "RunnerPool", "halved", pool("1", 2)).await?;
    world.wait(deployment, "has two replicas", SOON, |it| it["spec"]["replicas"] == 2).await?;
    apply(world, "RunnerPool", "halved", pool("500m", 0)).await?;
    has_reason(world, "rrp/halved", "PodsRefused").await?;
    world.wait(deployment, "has no replicas", SOON, |it| it["spec"]["replicas"] == 0).await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrp/halved"]).await?;
    Ok(())
}

/// Repeats a command of kubectl until it fails with these words. A new admission policy takes a moment.
async fn wait_for_refusal(world: &World, command: &[&str], words: &str) -> Checked<()> {
    let is_denied = |error: ApiServerError| error.to_string().contains(words);
    let policy_holds = async { while !world.api.kubectl(command).await.is_err_and(is_denied) {} };
    Ok(tokio::time::timeout(SOON, policy_holds).await?)
}

/// A pod that seems busy, and a policy that refuses each change of a pod. The gate gives the pool a reason to show.
const FROZEN_POD: &str = "
{apiVersion: v1, kind: ServiceAccount, metadata: {name: frozen}}
---
{apiVersion: v1, kind: Pod, metadata: {name: frozen, labels: {ringrift.dev/pool: frozen},
  annotations: {controller.kubernetes.io/pod-deletion-cost: '1'}},
  spec: {serviceAccountName: frozen, schedulingGates: [{name: kueue.x-k8s.io/admission}], containers: [{name: runner, image: selfplay}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: frozen},
  spec: {validations: [{expression: 'false'}],
  matchConstraints: {resourceRules: [{apiGroups: [''], apiVersions: [v1], operations: [UPDATE], resources: [pods]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: frozen},
  spec: {policyName: frozen, validationActions: [Deny]}}";

pub(crate) async fn a_pool_shrinks_although_its_pods_cannot_be_marked(
    world: &World,
) -> Checked<()> {
    let pool = |pods: u32| json!({ "image": "selfplay", "runners": { "min": pods, "max": pods } });
    world
        .api
        .kubectl_with(&["create", "--namespace", USERS, "--filename=-"], Some(FROZEN_POD))
        .await?;
    apply(world, "RunnerPool", "frozen", pool(2)).await?;
    has_reason(world, "rrp/frozen", "KueueWaiting").await?;
    let deployment = "deployment/ringrift-frozen";
    world.wait(deployment, "has two replicas", SOON, |it| it["spec"]["replicas"] == 2).await?;
    let change = ["annotate", "--namespace", USERS, "pod/frozen", "any=change", "--dry-run=server"];
    wait_for_refusal(world, &change, "ValidatingAdmissionPolicy").await?;
    apply(world, "RunnerPool", "frozen", pool(1)).await?;
    world.wait(deployment, "has one replica", SOON, |it| it["spec"]["replicas"] == 1).await?;
    world
        .api
        .kubectl_with(&["delete", "--namespace", USERS, "--filename=-"], Some(FROZEN_POD))
        .await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrp/frozen"]).await?;
    Ok(())
}

pub(crate) async fn a_deleted_pool_returns_although_the_predecessor_has_gone(
    world: &World,
) -> Checked<()> {
    apply(world, "Job", "earlier", json!({ "template": { "command": ["/bin/true"] } })).await?;
    world.complete("rrj/earlier").await?;
    let template = json!({ "image": "returns", "command": ["x"] });
    apply(
        world,
        "Job",
        "later",
        json!({ "template": template, "after": [{ "kind": "Job", "name": "earlier" }] }),
    )
    .await?;
    let job = world
        .wait("rrj/later", "has a run", SOON, |it| it["status"]["startTime"].is_string())
        .await?;
    let pool = format!("rrp/{}", job["status"]["runnerPoolName"].as_str().unwrap_or_default());
    let uid = world.object(&pool).await?["metadata"]["uid"].clone();
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/earlier", &pool]).await?;
    world.wait(&pool, "is made again", SOON, |it| it["metadata"]["uid"] != uid).await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrj/later"]).await?;
    world.api.kubectl(&["delete", "--namespace", USERS, &pool]).await?;
    Ok(())
}

const NO_STATUS: &str = "
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: mute},
  spec: {validations: [{expression: 'false', message: no status}], matchConstraints: {resourceRules: [
  {apiGroups: [ringrift.dev], apiVersions: ['*'], operations: ['*'], resources: [runnerpools/status]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: mute},
  spec: {policyName: mute, validationActions: [Deny]}}";

pub(crate) async fn a_job_says_why_its_pool_gets_no_status(world: &World) -> Checked<()> {
    world.api.kubectl_with(&["create", "--filename=-"], Some(NO_STATUS)).await?;
    apply(world, "RunnerPool", "probe", json!({ "image": "selfplay" })).await?;
    let probe = [
        "patch",
        "--namespace",
        USERS,
        "rrp/probe",
        "--subresource=status",
        "--type=merge",
        "--patch={}",
    ];
    wait_for_refusal(world, &probe, "no status").await?;
    apply(world, "RunnerPool", "mute", json!({ "image": "selfplay" })).await?;
    apply(
        world,
        "Job",
        "mute",
        json!({ "runnerPoolName": "mute", "template": { "command": ["x"] } }),
    )
    .await?;
    let job = has_reason(world, "rrj/mute", "ApiServerRefused").await?;
    assert!(job["status"]["message"].to_string().contains("no status"), "{job}");
    world.api.kubectl_with(&["delete", "--filename=-"], Some(NO_STATUS)).await?;
    has_reason(world, "rrp/mute", "RunnersStarting").await?;
    world
        .api
        .kubectl(&["delete", "--namespace", USERS, "rrj/mute", "rrp/mute", "rrp/probe"])
        .await?;
    Ok(())
}

/// Pools that lack the same volume.
const UNPREPARED: usize = 40;

/// The test plays the kubelet. The first pod has 20 other events before the one that counts.
pub(crate) async fn many_pools_name_their_volumes_together(world: &World) -> Checked<()> {
    let kubectl = async |verb: &str, objects: Vec<Value>| {
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string();
        let words = format!("{verb} --namespace {USERS} --output=json --filename=-");
        world.api.kubectl_with(&words.split(' ').collect::<Vec<_>>(), Some(&list)).await
    };
    let each = |object: &dyn Fn(Value) -> Value| -> Vec<Value> {
        let metadata = |name| json!({ "name": name, "labels": { "ringrift.dev/pool": name, "unprepared": "" } });
        (0..UNPREPARED).map(|number| object(metadata(format!("unprepared-{number}")))).collect()
    };
    let pool = json!({ "image": "selfplay", "runners": { "min": 1, "max": 1 } });
    let pod = json!({ "serviceAccountName": "unprepared-0", "containers": [{ "name": "runner", "image": "selfplay" }] });
    let status = json!({ "phase": "Pending", "startTime": "2026-01-01T00:00:00Z" });
    let pods = each(
        &|it| json!({ "apiVersion": "v1", "kind": "Pod", "metadata": it, "spec": pod, "status": status }),
    );
    let account =
        json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": pods[0]["metadata"] });
    let pools = each(
        &|it| json!({ "apiVersion": "ringrift.dev/v1alpha1", "kind": "RunnerPool", "metadata": it, "spec": pool }),
    );
    kubectl("create", [vec![account], pools, pods.clone()].concat()).await?;
    let stored: Value = serde_json::from_str(&kubectl("get", pods.clone()).await?)?;
    let events = stored["items"].as_array().ok_or("kubectl printed no pods")?.iter().flat_map(|pod| {
        let name = pod["metadata"]["name"].as_str().unwrap_or_default();
        let uid = &pod["metadata"]["uid"];
        let others = if name == "unprepared-0" { 20 } else { 0 };
        (0..=others).map(move |number| json!({
            "apiVersion": "v1", "kind": "Event", "metadata": { "name": format!("{name}.{number:02}") },
            "involvedObject": { "kind": "Pod", "namespace": USERS, "name": name, "uid": uid },
            "reason": if number < others { "SuccessfulAttachVolume" } else { "FailedMount" }, "message": "no volume openings",
        }))
    });
    // Kubernetes accepts a series without a time, and the library cannot read it.
    let unreadable = json!({ "apiVersion": "v1", "kind": "Event", "metadata": { "name": "unreadable" },
        "involvedObject": { "kind": "Pod", "namespace": USERS, "name": "other" }, "series": { "count": 2 } });
    kubectl("create", events.chain([unreadable]).collect()).await?;
    kubectl("apply --server-side --subresource=status", pods).await?;
    let messages = [
        "get",
        "rrp",
        "--namespace",
        USERS,
        "--selector=unprepared",
        "--output=jsonpath={.items[*].status.message}",
    ];
    wait_for("all pools name the volume", TROUBLE_LIMIT, async || {
        let messages = world.api.kubectl(&messages).await.map_err(|error| error.to_string())?;
        let named = messages.matches("no volume openings").count();
        if named == UNPREPARED { Ok(Some(())) } else { Err(format!("{named} pools name it")) }
    })
    .await?;
    let all = "rrp,pods,serviceaccounts";
    world
        .api
        .kubectl(&["delete", all, "--namespace", USERS, "--selector=unprepared", "--wait=false"])
        .await?;
    Ok(())
}
