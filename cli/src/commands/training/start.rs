//! `ringrift training start`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use ringrift_client::{Client, ClientError};
use ringrift_core::data::BlobId;
use ringrift_core::id::RunId;
use ringrift_core::limits;
use ringrift_wire::manifest::Spelling;
use ringrift_wire::problem::Code;
use ringrift_wire::run::default_queue;
use ringrift_wire::training::{
    Fork, ImportPlan, InitialModel, StartTraining, TrainingAction, TrainingSpec, TrainingSummary,
    TrainingUpdate, merge_diff,
};
use serde_json::json;

use super::source::{SpecFlags, TrainingFile};
use super::{assignment, generation, import, order, python, spec, status, view, watch};
use crate::input::budget::{BudgetFlags, note_if_kept};
use crate::input::file;
use crate::input::program::key_value;
use crate::output::{self, Failure, print};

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
    /// The queue of its runs; it must exist [default: that of the file, and in place of `default` that of RINGRIFT_QUEUE].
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
    #[arg(long, value_name = "PATH", num_args = 1.., group = "shards")]
    games: Vec<PathBuf>,
    /// The same from a file with a path in each line, for more than a command line can hold.
    #[arg(long, value_name = "FILE", group = "shards")]
    games_from: Option<PathBuf>,
    /// The positions in all of --games [default: each shard counts like one of the first generation].
    #[arg(long, value_name = "COUNT", requires = "shards")]
    positions: Option<u64>,
    /// The positions that were played elsewhere, without those of --games. They count for the size of the replay buffer.
    #[arg(long, value_name = "COUNT")]
    positions_before: Option<u64>,
    /// Begin with the model and the games of this Training, and without a file also with its spec.
    #[arg(long, value_name = "TRAINING", conflicts_with = "shards")]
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
    #[command(flatten)]
    budget: BudgetFlags,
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
            start: StartTraining { training_id, queue, budget: None, spec },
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

    /// Uploads all that the flags name. If it `starts`, the cluster is asked first whether it would accept the Training.
    pub(super) async fn read(
        &self,
        client: &Client,
        starts: bool,
    ) -> Result<TrainingFile, Failure> {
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
        read.start.budget = self.budget.over(read.start.budget);
        read.start.spec.seed = self.seed.unwrap_or(read.start.spec.seed);
        let games = self.games_from.as_deref().map_or(Ok(self.games.clone()), import::listed)?;
        if games.len() > limits::WINDOW_SHARDS_MAX {
            return Err(Failure::usage(format!(
                "a Training can begin with {} shards, not {}; give the newest, and count the others in --positions-before",
                limits::WINDOW_SHARDS_MAX,
                games.len()
            )));
        }
        import::check_state(self.state.as_deref(), &read.start.spec)?;
        let paths = Vec::from_iter(games.iter().chain(&self.model).chain(&self.state));
        let (uploads, bytes) = import::measure(&paths)?;
        if uploads > 0 {
            let mut start = read.start.clone();
            let placeholder = |path: &&PathBuf| import::as_digest(path).unwrap_or(BlobId([0; 32]));
            let placeholders = paths.iter().map(placeholder).map(String::from).collect();
            self.fill(&mut start.spec.initial, &start.training_id, placeholders)?;
            if starts {
                let plan = ImportPlan { start, uploads, bytes };
                self.check(client, plan, &read.spelling).await?;
            }
        }
        let digests = import::upload(client, &paths, &read.start.spec).await?;
        for initial in [&mut read.start.spec.initial, &mut read.declared.initial] {
            self.fill(initial, &read.start.training_id, digests.clone())?;
        }
        Ok(read)
    }

    /// `digests` are those of the shards, the model and the state.
    fn fill(
        &self,
        initial: &mut InitialModel,
        id: &str,
        mut digests: Vec<String>,
    ) -> Result<(), Failure> {
        self.fork_into(initial, id)?;
        if self.model.is_some() {
            initial.program = None;
            initial.state = digests.pop_if(|_| self.state.is_some());
            initial.model = digests.pop();
        }
        initial.positions_before = self.positions_before.or(initial.positions_before);
        if !digests.is_empty() {
            initial.games = digests;
            initial.games_list = None;
            initial.positions = self.positions;
        }
        let has_model =
            initial.program.is_some() || initial.model.is_some() || initial.fork.is_some();
        if !has_model && self.path().is_some_and(python::is_python) {
            let text = "there is no first model; add a function with @loop.init, or pass --model";
            return Err(Failure::usage(text.to_owned()));
        }
        Ok(())
    }

    async fn check(
        &self,
        client: &Client,
        mut plan: ImportPlan,
        spelling: &Spelling,
    ) -> Result<(), Failure> {
        let mut reply = client.post::<_, ImportPlan>("/imports/check", &plan).await;
        if reply.as_ref().is_err_and(is_of_taken_id) {
            self.flags.activate(&mut plan.start.spec);
            reply = client.post("/imports/check", &plan).await;
        }
        match reply {
            // Older agents lack the route.
            Err(error) if error.problem().is_some_and(|it| it.code == Code::NotFound) => Ok(()),
            reply => reply.map(drop).map_err(|error| file::respelled(error, spelling)),
        }
    }
}

fn is_of_taken_id(error: &ClientError) -> bool {
    error.problem().is_some_and(|problem| problem.field.as_deref() == Some("training_id"))
}

pub(super) async fn run(
    client: &Client,
    new: &NewTraining,
    wait: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    let TrainingFile { start: plain, declared, spelling } = new.read(client, true).await?;
    let mut start = plain.clone();
    new.flags.activate(&mut start.spec);
    let mut reply = client.post::<_, TrainingSummary>("/trainings", &start).await;
    if start != plain && reply.as_ref().is_err_and(is_of_taken_id) {
        // The same file attaches to a Training that was started outside of this environment.
        start = plain;
        reply = client.post("/trainings", &start).await;
    }
    let started = reply.map_err(|it| file::respelled(it, &spelling))?;
    let id = started.training_id.parse::<RunId>().map_err(|it| Failure::failed(it.to_string()))?;
    note_if_kept(client, id.as_str(), start.budget).await;
    if started.revision == 0 && started.settled == 0 && declared != start.spec {
        declare(client, &id, declared, &start.spec).await;
    }
    if new.model.is_some() && new.state.is_none() && start.spec.train.state && started.settled == 0
    {
        output::note("the trainer begins without a state; --state brings one");
    }
    if !start.spec.archive && started.settled == 0 {
        output::note(&format!(
            "{id} deletes games that leave its replay buffer, and most old models; `archive=true` keeps them in the cluster's store"
        ));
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
