//! The blobs that a Training keeps.

use alloc::collections::BTreeSet;

use super::league::newest_before;
use super::{GateMode, Generation, Stage, Training};
use crate::data::BlobId;
use crate::limits;

/// Trainers' states, and champions that did not have to prove better, are thinned out: all of the last 32 generations stay,
/// every second of the 32 before, every fourth of the 64 before those, and so on. Of 10,000, about 165 stay.
const GENERATIONS_DENSE: u32 = 32;

impl Training {
    /// The blobs that it needs: the shards of its window, all manifests, the inputs of all revisions, and its kept models.
    pub fn blobs(&self) -> impl Iterator<Item = BlobId> {
        let played = self.generations.iter().skip(1).flat_map(|it| &it.played);
        played.flat_map(|it| it.shards.iter().copied()).chain(self.blobs_without_games())
    }

    /// The same without the games that it could play again.
    pub(crate) fn blobs_without_games(&self) -> impl Iterator<Item = BlobId> {
        let manifests = self.generations.iter().flat_map(|it| it.lesson).map(|it| it.manifest);
        let imported = self.generations.iter().take(1).flat_map(|it| &it.played);
        let archived = self.archived_models().filter_map(|model| self.generation(model)?.model);
        let proven = self.reigns.iter().map(|it| it.model).filter(|it| !self.is_routine(*it));
        let words = self.specs().flat_map(|spec| spec.data_words()).flatten();
        let newest = self.generations.iter().rev().take(limits::CURVES_GENERATIONS_MAX);
        manifests
            .chain(newest.filter_map(|it| it.model?.curves))
            .chain(imported.flat_map(|it| it.shards.iter().copied()))
            .chain(archived.flat_map(|model| [Some(model.digest), model.state]).flatten())
            .chain(proven.chain(self.playing_models()).filter_map(|model| self.digest(model)))
            .chain(words.filter_map(|word| word.blob()))
    }

    /// Whether a model could become champion without proving better, as nearly all then do.
    pub(crate) fn is_routine(&self, model: u32) -> bool {
        model > 0 && self.spec_of(Stage::Gate, model).gate_mode() != GateMode::Better
    }

    /// The models that a trainer may go on from, so their states are kept too.
    fn archived_models(&self) -> impl Iterator<Item = u32> {
        let champions = self.reigns.iter().filter(|reign| {
            let age = self.settled.saturating_sub(reign.model);
            reign.by_hand.is_some()
                || reign.model.is_multiple_of((age / GENERATIONS_DENSE + 1).next_power_of_two())
        });
        let trained = self.numbered().rev().filter(|(_, it)| it.model.is_some());
        let recent = trained.take(limits::GENERATIONS_RECENT as usize).map(|(model, _)| model);
        champions.map(|reign| reign.model).chain(self.champion()).chain(recent)
    }

    /// The models that may still play shards, replays or rating matches.
    fn playing_models(&self) -> BTreeSet<u32> {
        let in_window = self
            .generations
            .iter()
            .filter(|it| it.played.as_ref().is_none_or(|played| !played.shards.is_empty()));
        let unplayed = self.generations.iter().skip(1).filter(|it| it.played.is_none());
        let mut models = BTreeSet::from_iter(unplayed.map(|it| it.player));
        for reign in self.reigns.iter().rev() {
            models.insert(reign.model);
            if reign.plays_from <= self.next_generation() {
                break;
            }
        }
        if let Some(league) = &self.spec.league {
            let members = self.league_members();
            let earlier =
                models.clone().into_iter().flat_map(|it| newest_before(&members, it, league));
            models.extend(earlier);
        }
        models.extend(in_window.flat_map(Generation::players));
        let back = self.spec.rating_back.last().map_or(0, |back| *back as usize);
        models.extend(self.rated_champions().into_iter().rev().take(back));
        for (model, stage) in self.due_matches() {
            models.extend([model].into_iter().chain(stage.older()));
        }
        models
    }
}
