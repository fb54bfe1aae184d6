//! Chess engines stay from one pair to the next.

use std::path::Path;

use super::{one_agent, ringrift, text};

/// More than two runners play, so that one ends while pairs wait for it.
const PAIRS: usize = 44;

/// Plays a tournament, and returns its games and how often its first engine was started.
async fn play(agent: &str, folder: &Path, flags: &[&str]) -> (String, usize) {
    let starts = folder.join("starts");
    std::fs::write(&starts, "").unwrap();
    let first = format!("a=sh {}@nodes=30", folder.join("engine.sh").display());
    let fixed = format!(
        "tournament run --run-id t --again --seed 1 --plies-max 30 --pairs {PAIRS} --contestant b=own@nodes=20"
    );
    let args = fixed.split(' ').chain(["--contestant", &first]).chain(flags.iter().copied());
    let output = ringrift(agent, &Vec::from_iter(args)).await;
    assert!(output.status.success(), "{output:?}");
    let games = text(&ringrift(agent, &["games", "t"]).await);
    assert_eq!(games.matches("[White \"a\"]").count(), PAIRS, "{games}");
    (without_times(&games), std::fs::read_to_string(starts).unwrap().lines().count())
}

/// The dates and the comments differ between two plays of a game.
fn without_times(games: &str) -> String {
    let lines = games.split(['{', '}']).step_by(2).flat_map(str::lines);
    let words = lines.filter(|it| !it.starts_with("[Date ")).flat_map(str::split_whitespace);
    Vec::from_iter(words).join(" ")
}

#[tokio::test]
async fn engines_stay_for_the_pairs_of_one_run_unless_one_must_restart() {
    let dir = tempfile::tempdir().unwrap();
    let (mut cluster, agent) = one_agent(dir.path()).await;
    let folder = dir.path().to_str().unwrap();
    let script = dir.path().join("engine.sh");
    let engine = format!("echo >> {folder}/starts; exec ringrift-match engine");
    std::fs::write(&script, &engine).unwrap();

    let (of_new_engines, starts) =
        play(&agent, dir.path(), &["--cwd", folder, "--option", "a:Restart=true"]).await;
    assert!(starts >= PAIRS, "{starts}");
    let (games, starts) = play(&agent, dir.path(), &["--cwd", folder]).await;
    // The trial and three runners. On a busy machine, a runner may wait for a pair too long.
    assert!((4..PAIRS / 2).contains(&starts), "{starts}");
    assert_eq!(games, of_new_engines);

    // A developer builds the engine again, and repeats the command at once. No pair gets the old engine.
    std::fs::write(&script, format!("{engine} --misbehave stale")).unwrap();
    let (of_rebuilt, _) = play(&agent, dir.path(), &["--cwd", folder]).await;
    let is_new = |game: &str| !games.contains(game);
    assert!(of_rebuilt.split("[Event ").skip(1).all(is_new), "{of_rebuilt}");
    cluster.stop().await;
}
