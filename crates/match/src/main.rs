//! `ringrift-match`: plays one pair of games, or is an engine itself.

use std::process::ExitCode;

use clap::Parser;
use ringrift_match::args::Args;

fn main() -> ExitCode {
    ringrift_wire::version::set_commit(option_env!("RINGRIFT_COMMIT"));
    Args::parse().run()
}
