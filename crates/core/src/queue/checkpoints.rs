//! The checkpoints that a task keeps, and the choice of the one that its next attempt gets.
//!
//! Example: steps 7 and 6 are on two machines that have vanished, and step 5 is in the object store. The task waits for
//! [`limits::CHECKPOINT_WAIT`], and then falls back to step 5.
//!
//! Example: an evicted attempt died while it wrote step 7, and the next one fails. The one after gets step 6, which a call stored.

use alloc::collections::BTreeSet;
use alloc::vec;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use super::artifact::Checkpoint;
use crate::data::{BlobId, Catalog};
use crate::id::{Token, WorkId};
use crate::limits;
use crate::time::Moment;

/// A checkpoint in the history of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptCheckpoint {
    /// Its digest.
    pub tree: BlobId,
    /// When it was stored, or when the cluster reached format 11.
    pub at: Moment,
    source: CheckpointSource,
    skip: Option<Skip>,
}

impl KeptCheckpoint {
    fn is_rejected(&self) -> bool {
        self.skip == Some(Skip::Rejected)
    }

    fn is_clean(&self) -> bool {
        self.source == CheckpointSource::Clean
    }
}

/// The way in which a checkpoint came about. Format 11 has the first two, as `false` and `true`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum CheckpointSource {
    /// A signal ended its task, perhaps in the middle of a write.
    Signal,
    /// A call, or an exit with status 0.
    Clean,
    /// Its task exited with an error, perhaps because a signal had ended the process that wrote.
    Error,
}

impl CheckpointSource {
    pub(crate) const fn of(checkpoint: Checkpoint) -> Self {
        if checkpoint.is_whole { Self::Clean } else { Self::Signal }
    }
}

/// Why a task does not start from a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Skip {
    /// It was lost. It counts again if it returns, but no attempt waits for it.
    PassedOver,
    /// A person chose an older one, or an attempt failed with it.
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

