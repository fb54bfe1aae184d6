//! Reads a spec from YAML without changing the values that reach a program.
//!
//! YAML takes `007`, `no` and `3.10` for `7.0`, `false` and `3.1`. So the document is first written again with quotes around
//! arguments, parameters, environment variables and engine options.

use std::fmt;

use ringrift_wire::exact::ExactJson;
use serde::de::{DeserializeOwned, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_saphyr::{NonFiniteFloatPolicy, Options, Spanned, Tagged};

/// Reads one document.
pub(crate) fn from_yaml<T: DeserializeOwned>(source: &str) -> Result<T, String> {
    let mut options = Options::default();
    // A commit such as 12e4567 overflows a float.
    options.non_finite_float_policy = NonFiniteFloatPolicy::PassThrough;
    if let Some(budget) = &mut options.budget {
        // A long table has many nodes. Aliases still cannot inflate a short file.
        budget.max_nodes += source.len();
        budget.max_events += 2 * source.len();
    }
    let root = serde_saphyr::from_str_with_options(source, options.clone())
        .map_err(|it| it.to_string())?;
    serde_saphyr::from_str_with_options(&written(&root, Within::Spec, source), options.clone())
        .map_err(|error| {
            // The error in the user's own text has the right line.
            serde_saphyr::from_str_with_options::<T>(source, options)
                .err()
                .unwrap_or(error)
                .to_string()
        })
}

/// A node with its tag and its place in the source.
type Located = Spanned<Tagged<YamlNode>>;

/// A node with its aliases resolved. The text of a number or a boolean is in the source.
enum YamlNode {
    Null,
    Boolean,
    Number,
    Text(String),
    List(Vec<Located>),
    Map(Vec<(String, Located)>),
}

/// The part of a spec that a node is in.
#[derive(Clone, Copy)]
enum Within {
    Spec,
    /// A command or an environment.
    Texts,
    /// Engine options. Booleans stay booleans, since UCI knows only `true` and `false`.
    Options,
    /// The settings of a Training, whose names are the user's own.
    Settings,
    /// The list `each`.
    Rows,
    /// A parameter's value.
    Cell,
    /// A list or a map in a parameter, which the program gets as JSON.
    Json,
}

impl Within {
    fn field(self, name: &str) -> Self {
        match (self, name) {
            (Self::Spec, "argv" | "command" | "env" | "upload" | "setup" | "output") => Self::Texts,
            (Self::Spec, "options" | "orderedOptions") => Self::Options,
            (Self::Spec, "settings") => Self::Settings,
            (Self::Spec, "each") => Self::Rows,
            (Self::Rows, _) => Self::Cell,
            (same, _) => same,
        }
    }
}

/// A node in flow style.
fn written(node: &Located, within: Within, source: &str) -> String {
    let flow = match (&node.value.0, within) {
        (YamlNode::Null, _) => "null".to_owned(),
        (YamlNode::Text(text), _) => quoted(text),
        (YamlNode::List(_) | YamlNode::Map(_), Within::Cell) => {
            quoted(&written(node, Within::Json, source))
        }
        (YamlNode::List(items), _) => {
            let items: Vec<_> = items.iter().map(|item| written(item, within, source)).collect();
            format!("[{}]", items.join(","))
        }
        (YamlNode::Map(fields), _) => {
            let fields = fields.iter().map(|(name, value)| {
                format!("{}:{}", quoted(name), written(value, within.field(name), source))
            });
            format!("{{{}}}", fields.collect::<Vec<_>>().join(","))
        }
        (YamlNode::Boolean | YamlNode::Number, _) => {
            let text = text_in(source, node).unwrap_or_default().trim_matches(['"', '\'']);
            let is_typed = match within {
                Within::Spec | Within::Settings | Within::Rows => true,
                Within::Texts | Within::Cell => false,
                Within::Options => matches!(node.value.0, YamlNode::Boolean),
                Within::Json => text.parse::<ExactJson>().is_ok(),
            };
            if is_typed { text.to_owned() } else { quoted(text) }
        }
    };
    match (&node.value.1, within) {
        // A tag can name a variant, as in `limit: !nodes 800`.
        (Some(tag), Within::Spec) if tag.starts_with('!') => format!(" {tag} {flow}"),
        _ => flow,
    }
}

/// A string that is valid in both JSON and YAML, which forbids more characters.
fn quoted(text: &str) -> String {
    let mut quoted = String::new();
    for letter in ExactJson::of(text).json().chars() {
        if letter.is_control() || matches!(letter, '\u{feff}' | '\u{fffe}' | '\u{ffff}') {
            quoted.push_str(&format!("\\u{:04x}", u32::from(letter)));
        } else {
            quoted.push(letter);
        }
    }
    quoted
}

fn text_in<'a>(source: &'a str, node: &Located) -> Option<&'a str> {
    let span = node.defined.span();
    let from = usize::try_from(span.byte_offset()?).ok()?;
    source.get(from..)?.get(..usize::try_from(span.byte_len()?).ok()?)
}

