//! A tenant gets what the namespace allows, and nothing of other tenants.

use serde_json::json;

use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab};

pub(crate) fn the_rules_of_a_namespace_hold_and_are_named(lab: &Lab) -> Checked<()> {
    let job = |name: &str, resources, env| {
        lab.apply("Job", name, &json!({ "template": { "image": IMAGE, "command": ["/bin/true"], "env": env }, "resources": resources }))
    };
    job("gpu", json!({ "gpu": 1 }), json!([]))?;
    lab.trouble("gpu", "PodsUnschedulable", "nvidia.com/gpu")?;

    let from = json!({ "secretKeyRef": { "name": "wandb", "key": "key" } });
    job("secret", json!({}), json!([{ "name": "KEY", "valueFrom": from }]))?;
    lab.trouble("secret", "ContainerRefused", "wandb")?;

    let mount = json!({ "name": "runner", "image": "unused", "volumeMounts": [{ "name": "book", "mountPath": "/book" }] });
    let pod = json!({ "containers": [mount], "volumes": [{ "name": "book", "configMap": { "name": "openings" } }] });
    let template = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": "book" }, "template": { "spec": pod } });
    lab.shell(&format!("echo '{template}' | kubectl create --namespace lab --filename -"))?;
    lab.apply("RunnerPool", "book", &json!({ "image": IMAGE, "podTemplateName": "book" }))?;
    lab.job("book", "book", &["/bin/true"], 1)?;
    lab.trouble("book", "PodsUnprepared", "openings")?;
    lab.shell("anna create configmap openings")?;

    lab.apply("RunnerPool", "root", &json!({ "image": IMAGE, "runAsUser": 0 }))?;
    lab.job("root", "root", &["/bin/true"], 1)?;
    lab.trouble("root", "PodsRefused", "PodSecurity")?;

    lab.apply(
        "RunnerPool",
        "pushy",
        &json!({ "image": IMAGE, "priorityClassName": "ringrift-ringrift" }),
    )?;
    lab.job("pushy", "pushy", &["/bin/true"], 1)?;
    lab.trouble("pushy", "PodsRefused", "for the pods of RingRift itself")?;
    let foreign = "kubectl create deployment foreign --namespace lab --image x --as system:serviceaccount:ringrift:ringrift-controller";
    assert!(
        lab.show(&format!("{foreign} 2>&1 || true"))?
            .contains("only the Deployments and pods of its pools")
    );

    lab.job("nowhere", "nowhere", &["/bin/true"], 1)?;
    lab.trouble("nowhere", "PoolMissing", "nowhere")?;

    lab.shell("anna create secret generic wandb --from-literal key=1")?;
    lab.complete("rrj/secret")?;
    lab.complete("rrj/book")?;

    lab.shell("kubectl create quota small --namespace lab --hard requests.cpu=200m")?;
    job("large", json!({ "cpu": "900m" }), json!([]))?;
    lab.trouble("large", "PodsRefused", "quota")?;
    lab.shell("kubectl create quota strict --namespace lab --hard limits.cpu=1")?;
    lab.apply(
        "RunnerPool",
        "limited",
        &json!({ "image": IMAGE, "resources": { "cpu": "10m" }, "limits": { "cpu": 1 } }),
    )?;
    lab.job("limited", "limited", &["/bin/true"], 1)?;
    lab.complete("rrj/limited")?;
    lab.shell("kubectl delete quota small strict --namespace lab; anna delete rrj gpu root pushy nowhere large; anna delete rrp --all").map(drop)
}

/// A task can read the token of its pod, so that token must be worth nothing else.
pub(crate) fn the_token_of_a_runner_opens_nothing_else(lab: &Lab) -> Checked<()> {
    lab.warm_pool("spy", 1, 1)?;
    lab.job("spy", "spy", &["/bin/cat", "/ringrift/token/token"], 1)?;
    lab.complete("rrj/spy")?;
    let codes = lab.show(
        r#"token=$(kubectl ringrift -n lab logs job/spy/0)
        voter=$(kubectl get pod --namespace ringrift ringrift-voter-0 --output jsonpath={.status.podIP})
        ask() { curl --silent --insecure --output /dev/null --write-out '%{http_code} ' --header "Authorization: Bearer $token" "$@"; }
        ask https://$voter:8770/runs
        ask https://$voter:8770/runs --json '{"run_id": "x", "spec": {"job": {"argv": ["/bin/true"]}}}'
        ask https://$voter:8770/pools/keys --request PUT --json '{"keys": []}'
        ask https://10.250.0.1:6443/api/v1/namespaces/lab/pods"#,
    )?;
    assert_eq!(
        codes, "403 403 403 401 ",
        "the voters know the token and refuse, and the API server does not take it"
    );
    lab.shell("anna delete rrp/spy").map(drop)
}

pub(crate) fn a_deleted_namespace_goes(lab: &Lab) -> Checked<()> {
    lab.apply(
        "Job",
        "last",
        &json!({ "template": { "image": IMAGE, "command": ["/bin/sleep", "3600"] } }),
    )?;
    let status = lab.wait("rrj/last", LIMIT, |status| status["active"] == 1)?;
    lab.shell("kubectl delete namespace lab --timeout 120s")?;
    let run = lab.show(&format!("kubectl ringrift get {} || true", status["runId"]))?;
    assert!(run.contains("cancelled"), "{run}");
    Ok(())
}
