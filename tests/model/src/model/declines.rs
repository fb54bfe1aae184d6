//! The model's nodes that get no items of a run for a while.

use ringrift_core::event::Event;
use ringrift_core::id::Token;
use ringrift_core::queue::item::Cause;
use ringrift_core::run::RunSpec;

use super::pairs::COPY;
use super::runs::failed;
use super::{Answer, INVALID, Model, Row, Standing};

impl Model {
    pub(super) fn decline(&mut self, id: u64, token: Token) -> Answer {
        let at = match self.held(id, token) {
            Err(refused) => return refused,
            Ok(at) => at,
        };
        let now = self.now;
        let node = self.rows[at].past.node.clone().expect("a holder");
        let Some((_, run)) = self.run_of(at) else { return INVALID };
        run.declines.push((now, node, at));
        self.give_back(id, token, 0)
    }

    pub(super) fn fail_declined(&mut self, run: usize) -> Answer {
        let last = self.runs[run].declines.iter().max_by_key(|(at, node, _)| (at, node));
        let Some((_, node, at)) = last.cloned() else { return INVALID };
        if self.rows[at].unfinished() {
            self.stop(at);
            self.rows[at].attempts += 1;
            self.rows[at].past.starts += 1;
            self.rows[at].past.node = Some(node);
            self.die(at, Cause::Final);
        }
        self.runs[run].version += 1;
        let is_job = matches!(self.runs[run].spec, RunSpec::Job(_));
        let mut open =
            Vec::from_iter(self.rows.iter().filter(|it| it.unfinished()).filter_map(Row::origin));
        open.retain(|it| it.run == self.runs[run].id && it.replay != COPY);
        open.sort_by_key(|it| it.matchup);
        self.runs[run].stopped = (!is_job && self.format >= 11).then_some(open);
        self.end_run(run, failed(if is_job { "TasksFailed" } else { "PairUnplayable" }));
        Answer::Done
    }

    pub(super) fn resume_test(&mut self, at: usize) -> Answer {
        if !self.has_queue(&self.runs[at].queue) {
            return Answer::Refused("UnknownQueue");
        }
        let run = &mut self.runs[at];
        run.fallen.splice(..0, run.stopped.take().expect("stopped"));
        run.outcome = None;
        run.version += 1;
        let id = run.id.clone();
        let tasks = u32::try_from(run.fallen.len().max(1)).expect("few");
        self.reached.push("a resumed test");
        self.tell(Event::RunRetried { run: id, tasks });
        Answer::Retried(tasks)
    }

    /// Whether the node has declined the row's run, or has played the pair that the row copies.
    pub(super) fn is_kept_from(&self, row: &Row, node: &str) -> bool {
        let (Standing::Open { since }, Some(part)) = (&row.standing, row.origin()) else {
            return false;
        };
        let declines = self.runs.iter().filter(|it| it.id == part.run).flat_map(|it| &it.declines);
        let copied = row.past.avoids.as_ref().map(|node| (since, node));
        let mut all = declines.map(|(at, node, _)| (at, node)).chain(copied);
        all.any(|(at, other)| other == node && self.now < at + 600_000)
    }
}
