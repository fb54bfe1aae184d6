//! An administrator changes a cluster that is at work.

use serde_json::{Value, json};

use crate::e2e::faults::{ends_whole, under_way};
use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab};

pub(crate) const LAST_RELEASE: &str = include_str!("../../../previous").trim_ascii();
pub(crate) const FORMAT_9: &str = "ef9f38eaec1ac6ea7dcff3a01f13452b6e62cca5";
/// The chart of an earlier release, and its image from `tests/scripts/image/build-for-day-two`.
const PREVIOUS: &str = "\"$STATE/previous/charts/ringrift\" --values \"$STATE/previous/values.yaml\" --set image.tag=previous";
const PRESENT: &str = "charts/ringrift --values tests/scripts/cluster/values.yaml";
pub(crate) const RELEASE: &str = "--namespace ringrift --wait --timeout 240s";
/// Asks the first voter for the path that follows.
const ASK: &str = "curl --silent --fail --retry 20 --retry-all-errors --retry-delay 1 --header 'Authorization: Bearer end-to-end' \
    http://$(kubectl get pod --namespace ringrift ringrift-voter-0 --output jsonpath={.status.podIP}):8770";

/// Installs a release with its own token and the separate chart of CRDs. Returns the verdict of its example.
fn install_release(lab: &Lab, commit: &str) -> Checked<Value> {
    lab.shell(&format!(
        "mkdir $STATE/previous; git archive {commit} charts examples | tar --extract --directory $STATE/previous
         git show {commit}:$(git ls-tree -r --name-only {commit} tests | grep cluster/values.yaml) >$STATE/previous/values.yaml
         helm3 install ringrift-crds $STATE/previous/charts/ringrift-crds
         helm3 install ringrift {PREVIOUS} {RELEASE} --create-namespace
         anna apply --filename $STATE/previous/examples/gauntlet.yaml"
    ))?;
    Ok(lab.complete("rrg/nodes-2000")?["verdict"].clone())
}

fn upgrade() -> String {
    format!(
        "helm3 upgrade ringrift charts/ringrift {RELEASE} --reset-then-reuse-values --set image.tag=dev
         helm3 upgrade ringrift-crds charts/ringrift-crds"
    )
}

/// Follows the upgrade page while a Job runs.
pub(crate) fn an_upgrade_from_format_9(lab: &Lab) -> Checked<()> {
    let verdict = install_release(lab, FORMAT_9)?;
    // Today's schema refuses an empty table, but a stored Job with one must still take changes.
    lab.warm_pool("idle", 1, 1)?;
    lab.apply(
        "Job",
        "empty",
        &json!({ "runnerPoolName": "idle", "template": { "command": ["/bin/true"], "each": [] } }),
    )?;
    lab.complete("rrj/empty")?;
    let run = under_way(lab, "load", "0.5", 1_200)?;
    let page = std::fs::read_to_string(lab.root.join("docs/operations/upgrade.md"))?;
    lab.show(page.split('`').find(|it| it.starts_with("kubectl delete ")).ok_or("no such step")?)?;
    assert_eq!(lab.wait("rrj/load", LIMIT, |_| true)?["state"], "Running");
    lab.show(&upgrade())?;
    assert_eq!(lab.complete("rrj/load")?["runId"], run);
    ends_whole(lab, "load", 1_200)?;
    assert_eq!(lab.complete("rrg/nodes-2000")?["verdict"], verdict);
    lab.show(
        r#"anna patch rrj/empty --type merge --patch '{"spec": {"priority": 1}}'
        anna wait --for=jsonpath={.status.observedGeneration}=2 rrj/empty --timeout 60s; anna delete rrj/empty"#,
    )?;
    lab.shell("anna apply --filename examples/job.yaml --output name")
        .and_then(|name| lab.complete(name.trim()))?;
    lab.shell("helm3 test ringrift --namespace ringrift").map(drop)
}

