//! `ringrift fastchess`: runs a command line of fastchess or cutechess-cli as a gauntlet or a tournament.

mod configuration;
mod engine;
mod flag;
#[cfg(test)]
mod tests;
mod translate;

use std::process::ExitCode;

use clap::Parser;
use ringrift_client::Client;

use self::translate::Translation;
use super::{gauntlet, tournament};
use crate::output::{self, Failure};

#[derive(Debug, clap::Args)]
pub(crate) struct Fastchess {
    /// Use the defaults of cutechess-cli: logistic Elo for -sprt, and one game in each round.
    #[arg(long)]
    cutechess: bool,
    /// Print the equivalent `ringrift` command instead of running it.
    #[arg(long)]
    dry_run: bool,
    /// The flags of fastchess or cutechess-cli. Flags with two dashes, such as --upload or --run-id, are passed on to
    /// `ringrift gauntlet run` or `ringrift tournament run`.
    #[arg(
        value_name = "ARGS",
        required = true,
        allow_hyphen_values = true,
        trailing_var_arg = true
    )]
    words: Vec<String>,
}

/// The commands that a line can become.
#[derive(Debug, Parser)]
#[command(name = "ringrift", args_override_self = true)]
enum Translated {
    #[command(name = "gauntlet run")]
    Gauntlet(Box<gauntlet::GauntletRun>),
    #[command(name = "tournament run")]
    Tournament(Box<tournament::TournamentRun>),
}

impl Fastchess {
    /// Removes a switch of this command that follows the pasted flags.
    fn take(&mut self, switch: &str) -> bool {
        self.words.extract_if(.., |word| *word == switch).count() > 0
    }
}

pub(crate) async fn run(
    client: &Client,
    mut args: Fastchess,
    json: bool,
) -> Result<ExitCode, Failure> {
    let json = args.take("--json") || json;
    let is_dry = args.take("--dry-run") || args.dry_run;
    let is_cutechess = args.take("--cutechess") || args.cutechess;
    let Translation { command, flags, notes } =
        translate::line(&args.words, is_cutechess).map_err(Failure::usage)?;
    notes.iter().for_each(|note| output::note(note));
    let words = ["ringrift", command].into_iter().chain(flags.iter().map(String::as_str));
    match Translated::try_parse_from(words).unwrap_or_else(|error| error.exit()) {
        _ if is_dry => {
            let line = format!("ringrift {command} {}", engine::quoted(&flags));
            output::print(json, &serde_json::json!({ "command": line }), |_| output::line(&line))
        }
        Translated::Gauntlet(run) => gauntlet::run(client, *run, json).await,
        Translated::Tournament(run) => tournament::run(client, *run, json).await,
    }
}
