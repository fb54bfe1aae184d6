//! Changes of a Training's spec.

use std::fmt;

pub use json_patch::merge as merge_patch;
use ringrift_spec::training::http::TrainingSpec;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use utoipa::{IntoParams, ToSchema};

/// The start of a digest, which is enough to recognise it.
const DIGEST_CHARS_SHOWN: usize = 19;

/// A change of the spec. One that changes nothing adds no revision, but still retries failed runs.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TrainingUpdate {
    /// A whole spec. Only its differences from the last whole spec are applied, so earlier patches stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spec: Option<TrainingSpec>,
    /// A JSON merge patch (RFC 7396), applied after `spec`: `{"settings": {"lr": 0.003}}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patch: Option<Value>,
    /// Another pool of pods, as in `POST /runs`. By default the pools stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// Another pool for the trainer; by default `pool`, if that is given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub train_pool: Option<String>,
    /// The same for the `prepare` step.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub prepare_pool: Option<String>,
}

/// Query of `GET /trainings/{training_id}/spec`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SpecQuery {
    /// The revision; 0 is the spec of the start. By default the newest.
    #[serde(default)]
    pub revision: Option<u32>,
}

/// An update that has changed the spec.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct RevisionStatus {
    /// The revision that it made.
    pub revision: u32,
    /// The first generation that uses it.
    pub generation: u32,
    /// Unix seconds.
    pub at: f64,
    /// The person.
    pub by: Option<String>,
    /// Its changes.
    pub fields: Vec<FieldChange>,
}

/// A changed field of a spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct FieldChange {
    /// Its path, such as `settings.lr`.
    pub path: String,
    /// Its earlier value; null if it had none.
    pub old: Value,
    /// Its new value; null if it was removed.
    pub new: Value,
}

/// Such as `settings.lr: 0.01 -> 0.003`.
impl fmt::Display for FieldChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = |value: &Value| match value {
            Value::Null => "unset".to_owned(),
            Value::String(digest) if self.path == "upload" => {
                digest.chars().take(DIGEST_CHARS_SHOWN).collect()
            }
            other => other.to_string(),
        };
        let old = shown(&self.old);
        let new = shown(&self.new);
        write!(f, "{}: {old} -> {new}", self.path)
    }
}

/// The revisions that ran the stages of a generation. They differ if an update has repaired a stage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct StageRevisions {
    /// Of its games and their replays.
    pub play: u32,
    /// Of its model.
    pub train: u32,
    /// Of the test of that model.
    pub gate: u32,
}

/// The merge patch that turns `old` into `new`.
#[must_use]
pub fn merge_diff(old: &Value, new: &Value) -> Value {
    let (Value::Object(before), Value::Object(after)) = (old, new) else { return new.clone() };
    let names = after.keys().chain(before.keys().filter(|name| !after.contains_key(*name)));
    let changed = names.filter(|name| before.get(*name) != after.get(*name));
    Value::Object(changed.map(|name| (name.clone(), merge_diff(&old[name], &new[name]))).collect())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_difference_of_two_values_patches_the_one_into_the_other() {
        let mut old = json!({ "a": { "b": 1, "c": 2 }, "d": [1], "e": 1, "f": 1 });
        let new = json!({ "a": { "b": 1 }, "d": [2], "e": { "g": 1 }, "f": 1 });
        let patch = merge_diff(&old, &new);
        assert_eq!(patch, json!({ "a": { "c": null }, "d": [2], "e": { "g": 1 } }));
        merge_patch(&mut old, &patch);
        assert_eq!(old, new);
    }
}
