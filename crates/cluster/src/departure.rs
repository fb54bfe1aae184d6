//! Decides when an agent leaves for good, and in which order.
//!
//! The vote goes before the blobs. If all agents leave at once, the last voter therefore still accepts the
//! blobs of the others, and its disk ends up with the whole cluster.

use ringrift_core::queue::drain::LEAVES_WITHIN;
use ringrift_core::time::Span;

use crate::voters::Tenure;

/// The reasons that an agent may have to leave.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Lifetime {
    /// Time until `--until`.
    pub time_left: Option<Span>,
    /// Whether the time of `--exit-when-idle` has passed; `None` without that flag.
    pub is_idle: Option<bool>,
    /// Whether an operator or its provider has told it to leave.
    pub is_told: bool,
    /// Whether its provider may do so at any time.
    pub is_spot: bool,
}

/// The ways in which the cluster depends on an agent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Ties {
    /// It is a voter.
    pub votes: bool,
    /// No other agent is alive.
    pub is_alone: bool,
    /// It gets no new work.
    pub is_drained: bool,
    /// It holds claims.
    pub has_work: bool,
}

/// An agent's next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Departure {
    /// It has no reason to leave.
    Stay,
    /// The leader has yet to take its vote.
    AwaitDemotion,
    /// Hand the blobs over, and keep running.
    HandOver,
    /// Hand the blobs over, then refuse new work.
    Drain,
    /// Hand the last blobs over, then exit.
    Exit,
}

impl Lifetime {
    /// The tenure to report to the leader.
    #[must_use]
    pub fn tenure(self) -> Tenure {
        let ends_soon = self.time_left.is_some_and(|left| left <= LEAVES_WITHIN);
        if self.is_told || self.is_idle == Some(true) || ends_soon {
            Tenure::Leaving
        } else if self.time_left.is_some() || self.is_idle.is_some() || self.is_spot {
            Tenure::Temporary
        } else {
            Tenure::Lasting
        }
    }

    /// The next step.
    #[must_use]
    pub fn next_step(self, Ties { votes, is_alone, is_drained, has_work }: Ties) -> Departure {
        // The last voter serves its results until its machine really ends.
        let is_over = self.time_left == Some(Span(0)) && !votes;
        let is_due = self.is_told || self.is_idle == Some(true) || is_over;
        if self.tenure() != Tenure::Leaving {
            Departure::Stay
        } else if votes && !is_alone {
            Departure::AwaitDemotion
        } else if has_work || !is_due {
            Departure::HandOver
        } else if is_drained {
            Departure::Exit
        } else {
            Departure::Drain
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_exits_only_when_the_cluster_does_not_depend_on_it() {
        let free = Ties { is_drained: true, ..Ties::default() };
        let last = Ties { votes: true, is_alone: true, ..free };
        let idle = Lifetime { is_idle: Some(true), ..Lifetime::default() };
        let left =
            |seconds| Lifetime { time_left: Some(Span::seconds(seconds)), ..Lifetime::default() };
        for (lifetime, ties, expected) in [
            (Lifetime::default(), free, Departure::Stay),
            (idle, Ties { votes: true, ..free }, Departure::AwaitDemotion),
            (idle, Ties { has_work: true, ..free }, Departure::HandOver),
            (idle, Ties::default(), Departure::Drain),
            (idle, free, Departure::Exit),
            (idle, last, Departure::Exit),
            (left(91), free, Departure::Stay),
            (left(90), free, Departure::HandOver),
            (left(0), free, Departure::Exit),
            (left(0), last, Departure::HandOver),
        ] {
            assert_eq!(lifetime.next_step(ties), expected, "{lifetime:?} {ties:?}");
        }
    }
}