/// The reason for a [`Fallback`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FallbackCause {
    /// No node has the checkpoint.
    Lost,
    /// An attempt has failed with it, and it may be half-written.
    Torn,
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
    pub(crate) fn new(
        token: Token,
        first: Checkpoint,
        source: CheckpointSource,
        at: Moment,
    ) -> Self {
        let Checkpoint { tree, sequence, is_whole: _ } = first;
        let kept = vec![KeptCheckpoint { tree, at, source, skip: None }];
        Self { kept, last: (token, sequence), wait: None }
    }

    pub(crate) fn kept(&self) -> &[KeptCheckpoint] {
        &self.kept
    }

    /// The checkpoint of the present claim, or the one that the next claim would wait for.
    pub(crate) fn current(&self) -> Option<BlobId> {
        let current = self.kept.iter().find(|checkpoint| checkpoint.skip.is_none())?;
        Some(current.tree)
    }

    /// The position of the newest checkpoint that an attempt could get now.
    fn newest_available(&self, catalog: &Catalog) -> Option<usize> {
        self.kept.iter().position(|checkpoint| {
            !checkpoint.is_rejected() && catalog.is_available(checkpoint.tree)
        })
    }

    /// The checkpoints that the next attempt may get, and the substitute for one that is torn. The others are replaced.
    pub(crate) fn live(&self, catalog: &Catalog) -> impl Iterator<Item = BlobId> + use<> {
        let available = self.newest_available(catalog).map(|position| self.kept[position].tree);
        self.current().into_iter().chain(available).chain(self.substitute())
    }

    /// The newest clean checkpoint, if a newer one comes from an exit with an error.
    fn substitute(&self) -> Option<BlobId> {
        let mut usable = self.kept.iter().filter(|checkpoint| checkpoint.skip.is_none());
        usable.next().filter(|newest| newest.source == CheckpointSource::Error)?;
        Some(usable.find(|checkpoint| checkpoint.is_clean())?.tree)
    }

    /// The source of a kept checkpoint. An attempt that leaves its directory unchanged says nothing new about it.
    pub(crate) fn source_of(&self, tree: BlobId) -> Option<CheckpointSource> {
        Some(self.kept.iter().find(|checkpoint| checkpoint.tree == tree)?.source)
    }

    /// Whether absent nodes have a checkpoint that is newer than all available ones.
    pub(crate) fn has_absent_holders(&self, catalog: &Catalog) -> bool {
        let newer = match self.newest_available(catalog) {
            Some(position) => &self.kept[..position],
            None => &self.kept[..],
        };
        newer
            .iter()
            .any(|checkpoint| checkpoint.skip.is_none() && catalog.may_return(checkpoint.tree))
    }

    pub(crate) fn add(
        &mut self,
        token: Token,
        new: Checkpoint,
        source: CheckpointSource,
        catalog: &Catalog,
        now: Moment,
    ) {
        let (last_token, last_sequence) = self.last;
        let is_late = last_token == token && last_sequence > new.sequence;
        if is_late {
            return;
        }
        let has_whole = self
            .newest_available(catalog)
            .is_some_and(|position| self.kept[position].source != CheckpointSource::Signal);
        if has_whole && source == CheckpointSource::Signal {
            return;
        }
        let previous = core::mem::replace(self, Self::new(token, new, source, now));
        for checkpoint in previous.kept {
            if checkpoint.tree != new.tree && !checkpoint.is_rejected() {
                self.kept.push(checkpoint);
            }
        }
        self.trim(catalog);
    }

    /// Drops the checkpoints that the task will not have to fall back to.
    fn trim(&mut self, catalog: &Catalog) {
        let newest_first: Vec<BlobId> =
            self.kept.iter().map(|checkpoint| checkpoint.tree).collect();

        let mut wanted = BTreeSet::<BlobId>::new();
        wanted.extend(newest_first.iter().take(limits::CHECKPOINTS_KEPT));
        // Lost ones may return, but must not take the places of the others.
        let available = newest_first.iter().filter(|tree| catalog.is_available(**tree));
        wanted.extend(available.take(limits::CHECKPOINTS_KEPT));

        // All of those may vanish together with their machines.
        let newest_safe = newest_first.iter().find(|tree| is_tree_safe(catalog, **tree));
        let newest_stored = newest_first.iter().find(|tree| is_tree_stored(catalog, **tree));
        let newest_uploading = newest_first.iter().find(|tree| catalog.pinned().contains(tree));
        wanted.extend(newest_safe);
        wanted.extend(newest_stored);
        wanted.extend(newest_uploading);
        wanted.extend(self.substitute());

        self.kept.retain(|checkpoint| wanted.contains(&checkpoint.tree));
    }

    /// The wait begins at the first claim rather than at the loss: that claim may come from a holder which has just returned.
    pub(crate) fn resume(&mut self, item: WorkId, catalog: &Catalog, now: Moment) -> Resumption {
        let until = match self.wait.take() {
            Some((waiting, until)) if waiting == item => until,
            Some(_) | None => now.after(limits::CHECKPOINT_WAIT),
        };
        if now < until && self.has_absent_holders(catalog) {
            self.wait = Some((item, until));
            return Resumption::WaitUntil(until);
        }
        let chosen = self.newest_available(catalog);
        let mut newest_lost = None;
        for (position, checkpoint) in self.kept.iter_mut().enumerate() {
            if Some(position) == chosen {
                checkpoint.skip = None;
                break;
            }
            if checkpoint.skip.is_none() {
                checkpoint.skip = Some(Skip::PassedOver);
                newest_lost.get_or_insert(checkpoint.tree);
            }
        }
        Resumption::Start(newest_lost.map(|lost| Fallback { lost, to: self.current() }))
    }

    /// Notes that an attempt has failed. If its checkpoint may be torn, the next one gets the newest clean one. Without any, it
    /// gets the one before, so that a task which saves only at evictions loses no more than it must.
    pub(crate) fn fall_back(&mut self) -> Option<Fallback> {
        let current = self.kept.iter().position(|checkpoint| checkpoint.skip.is_none())?;
        if self.kept[current].is_clean() {
            return None;
        }
        let older = &self.kept[current..];
        let clean =
            older.iter().position(|checkpoint| checkpoint.is_clean() && checkpoint.skip.is_none());
        for checkpoint in self.kept[current..].iter_mut().take(clean.unwrap_or(1)) {
            if !checkpoint.is_clean() {
                checkpoint.skip = Some(Skip::Rejected);
            }
        }
        Some(Fallback { lost: self.kept[current].tree, to: self.current() })
    }

    /// Rejects all checkpoints that are newer than this one. They can be chosen until the task stores another.
    pub(crate) fn choose(&mut self, tree: Option<BlobId>) {
        let mut is_newer = true;
        for checkpoint in &mut self.kept {
            if Some(checkpoint.tree) == tree {
                is_newer = false;
            }
            checkpoint.skip = if is_newer { Some(Skip::Rejected) } else { None };
        }
    }

    /// Drops the replaced checkpoints that a restored backup lacks.
    pub(crate) fn drop_unavailable(&mut self, catalog: &Catalog) {
        let current = self.current();
        self.kept.retain(|checkpoint| {
            Some(checkpoint.tree) == current || catalog.is_available(checkpoint.tree)
        });
    }
}

/// Whether each blob of a checkpoint is on a lasting node or in the object store.
fn is_tree_safe(catalog: &Catalog, tree: BlobId) -> bool {
    let mut blobs = catalog.parts(&tree).chain([tree]);
    blobs.all(|id| catalog.is_safe(&id, catalog.lasting()))
}

/// Whether each blob of a checkpoint is in the object store.
fn is_tree_stored(catalog: &Catalog, tree: BlobId) -> bool {
    let mut blobs = catalog.parts(&tree).chain([tree]);
    blobs.all(|id| catalog.store().blobs.contains(&id))
}
