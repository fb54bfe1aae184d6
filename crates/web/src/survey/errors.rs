//! Groups failed tasks by their error.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ringrift_core::run::tasks::{TaskEnd, in_one_line};

use super::EndedTasks;

/// Groups that a reader can take in. One more holds all other failures.
const GROUPS_MAX: usize = 30;
/// Distinct errors that are counted, which bounds memory when each task has its own.
const COUNTED_MAX: usize = 10_000;

/// How alike the errors of a group are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Likeness {
    Same,
    ExceptNumbers,
    Mixed,
}

#[derive(Debug)]
pub(crate) struct ErrorGroup {
    /// The error of its first task.
    pub(crate) error: String,
    pub(crate) likeness: Likeness,
    /// In ascending order.
    pub(crate) tasks: Vec<u32>,
    /// The parameters and the node that all its tasks share, which often point to the cause.
    pub(crate) shared: Vec<String>,
}

pub(crate) fn error_of(end: &TaskEnd) -> String {
    if end.text.is_empty() { "no error was kept".to_owned() } else { in_one_line(&end.text) }
}

/// Numbers can matter (`HTTP 404`, `HTTP 503`), so they are ignored only if there would be too many groups.
pub(super) fn groups(ended: &EndedTasks) -> Vec<ErrorGroup> {
    let (mut lists, mut others) = partition(ended, error_of);
    if !others.is_empty() {
        (lists, others) = partition(ended, |end| without_numbers(&error_of(end)));
    }
    let alike = lists.into_iter().filter_map(|tasks| group(ended, tasks, Likeness::ExceptNumbers));
    alike.chain(group(ended, others, Likeness::Mixed)).collect()
}

/// The tasks of the most frequent keys, and all others.
fn partition(ended: &EndedTasks, key: impl Fn(&TaskEnd) -> String) -> (Vec<Vec<u32>>, Vec<u32>) {
    let mut by_key = BTreeMap::<String, Vec<u32>>::new();
    let mut others = Vec::new();
    for (index, end) in &ended.tasks.failed {
        let key = key(end);
        if by_key.len() < COUNTED_MAX || by_key.contains_key(&key) {
            by_key.entry(key).or_default().push(index);
        } else {
            others.push(index);
        }
    }
    let mut lists = Vec::from_iter(by_key.into_values());
    lists.sort_by_key(|tasks| (Reverse(tasks.len()), tasks.first().copied()));
    others.extend(lists.split_off(GROUPS_MAX.min(lists.len())).into_iter().flatten());
    others.sort_unstable();
    (lists, others)
}

/// Drops the words that contain a digit, except exit codes and signals.
fn without_numbers(error: &str) -> String {
    let words = error.split(|it: char| !it.is_alphanumeric());
    let kept = [""].into_iter().chain(words.clone()).zip(words).filter(|(before, word)| {
        matches!(*before, "code" | "signal") || !word.contains(|it: char| it.is_ascii_digit())
    });
    kept.map(|(_, word)| word).collect()
}

/// `otherwise` applies unless all errors are the same. `None` without tasks.
fn group(ended: &EndedTasks, tasks: Vec<u32>, otherwise: Likeness) -> Option<ErrorGroup> {
    let ends = || tasks.iter().filter_map(|index| ended.tasks.failed.get(index));
    let first = ends().next()?;
    let error = error_of(first);
    let is_same = ends().all(|end| end.text == first.text || error_of(end) == error);
    let mut parameters = Vec::from_iter(ended.parameters_of(*tasks.first()?).into_iter().map(Some));
    for index in &tasks {
        let row = ended.parameters_of(*index);
        // An unavailable row is empty, and then nothing is known to be shared.
        parameters.truncate(row.len());
        for (shared, own) in parameters.iter_mut().zip(row) {
            shared.take_if(|parameter| *parameter != own);
        }
    }
    let is_same_node = ends().all(|end| end.node == first.node);
    let node = if is_same_node { first.node.as_ref() } else { None };
    let parameters =
        parameters.into_iter().flatten().map(|(name, value)| format!("{name}={value}"));
    let shared = parameters.chain(node.map(|node| format!("node {node}"))).collect();
    Some(ErrorGroup {
        error,
        likeness: if is_same { Likeness::Same } else { otherwise },
        tasks,
        shared,
    })
}
