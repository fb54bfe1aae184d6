//! The words of one command: plain ones in order, then `name=value` in any order.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use ringrift_core::time::Span;

pub(crate) struct Words<'a> {
    plain: VecDeque<&'a str>,
    named: BTreeMap<&'a str, &'a str>,
}

impl<'a> Words<'a> {
    pub(crate) fn of(line: &'a str) -> Self {
        let (named, plain): (VecDeque<_>, _) =
            line.split_whitespace().partition(|it| it.contains('='));
        Self { plain, named: named.iter().filter_map(|word| word.split_once('=')).collect() }
    }

    /// The next plain word; `what` it should be stands in the error.
    pub(crate) fn next<T: FromStr<Err: Display>>(&mut self, what: &str) -> Result<T, String> {
        let word = self.plain.pop_front().ok_or_else(|| format!("{what} is missing"))?;
        word.parse().map_err(|error| format!("{word}: {error}"))
    }

    /// Whether the next plain word is this one; then it is taken.
    pub(crate) fn skip(&mut self, word: &str) -> bool {
        self.plain.pop_front_if(|next| *next == word).is_some()
    }

    /// The values of `name=a,b`.
    pub(crate) fn list<T: FromStr<Err: Display>>(&mut self, name: &str) -> Result<Vec<T>, String> {
        let values = self.named.remove(name).into_iter().flat_map(|values| values.split(','));
        values.map(|it| it.parse().map_err(|error| format!("{name}={it}: {error}"))).collect()
    }

    pub(crate) fn get<T: FromStr<Err: Display>>(
        &mut self,
        name: &str,
    ) -> Result<Option<T>, String> {
        let value = self.named.remove(name);
        let read = |it: &str| it.parse().map_err(|error| format!("{name}={it}: {error}"));
        value.map(read).transpose()
    }

    pub(crate) fn span(&mut self, name: &str) -> Result<Option<Span>, String> {
        self.named.remove(name).map(span).transpose()
    }

    /// A number such as 2 or 0.5, in thousandths.
    pub(crate) fn milli(&mut self, name: &str) -> Result<u32, String> {
        let milli = thousandths(self.named.remove(name).unwrap_or("0"));
        milli.ok_or_else(|| format!("{name}= must be a number such as 2 or 0.5"))
    }

    /// Refuses what nobody has taken.
    pub(crate) fn end(self) -> Result<(), String> {
        let rest = self.plain.into_iter().chain(self.named.into_keys());
        rest.map(|word| Err(format!("unknown argument {word:?}"))).next().unwrap_or(Ok(()))
    }
}

pub(crate) fn span(text: &str) -> Result<Span, String> {
    let milli = text.strip_suffix('s').and_then(thousandths);
    milli.map(|milli| Span(milli.into())).ok_or_else(|| format!("{text:?} is no time such as 30s"))
}

fn thousandths(text: &str) -> Option<u32> {
    let whole = Duration::try_from_secs_f64(text.parse().ok()?).ok()?;
    whole.as_millis().try_into().ok()
}
