//! The spec of a Training from a file and from the flags that override it.

use std::path::Path;

use ringrift_client::Client;
use ringrift_wire::manifest::Spelling;
use ringrift_wire::run::{Play, RunSpec};
use ringrift_wire::training::{StartTraining, TrainingSpec};

use super::python;
use crate::input::activated::Activated;
use crate::input::file;
use crate::input::interruption::Interruption;
use crate::input::program::{ProgramFields, ProgramFlags};
use crate::output::Failure;

/// The flags that `start`, `manifest` and `update` share.
#[derive(Debug, clap::Args)]
pub(super) struct SpecFlags {
    /// Its last generation, instead of that in the file.
    #[arg(long, value_name = "COUNT")]
    generations: Option<u32>,
    #[command(flatten)]
    program: ProgramFlags,
    #[command(flatten)]
    interruption: Interruption,
    #[command(flatten)]
    activated: Activated,
}

/// A file whose directory is uploaded.
pub(super) struct TrainingFile {
    /// Its content with the flags.
    pub(super) start: StartTraining,
    /// Its spec without them. The agents compare the next version of the file with this one.
    pub(super) declared: TrainingSpec,
    pub(super) spelling: Spelling,
}

impl SpecFlags {
    /// `root` is the directory of a Python file's earlier upload.
    pub(super) async fn read(
        &self,
        client: &Client,
        path: &Path,
        root: Option<&Path>,
    ) -> Result<TrainingFile, Failure> {
        let (mut start, spelling) = if python::is_python(path) {
            (
                python::read(
                    client,
                    path,
                    self.program.upload.as_deref().or(root),
                    &self.activated,
                )
                .await?,
                Spelling::default(),
            )
        } else {
            file::body(path, |training_id, queue, budget, spec| match spec {
                RunSpec::Training(spec) => {
                    Some(StartTraining { training_id, queue, budget, spec: *spec })
                }
                _ => None,
            })?
        };
        let mut declared = start.spec.clone();
        let spec = &mut start.spec;
        self.apply(client, spec, path).await?;
        // The agents need digests in place of the file's paths.
        if declared.upload.is_some() {
            declared.upload.clone_from(&spec.upload);
            if spec.upload.is_none() {
                declared.setup = None;
            }
        }
        if let Some((gate, uploaded)) = declared.gate.as_mut().zip(spec.gate.as_ref()) {
            let env = gate.play.env.clone();
            let labels = gate.play.labels.clone();
            gate.play = Play { env, labels, ..uploaded.play.clone() };
        }
        Ok(TrainingFile { start, declared, spelling })
    }

    /// Writes the flags into the spec of the file at `path`.
    pub(super) async fn apply(
        &self,
        client: &Client,
        spec: &mut TrainingSpec,
        path: &Path,
    ) -> Result<(), Failure> {
        spec.generations = self.generations.unwrap_or(spec.generations);
        self.interruption.put_into(
            &mut spec.on_disconnect,
            &mut spec.grace_seconds,
            &mut spec.sigterm,
        );
        self.program.apply_to_training(client, spec, path).await
    }

    /// Passes an activated environment on to all programs. An uploaded directory has its own.
    pub(super) fn activate(&self, spec: &mut TrainingSpec) {
        if spec.upload.is_none() {
            ProgramFields::from(spec).environments().for_each(|it| self.activated.pass_on(it));
        }
    }
}
