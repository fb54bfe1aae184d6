//! `ringrift tournament run`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::pair::Contestant;
use ringrift_wire::run::{Play, RunSpec, Submit, TournamentSpec, default_queue};
use ringrift_wire::work;

use super::{games, submit};
use crate::input::games::GamesRun;
use crate::input::{contestant, openings};
use crate::output::Failure;

/// Let several contestants play against each other.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Tournament {
    /// Submit a tournament, watch it, and print its table.
    Run(Box<TournamentRun>),
}

/// Submit a tournament, watch it, and print its table.
#[derive(Debug, clap::Args)]
pub(crate) struct TournamentRun {
    /// A contestant, as `NAME=COMMAND@nodes=N` (or `@depth=N`, `@movetime=MS`, or a clock in seconds
    /// `@tc=10+0.1`). Repeat the flag for each. A single one plays itself, each game from another opening.
    #[arg(long = "contestant", required = true, value_parser = contestant::parse)]
    pub(crate) contestants: Vec<Contestant>,
    /// Pairs of games between any two of them.
    #[arg(long, default_value_t = 20)]
    pub(crate) pairs: u32,
    /// Play only the first contestant against each of the others.
    #[arg(long)]
    pub(crate) gauntlet: bool,
    #[command(flatten)]
    pub(crate) run: GamesRun,
}

pub(crate) async fn run(
    client: &Client,
    args: TournamentRun,
    json: bool,
) -> Result<ExitCode, Failure> {
    let TournamentRun { mut contestants, pairs, gauntlet, run } = args;
    let GamesRun {
        play: flags,
        options,
        run_id,
        again,
        awaited,
        queue,
        files,
        resources,
        budget,
        watch,
    } = run;
    let recorder = games::GameRecorder::open(&watch)?;
    contestant::set_options(&options, &mut contestants.iter_mut().collect::<Vec<_>>())?;
    let run_id = run_id.unwrap_or_else(|| submit::fresh_id("tournament"));
    let mut play = Play::default();
    flags.put_into(&mut play)?;
    files.apply(client, &mut play, contestants.iter_mut().collect(), None).await?;
    let of_pair = if contestants.len() == 1 { 2 } else { 1 };
    let needed = pairs.saturating_mul(of_pair);
    if let Some(count) = openings::fewer_than(needed, &play) {
        return Err(Failure::usage(format!(
            "{pairs} pairs need {needed} different openings, but the book has {count}; use --pairs {} or a larger book",
            count / of_pair
        )));
    }
    let resources = resources.over(work::Resources::default());
    let spec =
        RunSpec::Tournament(TournamentSpec { contestants, play, pairs, gauntlet, resources });
    let submit = Submit {
        after: awaited.after,
        budget: budget.over(None),
        ..Submit::new(run_id, queue.unwrap_or_else(default_queue), spec)
    };
    let submitted = submit::register(client, &submit, again).await?;
    let watching = submit::report(client, &submit, &submitted, !watch.detach, json);
    recorder.during(client, &submit.run_id, watching).await
}
