//! `--after`: the runs that must end before a new one begins.

use clap::Args;
use ringrift_client::Client;
use ringrift_wire::run::{IF_PROMOTED, RunKind};

use crate::output;

/// The runs to wait for.
#[derive(Debug, Clone, Args)]
pub(crate) struct After {
    /// Start when the given run has ended. If it fails, this one fails too. Any verdict of a gauntlet will do, unless you
    /// write `RUN=promote`. Repeat the flag for more runs.
    #[arg(long, value_name = "RUN")]
    pub(crate) after: Vec<String>,
}

/// Names the gauntlets that release a run even if they reject their candidate.
pub(crate) async fn note_any_verdict(client: &Client, run_id: &str, after: &[String]) {
    for awaited in after.iter().filter(|word| !word.ends_with(IF_PROMOTED)) {
        if client.run(awaited).await.is_ok_and(|status| status.kind == RunKind::Gauntlet) {
            output::note(&format!(
                "{run_id} begins after any verdict of {awaited}, also a rejection; to require a promotion, write --after {awaited}{IF_PROMOTED}"
            ));
        }
    }
}
