//! Reads the JSON object that a program prints as its result.

use ringrift_spec::limits;
use ringrift_wire::exact::ExactJson;
use serde::de::{DeserializeOwned, IgnoredAny};

use super::ending::Ending;

/// Words that Python and others write for numbers that JSON does not have.
const NO_NUMBERS: [&[u8]; 3] = [b"NaN", b"-Infinity", b"Infinity"];

/// Reads a line of JSON. `NaN` and infinite numbers become null, since a network that diverged has a result too.
pub(super) fn parse<T: DeserializeOwned>(line: &[u8]) -> serde_json::Result<T> {
    serde_json::from_slice(line)
        .or_else(|_strict| serde_json::from_slice(&replace_non_finite(line, |_| b"null".to_vec())))
}

/// The object in a line; `None` if the line is none.
pub(super) fn read(line: &[u8]) -> Option<ExactJson> {
    let object = parse(line).ok().filter(ExactJson::is_object)?;
    fits(&object).then_some(object)
}

/// Whether the cluster takes a value as a result.
pub(crate) fn fits(value: &ExactJson) -> bool {
    value.depth() <= limits::JSON_DEPTH_MAX && value.json().len() <= limits::RESULT_BYTES_MAX
}

/// The ending of a program whose last line is an object that does not [fit](fits); `None` if it fits, or is ordinary output.
pub(super) fn unfit(line: &[u8]) -> Option<Ending> {
    if !line.trim_ascii_start().starts_with(b"{") {
        return None;
    }
    match parse::<ExactJson>(line) {
        Ok(object) => (!fits(&object)).then(|| oversized(&object, line)),
        // Skipping a string does not decode it.
        Err(_) => parse::<IgnoredAny>(line).is_ok().then(|| Ending::Failed {
            error: "the result has a string that is not valid UTF-8".to_owned(),
            retry: false,
        }),
    }
}

/// The ending for a line whose result does not [fit](fits).
pub(super) fn oversized(result: &ExactJson, line: &[u8]) -> Ending {
    if result.depth() > limits::JSON_DEPTH_MAX {
        let error =
            format!("the result is nested more than {} levels deep", limits::JSON_DEPTH_MAX);
        return Ending::Failed { error, retry: false };
    }
    Ending::Oversized { line: Some(line.to_vec()) }
}

/// Whether a line begins and ends like a JSON object.
pub(super) fn is_likely(line: &[u8]) -> bool {
    matches!(line.trim_ascii(), [b'{', inner @ .., b'}'] if inner.trim_ascii_start().starts_with(b"\""))
}

/// Turns `NaN` and infinite numbers into strings.
pub(crate) fn quote_non_finite(json: &[u8]) -> Vec<u8> {
    replace_non_finite(json, |word| [&b"\""[..], word, b"\""].concat())
}

fn replace_non_finite(mut line: &[u8], new: impl Fn(&[u8]) -> Vec<u8>) -> Vec<u8> {
    let mut text = Vec::with_capacity(line.len());
    let mut is_text = false;
    let mut is_escaped = false;
    while let Some((byte, rest)) = line.split_first() {
        let word = NO_NUMBERS.iter().find(|word| !is_text && line.starts_with(word));
        if let Some(word) = word {
            text.extend(new(word));
            line = line.get(word.len()..).unwrap_or_default();
            continue;
        }
        if *byte == b'"' && !is_escaped {
            is_text = !is_text;
        }
        is_escaped = *byte == b'\\' && !is_escaped;
        text.push(*byte);
        line = rest;
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_diverged_network_has_a_result() {
        let line = br#"{"loss": NaN, "low": -Infinity, "note": "NaN \" Infinity", "lr": 0.1}"#;
        let expected = json!({ "loss": null, "low": null, "note": "NaN \" Infinity", "lr": 0.1 });
        assert_eq!(read(line).unwrap().rounded(), expected);
        for line in ["NaN", "[1]", "{\"a\": NaNa}", "epoch 3: loss NaN", ""] {
            assert_eq!(read(line.as_bytes()), None, "{line}");
        }
    }

    #[test]
    fn an_object_that_the_cluster_would_refuse_is_no_result() {
        let nested = |depth: usize| format!("{{\"a\":{}{}}}", "[".repeat(depth), "]".repeat(depth));
        assert!(read(nested(limits::JSON_DEPTH_MAX - 1).as_bytes()).is_some());
        assert_eq!(read(nested(limits::JSON_DEPTH_MAX).as_bytes()), None);
        let numbers = format!("{{\"a\":[{}0]}}", "NaN,".repeat(15_000));
        assert!(numbers.len() < limits::RESULT_BYTES_MAX);
        assert_eq!(read(numbers.as_bytes()), None, "null is longer than NaN");
    }
}
