//! The HTTP form of contestants and games.

pub mod rules;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::check::SpecError;
use crate::engine_options::EngineOptions;
use crate::id::RunId;
use crate::parsers::{ChessPosition, Parsers};
use crate::play::http::rules::{Rules, Variant};
use crate::play::stored::Openings;
use crate::play::{opening, stored};
use crate::program::http::workspace;
use crate::resources::stored::Demand;
use crate::time::Span;
use crate::{limits, texts};

/// An engine with its settings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Contestant {
    /// Name; unique within a run.
    pub name: String,
    /// Program and arguments; `["own"]` is the runner's own small engine.
    pub argv: Vec<String>,
    /// Engine options.
    #[serde(default, deserialize_with = "texts::options")]
    #[schema(schema_with = texts::options_schema)]
    pub options: EngineOptions,
    /// Limit of each search.
    pub limit: Limit,
}

/// Limit of each search: exactly one of nodes, depth, time and a clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    /// Nodes searched. Games can be repeated exactly.
    Nodes(u64),
    /// Depth in plies. Games can be repeated exactly.
    Depth(u32),
    /// Milliseconds of wall-clock time.
    MovetimeMs(u64),
    /// A clock for the whole game, such as 10 s and 0.1 s for each move.
    Clock {
        /// Milliseconds at the beginning of the game.
        base_ms: u64,
        /// Milliseconds that each move adds.
        #[serde(default)]
        increment_ms: u64,
        /// Moves after which `base_ms` is added again; 0 or absent for never.
        #[serde(default, skip_serializing_if = "is_never")]
        moves: u16,
    },
}

const fn is_never(moves: &u16) -> bool {
    *moves == 0
}

impl Limit {
    /// Reads a clock as cutechess writes it: `[MOVES/][MINUTES:]SECONDS[+INCREMENT]`.
    ///
    /// # Errors
    /// The text has another form, or gives no time.
    pub fn from_time_control(text: &str) -> Result<Self, String> {
        let millis = |seconds: &str| {
            let seconds = seconds.strip_suffix('s').unwrap_or(seconds).parse().ok()?;
            u64::try_from(Duration::try_from_secs_f64(seconds).ok()?.as_millis()).ok()
        };
        let read = || {
            let (moves, rest) = text.split_once('/').unwrap_or(("0", text));
            let (base, increment) = rest.split_once('+').unwrap_or((rest, "0"));
            let (minutes, seconds) = base.split_once(':').unwrap_or(("0", base));
            let base_ms = millis(minutes)?.checked_mul(60)?.checked_add(millis(seconds)?)?;
            let increment_ms = millis(increment)?;
            let moves = moves.parse().ok()?;
            (base_ms > 0 || increment_ms > 0).then_some(Self::Clock {
                base_ms,
                increment_ms,
                moves,
            })
        };
        read().ok_or_else(|| {
            format!("{text:?} is not a time control such as 10+0.1, 1:30+1 or 40/60+0.6")
        })
    }
}

impl From<Limit> for stored::Limit {
    fn from(limit: Limit) -> Self {
        match limit {
            Limit::Nodes(nodes) => Self::Nodes(nodes),
            Limit::Depth(plies) => Self::Depth(plies),
            Limit::MovetimeMs(millis) => Self::MoveTime(Span(millis)),
            Limit::Clock { base_ms, increment_ms, moves } => {
                Self::Clock { base: Span(base_ms), increment: Span(increment_ms), moves }
            }
        }
    }
}

impl From<Contestant> for stored::Contestant {
    fn from(contestant: Contestant) -> Self {
        let Contestant { name, argv, options, limit } = contestant;
        let limit = limit.into();
        Self { name, argv, options, limit }
    }
}

