//! The charts: what they render is what a real API server takes, and a typing error in the values is
//! refused.
//!
//! Run with `make test`, or alone: `make test STAGES="kubernetes chart"`.

mod releases;

use std::path::{Path, PathBuf};

use ringrift_harness::agents::built_programs;
use ringrift_product::apiserver::{ApiServer, Tools};
use serde_json::json;

type Checked<T> = Result<T, Box<dyn std::error::Error>>;

/// Where the charts are installed.
const NAMESPACE: &str = "of-the-chart";
/// The least that has to be said.
const LEAST: [&str; 2] = ["--set", "image.repository=localhost/ringrift"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

fn chart(name: &str) -> String {
    root().join("charts").join(name).display().to_string()
}

/// The arguments that name each set of values that has to work.
fn sets_of_values() -> Checked<Vec<Vec<String>>> {
    let mut sets = vec![LEAST.map(str::to_owned).to_vec()];
    let mut files = vec![root().join("tests/scripts/cluster/values.yaml")];
    for entry in std::fs::read_dir(root().join("charts/ringrift/ci"))? {
        files.push(entry?.path());
    }
    files.sort();
    sets.extend(files.iter().map(|file| vec![format!("--values={}", file.display())]));
    Ok(sets)
}

async fn rendered(tools: &Tools, values: &[String]) -> Checked<String> {
    let chart = chart("ringrift");
    // The pod of `helm test` needs objects that a dry run does not make. `e2e.rs` runs it.
    let mut arguments = vec!["template", "ringrift", &chart, "--skip-tests", "-n", NAMESPACE];
    arguments.extend(values.iter().map(String::as_str));
    Ok(tools.helm(&arguments).await?)
}

#[test]
fn kustomize_follows_images_and_names() {
    let directory = tempfile::tempdir().unwrap();
    for file in [
        "packaging/kustomize/ringrift.yaml",
        "docs/examples/pool.yaml",
        "docs/examples/engines.yaml",
    ] {
        std::fs::copy(
            root().join(file),
            directory.path().join(Path::new(file).file_name().unwrap()),
        )
        .unwrap();
    }
    let variable = json!({ "name": "LR", "valueFrom": { "configMapKeyRef": { "name": "settings", "key": "lr" } } });
    let patch =
        json!([{ "op": "add", "path": "/spec/template/env", "value": [variable] }]).to_string();
    let kustomization = json!({
        "configurations": ["ringrift.yaml"], "resources": ["pool.yaml", "engines.yaml"], "namePrefix": "staging-",
        "images": [{ "name": "docker.io/library/python", "newTag": "next" }],
        "configMapGenerator": [{ "name": "settings", "literals": ["lr=0.1"] }],
        "patches": [{ "target": { "name": "report" }, "patch": patch }],
    });
    std::fs::write(directory.path().join("kustomization.yaml"), kustomization.to_string()).unwrap();
    let output = std::process::Command::new(Tools::locate().unwrap().path("kubectl"))
        .arg("kustomize")
        .arg(directory.path())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    for twice in
        ["python:next", "staging-settings-", "staging-sweep", "staging-python", "staging-with-data"]
    {
        assert_eq!(text.matches(twice).count(), 2, "{twice}: {output:?}");
    }
    assert_eq!(text.matches("engineName: staging-").count(), text.matches("engineName:").count());
}

#[tokio::test]
async fn helm_finds_no_fault() {
    let tools = Tools::locate().unwrap();
    tools.helm(&["lint", "--strict", &chart("ringrift-crds")]).await.unwrap();
    for values in sets_of_values().unwrap() {
        let chart = chart("ringrift");
        let mut arguments = vec!["lint", "--strict", &chart];
        arguments.extend(values.iter().map(String::as_str));
        tools.helm(&arguments).await.unwrap();
        let first = rendered(&tools, &values).await.unwrap();
        assert_eq!(first, rendered(&tools, &values).await.unwrap(), "the same on each render");
        println!("{values:?}: {} lines", first.lines().count());
    }
}

#[tokio::test]
async fn the_controller_gets_the_runtime_classes_and_tolerations_of_runners() {
    let values = "--set=auth.token=a-secret,runners.runtimeClassName=kata,runners.gpuRuntimeClassName=nvidia,runners.tolerations[0].key=spot";
    let text = rendered(&Tools::locate().unwrap(), &[values.to_owned()]).await.unwrap();
    for flag in
        ["runtime-class=kata", "gpu-runtime-class=nvidia", r#"toleration={\"key\":\"spot\"}"#]
    {
        assert!(text.contains(&format!("--runner-{flag}")), "{flag}");
    }
}

/// A Service for all voters would send the controller to one that is down.
#[tokio::test]
async fn the_controller_knows_each_voter_by_name() {
    let text = rendered(&Tools::locate().unwrap(), &["--set=auth.token=a-secret".to_owned()])
        .await
        .unwrap();
    let flag = text.lines().find(|line| line.contains("--agents=")).unwrap();
    assert!(
        (0..3).all(|voter| flag.contains(&format!("https://ringrift-voter-{voter}."))),
        "{flag}"
    );
}

#[tokio::test]
async fn only_voters_get_the_store_and_its_credentials() {
    let tools = Tools::locate().unwrap();
    let values =
        "--set=agents.enabled=true,store.url=s3://b/p,store.existingSecret=keys,store.restore=true";
    let manifests = rendered(&tools, &[values.to_owned()]).await.unwrap();
    for text in ["--store=s3://b/p", "--backups-kept=24", "- --restore", "name: \"keys\""] {
        assert_eq!(manifests.matches(text).count(), 1, "{text}");
    }
    assert!(rendered(&tools, &["--set=store.restore=true".to_owned()]).await.is_err());
}

#[tokio::test]
async fn the_pods_fit_ipv6_openshift_istio_and_mixed_nodes() {
    let tools = Tools::locate().unwrap();
    // Voters, agents, the controller and the hook make four kinds of pods.
    let no_user =
        [("runAsUser:", 0), ("runAsGroup:", 0), ("fsGroup:", 0), ("--runner-user=platform", 1)];
    let cases: [(&str, &[(&str, usize)]); 10] = [
        (
            "--set=log.level=info",
            &[
                ("--listen=[::]:", 3),
                ("appProtocol: tcp", 3),
                ("sidecar.istio.io/inject: \"false\"", 1),
            ],
        ),
        ("--set=runAsUser=auto", &[("runAsUser: 65532", 4), ("--runner-user=65532", 1)]),
        ("--api-versions=security.openshift.io/v1", &no_user),
        ("--set=runAsUser=platform", &no_user),
        ("--set-json=runAsUser=1000680000", &[("fsGroup: 1000680000", 4)]),
        (
            "--set=voters.nodeSelector.disk=nvme",
            &[("kubernetes.io/arch: amd64", 4), ("disk: nvme", 1)],
        ),
        (
            "--set=image.architecture=arm64",
            &[("kubernetes.io/arch: arm64", 4), ("--runner-architecture=arm64", 1)],
        ),
        (
            "--set=auth.token=as-on-arm64",
            &[("nodeSelector:", 0), ("--runner-architecture=auto", 1)],
        ),
        (
            "--set=auth.existingSecret=ours,image.architecture=amd64",
            &[("kubernetes.io/arch: amd64", 3)],
        ),
        ("--set=image.architecture=", &[("nodeSelector:", 0), ("--runner-architecture=\n", 1)]),
    ];
    for (argument, expected) in cases {
        let arguments = [argument, "--set=agents.enabled=true"].map(str::to_owned);
        let manifests = rendered(&tools, &arguments).await.unwrap();
        for (text, count) in expected {
            assert_eq!(manifests.matches(text).count(), *count, "{text} with {argument}");
        }
    }
}

#[tokio::test]
async fn what_is_wrong_in_the_values_is_refused_by_name() {
    let tools = Tools::locate().unwrap();
    let cases: [(&[&str], &str); 13] = [
        (&["image.architecture=x86_64"], "/image/architecture"),
        (&["runAsUser=0"], "/runAsUser"),
        (&["runAsUser=anna"], "/runAsUser"),
        (&["rbac.create=false"], "set auth.existingSecret"),
        (&["auth.token=of-a-test", "auth.insecureNoToken=true"], "choose at most one"),
        (&["auth.token=short"], "/auth/token"),
        (&["auth.token=of-a-test", "voters.replica=3"], "replica"),
        (&["auth.token=of-a-test", "voters.replicas=2"], "/voters/replicas"),
        (&["auth.token=of-a-test", "voters.zone=east/1"], "/voters/zone"),
        (&["auth.token=of-a-test", "persistence.type=disk"], "/persistence/type"),
        (&["auth.token=of-a-test", "image.pullPolicy=Sometimes"], "/image/pullPolicy"),
        (&["auth.token=of-a-test", "agents.slots=many"], "/agents/slots"),
        (&["auth.token=of-a-test", "persistance.type=emptyDir"], "persistance"),
    ];
    for (settings, refusal) in cases {
        let values: Vec<String> = settings.iter().map(|one| format!("--set={one}")).collect();
        match rendered(&tools, &values).await {
            Ok(_) => panic!("{settings:?} must be refused"),
            Err(error) => {
                let said = error.to_string();
                assert!(said.contains(refusal), "{settings:?}: {refusal:?} is not in {said}");
            }
        }
    }
}

#[test]
fn the_image_finds_a_gpu_wherever_the_runtime_puts_the_driver() {
    let programs = built_programs();
    let output = std::process::Command::new(root().join("tests/scripts/image/probe"))
        .arg(programs)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout).matches("NVIDIA H100").count(),
        3,
        "{output:?}"
    );
}

