//! Starting a Training, changing it while it runs, and reading its metrics.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::{Output, Stdio};

use ringrift_harness::agents::{Binaries, Cluster, SECRET};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

use super::{AGREE_LIMIT, json, one_agent, text};

/// The trainer reports its settings as metrics.
const SPEC: &str = r#"
training_id: t
spec:
  lag: 0
  settings: {lr: -0.25, "=x": "NaN", depth: 1}
  generation: {games: 2, games_per_shard: 2}
  initial: {program: {argv: [SHELL, -c, 'echo > $RINGRIFT_OUT']}}
  play: {argv: [SHELL, -c, 'echo $RINGRIFT_SEED > $RINGRIFT_OUT']}
  train: {argv: [SHELL, -c, 'echo $RINGRIFT_SEED > $RINGRIFT_OUT; echo "$RINGRIFT_SETTINGS"']}
"#;
const LOOP: &str = r#"
import ringrift
loop = ringrift.Training("t", games=2, settings={"lr": 1})

@loop.load
def load(model):
    return (model / "net").read_text()

@loop.play
def play(net, step):
    (step.out / "rows").write_text(str(step.seed))
    return {"positions": 1}

@loop.train
def train(net, step):
    old = any((it / "rows").read_text() == "old" for it in step.window)
    (step.out / "net").write_text(f"{net} v1:{step.settings['lr']}:{old}")
"#;

/// A user's directory, and an agent.
struct Project {
    _cluster: Cluster,
    _state: TempDir,
    agent: String,
    directory: TempDir,
}

impl Project {
    async fn new() -> Self {
        let state = tempfile::tempdir().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let (cluster, agent) = one_agent(state.path()).await;
        Self { _cluster: cluster, _state: state, agent, directory }
    }

    fn write(&self, name: &str, content: &str) {
        let path = self.directory.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, content).unwrap();
    }

    async fn run(&self, line: &str) -> Output {
        let output = Command::new(Binaries::locate(None).unwrap().cli())
            .args(["--agent", &self.agent, "--token", SECRET])
            .args(line.split(' '))
            .current_dir(self.directory.path())
            .env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/python/src"))
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .env_remove("VIRTUAL_ENV")
            .env_remove("CONDA_PREFIX")
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output();
        tokio::time::timeout(4 * AGREE_LIMIT, output).await.unwrap().unwrap()
    }

    async fn succeed(&self, line: &str) -> String {
        let output = self.run(line).await;
        assert!(output.status.success(), "{line}: {output:?}");
        text(&output)
    }

    async fn refuse(&self, line: &str, words: &str) {
        let output = self.run(line).await;
        let is_named = String::from_utf8_lossy(&output.stderr).contains(words);
        assert!(!output.status.success() && is_named, "{line}: {output:?}");
    }
}

#[tokio::test]
async fn an_update_from_the_file_keeps_flags_environment_and_earlier_updates() {
    let project = Project::new().await;
    let spec = SPEC.replace("SHELL", "sh-of-venv");
    let root = project.directory.path();
    symlink("/bin/sh", root.join("sh-of-venv")).unwrap();
    project.write("t.yaml", &spec);
    let activated = format!("--virtual-env {0} --search-path {0}", root.display());
    let start = format!("training start t.yaml --seed 7 --generations 1 --wait {activated}");
    project.succeed(&start).await;
    project.succeed(&start).await;
    project.refuse("training update t lr=2 dpth=2", "dpth is neither").await;
    project.refuse("training update t train.resources.gups=1", "gups").await;
    project.refuse("training update t --code", "--upload DIR").await;
    let said = project.succeed("training update t lr=0.003 games=3").await;
    assert!(said.contains("revision 1 applies from g2") && said.contains("0.003"), "{said}");
    project.write("t.yaml", &spec.replace("depth: 1", "depth: 2"));
    project.succeed("training update t -f t.yaml").await;
    let spec = json(&project.run("training spec t --json").await)["spec"].take();
    assert_eq!((&spec["seed"], &spec["generations"]), (&json!(7), &json!(1)));

    project.succeed("training retrain t --from g0 --reason again").await;
    let rows = project.succeed("training metrics t --follow --json").await;
    let last: Value = serde_json::from_str(rows.lines().last().unwrap()).unwrap();
    assert_eq!((&last["generation"], &last["values"]["=x"]), (&json!(2), &json!("NaN")));
    let csv = project.succeed("training metrics t --csv").await;
    for line in
        ["generation,revision,'=x,depth,lr,play/games", "1,0,NaN,1,-0.25,2", "2,2,NaN,2,0.003,3"]
    {
        assert!(csv.lines().any(|it| it.starts_with(line)), "{line} in {csv}");
    }
    let history = project.succeed("training history t").await;
    assert!(history.contains("again") && history.contains("settings.depth"), "{history}");
    project.write("printed.yaml", &project.succeed("training spec t").await);
    assert!(project.succeed("training update t -f printed.yaml").await.contains("no new revision"));
}

