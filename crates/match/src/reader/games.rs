//! Splits PGN into games: their tags and the moves of their main line.

use std::io::BufRead;
use std::ops::Range;

use super::lines::{LINE_BYTES_MAX, TextLines};

/// A game has each of these once, so a repeat begins the next game even without moves in between.
const SINGLE_TAGS: [&str; 8] =
    ["Event", "Site", "Date", "Round", "White", "Black", "Result", "FEN"];

/// A game without its comments, variations and annotations.
#[derive(Debug, Default)]
pub struct PgnGame {
    /// The line on which it begins.
    pub line: usize,
    /// Holds all words, so that the next game needs no allocation.
    text: String,
    tags: Vec<[Range<usize>; 2]>,
    moves: Vec<(usize, Range<usize>)>,
    marker: Option<Range<usize>>,
}

impl PgnGame {
    /// The value of a tag.
    #[must_use]
    pub fn tag(&self, wanted: &str) -> Option<&str> {
        let [_, value] =
            self.tags.iter().find(|[name, _]| self.word(name).eq_ignore_ascii_case(wanted))?;
        Some(self.word(value))
    }

    /// The moves as they are written, each with its line.
    pub fn moves(&self) -> impl Iterator<Item = (usize, &str)> {
        self.moves.iter().map(|(line, word)| (*line, self.word(word)))
    }

    /// The result of its tag, or else the one behind its moves.
    #[must_use]
    pub fn result(&self) -> Option<&str> {
        self.tag("Result").or_else(|| Some(self.word(self.marker.as_ref()?)))
    }

    fn word(&self, range: &Range<usize>) -> &str {
        &self.text[range.clone()]
    }

    fn keep(&mut self, line: usize, word: &str) -> Range<usize> {
        let start = self.text.len();
        if start == 0 {
            self.line = line;
        }
        self.text.push_str(word);
        start..self.text.len()
    }
}

/// Visits the games of a PGN text. The last one may be cut off.
///
/// # Errors
/// The first line that is unreadable, or the refusal of `visit`.
pub fn for_each_game(
    text: impl BufRead,
    mut visit: impl FnMut(&PgnGame) -> Result<(), String>,
) -> Result<(), String> {
    let mut splitter = GameSplitter {
        game: PgnGame::default(),
        visit: &mut visit,
        comment: None,
        depth: 0,
        is_numbered: false,
    };
    let mut lines = TextLines::new(text);
    let mut is_after_blank = false;
    while let Some((number, line)) = lines.next_line()? {
        // A writer was killed within a comment, and another one has appended games.
        if is_after_blank && line.starts_with("[Event \"") {
            splitter.comment = None;
        }
        is_after_blank = line.is_empty();
        splitter.read_line(number, line)?;
    }
    match splitter.comment {
        Some(OpenComment { line, has_tags: true }) => {
            Err(format!("line {line}: a comment begins here and never ends"))
        }
        Some(_) | None => splitter.end_game(),
    }
}

#[derive(Clone, Copy)]
struct OpenComment {
    line: usize,
    has_tags: bool,
}

struct GameSplitter<'a> {
    game: PgnGame,
    visit: &'a mut dyn FnMut(&PgnGame) -> Result<(), String>,
    comment: Option<OpenComment>,
    /// Open variations.
    depth: usize,
    /// Whether the game has had a move number.
    is_numbered: bool,
}

