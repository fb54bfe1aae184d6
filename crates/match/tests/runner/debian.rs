//! Debian's engines play without a fault, and python-chess confirms their games. `make test` installs the engines.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use crate::program::{assert_has, calm, pair, report};

const PYTHON_CHESS: &str = "chess==2.1.0";
/// Both sides can castle at once, by the rules of Chess960.
const BACK_RANKS: &str = "rk4r1/pppppppp/2nq1n2/8/8/2NQ1N2/PPPPPPPP/RK4R1 w KQkq - 3 7";

fn against_own(engine: &str, is_xboard: bool, limit: &Value) -> Value {
    let mut spec = pair(&[&format!("/usr/games/{engine}")], &["own"], &json!({"nodes": 200}));
    spec["contestants"][0]["limit"] = limit.clone();
    if is_xboard {
        spec["contestants"][0]["options"] = json!({"Protocol": "xboard"});
    }
    spec["reply_timeout_ms"] = json!(60_000);
    spec["time_margin_ms"] = json!(10_000);
    spec["plies_max"] = json!(120);
    spec
}

fn succeeds(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Runs a script of `tests` on a file with this text, and returns its output.
pub(crate) fn with_python_chess(script: &str, text: &str) -> String {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("input");
    std::fs::write(&file, text).unwrap();
    succeeds(
        Command::new("python3")
            .args(["-m", "pip", "install", PYTHON_CHESS, "--target"])
            .arg(directory.path()),
    );
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests").join(script);
    succeeds(Command::new("python3").args([script, file]).env("PYTHONPATH", directory.path()))
}

#[test]
fn engines_play_without_a_fault_and_python_chess_accepts_their_games() {
    let mut specs =
        vec![against_own("phalanx", true, &json!({"clock": {"base_ms": 1_000, "moves": 40}}))];
    for (engine, is_xboard) in [
        ("stockfish", false),
        ("ethereal-chess", false),
        ("fairy-stockfish", false),
        ("fairy-stockfish", true),
    ] {
        let mut spec = against_own(engine, is_xboard, &json!({"depth": 4}));
        specs.push(spec.clone());
        spec["rules"] = json!({"variant": "chess960"});
        specs.push(spec.clone());
        spec["position"] = json!(BACK_RANKS);
        spec["moves"] = json!(["b1g1"]);
        specs.push(spec);
    }
    let mut games = String::new();
    for spec in &specs {
        for game in calm(spec).games {
            assert!(game.score.is_some() && game.at_fault.is_none(), "{spec}: {game:?}");
            games += &(game.pgn + "\n");
        }
    }
    let checked = with_python_chess("check_games.py", &games);
    assert_eq!(checked.trim(), (2 * specs.len()).to_string());
}

#[test]
fn a_variant_that_the_runner_cannot_judge_is_refused() {
    let mut spec = against_own("fairy-stockfish", false, &json!({"nodes": 50}));
    spec["contestants"][0]["options"] = json!({"UCI_Variant": "giveaway"});
    let refused = &report(&spec).games[0];
    assert_eq!(refused.score, None);
    assert_has(refused.detail.as_ref().unwrap(), &["\"giveaway\"", "examples/variants"]);
    spec["contestants"][0]["options"] = json!({"UCI_Variant": "chess"});
    assert!(calm(&spec).games[0].score.is_some());
}

#[test]
fn ethereal_is_seen_to_ignore_nodes_and_stockfish_names_its_missing_net() {
    let nodes = json!({"nodes": 5_000});
    let warnings = calm(&against_own("ethereal-chess", false, &nodes)).warnings;
    assert_has(&warnings.concat(), &["first seems to ignore the limit nodes=5000"]);
    let mut spec = against_own("stockfish", false, &nodes);
    spec["contestants"][0]["options"] = json!({"EvalFile": "nope.nnue"});
    assert_has(report(&spec).games[0].detail.as_deref().unwrap(), &["nope.nnue"]);
}
