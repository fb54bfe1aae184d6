//! The refusal of a spec: the field at fault and its rule.

use std::fmt::Display;
use std::ops::RangeInclusive;

/// The first fault of a spec.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} {problem}")]
pub struct SpecError {
    /// Path of the field inside the spec, such as `baselines[1].name`, as the HTTP interface spells it.
    pub field: String,
    /// The rule that it breaks, with the refused value.
    pub problem: String,
}

impl SpecError {
    /// A fault of this field.
    pub fn new(field: impl Into<String>, problem: impl Into<String>) -> Self {
        Self { field: field.into(), problem: problem.into() }
    }

    /// The same fault under another name of its field.
    #[must_use]
    pub fn rename(self, rename: impl FnOnce(&str) -> String) -> Self {
        Self { field: rename(&self.field), ..self }
    }
}

/// The outcome of a check.
pub type Checked = Result<(), SpecError>;

/// Whether a name has only letters, digits, `_` and `-`.
pub(crate) fn is_plain_file_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-".contains(&it))
}

/// Refuses a value outside of its range.
pub fn within<T: PartialOrd + Display>(field: &str, value: T, range: RangeInclusive<T>) -> Checked {
    refuse_if(!range.contains(&value), field, || {
        let low = range.start();
        let high = range.end();
        format!("must be {low} to {high}, but is {value}")
    })
}

/// Refuses too many of something.
pub fn at_most(field: &str, noun: &str, value: usize, most: usize) -> Checked {
    refuse_if(value > most, field, || format!("must have at most {most} {noun}, but has {value}"))
}

/// Refuses a field under a condition.
pub fn refuse_if(faulty: bool, field: &str, problem: impl FnOnce() -> String) -> Checked {
    if faulty { Err(SpecError::new(field, problem())) } else { Ok(()) }
}

/// A refused text, cut to a length that fits a message.
pub(crate) fn quoted(text: &str) -> String {
    const SHOWN_MAX: usize = 64;
    format!("{:?}", text.chars().take(SHOWN_MAX).collect::<String>())
}
