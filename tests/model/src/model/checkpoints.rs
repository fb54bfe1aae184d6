//! The model's checkpoints and logs. Below format 11 a history has one checkpoint, and no claim looks at it.

use ringrift_core::data::BlobId;
use ringrift_core::event::Event;
use ringrift_core::id::{RunId, Token, WorkId};
use ringrift_core::queue::artifact::{Artifact, Checkpoint, LogCopy};
use ringrift_core::queue::checkpoints::{Fallback, FallbackCause};

use super::data::{BlobRow, Data};
use super::{Answer, INVALID, Model, Row, Standing};

/// A Job and the index of a task, or no run and an item.
type Key = (Option<RunId>, u64);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Saved {
    pub(crate) tree: BlobId,
    pub(crate) at: u64,
    is_whole: bool,
    is_after_error: bool,
    passed_over: bool,
    rejected: bool,
}

impl Saved {
    fn is_clean(&self) -> bool {
        self.is_whole && !self.is_after_error
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) struct History {
    pub(crate) key: Key,
    /// The newest first.
    pub(crate) kept: Vec<Saved>,
    /// The claim and the sequence number of the newest.
    last: (Token, u64),
    /// Item and end.
    wait: Option<(u64, u64)>,
    pub(crate) fallback: Option<(Fallback, FallbackCause)>,
}

impl History {
    pub(crate) fn current(&self) -> Option<BlobId> {
        self.kept.iter().find(|it| !it.passed_over && !it.rejected).map(|it| it.tree)
    }

    fn usable(&self, data: &Data) -> Option<Saved> {
        self.kept.iter().copied().find(|it| !it.rejected && data.is_available(it.tree))
    }

    /// The checkpoints that a start would pass over for the first time.
    fn missed(&self, data: &Data) -> Vec<BlobId> {
        let allowed = self.kept.iter().filter(|it| !it.rejected);
        let lost = allowed.take_while(|it| !data.is_available(it.tree));
        lost.filter(|it| !it.passed_over).map(|it| it.tree).collect()
    }

    fn is_worth_waiting(&self, data: &Data) -> bool {
        let may_return = |blob: &BlobRow| !blob.is_lost() || blob.holder_given_up;
        self.missed(data).iter().any(|tree| data.all_of(*tree, may_return))
    }

    pub(super) fn live(&self, data: &Data) -> Vec<BlobId> {
        let usable = self.usable(data).map(|it| it.tree);
        self.current().into_iter().chain(usable).chain(self.reserve()).collect()
    }

    fn candidates(&self) -> Vec<Saved> {
        self.kept.iter().copied().filter(|saved| !saved.passed_over && !saved.rejected).collect()
    }

    /// The clean checkpoint behind one from an exit with an error.
    fn reserve(&self) -> Option<BlobId> {
        let candidates = self.candidates();
        let clean = candidates.iter().find(|saved| saved.is_clean())?;
        candidates[0].is_after_error.then_some(clean.tree)
    }

    pub(super) fn choose(&mut self, tree: Option<BlobId>) {
        let chosen = self.kept.iter().position(|it| Some(it.tree) == tree);
        for (at, saved) in self.kept.iter_mut().enumerate() {
            saved.passed_over = false;
            saved.rejected = chosen.is_none_or(|chosen| at < chosen);
        }
    }

    /// Keeps three, three available ones, and the newest of each merit. Returns the merits that have saved one.
    fn trim(&mut self, data: &Data) -> Vec<&'static str> {
        let is_safe = |row: &BlobRow| row.stored || !row.record.holders.is_disjoint(&data.lasting);
        let mut seen = vec![];
        let mut saving = vec![];
        let reserve = self.reserve();
        for (at, saved) in std::mem::take(&mut self.kept).into_iter().enumerate() {
            let merits = data.get(saved.tree).map(|blob| {
                [
                    blob.pinned.then_some("an old pinned checkpoint"),
                    data.all_of(blob.id, is_safe).then_some("an old safe checkpoint"),
                    data.all_of(blob.id, |row| row.stored).then_some("an old stored checkpoint"),
                ]
            });
            let mut merits = Vec::from_iter(merits.into_iter().flatten().flatten());
            if reserve == Some(saved.tree) {
                merits.push("an old clean checkpoint");
            }
            merits.retain(|merit| !seen.contains(merit));
            let available = self.kept.iter().filter(|kept| data.is_available(kept.tree)).count();
            let is_recent = at < 3 || available < 3 && data.is_available(saved.tree);
            if is_recent || !merits.is_empty() {
                self.kept.push(saved);
            }
            if !is_recent {
                saving.extend(merits.iter().copied());
            }
            seen.extend(merits);
        }
        saving
    }
}

impl Row {
    pub(crate) fn key(&self) -> Key {
        if self.request.work_type != "pair"
            && let Some(task) = self.origin()
        {
            (Some(task.run), task.index.into())
        } else {
            (None, self.id)
        }
    }
}

impl Model {
    pub(super) fn keep(&mut self, id: u64, artifact: Artifact) -> Answer {
        let (token, checkpoint) = match artifact {
            Artifact::Log(copy) => return self.keep_log(id, copy),
            Artifact::Checkpoint { token, checkpoint } => (token, checkpoint),
            Artifact::CheckpointAfterError { token, checkpoint } => (token, Some(checkpoint)),
        };
        let is_after_error = matches!(artifact, Artifact::CheckpointAfterError { .. });
        self.reinstate(id, token);
        match (self.held(id, token), checkpoint) {
            (Err(refused), _) => return refused,
            (Ok(_), Some(new)) if self.data.get(new.tree).is_none() => return INVALID,
            (Ok(at), Some(new)) => self.save(self.rows[at].key(), token, new, is_after_error),
            (Ok(_), None) => {}
        }
        Answer::Done
    }

