//! The figures of a match-up after each of its pairs, for plots.

use alloc::vec::Vec;

pub use ringrift_stats::Forecast;
use ringrift_stats::{Estimate, Pentanomial};

use super::nodes::{self, NodeFigures};
use crate::run::{Run, RunSpec};

/// Points of a course. A plot is about a thousand pixels wide, and each point costs two searches for a root.
const POINTS_MAX: u32 = 200;
/// The last pairs, which give the pace. An earlier wait in the queue does not count then.
const PACE_PAIRS: u32 = 200;

/// The way of a match-up so far, and its probable end.
#[derive(Debug, Clone, PartialEq)]
pub struct Course {
    /// Evenly spaced. The last one has all pairs that count.
    pub points: Vec<CoursePoint>,
    /// `None` unless a test still runs.
    pub forecast: Option<Forecast>,
    /// The time between two of its last pairs, in seconds. `None` before the second one.
    pub pair_seconds: Option<f64>,
    /// The results on each node.
    pub nodes: Vec<NodeFigures>,
}

/// A match-up after some pairs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CoursePoint {
    /// Their number.
    pub pairs: u32,
    /// The log-likelihood ratio; `None` without a test.
    pub llr: Option<f64>,
    /// The difference in Elo, and the lower and upper end of the range that holds at every moment.
    pub elo: [Option<f64>; 3],
}

impl Course {
    /// `None` if the run has no such match-up.
    #[must_use]
    pub fn of(run: &Run, matchup: u16) -> Option<Self> {
        let report = super::figures::matchup(run, matchup)?;
        let (test, pairs_min) = match &run.spec {
            RunSpec::Gauntlet(spec) => (spec.test(matchup.into()), spec.stop.pairs_min),
            RunSpec::Job(_) | RunSpec::Tournament(_) => (None, 0),
        };
        let used = report.pairs_used;
        let counts = Pentanomial::from(report.pentanomial);
        let accepted = run.ledger.pairs.get(usize::from(matchup))?;
        let step = used.div_ceil(POINTS_MAX).max(1);
        let lengths = Vec::from_iter((0..used.div_ceil(step)).rev().map(|back| used - back * step));
        let tallies = run.tallies(matchup.into(), &lengths);
        let points = lengths.into_iter().zip(tallies).map(|(pairs, tally)| CoursePoint {
            pairs,
            llr: test.and_then(|test| test.llr(&tally.pairs)),
            elo: Estimate::live(&tally.pairs)
                .map_or([None; 3], |live| [live.elo, live.lower, live.upper]),
        });
        let is_open = report.decision.is_none() && run.ended.is_none();
        let open = if is_open { test } else { None };
        let least = pairs_min.saturating_sub(used);
        let left = report.pairs_max.saturating_sub(used);
        let time = |index| Some(accepted.get(&index)?.at);
        let times: Vec<_> = (used.saturating_sub(PACE_PAIRS)..used).filter_map(time).collect();
        let span = if times.len() > 1 { times.iter().max().zip(times.iter().min()) } else { None };
        let pair_seconds =
            span.map(|(last, first)| last.since(*first).0 as f64 / 1e3 / (times.len() - 1) as f64);
        Some(Self {
            points: points.collect(),
            nodes: nodes::figures(accepted),
            forecast: open.and_then(|test| test.forecast(&counts, least, left)),
            pair_seconds,
        })
    }
}
