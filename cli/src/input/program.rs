//! The flags that describe a program, which all kinds of runs share.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use clap::Args;
use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::queue::process;
use ringrift_snapshot::Patterns;
use ringrift_wire::run::{JobSpec, Play};
use ringrift_wire::training::TrainingSpec;

use super::openings::Openings;
use crate::output::{self, Failure};
use crate::project;

/// The directory, environment and nodes of a run's programs. The flags override the file.
#[derive(Debug, Clone, Default, Args)]
pub(crate) struct ProgramFlags {
    /// Working directory of the programs. They run only on nodes that have it [default: the current
    /// directory; with --file, the `cwd` field of the file, else an empty scratch directory].
    #[arg(long, value_name = "DIR", conflicts_with = "scratch")]
    cwd: Option<PathBuf>,
    /// Run the programs in an empty scratch directory, which is deleted when they exit.
    #[arg(long)]
    scratch: bool,
    /// Send a snapshot of this directory, and run the programs in it on any node. It holds what git
    /// would, unless `.ringriftignore` says otherwise. The digest of an earlier snapshot works too.
    #[arg(long, value_name = "DIR", conflicts_with_all = ["cwd", "scratch"])]
    pub(crate) upload: Option<PathBuf>,
    /// Shell command that prepares the uploaded directory once on each node, such as `make -j`.
    /// `ringrift-env` also follows `pylock.toml`, `environment.yml`, `setup.py` and
    /// `.python-version`, and takes uv's options such as `--extra NAME`
    /// [default: build a virtual environment if the directory has Python requirements].
    #[arg(long, value_name = "COMMAND")]
    pub(super) setup: Option<String>,
    /// Store the files and directories of each task that match this pattern, relative to its
    /// working directory. Can be repeated.
    #[arg(long, value_name = "PATTERN")]
    output: Vec<String>,
    /// Label that a node must have, as `key=value`. Can be repeated.
    #[arg(long = "label", value_parser = key_value)]
    labels: Vec<(String, String)>,
    /// Environment variable of the command, as `KEY=value`, or `KEY` for the value that it has
    /// here. Can be repeated. `PATH` is that of the agent, but `submit` and `training` pass on
    /// an activated virtual environment if they upload no directory.
    #[arg(long = "env", value_parser = variable)]
    env: Vec<(String, String)>,
    /// Environment variable whose value is a secret. Each node reads it from the file
    /// `secrets/NAME` in the data directory of its agent, so the cluster does not store it. Can be
    /// repeated.
    #[arg(long = "secret", value_name = "NAME", value_parser = secret)]
    secrets: Vec<(String, String)>,
}

/// The source of a spec, which decides its default directory.
#[derive(Clone, Copy)]
pub(crate) enum SpecSource<'a> {
    /// The command line: programs run in the current directory.
    Typed,
    /// The command line, for pods: programs run in the directory of the image.
    TypedForImage,
    /// This file.
    File(&'a Path),
}

/// The fields of a spec that the flags set. A Training has several programs in one directory.
pub(crate) struct ProgramFields<'a> {
    cwd: &'a mut Option<String>,
    upload: &'a mut Option<String>,
    setup: &'a mut Option<String>,
    output: &'a mut Vec<String>,
    env_and_labels: Vec<[&'a mut BTreeMap<String, String>; 2]>,
    /// The words of the commands that nodes start themselves.
    words: Vec<String>,
}

impl<'a> ProgramFields<'a> {
    pub(crate) fn environments(self) -> impl Iterator<Item = &'a mut BTreeMap<String, String>> {
        self.env_and_labels.into_iter().map(|[env, _labels]| env)
    }

    fn purpose(&self) -> project::Purpose {
        let variables = self.env_and_labels.iter().flat_map(|[env, _labels]| env.keys());
        let words = self.words.iter().chain(variables).cloned().collect();
        project::Purpose { setup: self.setup.clone(), words }
    }
}

