//! Installs and upgrades against a real API server. There are no nodes, so the test runs the hook's command itself.

use std::process::Output;
use std::time::Duration;

use ringrift_harness::agents::built_programs;
use ringrift_product::apiserver::ApiServer;
use serde_json::{Value, json};
use tokio::process::Command;

use super::{Checked, chart, root};

const NAMESPACE: &str = "--namespace=ringrift";
const HOOK: &str = "job.batch/ringrift-secret";

async fn helm(api: &ApiServer, arguments: &[&str]) -> Checked<String> {
    let kubeconfig = format!("--kubeconfig={}", api.kubeconfig.display());
    Ok(api.tools.helm(&[arguments, &[&kubeconfig, NAMESPACE]].concat()).await?)
}

async fn secret(api: &ApiServer) -> Checked<String> {
    let output = "--output=go-template={{.data.token | base64decode}}";
    Ok(api.kubectl(&["get", NAMESPACE, "secret/ringrift-token", output]).await?)
}

/// Waits for the hook's Job, and runs its command with the rights of its service account.
async fn run_hook(api: &ApiServer) -> Checked<Output> {
    let get = ["get", NAMESPACE, HOOK, "--output=jsonpath={.spec.template.spec}"];
    // Callers stop this loop when Helm ends.
    let pod: Value = loop {
        match api.kubectl(&get).await {
            Ok(pod) => break serde_json::from_str(&pod)?,
            Err(_) => tokio::time::sleep(Duration::from_millis(200)).await,
        }
    };
    let account = pod["serviceAccountName"].as_str().ok_or("no service account")?;
    let token = api.kubectl(&["create", "token", account, NAMESPACE]).await?;
    let arguments: Vec<String> = serde_json::from_value(pod["containers"][0]["args"].clone())?;
    let program = built_programs().join("ringrift-controller");
    let kubeconfig = api.write_kubeconfig("hook", token.trim())?;
    Ok(Command::new(program).args(arguments).env("KUBECONFIG", kubeconfig).output().await?)
}

/// Installs or upgrades with the default values. An error has the output of the hook or of Helm.
async fn with_defaults(api: &ApiServer) -> Checked<()> {
    let chart = chart("ringrift");
    let upgrade =
        ["upgrade", "--install", "ringrift", &chart, "--create-namespace", "--reset-values"];
    let hook = async {
        let output = run_hook(api).await?;
        if !output.status.success() {
            return Checked::Err(String::from_utf8(output.stderr)?.into());
        }
        let time = "2026-01-01T00:00:00Z";
        let conditions =
            ["SuccessCriteriaMet", "Complete"].map(|it| json!({ "type": it, "status": "True" }));
        let status = json!({ "startTime": time, "completionTime": time, "succeeded": 1, "conditions": conditions });
        let patch = format!("--patch={}", json!({ "status": status }));
        api.kubectl(&["patch", NAMESPACE, HOOK, "--subresource=status", &patch]).await?;
        std::future::pending().await
    };
    tokio::select! {
        ended = helm(api, &upgrade) => ended.map(drop),
        failed = hook => failed,
    }
}

#[tokio::test]
async fn the_default_image_is_refused_at_once_unless_a_node_has_it() -> Checked<()> {
    let api = ApiServer::start().await?;
    let chart = chart("ringrift");
    api.kubectl_with(
        &["create", "--filename=-"],
        Some("{apiVersion: v1, kind: Node, metadata: {name: one}}"),
    )
    .await?;
    let install = async |values: &str| {
        helm(&api, &["install", "ringrift", &chart, "--dry-run=server", values]).await
    };
    let refusal = install("--set=image.tag=").await.unwrap_err().to_string();
    assert!(refusal.contains("is not published. Build one with `make push"), "{refusal}");
    let image = refusal.split(' ').find(|word| word.starts_with("ghcr.io/")).ok_or("no image")?;
    install(&format!("--set=image.tag={}", image.rsplit(':').next().ok_or("no tag")?)).await?;
    install("--set=image.repository=lab/ringrift").await?;
    let patch = format!("--patch={}", json!({ "status": { "images": [{ "names": [image] }] } }));
    api.kubectl(&["patch", "node/one", "--subresource=status", &patch]).await?;
    install("--set=image.tag=").await.map(drop)
}

