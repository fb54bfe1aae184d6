//! `ringrift usage` and `ringrift budget` on a node with a price.

use ringrift_harness::agents::wait_for;

use super::{AGREE_LIMIT, json, one_agent_with, ringrift, text};

/// Its tasks reserve the whole node, and so cost 1 a second. The player waits for the file GATE.
const TRAINING: &str = r#"
training_id: t
budget: {cost: 2}
spec:
  generations: 1
  generation: {games: 2, games_per_shard: 2}
  initial: {program: {argv: [sh, -c, 'echo > $RINGRIFT_OUT']}}
  play:
    argv: [sh, -c, 'until [ -e GATE ]; do sleep 0.1; done; echo 1 > $RINGRIFT_OUT']
    resources: {cpu: 1}
  train: {argv: [sh, -c, 'echo 2 > $RINGRIFT_OUT']}
"#;

#[tokio::test]
async fn a_training_pauses_at_the_budget_of_its_file_and_goes_on_when_that_is_raised() {
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--price=3600", "--cpus=1", "--gpus=0"].map(str::to_owned);
    let (_cluster, agent) = one_agent_with(dir.path(), 2, &flags).await;
    let run = async |line: &str| ringrift(&agent, &Vec::from_iter(line.split(' '))).await;
    let gate = dir.path().join("gate");
    let file = dir.path().join("t.yaml");
    std::fs::write(&file, TRAINING.replace("GATE", gate.to_str().unwrap())).unwrap();
    let started = run(&format!("training start {} --max-gpu-hours 5", file.display())).await;
    assert!(started.status.success(), "{started:?}");
    let paused = wait_for("the budget pauses the Training", AGREE_LIMIT, async || {
        Ok(Some(text(&run("budget t").await)).filter(|said| said.contains("paused")))
    });
    let paused = paused.await.unwrap();
    assert!(paused.contains("0 of 5 GPU hours, cost ") && paused.ends_with(" of 2\n"), "{paused}");
    let refused = run("training resume t").await;
    let refusal = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && refusal.contains("`ringrift budget t`"), "{refused:?}");

    std::fs::write(&gate, "").unwrap();
    let raised = text(&run("budget t --cost 1000").await);
    assert!(raised.contains("0 of 5 GPU hours") && raised.ends_with("t is resumed\n"), "{raised}");
    let repeated = run(&format!("training start {}", file.display())).await;
    assert!(String::from_utf8_lossy(&repeated.stderr).contains("keeps its budget"), "{repeated:?}");
    assert!(text(&run("budget t").await).ends_with(" of 1000\n"));
    assert!(run("wait t").await.status.success());
    let shown = json(&run("training show t --json").await);
    let cost = shown["usage"]["amounts"]["cost"].as_f64().unwrap();
    assert!(cost >= 2.0, "{shown}");
    let csv = text(&run("usage --by run,queue --run t --csv").await);
    let [names, values] = Vec::from_iter(csv.lines())[..] else { panic!("{csv}") };
    let cells = Vec::from_iter(names.split(',').zip(values.split(',')));
    assert_eq!(cells[..3], [("run", "t"), ("queue", "default"), ("idle", "false")]);
    assert!(cells.contains(&("cost", &cost.to_string())), "{csv}");
    assert_eq!(text(&run("budget t --none").await), "t has no budget\n");
}

#[tokio::test]
async fn a_wrong_selection_is_named_as_it_was_typed() {
    let dir = tempfile::tempdir().unwrap();
    let (_cluster, agent) = one_agent_with(dir.path(), 0, &[]).await;
    for (flag, words) in [
        ("--since=last week&run=x", r#""last week&run=x", not a day"#),
        ("--by=user#1", r#""user#1", which is not day, queue"#),
        ("--by=node,run", "node, which goes only with day"),
    ] {
        let output = ringrift(&agent, &["usage", flag]).await;
        let is_named = String::from_utf8_lossy(&output.stderr).contains(words);
        assert!(!output.status.success() && is_named, "{output:?}");
    }
}
