//! Reads a pair from outside and checks it once, so that the rest may trust it.

use std::io::{self, Read};

use ringrift_spec::limits;
use ringrift_spec::run::validate;
use ringrift_wire::pair::PairSpec;

/// The texts of a run's contestants fit a payload of the queue; JSON may double them, by escapes. A tune's trial has five.
const SPEC_BYTES_MAX: usize = 16 * limits::PAYLOAD_BYTES_MAX;

/// Why the spec of a pair is invalid.
#[derive(Debug, thiserror::Error)]
pub enum SpecError {
    /// Standard input failed.
    #[error("cannot read the pair from standard input: {0}")]
    Read(#[source] io::Error),
    /// More input than any pair has.
    #[error("the pair is longer than {SPEC_BYTES_MAX} bytes")]
    TooLong,
    /// The input is not a pair.
    #[error("pair field {path}: {reason}")]
    Shape {
        /// The path in the JSON.
        path: String,
        /// The error of the parser.
        reason: String,
    },
    /// A field has a value that cannot be played.
    #[error("pair field {0}")]
    Value(#[from] validate::SpecError),
}

/// Reads a pair and checks every field.
///
/// # Errors
/// The input is not a pair that can be played; the error names the field.
pub fn read(input: impl Read) -> Result<PairSpec, SpecError> {
    let mut bytes = Vec::new();
    let bound = SPEC_BYTES_MAX as u64 + 1;
    input.take(bound).read_to_end(&mut bytes).map_err(SpecError::Read)?;
    if bytes.len() > SPEC_BYTES_MAX {
        return Err(SpecError::TooLong);
    }
    let mut json = serde_json::Deserializer::from_slice(&bytes);
    let spec: PairSpec = serde_path_to_error::deserialize(&mut json).map_err(|error| {
        SpecError::Shape { path: error.path().to_string(), reason: error.inner().to_string() }
    })?;
    json.end()
        .map_err(|error| SpecError::Shape { path: ".".to_owned(), reason: error.to_string() })?;
    spec.validate()?;
    Ok(spec)
}

#[cfg(test)]
mod tests {
    use ringrift_support::specs::{self, Part};
    use serde_json::{Value, json};

    use super::*;

    type Change = fn(&mut Value);

    fn valid() -> Value {
        let contestant = |name: &str| json!({"name": name, "argv": ["own"], "options": {}, "limit": {"nodes": 100}});
        json!({"contestants": [contestant("a"), contestant("b")], "seed": 1, "index": 0})
    }

    fn refused(change: impl FnOnce(&mut Value)) -> String {
        let mut spec = valid();
        change(&mut spec);
        read(spec.to_string().as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn a_pair_with_its_defaults_is_read() {
        let spec = read(valid().to_string().as_bytes()).unwrap();
        assert_eq!((spec.opening_plies, spec.plies_max, spec.reply_timeout_ms), (8, 400, 10_000));
    }

    #[test]
    fn a_pair_is_held_to_the_bounds_of_every_door() {
        for (part, [_, fields], refused) in specs::cases() {
            let mut spec = valid();
            let path = match part {
                Part::Contestant => {
                    spec["contestants"][0] = specs::with(spec["contestants"][0].take(), &fields);
                    "contestants[0]."
                }
                Part::Game => {
                    spec = specs::with(spec, &fields);
                    ""
                }
                Part::Process | Part::Job | Part::Gauntlet | Part::Tournament => continue,
            };
            let error = read(spec.to_string().as_bytes()).err().map(|error| error.to_string());
            match (error, refused) {
                (None, None) => {}
                (Some(error), Some([_, field])) => {
                    assert!(error.contains(&format!("field {path}{field}")), "{field}: {error}");
                }
                (error, refused) => panic!("{fields}: {error:?} instead of {refused:?}"),
            }
        }
    }

    #[test]
    fn every_bad_field_of_a_pair_alone_is_named() {
        let cases: [(&str, Change); 5] = [
            ("contestants[0].limit", |v| v["contestants"][0]["limit"] = json!({"minutes": 1})),
            ("reply_timeout_ms", |v| v["reply_timeout_ms"] = json!(1)),
            ("replies", |v| v["replies"] = json!(1)),
            ("index", |v| {
                v["opening_plies"] = json!(0);
                v["index"] = json!(1);
            }),
            ("index", |v| v["index"] = json!(-1)),
        ];
        for (field, change) in cases {
            let error = refused(change);
            assert!(error.contains(field), "{field}: {error}");
        }
    }

    #[test]
    fn other_input_is_refused() {
        assert!(matches!(read(&b""[..]), Err(SpecError::Shape { .. })));
        assert!(matches!(read(&b"{} {}"[..]), Err(SpecError::Shape { .. })));
        assert!(matches!(read(io::repeat(b' ')), Err(SpecError::TooLong)));
        let trailing = format!("{} x", valid());
        assert!(matches!(read(trailing.as_bytes()), Err(SpecError::Shape { .. })));
    }

    #[test]
    fn fuzzed_pairs_are_read_or_refused() {
        ringrift_support::fuzz::check(&[valid().to_string()], 20_000, |bytes| read(bytes).is_ok());
    }
}
