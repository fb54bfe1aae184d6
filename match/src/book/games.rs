//! The games of a PGN file, read for the positions to which they lead.

use cozy_chess::util::parse_san_move;

use super::BookError;
use crate::chess::{Game, uci};

/// Reads the position after each game, or after its first `plies`.
pub(super) fn positions(text: &str, plies: Option<usize>) -> Result<Vec<String>, BookError> {
    let mut positions = Vec::new();
    let mut game = Game::default();
    let mut has_begun = false;
    let mut line = 1;
    for token in (Tokens { text, line: 1 }) {
        line = token.line;
        let fault = |problem: String| BookError { line, problem };
        match token.kind {
            TokenKind::Tag { name, value } => {
                if std::mem::take(&mut has_begun) {
                    positions.push(last(&std::mem::take(&mut game)).map_err(fault)?);
                }
                if name == "FEN" {
                    game = Game::from_position(value).map_err(|error| fault(error.to_string()))?;
                }
            }
            TokenKind::Word("1-0" | "0-1" | "1/2-1/2" | "*") => {
                positions.push(last(&std::mem::take(&mut game)).map_err(fault)?);
                has_begun = false;
            }
            TokenKind::Word(word) => {
                has_begun = true;
                if plies.is_none_or(|plies| game.plies() < plies) {
                    play(&mut game, word).map_err(fault)?;
                }
            }
        }
    }
    if has_begun {
        positions.push(last(&game).map_err(|problem| BookError { line, problem })?);
    }
    Ok(positions)
}

/// Replays the first game of a PGN text, up to its first move that is not legal. Returns its moves, and the position before
/// each of them and after the last.
#[must_use]
pub fn replay(text: &str) -> (Vec<String>, Vec<String>) {
    let (mut game, mut positions) = (Game::default(), Vec::new());
    for token in (Tokens { text, line: 1 }) {
        match token.kind {
            TokenKind::Tag { name: "FEN", value } if game.plies() == 0 => {
                game = Game::from_position(value).unwrap_or_default()
            }
            TokenKind::Tag { .. } => {}
            TokenKind::Word(word) => {
                positions.resize(game.plies() + 1, game.position());
                if play(&mut game, word).is_err() {
                    break;
                }
            }
        }
    }
    positions.resize(game.plies() + 1, game.position());
    (game.played().iter().map(|it| it.san.clone()).collect(), positions)
}

fn last(game: &Game) -> Result<String, String> {
    match game.ending() {
        None => Ok(game.position()),
        Some(ending) => {
            Err(format!("the game is over ({ending:?}): take fewer plies of each game"))
        }
    }
}

/// Plays a move, such as `12.Nf3!`. A number on its own is none.
fn play(game: &mut Game, word: &str) -> Result<(), String> {
    let san = word.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == '.');
    let san = san.trim_end_matches(['!', '?']);
    if san.is_empty() || san.starts_with('$') {
        return Ok(());
    }
    let illegal = || format!("{word:?} is not a legal move in {}", game.position());
    let played = parse_san_move(game.board(), san).map_err(|_unreadable| illegal())?;
    let text = uci(game.board(), played);
    game.play(&text).map_err(|error| error.to_string())
}

/// A part of a PGN file that matters here, and its line.
struct Token<'a> {
    line: usize,
    kind: TokenKind<'a>,
}

enum TokenKind<'a> {
    Tag { name: &'a str, value: &'a str },
    Word(&'a str),
}

/// Passes over comments and variations.
struct Tokens<'a> {
    /// The rest of the text.
    text: &'a str,
    line: usize,
}

impl<'a> Tokens<'a> {
    /// Takes the text before byte `end`.
    fn take(&mut self, end: usize) -> &'a str {
        let (taken, rest) = self.text.split_at(end);
        self.line += taken.matches('\n').count();
        self.text = rest;
        taken
    }

    /// Takes the text up to and with the first such letter.
    fn take_past(&mut self, last: char) -> &'a str {
        let end = self.text.find(last).map_or(self.text.len(), |at| at + last.len_utf8());
        self.take(end)
    }

    /// Takes a variation with those inside it. Parentheses in its comments do not count.
    fn take_variation(&mut self) {
        let (mut depth, mut in_comment) = (0_u32, false);
        let end = self.text.char_indices().find(|(_, letter)| {
            match letter {
                '{' => in_comment = true,
                '}' => in_comment = false,
                '(' if !in_comment => depth += 1,
                ')' if !in_comment => depth -= 1,
                _ => {}
            }
            depth == 0
        });
        self.take(end.map_or(self.text.len(), |(at, _)| at + 1));
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = Token<'a>;

    fn next(&mut self) -> Option<Token<'a>> {
        // Each turn takes at least one letter.
        loop {
            let blanks = self.text.len() - self.text.trim_start().len();
            self.take(blanks);
            let line = self.line;
            match self.text.chars().next()? {
                '{' => {
                    self.take_past('}');
                }
                ';' | '%' => {
                    self.take_past('\n');
                }
                '(' => self.take_variation(),
                '[' => {
                    let tag = self.take_past('\n').trim().trim_matches(['[', ']']);
                    let (name, value) = tag.split_once(' ').unwrap_or((tag, ""));
                    let value = value.trim().trim_matches('"');
                    return Some(Token { line, kind: TokenKind::Tag { name, value } });
                }
                first => {
                    let ends = |letter: char| letter.is_whitespace() || "{(;".contains(letter);
                    let rest = &self.text[first.len_utf8()..];
                    let end = rest.find(ends).unwrap_or(rest.len()) + first.len_utf8();
                    return Some(Token { line, kind: TokenKind::Word(self.take(end)) });
                }
            }
        }
    }
}
