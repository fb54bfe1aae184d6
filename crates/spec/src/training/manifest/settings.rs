//! Carries settings through Kubernetes, which writes `1.0` as `1`, rounds large integers, and may drop nulls.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use crate::manifest::{Converted, ManifestError};

type Settings = BTreeMap<String, Value>;

/// The text of `exactSettings`, if any setting needs it.
pub(super) fn exact(settings: &Settings) -> Option<String> {
    let fragile = Map::from_iter(settings.clone().into_iter().filter(|(_, it)| is_fragile(it)));
    (!fragile.is_empty()).then(|| Value::Object(fragile).to_string())
}

fn is_fragile(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Number(number) => {
            !number.is_i64() && number.as_f64().is_some_and(|it| it.fract() == 0.0)
        }
        Value::Array(all) => all.iter().any(is_fragile),
        Value::Object(fields) => fields.values().any(is_fragile),
        Value::Bool(_) | Value::String(_) => false,
    }
}

/// The settings as they were written. An edit of `stored` wins.
pub(super) fn restored(stored: Settings, exact: Option<&str>) -> Converted<Settings> {
    let exact = serde_json::from_str(exact.unwrap_or("{}"));
    let exact = exact.map_err(|it| {
        ManifestError::new("exactSettings", format!("must be a JSON object: {it}"))
    })?;
    let mut stored = Map::from_iter(stored);
    restore_fields(&mut stored, exact);
    Ok(stored.into_iter().collect())
}

fn restore_fields(stored: &mut Map<String, Value>, exact: Map<String, Value>) {
    for (name, exact) in exact {
        match stored.get_mut(&name) {
            Some(value) => restore(value, exact),
            None => stored.extend(exact.is_null().then_some((name, exact))),
        }
    }
}

fn restore(stored: &mut Value, exact: Value) {
    match (stored, exact) {
        (Value::Object(stored), Value::Object(exact)) => restore_fields(stored, exact),
        (Value::Array(stored), Value::Array(exact)) => {
            stored.iter_mut().zip(exact).for_each(|(it, exact)| restore(it, exact))
        }
        (Value::Number(stored), Value::Number(exact))
            if !exact.is_i64() && stored.as_f64() == exact.as_f64() =>
        {
            *stored = exact
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_changes_of_kubernetes_are_undone_and_edits_stay() {
        let parse = |text| serde_json::from_str::<Settings>(text).unwrap();
        let written = parse(
            r#"{"t": 1.0, "o": {"clip": null, "b": [2.0, 2]}, "n": null, "s": 18446744073709551615, "lr": 0.1}"#,
        );
        let through = |stored| restored(parse(stored), exact(&written).as_deref()).unwrap();
        assert_eq!(
            through(r#"{"t": 1, "o": {"b": [2, 2]}, "s": 18446744073709552000, "lr": 0.1}"#),
            written
        );
        assert_eq!(
            through(r#"{"t": 3, "o": {"b": [2]}, "n": 5}"#),
            parse(r#"{"t": 3, "o": {"clip": null, "b": [2.0]}, "n": 5}"#)
        );
        assert_eq!(exact(&parse(r#"{"lr": 0.1, "n": 3}"#)), None);
    }
}
