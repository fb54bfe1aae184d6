//! The binary: parse, hand over, exit code.

use std::process::ExitCode;

use clap::Parser as _;
use ringrift_controller::args::Arguments;
use ringrift_controller::run;

// Each further thread would keep the memory of the largest object that it has read.
#[tokio::main(flavor = "current_thread")]
#[expect(
    clippy::print_stderr,
    reason = "what ends the program is told to the person who started it"
)]
async fn main() -> ExitCode {
    ringrift_wire::version::set_commit(option_env!("RINGRIFT_COMMIT"));
    match run::execute(Arguments::parse()).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("ringrift-controller: {error}");
            ExitCode::FAILURE
        }
    }
}