impl<'de> Deserialize<'de> for YamlNode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(YamlVisitor)
    }
}

struct YamlVisitor;

impl<'de> Visitor<'de> for YamlVisitor {
    type Value = YamlNode;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a YAML node")
    }

    fn visit_unit<E>(self) -> Result<YamlNode, E> {
        Ok(YamlNode::Null)
    }

    fn visit_bool<E>(self, _: bool) -> Result<YamlNode, E> {
        Ok(YamlNode::Boolean)
    }

    fn visit_i64<E>(self, _: i64) -> Result<YamlNode, E> {
        Ok(YamlNode::Number)
    }

    fn visit_u64<E>(self, _: u64) -> Result<YamlNode, E> {
        Ok(YamlNode::Number)
    }

    fn visit_f64<E>(self, _: f64) -> Result<YamlNode, E> {
        Ok(YamlNode::Number)
    }

    fn visit_str<E>(self, text: &str) -> Result<YamlNode, E> {
        Ok(YamlNode::Text(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<YamlNode, A::Error> {
        let items = std::iter::from_fn(|| items.next_element().transpose());
        items.collect::<Result<_, _>>().map(YamlNode::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<YamlNode, A::Error> {
        let fields = std::iter::from_fn(|| fields.next_entry().transpose());
        fields.collect::<Result<_, _>>().map(YamlNode::Map)
    }
}

#[cfg(test)]
mod tests {
    use ringrift_wire::pair::Limit;
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn values_for_programs_keep_their_text() {
        let source = "
parallelism: &count 4 # größer
command: [sleep, 0.50]
env: {PYTHON: &version 3.10 , DEBUG: off}
options: {Ponder: False, Net: 007}
each:
  - &first {a: 007, n: no, commit: 12e4567}
  - <<: *first
    a: *version
    n: [1e-3, no, true, {k: *count}]
";
        let expected = json!({
            "parallelism": 4,
            "command": ["sleep", "0.50"],
            "env": { "PYTHON": "3.10", "DEBUG": "off" },
            "options": { "Ponder": false, "Net": "007" },
            "each": [
                { "a": "007", "n": "no", "commit": "12e4567" },
                { "a": "3.10", "n": r#"[1e-3,"no",true,{"k":4}]"#, "commit": "12e4567" },
            ],
        });
        assert_eq!(from_yaml::<Value>(source).unwrap(), expected);
    }

    #[test]
    fn tags_and_escapes_keep_their_meaning() {
        assert_eq!(from_yaml::<[Limit; 1]>("- !nodes 800"), Ok([Limit::Nodes(800)]));
        let read = from_yaml::<Value>(r#"argv: ["\x7f\N\uffff", !!int "7"]"#);
        assert_eq!(read, Ok(json!({ "argv": ["\u{7f}\u{85}\u{ffff}", "7"] })));
    }

    #[test]
    fn a_number_or_a_boolean_may_have_quotes() {
        assert_eq!(from_yaml::<(u32, f64, bool)>(r#"["4", '0.5', "true"]"#), Ok((4, 0.5, true)));
    }

    #[test]
    fn an_error_names_the_line_in_the_source() {
        let error = from_yaml::<Vec<u8>>("- 1\n- 2\n- many\n").unwrap_err();
        assert!(error.contains("line 3"), "{error}");
    }
}
