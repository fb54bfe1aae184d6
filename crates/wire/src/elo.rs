//! The ratings of the cluster. `docs/guides/ratings.md` explains them.

use ringrift_stats::rating::counted::Counted;
use ringrift_stats::rating::{Fit, Rating, Transitivity};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

/// The largest rating that a user may name, up or down. A larger one would cost the other ratings their digits.
pub const ELO_MAX: f64 = 100_000.0;

/// Reply of `GET /elo/sync/status`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloStatus {
    /// The agent whose copy this is.
    pub node_id: String,
    /// Index of the last log entry that it has applied.
    pub applied_index: u64,
    /// All pools by name.
    pub pools: Vec<EloPool>,
}

/// The results of one game under equal conditions.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloPool {
    /// Its name.
    pub pool: String,
    /// The game and its conditions.
    pub conditions: String,
    /// The number of its players.
    pub players: usize,
    /// The number of its games.
    pub games: u64,
    /// When it last got results, in Unix seconds.
    pub updated_at: f64,
}

/// Query of `GET /elo/table`.
#[derive(Debug, Clone, PartialEq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EloTableQuery {
    /// The pool. By default it is the one with the newest results.
    #[serde(default)]
    pub pool: Option<String>,
    /// Lines to skip.
    #[serde(default)]
    pub offset: usize,
    /// The most lines: 1 to 5,000, which is the default.
    #[serde(default)]
    pub limit: Option<u32>,
    /// A player whose rating is fixed. Each error in its group is then measured from this player.
    #[serde(default)]
    pub anchor: Option<String>,
    /// The rating of that player; 0 by default.
    #[serde(default)]
    pub anchor_elo: Option<f64>,
}

/// Query of `GET /elo/sync/db`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EloQuery {
    /// The pool. By default it is the one with the newest results.
    #[serde(default)]
    pub pool: Option<String>,
    /// Lines to skip.
    #[serde(default)]
    pub offset: usize,
    /// The most lines: 1 to 5,000, which is the default.
    #[serde(default)]
    pub limit: Option<u32>,
}

/// Reply of `GET /elo/table`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloTable {
    /// The pool.
    #[serde(flatten)]
    pub pool: EloPool,
    /// One fit for each group of players that games link. The mean of each is 0, unless it has the anchor.
    pub groups: Vec<EloFit>,
}

/// The ratings of players that games link.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloFit {
    /// The strongest first.
    pub ratings: Vec<EloLine>,
    /// The Elo that the first move is worth in single games; null if they do not show it.
    pub advantage: Option<f64>,
    /// The share of single games that equals would draw.
    pub draw_rate: Option<f64>,
    /// Winners and losers of one-sided results. Their true distance may be any larger one.
    pub sweeps: Vec<[String; 2]>,
    /// The test of whether one rating for each player explains all results; null if the games allow none.
    pub transitivity: Option<EloCheck>,
}

/// One player.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloLine {
    /// Its name.
    pub name: String,
    /// Its rating.
    pub elo: f64,
    /// Half the width of the 95 % interval.
    pub error: f64,
    /// The same if each game were the flip of a coin.
    pub coin_error: f64,
    /// Its games.
    pub games: u64,
    /// Its points in them.
    pub points: f64,
    /// The likelihood that it is stronger than the next player.
    pub above_next: Option<f64>,
}

/// Query of `GET /elo/lead`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct EloLeadQuery {
    /// The pool. By default it is the one with the newest results.
    #[serde(default)]
    pub pool: Option<String>,
    /// The name of one player.
    pub player: String,
    /// The name of the other.
    pub over: String,
}

/// Reply of `GET /elo/lead`: the lead of one player over another, from all games of their pool.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloLead {
    /// The rating of the first less that of the second.
    pub elo: f64,
    /// Half the width of the 95 % interval.
    pub error: f64,
    /// The likelihood that the first is stronger. It is too sure if the two were picked by their ratings.
    pub above: f64,
    /// Whether one-sided results leave the lead open. The three figures mean little then.
    pub is_open: bool,
}

/// The test of the ratings.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct EloCheck {
    /// The sum of the squared distances of the results from the ratings, in standard errors.
    pub chi_squared: f64,
    /// Its degrees of freedom.
    pub freedom: usize,
    /// The probability of so large a sum if the ratings are true. Below 0.001 they are not.
    pub p: f64,
    /// The two players whose results are furthest off. The first did better than expected.
    pub surprise: [String; 2],
}

impl EloFit {
    /// Some lines of a fit, with the name of each player.
    pub fn new(fit: &Fit, offset: usize, limit: usize, name: impl Fn(usize) -> String) -> Self {
        let Fit { ratings, advantage, draw_rate, sweeps, transitivity } = fit;
        let line = |&Rating { player, elo, error, coin_error, games, points, above_next }| {
            EloLine { name: name(player), elo, error, coin_error, games, points, above_next }
        };
        let check = |Transitivity { chi_squared, freedom, p, surprise }| EloCheck {
            chi_squared,
            freedom,
            p,
            surprise: surprise.map(&name),
        };
        Self {
            ratings: ratings.iter().skip(offset).take(limit).map(line).collect(),
            advantage: *advantage,
            draw_rate: *draw_rate,
            sweeps: sweeps.iter().take(limit).map(|players| players.map(&name)).collect(),
            transitivity: transitivity.map(check),
        }
    }
}

/// Reply of `GET /elo/sync/db`, and body of `POST /elo/sync/upload`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EloRows {
    /// The pool.
    pub pool: String,
    /// A name for these rows, such as the digest of their file. A pool counts the rows of one source once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// At most 5,000. A page with fewer than were asked for is the last.
    pub rows: Vec<EloRow>,
}

/// The results of two players against each other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct EloRow {
    /// Their names.
    pub players: [String; 2],
    /// From the side of the first: pentanomial counts of pairs (lost twice, lost and drawn, level, won and
    /// drawn, won twice), or three of single games in which it moved first (lost, drawn, won).
    pub counts: Vec<u32>,
}

impl EloRow {
    /// The row of some results.
    #[must_use]
    pub fn new(players: [String; 2], counted: Counted) -> Self {
        let counts = match counted {
            Counted::Games(counts) => counts.into(),
            Counted::Pairs(counts) => counts.into(),
        };
        Self { players, counts }
    }

    /// Its results; `None` unless it has three or five counts.
    #[must_use]
    pub fn counted(&self) -> Option<Counted> {
        let counts = self.counts.as_slice();
        counts
            .try_into()
            .map(Counted::Games)
            .or_else(|_other| counts.try_into().map(Counted::Pairs))
            .ok()
    }
}
