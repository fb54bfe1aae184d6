//! Placeholders in arguments and environment variables.
//!
//! With `lr` = `25`, the text `{lr} ${lr} {{lr}} {"a":{"b":{lr}}}` becomes `25 ${lr} {lr} {"a":{"b":25}}`.

use serde::{Deserialize, Serialize};

use crate::format::FORMAT_10;

/// How a spec's braces are read. It is stored with the spec, so an upgrade never changes a run's commands.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Braces {
    /// Every `{name}` is replaced, wherever it stands. Formats up to 9 have only this rule.
    #[default]
    Plain,
    /// `${name}` is left to the shell, and `{{name}}` becomes `{name}`.
    Escaping,
}

/// A part of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Piece<'a> {
    /// Literal text.
    Text(&'a str),
    /// The parameter at this position.
    Parameter(usize),
    /// Literal text that looks like a placeholder, such as `{sed}` or `{seed:03d}`.
    Unknown(&'a str),
}

impl Braces {
    /// The rule to store with a new spec. It is `Plain` if both rules read the texts alike, so that a cluster with
    /// older agents accepts the spec.
    pub(crate) fn needed<'a>(
        names: &[String],
        mut texts: impl Iterator<Item = &'a String>,
    ) -> Self {
        let marked = |rule: Self, text: &str| rule.fill(text, names, |_| "\0");
        let is_alike = texts.all(|text| marked(Self::Plain, text) == marked(Self::Escaping, text));
        if is_alike { Self::Plain } else { Self::Escaping }
    }

    /// Whether it is the default.
    pub fn is_plain(&self) -> bool {
        *self == Self::Plain
    }

    /// Replaces each placeholder. `value` gets the position of its name.
    pub fn fill<'a>(
        self,
        text: &'a str,
        names: &'a [String],
        mut value: impl FnMut(usize) -> &'a str,
    ) -> String {
        let filled = self.pieces(text, names).map(|piece| match piece {
            Piece::Text(text) | Piece::Unknown(text) => text,
            Piece::Parameter(at) => value(at),
        });
        filled.collect()
    }

    /// Splits a text.
    pub(crate) fn pieces<'a>(
        self,
        text: &'a str,
        names: &'a [String],
    ) -> impl Iterator<Item = Piece<'a>> {
        let mut at = 0;
        core::iter::from_fn(move || {
            let (before, rest) = text.split_at_checked(at).filter(|(_, rest)| !rest.is_empty())?;
            let (piece, bytes) = match rest.find('{').unwrap_or(rest.len()) {
                0 => self.at_brace(before, rest, names).unwrap_or((Piece::Text("{"), 1)),
                bytes => (Piece::Text(rest.get(..bytes)?), bytes),
            };
            at += bytes;
            Some(piece)
        })
    }

    /// The piece that `rest` begins with, and its length; `None` for an ordinary brace.
    fn at_brace<'a>(
        self,
        before: &str,
        rest: &'a str,
        names: &[String],
    ) -> Option<(Piece<'a>, usize)> {
        let position = |name: &str| names.iter().position(|other| other == name);
        let looks_like_name = |text: &str| {
            let formatted = if text.contains('{') { None } else { text.split_once([':', '!']) };
            is_identifier(text) || formatted.is_some_and(|(name, _)| position(name).is_some())
        };
        let (inner, after) = rest.strip_prefix('{')?.split_once('}')?;
        let bytes = rest.len() - after.len();
        if self == Self::Escaping {
            if after.starts_with('}')
                && let Some(doubled) = inner.strip_prefix('{')
                && (looks_like_name(doubled) || position(doubled).is_some())
            {
                return Some((Piece::Text(rest.get(1..bytes)?), bytes + 1));
            }
            if before.ends_with('$') {
                return None;
            }
        }
        match position(inner) {
            Some(at) => Some((Piece::Parameter(at), bytes)),
            None => looks_like_name(inner).then_some((Piece::Unknown(rest.get(..bytes)?), bytes)),
        }
    }

    pub(crate) const fn format(self) -> u16 {
        match self {
            Self::Plain => 1,
            Self::Escaping => FORMAT_10,
        }
    }
}

/// True for `model.lr`; false for a regular expression's `{3}` and a shell's `{a..z}`.
fn is_identifier(text: &str) -> bool {
    text.starts_with(|first: char| first.is_alphabetic() || first == '_')
        && text.chars().all(|letter| letter.is_alphanumeric() || "_-.".contains(letter))
        && !text.contains("..")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_specs_leave_the_shell_its_braces_and_stored_ones_keep_their_rule() {
        let names = [String::from("lr")];
        for (text, escaping, plain) in [
            ("${lr}", "${lr}", "$25"),
            ("{{lr}} {{print}} ${{lr}}", "{lr} {print} ${lr}", "{25} {{print}} ${25}"),
            ("${HOME}/é{lr}", "${HOME}/é25", "${HOME}/é25"),
            ("${LR:-{lr}}", "${LR:-25}", "${LR:-25}"),
            (r#"{"a":{"b":{lr}}}"#, r#"{"a":{"b":25}}"#, r#"{"a":{"b":25}}"#),
            ("{lr:{lr}} {{lr},1}", "{lr:25} {25,1}", "{lr:25} {25,1}"),
            ("{{.Id}} {{ x }} {{}} {", "{{.Id}} {{ x }} {{}} {", "{{.Id}} {{ x }} {{}} {"),
        ] {
            assert_eq!(Braces::Escaping.fill(text, &names, |_| "25"), escaping);
            assert_eq!(Braces::Plain.fill(text, &names, |_| "25"), plain);
            let needed = Braces::needed(&names, [String::from(text)].iter());
            assert_eq!(needed.is_plain(), escaping == plain, "{text}");
        }
    }
}
