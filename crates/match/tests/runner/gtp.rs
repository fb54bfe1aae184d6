//! Go by GTP, with GNU Go as the referee. `make test` installs it.

use std::io::Write as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::program::PROGRAM;

const GNU_GO: [&str; 5] = ["/usr/games/gnugo", "--mode", "gtp", "--seed", "1"];

fn gnu_go() -> Value {
    let argv = [&GNU_GO[..], &["--level", "{limit}"]].concat();
    json!({"name": "gnugo", "argv": argv, "limit": {"depth": 1}})
}

/// An engine that accepts all commands. It runs `first` when it starts, and `turn` in the place of a move.
fn script(first: &str, turn: &str) -> Value {
    let script = format!(
        "{first}; while read -r id word rest; do case $word in genmove) {turn};; *) echo =$id;; esac; done"
    );
    json!({"name": "script", "argv": ["/bin/sh", "-c", script, "{limit}"], "limit": {"nodes": 1}})
}

/// The replies of one runner to pairs with the openings 0, 1, and so on.
fn replies(pairs: &[[Value; 2]]) -> Vec<Value> {
    replies_with(&[&["--size", "7", "--"], &GNU_GO[..]].concat(), 200, pairs)
}

fn replies_with(arguments: &[&str], plies_max: u16, pairs: &[[Value; 2]]) -> Vec<Value> {
    let mut command = Command::new(PROGRAM);
    command.arg("gtp").args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut runner = command.spawn().unwrap();
    for (index, contestants) in pairs.iter().enumerate() {
        let pair = json!({"index": index, "opening": index, "contestants": contestants, "plies_max": plies_max,
            "reply_timeout_ms": 30_000, "time_margin_ms": 0});
        writeln!(runner.stdin.as_mut().unwrap(), "{}", json!({"id": "w1", "payload": pair}))
            .unwrap();
    }
    let output = runner.wait_with_output().unwrap();
    assert!(output.status.success(), "{output:?}");
    serde_json::Deserializer::from_slice(&output.stdout).into_iter().map(Result::unwrap).collect()
}

fn of_both(reply: &Value, field: &str) -> Value {
    json!([0, 1].map(|game| &reply["result"]["games"][game][field]))
}

#[test]
fn gnu_go_beats_an_engine_that_passes_with_both_colours_and_the_engines_stay() {
    let starts = tempfile::NamedTempFile::new().unwrap();
    let passes = script(&format!("echo >> {}", starts.path().display()), "echo =$id PASS");
    let replies = replies(&[[gnu_go(), passes.clone()], [passes, gnu_go()]]);
    assert_eq!(
        [0, 1].map(|pair| of_both(&replies[pair], "score")),
        [json!(["win", "win"]), json!(["loss", "loss"])],
        "{replies:?}"
    );
    assert_eq!(of_both(&replies[0], "fault"), json!([null, null]));
    let opening = |pair: usize, game: usize| {
        &replies[pair]["result"]["games"][game]["moves"].as_array().unwrap()[..4]
    };
    assert_eq!(opening(0, 0), opening(0, 1));
    assert_ne!(opening(0, 0), opening(1, 0));
    assert_eq!(
        std::fs::read(starts.path()).unwrap(),
        b"\n",
        "one process has played all four games"
    );
}

#[test]
fn an_engine_loses_by_its_fault_or_by_resigning() {
    for (turn, fault) in [
        ("echo =$id resign", json!(null)),
        ("echo =$id Z99", json!("illegal_move")),
        ("echo =$id A1x", json!("illegal_move")),
        ("[ -z \"$moved\" ] || kill -KILL $$; moved=yes; echo =$id A1", json!("crash")),
        ("[ -z \"$moved\" ] || exit 1; moved=yes; echo =$id A1", json!("crash")),
    ] {
        let reply = &replies(&[[script("true", turn), gnu_go()]])[0];
        assert_eq!(
            [of_both(reply, "score"), of_both(reply, "fault")],
            [json!(["loss", "loss"]), json!([fault, fault])],
            "{reply}"
        );
    }
}

