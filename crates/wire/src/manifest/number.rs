//! Quantities and decimals as people write them in a resource: `500m`, `1.5Gi`, `"2.5"`. No float comes between.

use serde_json::Value;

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

/// A text without its quotes, or a number as it is written.
pub(super) fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// A decimal number times ten to the power of `decimals`: `-2.5` with 3 is -2,500. `None` if it has more decimals.
#[must_use]
pub fn scaled(text: &str, decimals: usize) -> Option<i64> {
    let (whole, part) = text.split_once('.').unwrap_or((text, ""));
    let is_number = whole.ends_with(|it: char| it.is_ascii_digit()) && part.len() <= decimals;
    format!("{whole}{part:0<decimals$}").parse().ok().filter(|_| is_number)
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
    use serde_json::json;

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
