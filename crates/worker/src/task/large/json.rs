//! Copies a result of any length in constant memory.
//!
//! It gets the same treatment as a short one: white space goes, numbers keep their digits, `NaN` and infinities become null,
//! and secrets are hidden. `serde_json` would hold each string in memory, and one string may be the whole result.

use std::io::{self, BufRead as _, BufReader, BufWriter, Read, Write};

use ringrift_spec::job::blobs::StoredResult;
use ringrift_spec::limits::{JSON_DEPTH_MAX, RESULT_BYTES_MAX};
use ringrift_wire::exact::Fields;
use serde::de::IgnoredAny;
use serde_json::Value;

use crate::process::object::quote_non_finite;
use crate::secrets::HIDDEN;

/// A string is decoded in pieces of this length.
const PIECE_BYTES: usize = 64 * 1024;
/// The longest spelling of a character: `\ud83d\ude00`.
const ESCAPE_BYTES_MAX: usize = 12;
/// The cluster keeps copies of short fields, such as a loss beside a long curve: the bytes of one, and of all.
const FIELD_BYTES_MAX: usize = 128;
const FIELDS_BYTES_MAX: usize = 1_024;

/// Why a line yields no result.
#[derive(Debug, thiserror::Error)]
pub(super) enum CopyError {
    #[error("the program replied with a line that is no JSON")]
    Syntax,
    #[error("the result has a string that is not valid UTF-8 or JSON")]
    Encoding,
    #[error("the result is nested more than {JSON_DEPTH_MAX} levels deep")]
    TooDeep,
    #[error("the result has a number of more than {RESULT_BYTES_MAX} digits")]
    LongNumber,
    #[error("the result is longer than {0} bytes; write it to a file, and return its name")]
    TooLong(u64),
    #[error("{error}")]
    Failed { error: String, retry: bool },
    #[error(
        "the result is longer than {RESULT_BYTES_MAX} bytes, and cannot be stored as a blob: {0}"
    )]
    Io(#[from] io::Error),
}

type Copied<T = ()> = Result<T, CopyError>;

pub(super) struct JsonCopy<R, W: Write> {
    source: BufReader<R>,
    target: BufWriter<W>,
    hidden: Vec<String>,
    /// Whether `NaN` and infinities become strings instead of null.
    pub(super) keeps_non_finite: bool,
    /// Set in the parts of a reply around its result.
    is_muted: bool,
    /// The first bytes of the current field.
    head: Vec<u8>,
    short_fields: Fields,
    room: usize,
}

impl<R: Read, W: Write> JsonCopy<R, W> {
    pub(super) fn new(source: R, target: W, hidden: Vec<String>) -> Self {
        Self {
            source: BufReader::with_capacity(PIECE_BYTES, source),
            target: BufWriter::with_capacity(PIECE_BYTES, target),
            hidden,
            keeps_non_finite: false,
            is_muted: false,
            head: Vec::new(),
            short_fields: Fields::new(),
            room: FIELDS_BYTES_MAX,
        }
    }

    /// Copies a last line, or the result in a reply. Returns the short fields.
    pub(super) fn line(mut self, is_reply: bool) -> Copied<Fields> {
        if is_reply { self.reply() } else { self.value(0) }?;
        if self.peek()?.is_some() {
            return Err(CopyError::Syntax);
        }
        self.target.flush()?;
        Ok(self.short_fields)
    }

    fn reply(&mut self) -> Copied {
        let mut error = None;
        let mut retry = true;
        let mut has_result = false;
        self.is_muted = true;
        self.sequence(b'{', b'}', |this| {
            match (this.name()?.as_str(), this.peek()?) {
                ("result", _) if !has_result => {
                    this.is_muted = false;
                    has_result = true;
                    this.value(0)?;
                    this.is_muted = true;
                }
                ("error", Some(b'"')) => error = Some(this.string()?),
                ("error", Some(b'n')) => this.scalar()?,
                ("result" | "error", _) => return Err(CopyError::Syntax),
                (name, first) => {
                    retry &= (name, first) != ("retry", Some(b'f'));
                    this.value(1)?;
                }
            }
            Ok(())
        })?;
        if !has_result {
            self.target.write_all(b"null")?;
        }
        error.map_or(Ok(()), |error| Err(CopyError::Failed { error, retry }))
    }

