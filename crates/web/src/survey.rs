//! One pass over all ended tasks of a Job: the columns and the order of its results, and its failures by error.

mod errors;
mod order;

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;

use ringrift_core::run::Parameters;
use ringrift_core::run::tasks::{TaskEnd, Tasks};
use ringrift_wire::exact::Fields;
use ringrift_wire::rows::Row;
use ringrift_wire::task::{TaskResult, columns};

pub(crate) use self::errors::{ErrorGroup, Likeness, error_of};
use self::order::SortKey;

/// The source of values that are stored in blobs. It returns `None` for those that it cannot read.
pub trait TaskValues: Debug + Send + Sync {
    /// The parameters of a task.
    fn parameters(&self, index: u32) -> Option<Row>;
    /// The result that a task's record stands for, with its parameters.
    fn result(&self, index: u32, record: &str) -> Option<TaskResult>;
    /// Whether a value that was asked for was too large or unavailable.
    fn has_gaps(&self) -> bool;
}

/// The ended tasks of a Job. A copy shares them with the state machine, so it is cheap and needs no lock.
#[derive(Debug, Clone, Default)]
pub struct EndedTasks {
    /// Their results and errors.
    pub tasks: Tasks,
    /// Their parameters.
    pub parameters: Parameters,
    /// For a Job with rows or results in blobs.
    pub stored: Option<Arc<dyn TaskValues>>,
}

impl EndedTasks {
    /// Whether the values that have been read so far are incomplete.
    #[must_use]
    pub fn is_partial(&self) -> bool {
        self.stored.as_ref().is_some_and(|values| values.has_gaps())
    }

    /// The successful tasks by index, each with its values by column.
    pub fn rows(&self) -> impl Iterator<Item = (u32, Fields)> {
        self.tasks.done.iter().map(|(index, end)| (index, self.row(index, end)))
    }

    pub(crate) fn row(&self, index: u32, end: &TaskEnd) -> Fields {
        let inline = || {
            TaskResult::new(index, end.text.parse().unwrap_or_default(), self.parameters.row(index))
        };
        let stored = self.stored.as_ref().and_then(|values| values.result(index, &end.text));
        stored.unwrap_or_else(inline).row(&self.parameters.names)
    }

    pub(crate) fn parameters_of(&self, index: u32) -> Vec<(String, String)> {
        match &self.stored {
            Some(values) => values.parameters(index).into_iter().flatten().collect(),
            None => self
                .parameters
                .row(index)
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect(),
        }
    }
}

/// The order of results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sort {
    /// The name of a column.
    pub column: String,
    /// Whether the largest value comes first.
    pub is_descending: bool,
}

impl Default for Sort {
    fn default() -> Self {
        Self { column: columns::TASK.to_owned(), is_descending: false }
    }
}

/// The outcome of the pass. It refers to tasks by index, so it takes about four bytes for each.
#[derive(Debug, Default)]
pub struct Survey {
    /// The columns of all results, in table order.
    pub header: Vec<String>,
    /// Whether there are columns beyond [`columns::COLUMNS_MAX`], which the header lacks.
    pub has_more_columns: bool,
    /// Whether it lacks values that were too large or unavailable.
    pub is_partial: bool,
    pub(crate) sort: Sort,
    /// The successful tasks, sorted.
    pub(crate) order: Vec<u32>,
    /// The most frequent error first.
    pub(crate) errors: Vec<ErrorGroup>,
}

impl Survey {
    /// Reads every task, which takes seconds for a million.
    #[must_use]
    pub fn of(ended: &EndedTasks, sort: Sort) -> Self {
        let mut names = BTreeSet::from([columns::TASK.to_owned()]);
        let mut has_more_columns = false;
        let mut keys = Vec::with_capacity(ended.tasks.done.len());
        for (index, row) in ended.rows() {
            keys.push((SortKey::of(row.get(&sort.column)), index));
            for name in row.into_keys() {
                if names.len() < columns::COLUMNS_MAX {
                    names.insert(name);
                } else {
                    has_more_columns |= !names.contains(&name);
                }
            }
        }
        keys.sort_unstable_by(|a, b| a.0.compare(&b.0, sort.is_descending).then(a.1.cmp(&b.1)));
        let errors = errors::groups(ended);
        Self {
            header: columns::header(names, &ended.parameters.names),
            has_more_columns,
            is_partial: ended.is_partial(),
            sort,
            order: keys.iter().map(|(_, index)| *index).collect(),
            errors,
        }
    }

    /// The number of tasks that it covers.
    pub(crate) fn tasks(&self) -> usize {
        self.order.len() + self.errors.iter().map(|group| group.tasks.len()).sum::<usize>()
    }
}
