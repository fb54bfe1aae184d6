//! Figures that others have published or that were computed independently, held against the product.
//!
//! The cases lie in `cases/`. `RINGRIFT_CASES` may name one more file of the same form. A case of an unknown kind fails, and so
//! does an expected figure that the product does not have.
#![expect(
    clippy::unwrap_used,
    clippy::unwrap_in_result,
    clippy::panic,
    reason = "a test says what failed by failing"
)]

mod gauntlets;
mod input;
mod ratings;
mod records;
mod schedules;
mod tuning;

use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde_json::{Map, Value, json};

/// Tolerance of a case that names none.
const ABSOLUTE: f64 = 1e-4;
/// Tolerance of a share that a case gives as `about 0.77`.
const ABOUT: f64 = 0.1;
/// Expectations that are no figures of the product. The code of a kind with a `must` asserts it.
const REMARKS: &[&str] = &["formula", "must", "reference_median"];
/// These kinds play thousands of sequential tests, so only `make test-full` runs them.
const SIMULATED: &[&str] = &["sprt_monte_carlo", "property"];

/// Returns the figures of a case under the names that it uses; `None` if the kind belongs to another module.
type Figures = fn(&str, &Value) -> Option<Value>;

const MODULES: [Figures; 5] = [records::of, gauntlets::of, ratings::of, schedules::of, tuning::of];

#[derive(Debug, Deserialize)]
struct File {
    cases: Vec<Case>,
}

#[derive(Debug, Deserialize)]
struct Case {
    id: String,
    kind: String,
    input: Value,
    expect: Map<String, Value>,
    #[serde(default)]
    tolerance: Map<String, Value>,
}

impl Case {
    /// One line for each figure that is wrong or missing.
    fn faults(&self) -> Vec<String> {
        let Some(figures) = MODULES.iter().find_map(|of| of(&self.kind, &self.input)) else {
            return vec![format!("{}: the kind {} is unknown", self.id, self.kind)];
        };
        let wanted: Vec<_> =
            self.expect.iter().filter(|(name, _)| !REMARKS.contains(&name.as_str())).collect();
        if wanted.is_empty() {
            return vec![format!("{}: it expects no figure", self.id)];
        }
        let fault = |(name, wanted): (&String, &Value)| match figures.get(name) {
            Some(got) if self.agrees(name, got, wanted) => None,
            Some(got) => Some(format!("{}: {name} is {got}, not {wanted}", self.id)),
            None => Some(format!("{}: the product has no figure {name}", self.id)),
        };
        wanted.into_iter().filter_map(fault).collect()
    }

    fn agrees(&self, name: &str, got: &Value, wanted: &Value) -> bool {
        match (got, wanted) {
            (Value::Array(got), Value::Array(wanted)) if self.tolerance.contains_key("compare") => {
                let sorted = |items: &[Value]| {
                    let mut texts: Vec<String> = items.iter().map(input::without_order).collect();
                    texts.sort();
                    texts
                };
                sorted(got) == sorted(wanted)
            }
            (Value::Array(got), Value::Array(wanted)) => {
                got.len() == wanted.len()
                    && got.iter().zip(wanted).all(|(got, wanted)| self.agrees(name, got, wanted))
            }
            (Value::Object(got), Value::Object(wanted)) => wanted.iter().all(|(key, wanted)| {
                got.get(key).is_some_and(|got| self.agrees(name, got, wanted))
            }),
            (Value::Number(got), _) => {
                self.range(name, wanted).is_some_and(|it| it.contains(&got.as_f64().unwrap()))
            }
            _ => got == wanted,
        }
    }

    /// The numbers that `3.5`, `[3, 4]`, `about 0.77`, `51/51` or `at least 45/51 (a remark)` allow.
    fn range(&self, name: &str, wanted: &Value) -> Option<std::ops::RangeInclusive<f64>> {
        let around = |middle: f64, distance: f64| middle - distance..=middle + distance;
        if let Ok([low, high]) = <[f64; 2]>::deserialize(wanted) {
            return Some(low..=high);
        }
        if let Some(text) = wanted.as_str() {
            if let Some(share) = text.strip_prefix("about ") {
                return Some(around(share.parse().ok()?, ABOUT));
            }
            let (some, all) =
                text.trim_start_matches("at least ").split(' ').next()?.split_once('/')?;
            return Some(some.parse::<f64>().ok()? / all.parse::<f64>().ok()?..=1.0);
        }
        let wanted = wanted.as_f64()?;
        let part = |name: &str| self.tolerance.get(name).and_then(Value::as_f64);
        // `success_abs` is the tolerance of `success_of_21`.
        let own = part(&format!("{}_abs", name.split('_').next()?));
        let general = part("abs")
            .into_iter()
            .chain(part("rel").map(|rel| rel * wanted.abs()))
            .reduce(f64::max);
        // A figure with six decimals was rounded to them.
        let decimals = wanted.to_string().split('.').nth(1).map_or(0, str::len);
        Some(around(
            wanted,
            own.or(general).unwrap_or(ABSOLUTE).max(if decimals == 6 { 5e-7 } else { 0.0 }),
        ))
    }
}

#[test]
fn every_calculated_case_agrees() {
    assert_agreement(|case| !SIMULATED.contains(&case.kind.as_str()));
}

#[test]
fn every_simulated_case_agrees() {
    assert_agreement(|case| SIMULATED.contains(&case.kind.as_str()));
}

fn assert_agreement(is_chosen: fn(&Case) -> bool) {
    let own = ["published.json", "computed.json", "likelihood.json"]
        .map(|name| Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cases").join(name));
    let mut passed = 0;
    let mut faults = Vec::new();
    for path in own.into_iter().chain(std::env::var_os("RINGRIFT_CASES").map(PathBuf::from)) {
        let text = std::fs::read_to_string(&path)
            .unwrap_or_else(|error| panic!("cannot read the cases of {}: {error}", path.display()));
        let file: File = serde_json::from_str(&text)
            .unwrap_or_else(|error| panic!("{} holds no cases: {error}", path.display()));
        assert!(!file.cases.is_empty(), "{} holds no cases", path.display());
        for found in file.cases.iter().filter(|case| is_chosen(case)).map(Case::faults) {
            passed += u32::from(found.is_empty());
            faults.extend(found);
        }
    }
    assert!(faults.is_empty(), "{passed} cases agree, but:\n{}", faults.join("\n"));
    assert!(passed > 0, "no case was chosen");
}

#[test]
fn an_unknown_kind_a_missing_figure_and_a_wrong_one_are_faults() {
    let faults = |kind: &str, expect: Value| {
        let case = json!({ "id": "a", "kind": kind, "input": { "alpha": 0.05, "beta": 0.05 }, "expect": expect });
        Case::deserialize(case).unwrap().faults().join("; ")
    };
    assert_eq!(faults("sprt_bounds", json!({ "upper": 2.944_44 })), "");
    assert_eq!(
        faults("tea_leaves", json!({ "upper": 2.944_44 })),
        "a: the kind tea_leaves is unknown"
    );
    assert_eq!(
        faults("sprt_bounds", json!({ "middle": 0 })),
        "a: the product has no figure middle"
    );
    assert_eq!(faults("sprt_bounds", json!({ "must": "hold" })), "a: it expects no figure");
    assert!(faults("sprt_bounds", json!({ "upper": 2.945 })).ends_with("not 2.945"));
}
