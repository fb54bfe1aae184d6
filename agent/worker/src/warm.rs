//! The runs whose persistent programs this node has started. Its claims name them, so it gets their tasks before other nodes.
//!
//! A claim waits for up to ten seconds, and was mostly sent while the program was busy or starting. So a run counts from the
//! moment at which its task arrives. If its program has ended meanwhile, this node is still as good as any other.

use std::collections::{BTreeSet, VecDeque};

use ringrift_core::limits;
use ringrift_core::queue::capability;
use ringrift_wire::work::WorkItem;

/// Runs that a claim names. The log holds each claim, so they must be few.
const RUNS_MAX: usize = 4;

/// The newest run is first; `None` stands for items without a run.
#[derive(Debug, Default)]
pub(super) struct WarmRuns(VecDeque<Option<String>>);

impl WarmRuns {
    /// Notes an item that has come to this node.
    pub(super) fn note(&mut self, item: &WorkItem) {
        let is_persistent = || item.engines_key.is_some() || item.config.get("payload").is_some();
        if self.0.front() != Some(&item.run_id) && is_persistent() {
            self.0.retain(|run| *run != item.run_id);
            self.0.push_front(item.run_id.clone());
            self.0.truncate(RUNS_MAX);
        }
    }

    /// These capabilities, and the words of as many runs as a claim has room for.
    pub(super) fn beside(&self, given: &BTreeSet<String>) -> BTreeSet<String> {
        let room = limits::NEEDS_MAX.saturating_sub(given.len());
        let words = self.0.iter().take(room).map(|run| capability::warm(run.as_deref()));
        given.iter().cloned().chain(words).collect()
    }
}
