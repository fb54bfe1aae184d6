//! An object runs what a pod would run, and shows it where people look.

use serde_json::{Value, json};

use crate::e2e::day_two::RELEASE;
use crate::e2e::lab::{APP, Checked, IMAGE, LIMIT, Lab};

fn set_key(lab: &Lab, value: &str) -> Checked<Value> {
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "tracker" }, "stringData": { "key": value } });
    lab.shell(&format!("echo '{secret}' | anna apply --server-side --filename -"))?;
    Ok(
        json!([{ "name": "KEY", "valueFrom": { "secretKeyRef": { "name": "tracker", "key": "key" } } }]),
    )
}

fn output_of(lab: &Lab, job: &str) -> Checked<String> {
    lab.complete(&format!("rrj/{job}"))?;
    lab.show(&format!("kubectl ringrift -n lab logs job/{job}/0"))
}

pub(crate) fn a_new_job_gets_the_new_image_and_secret(lab: &Lab) -> Checked<()> {
    lab.shell(&format!("helm upgrade ringrift charts/ringrift {RELEASE} --reset-then-reuse-values --set runners.idleSeconds=300"))?;
    for name in ["old", "new"] {
        let digest = lab.push_app(name)?;
        let env = set_key(lab, name)?;
        let command = ["sh", "-c", "cat /version; echo $KEY $0", "$(KEY)"];
        lab.apply(
            "Job",
            name,
            &json!({ "template": { "image": APP, "command": command, "env": env } }),
        )?;
        assert_eq!(output_of(lab, name)?, format!("{name}\n{name} $(KEY)\n"));
        assert_eq!(
            lab.complete(&format!("rrj/{name}"))?["results"]["image"],
            format!("registry.test/app@{digest}")
        );
    }
    Ok(())
}

fn apply_template(lab: &Lab, name: &str, pod: &Value) -> Checked<()> {
    let template = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": name }, "template": { "spec": pod } });
    lab.shell(&format!("anna apply --server-side --filename - <<'END'\n{template}\nEND")).map(drop)
}

/// An init container that the profile `restricted` admits.
fn fetch(script: &str) -> Value {
    json!({
        "name": "fetch", "image": IMAGE, "command": ["sh", "-c", script],
        "securityContext": { "allowPrivilegeEscalation": false, "capabilities": { "drop": ["ALL"] } },
    })
}

pub(crate) fn a_job_gets_the_values_that_all_containers_of_a_new_pod_would(
    lab: &Lab,
) -> Checked<()> {
    lab.shell(
        "anna create configmap dataset --from-literal VERSION=v1
         anna create secret generic keys --from-literal OLD=old --from-literal KEY=one",
    )?;
    let mounts = json!([{ "name": "data", "mountPath": "/data" }]);
    let mut init = fetch("echo $VERSION >/data/version");
    init["envFrom"] = json!([{ "configMapRef": { "name": "dataset" } }]);
    init["volumeMounts"] = mounts.clone();
    let runner = json!({ "name": "runner", "image": "unused", "volumeMounts": mounts, "envFrom": [{ "secretRef": { "name": "keys" } }] });
    let mut pod = json!({ "initContainers": [init], "containers": [runner], "volumes": [{ "name": "data", "emptyDir": {} }] });
    apply_template(lab, "values", &pod)?;
    lab.apply(
        "RunnerPool",
        "values",
        &json!({ "image": IMAGE, "podTemplateName": "values", "runners": { "max": 1 } }),
    )?;
    let show = "echo $(cat /data/version) ${OLD:-unset} $KEY ${MORE:-none} $HOSTNAME";
    let mut last_pod = String::new();
    let mut expect = |job: &str, values: &str, is_new_pod: bool| -> Checked<()> {
        let output = output_of(lab, job)?;
        // If the pod has gone already, a note comes first.
        let last_line = output.lines().last().unwrap_or_default();
        let (seen, pod) = last_line.rsplit_once(' ').ok_or("no output")?;
        assert_eq!((seen, pod != last_pod), (values, is_new_pod), "{job}");
        last_pod = pod.to_owned();
        Ok(())
    };
    let restart = "kubectl rollout restart --namespace ringrift deployment/ringrift-controller
         kubectl rollout status --namespace ringrift deployment/ringrift-controller";
    for (job, change, values, is_new_pod) in [
        ("first", "", "v1 old one none", true),
        (
            "annotated",
            "anna annotate secret/keys configmap/dataset refreshed=now",
            "v1 old one none",
            false,
        ),
        ("restarted", restart, "v1 old one none", false),
        (
            "init",
            r#"anna patch configmap dataset --patch '{"data": {"VERSION": "v2"}}'"#,
            "v2 old one none",
            true,
        ),
        ("again", "", "v2 old one none", false),
        (
            "removed",
            r#"anna patch secret keys --patch '{"data": {"OLD": null}}'"#,
            "v2 unset one none",
            true,
        ),
    ] {
        lab.shell(change)?;
        lab.job(job, "values", &["sh", "-c", show], 1)?;
        expect(job, values, is_new_pod)?;
    }
    pod["containers"][0]["env"] = json!([{ "name": "MORE", "value": "more" }]);
    apply_template(lab, "values", &pod)?;
    lab.job("template", "values", &["sh", "-c", show], 1)?;
    expect("template", "v2 unset one more", true)?;

    // The first is suspended before its submission, and the second after it.
    let suspend = |job: &str, is_suspended: bool| {
        lab.shell(&format!(
            r#"anna patch rrj/{job} --type merge --patch '{{"spec": {{"suspend": {is_suspended}}}}}'
            anna wait --for condition=Suspended={is_suspended} rrj/{job} --timeout 120s"#
        ))
    };
    let mut spec = json!({ "runnerPoolName": "values", "template": { "command": ["sh", "-c", show] }, "suspend": true });
    lab.apply("Job", "held", &spec)?;
    lab.job("blocker", "values", &["sleep", "3600"], 1)?;
    lab.wait("rrj/blocker", LIMIT, |status| status["active"] == 1)?;
    spec["suspend"] = false.into();
    lab.apply("Job", "paused", &spec)?;
    lab.wait("rrj/paused", LIMIT, |status| status["startTime"].is_string())?;
    suspend("paused", true)?;
    lab.shell("anna delete rrj/blocker")?;
    for job in ["held", "paused"] {
        lab.shell(&format!(
            r#"anna patch secret keys --patch '{{"stringData": {{"KEY": "{job}"}}}}'"#
        ))?;
        suspend(job, false)?;
        expect(job, &format!("v2 unset {job} more"), true)?;
    }
    lab.shell("anna delete rrp/values").map(drop)
}