impl GameSplitter<'_> {
    fn read_line(&mut self, line: usize, mut rest: &str) -> Result<(), String> {
        if self.comment.is_none() && rest.starts_with(['%', '#']) {
            return Ok(());
        }
        while !rest.is_empty() {
            rest = self.read_token(line, rest)?.trim_start();
        }
        if self.game.text.len() > LINE_BYTES_MAX {
            return Err(format!("line {line}: the game is longer than {LINE_BYTES_MAX} bytes"));
        }
        // Bare moves, as in `e2e4 e7e5`, make one game on each line.
        if self.game.tags.is_empty() && !self.is_numbered { self.end_game() } else { Ok(()) }
    }

    /// Takes at least one character, and returns the rest.
    fn read_token<'t>(&mut self, line: usize, text: &'t str) -> Result<&'t str, String> {
        if let Some(comment) = &mut self.comment {
            comment.has_tags |= text.split('}').next().and_then(tag).is_some();
            let Some((_, rest)) = text.split_once('}') else { return Ok("") };
            self.comment = None;
            return Ok(rest);
        }
        if let Some((name, value, rest)) = tag(text) {
            if !self.game.moves.is_empty()
                || SINGLE_TAGS.contains(&name) && self.game.tag(name).is_some()
            {
                self.end_game()?;
            }
            let value = value.replace("\\\"", "\"").replace("\\\\", "\\");
            let tag = [name, value.trim()].map(|word| self.game.keep(line, word));
            self.game.tags.push(tag);
            return Ok(rest);
        }
        let mut letters = text.chars();
        match letters.next() {
            Some(';') => return Ok(""),
            // A damaged tag counts as one word, which no book takes for a move.
            Some('[') => return self.read_word(line, text).map(|()| ""),
            Some('{') => self.comment = Some(OpenComment { line, has_tags: false }),
            Some('(') => self.depth += 1,
            Some(')') => self.depth = self.depth.saturating_sub(1),
            _ => {
                let is_in_word = |it: char| {
                    !it.is_whitespace() && !matches!(it, '{' | '(' | ')' | '[' | ';' | '$' | '*')
                };
                let rest = letters.as_str().trim_start_matches(is_in_word);
                return self.read_word(line, &text[..text.len() - rest.len()]).map(|()| rest);
            }
        }
        Ok(letters.as_str())
    }

    fn read_word(&mut self, line: usize, word: &str) -> Result<(), String> {
        if self.depth > 0 || word.starts_with('$') || word == "e.p." {
            return Ok(());
        }
        if matches!(word, "1-0" | "0-1" | "1/2-1/2" | "1/2" | "½-½" | "*") {
            self.game.marker = Some(self.game.keep(line, word));
            return self.end_game();
        }
        let after_digits = word.trim_start_matches(|it: char| it.is_ascii_digit());
        let has_number = after_digits.is_empty() || after_digits.starts_with(['.', '…']);
        // Without tags and results, only its first move number tells the next game.
        if self.game.tags.is_empty() && word.starts_with("1.") && !word.starts_with("1..") {
            self.end_game()?;
        }
        self.is_numbered |= has_number;
        let played = if has_number { after_digits.trim_start_matches(['.', '…']) } else { word };
        let is_annotation = played != "--" && played.chars().all(|it| "!?+-=/±∓∞".contains(it));
        if !is_annotation {
            let played = self.game.keep(line, played);
            self.game.moves.push((line, played));
        }
        Ok(())
    }

    fn end_game(&mut self) -> Result<(), String> {
        if !self.game.tags.is_empty() || !self.game.moves.is_empty() {
            (self.visit)(&self.game)?;
        }
        self.game.text.clear();
        self.game.tags.clear();
        self.game.moves.clear();
        self.game.marker = None;
        self.depth = 0;
        self.is_numbered = false;
        Ok(())
    }
}

/// The name and the value of the tag with which a text begins, and the rest of the text. Some programs do not escape quotes,
/// so a value ends only before a bracket.
pub(super) fn tag(text: &str) -> Option<(&str, &str, &str)> {
    let text = text.strip_prefix('[')?.trim_start();
    let is_of_name = |character: char| character.is_alphanumeric() || "_-.".contains(character);
    let (name, rest) = text.split_at(text.find(|character: char| !is_of_name(character))?);
    if name.is_empty() {
        return None;
    }
    let rest = rest.trim_start().strip_prefix('"')?;
    let (end, after) = rest
        .match_indices('"')
        .find_map(|(at, _)| Some((at, rest[at + 1..].trim_start().strip_prefix(']')?)))?;
    Some((name, &rest[..end], after))
}
