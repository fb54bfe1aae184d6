use ringrift_spec::limits;

use super::*;

fn contestant(name: &str, limit: Limit) -> Contestant {
    Contestant { name: name.to_owned(), argv: vec!["own".to_owned()], options: [].into(), limit }
}

fn spec(limits: [Limit; 2], plies_max: u16) -> PairSpec {
    let contestants = [contestant("first", limits[0]), contestant("second", limits[1])];
    let spec = serde_json::json!({
        "contestants": contestants, "seed": 1, "index": 3, "plies_max": plies_max, "reply_timeout_ms": 1_000,
    });
    serde_json::from_value(spec).unwrap()
}

fn game(moves: &str) -> Game {
    let mut game = Game::default();
    for text in moves.split(' ') {
        game.play(text).unwrap();
    }
    game
}

const FOOLS_MATE: &str = "f2f3 e7e5 g2g4 d8h4";

#[test]
fn the_score_is_the_first_contestants() {
    let spec = spec([Limit::Nodes(1); 2], 100);
    let opening = game("f2f3 e7e5");
    let mated = game(FOOLS_MATE);
    // White is mated: the first contestant in game 0, the second in game 1.
    for (number, score, result) in [(0, Score::Loss, "0-1"), (1, Score::Win, "0-1")] {
        let report = report(&spec, number, &opening, &mated, End::by_rule(Ending::Checkmate));
        assert_eq!(report.score, Some(score));
        assert_eq!(report.plies, 2);
        assert!(report.pgn.contains(&format!("[Result \"{result}\"]")));
        let white = if number == 0 { "first" } else { "second" };
        assert!(report.pgn.contains(&format!("[White \"{white}\"]")));
        assert!(report.pgn.contains(&format!("[Round \"3.{}\"]", number + 1)));
    }
}

#[test]
fn a_contestants_fault_is_its_loss_and_the_machines_gives_no_score() {
    let spec = spec([Limit::Nodes(1); 2], 100);
    let opening = game("f2f3 e7e5");
    for ending in [Ending::IllegalMove, Ending::TimeLoss, Ending::Crash, Ending::Hang] {
        // By the first as White, by the first as Black, by the second as Black.
        let cases =
            [(0, 0, Score::Loss, "0-1"), (1, 0, Score::Loss, "1-0"), (0, 1, Score::Win, "1-0")];
        for (number, culprit, score, result) in cases {
            let report = report(&spec, number, &opening, &opening, End::by(culprit, ending, "why"));
            assert_eq!((report.score, report.at_fault), (Some(score), Some(culprit)));
            assert!(report.pgn.contains(&format!("[Result \"{result}\"]")), "{}", report.pgn);
        }
    }
    let end = End::by(1, Ending::Infrastructure, "why");
    let report = report(&spec, 0, &opening, &opening, end);
    assert_eq!((report.score, report.detail.as_deref()), (None, Some("why")));
    assert!(report.pgn.contains("[Result \"*\"]"));
}

#[test]
fn an_engine_that_never_got_ready_has_lost_no_game() {
    let crash = || Fault::Crash { engine: "e".into(), awaited: "uciok", cause: "exit 1".into() };
    assert_eq!(End::not_ready(0, &crash(), 0).ending, Ending::Infrastructure);
    assert_eq!(End::not_ready(0, &crash(), 1).ending, Ending::Crash);
    let reason = "no such file".to_owned();
    let absent = Fault::CannotStart { engine: "e".into(), reason };
    assert_eq!(End::not_ready(0, &absent, 1).ending, Ending::Infrastructure);
}

#[test]
fn sides_are_swapped() {
    let after = |plies: &str| game(plies);
    assert_eq!(to_move(0, &Game::default()), 0);
    assert_eq!(to_move(1, &Game::default()), 1);
    assert_eq!(to_move(0, &after("e2e4")), 1);
    assert_eq!(to_move(1, &after("e2e4")), 0);
}

#[test]
fn no_game_of_players_that_reply_in_time_is_endless() {
    let budget = |plies, reply_timeout_ms| {
        let spec = PairSpec { reply_timeout_ms, ..spec([Limit::Nodes(1); 2], plies) };
        game_budget(&spec).as_secs()
    };
    assert_eq!(budget(400, 10_000), 4_000);
    assert_eq!(budget(10, 1_000), 60, "a busy machine needs its time");
    assert_eq!(budget(2_000, 10_000), 3 * 3_600);
}

#[test]
fn the_slower_player_is_blamed_for_an_endless_game() {
    let spec = spec([Limit::Nodes(1); 2], 400);
    let spent = [Duration::from_secs(10), Duration::from_secs(790)];
    let end = endless(&spec, Duration::from_secs(800), spent);
    assert_eq!((end.ending, end.at_fault), (Ending::Hang, Some(1)));
    assert_eq!(end.detail.unwrap(), "the game is not over after 800 s; second used 790 s of them");
}

#[test]
fn the_longest_report_fits_into_a_result() {
    let spec = spec([Limit::Nodes(1); 2], limits::PLIES_MAX);
    // Long moves: both sides' pieces are named with their files.
    let mut long = Game::default();
    for _ in 0..limits::PLIES_MAX / 4 {
        for text in ["g1f3", "g8f6", "f3g1", "f6g8"] {
            long.play(text).unwrap();
            long.annotate("-10.31/112 100.104s".to_owned());
        }
    }
    let games =
        [0, 1].map(|n| report(&spec, n, &Game::default(), &long, End::by_rule(Ending::PlyLimit)));
    let games = games.into();
    let opening = Vec::new();
    let whole = PairReport {
        index: 0,
        position: None,
        opening,
        games,
        wall_ms: 0,
        warnings: vec![],
        bench: [].into(),
    };
    let bytes = serde_json::to_string(&whole).unwrap().len();
    // Details and warnings need the rest.
    assert!(bytes + 8 * 1024 < limits::RESULT_BYTES_MAX, "{bytes}");
}

#[test]
fn a_late_reply_loses_only_when_the_engine_was_late() {
    let ms = Duration::from_millis;
    let judged = |took, starved| {
        let reply = Reply {
            text: String::new(),
            took: ms(took),
            starved: ms(starved),
            info: Default::default(),
        };
        judge_time(1, "late", ms(20), ms(10), &reply).map_err(|end| (end.ending, end.at_fault))
    };
    assert_eq!(judged(30, 0), Ok(()));
    assert_eq!(judged(31, 0), Err((Ending::TimeLoss, Some(1))));
    assert_eq!(judged(500, 300), Err((Ending::TimeLoss, Some(1))));
    assert_eq!(judged(130, 100), Ok(()), "a busy machine may be a little late");
    assert_eq!(judged(500, 470), Err((Ending::Infrastructure, None)));
}
