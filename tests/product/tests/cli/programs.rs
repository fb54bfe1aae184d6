//! Programs on nodes, as the command line shows them: secrets, attempts and usage.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;

use ringrift_harness::agents::{SECRET, wait_for};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::Command;

use super::{AGREE_LIMIT, agents, one_agent, one_agent_with, ringrift, text};

/// Takes 100 MB, and keeps them.
const HOG: &str = "import time; kept = b'x' * 100_000_000; time.sleep(600)";

/// Runs a script as the only task of a run, and returns what `get` says about the task.
async fn task(agent: &str, run: &str, flags: &[&str], script: &str) -> String {
    let submit = ["submit", "--wait", "--run-id", run];
    ringrift(agent, &[&submit, flags, &["--", "sh", "-c", script]].concat()).await;
    text(&ringrift(agent, &["get", &format!("{run}/0")]).await)
}

#[tokio::test]
async fn a_secret_reaches_its_task_and_no_backup() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let flags = ["--secret", "KEY"];
    ringrift(&agent, &["submit", "--run-id", "early", "--secret", "KEY", "--", "true"]).await;
    let told = wait_for("the missing secret is named", AGREE_LIMIT, || async {
        Ok(text(&ringrift(&agent, &["why", "early"]).await)
            .contains("lacks the secret KEY")
            .then_some(()))
    });
    told.await.unwrap();
    let secrets = dir.path().join("agent-1/secrets");
    std::fs::create_dir(&secrets).unwrap();
    std::fs::write(secrets.join("KEY"), "open-sesame\n").unwrap();
    let said = task(&agent, "outside", &["--env", "A=ringrift-secret:../node-id"], "echo $A").await;
    assert!(said.contains("its name may have only letters"), "{said}");

    let said = task(&agent, "good", &flags, "echo ${#KEY} $KEY").await;
    assert!(said.contains("11 [secret]"), "{said}");
    assert_eq!(text(&ringrift(&agent, &["logs", "good"]).await), "11 ***********\n");
    assert_eq!(text(&ringrift(&agent, &["logs", "good", "--failed"]).await), "");
    let table = ringrift(&agent, &["results", "good"]).await;
    assert!(
        String::from_utf8_lossy(&table.stderr).contains("1 of 1 tasks is not a JSON object"),
        "{table:?}"
    );
    assert!(ringrift(&agent, &["wait", "early"]).await.status.success());
    let said = task(&agent, "bad", &flags, "set -x; false $KEY").await;
    let failed = text(&ringrift(&agent, &["logs", "bad", "--failed"]).await);
    assert!(failed.starts_with("==> bad/0 failed <==\n+ false ***"), "{failed}");
    assert!(said.contains("false [secret]"), "{said}");
    let stays = r#"while read -r task; do echo "${task%%,*},\"result\":[\"$KEY\"]}"; done"#;
    let said = task(&agent, "stays", &["--secret", "KEY", "--persistent"], stays).await;
    assert!(said.contains("[\"[secret]\"]"), "{said}");

    let file = dir.path().join("backup");
    ringrift(&agent, &["cluster", "backup", file.to_str().unwrap()]).await;
    let backup = String::from_utf8_lossy(&std::fs::read(file).unwrap()).into_owned();
    assert!(backup.contains("ringrift-secret:KEY") && !backup.contains("sesame"));
    cluster.stop().await;
}

#[tokio::test]
async fn attempts_follow_their_rules_and_each_is_found_on_its_own_node() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 2, 1, &[]).await;
    assert!(ringrift(&agent, &["drain", "agent-1", "--reason", "later"]).await.status.success());
    // The first attempt sends the second one to the other node.
    let own = format!("ringrift --agent {agent} --token {SECRET}");
    let script = format!(
        "mkdir tried 2>/dev/null || {{ sleep 1.1; echo second; exit 7; }}
         {{ {own} drain agent-2 --reason enough; {own} undrain agent-1; }} >/dev/null 2>&1; echo first; exit 75"
    );
    let flags = ["--attempts", "5", "--retry-on", "exit:75", "--cwd", dir.path().to_str().unwrap()];
    let said = task(&agent, "r", &flags, &script).await;
    for words in ["attempts   2", "node       agent-1", "7 B of output"] {
        assert!(said.contains(words), "{words}: {said}");
    }
    assert_eq!(text(&ringrift(&agent, &["logs", "r/0", "--attempt", "1"]).await), "first\n");
    assert_eq!(text(&ringrift(&agent, &["logs", "r/0", "--follow"]).await), "second\n");
    cluster.stop().await;
}

