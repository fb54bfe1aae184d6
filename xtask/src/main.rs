//! RingRift's chores: `cargo xtask help`.

mod chart;
mod crds;
mod tidy;

use std::process::ExitCode;

use clap::{Parser, Subcommand};
// With it, `cargo xtask` reuses the dependencies that the tests have compiled.
use ringrift_features as _;

#[derive(Parser)]
#[command(about = "RingRift's chores: generated files, and the rules of the house as code.")]
struct Arguments {
    #[command(subcommand)]
    chore: Chore,
}

#[derive(Subcommand)]
enum Chore {
    /// Check the rules of the house that no other tool checks; CONTRIBUTING.md gives the reasons.
    Tidy,
    /// Write the YAML of the custom resources from their Rust types, and the README of the chart from its values.
    Crds {
        /// Write nothing; fail when a file would change.
        #[arg(long)]
        check: bool,
    },
}

#[expect(clippy::print_stderr, reason = "a chore speaks to the person who called it")]
fn main() -> ExitCode {
    let outcome = match Arguments::parse().chore {
        Chore::Tidy => tidy::run(),
        Chore::Crds { check } => crds::run(check).and_then(|()| chart::run(check)),
    };
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("xtask: {error}");
            ExitCode::FAILURE
        }
    }
}
