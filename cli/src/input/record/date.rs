//! Dates as people and spreadsheets write them, if they can be read in only one way.

use std::time::SystemTime;

const SECONDS_PER_DAY: u64 = 86_400;
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];
/// The letters that tell the months apart.
const MONTH_LETTERS_MIN: usize = 3;

/// Why a text gives no day.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoDay {
    /// Its day and its month may be in either order.
    Ambiguous,
    /// It is no date from 1970 on.
    Invalid,
}

/// The days from 1970 to a date such as `2026/01/02`, `02.01.2026` or `2 Jan 2026`. A time may follow.
pub(super) fn day(text: &str) -> Result<u32, NoDay> {
    let [year, month, day] = parts(text)?;
    let moment = humantime::parse_rfc3339(&format!("{year}-{month:02}-{day:02}T00:00:00Z")).ok();
    let since = moment.and_then(|moment| moment.duration_since(SystemTime::UNIX_EPOCH).ok());
    let days = since.and_then(|since| u32::try_from(since.as_secs() / SECONDS_PER_DAY).ok());
    days.ok_or(NoDay::Invalid)
}

/// The year, the month and the day.
fn parts(text: &str) -> Result<[u32; 3], NoDay> {
    let mut words = text.split(['-', '/', '.', ',', ' ']).filter(|word| !word.is_empty());
    let (Some(first), Some(second), Some(third)) = (words.next(), words.next(), words.next())
    else {
        return Err(NoDay::Invalid);
    };
    let third = third.split('T').next().unwrap_or(third);
    let number = |word: &str| word.parse::<u32>().map_err(|_cause| NoDay::Invalid);
    if first.len() == "2026".len() && month_named(first).is_none() {
        let month = month_named(second).map_or_else(|| number(second), Ok)?;
        return Ok([number(first)?, month, number(third)?]);
    }
    if third.len() != "2026".len() {
        return Err(NoDay::Invalid);
    }
    let year = number(third)?;
    if let Some(month) = month_named(first) {
        return Ok([year, month, number(second)?]);
    }
    if let Some(month) = month_named(second) {
        return Ok([year, month, number(first)?]);
    }
    let one = number(first)?;
    let other = number(second)?;
    // Wherever dates have dots, the day comes first.
    let has_dots = text.starts_with(&format!("{first}."));
    if has_dots || one > 12 || one == other {
        Ok([year, other, one])
    } else if other > 12 {
        Ok([year, one, other])
    } else {
        Err(NoDay::Ambiguous)
    }
}

fn month_named(word: &str) -> Option<u32> {
    let word = word.to_ascii_lowercase();
    let is_named = |name: &str| word.len() >= MONTH_LETTERS_MIN && name.starts_with(&word);
    (1..).zip(MONTHS).find(|(_, name)| is_named(name)).map(|(month, _)| month)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_read_if_it_has_one_meaning() {
        let second_of_january = [
            "2026-01-02",
            "2026/01/02",
            "2026.1.2",
            "2026-01-02T10:00:00Z",
            "2026/1/2 9:30",
            "02.01.2026",
            "2. 1. 2026",
            "2 Jan 2026",
            "02-JAN-2026",
            "January 2, 2026",
            "2026-Jan-02",
        ];
        for text in second_of_january {
            assert_eq!(day(text), Ok(20_455), "{text}");
        }
        for text in ["13/01/2026", "1/13/2026 5:00 PM", "13-01-2026"] {
            assert_eq!(day(text), Ok(20_466), "{text}");
        }
        assert_eq!(day("1/1/2026"), Ok(20_454));
        assert_eq!(day("June 2, 2026"), day("2 JUN 2026"));
        for text in ["02/01/2026", "2-1-2026"] {
            assert_eq!(day(text), Err(NoDay::Ambiguous), "{text}");
        }
        for text in ["2026-02-30", "1.13.2026", "02.01.26", "2026.??.??", "1969-12-31", "2 Ju 2026"]
        {
            assert_eq!(day(text), Err(NoDay::Invalid), "{text}");
        }
    }
}