    fn value(&mut self, depth: usize) -> Copied {
        match self.peek()? {
            Some(b'[' | b'{') if depth >= JSON_DEPTH_MAX => Err(CopyError::TooDeep),
            Some(b'[') => self.sequence(b'[', b']', |this| this.value(depth + 1)),
            Some(b'{') if depth == 0 => self.sequence(b'{', b'}', Self::outer_field),
            Some(b'{') => {
                self.sequence(b'{', b'}', |this| this.name().and_then(|_| this.value(depth + 1)))
            }
            Some(b'"') => self.string().map(drop),
            Some(_) | None => self.scalar(),
        }
    }

    fn outer_field(&mut self) -> Copied {
        self.head.clear();
        self.name()?;
        self.value(1)?;
        if self.head.len() <= FIELD_BYTES_MAX.min(self.room) {
            let object = format!("{{{}}}", String::from_utf8_lossy(&self.head));
            if !object.contains(StoredResult::FIELD) {
                self.room -= self.head.len();
                self.short_fields
                    .extend(serde_json::from_str::<Fields>(&object).unwrap_or_default());
            }
        }
        Ok(())
    }

    fn sequence(
        &mut self,
        open: u8,
        close: u8,
        mut element: impl FnMut(&mut Self) -> Copied,
    ) -> Copied {
        self.punctuation(open)?;
        if self.peek()? != Some(close) {
            element(self)?;
        }
        while self.peek()? == Some(b',') {
            self.punctuation(b',')?;
            element(self)?;
        }
        self.punctuation(close)
    }

    fn name(&mut self) -> Copied<String> {
        let name = self.string()?;
        self.punctuation(b':').map(|()| name)
    }

    /// Returns the beginning of the text.
    fn string(&mut self) -> Copied<String> {
        self.punctuation(b'"')?;
        let mut raw = Vec::new();
        let mut text = String::new();
        let mut beginning = String::new();
        loop {
            let is_last = self.read_piece(&mut raw)?;
            // A piece may end inside a character, whose bytes then wait for the next one.
            let spare = if is_last { 0 } else { ESCAPE_BYTES_MAX };
            let mut ends = (raw.len() - spare..=raw.len()).rev();
            let (end, decoded) = ends
                .find_map(|end| Some((end, decode(&raw[..end])?)))
                .ok_or(CopyError::Encoding)?;
            raw.drain(..end);
            text.push_str(&decoded);
            // So may a secret.
            let mut held = 0;
            for secret in &self.hidden {
                text = text.replace(secret, HIDDEN);
                held = if is_last { 0 } else { secret.len().max(held) };
            }
            let rest = text.split_off(text.floor_char_boundary(text.len().saturating_sub(held)));
            if beginning.is_empty() {
                beginning.clone_from(&text);
            }
            let quoted = Value::String(std::mem::replace(&mut text, rest)).to_string();
            self.write(&quoted.as_bytes()[1..quoted.len() - usize::from(!is_last)])?;
            if is_last {
                return Ok(beginning);
            }
        }
    }