impl<'a> From<&'a mut JobSpec> for ProgramFields<'a> {
    fn from(
        JobSpec { argv, cwd, upload, setup, output, env, labels, .. }: &'a mut JobSpec,
    ) -> Self {
        Self {
            cwd,
            upload,
            setup,
            output,
            env_and_labels: vec![[env, labels]],
            words: argv.clone(),
        }
    }
}

impl<'a> From<&'a mut Play> for ProgramFields<'a> {
    fn from(Play { cwd, upload, setup, output, env, labels, .. }: &'a mut Play) -> Self {
        Self { cwd, upload, setup, output, env_and_labels: vec![[env, labels]], words: Vec::new() }
    }
}

impl<'a> From<&'a mut TrainingSpec> for ProgramFields<'a> {
    fn from(spec: &'a mut TrainingSpec) -> Self {
        let TrainingSpec {
            cwd, upload, setup, output, initial, play, prepare, train, gate, ..
        } = spec;
        let programs = initial.program.iter_mut().chain([play, train]).chain(prepare);
        let mut env_and_labels =
            Vec::from_iter(gate.as_mut().map(|it| [&mut it.play.env, &mut it.play.labels]));
        let mut words = Vec::new();
        for program in programs {
            words.extend_from_slice(&program.argv);
            env_and_labels.push([&mut program.env, &mut program.labels]);
        }
        Self { cwd, upload, setup, output, env_and_labels, words }
    }
}

impl ProgramFlags {
    /// The values of `--env`, which may have placeholders.
    pub(crate) fn values(&self) -> impl Iterator<Item = &String> + Clone {
        self.env.iter().map(|(_, value)| value)
    }

    /// Writes the flags into a spec, and uploads its directory.
    pub(crate) async fn apply(
        &self,
        client: &Client,
        mut fields: ProgramFields<'_>,
        source: SpecSource<'_>,
    ) -> Result<(), Failure> {
        if let Some(directory) = self.put_into(&mut fields, source)? {
            *fields.upload =
                Some(project::upload(client, &directory, &fields.purpose()).await?.to_string());
        }
        Ok(())
    }

    /// The same for a Training, whose gate may have a directory of its own.
    pub(crate) async fn apply_to_training(
        &self,
        client: &Client,
        spec: &mut TrainingSpec,
        file: &Path,
    ) -> Result<(), Failure> {
        let source = SpecSource::File(file);
        if let Some(gate) = spec.gate.as_mut().map(|it| &mut it.play) {
            Openings::default().apply(client, gate, Some(file)).await?;
            if self.upload.is_some() {
                gate.cwd = None;
                gate.upload = None;
            } else if gate.upload.is_some() {
                Self::default().apply(client, gate.into(), source).await?;
            }
        }
        self.apply(client, spec.into(), source).await
    }

    /// Returns the directory to upload.
    fn put_into(
        &self,
        fields: &mut ProgramFields<'_>,
        source: SpecSource<'_>,
    ) -> Result<Option<PathBuf>, Failure> {
        let Self { cwd, scratch, upload, setup, output, labels, env, secrets } = self;
        let mut upload = upload.clone();
        let of_file = fields.upload.take();
        match source {
            _ if upload.is_some() => *fields.cwd = None,
            _ if *scratch || cwd.is_some() => {
                *fields.cwd = cwd.as_deref().map(absolute).transpose()?;
                *fields.setup = None;
            }
            SpecSource::Typed => *fields.cwd = Some(absolute(Path::new("."))?),
            SpecSource::TypedForImage => {}
            SpecSource::File(file) => upload = of_file.map(|path| beside(file, &path)),
        }
        if setup.is_some() {
            if upload.is_none() {
                let text = "--setup needs --upload: it prepares the uploaded directory";
                return Err(Failure::usage(text.to_owned()));
            }
            fields.setup.clone_from(setup);
        }
        if !output.is_empty() {
            fields.output.clone_from(output);
        }
        Patterns::new(fields.output).map_err(Failure::usage)?;
        for [own_env, own_labels] in &mut fields.env_and_labels {
            own_env.extend(env.iter().chain(secrets).cloned());
            note_ignored(own_env);
            own_labels.extend(labels.iter().cloned());
        }
        Ok(upload)
    }
}

