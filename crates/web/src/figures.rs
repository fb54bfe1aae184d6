//! Numbers, times and amounts as people read them.

use std::time::{Duration, UNIX_EPOCH};

const MINUTE: u64 = 60;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;
/// Enough to rank losses and accuracies.
pub(crate) const SIGNIFICANT_DIGITS: usize = 5;

pub(crate) fn capitalized(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// Splits a text at its backticks. The parts between them are code, and come with `true`. A text with an odd number of
/// backticks stays whole.
pub(crate) fn spans(text: &str) -> impl Iterator<Item = (bool, &str)> {
    let is_paired = text.matches('`').count().is_multiple_of(2);
    [false, true].into_iter().cycle().zip(text.split(move |it| is_paired && it == '`'))
}

/// A number with a comma before each group of three digits: `12,480`.
pub(crate) fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() * 4 / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A number with its noun: `1 task`, `12,480 tasks`.
pub(crate) fn amount(number: u64, noun: &str) -> String {
    let plural = if number == 1 { "" } else { "s" };
    format!("{} {noun}{plural}", count(number))
}

/// A number with its sign: `+13`, `−9`, and `0` if nothing is left of it after rounding.
pub(crate) fn signed(number: f64, digits: usize) -> String {
    if digits == 0 && number.abs() >= 999.5 {
        return format!(
            "{}{}",
            if number < 0.0 { "−" } else { "+" },
            count(whole(number.abs() + 0.5))
        );
    }
    let text = format!("{number:+.digits$}");
    if text.contains(|c: char| ('1'..='9').contains(&c)) {
        text.replace('-', "−")
    } else {
        text.replace(['+', '-'], "")
    }
}

/// A JSON fraction in [`SIGNIFICANT_DIGITS`]: `0.99827`, `1.2346e-7`. Whole digits are kept. `None` if that is no shorter, and
/// for integers, which may be seeds or ids.
pub(crate) fn rounded(json: &str) -> Option<String> {
    let number = json.parse::<f64>().ok().filter(|it| it.is_normal() && json.contains('.'))?;
    let decimals = SIGNIFICANT_DIGITS - 1;
    let scientific = format!("{number:.decimals$e}");
    let short = match scientific.split_once('e')?.1.parse::<isize>().ok()? {
        exponent @ -4..15 => format!("{number:.*}", decimals.saturating_add_signed(-exponent)),
        _ => scientific,
    };
    (short.len() < json.len()).then_some(short)
}

/// A chance: `84 %`, `99.2 %`, `> 99.9 %`.
pub(crate) fn chance(share: f64) -> String {
    match share {
        0.999.. => "> 99.9 %".to_owned(),
        0.99.. => format!("{:.1} %", share * 100.0),
        _ => format!("{:.0} %", share * 100.0),
    }
}

/// Thousandths as whole units: `2`, `0.5`.
pub(crate) fn thousandths(milli: u64) -> String {
    if milli.is_multiple_of(1_000) {
        count(milli / 1_000)
    } else {
        format!("{:.1}", milli as f64 / 1_000.0)
    }
}

/// The confidence interval of an estimate in Elo, whose ends may be open: `−9 to +35`, `at least +120`.
pub(crate) fn interval(elo: Option<f64>, lower: Option<f64>, upper: Option<f64>) -> String {
    match (lower, upper) {
        (Some(lower), Some(upper)) => format!("{} to {}", signed(lower, 0), signed(upper, 0)),
        (Some(lower), None) => format!("at least {}", signed(lower, 0)),
        (None, Some(upper)) => format!("at most {}", signed(upper, 0)),
        (None, None) if elo.is_some() => "no bounds yet".to_owned(),
        (None, None) => String::new(),
    }
}

/// The text, or a dash for a value that does not exist.
pub(crate) fn or_dash(text: Option<String>) -> String {
    text.unwrap_or_else(|| "–".to_owned())
}

/// The words of a command as a shell takes them.
pub(crate) fn command_line(words: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let words = Vec::from_iter(words);
    shlex::Quoter::new().allow_nul(true).join(words.iter().map(AsRef::as_ref)).unwrap_or_default()
}

/// The first characters of a text.
pub(crate) fn shortened(text: &str, most: usize) -> String {
    match text.char_indices().nth(most) {
        Some((at, _)) => format!("{}…", text.get(..at).unwrap_or_default()),
        None => text.to_owned(),
    }
}

/// The day and the time in UTC: `2026-12-20 14:03:22`.
pub(crate) fn date(at: f64) -> String {
    let time = UNIX_EPOCH + Duration::from_secs(whole(at).min(u32::MAX.into()));
    humantime::format_rfc3339_seconds(time).to_string().replace('T', " ").replace('Z', "")
}

/// A part of something as a length in an SVG: `47.1%`. Never less than nothing, nor more than all.
pub(crate) fn percent(part: f64) -> String {
    let part = if part.is_finite() { part.clamp(0.0, 1.0) } else { 0.0 };
    format!("{:.1}%", part * 100.0)
}

/// The part that `done` is of `total`.
pub(crate) fn part(done: u64, total: u64) -> f64 {
    if total == 0 { 0.0 } else { done as f64 / total as f64 }
}

/// How long something took or is ago: `42 s`, `5 min`, `3 h`, `2 days`.
pub(crate) fn span(seconds: f64) -> String {
    match whole(seconds) {
        seconds @ 0..MINUTE => format!("{seconds} s"),
        seconds @ MINUTE..HOUR => format!("{} min", seconds / MINUTE),
        seconds @ HOUR..DAY => format!("{} h", seconds / HOUR),
        seconds => amount(seconds / DAY, "day"),
    }
}

/// A size such as `1.5 GiB`.
pub(crate) fn bytes(size: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(bits, _)| size >> bits > 0) {
        Some((bits, unit)) => format!("{:.1} {unit}", size as f64 / (1_u64 << bits) as f64),
        None => amount(size, "byte"),
    }
}

