//! Uploaded directories on real agents: setup, environments and outputs.

mod provenance;

use std::collections::BTreeSet;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Command, Output};

use ringrift_harness::agents::{Binaries, wait_for};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::any_game::typed;
use super::{AGREE_LIMIT, agents, json, one_agent, one_agent_with, ringrift, text};

const WHEEL: &str = r#"
import zipfile
with zipfile.ZipFile("scale-1-py3-none-any.whl", "w") as wheel:
    wheel.writestr("scale.py", "FACTOR = 10")
    wheel.writestr("scale-1.dist-info/METADATA", "Metadata-Version: 2.1\nName: scale\nVersion: 1\n")
    wheel.writestr("scale-1.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
    wheel.writestr("scale-1.dist-info/RECORD", "")
"#;
const TRAIN: &str = r#"
import json, os, subprocess, sys
import model, scale
os.mkdir("plots")
with open("plots/value", "w") as file:
    file.write(str(model.BIAS + scale.FACTOR * int(sys.argv[1]) + subprocess.call("./tool")))
print(json.dumps({"environment": f"{sys.prefix} {os.stat(scale.__file__).st_ctime_ns}"}))
"#;
const TOOL: &str = "int main(void) { return 7; }";

fn project(files: &[(&str, &str)]) -> TempDir {
    let project = tempfile::tempdir().unwrap();
    for (name, content) in files {
        fs::write(project.path().join(name), content).unwrap();
    }
    project
}

async fn succeed(agent: &str, words: &str) -> String {
    let output = typed(agent, words).await;
    assert!(output.status.success(), "{words}: {output:?}");
    text(&output)
}

/// Submits a shell script in an uploaded directory.
async fn submit(agent: &str, project: &TempDir, flags: &str, setup: &str, script: &str) -> Output {
    let mut args = vec!["submit", "--upload", project.path().to_str().unwrap(), "--setup", setup];
    args.extend(flags.split(' ').chain(["--", "sh", "-c", script]));
    ringrift(agent, &args).await
}

async fn distinct(agent: &str, listing: &str, field: &str) -> BTreeSet<String> {
    let lines = succeed(agent, &format!("{listing} --json")).await;
    lines
        .lines()
        .map(|line| line.parse::<Value>().unwrap()[field].as_str().unwrap().to_owned())
        .collect()
}

async fn outputs(agent: &str, run: &str) -> TempDir {
    let results = tempfile::tempdir().unwrap();
    succeed(agent, &format!("outputs {run} {}", results.path().display())).await;
    results
}

fn read(directory: impl AsRef<Path>, file: &str) -> String {
    fs::read_to_string(directory.as_ref().join(file)).unwrap()
}

#[tokio::test]
async fn a_project_with_a_module_a_requirement_and_a_tool_runs_on_agents_that_have_none_of_them() {
    let state = tempfile::tempdir().unwrap();
    let (_cluster, agent) = agents(state.path(), 2, 1, &[]).await;
    let requirements = ("requirements.txt", "--no-index\n./scale-1-py3-none-any.whl");
    let project = project(&[("train.py", TRAIN), ("tool.c", TOOL), requirements]);
    for [program, args @ ..] in [["python3", "-c", WHEEL], ["cc", "-otool", "tool.c"]] {
        assert!(Command::new(program).args(args).current_dir(&project).status().unwrap().success());
    }
    let mut snapshots = Vec::new();
    for bias in [100, 2000] {
        fs::write(project.path().join("model.py"), format!("BIAS = {bias}")).unwrap();
        snapshots.push((
            bias,
            succeed(&agent, &format!("data put --snapshot {}", project.path().display())).await,
        ));
    }
    project.close().unwrap();

    let mut nodes = BTreeSet::new();
    let mut environments = BTreeSet::new();
    for (bias, digest) in snapshots {
        succeed(&agent, &format!("submit --wait --upload {digest} --output plots --grid x=0,1,2,3 -- python3 train.py {{x}}")).await;
        let results = outputs(&agent, "last").await;
        for x in 0..4 {
            assert_eq!(
                read(&results, &format!("{x}/plots/value")),
                (bias + 10 * x + 7).to_string()
            );
        }
        nodes.extend(distinct(&agent, "tasks last", "node_id").await);
        environments.extend(distinct(&agent, "results last", "environment").await);
    }
    assert_eq!(environments.len(), nodes.len(), "an edit keeps the environment: {environments:?}");
}

#[tokio::test]
async fn a_setup_runs_once_and_only_the_tasks_of_one_run_share_their_files() {
    let state = tempfile::tempdir().unwrap();
    let project = project(&[("tool.c", TOOL)]);
    let (_cluster, agent) = one_agent(state.path()).await;
    let at = state.path().display();
    let setup = format!("cc -otool tool.c && echo once >>{at}/setups");
    let script =
        format!("./tool; printf $? >>codes; [ $RINGRIFT_INDEX != 0 ] || printf %s $PWD >{at}/cwd");
    for _run in 0..2 {
        json(&submit(&agent, &project, "--wait --json --count 100", &setup, &script).await);
        assert_eq!(read(read(&state, "cwd"), "codes"), "7".repeat(100));
    }
    let worker = r#"while read -r task; do ./tool; printf $? >>'[a]'; touch b; echo "${task%%,*},\"result\":1}"; done"#;
    json(
        &submit(
            &agent,
            &project,
            "--wait --json --persistent --grid n=[a],b,c,[a] --output {n}",
            &setup,
            worker,
        )
        .await,
    );
    assert_eq!(read(&state, "setups"), "once\n");

    let results = outputs(&agent, "last").await;
    assert_eq!(["0/[a]", "1/b", "3/[a]"].map(|file| read(&results, file)), ["7", "", "7"]);
    assert!(!results.path().join("0/b").exists() && !results.path().join("2").exists());
    let again = format!("outputs last {}", results.path().display());
    succeed(&agent, &again).await;
    fs::write(results.path().join("1/b"), "edited").unwrap();
    assert!(!typed(&agent, &again).await.status.success());
    assert_eq!(read(&results, "1/b"), "edited");
}

#[tokio::test]
async fn a_run_fails_once_and_only_if_no_node_can_set_up_or_has_the_program() {
    let state = tempfile::tempdir().unwrap();
    let project = project(&[]);
    let (_cluster, agent) = agents(state.path(), 2, 2, &[]).await;
    let at = state.path().display();
    let upload = format!("--upload {}", project.path().display());
    // Both nodes must have offered their slots.
    let meet =
        format!("touch {at}/met.$$; until [ $(ls {at}/met.* | wc -l) = 2 ]; do sleep 0.1; done");
    json(&submit(&agent, &project, "--wait --json --count 9", &meet, "true").await);

    let setup = format!("echo compiling; rm {at}/fixed");
    let failed = submit(&agent, &project, "--wait --run-id r --count 50", &setup, "true").await;
    assert_eq!(
        (failed.status.code(), text(&failed).matches("compiling").count()),
        (Some(4), 1),
        "{failed:?}"
    );
    assert_eq!(json(&typed(&agent, "get r --json").await)["failed"], 1);
    assert!(succeed(&agent, "logs r --failed").await.contains("compiling"));
    fs::write(state.path().join("fixed"), "").unwrap();
    succeed(&agent, "retry r --wait").await;
    assert_eq!(distinct(&agent, "tasks r", "node_id").await.len(), 1);

    // The first node to run this setup gets no program.
    let setup = format!("--setup mkdir+{at}/first||ln+-s+/bin/true+program");
    succeed(&agent, &format!("submit --wait --count 50 {upload} {setup} ./program")).await;
    typed(&agent, "submit --wait --grid p=./missing,true,true --parallelism 1 {p}").await;
    let run = json(&typed(&agent, "get last --json").await);
    assert_eq!(json!([run["done"], run["failed"]]), json!([2, 1]), "each task has its own program");
}

#[tokio::test]
async fn pairs_play_in_the_uploaded_directory_and_store_outputs() {
    let hexzero = Binaries::locate(None).unwrap().cli().with_file_name("hexzero");
    let runner = format!("echo played >>log; exec {} pair", hexzero.display());
    let state = tempfile::tempdir().unwrap();
    let project = project(&[("runner", &runner)]);
    let (_cluster, agent) = one_agent(state.path()).await;
    let flags = format!(
        "--pairs 2 --upload {} --setup {}+init+--seed+1+--out+net",
        project.path().display(),
        hexzero.display()
    );
    let play = |engine: &str| {
        format!(
            "tournament run {flags} --contestant a={engine}@nodes=2 --contestant b={engine}@nodes=3"
        )
    };
    succeed(&agent, &format!("{} --runner sh+runner --output log", play("net"))).await;
    assert_eq!(read(outputs(&agent, "last").await, "0/1/log"), "played\n");
    succeed(&agent, &format!("{} --output runner", play("own"))).await;
    assert_eq!(read(outputs(&agent, "last").await, "0/0/runner"), runner);
    let missing = format!("{:?}", typed(&agent, &play("./engine")).await);
    assert!(
        missing.contains("no node can run its pairs") && missing.contains("./engine"),
        "{missing}"
    );
}

/// Only root can do this.
#[tokio::test]
async fn a_task_user_keeps_its_setup_and_its_outputs_across_a_restart_of_the_agent() {
    let state = tempfile::tempdir().unwrap();
    let project = project(&[("who", "")]);
    fs::set_permissions(&state, Permissions::from_mode(0o1777)).unwrap();
    let flags = ["--task-user=nobody", "--restarts-within=15"].map(str::to_owned);
    let (mut cluster, agent) = one_agent_with(state.path(), 1, &flags).await;
    let at = state.path().display();
    let setup = format!("id -un >>who; echo setup >>{at}/setups");
    let script =
        format!("touch {at}/started; until [ -e {at}/go ]; do sleep 0.1; done; id -un >>who");
    json(
        &submit(&agent, &project, "--json --run-id r --count 2 --output who", &setup, &script)
            .await,
    );
    let started = || async { Ok(state.path().join("started").exists().then_some(())) };
    wait_for("the task runs", AGREE_LIMIT, started).await.unwrap();
    cluster.agents[0].kill().await;
    cluster.restart(0).unwrap();
    cluster.wait_until_agreed(1, AGREE_LIMIT).await.unwrap();
    fs::write(state.path().join("go"), "").unwrap();
    succeed(&agent, "wait r").await;
    let results = outputs(&agent, "r").await;
    assert_eq!([read(&results, "0/who"), read(&results, "1/who")], ["nobody\nnobody\n"; 2]);
    assert_eq!(read(&state, "setups"), "setup\n");
    cluster.stop().await;
}
