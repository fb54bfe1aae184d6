//! The files that a gauntlet or tournament brings to the nodes: its book and its engines.

use std::path::Path;

use clap::Args;
use ringrift_client::Client;
use ringrift_wire::pair::Contestant;
use ringrift_wire::run::Play;

use super::openings::Openings;
use super::program::{ProgramFlags, SpecSource, key_value};
use super::revisions::Exports;
use crate::output::Failure;
use crate::project::Project;

#[derive(Debug, Clone, Args)]
pub(crate) struct GameFiles {
    #[command(flatten)]
    openings: Openings,
    #[command(flatten)]
    program: ProgramFlags,
    /// Build a contestant from a git revision of the uploaded project, such as `old=main`. The others use the working tree.
    /// Can be repeated.
    #[arg(long = "revision", value_name = "CONTESTANT=REVISION", value_parser = key_value, requires = "upload", conflicts_with = "runner")]
    revisions: Vec<(String, String)>,
    /// File of a contestant that may change during the run or differ between nodes, such as one that the engine writes. Can be
    /// repeated.
    #[arg(long, value_name = "FILE")]
    unpinned: Vec<String>,
}

impl GameFiles {
    /// Uploads the files, and writes their digests into a spec. `spec_file` is `None` if the spec was typed.
    pub(crate) async fn apply(
        self,
        client: &Client,
        play: &mut Play,
        mut contestants: Vec<&mut Contestant>,
        spec_file: Option<&Path>,
    ) -> Result<(), Failure> {
        let Self { openings, mut program, revisions, unpinned } = self;
        play.unpinned.extend(unpinned);
        if !revisions.is_empty()
            && let Some(directory) = program.upload.as_deref()
        {
            let project = Project::open(directory)?;
            let setup = program.setup.clone().or_else(|| play.setup.clone());
            let exports = Exports::new(&project, setup, &revisions, &mut contestants);
            let exports =
                exports.map_err(|cause| Failure::usage(format!("--revision: {cause}")))?;
            if let Some(expected) = &mut play.bench {
                exports.add_bench_lines(expected).map_err(Failure::usage)?;
            }
            program.setup = exports.setup_of_all();
            program.upload = Some(exports.upload(client).await?.to_string().into());
        }
        openings.apply(client, play, spec_file).await?;
        program
            .apply(client, play.into(), spec_file.map_or(SpecSource::Typed, SpecSource::File))
            .await
    }
}
