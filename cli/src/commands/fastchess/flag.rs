//! The syntax that fastchess and cutechess-cli share: `-flag value` and `-flag key=value key=value`.

/// A flag with the words up to the next one.
#[derive(Debug, Clone, Copy)]
pub(super) struct PastedFlag<'a> {
    pub(super) name: &'a str,
    pub(super) values: &'a [String],
}

pub(super) fn split(words: &[String]) -> impl Iterator<Item = PastedFlag<'_>> {
    let is_flag = |word: &str| {
        word.strip_prefix('-')
            .is_some_and(|it| it.starts_with(|it: char| it == '-' || it.is_alphabetic()))
    };
    let groups = words.chunk_by(move |_, next| !is_flag(next));
    groups.filter_map(<[String]>::split_first).map(|(name, values)| PastedFlag { name, values })
}

impl<'a> PastedFlag<'a> {
    pub(super) fn value(self) -> Result<&'a str, String> {
        match self.values {
            [value] => Ok(value),
            _ => Err(format!("{} takes one value", self.name)),
        }
    }

    pub(super) fn number(self) -> Result<u32, String> {
        let value = self.value()?;
        value
            .parse()
            .ok()
            .ok_or_else(|| format!("{} takes a whole number, not {value:?}", self.name))
    }

    /// A word without `=` has an empty value.
    pub(super) fn settings(self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.values.iter().map(|word| word.split_once('=').unwrap_or((word, "")))
    }
}

pub(super) fn unsupported(flag: &str, (key, value): (&str, &str)) -> String {
    format!("{flag} {key}{}{value} is not supported", if value.is_empty() { "" } else { "=" })
}
