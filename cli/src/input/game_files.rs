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
        let project = program.upload.as_deref().filter(|_| !revisions.is_empty());
        let exports = project.map(|it| Exports::new(it, &revisions, &mut contestants)).transpose();
        let exports = exports.map_err(|cause| Failure::usage(format!("--revision: {cause}")))?;
        if let Some(exports) = &exports {
            program.upload = Some(exports.root.path().to_owned());
            program.setup =
                program.setup.as_ref().or(play.setup.as_ref()).map(|it| exports.setup_of_all(it));
        }
        openings.apply(client, play, spec_file).await?;
        program
            .apply(client, play.into(), spec_file.map_or(SpecSource::Typed, SpecSource::File))
            .await
    }
}
