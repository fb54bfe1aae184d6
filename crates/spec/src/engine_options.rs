//! The options of an engine, in the order in which it gets them.

use std::collections::BTreeMap;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Options in order; a name may repeat.
///
/// They are encoded as a map if a map can hold them, that is if the names ascend, and otherwise as a list of names and values.
/// Formats below 10 have only the map.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EngineOptions(Vec<EngineOption>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct EngineOption {
    name: String,
    value: String,
}

impl EngineOptions {
    /// Adds an option after the others.
    pub fn push(&mut self, name: String, value: String) {
        self.0.push(EngineOption { name, value });
    }

    /// Names and values.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&String, &String)> + Clone {
        self.0.iter().map(|it| (&it.name, &it.value))
    }

    /// The values.
    pub fn values(&self) -> impl Iterator<Item = &String> + Clone {
        self.0.iter().map(|it| &it.value)
    }

    /// The values, to be changed.
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.0.iter_mut().map(|it| &mut it.value)
    }

    /// The last value of an option.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&String> {
        self.0.iter().rfind(|it| it.name == name).map(|it| &it.value)
    }

    /// The number of options, with repeats.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are none.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether they are encoded as a map.
    #[must_use]
    pub fn is_map(&self) -> bool {
        self.0.is_sorted_by(|one, next| one.name < next.name)
    }

    /// The last value of each option, ordered by name.
    #[must_use]
    pub fn to_map(&self) -> Self {
        let last = BTreeMap::from_iter(self.iter());
        last.into_iter().map(|(name, value)| (name.clone(), value.clone())).collect()
    }

    /// Orders them by name. Repeats keep their order.
    pub fn sort(&mut self) {
        self.0.sort_by(|one, other| one.name.cmp(&other.name));
    }

    /// The search threads that they set: `Threads` in UCI, `cores` in XBoard.
    #[must_use]
    pub fn threads(&self) -> Option<u32> {
        let names = ["threads", "cores"];
        let last =
            self.0.iter().rfind(|it| names.iter().any(|name| it.name.eq_ignore_ascii_case(name)));
        last?.value.parse().ok()
    }
}

/// A map stays a map.
impl Extend<(String, String)> for EngineOptions {
    fn extend<I: IntoIterator<Item = (String, String)>>(&mut self, options: I) {
        let was_map = self.is_map();
        self.0.extend(Self::from_iter(options).0);
        if was_map {
            self.sort();
        }
    }
}

impl FromIterator<(String, String)> for EngineOptions {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(options: I) -> Self {
        Self(options.into_iter().map(|(name, value)| EngineOption { name, value }).collect())
    }
}

impl<const N: usize> From<[(String, String); N]> for EngineOptions {
    fn from(options: [(String, String); N]) -> Self {
        Self::from_iter(options)
    }
}

impl Serialize for EngineOptions {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.is_map() {
            serializer.collect_map(self.iter())
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for EngineOptions {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum MapOrList {
            Map(BTreeMap<String, String>),
            List(Vec<EngineOption>),
        }
        // A positional encoding has the same bytes for both.
        if !deserializer.is_human_readable() {
            return Vec::deserialize(deserializer).map(Self);
        }
        Ok(match MapOrList::deserialize(deserializer)? {
            MapOrList::Map(map) => Self::from_iter(map),
            MapOrList::List(list) => Self(list),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_encodings_are_written_as_they_were_read() {
        let list = r#"[{"name":"Threads","value":"2"},{"name":"Threads","value":"4"}]"#;
        for text in [r#"{"Hash":"8","Threads":"4"}"#, list] {
            let options: EngineOptions = serde_json::from_str(text).unwrap();
            assert_eq!(serde_json::to_string(&options).unwrap(), text);
            assert_eq!((options.len(), options.threads()), (2, Some(4)));
        }
    }
}
