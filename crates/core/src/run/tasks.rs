//! How the tasks of a Job ended, by their index.
//!
//! Example: a Job runs `train.py` as tasks 0 to 199. Task 13 exits with status 7, and the others print a result.
//! The Job goes on to its end and then holds 199 results and one error. A retry moves task 13 to
//! [`Tasks::again`], and the planner adds it once more.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};

use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::id::{NodeId, WorkId};
use crate::limits;
use crate::time::{Moment, Span};

/// The ended tasks of a Job.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tasks {
    /// Tasks that ended well, with their results.
    pub done: CowMap<u32, TaskEnd>,
    /// Tasks that failed for good, with their errors.
    pub failed: CowMap<u32, TaskEnd>,
    /// Tasks that must run again, each with the number of its next play: failed tasks that are retried, and
    /// those that were cancelled with their run.
    pub again: CowMap<u32, u16>,
    /// Tasks that had reached a node when their run ended, so that their logs can be found. Written apart, since format 10
    /// added them.
    #[serde(skip)]
    pub cancelled: CowMap<u32, TaskEnd>,
    /// Bytes of [`Self::done`], [`Self::failed`] and [`Self::cancelled`].
    pub bytes: u64,
}

/// The end of one task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskEnd {
    /// Its last work item, or [`Self::NO_ITEM`].
    pub work_id: WorkId,
    /// The number of this play: 0, and one more for each retry.
    pub replay: u16,
    /// The node that ran it last.
    pub node: Option<NodeId>,
    /// Attempts of this play.
    pub attempts: u32,
    /// How long the last attempt took.
    pub took: Span,
    /// When it ended.
    pub at: Moment,
    /// The result as JSON text, or the error. Empty if there was no room for it.
    pub text: Box<str>,
}

impl TaskEnd {
    /// The work item of a task that was cancelled before it had one. Items count from 1.
    pub const NO_ITEM: WorkId = WorkId(0);

    /// Bytes that it takes, as [`Tasks::bytes`] counts them.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        limits::TASK_END_BYTES.saturating_add(self.text.len() as u64)
    }
}

impl Tasks {
    /// Keeps the end of a task. A task ends once in each play.
    pub fn end(&mut self, index: u32, end: TaskEnd, is_done: bool) {
        self.bytes = self.bytes.saturating_add(end.bytes());
        let ends = if is_done { &mut self.done } else { &mut self.failed };
        for before in [ends.insert(index, end), self.cancelled.remove(&index)].into_iter().flatten()
        {
            self.bytes = self.bytes.saturating_sub(before.bytes());
        }
    }

    /// Keeps the last attempt of a task that was cancelled with its run, until the task ends in a later play.
    pub(crate) fn cancel(&mut self, index: u32, end: TaskEnd) {
        self.bytes = self.bytes.saturating_add(end.bytes());
        if let Some(before) = self.cancelled.insert(index, end) {
            self.bytes = self.bytes.saturating_sub(before.bytes());
        }
    }

    /// Marks failed tasks to run again: one, or all. Returns how many there were. Tasks from the index `next` on need no
    /// mark, since the planner has yet to reach them.
    pub fn retry(&mut self, index: Option<u32>, next: u32) -> u32 {
        let mut count = 0;
        while let Some(index) = index.or_else(|| self.failed.first_key())
            && let Some(end) = self.failed.remove(&index)
        {
            self.bytes = self.bytes.saturating_sub(end.bytes());
            if index < next {
                self.again.insert(index, end.replay.saturating_add(1));
            }
            count += 1;
        }
        count
    }
}

/// Whether a result has more than the end of the output, which the task's log has too.
pub(crate) fn has_own_result(result: &str) -> bool {
    let tail = result.strip_prefix(r#"{"exit_code":0,"output_tail":""#);
    // Quotes inside the tail are escaped, so these begin another field.
    result != "null" && tail.is_none_or(|tail| tail.contains(r#"",""#))
}

/// An error in one line: its cause, and the last line of output, where most programs say what is wrong. For
/// example `the program exited with code 1; RuntimeError: shard 13 is missing`. Replicas keep this text, so other words need a
/// new [format](crate::command::FORMAT).
#[must_use]
pub fn in_one_line(error: &str) -> String {
    let mut lines = error.lines().filter(|line| !line.trim().is_empty());
    let first = lines.next().unwrap_or_default();
    match lines.next_back() {
        None => first.to_string(),
        Some(last) => {
            let cause = first.split_once("; ").map_or(first, |(cause, _output)| cause);
            format!("{cause}; {}", last.trim())
        }
    }
}

/// The last tasks of a run that show how long its tasks take.
const TASKS_COMPARED_MAX: usize = 16;

impl Tasks {
    /// The times that the last successful tasks took.
    pub(crate) fn last_times(&self) -> impl Iterator<Item = Span> {
        let last = self
            .done
            .last_key()
            .into_iter()
            .flat_map(|last| (0..=last).rev().take(TASKS_COMPARED_MAX));
        last.filter_map(|index| self.done.get(&index)).map(|end| end.took)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn end(text: &str) -> TaskEnd {
        TaskEnd {
            work_id: WorkId(7),
            replay: 0,
            node: None,
            attempts: 1,
            took: Span(5),
            at: Moment(9),
            text: text.into(),
        }
    }

    #[test]
    fn failed_tasks_run_again_and_the_others_keep_their_results() {
        let mut tasks = Tasks::default();
        tasks.end(0, end("{}"), true);
        for index in [1, 2, 70] {
            tasks.end(index, end("exit 7"), false);
        }
        assert_eq!(tasks.retry(Some(2), 100), 1);
        assert_eq!(tasks.retry(Some(2), 100), 0, "it runs again already");
        assert_eq!(tasks.retry(Some(0), 100), 0, "it did not fail");
        assert_eq!(tasks.retry(None, 100), 2);
        assert_eq!(
            tasks.again.iter().collect::<alloc::vec::Vec<_>>(),
            [(1, &1), (2, &1), (70, &1)]
        );
        assert_eq!((tasks.done.len(), tasks.bytes), (1, end("{}").bytes()));
    }

    #[test]
    fn a_long_error_keeps_its_cause_and_its_last_line() {
        let long = "the program exited with code 1; Traceback (most recent call last):\n  File \"t.py\"\nRuntimeError: boom\n";
        assert_eq!(in_one_line(long), "the program exited with code 1; RuntimeError: boom");
        assert_eq!(in_one_line("exit 7; boom\n"), "exit 7; boom");
        assert_eq!(in_one_line(""), "");
    }

    #[test]
    fn the_end_of_the_output_is_no_result_of_its_own() {
        assert!(!has_own_result(r#"{"exit_code":0,"output_tail":"\"a\",\"b\"\n"}"#));
        assert!(has_own_result(r#"{"exit_code":0,"output_tail":"","weights":"blake3:00"}"#));
        assert!(has_own_result(r#"{"loss":1}"#) && !has_own_result("null"));
    }
}
