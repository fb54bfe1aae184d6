//! The size of a pool over time, its troubles, and its pods.

use serde_json::Value;

use super::*;

fn sight(spec: Value, replicas: u32, pods: &[(Option<u64>, Value)], slots: u64) -> Sight {
    let metadata = json!({ "name": "gpu", "namespace": "lab", "uid": "u" });
    let pool = serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap();
    let deployment = json!({ "spec": { "replicas": replicas, "selector": {}, "template": {} } });
    let mut load =
        PoolLoad { runs: slots.min(1), slots, slots_untimed: slots, ..PoolLoad::default() };
    let mut listed = Vec::new();
    for (at, (held, pod)) in pods.iter().enumerate() {
        let mut pod: Pod = serde_json::from_value(pod.clone()).unwrap();
        pod.metadata.name = Some(format!("p{at}"));
        load.runners.extend(held.map(|held| (format!("pool:lab:gpu:p{at}"), held)));
        listed.push(Arc::new(pod));
    }
    Sight {
        pool,
        deployment: Some(Arc::new(serde_json::from_value(deployment).unwrap())),
        pods: listed,
        load,
    }
}

fn plain() -> Value {
    json!({ "image": "selfplay" })
}

#[test]
fn a_pool_grows_at_once_and_keeps_only_ready_pods_while_idle() {
    let mut memory = Memory::new(Duration::ZERO);
    let mut replicas = |second, sight: Sight| {
        plan::plan(&sight, &mut memory, Duration::from_secs(second)).replicas
    };
    let pods = [(Some(0), json!({})), (Some(0), json!({})), (None, json!({}))];
    assert_eq!(replicas(0, sight(plain(), 0, &[], 100)), 8);
    assert_eq!(replicas(10, sight(plain(), 8, &pods, 100)), 10);
    assert_eq!(replicas(11, sight(plain(), 10, &pods, 0)), 2);
    assert_eq!(replicas(309, sight(plain(), 2, &pods[..2], 0)), 2);
    assert_eq!(replicas(309, sight(json!({ "image": "x", "suspend": true }), 2, &pods[..2], 0)), 0);
    assert_eq!(replicas(310, sight(plain(), 2, &pods[..2], 0)), 0);
}

#[test]
fn only_a_pool_that_the_controller_made_goes_when_it_is_unused() {
    let mut unused = sight(plain(), 0, &[], 0);
    let goes = |sight: &Sight, second| {
        plan::plan(sight, &mut Memory::new(Duration::ZERO), Duration::from_secs(second)).is_forsaken
    };
    assert!(!goes(&unused, 3_600));
    unused.pool.metadata.labels =
        Some([(ringrift_crds::pool::AUTOMATIC.to_owned(), "true".to_owned())].into());
    assert!(goes(&unused, 3_600) && !goes(&unused, 3_599));
}

#[test]
fn each_failure_of_a_pod_is_one_word_and_a_sentence() {
    let container = |state: Value| {
        let status = json!({ "name": "runner", "image": "x", "imageID": "", "ready": false, "restartCount": 0, "state": state });
        json!({ "status": { "containerStatuses": [status] } })
    };
    let waiting = |reason: &str| {
        container(json!({ "waiting": { "reason": reason, "message": "the kubelet's words" } }))
    };
    let unscheduled = json!({ "status": { "conditions": [{ "type": "PodScheduled", "status": "False", "message": "0/3 nodes" }] } });
    let found = |pods: &[Value]| {
        let pods: Vec<_> = pods.iter().map(|pod| (None, pod.clone())).collect();
        let sight = sight(plain(), 2, &pods, 2);
        let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
        diagnosis::diagnose(&sight, &plan)
            .map(|trouble| format!("{}: {}", trouble.reason, trouble.message))
    };
    for (pod, expected) in [
        (waiting("ImagePullBackOff"), "ImagePullFailed: the kubelet's words"),
        (waiting("CreateContainerConfigError"), "ContainerRefused: the kubelet's words"),
        (
            container(
                json!({ "terminated": { "exitCode": 1, "message": "a\nexec format error\n" } }),
            ),
            "RunnerCannotStart: the pod p1 ended with status 1: exec format error",
        ),
        (
            container(json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } })),
            "RunnerOutOfMemory: the pod p1 ran out of memory; raise resources.memory",
        ),
        (waiting("ContainerCreating"), "PodsUnschedulable: 0/3 nodes"),
    ] {
        assert_eq!(found(&[unscheduled.clone(), pod]).as_deref(), Some(expected));
    }
    let gated = json!({ "spec": { "containers": [], "schedulingGates": [{ "name": "kueue.x-k8s.io/admission" }] } });
    assert_eq!(found(&[gated]).as_deref(), Some("KueueWaiting: Kueue has not admitted a pod"));
    assert_eq!(found(&[waiting("ContainerCreating")]), None);
}

