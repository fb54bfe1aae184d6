//! A contestant is its content.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use super::{AGREE_LIMIT, agents, json, one_agent, one_agent_with, ringrift, text};

async fn play(agent: &str, line: &str, more: &[&str]) -> Output {
    let fixed = "tournament run --run-id t --again --plies-max 12".split(' ');
    ringrift(agent, &Vec::from_iter(fixed.chain(line.split(' ')).chain(more.iter().copied()))).await
}

async fn status(agent: &str) -> Value {
    json(&ringrift(agent, &["get", "t", "--json"]).await)
}

fn shell(directory: &Path, script: &str) {
    let output = Command::new("sh").args(["-ec", script]).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn no_pair_counts_once_a_net_has_changed() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &[]).await;
    // The trial and two pairs have the first net, and it changes during the third pair.
    let engine = "echo >> starts; [ $(wc -l < starts) -lt 4 ] || echo more >> net; exec ringrift-match engine";
    fs::write(dir.path().join("engine.sh"), engine).unwrap();
    fs::write(dir.path().join("net"), "first").unwrap();
    let folder = dir.path().display();
    let digest = text(&ringrift(&agent, &["data", "put", &format!("{folder}/net")]).await);
    let line = format!(
        "--cwd {folder} --pairs 5 --option a:Restart=true --contestant b=own@nodes=9 --contestant"
    );
    let first = "a=sh engine.sh --weights=net@nodes=20";

    let stopped = play(&agent, &line, &[first]).await;
    assert_eq!(stopped.status.code(), Some(4), "{stopped:?}");
    let run = status(&agent).await;
    assert_eq!(run["done"], 2, "{run}");
    assert!(run["message"].as_str().unwrap().contains("on agent-1: net has changed"), "{run}");
    assert_eq!(run["builds"]["contestants"][1]["files"][1]["digest"], digest.trim());
    let shown = text(&ringrift(&agent, &["get", "t"]).await);
    assert!(
        shown.contains(&format!("  net {digest}")) && shown.contains("(nodes=20, Restart=true)"),
        "{shown}"
    );

    let allowed = play(&agent, &line, &[first, "--unpinned", "net"]).await;
    assert!(allowed.status.success(), "{allowed:?}");
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_with_another_file_is_left_out_and_named() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 2, 1, &[]).await;
    // The agents share the directory, so the file changes between the turns of the two.
    shell(dir.path(), "echo exec ringrift-match engine > engine.sh; cp engine.sh first");
    let order =
        async |words: &[&str]| assert!(ringrift(&agent, words).await.status.success(), "{words:?}");
    let until = async |holds: &dyn Fn(&Value) -> bool| {
        let waiting = async {
            while !holds(&status(&agent).await) {
                tokio::time::sleep(std::time::Duration::from_millis(100)).await;
            }
        };
        tokio::time::timeout(4 * AGREE_LIMIT, waiting).await.unwrap();
    };
    order(&["drain", "agent-2"]).await;
    let line = format!(
        "--detach --cwd {} --pairs 100000 --contestant b=own@nodes=9 --contestant",
        dir.path().display()
    );
    assert!(play(&agent, &line, &["a=sh engine.sh@nodes=20"]).await.status.success());
    until(&|run| run["done"] != 0).await;
    order(&["drain", "agent-1", "--wait"]).await;
    let done = status(&agent).await["done"].clone();

    shell(dir.path(), "echo '# stale' >> engine.sh");
    order(&["undrain", "agent-2"]).await;
    until(&|run| run["builds"]["left_out"]["agent-2"].is_string()).await;
    assert_eq!(status(&agent).await["done"], done);

    shell(dir.path(), "cp first engine.sh");
    order(&["undrain", "agent-1"]).await;
    until(&|run| run["done"] != done).await;
    order(&["cancel", "t"]).await;
    let shown = text(&ringrift(&agent, &["get", "t"]).await);
    assert!(shown.contains("left out: node agent-2: engine.sh has changed or differs"), "{shown}");
    cluster.stop().await;
}

#[tokio::test]
async fn the_working_tree_plays_against_a_revision() {
    let dir = tempfile::tempdir().unwrap();
    let project = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let source =
        format!("#!/bin/sh\ncp version {}/$1\nexec ringrift-match engine\n", dir.path().display());
    fs::write(project.path().join("source"), source).unwrap();
    shell(
        project.path(),
        "git init -qb main; echo committed > version; git add .
         git -c user.name=a -c user.email=a@localhost -c commit.gpgsign=false commit -qm first; echo edited > version",
    );
    let line = |revision: &str| {
        format!("--pairs 1 --upload {} --revision {revision}", project.path().display())
    };
    let more = [
        "--setup",
        "install 'source' dev",
        "--contestant",
        "new=./dev new@nodes=9",
        "--contestant",
        "old=./dev old@nodes=20",
    ];
    for wrong in ["old=nowhere", "odl=main"] {
        assert_eq!(play(&agent, &line(wrong), &more).await.status.code(), Some(2), "{wrong}");
    }
    let played = play(&agent, &line("old=main"), &more).await;
    assert!(played.status.success(), "{played:?}");
    let versions = ["new", "old"].map(|it| fs::read_to_string(dir.path().join(it)).unwrap());
    assert_eq!(versions, ["edited\n", "committed\n"]);
    let shown = text(&played);
    assert!(
        shown.contains("contestant old: env -C main-") && shown.contains("snapshot: blake3:"),
        "{shown}"
    );
    cluster.stop().await;
}

