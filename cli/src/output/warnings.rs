//! The game runner's warnings about engines, such as an ignored limit.

use std::collections::BTreeSet;

use ringrift_client::Client;
use ringrift_core::limits::CONTESTANTS_MAX;
use ringrift_wire::games::GamesPage;
use ringrift_wire::pair::PairReport;
use ringrift_wire::run::RunStatus;

/// Reads the first pair of each match-up as soon as there is one.
#[derive(Default)]
pub(super) struct EngineWarnings {
    read: BTreeSet<usize>,
    told: BTreeSet<String>,
}

impl EngineWarnings {
    /// The warnings that are new.
    pub(super) async fn look(&mut self, client: &Client, status: &RunStatus) -> Vec<String> {
        let mut new = Vec::new();
        // In a round robin, the first match-ups have all contestants.
        for (matchup, figures) in status.matchups.iter().enumerate().take(CONTESTANTS_MAX) {
            if figures.pairs_done > 0 && self.read.insert(matchup) {
                new.extend(
                    of_first_pair(client, &status.run_id, matchup).await.unwrap_or_default(),
                );
            }
        }
        new.retain(|text: &String| self.told.insert(text.clone()));
        new
    }
}

async fn of_first_pair(client: &Client, run_id: &str, matchup: usize) -> Option<Vec<String>> {
    let path = format!("/runs/{run_id}/games?matchup={matchup}&limit=1");
    let mut page: GamesPage = client.get(&path).await.ok()?;
    let report: PairReport = serde_json::from_str(page.pairs.pop()?.report?.json()).ok()?;
    Some(report.warnings)
}
