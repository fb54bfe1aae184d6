//! The parameters that `--each` and `--each-line` read from a file.

use std::collections::BTreeSet;
use std::path::Path;

use ringrift_core::limits::TABLE_BYTES_MAX;
use ringrift_wire::rows::RowWriter;

use crate::input::table::Cells;
use crate::input::{file, table, text};
use crate::output::{self, Failure};

/// One task for each row. `used` are the names of the command's placeholders.
pub(super) fn of_table(path: &Path, used: &[&str]) -> Result<RowWriter, Failure> {
    read(path, |text, rows| {
        let has_comma = |it: &str| it.contains(',') && it.replace(',', ".").parse::<f64>().is_ok();
        let mut first = None::<BTreeSet<String>>;
        let mut with_comma = None;
        let mut keys_differ = false;
        table::read(path, text, used, &mut |cells| {
            let keys =
                first.get_or_insert_with(|| cells.iter().map(|it| it.0.to_owned()).collect());
            if keys.len() != cells.len() || cells.iter().any(|it| !keys.contains(it.0)) {
                keys_differ = true;
                check_keys(keys, cells, used)?;
            }
            if let Some((name, value)) =
                cells.iter().find(|it| with_comma.is_none() && has_comma(it.1))
            {
                with_comma = Some(format!("{name} gets {value}"));
            }
            rows.push(cells.iter().copied())
        })?;
        if let Some(example) = with_comma {
            output::note(&format!("values stay as they are written: {example}, with its comma"));
        }
        if keys_differ {
            output::note("the lines have different keys; a missing key gets an empty value");
        }
        let is_word = |name: &str| name.chars().all(|it| it.is_alphanumeric() || it == '_');
        let is_absent = |name: &str| first.as_ref().is_some_and(|keys| !keys.contains(name));
        if let Some(name) = used.iter().find(|name| is_word(name) && is_absent(name)) {
            output::note(&format!("the table has no column for {{{name}}}"));
        }
        Ok(())
    })
}

/// One task for each line that is not blank, with the parameter `line`.
pub(super) fn of_lines(path: &Path) -> Result<RowWriter, Failure> {
    read(path, |text, rows| {
        text::filled_lines(text).try_for_each(|(number, line)| {
            rows.push([("line", line)].into_iter())
                .map_err(|cause| format!("line {number}: {cause}"))
        })
    })
}

fn read(
    path: &Path,
    parse: impl FnOnce(&str, &mut RowWriter) -> Result<(), String>,
) -> Result<RowWriter, Failure> {
    let mut rows = RowWriter::default();
    match text::read(path, TABLE_BYTES_MAX as u64).and_then(|text| parse(&text, &mut rows)) {
        Ok(()) if rows.bytes() == 0 => Err(file::unreadable(path, "it has no lines with values")),
        Ok(()) => Ok(rows),
        Err(cause) => Err(file::unreadable(path, &cause)),
    }
}

/// A missing key would become an empty text, and turn `out/{dir}/x` into `out//x`.
fn check_keys(first: &BTreeSet<String>, row: Cells<'_>, used: &[&str]) -> Result<(), String> {
    let advice = "write null for an empty value";
    let has = |name: &str| row.iter().any(|it| it.0 == name);
    match used.iter().find(|name| first.contains(**name) != has(name)) {
        Some(name) if has(name) => {
            Err(format!("it has the key {name:?}, which the lines above lack; {advice}"))
        }
        Some(name) => Err(format!("it lacks the key {name:?}; {advice}")),
        None => Ok(()),
    }
}
