//! Checks the Kubernetes objects of an installation.

use ringrift_wire::doctor::{Finding, Topic};
use serde_json::Value;

use crate::output::Failure;

const RESOURCES: [&str; 8] = [
    "engines",
    "gauntlets",
    "jobs",
    "optimizations",
    "runnerpools",
    "tournaments",
    "trainings",
    "workqueues",
];
const OF_CHART: &str = "--selector=app.kubernetes.io/part-of=ringrift";
const OF_POOLS: &str = "--selector=ringrift.dev/pool";

/// `kubectl` returns the output of kubectl for some arguments.
pub(crate) fn check_installation(
    namespace: &str,
    kubectl: impl Fn(&[&str]) -> Result<String, Failure>,
) -> Vec<Finding> {
    let check = |arguments: &[&str], judge: fn(&Value) -> Vec<Finding>| {
        let text = kubectl(arguments).map_err(|failure| failure.message);
        match text.and_then(|text| serde_json::from_str(&text).map_err(|error| error.to_string())) {
            Ok(reply) => judge(&reply),
            Err(cause) => vec![Topic::Kubernetes.warning(
                format!("`kubectl {}` failed: {cause}", arguments.join(" ")),
                "run this as a user who may read these objects",
            )],
        }
    };
    [
        check(&["get", "customresourcedefinitions", "--output=json"], definitions),
        check(&["get", "pods", "--namespace", namespace, OF_CHART, "--output=json"], pods),
        check(&["get", "pods", "--all-namespaces", OF_POOLS, "--output=json"], pods),
        check(&["get", "nodes", "--output=json"], gpus),
    ]
    .concat()
}

fn each(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn definitions(list: &Value) -> Vec<Finding> {
    let mut missing = RESOURCES.map(|plural| format!("{plural}.ringrift.dev")).to_vec();
    missing.retain(|name| each(&list["items"]).all(|it| it["metadata"]["name"] != *name));
    if missing.is_empty() {
        return vec![Topic::Kubernetes.ok("all CRDs are installed")];
    }
    let remedy = "run `kubectl apply --server-side --force-conflicts -f charts/ringrift/crds`";
    vec![Topic::Kubernetes.failed(format!("CRDs are missing: {}", missing.join(", ")), remedy)]
}

fn pods(list: &Value) -> Vec<Finding> {
    let is_wanted = |pod: &&Value| {
        pod["status"]["phase"] != "Succeeded" && pod["metadata"]["deletionTimestamp"].is_null()
    };
    each(&list["items"]).filter(is_wanted).map(pod).collect()
}

fn pod(pod: &Value) -> Finding {
    let namespace = pod["metadata"]["namespace"].as_str().unwrap_or_default();
    let name = pod["metadata"]["name"].as_str().unwrap_or_default();
    let status = &pod["status"];
    if each(&status["conditions"])
        .any(|condition| condition["type"] == "Ready" && condition["status"] == "True")
    {
        return Topic::Kubernetes.ok(format!("pod {namespace}/{name} is ready"));
    }
    let containers =
        each(&status["initContainerStatuses"]).chain(each(&status["containerStatuses"]));
    let mut causes = containers
        .map(|container| &container["state"]["waiting"])
        .chain(each(&status["conditions"]));
    let cause = causes.find_map(|cause| cause["reason"].as_str()).unwrap_or("Pending");
    let message = format!("pod {namespace}/{name} is not ready: {cause}");
    let remedy = format!("see `kubectl describe pod -n {namespace} {name}`");
    // Pools start pods all the time, and may ask for more than the nodes hold.
    if pod["metadata"]["labels"]["ringrift.dev/pool"].is_string() && !cause.ends_with("BackOff") {
        return Topic::Kubernetes.warning(message, &remedy);
    }
    Topic::Kubernetes.failed(message, &remedy)
}

fn gpus(nodes: &Value) -> Vec<Finding> {
    let count: u64 = each(&nodes["items"])
        .filter_map(|node| node["status"]["allocatable"].as_object())
        .flatten()
        .filter(|(name, _)| name.ends_with("/gpu") || name.starts_with("nvidia.com/mig-"))
        .filter_map(|(_, count)| count.as_str()?.parse::<u64>().ok())
        .sum();
    vec![match count {
        0 => Topic::Gpus.warning(
            "no Kubernetes node has an allocatable GPU",
            "if nodes have GPUs, install their device plugin or use resource claims",
        ),
        _ => Topic::Gpus.ok(format!("{count} allocatable on the Kubernetes nodes")),
    }]
}

#[cfg(test)]
mod tests {
    use ringrift_wire::doctor::Grade;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_broken_installation_is_explained_as_far_as_the_user_may_read() {
        let findings = check_installation("rr", |arguments| {
            let item = match arguments[1..3] {
                ["pods", "--namespace"] => json!({
                    "metadata": { "namespace": "rr", "name": "voter-0" },
                    "status": { "containerStatuses": [{ "state": { "waiting": { "reason": "ImagePullBackOff" } } }] },
                }),
                ["pods", _] => return Err(Failure::failed("Forbidden".to_owned())),
                ["nodes", _] => {
                    json!({ "status": { "allocatable": { "cpu": "8", "nvidia.com/gpu": "4" } } })
                }
                _ => json!({ "metadata": { "name": "engines.ringrift.dev" } }),
            };
            Ok(json!({ "items": [item] }).to_string())
        });
        let expected = [
            (Grade::Failed, "CRDs are missing: gauntlets."),
            (Grade::Failed, "pod rr/voter-0 is not ready: ImagePullBackOff"),
            (Grade::Warning, "Forbidden"),
            (Grade::Ok, "4 allocatable"),
        ];
        assert_eq!(findings.len(), expected.len());
        for (finding, (grade, part)) in findings.iter().zip(expected) {
            assert!(finding.status == grade && finding.message.contains(part), "{finding:?}");
        }
    }
}
