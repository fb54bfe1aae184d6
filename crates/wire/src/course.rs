//! The figures of a match-up after each of its pairs.

use ringrift_stats::words::difference;
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// Query of `GET /runs/{run_id}/path`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PathQuery {
    /// The match-up, from 0. If absent, the one that decides the gauntlet.
    #[serde(default)]
    pub matchup: Option<u16>,
}

/// Query of `GET /runs/{run_id}/plot`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct PlotQuery {
    /// `evidence` (the LLR) or `elo`; for a Training `strength`, `score/BASELINE` or the name of a metric. By default the first one that the run has.
    #[serde(default)]
    pub plot: Option<String>,
    /// `svg` or `png`; `svg` if absent.
    #[serde(default)]
    pub format: Option<String>,
    /// The match-up, from 0. If absent, the one that decides the gauntlet.
    #[serde(default)]
    pub matchup: Option<u16>,
}

/// The way of a match-up so far, and its probable end.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct MatchupPath {
    /// The match-up.
    pub matchup: u16,
    /// At most 200, evenly spaced. The last one has all pairs that count.
    pub points: Vec<PathPoint>,
    /// Absent unless a test in normalised Elo still runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outlook: Option<TestOutlook>,
    /// The results on each node, outliers first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub nodes: Vec<NodeResults>,
}

/// All accepted pairs that one node has played in a match-up, from the first contestant's side.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct NodeResults {
    /// The node.
    pub node: String,
    /// Its pairs.
    pub pairs: u32,
    /// Number of pairs by their two games: lost both; lost and drew; level; won and drew; won both.
    pub pentanomial: [u32; 5],
    /// Pairs with a crash, a hang, an illegal move or a time loss.
    pub faulty_pairs: u32,
    /// The lead of the first contestant; null while one has all points.
    pub elo: Option<f64>,
    /// The lower bound of the anytime-valid 95 % confidence interval; null while there is none.
    pub elo_lower: Option<f64>,
    /// Its upper bound.
    pub elo_upper: Option<f64>,
    /// Whether its scores differ from those of the other nodes by more than chance.
    pub unusual_scores: bool,
    /// The same for its share of faulty pairs.
    pub unusual_faults: bool,
}

impl NodeResults {
    /// The Elo difference with its interval, such as `+13.3 (-0.9 to +26.7)`.
    #[must_use]
    pub fn difference(&self) -> Option<String> {
        difference(self.elo, self.elo_lower, self.elo_upper)
    }

    /// The figures in which it differs from the other nodes, if any.
    #[must_use]
    pub const fn outlier(&self) -> Option<&'static str> {
        match (self.unusual_scores, self.unusual_faults) {
            (true, true) => Some("scores and faults"),
            (true, false) => Some("scores"),
            (false, true) => Some("faults"),
            (false, false) => None,
        }
    }
}

/// A match-up after some pairs.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PathPoint {
    /// Their number.
    pub pairs: u32,
    /// The log-likelihood ratio; null without a test.
    pub llr: Option<f64>,
    /// The lead of the first contestant; null while one has all points.
    pub elo: Option<f64>,
    /// The lower bound of the anytime-valid 95 % confidence interval; null while there is none.
    pub elo_lower: Option<f64>,
    /// Its upper end.
    pub elo_upper: Option<f64>,
}

/// The probable end of a test.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TestOutlook {
    /// The probability that the candidate passes it.
    pub pass: f64,
    /// The probability that it reaches `pairs_max` without a decision.
    #[serde(default)]
    pub inconclusive: f64,
    /// The further pairs after which a quarter, half and three quarters of such tests have ended.
    #[schema(value_type = Vec<u32>)]
    pub pairs: [u32; 3],
    /// The time between two of its last pairs; null before the second one.
    pub pair_seconds: Option<f64>,
}
