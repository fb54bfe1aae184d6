//! Match-ups: the pairings of a run, their largest number of pairs, and the needs of their items.

use crate::gauntlet::stored::GauntletSpec;
use crate::job::stored::JobSpec;
use crate::play::runner_option::is_for_the_runner;
use crate::play::stored::{Contestant, Limit, Openings, Play};
use crate::play::threads::ThreadCpus;
use crate::play::{go, http::PLIES_DEFAULT};
use crate::program::work_type;
use crate::resources::pool;
use crate::resources::stored::Needs;
use crate::run::stored::RunSpec;
use crate::tournament::stored::TournamentSpec;

impl RunSpec {
    /// Number of match-ups: one for each baseline of a gauntlet, n (n - 1) / 2 for n players of a
    /// tournament, none for a Job. The opponents of a gauntlet do not meet each other.
    #[must_use]
    pub fn matchups(&self) -> usize {
        match self {
            Self::Job(_) => 0,
            Self::Gauntlet(spec) => spec.baselines.len(),
            Self::Tournament(_) if self.is_self_play() => 1,
            Self::Tournament(spec) if spec.has_duels => spec.contestants.len() / 2,
            Self::Tournament(spec) if spec.is_gauntlet => spec.contestants.len().saturating_sub(1),
            Self::Tournament(spec) => {
                let players = spec.contestants.len();
                players.saturating_mul(players.saturating_sub(1)) / 2
            }
        }
    }

    /// The two contestants of a match-up; `None` if there is no such match-up. Scores are counted from the
    /// side of the first one.
    #[must_use]
    pub fn contestants(&self, matchup: u16) -> Option<[&Contestant; 2]> {
        match self {
            Self::Job(_) => None,
            Self::Gauntlet(spec) => {
                Some([&spec.candidate, spec.baselines.get(usize::from(matchup))?])
            }
            Self::Tournament(spec) => {
                let (first, second) = spec.players_of(matchup)?;
                Some([spec.contestants.get(first)?, spec.contestants.get(second)?])
            }
        }
    }

    /// Whether it is a tournament of duels.
    #[must_use]
    pub const fn has_duels(&self) -> bool {
        matches!(self, Self::Tournament(TournamentSpec { has_duels: true, .. }))
    }

    /// Whether it is a tournament of one contestant, which plays itself. The two games of a pair then have different openings.
    #[must_use]
    pub const fn is_self_play(&self) -> bool {
        matches!(self, Self::Tournament(spec) if spec.contestants.len() == 1)
    }

    /// The number of a pair's opening in the shuffled list. In self-play, its second game has the next one.
    #[must_use]
    pub fn opening_of(&self, matchup: u16, index: u32) -> u32 {
        if self.is_self_play() {
            return index.saturating_mul(2);
        }
        let earlier = if self.has_duels() { u32::from(matchup) } else { 0 };
        earlier.saturating_mul(self.pairs_max()).saturating_add(index)
    }

    /// Pairs that one match-up may need at most; 0 for a Job.
    #[must_use]
    pub fn pairs_max(&self) -> u32 {
        match self {
            Self::Job(_) => 0,
            Self::Gauntlet(spec) => spec.stop.pairs_max,
            Self::Tournament(spec) => spec.pairs,
        }
    }

    /// The rules of play; `None` for a Job.
    #[must_use]
    pub fn play(&self) -> Option<&Play> {
        match self {
            Self::Job(_) => None,
            Self::Gauntlet(spec) => Some(&spec.play),
            Self::Tournament(spec) => Some(&spec.play),
        }
    }

    /// The same, to be changed.
    pub const fn play_mut(&mut self) -> Option<&mut Play> {
        match self {
            Self::Job(_) => None,
            Self::Gauntlet(spec) => Some(&mut spec.play),
            Self::Tournament(spec) => Some(&mut spec.play),
        }
    }

    /// The directory that a node must have to run its programs.
    #[must_use]
    pub fn cwd(&self) -> Option<&String> {
        self.program().workspace.cwd.as_ref()
    }

    /// The pairs of the item that begins with this one.
    #[must_use]
    pub fn batch_at(&self, first: u32) -> std::ops::Range<u32> {
        let more = self
            .play()
            .and_then(|play| play.batch)
            .map_or(1, |batch| batch.min(self.pairs_max().saturating_sub(first)).max(1));
        first..first.saturating_add(more)
    }

