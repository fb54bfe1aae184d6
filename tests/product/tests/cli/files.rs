//! Tables and YAML files as people save them.

use std::io::{Seek as _, Write as _};

use super::*;

/// The exit status, standard output and standard error of a command with this input.
async fn piped(agent: &str, words: &str, input: impl AsRef<[u8]>) -> (Option<i32>, String, String) {
    let mut file = tempfile::tempfile().unwrap();
    file.write_all(input.as_ref()).unwrap();
    file.rewind().unwrap();
    let mut command = Command::new(Binaries::locate(None).unwrap().cli());
    command.args(["--agent", agent, "--token", SECRET]).args(words.split(' ')).stdin(file);
    let output = command.kill_on_drop(true).output().await.unwrap();
    (output.status.code(), text(&output), String::from_utf8(output.stderr).unwrap())
}

fn resource(kind: &str, name: &str, spec: &str) -> String {
    format!(
        "apiVersion: ringrift.dev/v1alpha1\nkind: {kind}\nmetadata: {{name: {name}}}\nspec: {{{spec}}}\n"
    )
}

#[tokio::test]
async fn tables_and_plain_lines_reach_the_program() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    for (flag, input) in [
        ("--each", &b"Sweep;\r\nLine;n\r\n\"L\xe9ko, 3.10 \";1\r\n;\r\n"[..]),
        ("--each", "\u{feff}{\"line\": \"Léko, 3.10 \"}".as_bytes()),
        ("--each-line", "\r\nLéko, 3.10 \r\n".as_bytes()),
    ] {
        let words = format!("submit --wait {flag} - -- echo [{{line}}]");
        let (_, printed, error) = piped(&agent, &words, input).await;
        assert_eq!(printed, "[Léko, 3.10 ]\n", "{error}");
    }
    let (_, _, note) = piped(&agent, "submit --each - -- echo {a} {b}", "a\n1").await;
    assert!(note.contains("no column for {b}"), "{note}");
    let (code, _, error) = piped(&agent, "submit --each - -- echo {a}", "{\"a\": 1}\n{}").await;
    assert!(code == Some(2) && error.contains("line 2: it lacks the key \"a\""), "{error}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn each_yaml_document_is_a_run() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let first = resource("Job", "first", "template: {command: ['false']}");
    for (words, second, expected) in [
        ("submit -f -", "spec: {job: {arg: [x]}}", "document 2 (line 6)"),
        ("submit -f -", first.as_str(), "two documents would have the run id first"),
        ("gauntlet run -f -", first.as_str(), "it has 2 YAML documents"),
    ] {
        let (code, _, error) = piped(&agent, words, format!("{first}---\n{second}")).await;
        assert!(code == Some(2) && error.contains(expected), "{error}");
    }
    assert_eq!(json(&ringrift(&agent, &["ls", "--all", "--json"]).await)["runs"][0], Value::Null);

    let second = "spec:\n job:\n  argv:\n  - printf\n  - '[%s]\\n'\n  - |\n   ---\n";
    let both = format!("# Two runs\n---\n{first}--- # second\n{second}---\n");
    let (code, printed, error) = piped(&agent, "submit --wait -f -", both).await;
    assert_eq!((code, printed.as_str()), (Some(4), "[---\n]\n"), "{error}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_refusal_names_the_field_as_the_file_spells_it() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let job = ("submit", "Job", "template: {command: [x]}");
    let gauntlet = (
        "gauntlet run",
        "Gauntlet",
        "candidate: {name: a, command: [own], nodes: 1}, baselines: [{name: b, command: [own], nodes: 1}]",
    );
    let training = (
        "training start",
        "Training",
        "initial: {command: [x]}, generation: {games: 2, gamesPerShard: 1}, play: {command: [x]}, \
         train: {command: [x]}, gate: {limit: {nodes: 1}, play: {runner: {command: [x]}}}",
    );
    for ((command, kind, spec), field, expected) in [
        (job, "taskTimeoutSeconds: 0", "spec.taskTimeoutSeconds must"),
        (job, "timeoutSeconds: 0", "spec.timeoutSeconds must"),
        (job, "timeoutSeconds: soon", "spec.timeoutSeconds: invalid type"),
        (job, "command: [z]", "the deprecated spec.command must not both be set"),
        (gauntlet, "test: {pairsMax: 0}", "spec.test.pairsMax must"),
        (training, "learning: {restartAfter: 0}", "spec.learning.restartAfter must"),
        (training, "learning: {restart_after: 0}", "spec.learning.restart_after must"),
        (training, "learning: {restartAftr: 1}", "spec.learning.restartAftr: unknown field"),
    ] {
        let file = resource(kind, "refused", &format!("{spec}, {field}"));
        let (code, _, error) = piped(&agent, &format!("{command} -f -"), file).await;
        assert!(code != Some(0) && error.contains(expected), "{error}");
    }
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