    /// Reads on in a string. Returns whether it has ended.
    fn read_piece(&mut self, raw: &mut Vec<u8>) -> Copied<bool> {
        while raw.len() < PIECE_BYTES {
            if self.source.by_ref().take(PIECE_BYTES as u64).read_until(b'"', raw)? == 0 {
                return Err(CopyError::Syntax);
            }
            if let [before @ .., b'"'] = &raw[..]
                && before.iter().rev().take_while(|byte| **byte == b'\\').count().is_multiple_of(2)
            {
                raw.pop();
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn scalar(&mut self) -> Copied {
        let mut token = Vec::new();
        loop {
            let buffer = self.source.fill_buf()?;
            let length = buffer
                .iter()
                .take_while(|it| it.is_ascii_alphanumeric() || matches!(it, b'+' | b'-' | b'.'))
                .count();
            if length == 0 {
                break;
            }
            token.extend_from_slice(&buffer[..length]);
            self.source.consume(length);
            if token.len() > RESULT_BYTES_MAX {
                return Err(CopyError::LongNumber);
            }
        }
        match &token[..] {
            b"NaN" | b"Infinity" | b"-Infinity" if self.keeps_non_finite => {
                self.write(&quote_non_finite(&token))
            }
            b"NaN" | b"Infinity" | b"-Infinity" => self.write(b"null"),
            _ if serde_json::from_slice::<IgnoredAny>(&token).is_ok() => self.write(&token),
            _ => Err(CopyError::Syntax),
        }
    }

    fn punctuation(&mut self, byte: u8) -> Copied {
        if self.peek()? != Some(byte) {
            return Err(CopyError::Syntax);
        }
        self.source.consume(1);
        self.write(&[byte])
    }

    /// The next byte that is not blank.
    fn peek(&mut self) -> io::Result<Option<u8>> {
        loop {
            match self.source.fill_buf()?.first().copied() {
                Some(byte) if byte.is_ascii_whitespace() => self.source.consume(1),
                next => return Ok(next),
            }
        }
    }

    fn write(&mut self, bytes: &[u8]) -> Copied {
        if !self.is_muted {
            if self.head.len() <= FIELD_BYTES_MAX {
                self.head.extend_from_slice(bytes);
            }
            self.target.write_all(bytes)?;
        }
        Ok(())
    }
}

fn decode(raw: &[u8]) -> Option<String> {
    match format!("\"{}\"", str::from_utf8(raw).ok()?).parse() {
        Ok(Value::String(text)) => Some(text),
        Ok(_) | Err(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use ringrift_wire::exact::ExactJson;

    use super::*;

    fn copied(line: &[u8], is_reply: bool) -> Copied<(String, Fields)> {
        let mut target = Vec::new();
        let fields =
            JsonCopy::new(line, &mut target, vec!["pass\"wörd".to_owned()]).line(is_reply)?;
        Ok((String::from_utf8_lossy(&target).into_owned(), fields))
    }

    #[test]
    fn characters_and_secrets_may_straddle_pieces() {
        for before in PIECE_BYTES - 40..=PIECE_BYTES {
            let filler = "x".repeat(before);
            let line =
                format!(r#"{{"a": "{filler}\ud83d\ude00€\\pass\"w\u00f6rd\\", "b": [3.10, NaN]}}"#);
            let (json, short) = copied(line.as_bytes(), false).unwrap();
            assert_eq!(json.replace(&filler, ""), r#"{"a":"😀€\\[secret]\\","b":[3.10,null]}"#);
            assert_eq!(ExactJson::of(&short).json(), r#"{"b":[3.10,null]}"#);
        }
    }

    #[test]
    fn secrets_are_hidden_in_names() {
        let line = r#"{"loss/pass\"wörd": 1, "a": {"pass\"wörd": 2}}"#;
        let (json, short) = copied(line.as_bytes(), false).unwrap();
        assert_eq!(json, r#"{"loss/[secret]":1,"a":{"[secret]":2}}"#);
        assert_eq!(ExactJson::of(&short).json(), r#"{"a":{"[secret]":2},"loss/[secret]":1}"#);
    }

    #[test]
    fn a_reply_yields_its_result_or_its_error() {
        let reply = |line: &str| copied(line.as_bytes(), true).map(|(json, _)| json);
        assert_eq!(reply(r#"{"result": [1e999], "error": null, "id": "w7"}"#).unwrap(), "[1e999]");
        assert_eq!(reply(r#"{"id": "w7", "other": {"a": 1}}"#).unwrap(), "null");
        let failed = reply(r#"{"id": "w7", "error": "no", "retry": false}"#);
        assert!(matches!(failed, Err(CopyError::Failed { error, retry: false }) if error == "no"));
        assert!(matches!(reply(r#"{"result": "\udce9"}"#), Err(CopyError::Encoding)));
        assert!(matches!(copied(&[b'['; 101], false), Err(CopyError::TooDeep)));
    }

    #[test]
    fn fuzzed_lines_are_read_like_short_results() {
        let samples = [r#"{"a": [1, -2.50e+3, true, null, {}], "b\n": {"c": "\u00e9\"\\"}}"#];
        ringrift_support::fuzz::check(&samples, 20_000, |line| {
            let ours = copied(line, false).ok().map(|(json, _)| json);
            match serde_json::from_slice::<ExactJson>(line) {
                Ok(short) if short.depth() <= JSON_DEPTH_MAX => {
                    assert_eq!(ours.as_deref(), Some(short.json()))
                }
                Ok(_) | Err(_) => {
                    assert!(ours.iter().all(|json| json.parse::<ExactJson>().is_ok()))
                }
            }
            ours.is_some()
        });
    }
}
