//! The stored games of a run, and the request for more of them.

use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use crate::exact::ExactJson;

/// Query of `GET /runs/{run_id}/games`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct GamesQuery {
    /// The match-up, from 0.
    #[serde(default)]
    pub matchup: u16,
    /// The index of the first pair.
    #[serde(default)]
    pub from: u32,
    /// Largest number of pairs in the reply; 1 to 1,000, which is the default. A page also ends after 4 MiB.
    #[serde(default)]
    pub limit: Option<u32>,
    /// Whether to leave out the pairs without a crash, a hang, an illegal move or a time loss.
    #[serde(default)]
    pub faulty: bool,
}

/// Reply of `GET /runs/{run_id}/games`: accepted pairs of one match-up in index order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct GamesPage {
    /// The pairs. While the run is active, a gap between their indexes may still be filled.
    pub pairs: Vec<PairGames>,
    /// The `from` of the next page; absent on the last page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<u32>,
}

/// The games of one pair.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct PairGames {
    /// Index of the pair.
    pub index: u32,
    /// The work item that reported it.
    pub work_id: String,
    /// The node that played it.
    pub node: String,
    /// The game runner's report. Absent if an older release accepted the pair, or if its blob is lost; it may still be the last
    /// line of the item's log.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Object>)]
    pub report: Option<ExactJson>,
}

/// Body of `POST /runs/{run_id}/extend`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExtendRun {
    /// The new limit of each match-up, with the pairs that were played already.
    pub pairs_max: u32,
    /// The program that must learn how the run ends, as in `POST /runs`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<String>,
}