/// How long a task took, with tenths if it was short: `4.9 s`. The command line shows the same.
pub(crate) fn took(seconds: f64) -> String {
    if (0.0..9.95).contains(&seconds) { format!("{seconds:.1} s") } else { span(seconds) }
}

/// The time of day in UTC: `14:03:22`. `at` is in Unix seconds.
pub(crate) fn clock(at: f64) -> String {
    let second = whole(at) % DAY;
    format!("{:02}:{:02}:{:02}", second / HOUR, second % HOUR / MINUTE, second % MINUTE)
}

/// The time of an event: `13:21` within the last day, else `3 days ago`. Both times are in Unix seconds.
pub(crate) fn moment(at: f64, now: f64) -> String {
    let ago = now - at;
    if ago < DAY as f64 {
        clock(at).chars().take("13:21".len()).collect()
    } else {
        format!("{} ago", span(ago))
    }
}

fn whole(seconds: f64) -> u64 {
    Duration::try_from_secs_f64(seconds).unwrap_or_default().as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_easy_to_read() {
        assert_eq!(
            [0, 999, 1_000, 12_480, 1_234_567].map(count),
            ["0", "999", "1,000", "12,480", "1,234,567"]
        );
        assert_eq!(
            (amount(1, "task"), amount(0, "task")),
            ("1 task".to_owned(), "0 tasks".to_owned())
        );
        assert_eq!(
            [13.4, -9.2, -0.2, -1_724.6].map(|it| signed(it, 0)),
            ["+13", "−9", "0", "−1,725"]
        );
        assert_eq!([1.654, -0.001].map(|it| signed(it, 2)), ["+1.65", "0.00"]);
        assert_eq!([0.471, -1.0, 7.0, f64::NAN].map(percent), ["47.1%", "0.0%", "100.0%", "0.0%"]);
    }

    #[test]
    fn only_long_fractions_are_rounded() {
        for (json, short) in [
            ("0.998271482491084", "0.99827"),
            ("-0.00012345678", "-0.00012346"),
            ("1.23456789e-07", "1.2346e-7"),
            ("9.9999999", "10.000"),
            ("1766239402.123", "1766239402"),
        ] {
            assert_eq!(rounded(json).as_deref(), Some(short));
        }
        for json in ["0.1", "3.10", "1e-05", "18446744073709551615", "1.5e-999", "\"0.12345678\""] {
            assert_eq!(rounded(json), None, "{json}");
        }
    }

    #[test]
    fn times_are_short() {
        assert_eq!(
            [-1.0, 42.9, 300.0, 9_000.0, 90_000.0].map(span),
            ["0 s", "42 s", "5 min", "2 h", "1 day"]
        );
        assert_eq!([0.04, 4.98, 42.9].map(took), ["0.0 s", "5.0 s", "42 s"]);
        let now = 1_766_239_402.0;
        assert_eq!(clock(now), "14:03:22");
        assert_eq!(moment(now - 2_520.0, now), "13:21");
        assert_eq!(moment(now - 200_000.0, now), "2 days ago");
    }
}
