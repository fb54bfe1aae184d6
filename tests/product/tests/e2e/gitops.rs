//! Argo CD and Flux install the charts from git, and follow the objects of a team to their ends.

use std::fmt::Display;

use serde_json::{Value, json};

use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab, holds};

const REPOSITORY: &str = "http://127.0.0.1:8000/git";
const VERDICT: &str = "anna get rrg nodes-2000 --output jsonpath={.status.verdict}";

/// Puts the charts and a Gauntlet into git, and the secret into the cluster.
fn begin(lab: &Lab, tool: &str) -> Checked<()> {
    lab.add(&["git", tool])?;
    lab.shell(
        "kubectl create namespace ringrift
         kubectl create secret generic ours --namespace ringrift --from-literal token=end-to-end
         cp -r charts tests/scripts/cluster/values.yaml $STATE/git; mkdir $STATE/git/work; cp examples/gauntlet.yaml $STATE/git/work",
    )?;
    commit(lab, "true")
}

/// Runs commands in the repository, and commits their changes.
fn commit(lab: &Lab, commands: &str) -> Checked<()> {
    let commit = "git -c user.name=Anna -c user.email=anna@example.com commit --message change";
    lab.shell(&format!("cd $STATE/git; {commands}; git add --all; {commit}")).map(drop)
}

fn commit_job(lab: &Lab, name: &str, image: &str, suspend: bool) -> Checked<()> {
    let spec =
        json!({ "template": { "image": image, "command": ["/bin/true"] }, "suspend": suspend });
    let job = json!({ "apiVersion": "ringrift.dev/v1alpha1", "kind": "Job", "metadata": { "name": name }, "spec": spec });
    commit(lab, &format!("echo '{job}' >work/{name}.yaml"))
}

/// These come on top of the values of the other tests.
fn values() -> Value {
    json!({ "auth": { "token": "", "existingSecret": "ours" } })
}

/// `spec` is JSON or YAML.
fn apply(lab: &Lab, version: &str, kind: &str, name: &str, spec: impl Display) -> Checked<()> {
    let namespace = if version.starts_with("argoproj") { "argocd" } else { "flux-system" };
    let spec = spec.to_string().replace('\n', "\n  ");
    let object =
        format!("apiVersion: {version}\nkind: {kind}\nmetadata: {{name: {name}}}\nspec:\n  {spec}");
    lab.shell(&format!("kubectl apply --namespace {namespace} --filename - <<'END'\n{object}\nEND"))
        .map(drop)
}

/// Waits until an Application is in sync with the last commit and has this health. Returns its status.
fn application(lab: &Lab, name: &str, health: &str) -> Checked<Value> {
    let head = lab.shell("git -C $STATE/git rev-parse HEAD")?;
    let status = lab.wait_in("argocd", &format!("application/{name}"), LIMIT, |status| {
        status["sync"]["status"] == "Synced"
            && status["sync"]["revision"] == head.trim()
            && status["health"]["status"] == health
            && status["operationState"]["phase"] == "Succeeded"
    })?;
    println!("Argo CD: {name} is Synced and {health}");
    Ok(status)
}

pub(crate) fn argo_cd_installs_once_and_shows_the_health_of_objects(lab: &Lab) -> Checked<()> {
    begin(lab, "argocd")?;
    let all = json!([{ "group": "*", "kind": "*" }]);
    let project = json!({ "sourceRepos": ["*"], "destinations": [{ "server": "*", "namespace": "*" }], "clusterResourceWhitelist": all });
    apply(lab, "argoproj.io/v1alpha1", "AppProject", "default", &project)?;
    let install = |name: &str, namespace: &str, mut source: Value| {
        source["repoURL"] = json!(REPOSITORY);
        let spec = json!({
            "project": "default", "source": source, "syncPolicy": { "automated": { "prune": true, "selfHeal": true } },
            "destination": { "server": "https://kubernetes.default.svc", "namespace": namespace },
        });
        apply(lab, "argoproj.io/v1alpha1", "Application", name, &spec)?;
        application(lab, name, "Healthy")
    };
    let chart = json!({ "path": "charts/ringrift", "helm": { "valueFiles": ["/values.yaml"], "valuesObject": { "auth": { "token": "" } } } });
    let first = install("ringrift", "ringrift", chart)?;
    let secret = lab.secret()?;
    // Argo CD creates no Lease, so the controller must.
    assert!(lab.show("kubectl get lease --namespace ringrift")?.contains("ringrift-controller-"));

    install("work", "lab", json!({ "path": "work" }))?;
    assert_eq!(lab.shell(VERDICT)?, "Promote", "a Gauntlet is healthy only after its end");
    commit_job(lab, "later", IMAGE, true)?;
    application(lab, "work", "Suspended")?;
    commit_job(lab, "later", IMAGE, false)?;
    application(lab, "work", "Healthy")?;
    assert_eq!(lab.shell("anna get rrj later --output jsonpath={.status.state}")?, "Complete");
    commit_job(lab, "typo", "127.0.0.1:9/lab/pyhton:3", false)?;
    application(lab, "work", "Degraded")?;
    lab.trouble("typo", "ImagePullFailed", "pyhton")?;
    commit(lab, "rm work/typo.yaml")?;
    application(lab, "work", "Healthy")?;

    let last = application(lab, "ringrift", "Healthy")?;
    let began = |status: &Value| status["operationState"]["startedAt"].clone();
    assert_eq!(began(&last), began(&first), "Argo CD has changed the chart's objects again");
    commit(lab, "echo 'log: {format: text}' >>values.yaml")?;
    assert_ne!(began(&application(lab, "ringrift", "Healthy")?), began(&first));
    assert_eq!(lab.secret()?, secret, "a second sync must keep the generated secret");
    Ok(())
}

