//! The pods of a pool under the settings of an installation.

use clap::Parser as _;

use super::*;
use crate::args::Arguments;

fn pod(flags: &[&str], spec: Value, base: Value) -> Value {
    let defaults = Arguments::parse_from([&["controller"], flags].concat()).settings.pools.pods;
    let setup = deployment::RunnerSetup { defaults, ..setup("1") };
    let pool = sight(spec, 0, &[], 0).pool;
    let base = serde_json::from_value(base).unwrap();
    deployment::build(&pool, base, &setup, 1).0["spec"]["template"]["spec"].take()
}

#[test]
fn the_installation_gives_defaults_and_a_pool_overrides_them() {
    let flags = [
        "--runner-architecture=arm64",
        "--runner-user=1234",
        "--runner-runtime-class=gvisor",
        "--runner-gpu-runtime-class=nvidia",
        r#"--runner-toleration={"key":"spot","effect":"NoExecute","tolerationSeconds":5}"#,
    ];
    let chosen = |flags: &[&str], spec| {
        let pod = pod(flags, spec, Value::Null);
        json!([
            pod["nodeSelector"]["kubernetes.io/arch"],
            pod["securityContext"]["runAsUser"],
            pod["runtimeClassName"],
            pod["tolerations"]
        ])
    };
    let spot = json!({ "key": "spot", "effect": "NoExecute", "tolerationSeconds": 5 });
    assert_eq!(chosen(&["--runner-architecture="], plain()), json!([null, 65_532, null, []]));
    let of_controller = if cfg!(target_arch = "aarch64") { "arm64" } else { "amd64" };
    assert_eq!(chosen(&["--runner-architecture=auto"], plain())[0], of_controller);
    assert_eq!(chosen(&flags, plain()), json!(["arm64", 1_234, "gvisor", [spot]]));
    assert_eq!(
        chosen(&flags, json!({ "image": "x", "resources": { "nvidia.com/gpu": 1 } }))[2],
        "nvidia"
    );
    let own = json!({
        "image": "x", "nodeSelector": { "kubernetes.io/arch": "amd64" }, "runAsUser": 0,
        "runtimeClassName": "kata", "tolerations": [{ "key": "own" }],
    });
    assert_eq!(chosen(&flags, own), json!(["amd64", 0, "kata", [{ "key": "own" }, spot]]));
}

#[test]
fn whole_divided_and_shared_gpus_count_and_only_those_of_other_makers_are_assumed() {
    for (name, last) in [
        ("nvidia.com/gpu", "--gpus=2"),
        ("amd.com/gpu", "--gpus=2"),
        ("nvidia.com/mig-1g.10gb", "--gpus=2"),
        ("nvidia.com/gpu.shared", "--gpus=1"),
        ("nvidia.com/mig-1g.5gb.shared", "--gpus=1"),
        ("mthreads.com/gpu", "--assume-gpus"),
    ] {
        let spec = json!({ "image": "x", "resources": { name: 2 } });
        let pod = pod(&["--runner-gpu-runtime-class=gpus"], spec, Value::Null);
        assert!(
            pod["containers"][0]["command"].as_array().unwrap().contains(&json!(last)),
            "{pod}"
        );
        assert_eq!(pod.to_string().contains("--assume-gpus"), name.starts_with("mthreads"));
        assert_eq!(pod["runtimeClassName"], "gpus");
    }
    let memory = json!({ "image": "x", "resources": { "nvidia.com/gpumem": 3000 } });
    assert!(!pod(&[], memory, Value::Null).to_string().contains("--gpus"));
}

#[test]
fn a_pod_with_some_of_its_gpus_is_ready_and_named() {
    let spec = json!({ "image": "x", "resources": { "nvidia.com/gpu": 2 } });
    let mut sight = sight(spec, 1, &[(Some(0), json!({}))], 1);
    sight.load.partial_gpu_faults.insert("pool:lab:gpu:p0".to_owned(), "one fell off".to_owned());
    let plan = plan::plan(&sight, &mut Memory::new(Duration::ZERO), Duration::ZERO);
    let now = "2026-01-01T00:00:00Z".parse().unwrap();
    let trouble = diagnosis::diagnose(&sight, &plan, &Preparations::default(), now);
    let summary = plan::status(&sight, &plan, trouble.as_ref(), now).summary;
    assert_eq!(
        [summary.state, summary.reason, summary.message].map(Option::unwrap),
        [
            "Steady",
            "GpusMissing",
            "1 of 1 runners are ready; only some GPUs of the pod p0 work: one fell off"
        ]
    );
}

