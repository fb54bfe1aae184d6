//! A table of parameters: a Job runs one task for each row.
//!
//! With the names `lr` and `batch` and the row `0.1`, `64`, the argument `--lr={lr}` becomes `--lr=0.1`.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::check::{Checked, at_most, refuse_if};
use crate::job::blobs::StoredRows;
use crate::limits;
use crate::program::placeholder::{Braces, Piece};

/// Names and rows; a Job without parameters has none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Parameters {
    /// The names, each once.
    pub names: Vec<String>,
    /// Row i belongs to task i, and has a value for each name.
    pub rows: Arc<[Vec<String>]>,
    /// How the Job's placeholders are read.
    #[serde(default, skip_serializing_if = "Braces::is_plain")]
    pub braces: Braces,
    /// Takes the place of `rows` for a large table.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stored: Option<Arc<StoredRows>>,
}

impl Parameters {
    /// Whether the Job has none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.stored.is_none()
    }

    /// The number of rows.
    #[must_use]
    pub fn count(&self) -> usize {
        self.stored.as_ref().map_or(self.rows.len(), |stored| stored.count() as usize)
    }

    /// The names with the values of one task; none if the rows are stored.
    pub fn row(&self, index: u32) -> impl Iterator<Item = (&str, &str)> {
        let row = usize::try_from(index).ok().and_then(|index| self.rows.get(index));
        let values = row.into_iter().flatten().map(String::as_str);
        self.names.iter().map(String::as_str).zip(values)
    }

    /// Replaces the placeholders in a text with the values of one task.
    #[must_use]
    pub fn fill(&self, index: u32, text: &str) -> String {
        let Some(row) = self.rows.get(index as usize) else { return text.to_string() };
        self.braces.fill(text, &self.names, |at| row.get(at).map_or("", String::as_str))
    }

    /// Chooses the rule for a new Job with these texts. Replicas do not repeat this: their logs may hold Jobs that it refuses.
    ///
    /// # Errors
    /// If a placeholder is unknown while a parameter is unused, which suggests a typing error.
    pub fn bind<'a>(
        &mut self,
        persistent: bool,
        texts: impl Iterator<Item = &'a String> + Clone,
    ) -> Checked {
        let names = &self.names;
        // Validation refuses such sizes, and reading them would be slow.
        let is_too_large = names.len() > limits::TASK_WORDS_MAX
            || texts.clone().map(String::len).sum::<usize>() > limits::PAYLOAD_BYTES_MAX;
        if names.is_empty() || is_too_large {
            return Ok(());
        }
        self.braces = Braces::needed(names, texts.clone());
        let pieces: Vec<_> = texts.flat_map(|text| Braces::Escaping.pieces(text, names)).collect();
        let unknown = pieces.iter().find(|piece| matches!(piece, Piece::Unknown(_)));
        let unused =
            names.iter().enumerate().find(|(at, _)| !pieces.contains(&Piece::Parameter(*at)));
        let (Some(Piece::Unknown(unknown)), Some((_, unused))) = (unknown, unused) else {
            return Ok(());
        };
        // A persistent program gets all parameters with each task.
        refuse_if(!persistent, "each", || {
            format!(
                "has no parameter {unknown}, and {{{unused}}} is unused; correct the name, or write {{{unknown}}} for the literal text"
            )
        })
    }

    /// Checks the table of a Job with this number of tasks and these texts. A persistent program is started once, so its
    /// command is the same for all tasks, and it gets the values with each task.
    pub(crate) fn check<'a>(
        &self,
        tasks: u32,
        persistent: bool,
        texts: impl Iterator<Item = &'a String>,
    ) -> Checked {
        let Self { names, rows, braces, stored } = self;
        if self.is_empty() && names.is_empty() {
            return Ok(());
        }
        stored.iter().try_for_each(|stored| stored.check())?;
        refuse_if(self.count() as u64 != u64::from(tasks), "completions", || {
            format!("must be {}, one for each entry of `each`, but is {tasks}", self.count())
        })?;
        at_most("each", "names", names.len(), limits::TASK_WORDS_MAX)?;
        let is_whole = |row: &Vec<String>| row.len() == names.len();
        refuse_if(!rows.iter().all(is_whole), "each", || {
            "must have all names in each entry".to_string()
        })?;
        let values = || rows.iter().flatten();
        refuse_if(values().any(|value| value.contains('\0')), "each", || {
            "must not have a zero byte (NUL)".to_string()
        })?;
        let bytes = names.iter().chain(values()).map(String::len).sum();
        at_most("each", "bytes", bytes, limits::PARAMETERS_BYTES_MAX)?;
        let mut uses = vec![0_usize; names.len()];
        let mut plain = 0;
        for text in texts {
            plain += text.len();
            let pieces: Vec<_> = braces.pieces(text, names).collect();
            for (at, (uses, name)) in uses.iter_mut().zip(names).enumerate() {
                *uses += match braces {
                    // Older replicas count this way, which differs for a name with braces.
                    Braces::Plain => text.matches(&format!("{{{name}}}")).count(),
                    Braces::Escaping => {
                        pieces.iter().filter(|it| **it == Piece::Parameter(at)).count()
                    }
                };
            }
        }
        let used = uses.iter().zip(names).find(|(uses, _)| **uses > 0);
        refuse_if(!persistent && used.is_none(), "each", || {
            let first = names.first().map_or("", String::as_str);
            format!("is not used; write {{{first}}} in an argument or a variable")
        })?;
        if let Some((_, name)) = used {
            refuse_if(persistent, "each", || {
                format!(
                    "has {name}, which the command of a persistent program cannot have; it reads the value from each task"
                )
            })?;
        }
        // A short value that is used often can make a long command.
        let filled = |row: &Vec<String>| {
            let values =
                row.iter().zip(&uses).map(|(value, uses)| value.len().saturating_mul(*uses));
            values.fold(plain, usize::saturating_add)
        };
        let longest = rows.iter().map(filled).max().unwrap_or(0);
        at_most("each", "bytes in the command of one task", longest, limits::PAYLOAD_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parameters() -> Parameters {
        let text = |words: &[&str]| words.iter().map(ToString::to_string).collect::<Vec<_>>();
        Parameters {
            names: text(&["lr", "tag"]),
            rows: [text(&["0.1", "{lr}"]), text(&["1", ""])].into(),
            braces: Braces::Plain,
            stored: None,
        }
    }

    #[test]
    fn an_unknown_placeholder_is_refused_only_beside_an_unused_parameter() {
        let bind =
            |text: &str, persistent| parameters().bind(persistent, [text.to_string()].iter());
        for good in ["{lr} {tag} {print}", "{lr} ${HOME} {{print}} {} x{3} {a..z} {\"a\": 1}"] {
            assert!(bind(good, false).is_ok(), "{good}");
        }
        for typo in ["{tga}", "{model.tag}", "{tag:03d}"] {
            let problem = bind(&format!("{{lr}} {typo}"), false).unwrap_err().problem;
            assert!(problem.contains(typo) && problem.contains("{tag} is unused"), "{problem}");
            assert!(bind(typo, true).is_ok());
        }
    }

    #[test]
    fn names_in_braces_become_values_and_other_braces_stay() {
        let parameters = parameters();
        for (text, first, second) in [
            ("--lr={lr}", "--lr=0.1", "--lr=1"),
            ("{tag}{lr}", "{lr}0.1", "1"),
            ("{\"lr\": {lr}, {", "{\"lr\": 0.1, {", "{\"lr\": 1, {"),
            ("{batch} {}", "{batch} {}", "{batch} {}"),
        ] {
            assert_eq!(parameters.fill(0, text), first);
            assert_eq!(parameters.fill(1, text), second);
        }
        assert_eq!(parameters.fill(2, "{lr}"), "{lr}", "there is no such task");
    }

    #[test]
    fn a_table_that_does_not_fit_its_job_is_refused() {
        let used = ["{lr}".to_string()];
        let check = |parameters: &Parameters, tasks, texts: &[String]| {
            parameters.check(tasks, false, texts.iter()).map_err(|error| error.field)
        };
        let persistent = |texts: &[String]| parameters().check(2, true, texts.iter()).is_ok();
        assert!(persistent(&["python3".to_string()]) && !persistent(&used));
        assert_eq!(check(&parameters(), 2, &used), Ok(()));
        assert_eq!(check(&Parameters::default(), 7, &[]), Ok(()));
        assert_eq!(check(&parameters(), 3, &used).unwrap_err(), "completions");
        assert_eq!(check(&parameters(), 2, &[]).unwrap_err(), "each", "no argument uses it");
        let short = Parameters { rows: [vec![String::new()]].into(), ..parameters() };
        assert_eq!(check(&short, 1, &used).unwrap_err(), "each");
        let often = ["{lr}".repeat(limits::PAYLOAD_BYTES_MAX / 3)];
        assert_eq!(
            check(&parameters(), 2, &often).unwrap_err(),
            "each",
            "a command would be too long"
        );
        let row = || vec!["x".repeat(1_024), String::new()];
        let long = Parameters { rows: (0..512).map(|_| row()).collect(), ..parameters() };
        assert_eq!(check(&long, 512, &used).unwrap_err(), "each");
    }
}