fn promtool(arguments: &[&str], file: &Path) -> Checked<()> {
    let output = std::process::Command::new("promtool").args(arguments).arg(file).output()?;
    assert!(output.status.success(), "{output:?}");
    Ok(())
}

#[test]
fn each_alert_fires_for_its_trouble_and_has_a_runbook() {
    promtool(&["test", "rules"], &root().join("tests/scripts/cluster/alerts.yaml")).unwrap();
    let read = |file: &str| std::fs::read_to_string(root().join(file)).unwrap();
    let alerts = read("charts/ringrift/files/alerts.yaml");
    let page = read("docs/operations/monitoring.md");
    for alert in alerts.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")) {
        assert!(page.contains(&format!("\n### {alert}\n")), "{alert} has no runbook");
    }
}

#[test]
fn the_dashboard_and_the_alerts_ask_for_metrics_that_exist() {
    let read = |file: &str| std::fs::read_to_string(root().join(file)).unwrap();
    let dashboard = read("charts/ringrift/files/dashboard.json");
    let alerts = read("charts/ringrift/files/alerts.yaml");
    let code = read("crates/node/src/requests/metrics.rs") + &read("controller/src/metrics.rs");
    let words = [&dashboard, &alerts]
        .into_iter()
        .flat_map(|text| text.split(|it: char| !it.is_ascii_lowercase() && it != '_'));
    for metric in words.filter(|word| word.starts_with("ringrift_")) {
        let name = metric.trim_end_matches("_bucket").trim_end_matches("_count");
        assert!(code.contains(&format!("\"{name}\"")), "no program has {metric}");
    }
    let dashboard: serde_json::Value = serde_json::from_str(&dashboard).unwrap();
    let rule = |panel: &serde_json::Value| json!({ "record": format!("panel_{}", panel["id"]), "expr": panel["targets"][0]["expr"] });
    let rules: Vec<_> = dashboard["panels"].as_array().unwrap().iter().map(rule).collect();
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, json!({ "groups": [{ "name": "panels", "rules": rules }] }).to_string())
        .unwrap();
    promtool(&["check", "rules"], file.path()).unwrap();
}

