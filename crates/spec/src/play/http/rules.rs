//! The variant, adjudication and clock scaling of a run. `FromStr` reads the words of fastchess and cutechess.

use std::str::FromStr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::play::rules;
pub use crate::play::rules::{DrawRule, ResignRule};

/// The optional rules of a run's games. All but `log_dialogue` are for chess.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Rules {
    /// The kind of chess.
    pub variant: Variant,
    /// Adjudicates a draw by the engines' scores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub draw: Option<DrawRule>,
    /// Adjudicates a loss by the engines' scores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resign: Option<ResignRule>,
    /// Nodes per second of the run's second engine on the machine that the time limits are meant for. A node on which it
    /// is half as fast doubles them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scale_nps: Option<u64>,
    /// Whether each line to and from the engines goes to the pair's log.
    pub log_dialogue: bool,
    /// Pairs that one process of a UCI engine may play, 1 to 20. By default 1 under a time limit, and 20 otherwise.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub keep_engines: Option<u32>,
    /// Whether the comment on each move has the engine's node count.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub pgn_nodes: bool,
}

/// A kind of chess.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Variant {
    /// Standard chess.
    #[default]
    Standard,
    /// Chess960, also with different back ranks for the two sides.
    Chess960,
}

impl Rules {
    /// Whether none is set.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl From<Rules> for rules::Rules {
    fn from(given: Rules) -> Self {
        let Rules { variant, draw, resign, scale_nps, log_dialogue, keep_engines, pgn_nodes } =
            given;
        let variant = match variant {
            Variant::Standard => rules::Variant::Standard,
            Variant::Chess960 => rules::Variant::Chess960,
        };

        Self { variant, draw, resign, scale_nps, log_dialogue, keep_engines, pgn_nodes }
    }
}

impl From<rules::Rules> for Rules {
    fn from(given: rules::Rules) -> Self {
        let rules::Rules {
            variant,
            draw,
            resign,
            scale_nps,
            log_dialogue,
            keep_engines,
            pgn_nodes,
        } = given;
        let variant = match variant {
            rules::Variant::Standard => Variant::Standard,
            rules::Variant::Chess960 => Variant::Chess960,
        };

        Self { variant, draw, resign, scale_nps, log_dialogue, keep_engines, pgn_nodes }
    }
}

impl FromStr for Variant {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.to_ascii_lowercase().as_str() {
            "standard" => Ok(Self::Standard),
            "chess960" | "fischerandom" => Ok(Self::Chess960),
            _ => Err(format!("the variant must be standard or chess960, but is {text:?}")),
        }
    }
}

impl FromStr for DrawRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut rule = Self { move_number: 0, move_count: 1, score: 0 };
        for (key, value) in settings(text)? {
            match key {
                "movenumber" => rule.move_number = number(key, value)?,
                "movecount" => rule.move_count = number(key, value)?,
                "score" => rule.score = number(key, value)?,
                _ => return Err(format!("{key:?} is not movenumber, movecount or score")),
            }
        }
        Ok(rule)
    }
}

impl FromStr for ResignRule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut rule = Self { move_count: 1, score: 0, two_sided: false };
        for (key, value) in settings(text)? {
            match key {
                "movecount" => rule.move_count = number(key, value)?,
                "score" => rule.score = number(key, value)?,
                "twosided" => {
                    rule.two_sided = value.parse().ok().ok_or("twosided must be true or false")?
                }
                _ => return Err(format!("{key:?} is not movecount, score or twosided")),
            }
        }
        Ok(rule)
    }
}

/// Reads `movecount=3,score=600`, also with blanks between the settings. No score would be a safe default.
fn settings(text: &str) -> Result<Vec<(&str, &str)>, String> {
    let words = text.split([',', ' ']).filter(|word| !word.is_empty());
    let read: Option<Vec<_>> = words.map(|word| word.split_once('=')).collect();
    read.filter(|all| all.iter().any(|(key, _)| *key == "score")).ok_or_else(|| {
        format!("{text:?} must be settings with a score, such as movecount=3,score=600")
    })
}

fn number<T: FromStr>(key: &str, value: &str) -> Result<T, String> {
    value
        .parse()
        .ok()
        .ok_or_else(|| format!("{key} is {value:?}, which is not a whole number or out of range"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjudication_is_read_in_the_words_of_fastchess() {
        let draw = DrawRule { move_number: 34, move_count: 8, score: 20 };
        assert_eq!("movenumber=34 movecount=8, score=20".parse(), Ok(draw));
        let resign = ResignRule { move_count: 1, score: 600, two_sided: true };
        assert_eq!("score=600,twosided=true".parse(), Ok(resign));
        for bad in ["", "movecount=3", "score=-1", "score=1,moves=2", "score=1,twosided"] {
            assert!(bad.parse::<ResignRule>().is_err(), "{bad}");
        }
    }
}
