//! The contract with a user's own game runner: a pair in, a report out. `docs/reference/runner-contracts.md` explains it.
//!
//! The runner is a persistent program. The `payload` of each task is a [`RunnerPair`], and its `result` a [`RunnerReport`].

pub use ringrift_spec::play::batch::GameFault;
pub use ringrift_spec::play::http::{GameRunner, OPENINGS_DEFAULT};
use serde::{Deserialize, Serialize};

use crate::pair::{Contestant, Ending, EngineOptions, Score};
/// The field of an item's result that holds a [`RunnerReport`]. A report on chess is the whole result.
pub const REPORT_FIELD: &str = "of_runner";

/// One pair to play: two games from one opening. Of two players, the first contestant has the first side in the first game.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerPair {
    /// Index of the pair in its match-up.
    pub index: u32,
    /// Number of its opening.
    pub opening: u64,
    /// The two contestants. Only the runner knows what their `argv` means: a program, or the file of a model.
    pub contestants: [Contestant; 2],
    /// For each game, the position in `contestants` of the player in each seat. Absent if the run has no `players`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seats: Option<[Vec<u8>; 2]>,
    /// A game that reaches this number of plies should be a draw.
    pub plies_max: u16,
    /// Milliseconds after which a silent contestant should lose.
    pub reply_timeout_ms: u64,
    /// Milliseconds by which a contestant may exceed its time.
    pub time_margin_ms: u64,
    /// The options of both contestants with their order and repeats, if the maps in `contestants` cannot hold them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ordered_options: Option<[EngineOptions; 2]>,
    /// Whether the runner should write its dialogue with the contestants to standard error.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub log_dialogue: bool,
    /// With `gate.batch_pairs`: all pairs of this task. The result then has their reports as the list `pairs`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub batch: Vec<BatchPair>,
}

/// The fields of a [`RunnerPair`] that differ within a batch.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BatchPair {
    /// Index of the pair in its match-up.
    pub index: u32,
    /// Number of its opening.
    pub opening: u64,
    /// Its seats, if the run has `players`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seats: Option<[Vec<u8>; 2]>,
}

/// The result of a pair. Further fields are kept with the games, and mean nothing to the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerReport {
    /// The two games in order of play.
    pub games: [RunnerGame; 2],
}

/// One game.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunnerGame {
    /// The score from the side of the pair's first contestant, in both games.
    pub score: Score,
    /// The moves, in any notation.
    #[serde(default)]
    pub moves: Vec<String>,
    /// The fault by which the loser lost; absent if the rules ended the game.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fault: Option<GameFault>,
    /// The fault in words, for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The whole game as SGF.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sgf: Option<String>,
    /// Whether it was unfinished when it was scored.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cut_at_plies_max: bool,
    /// Whether a player finds another winner.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub score_disputed: bool,
}

impl RunnerReport {
    /// Reads the result of a runner.
    ///
    /// # Errors
    /// The first fault, with its field.
    pub fn read(result: &serde_json::Value) -> Result<Self, String> {
        let report: Self =
            serde_path_to_error::deserialize(result).map_err(|error| error.to_string())?;
        match report.games.iter().position(|game| game.score == Score::Draw && game.fault.is_some())
        {
            Some(at) => {
                Err(format!("games[{at}]: a game with a fault is a loss, but its score is draw"))
            }
            None => Ok(report),
        }
    }
}

impl RunnerGame {
    /// How the game ended.
    #[must_use]
    pub const fn ending(&self) -> Ending {
        match self.fault {
            None if self.cut_at_plies_max => Ending::PlyLimit,
            None => Ending::Rules,
            Some(GameFault::IllegalMove) => Ending::IllegalMove,
            Some(GameFault::TimeLoss) => Ending::TimeLoss,
            Some(GameFault::Crash) => Ending::Crash,
            Some(GameFault::Hang) => Ending::Hang,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_report_needs_only_two_scores() {
        let read = |second| {
            RunnerReport::read(&json!({ "games": [{ "score": "win" }, second], "note": 1 }))
        };
        let endings = |second| read(second).unwrap().games.map(|game| game.ending());
        assert_eq!(
            endings(json!({ "score": "loss", "fault": "crash" })),
            [Ending::Rules, Ending::Crash]
        );
        for (second, field) in [
            (json!({ "score": 1 }), "games[1].score: "),
            (json!({ "moves": [] }), "games[1]: missing field `score`"),
            (json!({ "score": "draw", "fault": "hang" }), "games[1]: a game with a fault"),
        ] {
            let error = read(second).unwrap_err();
            assert!(error.starts_with(field), "{error}");
        }
    }

    #[test]
    fn fuzzed_reports_are_read_or_refused() {
        let sample = r#"{"games":[{"score":"draw","moves":["a1"]},{"score":"loss","fault":"hang","detail":"x"}]}"#;
        ringrift_support::fuzz::check(&[sample], 20_000, |bytes| {
            serde_json::from_slice(bytes).is_ok_and(|result| RunnerReport::read(&result).is_ok())
        });
    }
}