#[tokio::test]
async fn a_real_api_server_takes_what_is_rendered() {
    let mut api = ApiServer::start().await.unwrap();
    if let Err(error) = server_side(&api).await {
        println!("{}", api.logs());
        panic!("{error}");
    }
    api.stop().await.unwrap();
}

async fn server_side(api: &ApiServer) -> Checked<()> {
    for namespace in [NAMESPACE, "lab"] {
        api.kubectl(&["create", "namespace", namespace]).await?;
    }
    // The strictest of the Pod Security Standards: a warning is an error below.
    let label = format!("namespace/{NAMESPACE}");
    let restricted = "pod-security.kubernetes.io/warn=restricted";
    api.kubectl(&["label", &label, restricted]).await?;
    for kind in ["PodMonitor", "PrometheusRule"] {
        api.kubectl_with(&["create", "--filename=-"], Some(&of_prometheus(kind))).await?;
    }
    api.kubectl(&["wait", "--for=condition=Established", "crd", "--all"]).await?;
    for values in sets_of_values()? {
        let manifests = rendered(&api.tools, &values).await?;
        let mut apply = vec!["apply", "--dry-run=server", "--validate=strict", "--filename=-"];
        // A folder of the node is what the profile warns of, for whoever asks for one.
        if !manifests.contains("hostPath:") {
            apply.push("--warnings-as-errors");
        }
        let taken = api.kubectl_with(&apply, Some(&manifests)).await?;
        println!("{values:?}: {} objects", taken.lines().count());
        for kind in ["statefulset.apps", "deployment.apps", "service/"] {
            assert!(taken.contains(kind), "{kind} is missing in {taken}");
        }
        if values == LEAST {
            assert!(taken.contains("networkpolicy."), "policies must be on by default: {taken}");
            assert!(
                manifests.contains("topology.kubernetes.io/zone"),
                "pods must spread over zones by default"
            );
        }
    }
    installed_and_uninstalled(api).await
}

