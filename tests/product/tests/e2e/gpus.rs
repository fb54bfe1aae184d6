//! Pods get GPUs from a device plugin or by a claim. Kubernetes is real, and the cards are those of `tests/scripts/cluster/kubernetes/fake-gpus`.

use serde_json::json;

use crate::e2e::faults::ends_whole;
use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab};

/// Prints the cards of its task. The status is written every two seconds, and must not always fall between two tasks.
const SHOW_CARDS: [&str; 3] =
    ["/bin/sh", "-c", "echo $CUDA_VISIBLE_DEVICES $RINGRIFT_GPU_IDS; sleep 3"];

/// The different outputs of the tasks of a Job that runs [`SHOW_CARDS`].
fn cards_seen(lab: &Lab, job: &str, tasks: u32) -> Checked<String> {
    lab.complete(&format!("rrj/{job}"))?;
    // Idle pods may end meanwhile, and their logs then have a note.
    lab.show(&format!(
        "for task in $(seq 0 {}); do kubectl ringrift -n lab logs job/{job}/$task; done | grep -v 'stored end' | sort -u",
        tasks - 1
    ))
}

pub(crate) fn tasks_share_the_cards_of_a_device_plugin(lab: &Lab) -> Checked<()> {
    let template = json!({ "image": IMAGE, "command": SHOW_CARDS });
    lab.apply(
        "Job",
        "halves",
        &json!({ "template": template, "completions": 24, "resources": { "gpu": "500m", "gpuMemory": "1Gi" } }),
    )?;
    lab.trouble("halves", "PodsUnschedulable", "nvidia.com/gpu")?;
    lab.cluster.add_gpus()?;
    lab.wait("rrj/halves", LIMIT, |status| status["active"] == 4)?;
    assert_eq!(cards_seen(lab, "halves", 24)?, "0 GPU-a\n0 GPU-b\n");
    lab.shell("anna delete rrp --all").map(drop)
}

/// A Job that names no image runs in RingRift's own.
pub(crate) fn the_image_of_ringrift_finds_its_card(lab: &Lab) -> Checked<()> {
    // Only the driver knows a card's memory.
    let resources = json!({ "gpu": 1, "gpuMemory": "1Gi" });
    lab.apply(
        "Job",
        "own-image",
        &json!({ "template": { "command": ["ringrift", "--version"] }, "resources": resources }),
    )?;
    lab.complete("rrj/own-image")?;
    lab.shell("anna delete rrp --all").map(drop)
}

/// A pod of a higher priority takes the card of a runner. The Job has one attempt for each task.
pub(crate) fn a_preemption_costs_no_attempt(lab: &Lab) -> Checked<()> {
    let card = json!({ "nvidia.com/gpu": 1 });
    let tasks = 4;
    lab.apply("RunnerPool", "preempted", &json!({ "image": IMAGE, "runners": { "min": 2, "max": 2 }, "slotsPerRunner": 2, "resources": card }))?;
    lab.wait("rrp/preempted", LIMIT, |status| status["state"] == "Steady")?;
    lab.job("preempted", "preempted", &["/bin/sleep", "15"], tasks)?;
    lab.wait("rrj/preempted", LIMIT, |status| status["active"] == 4)?;
    let container = json!({ "name": "urgent", "image": IMAGE, "command": ["/bin/sleep", "3600"], "resources": { "limits": card } });
    let pod = json!({ "spec": { "priorityClassName": "urgent", "terminationGracePeriodSeconds": 0, "containers": [container] } });
    let events = lab.show(&format!(
        "kubectl create priorityclass urgent --value 1000
         kubectl run urgent --image {IMAGE} --overrides '{pod}'
         kubectl wait --for condition=Ready pod/urgent --timeout 90s
         anna get events --field-selector reason=Preempted"
    ))?;
    assert!(events.contains("pod/ringrift-preempted-"), "the scheduler has preempted a runner");
    let status = lab.wait("rrj/preempted", LIMIT, |_| true)?;
    assert_eq!(
        status["succeeded"].as_u64().unwrap_or(0),
        0,
        "the runner must go in the middle of its tasks"
    );
    ends_whole(lab, "preempted", tasks)?;
    lab.shell("kubectl delete pod/urgent priorityclass/urgent").map(drop)
}

/// The administrator's part, with one card.
const DEVICES: &str = "
{apiVersion: resource.k8s.io/v1, kind: DeviceClass, metadata: {name: gpu}, spec: {}}
---
{apiVersion: resource.k8s.io/v1, kind: ResourceSlice, metadata: {name: node-1}, spec: {driver: gpu.example.com, nodeName: node-1,
  pool: {name: node-1, generation: 1, resourceSliceCount: 1}, devices: [{name: gpu-c}]}}";

/// Anna's part. Her volume stands in for the mounts of a real driver.
const CLAIM: &str = "
{apiVersion: resource.k8s.io/v1, kind: ResourceClaimTemplate, metadata: {name: card},
  spec: {spec: {devices: {requests: [{name: card, exactly: {deviceClassName: gpu}}]}}}}
---
{apiVersion: v1, kind: PodTemplate, metadata: {name: driver}, template: {spec: {volumes: [{name: driver, configMap: {name: driver}}],
  containers: [{name: runner, image: unused, volumeMounts: [{name: driver, subPath: GPU-c, mountPath: /cards},
    {name: driver, subPath: libnvidia-ml.so.1, mountPath: /usr/lib/libnvidia-ml.so.1}]}]}}}";

pub(crate) fn a_task_gets_the_card_of_a_claim(lab: &Lab) -> Checked<()> {
    lab.shell(&format!(
        "anna create configmap driver --from-file $STATE/driver/libnvidia-ml.so.1 --from-file $STATE/driver/GPU-c
         echo '{CLAIM}' | anna apply --filename -"
    ))?;
    lab.apply("RunnerPool", "claimed", &json!({ "image": IMAGE, "resourceClaimTemplateName": "card", "podTemplateName": "driver" }))?;
    lab.apply("Job", "claimed", &json!({ "runnerPoolName": "claimed", "template": { "command": SHOW_CARDS }, "resources": { "gpu": 1 } }))?;
    lab.trouble("claimed", "PodsUnschedulable", "device class")?;
    lab.shell(&format!("echo '{DEVICES}' | kubectl apply --filename -"))?;
    assert_eq!(cards_seen(lab, "claimed", 1)?, "0 GPU-c\n");
    let of_container = "anna get pods --selector ringrift.dev/pool=claimed --output jsonpath={.items[0].spec.containers[0].resources.claims[0].name}";
    assert_eq!(lab.shell(of_container)?, "devices");
    assert!(lab.show("anna get resourceclaims")?.contains("allocated,reserved"));
    lab.shell("anna delete rrp/claimed")?;
    lab.wait_for_none("anna get resourceclaims --output name")
}