    /// The needs of each of its items.
    #[must_use]
    pub fn needs(&self) -> Needs {
        match self {
            Self::Job(spec) => spec.needs.clone(),
            Self::Gauntlet(spec) => spec.play.needs(),
            Self::Tournament(spec) => spec.play.needs(),
        }
    }

    /// The [pool] that runs its items; `None` if agents do.
    #[must_use]
    pub fn pool(&self) -> Option<&str> {
        pool::among(match self {
            Self::Job(spec) => &spec.needs.capabilities,
            Self::Gauntlet(spec) => &spec.play.capabilities,
            Self::Tournament(spec) => &spec.play.capabilities,
        })
    }

    /// Estimated memory of its texts. A Job with 100,000 rows of one digit has 9.7 MB.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        /// A text or a list without its content, with the allocator's share.
        const HEAD_BYTES: u64 = 48;
        fn of<'a>(texts: impl IntoIterator<Item = &'a String>) -> u64 {
            texts.into_iter().map(|text| HEAD_BYTES + text.len() as u64).sum()
        }
        let of_player = |it: &Contestant| {
            of(&it.argv) + of(it.options.iter().flat_map(|(name, value)| [name, value]))
        };
        let own = match self {
            Self::Job(JobSpec { task, .. }) => {
                let stored = task
                    .each
                    .stored
                    .iter()
                    .map(|it| of(&it.references) + HEAD_BYTES * it.blobs.len() as u64);
                task.each.rows.iter().map(|row| HEAD_BYTES + of(row)).chain(stored).sum::<u64>()
            }
            Self::Gauntlet(GauntletSpec { play, .. })
            | Self::Tournament(TournamentSpec { play, .. }) => match &play.openings {
                Openings::Book(positions) => of(positions.iter()),
                Openings::Quiet(_) | Openings::Numbered(_) | Openings::Stored(_) => 0,
            },
        };
        let program = self.program();
        own + of(program.argv)
            + of(program.env.keys())
            + of(program.env.values())
            + of(&program.workspace.setup)
            + of(&program.workspace.output)
            + self.players().map(of_player).sum::<u64>()
    }

    /// All contestants; none for a Job.
    pub fn players(&self) -> impl Iterator<Item = &Contestant> {
        let (first, others) = match self {
            Self::Job(_) => (None, &[][..]),
            Self::Gauntlet(spec) => (Some(&spec.candidate), &spec.baselines[..]),
            Self::Tournament(spec) => (None, &spec.contestants[..]),
        };
        first.into_iter().chain(others)
    }

    /// The contestants that stand for all. Those of duels differ only in their values, so the first duel does.
    pub fn typical_players(&self) -> impl Iterator<Item = &Contestant> {
        self.players().take(if self.has_duels() { 2 } else { usize::MAX })
    }

    /// Whether a program of the user plays its pairs.
    #[must_use]
    pub fn has_own_runner(&self) -> bool {
        self.play().is_some_and(|play| !play.runner.is_empty())
    }

    /// Whether the chess engines of a match-up may stay from one pair to the next. `docs/design/statistics.md`
    /// has the reasons.
    #[must_use]
    pub fn keeps_engines(&self, matchup: u16) -> bool {
        let may_stay = |Contestant { name: _, argv: _, options, limit }: &Contestant| {
            let is_untimed = matches!(limit, Limit::Nodes(_) | Limit::Depth(_));
            self.play().and_then(|it| it.rules.keep_engines).map_or(is_untimed, |pairs| pairs > 1)
            // These options say that it speaks XBoard, or that it must restart.
                && !options.iter().any(|(name, value)| is_for_the_runner(name, value))
        };
        let workspace = self.program().workspace;
        workspace.is_lasting()
            && workspace.output.is_empty()
            && !self.has_own_runner()
            && self.contestants(matchup).is_some_and(|both| both.into_iter().all(may_stay))
    }

    /// Applies [`Play::reserve_threads`] to the contestant with the most threads.
    pub fn reserve_threads(&mut self) {
        let threads = self.threads();
        if let Some(play) = self.play_mut() {
            play.reserve_threads(threads);
        }
    }

    fn threads(&self) -> Option<u32> {
        self.players().filter_map(|it| it.options.threads()).max()
    }

    /// Whether its CPUs are only those of its engines' threads.
    #[must_use]
    pub fn may_get_fewer_cpus(&self) -> bool {
        self.play().is_some_and(|play| match play.thread_cpus {
            Some(exception) => exception != ThreadCpus::Required,
            None => {
                play.demand.cpu_milli > 1_000
                    && play.runner.is_empty()
                    && self
                        .threads()
                        .is_some_and(|it| it.saturating_mul(1_000) == play.demand.cpu_milli)
            }
        })
    }

    /// The work type of its items.
    #[must_use]
    pub const fn work_type(&self) -> &'static str {
        match self {
            Self::Job(_) => work_type::PROCESS,
            Self::Gauntlet(_) | Self::Tournament(_) => work_type::PAIR,
        }
    }
}