#[test]
fn a_pod_gets_its_resources_its_claim_and_the_volumes_of_its_template() {
    let spec = json!({
        "image": "selfplay", "resources": { "cpu": 8, "memory": "1Gi", "nvidia.com/gpu": 2 },
        "resourceClaimTemplateName": "a100", "kueueQueueName": "research",
    });
    let base = json!({ "spec": {
        "containers": [{ "name": "runner", "image": "unused", "volumeMounts": [{ "name": "data", "mountPath": "/data" }] }],
        "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "games" } }],
    } });
    let runner = deployment::RunnerSetup {
        image: "ringrift",
        agents: "voter-0".to_owned(),
        authorities: &[],
        cluster_id: "ring",
        log_format: "json".to_owned(),
    };
    let build = |replicas| {
        deployment::build(
            &sight(spec.clone(), 0, &[], 0).pool,
            serde_json::from_value(base.clone()).unwrap(),
            &runner,
            replicas,
        )
    };
    let built = build(3);
    let present: Deployment = serde_json::from_value(built.clone()).unwrap();
    assert!(deployment::is_as(&present, &built) && !deployment::is_as(&present, &build(4)));
    assert_eq!(built["metadata"]["labels"]["kueue.x-k8s.io/queue-name"], "research");
    let pod = &built["spec"]["template"]["spec"];
    let [container] = &pod["containers"].as_array().unwrap()[..] else { panic!("{pod}") };
    assert_eq!(
        (&container["image"], &container["volumeMounts"][3]["mountPath"]),
        (&json!("selfplay"), &json!("/data"))
    );
    assert_eq!(container["resources"]["limits"], json!({ "memory": "1Gi", "nvidia.com/gpu": 2 }));
    assert_eq!(container["resources"]["claims"][0]["name"], pod["resourceClaims"][0]["name"]);
    assert!(
        container["command"]
            .to_string()
            .contains(r#""--cpu-milli=8000","--memory-mib=1024","--gpus=2""#),
        "{container}"
    );
    assert_eq!(
        pod["volumes"][1]["projected"]["sources"][0]["serviceAccountToken"]["audience"],
        "ringrift:ring:gpu"
    );
}

#[test]
fn an_upgrade_does_not_change_the_pods_of_a_busy_pool() {
    let pool = sight(plain(), 0, &[], 0).pool;
    let setup = |version: &'static str| deployment::RunnerSetup {
        image: version,
        agents: version.to_owned(),
        authorities: &[],
        cluster_id: "ring",
        log_format: version.to_owned(),
    };
    let present: Deployment =
        serde_json::from_value(deployment::build(&pool, None, &setup("old"), 1)).unwrap();
    let mut upgraded = setup("new");
    assert!(!deployment::is_as(&present, &deployment::build(&pool, None, &upgraded, 1)));
    upgraded.keep(&present);
    assert!(deployment::is_as(&present, &deployment::build(&pool, None, &upgraded, 1)));
}
