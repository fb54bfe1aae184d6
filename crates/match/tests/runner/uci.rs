//! The rules and the protocol, against a scripted UCI engine.

use ringrift_wire::pair::{Ending, Score};
use serde_json::{Value, json};

use crate::program::{assert_has, calm, pair, report, with_dialogue};

const PAWNS: &str = "a2a3 a7a6 b2b3 b7b6 c2c3 c7c6 d2d3 d7d6 e2e3 e7e6";

/// Both contestants follow `moves`, and run `search` before each of them.
fn scripted(moves: &str, search: &str, limit: &Value) -> Value {
    let script = format!(
        "while read -r word rest; do case $word in
           uci) for name in Hash Threads UCI_Chess960; do echo option name $name type string; done; echo uciok;;
           isready) echo readyok;;
           position) case $rest in *moves*) set -- ${{rest#*moves}};; *) set --;; esac; plies=$#;;
           go) {search}; set -- {moves}; shift $((plies % $#)); echo bestmove $1;;
           quit) exit;;
         esac; done"
    );
    let argv = ["/bin/sh", "-c", &script];
    let mut spec = pair(&argv, &argv, limit);
    spec["opening_plies"] = json!(0);
    spec["index"] = json!(0);
    spec["plies_max"] = json!(moves.split(' ').count());
    spec["reply_timeout_ms"] = json!(30_000);
    spec
}

#[test]
fn options_history_and_clocks_reach_the_engine_and_its_scores_the_pgn() {
    let clock = json!({"clock": {"base_ms": 1_800_000, "increment_ms": 600, "moves": 40}});
    let mut spec = scripted(PAWNS, "echo info depth 7 score cp 31", &clock);
    let options = [("Threads", 2), ("Hash", 8), ("Threads", 1)];
    spec["contestants"][0]["options"] =
        json!(options.map(|(name, value)| json!({"name": name, "value": value})));
    spec["moves"] = json!(["a2a3", "a7a6"]);
    let (report, sent) = with_dialogue(&spec);
    assert_has(
        &sent,
        &[
            "Threads value 2|setoption name Hash value 8|setoption name Threads value 1|",
            "position startpos moves a2a3 a7a6|",
            "go wtime 1800000 btime 1800000 winc 600 binc 600 movestogo 39|",
        ],
    );
    assert_has(
        &report.games[0].pgn,
        &["[Date \"2", "[TimeControl \"40/1800+0.6\"]", "a6 {book} 2. b3 {+0.31/7 "],
    );
    assert!(report.warnings.is_empty(), "{report:?}");
}

#[test]
fn scores_end_games() {
    for (score, rules, scores, plies) in [
        (
            "mate -9",
            json!({"resign": {"move_count": 2, "score": 600}}),
            [Score::Loss, Score::Win],
            3,
        ),
        ("cp -5", json!({"draw": {"move_count": 2, "score": 5}}), [Score::Draw; 2], 4),
    ] {
        let search = format!("echo info score {score}");
        let mut spec = scripted("g1f3 g8f6 b1c3 b8c6 a1b1", &search, &json!({"depth": 1}));
        spec["rules"] = rules;
        for (game, score) in report(&spec).games.iter().zip(scores) {
            assert_eq!((game.score, game.plies, game.at_fault), (Some(score), plies, None));
            assert_has(&game.pgn, &["[Termination \"adjudication\"]"]);
        }
    }
}

#[test]
fn each_engine_castles_in_the_notation_of_its_mode() {
    let mut spec = scripted("e1h1 e8c8 a2a3", "true", &json!({"depth": 1}));
    spec["position"] = json!("r3k2r/pppppppp/8/8/8/8/PPPPPPPP/R3K2R w KQkq - 4 9");
    spec["contestants"][0]["options"] = json!({"UCI_Chess960": true});
    let (report, sent) = with_dialogue(&spec);
    assert_has(&sent, &["w KQkq - 4 9 moves e1h1 e8a8|"]);
    assert_eq!([0, 1].map(|at| report.games[at].ending), [Ending::PlyLimit, Ending::IllegalMove]);
}

#[test]
fn an_ignored_limit_and_error_lines_are_pointed_out() {
    let play = |search| report(&scripted(PAWNS, search, &json!({"nodes": 5_000})));
    let lazy = play("echo info string Failed to load a.net; echo info nodes 20");
    assert_has(
        &lazy.warnings.concat(),
        &["first seems to ignore the limit nodes=5000", "second says: Failed to load a.net"],
    );
    assert_eq!(play("echo info string using a.net; echo info nodes 4000").warnings, [""; 0]);
    for (search, words) in [
        ("echo info nodes 999999999; continue", "ignores the limit nodes=5000"),
        ("echo info string a.net is missing; exit 1", "a.net is missing"),
    ] {
        let game = &play(search).games[0];
        assert_eq!(game.score, None);
        assert_has(game.detail.as_deref().unwrap(), &[words]);
    }
}

#[test]
fn an_engine_that_reports_on_its_search_does_not_hang() {
    let search = "for depth in $(seq 21); do echo info depth $depth; sleep 0.1; done";
    let mut spec = scripted("a2a3", search, &json!({"depth": 21}));
    spec["reply_timeout_ms"] = json!(2_000);
    assert_eq!(calm(&spec).games[0].ending, Ending::PlyLimit);
}

#[test]
fn an_engine_beyond_its_clock_loses_on_time_unless_its_opponent_cannot_mate() {
    for (pawn, search, ending) in [
        ("p7", "[ $plies != 2 ] || continue", Ending::TimeLoss),
        ("8", "[ $plies != 2 ] || read -r stop", Ending::InsufficientMaterial),
    ] {
        let mut spec = scripted("a1a2 e8e7 a2a3", search, &json!({"clock": {"base_ms": 500}}));
        spec["position"] = json!(format!("4k3/{pawn}/8/8/8/8/8/R3K3 w - -"));
        spec["reply_timeout_ms"] = json!(1_000);
        let report = calm(&spec);
        assert!(report.games.iter().all(|game| game.ending == ending), "{report:?}");
    }
}

#[test]
fn a_node_of_half_the_speed_doubles_the_clocks() {
    let clock = json!({"clock": {"base_ms": 60_000, "increment_ms": 600}});
    let mut spec = scripted(PAWNS, "echo info nodes 200000 time 400", &clock);
    for (nps, control, warnings) in [(1_000_000, "\"120+1.2\"", 0), (1_000, "\"6+0.06\"", 1)] {
        spec["rules"] = json!({"scale_nps": nps});
        let report = report(&spec);
        assert_has(&report.games[1].pgn, &[control]);
        assert_eq!(report.warnings.len(), warnings);
    }
}
