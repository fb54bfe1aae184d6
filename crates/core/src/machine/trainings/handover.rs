//! The moment between the end of one stage of a Training and the first task of the next.
//!
//! Example: gpu-4 hands in the last shard of g7. The leader needs a few log entries to queue the trainer, while the node's next
//! claim is waiting already. It would get a shard of g8, and the trainer would find no free GPU for as long as that takes.

use alloc::collections::BTreeMap;

use crate::id::NodeId;
use crate::machine::Machine;
use crate::run::{Run, RunSpec};
use crate::time::{Moment, Span};
use crate::training::{Stage, Training, TrainingState};

/// The leader usually takes a tenth of this.
const HANDOVER_MAX: Span = Span::seconds(1);

impl Machine {
    /// The nodes whose claims should wait, since their GPUs have just become free for a step that is about to be queued. Each has
    /// the time at which that wait ends in any case.
    #[must_use]
    pub fn nodes_in_handover(&self) -> BTreeMap<&NodeId, Moment> {
        self.handovers(|_| true)
    }

    /// Whether a node is one of [`Self::nodes_in_handover`]. Only Trainings for which it has just worked are planned for that.
    #[must_use]
    pub fn is_in_handover(&self, node: &NodeId) -> bool {
        !self.handovers(|other| other == node).is_empty()
    }

    fn handovers(&self, is_wanted: impl Fn(&NodeId) -> bool) -> BTreeMap<&NodeId, Moment> {
        let mut nodes = BTreeMap::new();
        for training in self.facts.trainings.values() {
            let play = &training.spec.play.needs.demand;
            if training.state != TrainingState::Running || play.gpus_wanted_milli() == 0 {
                continue;
            }
            let recent = training.children.iter().filter(|(_, (of, _))| *of >= training.settled);
            let runs = recent.filter_map(|(id, (_, submitted))| self.child(id, *submitted));
            let ends = runs.clone().filter_map(|run| self.last_node_of(run));
            let mut ends = ends.filter(|(node, _)| is_wanted(node)).peekable();
            if ends.peek().is_some() && self.is_about_to_queue(training, runs) {
                nodes.extend(ends);
            }
        }
        nodes
    }

    /// The node that has just done the last task of a Job, and the end of its wait.
    fn last_node_of<'a>(&self, run: &'a Run) -> Option<(&'a NodeId, Moment)> {
        let is_recent = |moment: Moment| moment.after(HANDOVER_MAX) > self.facts.now;
        if !is_done(run) || !run.ended.is_none_or(is_recent) {
            return None;
        }
        let last = run.ledger.tasks.done.values().max_by_key(|end| (end.at, end.work_id))?;
        is_recent(last.at).then_some((last.node.as_ref()?, last.at.after(HANDOVER_MAX)))
    }

    fn is_about_to_queue<'a>(
        &self,
        training: &Training,
        mut runs: impl Iterator<Item = &'a Run>,
    ) -> bool {
        let awaits_step = |run: &Run| {
            let is_urgent =
                Stage::Train.is_of(run.id.as_str()) || Stage::Gate.is_of(run.id.as_str());
            let has_no_items = !self.index.runs.contains_key(&run.id);
            run.ended.is_none() && (is_done(run) || is_urgent && has_no_items)
        };
        runs.any(awaits_step)
            || self.ask_planner(training, self.facts.now, |planner| planner.has_step())
    }
}

fn is_done(run: &Run) -> bool {
    matches!(&run.spec, RunSpec::Job(job) if run.ledger.tasks_done == job.completions)
}
