//! From the commands of the README to the examples, a mistake, and the uninstall.

use ringrift_product::documents::blocks;
use serde_json::{Value, json};

use crate::e2e::lab::{Checked, IMAGE, LIMIT, Lab, holds};

/// With the commands of the tutorial, which include the README's. They share one shell for the forwarded port.
pub(crate) fn install(lab: &Lab) -> Checked<()> {
    let blocks = blocks(&lab.root, "docs/tutorials/kubernetes.md")?;
    let commands: String = blocks.iter().map(|block| block.commands.as_str()).collect();
    let output = lab.show(&format!(". tests/scripts/documents/operator\n{commands}"))?;
    for block in &blocks {
        assert_eq!(block.missing(&output), None, "{}:{}", block.document, block.line);
    }
    Ok(())
}

/// With the chart's default values, after the shell commands `setup`.
fn follow_the_readme(lab: &Lab, setup: &str) -> Checked<()> {
    lab.add_volumes()?;
    let readme = blocks(&lab.root, "README.md")?.into_iter();
    let readme: String =
        readme.filter(|block| block.place == "kubernetes").map(|block| block.commands).collect();
    let output =
        lab.show(&format!(". tests/scripts/documents/operator; unset -f helm\n{setup}\n{readme}"))?;
    assert!(output.contains("\"leader_id\""));
    let status =
        lab.wait_in("default", "rrg/nodes-2000", LIMIT, |status| holds(status, "Finished"))?;
    assert_eq!(status["verdict"], "Promote", "{status}");
    assert!(
        status["results"]["eloLead"].as_str().ok_or("no Elo")?.parse::<f64>()? > 0.0,
        "{status}"
    );
    Ok(())
}

/// The registry has no TLS. `make e2e` has built the image already.
pub(crate) fn the_readme_pushes_an_image_and_runs_it(lab: &Lab) -> Checked<()> {
    follow_the_readme(
        lab,
        r#"tests/scripts/image/start-registry $STATE
           export REGISTRY=127.0.0.1:5000
           curl --silent --fail --retry 10 --retry-connrefused $REGISTRY/v2/
           make() { command make --assume-old=image "$@"; }"#,
    )?;
    let image = lab.shell(
        "kubectl get pod --namespace ringrift ringrift-voter-0 --output jsonpath={.status.containerStatuses[0].imageID}",
    )?;
    assert!(image.starts_with("127.0.0.1:5000/ringrift@"), "{image}");
    Ok(())
}

/// Only `make push` is left out, since the nodes have the image.
pub(crate) fn the_readme_and_the_notes_run_as_written(lab: &Lab) -> Checked<()> {
    follow_the_readme(lab, "")?;

    // The lab has the plugin already. The last command runs until it is stopped.
    let notes = lab.shell("helm get notes ringrift -n ringrift | grep '^  ' | grep -v '^  ln '")?;
    let output = lab.show(&format!(
        ". tests/scripts/documents/operator; unset DISPLAY WAYLAND_DISPLAY
         {} >$STATE/link &
         for _ in $(seq 60); do sleep 1; [ ! -s $STATE/link ] || break; done
         curl --silent --fail --location --cookie-jar $STATE/cookies \"$(cat $STATE/link)\"",
        notes.trim_end()
    ))?;
    for expected in ["hello condition met", "\"leader_id\"", "<html"] {
        assert!(output.contains(expected), "{expected} is missing");
    }

    let secret = lab.secret()?;
    lab.shell(
        "helm upgrade ringrift charts/ringrift -n ringrift --reset-then-reuse-values --wait
         kubectl apply --server-side --force-conflicts -f charts/ringrift/crds
         helm test ringrift -n ringrift",
    )?;
    assert_eq!(lab.secret()?, secret);
    Ok(())
}

pub(crate) fn the_doctor_checks_the_installation_and_a_runner(lab: &Lab) -> Checked<()> {
    lab.shell("kubectl delete rrp --all")?;
    lab.wait_for_none("kubectl get pods --output name")?;
    lab.warm_pool("checked", 1, 1)?;
    let output = lab.show("kubectl ringrift doctor --json || true")?;
    let report: Value = serde_json::from_str(&output)?;
    let findings = report["findings"].as_array().ok_or("no findings")?;
    for part in [
        "all CRDs",
        "ringrift-voter-2 is ready",
        "3 of 3 voters",
        "the test task",
        "cgroup of their pod",
    ] {
        let has_passed =
            |it: &Value| it["status"] == "ok" && it["message"].to_string().contains(part);
        assert!(findings.iter().any(has_passed), "{part} is missing");
    }
    assert_eq!(report["ok"], true);
    lab.shell("anna delete rrp/checked").map(drop)
}

pub(crate) fn a_directory_runs_in_a_stock_image(lab: &Lab) -> Checked<()> {
    lab.show(&format!(
        "mkdir -p $STATE/project/nets; cd $STATE/project
         echo 'LAYERS = 12' >nets/tiny.py; echo 'from nets.tiny import LAYERS; print(LAYERS)' >train.py
         timeout {} kubectl ringrift -n lab submit --wait --run-id uploaded --image {IMAGE} --upload . -- python3 train.py",
        LIMIT.as_secs()
    ))?;
    lab.complete("rrj/uploaded")?;
    assert_eq!(lab.show("kubectl ringrift -n lab logs job/uploaded/0")?, "12\n");
    Ok(())
}

