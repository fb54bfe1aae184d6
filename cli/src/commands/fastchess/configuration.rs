//! `conf=NAME`: an engine from the `engines.json` of Cute Chess.

use std::path::Path;

use serde_json::{Map, Value};

/// cutechess-cli reads it from the working directory.
pub(super) const FILE: &str = "engines.json";

/// Replaces each `conf=NAME` with the settings that it stands for.
pub(super) fn expand(words: &[String], file: &Path) -> Result<Vec<String>, String> {
    let mut expanded = Vec::new();
    for word in words {
        match word.strip_prefix("conf=") {
            Some(name) => expanded.extend(
                settings(name, file)
                    .map_err(|cause| format!("{word}: {}: {cause}", file.display()))?,
            ),
            None => expanded.push(word.clone()),
        }
    }
    Ok(expanded)
}

fn settings(name: &str, file: &Path) -> Result<Vec<String>, String> {
    let text = std::fs::read_to_string(file).map_err(|it| it.to_string())?;
    let engines: Vec<Map<String, Value>> =
        serde_json::from_str(text.trim_start_matches('\u{feff}')).map_err(|it| it.to_string())?;
    let engine = engines.iter().find(|it| it.get("name").is_some_and(|it| it == name));
    let plain = |it: &Value| it.as_str().map_or_else(|| it.to_string(), str::to_owned);
    let mut settings = Vec::new();
    for (field, value) in engine.ok_or("it has no such engine")? {
        let key = match field.as_str() {
            "options" => {
                // The file lists all options. Buttons have no value.
                let changed = value
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter(|it| !it["value"].is_null() && it["value"] != it["default"]);
                settings
                    .extend(changed.map(|it| {
                        format!("option.{}={}", plain(&it["name"]), plain(&it["value"]))
                    }));
                continue;
            }
            _ if ["", "false", "[]", "null"].contains(&plain(value).as_str()) => continue,
            "command" => "cmd",
            "protocol" => "proto",
            "stderrFile" => "stderr",
            "workingDirectory" => "dir",
            // The last three would change the games, so they are refused later.
            "name" | "restart" | "initStrings" | "ponder" | "whitepov" => field,
            _ => continue,
        };
        settings.push(format!("{key}={}", plain(value)));
    }
    Ok(settings)
}
