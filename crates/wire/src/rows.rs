//! Large tables of parameters: blobs of JSON lines, with one entry of `each` on each line.

mod file;

use ringrift_spec::data::BlobId;
use ringrift_spec::data::placement::Placement;
use ringrift_spec::limits::{ROW_BYTES_MAX, RUN_ITEMS_MAX, TABLE_BYTES_MAX};
use ringrift_spec::program::placeholder::Braces;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

pub use self::file::{Row, RowFile, RowFiles, TableShape};
use crate::exact::{ExactJson, Fields};
use crate::task::columns;

/// One block of the blob store. A node waits for one such blob before its first task.
const BLOB_BYTES: usize = 4 << 20;

/// Where the parameters of a task are stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RowAddress {
    /// The digest of a blob of JSON lines.
    #[schema(value_type = String)]
    pub blob: BlobId,
    /// The row's position in it, from 0. Blank lines do not count.
    pub position: u32,
    /// The index of the task.
    pub index: u32,
    /// The names of all parameters. One that the row lacks is empty.
    pub names: Vec<String>,
}

impl RowAddress {
    /// Puts the row into the config of its task. Returns whether the command then refers to data.
    pub fn fill(&self, config: &mut ExactJson, row: &Row) -> bool {
        let fill = |text: &str| {
            Braces::Escaping
                .fill(text, &self.names, |at| row.get(&self.names[at]).map_or("", String::as_str))
        };
        let mut fields = config.fields();
        fields.remove("is_template");
        let is_command = !fields.contains_key("payload");
        for (name, field) in &mut fields {
            match name.as_str() {
                "payload" => *field = payload(self.index, values(&self.names, row)),
                "output" => *field = field.map_strings(fill),
                "argv" | "env" if is_command => {
                    *field = field.map_strings(fill);
                }
                _ => {}
            }
        }
        *config = ExactJson::of(&fields);
        is_command && Placement::Anywhere.is_in(config.json())
    }
}

/// Each name with its value, which is empty if the row lacks it.
pub fn values<'a>(names: &'a [String], row: &'a Row) -> impl Iterator<Item = (&'a str, &'a str)> {
    names.iter().map(|name| (name.as_str(), row.get(name).map_or("", String::as_str)))
}

/// The task of a persistent program: its parameters and its `index`, which is named `task.index` if a parameter has that name.
pub fn payload<'a>(index: u32, row: impl Iterator<Item = (&'a str, &'a str)>) -> ExactJson {
    let mut fields: Fields =
        row.map(|(name, value)| (name.to_owned(), ExactJson::of(value))).collect();
    columns::add(&mut fields, "task.", "index", ExactJson::of(&index));
    ExactJson::of(&fields)
}

/// A table that is being written.
#[derive(Debug, Default)]
pub struct RowWriter {
    blobs: Vec<Vec<u8>>,
    line: Vec<u8>,
    rows: u32,
    bytes: usize,
}

impl RowWriter {
    /// Writes the entries of `each`.
    ///
    /// # Errors
    /// As [`Self::push`], with the index of the entry.
    pub fn of(each: &[Row]) -> Result<Self, String> {
        let mut table = Self::default();
        for (index, row) in each.iter().enumerate() {
            let cells = row.iter().map(|(name, value)| (name.as_str(), value.as_str()));
            table.push(cells).map_err(|cause| format!("entry {index}: {cause}"))?;
        }
        Ok(table)
    }

    /// Adds a row.
    ///
    /// # Errors
    /// Names the limit that it exceeds.
    pub fn push<'a>(
        &mut self,
        cells: impl Iterator<Item = (&'a str, &'a str)>,
    ) -> Result<(), String> {
        self.line.clear();
        let mut json = serde_json::Serializer::new(&mut self.line);
        serde::Serializer::collect_map(&mut json, cells).map_err(|error| error.to_string())?;
        if self.line.len() > ROW_BYTES_MAX {
            return Err(file::too_long());
        }
        self.line.push(b'\n');
        self.rows += 1;
        self.bytes += self.line.len();
        if self.rows > RUN_ITEMS_MAX {
            return Err(format!("a run has at most {RUN_ITEMS_MAX} tasks"));
        }
        if self.bytes > TABLE_BYTES_MAX {
            return Err(format!("a table has at most {TABLE_BYTES_MAX} bytes as JSON lines"));
        }
        match self.blobs.last_mut().filter(|blob| blob.len() + self.line.len() <= BLOB_BYTES) {
            Some(blob) => blob.extend_from_slice(&self.line),
            None => self.blobs.push(self.line.clone()),
        }
        Ok(())
    }

    /// The bytes of all lines.
    #[must_use]
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// The table as `each`.
    #[must_use]
    pub fn to_rows(&self) -> Vec<Row> {
        self.blobs
            .iter()
            .flat_map(|blob| serde_json::Deserializer::from_slice(blob).into_iter::<Row>())
            .flatten()
            .collect()
    }

    /// The contents for `each_blobs`.
    #[must_use]
    pub fn into_blobs(self) -> Vec<Vec<u8>> {
        self.blobs
    }
}
