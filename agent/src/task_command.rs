//! `ringrift checkpoint` on nodes without the CLI, where tasks find a link of that name to the agent.

use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use clap::{Parser, Subcommand};
use ringrift_wire::artifact::CheckpointOutcome;

/// The commands that tasks have on a node with only the agent. Install the CLI there for the others.
#[derive(Debug, Parser)]
#[command(name = "ringrift", version = ringrift_wire::version::text())]
struct TaskArgs {
    /// Print JSON instead of text
    #[arg(long, global = true)]
    json: bool,
    #[command(subcommand)]
    command: TaskCommand,
}

#[derive(Debug, Subcommand)]
enum TaskCommand {
    /// Store this task's checkpoint directory for its next attempt
    Checkpoint,
}

/// Whether the program was started through that link.
#[must_use]
pub fn is_meant() -> bool {
    std::env::args_os().next().is_some_and(|program| Path::new(&program).ends_with("ringrift"))
}

/// Carries the command out.
pub fn main() -> ExitCode {
    let TaskArgs { json, command: TaskCommand::Checkpoint } = TaskArgs::parse();
    let outcome = ringrift_client::checkpoint::request();
    if json {
        let _closed =
            writeln!(std::io::stdout(), "{}", ringrift_wire::exact::ExactJson::of(&outcome));
    }
    if !matches!(
        outcome,
        CheckpointOutcome::Stored { warning: None, .. } | CheckpointOutcome::Ignored
    ) {
        let _closed = writeln!(std::io::stderr(), "ringrift: {outcome}");
    }
    u8::from(matches!(outcome, CheckpointOutcome::Failed { .. })).into()
}
