//! The blobs that a Training keeps.

use alloc::collections::BTreeSet;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::league::newest_before;
use super::{GateMode, Generation, Stage, Training};
use crate::data::BlobId;
use crate::limits;

/// Trainers' states, and champions that did not have to prove better, are thinned out: all of the last 32 generations stay,
/// every second of the 32 before, every fourth of the 64 before those, and so on. Of 10,000, about 165 stay.
const GENERATIONS_DENSE: u32 = 32;

impl Training {
    /// The blobs that it needs: the shards of its window, all lineage, the inputs of all revisions, its kept models, and all that
    /// waits for its archive.
    pub fn blobs(&self) -> impl Iterator<Item = BlobId> {
        // Generation 0 has imported games only.
        let self_play_games = self.generations.iter().skip(1).flat_map(shards_of);
        let unarchived = self.unarchived.items().filter(|item| item.shard().is_some());
        self_play_games.chain(unarchived.map(|item| item.digest)).chain(self.blobs_without_games())
    }

    /// The same without the games that it could play again.
    pub fn blobs_without_games(&self) -> impl Iterator<Item = BlobId> {
        let unarchived = self.unarchived.items().filter(|item| item.shard().is_none());
        let mut blobs = Vec::from_iter(unarchived.map(|item| item.digest));
        for generation in &self.generations {
            blobs.extend(generation.lesson.map(|lesson| lesson.changes.unwrap_or(lesson.manifest)));
        }
        // The next manifest is compared with the newest, or with the one before if that training begins again.
        blobs.extend(self.manifests().rev().take(2).map(|(_, manifest)| manifest));
        for generation in self.generations.iter().rev().take(limits::CURVES_GENERATIONS_MAX) {
            blobs.extend(generation.model.and_then(|model| model.curves));
        }
        // Imported games cannot be played again.
        if let Some(imported) = self.generations.first() {
            blobs.extend(shards_of(imported));
        }
        let parents = self.possible_parents().into_iter();
        let parents = parents.filter_map(|number| self.generation(number)?.model);
        for model in parents.chain(self.new_network) {
            blobs.push(model.digest);
            blobs.extend(model.state);
        }
        // The first model and the champions that had to prove better stay for good, without their states.
        for reign in &self.reigns {
            if !self.is_routine(reign.model) {
                blobs.extend(self.digest(reign.model));
            }
        }
        for number in self.playing_models() {
            blobs.extend(self.digest(number));
        }
        for spec in self.specs() {
            let words = spec.data_words().unwrap_or_default();
            blobs.extend(words.iter().filter_map(|word| word.blob()));
        }
        blobs.into_iter()
    }

    /// Stops retaining the games that have left the window, which now begins at the generation `oldest`. A generation that
    /// waits for a replay keeps its shards, since the replay is compared with them.
    pub(crate) fn release_games_before(&mut self, oldest: u32) {
        for generation in self.generations.iter_mut().take(oldest as usize) {
            if can_release(generation)
                && let Some(played) = &mut generation.played
            {
                played.shards = Arc::default();
                played.sizes = Arc::default();
                played.players = Arc::default();
                played.departed = 0;
            }
        }
    }

    /// Whether [`Self::release_games_before`] would change anything.
    pub(crate) fn keeps_games_before(&self, oldest: u32) -> bool {
        self.generations.iter().take(oldest as usize).any(can_release)
    }

    /// Whether a model could become champion without proving better, as nearly all then do.
    pub(crate) fn is_routine(&self, model: u32) -> bool {
        model > 0 && self.spec_of(Stage::Gate, model).gate_mode() != GateMode::Better
    }

    /// The models that a trainer may go on from, so their states are kept too.
    fn possible_parents(&self) -> Vec<u32> {
        let mut models = Vec::new();
        for reign in &self.reigns {
            if reign.by_hand.is_some() || self.survives_thinning(reign.model) {
                models.push(reign.model);
            }
        }
        models.extend(self.champion());
        // The newest models stay even if they never were champions.
        let trained = self.numbered().rev().filter(|(_, generation)| generation.model.is_some());
        models.extend(trained.take(limits::GENERATIONS_RECENT as usize).map(|(number, _)| number));
        models
    }

    /// Whether a champion is among those that stay at its age. See [`GENERATIONS_DENSE`].
    fn survives_thinning(&self, model: u32) -> bool {
        let age = self.settled.saturating_sub(model);
        let spacing = (age / GENERATIONS_DENSE + 1).next_power_of_two();
        model.is_multiple_of(spacing)
    }

    /// The models that may still play shards, replays or rating matches.
    fn playing_models(&self) -> BTreeSet<u32> {
        let next_players = self.next_players();
        let mut models = next_players.clone();

        // In a league, each of them may meet the members before it.
        if let Some(league) = &self.spec.league {
            let members = self.league_members();
            for player in next_players {
                models.extend(newest_before(&members, player, league));
            }
        }

        // A lost shard is played again by the same models, until its generation has left the window.
        for generation in &self.generations {
            let has_left_window =
                generation.played.as_ref().is_some_and(|played| played.shards.is_empty());
            if !has_left_window && generation.streamed_by().is_none() {
                models.extend(generation.players());
            }
        }

        // The next champion is rated against the newest ones.
        let furthest_back = self.spec.rating_back.last().map_or(0, |back| *back as usize);
        models.extend(self.rated_champions().into_iter().rev().take(furthest_back));

        for (model, stage) in self.due_matches() {
            models.insert(model);
            models.extend(stage.older());
        }
        models
    }

    /// The players of the generations that are open, and the champions that may play the coming ones.
    fn next_players(&self) -> BTreeSet<u32> {
        let mut players = BTreeSet::new();
        for generation in self.generations.iter().skip(1) {
            if generation.played.is_none() {
                players.insert(generation.player);
            }
        }
        // A new champion may have to wait for its first generation. Its predecessors play until then.
        for reign in self.reigns.iter().rev() {
            players.insert(reign.model);
            if reign.plays_from <= self.next_generation() {
                break;
            }
        }
        players
    }
}

fn can_release(generation: &Generation) -> bool {
    !generation.wants_replay && shards_of(generation).next().is_some()
}

/// The shards that a generation still has.
fn shards_of(generation: &Generation) -> impl Iterator<Item = BlobId> {
    generation.shards().map(|(_, shard)| shard)
}
