//! Writes the table in the README of the chart from the comments in its `values.yaml`.

use std::fs;
use std::path::Path;

/// The table follows this line, to the end of the README.
const HEAD: &str = "| value | default | meaning |\n|---|---|---|\n";

/// Writes the README, or with `check` compares it and changes nothing.
///
/// # Errors
/// A sentence that names the stale file, or the value that lacks a comment.
pub(crate) fn run(check: bool) -> Result<(), String> {
    let chart = Path::new(env!("CARGO_MANIFEST_DIR")).join("../charts/ringrift");
    let read = |name: &str| {
        fs::read_to_string(chart.join(name))
            .map_err(|error| format!("could not read {name} of the chart: {error}"))
    };
    let present = read("README.md")?;
    let (text, _) =
        present.split_once(HEAD).ok_or("the README of the chart has no table of values")?;
    let wanted = format!("{text}{HEAD}{}", rows(&read("values.yaml")?)?);
    if wanted == present {
        return Ok(());
    }
    if check {
        return Err(
            "the README of the chart differs from its values.yaml; run `make crds`".to_owned()
        );
    }
    fs::write(chart.join("README.md"), wanted)
        .map_err(|error| format!("could not write the README of the chart: {error}"))
}

/// One row for each value. A value is on one line, and the comment before it begins with its full name.
fn rows(values: &str) -> Result<String, String> {
    let mut rows = String::new();
    let mut section = "";
    let mut comment = Vec::new();
    for line in values.lines() {
        if let Some(words) = line.trim_start().strip_prefix("# ") {
            comment.push(words);
            continue;
        }
        let comment = std::mem::take(&mut comment).join(" ");
        let Some((key, default)) = line.split_once(": ") else {
            section = line.trim_end_matches(':');
            continue;
        };
        let name = key.strip_prefix("  ").map_or(key.to_owned(), |key| format!("{section}.{key}"));
        let meaning = comment.strip_prefix(&format!("{name} ")).ok_or(format!(
            "in the chart's values.yaml, write a comment that begins with {name} above that value"
        ))?;
        rows.push_str(&format!("| `{name}` | `{default}` | {meaning} |\n"));
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_needs_a_comment_with_its_name() {
        assert_eq!(
            rows("log:\n  # log.level is\n  # a level.\n  level: info\n").unwrap(),
            "| `log.level` | `info` | is a level. |\n"
        );
        assert!(rows("log:\n  level: info\n").unwrap_err().contains("log.level"));
    }
}
