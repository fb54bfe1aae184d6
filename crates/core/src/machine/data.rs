//! The catalog of blobs, and the runs that use them.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::callers::is_kept_for;
use super::{Machine, invalid};
use crate::command::{
    FORMAT_10, FORMAT_12, FORMAT_WITH_REACTIONS, FORMAT_WITH_TRAINING, Refusal, Reply,
};
use crate::data::{BlobId, Catalog, DataChange, DataWord, Placement};
use crate::event::Event;
use crate::id::{NodeId, RunId};
use crate::limit_usage::LimitUsage;
use crate::queue::item::Item;
use crate::run::RunSpec;
use crate::run::games::PackedGames;
use crate::run::packing::{PACK_BYTES, PackedTask};
use crate::time::{Moment, Span};
use crate::{limits, preference};

/// Each is looked up for each claim while the task waits.
const INPUTS_PREFERRED_MAX: usize = 8;
/// The games that all active runs together collect for their next blobs.
const COLLECTED_BYTES_MAX: usize = 64 * PACK_BYTES;
/// The last games of an ended run are packed after this time. The duels of an Optimization are gone by then.
const LAST_PACK_DELAY: Span = Span::seconds(10);

impl Machine {
    /// The catalog. A copy of the pointer stays as it is while the machine goes on.
    #[must_use]
    pub const fn catalog(&self) -> &Arc<Catalog> {
        &self.facts.catalog
    }

    /// For a restore: `node` becomes the only holder, and blobs that are neither on its disk nor stored are lost.
    pub fn relocate_blobs(
        &mut self,
        node: &NodeId,
        on_disk: &BTreeSet<BlobId>,
        stored: &BTreeSet<BlobId>,
    ) {
        Arc::make_mut(&mut self.facts.catalog).relocate(node, on_disk, stored);
        // Backups leave out replaced checkpoints and unneeded blobs, which is no loss.
        for history in Arc::make_mut(&mut self.facts.history.kept).values_mut() {
            history.drop_unavailable(&self.facts.catalog);
        }
        let catalog = &self.facts.catalog;
        let retained = self.freeze().retained_blobs();
        let mut unneeded = Vec::from_iter(catalog.blobs().keys().copied());
        unneeded.retain(|id| !retained.contains(id) && !catalog.is_available(*id));
        Arc::make_mut(&mut self.facts.catalog).forget(&unneeded, Moment::NEVER);
        self.end_waits_for_holders();
    }

    /// Where the references of an item may stand.
    #[must_use]
    pub fn placement_of(&self, item: &Item) -> Placement {
        let run = item.origin().and_then(|origin| self.run(&origin.run));
        self.placement(run.map(|run| &run.id), run.map_or(item.created, |run| run.submitted))
    }

    /// The rule for work that was submitted at this time. The runs of a Training or an Optimization have its rule.
    pub(super) fn placement(&self, run: Option<&RunId>, submitted: Moment) -> Placement {
        let trainings = self.facts.trainings.iter().map(|(id, it)| (id, it.started));
        let mut loops =
            trainings.chain(self.facts.optimizations.iter().map(|(id, it)| (id, it.started)));
        let parent = run.and_then(|run| loops.find(|(parent, _)| is_kept_for(parent, run)));
        let submitted = parent.map_or(submitted, |(_, started)| started);
        if self.facts.format >= FORMAT_10 && submitted >= self.facts.catalog.embeds_since {
            Placement::Anywhere
        } else {
            Placement::Whole
        }
    }

    /// Records the time if the cluster is about to reach the first format with [`Placement::Anywhere`].
    pub(super) fn note_placement(&mut self, format: u16) {
        if self.facts.format < FORMAT_10 && format >= FORMAT_10 {
            Arc::make_mut(&mut self.facts.catalog).embeds_since = self.facts.now;
        }
    }

    fn near_if_large(&self, id: BlobId) -> Option<String> {
        let catalog = &self.facts.catalog;
        if catalog.blobs().get(&id)?.bytes >= preference::BYTES_THAT_MATTER {
            return Some(preference::near(id));
        }
        let is_large = self.facts.format >= FORMAT_12
            && catalog.bytes_with_parts(id) >= preference::BYTES_THAT_MATTER;
        is_large.then(|| preference::near_directory(id))
    }