#[tokio::test]
async fn an_order_says_what_it_has_done() {
    let project = Project::new().await;
    project.write("t.yaml", &SPEC.replace("SHELL", "sh"));
    project.write("outside", "another model");
    project.succeed("training start t.yaml --generations 3 --wait").await;
    for (order, expected) in [
        ("drop-games t g2 --shard 0", "took shard 0 of g2 out of the replay buffer"),
        ("rollback t g1 --reason worse", "g1 is the champion again"),
        ("retrain t --from g0", "the trainer continues from g0"),
        ("enter t outside", "takes the place of the next one"),
    ] {
        let output = project.run(&format!("training {order}")).await;
        let notes = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && notes.contains(expected), "{order}: {output:?}");
    }
}

#[tokio::test]
async fn a_training_is_listed_once_and_exports_its_metrics() {
    let project = Project::new().await;
    project.write("t.yaml", &SPEC.replace("SHELL", "sh"));
    project.succeed("training start -f t.yaml --generations 2 --wait").await;
    let list = project.succeed("ls --all").await;
    assert!(list.lines().count() == 2 && list.contains("2 of 2 generations"), "{list}");
    for flag in ["--children", "--json"] {
        assert!(project.succeed(&format!("ls --all {flag}")).await.contains("t.g2.train"));
    }
    assert_eq!(project.succeed("training metrics t").await.matches("-0.2500").count(), 2);
    project.succeed("training metrics t --tensorboard logs --follow").await;
    project.succeed("training metrics t --tensorboard logs").await;
    let files = fs::read_dir(project.directory.path().join("logs/t")).unwrap();
    let bytes = Vec::from_iter(files.flat_map(|it| fs::read(it.unwrap().path()).unwrap()));
    assert_eq!(String::from_utf8_lossy(&bytes).matches("depth").count(), 2);
    project.succeed("report t --plot==x -o x.svg").await;
    assert!(fs::read_to_string(project.directory.path().join("x.svg")).unwrap().contains(">NaN<"));
}

#[tokio::test]
async fn a_python_file_begins_with_a_model_and_games_and_gets_new_code() {
    let project = Project::new().await;
    for (name, content) in [("loop.py", LOOP), ("model/net", "given"), ("games/rows", "old")] {
        project.write(name, content);
    }
    project.succeed("training try loop.py lr=3 --model model --games games").await;
    project.refuse("training start loop.py", "--model").await;
    project
        .succeed("training start loop.py --model model --games games --generations 1 --wait")
        .await;
    project.succeed("training update t lr=2").await;
    project.write("loop.py", "def broken(");
    project.refuse("training update t --code", "SyntaxError").await;
    project.write("loop.py", &LOOP.replace("v1", "v2"));
    project.succeed("training update t --code generations=2").await;
    project.succeed("training watch t").await;
    project.succeed("training model t -o champion").await;
    let net = fs::read_to_string(project.directory.path().join("champion/net")).unwrap();
    assert_eq!(net, "given v1:1:True v2:2:True");

    let object = project.succeed("training manifest loop.py --model model --image torch").await;
    assert!(object.contains("seedBits: 32") && !object.contains("--python"), "{object}");
    project.write("t.yaml", &object.replace("  image: torch\n", ""));
    project.succeed("training start t.yaml --id copy --generations 1 --wait").await;
}
