//! A game as text for people and for every chess program, and its fingerprint.

use std::fmt::Write;
use std::time::Duration;

pub use ringrift_wire::pair::hash_of;
use ringrift_wire::pair::{Ending, Limit};
use ringrift_wire::rules::Variant;

use crate::chess::Game;
use crate::engine::SearchInfo;

/// PGN's export format allows no longer lines.
const LINE_WIDTH: usize = 79;
/// Bytes of a game's moves with their comments, so that two games fit into a result. A game of more than about 900 plies
/// loses its last comments.
const MOVETEXT_BYTES_MAX: usize = 26 * 1024;
/// Bytes that a ply needs beside its move: a blank, and half of a move number.
const PLY_BYTES: usize = 4;

/// The winner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Winner {
    /// White won.
    White,
    /// Black won.
    Black,
    /// The game was drawn.
    Draw,
    /// The game gave no score.
    Unknown,
}

impl Winner {
    fn as_str(self) -> &'static str {
        match self {
            Self::White => "1-0",
            Self::Black => "0-1",
            Self::Draw => "1/2-1/2",
            Self::Unknown => "*",
        }
    }
}

/// The header of a game.
#[derive(Debug, Clone, Copy)]
pub struct Header<'a> {
    /// Index of the pair.
    pub index: u32,
    /// 1 or 2.
    pub game: usize,
    /// Name of the player of the white pieces.
    pub white: &'a str,
    /// Name of the player of the black pieces.
    pub black: &'a str,
    /// Moves that were given to the players.
    pub opening_plies: usize,
    /// The winner.
    pub outcome: Winner,
    /// How the game ended.
    pub ending: Ending,
    /// Whether the engines' scores ended it.
    pub is_adjudicated: bool,
    /// The day, as `2026-01-31`.
    pub date: &'a str,
    /// The limits of White and Black.
    pub limits: [Limit; 2],
}

/// Writes a game in PGN's export format, with the tags and comments of cutechess.
#[must_use]
pub fn write(header: &Header<'_>, game: &Game) -> String {
    let Header {
        index,
        game: number,
        white,
        black,
        opening_plies,
        outcome,
        ending,
        is_adjudicated,
        date,
        limits,
    } = *header;
    let mut text = String::new();
    tag(&mut text, "Event", "RingRift pair");
    tag(&mut text, "Site", "?");
    tag(&mut text, "Date", &date.replace('-', "."));
    tag(&mut text, "Round", &format!("{index}.{number}"));
    tag(&mut text, "White", white);
    tag(&mut text, "Black", black);
    tag(&mut text, "Result", outcome.as_str());
    match limits.map(time_control) {
        [white, black] if white == black => tag(&mut text, "TimeControl", &white),
        [white, black] => {
            tag(&mut text, "WhiteTimeControl", &white);
            tag(&mut text, "BlackTimeControl", &black);
        }
    }
    tag(
        &mut text,
        "Termination",
        if is_adjudicated { "adjudication" } else { termination(ending) },
    );
    tag(&mut text, "PlyCount", &game.plies().to_string());
    tag(&mut text, "OpeningPlies", &opening_plies.to_string());
    if game.variant() == Variant::Chess960 {
        tag(&mut text, "Variant", "Chess960");
    }
    if let Some(start) = game.start() {
        tag(&mut text, "SetUp", "1");
        tag(&mut text, "FEN", start);
    }
    text.push('\n');

    let mut width = 0;
    for phrase in moves(game, opening_plies, reason(ending, is_adjudicated)) {
        word(&mut text, &mut width, &phrase);
    }
    word(&mut text, &mut width, outcome.as_str());
    text.push('\n');
    text
}

