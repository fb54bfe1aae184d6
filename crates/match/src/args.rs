//! The command line.

use std::ffi::OsString;
use std::io::{self, Read, Write};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Parser, Subcommand};
use ringrift_spec::limits::WARM_PAIRS_MAX;
use ringrift_wire::pair::{PairReport, WARM_REPORT_FIELD};
use serde_json::json;

use crate::misbehave::{self, Misbehaviour};
use crate::pair::{self, WarmEngines};
use crate::spec::{self, SpecError};
use crate::tasks::Tasks;
use crate::{group, gtp, launcher, opening, own};

/// Exit status if the spec of the pair is invalid.
const EXIT_BAD_SPEC: u8 = 2;
/// Exit status when standard input or output failed.
const EXIT_BROKEN_PIPE: u8 = 1;
/// A persistent runner ends if no pair comes for this time. Its engines hold memory that no task has reserved.
const WARM_IDLE_MAX: Duration = Duration::from_secs(2);

/// Plays one pair of games between two engines.
#[derive(Debug, Parser)]
#[command(name = "ringrift-match", version = ringrift_wire::version::text(), about)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Read a pair as JSON from standard input, play it, print the report as one line of JSON.
    Pair,
    /// Play several pairs with the same engines, as a long-lived worker. It exits after a fault,
    /// and when it is idle.
    Pairs,
    /// Play Go between engines that speak GTP. This is a program for `--runner`: see docs/guides/custom-games.md.
    Gtp(gtp::GoRules),
    /// Run the built-in small UCI engine. Its strength depends on the number of nodes in `go nodes`.
    Engine {
        /// Break the protocol on purpose, to test how a runner reacts.
        #[arg(long, hide = true, value_name = "KIND")]
        misbehave: Option<Misbehaviour>,
    },
    /// Run PROGRAM in place of this process, and end when the starting process ends.
    #[command(hide = true)]
    #[command(name = "leash")]
    Launch {
        /// Process id of the starting process.
        #[arg(long)]
        parent: i32,
        /// Highest scheduling priority that the program may have.
        #[arg(long, default_value_t = 0)]
        nice: i32,
        /// Program and arguments.
        #[arg(last = true, required = true)]
        argv: Vec<OsString>,
    },
    /// Kill this process group when standard input closes.
    #[command(hide = true)]
    Guard,
}

impl Args {
    /// Does what the arguments ask for; the value is the exit status of the process.
    pub fn run(self) -> ExitCode {
        match self.command {
            Command::Pair => play_pair(),
            Command::Pairs => exit_status(play_pairs()),
            Command::Gtp(rules) => exit_status(gtp::serve(rules)),
            Command::Engine { misbehave: None } => served(own::serve()),
            Command::Engine { misbehave: Some(kind) } => served(misbehave::serve(kind)),
            Command::Launch { parent, nice, argv } => launcher::launch(parent, nice, &argv),
            Command::Guard => group::guard(),
        }
    }
}

fn play(input: impl Read, warm: &mut Option<WarmEngines>) -> Result<PairReport, SpecError> {
    let spec = spec::read(input)?;
    let first = opening::of(&spec)?;
    let second = spec.of_second_game().as_ref().map(opening::of).transpose()?;
    Ok(pair::play(&spec, [&first, second.as_ref().unwrap_or(&first)], warm))
}

fn play_pair() -> ExitCode {
    let played = play(io::stdin().lock(), &mut None);
    match played {
        Ok(report) => exit_status(
            serde_json::to_string(&report)
                .map_err(io::Error::from)
                .and_then(|line| writeln!(io::stdout(), "{line}")),
        ),
        Err(error) => {
            complain(&error);
            ExitCode::from(EXIT_BAD_SPEC)
        }
    }
}

/// When this process ends, its supervisor kills all that the engines have left, also outside of their process group.
fn play_pairs() -> io::Result<()> {
    let mut tasks = Tasks::of_standard_input();
    let mut warm = None;
    for number in 1..=WARM_PAIRS_MAX {
        let Some(payload) = tasks.next_payload()? else { break };
        let played = play(payload.to_string().as_bytes(), &mut warm);
        let played = played.map(|report| json!({ WARM_REPORT_FIELD: report }));
        tasks.reply(played.map_err(|error| error.to_string()))?;
        if warm.as_ref().is_none_or(|it| number >= it.pairs_max())
            || !tasks.has_more_within(WARM_IDLE_MAX)
        {
            break;
        }
    }
    Ok(())
}

/// Prints the error, if there is one, and returns the exit status.
fn exit_status(outcome: io::Result<()>) -> ExitCode {
    served(outcome.inspect_err(|error| complain(error)))
}

/// If nobody reads an engine's output any more, the engine just ends.
fn served(outcome: io::Result<()>) -> ExitCode {
    outcome.map_or(ExitCode::from(EXIT_BROKEN_PIPE), |()| ExitCode::SUCCESS)
}

fn complain(error: &dyn std::error::Error) {
    // A closed standard error leaves only the exit status, which says enough.
    let _ = writeln!(io::stderr(), "ringrift-match: {error}");
}
