//! The checkpoints that a task keeps, and the choice of the one that its next attempt gets.
//!
//! Example: steps 7 and 6 are on two machines that have vanished, and step 5 is in the object store. The task waits for
//! [`limits::CHECKPOINT_WAIT`], and then falls back to step 5.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::artifact::Checkpoint;
use crate::data::{BlobId, Catalog};
use crate::id::{NodeId, Token, WorkId};
use crate::limits;
use crate::time::Moment;

/// A checkpoint in the history of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptCheckpoint {
    /// Its digest.
    pub tree: BlobId,
    /// When it was stored, or when the cluster reached format 11.
    pub at: Moment,
    is_whole: bool,
    skip: Option<Skip>,
}

/// Why a task does not start from a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Skip {
    /// It was lost. It counts again if it returns, but no attempt waits for it.
    PassedOver,
    /// A person chose an older one.
    Rejected,
}

/// A task has started without its newest checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fallback {
    /// That checkpoint.
    pub lost: BlobId,
    /// The one that it got instead; `None` for an empty directory.
    pub to: Option<BlobId>,
}

/// The decision about an item that a node would get now.
pub(crate) enum Resumption {
    Start(Option<Fallback>),
    WaitUntil(Moment),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checkpoints {
    /// The newest is first.
    kept: Vec<KeptCheckpoint>,
    /// The claim that stored the newest, and its [`Checkpoint::sequence`].
    last: (Token, u64),
    /// The item that waits for absent holders, and until when.
    pub(crate) wait: Option<(WorkId, Moment)>,
}

impl Checkpoints {
    pub(crate) fn new(token: Token, first: Checkpoint, at: Moment) -> Self {
        let Checkpoint { tree, sequence, is_whole } = first;
        let kept = vec![KeptCheckpoint { tree, at, is_whole, skip: None }];
        Self { kept, last: (token, sequence), wait: None }
    }

    pub(crate) fn kept(&self) -> &[KeptCheckpoint] {
        &self.kept
    }

    /// The checkpoint of the present claim, or the one that the next claim would wait for.
    pub(crate) fn current(&self) -> Option<BlobId> {
        self.kept.iter().find(|it| it.skip.is_none()).map(|it| it.tree)
    }

    fn newest_available(&self, catalog: &Catalog) -> Option<usize> {
        self.kept
            .iter()
            .position(|it| it.skip != Some(Skip::Rejected) && catalog.is_available(it.tree))
    }

    /// The checkpoints that the next attempt may get. The others are replaced.
    pub(crate) fn live(&self, catalog: &Catalog) -> impl Iterator<Item = BlobId> + use<> {
        let available = self.newest_available(catalog).map(|at| self.kept[at].tree);
        self.current().into_iter().chain(available)
    }

    /// Whether absent nodes have a checkpoint that is newer than all available ones.
    pub(crate) fn has_absent_holders(&self, catalog: &Catalog) -> bool {
        let mut newer = self.kept.iter().take(self.newest_available(catalog).unwrap_or(usize::MAX));
        newer.any(|it| it.skip.is_none() && catalog.may_return(it.tree))
    }

    pub(crate) fn add(&mut self, token: Token, new: Checkpoint, catalog: &Catalog, now: Moment) {
        let is_late = self.last.0 == token && self.last.1 > new.sequence;
        let has_whole = self.newest_available(catalog).is_some_and(|at| self.kept[at].is_whole);
        if is_late || has_whole && !new.is_whole {
            return;
        }
        let older = core::mem::replace(self, Self::new(token, new, now)).kept.into_iter();
        self.kept.extend(older.filter(|it| it.tree != new.tree && it.skip != Some(Skip::Rejected)));
        self.trim(catalog);
    }

    /// Beside the last few, the newest safe one and the newest in the store stay, since all later ones may vanish together.
    fn trim(&mut self, catalog: &Catalog) {
        let trees = || self.kept.iter().map(|it| it.tree);
        let newest_on = |lasting: &BTreeSet<NodeId>| {
            trees().find(|tree| {
                catalog.parts(tree).chain([*tree]).all(|id| catalog.is_safe(&id, lasting))
            })
        };
        let uploading = trees().find(|tree| catalog.pinned().contains(tree));
        let extra = [newest_on(catalog.lasting()), newest_on(&BTreeSet::new()), uploading];
        let mut wanted = Vec::from_iter(extra.into_iter().flatten());
        // Lost ones may return, but must not take the places of the others.
        wanted.extend(trees().take(limits::CHECKPOINTS_KEPT));
        wanted
            .extend(trees().filter(|it| catalog.is_available(*it)).take(limits::CHECKPOINTS_KEPT));
        self.kept.retain(|it| wanted.contains(&it.tree));
    }

    /// The wait begins at the first claim rather than at the loss: that claim may come from a holder which has just returned.
    pub(crate) fn resume(&mut self, item: WorkId, catalog: &Catalog, now: Moment) -> Resumption {
        let begun = self.wait.take().filter(|(waiting, _)| *waiting == item);
        let until = begun.map_or_else(|| now.after(limits::CHECKPOINT_WAIT), |(_, until)| until);
        if now < until && self.has_absent_holders(catalog) {
            self.wait = Some((item, until));
            return Resumption::WaitUntil(until);
        }
        let chosen = self.newest_available(catalog);
        let mut lost = None;
        for (at, checkpoint) in self.kept.iter_mut().enumerate() {
            if Some(at) == chosen {
                checkpoint.skip = None;
                break;
            }
            if checkpoint.skip.is_none() {
                checkpoint.skip = Some(Skip::PassedOver);
                lost = lost.or(Some(checkpoint.tree));
            }
        }
        Resumption::Start(lost.map(|lost| Fallback { lost, to: self.current() }))
    }

    /// Rejects all checkpoints that are newer than this one. They can be chosen until the task stores another.
    pub(crate) fn choose(&mut self, tree: Option<BlobId>) {
        let mut is_newer = true;
        for checkpoint in &mut self.kept {
            is_newer &= Some(checkpoint.tree) != tree;
            checkpoint.skip = is_newer.then_some(Skip::Rejected);
        }
    }

    /// Drops the replaced checkpoints that a restored backup lacks.
    pub(crate) fn drop_unavailable(&mut self, catalog: &Catalog) {
        let current = self.current();
        self.kept.retain(|it| Some(it.tree) == current || catalog.is_available(it.tree));
    }
}
