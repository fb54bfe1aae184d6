//! The results of players who can be compared, since games link each of them to all others.

use alloc::vec;
use alloc::vec::Vec;

use super::newton::Link;
use crate::counts::{Counts, Pentanomial, moments};

/// Players of all results together. The errors of a fit take the cube of their number in time, and four matrices of 32 MB at this size.
pub const PLAYERS_MAX: usize = 2_000;

/// Fewer single games say nothing about the advantage of the first move.
const SINGLE_GAMES_MIN: u64 = 20;

/// Results from the side of the first player.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Results {
    /// Single games in which the first player had the first move.
    Games(Counts<3>),
    /// Pairs of games from one opening, with the sides swapped.
    Pairs(Pentanomial),
}

impl Results {
    /// The number of games, and the points of the first player in them.
    #[must_use]
    pub fn games_and_points(&self) -> (u64, f64) {
        match self {
            Self::Games(counts) => (counts.total(), counts.half_points() as f64 / 2.0),
            Self::Pairs(counts) => (2 * counts.total(), counts.half_points() as f64 / 2.0),
        }
    }

    /// The number of games or pairs, and the variance of the score of one.
    #[inline]
    pub(super) fn units_and_variance(&self) -> (f64, f64) {
        fn of<const K: usize>(counts: &Counts<K>) -> (f64, f64) {
            (counts.total() as f64, moments(&Counts::<K>::scores(), &counts.weights(0.0)).variance)
        }
        match self {
            Self::Games(counts) => of(counts),
            Self::Pairs(counts) => of(counts),
        }
    }
}

/// The results of two players against each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Meeting {
    /// Their numbers, from 0.
    pub players: [usize; 2],
    /// Their results.
    pub results: Results,
}

impl Meeting {
    pub(super) fn link(&self) -> Link {
        Link::new(self.players, matches!(self.results, Results::Games(_)))
    }
}

/// Why there are no ratings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum PoolError {
    /// The number of a player is too large.
    #[error("all results together may have {PLAYERS_MAX} players; leave out those with few games")]
    TooManyPlayers,
    /// The model has no finite ratings for these results.
    #[error(
        "this model has no finite ratings for these results: they are too few or too one-sided, or the anchors are too far apart"
    )]
    Diverges,
}

/// Players whom games link to each other, with their results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pool {
    /// The caller's numbers of the players, rising. The meetings name players by their places in this list.
    pub(super) members: Vec<usize>,
    pub(super) meetings: Vec<Meeting>,
}

impl Pool {
    /// Divides results into pools that have no game with each other. Games of a player against itself say nothing about its
    /// strength, and are left out.
    ///
    /// # Errors
    /// A player has a number of [`PLAYERS_MAX`] or more.
    pub fn split(mut meetings: Vec<Meeting>) -> Result<Vec<Self>, PoolError> {
        meetings.retain(|it| it.players[0] != it.players[1] && it.results.games_and_points().0 > 0);
        let last = meetings.iter().flat_map(|it| it.players).max().unwrap_or(0);
        if last >= PLAYERS_MAX {
            return Err(PoolError::TooManyPlayers);
        }
        let both_ways = meetings
            .iter()
            .flat_map(|Meeting { players: [one, other], .. }| [[*one, *other], [*other, *one]]);
        let groups = groups(last + 1, both_ways);
        let mut pools = vec![Self { members: Vec::new(), meetings: Vec::new() }; last + 1];
        let mut places = Vec::with_capacity(last + 1);
        for (player, group) in groups.iter().enumerate() {
            places.push(pools[*group].members.len());
            pools[*group].members.push(player);
        }
        // Mostly there is one pool, so the meetings of the first one are not copied.
        let first = meetings.first().map_or(0, |it| groups[it.players[0]]);
        meetings.retain_mut(|meeting| {
            let group = groups[meeting.players[0]];
            meeting.players = meeting.players.map(|it| places[it]);
            if group != first {
                pools[group].meetings.push(*meeting);
            }
            group == first
        });
        pools[first].meetings = meetings;
        pools.retain(|pool| !pool.meetings.is_empty());
        Ok(pools)
    }

    /// The numbers of its players, rising.
    #[must_use]
    pub fn members(&self) -> &[usize] {
        &self.members
    }

