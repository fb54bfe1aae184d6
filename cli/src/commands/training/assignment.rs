//! Turns `lr=0.003` and `train.resources.gpus=1` into a merge patch. A typing error in a name or a
//! number is refused, since the programs would ignore it or fail a generation later.

use ringrift_wire::training::{TrainingSpec, merge_patch};
use serde::Deserialize as _;
use serde_json::{Number, Value, json};

/// The fields of `generation`, which need no path.
const SIZES: [&str; 2] = ["games", "games_per_shard"];
/// The objects of a spec whose values are always text.
const TEXTS: [&str; 3] = ["env", "labels", "options"];

pub(super) fn apply(
    assignments: &[(String, String)],
    spec: &TrainingSpec,
) -> Result<TrainingSpec, String> {
    let mut patch = json!({});
    let mut whole = json!(spec);
    add_to(&mut patch, assignments, spec)?;
    // A limit has exactly one field.
    if let Some((old, new)) = whole
        .pointer_mut("/gate/limit")
        .and_then(Value::as_object_mut)
        .zip(patch.pointer("/gate/limit"))
    {
        old.retain(|kind, _| new.get(kind).is_some());
    }
    merge_patch(&mut whole, &patch);
    serde_path_to_error::deserialize(whole).map_err(|error| error.to_string())
}

pub(super) fn add_to(
    patch: &mut Value,
    assignments: &[(String, String)],
    spec: &TrainingSpec,
) -> Result<(), String> {
    let current = json!(spec);
    for (name, text) in assignments {
        let path = path_of(name, spec, &current)?;
        let is_text = path[0] != "settings"
            && (path == ["setup"] || path.iter().rev().skip(1).any(|it| TEXTS.contains(it)));
        let value = value_of(text, at(&current, &path), is_text).map_err(|kind| {
            format!("{name} is {kind}, and {text:?} is not; a JSON value may change its type")
        })?;
        let place = path.iter().try_fold(&mut *patch, |outer, name| {
            if outer.is_object() || outer.is_null() { Some(&mut outer[*name]) } else { None }
        });
        *place.ok_or_else(|| format!("{name} contradicts an earlier assignment"))? = value;
    }
    let [games, shard] = SIZES.map(|name| at(patch, &["generation", name]).as_u64());
    if games > Some(0) && shard.is_none() && games < spec.generation.games_per_shard.map(u64::from)
    {
        patch["generation"]["games_per_shard"] = games.into();
    }
    Ok(())
}

fn at<'a>(whole: &'a Value, path: &[&str]) -> &'a Value {
    path.iter().fold(whole, |outer, name| &outer[*name])
}

fn path_of<'a>(
    name: &'a str,
    spec: &TrainingSpec,
    current: &Value,
) -> Result<Vec<&'a str>, String> {
    let below_settings = |name: &'a str| {
        if spec.settings.contains_key(name) {
            vec!["settings", name]
        } else {
            ["settings"].into_iter().chain(name.split('.')).collect()
        }
    };
    let field = match name.split_once('.') {
        Some(("settings", rest)) => return Ok(below_settings(rest)),
        Some(("spec", rest)) => return Ok(rest.split('.').collect()),
        None if SIZES.contains(&name) => vec!["generation", name],
        Some(_) | None => name.split('.').collect(),
    };
    let setting = below_settings(name);
    let is_setting = setting.iter().try_fold(current, |outer, name| outer.get(*name)).is_some();
    match (is_setting, is_field(field[0])) {
        (true, false) => Ok(setting),
        (false, true) => Ok(field),
        (true, true) => {
            Err(format!("{name} is ambiguous; write settings.{name} or spec.{}", field.join(".")))
        }
        (false, false) => Err(format!(
            "{name} is neither a field of the spec nor one of the settings {:?}; settings.{name}=VALUE adds a setting",
            spec.settings.keys()
        )),
    }
}

/// The JSON of a spec omits its defaults, so only the parser knows all fields.
fn is_field(name: &str) -> bool {
    !TrainingSpec::deserialize(json!({ name: null }))
        .is_err_and(|error| error.to_string().starts_with("unknown field"))
}

/// Reads a value as JSON, or else in the type of the old one. An error names that type.
fn value_of(text: &str, old: &Value, is_text: bool) -> Result<Value, &'static str> {
    match (serde_json::from_str(text), old) {
        (Ok(value @ (Value::Null | Value::String(_))), _) => Ok(value),
        _ if is_text || old.is_string() => Ok(text.into()),
        (Ok(value), _) => Ok(value),
        (Err(_), Value::Number(_)) => {
            text.parse().ok().and_then(Number::from_f64).map(Value::Number).ok_or("a number")
        }
        (Err(_), Value::Bool(_)) => {
            text.to_lowercase().parse().ok().map(Value::Bool).ok_or("true or false")
        }
        (Err(_), Value::Array(_) | Value::Object(_)) => Err("JSON"),
        (Err(_), Value::Null | Value::String(_)) => Ok(text.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[expect(clippy::unwrap_in_result, reason = "the error is that of the code under test")]
    fn patch(words: &str) -> Result<Value, String> {
        let spec = r#"{
            "initial": {"model": "m"}, "play": {"argv": ["p"]}, "train": {"argv": ["t"]},
            "generation": {"games": 600, "games_per_shard": 6},
            "settings": {"lr": 0.01, "tag": "a", "amp": false, "lag": 1, "adam": {"beta": 0.9}}
        }"#;
        let assignments = words.split(' ').map(|it| crate::input::program::key_value(it).unwrap());
        let mut patch = json!({});
        add_to(&mut patch, &Vec::from_iter(assignments), &serde_json::from_str(spec).unwrap())
            .map(|()| patch)
    }

    #[test]
    fn values_keep_their_type_and_shards_fit_the_games() {
        for (words, expected) in [
            (
                "lr=.003 tag=3.10 amp=True",
                json!({ "settings": { "lr": 0.003, "tag": "3.10", "amp": true } }),
            ),
            (
                "adam.beta=1e-1 settings.new=x lr=null",
                json!({ "settings": { "adam": { "beta": 0.1 }, "new": "x", "lr": null } }),
            ),
            ("games=2000", json!({ "generation": { "games": 2_000 } })),
            ("games=5", json!({ "generation": { "games": 5, "games_per_shard": 5 } })),
            (
                "train.env.A=1 grace_seconds=9 spec.lag=0",
                json!({ "train": { "env": { "A": "1" } }, "grace_seconds": 9, "lag": 0 }),
            ),
        ] {
            assert_eq!(patch(words), Ok(expected));
        }
    }

    #[test]
    fn a_typing_error_is_refused() {
        for (words, expected) in [
            ("rl=0.1", "rl is neither"),
            ("adam.bta=0.1", "adam.bta is neither"),
            ("lr=0,003", "lr is a number"),
            ("lr=nan", "lr is a number"),
            ("lag=2", "lag is ambiguous"),
            ("generation=1 games=2", "games contradicts"),
        ] {
            assert!(patch(words).unwrap_err().starts_with(expected), "{words}");
        }
    }
}
