//! Reads a spec that no API server has checked.
//!
//! The schema locates each fault, which serde cannot do in flattened fields. A file may be looser than an object: most words
//! may have any case, fractions, clocks and engine options need no quotes, and `options` may be a list.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Deserialize as _;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

use crate::manifest::{Converted, ManifestError, convert_list, inside};

/// The fields whose words a file may write in any case.
const ANY_CASE: [&str; 6] = ["method", "model", "onDisconnect", "order", "sigterm", "variant"];

pub(super) fn schema<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::openapi3().with(|it| it.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>().into()
}

pub(super) fn read<T: JsonSchema + DeserializeOwned>(mut spec: Value) -> Converted<T> {
    normalise(&mut spec, &schema::<T>())?;
    serde_json::from_value(spec).map_err(|error| refused(error.to_string()))
}

fn refused(problem: impl Into<String>) -> ManifestError {
    ManifestError::new("", problem)
}

fn normalise(value: &mut Value, schema: &Value) -> Converted<()> {
    match (schema["type"].as_str(), value) {
        (Some("object"), Value::Object(fields)) if schema["properties"].is_object() => {
            object(fields, schema)
        }
        (Some("object"), Value::Object(map)) => map.iter_mut().try_for_each(|(key, value)| {
            normalise(value, &schema["additionalProperties"]).map_err(inside(key))
        }),
        (Some("object"), _) => Err(refused("must be an object")),
        (Some("array"), Value::Array(items)) => {
            convert_list("", items, |item| normalise(item, &schema["items"])).map(drop)
        }
        (Some("array"), _) => Err(refused("must be a list")),
        (_, value) => match &schema["enum"] {
            Value::Array(words) => word(value, words),
            _ => scalar(value, schema).map_err(|error| refused(error.to_string())),
        },
    }
}

fn object(fields: &mut Map<String, Value>, schema: &Value) -> Converted<()> {
    let known = &schema["properties"];
    // An optional object without values, such as `draw: {}`, counts as absent unless it has defaults.
    let is_blank = |name: &str, value: &Value| {
        value.as_object().is_some_and(|it| it.values().all(Value::is_null))
            && known[name]["nullable"] == true
            && known[name]["required"].is_array()
    };
    fields.retain(|name, value| !value.is_null() && !is_blank(name, value));
    if let Some(name) = fields.keys().find(|name| known[*name].is_null()) {
        return Err(ManifestError::new(name, "unknown field"));
    }
    if fields.get("options").is_some_and(Value::is_array)
        && !fields.contains_key("orderedOptions")
        && let Some(list) = fields.remove("options")
    {
        fields.insert("orderedOptions".to_owned(), list);
    }
    for (name, value) in &mut *fields {
        if matches!(name.as_str(), "clock" | "options" | "orderedOptions") {
            quote(value);
        }
        if ANY_CASE.contains(&name.as_str()) {
            correct_case(value, &known[name]);
        }
        normalise(value, &known[name]).map_err(inside(name))?;
    }
    let mut required =
        schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
    required
        .find(|name| !fields.contains_key(*name))
        .map(ManifestError::missing)
        .map_or(Ok(()), Err)
}

fn correct_case(value: &mut Value, schema: &Value) {
    let mut words = schema["enum"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let given = value.as_str().unwrap_or_default();
    if let Some(word) = words.find(|word| word.eq_ignore_ascii_case(given)) {
        *value = word.into();
    }
}

fn word(value: &Value, words: &[Value]) -> Converted<()> {
    if words.contains(value) {
        return Ok(());
    }
    let mut words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
    let last = words.pop().unwrap_or_default();
    Err(refused(format!("is {value}, not {} or {last}", words.join(", "))))
}

fn scalar(value: &mut Value, schema: &Value) -> serde_json::Result<()> {
    if schema["x-kubernetes-int-or-string"] == true && !value.is_i64() && !value.is_string() {
        *value = value.to_string().into();
    }
    let value = &*value;
    match schema["format"].as_str().or(schema["type"].as_str()) {
        Some("string") => String::deserialize(value).map(drop),
        Some("boolean") => bool::deserialize(value).map(drop),
        Some("uint8") => u8::deserialize(value).map(drop),
        Some("uint16") => u16::deserialize(value).map(drop),
        Some("uint32") => u32::deserialize(value).map(drop),
        Some("uint64") => u64::deserialize(value).map(drop),
        Some("int32") => i32::deserialize(value).map(drop),
        Some(_) | None => Ok(()),
    }
}

fn quote(value: &mut Value) {
    match value {
        Value::Bool(_) | Value::Number(_) => *value = value.to_string().into(),
        Value::Array(items) => items.iter_mut().for_each(quote),
        Value::Object(fields) => fields.values_mut().for_each(quote),
        Value::Null | Value::String(_) => {}
    }
}
