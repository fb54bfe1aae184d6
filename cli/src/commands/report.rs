//! `ringrift report`.

use std::ffi::OsStr;
use std::path::PathBuf;
use std::process::ExitCode;

use ringrift_client::Client;

use crate::output::{self, Failure};

/// Write the page of a run as one file, or one of its plots.
#[derive(Debug, clap::Args)]
pub(crate) struct ReportFlags {
    /// Id of a run or a Training.
    pub(crate) run_id: String,
    /// Output file. A name that ends with .svg or .png gets a plot [default: RUN_ID.html].
    #[arg(short, long)]
    pub(crate) output: Option<PathBuf>,
    /// The plot: `evidence` (LLR) for a gauntlet, `elo` for a gauntlet or tournament, `strength`,
    /// `score/BASELINE` or the name of a metric for a Training [default: the first that applies].
    #[arg(long, requires = "output")]
    pub(crate) plot: Option<String>,
    /// The match-up, from 0 [default: the one that decides].
    #[arg(long)]
    pub(crate) matchup: Option<u16>,
}

pub(crate) async fn run(
    client: &Client,
    ReportFlags { run_id, output, plot, matchup }: &ReportFlags,
) -> Result<ExitCode, Failure> {
    let file = output.clone().unwrap_or_else(|| format!("{run_id}.html").into());
    let ending = file.extension().and_then(OsStr::to_str).map(str::to_lowercase);
    let mut route = match (ending.as_deref(), plot) {
        (Some(format @ ("svg" | "png")), _) => format!("/runs/{run_id}/plot?format={format}"),
        (Some("html" | "htm"), None) => format!("/runs/{run_id}/report?"),
        _ => {
            let file = file.display();
            return Err(Failure::usage(format!(
                "{file} must end with .svg or .png for a plot, or with .html for the page"
            )));
        }
    };
    if let Some(name) = plot {
        route += "&plot=";
        route.extend(name.bytes().map(|byte| format!("%{byte:02X}")));
    }
    route.extend(matchup.map(|number| format!("&matchup={number}")));
    let mut bytes = Vec::new();
    client.download(&route, |piece| std::io::Write::write_all(&mut bytes, piece)).await?;
    output::file(&file, &bytes)
}