/// It takes the ten minutes after which the format is raised.
pub(crate) fn a_tenant_keeps_its_data_through_an_upgrade(lab: &Lab) -> Checked<()> {
    install_release(lab, LAST_RELEASE)?;
    let create = |user: &str| {
        lab.shell(&format!(
            "kubectl create namespace team; kubectl create rolebinding {user} --namespace team --clusterrole edit --user {user}"
        ))
    };
    create("first")?;
    lab.shell(&format!(
        "helm3 upgrade ringrift {PREVIOUS} {RELEASE} --set selfService.enabled=true"
    ))?;
    lab.wait_for_none("kubectl ringrift -n team --as first ls >/dev/null")?;
    lab.show(&format!(
        r#"mkdir $STATE/code; echo 'echo "{{\"loss\": 7}}"' >$STATE/code/private.sh
        kubectl ringrift -n team --as first submit --wait --run-id old --image {IMAGE} --upload $STATE/code -- sh private.sh"#
    ))?;
    let read = |field: &str| {
        lab.shell(&format!("kubectl get rrj/old --namespace team --output jsonpath={{.{field}}}"))
    };
    let run = read("status.runId")?;
    let code = read("spec.template.upload")?;
    let seen_by = |user: &str| {
        lab.show(&format!(
            "as() {{ kubectl ringrift -n team --as {user} \"$@\"; }}
             runs=$(as ls --all --json)
             if [[ $runs = *{run}* ]]; then echo -n run,; fi
             if as results {run} --json | grep loss >/dev/null; then echo -n results,; fi
             if as data get {code} $(mktemp --directory --tmpdir=$STATE)/code >/dev/null; then echo -n code; fi"
        ))
    };
    lab.show(&upgrade())?;
    assert_eq!(seen_by("first")?, "run,results,code");
    lab.show(
        "for _ in $(seq 80); do kubectl ringrift namespaces | grep team && break; sleep 10; done",
    )?;
    let uid = lab.shell("kubectl get namespace team --output jsonpath={.metadata.uid}")?;
    assert!(lab.show("kubectl ringrift namespaces")?.contains(&uid));
    assert_eq!(seen_by("first")?, "run,results,code");

    lab.shell("kubectl delete namespace team")?;
    create("second")?;
    assert_eq!(seen_by("second")?, "");
    lab.show(&format!(
        "kubectl ringrift namespaces; kubectl ringrift namespaces hand-over team:{}",
        &uid[..8]
    ))?;
    assert_eq!(seen_by("second")?, "run,results,code");
    lab.show(&format!("kubectl ringrift -n team --as second submit --wait --image {IMAGE} -- cat ringrift-data:{code}/private.sh")).map(drop)
}

/// Each task of the load has one attempt.
pub(crate) fn an_upgrade_and_back_under_load_with_helm_3(lab: &Lab) -> Checked<()> {
    let verdict = install_release(lab, LAST_RELEASE)?;
    lab.warm_pool("idle", 1, 1)?;
    let run = under_way(lab, "load", "0.2", 100_000)?;
    let runners = "anna get pods --selector ringrift.dev/pool=load --output name";
    let busy = lab.shell(runners)?;
    let upgrade = upgrade();
    let rollback = format!("helm3 rollback ringrift-crds; helm3 rollback ringrift {RELEASE}");
    for (number, (step, tag)) in
        [(&upgrade, "dev"), (&rollback, "previous"), (&upgrade, "dev")].into_iter().enumerate()
    {
        lab.show(&format!("{step}; kubectl rollout status --namespace ringrift statefulset/ringrift-voter deployment/ringrift-controller"))?;
        lab.wait_for_none(&format!(
            "anna get pods --selector ringrift.dev/pool=idle --no-headers --output 'custom-columns=:.spec.initContainers[0].image' | sed '/:{tag}$/d'"
        ))?;
        let name = format!("after-{number}");
        lab.job(&name, "idle", &["/bin/true"], 3)?;
        lab.complete(&format!("rrj/{name}"))?;
        // Only tasks after the rollout show that the new voters serve the old runners.
        let enough =
            lab.wait("rrj/load", LIMIT, |_| true)?["succeeded"].as_u64().ok_or("no count")? + 30;
        let status =
            lab.wait("rrj/load", LIMIT, |status| status["succeeded"].as_u64() >= Some(enough))?;
        assert!(status["failed"] == 0 && status["runId"] == run, "{status}");
        assert_eq!(lab.shell(runners)?, busy, "busy runners must stay");
        assert_eq!(lab.complete("rrg/nodes-2000")?["verdict"], verdict);
        assert_eq!(lab.secret()?, "end-to-end");
    }
    lab.shell("helm3 test ringrift --namespace ringrift").map(drop)
}

/// Installs the chart with its default kind of storage. All voters are then deleted at once, and still know a run.
pub(crate) fn voters_keep_their_log_on_claims(lab: &Lab) -> Checked<()> {
    lab.add_volumes()?;
    let job = json!({ "run_id": "kept", "spec": { "job": { "argv": ["/bin/true"] } } });
    let run = lab.show(&format!(
        "helm install ringrift {PRESENT} {RELEASE} --create-namespace --set persistence.type=volumeClaim
         {ASK}/runs --json '{job}'
         voters='pods --namespace ringrift --selector app.kubernetes.io/component=voter'
         uids() {{ kubectl get $voters --output custom-columns=:.metadata.uid --no-headers; }}
         old=$(uids)
         # Its own wait can hang when a new pod takes the name of the old one.
         kubectl delete $voters --wait=false
         for _ in $(seq 120); do uids | grep -F \"$old\" >/dev/null || break; sleep 1; done
         if uids | grep -F \"$old\"; then exit 1; fi
         kubectl rollout status --namespace ringrift statefulset/ringrift-voter --timeout 120s
         kubectl get pvc --namespace ringrift
         kubectl ringrift cancel kept"
    ))?;
    assert_eq!(run.matches(" Bound ").count(), 3);
    Ok(())
}