    /// Lets a Job prefer the holders of its large inputs, if it has no more tasks than a blob has copies. A larger one needs other
    /// nodes anyway. Each such Job is a kind of work of its own, so they may take half of the kinds.
    pub(super) fn near_holders(&self, mut spec: RunSpec) -> RunSpec {
        let is_small =
            matches!(&spec, RunSpec::Job(job) if job.completions as usize <= limits::COPIES_MIN);
        if is_small
            && self.facts.format >= FORMAT_WITH_REACTIONS
            && self.index.classes < limits::CLASSES_MAX / 2
        {
            let words = spec.data_words_by(self.placement(None, self.facts.now));
            let inputs = words.into_iter().flatten().filter_map(|word| word.blob());
            let words = inputs.filter_map(|id| self.near_if_large(id)).take(INPUTS_PREFERRED_MAX);
            if let RunSpec::Job(job) = &mut spec {
                preference::add(&mut job.needs.capabilities, words);
            }
        }
        spec
    }

    /// The blobs that the catalog can still take.
    #[must_use]
    pub fn room_for_blobs(&self) -> usize {
        self.catalog_limits().blobs.saturating_sub(self.facts.catalog.blobs().len())
    }

    fn is_catalog_full(&self) -> bool {
        self.catalog_usages().iter().any(LimitUsage::is_reached)
    }

    pub(super) fn change_data(&mut self, change: &DataChange) -> Result<Reply, Refusal> {
        let room = self.catalog_limits();
        let was_full = self.is_catalog_full();
        let catalog = Arc::make_mut(&mut self.facts.catalog);
        let lost = catalog.lost().len();
        let alarm = catalog.alarm();
        let isolated = catalog.isolates();
        catalog.apply(change, self.facts.now, room).map_err(|problem| invalid("data", problem))?;
        if catalog.lost().len() < lost {
            self.end_waits_for_holders();
        }
        if was_full && !self.is_catalog_full() && self.facts.format >= FORMAT_12 {
            self.retry_trainings();
        }
        if self.facts.catalog.isolates() && !isolated {
            self.grant_used_blobs();
        }
        if self.facts.catalog.alarm().is_news_after(alarm) {
            self.record(Event::DataAlarm(self.facts.catalog.alarm()));
        }
        Ok(Reply::Done)
    }

    pub(super) fn pack_results(
        &mut self,
        id: &RunId,
        blob: BlobId,
        tasks: &[PackedTask],
    ) -> Result<Reply, Refusal> {
        self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        self.use_data(Ok([DataWord::Input(blob)].into()))?;
        if let Some(run) = self.facts.run_mut(id) {
            let before = run.ledger.tasks.bytes;
            run.ledger.tasks.pack(blob, tasks);
            self.index.results.resize(run, before, run.ledger.tasks.bytes);
        }
        Ok(Reply::Done)
    }

    /// The runs whose oldest games should move into a blob. Only a run's last blob is small, unless many runs are active.
    #[must_use]
    pub fn games_to_pack(&self, now: Moment) -> Vec<RunId> {
        let runs = self.facts.runs.values().filter(|run| run.ledger.games.unpacked_bytes() > 0);
        let enough = PACK_BYTES.min(COLLECTED_BYTES_MAX / runs.clone().count().max(1)) as u64;
        let due = runs.filter(|run| match run.ended {
            None => run.ledger.games.unpacked_bytes() >= enough,
            Some(ended) => ended.after(LAST_PACK_DELAY) <= now,
        });
        due.map(|run| run.id.clone()).collect()
    }

    pub(super) fn pack_games(
        &mut self,
        id: &RunId,
        blob: BlobId,
        games: PackedGames,
    ) -> Result<Reply, Refusal> {
        self.run(id).ok_or_else(|| Refusal::UnknownRun(id.clone()))?;
        self.use_data(Ok([DataWord::Input(blob)].into()))?;
        if let Some(run) = self.facts.run_mut(id) {
            // The planner of a run that waits for this looks again only at a new version.
            run.version += u64::from(run.ledger.games.is_full());
            run.ledger.games.pack(blob, games);
        }
        Ok(Reply::Done)
    }

    /// Refuses words for data that no node could fill in, and keeps their blobs from being cleaned up meanwhile.
    pub(super) fn use_data(
        &mut self,
        words: Result<BTreeSet<DataWord>, String>,
    ) -> Result<(), Refusal> {
        if self.facts.format < FORMAT_WITH_TRAINING {
            return Ok(());
        }
        let words = words.map_err(|problem| invalid("data", format!("is wrong: {problem}")))?;
        let blobs: Vec<BlobId> = words.iter().filter_map(DataWord::blob).collect();
        if let Some(unknown) =
            blobs.iter().find(|blob| !self.facts.catalog.blobs().contains_key(blob))
        {
            return Err(invalid(
                "data",
                format!("{unknown} is not known; store it with `ringrift data put`"),
            ));
        }
        for blob in &blobs {
            Arc::make_mut(&mut self.facts.catalog).touch(blob, self.facts.now);
        }
        Ok(())
    }
}
