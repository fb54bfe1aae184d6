//! A result as a table row, in which the task's index, its parameters and its printed fields share one set of names.
//!
//! Task 0 with the parameters `task` = `mnist` and `lr` = `0.1` prints `{"lr": 0.0}`. Its row is
//! `{"task": 0, "parameter.task": "mnist", "parameter.lr": 0.1, "lr": 0.0}`.

use std::collections::BTreeSet;

use super::TaskResult;
use crate::exact::{ExactJson, Fields};

/// The column with the task's index.
pub const TASK: &str = "task";
/// The prefix of a parameter whose name is taken.
pub const PARAMETER: &str = "parameter.";
/// The prefix of a printed field whose name is taken.
pub const RESULT: &str = "result.";
/// Fields of all results together. A table with more has mostly empty cells.
pub const COLUMNS_MAX: usize = 1_000;

/// Puts `prefix` before a name until it is free.
pub fn free_name(prefix: &str, name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let mut name = name.to_owned();
    while is_taken(&name) {
        name.insert_str(0, prefix);
    }
    name
}

/// Adds a field under a [`free_name`].
pub fn add(fields: &mut Fields, prefix: &str, name: &str, value: ExactJson) {
    let name = free_name(prefix, name, |name| fields.contains_key(name));
    fields.insert(name, value);
}

/// Whether a column holds one of the Job's parameters.
#[must_use]
pub fn is_parameter(name: &str, parameters: &[String]) -> bool {
    parameters.iter().any(|it| it == name || it == name.trim_start_matches(PARAMETER))
}

/// Orders the names of rows for a table: the index, the parameters, then the printed fields.
#[must_use]
pub fn header(names: BTreeSet<String>, parameters: &[String]) -> Vec<String> {
    let mut header = Vec::from_iter(names);
    header.sort_by_cached_key(|name| (name != TASK, !is_parameter(name, parameters)));
    header
}

/// Joins a result from a blob with the fields that its task has beside it: parameters, outputs, and copies of short fields.
#[must_use]
pub fn joined(printed: ExactJson, beside: Fields, parameters: &[String]) -> ExactJson {
    if beside.is_empty() {
        return printed;
    }
    let own = printed.fields();
    let mut fields = beside;
    drop(printed);
    let mut displaced = Vec::new();
    for (name, value) in own {
        match fields.get(&name).filter(|other| other.text() != value.text()) {
            None => drop(fields.insert(name, value)),
            Some(other) if parameters.contains(&name) => {
                displaced.push((PARAMETER, name.clone(), other.clone()));
                fields.insert(name, value);
            }
            Some(_) if fields.get(&format!("{RESULT}{name}")) == Some(&value) => {}
            Some(_) => displaced.push((RESULT, name, value)),
        }
    }
    for (prefix, name, value) in displaced {
        add(&mut fields, prefix, &name, value);
    }
    ExactJson::of(&fields)
}

impl TaskResult {
    /// Joins a task's output and its parameters. A parameter that the program printed unchanged appears once.
    pub fn new<'a>(
        index: u32,
        printed: ExactJson,
        parameters: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Self {
        let mut parameters = parameters.peekable();
        if parameters.peek().is_none() {
            return Self { index, result: printed, parameters: Fields::new(), blob: None };
        }
        let mut fields = printed.fields();
        let mut displaced = Vec::new();
        for (name, text) in parameters {
            if fields.entry(name.to_owned()).or_insert_with(|| typed(text)).text() != text {
                displaced.push((name, text));
            }
        }
        for (name, text) in displaced {
            add(&mut fields, PARAMETER, name, typed(text));
        }
        if printed.is_object() || printed.is_null() {
            return Self {
                index,
                result: ExactJson::of(&fields),
                parameters: Fields::new(),
                blob: None,
            };
        }
        fields.remove("result");
        Self { index, result: printed, parameters: fields, blob: None }
    }

