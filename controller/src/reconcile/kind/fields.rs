//! Holds the custom resources and the HTTP API to the same fields. `clients/python/tests/test_fields.py`
//! does so for the Python client.

use std::collections::{BTreeMap, BTreeSet};

use ringrift_wire::manifest::Spelling;
use ringrift_wire::run::RunSpec;
use serde_json::{Value, json};
use utoipa::ToSchema as _;

use super::bounds::spec;

/// The fields of a resource that are no part of an HTTP spec.
const OUTSIDE_SPEC: [&str; 15] = [
    "activeDeadlineSeconds",
    "after",
    "budget.cost",
    "budget.gpuHours",
    "clusterName",
    "deleteChampion",
    "engineName",
    "exactSettings",
    "image",
    "pendingDeadlineSeconds",
    "queueName",
    "runnerPoolName",
    "suspend",
    "ttlSecondsAfterFailed",
    "ttlSecondsAfterSucceeded",
];
/// Each kind, with the fields of the HTTP API that its resource omits.
const OMITTED: [(&str, &[&str]); 5] = [
    ("Job", &["task_deadline_seconds"]),
    ("Gauntlet", &["play.labels"]),
    ("Tournament", &["play.labels"]),
    (
        "Training",
        &[
            "gate.env",
            "gate.labels",
            "gate.play.labels",
            "initial.program.labels",
            "initial.program.parallelism",
            "initial.program.processes",
            "initial.program.stream",
            "play.processes",
            "play.state",
            "prepare.processes",
            "prepare.state",
            "prepare.stream",
            "train.stream",
        ],
    ),
    ("Optimization", &["play.labels", "play.window"]),
];

/// The innermost fields of a schema by their paths, such as `spec.baselines[0].limit.nodes`.
fn leaves(path: &str, schema: &Value, named: &Value) -> BTreeMap<String, Value> {
    let mut inner: Vec<(String, &Value)> = Vec::new();
    let reference = schema["$ref"].as_str().and_then(|it| it.rsplit('/').next());
    inner.extend(reference.map(|name| (path.to_owned(), &named[name])));
    let choices = ["oneOf", "anyOf", "allOf"].into_iter().filter_map(|it| schema[it].as_array());
    inner.extend(choices.flatten().map(|it| (path.to_owned(), it)));
    let properties = schema["properties"].as_object().into_iter().flatten();
    inner.extend(properties.map(|(name, it)| (format!("{path}.{name}"), it)));
    inner.push((format!("{path}[0]"), &schema["items"]));
    inner.push((format!("{path}.key"), &schema["additionalProperties"]));
    inner.retain(|(_, it)| it.is_object() && it["type"] != "null");
    // These are converted as a whole.
    let is_whole =
        [".after", ".argv", ".command", ".each", ".env", ".labels", ".nodeLabels", ".settings"];
    if inner.is_empty() || is_whole.iter().any(|name| path.ends_with(name)) {
        return [(path.to_owned(), schema.clone())].into();
    }
    inner.iter().flat_map(|(path, it)| leaves(path, it, named)).collect()
}

/// The field that replaces a deprecated one, according to its description.
fn replacement(schema: &Value) -> Option<&str> {
    schema["description"].as_str()?.strip_prefix("Deprecated: use `")?.strip_suffix("`.")
}

/// A spec that has only this field.
fn only(path: &str) -> Value {
    let mut object =
        path.rsplit('.').fold(json!(1), |inner, part| match part.strip_suffix("[0]") {
            Some(name) => json!({ name: [inner] }),
            None => json!({ part: inner }),
        });
    object["spec"].take()
}

#[test]
fn resources_and_http_have_the_same_fields_but_for_the_listed_ones() {
    let mut schemas = Vec::new();
    RunSpec::schemas(&mut schemas);
    let named = json!(BTreeMap::from_iter(schemas));
    let mut faults = Vec::new();
    for (kind, omitted) in OMITTED {
        let mut of_resource = leaves("spec", &spec(kind), &named);
        of_resource.retain(|_, schema| replacement(schema).is_none());
        let spelling = Spelling::upgrade(kind, &mut json!({}));
        let mut shared = BTreeSet::new();
        let mut missing = Vec::new();
        for path in leaves("spec", &named[format!("{kind}Spec")], &named).into_keys() {
            match spelling.field(&path).filter(|it| of_resource.contains_key(it)) {
                Some(field) => shared.extend([field]),
                None => missing.push(path.replacen("spec.", "", 1)),
            }
        }
        if missing != omitted {
            faults.push(format!("a {kind} omits {missing:?}"));
        }
        for path in of_resource.keys() {
            if !shared.contains(path)
                && !OUTSIDE_SPEC.iter().any(|it| path.ends_with(&format!(".{it}")))
            {
                faults.push(format!("HTTP omits {path} of a {kind}"));
            }
        }
    }
    assert!(faults.is_empty(), "{faults:#?}");
}

#[test]
fn each_deprecated_field_moves_to_the_field_that_its_description_names() {
    let mut moved = 0;
    for (kind, _) in OMITTED {
        let fields = leaves("spec", &spec(kind), &Value::Null);
        for (path, schema) in &fields {
            let found = Spelling::upgrade(kind, &mut only(path)).deprecated.pop();
            assert_eq!(found.is_some(), replacement(schema).is_some(), "{kind} {path}");
            if let Some((found, new)) = found.zip(replacement(schema)) {
                assert!(found.new.ends_with(new) && fields.contains_key(&found.new), "{found:?}");
                moved += 1;
            }
        }
    }
    assert_eq!(moved, 39);
}
