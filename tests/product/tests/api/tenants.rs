//! The objects of one namespace do not stop the controller for the others.

use ringrift_harness::agents::wait_for;
use ringrift_product::cluster::TROUBLE_LIMIT;
use serde_json::{Value, json};

use crate::api::control::{apply, ours};
use crate::api::world::{Checked, SOON, USERS, World, sleepers};

/// Kubernetes stores this time, and the controller's library cannot read it.
const LAST_SECOND: &str = "9999-12-31T23:59:59Z";
/// Eight at a time, and 5 s each: a look at all of them takes 50 s.
const SLOW_POOLS: usize = 80;

async fn create(world: &World, namespace: &str, objects: &[Value]) -> Checked<()> {
    let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects }).to_string();
    world.api.kubectl(&["create", "namespace", namespace]).await?;
    world
        .api
        .kubectl_with(&["create", "--namespace", namespace, "--filename=-"], Some(&list))
        .await?;
    Ok(())
}

fn one_runner() -> Value {
    json!({ "image": "selfplay", "runners": { "min": 1, "max": 1 } })
}

async fn a_new_pool_gets_its_deployment(world: &World, name: &str) -> Checked<()> {
    apply(world, "RunnerPool", name, one_runner()).await?;
    let deployment = format!("deployment/ringrift-{name}");
    world
        .wait(&deployment, "has a replica", TROUBLE_LIMIT, |it| it["spec"]["replicas"] == 1)
        .await?;
    world.api.kubectl(&["delete", "--namespace", USERS, "rrp", name]).await?;
    Ok(())
}

pub(crate) async fn dates_that_cannot_be_read_stop_nobody(world: &mut World) -> Checked<()> {
    let labels = json!({ "ringrift.dev/pool": "any" });
    let metadata = json!({ "name": "dated", "labels": labels });
    let pod = json!({ "serviceAccountName": "dated", "containers": [{ "name": "runner", "image": "selfplay" }] });
    let template =
        json!({ "metadata": { "labels": labels, "creationTimestamp": LAST_SECOND }, "spec": pod });
    let deployment =
        json!({ "replicas": 0, "selector": { "matchLabels": labels }, "template": template });
    let objects = [
        json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata }),
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": pod }),
        json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": deployment }),
        ours("RunnerPool", "dated", &one_runner()),
        ours("Job", "dated", &json!({ "template": { "command": ["x"] }, "suspend": true })),
    ];
    world.controller("first")?.kill().await?;
    create(world, "dated", &objects).await?;
    let change = |field, value| json!({ "op": "replace", "path": format!("/metadata/managedFields/0/{field}"), "value": value });
    let patch = json!([change("manager", "x"), change("time", LAST_SECOND)]);
    let words = format!(
        "patch --namespace dated pod/dated rrp/dated rrj/dated --type=json --patch={patch} --output=json --show-managed-fields"
    );
    let stored = world.api.kubectl(&words.split(' ').collect::<Vec<_>>()).await?;
    assert_eq!(stored.matches(LAST_SECOND).count(), 3, "{stored}");
    world.start_controller("first").await?;
    world.apply(&sleepers("beside-dates", 0, 1)).await?;
    world.complete("rrj/beside-dates").await?;
    a_new_pool_gets_its_deployment(world, "beside-dates").await?;
    let all = "rrj,rrp,deployments,pods";
    world.api.kubectl(&["delete", "--namespace=dated", all, "--all", "--timeout=30s"]).await?;
    Ok(())
}

pub(crate) async fn a_namespace_whose_calls_hang_delays_no_other(world: &World) -> Checked<()> {
    // The kernel accepts the connections, and no program reads from them.
    let silent = std::net::TcpListener::bind("127.0.0.1:0")?;
    let webhook = json!({
        "name": "slow.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
        "clientConfig": { "url": format!("https://{}", silent.local_addr()?) },
        "namespaceSelector": { "matchLabels": { "kubernetes.io/metadata.name": "slow" } },
        "rules": [{ "apiGroups": ["apps"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["deployments"] }],
    });
    let webhooks = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration",
        "metadata": { "name": "slow" }, "webhooks": [webhook],
    });
    let pools =
        (0..SLOW_POOLS).map(|number| ours("RunnerPool", &format!("p{number}"), &one_runner()));
    create(world, "slow", &std::iter::once(webhooks).chain(pools).collect::<Vec<_>>()).await?;
    wait_for("a call has timed out", SOON, async || {
        let get = ["get", "rrp", "--namespace=slow", "--output=jsonpath={..message}"];
        let messages = world.api.kubectl(&get).await.map_err(|error| error.to_string())?;
        Ok(messages.contains("did not answer").then_some(()))
    })
    .await?;
    a_new_pool_gets_its_deployment(world, "beside-slow").await?;
    world
        .api
        .kubectl(&["delete", "--raw", "/apis/ringrift.dev/v1alpha1/namespaces/slow/runnerpools"])
        .await?;
    world.api.kubectl(&["delete", "validatingwebhookconfiguration", "slow"]).await?;
    Ok(())
}