#[tokio::test]
async fn the_output_of_a_running_task_is_followed_at_another_agent() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 2, 1, &[]).await;
    let folder = dir.path().to_str().unwrap();
    assert!(ringrift(&agent, &["drain", "agent-1", "--reason", "test"]).await.status.success());
    let script = "echo first; until [ -e go ]; do sleep 0.05; done; echo second";
    ringrift(&agent, &["submit", "--run-id", "r", "--cwd", folder, "--", "sh", "-c", script]).await;
    let mut follow = Command::new(cluster.binaries.cli());
    follow.args(["--agent", &agent, "--token", SECRET, "logs", "r/0", "--follow"]);
    let mut follow = follow.stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines();
    for wanted in [Some("first"), Some("second"), None] {
        let line = tokio::time::timeout(AGREE_LIMIT, lines.next_line()).await.unwrap().unwrap();
        assert_eq!(line.as_deref(), wanted);
        std::fs::write(dir.path().join("go"), "").unwrap();
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_task_is_followed_before_it_is_in_the_queue() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let go = dir.path().join("go");
    let script = format!("until [ -e {} ]; do sleep 0.05; done", go.display());
    ringrift(&agent, &["submit", "--run-id", "first", "--", "sh", "-c", &script]).await;
    let mut followers = Vec::new();
    for (run, name) in [("task", "task/0"), ("run", "run"), ("cancelled", "cancelled/0")] {
        ringrift(&agent, &["submit", "--run-id", run, "--after", "first", "echo", run]).await;
        let mut follow = Command::new(cluster.binaries.cli());
        follow.args(["--agent", &agent, "--token", SECRET, "logs", name, "--follow"]);
        follow.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
        let mut follow = follow.spawn().unwrap();
        let note = BufReader::new(follow.stderr.as_mut().unwrap()).lines().next_line().await;
        assert!(note.unwrap().unwrap().contains("waiting for"));
        followers.push(follow);
    }
    assert!(!ringrift(&agent, &["logs", "task/1", "--follow"]).await.status.success());
    ringrift(&agent, &["cancel", "cancelled"]).await;
    std::fs::write(go, "").unwrap();
    for (follow, wanted) in followers.into_iter().zip(["task\n", "run\n", ""]) {
        let output = tokio::time::timeout(AGREE_LIMIT, follow.wait_with_output()).await;
        let output = output.unwrap().unwrap();
        assert_eq!(output.stdout, wanted.as_bytes());
        assert_eq!(output.status.success(), !wanted.is_empty());
    }
    cluster.stop().await;
}

#[tokio::test]
async fn a_task_is_cancelled_long_before_its_turn() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let go = dir.path().join("go");
    let script = format!("until [ -e {} ]; do sleep 0.05; done", go.display());
    let submit = [
        "submit",
        "--run-id",
        "s",
        "--count",
        "9",
        "--parallelism",
        "1",
        "--",
        "sh",
        "-c",
        &script,
    ];
    ringrift(&agent, &submit).await;
    assert_eq!(text(&ringrift(&agent, &["cancel", "s/7"]).await), "s/7 cancelled\n");
    std::fs::write(go, "").unwrap();
    assert_eq!(ringrift(&agent, &["wait", "s"]).await.status.code(), Some(4));
    assert_eq!(
        text(&ringrift(&agent, &["why", "s/7"]).await),
        "s/7 has failed: cancelled by request\n"
    );
    assert!(ringrift(&agent, &["retry", "--wait", "s"]).await.status.success());
    cluster.stop().await;
}

#[tokio::test]
async fn among_thousands_of_short_tasks_only_the_bad_ones_fail_and_each_runs_once() {
    let dir = tempfile::tempdir().unwrap();
    let log = ["--log=ringrift_worker::batch=debug".to_owned()];
    let (mut cluster, agent) = one_agent_with(dir.path(), 2, &log).await;
    let script = r#"while read -r task; do
        index=${task##*:} index=${index%%\}*}; echo "$index" >> begun
        case $index in 700) exit 3 ;; 1400) sleep 600 ;; 2100) sleep 1 ;; esac
        echo "${task%%,*},\"result\":{\"seen\":$index}}"
    done"#;
    let flags = "submit --wait --run-id s --count 3000 --persistent --timeout 10s --cwd";
    let mut submit: Vec<&str> = flags.split(' ').collect();
    submit.extend([dir.path().to_str().unwrap(), "--", "sh", "-c", script]);
    assert_eq!(ringrift(&agent, &submit).await.status.code(), Some(4));
    let good = (0..3_000).filter(|index| ![700, 1_400].contains(index));
    let rows: String = good.map(|index| format!("{index},{index}\n")).collect();
    let results = text(&ringrift(&agent, &["results", "s", "--csv"]).await);
    assert_eq!(results, format!("task,seen\n{rows}"));
    assert_eq!(std::fs::read_to_string(dir.path().join("begun")).unwrap().lines().count(), 3_000);
    assert!(std::fs::read_to_string(&cluster.agents[0].log).unwrap().contains("batch ended"));
    cluster.stop().await;
}

