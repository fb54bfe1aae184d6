//! People with certificates of their own: `editor` and `viewer` in the namespace `lab`, and `stranger` with `edit` in `other`.

use crate::e2e::day_two::RELEASE;
use crate::e2e::lab::{APP, Checked, LIMIT, Lab};

const LOOP: &str = r#"
import os
import ringrift

settings = {"temperature": 1.0, "optimizer": {"clip": None}, "broken": True}
loop = ringrift.Training("zero", games=2, generations=2, settings=settings, baselines=["random"], league={}, gate=None)

@loop.init(attempts=5)
def init(step):
    (step.out / "model").write_text(repr([step.settings["temperature"], step.settings["optimizer"], os.environ["KEY"]]))

@loop.play
def play(model, step):
    (step.out / "games").write_text(str(step.seed))
    return {"positions": 1}

@loop.train(labels={"kubernetes.io/hostname": "node-2"}, attempts=1)
def train(model, step):
    assert not step.settings["broken"], "the trainer is broken"
    assert all((shard / "games").read_text() for shard in step.window)
    (step.out / "model").write_text((model / "model").read_text() + "!")

@loop.match
def match(seats, step):
    return [1, -1]
"#;

fn run(lab: &Lab, user: &str, commands: &str) -> Checked<String> {
    lab.show(&format!("export PYTHONPATH=$(tests/scripts/python-path) KUBECONFIG=$STATE/{user}.conf; cd $STATE/project\n{commands}"))
}

fn is_refused(lab: &Lab, user: &str, command: &str, words: &str) -> Checked<()> {
    let output = run(lab, user, &format!("! kubectl ringrift {command} 2>&1"))?;
    assert!(output.contains(words), "{user}: {command}: {output}");
    Ok(())
}

pub(crate) fn turn_on(lab: &Lab) -> Checked<()> {
    lab.push_app("1")?;
    lab.shell("kubectl create namespace other; mkdir $STATE/project")?;
    for (user, role, namespace) in
        [("editor", "edit", "lab"), ("viewer", "view", "lab"), ("stranger", "edit", "other")]
    {
        lab.shell(&format!(
            "tests/scripts/cluster/cluster add-user $STATE {user}
             kubectl create rolebinding {user} --namespace {namespace} --clusterrole {role} --user {user}
             kubectl --kubeconfig $STATE/{user}.conf config set-context --current --namespace {namespace}"
        ))?;
    }
    is_refused(lab, "editor", "ls", "selfService.enabled")?;
    lab.shell(&format!("helm upgrade ringrift charts/ringrift {RELEASE} --reset-then-reuse-values --set selfService.enabled=true,runners.idleSeconds=300"))?;
    lab.wait_for_none("kubectl ringrift --kubeconfig $STATE/editor.conf ls >/dev/null")
}

pub(crate) fn each_role_has_its_own_namespace(lab: &Lab) -> Checked<()> {
    run(
        lab,
        "editor",
        &format!(
            r#"echo 'echo plot >plot; echo "{{\"loss\": 7}}"' >task.sh
        kubectl ringrift submit --wait --run-id sweep --image {APP} --upload . --output plot -- sh task.sh"#
        ),
    )?;
    for user in ["editor", "viewer"] {
        for (command, words) in [
            ("logs job/sweep", "loss"),
            ("results job/sweep", "LOSS"),
            ("ls", "job-"),
            ("why job/sweep", "job-"),
            ("get job/sweep --provenance", "@sha256:"),
            (&format!("outputs job/sweep ../{user} >&2; find ../{user} -name plot"), "plot"),
        ] {
            assert!(
                run(lab, user, &format!("kubectl ringrift {command}"))?.contains(words),
                "{command}"
            );
        }
    }
    let read =
        |field: &str| lab.shell(&format!("anna get rrj/sweep --output jsonpath={{.{field}}}"));
    let id = read("status.runId")?;
    let code = read("spec.template.upload")?;
    is_refused(lab, "viewer", "data put task.sh", "role read")?;
    is_refused(lab, "viewer", "forget job/sweep", "role read")?;
    is_refused(lab, "editor", "submit -- true", "submit --image")?;
    is_refused(lab, "stranger", "-n lab ls", "role edit or view")?;
    is_refused(lab, "stranger", &format!("logs {id}"), "the namespace other has no")?;
    is_refused(lab, "stranger", &format!("data get {code} ../stolen"), "not known")?;
    is_refused(
        lab,
        "stranger",
        &format!("submit --wait --image {APP} -- cat ringrift-data:{code}"),
        "not known in this namespace",
    )?;
    let seen = run(
        lab,
        "stranger",
        "for list in ls nodes queues status 'training ls' 'data ls --all'; do kubectl ringrift $list --json; done",
    )?;
    assert!([&id, &code, "lab:"].iter().all(|word| !seen.contains(word)));
    lab.shell(&format!("kubectl ringrift -n other submit --wait --image {APP} --upload $STATE/project -- sh task.sh")).map(drop)
}

