//! The order of the values in a column.

use std::cmp::Ordering;

use ringrift_wire::exact::ExactJson;

use crate::figures::shortened;

/// Characters of a text that decide its place. The keys of all tasks are in memory at once.
const KEY_CHARS_MAX: usize = 256;

pub(super) enum SortKey {
    /// With an integer's distance from the float, which tells 64-bit seeds apart.
    Number(f64, f64),
    Text(Box<str>),
    Missing,
}

impl SortKey {
    /// A string such as the parameter `0.10` counts as a number.
    pub(super) fn of(value: Option<&ExactJson>) -> Self {
        let text = value.map(ExactJson::text).unwrap_or_default();
        match text.parse::<f64>() {
            Ok(number) if !number.is_nan() => {
                #[expect(clippy::cast_possible_truncation, reason = "the text fits an i128")]
                let rest = text.parse::<i128>().map_or(0, |exact| exact - number as i128);
                Self::Number(number, rest as f64)
            }
            _ if text.is_empty() => Self::Missing,
            _ => Self::Text(shortened(&text, KEY_CHARS_MAX).into()),
        }
    }

    /// Numbers come first and missing values last in both directions, so a `NaN` never tops a ranking.
    pub(super) fn compare(&self, other: &Self, is_descending: bool) -> Ordering {
        let ascending = match (self, other) {
            (Self::Number(a, a_rest), Self::Number(b, b_rest)) => {
                a.total_cmp(b).then(a_rest.total_cmp(b_rest))
            }
            (Self::Text(a), Self::Text(b)) => a.cmp(b),
            (Self::Missing, Self::Missing) => Ordering::Equal,
            (Self::Number(..), _) | (_, Self::Missing) => return Ordering::Less,
            (_, Self::Number(..)) | (Self::Missing, _) => return Ordering::Greater,
        };
        if is_descending { ascending.reverse() } else { ascending }
    }
}
