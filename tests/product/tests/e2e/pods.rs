//! An object runs what a pod would run, and shows it where people look.

use serde_json::{Value, json};

use crate::e2e::day_two::RELEASE;
use crate::e2e::lab::{APP, Checked, IMAGE, LIMIT, Lab};

fn set_key(lab: &Lab, value: &str) -> Checked<Value> {
    let secret = json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "tracker" }, "stringData": { "key": value } });
    // The times of a change and of a start have whole seconds.
    lab.shell(&format!("echo '{secret}' | anna apply --server-side --filename -; sleep 1"))?;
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
