//! An engine's lines for people: the log of all, and the few that report errors.

use std::io::{self, Write as _};

use crate::clock::timestamp;

/// Error lines that are kept. Stockfish needs five for a missing net.
const ERRORS_MAX: usize = 5;
/// Characters that are kept of each.
const ERROR_CHARS_MAX: usize = 200;
/// Words that mark an error: anywhere in an `info string`, or at the start of another line.
const ERROR_WORDS: [&str; 10] = [
    "error",
    "fatal",
    "failed",
    "warning",
    "cannot",
    "could not",
    "unable",
    "illegal",
    "no such",
    "tellusererror",
];

/// Writes the dialogue with one engine to standard error, if that was requested.
#[derive(Debug, Clone)]
pub struct DialogueLog(Option<String>);

impl DialogueLog {
    pub(super) fn new(engine: &str, is_on: bool) -> Self {
        Self(is_on.then(|| engine.to_owned()))
    }

    /// `mark` is `<` for the engine's input, `>` for its output and `!` for its standard error.
    pub(super) fn write(&self, mark: char, text: &str) {
        let Some(engine) = &self.0 else { return };
        for line in text.lines() {
            let entry = format!("{} {engine} {mark} {line}\n", timestamp());
            // A lost log must not cost the game.
            let _ = io::stderr().write_all(entry.as_bytes());
        }
    }
}

/// The latest errors in an engine's standard output.
#[derive(Debug, Default)]
pub(super) struct ErrorLines {
    pub(super) lines: Vec<String>,
    /// The latest line, if it is another `info string`. Before a crash, it may name the cause in any words.
    pub(super) remark: Option<String>,
}

impl ErrorLines {
    pub(super) fn note(&mut self, line: &str) {
        self.remark = None;
        let remark = line.strip_prefix("info string ");
        // XBoard engines may answer so to any command that they do not need.
        if remark.is_none() && (line.starts_with("info") || line.starts_with("Error (unk")) {
            return;
        }
        let shown = remark.unwrap_or(line).chars().filter(|it| !it.is_control());
        let shown = String::from_iter(shown.take(ERROR_CHARS_MAX));
        let lower = shown.to_ascii_lowercase();
        let marks = |word: &str| {
            if remark.is_some() { lower.contains(word) } else { lower.starts_with(word) }
        };
        if !ERROR_WORDS.into_iter().any(marks) {
            self.remark = remark.is_some().then_some(shown);
        } else if !self.lines.contains(&shown) {
            self.lines.push(shown);
            self.lines.drain(..self.lines.len().saturating_sub(ERRORS_MAX));
        }
    }
}
