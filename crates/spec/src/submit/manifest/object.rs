//! Writes a Job or a Training as a custom resource.

use serde_json::{Value, json};

use super::spelling::in_resource;
use super::take;
use crate::manifest::{ManifestError, Target, inside};
use crate::training::http::TrainingSpec;
use crate::{job, training};

/// The `apiVersion` of all kinds.
pub const API_VERSION: &str = "ringrift.dev/v1alpha1";

/// The object that runs a Job in pods of an image. It has no field for `task_deadline_seconds`.
#[must_use]
pub fn job_object(name: &str, queue: &str, image: &str, job: &job::http::JobSpec) -> Value {
    object("Job", name, &json!(job::manifest::JobSpec::from_http(job.clone(), queue, image)))
}

/// The object of a Training, without the fields that have their defaults. The first model and the
/// gate get the resources of `play`, whose pods they share, and their labels apply to those pods.
///
/// # Errors
/// [`ManifestError`] for a field that the resource lacks.
pub fn training_object(
    name: &str,
    queue: &str,
    spec: TrainingSpec,
) -> Result<Value, ManifestError> {
    let wanted = as_in_pods(spec);
    let manifest = training::manifest::TrainingSpec::from_http(wanted.clone(), queue);
    let mut spec = json!(manifest);
    let read = manifest.into_http(Target::Agents).map_err(inside("spec"))?;
    if read != wanted {
        let field = in_resource("Training", &difference(&json!(wanted), &json!(read)).join("."));
        let problem = if field.contains("labels") {
            "must agree with the labels of play, since the first model and the gate share their pods"
        } else {
            "cannot be set in a resource"
        };
        return Err(inside("spec")(ManifestError::new(&field, problem)));
    }
    for path in
        paths(&spec).iter().filter(|path| !["queueName", "exactSettings"].contains(&path.as_str()))
    {
        let mut without = spec.clone();
        take(&mut without, path);
        let manifest = serde_json::from_value::<training::manifest::TrainingSpec>(without.clone());
        if manifest.is_ok_and(|it| it.into_http(Target::Agents).as_ref() == Ok(&wanted)) {
            spec = without;
        }
    }
    Ok(object("Training", name, &spec))
}

fn object(kind: &str, name: &str, spec: &Value) -> Value {
    json!({ "apiVersion": API_VERSION, "kind": kind, "metadata": { "name": name }, "spec": spec })
}

/// Moves the values that a resource has in one place only.
fn as_in_pods(mut spec: TrainingSpec) -> TrainingSpec {
    let priority = spec.play_priority();
    spec.priority = spec.gate.is_none().then_some(priority);
    if let Some(program) = &mut spec.initial.program {
        // It has one task.
        program.resources = spec.play.resources;
        program.parallelism = None;
    }
    if let Some(gate) = &mut spec.gate {
        gate.resources = spec.play.resources;
        gate.play = std::mem::take(&mut gate.play).normalized();
        gate.play.env.append(&mut gate.env);
        gate.play.priority = priority;
        gate.play.labels.append(&mut gate.labels);
        gate.labels = std::mem::take(&mut gate.play.labels);
    }
    let programs = spec.initial.program.iter_mut().chain([&mut spec.play]).map(|it| &mut it.labels);
    let sharing = Vec::from_iter(programs.chain(spec.gate.as_mut().map(|it| &mut it.labels)));
    let all = Vec::from_iter(sharing.iter().flat_map(|it| (**it).clone()));
    for labels in sharing {
        *labels = all.iter().cloned().chain(std::mem::take(labels)).collect();
    }
    spec
}

/// The path of the first field that differs.
fn difference<'a>(wanted: &'a Value, read: &Value) -> Vec<&'a str> {
    let is_dropped = read.as_object().is_none_or(serde_json::Map::is_empty);
    if is_dropped {
        return Vec::new();
    }
    let mut fields = wanted.as_object().into_iter().flatten();
    let first = fields.find(|(name, value)| read[*name] != **value);
    first
        .map(|(name, value)| [vec![name.as_str()], difference(value, &read[name])].concat())
        .unwrap_or_default()
}

