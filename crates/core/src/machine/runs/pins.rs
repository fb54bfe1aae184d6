//! Keeps the [pins](crate::run::pins) of runs, and refuses the results of other builds.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use serde::Deserialize;

use crate::command::{FORMAT_10, WorkResult};
use crate::id::{NodeId, RunId};
use crate::limits;
use crate::machine::{Machine, clip};
use crate::queue::item::Origin;
use crate::run::pins::{FileCheck, PinnedFile, Pins, RESULT_FIELD};

/// Bytes of a pin in JSON, beside its name.
const PIN_BYTES: usize = 128;
/// Bytes of the new pins of one claim. They must fit into its result, and later claims bring the rest.
const NEW_PINS_BYTES_MAX: usize = limits::RESULT_BYTES_MAX / 2;

#[derive(Deserialize)]
struct WithPins {
    pinned_files: Vec<PinnedFile>,
}

impl Machine {
    /// All generations of an Optimization must play the same build.
    fn owner_of_pins<'a>(&'a self, run: &'a RunId) -> &'a RunId {
        let mut parents = self.facts.optimizations.values();
        let parent = parents.find(|it| {
            run.as_str().starts_with(it.id.as_str())
                && self.run_of(it).is_some_and(|own| own.id == *run)
        });
        parent.map_or(run, |it| &it.id)
    }

    /// The pins of a run; `None` before its first result.
    #[must_use]
    pub fn pins_of(&self, run: &RunId) -> Option<&Pins> {
        self.facts.pins.get(self.owner_of_pins(run))
    }

    /// The files of a pair's contestants, and the words of any contestant that have no pin yet.
    #[must_use]
    pub fn file_checks(&self, origin: &Origin) -> Vec<FileCheck> {
        if self.facts.format < FORMAT_10 {
            return Vec::new();
        }
        let run = self.run(&origin.run);
        let Some((spec, play)) = run.and_then(|run| Some((&run.spec, run.spec.play()?))) else {
            return Vec::new();
        };
        let pinned = self.pins_of(&origin.run).map_or(&[][..], |pins| &pins.files);
        // The contestants of duels differ only in their values.
        let playing = spec.contestants(if spec.has_duels() { 0 } else { origin.matchup });
        let playing = playing.into_iter().flatten().map(|contestant| (contestant, true));
        let typical = spec.typical_players().map(|contestant| (contestant, false));
        let mut checks = Vec::new();
        let mut seen = BTreeSet::new();
        let mut bytes = 0;
        for (contestant, plays) in playing.chain(typical) {
            for (name, is_program) in contestant.file_names(play) {
                if !seen.insert(name.clone()) {
                    continue;
                }
                let pins = Vec::from_iter(pinned.iter().filter(|pin| pin.name == name).cloned());
                let is_needed = if pins.is_empty() {
                    bytes += PIN_BYTES + name.len();
                    bytes <= NEW_PINS_BYTES_MAX && pinned.len() < limits::PINS_MAX
                } else {
                    plays && pins.iter().any(|pin| pin.digest.is_some())
                };
                if is_needed {
                    checks.push(FileCheck { name, is_program, pins });
                }
            }
        }
        checks
    }

    /// Pins the files of a result. Returns false if another node has pinned other files since the claim. The pair is then
    /// played again, and its next claim has the pins.
    pub(super) fn accept_files(
        &mut self,
        origin: &Origin,
        node: &NodeId,
        result: &WorkResult,
    ) -> bool {
        let is_scored = result
            .pair
            .as_ref()
            .map_or(origin.is_trial(), |pair| pair.games.iter().all(|it| it.score.is_ok()));
        if !is_scored || !result.text.contains(RESULT_FIELD) {
            return true;
        }
        let Ok(WithPins { pinned_files: mut found }) = serde_json::from_str(&result.text) else {
            return true;
        };
        let checks = self.file_checks(origin);
        found.retain(|file| {
            checks.iter().any(|it| it.name == file.name)
                && file.architecture.as_ref().is_none_or(|it| it.len() <= limits::NAME_BYTES_MAX)
        });
        let pinned = checks.iter().flat_map(|it| &it.pins);
        if let Some(other) = found.iter().find(|file| pinned.clone().any(|pin| pin.excludes(file)))
        {
            let error = format!("{} differs from the file that the run began with", other.name);
            self.note_left_out(&origin.run, node, &error);
            self.count_failure(origin.clone(), clip(&format!("on {node}: {error}")));
            return false;
        }
        let owner = self.owner_of_pins(&origin.run).clone();
        for file in found {
            let files = &mut self.facts.pins.entry(owner.clone()).or_default().files;
            if files.len() < limits::PINS_MAX && !files.iter().any(|pin| pin.covers(&file)) {
                files.push(file);
            }
        }
        true
    }

    /// Keeps the cause of a decline for the verdict. The decline itself ends with its run.
    pub(super) fn note_left_out(&mut self, run: &RunId, node: &NodeId, cause: &str) {
        let owner = self.owner_of_pins(run).clone();
        if let Some(pins) = self.facts.pins.get_mut(&owner)
            && pins.left_out.len() < limits::RUN_FAILURES_KEPT
        {
            pins.left_out.insert(node.clone(), clip(cause));
        }
    }
}
