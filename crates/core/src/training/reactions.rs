//! The reactions of a Training to its own results: their settings, and what they have changed.
//!
//! Example: six candidates in a row gain nothing. The review of generation 20 finds a plateau, and lets the players explore 1.5
//! times as much. If six more gain nothing, the next review cuts the learning rate. [`crate::plan::training`] has the rules.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use serde::{Deserialize, Serialize};

use crate::check::{Checked, refuse_if, within};
use crate::id::NodeId;

/// Generations that a rule may look back on.
const GENERATIONS_MAX: u32 = 100;
/// No difference between two models is larger.
const ELO_MAX: u32 = 10_000;
/// More rollbacks in a day would be a fault of the gate.
const ROLLBACKS_PER_DAY_MAX: u32 = 10;
/// A factor that changes nothing.
pub(crate) const UNCHANGED: u32 = 1_000;

/// The reactions that a spec switches on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reactions {
    /// Trains more or less on each position, by the gain of the champions.
    pub pace: Option<PaceRule>,
    /// Tries one remedy after the other when the candidates gain nothing.
    pub plateau: Option<PlateauRule>,
    /// Whether it looks for generations and nodes whose games stand out.
    pub quality: bool,
    /// Rolls back when a champion loses to an older one.
    pub rollback: Option<RollbackRule>,
    /// The shards in a million that another node plays again.
    pub audit_ppm: u32,
}

/// The classes of [`Pace`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PaceRule {
    /// The gain is that of so many generations.
    pub generations: u32,
    /// Below this gain the Training has stalled.
    pub elo_slow: u32,
    /// Above this one it is fast.
    pub elo_fast: u32,
}

/// The meaning of a plateau.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlateauRule {
    /// At least so many candidates in a row were not promoted.
    pub candidates: u32,
    /// The 95 % interval of their mean gain ends below this.
    pub elo_max: u32,
}

/// The conditions for a rollback.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RollbackRule {
    /// In two meetings, the 95 % interval shows a loss of more than this.
    pub elo_drop: u32,
    /// The most rollbacks in 24 hours.
    pub per_day_max: u32,
}

impl Reactions {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether each verdict is followed by a review.
    pub(crate) const fn has_reviews(&self) -> bool {
        self.pace.is_some() || self.plateau.is_some() || self.quality || self.rollback.is_some()
    }

    pub(super) fn validate(&self, has_ratings: bool) -> Checked {
        let Self { pace, plateau, quality: _, rollback, audit_ppm } = *self;
        if let Some(PaceRule { generations, elo_slow, elo_fast }) = pace {
            within("react.pace.generations", generations, 1..=GENERATIONS_MAX)?;
            within("react.pace.elo_slow", elo_slow, 1..=ELO_MAX)?;
            within("react.pace.elo_fast", elo_fast, elo_slow..=ELO_MAX)?;
        }
        if let Some(PlateauRule { candidates, elo_max }) = plateau {
            within("react.plateau.candidates", candidates, 1..=GENERATIONS_MAX)?;
            within("react.plateau.elo_max", elo_max, 0..=ELO_MAX)?;
        }
        if let Some(RollbackRule { elo_drop, per_day_max }) = rollback {
            within("react.rollback.elo_drop", elo_drop, 0..=ELO_MAX)?;
            within("react.rollback.per_day_max", per_day_max, 1..=ROLLBACKS_PER_DAY_MAX)?;
        }
        refuse_if(!has_ratings && (pace.is_some() || rollback.is_some()), "rating.back", || {
            "must not be empty, since react.pace and react.rollback rest on those games".into()
        })?;
        within("react.audit_ppm", audit_ppm, 0..=1_000_000)
    }
}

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
        let (exploration_milli, search_milli, rate_milli) = (UNCHANGED, UNCHANGED, UNCHANGED);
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
