//! Long tests of engines: their games, their extension, and large tunes.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_harness::agents::wait_for;
use serde_json::{Value, json};

use super::any_game::{fixed_runner, typed};
use super::{agents, one_agent, text};

const TIMEOUT: Duration = Duration::from_secs(120);
const TWO_PLAYERS: &str = "--candidate a=a@nodes=1 --baseline b=b@nodes=1";

/// Different positions, in which each pawn has advanced by up to two squares.
fn write_book(path: &Path, count: u32) {
    let rank = |number: u32, steps: u32, pawn: &str| {
        let square = |file| if number / 3_u32.pow(file) % 3 == steps { pawn } else { "1" };
        let squares: String = (0..8).map(square).collect();
        (2..=8).rev().fold(squares, |it, empty| it.replace(&"1".repeat(empty), &empty.to_string()))
    };
    let lines = (0..count).map(|number| {
        let black = [0, 1, 2].map(|steps| rank(number / 3_u32.pow(8), steps, "p")).join("/");
        let white = [2, 1, 0].map(|steps| rank(number, steps, "P")).join("/");
        format!("rnbqkbnr/{black}/{white}/RNBQKBNR w KQkq -\n")
    });
    std::fs::write(path, lines.collect::<String>()).unwrap();
}

/// The leader, which also plays and holds blobs, is killed for good after a third of the pairs.
async fn all_games_survive_a_killed_node(pairs: u32, patience: Duration) {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, _) = agents(dir.path(), 3, 1, &[]).await;
    let book = dir.path().join("book.epd");
    let file = dir.path().join("games.pgn");
    write_book(&book, pairs);
    let leader = cluster.leader().await.unwrap().unwrap();
    let doomed = cluster.agents[leader].http.clone();
    let other = cluster.agents[(leader + 1) % 3].http.clone();
    let command = format!(
        "gauntlet run --json --run-id long --candidate a=own@nodes=2 --baseline b=own@nodes=1 --plies-max 20 \
         --elo0 0.5 --elo1 2.5 --pairs-min {pairs} --pairs-max {pairs} --openings {} --pgn {}",
        book.display(),
        file.display()
    );
    let client = cluster.client().unwrap();
    let killing = async {
        let is_due = || async {
            let done = client.run("long").await.map_err(|error| error.to_string())?.done;
            let is_written = std::fs::metadata(&file).is_ok_and(|metadata| metadata.len() > 0);
            Ok((is_written && done >= u64::from(pairs / 3)).then_some(()))
        };
        wait_for("a third is played, and games are written", patience, is_due).await.unwrap();
        cluster.agents[leader].kill().await;
    };
    let (ended, ()) = tokio::join!(typed(&doomed, &command), killing);
    assert_eq!(super::json(&ended)["matchups"][0]["pairs_used"], pairs);
    let games = std::fs::read_to_string(&file).unwrap();
    assert_eq!(games.matches("[Result ").count(), 2 * pairs as usize);
    let openings = BTreeSet::from_iter(games.lines().filter(|line| line.starts_with("[FEN ")));
    // The first position is the usual one, which may have no tag.
    assert!(openings.len() + 1 >= pairs as usize, "{} openings", openings.len());
    assert!(text(&typed(&other, "games long").await) == games, "the stored games differ");
    cluster.stop().await;
}

#[tokio::test]
async fn a_test_with_a_book_keeps_all_games_while_a_node_is_killed() {
    all_games_survive_a_killed_node(600, TIMEOUT).await;
}

mod beyond_ci {
    #[tokio::test]
    async fn fifty_thousand_pairs_keep_all_games_while_a_node_is_killed() {
        super::all_games_survive_a_killed_node(50_000, 30 * super::TIMEOUT).await;
    }
}

async fn has_packed(client: &Client, bytes: u64) -> Result<Option<()>, String> {
    let list: Value = client.get("/data?all=true").await.map_err(|error| error.to_string())?;
    let mut blobs = list["blobs"].as_array().into_iter().flatten();
    Ok(blobs.any(|blob| blob["bytes"].as_u64() > Some(bytes)).then_some(()))
}

#[tokio::test]
async fn long_and_short_reports_share_a_blob_and_an_extension_adds_only_new_games() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let sgf = "'(;GN[%d]C[%s])' % (task['payload']['index'], task['payload']['index'] % 2 * 300000 * 'x')";
    let runner = fixed_runner(
        dir.path(),
        &format!("'result': {{'games': 2 * [{{'score': 'win', 'sgf': {sgf}}}]}}"),
    );
    let file = dir.path().join("games.sgf");
    let save = format!("--json --sgf {}", file.display());
    let run = format!(
        "gauntlet run --run-id g {runner} {TWO_PLAYERS} --pairs-max 20 --elo1 0.5 --beta 0.1 {save}"
    );
    let first = super::json(&typed(&agent, &run).await);
    assert_eq!(first["verdict"], "inconclusive");
    let lower = first["matchups"][0]["llr_bounds"][0].as_f64().unwrap();
    assert!((lower - (0.1_f64 / 0.95).ln()).abs() < 1e-9, "{lower}");
    let client = cluster.client().unwrap();
    wait_for("games are packed", TIMEOUT, || has_packed(&client, 3 << 20)).await.unwrap();

    let fewer = typed(&agent, "gauntlet extend g --pairs-max 19").await;
    assert!(format!("{fewer:?}").contains("must be above the current 20"), "{fewer:?}");
    let game = |index: usize| format!("(;GN[{index}]C[{}])\n\n", "x".repeat(index % 2 * 300_000));
    let expected: String = (0..46).map(|number| game(number / 2)).collect();
    for command in [format!("gauntlet extend g --pairs-max 23 {save}"), run] {
        assert_eq!(super::json(&typed(&agent, &command).await)["done"], 23);
        assert!(std::fs::read_to_string(&file).unwrap() == expected, "{command}");
    }
    assert!(text(&typed(&agent, "games g --sgf").await) == expected);
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}

#[tokio::test]
async fn each_of_a_thousand_parameters_reaches_the_engine() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let score = "{1000: 'draw'}[len(task['payload']['contestants'][1]['options'])]";
    fixed_runner(dir.path(), &format!("'result': {{'games': 2 * [{{'score': {score}}}]}}"));
    let parameter = |at| json!({ "name": format!("PieceSquareTableEndgameBonus[{at}]"), "start": 5, "min": -900, "max": 900 });
    let spec = json!({
        "engine": { "argv": ["e"], "limit": { "nodes": 1 } }, "parameters": Vec::from_iter((0..1_000).map(parameter)),
        "pairs": 64, "confirm": { "pairs_max": 2 }, "play": { "runner": { "argv": ["python3", dir.path().join("runner.py")] } },
    });
    let file = dir.path().join("tune.json");
    std::fs::write(&file, json!({ "optimization_id": "wide", "spec": spec }).to_string()).unwrap();
    let command = format!("optimization start --wait --json -f {}", file.display());
    let ended = super::json(&tokio::time::timeout(TIMEOUT, typed(&agent, &command)).await.unwrap());
    assert_eq!((&ended["pairs"], &ended["parameters"][999]["value"]), (&json!(64), &json!("5")));
    assert_eq!(cluster.stop().await, Vec::<String>::new());
}
