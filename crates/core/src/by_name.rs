//! Encodes a value by the names of its fields, as JSON text.
//!
//! Log entries and snapshots hold values in the order of their fields, without names. That is small and fast, but
//! a struct can never get another field: every entry of an older version would be misread. So the settings that
//! people write, such as the spec of a run, are one text inside the entry: `{"completions":100,...}`. They are
//! rare, or short, and each version adds to them. A field of them says `#[serde(with = "crate::by_name")]`.
//!
//! Types that are encoded this way refuse fields that they do not know. An agent that ignored one would compute
//! another state than the rest.

use alloc::string::String;
use core::fmt;
use core::marker::PhantomData;

use serde::de::{self, DeserializeOwned, Deserializer, Visitor};
use serde::ser::{self, Serialize, Serializer};

/// Writes the value as text. In a format for people it stays as it is.
///
/// # Errors
/// As the serializer has them.
pub(crate) fn serialize<T: Serialize, S: Serializer>(
    value: &T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    if serializer.is_human_readable() {
        return value.serialize(serializer);
    }
    let text: String = serde_json::to_string(value).map_err(ser::Error::custom)?;
    serializer.serialize_str(&text)
}

/// Reads what [`serialize`] wrote.
///
/// # Errors
/// When the text is none of `T`: it is damaged, or a later version wrote a field that this one does not know.
pub(crate) fn deserialize<'de, T: DeserializeOwned, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<T, D::Error> {
    if deserializer.is_human_readable() {
        return T::deserialize(deserializer);
    }
    // Not `deserialize_str`: it would hold each text of a snapshot until the last one is read.
    deserializer.deserialize_string(Text(PhantomData))
}

struct Text<T>(PhantomData<T>);

impl<T: DeserializeOwned> Visitor<'_> for Text<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the text of a JSON object")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        serde_json::from_str(text).map_err(E::custom)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::queue::item::Needs;
    use crate::queue::resources::Capacity;
    use crate::queue::tenant::QueueSettings;
    use crate::run::RunSpec;

    /// Objects with free keys.
    const MAPS: &[&str] = &["env", "labels", "options", "baselines", "gpus"];

    /// Copies of a value, each with a field more in one of its objects.
    fn with_a_later_field(value: &Value, name: &str) -> Vec<Value> {
        let mut copies = Vec::new();
        match value {
            Value::Object(fields) => {
                // An enum's variant is an object of one field, which is one too many as well.
                if !MAPS.contains(&name) {
                    let mut more = fields.clone();
                    more.insert("later".to_owned(), json!(1));
                    copies.push(Value::Object(more));
                }
                for (name, inner) in fields {
                    copies.extend(with_a_later_field(inner, name).into_iter().map(|inner| {
                        let mut changed = fields.clone();
                        changed.insert(name.clone(), inner);
                        Value::Object(changed)
                    }));
                }
            }
            Value::Array(list) => {
                for (at, inner) in list.iter().enumerate() {
                    copies.extend(with_a_later_field(inner, "").into_iter().map(|inner| {
                        let mut changed = list.clone();
                        changed[at] = inner;
                        Value::Array(changed)
                    }));
                }
            }
            _plain => {}
        }
        copies
    }

    fn refuses_later_fields<T: serde::de::DeserializeOwned>(value: &Value) {
        assert!(serde_json::from_value::<T>(value.clone()).is_ok(), "{value}");
        let copies = with_a_later_field(value, "");
        assert!(!copies.is_empty());
        for copy in copies {
            assert!(serde_json::from_value::<T>(copy.clone()).is_err(), "{copy}");
        }
    }

    #[test]
    fn a_field_of_a_later_version_is_refused_wherever_it_stands() {
        let demand = json!({ "cpu_milli": 1 });
        let needs = json!({ "capabilities": ["a"], "labels": { "a": "b" }, "demand": demand });
        refuses_later_fields::<Needs>(&needs);
        let gpu = json!({ "id": "GPU-a", "model": "H100", "memory_mib": 1 });
        let capacity = json!({
            "cpu_milli": 1, "memory_mib": 1, "gpu_devices": 1, "disk_free_mib": 1, "gpus": { "0": gpu },
        });
        refuses_later_fields::<Capacity>(&capacity);
        let settings =
            json!({ "weight": 1, "max_running": 1, "max_queued": 1, "max_gpu_milli": 1 });
        refuses_later_fields::<QueueSettings>(&settings);
        let job = json!({
            "task": { "argv": ["true"], "env": { "A": "b" } },
            "completions": 1,
            "parallelism": 1,
            "attempts_max": 1,
            "attempt_timeout": 1_000,
            "priority": 50,
            "needs": needs,
        });
        refuses_later_fields::<RunSpec>(&json!({ "Job": job }));
        let player =
            json!({ "name": "a", "argv": ["a"], "options": { "A": "b" }, "limit": { "Nodes": 1 } });
        let play = json!({
            "seed": 1,
            "openings": { "Quiet": 2 },
            "plies_max": 100,
            "reply_timeout": 1_000,
            "time_margin": 10,
            "window": 1,
            "priority": 50,
            "demand": demand,
        });
        let sprt = json!({
            "model": "Normalized",
            "elo0_milli": 0,
            "elo1_milli": 5_000,
            "alpha_ppm": 50_000,
            "beta_ppm": 50_000,
        });
        let against = json!({ "a": { "elo0_milli": 0, "elo1_milli": 1 } });
        let stop = json!({ "pairs_min": 1, "pairs_max": 9, "sprt": sprt, "baselines": against });
        let gauntlet =
            json!({ "candidate": player, "baselines": [player], "play": play, "stop": stop });
        refuses_later_fields::<RunSpec>(&json!({ "Gauntlet": gauntlet }));
        let tournament = json!({ "contestants": [player, player], "play": play, "pairs": 1 });
        refuses_later_fields::<RunSpec>(&json!({ "Tournament": tournament }));
    }
}
