//! The command line.

use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;

use clap::{Parser, Subcommand};

use crate::misbehave::{self, Misbehaviour};
use crate::{group, gtp, leash, opening, own, pair, spec};

/// Exit status if the spec of the pair is invalid.
const EXIT_BAD_SPEC: u8 = 2;
/// Exit status when standard input or output failed.
const EXIT_BROKEN_PIPE: u8 = 1;

/// Plays one pair of games between two engines.
#[derive(Debug, Parser)]
#[command(name = "ringrift-match", version, about)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Read a pair as JSON from standard input, play it, print the report as one line of JSON.
    Pair,
    /// Play Go between engines that speak GTP. This is a program for `--runner`: see docs/games.md.
    Gtp(gtp::GoRules),
    /// Run the built-in small UCI engine. Its strength depends on the number of nodes in `go nodes`.
    Engine {
        /// Break the protocol on purpose, to test how a runner reacts.
        #[arg(long, hide = true, value_name = "KIND")]
        misbehave: Option<Misbehaviour>,
    },
    /// Run PROGRAM in place of this process, and end when the starting process ends.
    #[command(hide = true)]
    Leash {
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
    #[must_use]
    pub fn run(self) -> ExitCode {
        match self.command {
            Command::Pair => play_pair(),
            Command::Gtp(rules) => gtp::serve(rules).map_or_else(
                |error| {
                    complain(&error);
                    ExitCode::from(EXIT_BROKEN_PIPE)
                },
                |()| ExitCode::SUCCESS,
            ),
            Command::Engine { misbehave: None } => served(own::serve()),
            Command::Engine { misbehave: Some(kind) } => served(misbehave::serve(kind)),
            Command::Leash { parent, nice, argv } => leash::put_on(parent, nice, &argv),
            Command::Guard => group::guard(),
        }
    }
}

fn play_pair() -> ExitCode {
    let read = spec::read(io::stdin().lock());
    let (spec, opening) = match read.and_then(|spec| opening::of(&spec).map(|game| (spec, game))) {
        Ok(read) => read,
        Err(error) => {
            complain(&error);
            return ExitCode::from(EXIT_BAD_SPEC);
        }
    };
    let report = pair::play(&spec, &opening);
    let printed = serde_json::to_string(&report)
        .map_err(io::Error::from)
        .and_then(|line| writeln!(io::stdout(), "{line}"));
    match printed {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            complain(&error);
            ExitCode::from(EXIT_BROKEN_PIPE)
        }
    }
}

/// If nobody reads an engine's output any more, the engine just ends.
fn served(outcome: io::Result<()>) -> ExitCode {
    outcome.map_or(ExitCode::from(EXIT_BROKEN_PIPE), |()| ExitCode::SUCCESS)
}

fn complain(error: &dyn std::error::Error) {
    // A closed standard error leaves only the exit status, which says enough.
    let _ = writeln!(io::stderr(), "ringrift-match: {error}");
}