fn said(output: &Output) -> String {
    text(output) + &String::from_utf8_lossy(&output.stderr)
}

#[tokio::test]
async fn the_bench_of_a_revision_must_match_its_commit() {
    let dir = tempfile::tempdir().unwrap();
    let project = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &[]).await;
    let runs = dir.path().join("runs");
    let engine = format!(
        "[ \"$1\" ] || exec ringrift-match engine; echo >> {}; echo Nodes searched : 77 >&2",
        runs.display()
    );
    fs::write(project.path().join("dev"), format!("#!/bin/sh\n{engine}")).unwrap();
    shell(project.path(), "chmod +x dev; git init -qb main; git add .; for count in 76 77; do
         git -c user.name=a -c user.email=a@localhost -c commit.gpgsign=false commit --allow-empty -qm Tune -m \"Bench: $count\"; done");
    let line = format!(
        "--pairs 12 --parallelism 1 --bench --contestant new=./dev@nodes=9 --contestant old=./dev@nodes=9 --upload {} --revision",
        project.path().display()
    );
    let played = said(&play(&agent, &line, &["old=main"]).await);
    for words in
        ["bench: 77 nodes\n", "bench: 77 nodes, as expected", "new and old play the same moves"]
    {
        assert!(played.contains(words), "{played}");
    }
    assert_eq!(fs::read(runs).unwrap().len(), 4, "in the trial and before the first pair");
    let refused = said(&play(&agent, &line, &["old=main~"]).await);
    assert!(refused.contains("the bench of old has 77 nodes instead of 76"), "{refused}");
    assert_eq!(status(&agent).await["done"], 0);
    cluster.stop().await;
}

#[tokio::test]
async fn a_node_with_another_bench_plays_no_pair() {
    let dir = tempfile::tempdir().unwrap();
    let project = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = agents(dir.path(), 2, 1, &[]).await;
    // Each node builds another count. The games wait until both have run theirs.
    let marks = dir.path().join("marks").display().to_string();
    let engine = format!(
        "[ \"$1\" ] && echo $(cat count) nodes | tee -a {marks} && exit
         while [ $(wc -l < {marks}) -gt 1 ] && [ $(sort -u {marks} | wc -l) -lt 2 ]; do sleep 0.1; done; exec ringrift-match engine"
    );
    fs::write(project.path().join("dev"), engine).unwrap();
    let line = format!(
        "--pairs 40 --reply-timeout 60 --bench --contestant b=own@nodes=9 --upload {}",
        project.path().display()
    );
    let played =
        play(&agent, &line, &["--setup", "echo $$ > count", "--contestant", "a=sh dev@nodes=20"])
            .await;
    assert!(
        played.status.success() && said(&played).contains(": the bench of a has"),
        "{played:?}"
    );
    let run = status(&agent).await;
    let left_out = run["builds"]["left_out"].as_object().unwrap().keys().next().unwrap();
    let games = text(&ringrift(&agent, &["games", "t", "--json"]).await);
    assert!(games.contains("agent-") && !games.contains(left_out), "{games}");
    cluster.stop().await;
}

#[tokio::test]
async fn more_threads_than_cpus_play_with_a_warning_unless_the_cpus_are_required() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent_with(dir.path(), 1, &["--cpus=2".to_owned()]).await;
    let run = async |more: &str| {
        let line = format!(
            "tournament run --pairs 1 --plies-max 12 --gauntlet --option a:Threads=4 --contestant a=/usr/games/stockfish@nodes=9 \
            --contestant b=own@nodes=9 --contestant c=own@nodes=5 --run-id {more}"
        );
        let output = ringrift(&agent, &Vec::from_iter(line.split(' '))).await;
        assert!(output.status.success(), "{output:?}");
        said(&output)
    };
    run("t --cpu 4 --detach").await;
    for _same_run in 0..2 {
        let played = run("shared").await;
        assert!(played.contains("a has 2.0 points from 4 games"), "{played}");
        assert!(
            played.contains("no node has 4 CPUs for its engines' threads, so they share 2"),
            "{played}"
        );
    }
    let table = &json(&ringrift(&agent, &["get", "shared", "--json"]).await)["standings"];
    assert_eq!([0, 1, 2].map(|row| &table[row]["place"]), [1; 3], "all games were drawn: {table}");
    let waiting = status(&agent).await;
    assert_eq!([&waiting["done"], &waiting["total"]], [0, 2]);
    cluster.stop().await;
}
