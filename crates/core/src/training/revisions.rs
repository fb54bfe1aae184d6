//! The revisions of a Training's spec, and which of them runs a stage.
//!
//! Example: the learning rate is changed while g6 is played. That makes revision 1, which g7 gets when it is opened. If the
//! training of g6 fails, it gets revision 1 too. A replay of g6 still runs revision 0.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_spec::program::workspace::Workspace;
use serde::{Deserialize, Serialize};

use super::{GateMode, Initial, Model, Order, Stage, Training, TrainingSpec};
use crate::check::{Checked, refuse_if, within};
use crate::id::CallerName;
use crate::limits;
use crate::run::{JobSpec, Run, RunSpec};
use crate::time::{Moment, Span};

/// An update that has changed the spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Revision {
    /// The spec before it.
    pub replaced: TrainingSpec,
    /// When it was made.
    pub at: Moment,
    /// The person; `None` in a cluster without a secret.
    pub by: Option<CallerName>,
}

/// The order to change the spec. Its specs list no imported games; revision 0 has those.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SpecUpdate {
    /// The revision that it was derived from.
    pub base: u32,
    /// The new spec.
    pub spec: TrainingSpec,
    /// The whole spec that the caller gave, if any.
    pub declared: Option<TrainingSpec>,
    /// The person.
    pub by: Option<CallerName>,
}

/// The revisions that run the stages of a generation. They differ only after a repair.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StageRevisions {
    /// Of its games, their checks and their replays.
    pub play: u32,
    /// Of its model, and of the preparation of its input.
    pub train: u32,
    /// Of the test of that model.
    pub gate: u32,
}

impl StageRevisions {
    pub(crate) const fn all(revision: u32) -> Self {
        Self { play: revision, train: revision, gate: revision }
    }

    pub(super) fn is_first(&self) -> bool {
        *self == Self::all(0)
    }

    /// The newest of them.
    #[must_use]
    pub fn newest(self) -> u32 {
        self.play.max(self.train).max(self.gate)
    }
}

impl Training {
    /// The number of the newest revision. It started with 0.
    #[must_use]
    pub fn revision(&self) -> u32 {
        u32::try_from(self.revisions.len()).unwrap_or(u32::MAX)
    }

    /// The spec of a revision; the newest for any later number.
    #[must_use]
    pub fn spec_at(&self, revision: u32) -> &TrainingSpec {
        self.revisions.get(revision as usize).map_or(&self.spec, |it| &it.replaced)
    }

    /// The specs of all revisions, oldest first.
    pub(super) fn specs(&self) -> impl Iterator<Item = &TrainingSpec> {
        (0..=self.revision()).map(|revision| self.spec_at(revision))
    }

    /// The spec that runs a stage. Rating matches span generations, so they take the newest.
    #[must_use]
    pub fn spec_of(&self, stage: Stage, generation: u32) -> &TrainingSpec {
        let Some(own) = self.generation(generation).map(|it| it.revisions) else {
            return &self.spec;
        };
        match stage {
            Stage::Play | Stage::Replay | Stage::Check(_) => self.spec_at(own.play),
            Stage::Init | Stage::Prepare | Stage::Train => self.spec_at(own.train),
            Stage::Gate => self.spec_at(own.gate),
            Stage::Rate(_) | Stage::Redo(_) | Stage::Baseline(_) => &self.spec,
        }
    }

    /// The spec that made the run of a stage, if the newest revision would make another one.
    pub(crate) fn outdated_spec(
        &self,
        stage: Stage,
        number: u32,
        run: &Run,
    ) -> Option<&TrainingSpec> {
        let old = if stage.is_rating() {
            &self.revisions.iter().find(|it| it.at > run.submitted)?.replaced
        } else {
            self.spec_of(stage, number)
        };
        let differs = match stage {
            Stage::Replay => false,
            // A repair plays all shards again, so it needs a change that the players see.
            Stage::Play | Stage::Check(_) => !self.plays_like(old, timeout_of(run)),
            _ => !core::ptr::eq(old, &self.spec),
        };
        differs.then_some(old)
    }

    /// Whether the newest revision plays like an older one whose run has this timeout.
    pub(crate) fn plays_like(&self, old: &TrainingSpec, timeout: Option<Span>) -> bool {
        let attempt_timeout = timeout.unwrap_or(old.play.attempt_timeout);
        let new = &self.spec;
        old.settings == new.settings
            && old.games == new.games
            && old.games_per_shard == new.games_per_shard
            && old.seed_bits == new.seed_bits
            && old.league == new.league
            && old.streams == new.streams
            && JobSpec { attempt_timeout, ..old.play.clone() } == new.play
    }

    /// Whether the newest revision runs a stage with other code than `old`.
    pub(crate) fn has_new_code(&self, stage: Stage, old: &TrainingSpec) -> bool {
        code_of(old, stage) != code_of(&self.spec, stage)
    }

    /// The oldest outside model that has not been a candidate yet. A revision without one withdraws those before it.
    pub(crate) fn entrant(&self) -> Option<Model> {
        let of_revision = |revision| {
            let spec = self.spec_at(revision);
            Some(Model::given(spec.candidate?, spec.candidate_state))
        };
        let mut given = Vec::from_iter((0..=self.revision()).rev().map_while(of_revision));
        given.dedup_by_key(|model| model.digest);
        given.into_iter().rfind(|entrant| {
            let is_other = |model: Model| model.digest != entrant.digest;
            self.generations.iter().all(|generation| generation.model.is_none_or(is_other))
        })
    }