/// A definition that stands in for that of the Prometheus operator, and takes any spec.
fn of_prometheus(kind: &str) -> String {
    let plural = format!("{}s", kind.to_lowercase());
    format!(
        "{{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {{name: {plural}.monitoring.coreos.com}},
          spec: {{group: monitoring.coreos.com, scope: Namespaced, names: {{kind: {kind}, plural: {plural}}}, versions: [{{name: v1,
          served: true, storage: true, schema: {{openAPIV3Schema: {{type: object, x-kubernetes-preserve-unknown-fields: true}}}}}}]}}}}"
    )
}

/// Tests Helm itself, without nodes. No pod becomes ready, so Helm does not wait.
async fn installed_and_uninstalled(api: &ApiServer) -> Checked<()> {
    let kubeconfig = format!("--kubeconfig={}", api.kubeconfig.display());
    let namespace = format!("--namespace={NAMESPACE}");
    let crds = chart("ringrift-crds");
    let ringrift = chart("ringrift");
    for (release, chart) in [("ringrift-crds", crds), ("ringrift", ringrift)] {
        let mut arguments = vec!["upgrade", "--install", release, &chart, &kubeconfig, &namespace];
        if release == "ringrift" {
            arguments.push("--set=auth.token=of-a-test");
        }
        println!("{}", api.tools.helm(&arguments).await?);
        if release == "ringrift" {
            // As a controller does. The upgrade that follows must neither fight with it nor undo it.
            let lease = "{apiVersion: coordination.k8s.io/v1, kind: Lease, \
                         metadata: {name: ringrift-controller}, \
                         spec: {holderIdentity: somebody, leaseDurationSeconds: 15}}";
            let create = ["create", &namespace, "--filename=-"];
            api.kubectl_with(&create, Some(lease)).await?;
        }
        api.tools.helm(&arguments).await?;
    }
    let holder = "--output=jsonpath={.spec.holderIdentity}";
    let held = api.kubectl(&["get", "lease/ringrift-controller", &namespace, holder]).await?;
    assert_eq!(held, "somebody", "an upgrade leaves the leadership alone");
    let everything = "all,secrets,serviceaccounts,roles,rolebindings,poddisruptionbudgets";
    let ours = "--selector=app.kubernetes.io/instance=ringrift";
    let get = ["get", everything, &namespace, ours, "--output=name"];
    let present = api.kubectl(&get).await?;
    assert!(present.lines().count() >= 11, "{present}");
    api.tools.helm(&["uninstall", "ringrift", &kubeconfig, &namespace]).await?;
    api.tools.helm(&["uninstall", "ringrift-crds", &kubeconfig, &namespace]).await?;
    let left = api.kubectl(&get).await?;
    assert!(left.trim().is_empty(), "left over: {left}");
    let kept = api.kubectl(&["get", "crd", "--output=name"]).await?;
    assert!(kept.contains("gauntlets.ringrift.dev"), "definitions stay: {kept}");
    Ok(())
}