pub(crate) fn a_killed_task_leaves_no_shared_memory(lab: &Lab) -> Checked<()> {
    lab.warm_pool("shared", 1, 1)?;
    let command = ["sh", "-c", "echo batch >/dev/shm/torch_1 && sleep 3600"];
    lab.apply("Job", "killed", &json!({ "runnerPoolName": "shared", "taskTimeoutSeconds": 2, "maxAttempts": 1, "template": { "command": command } }))?;
    assert!(
        lab.wait("rrj/killed", LIMIT, |status| status["state"] == "Failed")?
            .to_string()
            .contains("did not end within")
    );
    lab.job("next", "shared", &["sh", "-c", "echo /dev/shm/*"], 1)?;
    assert_eq!(output_of(lab, "next")?, "/dev/shm/*\n");
    lab.shell("anna delete rrp/shared").map(drop)
}

pub(crate) fn a_failed_init_container_is_named_with_its_last_lines(lab: &Lab) -> Checked<()> {
    let init = fetch("echo fetching; echo no such dataset >&2; exit 3");
    apply_template(
        lab,
        "broken",
        &json!({ "initContainers": [init], "containers": [{ "name": "runner", "image": "unused" }] }),
    )?;
    lab.apply("RunnerPool", "broken", &json!({ "image": IMAGE, "podTemplateName": "broken" }))?;
    lab.job("stuck", "broken", &["true"], 1)?;
    let message =
        lab.trouble("stuck", "RunnerCannotStart", "the container fetch of the pod")?["message"]
            .to_string();
    assert!(
        ["status 3", "fetching", "no such dataset"].iter().all(|words| message.contains(words)),
        "{message}"
    );
    lab.shell("anna delete rrj/stuck rrp/broken").map(drop)
}

pub(crate) fn a_warm_pod_stays_until_its_secret_changes(lab: &Lab) -> Checked<()> {
    let pool = json!({ "image": IMAGE, "env": set_key(lab, "one")?, "runners": { "min": 1, "max": 2 }, "slotsPerRunner": 4 });
    lab.apply("RunnerPool", "warm", &pool)?;
    lab.job("long", "warm", &["sleep", "3600"], 1)?;
    lab.wait("rrj/long", LIMIT, |status| status["active"] == 1)?;
    let run = |name| {
        lab.job(name, "warm", &["sh", "-c", "echo $KEY pod/$HOSTNAME"], 1)?;
        output_of(lab, name)
    };
    let pod = lab.shell("anna get pods --selector ringrift.dev/pool=warm --output name")?;
    assert_eq!(run("same")?, format!("one {pod}"));
    set_key(lab, "two")?;
    assert!(run("changed")?.starts_with("two "));
    lab.shell(&format!("anna get {pod}anna delete rrj/long"))?;
    lab.wait_for_none(&format!("anna get --ignore-not-found {pod}"))?;
    lab.wait_for_none("kubectl ringrift nodes --json | sed -n /outdated/p")?;

    // A role that was copied from an older chart.
    lab.shell("kubectl get clusterrole ringrift-ringrift-controller --output yaml | grep -v -e '- delete' -e '- secrets' | kubectl replace --field-manager helm --filename -")?;
    set_key(lab, "three")?;
    assert!(run("forbidden")?.starts_with("three "));
    lab.shell("anna delete rrp --all").map(drop)
}

