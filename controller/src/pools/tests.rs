//! The size of a pool over time, its troubles, and its pods.

mod pods;

use k8s_openapi::api::events::v1::Event;
use k8s_openapi::jiff::Timestamp;
use serde_json::{Value, json};

use super::plan::{Plan, Write};
use super::preparation::Preparations;
use super::*;

fn sight(spec: Value, replicas: u32, pods: &[(Option<u64>, Value)], slots: u64) -> Sight {
    let metadata = json!({ "name": "gpu", "namespace": "lab", "uid": "u" });
    let pool = serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap();
    let deployment = json!({ "spec": { "replicas": replicas, "selector": {}, "template": {} } });
    let mut load =
        PoolLoad { runs: slots.min(1), slots, slots_untimed: slots, ..PoolLoad::default() };
    let mut listed = Vec::new();
    for (at, (held, pod)) in pods.iter().enumerate() {
        let mut pod = pod.clone();
        pod["metadata"]["name"] = json!(format!("p{at}"));
        load.runners.extend(held.map(|held| (format!("pool:lab:gpu:p{at}"), held)));
        listed.push(Arc::new(serde_json::from_value(pod).unwrap()));
    }
    Sight {
        pool,
        deployment: Some(Arc::new(serde_json::from_value(deployment).unwrap())),
        pods: listed,
        load,
        outage: None,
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
    let mut warm = sight(plain(), 2, &pods[..2], 0);
    warm.load.is_warm = true;
    assert_eq!(replicas(310, warm), 2, "they keep the programs of a Training");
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
    let init = |end: Value| {
        let status = json!({ "name": "fetch", "image": "x", "imageID": "", "ready": false, "restartCount": 0, "state": { "terminated": end } });
        json!({ "status": { "initContainerStatuses": [status] } })
    };
    let waiting = |reason: &str| {
        container(json!({ "waiting": { "reason": reason, "message": "the kubelet's words" } }))
    };
    let unscheduled = json!({ "status": { "conditions": [{ "type": "PodScheduled", "status": "False", "message": "0/3 nodes" }] } });
    let found = |pods: &[Value]| {
        let pods: Vec<_> = pods.iter().map(|pod| (None, pod.clone())).collect();
        let sight = sight(plain(), 2, &pods, 2);
        let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
        diagnosis::diagnose(
            &sight,
            &plan,
            &Preparations::default(),
            "2026-01-01T00:20:00Z".parse().unwrap(),
        )
        .map(|trouble| format!("{}: {}", trouble.reason, trouble.message))
    };
    for (pod, expected) in [
        (waiting("ImagePullBackOff"), "ImagePullFailed: the container runner: the kubelet's words"),
        (
            waiting("CreateContainerConfigError"),
            "ContainerRefused: the container runner: the kubelet's words",
        ),
        (
            container(
                json!({ "terminated": { "exitCode": 1, "message": "a\nexec format error\n" } }),
            ),
            "RunnerCannotStart: the container runner of the pod p1 ended with status 1: a | exec format error",
        ),
        (
            container(json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } })),
            "RunnerOutOfMemory: the container runner of the pod p1 ran out of memory; raise resources.memory",
        ),
        (
            init(json!({ "exitCode": 3, "message": "1\n2\n\n3\n4\n5\nno such dataset\n" })),
            "RunnerCannotStart: the container fetch of the pod p1 ended with status 3: 2 | 3 | 4 | 5 | no such dataset",
        ),
        (
            init(json!({ "exitCode": 137, "reason": "OOMKilled" })),
            "RunnerOutOfMemory: the container fetch of the pod p1 ran out of memory; raise its resources.limits.memory in the PodTemplate",
        ),
        (waiting("ContainerCreating"), "PodsUnschedulable: 0/3 nodes"),
    ] {
        assert_eq!(found(&[unscheduled.clone(), pod]).as_deref(), Some(expected));
    }
    let gated = json!({ "spec": { "containers": [], "schedulingGates": [{ "name": "kueue.x-k8s.io/admission" }] } });
    assert_eq!(found(&[gated]).as_deref(), Some("KueueWaiting: Kueue has not admitted a pod"));
    let pending = |since: &str| json!({ "status": { "phase": "Pending", "startTime": since } });
    assert_eq!(found(&[waiting("ContainerCreating"), pending("2026-01-01T00:06:00Z")]), None);
    assert!(
        found(&[pending("2026-01-01T00:05:00Z")])
            .unwrap()
            .starts_with("RunnerCannotStart: the pod p0 has not started")
    );
}

