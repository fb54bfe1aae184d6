//! Tests of the schemas without a server. `tests/product/tests/api.rs` installs them in a real one.

use serde_json::{Value, json};

use super::*;

/// etcd and the release Secret of Helm hold about 1 MiB; a definition must stay far below.
const YAML_BYTES_MAX: usize = 256 * 1024;

#[test]
fn a_definition_reads_back_what_it_writes_and_is_small() {
    for definition in all() {
        let text = yaml(&definition).expect("YAML");
        assert!(text.len() < YAML_BYTES_MAX, "{} bytes", text.len());
        let back: CustomResourceDefinition = serde_saphyr::from_str(&text).expect("reads back");
        assert_eq!(back, definition);
    }
}

/// Walks a schema and calls `visit` for each node with its path.
fn walk(path: &str, schema: &Value, visit: &mut impl FnMut(&str, &Value)) {
    visit(path, schema);
    if let Some(properties) = schema["properties"].as_object() {
        for (name, property) in properties {
            walk(&format!("{path}.{name}"), property, visit);
        }
    }
    for inner in ["items", "additionalProperties"] {
        if schema[inner].is_object() {
            walk(&format!("{path}[]"), &schema[inner], visit);
        }
    }
}

#[test]
fn every_list_map_string_and_number_of_a_spec_has_its_bound() {
    for definition in all() {
        let schema = serde_json::to_value(&definition.spec.versions[0].schema).expect("JSON");
        let spec = &schema["openAPIV3Schema"]["properties"]["spec"];
        assert!(spec["properties"].is_object(), "the spec has a schema");
        walk("spec", spec, &mut |path, node| {
            let has = |key: &str| !node[key].is_null();
            match node["type"].as_str() {
                Some("string") => assert!(has("maxLength") || has("enum"), "{path} has no bound"),
                Some("array") => {
                    assert!(has("maxItems"), "{path} has no bound");
                    assert!(has("x-kubernetes-list-type"), "{path} has no list type");
                }
                Some("integer") => {
                    assert!(has("minimum"), "{path} has no bound below");
                    let format = node["format"].as_str();
                    assert!(matches!(format, Some("int32" | "int64")), "{path}: {format:?}");
                }
                Some("boolean") => {}
                Some("number") => panic!("{path} is a float"),
                Some("object") => assert!(
                    has("properties") || has("maxProperties"),
                    "{path} has neither fields nor a bound"
                ),
                None if node["x-kubernetes-int-or-string"] == true => {
                    assert!(
                        has("maximum") && has("maxLength") && has("pattern"),
                        "{path} has no bound"
                    );
                }
                // The values of a table of parameters. The agents bound the whole table.
                None if node["x-kubernetes-preserve-unknown-fields"] == true => {}
                other => panic!("{path} has no type: {other:?}"),
            }
        });
    }
}

#[test]
fn what_is_not_given_has_its_default_and_a_typing_error_has_none() {
    let job = |spec: Value| serde_json::from_value::<JobSpec>(spec).map(|it| it.0);
    let least = job(json!({ "template": { "command": ["/bin/true"] } })).expect("a job");
    assert_eq!((least.completions, least.parallelism, least.max_attempts), (1, 20_000, 1));
    assert_eq!((least.control.queue_name.as_str(), least.control.priority), ("default", 50));
    assert!(job(json!({ "template": { "command": ["x"] }, "suspended": true })).is_err());
}

#[test]
fn kubectl_shows_state_progress_reason_and_age_in_at_most_seven_columns() {
    for definition in all().iter().filter(|definition| definition.spec.names.kind != "Engine") {
        let columns = definition.spec.versions[0].additional_printer_columns.iter().flatten();
        let names: Vec<&str> =
            columns.filter(|it| it.priority.unwrap_or(0) == 0).map(|it| it.name.as_str()).collect();
        assert!(
            matches!(names[..], ["State", .., "Age"])
                && names.contains(&"Reason")
                && names.len() <= 7,
            "{names:?}"
        );
    }
}
