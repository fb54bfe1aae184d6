//! Shards that are played again, replaced or dropped.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use crate::command::{FORMAT_12, FORMAT_WITH_TRAINING_FIXES, Refusal};
use crate::data::BlobId;
use crate::event::TrainingNews;
use crate::id::{CallerName, RunId};
use crate::limits;
use crate::machine::{Machine, invalid};
use crate::training::{Removal, Stage, Training, TrainingState};

impl Machine {
    pub(super) fn ask_for_replay(&mut self, id: &RunId, number: u32) -> Result<(), Refusal> {
        let generation = self.generation(id, number)?;
        if generation.played.as_ref().is_none_or(|played| played.shards.is_empty()) {
            return Err(invalid(
                "generation",
                format!("must have its games in the window, but g{number} does not"),
            ));
        }
        if number == 0 {
            return Err(invalid(
                "generation",
                "must be one that was played, but the games of g0 were imported",
            ));
        }
        if generation.streamed_by().is_some() {
            let problem = format!(
                "is g{number}, whose games were streamed and cannot be played again; take bad ones out with `ringrift training drop-games {id} g{number}`"
            );
            return Err(invalid("generation", problem));
        }
        generation.wants_replay = true;
        generation.replayed = None;
        generation.wanted_replacement = None;
        // The pause may have suspended an earlier replay of this generation.
        if self.facts.format >= FORMAT_WITH_TRAINING_FIXES
            && let Training { state: TrainingState::Paused, children, .. } = self.training(id)?
            && let Some(run) = Stage::Replay.run(id, number)
            && let Some(&(_, submitted)) = children.get(&run)
        {
            self.suspend_child(&run, submitted, false)?;
        }
        Ok(())
    }

    pub(super) fn ask_for_replacement(
        &mut self,
        id: &RunId,
        number: u32,
        by: Option<CallerName>,
    ) -> Result<(), Refusal> {
        let removal = Removal { is_replacement: true, ..self.new_removal(id, by)? };
        if self.generation(id, number)?.is_excluded {
            return Err(invalid(
                "generation",
                format!("is g{number}, whose games have left the window"),
            ));
        }
        self.ask_for_replay(id, number)?;
        self.generation(id, number)?.wanted_replacement = Some(Box::new(removal));
        Ok(())
    }

    /// A shard with another digest takes the place of a lost one. The program is not deterministic then, but no game is missing.
    pub(super) fn take_replay(
        &mut self,
        id: &RunId,
        number: u32,
        replayed: &[(u32, BlobId)],
        sizes: &[[u32; 2]],
    ) -> Result<(), Refusal> {
        let catalog = Arc::clone(&self.facts.catalog);
        let now = self.facts.now;
        let format = self.facts.format;
        let generation = self.generation(id, number)?;
        let kept = BTreeMap::from_iter(generation.shards());
        let Some(played) = &mut generation.played else { return Ok(()) };
        // A replay of the lost shards may have been under way when a person asked for one of all.
        let is_whole = replayed.len() >= kept.len();
        let mut replacement = generation.wanted_replacement.take_if(|_| is_whole);
        let mut shards = played.shards.to_vec();
        let mut same = 0;
        let mut differing = Vec::new();
        for (at, (index, new)) in replayed.iter().enumerate() {
            let Some(old) = kept.get(index) else { continue };
            if old == new {
                same += 1;
                continue;
            }
            differing.push(*index);
            if let Some(replacement) = &mut replacement {
                replacement.shards.insert(*index, *old);
                if let Some(size) = sizes.get(at) {
                    played.resize(*index as usize, *size);
                }
            }
            if (replacement.is_some() || catalog.is_lost_to_training(*old, format))
                && let Some(shard) = shards.get_mut(*index as usize)
            {
                *shard = *new;
            }
        }
        let other = u32::try_from(differing.len()).unwrap_or(u32::MAX);
        played.shards = shards.into();
        generation.wants_replay &= !is_whole;
        generation.replayed = Some([same, other]);
        if format >= FORMAT_12 {
            generation.differing = differing;
        }
        if let Some(replacement) = replacement.filter(|removal| !removal.shards.is_empty()) {
            self.record_removal(id, number, *replacement)?;
        }
        let training = self.training(id)?;
        let mut new = training.shard_items(number);
        new.retain(|item| item.shard().and_then(|index| kept.get(&index)) != Some(&item.digest));
        training.archive(number, &new, now);
        // A training may have failed for want of these shards.
        training.resumed = now;
        self.tell_news(id, number, TrainingNews::Replayed { same, other });
        self.drop_stage(id, Stage::Replay.run(id, number))
    }

    /// Without `indexes`, it drops the whole generation.
    pub(super) fn drop_games(
        &mut self,
        id: &RunId,
        number: u32,
        indexes: &BTreeSet<u32>,
        reason: &str,
        by: Option<CallerName>,
    ) -> Result<(), Refusal> {
        let mut removal = Removal { reason: reason.into(), ..self.new_removal(id, by)? };
        let generation = self.generation(id, number)?;
        let kept = BTreeMap::from_iter(generation.shards());
        let is_in_window = !kept.is_empty() && !generation.is_excluded;
        let Some(played) = generation.played.as_ref().filter(|_| is_in_window) else {
            let problem = format!("must have its games in the window, but g{number} does not");
            return Err(invalid("generation", problem));
        };
        for index in indexes {
            let shard = kept.get(index).ok_or_else(|| {
                invalid(
                    "shards",
                    format!("has {index}, which is no shard of g{number} in the window"),
                )
            })?;
            removal.shards.insert(*index, *shard);
            removal.positions += u64::from(played.size_of(*index as usize)[1]);
        }
        if indexes.is_empty() || indexes.len() == kept.len() {
            removal.shards.clear();
            generation.is_excluded = true;
        }
        self.record_removal(id, number, removal)
    }

    fn new_removal(&mut self, id: &RunId, by: Option<CallerName>) -> Result<Removal, Refusal> {
        let generations = self.training(id)?.generations.iter();
        let count: usize = generations.map(|generation| generation.removals.len()).sum();
        if count >= limits::REMOVALS_MAX {
            let problem = format!("has had games dropped or replaced {count} times; fork it");
            return Err(invalid("training_id", problem));
        }
        Ok(Removal {
            at: self.facts.now,
            by,
            reason: String::new(),
            shards: BTreeMap::new(),
            is_replacement: false,
            positions: 0,
            is_outdated: false,
        })
    }

    /// A training that reads these games begins again without them.
    fn record_removal(&mut self, id: &RunId, number: u32, removal: Removal) -> Result<(), Refusal> {
        self.generation(id, number)?.removals.push(removal);
        let training = self.training(id)?;
        if let Some((reader, lesson)) = training.newest_lesson()
            && reader > training.settled
            && training.digest(reader).is_none()
            && (lesson.oldest..=reader).contains(&number)
        {
            self.generation(id, reader)?.lesson = None;
            for stage in Stage::LEARNING {
                self.drop_stage(id, stage.run(id, reader))?;
            }
        }
        Ok(())
    }
}