/// A pod that its node has taken at a second of 2026.
fn starting(uid: &str, second: u8) -> (Option<u64>, Value) {
    let status = json!({ "phase": "Pending", "startTime": format!("2026-01-01T00:00:0{second}Z") });
    (None, json!({ "metadata": { "uid": uid }, "status": status }))
}

/// An event about the pod `a`, with the seconds of its creation and of its last repeat. The first is also its sentence.
fn event(first: u16, last: u16, reason: &str) -> Event {
    let time = |second: u16| format!("2026-01-01T00:{:02}:{:02}Z", second / 60, second % 60);
    let event = json!({
        "metadata": { "creationTimestamp": time(first) }, "deprecatedLastTimestamp": time(last),
        "regarding": { "uid": "a" }, "reason": reason, "note": format!("event {first}"),
    });
    serde_json::from_value(event).unwrap()
}

/// The state after events that were not repeated.
fn after_events(pod: &SeenPod, events: &[(u16, &str)]) -> Preparations {
    let preparations = Preparations::default();
    for (second, reason) in events {
        preparations.learn(pod, &event(*second, *second, reason));
    }
    preparations
}

#[test]
fn the_newest_failure_of_a_pod_counts_until_the_pod_is_prepared_or_gone() {
    let pods = sight(plain(), 2, &[starting("a", 0), starting("b", 0)], 2).pods;
    let now = "2026-01-01T00:01:00Z".parse().unwrap();
    let found =
        |pod, events: &[_]| after_events(pod, events).trouble_of(pod, now).map(|it| it.message);
    let old = (1, "FailedAttachVolume");
    let new = (2, "FailedMount");
    let pulling = (3, "Pulling");
    for events in [[old, new], [new, old]] {
        assert_eq!(found(&pods[0], &events).unwrap(), "the pod p0 cannot start: event 2");
    }
    for events in [[new, pulling], [pulling, new], [(1, "Scheduled"), (2, "Other")]] {
        assert_eq!(found(&pods[0], &events), None);
    }
    assert_eq!(found(&pods[1], &[new]), None, "the event is about an earlier pod of this name");
    let preparations = after_events(&pods[0], &[new]);
    for (present, is_known) in [(&pods[0], true), (&pods[1], false)] {
        preparations.keep_only(&[present]);
        assert_eq!(preparations.trouble_of(&pods[0], now).is_some(), is_known);
    }
}

#[test]
fn a_failure_that_goes_on_replaces_a_newer_one_that_has_passed() {
    let pod = &sight(plain(), 1, &[starting("a", 0)], 1).pods[0];
    let preparations = after_events(pod, &[(1, "FailedMount"), (2, "FailedMount")]);
    let now = "2026-01-01T00:10:00Z".parse().unwrap();
    let shown = [(1, 120), (2, 125), (1, 240), (1, 360), (2, 125)].map(|(first, last)| {
        preparations.learn(pod, &event(first, last, "FailedMount"));
        preparations.trouble_of(pod, now).unwrap().message.pop().unwrap()
    });
    assert_eq!(shown, ['2', '2', '2', '1', '1']);
}

