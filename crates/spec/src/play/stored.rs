//! The stored form of contestants and games.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::engine_options::EngineOptions;
use crate::format::{
    FORMAT_10, FORMAT_11, FORMAT_WITH_ANY_GAME, FORMAT_WITH_POOLS, FORMAT_WITH_TASKS,
    OPTIONS_OF_FORMAT_9_MAX, newest, since,
};
use crate::limits;
use crate::play::book::StoredBook;
use crate::play::opening;
use crate::play::opening::quiet;
use crate::play::rules::Rules;
use crate::play::runner_option::is_xboard;
use crate::program::workspace::Workspace;
use crate::resources::pool;
use crate::resources::stored::Demand;
use crate::time::Span;

/// An engine with its settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Contestant {
    /// Unique inside its run.
    pub name: String,
    /// Program and arguments; `own` alone names the runner's own small engine.
    pub argv: Vec<String>,
    /// Engine options.
    pub options: EngineOptions,
    /// How long it thinks for a move.
    pub limit: Limit,
}

/// How long an engine thinks for a move.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Limit {
    /// Nodes searched: repeatable, and fair between machines of different speed.
    Nodes(u64),
    /// Depth in plies: repeatable.
    Depth(u32),
    /// Wall-clock time: not repeatable.
    MoveTime(Span),
    /// A clock for the whole game: not repeatable.
    Clock {
        /// The time that it begins with.
        base: Span,
        /// The time that each move adds.
        increment: Span,
        /// The moves after which `base` is added again; 0 for never.
        #[serde(default, skip_serializing_if = "is_never")]
        moves: u16,
    },
}

const fn is_never(moves: &u16) -> bool {
    *moves == 0
}

impl Limit {
    /// The longest time that it allows for all moves of one player; 0 if it does not limit time.
    #[must_use]
    pub fn thinking_time(self, plies_max: u16) -> Span {
        let played = u64::from(plies_max / 2);
        Span(match self {
            Self::Nodes(_) | Self::Depth(_) => 0,
            Self::MoveTime(time) => time.0.saturating_mul(played),
            Self::Clock { base, increment, moves } => {
                let periods = 1 + played.checked_div(moves.into()).unwrap_or(0);
                base.0.saturating_mul(periods).saturating_add(increment.0.saturating_mul(played))
            }
        })
    }
}

/// As the command line spells it: `nodes=2000`, `tc=10+0.1`.
impl fmt::Display for Limit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |span: &Span| {
            let text = format!("{}.{:03}", span.0 / 1_000, span.0 % 1_000);
            String::from(text.trim_end_matches('0').trim_end_matches('.'))
        };
        match self {
            Self::Nodes(nodes) => write!(f, "nodes={nodes}"),
            Self::Depth(plies) => write!(f, "depth={plies}"),
            Self::MoveTime(time) => write!(f, "movetime={}", time.0),
            Self::Clock { base, increment, moves: moves @ 1.. } => {
                write!(f, "tc={moves}/{}+{}", seconds(base), seconds(increment))
            }
            Self::Clock { base, increment, moves: 0 } => {
                write!(f, "tc={}+{}", seconds(base), seconds(increment))
            }
        }
    }
}

/// How games are played.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Play {
    /// Shuffles the openings, in the same way for every match-up of a run.
    pub seed: u64,
    /// Start positions of the pairs.
    pub openings: Openings,
    /// A longer game is adjudicated as a draw.
    pub plies_max: u16,
    /// An engine that is silent for longer hangs.
    pub reply_timeout: Span,
    /// An engine that exceeds its move time by more loses the game.
    pub time_margin: Span,
    /// Variant, adjudication and clock scaling.
    #[serde(default, skip_serializing_if = "Rules::is_default")]
    pub rules: Rules,
    /// Pairs of one match-up that may be outstanding at once.
    pub window: u32,
    /// 0 to 100, larger first.
    pub priority: u8,
    /// Resources that a pair reserves on its node.
    pub demand: Demand,
    /// The directory that the engines run in.
    #[serde(flatten)]
    pub workspace: Workspace,
    /// Files of contestants that may change, or differ between nodes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unpinned: Vec<String>,
    /// Environment of the game runner and the engines.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Labels that a node must have.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Capabilities that a node needs to play the pairs: see [`crate::resources::capability`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub capabilities: BTreeSet<String>,
    /// The user's own game runner: program and arguments. If it is empty, the pairs are chess.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub runner: Vec<String>,
    /// Players in one game of that runner. With `None` there are two, and it is told no [seats](Self::seats).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub players: Option<u8>,
    /// Whether pairs with the moves of an earlier pair are left out, instead of failing the run.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub counts_repeats_once: bool,
    /// Pairs of one task of the runner. `window` then counts tasks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub batch: Option<u32>,
    /// The time of one task; `None` if it follows from the limits of the games.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub timeout: Option<Span>,
    /// If present, each node runs each engine with the argument `bench`, and plays only if the node count is that of the other
    /// nodes. It may have the expected count of a contestant, by its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bench: Option<BTreeMap<String, u64>>,
    /// An exception to the rule that a pair has a CPU for each thread.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub thread_cpus: Option<super::threads::ThreadCpus>,
}

