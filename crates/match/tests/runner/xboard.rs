//! Against real engines that speak the protocol of XBoard. `make test` installs them.

use ringrift_wire::pair::Ending;
use serde_json::{Value, json};

use crate::program::{assert_has, calm, pair, report, with_dialogue};

const HOICHESS: &str = "/usr/games/hoichess";
/// It lacks the feature `setboard`.
const FAIRY_MAX: &str = "/usr/games/fairymax";
const BOOK: &str = "4k3/8/8/8/8/8/PPP5/RN2K3 b - -";

/// The engine against the runner's own.
fn spec(engine: &[&str], limit: &Value) -> Value {
    let mut spec = pair(engine, &["own"], &json!({"nodes": 20}));
    spec["contestants"][0]["limit"] = limit.clone();
    spec["contestants"][0]["options"] = json!({"Protocol": "xboard"});
    spec["reply_timeout_ms"] = json!(30_000);
    spec
}

#[test]
fn engines_play_whole_games_by_depth_by_a_clock_and_from_a_book() {
    let mut from_book = spec(&[HOICHESS], &json!({"depth": 2}));
    from_book["position"] = json!(BOOK);
    let mut by_clock = spec(&[HOICHESS], &json!({"clock": {"base_ms": 2_000, "increment_ms": 10}}));
    by_clock["plies_max"] = json!(24);
    by_clock["time_margin_ms"] = json!(1_000);
    for spec in [
        spec(&[HOICHESS], &json!({"depth": 3})),
        spec(&[FAIRY_MAX], &json!({"depth": 2})),
        from_book,
        by_clock,
    ] {
        for game in calm(&spec).games {
            assert!(game.score.is_some() && game.at_fault.is_none() && game.plies > 8, "{game:?}");
        }
    }
}

#[test]
fn settings_that_an_engine_cannot_follow_give_no_score() {
    let mut from_book = spec(&[FAIRY_MAX], &json!({"depth": 2}));
    from_book["position"] = json!(BOOK);
    let mut with_option = spec(&[FAIRY_MAX], &json!({"depth": 2}));
    with_option["contestants"][0]["options"]["Hash"] = json!("16");
    for (spec, words) in [
        (from_book, "setboard"),
        (with_option, "no such option"),
        (spec(&[HOICHESS], &json!({"nodes": 9})), "no limit of nodes"),
    ] {
        let game = &report(&spec).games[0];
        assert!(
            game.score.is_none() && game.detail.as_deref().unwrap().contains(words),
            "{game:?}"
        );
    }
}

#[test]
fn an_engine_may_resign_claim_a_true_draw_or_refuse_its_limit() {
    let knights = "1n2k3/8/8/8/8/8/8/1N2K3 w - -";
    for (on, reply, position, end) in [
        ("go", "0-1", BOOK, (json!("loss"), Ending::Rules, None)),
        ("go", "1-0", BOOK, (json!("loss"), Ending::IllegalMove, Some(0))),
        ("go", "resign", BOOK, (json!("loss"), Ending::Rules, None)),
        ("go", "1/2-1/2", knights, (json!("draw"), Ending::InsufficientMaterial, None)),
        ("go", "1/2-1/2", BOOK, (json!("loss"), Ending::IllegalMove, Some(0))),
        ("sd", "Error: sd", BOOK, (Value::Null, Ending::Infrastructure, Some(0))),
    ] {
        let script = format!(
            "echo feature ping=1 setboard=1 done=1; while read -r word rest; do case $word in ping) echo pong $rest;; {on}) echo {reply};; esac; done"
        );
        let mut spec = spec(&["/bin/sh", "-c", &script], &json!({"depth": 1}));
        spec["position"] = json!(position);
        let game = &report(&spec).games[0];
        assert_eq!((json!(game.score), game.ending, game.at_fault), end, "{game:?}");
    }
}

/// An engine that runs `greeting` for `protover`, and castles in reply to the same move.
fn castler(greeting: &str) -> Value {
    let script = format!(
        "while read -r word rest; do case $word in
           protover) {greeting};;
           ping) echo pong $rest;;
           go) echo 9 -156 1084 48000 O-O; echo move O-O;;
         esac; done"
    );
    let mut spec = spec(&["/bin/sh", "-c", &script], &json!({"depth": 9}));
    spec["position"] = json!("r3k2r/pppppppp/8/8/8/8/PPPPPPPP/R3K2R b KQkq -");
    spec["moves"] = json!(["e8g8"]);
    spec["plies_max"] = json!(2);
    spec
}

#[test]
fn features_are_answered_and_followed_without_done() {
    let mut spec = castler(
        r#"echo 'feature ping=1 setboard=1 san=1 odd=1 memory=1 smp=1 option="Book -check 1"'"#,
    );
    spec["contestants"][0]["options"] =
        json!({"Protocol": "xboard", "Book": false, "cores": 1, "memory": 16});
    let (report, sent) = with_dialogue(&spec);
    assert_has(
        &sent,
        &[
            "accepted san|rejected odd|",
            "option Book=0|cores 1|memory 16|",
            "|O-O|",
            "result 1/2-1/2 {ply limit}|",
        ],
    );
    assert_has(&report.games[0].pgn, &["2. O-O {-1.56/9 "]);
}

#[test]
fn an_engine_may_ask_for_time_to_load_and_play_chess960() {
    let mut spec = castler(
        r#"echo feature done=0; sleep 6; echo 'feature ping=1 setboard=1 variants="normal,fischerandom" done=1'"#,
    );
    spec["rules"] = json!({"variant": "chess960"});
    spec["moves"] = json!(["e8h8"]);
    spec["reply_timeout_ms"] = json!(5_000);
    let (report, sent) = with_dialogue(&spec);
    assert_has(&sent, &["new|variant fischerandom|", " b HAha - 0 1|", "|O-O|"]);
    assert_eq!(report.games[0].ending, Ending::PlyLimit);

    spec["contestants"][0]["argv"] = json!([HOICHESS]);
    assert_has(self::report(&spec).games[0].detail.as_deref().unwrap(), &["lacks the variant"]);
}