/// Each move with its number and its comment. Common readers take a comment only on the line of its move, and only one for
/// each move, so the last one also has the reason for the end.
fn moves(game: &Game, opening_plies: usize, reason: &str) -> Vec<String> {
    let start = game.start().unwrap_or_default();
    let number = start.rsplit(' ').next().and_then(|it| it.parse::<usize>().ok()).unwrap_or(1);
    let first = 2 * number + usize::from(start.contains(" b "));
    let bare: usize = game.played().iter().map(|it| it.san.len() + PLY_BYTES).sum();
    let mut room = MOVETEXT_BYTES_MAX.saturating_sub(bare);
    let mut phrases = Vec::new();
    for (ply, played) in (first..).zip(game.played()) {
        let mut phrase = if ply % 2 == 0 {
            format!("{}. {}", ply / 2, played.san)
        } else if ply == first {
            format!("{number}... {}", played.san)
        } else {
            played.san.clone()
        };
        let comment = if ply - first < opening_plies { "book" } else { played.comment.as_str() };
        room = room.saturating_sub(comment.len() + " {}".len());
        let mut remarks = Vec::new();
        if !comment.is_empty() && room > 0 {
            remarks.push(comment);
        }
        if ply - first + 1 == game.plies() {
            remarks.push(reason);
        }
        if !remarks.is_empty() {
            phrase += &format!(" {{{}}}", remarks.join(", "));
        }
        phrases.push(phrase);
    }
    if phrases.is_empty() {
        phrases.push(format!("{{{reason}}}"));
    }
    phrases
}

/// The comment on an engine's move: `+0.31/12 0.104s`, or as fastchess writes nodes, `+0.31/12 0.104s, n=81920`.
pub(crate) fn move_comment(info: &SearchInfo, time: Duration, has_nodes: bool) -> String {
    let score = info.score.map(|score| format!("{score}/{} ", info.depth.unwrap_or(0)));
    let nodes = if has_nodes { info.nodes } else { None };
    let nodes = nodes.map(|nodes| format!(", n={nodes}"));
    format!("{}{:.3}s{}", score.unwrap_or_default(), time.as_secs_f64(), nodes.unwrap_or_default())
}

/// A result with its reason: `1-0 {checkmate}`.
pub(crate) fn result(outcome: Winner, ending: Ending, is_adjudicated: bool) -> String {
    format!("{} {{{}}}", outcome.as_str(), reason(ending, is_adjudicated))
}

fn time_control(limit: Limit) -> String {
    let seconds = |ms: u64| ms as f64 / 1_000.0;
    match limit {
        Limit::Nodes(_) | Limit::Depth(_) => "-".to_owned(),
        Limit::MovetimeMs(ms) => format!("{}/move", seconds(ms)),
        Limit::Clock { base_ms, increment_ms, moves } => {
            let period = if moves > 0 { format!("{moves}/") } else { String::new() };
            let increment = if increment_ms > 0 {
                format!("+{}", seconds(increment_ms))
            } else {
                String::new()
            };
            format!("{period}{}{increment}", seconds(base_ms))
        }
    }
}

/// FNV-1a (64 bits) of the moves in UCI notation joined by spaces, the opening included.
#[must_use]
pub fn moves_hash(game: &Game) -> String {
    format!("{:016x}", hash_of(&game.to_string()))
}

fn tag(text: &mut String, name: &str, value: &str) {
    let escaped = value.replace('\\', "\\\\").replace('"', "\\\"");
    // Writing to a String cannot fail.
    let _ = writeln!(text, "[{name} \"{escaped}\"]");
}

fn word(text: &mut String, width: &mut usize, word: &str) {
    if *width > 0 {
        let wraps = *width + 1 + word.len() > LINE_WIDTH;
        text.push(if wraps { '\n' } else { ' ' });
        *width = if wraps { 0 } else { *width + 1 };
    }
    text.push_str(word);
    *width += word.len();
}

/// The standard's word for an ending.
fn termination(ending: Ending) -> &'static str {
    match ending {
        Ending::Checkmate
        | Ending::Stalemate
        | Ending::Repetition
        | Ending::FiftyMoves
        | Ending::InsufficientMaterial
        | Ending::Rules => "normal",
        Ending::PlyLimit => "adjudication",
        Ending::IllegalMove => "rules infraction",
        Ending::TimeLoss => "time forfeit",
        Ending::Crash | Ending::Hang => "abandoned",
        Ending::Infrastructure => "emergency",
    }
}

