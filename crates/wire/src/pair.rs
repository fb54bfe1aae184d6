//! The input and output of the game runner: one pair of games between two engines, with the same opening
//! and sides swapped.

use std::collections::BTreeMap;

use ringrift_spec::check::SpecError;
use ringrift_spec::data::BlobId;
pub use ringrift_spec::engine_options::EngineOptions;
pub(crate) use ringrift_spec::play::http::time_margin_ms;
pub use ringrift_spec::play::http::{Contestant, Limit};
use ringrift_spec::play::stored::Openings;
use ringrift_spec::program::process;
use ringrift_spec::program::workspace::Workspace;
use ringrift_spec::run::validate;
use ringrift_spec::time::Span;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::rules::Rules;

/// The field with the [`PairReport`] in the result of `ringrift-match pairs`. By it a worker knows this runner from a user's.
pub const WARM_REPORT_FIELD: &str = "of_warm_chess_engines";

/// The start of a game's `detail` if a node has another build of a contestant. Its worker then declines the run.
pub const BENCH_FAILURE: &str = "the bench of ";

/// One pair to play. The first contestant has White in the first game.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PairSpec {
    /// The two contestants.
    pub contestants: [Contestant; 2],
    /// Seed that shuffles the openings.
    pub seed: u64,
    /// Index of the pair. Seed and index determine the opening.
    pub index: u32,
    /// An opening of a stored book, instead of a random one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub book: Option<BookEntry>,
    /// Plies of the random opening; both sides move only pawns and knights.
    #[serde(default = "opening_plies")]
    pub opening_plies: u16,
    /// Start position instead of a random opening, as FEN.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// Moves of the opening from there, or from the usual position, in UCI notation. Engines get them as history.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub moves: Vec<String>,
    /// A game that reaches this number of plies is a draw.
    #[serde(default = "plies_max")]
    pub plies_max: u16,
    /// Milliseconds that an engine may take to reply. An engine that takes longer hangs and loses the game.
    #[serde(default = "reply_timeout_ms")]
    pub reply_timeout_ms: u64,
    /// Milliseconds by which an engine may exceed its move time. Beyond that it loses the game.
    #[serde(default = "time_margin_ms")]
    pub time_margin_ms: u64,
    /// Variant, adjudication and clock scaling.
    #[serde(default, skip_serializing_if = "Rules::is_default")]
    pub rules: Rules,
    /// The engine whose speed is compared with `rules.scale_nps`, if it is not the second contestant.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub speed_reference: Option<Contestant>,
    /// In an Optimization, the engine with its present values; it is also the speed reference. If it or the opponent can play,
    /// a contestant that crashes or hangs before its first move loses, since its values are at fault and not the machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub control: Option<Contestant>,
    /// In self-play, the opening of the second game.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub second: Option<SecondOpening>,
    /// Absolute path of the directory that the node starts the game runner in, and with it the engines.
    /// Without it, they get an empty directory, which is deleted when the pair ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cwd: Option<String>,
    /// The uploaded directory of its run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub upload: Option<BlobId>,
    /// The setup command of its run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub setup: Option<String>,
    /// The output patterns of its run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub output: Vec<String>,
    /// Environment variables of its run, with which the node starts the game runner.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// If present, no game is played: the runner tries the two contestants and these further ones. Its report has no games if
    /// all get ready, and two without a score if one does not.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trial: Option<Vec<Contestant>>,
    /// The contestants that run their `bench` first, each with the node count that it must have, if that is known.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bench: BTreeMap<String, Option<u64>>,
}

/// These take the places of the pair's fields for its second game.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SecondOpening {
    /// Seed and index determine the opening.
    pub index: u32,
    /// An opening of a stored book.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub book: Option<BookEntry>,
    /// Start position as FEN.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
}

/// An opening of a stored book.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BookEntry {
    /// A reference to the book's blob, which the worker replaces with its path.
    pub file: String,
    /// The number of the opening in it, from 0.
    pub place: u64,
}

impl PairSpec {
    /// The directory that it runs in.
    #[must_use]
    pub fn workspace(&self) -> Workspace {
        Workspace {
            cwd: self.cwd.clone(),
            upload: self.upload,
            setup: self.setup.clone(),
            output: self.output.clone(),
        }
    }

    /// The pair whose opening the second game has; `None` if that is this one.
    #[must_use]
    pub fn of_second_game(&self) -> Option<Self> {
        let SecondOpening { index, book, position } = self.second.clone()?;
        Some(Self { index, book, position, second: None, ..self.clone() })
    }

