//! The policies of a cluster and of a namespace hold for the tasks, and a Job names the one that stops it.

use serde_json::json;

use crate::e2e::lab::{Checked, IMAGE, Lab, holds};

/// Prints `open` or `closed` for each argument such as `10.0.0.1:80`. The image has no module `socket`.
const KNOCK: &str = "
import _socket, sys
for host, port in (address.split(':') for address in sys.argv[1:]):
    door = _socket.socket()
    door.settimeout(3)
    print('closed' if door.connect_ex((host.encode(), int(port))) else 'open', end=' ')";

const DENY_ALL: &str =
    "{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: closed},
  spec: {podSelector: {}, policyTypes: [Ingress, Egress]}}";

const ONLY_OUR_REGISTRY: &str = r#"
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: images}, spec: {
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]},
  validations: [{expression: "object.spec.containers.all(it, it.image.startsWith(\"docker.io/\"))", message: only images of docker.io}]}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: images},
  spec: {policyName: images, validationActions: [Deny]}}"#;

/// Starts a task that connects to a voter's API, to that voter's port for Raft, and to the API server.
fn knock(lab: &Lab, job: &str, pool: &str) -> Checked<()> {
    let voter = lab.shell(
        "kubectl get pod --namespace ringrift ringrift-voter-0 --output jsonpath={.status.podIP}",
    )?;
    let api = format!("{voter}:8770");
    let raft = format!("{voter}:4321");
    lab.job(job, pool, &["/usr/bin/python3", "-c", KNOCK, &api, &raft, "10.250.0.1:6443"], 1)
}

fn doors(lab: &Lab, job: &str) -> Checked<String> {
    lab.complete(&format!("rrj/{job}"))?;
    Ok(lab.show(&format!("kubectl ringrift -n lab logs job/{job}/0"))?.trim().to_owned())
}

pub(crate) fn network_policies_hold_for_tasks(lab: &Lab) -> Checked<()> {
    // The enforcer learns the address of a pod from its status, and leaves the pod open until then.
    let rights = json!({ "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } });
    let pause = json!({ "name": "pause", "image": IMAGE, "command": ["/bin/sleep", "3"], "securityContext": rights });
    let pod = json!({ "initContainers": [pause], "containers": [{ "name": "runner", "image": "unused" }] });
    let template = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": "late" }, "template": { "spec": pod } });
    lab.shell(&format!("echo '{template}' | anna create --filename -"))?;
    for pool in ["before", "after"] {
        lab.apply("RunnerPool", pool, &json!({ "image": IMAGE, "podTemplateName": "late" }))?;
    }
    knock(lab, "before", "before")?;
    assert_eq!(doors(lab, "before")?, "open closed open", "the chart's policy must close Raft");

    lab.shell(&format!("echo '{DENY_ALL}' | anna apply --filename -"))?;
    knock(lab, "after", "after")?;
    assert!(holds(&lab.trouble("after", "RunnerCannotStart", "")?, "Stalled"));

    let allowed = lab.yaml_on_the_page("apiVersion: networking.k8s.io/v1")?;
    lab.shell(&format!("anna apply --filename - <<'END'\n{allowed}END"))?;
    assert_eq!(doors(lab, "after")?, "open closed closed", "the task must reach only the voters");

    lab.shell(
        "anna delete networkpolicy --all; kubectl delete networkpolicy --all --namespace ringrift",
    )?;
    knock(lab, "without", "after")?;
    assert_eq!(doors(lab, "without")?, "open open open", "only the policies must have closed them");
    Ok(())
}

pub(crate) fn an_image_policy_holds_and_is_named(lab: &Lab) -> Checked<()> {
    let foreign = "registry.example.com/lab/stockfish:15";
    lab.shell(&format!("echo '{ONLY_OUR_REGISTRY}' | kubectl apply --filename -"))?;
    // A new policy takes a moment.
    lab.wait_for_none(&format!("(kubectl run x --namespace ringrift --image {foreign} --dry-run=server 2>&1 || true) | sed '/only images/d'"))?;
    for (name, image) in [("foreign", foreign), ("allowed", IMAGE)] {
        lab.apply(
            "Job",
            name,
            &json!({ "template": { "image": image, "command": ["/bin/true"] } }),
        )?;
    }
    lab.trouble("foreign", "PodsRefused", "only images of docker.io")?;
    lab.complete("rrj/allowed").map(drop)
}

/// A Job waits at a quota for limits, until the administrator does what the page for users says.
pub(crate) fn limited_pods_fit_a_quota_of_limits(lab: &Lab) -> Checked<()> {
    lab.shell(
        "anna delete rrj --all; anna delete rrp --all
         kubectl create quota strict --namespace lab --hard limits.cpu=1",
    )?;
    let template = json!({ "image": IMAGE, "command": ["/bin/true"] });
    lab.apply("Job", "limited", &json!({ "template": template, "resources": { "cpu": "200m" } }))?;
    lab.trouble("limited", "PodsRefused", "limits.cpu")?;
    lab.shell("helm upgrade ringrift charts/ringrift --namespace ringrift --reuse-values --set runners.limited=true --wait --timeout 180s")?;
    // An old controller would make the pool again without limits.
    lab.wait_for_none(
        "kubectl get pods --namespace ringrift --output jsonpath={..deletionTimestamp}",
    )?;
    lab.shell("anna delete rrp --all")?;
    lab.complete("rrj/limited")?;
    let limits =
        lab.show("anna get deployments --output jsonpath='{..containers[0].resources.limits}'")?;
    assert!(limits.contains(r#""cpu":"200m""#), "{limits}");
    Ok(())
}

/// Kubernetes does not check this field, and some bytes in it fail each list of Deployments.
pub(crate) fn a_deployment_of_a_pool_may_not_have_unchecked_bytes(lab: &Lab) -> Checked<()> {
    let labels = json!({ "ringrift.dev/pool": "any" });
    let create = |metadata| {
        let template = json!({ "metadata": metadata, "spec": { "containers": [{ "name": "c", "image": IMAGE }] } });
        let spec =
            json!({ "replicas": 0, "selector": { "matchLabels": labels }, "template": template });
        let object = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "any", "labels": labels }, "spec": spec });
        lab.shell(&format!("echo '{object}' | anna create --dry-run=server --filename -"))
    };
    create(json!({ "labels": labels }))?;
    let refused = create(json!({ "labels": labels, "managedFields": [{ "manager": "x" }] }));
    assert!(refused.is_err_and(|error| error.to_string().contains("may not have managedFields")));
    Ok(())
}