impl TournamentSpec {
    /// The places of a match-up's players among the contestants; `None` after the last match-up.
    pub fn players_of(&self, matchup: u16) -> Option<(usize, usize)> {
        let players = self.contestants.len();
        let first = 2 * usize::from(matchup);
        if players == 1 {
            (matchup == 0).then_some((0, 0))
        } else if self.has_duels {
            (first + 1 < players).then_some((first, first + 1))
        } else {
            round_robin(players, matchup).filter(|(first, _)| !self.is_gauntlet || *first == 0)
        }
    }
}

impl Play {
    /// Reserves a CPU for each thread of a chess engine, unless the run names its CPUs. The engines of a pair think in turn.
    pub fn reserve_threads(&mut self, threads: Option<u32>) {
        if !self.runner.is_empty() {
            return;
        }
        let Some(threads @ 2..) = threads else { return };
        let needed = threads.saturating_mul(1_000);
        if self.demand.cpu_milli == 0 {
            self.demand.cpu_milli = needed;
        } else if self.demand.cpu_milli == needed {
            self.thread_cpus = Some(ThreadCpus::Required);
        }
    }

    /// Prepares a repeated submission for its comparison. Formats before 11 stored the same text without `thread_cpus`, and with
    /// the default length of chess for Go.
    pub fn adopt_defaults_of(&mut self, stored: &Self) {
        self.thread_cpus = stored.thread_cpus;
        if stored.plies_max == PLIES_DEFAULT && self.plies_max == go::plies_default(&self.runner) {
            self.plies_max = PLIES_DEFAULT;
        }
    }

    /// The needs of a pair.
    #[must_use]
    pub fn needs(&self) -> Needs {
        let mut capabilities = self.program().local_files();
        capabilities.extend(self.capabilities.iter().cloned());
        Needs { capabilities, labels: self.labels.clone(), demand: self.demand }
    }
}

/// Returns the players of match-up `matchup`, in the order (0,1), (0,2), ..., (0,n-1), (1,2), ...; `None`
/// after the last one.
fn round_robin(players: usize, matchup: u16) -> Option<(usize, usize)> {
    let mut rest = usize::from(matchup);
    for first in 0..players {
        let opponents = players - first - 1;
        if rest < opponents {
            return Some((first, first + 1 + rest));
        }
        rest -= opponents;
    }
    None
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::round_robin;

    #[test]
    fn six_players_meet_as_the_circle_method_lets_them_meet() {
        // Cutechess' rounds (roundrobintournament.cpp). All match-ups run side by side here, so only
        // their union matters.
        let rounds: [[(usize, usize); 3]; 5] = [
            [(0, 5), (1, 4), (2, 3)],
            [(0, 4), (3, 5), (1, 2)],
            [(0, 3), (2, 4), (1, 5)],
            [(0, 2), (1, 3), (4, 5)],
            [(0, 1), (2, 5), (3, 4)],
        ];
        let expected: BTreeSet<_> = rounds.into_iter().flatten().collect();
        let ours: Vec<_> = (0..).map_while(|matchup| round_robin(6, matchup)).collect();
        assert_eq!(ours[..6], [(0, 1), (0, 2), (0, 3), (0, 4), (0, 5), (1, 2)]);
        assert_eq!(ours.len(), 15);
        assert_eq!(ours.into_iter().collect::<BTreeSet<_>>(), expected);
    }

    #[test]
    fn fewer_than_two_players_have_no_match_up() {
        assert_eq!(round_robin(0, 0), None);
        assert_eq!(round_robin(1, 0), None);
        assert_eq!(round_robin(2, 0), Some((0, 1)));
        assert_eq!(round_robin(2, 1), None);
    }
}
