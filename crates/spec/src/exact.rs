//! Users' JSON, kept as text.
//!
//! A [`Value`] turns `3.10` into `3.1` and a 128-bit seed into `3.402823669209385e+38`. [`ExactJson`] keeps every digit.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use serde::de::Error as _;
use serde::de::{IgnoredAny, MapAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};

use crate::check::SpecError;
use crate::limits::JSON_DEPTH_MAX;

/// The name by which a type asks `serde_json` for unparsed text. [`RawValue`] uses it too, but fails on YAML.
const RAW_VALUE: &str = "$serde_json::private::RawValue";

/// The fields of an object.
pub type Fields = BTreeMap<String, ExactJson>;

/// Valid JSON without white space and needless escapes, whose numbers are as they were written. The default is null.
#[derive(Debug, Clone, Default, Serialize)]
#[serde(transparent)]
pub struct ExactJson(Box<RawValue>);

impl ExactJson {
    /// Serializes a value; null if JSON cannot express it.
    #[must_use]
    pub fn of(value: &(impl Serialize + ?Sized)) -> Self {
        Self(to_raw_value(value).unwrap_or_default())
    }

    /// The JSON text.
    #[must_use]
    pub fn json(&self) -> &str {
        self.0.get()
    }

    /// Whether it is null.
    #[must_use]
    pub fn is_null(&self) -> bool {
        self.json() == "null"
    }

    /// Whether it is a string.
    #[must_use]
    pub fn is_string(&self) -> bool {
        self.json().starts_with('"')
    }

    /// Whether it is an object.
    #[must_use]
    pub fn is_object(&self) -> bool {
        self.json().starts_with('{')
    }

    /// Its text as an argument or a table cell: a string without quotes, null as the empty text, all else as JSON.
    #[must_use]
    pub fn text(&self) -> String {
        let json = if self.is_null() { "" } else { self.json() };
        unquoted(json).unwrap_or(Cow::Borrowed(json)).into_owned()
    }

    /// The nearest [`Value`], for inspection only: it rounds numbers, and is null if one overflows an `f64`.
    #[must_use]
    pub fn rounded(&self) -> Value {
        serde_json::from_str(self.json()).unwrap_or_default()
    }

    /// One field of an object.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<Self> {
        self.raw_fields()?.remove(name).map(|raw| Self(raw.to_owned()))
    }

    /// The fields of an object. Null has none, and any other value is the field `result`.
    #[must_use]
    pub fn fields(&self) -> Fields {
        match self.raw_fields() {
            Some(all) => all.into_iter().map(|(name, raw)| (name, Self(raw.to_owned()))).collect(),
            None if self.is_null() => Fields::new(),
            None => Fields::from([("result".to_owned(), self.clone())]),
        }
    }

    fn raw_fields(&self) -> Option<BTreeMap<String, &RawValue>> {
        serde_json::from_str(self.json()).ok()
    }

    /// The nesting depth of its arrays and objects.
    #[must_use]
    pub fn depth(&self) -> usize {
        depth(self.json())
    }

    /// All strings at any depth, except the names of fields.
    pub fn strings(&self) -> impl Iterator<Item = Cow<'_, str>> {
        segments(self.json()).filter_map(string_value)
    }

    /// A copy in which `new` has replaced each of [`Self::strings`].
    #[must_use]
    pub fn map_strings(&self, new: impl Fn(&str) -> String) -> Self {
        let parts = segments(self.json()).map(|segment| match string_value(segment) {
            Some(text) => Cow::Owned(Value::from(new(&text)).to_string()),
            None => Cow::Borrowed(segment.0),
        });
        Self(RawValue::from_string(parts.collect()).unwrap_or_default())
    }

    /// A copy in which `new` has replaced the name of each field, at any depth.
    #[must_use]
    pub fn map_names(&self, new: impl Fn(&str) -> String) -> Self {
        let parts = segments(self.json()).map(|(segment, after)| match unquoted(segment) {
            Some(name) if after.starts_with(':') => Cow::Owned(Value::from(new(&name)).to_string()),
            Some(_) | None => Cow::Borrowed(segment),
        });
        Self(RawValue::from_string(parts.collect()).unwrap_or_default())
    }

    /// A copy with the fields of every object in the order of their names. It recurses, so check [`Self::depth`] first.
    #[must_use]
    pub fn sorted(&self) -> Self {
        if self.is_object() {
            let fields = self.fields().into_iter().map(|(name, value)| (name, value.sorted()));
            Self::of(&fields.collect::<Fields>())
        } else if self.json().starts_with('[') {
            let items: Vec<Box<RawValue>> = serde_json::from_str(self.json()).unwrap_or_default();
            Self::of(&items.into_iter().map(|raw| Self(raw).sorted()).collect::<Vec<_>>())
        } else {
            self.clone()
        }
    }

    /// `json` must be valid.
    fn compact(json: &str) -> serde_json::Result<Self> {
        let mut compact = String::with_capacity(json.len());
        for (segment, _) in segments(json) {
            if !segment.starts_with('"') {
                compact.extend(segment.split_ascii_whitespace());
            } else if segment.contains('\\') {
                compact.push_str(&segment.parse::<Value>()?.to_string());
            } else {
                compact.push_str(segment);
            }
        }
        RawValue::from_string(compact).map(Self)
    }
}