#[tokio::test]
async fn one_command_installs_the_crds_and_a_secret_that_lasts() -> Checked<()> {
    let api = ApiServer::start().await?;
    let chart = chart("ringrift");
    with_defaults(&api).await?;
    api.kubectl(&["get", "crd/gauntlets.ringrift.dev"]).await?;
    let generated = secret(&api).await?;
    assert_eq!(generated.len(), 64);
    with_defaults(&api).await?;
    assert_eq!(secret(&api).await?, generated);
    assert!(api.kubectl(&["get", NAMESPACE, "role/ringrift-secret"]).await.is_err());
    let crds = format!("--filename={chart}/crds");
    api.kubectl(&["apply", "--server-side", "--force-conflicts", &crds]).await?;

    helm(&api, &["upgrade", "ringrift", &chart, "--set=auth.token=chosen-later"]).await?;
    assert_eq!(secret(&api).await?, "chosen-later");

    helm(&api, &["upgrade", "ringrift", &chart, "--set=auth.existingSecret=ours"]).await?;
    api.kubectl(&["delete", NAMESPACE, "secret/ringrift-token", "--ignore-not-found"]).await?;
    let refusal = with_defaults(&api).await.unwrap_err().to_string();
    assert!(refusal.contains("runs with auth.existingSecret=ours"), "{refusal}");
    Ok(())
}

#[tokio::test]
async fn the_previous_release_upgrades_with_its_token_and_its_objects() -> Checked<()> {
    upgrade_from(std::fs::read_to_string(root().join("tests/previous"))?.trim()).await
}

#[tokio::test]
async fn the_release_of_format_10_upgrades_with_its_token_and_its_objects() -> Checked<()> {
    upgrade_from("6e4895c2b72f453ed06c476ab765fca0d4ade2df").await
}

#[tokio::test]
async fn the_release_of_format_9_upgrades_with_its_token_and_its_objects() -> Checked<()> {
    upgrade_from("ef9f38eaec1ac6ea7dcff3a01f13452b6e62cca5").await
}

async fn upgrade_from(commit: &str) -> Checked<()> {
    let api = ApiServer::start().await?;
    let extract = r#"git archive "$1" charts examples | tar -x -C "$0""#;
    let status = Command::new("sh")
        .args(["-c", extract])
        .arg(api.dir())
        .arg(commit)
        .current_dir(root())
        .status()
        .await?;
    assert!(status.success(), "the test needs the whole git history");
    let previous = |path: &str| api.dir().join(path).display().to_string();
    helm(&api, &["install", "crds", &previous("charts/ringrift-crds"), "--create-namespace"])
        .await?;
    helm(
        &api,
        &["install", "ringrift", &previous("charts/ringrift"), "--set=auth.token=their-own"],
    )
    .await?;
    api.kubectl(&["wait", "--for=condition=Established", "crd", "--all"]).await?;
    api.kubectl(&["apply", NAMESPACE, "--filename", &previous("examples")]).await?;
    let uids = [
        "get",
        NAMESPACE,
        "rrj,rrg,rrt,statefulsets,services",
        "--output=jsonpath={.items[*].metadata.uid}",
    ];
    let before = api.kubectl(&uids).await?;

    // With the first flag, the templates see none of the values that are new.
    for values in ["--reuse-values", "--reset-then-reuse-values"] {
        helm(&api, &["upgrade", "ringrift", &chart("ringrift"), values]).await?;
        assert_eq!(secret(&api).await?, "their-own");
        let manifests = helm(&api, &["get", "manifest", "ringrift"]).await?;
        assert!(!manifests.contains("kubernetes.io/arch"), "it may run on arm64");
    }
    helm(&api, &["upgrade", "crds", &chart("ringrift-crds")]).await?;
    with_defaults(&api).await?;
    assert_eq!(secret(&api).await?, "their-own", "an upgrade that forgets the token must keep it");
    assert_eq!(api.kubectl(&uids).await?, before);
    Ok(())
}