/// The agent sets these variables for each task.
fn note_ignored(env: &BTreeMap<String, String>) {
    for name in ["CUDA_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES"] {
        if env.get(name).is_some_and(|value| !value.is_empty()) {
            output::note(&format!("{name} is ignored: a task sees the GPUs that it requests"));
        }
    }
}

/// Resolves the `upload` of a file against that file's directory. A digest stays, and so does an
/// empty text, which must not upload anything.
pub(crate) fn beside(file: &Path, upload: &str) -> PathBuf {
    match file.parent() {
        Some(parent) if !upload.is_empty() && upload.parse::<BlobId>().is_err() => {
            parent.join(upload)
        }
        _ => upload.into(),
    }
}

fn absolute(directory: &Path) -> Result<String, Failure> {
    let refuse = |problem: &str| {
        Failure::usage(format!("{problem}; name a directory with --cwd, or use --scratch"))
    };
    let directory = std::path::absolute(directory)
        .map_err(|error| refuse(&format!("cannot find the current directory: {error}")))?;
    let text = directory.into_os_string().into_string();
    text.map_err(|path| refuse(&format!("the path {} is not UTF-8", path.display())))
}

/// Reads `KEY=value`. A `KEY` alone has the value that it has here.
#[expect(
    clippy::disallowed_methods,
    reason = "the flag names a variable of this command's environment"
)]
fn variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some(_) => key_value(text),
        None => match std::env::var(text) {
            Ok(value) => Ok((text.to_owned(), value)),
            Err(error) => Err(format!("write KEY=value; {text} has no value here: {error}")),
        },
    }
}

/// Reads the name of a secret, and returns the variable that asks for it.
fn secret(name: &str) -> Result<(String, String), String> {
    if !process::is_name_of_secret(name) {
        return Err("write a name alone, such as WANDB_API_KEY; its value is a file on each node"
            .to_owned());
    }
    Ok((name.to_owned(), format!("{}{name}", process::SECRET)))
}

pub(crate) fn key_value(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((key, value)) if !key.is_empty() => Ok((key.to_owned(), value.to_owned())),
        Some(_) | None => Err(format!("{text:?} must be KEY=VALUE")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flag_overrides_the_file_and_typed_programs_run_here() {
        let here = std::env::current_dir().unwrap();
        let none = ProgramFlags::default;
        let scratch = ProgramFlags { scratch: true, ..none() };
        let cwd = ProgramFlags { cwd: Some("/flag".into()), ..none() };
        let upload = ProgramFlags { upload: Some("mine".into()), ..none() };
        let file = SpecSource::File(Path::new("specs/a.yaml"));
        let digest = BlobId([7; 32]).to_string();
        let stored = [None, Some(digest.as_str())];
        for (flags, source, given, expected) in [
            (&none(), SpecSource::Typed, [None, None], [here.to_str(), None]),
            (&none(), SpecSource::TypedForImage, [None, None], [None, None]),
            (&none(), file, [Some("/file"), None], [Some("/file"), None]),
            (&none(), file, [None, Some("../src")], [None, Some("specs/../src")]),
            (&none(), file, stored, stored),
            (&scratch, file, [Some("/file"), None], [None, None]),
            (&cwd, file, [None, Some("src")], [Some("/flag"), None]),
            (&upload, file, [Some("/file"), None], [None, Some("mine")]),
            (&upload, SpecSource::Typed, [None, None], [None, Some("mine")]),
        ] {
            let [cwd, upload] = given.map(|it| it.map(str::to_owned));
            let mut play = Play { cwd, upload, ..Play::default() };
            let sent = flags.put_into(&mut (&mut play).into(), source).unwrap();
            let found = [play.cwd.as_deref(), sent.as_deref().and_then(Path::to_str)];
            assert_eq!(found, expected, "{flags:?} over {given:?}");
        }
    }
}