/// The nesting depth of the arrays and objects in valid JSON.
#[must_use]
pub fn depth(json: &str) -> usize {
    let outside = segments(json).filter(|(segment, _)| !segment.starts_with('"'));
    let mut depth = 0_usize;
    let mut deepest = 0;
    for byte in outside.flat_map(|(segment, _)| segment.bytes()) {
        match byte {
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth = depth.saturating_sub(1),
            _ => {}
        }
        deepest = deepest.max(depth);
    }
    deepest
}

/// Splits valid JSON into quoted strings and the stretches between them. Each comes with the text after it.
fn segments(mut rest: &str) -> impl Iterator<Item = (&str, &str)> {
    std::iter::from_fn(move || {
        let end = if let Some(inner) = rest.strip_prefix('"') {
            let backslashes = |at: usize| at - inner[..at].trim_end_matches('\\').len();
            inner.match_indices('"').find(|(at, _)| backslashes(*at).is_multiple_of(2))?.0 + 2
        } else {
            rest.find('"').unwrap_or(rest.len())
        };
        let (segment, after) = rest.split_at(end);
        rest = after;
        (end > 0).then_some((segment, after))
    })
}

fn string_value<'a>((segment, after): (&'a str, &str)) -> Option<Cow<'a, str>> {
    if after.starts_with(':') { None } else { unquoted(segment) }
}

fn unquoted(json: &str) -> Option<Cow<'_, str>> {
    let inner = json.strip_prefix('"')?.strip_suffix('"')?;
    if inner.contains('\\') {
        serde_json::from_str::<String>(json).ok().map(Cow::Owned)
    } else {
        Some(Cow::Borrowed(inner))
    }
}

impl PartialEq for ExactJson {
    fn eq(&self, other: &Self) -> bool {
        self.json() == other.json()
    }
}

impl Eq for ExactJson {}

impl fmt::Display for ExactJson {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.json())
    }
}

impl From<Value> for ExactJson {
    fn from(value: Value) -> Self {
        Self::of(&value)
    }
}

impl FromStr for ExactJson {
    type Err = serde_json::Error;

    fn from_str(json: &str) -> serde_json::Result<Self> {
        Self::compact(serde_json::from_str::<&RawValue>(json)?.get())
    }
}

impl<'de> Deserialize<'de> for ExactJson {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(RAW_VALUE, ExactVisitor)
    }
}

struct ExactVisitor;

impl<'de> Visitor<'de> for ExactVisitor {
    type Value = ExactJson;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    /// `serde_json` hands the text over as a map with one entry.
    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<ExactJson, A::Error> {
        let (_, json) = map.next_entry::<IgnoredAny, String>()?.unwrap_or_default();
        ExactJson::compact(&json).map_err(A::Error::custom)
    }

    /// Other formats have parsed their numbers already.
    fn visit_newtype_struct<D: Deserializer<'de>>(self, inner: D) -> Result<ExactJson, D::Error> {
        Value::deserialize(inner).map(ExactJson::from)
    }
}

/// Refuses JSON text that others could not read any more. It must be valid.
pub fn check_depth(field: &str, json: &str) -> Result<(), SpecError> {
    // Nearly all text has fewer brackets, and the processor counts them many at a time.
    if json.bytes().filter(|byte| matches!(byte, b'[' | b'{')).count() <= JSON_DEPTH_MAX {
        return Ok(());
    }
    let depth = depth(json);
    if depth > JSON_DEPTH_MAX {
        let problem = format!(
            "holds {depth} lists and objects inside each other, more than {JSON_DEPTH_MAX}"
        );
        return Err(SpecError::new(field, problem));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_their_digits() {
        let given =
            "{\"a\" : [3.10, 1E999,\n -0, 18446744073709551617], \"\\u00e9\": \" \\\"[\\\\\"}";
        let exact: ExactJson = serde_json::from_str(given).unwrap();
        let expected = r#"{"a":[3.10,1E999,-0,18446744073709551617],"é":" \"[\\"}"#;
        assert_eq!(serde_json::to_string(&exact).unwrap(), expected);
        assert_eq!(ExactJson::of(&exact.fields()), exact);
        assert_eq!(exact.get("é").unwrap().text(), " \"[\\");
        assert_eq!((exact.depth(), exact.strings().count()), (2, 1));
        let hidden = exact.map_strings(|_| "?".to_owned());
        assert_eq!(hidden.json(), r#"{"a":[3.10,1E999,-0,18446744073709551617],"é":"?"}"#);
        let renamed = hidden.map_names(|name| format!("{name}!"));
        assert_eq!(renamed.json(), r#"{"a!":[3.10,1E999,-0,18446744073709551617],"é!":"?"}"#);
        for damaged in ["1 2", "007", r#""\ud800""#, ""] {
            assert!(damaged.parse::<ExactJson>().is_err(), "{damaged}");
        }
    }

    #[test]
    fn sorting_reaches_every_object_and_keeps_numbers() {
        let exact: ExactJson = r#"{"b":[2,{"y":3.10,"x":null}],"a":"{"}"#.parse().unwrap();
        assert_eq!(exact.sorted().json(), r#"{"a":"{","b":[2,{"x":null,"y":3.10}]}"#);
    }

    #[test]
    fn fuzzed_json_keeps_its_meaning() {
        let samples = [r#"{"a \\": [1.50, "\" \u0041", {"b": null}], "": -2e9}"#];
        ringrift_support::fuzz::check(&samples, 20_000, |bytes| {
            let exact = serde_json::from_slice::<ExactJson>(bytes);
            let Ok(value) = serde_json::from_slice::<Value>(bytes) else { return false };
            assert_eq!(exact.unwrap().map_strings(str::to_owned).rounded(), value);
            true
        });
    }
}