#[test]
fn only_a_failed_sandbox_counts_after_the_first_pull() {
    let pod = &sight(plain(), 1, &[starting("a", 0)], 1).pods[0];
    let now = "2026-01-01T00:01:00Z".parse().unwrap();
    let is_named = |events: &[_]| after_events(pod, events).trouble_of(pod, now).is_some();
    let pulled = (1, "Pulled");
    let sandbox = (2, "FailedCreatePodSandBox");
    assert!(is_named(&[pulled, sandbox]) && is_named(&[sandbox, pulled]));
    assert!(!is_named(&[pulled, sandbox, (3, "Pulling")]));
    assert!(!is_named(&[pulled, (2, "FailedMount")]));
    assert!(is_named(&[pulled, sandbox, (3, "FailedMount")]));
}

#[test]
fn events_are_watched_only_while_a_pod_starts_slowly() {
    let pods = sight(plain(), 2, &[starting("a", 0), (None, json!({}))], 2).pods;
    let watched = |now: &str| {
        preparation::namespaces_in_doubt(&[&pods[0], &pods[1]], now.parse().unwrap()).len()
    };
    assert_eq!(["2026-01-01T00:00:09Z", "2026-01-01T00:00:10Z"].map(watched), [0, 1]);
}

#[test]
fn a_volume_that_cannot_be_mounted_is_named_after_ten_seconds_and_stalls_its_pool_after_fifteen_minutes()
 {
    let sight = sight(plain(), 1, &[starting("a", 0)], 1);
    let preparations = after_events(&sight.pods[0], &[(2, "FailedMount")]);
    let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
    let found = |now: &str| diagnosis::diagnose(&sight, &plan, &preparations, now.parse().unwrap());
    let named = |reason| Some(Trouble::new(reason, "the pod p0 cannot start: event 2"));
    assert_eq!(found("2026-01-01T00:00:09Z"), None);
    assert_eq!(found("2026-01-01T00:00:10Z"), named(Reason::PodsUnprepared));
    assert!(!Reason::PodsUnprepared.stalls());
    assert_eq!(found("2026-01-01T00:15:00Z"), named(Reason::RunnerCannotStart));
}

#[test]
fn a_runner_without_a_working_gpu_is_not_ready_if_its_pool_asks_for_one() {
    let seen = |resources: Value| {
        let mut sight =
            sight(json!({ "image": "x", "resources": resources }), 1, &[(Some(0), json!({}))], 1);
        sight.load.gpu_faults.insert("pool:lab:gpu:p0".to_owned(), "it fell off".to_owned());
        let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
        let now = "2026-01-01T00:00:00Z".parse().unwrap();
        (plan.ready, diagnosis::diagnose(&sight, &plan, &Preparations::default(), now))
    };
    let message = "no GPU of the pod p0 works: it fell off; if the pod lacks the driver, set the pool's runtimeClassName or the \
        chart's runners.gpuRuntimeClassName; otherwise mend it, or cordon its node and delete the pod";
    assert_eq!(
        seen(json!({ "nvidia.com/gpu": 1 })),
        (0, Some(Trouble::new(Reason::RunnerCannotStart, message)))
    );
    assert_eq!(seen(json!({ "cpu": 1 })), (1, None));
}

#[test]
fn a_runner_that_ran_out_of_memory_is_reported_for_a_minute_and_does_not_stall_its_pool() {
    let found = |name: &str, reason: &str, now: &str| {
        let end =
            json!({ "exitCode": 137, "reason": reason, "finishedAt": "2026-01-01T00:00:00Z" });
        let container = json!({
            "name": name, "image": "x", "imageID": "", "ready": true, "restartCount": 1,
            "state": { "running": {} }, "lastState": { "terminated": end },
        });
        let pod = json!({ "status": { "containerStatuses": [container] } });
        let sight = sight(plain(), 1, &[(Some(1), pod)], 1);
        let now = now.parse().unwrap();
        let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
        assert_eq!(
            diagnosis::diagnose(&sight, &plan, &Preparations::default(), now),
            None,
            "the pool lacks no runner"
        );
        diagnosis::recent_kill(&sight.pods, now).map(|kill| kill.message)
    };
    assert_eq!(
        found("runner", "OOMKilled", "2026-01-01T00:00:59Z"),
        Some(
            "the container runner of the pod p0 ran out of memory; raise resources.memory"
                .to_owned()
        )
    );
    assert_eq!(found("runner", "OOMKilled", "2026-01-01T00:01:00Z"), None);
    assert_eq!(found("runner", "OOMKilled", "2025-12-31T23:00:00Z"), None);
    assert_eq!(found("runner", "Error", "2026-01-01T00:00:01Z"), None);
    assert_eq!(found("sidecar", "OOMKilled", "2026-01-01T00:00:01Z"), None);
}

