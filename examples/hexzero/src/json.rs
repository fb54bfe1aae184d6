//! Reads a line of JSON. This program shows that a game runner needs no library.

/// Lists and objects inside each other. A task has five levels.
const DEPTH_MAX: usize = 16;

/// A value of JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Json {
    /// A string, or the letters of a number, `true`, `false` or `null`.
    Text(String),
    /// The fields of an object, or the entries of a list with their numbers as names.
    Fields(Vec<(String, Json)>),
}

impl Json {
    /// Reads a whole line; `None` if it is no JSON.
    pub fn parse(mut line: &str) -> Option<Self> {
        let json = value(&mut line, DEPTH_MAX)?;
        if line.trim().is_empty() { Some(json) } else { None }
    }

    /// The text at a path, such as `contestants.0.name`.
    pub fn text(&self, path: &str) -> Option<&str> {
        let found = path.split('.').try_fold(self, |outer, name| match outer {
            Self::Fields(fields) => {
                fields.iter().find(|(key, _)| key == name).map(|(_, inner)| inner)
            }
            Self::Text(_) => None,
        });
        match found? {
            Self::Text(text) => Some(text),
            Self::Fields(_) => None,
        }
    }
}

/// A text as a string of JSON.
pub fn quoted(text: &str) -> String {
    let escaped = text.chars().map(|letter| match letter {
        '"' | '\\' | ..' ' => format!("\\u{:04x}", u32::from(letter)),
        _ => letter.into(),
    });
    format!("\"{}\"", escaped.collect::<String>())
}

/// Takes a sign from the front of the text, if it stands there.
fn take(rest: &mut &str, sign: char) -> bool {
    rest.trim_start().strip_prefix(sign).map(|after| *rest = after).is_some()
}

fn value(rest: &mut &str, depth: usize) -> Option<Json> {
    if take(rest, '"') {
        return string(rest).map(Json::Text);
    }
    let end = match () {
        () if take(rest, '{') => '}',
        () if take(rest, '[') => ']',
        () => {
            let (word, after) = rest.split_at(rest.find([',', ']', '}']).unwrap_or(rest.len()));
            *rest = after;
            return Some(word.trim())
                .filter(|word| !word.is_empty())
                .map(|word| Json::Text(word.to_owned()));
        }
    };
    let mut fields = Vec::new();
    // Each turn takes at least one letter, or returns.
    while !take(rest, end) {
        if !fields.is_empty() && !take(rest, ',') {
            return None;
        }
        let name = if end == ']' {
            fields.len().to_string()
        } else {
            if !take(rest, '"') {
                return None;
            }
            let name = string(rest)?;
            if !take(rest, ':') {
                return None;
            }
            name
        };
        fields.push((name, value(rest, depth.checked_sub(1)?)?));
    }
    Some(Json::Fields(fields))
}

/// The rest of a string, after its first quote. The agents escape only quotes, backslashes and control characters.
fn string(rest: &mut &str) -> Option<String> {
    let mut text = String::new();
    let mut letters = rest.chars();
    loop {
        text.push(match letters.next()? {
            '"' => break,
            '\\' => match letters.next()? {
                'u' => char::from_u32(
                    u32::from_str_radix(&letters.by_ref().take(4).collect::<String>(), 16).ok()?,
                )?,
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                letter => letter,
            },
            letter => letter,
        });
    }
    *rest = letters.as_str();
    Some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_finds_texts_and_numbers() {
        let name = "a \"net\" \\ é\n";
        let line = format!(
            r#"{{"id": "w7", "p": {{"n": 32, "o": {{}}, "list": [[], {}]}}}}"#,
            quoted(name)
        );
        let json = Json::parse(&line).unwrap();
        let found = ["id", "p.n", "p.list.1", "p.list", "p.x"].map(|path| json.text(path));
        assert_eq!(found, [Some("w7"), Some("32"), Some(name), None, None]);
    }

    #[test]
    fn broken_and_deep_lines_are_refused() {
        for line in ["", "{", "[1,]", r#"{"a" 1}"#, r#""open"#, "[] []", &"[".repeat(100_000)] {
            assert_eq!(Json::parse(line), None);
        }
    }
}
