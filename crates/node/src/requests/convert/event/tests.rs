//! Holds the table of the kinds against the events that are made, and against the documents.

use std::collections::BTreeSet;

use serde_json::from_value;

use super::*;

/// One event of each kind, and of each form of its data, as a snapshot has them.
fn samples() -> Vec<Event> {
    let blob = format!("blake3:{}", "0".repeat(64));
    let modes = ModeState::default();
    let text = std::fs::read_to_string(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/requests/convert/event/samples.jsonl"
    ))
    .unwrap()
    .replace("BLOB", &blob)
    .replace("\"MODES\"", &json!(modes).to_string());
    text.lines()
        .map(|line| {
            from_value(line.parse().unwrap()).unwrap_or_else(|error| panic!("{line}: {error}"))
        })
        .collect()
}

#[test]
fn each_kind_has_an_event_with_the_fields_of_the_table() {
    let machine = Machine::default();
    let schema = schema();
    let mut kinds = BTreeSet::new();
    let mut originals = BTreeSet::new();
    for event in samples() {
        let kind = event.kind();
        let data = data(&machine, &event);
        let fields = &schema["oneOf"][kind as usize]["properties"]["data"]["properties"];
        assert!(
            fields.as_object().unwrap().keys().collect::<BTreeSet<_>>()
                == data.as_object().unwrap().keys().collect(),
            "{kind}: {data}"
        );
        for (name, value) in data.as_object().unwrap() {
            let found = match value {
                Value::Null => "null",
                Value::Bool(_) => "boolean",
                Value::Number(_) => "integer",
                Value::String(_) => "string",
                Value::Array(_) => "array",
                Value::Object(_) => "object",
            };
            assert!(
                fields[name]["type"].as_array().unwrap().contains(&json!(found)),
                "{kind}: {name} is {value}"
            );
        }
        assert!(
            !sentence(kind.facts().sentence, &data).contains("null"),
            "the sentence of {kind} names a field that it lacks"
        );
        kinds.insert(kind);
        originals.extend(event.original_name().map(|name| (kind, name)));
    }
    assert_eq!(kinds, EventKind::ALL.into());
    let listed = EventKind::ALL
        .into_iter()
        .flat_map(|kind| kind.facts().originals.iter().map(move |it| (kind, *it)));
    assert_eq!(originals, listed.collect());
}

#[test]
fn the_page_of_events_has_the_table() {
    let row = |kind: EventKind| {
        let KindFacts { word, severity, originals, when, fields, sentence: _ } = kind.facts();
        let fields = Vec::from_iter(fields.iter().map(|(name, _)| format!("`{name}`"))).join(", ");
        format!(
            "| `{word}` | {} | {when} | {fields} | {} |\n",
            severity.as_str(),
            originals.join(", ")
        )
    };
    let table = format!(
        "\n\n| Kind | Severity | When | `data` | Legacy name |\n|---|---|---|---|---|\n{}\n",
        EventKind::ALL.map(row).concat()
    );
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/events.md");
    let page = std::fs::read_to_string(path).unwrap();
    let begin = "<!-- kinds:begin -->";
    let end = "<!-- kinds:end -->";
    let before = page.split_once(begin).unwrap().0;
    let after = page.split_once(end).unwrap().1;
    let wanted = format!("{before}{begin}{table}{end}{after}");
    if std::env::var_os("RINGRIFT_RECORD").is_some() {
        return std::fs::write(path, wanted).unwrap();
    }
    assert!(page == wanted, "{path} has another table; RINGRIFT_RECORD=1 writes it");
}