fn reason(ending: Ending, is_adjudicated: bool) -> &'static str {
    match ending {
        Ending::Checkmate => "checkmate",
        Ending::Stalemate => "stalemate",
        Ending::Rules if is_adjudicated => "adjudication",
        Ending::Rules => "resignation",
        Ending::Repetition => "threefold repetition",
        Ending::FiftyMoves => "fifty moves",
        Ending::InsufficientMaterial => "insufficient material",
        Ending::PlyLimit => "ply limit",
        Ending::IllegalMove => "illegal move",
        Ending::TimeLoss => "time loss",
        Ending::Crash => "engine crashed",
        Ending::Hang => "engine hung",
        Ending::Infrastructure => "no score",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_game_reads_as_it_was_played() {
        let mut game = Game::default();
        for text in ["f2f3", "e7e5", "g2g4", "d8h4"] {
            game.play(text).unwrap();
        }
        let header = Header {
            index: 7,
            game: 1,
            white: "a \"quoted\" \\ name",
            black: "b",
            opening_plies: 2,
            outcome: Winner::Black,
            ending: Ending::Checkmate,
            is_adjudicated: false,
            date: "2026-01-31",
            limits: [Limit::Nodes(1); 2],
        };
        let expected = "[Event \"RingRift pair\"]\n[Site \"?\"]\n[Date \"2026.01.31\"]\n\
            [Round \"7.1\"]\n[White \"a \\\"quoted\\\" \\\\ name\"]\n[Black \"b\"]\n\
            [Result \"0-1\"]\n[TimeControl \"-\"]\n[Termination \"normal\"]\n\
            [PlyCount \"4\"]\n[OpeningPlies \"2\"]\n\n\
            1. f3 {book} e5 {book} 2. g4 Qh4# {checkmate} 0-1\n";
        assert_eq!(write(&header, &game), expected);
    }

    #[test]
    fn a_game_from_a_book_says_where_it_began() {
        let mut game = Game::from_position("4k3/4p3/8/8/8/8/4P3/4K3 b - - 3 7").unwrap();
        game.play("e7e5").unwrap();
        game.play("e2e4").unwrap();
        let header = Header {
            index: 0,
            game: 1,
            white: "a",
            black: "b",
            opening_plies: 0,
            outcome: Winner::Draw,
            ending: Ending::PlyLimit,
            is_adjudicated: false,
            date: "2026-01-31",
            limits: [Limit::Nodes(1); 2],
        };
        let text = write(&header, &game);
        let start = "[SetUp \"1\"]\n[FEN \"4k3/4p3/8/8/8/8/4P3/4K3 b - - 3 7\"]\n\n7... e5 8. e4 ";
        assert!(text.contains(start), "{text}");
    }

    #[test]
    fn long_games_wrap_between_moves_and_end_in_one_comment() {
        let mut game = Game::default();
        for _ in 0..40 {
            for text in ["g1f3", "g8f6", "f3g1", "f6g8"] {
                game.play(text).unwrap();
                game.annotate("+0.31/12 0.104s".to_owned());
            }
        }
        let header = Header {
            index: 0,
            game: 2,
            white: "a",
            black: "b",
            opening_plies: 0,
            outcome: Winner::Draw,
            ending: Ending::Repetition,
            is_adjudicated: false,
            date: "2026-01-31",
            limits: [Limit::Nodes(1); 2],
        };
        let text = write(&header, &game);
        assert!(text.lines().all(|line| line.len() <= LINE_WIDTH));
        assert!(text.lines().count() > 20);
        assert!(!text.contains("\n{") && !text.contains("} {"), "{text}");
        let end = "Ng8 {+0.31/12 0.104s, threefold repetition} 1/2-1/2 ";
        assert!(text.replace('\n', " ").ends_with(end), "{text}");
    }

    #[test]
    fn the_fingerprint_is_fnv_1a() {
        // The published value of the empty input, and one computed elsewhere for "e2e4".
        assert_eq!(moves_hash(&Game::default()), "cbf29ce484222325");
        let mut game = Game::default();
        game.play("e2e4").unwrap();
        assert_eq!(moves_hash(&game), "de126361ab1cc8a7");
        let one = moves_hash(&game);
        game.play("e7e5").unwrap();
        assert_ne!(moves_hash(&game), one);
    }
}
