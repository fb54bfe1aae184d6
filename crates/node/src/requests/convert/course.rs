//! The course of a match-up, as callers see it.

use ringrift_core::run::report::course::{Course, CoursePoint, Forecast};
use ringrift_core::run::report::nodes::NodeFigures;
use ringrift_wire::course::{MatchupPath, NodeResults, PathPoint, TestOutlook};

fn node_results(
    NodeFigures { node, tally, elo, unusual_scores, unusual_faults }: NodeFigures,
) -> NodeResults {
    let [elo, elo_lower, elo_upper] = elo;
    NodeResults {
        node: node.into(),
        pairs: tally.count(),
        pentanomial: tally.pairs.into(),
        faulty_pairs: tally.faulty_pairs,
        elo,
        elo_lower,
        elo_upper,
        unusual_scores,
        unusual_faults,
    }
}

/// The course of this match-up.
#[must_use]
pub fn matchup_path(
    matchup: u16,
    Course { points, forecast, pair_seconds, nodes }: Course,
) -> MatchupPath {
    let point = |CoursePoint { pairs, llr, elo: [elo, elo_lower, elo_upper] }| PathPoint {
        pairs,
        llr,
        elo,
        elo_lower,
        elo_upper,
    };
    let outlook = forecast.map(|Forecast { pass, inconclusive, pairs }| TestOutlook {
        pass,
        inconclusive,
        pairs,
        pair_seconds,
    });
    let nodes = nodes.into_iter().map(node_results).collect();
    MatchupPath { matchup, points: points.into_iter().map(point).collect(), outlook, nodes }
}
