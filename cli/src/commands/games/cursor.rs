//! Reads the games of a run page by page, each once.

use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::any_game::RunnerReport;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::games::{GamesPage, PairGames};
use ringrift_wire::pair::PairReport;
use ringrift_wire::run::RunStatus;
use serde::de::DeserializeOwned;

use crate::output::{self, Failure, watch};
use crate::patience::may_pass;

/// Tries of one request, and the pause between two. Together they outlast an election.
const TRIES_MAX: u32 = 120;
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// The agents' limit for one page.
const PAGE_PAIRS_MAX: u32 = 1_000;

/// How games are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Notation {
    /// PGN for chess, and JSON for other games.
    Usual,
    Json,
    Sgf,
}

pub(super) struct GameCursor {
    client: Client,
    run_id: String,
    notation: Notation,
    /// The next index of each match-up.
    next: Vec<u32>,
    missing: u64,
}

impl GameCursor {
    pub(super) fn new(client: &Client, run_id: &str, notation: Notation) -> Self {
        let client = client.clone();
        let run_id = run_id.to_owned();
        Self { client, run_id, notation, next: Vec::new(), missing: 0 }
    }

    /// Passes on the new games up to the first gap of each match-up. It may be cancelled at any time.
    pub(super) async fn follow(
        &mut self,
        take: &mut impl FnMut(&[String]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        for (matchup, figures) in self.status().await?.matchups.iter().enumerate() {
            self.read(matchup, figures.pairs_used, take).await?;
        }
        Ok(())
    }

    /// Passes on all remaining games.
    pub(super) async fn finish(
        &mut self,
        take: &mut impl FnMut(&[String]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let status = self.status().await?;
        for matchup in 0..status.matchups.len() {
            self.read(matchup, u32::MAX, take).await?;
        }
        if self.missing > 0 {
            output::note(&format!(
                "the games of {} of {} pairs are missing: an older release kept them only as task output, or their blobs are lost",
                self.missing, status.done
            ));
        }
        Ok(())
    }

    async fn status(&mut self) -> Result<RunStatus, Failure> {
        if let Ok(cluster) = self.client.status().await {
            self.client = watch::with_peers(&self.client, &cluster);
        }
        let status: RunStatus = self.get("").await?;
        self.next.resize(status.matchups.len(), 0);
        Ok(status)
    }

    async fn read(
        &mut self,
        matchup: usize,
        end: u32,
        take: &mut impl FnMut(&[String]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        while let Some(from) = self.next.get(matchup).copied().filter(|from| *from < end) {
            let limit = (end - from).min(PAGE_PAIRS_MAX);
            let page: GamesPage =
                self.get(&format!("/games?matchup={matchup}&from={from}&limit={limit}")).await?;
            let mut records = Vec::new();
            let mut missing = 0;
            for pair in &page.pairs {
                match report(&self.client, pair).await {
                    Some(report) => records.extend(self.records(matchup, pair, &report)?),
                    None => missing += 1,
                }
            }
            take(&records)?;
            self.missing += missing;
            self.next[matchup] = page.pairs.last().map_or(from, |pair| pair.index + 1);
            if page.next.is_none() {
                break;
            }
        }
        Ok(())
    }

    async fn get<T: DeserializeOwned>(&self, below_run: &str) -> Result<T, Failure> {
        let path = format!("/runs/{}{below_run}", self.run_id);
        for _ in 1..TRIES_MAX {
            match self.client.get(&path).await {
                Err(error) if may_pass(&error) => tokio::time::sleep(RETRY_PAUSE).await,
                reply => return Ok(reply?),
            }
        }
        Ok(self.client.get(&path).await?)
    }

    /// The two games of a pair, or its line of JSON.
    fn records(
        &self,
        matchup: usize,
        pair: &PairGames,
        report: &ExactJson,
    ) -> Result<Vec<String>, Failure> {
        let paragraph = |game: &str| format!("{}\n\n", game.trim_end());
        match (self.notation, serde_json::from_str::<PairReport>(report.json())) {
            (Notation::Usual, Ok(chess)) => {
                Ok(chess.games.iter().map(|it| paragraph(&it.pgn)).collect())
            }
            (Notation::Sgf, _) => {
                let games = RunnerReport::read(&report.rounded()).ok().and_then(|report| {
                    report.games.iter().map(|game| game.sgf.as_deref().map(paragraph)).collect()
                });
                games.ok_or_else(|| {
                    Failure::failed(format!(
                        "the game runner of {} wrote no SGF for pair {}; leave out --sgf",
                        self.run_id, pair.index
                    ))
                })
            }
            (Notation::Usual | Notation::Json, chess) => {
                let mut fields =
                    chess.map_or_else(|_other| report.fields(), |it| ExactJson::of(&it).fields());
                // Without the item, equal scores of two runs would look like one record.
                fields.insert("work_id".to_owned(), ExactJson::of(&pair.work_id));
                fields.entry("node".to_owned()).or_insert_with(|| ExactJson::of(&pair.node));
                fields.insert("matchup".to_owned(), ExactJson::of(&matchup));
                fields.insert("index".to_owned(), ExactJson::of(&pair.index));
                Ok(vec![format!("{}\n", ExactJson::of(&fields))])
            }
        }
    }
}

/// The stored report, or else the last line of the pair's output, where older releases kept it.
pub(super) async fn report(client: &Client, pair: &PairGames) -> Option<ExactJson> {
    if pair.report.is_some() {
        return pair.report.clone();
    }
    let text = client.get_text(&format!("/work/{}/logs", pair.work_id)).await.ok()?;
    let report: ExactJson = text.lines().rfind(|line| !line.trim().is_empty())?.parse().ok()?;
    report.get("games").map(|_| report)
}
