//! The run for which a directory is uploaded, as far as it is known. It decides which warnings apply.

use std::str::FromStr;

use ringrift_snapshot::requirements::{self, Choice};
use serde::Deserialize;
use serde_json::Value;

/// The Python client passes it as JSON.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Purpose {
    pub(crate) setup: Option<String>,
    /// The words of its commands, and the names of its variables.
    pub(crate) words: Vec<String>,
}

impl Purpose {
    /// That of a run whose setup is a command.
    pub(crate) fn with_own_setup() -> Self {
        Self { setup: Some("true".to_owned()), words: Vec::new() }
    }

    /// That of a Kubernetes object.
    pub(crate) fn of_object(object: &Value, setup: Option<&str>) -> Self {
        let mut words = Vec::new();
        add_words(object, &mut words);
        Self { setup: setup.map(str::to_owned), words }
    }

    pub(super) fn names(&self, variable: &str) -> bool {
        self.words.iter().any(|word| word == variable)
    }

    /// `None` if its setup is a command.
    pub(super) fn choice(&self) -> Option<Choice> {
        let mut choice = Choice::of(self.setup.as_deref(), &[])?;
        choice.options.extend(self.commands().flat_map(requirements::chosen_by));
        Some(choice)
    }

    pub(super) fn options_of_uv_run(&self) -> Vec<String> {
        self.commands().flat_map(requirements::options_of_uv_run).collect()
    }

    /// Any word may begin a command.
    fn commands(&self) -> impl Iterator<Item = &[String]> {
        (0..self.words.len()).map(|start| &self.words[start..])
    }
}

impl FromStr for Purpose {
    type Err = serde_json::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        serde_json::from_str(text)
    }
}

fn add_words(value: &Value, words: &mut Vec<String>) {
    match value {
        Value::String(word) => words.push(word.clone()),
        Value::Array(values) => values.iter().for_each(|inner| add_words(inner, words)),
        Value::Object(fields) => {
            for (key, inner) in fields {
                words.push(key.clone());
                add_words(inner, words);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