pub(crate) fn an_editor_mends_a_python_training(lab: &Lab) -> Checked<()> {
    std::fs::write(lab.state.join("project/loop.py"), LOOP)?;
    let apply = |more| {
        run(
            lab,
            "editor",
            &format!(
                "kubectl ringrift -n lab training manifest loop.py {more} --image {APP} --secret KEY | kubectl apply -f -"
            ),
        )
    };
    run(lab, "editor", "kubectl create secret generic ringrift-secrets --from-literal KEY=k")?;
    apply("")?;
    lab.wait("rrtr/zero", LIMIT, |status| status["reason"] == "NeedsAttention")?;
    assert!(
        run(lab, "viewer", "kubectl ringrift logs training/zero")?
            .contains("the trainer is broken")
    );
    apply("broken=false")?;
    lab.complete("rrtr/zero")?;
    apply(
        "broken=false --id fork --generations 1 --fork $(kubectl get rrtr/zero --output jsonpath={.status.runId})",
    )?;
    let champion = lab.complete("rrtr/fork")?["results"]["digest"].clone();
    run(lab, "editor", "kubectl delete rrtr/fork")?;
    run(
        lab,
        "viewer",
        "for view in show metrics history spec; do kubectl ringrift training $view training/zero; done",
    )?;
    let models = run(
        lab,
        "viewer",
        &format!(
            "kubectl ringrift training model training/zero --output ../zero >&2; kubectl ringrift data get {champion} ../fork >&2; cat ../{{zero,fork}}/model"
        ),
    )?;
    assert_eq!(models, "[1.0, {'clip': None}, 'k']!![1.0, {'clip': None}, 'k']!!!");
    is_refused(lab, "stranger", &format!("data get {champion} ../stolen"), "not known")
}

pub(crate) fn commands_outlive_the_voters(lab: &Lab) -> Checked<()> {
    lab.warm_pool("patient", 1, 1)?;
    lab.job(
        "patient",
        "patient",
        &["sh", "-c", "until [ -e /tmp/go ]; do sleep 1; done; echo at last"],
        1,
    )?;
    lab.wait("rrj/patient", LIMIT, |status| status["active"] == 1)?;
    let output = lab.show(
        "kubectl ringrift -n lab wait job/patient >/dev/null & waiting=$!
         kubectl ringrift --kubeconfig $STATE/viewer.conf logs --follow job/patient & following=$!
         until [ -e $STATE/restarted ]; do kubectl ringrift --kubeconfig $STATE/editor.conf data put README.md >/dev/null; done & uploading=$!
         kubectl rollout restart --namespace ringrift statefulset/ringrift-voter
         kubectl rollout status --namespace ringrift statefulset/ringrift-voter --timeout 240s
         touch $STATE/restarted; anna exec deployment/ringrift-patient -- sh -c ': >/tmp/go'
         wait $waiting; wait $following; wait $uploading",
    )?;
    assert!(output.contains("at last"));
    Ok(())
}
