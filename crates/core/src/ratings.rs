//! The ratings of the cluster: the results of all tournaments and imports, in pools of equal game and conditions.
//!
//! Example: two tournaments of chess with random openings have the player `net-7` in common. Both go into the pool
//! `chess-3f0c9a61`, and one fit rates all their players. A tournament with a book goes into another pool.
//!
//! The machine only counts. Each agent fits the counts when somebody asks: [`PoolFit`].

use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use ringrift_spec::fnv::Fnv;
pub use ringrift_stats::rating::counted::Counted;
pub use ringrift_stats::rating::{Fit, Lead, PoolError, Rating, Transitivity};
use ringrift_stats::rating::{LiveFit, Meeting, PLAYERS_MAX, Pool, Results};
use serde::{Deserialize, Serialize};

use crate::cow_map::CowMap;
use crate::id::RunId;
use crate::run::rules::Variant;
use crate::run::{Openings, Play};
use crate::time::Moment;

/// Pools of one cluster.
pub const POOLS_MAX: usize = 256;
/// Counts in all pools together: about 100 MB. A thousand players who have all met have half as many.
pub const RECORDS_MAX: usize = 1_000_000;
/// Rows of one import. They must fit into one log entry.
pub const ROWS_MAX: usize = 5_000;
/// The newest match-ups and imports that a pool remembers, so that a repeat counts once. A tournament of 64 players has 2,016.
const SOURCES_MAX: usize = 8_192;
/// The newest results that a fit can follow one by one.
const RECENT_MAX: usize = 64;

/// A change of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RatingsChange {
    /// Adds results from elsewhere.
    Import {
        /// Rows with the same source count once.
        source: Option<String>,
        /// Each has the names of its two players.
        rows: Vec<([String; 2], Counted)>,
    },
    /// Forgets the pool.
    Forget,
}

/// A player of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RatedPlayer {
    /// Its name. A later contestant of the same name with another command, option or limit is `name~2`.
    pub name: String,
    /// The fingerprint of its contestant; `None` if it has only imported games.
    pub(crate) identity: Option<u64>,
}

/// The conditions of a pool that an import has made. People choose the names of those.
pub(crate) const IMPORTED: &str = "imported games";

/// The results of one game under equal conditions.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RatingPool {
    /// The game and its conditions, for people.
    pub conditions: String,
    /// By their numbers.
    pub players: Vec<RatedPlayer>,
    /// All its games.
    pub games: u64,
    /// When it last got results.
    pub updated: Moment,
    /// The key has the numbers of both players. The player with the lower number is the first.
    pairs: CowMap<u32, [u32; 5]>,
    singles: CowMap<u32, [u32; 3]>,
    /// The fingerprints of the match-ups and imports that it has counted, each with its number of pairs.
    sources: VecDeque<(u64, u32)>,
    /// The event that made it. A pool that is forgotten and made again has another one.
    made: u64,
    /// The number of all additions, and the newest ones.
    added: u64,
    recent: VecDeque<([u16; 2], Counted)>,
}

fn key([first, second]: [u16; 2]) -> u32 {
    u32::from(first) << 16 | u32::from(second)
}

/// The fingerprint of a value.
#[must_use]
pub fn fingerprint(value: &impl Serialize) -> u64 {
    let mut fingerprint = Fnv::new();
    fingerprint.text(&serde_json::to_string(value).unwrap_or_default());
    let whole = fingerprint.end();
    u64::try_from((whole ^ whole >> 64) & u128::from(u64::MAX)).unwrap_or_default()
}

/// The name and the conditions of the pool for games with these rules. Each namespace of Kubernetes has pools of its own.
pub(crate) fn pool_of(play: &Play, namespace: Option<&str>) -> Option<(RunId, String)> {
    let chess = match play.rules.variant {
        Variant::Standard => "chess",
        Variant::Chess960 => "chess960",
    };
    let program = play.runner.first().and_then(|path| path.rsplit('/').next()).unwrap_or(chess);
    let stem: String = program.chars().filter(char::is_ascii_alphanumeric).take(24).collect();
    let conditions = fingerprint(&(&play.runner, &play.openings, play.plies_max)) >> 32;
    let players = play.players.filter(|players| *players > 2);
    let conditions =
        players.map_or(conditions, |players| fingerprint(&(conditions, players)) >> 32);
    let prefix = namespace.map(|name| format!("{name}:")).unwrap_or_default();
    let name = format!("{prefix}{}-{conditions:08x}", if stem.is_empty() { "game" } else { &stem });
    let rules = match &play.openings {
        Openings::Quiet(plies) => format!("{chess} after {plies} random plies"),
        Openings::Book(positions) => {
            format!("{chess} from a book of {} positions", positions.len())
        }
        Openings::Stored(book) => format!("{chess} from a book of {} positions", book.count),
        Openings::Numbered(_) => format!("the games of `{:.200}`", play.runner.join(" ")),
    };
    let players = players.map(|players| format!(", {players} players")).unwrap_or_default();
    Some((name.parse().ok()?, format!("{rules}{players}, up to {} plies", play.plies_max)))
}

impl RatingPool {
    pub(crate) fn new(conditions: String, made: u64) -> Self {
        Self { conditions, made, ..Self::default() }
    }

    pub(crate) const fn records(&self) -> usize {
        self.pairs.len() + self.singles.len()
    }

    /// Remembers that a source has so many pairs. Returns the number of those that are counted already.
    pub(crate) fn take_source(&mut self, source: u64, pairs: u32) -> u32 {
        if let Some((_, known)) = self.sources.iter_mut().find(|(it, _)| *it == source) {
            return core::mem::replace(known, pairs.max(*known));
        }
        if self.sources.len() >= SOURCES_MAX {
            self.sources.pop_front();
        }
        self.sources.push_back((source, pairs));
        0
    }

