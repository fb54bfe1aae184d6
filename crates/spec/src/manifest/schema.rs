//! Parts of the schemas of custom resources. They need no `kube`, which the agent must not link.

use schemars::transform::Transform;
use schemars::{Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

/// The pattern of an object's name.
pub const NAME: &str = r"^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$";
/// The pattern of a name without dots.
pub const LABEL: &str = r"^[a-z0-9]([a-z0-9-]*[a-z0-9])?$";
/// The pattern of an image.
pub const IMAGE: &str = r"^[!-~]+$";
/// A command must begin with a program.
pub(crate) const PROGRAM: &str = r"self[0].matches('\\S')";

/// A CEL rule that the API server enforces.
pub(crate) struct Rule(Value);

impl Rule {
    pub(crate) fn new(rule: impl AsRef<str>) -> Self {
        Self(json!({ "rule": rule.as_ref() }))
    }

    pub(crate) fn message(mut self, message: &str) -> Self {
        self.0["message"] = message.into();
        self
    }

    pub(crate) fn field_path(mut self, path: &str) -> Self {
        self.0["fieldPath"] = path.into();
        self
    }
}

impl Transform for Rule {
    fn transform(&mut self, schema: &mut Schema) {
        let rules = schema.ensure_object().entry("x-kubernetes-validations");
        if let Value::Array(rules) = rules.or_insert_with(|| json!([])) {
            rules.push(self.0.clone());
        }
    }
}

/// Lists only the words of an optional enum.
pub(crate) fn without_null(schema: &mut Schema) {
    if let Some(Value::Array(words)) = schema.get_mut("enum") {
        words.retain(Value::is_string);
    }
}

/// A price or a limit: a whole number, or a decimal one as a text.
#[must_use]
pub fn decimal(_generator: &mut SchemaGenerator) -> Schema {
    amount(0, crate::limits::AMOUNT_MAX.into(), r"^[0-9]{1,9}(\.[0-9]{1,9})?$")
}

/// A whole number within bounds, or a text of a pattern.
#[must_use]
pub fn amount(minimum: i64, maximum: i64, pattern: &str) -> Schema {
    json_schema!({
        "x-kubernetes-int-or-string": true, "minimum": minimum, "maximum": maximum, "maxLength": 20, "pattern": pattern,
    })
}