#[test]
fn the_platform_can_choose_the_user() {
    let pod = pod(&["--runner-user=platform"], plain(), Value::Null);
    assert!(!pod.to_string().contains("runAsUser"), "{pod}");
    assert_eq!(pod["securityContext"]["runAsNonRoot"], true);
}

#[test]
fn a_wrong_setting_is_refused_at_the_start() {
    for flag in
        ["user=anna", "user=-1", "user=2147483648", "toleration=spot", r#"toleration={"kee":"a"}"#]
    {
        assert!(
            Arguments::try_parse_from(["controller", &format!("--runner-{flag}")]).is_err(),
            "{flag}"
        );
    }
}

#[test]
fn shared_memory_is_half_of_the_limit_unless_the_template_has_its_own() {
    for (resources, limits, size) in [
        (json!({}), json!({}), Value::Null),
        (json!({ "memory": "8Gi" }), json!({}), json!("4096Mi")),
        (json!({ "memory": "1Gi" }), json!({ "memory": "4Gi" }), json!("2048Mi")),
    ] {
        let pod = pod(
            &[],
            json!({ "image": "x", "resources": resources, "limits": limits }),
            Value::Null,
        );
        let mount = &pod["containers"][0]["volumeMounts"][3];
        let volume = &pod["volumes"][3];
        assert_eq!(mount, &json!({ "name": volume["name"], "mountPath": "/dev/shm" }));
        assert_eq!(
            [&volume["emptyDir"]["medium"], &volume["emptyDir"]["sizeLimit"]],
            [&json!("Memory"), &size]
        );
    }
    let own =
        json!({ "name": "runner", "volumeMounts": [{ "name": "own", "mountPath": "/dev/shm/" }] });
    for base in [json!({ "containers": [own] }), json!({ "containers": [], "hostIPC": true })] {
        assert!(!pod(&[], plain(), json!({ "spec": base })).to_string().contains("ringrift-shm"));
    }
}

#[test]
fn shared_memory_is_cleared_unless_others_have_files_there() {
    let mount = |path| json!({ "name": "own", "mountPath": path });
    let runner = json!({ "name": "runner", "volumeMounts": [mount("/dev/shm")] });
    let fetch = json!({ "name": "fetch", "volumeMounts": [mount("/data")] });
    let below = json!({ "name": "runner", "volumeMounts": [mount("/dev/shm/data")] });
    let in_memory = json!([{ "name": "own", "emptyDir": { "medium": "Memory" } }]);
    let of_node = json!([{ "name": "own", "hostPath": { "path": "/dev/shm" } }]);
    for (base, is_cleared) in [
        (json!({ "containers": [] }), true),
        (json!({ "containers": [runner], "volumes": in_memory }), true),
        (json!({ "containers": [runner], "initContainers": [fetch], "volumes": in_memory }), false),
        (json!({ "containers": [runner], "volumes": of_node }), false),
        (json!({ "containers": [below], "volumes": of_node }), false),
        (json!({ "containers": [], "hostIPC": true }), false),
    ] {
        let pod = pod(&[], plain(), json!({ "spec": base }));
        assert_eq!(pod.to_string().contains("--shared-memory=/dev/shm"), is_cleared, "{base}");
    }
}

#[test]
fn the_agents_get_the_digests_that_they_ask_for_once_the_kubelet_has_them() {
    let pods = ["docker-pullable://x@sha256:ab", "", "x@sha256:cd"].map(|id| {
        let status = json!({ "name": "runner", "image": "x", "imageID": id, "ready": true, "restartCount": 0 });
        (Some(0), json!({ "status": { "containerStatuses": [status] } }))
    });
    let Sight { pool, pods, mut load, .. } = sight(plain(), 3, &pods, 0);
    load.without_image = load.runners.keys().take(2).cloned().collect();
    let name = crate::pools::full_name(&pool);
    let told = crate::pools::wanted_images(&[(name.clone(), load)].into(), &[(name, pods)].into());
    assert_eq!(Vec::from_iter(told.images.values()), ["x@sha256:ab"]);
}