/// Waits until an object of Flux is ready at this generation.
fn ready(lab: &Lab, object: &str, generation: u32) -> Checked<Value> {
    let status = lab.wait_in("flux-system", object, LIMIT, |status| {
        holds(status, "Ready") && status["observedGeneration"] == generation
    })?;
    lab.show(&format!("kubectl get {object} --namespace flux-system"))?;
    Ok(status)
}

pub(crate) fn flux_installs_upgrades_and_waits_for_a_verdict(lab: &Lab) -> Checked<()> {
    begin(lab, "flux")?;
    commit_job(lab, "sound", IMAGE, false)?;
    let git = json!({ "url": REPOSITORY, "ref": { "branch": "main" }, "interval": "2s" });
    apply(lab, "source.toolkit.fluxcd.io/v1", "GitRepository", "git", &git)?;
    let source = json!({ "kind": "GitRepository", "name": "git" });
    let release = |name: &str, files: &[&str], values: &Value| {
        let spec = json!({
            "chart": { "spec": { "chart": format!("charts/{name}"), "sourceRef": source, "valuesFiles": files } }, "values": values,
            "releaseName": name, "targetNamespace": "ringrift", "interval": "10s",
            "test": { "enable": true }, "driftDetection": { "mode": "enabled" },
        });
        apply(lab, "helm.toolkit.fluxcd.io/v2", "HelmRelease", name, &spec)
    };
    release("ringrift-crds", &[], &json!({}))?;
    ready(lab, "helmrelease/ringrift-crds", 1)?;
    let files = ["charts/ringrift/values.yaml", "values.yaml"];
    let mut values = values();
    release("ringrift", &files, &values)?;
    assert!(holds(&ready(lab, "helmrelease/ringrift", 1)?, "TestSuccess"));

    let checks = lab.yaml_on_the_page("healthCheckExprs:")?;
    let work = format!(
        "sourceRef: {source}\npath: work\ntargetNamespace: lab\ninterval: 10s\ntimeout: 10m\nprune: true\nwait: true\n{checks}"
    );
    apply(lab, "kustomize.toolkit.fluxcd.io/v1", "Kustomization", "work", &work)?;
    ready(lab, "kustomization/work", 1)?;
    assert_eq!(lab.shell(VERDICT)?, "Promote", "the Kustomization must wait for the end");

    values["runners"]["max"] = json!(3);
    release("ringrift", &files, &values)?;
    assert!(holds(&ready(lab, "helmrelease/ringrift", 2)?, "TestSuccess"));

    // The timeout is longer than this test waits, so only `Stalled` can end the wait.
    commit_job(lab, "typo", "127.0.0.1:9/lab/pyhton:3", false)?;
    lab.wait_in("flux-system", "kustomization/work", LIMIT, |status| {
        let text = status["conditions"].to_string();
        !holds(status, "Ready") && text.contains("Job/lab/typo status: 'Failed'")
    })?;
    lab.trouble("typo", "ImagePullFailed", "pyhton")?;
    lab.show("kubectl get kustomization/work --namespace flux-system")?;
    commit(lab, "rm work/typo.yaml")?;
    ready(lab, "kustomization/work", 1)?;

    let reasons =
        lab.shell("kubectl get events --namespace flux-system --output jsonpath={..reason}")?;
    assert!(reasons.contains("UpgradeSucceeded") && !reasons.contains("Drift"), "{reasons}");
    Ok(())
}
