//! JSON of callers: read into a known shape, and refused with the name of the field at fault.

pub use ringrift_spec::exact::check_depth;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::problem::Code;
use serde::de::DeserializeOwned;

use crate::requests::failure::Failure;

/// Reads a JSON value that is a field of a body, of a known shape.
pub fn parse_field<T: DeserializeOwned>(field: &str, value: &ExactJson) -> Result<T, Failure> {
    let mut json = serde_json::Deserializer::from_str(value.json());
    serde_path_to_error::deserialize(&mut json).map_err(|error| {
        let path = match error.path().to_string().as_str() {
            "." => field.to_owned(),
            inner => format!("{field}.{inner}"),
        };
        of_shape(&path, &error.into_inner().to_string())
    })
}

/// JSON of another shape than asked for: which field, and what is wrong with it.
pub fn of_shape(path: &str, message: &str) -> Failure {
    let path = if path == "." { "" } else { path };
    // Serde's position in the text says less than the path.
    let message = message.split(" at line ").next().unwrap_or(message);
    let quoted = || message.split('`').nth(1).unwrap_or_default();
    let (code, field) = if message.starts_with("unknown field") {
        (Code::UnknownField, joined(path, quoted()))
    } else if message.starts_with("missing field") {
        (Code::MissingField, joined(path, quoted()))
    } else if message.starts_with("invalid type") || message.starts_with("invalid length") {
        (Code::WrongType, path.to_owned())
    } else if message.starts_with("duplicate field") {
        (Code::InvalidValue, joined(path, quoted()))
    } else {
        (Code::InvalidValue, path.to_owned())
    };
    let field = if field.is_empty() { "body".to_owned() } else { field };
    let text = format!("{field}: {message}");
    Failure::problem(code, text).at(field)
}

/// A path with a field's name at its end, once.
fn joined(path: &str, name: &str) -> String {
    let is_there = path == name || path.strip_suffix(name).is_some_and(|rest| rest.ends_with('.'));
    match (path.is_empty(), is_there) {
        (true, _) => name.to_owned(),
        (false, true) => path.to_owned(),
        (false, false) => format!("{path}.{name}"),
    }
}

#[cfg(test)]
mod tests {
    use ringrift_core::limits::JSON_DEPTH_MAX;
    use ringrift_spec::exact::depth;

    use super::*;

    #[test]
    fn depth_counts_what_is_inside_each_other_and_no_brackets_in_strings() {
        for (text, expected) in
            [("7", 0), ("{}", 1), (r#"[{"a":[]},[]]"#, 3), (r#"["[[", "\"[", "\\", [1]]"#, 2)]
        {
            assert_eq!(depth(text), expected, "{text}");
        }
        let nested = |levels: usize| "[".repeat(levels) + &"]".repeat(levels);
        assert!(check_depth("config", &nested(JSON_DEPTH_MAX)).is_ok());
        let refused =
            Failure::from(check_depth("config", &nested(JSON_DEPTH_MAX + 1)).unwrap_err())
                .into_problem();
        assert_eq!((refused.code, refused.field.as_deref()), (Code::InvalidValue, Some("config")));
    }
}