pub(crate) fn lines_reach_the_log_while_a_task_runs(lab: &Lab) -> Checked<()> {
    lab.warm_pool("chatty", 1, 2)?;
    lab.job(
        "chatty",
        "chatty",
        &["sh", "-c", "i=0; while [ $i -lt 4000 ]; do i=$((i+1)); echo epoch $i; done; sleep 3600"],
        2,
    )?;
    let lines =
        "anna logs --selector ringrift.dev/pool=chatty --container runner --tail -1 | grep epoch";
    lab.wait_for_none(&format!("{lines} | wc -l | sed /^8000$/d"))?;
    let lines: Vec<Value> =
        lab.shell(lines)?.lines().map(serde_json::from_str).collect::<Result<_, _>>()?;
    let second = lines.iter().filter(|it| it["index"] == "1").map(|it| it["stdout"].clone());
    assert!(second.eq((1..=4_000).map(|it| format!("epoch {it}"))));
    lab.shell("anna delete rrj/chatty").map(drop)
}

pub(crate) fn the_status_follows_an_edit_and_mistakes_are_named(lab: &Lab) -> Checked<()> {
    let name = "n".repeat(253);
    lab.job(&name, "chatty", &["true"], 1)?;
    lab.complete(&format!("rrj/{name}"))?;
    lab.wait_for_none(&format!(
        "anna get events --field-selector involvedObject.name={name} | grep -q TasksSucceeded"
    ))?;
    let env = json!([{ "name": "KEY", "value": "ringrift-secret:KEY" }]);
    lab.apply("Job", "of-node", &json!({ "template": { "command": ["true"], "env": env } }))?;
    lab.trouble("of-node", "SpecInvalid", "valueFrom.secretKeyRef")?;
    for job in [name.as_str(), "of-node"] {
        lab.shell(&format!(
            r#"anna patch rrj/{job} --type merge --patch '{{"spec": {{"priority": 1}}}}'"#
        ))?;
        lab.wait_for_none(&format!(
            "anna get rrj/{job} --output jsonpath={{..observedGeneration}} | tr -d 2"
        ))?;
    }
    let empty =
        lab.apply("Job", "empty", &json!({ "template": { "command": ["true"], "each": [] } }));
    assert!(empty.is_err_and(|it| it.to_string().contains("at least 1 items")));
    Ok(())
}

pub(crate) fn pods_take_the_settings_of_the_platform(lab: &Lab) -> Checked<()> {
    for (namespace, name, container) in
        [("ringrift", "all", "runner"), ("lab", "own", "runner"), ("lab", "typo", "main")]
    {
        let containers = json!([{ "name": container, "image": "unused", "env": [{ "name": "FROM", "value": name }] }]);
        let template = json!({ "apiVersion": "v1", "kind": "PodTemplate", "metadata": { "name": name }, "template": { "spec": { "containers": containers } } });
        lab.shell(&format!(
            "echo '{template}' | kubectl create --namespace {namespace} --filename -"
        ))?;
    }
    lab.shell(&format!(
        "helm upgrade ringrift charts/ringrift {RELEASE} --reset-then-reuse-values --force-conflicts --set 'runners.podTemplateName=all,runners.inheritedLabels={{cost}}'"
    ))?;
    for name in ["all", "own"] {
        let job = json!({
            "apiVersion": "ringrift.dev/v1alpha1", "kind": "Job", "metadata": { "name": name, "labels": { "cost": name, "other": name } },
            "spec": { "template": { "image": IMAGE, "command": ["sh", "-c", "echo $FROM"] } },
        });
        lab.shell(&format!("echo '{job}' | anna create --filename -"))?;
        assert_eq!(output_of(lab, name)?.trim(), name);
        assert_eq!(
            lab.shell(&format!("anna get pods --selector 'cost={name},!other' --output name"))?
                .lines()
                .count(),
            1
        );
        lab.shell("kubectl annotate namespace lab --overwrite ringrift.dev/pod-template=own")?;
    }
    lab.apply("RunnerPool", "typo", &json!({ "image": IMAGE, "podTemplateName": "typo" }))?;
    lab.wait_for_none("anna get events --field-selector type=Warning,involvedObject.name=typo | grep -q NoRunnerContainer")
}
