//! Reads the input of a case.

use ringrift_stats::{Sprt, SprtModel, Test};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// A field that the case must have.
pub(crate) fn field<T: DeserializeOwned>(input: &Value, name: &str) -> T {
    T::deserialize(&input[name]).unwrap_or_else(|error| panic!("{name} of {input}: {error}"))
}

pub(crate) fn number(input: &Value, name: &str) -> f64 {
    field(input, name)
}

/// Fails if the case has a setting with another value than the only one that the product has.
pub(crate) fn expect_only(input: &Value, name: &str, ours: impl Into<Value>) {
    let ours = ours.into();
    assert!(
        input.get(name).is_none_or(|theirs| *theirs == ours),
        "{name} of {input} is not {ours}"
    );
}

/// The hypotheses: `"elo0"` and `"elo1"`, `"nelo0"` and `"nelo1"`, or `"nelo": [low, high]`.
pub(crate) fn hypotheses(input: &Value) -> [f64; 2] {
    [0, 1].map(|side| {
        let names = [format!("elo{side}"), format!("nelo{side}")];
        names
            .iter()
            .find_map(|name| input[name].as_f64())
            .unwrap_or_else(|| field::<[f64; 2]>(input, "nelo")[side])
    })
}

pub(crate) fn model(input: &Value) -> SprtModel {
    match input["model"].as_str() {
        Some("normalized") | None => SprtModel::Normalized,
        Some("logistic") => SprtModel::Logistic,
        Some(other) => panic!("the model {other} is unknown"),
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the cases have bounds of a few Elo")]
pub(crate) fn sprt(input: &Value) -> Sprt {
    let [elo0_milli, elo1_milli] = hypotheses(input).map(|elo| (elo * 1e3).round() as i32);
    let ppm = |name: &str| (number(input, name) * 1e6).round() as u32;
    let alpha_ppm = ppm("alpha");
    let beta_ppm = ppm("beta");
    Sprt { model: model(input), elo0_milli, elo1_milli, alpha_ppm, beta_ppm }
}

pub(crate) fn test(input: &Value) -> Test {
    Test::new(&sprt(input), 1).unwrap()
}

/// The same text for all values that differ only in the order of their lists.
pub(crate) fn without_order(value: &Value) -> String {
    let Some(items) = value.as_array() else { return value.to_string() };
    let mut texts: Vec<String> = items.iter().map(without_order).collect();
    texts.sort();
    format!("[{}]", texts.join(","))
}