#[tokio::test]
async fn tasks_go_to_the_node_that_has_started_their_program() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 3, 2, &[]).await;
    // A task is too long to be claimed in advance, and its node has time to claim for its second slot.
    let script =
        r#"echo $$ >> $RINGRIFT_RUN; while read -r task; do sleep 0.4; echo "${task%%,*}}"; done"#;
    let flags = "submit --wait --count 4 --parallelism 1 --persistent --cwd";
    for run in ["first", "second"] {
        let mut submit: Vec<&str> = flags.split(' ').collect();
        submit.extend([dir.path().to_str().unwrap(), "--run-id", run, "--", "sh", "-c", script]);
        assert!(ringrift(&agent, &submit).await.status.success());
        let started = std::fs::read_to_string(dir.path().join(run)).unwrap();
        assert_eq!(started.lines().count(), 1, "programs of {run}: {started}");
    }
    cluster.stop().await;
}

#[tokio::test]
async fn retry_rules_tell_real_failures_apart() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent_with(dir.path(), 4, &[]).await;
    let failures: [(&str, &[&str]); 4] = [
        ("signal", &["--", "sh", "-c", "kill -SEGV $$"]),
        ("timeout", &["--timeout", "1s", "--", "sleep", "600"]),
        ("memory", &["--memory-mib", "16", "--", "python3", "-c", HOG]),
        ("start", &["--", "/dev/null"]),
    ];
    // Each failure is retried by its own rule, and not by the other three.
    let tries = failures.iter().flat_map(|(cause, words)| {
        let others = failures.iter().map(|(other, _)| *other).filter(|other| other != cause);
        [(cause.to_string(), 2), (Vec::from_iter(others).join(","), 1)].map(|(rules, attempts)| {
            let agent = &agent;
            let run = format!("{cause}-{attempts}");
            async move {
                let submit =
                    ["submit", "--wait", "--attempts", "2", "--run-id", &run, "--retry-on", &rules];
                ringrift(agent, &[&submit[..], words].concat()).await;
                let said = text(&ringrift(agent, &["get", &format!("{run}/0")]).await);
                assert!(said.contains(&format!("attempts   {attempts}")), "{run}: {said}");
            }
        })
    });
    futures::future::join_all(tries).await;
    cluster.stop().await;
}

#[tokio::test]
async fn a_retry_and_a_later_run_do_not_get_the_program_with_the_old_model() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let script = r#"model=$(cat model); while read -r task; do echo "${task%%,*},$model}"; done"#;
    let model = |reply: &str| std::fs::write(dir.path().join("model"), reply).unwrap();
    let flags = ["--persistent", "--cwd", dir.path().to_str().unwrap()];
    model(r#""error":"broken""#);
    assert!(task(&agent, "first", &flags, script).await.contains("broken"));
    model(r#""result":"mended""#);
    assert!(ringrift(&agent, &["retry", "--wait", "first"]).await.status.success());
    model(r#""result":"newer""#);
    let said = task(&agent, "second", &flags, script).await;
    assert!(said.contains("newer"), "{said}");
    cluster.stop().await;
}

/// Only root can do this.
#[tokio::test]
async fn a_task_runs_as_the_task_user_with_a_lower_priority_and_cannot_read_the_agents_files() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).unwrap();
    let (mut cluster, agent) =
        one_agent_with(dir.path(), 1, &["--task-user=nobody".to_owned()]).await;
    let data = dir.path().join("agent-1").display().to_string();
    let script =
        format!("id -un; nice; echo own > file; cat file; ls {data} 2>/dev/null || echo closed");
    let said = task(&agent, "r", &["--scratch"], &script).await;
    let nice = (rustix::process::getpriority_process(None).unwrap() + 5).min(19);
    let printed = text(&ringrift(&agent, &["logs", "r"]).await);
    assert_eq!(printed, format!("nobody\n{nice}\nown\nclosed\n"), "{said}");
    cluster.stop().await;
}

#[tokio::test]
async fn a_machine_that_goes_away_takes_no_task_and_the_task_ends_at_its_deadline() {
    let dir = tempfile::tempdir().unwrap();
    let until = "--until=2020-01-01T00:00:00Z".to_owned();
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &[until]).await;
    let drained = wait_for("the node is drained", AGREE_LIMIT, || async {
        Ok(text(&ringrift(&agent, &["nodes"]).await).contains("as --until says").then_some(()))
    });
    drained.await.unwrap();
    let said = task(&agent, "r", &["--task-deadline", "1s"], "true").await;
    assert!(said.contains("did not end within"), "{said}");
    cluster.stop().await;
}
