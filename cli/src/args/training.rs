//! The flags of `ringrift training`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use ringrift_core::id::RunId;

use crate::folder::Folder;

/// Improve a model in a loop of play, training and judging.
#[derive(Debug, Subcommand)]
pub(crate) enum Training {
    /// Start a Training from a file.
    Start(NewTraining),
    /// List the Trainings.
    Ls,
    /// Show the newest generations, the runs that are active, and the reasons for which steps wait.
    Show {
        /// The Training.
        id: RunId,
        /// The number of generations to show.
        #[arg(long, value_name = "COUNT", default_value_t = 20)]
        last: usize,
    },
    /// Print a line for each generation until the Training is complete.
    Watch {
        /// The Training.
        id: RunId,
    },
    /// Print the digest of the champion, or of another model.
    Model {
        /// The Training.
        id: RunId,
        /// The model, such as `g12`.
        #[arg(value_parser = generation)]
        model: Option<u32>,
        /// Print the shards that it was trained on instead: digest, generation, index, player.
        #[arg(long)]
        shards: bool,
    },
    /// List all champions, with the time and the cause.
    History {
        /// The Training.
        id: RunId,
    },
    /// Begin no further task. Those that run go on.
    Pause {
        /// The Training.
        id: RunId,
    },
    /// Go on, and try failed runs again at once.
    Resume {
        /// The Training.
        id: RunId,
        /// The new number of the last generation.
        #[arg(long, value_name = "COUNT")]
        generations: Option<u32>,
    },
    /// Make a model the champion without a verdict.
    Promote {
        /// The Training.
        id: RunId,
        /// The model, such as `g12`.
        #[arg(value_parser = generation)]
        model: u32,
        /// The reason, for the history.
        #[arg(long)]
        reason: String,
    },
    /// Make an older model the champion, and take all newer games out of the window.
    Rollback {
        /// The Training.
        id: RunId,
        /// The model, such as `g12` [default: the champion before this one].
        #[arg(value_parser = generation)]
        model: Option<u32>,
        /// The reason, for the history.
        #[arg(long)]
        reason: String,
    },
    /// End the test of a candidate that cannot play. The trainer goes on from the champion.
    Drop {
        /// The Training.
        id: RunId,
        /// The candidate, such as `g13`.
        #[arg(value_parser = generation)]
        model: u32,
    },
    /// Play the shards of a generation again, and compare their digests. The exit status is 4 if one differs.
    Replay {
        /// The Training.
        id: RunId,
        /// The generation, such as `g12`.
        #[arg(value_parser = generation)]
        generation: u32,
    },
    /// Let the champions play that two Trainings had at the same cost.
    Compare {
        /// The Training whose gate sets the rules.
        first: RunId,
        /// The other one.
        second: RunId,
        /// The measure of the cost.
        #[arg(long, value_enum, default_value = "games")]
        at: Cost,
        /// The number of pairs.
        #[arg(long, default_value_t = 500)]
        pairs: u32,
    },
    /// Forget a Training that is paused or complete. Its models and games are deleted, unless they have a name.
    Forget {
        /// The Training.
        id: RunId,
    },
}

/// The measure of a Training's cost.
#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum Cost {
    /// The time of all tasks of play and training.
    Seconds,
    /// The games of self-play.
    Games,
}

/// Start a Training from a file.
#[derive(Debug, Args)]
pub(crate) struct NewTraining {
    /// YAML or JSON file with a resource `Training`, or the body of `POST /trainings`. `-` reads standard input.
    #[arg(short, long)]
    pub(crate) file: PathBuf,
    /// Its id, instead of that in the file.
    #[arg(long)]
    pub(crate) id: Option<RunId>,
    /// Its seed, instead of that in the file.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
    /// Its last generation, instead of that in the file.
    #[arg(long, value_name = "COUNT")]
    pub(crate) generations: Option<u32>,
    /// Watch it until it is complete.
    #[arg(long)]
    pub(crate) wait: bool,
    #[command(flatten)]
    pub(crate) folder: Folder,
}

fn generation(text: &str) -> Result<u32, String> {
    text.strip_prefix('g')
        .unwrap_or(text)
        .parse()
        .map_err(|_error| "it must be a generation, such as g12".to_owned())
}