    /// The pools of the newest revision and of the generations under way.
    pub(crate) fn pools(&self) -> impl Iterator<Item = &str> {
        let open = self.generations.iter().skip(self.settled as usize + 1);
        let used = open.flat_map(|it| [it.revisions.play, it.revisions.train, it.revisions.gate]);
        let used = BTreeSet::from_iter(used.chain([self.revision()]));
        used.into_iter().flat_map(|revision| self.spec_at(revision).pools())
    }

    /// Whether it keeps a run of this stage.
    pub(crate) fn has_run(&self, stage: Stage, generation: u32) -> bool {
        stage.run(&self.id, generation).is_some_and(|run| self.children.contains_key(&run))
    }

    /// Gives the newest revision to all stages from this generation on that have not begun.
    pub(crate) fn revise_from(&mut self, first: u32) {
        let newest = self.revision();
        for number in first..self.next_generation() {
            let plays = self.has_run(Stage::Play, number);
            let trains = Stage::LEARNING.into_iter().any(|stage| self.has_run(stage, number));
            let tests = self.has_run(Stage::Gate, number);
            let Some(generation) = self.generation_mut(number) else { continue };
            if !plays && generation.played.is_none() {
                generation.opponents.clear();
            }
            for (revision, has_begun) in [
                (&mut generation.revisions.play, plays || generation.played.is_some()),
                (&mut generation.revisions.train, trains || generation.model.is_some()),
                (&mut generation.revisions.gate, tests),
            ] {
                if !has_begun {
                    *revision = newest;
                }
            }
        }
    }

    /// Refuses a last generation that lies before the newest one.
    pub(crate) fn check_last_generation(&self, last: u32) -> Checked {
        within("generations", last, (self.next_generation() - 1).max(1)..=limits::GENERATIONS_MAX)
    }

    /// Refuses a valid spec that cannot be the next revision.
    pub(crate) fn check_revision(&self, new: &TrainingSpec) -> Checked {
        let is_free = |spec: &TrainingSpec| matches!(spec.order, Order::Free(_));
        for (field, differs) in
            [("seed", new.seed != self.spec.seed), ("order", is_free(new) != is_free(&self.spec))]
        {
            refuse_if(differs, field, || "cannot be changed; start another Training".into())?;
        }
        let old_network_plays = new.plays_on() && self.champion().unwrap_or(0) == 0;
        refuse_if(old_network_plays && new.gate_mode() == GateMode::None, "gate", || {
            "must test the candidates until the new network has passed; or use `ringrift training promote`".into()
        })?;
        for (at, baseline) in new.baselines.iter().enumerate() {
            let name = &baseline.name;
            let last = (0..=self.revision()).rev().find_map(|it| self.spec_at(it).baseline(name));
            refuse_if(
                last != Some(baseline) && self.has_scores(name),
                &format!("rating.baselines[{at}]"),
                || {
                    format!(
                        "cannot be changed, since ratings rest on the games of {name}; give it another name"
                    )
                },
            )?;
        }
        let bytes = serde_json::to_string(new).map_or(1, |text| text.len());
        let most = limits::REVISIONS_MAX.min(limits::REVISIONS_BYTES_MAX / bytes);
        refuse_if(self.revisions.len() >= most, "spec", || {
            format!(
                "can be changed at most {most} times; start another Training with initial.model and initial.games"
            )
        })?;
        self.check_last_generation(new.generations)
    }
}

/// The program of a stage; `None` for a match.
pub(crate) fn job_of(spec: &TrainingSpec, stage: Stage) -> Option<&JobSpec> {
    match (stage, &spec.initial) {
        (Stage::Init, Initial::Program(program)) => Some(program),
        (Stage::Play | Stage::Replay | Stage::Check(_), _) => Some(&spec.play),
        (Stage::Prepare, _) => spec.prepare.as_deref(),
        (Stage::Train, _) => Some(&spec.train),
        (Stage::Init | Stage::Gate | Stage::Rate(_) | Stage::Redo(_) | Stage::Baseline(_), _) => {
            None
        }
    }
}

/// The timeout that a person has set for the tasks of a run.
pub(crate) fn timeout_of(run: &Run) -> Option<Span> {
    match &run.spec {
        RunSpec::Job(job) => Some(job.attempt_timeout),
        matches => matches.play()?.timeout,
    }
}

/// The command, the environment and the workspace of a program.
type StageCode<'a> = (&'a [String], &'a BTreeMap<String, String>, &'a Workspace);

/// The code that runs a stage; `None` for a match of a spec without a gate.
fn code_of(spec: &TrainingSpec, stage: Stage) -> Option<StageCode<'_>> {
    if let Some(JobSpec { task, .. }) = job_of(spec, stage) {
        return Some((task.argv.as_slice(), &task.env, &task.workspace));
    }
    let play = &spec.gate.as_ref()?.play;
    Some((play.runner.as_slice(), &play.env, &play.workspace))
}
