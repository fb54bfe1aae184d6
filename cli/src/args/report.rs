//! Flags of `ringrift report`.

use std::path::PathBuf;

/// Write the page of a run as one file, or one of its plots.
#[derive(Debug, clap::Args)]
pub(crate) struct ReportFlags {
    /// Id of a run or a Training.
    pub(crate) run_id: String,
    /// The file. One that ends with .svg or .png gets a plot [default: RUN_ID.html].
    #[arg(short, long)]
    pub(crate) output: Option<PathBuf>,
    /// The plot: a gauntlet has the first two, a tournament the second, and a Training the last [default: its first].
    #[arg(long, value_parser = ["evidence", "elo", "strength"], requires = "output")]
    pub(crate) plot: Option<String>,
    /// The match-up, from 0 [default: the one that decides].
    #[arg(long)]
    pub(crate) matchup: Option<u16>,
}