    /// All its values by column. `parameters` are the names in [`super::ResultPage`].
    #[must_use]
    pub fn row(&self, parameters: &[String]) -> Fields {
        let mut fields = self.result.fields();
        fields.extend(self.parameters.clone());
        let index = ExactJson::of(&self.index);
        if let Some(own) = fields.insert(TASK.to_owned(), index.clone()) {
            let is_displaced = fields.contains_key(&format!("{PARAMETER}{TASK}"));
            if !is_displaced && parameters.iter().any(|name| name == TASK) {
                add(&mut fields, PARAMETER, TASK, own);
            } else if own != index {
                add(&mut fields, RESULT, TASK, own);
            }
        }
        fields
    }
}

/// A parameter in JSON: a number if a reader gets the same digits back, else a string.
fn typed(text: &str) -> ExactJson {
    let float = text.parse::<f64>().ok().filter(|it| it.is_finite() && keeps_digits(text, *it));
    float.and_then(|_| text.parse().ok()).unwrap_or_else(|| ExactJson::of(text))
}

/// True for `64`, `2.0` and `1e-05`; false for the version `3.10` and the commit `1234e56`.
fn keeps_digits(text: &str, float: f64) -> bool {
    let (digits, exponent) = text.split_once('e').unwrap_or((text, ""));
    let decimals = digits.split_once('.').map_or(0, |(_, decimals)| decimals.len());
    if exponent.is_empty() && decimals == 0 {
        return text != "-0" && !text.contains('E');
    }
    let mantissa = |text: String| text.split('e').next().unwrap_or_default().to_owned();
    let shortest = match exponent {
        "" if float.fract() == 0.0 => format!("{float}.0"),
        "" => float.to_string(),
        _ if exponent.starts_with('0') => return false,
        _ => mantissa(format!("{float:e}")),
    };
    // Between two equally near shortest forms, Python takes the even one and Rust the larger.
    let even = || match exponent {
        "" => format!("{float:.decimals$}"),
        _ => mantissa(format!("{float:.decimals$e}")),
    };
    digits == shortest || digits.len() == shortest.len() && digits == even()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_is_a_number_only_if_that_keeps_its_digits() {
        let numbers =
            "64 -7 0.1 2.0 -0.0 1e-3 1e-05 1e+16 2.9802322387695312e-08 18446744073709551617";
        for text in numbers.split(' ') {
            assert_eq!(typed(text).json(), text);
        }
        let texts =
            "3.10 007 1234e56 1e00012 1e999 1e-999 1E5 -0 +1 .5 1. inf true 0.10000000000000001 ";
        for text in texts.split(' ') {
            assert_eq!(typed(text), ExactJson::of(text));
        }
    }

    #[test]
    fn no_value_is_lost_for_its_name() {
        for (name, printed, expected) in [
            ("task", "null", r#"{"parameter.task":7,"task":0}"#),
            ("task", r#"{"task":8}"#, r#"{"parameter.task":7,"result.task":8,"task":0}"#),
            ("lr", r#"{"lr":7,"task":0}"#, r#"{"lr":7,"task":0}"#),
            ("lr", r#"{"lr":0.0}"#, r#"{"lr":0.0,"parameter.lr":7,"task":0}"#),
            ("result", "[1]", r#"{"parameter.result":7,"result":[1],"task":0}"#),
            (
                "a",
                r#"{"a":1,"parameter.a":2}"#,
                r#"{"a":1,"parameter.a":2,"parameter.parameter.a":7,"task":0}"#,
            ),
        ] {
            let result = TaskResult::new(0, printed.parse().unwrap(), [(name, "7")].into_iter());
            assert_eq!(ExactJson::of(&result.row(&[name.to_owned()])).json(), expected);
        }
        let names = ["loss", "lr", "parameter.lr", "task"].map(str::to_owned);
        assert_eq!(
            header(names.into(), &["lr".to_owned()]),
            ["task", "lr", "parameter.lr", "loss"]
        );
    }
}