    /// The losses, draws and wins of each meeting in single games.
    #[must_use]
    pub fn single_results(&self) -> (Vec<Link>, Vec<[f64; 3]>) {
        let single = self.meetings.iter().filter_map(|meeting| match &meeting.results {
            Results::Games(counts) => Some((meeting.link(), counts.weights(0.0))),
            Results::Pairs(_) => None,
        });
        single.unzip()
    }

    /// A number for each member. Two members have the same one if the games bound their distance both ways.
    pub(super) fn tiers(&self) -> Vec<usize> {
        let took_points =
            self.meetings.iter().flat_map(|Meeting { players: [one, other], results }| {
                let (games, points) = results.games_and_points();
                [
                    (points > 0.0).then_some([*one, *other]),
                    (points < games as f64).then_some([*other, *one]),
                ]
            });
        groups(self.members.len(), took_points.flatten())
    }

    /// Adds draws to the points and games of some meetings, so that all ratings are finite. It needs the [`Self::tiers`].
    ///
    /// A player that won all of its 40 games has no most likely rating: each higher one is likelier. It gets one draw, spread over
    /// its opponents, and so stands 760 Elo above them. The same holds for a group that never lost a point to the others.
    pub(super) fn add_virtual_draws(&self, tiers: &[usize], totals: &mut [[f64; 2]]) {
        let open = Vec::from_iter(
            self.meetings.iter().enumerate().filter(|(_, it)| is_open(tiers, it.players)),
        );
        let mut across = vec![0.0; tiers.len()];
        for (at, meeting) in &open {
            meeting.players.iter().for_each(|player| across[tiers[*player]] += totals[*at][1]);
        }
        for (at, Meeting { players: [one, other], .. }) in open {
            let [points, games] = totals[at];
            let draws = games / f64::min(across[tiers[*one]], across[tiers[*other]]);
            totals[at] = [points + draws / 2.0, games + draws];
        }
    }

    /// The number of its games that are no part of a pair.
    #[must_use]
    pub fn single_games(&self) -> u64 {
        self.meetings
            .iter()
            .filter(|it| it.link().has_advantage)
            .map(|it| it.results.games_and_points().0)
            .sum()
    }

    /// Whether the advantage of the first move can be told from the strengths. It cannot if A always moves first against B, and B
    /// against C: any advantage is then explained by weaker ratings. It can once A has moved first against C too.
    pub fn shows_advantage(&self) -> bool {
        if self.single_games() < SINGLE_GAMES_MIN {
            return false;
        }
        // The change of each rating that would hide one unit of advantage. Each pass reaches at least one more player.
        let mut changes: Vec<Option<i32>> =
            (0..self.members.len()).map(|player| (player == 0).then_some(0)).collect();
        for _ in 0..self.members.len() {
            let was_complete = changes.iter().all(Option::is_some);
            for link in self.meetings.iter().map(Meeting::link) {
                let [first, second] = link.ends();
                let unit = i32::from(link.has_advantage);
                match (changes[first], changes[second]) {
                    (Some(one), Some(other)) if one + unit != other => return true,
                    (Some(one), None) => changes[second] = Some(one + unit),
                    (None, Some(other)) => changes[first] = Some(other - unit),
                    (Some(_), Some(_)) | (None, None) => {}
                }
            }
            if was_complete {
                break;
            }
        }
        false
    }
}

/// Whether the games leave the distance of two members open, by their [`Pool::tiers`].
pub(super) fn is_open(tiers: &[usize], [one, other]: [usize; 2]) -> bool {
    tiers[one] != tiers[other]
}

/// For each player, the first player that it reaches along the arrows and that reaches it (Warshall's algorithm on bits).
fn groups(players: usize, arrows: impl Iterator<Item = [usize; 2]>) -> Vec<usize> {
    let mut reached = vec![vec![0_u64; players.div_ceil(64)]; players];
    let has = |set: &[u64], player: usize| set[player / 64] >> (player % 64) & 1 == 1;
    arrows.for_each(|[from, to]| reached[from][to / 64] |= 1 << (to % 64));
    for through in 0..players {
        let beyond = reached[through].clone();
        for set in reached.iter_mut().filter(|set| has(set, through)) {
            set.iter_mut().zip(&beyond).for_each(|(word, more)| *word |= more);
        }
    }
    let first = |player| {
        (0..player).find(|other| has(&reached[player], *other) && has(&reached[*other], player))
    };
    (0..players).map(|player| first(player).unwrap_or(player)).collect()
}