pub(crate) fn a_namespace_admin_applies_every_example(lab: &Lab) -> Checked<()> {
    assert!(
        lab.shell("anna get secrets --namespace ringrift").is_err(),
        "Anna has her namespace only"
    );
    assert!(
        lab.shell("anna auth can-i create workqueues").is_err(),
        "queues are the administrator's"
    );
    let rights = lab.shell(
        "for role in edit view; do
           kubectl create rolebinding $role --namespace lab --clusterrole $role --user $role >/dev/null
           for verb in list create; do kubectl auth can-i $verb rrj --namespace lab --as $role || true; done
         done",
    )?;
    assert_eq!(rights, "yes\nyes\nyes\nno\n", "the role `view` must only read");
    let applied =
        lab.show("anna apply --filename examples --filename docs/examples --output name")?;
    for object in applied.lines().filter(|name| {
        !["engine", "runnerpool", "podtemplate"].iter().any(|kind| name.starts_with(kind))
    }) {
        let status = lab.complete(object)?;
        if object.starts_with("gauntlet") {
            assert_eq!(status["verdict"], "Promote", "the candidate searches more nodes: {status}");
        } else {
            assert_eq!(status["succeeded"], status["desired"], "{status}");
        }
    }
    lab.show("anna get rrj,rrg,rrt,rrp").map(drop)
}

pub(crate) fn the_commands_of_the_page_for_users_do_what_is_shown(lab: &Lab) -> Checked<()> {
    for block in blocks(&lab.root, "docs/guides/kubernetes.md")? {
        let output = lab.show(&format!(
            "export HOME=$STATE/home PATH=$STATE/home/.local/bin:$PATH\n{}",
            block.commands
        ))?;
        assert_eq!(block.missing(&output), None, "{}:{}", block.document, block.line);
    }
    Ok(())
}

/// The Job has the same words as `ringrift why`, and goes on when the pool is corrected.
pub(crate) fn a_wrong_image_is_named_on_the_job(lab: &Lab) -> Checked<()> {
    lab.apply("RunnerPool", "typo", &json!({ "image": "127.0.0.1:9/lab/pyhton:3" }))?;
    lab.job("typo", "typo", &["/bin/sh", "-c", "echo at last"], 1)?;
    let status = lab.trouble("typo", "ImagePullFailed", "lab/pyhton:3")?;
    assert!(holds(&status, "Stalled"), "{status}");
    let why = lab.show("kubectl ringrift -n lab why job/typo")?;
    assert!(why.contains("lacks runners") && why.contains("lab/pyhton:3"), "{why}");
    let top = lab.show("kubectl ringrift top")?;
    assert!(top.contains("job-"), "{top}");
    lab.apply("RunnerPool", "typo", &json!({ "image": IMAGE }))?;
    lab.complete("rrj/typo")?;
    assert_eq!(lab.show("kubectl ringrift logs -n lab job/typo/0")?, "at last\n");
    lab.apply(
        "Job",
        "early",
        &json!({ "queueName": "absent", "template": { "command": ["/bin/true"] } }),
    )?;
    lab.trouble("early", "QueueUnknown", "absent")?;
    let why = lab.show("kubectl ringrift -n lab why job.ringrift.dev/early 2>&1 || true")?;
    assert!(why.contains("has no WorkQueue absent"), "a Job without a run must say why: {why}");
    lab.shell("anna delete rrp/typo rrj/early").map(drop)
}

/// In the order that the chart's notes give.
pub(crate) fn uninstall(lab: &Lab) -> Checked<()> {
    lab.shell("kubectl delete runnerpools --all --all-namespaces")?;
    lab.wait_for_none("kubectl get rrj,rrg,rrt --all-namespaces --output jsonpath='{.items[*].metadata.finalizers}'")?;
    lab.shell("helm uninstall ringrift --namespace ringrift --wait --timeout 180s")?;
    lab.wait_for_none(
        "kubectl get --all-namespaces --output name --selector 'app.kubernetes.io/name in (ringrift, ringrift-runner)' \\
         all,configmaps,secrets,serviceaccounts,roles,rolebindings,networkpolicies,pdb,clusterroles,clusterrolebindings,priorityclasses,validatingadmissionpolicies",
    )?;
    // Objects stay with their results, and can be deleted while no controller runs.
    assert_eq!(
        lab.shell("kubectl get rrg nodes-2000 --output jsonpath={.status.verdict}")?,
        "Promote"
    );
    lab.shell("kubectl delete rrj,rrg,rrt --all --all-namespaces --timeout 30s")?;
    // Removing a definition deletes every object of its kind: that is left to a person.
    assert_eq!(lab.shell("kubectl get crd --output name | grep -c ringrift.dev")?.trim(), "8");
    Ok(())
}
