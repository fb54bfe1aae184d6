//! `ringrift tournament run`.

use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_wire::run::{Play, RunSpec, Submit, TournamentSpec, default_queue};
use ringrift_wire::work;

use crate::args::{GamesRun, TournamentRun};
use crate::output::Failure;
use crate::{contestant, games, submit};

pub(crate) async fn run(
    client: &Client,
    args: TournamentRun,
    json: bool,
) -> Result<ExitCode, Failure> {
    let TournamentRun { mut contestants, pairs, run } = args;
    let GamesRun { play: flags, options, run_id, again, queue, folder, resources, detach, pgn } =
        run;
    let pgn = games::create(pgn.as_deref())?;
    contestant::set_options(&options, &mut contestants.iter_mut().collect::<Vec<_>>())?;
    let run_id = run_id.unwrap_or_else(|| submit::fresh_id("tournament"));
    let mut play = Play { cwd: folder.of_typed()?, ..Play::default() };
    flags.put_into(&mut play, &run_id, pairs)?;
    let resources = resources.over(work::Resources::default());
    let spec = RunSpec::Tournament(TournamentSpec { contestants, play, pairs, resources });
    let submit = Submit::new(run_id, queue.unwrap_or_else(default_queue), spec);
    let run_id = submit.run_id.clone();
    let code = submit::send(client, &submit, again, !detach, json).await?;
    if let Some(file) = pgn {
        games::save(client, &run_id, file).await?;
    }
    Ok(code)
}
