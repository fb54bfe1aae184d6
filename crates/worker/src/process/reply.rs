//! Reads the line by which a persistent program says that it has done a task.
//!
//! `{"id": "w7", "result": {"moves": 81}}` or `{"id": "w7", "error": "no such opening", "retry": false}`.

use ringrift_spec::limits::RESULT_BYTES_MAX;
use ringrift_wire::exact::ExactJson;
use serde::Deserialize;

use super::{Ending, bytes, object};

#[derive(Deserialize)]
struct Line {
    #[serde(default)]
    result: ExactJson,
    error: Option<String>,
    /// Whether another attempt may help.
    #[serde(default = "yes")]
    retry: bool,
}

const fn yes() -> bool {
    true
}

pub(super) fn read(line: &[u8]) -> Ending {
    let failed = |error: String| Ending::Failed { error, retry: false };
    // The supervisor cuts a long line before its end.
    if line.len() > RESULT_BYTES_MAX && !line.ends_with(b"\n") {
        return Ending::Oversized { line: None };
    }
    if bytes::is_reply(line) {
        return Ending::Oversized { line: Some(line.to_vec()) };
    }
    match object::parse(line) {
        Ok(Line { error: Some(error), retry, result: _ }) => Ending::Failed { error, retry },
        Ok(Line { result, .. }) if object::fits(&result) => Ending::Done { result },
        Ok(Line { result, .. }) => object::oversized(&result, line),
        Err(error) => failed(format!("the program replied with a line that is no JSON: {error}")),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn a_reply_has_a_result_or_an_error() {
        let done = |result: Value| Ending::Done { result: result.into() };
        let failed = |error: &str, retry| Ending::Failed { error: error.to_owned(), retry };
        assert_eq!(read(br#"{"id": "w7", "result": [1, 2]}"#), done(json!([1, 2])));
        assert_eq!(read(br#"{"id": "w7", "result": [NaN]}"#), done(json!([null])));
        assert_eq!(read(br#"{"id": "w7"}"#), done(Value::Null));
        assert_eq!(read(br#"{"id": "w7", "error": "no"}"#), failed("no", true));
        assert_eq!(read(br#"{"id": "w7", "error": "no", "retry": false}"#), failed("no", false));
        let long =
            format!("{{\"id\": \"w7\", \"result\": \"{}\"}}\n", "x".repeat(RESULT_BYTES_MAX))
                .into_bytes();
        assert_eq!(read(&long[..long.len() - 9]), Ending::Oversized { line: None });
        assert_eq!(read(&long), Ending::Oversized { line: Some(long.clone()) });
        assert!(read(br#"{"id": "w7", "result": nil}"#).to_string().contains("no JSON"));
    }

    #[test]
    fn fuzzed_replies_of_programs_are_read() {
        let samples = [
            r#"{"id":"w1","result":{"loss":NaN,"n":[1,-2e9]}}"#,
            r#"{"error":"no","retry":false,"id":"w1"}"#,
        ];
        ringrift_support::fuzz::check(&samples, 50_000, |bytes| {
            read(bytes);
            crate::process::object::read(bytes).is_some()
        });
    }
}
