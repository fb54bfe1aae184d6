//! Quantities and decimals as people write them in a resource: `500m`, `1.5Gi`, `"2.5"`.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Converted, ManifestError};

/// The suffixes of quantities, each with its factor.
const SUFFIXES: [(&str, u128); 9] = [
    ("Ki", 1 << 10),
    ("Mi", 1 << 20),
    ("Gi", 1 << 30),
    ("Ti", 1 << 40),
    ("k", 1_000),
    ("M", 1_000_000),
    ("G", 1_000_000_000),
    ("T", 1_000_000_000_000),
    ("", 1),
];

/// A quantity: a whole number, or a text such as `500m` or `2Gi`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Amount {
    /// A whole number.
    Whole(i64),
    /// A number with a fraction or a suffix.
    Text(String),
}

impl Amount {
    pub(crate) fn from_decimal(number: f64) -> Self {
        let text = number.to_string();
        text.parse().map_or(Self::Text(text), Self::Whole)
    }

    /// CPUs or GPUs.
    pub(crate) fn devices(self, field: &str) -> Converted<f64> {
        let milli = read(field, &json!(self), "a quantity such as 2 or 500m", milli)?;
        Ok(f64::from(milli) / 1_000.0)
    }

    pub(crate) fn mebibytes(self, field: &str) -> Converted<u32> {
        read(field, &json!(self), "a quantity such as 512Mi or 4Gi", mebibytes)
    }

    pub(crate) fn thousandths(self, field: &str) -> Converted<i32> {
        read(field, &json!(self), "a small number with at most three decimals", |it| {
            scaled(&text(it), 3)?.try_into().ok()
        })
    }

    /// A price or a limit.
    ///
    /// # Errors
    /// If it is no finite number.
    pub fn decimal(self, field: &str) -> Converted<f64> {
        read(field, &json!(self), "a number such as 2 or \"0.5\"", |it| {
            text(it).parse::<f64>().ok().filter(|number| number.is_finite())
        })
    }
}

pub(crate) fn millionths(field: &str, percentage: &str) -> Converted<u32> {
    read(field, &json!(percentage), "a percentage such as 5%", |it| {
        scaled(it.as_str()?.strip_suffix('%')?, 4)?.try_into().ok()
    })
}

fn read<T>(
    field: &str,
    given: &Value,
    expected: &str,
    parse: fn(&Value) -> Option<T>,
) -> Converted<T> {
    parse(given).ok_or_else(|| ManifestError::new(field, format!("is {given}, not {expected}")))
}

/// For seconds that have 64 bits in HTTP. The largest value is out of bounds in both forms.
pub(crate) fn saturated(seconds: u64) -> u32 {
    seconds.try_into().unwrap_or(u32::MAX)
}

/// A text without its quotes, or a number as it is written.
fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A decimal number times ten to the power of `decimals`: `-2.5` with 3 is -2,500. `None` if it has more decimals.
#[must_use]
pub fn scaled(text: &str, decimals: usize) -> Option<i64> {
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    let is_number =
        whole.ends_with(|letter: char| letter.is_ascii_digit()) && part.len() <= decimals;
    if !is_number {
        return None;
    }
    format!("{whole}{part:0<decimals$}").parse().ok()
}

fn thousandths(quantity: &Value) -> Option<u128> {
    let text = text(quantity);
    if let Some(milli) = text.strip_suffix('m') {
        return milli.parse().ok();
    }
    let (number, factor) =
        SUFFIXES.iter().find_map(|(suffix, factor)| Some((text.strip_suffix(suffix)?, factor)))?;
    u128::try_from(scaled(number, 3)?).ok()?.checked_mul(*factor)
}

/// A quantity in thousandths; `None` if it is none, or too large.
#[must_use]
pub fn milli(quantity: &Value) -> Option<u32> {
    thousandths(quantity)?.try_into().ok()
}

/// A quantity of bytes in mebibytes, rounded up; `None` if it is none, or too large.
#[must_use]
pub fn mebibytes(quantity: &Value) -> Option<u32> {
    thousandths(quantity)?.div_ceil(1_000 << 20).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read_as_kubernetes_reads_them() {
        let processors = [
            json!(2),
            json!("500m"),
            json!("0.25"),
            json!(1.5),
            json!("-1"),
            json!("1.0001"),
            json!("m"),
            json!(null),
        ];
        assert_eq!(
            processors.map(|it| milli(&it)),
            [Some(2_000), Some(500), Some(250), Some(1_500), None, None, None, None]
        );
        let memory = [
            json!("1.5Gi"),
            json!("1G"),
            json!(1),
            json!("512Mi"),
            json!("4GB"),
            json!("9999999Ti"),
        ];
        assert_eq!(
            memory.map(|it| mebibytes(&it)),
            [Some(1_536), Some(954), Some(1), Some(512), None, None]
        );
        assert_eq!(
            ["-0.5", "30", ".5", "1.-5"].map(|it| scaled(it, 3)),
            [Some(-500), Some(30_000), None, None]
        );
    }
}
