//! The reactions of a Training to its own results: their settings, and what they have changed.
//!
//! Example: six candidates in a row gain nothing. The review of generation 20 finds a plateau, and lets the players explore 1.5
//! times as much. If six more gain nothing, the next review cuts the learning rate. [`crate::plan::training`] has the rules.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

pub use ringrift_spec::training::reactions::{PaceRule, PlateauRule, Reactions, RollbackRule};
use serde::{Deserialize, Serialize};

use crate::id::NodeId;
/// A factor that changes nothing.
pub(crate) const UNCHANGED: u32 = 1_000;

/// The state of the reactions after one verdict. Factors are in thousandths.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Review {
    /// The first generation that is played with these factors. The next training has them at once.
    pub plays_from: u32,
    /// The factor on the players' noise.
    pub exploration_milli: u32,
    /// The factor on their search.
    pub search_milli: u32,
    /// The factor on the learning rate.
    pub rate_milli: u32,
    /// The pace of the champions.
    pub pace: Pace,
    /// The last remedy since a promotion, and the first generation that can show its effect.
    pub remedy: Option<(Remedy, u32)>,
}

impl Default for Review {
    fn default() -> Self {
        let exploration_milli = UNCHANGED;
        let search_milli = UNCHANGED;
        let rate_milli = UNCHANGED;
        Self {
            plays_from: 0,
            exploration_milli,
            search_milli,
            rate_milli,
            pace: Pace::Steady,
            remedy: None,
        }
    }
}

/// A factor as a program gets it: 1500 is `1.500`.
pub(crate) fn decimal(milli: u32) -> String {
    format!("{}.{:03}", milli / UNCHANGED, milli % UNCHANGED)
}

/// How fast the champions gain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Pace {
    /// Old games are soon worth little, so each position is trained less often.
    Fast,
    /// As the spec says.
    Steady,
    /// Each position is trained more often.
    Stalled,
}

impl Pace {
    /// The factor on the samples of a training, in thousandths.
    #[must_use]
    pub const fn reuse_milli(self) -> u32 {
        match self {
            Self::Fast => 750,
            Self::Steady => UNCHANGED,
            Self::Stalled => 1_250,
        }
    }

    /// Its word.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Fast => "fast",
            Self::Steady => "steady",
            Self::Stalled => "stalled",
        }
    }
}

/// The remedies for a plateau, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Remedy {
    /// The players explore more.
    Explore,
    /// The learning rate is cut.
    CutRate,
    /// The players search more.
    Search,
    /// The Training pauses, and a person decides.
    Ask,
}

impl Remedy {
    /// Its word, and its meaning.
    #[must_use]
    pub const fn words(self) -> [&'static str; 2] {
        match self {
            Self::Explore => ["explore", "the players explore more"],
            Self::CutRate => ["cut_rate", "the learning rate is cut"],
            Self::Search => ["search", "the players search more"],
            Self::Ask => ["ask", "no remedy is left"],
        }
    }
}

/// A figure that shows whether games are as usual.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Signal {
    /// Positions of a game.
    Length,
    /// The share of games that the first player won.
    FirstWins,
    /// The share of games that repeat another one.
    Repeats,
    /// The loss on unseen positions over that on the others.
    Overfit,
}

impl Signal {
    /// Its word, and its meaning.
    #[must_use]
    pub const fn words(self) -> [&'static str; 2] {
        match self {
            Self::Length => ["length", "the length of the games"],
            Self::FirstWins => ["first_wins", "the share of games won by the first player"],
            Self::Repeats => ["repeats", "the share of repeated games"],
            Self::Overfit => ["overfit", "the loss on unseen positions"],
        }
    }
}

/// Something that the planner has found, and reacts to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Finding {
    /// The champions gain at another pace.
    Pace {
        /// The new one.
        pace: Pace,
        /// Their gain.
        elo: i32,
        /// Half the width of its 90 % interval.
        error: i32,
    },
    /// The candidates gain nothing.
    Plateau {
        /// The remedy.
        remedy: Remedy,
        /// The upper end of the 95 % interval of their mean gain.
        elo_upper: i32,
    },
    /// The players explore more.
    Boost {
        /// The new factor.
        milli: u32,
    },
    /// A generation stands out from those before it.
    Drift(Signal),
    /// A node has played shards that others play differently.
    WrongNode {
        /// The node.
        node: NodeId,
        /// The figure by which its shards stood out; `None` if the audit has found it.
        signal: Option<Signal>,
        /// The shards that others have replaced.
        replaced: u32,
    },
    /// The loss of a model is not finite, so it is dropped.
    Diverged {
        /// The model.
        model: u32,
        /// The newest champion that has not diverged.
        champion: u32,
        /// Whether the Training pauses.
        pauses: bool,
    },
    /// The state of a model's trainer is missing.
    NoState {
        /// The model.
        model: u32,
        /// The parent in its place; the same one if no ancestor has a state.
        parent: u32,
    },
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Pace { pace, elo, error } => {
                let factor = decimal(pace.reuse_milli());
                write!(
                    f,
                    "the pace is {} with {elo:+} ± {error} Elo (90 %), so the trainer takes {factor} times the samples",
                    pace.as_str()
                )
            }
            Self::Plateau { remedy, elo_upper } => {
                write!(
                    f,
                    "the last candidates gained at most {elo_upper:+} Elo (95 %), so {}",
                    remedy.words()[1]
                )
            }
            Self::Boost { milli } => {
                write!(f, "the factor on exploration rises to {}", decimal(*milli))
            }
            Self::Diverged { model, champion, pauses } => {
                let next = if *pauses {
                    "the last good generation is"
                } else {
                    "the trainer goes on from"
                };
                write!(f, "g{model} has diverged and is dropped; {next} g{champion}")
            }
            Self::NoState { model, parent } if model == parent => {
                write!(f, "the trainer's state of g{model} is missing, so it goes on without one")
            }
            Self::NoState { model, parent } => {
                write!(
                    f,
                    "the trainer's state of g{model} is missing, so it goes on from g{parent}"
                )
            }
            Self::Drift(signal) => {
                write!(f, "{} differs much from the generations before", signal.words()[1])
            }
            Self::WrongNode { node, signal, replaced } => {
                let sign =
                    signal.map(|it| format!(", seen by {}", it.words()[1])).unwrap_or_default();
                write!(
                    f,
                    "{node} gets other games from the same seeds{sign}; {replaced} were replaced"
                )
            }
        }
    }
}

/// The findings of one step.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Findings {
    /// In order.
    pub all: Vec<Finding>,
    /// Whether the Training pauses because of the last one.
    pub pauses: bool,
}
