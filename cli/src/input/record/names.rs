//! The players of all files. Names that look the same belong to one player.

use std::collections::HashMap;

use icu_normalizer::ComposingNormalizerBorrowed;

use super::Game;
use crate::output;

/// Players of all files together.
const NAMES_MAX: usize = 1_000_000;
/// Notes about names that differ only in case. Large databases have thousands.
const CASE_NOTES_MAX: usize = 5;

/// Numbers players in the order in which they appear.
#[derive(Debug, Default)]
pub(crate) struct Names {
    numbers: HashMap<String, usize>,
    /// The first player of each name in lower case.
    caseless: HashMap<String, usize>,
    pub(crate) all: Vec<String>,
}

/// Spreadsheets and web pages bring no-break spaces.
fn with_plain_spaces(name: &str) -> String {
    let is_special = |letter: char| letter.is_whitespace() && !letter.is_ascii();
    name.trim_matches(is_special).replace(is_special, " ")
}

/// macOS writes an accent as a character of its own.
fn key(name: &str) -> String {
    ComposingNormalizerBorrowed::new_nfc().normalize(&with_plain_spaces(name)).into_owned()
}

impl Names {
    pub(crate) fn find(&self, name: &str) -> Option<usize> {
        self.numbers.get(name).or_else(|| self.numbers.get(&key(name))).copied()
    }

    pub(crate) fn number(&mut self, name: &str) -> Result<usize, String> {
        if let Some(known) = self.find(name) {
            return Ok(known);
        }
        let number = self.all.len();
        if number >= NAMES_MAX {
            return Err(format!("there are more than {NAMES_MAX} players"));
        }
        let key = key(name);
        // The first spelling stays, so that a file that is imported again has the same players.
        let name = with_plain_spaces(name);
        let first = *self.caseless.entry(key.to_lowercase()).or_insert(number);
        if first != number && number - self.caseless.len() < CASE_NOTES_MAX {
            let other = &self.all[first];
            output::note(&format!(
                "{other:?} and {name:?} differ only in case, and count as two players"
            ));
        }
        self.numbers.insert(key, number);
        self.all.push(name);
        Ok(number)
    }

    /// The two players of a game, and the half points of the first.
    pub(crate) fn of_two(&mut self, game: &Game) -> Result<([usize; 2], u8), String> {
        let [(first, own), (second, other)] = game.places.as_slice() else {
            return Err("this rating takes games of two players; `ringrift stats rate openskill` takes more".to_owned());
        };
        Ok((
            [self.number(first)?, self.number(second)?],
            u8::from(own <= other) + u8::from(own < other),
        ))
    }
}
