//! `ringrift optimization`.

mod openbench;
mod view;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::optimization::{
    OptimizationAction, OptimizationList, OptimizationPhase, OptimizationStatus,
    OptimizationSummary, SearchMethod, StartOptimization,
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
/// Looks for the warnings of a new Optimization, and the pause between two. A free node tries the engine within that time.
const FIRST_LOOKS: u32 = 20;
const LOOK_PAUSE: Duration = Duration::from_millis(100);

/// Tune the parameters of an engine by games.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Optimization {
    /// Start an Optimization from a file.
    Start(Box<NewOptimization>),
    /// List the Optimizations.
    Ls,
    /// Show the values so far, and the Elo that each parameter is worth.
    #[command(visible_alias = "get")]
    Show {
        /// The Optimization.
        id: RunId,
        /// Print only the parameters, as OpenBench's lines.
        #[arg(long)]
        openbench: bool,
    },
    /// Correct the ranges of parameters. The present generation is then played again.
    Update {
        /// The Optimization.
        id: RunId,
        /// A new range, such as `Divisor=1..20`. Equal ends fix the parameter.
        #[arg(value_name = "NAME=MIN..MAX", required = true, value_parser = range)]
        ranges: Vec<(String, [f64; 2])>,
    },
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
    /// A file with OpenBench's parameter lines, which are added to the parameters of the spec.
    #[arg(long, value_name = "FILE")]
    pub(crate) parameters: Option<PathBuf>,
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

fn range(text: &str) -> Result<(String, [f64; 2]), String> {
    let read = || {
        let (name, ends) = text.rsplit_once('=')?;
        let (min, max) = ends.split_once("..")?;
        let number = |word: &str| word.parse().ok().filter(|number: &f64| number.is_finite());
        Some((name.to_owned(), [number(min)?, number(max)?]))
    };
    read().ok_or_else(|| format!("{text:?} must be NAME=MIN..MAX, such as Divisor=1..20"))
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
        Optimization::Show { id, openbench } => {
            let show = if openbench { openbench::show } else { view::show };
            return print(json, &client.get(&path(id.as_str())).await?, show);
        }
        Optimization::Update { id, ranges } => {
            (id, OptimizationAction::Update { ranges: ranges.into_iter().collect() })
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
    let NewOptimization { file, parameters, id, wait, expect, program, openings, budget } = new;
    let (mut start, spelling) =
        file::body(&file, |optimization_id, queue, budget, spec| match spec {
            RunSpec::Optimization(spec) => {
                Some(StartOptimization { optimization_id, queue, budget, spec: *spec })
            }
            _ => None,
        })?;
    start.optimization_id = id.map_or(start.optimization_id, String::from);
    if let Some(path) = parameters {
        let mut parameters = openbench::read(&path)?;
        if start.spec.method == Some(SearchMethod::Cmaes) {
            parameters.iter_mut().for_each(|parameter| parameter.rate = None);
        }
        start.spec.parameters.extend(parameters);
    }
    start.budget = budget.over(start.budget);
    openings.apply(client, &mut start.spec.play, Some(&file)).await?;
    program.apply(client, (&mut start.spec.play).into(), SpecSource::File(&file)).await?;
    let started: OptimizationSummary =
        client.post("/optimizations", &start).await.map_err(|it| file::respelled(it, &spelling))?;
    note_if_kept(client, &started.optimization_id, start.budget).await;
    if !wait {
        if start.spec.play.runner.is_none() {
            warn_at_start(client, &started.optimization_id).await;
        }
        return print(json, &started, view::summary);
    }
    let id = started.optimization_id;
    output::note(&format!(
        "{id} continues if you stop watching; `ringrift optimization show {id}` has its values"
    ));
    watch(client, &id, expect, json).await
}

/// Prints what the trial of a chess engine has found. The Optimization is accepted, whatever the replies are.
async fn warn_at_start(client: &Client, id: &str) {
    for look in 1..=FIRST_LOOKS {
        let Ok(status) = client.get::<OptimizationStatus>(&path(id)).await else { return };
        let has_played = status.summary.pairs > 0 || status.run.is_some_and(|run| run.done > 0);
        if has_played || status.why.is_some() || look == FIRST_LOOKS {
            return status.warnings.iter().chain(&status.why).for_each(|text| output::note(text));
        }
        tokio::time::sleep(LOOK_PAUSE).await;
    }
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
