//! A Training that is one Python file. The package `ringrift` tries it, or turns it into a spec.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};

use ringrift_client::Client;
use ringrift_wire::training::{StartTraining, TrainingSpec};

use crate::input::activated::Activated;
use crate::input::file;
use crate::output::Failure;
use crate::transfer;

/// The argument that stands for the archive of the package, as JSON.
const BUNDLE: &str = "\"{bundle}\"";
/// The launcher's option with the interpreter of this machine.
const INTERPRETER: &str = "--python";
/// The directory to upload, and the program that lists its files. An older package would refuse a flag.
const UPLOAD_VARIABLE: &str = "UPLOAD_OF_RINGRIFT";
const CLI_VARIABLE: &str = "CLI_OF_RINGRIFT";
/// Fields that only the resource has.
const FLAGS_OF_FIELDS: [(&str, &str); 3] =
    [("runnerPoolName", "--pool or --train-pool"), ("image", "--image"), ("placement", "--label")];

#[derive(Debug, clap::Args)]
pub(crate) struct TryFlags {
    /// The Python file.
    file: PathBuf,
    /// Settings that override those of the file.
    #[arg(value_name = "NAME=VALUE")]
    settings: Vec<OsString>,
    /// An existing model, instead of that from `init`.
    #[arg(long, value_name = "PATH")]
    model: Option<PathBuf>,
    /// Existing shards for the trainer.
    #[arg(long, value_name = "PATH", num_args = 1..)]
    games: Vec<PathBuf>,
    /// The directory that `start` would upload [default: that of the file].
    #[arg(long, value_name = "DIR")]
    upload: Option<PathBuf>,
    /// Run in that directory itself, instead of a copy of the files that an upload has.
    #[arg(long)]
    in_place: bool,
    #[command(flatten)]
    activated: Activated,
}

pub(super) fn is_python(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == "py")
}

pub(super) fn try_file(flags: TryFlags) -> Result<ExitCode, Failure> {
    let TryFlags { file, settings, model, games, upload, in_place, activated } = flags;
    if !is_python(&file) {
        return Err(file::unreadable(&file, "`training try` takes a Python file, such as loop.py"));
    }
    let mut command = launcher("try", &file, upload.as_deref(), &activated)?;
    if !in_place && let Ok(own) = std::env::current_exe() {
        command.env(CLI_VARIABLE, own);
    }
    command.args(settings);
    let paths = model
        .iter()
        .map(|path| ("--model", path))
        .chain(games.iter().map(|path| ("--games", path)));
    for (flag, path) in paths {
        command.arg(flag).arg(path);
    }
    let status = command.status().map_err(|error| not_started(&error))?;
    match status.code().and_then(|code| u8::try_from(code).ok()) {
        Some(code) => Ok(code.into()),
        None => Err(Failure::failed(format!("Python ended with {status}"))),
    }
}

/// Returns the spec of a file, and uploads the package for the nodes that lack it.
pub(super) async fn read(
    client: &Client,
    path: &Path,
    upload: Option<&Path>,
    activated: &Activated,
) -> Result<StartTraining, Failure> {
    let failed = |error| Failure::failed(format!("cannot use a temporary file: {error}"));
    let directory = tempfile::tempdir().map_err(failed)?;
    let bundle = directory.path().join("ringrift.pyz");
    let mut command = launcher("spec", path, upload, activated)?;
    command.arg("--bundle").arg(&bundle).stderr(Stdio::inherit());
    let printed = command.output().map_err(|error| not_started(&error))?;
    if !printed.status.success() {
        return Err(file::unreadable(path, &format!("Python ended with {}", printed.status)));
    }
    let bytes = bundle.metadata().map_err(failed)?.len();
    let digest = transfer::put_file(client, &bundle, bytes, "").await?.digest;
    let text = String::from_utf8_lossy(&printed.stdout)
        .replace(BUNDLE, &format!("\"ringrift-data:{digest}\""));
    serde_json::from_str(&text).map_err(|error| {
        let error = error.to_string();
        let flags = FLAGS_OF_FIELDS
            .iter()
            .find(|(field, _)| error.starts_with(&format!("unknown field `{field}`")));
        file::unreadable(
            path,
            &flags.map_or(error, |(field, flags)| {
                format!("`spec` cannot set {field}; use `training manifest` with {flags}")
            }),
        )
    })
}

/// The Python file that a spec came from, relative to its uploaded directory.
pub(super) fn file_of(spec: &TrainingSpec) -> Option<PathBuf> {
    let is_launcher =
        |word: &&String| word.starts_with("ringrift-data:") || *word == "ringrift.loop";
    let arguments = spec.play.argv.iter().skip_while(|word| !is_launcher(word));
    arguments.map(PathBuf::from).find(|it| is_python(it))
}

/// The directory to upload with a new version of a spec's file, if that lies in a subdirectory of it.
pub(super) fn root_of(spec: &TrainingSpec, file: &Path) -> Option<PathBuf> {
    let inner = file_of(spec)?;
    let file = file.canonicalize().ok()?;
    let depth = Some(inner.components().count()).filter(|it| *it > 1 && file.ends_with(&inner))?;
    file.ancestors().nth(depth).map(Path::to_owned)
}

/// Lets all programs use the Python of their image.
pub(super) fn forget_interpreter(spec: &mut TrainingSpec) {
    let programs = spec.initial.program.iter_mut().chain([&mut spec.play, &mut spec.train]);
    let programs = programs.chain(&mut spec.prepare);
    let runner = spec.gate.as_mut().and_then(|gate| gate.play.runner.as_mut());
    for argv in programs.map(|it| &mut it.argv).chain(runner.map(|it| &mut it.argv)) {
        if let Some(at) = argv.windows(2).position(|words| words[0] == INTERPRETER) {
            argv.drain(at..at + 2);
        }
    }
}

/// Uses the first Python that has the package: that on `PATH`, or the one that pipx has installed
/// beside this program.
fn launcher(
    verb: &str,
    path: &Path,
    upload: Option<&Path>,
    activated: &Activated,
) -> Result<Command, Failure> {
    path.metadata().map_err(|error| file::unreadable(path, &error.to_string()))?;
    let beside = if activated.is_active() {
        None
    } else {
        std::env::current_exe().ok().map(|own| own.with_file_name("python3"))
    };
    let has_package = |python: &PathBuf| {
        let probe = Command::new(python).args(["-c", "import ringrift.loop"]).output();
        probe.is_ok_and(|output| output.status.success())
    };
    let mut pythons = [PathBuf::from("python3")].into_iter().chain(beside);
    let python = pythons.find(has_package).ok_or_else(|| {
        let text = "python3 cannot import ringrift.loop; activate your project's environment, and install RingRift's Python package in it";
        Failure::usage(text.to_owned())
    })?;
    let mut command = Command::new(python);
    command.args(["-m", "ringrift.loop", verb]).arg(path);
    command.envs(upload.map(|directory| (UPLOAD_VARIABLE, directory)));
    Ok(command)
}

fn not_started(error: &std::io::Error) -> Failure {
    Failure::failed(format!("cannot start python3: {error}"))
}
