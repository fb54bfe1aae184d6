//! Reads single rows from the local copy of a blob. Only their offsets stay in memory. All calls block.

use std::collections::{BTreeMap, VecDeque};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use ringrift_spec::data::placement::Placement;
use ringrift_spec::limits::{ROW_BYTES_MAX, RUN_ITEMS_MAX, TABLE_BLOBS_MAX, TASK_WORDS_MAX};

use crate::exact::Fields;

/// Two tables of the greatest length; their offsets take 16 MB.
const ROWS_CACHED_MAX: u32 = 2 * RUN_ITEMS_MAX;
/// Bytes of all names of a table. They travel with each task.
const NAMES_BYTES_MAX: usize = 32 * 1024;

/// The parameters of one task, by name.
pub type Row = BTreeMap<String, String>;

/// A blob of rows.
#[derive(Debug)]
pub struct RowFile {
    path: PathBuf,
    lines: Vec<Range<u32>>,
    shape: OnceLock<TableShape>,
}

/// The facts about a table by which most Jobs can be checked without another pass.
#[derive(Debug, Default)]
pub struct TableShape {
    /// The bytes of the longest value of each name.
    pub widths: BTreeMap<String, usize>,
    /// Whether a value may refer to data.
    pub has_references: bool,
}

impl TableShape {
    /// Notes a value of this length.
    ///
    /// # Errors
    /// If there are too many names.
    pub fn widen(&mut self, name: &str, bytes: usize) -> Result<(), String> {
        if let Some(width) = self.widths.get_mut(name) {
            *width = bytes.max(*width);
            return Ok(());
        }
        self.widths.insert(name.to_owned(), bytes);
        if self.widths.len() > TASK_WORDS_MAX
            || self.widths.keys().map(String::len).sum::<usize>() > NAMES_BYTES_MAX
        {
            return Err(format!(
                "a table has at most {TASK_WORDS_MAX} names, of {NAMES_BYTES_MAX} bytes together"
            ));
        }
        Ok(())
    }
}

impl RowFile {
    fn open(path: PathBuf) -> io::Result<Self> {
        let mut lines = Vec::new();
        for_each_line(&path, |at, line| {
            if lines.len() >= RUN_ITEMS_MAX as usize {
                return Err(format!("a run has at most {RUN_ITEMS_MAX} tasks"));
            }
            let offset = |at: usize| u32::try_from(at).map_err(|error| error.to_string());
            lines.push(offset(at)?..offset(at + line.len())?);
            Ok(())
        })?;
        lines.shrink_to_fit();
        Ok(Self { path, lines, shape: OnceLock::new() })
    }

    /// The number of rows.
    #[must_use]
    pub fn count(&self) -> u32 {
        u32::try_from(self.lines.len()).unwrap_or(u32::MAX)
    }

    /// The length of a row's line.
    #[must_use]
    pub fn bytes_of(&self, position: u32) -> usize {
        self.lines.get(position as usize).map_or(0, ExactSizeIterator::len)
    }

    /// One row.
    ///
    /// # Errors
    /// If it is missing or unreadable.
    pub fn row(&self, position: u32) -> io::Result<Row> {
        let range = self.lines.get(position as usize).ok_or(io::ErrorKind::UnexpectedEof)?;
        let mut file = File::open(&self.path)?;
        let mut line = vec![0; range.len()];
        file.seek(SeekFrom::Start(range.start.into()))?;
        file.read_exact(&mut line)?;
        parse(&line).map_err(io::Error::other)
    }

    /// Visits all rows.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] names the first line that is malformed or that `visit` refuses.
    pub fn for_each(&self, mut visit: impl FnMut(Row) -> Result<(), String>) -> io::Result<()> {
        for_each_line(&self.path, |_, line| visit(parse(line)?))
    }

    /// Checks all rows, once.
    ///
    /// # Errors
    /// As [`Self::for_each`].
    pub fn shape(&self) -> io::Result<&TableShape> {
        if let Some(shape) = self.shape.get() {
            return Ok(shape);
        }
        let mut shape = TableShape::default();
        self.for_each(|row| {
            row.iter().try_for_each(|(name, value)| {
                if value.contains('\0') {
                    return Err("it has a zero byte (NUL)".to_owned());
                }
                shape.has_references |= Placement::Anywhere.is_in(value);
                shape.widen(name, value.len())
            })
        })?;
        Ok(self.shape.get_or_init(|| shape))
    }
}

/// The files that were opened last; cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct RowFiles(Arc<Mutex<VecDeque<Arc<RowFile>>>>);

impl RowFiles {
    /// The path must be that of a blob, whose content never changes.
    ///
    /// # Errors
    /// [`io::ErrorKind::InvalidData`] names a limit that the file exceeds.
    pub fn open(&self, path: PathBuf) -> io::Result<Arc<RowFile>> {
        // Many tasks ask for a new blob at once, and the lock lets only one of them read it.
        let mut files = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = files.iter().find(|file| file.path == path) {
            return Ok(Arc::clone(file));
        }
        let file = Arc::new(RowFile::open(path)?);
        files.push_front(Arc::clone(&file));
        while files.len() > TABLE_BLOBS_MAX
            || files.iter().map(|it| it.count()).sum::<u32>() > ROWS_CACHED_MAX
        {
            files.pop_back();
        }
        Ok(file)
    }
}

pub(super) fn too_long() -> String {
    format!(
        "a row has at most {ROW_BYTES_MAX} bytes as JSON; store a larger value with `ringrift data put`"
    )
}

/// Visits the lines that are not blank, each with its offset.
fn for_each_line(
    path: &Path,
    mut visit: impl FnMut(usize, &[u8]) -> Result<(), String>,
) -> io::Result<()> {
    let mut file = BufReader::new(File::open(path)?);
    let mut line = Vec::new();
    let mut at = 0;
    for number in 1_u64.. {
        line.clear();
        let visited =
            match file.by_ref().take(ROW_BYTES_MAX as u64 + 2).read_until(b'\n', &mut line)? {
                0 => break,
                bytes if bytes > ROW_BYTES_MAX + 1 => Err(too_long()),
                _ if line.trim_ascii().is_empty() => Ok(()),
                _ => visit(at, &line),
            };
        visited.map_err(|cause| {
            io::Error::new(io::ErrorKind::InvalidData, format!("line {number}: {cause}"))
        })?;
        at += line.len();
    }
    Ok(())
}

fn parse(line: &[u8]) -> Result<Row, String> {
    let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
    serde_json::from_slice(line).or_else(|_not_only_strings| {
        let fields: Fields = serde_json::from_slice(line)
            .map_err(|error| format!("it is not a JSON object (column {})", error.column()))?;
        Ok(fields.into_iter().map(|(name, value)| (name, value.text())).collect())
    })
}