/// No driver grows these volumes, so only their claims change.
pub(crate) fn the_claims_of_voters_grow(lab: &Lab) -> Checked<()> {
    let voters = "kubectl get pods --namespace ringrift --selector app.kubernetes.io/component=voter --output jsonpath={..metadata.uid}";
    let before = lab.shell(voters)?;
    lab.show(&lab.commands_on_the_page("Storage")?)?;
    let sizes = lab.shell(
        "kubectl get pvc,statefulset --namespace ringrift --output jsonpath={..requests.storage}",
    )?;
    assert_eq!((sizes, lab.shell(voters)?), (["20Gi"; 4].join(" "), before));
    Ok(())
}

pub(crate) fn a_namespace_goes_after_the_uninstall(lab: &Lab) -> Checked<()> {
    lab.shell(&format!("helm uninstall ringrift {RELEASE}"))?;
    lab.wait_for_none("kubectl get pods --namespace ringrift --output name")?;
    assert!(
        lab.shell("kubectl get rrtr --namespace lab --output jsonpath={..finalizers}")?
            .contains("ringrift.dev/run")
    );
    lab.shell("kubectl delete namespace lab --wait=false")?;
    lab.show(&lab.commands_on_the_page("Uninstall")?)?;
    lab.wait_for_none("kubectl get namespace lab --ignore-not-found")
}

/// The three upgrades that the values describe. Each waits until the kubelets have renewed the files of the Secret.
pub(crate) fn a_new_secret_locks_nobody_out(lab: &Lab) -> Checked<()> {
    let old = "end-to-end";
    let new = "the-new-secret";
    under_way(lab, "secret", "0.5", 1_800)?;
    for (step, (token, other)) in [(old, new), (new, old), (new, "")].into_iter().enumerate() {
        // A change of a pod lets its kubelet read the Secret at once, and not within a minute.
        lab.shell(&format!(
            "helm upgrade ringrift {PRESENT} {RELEASE} --set auth.token={token} --set auth.otherToken={other}
             kubectl annotate pods --namespace ringrift --all --overwrite step={step}; sleep 20"
        ))?;
        let name = format!("secret-{step}");
        lab.job(&name, "secret", &["/bin/true"], 1)?;
        lab.complete(&format!("rrj/{name}"))?;
    }
    let status = lab.wait("rrj/secret", LIMIT, |_| true)?;
    assert_eq!(status["state"], "Running", "all three steps must come while the runners have work");
    let accepts = |token| lab.shell(&format!("kubectl ringrift --token {token} ls")).is_ok();
    assert_eq!([old, new].map(accepts), [false, true]);
    ends_whole(lab, "secret", 1_800)
}

const QUOTA: &str = "
{apiVersion: kueue.x-k8s.io/v1beta2, kind: ResourceFlavor, metadata: {name: any}}
---
{apiVersion: kueue.x-k8s.io/v1beta2, kind: ClusterQueue, metadata: {name: shared}, spec: {namespaceSelector: {},
  resourceGroups: [{coveredResources: [cpu], flavors: [{name: any, resources: [{name: cpu, nominalQuota: CPU}]}]}]}}
---
{apiVersion: kueue.x-k8s.io/v1beta2, kind: LocalQueue, metadata: {name: team, namespace: lab}, spec: {clusterQueue: shared}}
---
{apiVersion: ringrift.dev/v1alpha1, kind: WorkQueue, metadata: {name: team}, spec: {namespaces: {}, kueueQueueName: team}}";

pub(crate) fn kueue_admits_pods_and_its_reason_is_on_the_job(lab: &Lab) -> Checked<()> {
    lab.shell(
        "helm install kueue \"$(dirname \"$(command -v kueue)\")/kueue-chart\" --namespace kueue-system --create-namespace --wait --timeout 240s \\
         --set-json 'controllerManager.manager={\"image\": {\"repository\": \"docker.io/local/kueue\", \"tag\": \"1\", \"pullPolicy\": \"Never\"}}'",
    )?;
    // The webhook of Kueue takes a moment.
    let quota = |cpu| {
        lab.wait_for_none(&format!(
            "echo '{}' | kubectl apply --filename - >/dev/null",
            QUOTA.replace("CPU", cpu)
        ))
    };
    quota("100m")?;
    let template = json!({ "image": IMAGE, "command": ["/bin/sleep", "2"] });
    lab.apply("Job", "admitted", &json!({ "queueName": "team", "template": template, "completions": 10, "resources": { "cpu": "200m" } }))?;
    lab.trouble("admitted", "KueueWaiting", "quota for cpu")?;
    quota("200m")?;
    lab.wait("rrj/admitted", LIMIT, |status| status["active"] == 1)?;
    let pods = "anna get pods --selector kueue.x-k8s.io/managed";
    lab.show(&format!("{pods}; kubectl get workloads --namespace lab"))?;
    // A runner can take a task before its kubelet reports it as running, but not before it has a node.
    let nodes = lab.shell(&format!("{pods} --output 'jsonpath={{.items[*].spec.nodeName}}'"))?;
    assert_eq!(nodes.split_whitespace().count(), 1, "the quota has room for one pod");
    lab.complete("rrj/admitted").map(drop)
}
