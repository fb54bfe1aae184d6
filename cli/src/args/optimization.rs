//! The flags of `ringrift optimization`.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use ringrift_core::id::RunId;
use ringrift_wire::run::Verdict;

use super::verdicts;
use crate::folder::Folder;

/// Tune the parameters of an engine by games.
#[derive(Debug, Subcommand)]
pub(crate) enum Optimization {
    /// Start an Optimization from a file.
    Start(NewOptimization),
    /// List the Optimizations.
    Ls,
    /// Show the values so far, and the Elo that each parameter is worth.
    Show(Named),
    /// Print the progress until the last values have a verdict, and then the values.
    Watch {
        /// The Optimization.
        id: RunId,
        /// Exit with status 5 if the verdict is another one.
        #[arg(long, value_parser = verdicts())]
        expect: Option<Verdict>,
    },
    /// Begin no further pair. Those that run go on.
    Pause(Named),
    /// Go on, and try a failed run again at once.
    Resume(Named),
    /// Forget an Optimization that is paused or complete, with its values.
    Forget(Named),
}

#[derive(Debug, Args)]
pub(crate) struct Named {
    /// The Optimization.
    pub(crate) id: RunId,
}

/// Start an Optimization from a file.
#[derive(Debug, Args)]
pub(crate) struct NewOptimization {
    /// YAML or JSON file with the body of `POST /optimizations`. `-` reads standard input.
    #[arg(short, long)]
    pub(crate) file: PathBuf,
    /// Its id, instead of that in the file.
    #[arg(long)]
    pub(crate) id: Option<RunId>,
    /// Watch it until it is complete.
    #[arg(long)]
    pub(crate) wait: bool,
    /// Exit with status 5 if the verdict is another one.
    #[arg(long, value_parser = verdicts(), requires = "wait")]
    pub(crate) expect: Option<Verdict>,
    #[command(flatten)]
    pub(crate) folder: Folder,
}
