//! `ringrift training start`.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use ringrift_client::Client;
use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_wire::run::default_queue;
use ringrift_wire::training::{
    Fork, InitialModel, StartTraining, TrainingAction, TrainingSpec, TrainingSummary,
    TrainingUpdate, merge_diff,
};
use serde_json::json;

use super::source::{SpecFlags, TrainingFile};
use super::{assignment, generation, order, python, spec, status, view, watch};
use crate::input::file;
use crate::input::program::key_value;
use crate::output::{self, Failure, print};
use crate::transfer;

/// Blobs that no Training needs yet last ten minutes, so a long import renews them this often.
const RENEWAL_PERIOD: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
pub(crate) struct NewTraining {
    /// Python file with a `ringrift.Training`, whose directory is uploaded. Or a YAML or JSON file
    /// with a resource `Training` or the body of `POST /trainings`; `-` reads standard input.
    #[arg(value_name = "FILE", required_unless_present_any = ["file", "fork"])]
    path: Option<PathBuf>,
    /// Values that override those of the file, as for `update`.
    #[arg(value_name = "NAME=VALUE", value_parser = key_value)]
    assignments: Vec<(String, String)>,
    /// The same file as an option.
    #[arg(short, long)]
    file: Option<PathBuf>,
    /// Its id, instead of that in the file.
    #[arg(long)]
    id: Option<RunId>,
    /// The queue of its runs; it must exist [default: that of the file, else RINGRIFT_QUEUE, else `default`].
    #[arg(long)]
    queue: Option<String>,
    #[arg(long, env = "RINGRIFT_QUEUE", hide = true)]
    queue_of_environment: Option<String>,
    /// Its seed, instead of that in the file.
    #[arg(long)]
    seed: Option<u64>,
    /// Begin with this model: a file, a directory or a digest.
    #[arg(long, value_name = "PATH")]
    model: Option<PathBuf>,
    /// The trainer's state that belongs to --model, such as its optimizer.
    #[arg(long, value_name = "PATH", requires = "model")]
    state: Option<PathBuf>,
    /// Begin with these games in the replay buffer. Each file, directory or digest is one shard, as
    /// self-play writes it.
    #[arg(long, value_name = "PATH", num_args = 1..)]
    games: Vec<PathBuf>,
    /// The positions in all of --games [default: each shard counts like one of the first generation].
    #[arg(long, value_name = "COUNT", requires = "games")]
    positions: Option<u64>,
    /// The positions that were played elsewhere, without those of --games. They count for the size of the replay buffer.
    #[arg(long, value_name = "COUNT")]
    positions_before: Option<u64>,
    /// Begin with the model and the games of this Training, and without a file also with its spec.
    #[arg(long, value_name = "TRAINING", conflicts_with = "games")]
    fork: Option<RunId>,
    /// The generation to fork, such as `g7` [default: the champion, with all games].
    #[arg(long, value_name = "MODEL", value_parser = generation, requires = "fork")]
    from: Option<u32>,
    /// Let the initial program of the fork write a new model, such as a larger network.
    #[arg(long, requires = "fork", conflicts_with = "model")]
    init: bool,
    /// Let the forked model play until the new one of --init or --model has passed the gate.
    #[arg(long, requires = "fork")]
    play_on: bool,
    #[command(flatten)]
    flags: SpecFlags,
}

impl NewTraining {
    /// The first argument is an assignment if an option has named the spec.
    fn first_assignment(&self) -> Option<(String, String)> {
        let path = self
            .path
            .as_ref()
            .filter(|it| self.file.is_some() || self.fork.is_some() && !it.exists())?;
        key_value(path.to_str()?).ok()
    }

    fn path(&self) -> Option<&Path> {
        let argument = if self.first_assignment().is_none() { self.path.as_deref() } else { None };
        self.file.as_deref().or(argument)
    }

    /// The file, or else the spec of the forked Training.
    async fn source(&self, client: &Client) -> Result<TrainingFile, Failure> {
        if self.file.is_some() && self.path.is_some() && self.first_assignment().is_none() {
            return Err(Failure::usage(
                "name the file once: as an argument, or with --file".to_owned(),
            ));
        }
        let (None, Some(forked)) = (self.path(), &self.fork) else {
            return self.flags.read(client, self.path().unwrap_or(Path::new("-")), None).await;
        };
        let TrainingSummary { training_id, queue, .. } = status(client, forked, 0).await?.summary;
        let mut spec = TrainingSpec {
            candidate: None,
            candidate_state: None,
            ..spec(client, forked, None).await?
        };
        self.flags.apply(client, &mut spec, Path::new("")).await?;
        Ok(TrainingFile {
            declared: spec.clone(),
            start: StartTraining { training_id, queue, spec },
            spelling: Default::default(),
        })
    }

    fn fork_into(&self, initial: &mut InitialModel, id: &str) -> Result<(), Failure> {
        let Some(training) = self.fork.as_ref().map(RunId::to_string) else { return Ok(()) };
        if training == id {
            return Err(Failure::usage(format!("a fork of {id} needs its own name; pass --id")));
        }
        if self.init && initial.program.is_none() {
            return Err(Failure::usage(
                "--init needs a file with @loop.init or initial.program".to_owned(),
            ));
        }
        let program = if self.init { initial.program.take() } else { None };
        let fork = Some(Fork { training, generation: self.from, play_on: self.play_on });
        *initial = InitialModel { program, fork, ..InitialModel::default() };
        Ok(())
    }

