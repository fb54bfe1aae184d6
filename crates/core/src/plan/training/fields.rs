//! The fields of a task's result, and the numbers among them.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_spec::training::children::{MODELS_FIELD, model_numbers};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::data::BlobId;
use crate::limits;
use crate::run::stored::StoredResult;
use crate::training::Metrics;

/// The fields that a program has reported, and the digests of its outputs.
#[derive(Clone)]
pub(super) struct ResultFields(BTreeMap<String, Value>);

impl ResultFields {
    /// Reads each field alone, so that one which no [`Value`] can hold, such as `1e999`, spoils no other.
    pub(super) fn read(text: &str) -> Option<Self> {
        let mut raw: BTreeMap<String, &RawValue> = serde_json::from_str(text).ok()?;
        // The agent writes these two for a program without a result.
        if raw.remove("output_tail").is_some() {
            raw.remove("exit_code");
        }
        let fields = raw
            .into_iter()
            .filter_map(|(name, raw)| Some((name, serde_json::from_str::<Value>(raw.get()).ok()?)));
        Some(Self(fields.filter(|(_, value)| !value.is_null()).collect()))
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn is_true(&self, name: &str) -> bool {
        self.0.get(name) == Some(&Value::Bool(true))
    }

    pub(super) fn blob(&self, name: &str) -> Option<BlobId> {
        self.0.get(name)?.as_str()?.parse().ok()
    }

    /// Lets the number with this path count as `loss`, if there is one.
    pub(super) fn take_as_loss(&mut self, path: &str) {
        let nested = || {
            let (outer, inner) = path.split_once('/')?;
            self.0.get(outer)?.pointer(&format!("/{inner}"))
        };
        if let Some(loss) = self.0.get(path).or_else(nested).cloned() {
            self.0.insert("loss".into(), loss);
            self.0.remove("loss_ppm");
        }
    }

    /// The models that a streaming player names.
    pub(super) fn models(&self) -> Option<Vec<u32>> {
        model_numbers(self.0.get(MODELS_FIELD)?)
    }

    pub(super) fn finite(&self, name: &str) -> Option<f64> {
        self.0.get(name)?.as_f64()
    }

    /// A whole number, also if it is written as `2000.0`.
    #[expect(clippy::cast_possible_truncation, reason = "the result is compared with the number")]
    pub(super) fn count(&self, name: &str) -> Option<u32> {
        let number = self.finite(name)?;
        Some(number as u32).filter(|count| f64::from(*count) == number)
    }

    /// Its numbers with their paths, such as `loss/value`. Outer ones come first, so a long list crowds out no plain metric. The
    /// flag says whether some are missing.
    fn numbers(&self) -> (Vec<(String, f64)>, bool) {
        let mut open =
            VecDeque::from_iter(self.0.iter().map(|(name, value)| (name.clone(), value)));
        let mut numbers = Vec::new();
        let mut is_partial = self.has(StoredResult::FIELD);
        while let Some((path, value)) = open.pop_front() {
            match value {
                _ if path.len() > limits::NAME_BYTES_MAX => is_partial = true,
                Value::Object(fields) => {
                    open.extend(fields.iter().map(|(name, it)| (format!("{path}/{name}"), it)))
                }
                Value::Array(list) => open
                    .extend(list.iter().enumerate().map(|(at, it)| (format!("{path}/{at}"), it))),
                Value::String(text)
                    if ["NaN", "Infinity", "-Infinity"].contains(&text.as_str()) =>
                {
                    numbers.extend(text.parse::<f64>().ok().map(|number| (path, number)));
                }
                _ => numbers.extend(value.as_f64().map(|number| (path, number))),
            }
        }
        (numbers, is_partial)
    }
}

/// The mean of each number over the results that have it, for at most `room` names. A divergence always has room.
pub(super) fn means<'a>(
    results: impl Iterator<Item = &'a ResultFields>,
    except: &[&str],
    room: usize,
) -> Metrics {
    let mut means = BTreeMap::<String, (f64, f64)>::new();
    let mut is_partial = false;
    for (numbers, lacks_some) in results.map(ResultFields::numbers) {
        is_partial |= lacks_some;
        for (name, number) in
            numbers.into_iter().filter(|(name, _)| !except.contains(&name.as_str()))
        {
            if let Some((mean, count)) = means.get_mut(&name) {
                *count += 1.0;
                // A running mean keeps equal numbers exact, but would turn two infinities into NaN.
                *mean += if mean.is_finite() { (number - *mean) / *count } else { number };
            } else if means.len() < room || name == "loss" && !number.is_finite() {
                means.insert(name, (number, 1.0));
            } else {
                is_partial = true;
            }
        }
    }
    Metrics::new(means.into_iter().map(|(name, (mean, _))| (name, mean)), is_partial)
}
