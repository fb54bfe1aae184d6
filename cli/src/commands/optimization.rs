//! `ringrift optimization`.

mod view;

use std::path::PathBuf;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::optimization::{
    OptimizationAction, OptimizationList, OptimizationPhase, OptimizationStatus,
    OptimizationSummary, StartOptimization,
};
use ringrift_wire::run::RunSpec;
use ringrift_wire::run::Verdict;

use super::wait;
use crate::input::budget::{BudgetFlags, note_if_kept};
use crate::input::file;
use crate::input::openings::Openings;
use crate::input::program::{ProgramFlags, SpecSource};
use crate::input::values::verdicts;
use crate::output::follow::follow;
use crate::output::{self, Failure, print};

/// Lines that a watcher prints during the search.
const PROGRESS_LINES: u64 = 10;

/// Tune the parameters of an engine by games.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Optimization {
    /// Start an Optimization from a file.
    Start(Box<NewOptimization>),
    /// List the Optimizations.
    Ls,
    /// Show the values so far, and the Elo that each parameter is worth.
    #[command(visible_alias = "get")]
    Show(Named),
    /// Print the progress until the last values have a verdict, and then the values.
    Watch {
        /// The Optimization.
        id: RunId,
        /// Exit with status 5 if the verdict differs.
        #[arg(long, value_parser = verdicts())]
        expect: Option<Verdict>,
    },
    /// Pause an Optimization: no new pairs start, and running pairs continue.
    #[command(visible_alias = "suspend")]
    Pause(Named),
    /// Resume an Optimization and retry a failed run immediately.
    Resume(Named),
    /// Delete an Optimization that is paused or complete, with its values.
    #[command(visible_alias = "delete")]
    Forget(Named),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Named {
    /// The Optimization.
    pub(crate) id: RunId,
}

/// Start an Optimization from a file.
#[derive(Debug, clap::Args)]
pub(crate) struct NewOptimization {
    /// YAML or JSON file with the body of `POST /optimizations`. `-` reads standard input.
    #[arg(short, long)]
    pub(crate) file: PathBuf,
    /// Its id, instead of that in the file.
    #[arg(long)]
    pub(crate) id: Option<RunId>,
    /// Watch it until it is complete.
    #[arg(long)]
    pub(crate) wait: bool,
    /// Exit with status 5 if the verdict differs.
    #[arg(long, value_parser = verdicts(), requires = "wait")]
    pub(crate) expect: Option<Verdict>,
    #[command(flatten)]
    pub(crate) program: ProgramFlags,
    #[command(flatten)]
    pub(crate) openings: Openings,
    #[command(flatten)]
    pub(crate) budget: BudgetFlags,
}

fn path(id: &str) -> String {
    format!("/optimizations/{id}")
}

pub(crate) async fn run(
    client: &Client,
    command: Optimization,
    json: bool,
) -> Result<ExitCode, Failure> {
    let (id, action) = match command {
        Optimization::Start(new) => return start(client, *new, json).await,
        Optimization::Ls => return print(json, &client.get("/optimizations").await?, view::list),
        Optimization::Show(it) => {
            return print(json, &client.get(&path(it.id.as_str())).await?, view::show);
        }
        Optimization::Watch { id, expect } => {
            return watch(client, id.as_str(), expect, json).await;
        }
        Optimization::Forget(it) => return forget(client, it.id.as_str(), json).await,
        Optimization::Pause(it) => (it.id, OptimizationAction::Pause {}),
        Optimization::Resume(it) => (it.id, OptimizationAction::Resume {}),
    };
    print(
        json,
        &client.post(&format!("{}/orders", path(id.as_str())), &action).await?,
        view::summary,
    )
}

async fn start(client: &Client, new: NewOptimization, json: bool) -> Result<ExitCode, Failure> {
    let NewOptimization { file, id, wait, expect, program, openings, budget } = new;
    let (mut start, spelling) =
        file::body(&file, |optimization_id, queue, budget, spec| match spec {
            RunSpec::Optimization(spec) => {
                Some(StartOptimization { optimization_id, queue, budget, spec: *spec })
            }
            _ => None,
        })?;
    start.optimization_id = id.map_or(start.optimization_id, String::from);
    start.budget = budget.over(start.budget);
    openings.apply(client, &mut start.spec.play, Some(&file)).await?;
    program.apply(client, (&mut start.spec.play).into(), SpecSource::File(&file)).await?;
    let started: OptimizationSummary =
        client.post("/optimizations", &start).await.map_err(|it| file::respelled(it, &spelling))?;
    note_if_kept(client, &started.optimization_id, start.budget).await;
    if !wait {
        return print(json, &started, view::summary);
    }
    let id = started.optimization_id;
    output::note(&format!(
        "{id} continues if you stop watching; `ringrift optimization show {id}` has its values"
    ));
    watch(client, &id, expect, json).await
}

async fn watch(
    client: &Client,
    id: &str,
    expect: Option<Verdict>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let mut printed = None;
    let ended = follow(client, path(id), view::concerns, |status: OptimizationStatus| {
        let OptimizationSummary { phase, pairs, pairs_max, .. } = &status.summary;
        if *phase == OptimizationPhase::Complete {
            return Some(status);
        }
        let part = PROGRESS_LINES * u64::from(*pairs) / u64::from(*pairs_max).max(1);
        if printed.replace(part) != Some(part) && !json {
            view::progress(&status);
        }
        None
    });
    let ended = ended.await?;
    let exit = print(json, &ended, view::show)?;
    Ok(ended
        .summary
        .confirmation
        .and_then(|it| wait::other_verdict(&it.verdict, expect))
        .unwrap_or(exit))
}

async fn forget(client: &Client, id: &str, json: bool) -> Result<ExitCode, Failure> {
    let _is_known: OptimizationStatus = client.get(&path(id)).await?;
    if !output::agrees(&format!("delete the values of {id}?")) {
        return Err(Failure::failed(format!("{id} stays")));
    }
    let rest: OptimizationList = client.delete(&path(id), &()).await?;
    print(json, &rest, |_| output::line(&format!("{id} is deleted")))
}