#[test]
fn an_evicted_pod_is_named_for_a_minute_and_then_hides_no_other_reason() {
    let container = json!({
        "name": "runner", "image": "x", "imageID": "", "ready": false, "restartCount": 0, "state": { "terminated": { "exitCode": 137 } },
    });
    let evicted = json!({ "status": {
        "phase": "Failed", "reason": "Evicted", "message": "too much disk", "startTime": "2025-12-24T00:00:00Z", "containerStatuses": [container],
        "conditions": [{ "type": "Ready", "status": "False", "lastTransitionTime": "2026-01-01T00:00:00Z" }],
    } });
    let found = |other: &Value, now: &str| {
        let sight = sight(plain(), 1, &[(None, evicted.clone()), (None, other.clone())], 1);
        let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
        diagnosis::diagnose(&sight, &plan, &Preparations::default(), now.parse().unwrap())
    };
    let named = Trouble::new(Reason::RunnerEvicted, "the node has ended the pod p0: too much disk");
    assert_eq!(found(&json!({}), "2026-01-01T00:00:59Z"), Some(named));
    assert_eq!(found(&json!({}), "2026-01-01T00:01:00Z"), None);
    let gated = json!({ "spec": { "containers": [], "schedulingGates": [{ "name": "kueue.x-k8s.io/admission" }] } });
    assert_eq!(found(&gated, "2026-01-08T00:00:00Z").unwrap().reason, Reason::KueueWaiting);
}

#[test]
fn one_namespace_neither_hides_the_obstacles_of_others_nor_makes_the_request_too_large() {
    for letter in ["\u{1}", "\""] {
        let trouble = Trouble::new(Reason::PodsRefused, letter.repeat(2_000));
        let names = (0..2_000).map(|number| format!("{}:{number:063}", "a".repeat(63)));
        let troubles = names.chain(["lab:gpu".to_owned()]).map(|name| (name, trouble.clone()));
        let told = trouble::obstacles(&troubles.collect());
        assert!(told.obstacles.contains_key("lab:gpu"));
        assert!(json!(told).to_string().len() < 2 * 1024 * 1024, "the agents refuse a larger body");
    }
}