#[test]
fn an_engine_that_ends_between_the_games_keeps_its_first_loss() {
    let reply = &replies(&[[script("true", "echo =$id resign; exit 1"), gnu_go()]])[0];
    assert_eq!(
        [of_both(reply, "score"), of_both(reply, "fault")],
        [json!(["loss", "loss"]), json!([null, "crash"])],
        "{reply}"
    );
}

#[test]
fn an_engine_that_cannot_play_gives_no_score() {
    let changed = |field: &str, value| {
        let mut contestant = gnu_go();
        contestant[field] = value;
        contestant
    };
    for (contestant, words) in [
        (script("true", "echo no net >&2; exit 1"), "no net"),
        (changed("argv", json!(["/no/such/engine", "{limit}"])), "cannot be started"),
        (changed("argv", json!(GNU_GO)), "write {limit}"),
        (changed("options", json!({"kata-set-param": "maxVisits 1"})), "unknown command"),
    ] {
        let replies = replies(&[[gnu_go(), contestant]]);
        assert!(
            replies[0]["error"].as_str().is_some_and(|error| error.contains(words)),
            "{replies:?}"
        );
    }
}

#[test]
fn gnu_go_reads_the_sgf_of_its_games_and_finds_the_same_result() {
    let reply = &replies(&[[gnu_go(), gnu_go()]])[0];
    assert_eq!(of_both(reply, "fault"), json!([null, null]));
    for sgf in of_both(reply, "sgf").as_array().unwrap() {
        let sgf = sgf.as_str().unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, sgf).unwrap();
        let script =
            format!("echo final_score | {} -l {}", GNU_GO.join(" "), file.path().display());
        let count = Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
        let count = String::from_utf8(count).unwrap();
        let (winner, _) = count.trim_start_matches("= ").split_once('+').unwrap();
        assert!(sgf.contains(&format!("RE[{winner}+")), "{count} {sgf}");
    }
}

/// The first game between engines that play these moves and accept all. The referee scores for White. The players do so only
/// if they were told the rules.
fn scripted(flags: &[&str], plies_max: u16, moves: &str) -> Value {
    let engine = |count| {
        format!(
            "count={count}; while read -r id word rest; do reply=; case $word in clear_board) set -- {moves} PASS PASS;; \
             play) shift;; genmove) reply=$1; shift;; kata-set-rules) count=W+1.5;; final_score) reply=$count;; esac; \
             echo =$id $reply; done"
        )
    };
    let players = ["one", "two"].map(|name| json!({"name": name, "argv": ["sh", "-c", engine("B+8.5"), "{limit}"], "limit": {"nodes": 1}}));
    let referee = engine("W+5.5");
    let arguments =
        [flags, &["--size", "9", "--opening-plies", "0", "--", "sh", "-c", &referee]].concat();
    replies_with(&arguments, plies_max, &[players])[0]["result"]["games"][0].clone()
}

#[test]
fn an_illegal_move_loses_although_the_referee_accepts_it() {
    let game = scripted(&[], 200, "D5 E5 E4 F4 E6 F6 A1 G5 F5 E5");
    assert_eq!(
        [&game["score"], &game["detail"]],
        ["win", "two played E5, which is not a legal move: ko"]
    );
    assert_eq!(scripted(&["--rules", "chinese"], 200, "A2 PASS B1 A1")["fault"], "illegal_move");
    assert_eq!(scripted(&[], 200, "A2 PASS B1 A1")["score"], "loss");
}

#[test]
fn cut_games_and_disputed_scores_are_marked() {
    let marks =
        |game: &Value| ["cut_at_plies_max", "score_disputed"].map(|mark| game[mark] == true);
    let cut = scripted(&[], 3, "C3 D4");
    let disputed = scripted(&[], 4, "C3 D4");
    let agreed = scripted(&["--rules", "aga"], 4, "C3 D4");
    assert_eq!(
        [&cut, &disputed, &agreed].map(marks),
        [[true, false], [false, true], [false, false]]
    );
    for (game, words) in [
        (cut, "GC[unfinished: cut after 3 moves"),
        (disputed, "W+5.5, but one scores B+8.5"),
        (agreed, "RU[aga]"),
    ] {
        assert!(game["sgf"].as_str().unwrap().contains(words), "{game}");
    }
}
