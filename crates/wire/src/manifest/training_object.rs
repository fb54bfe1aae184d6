//! The other direction: a Training as a custom resource.

use serde::Deserialize as _;
use serde_json::{Value, json};

use super::object::{API_VERSION, quantity};
use super::{ManifestError, loops, run, spelling, take};
use crate::run::RunSpec;
use crate::training::{StartTraining, TrainingSpec};

/// The objects that are converted as a whole.
const WHOLE: [&str; 5] = ["clock", "env", "labels", "options", "settings"];

/// The object of a Training, without the fields that have their defaults. The first model and the
/// gate get the resources of `play`, whose pods they share.
///
/// # Errors
/// [`ManifestError`] for a field that the resource lacks.
pub fn training_object(start: &StartTraining) -> Result<Value, ManifestError> {
    let wanted = as_in_pods(start.spec.clone());
    let mut given = json!(wanted);
    for path in paths(&given) {
        let mut without = given.clone();
        take(&mut without, &path);
        if TrainingSpec::deserialize(&without).is_ok_and(|it| it == wanted) {
            given = without;
        }
    }
    if wanted.train.resources == wanted.play.resources {
        take(&mut given, "train.resources");
    } else if given["train"]["resources"].is_null() {
        given["train"]["resources"] = json!({});
    }
    let mut spec = respelled(given, loops::TRAINING);
    spec["queueName"] = start.queue.as_str().into();
    match run("Training", spec.clone())? {
        (_, RunSpec::Training(read)) if as_in_pods((*read).clone()) == wanted => Ok(json!({
            "apiVersion": API_VERSION, "kind": "Training",
            "metadata": { "name": start.training_id }, "spec": spec,
        })),
        _ => Err(ManifestError::new("spec", "has a value that the resource cannot express")),
    }
}

/// Moves the values that a resource has in one place only.
fn as_in_pods(mut spec: TrainingSpec) -> TrainingSpec {
    if let Some(program) = &mut spec.initial.program {
        program.resources = spec.play.resources;
    }
    if let Some(gate) = &mut spec.gate {
        gate.resources = spec.play.resources;
        gate.play.env.append(&mut gate.env);
        gate.play.priority = spec.priority.take().unwrap_or(gate.play.priority);
    }
    spec
}

/// The paths of all fields, each object before its own fields.
fn paths(object: &Value) -> Vec<String> {
    let mut all = Vec::new();
    for (name, value) in object.as_object().into_iter().flatten() {
        all.push(name.clone());
        if !WHOLE.contains(&name.as_str()) {
            all.extend(paths(value).iter().map(|inner| format!("{name}.{inner}")));
        }
    }
    all
}

fn respelled(mut given: Value, fields: &[super::Field]) -> Value {
    let (all, mut spec) = (paths(&given), json!({}));
    let is_leaf = |path: &&String| !all.iter().any(|it| it.starts_with(&format!("{path}.")));
    for path in all.iter().filter(is_leaf) {
        let Some(value) = take(&mut given, path) else { continue };
        *spelling::in_resource(path, fields).split('.').fold(&mut spec, |it, name| &mut it[name]) =
            in_resource(path.rsplit('.').next().unwrap_or_default(), value);
    }
    spec
}

fn in_resource(name: &str, value: Value) -> Value {
    let divided = |value: &Value, by: f64| value.as_f64().unwrap_or_default() / by;
    match (name, value) {
        ("env", Value::Object(env)) => {
            env.iter().map(|(name, it)| json!({ "name": name, "value": it })).collect()
        }
        ("baselines", Value::Array(mut list)) => {
            for baseline in list.iter_mut().filter_map(Value::as_object_mut) {
                baseline.retain(|_, value| *value != json!({}));
            }
            list.into_iter().map(|it| respelled(it, &[])).collect()
        }
        // `initial.model` is a digest, and `stop.model` a word.
        ("order" | "on_disconnect" | "mode" | "model" | "variant", Value::String(word))
            if !word.contains(':') =>
        {
            spelling::inner_name(&format!("_{word}")).into()
        }
        ("cpu" | "gpus", it) => quantity(divided(&it, 1.0)),
        ("hours_min" | "hours_max", it) => it.to_string().into(),
        ("elo0_milli" | "elo1_milli", it) => divided(&it, 1e3).to_string().into(),
        ("alpha_ppm" | "beta_ppm", it) => format!("{}%", divided(&it, 1e4)).into(),
        ("clock", it) => {
            format!("{}+{}", divided(&it["base_ms"], 1e3), divided(&it["increment_ms"], 1e3)).into()
        }
        (_, it) if name.ends_with("_mib") => format!("{it}Mi").into(),
        (_, it) => it,
    }
}

#[cfg(test)]
mod tests {
    use ringrift_support::specs::with;

    use super::*;

    #[expect(clippy::unwrap_in_result, reason = "the error is that of the code under test")]
    fn object(fields: &Value) -> Result<Value, ManifestError> {
        let least = json!({
            "initial": { "program": { "argv": ["i"] } }, "play": { "argv": ["p"] },
            "train": { "argv": ["t"] }, "generation": { "games": 4, "games_per_shard": 2 },
        });
        let start = json!({ "training_id": "t", "spec": with(least, fields) });
        let start = serde_json::from_str(&start.to_string()).unwrap();
        training_object(&start).map(|mut it| it["spec"].take())
    }

    #[test]
    fn an_object_has_the_spelling_of_the_resource_and_no_defaults() {
        let settings = json!({ "learning_rate": 0.5, "a.b": { "env": {} } });
        let spec = object(&json!({
            "settings": settings, "seed_bits": 32, "on_disconnect": "continue", "priority": 7,
            "play": { "argv": ["p"], "persistent": true, "resources": { "gpus": 0.25 } },
            "gate": {
                "mode": "not_worse", "limit": { "nodes": 1 }, "env": { "A": "007" },
                "stop": { "elo0_milli": -2_500, "alpha_ppm": 10_000 },
            },
            "rating": { "baselines": [{ "name": "mcts", "argv": ["m"] }] }, "react": { "pace": {} },
        }));
        let expected = json!({
            "settings": settings, "seedBits": 32, "onDisconnect": "Continue", "priority": 7,
            "initial": { "command": ["i"] }, "play": { "command": ["p"], "persistent": true },
            "resources": { "gpu": "250m" }, "train": { "command": ["t"], "resources": {} },
            "generation": { "games": 4, "gamesPerShard": 2 }, "queueName": "default",
            "gate": {
                "mode": "NotWorse", "limit": { "nodes": 1 },
                "play": { "env": [{ "name": "A", "value": "007" }] },
                "test": { "elo0": "-2.5", "falsePromotion": "1%" },
            },
            "rating": { "baselines": [{ "name": "mcts", "command": ["m"] }] }, "react": { "pace": {} },
        });
        assert_eq!(spec, Ok(expected));
    }

    #[test]
    fn a_priority_needs_no_gate_and_labels_are_refused() {
        let spec = object(&json!({ "priority": 7 })).unwrap();
        assert_eq!((&spec["priority"], &spec["gate"]), (&json!(7), &Value::Null));
        let labelled = json!({ "train": { "argv": ["t"], "labels": { "a": "b" } } });
        assert_eq!(object(&labelled).unwrap_err().field, "spec.train.labels");
    }
}
