//! The specs of runs. They have integers only, since these values are replicated and compared.

use serde::{Deserialize, Serialize};

use crate::data::placement::Placement;
use crate::format::FORMAT_WITH_TRAINING;
use crate::gauntlet::stored::GauntletSpec;
use crate::job::stored::JobSpec;
use crate::play::stored::{Contestant, Limit};
use crate::tournament::stored::TournamentSpec;

/// The spec of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunSpec {
    /// The same task, a number of times.
    Job(JobSpec),
    /// One candidate against baselines.
    Gauntlet(GauntletSpec),
    /// Every player against every other.
    Tournament(TournamentSpec),
}

impl RunSpec {
    /// Tasks of a Job, or pairs of each match-up, that may be outstanding at once.
    #[must_use]
    pub fn parallelism(&self) -> u32 {
        match self {
            Self::Job(job) => job.parallelism,
            Self::Gauntlet(gauntlet) => gauntlet.play.window,
            Self::Tournament(tournament) => tournament.play.window,
        }
    }

    /// The priority of its items.
    #[must_use]
    pub fn priority(&self) -> u8 {
        match self {
            Self::Job(job) => job.priority,
            Self::Gauntlet(gauntlet) => gauntlet.play.priority,
            Self::Tournament(tournament) => tournament.play.priority,
        }
    }

    /// Sets the parallelism and the priority.
    pub fn adjust(&mut self, parallelism: u32, priority: u8) {
        let (its_parallelism, its_priority) = match self {
            Self::Job(job) => (&mut job.parallelism, &mut job.priority),
            Self::Gauntlet(gauntlet) => (&mut gauntlet.play.window, &mut gauntlet.play.priority),
            Self::Tournament(tournament) => {
                (&mut tournament.play.window, &mut tournament.play.priority)
            }
        };
        *its_parallelism = parallelism;
        *its_priority = priority;
    }

    /// Whether no clock limits the contestants of a match-up, so that its games should be the same on any machine.
    #[must_use]
    pub fn has_fixed_effort(&self, matchup: u16) -> bool {
        let is_fixed = |one: &&Contestant| matches!(one.limit, Limit::Nodes(_) | Limit::Depth(_));
        self.contestants(matchup).is_some_and(|both| both.iter().all(is_fixed))
    }

    /// Whether they also search on one thread. Otherwise two plays of a pair differ, and the quicker one is more often a win.
    pub fn is_repeatable(&self, matchup: u16) -> bool {
        let mut options =
            self.contestants(matchup).into_iter().flatten().flat_map(|it| it.options.iter());
        self.has_fixed_effort(matchup)
            && !options.any(|(name, value)| name.eq_ignore_ascii_case("threads") && value != "1")
    }

    /// The first format of the log that can hold it.
    #[must_use]
    pub fn format(&self) -> u16 {
        let of_fields = match self {
            Self::Job(spec) => spec.format(),
            Self::Gauntlet(spec) => spec.format(),
            Self::Tournament(spec) => spec.format(),
        };
        // The search for data reads the whole table of a Job.
        let names_data = || !self.data_words_by(Placement::Whole).is_ok_and(|it| it.is_empty());
        if of_fields < FORMAT_WITH_TRAINING && names_data() {
            FORMAT_WITH_TRAINING
        } else {
            of_fields
        }
    }
}