impl From<stored::Contestant> for Contestant {
    fn from(contestant: stored::Contestant) -> Self {
        let stored::Contestant { name, argv, options, limit } = contestant;
        let limit = match limit {
            stored::Limit::Nodes(nodes) => Limit::Nodes(nodes),
            stored::Limit::Depth(plies) => Limit::Depth(plies),
            stored::Limit::MoveTime(span) => Limit::MovetimeMs(span.0),
            stored::Limit::Clock { base, increment, moves } => {
                Limit::Clock { base_ms: base.0, increment_ms: increment.0, moves }
            }
        };
        Self { name, argv, options, limit }
    }
}

/// Enough for an engine that keeps its time: an operating system wakes a process within some milliseconds,
/// and time without a processor does not count.
pub const fn time_margin_ms() -> u64 {
    10
}

/// How games are played.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields, default)]
pub struct Play {
    /// Seed that shuffles the openings. If absent, it comes from the run's id, so each run plays other
    /// openings. Give the seed of an earlier run to play its openings again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// Plies of each random opening, 0 to 18; both sides move only pawns and knights. Ignored if `openings`
    /// or `runner` is given.
    pub opening_plies: u16,
    /// Start positions from a book, as FEN or EPD, at most 10,000; they replace the random openings.
    /// Duplicates count once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub openings: Vec<String>,
    /// A book of any size, instead of `openings`: the digest of a stored EPD or PGN file, or the address that
    /// `ringrift data book` prints. In a file for `ringrift`, it may be a path relative to that file. A test ends when
    /// its book is used up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub book: Option<String>,
    /// Files of contestants that may change during the run or differ between nodes, as the contestants name them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unpinned: Vec<String>,
    /// A game that reaches this number of plies is a draw, or in Go is scored as it stands. On a large Go board, the default
    /// is three for each point.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = u16, default = 400)]
    pub plies_max: Option<u16>,
    /// If present, each node runs each engine with the argument `bench`, and plays only if the node count is that of the other
    /// nodes. It may have the expected count of a contestant, by its name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bench: Option<BTreeMap<String, u64>>,
    /// Seconds that an engine may take to reply. An engine that takes longer hangs and loses the game.
    pub reply_timeout_seconds: u64,
    /// Milliseconds by which an engine may exceed its move time. Beyond that it loses the game.
    pub time_margin_ms: u64,
    /// Variant, adjudication, clock scaling and logging.
    #[serde(skip_serializing_if = "Rules::is_default")]
    pub rules: Rules,
    /// Largest number of pairs of one match-up that wait or run at the same time.
    pub window: u32,
    /// Priority, 0 to 100; larger numbers run first.
    pub priority: u8,
    /// Absolute path of the directory that the engines run in. Only nodes that have it play. Without it, each
    /// pair gets an empty directory, which is deleted when the pair ends. With it, UCI engines may stay for
    /// several pairs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// Digest of an uploaded directory, in which the programs run on any node; instead of `cwd`.
    /// In a file for `ringrift`, it may be a path relative to that file.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub upload: Option<String>,
    /// Shell command that prepares the uploaded directory, once on each node.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// Patterns of the files and directories to store, relative to the working directory.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// Environment of the game runner and the engines.
    #[serde(deserialize_with = "texts::read", skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// Labels that a node must have.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// Your own program for the pairs, in any game. Without it they are chess between UCI engines.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub runner: Option<GameRunner>,
    /// Players in one game of the runner, 2 to 8. If given, each request to the runner has `seats`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub players: Option<u8>,
}

impl Default for Play {
    fn default() -> Self {
        Self {
            seed: None,
            opening_plies: 8,
            openings: Vec::new(),
            book: None,
            unpinned: Vec::new(),
            plies_max: None,
            bench: None,
            reply_timeout_seconds: 10,
            time_margin_ms: time_margin_ms(),
            rules: Rules::default(),
            window: 32,
            priority: 50,
            cwd: None,
            upload: None,
            setup: None,
            output: Vec::new(),
            env: BTreeMap::new(),
            labels: BTreeMap::new(),
            runner: None,
            players: None,
        }
    }
}

/// The default length of a game.
pub const PLIES_DEFAULT: u16 = 400;

