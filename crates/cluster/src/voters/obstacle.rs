//! The reasons for which a dead voter is not replaced yet, with their numbers.

use core::fmt;

use ringrift_core::id::{NodeId, ZoneName};
use ringrift_core::time::Span;

/// A reason not to replace a voter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// Automatic replacement is turned off.
    Off,
    /// It failed a short time ago and may come back.
    JustFailed {
        /// For how long gossip has called it failed.
        failed_for: Span,
        /// The time that is needed.
        needed: Span,
    },
    /// It acknowledged an append a short time ago.
    JustHeard {
        /// Time since then.
        silent_for: Span,
        /// The time that is needed.
        needed: Span,
    },
    /// Another change of members is in progress.
    UnderWay,
    /// Too few of the other voters are healthy. A change of members needs a majority without the dead one.
    NoMajority {
        /// Healthy voters.
        well: usize,
        /// Voters that are needed.
        majority: usize,
    },
    /// No learner is alive.
    NoLearner,
    /// Every learner would let more voters fail together than now.
    WorseSpread {
        /// The best learner.
        learner: NodeId,
        /// Its zone. `None` counts as the zone with the most voters.
        zone: Option<ZoneName>,
        /// Voters that could fail together before.
        before: usize,
        /// Voters that could fail together after the replacement.
        after: usize,
    },
    /// The best learner is not close behind yet, or not for long enough.
    LearnerBehind {
        /// Its name.
        learner: NodeId,
        /// Number of entries that it lacks, if known.
        behind: Option<u64>,
        /// For how long it has been close behind.
        warm_for: Span,
        /// The time that is needed.
        needed: Span,
    },
}

impl Obstacle {
    /// The reason in one word, for logs and programs. It stays the same while only numbers change.
    #[must_use]
    pub const fn word(&self) -> &'static str {
        match self {
            Self::Off => "off",
            Self::JustFailed { .. } => "just_failed",
            Self::JustHeard { .. } => "just_heard",
            Self::UnderWay => "under_way",
            Self::NoMajority { .. } => "no_majority",
            Self::NoLearner => "no_learner",
            Self::WorseSpread { .. } => "worse_spread",
            Self::LearnerBehind { .. } => "learner_behind",
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Off => f.write_str(
                "automatic replacement is off; remove the voter so that a learner takes its place",
            ),
            Self::JustFailed { failed_for, needed } => {
                write!(f, "gossip has called it failed for {failed_for}, and waits for {needed}")
            }
            Self::JustHeard { silent_for, needed } => {
                write!(
                    f,
                    "the leader heard from it {silent_for} ago; it must be silent for {needed}"
                )
            }
            Self::UnderWay => f.write_str("another change of members is in progress"),
            Self::NoMajority { well, majority } => {
                write!(f, "{well} other voters are healthy, and {majority} are needed")
            }
            Self::NoLearner => {
                f.write_str("there is no learner to take its place; start another agent")
            }
            Self::WorseSpread { learner, zone, before, after } => {
                write!(f, "with the learner {learner}, ")?;
                match zone {
                    Some(zone) => write!(f, "which is in zone {zone}, ")?,
                    None => {
                        f.write_str("which has no zone and may share one with the most voters, ")?
                    }
                }
                write!(
                    f,
                    "{after} voters could fail together instead of {before}; start an agent in a zone \
                     with fewer voters, or remove this voter to let the learner vote anyway"
                )
            }
            Self::LearnerBehind { learner, behind: None, .. } => {
                write!(f, "the learner {learner} has not replied yet")
            }
            Self::LearnerBehind { learner, behind: Some(behind), warm_for, needed } => write!(
                f,
                "the learner {learner} lacks {behind} entries; it has kept up for {warm_for} of the \
                 required {needed}"
            ),
        }
    }
}
