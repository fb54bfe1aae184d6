//! The model's reports of pairs, their copies, and more pairs for a gauntlet.

use ringrift_core::command::PairResult;
use ringrift_core::data::BlobId;
use ringrift_core::event::Event;
use ringrift_core::queue::item::{NewItem, Origin};
use ringrift_core::run::change::RunChange;
use ringrift_core::run::games::PackedGames;
use ringrift_core::run::stored::StoredResult;
use ringrift_core::run::{Ending, RunOutcome, RunSpec, Verdict};
use ringrift_core::time::Span;

use super::{Answer, By, INVALID, Model, Standing};

/// The replay number of a copy.
pub(super) const COPY: u16 = u16::MAX;

#[derive(Debug, Clone)]
pub(crate) struct Report {
    /// Match-up and index.
    pub(crate) pair: (u16, u32),
    pub(crate) item: u64,
    node: String,
    result: PairResult,
    pub(crate) text: String,
    pub(crate) packed: Option<StoredResult>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Games {
    /// In order of arrival.
    pub(crate) reports: Vec<Report>,
    copied: Vec<(u16, u32)>,
    /// Second results with the same moves and with others; `None` before the first copy.
    pub(crate) compared: Option<(u32, u32)>,
    pub(crate) extended_to: Option<u32>,
}

impl Model {
    pub(super) fn bring_pair(&mut self, at: usize, result: Option<&PairResult>, text: &str) {
        let item = self.rows[at].id;
        let node = self.rows[at].past.node.clone().expect("a holder");
        let Some((Origin { run, matchup, index, replay }, row)) = self.run_of(at) else { return };
        let result =
            result.filter(|pair| pair.games.iter().all(|game| game.score.is_ok())).cloned();
        let pair = (matchup, index);
        let games = &mut row.games;
        match (games.reports.iter().find(|it| it.pair == pair), result, &mut games.compared) {
            (None, None, _) => self.lose(at),
            (None, Some(result), _) => {
                games.reports.push(Report {
                    pair,
                    item,
                    node,
                    result,
                    text: text.into(),
                    packed: None,
                });
                row.version += 1;
                let is_twin = |at: &usize| self.rows[*at].past.avoids.is_some() != (replay == COPY);
                if let Some(twin) = self.parts(&run, matchup, index).into_iter().find(is_twin) {
                    self.stop(twin);
                    self.rows[twin].standing = Standing::Cancelled;
                    self.reached.push("a cancelled twin");
                }
            }
            (Some(first), Some(second), Some((same, other))) => {
                let faults = [Ending::Crash, Ending::Hang, Ending::TimeLoss];
                if first
                    .result
                    .games
                    .iter()
                    .chain(&second.games)
                    .any(|it| faults.contains(&it.ending))
                {
                    return;
                }
                *same += u32::from(first.result == second && first.node != node);
                if first.result != second {
                    *other += 1;
                    let nodes = [&first.node, &node].map(|it| it.parse().expect("a name"));
                    self.tell(Event::PairDiffers { run, matchup, index, nodes });
                }
            }
            (Some(_), _, _) => {}
        }
    }

    pub(super) fn copy_pair(&mut self, at: usize, matchup: u16, index: u32) -> Answer {
        let run = &self.runs[at];
        let pair = (matchup, index);
        if !matches!(&run.spec, RunSpec::Gauntlet(it) if usize::from(matchup) < it.baselines.len())
        {
            return INVALID;
        }
        let played = run.games.reports.iter().find(|it| it.pair == pair).map(|it| it.node.clone());
        let plays = || self.rows[*self.parts(&run.id, matchup, index).first()?].past.node.clone();
        let node = played.or_else(plays);
        if node.is_none()
            || (self.format >= 11 && (run.suspended || !run.after.is_empty()))
            || run.games.copied.contains(&pair)
        {
            return Answer::Done;
        }
        // The real limit is over an hour, and no history holds a claim for so long.
        let attempt_timeout = Span::seconds(86_400);
        let copy = NewItem { attempt_timeout, ..run.part("pair", matchup, index, COPY) };
        if let refused @ Answer::Refused(_) = self.enqueue(&[copy], By::Planner) {
            return refused;
        }
        self.rows.last_mut().expect("the copy").past.avoids = node;
        self.runs[at].games.copied.push(pair);
        self.runs[at].games.compared.get_or_insert_default();
        Answer::Done
    }

    pub(super) fn pack_games(&mut self, run: usize, blob: BlobId, games: PackedGames) -> Answer {
        if !self.data.touch(blob, self.now) {
            return INVALID;
        }
        let loose = self.runs[run].games.reports.iter_mut().filter(|it| it.packed.is_none());
        let loose = Vec::from_iter(loose.take(games.count as usize));
        let mut at = 0;
        if loose.first().is_some_and(|it| it.item == games.first.0) {
            for report in loose {
                let bytes = report.text.len() as u64;
                report.packed = Some(StoredResult { blob, at, bytes });
                at += bytes;
                self.reached.push("a packed game");
            }
        }
        Answer::Done
    }

    /// The histories have one owner, and enough openings.
    pub(super) fn extend(&mut self, at: usize, pairs: u32, owned: bool) -> Answer {
        let run = &mut self.runs[at];
        let RunSpec::Gauntlet(spec) = &run.spec else { return INVALID };
        if run.games.extended_to == Some(pairs) {
            if run.stopped.is_some() && !owned {
                self.resume_test(at);
            }
            return Answer::Done;
        }
        if run.owned && !owned
            || pairs <= run.games.extended_to.unwrap_or(spec.stop.pairs_max)
            || run.stopped.is_none()
                && !matches!(run.outcome, None | Some(RunOutcome::Verdict(Verdict::Inconclusive)))
        {
            return INVALID;
        }
        self.reached.extend(run.outcome.take().map(|_| "a reopened gauntlet"));
        run.fallen.splice(..0, run.stopped.take().unwrap_or_default());
        run.games.extended_to = Some(pairs);
        run.owned = owned;
        run.version += 1;
        self.tell(Event::RunChanged {
            run: self.runs[at].id.clone(),
            change: RunChange::default(),
        });
        Answer::Done
    }
}