    /// The pairs that two players have played against each other.
    pub(crate) fn pairs_of(&self, [first, second]: [u16; 2]) -> u64 {
        self.pairs
            .get(&key([first.min(second), first.max(second)]))
            .into_iter()
            .flatten()
            .copied()
            .map(u64::from)
            .sum()
    }

    /// The numbers of its players by name.
    pub(crate) fn numbers(&self) -> BTreeMap<String, u16> {
        self.players.iter().map(|player| player.name.clone()).zip(0..).collect()
    }

    /// Finds or adds a player. `numbers` are those of [`Self::numbers`]. Returns `None` if the pool is full.
    pub(crate) fn enter(
        &mut self,
        numbers: &mut BTreeMap<String, u16>,
        name: &str,
        identity: Option<u64>,
    ) -> Option<u16> {
        for turn in 1..=PLAYERS_MAX {
            let name = if turn == 1 { name.into() } else { format!("{name}~{turn}") };
            let Some(&number) = numbers.get(&name) else {
                let number = u16::try_from(self.players.len())
                    .ok()
                    .filter(|it| usize::from(*it) < PLAYERS_MAX)?;
                numbers.insert(name.clone(), number);
                self.players.push(RatedPlayer { name, identity });
                return Some(number);
            };
            let known = &mut self.players.get_mut(usize::from(number))?.identity;
            if identity.is_none_or(|identity| *known.get_or_insert(identity) == identity) {
                return Some(number);
            }
        }
        None
    }

    pub(crate) fn add(&mut self, [first, second]: [u16; 2], counted: Counted) {
        fn add<const K: usize>(
            all: &mut CowMap<u32, [u32; K]>,
            players: [u16; 2],
            counts: [u32; K],
        ) {
            let key = key(players);
            let mut sums = all.get(&key).copied().unwrap_or([0; K]);
            sums.iter_mut().zip(counts).for_each(|(sum, count)| *sum = sum.saturating_add(count));
            all.insert(key, sums);
        }
        match counted {
            Counted::Games(counts) => add(&mut self.singles, [first, second], counts),
            Counted::Pairs(counts) if first < second => {
                add(&mut self.pairs, [first, second], counts)
            }
            Counted::Pairs(mut counts) => {
                counts.reverse();
                add(&mut self.pairs, [second, first], counts);
            }
        }
        self.games = self.games.saturating_add(Results::from(counted).games_and_points().0);
        self.added += 1;
        self.recent.push_back(([first, second], counted));
        if self.recent.len() > RECENT_MAX {
            self.recent.pop_front();
        }
    }

    /// The results of each two players that have met.
    pub fn results(&self) -> impl Iterator<Item = ([usize; 2], Counted)> {
        let pairs = self.pairs.iter().map(|(key, counts)| (key, Counted::Pairs(*counts)));
        let singles = self.singles.iter().map(|(key, counts)| (key, Counted::Games(*counts)));
        pairs
            .chain(singles)
            .map(|(key, counted)| ([key >> 16, key & 0xffff].map(|it| it as usize), counted))
    }
}

/// The ratings of a pool at some time. It is not replicated.
pub struct PoolFit {
    /// [`RatingPool::made`] and [`RatingPool::added`] at that time.
    seen: (u64, u64),
    groups: Vec<LiveFit>,
}

impl PoolFit {
    /// The ratings now. It follows the newest results from an `earlier` fit if it can, and else fits all results.
    ///
    /// # Errors
    /// The results are so one-sided that no arithmetic holds their ratings.
    pub fn of(pool: &RatingPool, earlier: Option<Self>) -> Result<Self, PoolError> {
        if let Some(followed) = earlier.and_then(|earlier| earlier.follow(pool)) {
            return Ok(followed);
        }
        let mut meetings = Vec::with_capacity(pool.records());
        meetings
            .extend(pool.results().map(|(players, it)| Meeting { players, results: it.into() }));
        let groups = Pool::split(meetings)?;
        let groups = groups.iter().map(LiveFit::new).collect::<Result<_, _>>()?;
        Ok(Self { seen: (pool.made, pool.added), groups })
    }

    fn follow(mut self, pool: &RatingPool) -> Option<Self> {
        let (seen_made, seen_added) = self.seen;
        if pool.made != seen_made {
            return None;
        }
        let new = pool.added.checked_sub(seen_added)?;
        let first = pool.recent.len().checked_sub(usize::try_from(new).ok()?)?;
        for (players, counted) in pool.recent.range(first..) {
            let meeting = Meeting { players: players.map(usize::from), results: (*counted).into() };
            let is_added = self.groups.iter_mut().any(|group| group.add(meeting));
            if !is_added {
                return None;
            }
        }
        Some(Self { seen: (pool.made, pool.added), ..self })
    }

    /// The lead of one player over another; `None` unless they differ and games link them.
    #[must_use]
    pub fn lead(&self, players: [usize; 2]) -> Option<Lead> {
        self.groups.iter().find_map(|group| group.lead(players))
    }

    /// One fit for each group of players that games link. An anchor fixes the rating of one player, and moves only its group.
    pub fn groups(&self, anchor: Option<(usize, f64)>) -> impl Iterator<Item = Cow<'_, Fit>> {
        self.groups.iter().map(move |group| {
            let anchored = anchor.and_then(|(player, elo)| group.anchored(player, elo));
            anchored.map_or(Cow::Borrowed(group.fit()), Cow::Owned)
        })
    }
}