    fn keep_log(&mut self, id: u64, copy: LogCopy) -> Answer {
        let Some(row) = self.rows.iter_mut().find(|row| row.id == id && row.recorded) else {
            return Answer::Refused("UnknownWork");
        };
        let mut blobs = copy.switches.into_iter().chain([copy.log]);
        if !(1..=row.past.starts).contains(&copy.attempt)
            || blobs.any(|id| self.data.get(id).is_none())
        {
            return INVALID;
        }
        if row.past.logs.iter().all(|it| it.attempt != copy.attempt) {
            row.past.logs.push(copy);
            self.reached.push("a log");
        }
        Answer::Done
    }

    fn save(&mut self, key: Key, token: Token, new: Checkpoint, mut is_after_error: bool) {
        let Checkpoint { tree, sequence, mut is_whole } = new;
        is_whole |= is_after_error;
        if self.histories.iter().all(|it| it.key != key) {
            self.histories.push(History { key: key.clone(), ..History::default() });
        }
        let history = self.histories.iter_mut().find(|it| it.key == key).expect("just added");
        if self.format >= 12
            && let Some(same) = history.kept.iter().find(|saved| saved.tree == tree)
        {
            is_whole = same.is_whole;
            is_after_error = same.is_after_error;
        }
        let is_overtaken = history.last.0 == token && sequence < history.last.1;
        if is_overtaken || !is_whole && history.usable(&self.data).is_some_and(|it| it.is_whole) {
            return;
        }
        history.last = (token, sequence);
        history.wait = None;
        history.kept.retain(|it| self.format >= 11 && it.tree != tree && !it.rejected);
        let saved = Saved {
            tree,
            at: self.now,
            is_whole,
            is_after_error,
            passed_over: false,
            rejected: false,
        };
        history.kept.insert(0, saved);
        self.reached.extend(history.trim(&self.data));
    }

    /// Chooses the checkpoint of an item that a node would get, or returns until when it waits.
    pub(super) fn resume(&mut self, at: usize) -> Option<u64> {
        let id = self.rows[at].id;
        let key = self.rows[at].key();
        let history = self.histories.iter_mut().find(|it| it.key == key && self.format >= 11)?;
        let until = match history.wait.take() {
            Some((item, until)) if item == id => until,
            _ => self.now + 600_000,
        };
        if history.is_worth_waiting(&self.data) {
            if self.now < until {
                history.wait = Some((id, until));
                self.reached.push("a wait for holders");
                return Some(until);
            }
            self.reached.push("a wait in vain");
        }
        let missed = history.missed(&self.data);
        let to = history.usable(&self.data).map(|it| it.tree);
        for saved in &mut history.kept {
            let is_back = saved.passed_over && Some(saved.tree) == to;
            self.reached.extend(is_back.then_some("a checkpoint that came back"));
            saved.passed_over = saved.passed_over && !is_back || missed.contains(&saved.tree);
        }
        let fallback = Fallback { lost: *missed.first()?, to };
        history.fallback = Some((fallback, FallbackCause::Lost));
        self.reached.push(if to.is_some() { "a fallback" } else { "a fallback to nothing" });
        self.tell(Event::CheckpointLost { work_id: WorkId(id), fallback });
        None
    }

    /// Gives up the checkpoint of a failed attempt unless it is clean. Returns whether it did.
    pub(super) fn distrust(&mut self, at: usize) -> bool {
        let key = self.rows[at].key();
        let Some(history) = self.histories.iter_mut().find(|history| history.key == key) else {
            return false;
        };
        let candidates = history.candidates();
        if self.format < 12 || candidates.first().is_none_or(Saved::is_clean) {
            return false;
        }
        let lost = candidates[0].tree;
        let clean = candidates.iter().find(|saved| saved.is_clean()).map(|saved| saved.tree);
        let from_lost = history.kept.iter_mut().skip_while(|saved| saved.tree != lost);
        for saved in from_lost.take_while(|saved| Some(saved.tree) != clean) {
            if !saved.is_clean() && (clean.is_some() || saved.tree == lost) {
                saved.rejected = true;
                saved.passed_over = false;
            }
        }
        let fallback = Fallback { lost, to: history.current() };
        history.fallback = Some((fallback, FallbackCause::Torn));
        self.reached.push(if clean.is_some() {
            "a torn checkpoint"
        } else {
            "no clean checkpoint"
        });
        self.tell(Event::CheckpointTorn { work_id: WorkId(self.rows[at].id), fallback });
        true
    }

    pub(super) fn wake(&mut self, cause: &'static str) {
        let over = self.histories.iter_mut().filter(|it| !it.is_worth_waiting(&self.data));
        for (id, until) in over.filter_map(|it| it.wait.take()) {
            let row = self.rows.iter_mut().find(|row| row.id == id).expect("rows stay");
            if row.standing == (Standing::Waiting { until }) {
                row.standing = Standing::Open { since: row.created };
                self.reached.push(cause);
            }
        }
    }

    pub(super) fn raise_format(&mut self, format: u16) -> Answer {
        if self.format < 11 && format >= 11 {
            for saved in self.histories.iter_mut().flat_map(|it| &mut it.kept) {
                saved.at = self.now;
                self.reached.push("a checkpoint from format 10");
            }
        }
        self.format = self.format.max(format);
        Answer::Done
    }
}
