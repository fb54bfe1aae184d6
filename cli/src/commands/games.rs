//! `ringrift games`: all games of a run, as PGN for chess, and as lines of JSON or SGF for other games.

mod cursor;
mod file;

use std::io::{self, IsTerminal as _};
use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_wire::games::GamesPage;
use ringrift_wire::run::RunStatus;

use self::cursor::{GameCursor, Notation};
use self::file::GameFile;
use crate::input::games::GamesWatch;
use crate::output::{self, Failure, watch};

/// Time for finding the detail of a fault.
const FAULT_SEARCH_MAX: Duration = Duration::from_secs(3);
/// Pause between two looks for new games.
const SAVE_PERIOD: Duration = Duration::from_secs(1);

/// Print the games of a gauntlet or a tournament: chess as PGN, other games as JSON.
#[derive(Debug, clap::Args)]
pub(crate) struct GamesFlags {
    /// Id of the run.
    pub(crate) run_id: String,
    /// Print games of Go as an SGF collection.
    #[arg(long)]
    sgf: bool,
    /// Compress the output with gzip, which makes PGN about four times smaller.
    #[arg(long)]
    gzip: bool,
}

/// Prints the games in the order of the ledger.
pub(crate) async fn run(
    client: &Client,
    flags: &GamesFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let GamesFlags { run_id, sgf, gzip } = flags;
    if *gzip && io::stdout().is_terminal() {
        return Err(Failure::usage(format!(
            "redirect the output of --gzip, as in `> {run_id}.pgn.gz`"
        )));
    }
    let notation = match (sgf, json) {
        (true, true) => return Err(Failure::usage("give --sgf or --json, not both".to_owned())),
        (true, false) => Notation::Sgf,
        (false, true) => Notation::Json,
        (false, false) => Notation::Usual,
    };
    let status = client.run(run_id).await?;
    if !status.kind.has_games() {
        return Err(Failure::failed(format!(
            "{run_id} is a Job without games; `ringrift logs {run_id}` prints the output of its tasks"
        )));
    }
    if status.done == 0 {
        output::note(&format!("{run_id} has no games yet"));
    }
    let mut print = |games: &[String]| {
        let text = games.concat();
        output::data(&if *gzip { file::compressed(&text) } else { text.into_bytes() });
        Ok(())
    };
    // Even without games, the output must be a gzip file.
    print(&[])?;
    GameCursor::new(client, run_id, notation).finish(&mut print).await?;
    Ok(ExitCode::SUCCESS)
}

/// Prints the node and the last words of one game that a contestant lost by its fault.
pub(crate) async fn tell_a_fault(client: &Client, status: &RunStatus) {
    let Some(matchup) = status.matchups.iter().position(|it| it.faults_in_words().is_some()) else {
        return;
    };
    let run_id = &status.run_id;
    let first = async {
        let path = format!("/runs/{run_id}/games?matchup={matchup}&faulty=true&limit=1");
        let mut page: GamesPage = client.get(&path).await.ok()?;
        let pair = page.pairs.pop()?;
        let report = cursor::report(client, &pair).await?.rounded();
        let mut games = report["games"].as_array()?.iter();
        let game = games.find(|game| !game["at_fault"].is_null() || !game["fault"].is_null())?;
        Some(format!(
            "a fault in pair {} on {}: {}",
            pair.index,
            pair.node,
            game["detail"].as_str()?
        ))
    };
    if let Ok(Some(first)) = tokio::time::timeout(FAULT_SEARCH_MAX, first).await {
        output::note(&first);
    }
    output::note(&format!("`ringrift games {run_id} --json` has the detail of each fault"));
}

/// The file of `--pgn` or `--sgf`, if there is one.
pub(crate) struct GameRecorder(Option<(GameFile, Notation)>);

impl GameRecorder {
    /// Call it before the run is submitted, so that a wrong path costs no games.
    pub(crate) fn open(GamesWatch { pgn, sgf, detach: _ }: &GamesWatch) -> Result<Self, Failure> {
        let Some(path) = sgf.as_ref().or(pgn.as_ref()) else { return Ok(Self(None)) };
        let file = GameFile::open(path)
            .map_err(|error| Failure::usage(format!("cannot write {}: {error}", path.display())))?;
        Ok(Self(Some((file, if sgf.is_some() { Notation::Sgf } else { Notation::Usual }))))
    }

    /// Appends the games of a run while it is watched, and the last ones afterwards.
    pub(crate) async fn during<T>(
        self,
        client: &Client,
        run_id: &str,
        watching: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let Some((mut file, notation)) = self.0 else { return watching.await };
        let mut cursor = GameCursor::new(client, run_id, notation);
        let mut append = |games: &[String]| {
            file.append(games).map_err(|error| {
                Failure::failed(format!(
                    "cannot write the games: {error}; `ringrift games {run_id}` prints them"
                ))
            })
        };
        let following = async {
            let failure = loop {
                if let Err(failure) = cursor.follow(&mut append).await {
                    break failure;
                }
                tokio::time::sleep(SAVE_PERIOD).await;
            };
            // The verdict is still of use.
            output::note(&format!("{}; trying again when the run has ended", failure.message));
            std::future::pending::<Result<T, Failure>>().await
        };
        let end = tokio::select! {
            end = watching => end?,
            never = following => never?,
        };
        tokio::select! {
            finished = cursor.finish(&mut append) => finished?,
            _interrupted = tokio::signal::ctrl_c() => return Err(Failure {
                message: format!("the file lacks some games; `ringrift games {run_id}` prints all"),
                exit: watch::EXIT_INTERRUPTED,
            }),
        }
        if file.skipped > 0 {
            let games = output::amount(file.skipped, "record");
            output::note(&format!("skipped {games} that the file already has"));
        }
        Ok(end)
    }
}
