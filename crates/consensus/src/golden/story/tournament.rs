//! A tournament with all rules of engine tests.

use ringrift_core::run::rules::{DrawRule, ResignRule, Rules, Variant};
use ringrift_core::run::{Contestant, Limit, Openings, Play, RunSpec, TournamentSpec};
use ringrift_core::time::Span;

use super::play;

pub(super) fn contestant(name: &str, limit: Limit) -> Contestant {
    let options = [("Hash".to_owned(), "16".to_owned())].into();
    Contestant { name: name.to_owned(), argv: vec!["own".to_owned()], options, limit }
}

pub(super) fn tournament() -> RunSpec {
    let limit = Limit::MoveTime(Span(100));
    let book = ["rnbqkbnr/pppppppp/8/8/8/8/PPPPPPPP/RNBQKBNR w KQkq - 0 1".to_owned()];
    let rules = Rules {
        variant: Variant::Chess960,
        draw: Some(DrawRule { move_number: 34, move_count: 8, score: 20 }),
        resign: Some(ResignRule { move_count: 3, score: 600, two_sided: true }),
        scale_nps: Some(1_000_000),
        log_dialogue: true,
        keep_engines: Some(5),
        pgn_nodes: true,
    };
    let play = Play { rules, ..play(Openings::Book(book.into())) };
    let mut right =
        contestant("right", Limit::Clock { base: Span(60_000), increment: Span(600), moves: 40 });
    right.options.push("Clear Hash".to_owned(), String::new());
    RunSpec::Tournament(TournamentSpec {
        has_duels: false,
        is_gauntlet: false,
        contestants: vec![contestant("left", limit), right],
        play,
        pairs: 1,
    })
}