/// The openings of a run. No two of them are the same position.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Openings {
    /// All positions after this number of [quiet] plies.
    Quiet(u16),
    /// The positions of a book, as FEN.
    Book(Arc<[String]>),
    /// So many openings of another game. The user's runner makes each one from its number.
    Numbered(u32),
    /// A book in a blob.
    Stored(StoredBook),
}

impl Openings {
    /// The book, if it is a blob.
    #[must_use]
    pub const fn stored(&self) -> Option<StoredBook> {
        match self {
            Self::Stored(book) => Some(*book),
            Self::Quiet(_) | Self::Book(_) | Self::Numbered(_) => None,
        }
    }

    /// How many there are: a match-up has no more pairs.
    #[must_use]
    pub fn available(&self) -> u64 {
        match self {
            Self::Quiet(plies) => quiet::available(*plies),
            Self::Book(positions) => positions.len() as u64,
            Self::Numbered(count) | Self::Stored(StoredBook { count, blob: _ }) => {
                u64::from(*count)
            }
        }
    }

    /// Plies that are played before the contestants move.
    #[must_use]
    pub const fn plies(&self) -> u16 {
        match self {
            Self::Quiet(plies) => *plies,
            Self::Book(_) | Self::Numbered(_) | Self::Stored(_) => 0,
        }
    }

    /// The position at which pair `index` begins; `None` unless the spec lists its positions.
    #[must_use]
    pub fn position(&self, seed: u64, index: u32) -> Option<&str> {
        match self {
            Self::Quiet(_) | Self::Numbered(_) | Self::Stored(_) => None,
            Self::Book(positions) => {
                let place = opening::place(seed, index, positions.len() as u64);
                positions.get(usize::try_from(place).ok()?).map(String::as_str)
            }
        }
    }
}

impl Contestant {
    pub(crate) fn format(&self, play: &Play) -> u16 {
        let Self { name: _, argv: _, options, limit } = self;
        let of_limit = match *limit {
            Limit::Nodes(_) | Limit::Depth(_) | Limit::MoveTime(_) => 1,
            Limit::Clock { base, increment: _, moves } => {
                // The game runner of an older agent refuses a longer clock.
                let longest = game_time(play.plies_max, play.reply_timeout).0 / 2;
                let is_long = limit.thinking_time(play.plies_max).0 > longest;
                since(FORMAT_10, moves > 0 || base.0 == 0 || is_long).max(FORMAT_WITH_TASKS)
            }
        };
        newest([
            of_limit,
            since(FORMAT_WITH_ANY_GAME, is_xboard(options)),
            since(FORMAT_10, !options.is_map() || options.len() > OPTIONS_OF_FORMAT_9_MAX),
        ])
    }
}

impl Play {
    pub(crate) fn format(&self) -> u16 {
        let Self {
            seed: _,
            openings,
            plies_max: _,
            reply_timeout: _,
            time_margin: _,
            rules,
            window: _,
            priority: _,
            demand,
            workspace,
            unpinned,
            env,
            labels,
            capabilities,
            runner,
            players,
            counts_repeats_once,
            batch,
            timeout,
            bench,
            thread_cpus,
        } = self;
        newest([
            rules.format(),
            demand.format(),
            workspace.format(),
            match openings {
                Openings::Quiet(_) | Openings::Book(_) => 1,
                Openings::Numbered(_) => FORMAT_WITH_ANY_GAME,
                Openings::Stored(StoredBook { blob: _, count: _ }) => FORMAT_10,
            },
            since(FORMAT_WITH_TASKS, !capabilities.is_empty()),
            since(FORMAT_WITH_POOLS, pool::among(capabilities).is_some()),
            since(FORMAT_WITH_ANY_GAME, !runner.is_empty()),
            since(FORMAT_10, !unpinned.is_empty() || !env.is_empty() || !labels.is_empty()),
            since(FORMAT_10, players.is_some() || *counts_repeats_once),
            since(FORMAT_11, batch.is_some() || timeout.is_some()),
            since(FORMAT_11, bench.is_some() || thread_cpus.is_some()),
        ])
    }
}

/// The time of one game at most, without its [`clock_time`]: each ply as late as the reply timeout allows, from
/// [`limits::GAME_TIME_MIN`] to [`limits::GAME_TIME_MAX`].
#[must_use]
pub fn game_time(plies_max: u16, reply_timeout: Span) -> Span {
    let longest = u64::from(plies_max).saturating_mul(reply_timeout.0);
    Span(longest.clamp(limits::GAME_TIME_MIN.0, limits::GAME_TIME_MAX.0))
}

/// The time that the limits of both players allow in one game, on the slowest node.
#[must_use]
pub fn clock_time(both: [Limit; 2], plies_max: u16, rules: &Rules) -> Span {
    let [first, second] = both.map(|limit| limit.thinking_time(plies_max).0);
    let factor = if rules.scale_nps.is_some() { limits::CLOCK_SCALE_MAX } else { 1 };
    Span(first.saturating_add(second).saturating_mul(factor.into()))
}
