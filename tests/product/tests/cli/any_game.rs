//! Gauntlets and tournaments with a runner of the user.

use std::path::Path;
use std::process::Output;

use ringrift_harness::agents::Binaries;
use serde_json::Value;

use super::{json, one_agent, ringrift, text};

/// Runs `ringrift` with the words of a text, in which a `+` is a blank inside a word.
pub(super) async fn typed(agent: &str, words: &str) -> Output {
    let words: Vec<_> = words.split_whitespace().map(|word| word.replace('+', " ")).collect();
    ringrift(agent, &words.iter().map(String::as_str).collect::<Vec<_>>()).await
}

/// A runner that counts its starts in the file `starts`, and gives the same reply to each pair.
pub(super) fn fixed_runner(dir: &Path, reply: &str) -> String {
    let script = format!(
        "import json, sys\nprint(file=open('{}/starts', 'a'))\nfor line in sys.stdin:\n    task = json.loads(line)\n    \
         print('thinking')\n    print(json.dumps({{'id': task['id'], {reply}}}), flush=True)\n",
        dir.display()
    );
    std::fs::write(dir.join("runner.py"), script).unwrap();
    format!("--runner python3+{}/runner.py", dir.display())
}

#[tokio::test]
async fn a_net_that_has_learnt_hex_is_promoted_and_the_same_seed_gives_the_same_figures() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let hexzero = Binaries::locate(None).unwrap().cli().with_file_name("hexzero");
    let hexzero = hexzero.display();
    let at = dir.path().display();
    std::fs::write(dir.path().join("window"), format!("{at}/shard\n")).unwrap();
    for command in [
        format!("init --seed 1 --out {at}/g0"),
        format!("play --model {at}/g0 --seed 0 --games 1024 --out {at}/shard"),
        format!("train --model {at}/g0 --window {at}/window --samples 30000 --out {at}/g1"),
    ] {
        let output = typed(&agent, &format!("submit --wait -- {hexzero} {command}")).await;
        assert!(output.status.success(), "{output:?}");
    }
    let gauntlet = format!(
        "gauntlet run --json --runner {hexzero}+pair --seed 3 --elo1 60 --candidate g1={at}/g1@nodes=32 --baseline g0={at}/g0@nodes=32"
    );
    let first = json(&typed(&agent, &gauntlet).await);
    let second = json(&typed(&agent, &gauntlet).await);
    assert_eq!(first["verdict"], "promote", "{first}");
    assert_eq!(first["matchups"][0]["pentanomial"], second["matchups"][0]["pentanomial"]);

    let missing = typed(&agent, &gauntlet.replace("--json ", "").replace("/g1@", "/g9@")).await;
    assert!(
        !missing.status.success()
            && format!("{missing:?}").contains(&format!("cannot read {at}/g9")),
        "{missing:?}"
    );
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_runner_stays_gets_each_opening_once_and_its_faults_are_counted() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let games = "[{'score': 'loss', 'fault': 'crash'}, {'score': 'draw'}]";
    let runner = fixed_runner(
        dir.path(),
        &format!("'result': {{'games': {games}, 'seen': task['payload']['opening']}}"),
    );
    let tournament = format!(
        "tournament run {runner} --runner-openings 30 --contestant a=a@nodes=1 --contestant b=b@nodes=1"
    );

    let too_many = typed(&agent, &format!("{tournament} --pairs 31")).await;
    assert!(format!("{too_many:?}").contains("play.runner.openings"), "{too_many:?}");
    let played = typed(&agent, &format!("{tournament} --pairs 30 --run-id t")).await;
    assert!(played.status.success(), "{played:?}");
    let matchup = &json(&typed(&agent, "get t --json").await)["matchups"][0];
    assert_eq!(matchup["pentanomial"], serde_json::json!([0, 30, 0, 0, 0]));
    assert_eq!(matchup["faults"][0]["crashes"], 30, "{matchup}");

    let seen = |line| serde_json::from_str::<Value>(line).unwrap()["seen"].as_u64().unwrap();
    let lines = text(&typed(&agent, "games t").await);
    let mut openings: Vec<_> = lines.lines().map(seen).collect();
    assert!(!openings.is_sorted(), "they are shuffled");
    openings.sort_unstable();
    assert_eq!(openings, Vec::from_iter(0..30));
    let starts = std::fs::read(dir.path().join("starts")).unwrap().len();
    assert!(starts <= 2, "{starts} programs were started in two slots");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn a_wrong_report_ends_the_run_and_names_its_field() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let runner =
        fixed_runner(dir.path(), "'result': {'games': [{'score': 'win'}, {'score': 'won'}]}");
    let output = typed(
        &agent,
        &format!("gauntlet run {runner} --candidate a=a@nodes=1 --baseline b=b@nodes=1"),
    )
    .await;
    assert!(
        !output.status.success() && format!("{output:?}").contains("games[1].score"),
        "{output:?}"
    );
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn games_that_repeat_give_no_verdict_and_a_pair_that_always_fails_ends_the_run() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let wins = "'result': {'games': 2 * [{'score': 'win', 'moves': [str(task['payload']['opening'] % 5)]}]}";
    for (reply, words) in [
        (wins.to_owned(), "pairs have the same moves as an earlier pair"),
        (
            format!("**({{'error': 'no luck'}} if task['payload']['index'] == 7 else {{{wins}}})"),
            "pair 7 has failed 5 times",
        ),
    ] {
        let runner = fixed_runner(dir.path(), &reply);
        for run in [
            "gauntlet run --candidate a=a@nodes=1 --baseline b=b@nodes=1",
            "tournament run --contestant a=a@nodes=1 --contestant b=b@nodes=1",
        ] {
            let output = typed(&agent, &format!("{run} {runner}")).await;
            assert!(
                !output.status.success() && format!("{output:?}").contains(words),
                "{output:?}"
            );
        }
    }
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn an_option_of_a_chess_engine_is_tuned_without_a_runner() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let file = dir.path().join("tune.yaml");
    let spec = "{engine: {argv: [/usr/games/stockfish], limit: {nodes: 50}}, play: {plies_max: 20}, \
                parameters: [{name: Skill Level, start: 3, min: 0, max: 20}], pairs: 2, duels: 2, confirm: {pairs_max: 2}}";
    std::fs::write(&file, format!("{{optimization_id: sf, spec: {spec}}}")).unwrap();
    let words = format!("optimization start -f {} --wait --expect promote --json", file.display());
    let ended = typed(&agent, &words).await;
    let status: Value = serde_json::from_slice(&ended.stdout).unwrap();
    assert_eq!((ended.status.code(), &status["pairs"]), (Some(5), &2.into()), "{ended:?}");
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn cut_and_disputed_games_are_counted_in_warnings() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let games =
        "[{'score': 'win', 'cut_at_plies_max': True}, {'score': 'loss', 'score_disputed': True}]";
    let runner = fixed_runner(dir.path(), &format!("'result': {{'games': {games}}}"));
    let line = format!(
        "tournament run --json {runner} --pairs 3 --contestant a=a@nodes=1 --contestant b=b@nodes=1"
    );
    let warnings = json(&typed(&agent, &line).await)["warnings"].to_string();
    for text in
        ["3 of 6 games were cut after 400 plies", "in 3 of its games a player's score contradicts"]
    {
        assert!(warnings.contains(text), "{warnings}");
    }
    cluster.stop().await;
}
