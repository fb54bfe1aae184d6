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
    let mut command = Command::new(PROGRAM);
    command
        .args(["gtp", "--size", "7", "--"])
        .args(GNU_GO)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped());
    let mut runner = command.spawn().unwrap();
    for (index, contestants) in pairs.iter().enumerate() {
        let pair = json!({"index": index, "opening": index, "contestants": contestants, "plies_max": 200,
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
        let (sgf, file) = (sgf.as_str().unwrap(), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&file, sgf).unwrap();
        let script =
            format!("echo final_score | {} -l {}", GNU_GO.join(" "), file.path().display());
        let count = Command::new("sh").args(["-c", &script]).output().unwrap().stdout;
        let count = String::from_utf8(count).unwrap();
        let (winner, _) = count.trim_start_matches("= ").split_once('+').unwrap();
        assert!(sgf.contains(&format!("RE[{winner}+")), "{count} {sgf}");
    }
}