    pub(super) async fn read(&self, client: &Client) -> Result<TrainingFile, Failure> {
        let mut read = self.source(client).await?;
        let assignments = [self.first_assignment().as_slice(), &self.assignments].concat();
        if !assignments.is_empty() {
            read.start.spec =
                assignment::apply(&assignments, &read.start.spec).map_err(Failure::usage)?;
        }
        if let Some(id) = &self.id {
            read.start.training_id = id.to_string();
        }
        let names_none = read.start.queue == default_queue() && self.path().is_some();
        let of_environment =
            self.queue_of_environment.as_ref().filter(|name| names_none && !name.is_empty());
        if let Some(queue) = self.queue.as_ref().or(of_environment) {
            read.start.queue.clone_from(queue);
        }
        read.start.spec.seed = self.seed.unwrap_or(read.start.spec.seed);
        let paths = Vec::from_iter(self.games.iter().chain(&self.model).chain(&self.state));
        let mut games = import(client, &paths, &read.start.spec).await?;
        let state = games.pop_if(|_| self.state.is_some());
        let model = games.pop_if(|_| self.model.is_some());
        for initial in [&mut read.start.spec.initial, &mut read.declared.initial] {
            self.fork_into(initial, &read.start.training_id)?;
            if model.is_some() {
                initial.program = None;
                initial.model = model.clone();
                initial.state = state.clone();
            }
            initial.positions_before = self.positions_before.or(initial.positions_before);
            if !games.is_empty() {
                initial.games = games.clone();
                initial.positions = self.positions;
            }
            if initial.program.is_none()
                && initial.model.is_none()
                && initial.fork.is_none()
                && self.path().is_some_and(python::is_python)
            {
                let text =
                    "there is no first model; add a function with @loop.init, or pass --model";
                return Err(Failure::usage(text.to_owned()));
            }
        }
        Ok(read)
    }
}

/// Uploads models and shards, and returns their digests. The blobs of `spec` stay meanwhile.
pub(super) async fn import(
    client: &Client,
    paths: &[&PathBuf],
    spec: &TrainingSpec,
) -> Result<Vec<String>, Failure> {
    let words = spec.upload.iter().chain(&spec.play.argv);
    let code = words.filter_map(|it| it.trim_start_matches("ringrift-data:").parse().ok());
    let stored = RefCell::new(Vec::<BlobId>::from_iter(code));
    let mut storing = std::pin::pin!(async {
        let mut digests = Vec::new();
        for path in paths {
            let digest = put(client, path).await?;
            stored.borrow_mut().push(digest);
            digests.push(digest.to_string());
        }
        Ok::<_, Failure>(digests)
    });
    loop {
        if let Ok(digests) = tokio::time::timeout(RENEWAL_PERIOD, &mut storing).await {
            return digests;
        }
        let blobs = stored.borrow().clone();
        client.missing_blobs(&blobs).await?;
    }
}

async fn put(client: &Client, path: &Path) -> Result<BlobId, Failure> {
    if let Ok(digest) = path.to_string_lossy().parse() {
        return Ok(digest);
    }
    match path.metadata().map_err(|error| file::unreadable(path, &error.to_string()))? {
        metadata if metadata.is_dir() => crate::project::put_directory(client, path).await,
        metadata if metadata.is_file() => {
            let blob = transfer::put_file(client, path, metadata.len(), "").await?;
            blob.digest.parse().map_err(Failure::failed)
        }
        _ => Err(file::unreadable(path, "it is not a regular file or a directory")),
    }
}

pub(super) async fn run(
    client: &Client,
    new: &NewTraining,
    wait: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    let TrainingFile { start: plain, declared, spelling } = new.read(client).await?;
    let mut start = plain.clone();
    new.flags.activate(&mut start.spec);
    let mut reply = client.post::<_, TrainingSummary>("/trainings", &start).await;
    let problem = reply.as_ref().err().and_then(|it| it.problem());
    if start != plain && problem.is_some_and(|it| it.field.as_deref() == Some("training_id")) {
        // The same file attaches to a Training that was started outside of this environment.
        start = plain;
        reply = client.post("/trainings", &start).await;
    }
    let started = reply.map_err(|it| file::respelled(it, &spelling))?;
    let id = started.training_id.parse::<RunId>().map_err(|it| Failure::failed(it.to_string()))?;
    if started.revision == 0 && started.settled == 0 && declared != start.spec {
        declare(client, &id, declared, &start.spec).await;
    }
    if wait {
        output::note(&format!(
            "{id} continues if you stop watching; `ringrift training show {id}` shows its status"
        ));
        return watch(client, &id, json).await;
    }
    view::warnings(&status(client, &id, 0).await?).for_each(|it| output::note(&it));
    print(json, &started, view::summary)
}

/// Tells the agents which values came from flags, so that an update from the file keeps them.
/// The Training runs in any case.
async fn declare(client: &Client, id: &RunId, declared: TrainingSpec, spec: &TrainingSpec) {
    let patch = Some(merge_diff(&json!(declared), &json!(spec)));
    let update = TrainingUpdate { spec: Some(declared), patch, ..TrainingUpdate::default() };
    if let Err(failure) = order(client, id, &TrainingAction::Update(Box::new(update))).await {
        output::note(&format!(
            "repeat these flags when you update {id} from its file: {}",
            failure.message
        ));
    }
}
