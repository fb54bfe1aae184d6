//! Texts by name, such as engine options: `Hash: 16` means the same as `Hash: "16"`.

use std::collections::BTreeMap;

use serde::de::Error;
use serde::{Deserialize, Deserializer};
use utoipa::openapi::schema::{ArrayBuilder, Object, ObjectBuilder, OneOfBuilder, Schema, Type};

use crate::engine_options::EngineOptions;
use crate::exact::{ExactJson, Fields};

/// Reads texts. A number or a boolean keeps its spelling.
pub fn read<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<BTreeMap<String, String>, D::Error> {
    Fields::deserialize(deserializer)?.into_iter().map(text::<D::Error>).collect()
}

fn text<E: Error>((name, value): (String, ExactJson)) -> Result<(String, String), E> {
    if value.is_null() || value.json().starts_with(['[', '{']) {
        return Err(E::custom(format!("{name} must be a text or a number, but is {value}")));
    }
    Ok((name, value.text()))
}

/// Reads engine options: texts by name, or a list of names and values.
pub(crate) fn options<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<EngineOptions, D::Error> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct ListedOption {
        name: String,
        value: ExactJson,
    }
    let given = ExactJson::deserialize(deserializer)?;
    // In YAML, `options:` without entries is null.
    if given.is_object() || given.is_null() {
        return given.fields().into_iter().map(text::<D::Error>).collect();
    }
    let Ok(list) = serde_json::from_str::<Vec<ListedOption>>(given.json()) else {
        return Err(D::Error::custom("must be a map, or a list of objects with name and value"));
    };
    list.into_iter().map(|it| text::<D::Error>((it.name, it.value))).collect()
}

pub(crate) fn options_schema() -> Schema {
    let string = || ObjectBuilder::new().schema_type(Type::String);
    let map: Object = ObjectBuilder::new().additional_properties(Some(string())).build();
    let entry = ObjectBuilder::new().property("name", string()).property("value", string());
    let list = ArrayBuilder::new().items(entry.required("name").required("value")).build();
    let description = "Engine options: a map, which is sent in the order of its names, or a list of \
                       `{name, value}`, which is sent as given and may repeat a name.";
    let either = OneOfBuilder::new().item(Schema::Object(map)).item(Schema::Array(list));
    Schema::OneOf(either.description(Some(description)).build())
}

/// Reads rows of parameters, each as its [`ExactJson::text`].
pub(crate) fn rows<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Vec<BTreeMap<String, String>>, D::Error> {
    let texts = |row: Fields| row.into_iter().map(|(name, value)| (name, value.text())).collect();
    Ok(Vec::<Fields>::deserialize(deserializer)?.into_iter().map(texts).collect())
}

#[cfg(test)]
mod tests {
    use crate::play::http::Contestant;

    #[test]
    fn numbers_need_no_quotes() {
        let contestant = |options: &str| {
            let text =
                format!(r#"{{"name":"a","argv":["a"],"limit":{{"depth":1}},"options":{options}}}"#);
            serde_json::from_str::<Contestant>(&text).map(|contestant| contestant.options)
        };
        let quoted = contestant(r#"{"Hash":"16","Ponder":"false"}"#).unwrap();
        assert_eq!(contestant(r#"{"Hash":16,"Ponder":false}"#).unwrap(), quoted);
        assert_eq!(contestant(r#"{"Net":3.10}"#).unwrap().get("Net").unwrap(), "3.10");
        let list = contestant(r#"[{"name":"b","value":3.10},{"name":"a","value":"x"}]"#).unwrap();
        assert_eq!(Vec::from_iter(list.values()), ["3.10", "x"]);
        let refused = contestant(r#"{"Hash":[16]}"#).unwrap_err().to_string();
        assert!(refused.starts_with("Hash must be a text or a number, but is [16]"), "{refused}");
    }
}
