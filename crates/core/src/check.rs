//! The refusal of a spec: the field at fault and its rule.

use alloc::format;
use alloc::string::{String, ToString};
use core::fmt::Display;
use core::ops::RangeInclusive;

/// The first fault of a spec.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{field} {problem}")]
pub struct SpecError {
    /// Path of the field inside the spec, such as `baselines[1].name`, as the HTTP interface spells it.
    pub field: String,
    /// The rule that it breaks, with the refused value.
    pub problem: String,
}

pub(crate) type Checked = Result<(), SpecError>;

/// Whether a name has only letters, digits, `_` and `-`.
pub(crate) fn is_plain_file_name(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-".contains(&it))
}

pub(crate) fn within<T: PartialOrd + Display>(
    field: &str,
    value: T,
    range: RangeInclusive<T>,
) -> Checked {
    refuse_if(!range.contains(&value), field, || {
        let (low, high) = (range.start(), range.end());
        format!("must be {low} to {high}, but is {value}")
    })
}

pub(crate) fn at_most(field: &str, noun: &str, value: usize, most: usize) -> Checked {
    refuse_if(value > most, field, || format!("must have at most {most} {noun}, but has {value}"))
}

pub(crate) fn refuse_if(faulty: bool, field: &str, problem: impl FnOnce() -> String) -> Checked {
    if faulty { Err(fault(field, problem())) } else { Ok(()) }
}

pub(crate) fn fault(field: &str, problem: String) -> SpecError {
    SpecError { field: field.to_string(), problem }
}

/// A refused text, cut to a length that fits a message.
pub(crate) fn quoted(text: &str) -> String {
    const SHOWN_MAX: usize = 64;
    format!("{:?}", text.chars().take(SHOWN_MAX).collect::<String>())
}