impl Play {
    /// Leaves out a `plies_max` that equals its default, so that equal settings compare equal.
    pub(crate) fn normalized(self) -> Self {
        let given = self.plies_max;
        let usual = Self { plies_max: None, ..self };
        Self { plies_max: given.filter(|it| *it != usual.game_length()), ..usual }
    }

    /// `plies_max`, or its default.
    #[must_use]
    pub fn game_length(&self) -> u16 {
        let of_runner = self.runner.as_ref().map(|it| super::go::plies_default(&it.argv));
        self.plies_max.or(of_runner).unwrap_or(PLIES_DEFAULT)
    }
}

/// The number of openings of a runner that names none. Such a runner takes the number of an opening as a seed.
pub const OPENINGS_DEFAULT: u32 = 1_000_000_000;

/// A program of the user that plays the pairs of a run, in any game.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct GameRunner {
    /// Program and arguments; no shell.
    pub argv: Vec<String>,
    /// Number of its openings. Each pair of a match-up gets another number below this one.
    #[serde(default = "openings_default")]
    pub openings: u32,
}

pub(super) const fn openings_default() -> u32 {
    OPENINGS_DEFAULT
}

pub(crate) fn play_of(
    parsers: Parsers,
    play: Play,
    id: &RunId,
    demand: Demand,
) -> Result<stored::Play, SpecError> {
    let plies_max = play.game_length();
    let Play {
        seed,
        opening_plies,
        openings,
        book,
        unpinned,
        plies_max: _,
        bench,
        reply_timeout_seconds,
        time_margin_ms,
        rules,
        window,
        priority,
        cwd,
        upload,
        setup,
        output,
        env,
        labels,
        runner,
        players,
    } = play;
    Ok(stored::Play {
        seed: seed.unwrap_or_else(|| opening::seed_of(id)),
        unpinned,
        openings: match (book, &runner) {
            (Some(book), None) if openings.is_empty() => Openings::Stored(
                book.parse().map_err(|problem: String| SpecError::new("play.book", problem))?,
            ),
            (Some(_), _) => {
                return Err(SpecError::new(
                    "play.book",
                    "must be left out with play.openings or play.runner",
                ));
            }
            _ if !openings.is_empty() => positions(parsers, &openings, rules.variant)?,
            (None, Some(runner)) => Openings::Numbered(runner.openings),
            (None, None) => Openings::Quiet(opening_plies),
        },
        plies_max,
        reply_timeout: Span::seconds(reply_timeout_seconds),
        time_margin: Span(time_margin_ms),
        rules: rules.into(),
        window,
        priority,
        demand,
        workspace: workspace(parsers, "play.", cwd, upload, setup, output)?,
        env,
        labels,
        capabilities: [].into(),
        runner: runner.map(|runner| runner.argv).unwrap_or_default(),
        players,
        counts_repeats_once: false,
        bench,
        thread_cpus: None,
        batch: None,
        timeout: None,
    })
}

/// The positions of a book, each of them once.
fn positions(parsers: Parsers, texts: &[String], variant: Variant) -> Result<Openings, SpecError> {
    if texts.len() > limits::OPENINGS_MAX {
        let problem =
            format!("must be at most {}, not {}; use play.book", limits::OPENINGS_MAX, texts.len());
        return Err(SpecError::new("play.openings", problem));
    }
    let mut positions = Vec::new();
    let mut seen = BTreeSet::new();
    for (at, text) in texts.iter().enumerate() {
        let ChessPosition { fen, epd } = (parsers.position)(text, variant == Variant::Chess960)
            .map_err(|error| {
                SpecError::new(
                    format!("play.openings[{at}]"),
                    format!("must be a position: {error}"),
                )
            })?;
        if seen.insert(epd.clone()) {
            // The text names the rating pool, so default counters are left out.
            positions.push(if fen.ends_with(" 0 1") { epd } else { fen });
        }
    }
    Ok(Openings::Book(positions.into()))
}
