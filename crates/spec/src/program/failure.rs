//! Kinds of failed attempts, so that a task can say after which of them it is tried again.
//!
//! Example: a program exits with 75 when its license server is busy, and with 2 when its settings are wrong. With
//! `exit:75` in its list it is tried again after the first, and not after the second.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// How an attempt failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum FailureKind {
    /// The program exited with this code, or with any but 0.
    Exit(Option<u8>),
    /// This signal ended the program, or any signal.
    Signal(Option<u8>),
    /// It used more memory than it had reserved, or had too many processes.
    Memory,
    /// It took too long.
    Timeout,
    /// It could not be started.
    Start,
}

impl FailureKind {
    /// Whether a failure of kind `other` is meant too. `exit` means `exit:2` too.
    #[must_use]
    pub fn covers(self, other: Self) -> bool {
        match (self, other) {
            (Self::Exit(None), Self::Exit(_)) | (Self::Signal(None), Self::Signal(_)) => true,
            (one, other) => one == other,
        }
    }
}

/// Whether a task is tried again after this failure, if it has attempts left. Without a list all failures count, but a
/// program that cannot be started now will not start a second later.
#[must_use]
pub fn is_retried(retry_on: &BTreeSet<FailureKind>, failure: FailureKind) -> bool {
    if retry_on.is_empty() {
        return failure != FailureKind::Start;
    }
    retry_on.iter().any(|kind| kind.covers(failure))
}

impl fmt::Display for FailureKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exit(None) => f.write_str("exit"),
            Self::Exit(Some(code)) => write!(f, "exit:{code}"),
            Self::Signal(None) => f.write_str("signal"),
            Self::Signal(Some(number)) => write!(f, "signal:{number}"),
            Self::Memory => f.write_str("memory"),
            Self::Timeout => f.write_str("timeout"),
            Self::Start => f.write_str("start"),
        }
    }
}

impl FromStr for FailureKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (kind, number) = match text.split_once(':') {
            Some((kind, number)) => (kind, Some(number.parse::<u8>())),
            None => (text, None),
        };
        match (kind, number) {
            ("exit", None) => Ok(Self::Exit(None)),
            ("exit", Some(Ok(code @ 1..))) => Ok(Self::Exit(Some(code))),
            ("signal", None) => Ok(Self::Signal(None)),
            ("signal", Some(Ok(number @ 1..=64))) => Ok(Self::Signal(Some(number))),
            ("memory", None) => Ok(Self::Memory),
            ("timeout", None) => Ok(Self::Timeout),
            ("start", None) => Ok(Self::Start),
            _ => Err(format!(
                "must be exit, exit:CODE, signal, signal:NUMBER, memory, timeout or start, not {}",
                crate::check::quoted(text)
            )),
        }
    }
}

impl From<FailureKind> for String {
    fn from(kind: FailureKind) -> Self {
        kind.to_string()
    }
}

impl TryFrom<String> for FailureKind {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_is_written_as_it_is_read() {
        for text in ["exit", "exit:75", "signal", "signal:9", "memory", "timeout", "start"] {
            assert_eq!(text.parse::<FailureKind>().map(String::from), Ok(text.to_string()));
        }
        for text in ["", "exit:0", "exit:256", "exit:", "signal:65", "memory:1", "Exit", "oom"] {
            assert!(text.parse::<FailureKind>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn a_kind_without_a_number_covers_all_numbers() {
        let kind = |text: &str| text.parse::<FailureKind>().expect("a kind");
        assert!(kind("exit").covers(kind("exit:2")));
        assert!(kind("exit:2").covers(kind("exit:2")));
        assert!(!kind("exit:2").covers(kind("exit:3")));
        assert!(!kind("signal").covers(kind("exit:2")));
    }

    #[test]
    fn a_list_says_what_is_tried_again() {
        let rules = BTreeSet::from([FailureKind::Exit(Some(75)), FailureKind::Start]);
        let retried =
            |failure| [is_retried(&BTreeSet::new(), failure), is_retried(&rules, failure)];
        assert_eq!(retried(FailureKind::Exit(Some(75))), [true, true]);
        assert_eq!(retried(FailureKind::Timeout), [true, false]);
        assert_eq!(retried(FailureKind::Start), [false, true]);
    }
}