    /// Refuses a pair that the game runner could not play.
    ///
    /// # Errors
    /// The first fault and its field.
    pub fn validate(&self) -> Result<(), SpecError> {
        let Self {
            contestants,
            seed: _,
            book,
            index,
            opening_plies,
            position,
            moves,
            plies_max,
            reply_timeout_ms,
            time_margin_ms,
            rules,
            speed_reference,
            control,
            second: _,
            cwd: _,
            upload: _,
            setup: _,
            output: _,
            env,
            trial,
            bench: _,
        } = self;
        let openings = match position {
            // Only the runner knows the rules of chess, so it checks the position itself.
            Some(position) => Openings::Book([position.clone()].into()),
            None if !moves.is_empty() => Openings::Quiet(0),
            None => Openings::Quiet(*opening_plies),
        };
        validate::pair::lengths("", openings.plies(), *plies_max)?;
        if book.is_none()
            && position.is_none()
            && moves.is_empty()
            && u64::from(*index) >= openings.available()
        {
            let problem = format!("must be below {}, the number of openings", openings.available());
            return Err(SpecError { field: "index".to_owned(), problem });
        }
        let reply_timeout = Span(*reply_timeout_ms);
        validate::pair::reply_timeout("reply_timeout_ms", reply_timeout)?;
        validate::pair::time_margin("time_margin_ms", Span(*time_margin_ms))?;
        validate::pair::rules("", &(*rules).into())?;
        self.workspace().check("")?;
        self.of_second_game().as_ref().map_or(Ok(()), Self::validate)?;
        process::environment("env", env)?;
        for (at, one) in contestants
            .iter()
            .chain(trial.iter().flatten())
            .chain(speed_reference)
            .chain(control)
            .enumerate()
        {
            let path = format!("contestants[{at}]");
            validate::pair::contestant(&path, &one.clone().into(), reply_timeout, *plies_max)?;
        }
        Ok(())
    }
}

/// Result of a pair.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PairReport {
    /// Index of the pair.
    pub index: u32,
    /// Start position of both games as FEN; absent for the usual one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub position: Option<String>,
    /// The moves of the opening from there, in UCI notation.
    pub opening: Vec<String>,
    /// The two games in order of play.
    pub games: Vec<GameReport>,
    /// Wall-clock time of the pair in milliseconds.
    pub wall_ms: u64,
    /// Problems that cost no game, such as a limit that an engine ignores.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// The node counts of the contestants that ran their `bench`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub bench: BTreeMap<String, u64>,
}

/// One game.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct GameReport {
    /// The score from the first contestant's side; absent if the game gave none.
    pub score: Option<Score>,
    /// How it ended.
    pub ending: Ending,
    /// Index of the contestant at fault, 0 or 1; absent if neither is.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at_fault: Option<u8>,
    /// Details of the fault or the adjudication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// Plies played after the opening.
    pub plies: u16,
    /// FNV-1a hash of the moves, 16 hexadecimal digits. If a pair is played again at fixed nodes, the hash
    /// is the same.
    pub moves_hash: String,
    /// The whole game.
    pub pgn: String,
}

/// A game's score from one side.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Score {
    /// 1 point.
    Win,
    /// Half a point.
    Draw,
    /// 0 points.
    Loss,
}

/// How a game ended. Only `infrastructure` gives no score.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// Checkmate.
    Checkmate,
    /// Stalemate.
    Stalemate,
    /// Threefold repetition.
    Repetition,
    /// Fifty moves without progress.
    FiftyMoves,
    /// Neither side can mate.
    InsufficientMaterial,
    /// The game reached the ply limit. In chess that is a draw.
    PlyLimit,
    /// An engine played an illegal move and lost.
    IllegalMove,
    /// An engine exceeded its move time and lost.
    TimeLoss,
    /// An engine's process ended unexpectedly, or was killed repeatedly, and the engine lost.
    Crash,
    /// An engine did not reply within the reply timeout and lost.
    Hang,
    /// The game was not finished for a reason outside of the engines: one could not be started, or the
    /// machine gave it no CPU time. The pair is played again.
    Infrastructure,
    /// A rule ended it that has no value here: a resignation, an adjudication by score, or a rule of another game than chess.
    Rules,
}

const fn opening_plies() -> u16 {
    8
}
const fn plies_max() -> u16 {
    400
}
const fn reply_timeout_ms() -> u64 {
    10_000
}

/// FNV-1a (64 bits) of the moves of any game.
#[must_use]
pub fn hash_of(moves: &str) -> u64 {
    moves
        .bytes()
        .fold(0xCBF2_9CE4_8422_2325_u64, |h, b| (h ^ u64::from(b)).wrapping_mul(0x0100_0000_01B3))
}