/// The paths of all fields that may have a default, each object before its own fields.
fn paths(object: &Value) -> Vec<String> {
    let mut all = Vec::new();
    for (name, value) in object.as_object().into_iter().flatten().filter(|it| it.0 != "settings") {
        all.push(name.clone());
        all.extend(paths(value).iter().map(|inner| format!("{name}.{inner}")));
    }
    all
}

#[cfg(test)]
mod tests {
    use ringrift_support::specs::with;

    use super::*;
    use crate::job::http::JobSpec;
    use crate::submit::http::RunSpec;

    #[test]
    fn the_controller_reads_the_same_job_from_the_object() {
        let job = json!({
            "argv": ["train", "{lr}"], "env": { "A": "007" }, "each": [{ "lr": "3.10" }],
            "upload": "digest", "setup": "make", "output": ["plots"], "persistent": true,
            "on_disconnect": "continue", "grace_seconds": 0, "sigterm": "main", "labels": { "zone": "a" },
            "resources": { "cpu": 2, "gpus": 0.25, "memory_mib": 64 }, "max_failures": 0,
        });
        let job: JobSpec = serde_json::from_str(&job.to_string()).unwrap();
        let mut spec = job_object("a", "lab", "python", &job)["spec"].take();
        assert_eq!(take(&mut spec, "template.image"), Some(json!("python")));
        assert_eq!(spec["resources"], json!({ "cpu": "2", "gpu": "250m", "memory": "64Mi" }));
        assert_eq!(super::super::run("Job", spec), Ok(("lab".to_owned(), RunSpec::Job(job))));
    }

    #[expect(clippy::unwrap_in_result, reason = "the error is that of the code under test")]
    fn object(fields: &Value) -> Result<Value, ManifestError> {
        let least = json!({
            "initial": { "program": { "argv": ["i"] } }, "play": { "argv": ["p"] },
            "train": { "argv": ["t"] }, "generation": { "games": 4, "games_per_shard": 2 },
        });
        let spec = serde_json::from_str(&with(least, fields).to_string()).unwrap();
        training_object("t", "default", spec).map(|mut it| it["spec"].take())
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
    fn a_gate_keeps_the_moves_of_its_clock_and_the_order_of_its_options() {
        let options = json!([{ "name": "b", "value": "1" }, { "name": "a", "value": "2" }]);
        let clock = json!({ "base_ms": 60_000, "increment_ms": 600, "moves": 40 });
        let spec = object(&json!({ "gate": { "limit": { "clock": clock }, "options": options } }));
        let expected = json!({ "limit": { "clock": "40/60+0.6" }, "orderedOptions": options });
        assert_eq!(spec.unwrap()["gate"], expected);
    }

    #[test]
    fn a_priority_needs_no_gate_and_labels_choose_nodes() {
        let spec = object(&json!({ "priority": 7 })).unwrap();
        assert_eq!((&spec["priority"], &spec["gate"]), (&json!(7), &Value::Null));
        let labelled = json!({ "train": { "argv": ["t"], "labels": { "a": "b" } } });
        let placement = json!({ "nodeLabels": { "a": "b" } });
        let spec = object(&labelled).unwrap();
        assert_eq!((&spec["train"]["placement"], &spec["placement"]), (&placement, &Value::Null));
        let first = json!({ "program": { "argv": ["i"], "labels": { "a": "b" }, "max_attempts": 5, "parallelism": 2 } });
        let spec = object(&json!({ "initial": first })).unwrap();
        assert_eq!((&spec["placement"], &spec["initial"]["maxAttempts"]), (&placement, &json!(5)));
        let other = json!({ "initial": first, "play": { "argv": ["p"], "labels": { "a": "c" } } });
        assert!(object(&other).unwrap_err().problem.contains("share their pods"));
    }
}