#[test]
fn a_pod_gets_its_resources_its_claim_and_the_volumes_of_its_template() {
    let spec = json!({
        "image": "selfplay", "resources": { "cpu": 8, "memory": "1Gi", "ephemeral-storage": "1Gi", "nvidia.com/gpu": 2 },
        "resourceClaimTemplateName": "a100", "kueueQueueName": "research",
    });
    let base = json!({ "spec": {
        "containers": [{ "name": "runner", "image": "unused", "volumeMounts": [{ "name": "data", "mountPath": "/data" }] }],
        "volumes": [{ "name": "data", "persistentVolumeClaim": { "claimName": "games" } }],
    } });
    let pool = sight(spec, 0, &[], 0).pool;
    let (built, _) =
        deployment::build(&pool, serde_json::from_value(base).unwrap(), &setup("1"), 3);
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

fn setup(version: &'static str) -> deployment::RunnerSetup<'static> {
    deployment::RunnerSetup {
        image: version,
        agents: version.to_owned(),
        authorities: &[],
        cluster_id: "ring",
        log_format: version.to_owned(),
        defaults: crate::args::PodDefaults::default(),
    }
}

#[test]
fn a_busy_pool_keeps_its_pods_through_an_upgrade_but_not_through_a_change_of_its_inputs() {
    let build =
        |spec: Value, setup| deployment::build(&sight(spec, 0, &[], 0).pool, None, &setup, 2);
    let (present, same) = build(plain(), setup("1"));
    let write = |present: &Value, replicas, busy, wanted, memory: &mut Memory| {
        let deployment = Some(Arc::new(serde_json::from_value(present.clone()).unwrap()));
        let plan = Plan { replicas, ready: 2, busy, is_forsaken: false };
        plan::write(&Sight { deployment, ..sight(plain(), 0, &[], 0) }, &plan, memory, wanted)
    };
    let upgraded = build(json!({ "image": "selfplay", "runners": { "max": 3 } }), setup("2")).1;
    let other_image = build(json!({ "image": "other" }), setup("1")).1;
    let keys = ["new".to_owned()];
    let other_keys = build(plain(), deployment::RunnerSetup { authorities: &keys, ..setup("1") }).1;
    assert_eq!(
        same.inputs, 16_708_567_263_852_808_855,
        "other inputs for the same spec would replace all busy pods at an upgrade"
    );
    let memory = &mut Memory::new(Duration::ZERO);
    for (replicas, busy, wanted, expected) in [
        (2, 0, Some(same), None),
        (2, 1, Some(upgraded), None),
        (3, 1, Some(upgraded), Some(Write::Replicas)),
        (2, 0, Some(upgraded), Some(Write::Whole)),
        (2, 1, Some(other_image), Some(Write::Whole)),
        (2, 1, Some(other_keys), Some(Write::Whole)),
        (1, 1, None, Some(Write::Replicas)),
        (3, 1, None, None),
    ] {
        assert_eq!(
            write(&present, replicas, busy, wanted, memory),
            expected,
            "{replicas} {busy} {wanted:?}"
        );
    }
    let mut edited = present.clone();
    edited["spec"]["template"]["spec"]["containers"][0]["image"] = json!("by-hand");
    assert_eq!(write(&edited, 2, 1, Some(same), memory), Some(Write::Whole));
}

#[test]
fn without_the_agents_a_pool_keeps_its_size_unless_it_is_suspended() {
    let look = |spec| {
        let outage = Some(Trouble::new(Reason::AgentsUnreachable, "no reply"));
        let mut sight = Sight { outage, ..sight(spec, 2, &[], 0) };
        sight.pool.status = serde_json::from_value(json!({ "state": "Stalled" })).unwrap();
        let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::from_secs(9_000));
        let status = plan::status(&sight, &plan, None, Timestamp::UNIX_EPOCH);
        (plan.replicas, status.summary.state.unwrap(), status.summary.reason.unwrap())
    };
    assert_eq!(look(plain()), (2, "Stalled".to_owned(), "AgentsUnreachable".to_owned()));
    assert_eq!(look(json!({ "image": "x", "suspend": true })).0, 0);
}

#[test]
fn a_large_pod_or_deployment_takes_little_memory() {
    let large = "x".repeat(100_000);
    let metadata = json!({ "name": "p", "annotations": { "a": large, "ringrift.dev/digest": large }, "finalizers": [large] });
    let spec = json!({ "containers": [{ "name": "c", "args": [large] }] });
    let status =
        json!({ "conditions": [{ "type": "PodScheduled", "status": "False", "message": large }] });
    let pod: SeenPod =
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec, "status": status }))
            .unwrap();
    let spec = json!({ "selector": {}, "template": { "spec": spec } });
    let deployment: SeenDeployment =
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap();
    assert!(format!("{pod:?}{deployment:?}").len() < 3_000);
}

#[test]
fn waiting_work_gets_a_pod_beside_a_drained_one_with_free_slots() {
    let mut sight =
        sight(json!({ "image": "a", "slotsPerRunner": 8 }), 1, &[(Some(1), json!({}))], 2);
    let replicas = |sight: &Sight| {
        plan::plan(sight, &mut Memory::new(Duration::ZERO), Duration::ZERO).replicas
    };
    assert_eq!(replicas(&sight), 1);
    sight.load.drained.push("pool:lab:gpu:p0".to_owned());
    assert_eq!(replicas(&sight), 2);
}
