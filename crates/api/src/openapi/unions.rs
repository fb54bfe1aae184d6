//! Writes each variant of a union as one flat object with a title, which client generators can turn into a class.

use serde_json::{Map, Value, json};

use super::{elements, entries, reference, resolve};

pub(super) fn simplify(schemas: &mut Value) {
    let derived = schemas.clone();
    let mut nested = Map::new();
    for (name, schema) in entries(schemas) {
        for variant in elements(schema, "oneOf") {
            merge_parts(variant, &derived);
            let Some(title) = title(variant) else { continue };
            for (field, property) in entries(&mut variant["properties"]) {
                if property["type"] == "object" || property["type"][0] == "object" {
                    let own_name = format!("{name}{}Value", pascal_case(field));
                    property["x-part-of"] = json!(name);
                    let inline = std::mem::replace(property, reference(&own_name));
                    nested.insert(own_name, inline);
                }
            }
            variant["title"] = json!(format!("{name}{title}"));
        }
    }
    nested.into_iter().for_each(|(name, schema)| schemas[name] = schema);
}

/// A tagged variant is derived as `allOf` its type and its tag. No value satisfies that if the type refuses unknown fields.
fn merge_parts(variant: &mut Value, schemas: &Value) {
    let Some(Value::Array(parts)) = variant.as_object_mut().and_then(|it| it.remove("allOf"))
    else {
        return;
    };
    let mut properties = Map::new();
    let mut required = Vec::new();
    for part in parts.iter().map(|part| resolve(part, schemas)) {
        properties.extend(part["properties"].as_object().cloned().unwrap_or_default());
        required.extend(part["required"].as_array().cloned().unwrap_or_default());
        if let Some(others) = part.get("additionalProperties") {
            variant["additionalProperties"] = others.clone();
        }
    }
    variant["type"] = json!("object");
    variant["properties"] = properties.into();
    variant["required"] = required.into();
}

/// The value of its tag, or the name of its only field.
fn title(variant: &Value) -> Option<String> {
    let properties = variant["properties"].as_object()?;
    let tag = properties.values().find_map(|property| property["enum"][0].as_str());
    let field = if properties.len() == 1 { properties.keys().next() } else { None };
    tag.or(field.map(String::as_str)).map(pascal_case)
}

fn pascal_case(name: &str) -> String {
    let words = name.split('_').filter_map(|word| word.split_at_checked(1));
    words.map(|(first, rest)| first.to_ascii_uppercase() + rest).collect()
}
