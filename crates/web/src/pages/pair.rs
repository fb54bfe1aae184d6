//! The page of one pair: its two games on a board.

use ringrift_wire::run::{LedgerPair, MatchupStatus, RunStatus};

use super::games;
use crate::figures::shortened;
use crate::frame::{Page, Section};
use crate::parts::board::Board;
use crate::parts::{Link, Part};

/// Moves that get a link, and the characters of each. A runner may report anything.
const MOVES_MAX: usize = 600;
const MOVE_CHARS_MAX: usize = 20;

/// One game, as its runner has reported it.
#[derive(Debug, Clone, Default)]
pub struct GameView {
    /// How it ended.
    pub ending: String,
    /// Its moves as people write them.
    pub moves: Vec<String>,
    /// For chess: the FEN before each move, and after the last one.
    pub positions: Vec<String>,
}

/// The page with game 0 or 1 of a pair, after `ply` moves or at its end. An error says why the game is not known.
#[must_use]
pub fn page(
    run: &RunStatus,
    pair: &LedgerPair,
    number: usize,
    game: Result<&GameView, &str>,
    ply: Option<usize>,
) -> Page {
    let matchup = run.matchups.get(usize::from(pair.matchup));
    let [first, second] = matchup.map(|matchup| matchup.contestants.clone()).unwrap_or_default();
    let is_self_play = matchup.is_some_and(MatchupStatus::is_self_play);
    let openings = if is_self_play { "different openings" } else { "the same opening" };
    let answer = match games::result(pair) {
        _ if is_self_play => format!("{first} against itself"),
        "level" => format!("{first} and {second} are level"),
        result => format!("{first} {result} against {second}"),
    };
    let tab = |(at, opener): (usize, &String)| {
        Link::new(format!("Game {}: {opener} has the first side", at + 1), format!("?game={at}"))
            .current_if(at == number)
    };
    let tabs =
        Part::Tabs("Which game", [&first, &second].into_iter().enumerate().map(tab).collect());
    let page = Page {
        is_live: false,
        ..Page::new(
            Section::Runs,
            answer,
            format!("{} played both games from {openings}.", pair.node),
        )
    }
    .at([Link::new("Runs", "/ui/runs"), Link::run(&run.run_id)], format!("pair {}", pair.index))
    .with([tabs]);
    let GameView { ending, moves, positions } = match game {
        Ok(game) => game,
        Err(reason) => {
            return page.with([Part::Text(format!("The moves cannot be shown: {reason}."))]);
        }
    };
    let ply = ply.unwrap_or(usize::MAX).min(moves.len());
    let link = |text: String, ply: usize| Link::new(text, format!("?game={number}&ply={ply}"));
    let steps =
        [("Start", 0), ("Back", ply.saturating_sub(1)), ("Next", ply + 1), ("End", moves.len())];
    let board =
        positions.get(ply).map(|fen| Board::chess(fen)).or_else(|| Board::stones(moves, ply));
    let outcome = match pair.scores[number.min(1)] {
        ..0.25 => format!("{second} won"),
        ..0.75 => "A draw".to_owned(),
        _ => format!("{first} won"),
    };
    let mut main = vec![Part::heading(&outcome, ending)];
    main.extend(board.into_iter().flat_map(|it| {
        [Part::Board(it), Part::Buttons(steps.map(|(text, ply)| link(text.to_owned(), ply)).into())]
    }));
    let moves = (1..)
        .zip(moves)
        .take(MOVES_MAX)
        .map(|(at, text)| link(shortened(text, MOVE_CHARS_MAX), at).current_if(at == ply));
    page.split(main, vec![Part::heading("Moves", ""), Part::Tabs("Moves", moves.collect())])
}
