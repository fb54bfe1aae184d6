//! Manifests for a repository, and objects on a schedule.

use serde_json::json;

use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab};

pub(crate) fn resolved_manifests_have_no_diff_and_keep_their_uploads(lab: &Lab) -> Checked<()> {
    let output = lab.show(&format!(
        "mkdir -p $STATE/repository/code; cd $STATE/repository; echo 'print(1)' >code/train.py
         cat >job.yaml <<END
# Its comment stays.
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: settings}}}}
---
{{apiVersion: ringrift.dev/v1alpha1, kind: Job, metadata: {{name: held}},
  spec: {{suspend: true, template: {{image: '{IMAGE}', upload: code, command: [python3, train.py]}}}}}}
END
         kubectl ringrift -n lab resolve -f job.yaml --keep first >resolved.yaml
         cat resolved.yaml; anna apply -f resolved.yaml
         kubectl ringrift -n lab resolve -f job.yaml | anna diff -f -
         echo 'print(2)' >code/train.py
         kubectl ringrift -n lab resolve -f job.yaml --json | grep upload
         kubectl ringrift data ls"
    ))?;
    let digest = lab.shell("anna get rrj/held --output jsonpath={.spec.template.upload}")?;
    // Once in the manifest, and once among the named blobs.
    assert_eq!((output.matches(&digest).count(), output.matches("blake3:").count()), (2, 3));
    Ok(())
}

/// The Job `held` is suspended when this begins.
pub(crate) fn the_plugin_suspends_the_object(lab: &Lab) -> Checked<()> {
    lab.shell(r#"anna patch rrj/held --type merge --patch '{"spec": {"suspend": false}}'"#)?;
    lab.complete("rrj/held")?;
    lab.apply("Job", "steered", &json!({ "template": { "image": IMAGE, "command": ["sleep", "1"] }, "completions": 1_000, "parallelism": 1 }))?;
    lab.wait("rrj/steered", LIMIT, |status| status["state"] == "Running")?;
    for (command, state) in [("suspend", "Suspended"), ("resume", "Running")] {
        lab.show(&format!("kubectl ringrift -n lab {command} job/steered"))?;
        lab.wait("rrj/steered", LIMIT, |status| status["state"] == state)?;
    }
    lab.shell("anna delete rrj/steered").map(drop)
}

pub(crate) fn the_cron_job_of_the_guide_runs_a_gauntlet_each_time(lab: &Lab) -> Checked<()> {
    let recipe = lab.yaml_on_the_page("apiVersion: v1\nkind: ServiceAccount")?;
    lab.shell(&format!("anna apply --filename - <<'END'\n{recipe}END"))?;
    for night in ["monday", "tuesday"] {
        lab.shell(&format!(
            "anna create job {night} --from cronjob/nightly; anna wait --for condition=Complete job/{night} --timeout 120s"
        ))?;
    }
    let gauntlets = lab.show("anna get rrg --selector schedule=nightly --output name")?;
    assert_eq!(gauntlets.lines().count(), 2);
    for gauntlet in gauntlets.lines() {
        assert_eq!(lab.complete(gauntlet)?["verdict"], "Promote");
    }
    Ok(())
}
