//! `ringrift training`.

mod assignment;
mod compare;
mod curves;
mod export;
mod import;
mod manifest;
mod metrics;
mod model;
mod python;
mod source;
mod start;
mod update;
mod usage;
mod view;

use std::path::PathBuf;
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::training::{
    NewChampion, StartTraining, TrainingAction, TrainingList, TrainingPhase, TrainingSpec,
    TrainingStatus, TrainingSummary, TrainingUpdate,
};
use ringrift_wire::usage::UsageOfRun;

use super::wait::EXIT_RUN_FAILED;
use crate::output::follow::follow;
use crate::output::{self, Failure, print};

/// Generations that a watcher asks for: more than get their verdict between two looks.
const WATCHED: usize = 80;

/// Improve a model in a loop of play, training and judging.
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Training {
    /// Call each function of a Python file once, on this machine and without an agent.
    Try(Box<python::TryFlags>),
    /// Start a Training from a file, or as a fork of another one.
    Start {
        #[command(flatten)]
        new: Box<start::NewTraining>,
        /// Watch it until it is complete.
        #[arg(long)]
        wait: bool,
    },
    /// Upload the directory of a file, and print its Training as an object for `kubectl apply`.
    ///
    /// Apply it within ten minutes, after which unused uploads are deleted.
    Manifest(Box<manifest::ManifestFlags>),
    /// Change settings, sizes, resources or code from the next generation on, and retry failed runs.
    Update(Box<update::UpdateFlags>),
    /// Print or export the numbers that each generation has reported. --json prints a line for each generation.
    Metrics(metrics::MetricsFlags),
    /// Print the spec as a file for `start` and `update`.
    Spec {
        /// The Training.
        id: RunId,
        /// An earlier revision; 0 is that of the start.
        #[arg(long, value_name = "NUMBER")]
        revision: Option<u32>,
    },
    /// Continue from an earlier model, which becomes the champion. All games stay, except those of diverged models.
    Retrain {
        /// The Training.
        id: RunId,
        /// The model, such as `g7`.
        #[arg(long, value_name = "MODEL", value_parser = generation)]
        from: u32,
        /// Also drop the games of all newer models.
        #[arg(long)]
        drop_games: bool,
        /// The reason, for the history.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Enter an outside model as a candidate, in place of the next one that would be trained.
    Enter {
        /// The Training.
        id: RunId,
        /// A file, a directory or a digest.
        #[arg(value_name = "PATH")]
        model: PathBuf,
        /// Its trainer's state, from which training continues if it passes.
        #[arg(long, value_name = "PATH")]
        state: Option<PathBuf>,
    },
    /// List the Trainings.
    Ls,
    /// Show the newest generations, the runs that are active, and the reasons for which steps wait.
    #[command(visible_alias = "get")]
    Show {
        /// The Training.
        id: RunId,
        /// The number of generations to show.
        #[arg(long, value_name = "COUNT", default_value_t = 20)]
        last: usize,
    },
    /// Print a line for each generation until the Training is complete. The exit status is 4 if it diverges.
    Watch {
        /// The Training.
        id: RunId,
    },
    /// Print the digest of the champion, or of another model, or download it.
    Model(model::ModelFlags),
    /// Download the shards, models and states of many generations, from the archive or the cluster.
    Export(export::ExportFlags),
    /// List all champions, all changes of the spec, and the games that were dropped or replaced.
    ///
    /// --json prints the champions; the others are the `revisions` and `removals` of `show --json`.
    History {
        /// The Training.
        id: RunId,
    },
    /// Pause a Training: no new tasks start, and running tasks continue.
    #[command(visible_alias = "suspend")]
    Pause {
        /// The Training.
        id: RunId,
    },
    /// Resume a Training and retry failed runs immediately.
    Resume {
        /// The Training.
        id: RunId,
        /// The new number of the last generation.
        #[arg(long, value_name = "COUNT")]
        generations: Option<u32>,
    },
    /// Make a model the champion without a verdict.
    Promote {
        /// The Training.
        id: RunId,
        /// The model, such as `g12`.
        #[arg(value_parser = generation)]
        model: u32,
        /// The reason, for the history.
        #[arg(long)]
        reason: String,
    },
    /// Make an older model the champion, and remove all newer games from the replay buffer.
    Rollback {
        /// The Training.
        id: RunId,
        /// The model, such as `g12` [default: the champion before this one].
        #[arg(value_parser = generation)]
        model: Option<u32>,
        /// The reason, for the history.
        #[arg(long)]
        reason: String,
    },
    /// End the test of a candidate that cannot play. The trainer continues from the champion.
    Drop {
        /// The Training.
        id: RunId,
        /// The candidate, such as `g13`.
        #[arg(value_parser = generation)]
        model: u32,
    },
    /// Take shards or a generation out of the replay buffer. A training step that reads them begins again.
    DropGames {
        /// The Training.
        id: RunId,
        /// The generation, such as `g12`.
        #[arg(value_parser = generation)]
        generation: u32,
        /// The index of a shard. Can be repeated [default: all].
        #[arg(long = "shard", value_name = "INDEX", value_delimiter = ',')]
        shards: Vec<u32>,
        /// The reason, for the history.
        #[arg(long)]
        reason: Option<String>,
    },
    /// Play the shards of a generation again, and name those whose digests differ. The exit status is 4 if such a shard stays.
    Replay {
        /// The Training.
        id: RunId,
        /// The generation, such as `g12`.
        #[arg(value_parser = generation)]
        generation: u32,
        /// Put the new shards in the place of those that differ.
        #[arg(long)]
        replace: bool,
    },
    /// Compare the champions of two Trainings at equal cost.
    Compare {
        /// The Training whose gate sets the rules.
        first: RunId,
        /// The other one.
        second: RunId,
        /// The measure of the cost.
        #[arg(long, value_enum, default_value = "games")]
        at: Cost,
        /// The number of pairs.
        #[arg(long, default_value_t = 500)]
        pairs: u32,
    },
    /// Delete a Training that is paused or complete. Its models and games are deleted, unless they
    /// have a name. Its archive stays.
    #[command(visible_alias = "delete")]
    Forget {
        /// The Training.
        id: RunId,
    },
}

/// The measure of a Training's cost.
#[derive(Debug, Clone, Copy, clap::ValueEnum)]
pub(crate) enum Cost {
    /// The time of all tasks of play and training.
    Seconds,
    /// The games of self-play.
    Games,
}

fn generation(text: &str) -> Result<u32, String> {
    text.strip_prefix('g')
        .unwrap_or(text)
        .parse()
        .map_err(|_error| "it must be a generation, such as g12".to_owned())
}

pub(crate) async fn run(
    client: &Client,
    command: Training,
    json: bool,
) -> Result<ExitCode, Failure> {
    let (id, action) = match command {
        Training::Try(flags) => return python::try_file(*flags),
        Training::Start { new, wait } => return start::run(client, &new, wait, json).await,
        Training::Manifest(flags) => return manifest::run(client, &flags, json).await,
        Training::Update(flags) => return update::run(client, *flags, json).await,
        Training::Metrics(flags) => return metrics::run(client, flags, json).await,
        Training::Spec { id, revision } => return show_spec(client, &id, revision, json).await,
        Training::Ls => return print(json, &client.get("/trainings").await?, view::list),
        Training::Show { id, last } => return show(client, &id, last, json).await,
        Training::Watch { id } => return watch(client, &id, json).await,
        Training::Model(flags) => return model::run(client, flags, json).await,
        Training::Export(flags) => return export::run(client, flags, json).await,
        Training::History { id } => {
            let status = status(client, &id, 0).await?;
            return print(json, &status.history, |_| view::history(&status));
        }
        Training::Replay { id, generation, replace } => {
            return replay(client, &id, generation, replace, json).await;
        }
        Training::DropGames { id, generation, shards, reason } => {
            (id, TrainingAction::DropGames { generation, shards, reason })
        }
        Training::Compare { first, second, at, pairs } => {
            return compare::run(client, first, second, at, pairs, json).await;
        }
        Training::Forget { id }
            if output::agrees(&format!("delete the models and games of {id}?")) =>
        {
            let rest: TrainingList = client.delete(&format!("/trainings/{id}"), &()).await?;
            return print(json, &rest, |_| output::line(&format!("{id} is deleted")));
        }
        Training::Forget { id } => return Err(Failure::failed(format!("{id} stays"))),
        Training::Retrain { id, from, reason, drop_games } => {
            (id, TrainingAction::Retrain { model: from, reason, drop_games })
        }
        Training::Enter { id, model, state } => {
            let summary = order(client, &id, &entry(client, &id, model, state).await?).await?;
            return print(json, &summary, view::entered);
        }
        Training::Drop { id, model } => (id, TrainingAction::Drop { model }),
        Training::Pause { id } => (id, TrainingAction::Pause {}),
        Training::Resume { id, generations } => (id, TrainingAction::Resume { generations }),
        Training::Promote { id, model, reason } => (
            id.clone(),
            TrainingAction::Promote(new_champion(client, &id, Some(model), reason).await?),
        ),
        Training::Rollback { id, model, reason } => {
            (id.clone(), TrainingAction::Rollback(new_champion(client, &id, model, reason).await?))
        }
    };
    print(json, &order(client, &id, &action).await?, |summary| view::ordered(&action, summary))
}

/// The output of `show --json`.
#[derive(serde::Serialize)]
struct Shown {
    #[serde(flatten)]
    status: TrainingStatus,
    #[serde(skip_serializing_if = "Option::is_none")]
    usage: Option<UsageOfRun>,
}

async fn show(client: &Client, id: &RunId, last: usize, json: bool) -> Result<ExitCode, Failure> {
    let recent = status(client, id, last).await?;
    // Older agents lack the route.
    let used = client.get::<UsageOfRun>(&format!("/runs/{id}/usage")).await.ok();
    if json {
        output::json(&Shown { status: recent, usage: used })?;
        return Ok(ExitCode::SUCCESS);
    }
    view::show(&recent);
    if let Some(used) = used {
        let has_plots = used.amounts.gpu_hours > 0.0 || used.amounts.cost > 0.0;
        let lacks_generations = has_plots && recent.generations.len() >= last;
        let all = if lacks_generations { status(client, id, usize::MAX).await? } else { recent };
        usage::show(&all, &used);
    }
    Ok(ExitCode::SUCCESS)
}

async fn entry(
    client: &Client,
    id: &RunId,
    model: PathBuf,
    state: Option<PathBuf>,
) -> Result<TrainingAction, Failure> {
    let generations = status(client, id, usize::MAX).await?.generations;
    let spec = spec(client, id, None).await?;
    import::check_state(state.as_deref(), &spec)?;
    let paths = Vec::from_iter(state.iter().chain([&model]));
    import::measure(&paths)?;
    let mut digests = import::upload(client, &paths, &spec).await?;
    let digest = digests.pop().unwrap_or_default();
    if let Some(known) = generations.iter().find(|it| it.model.as_ref() == Some(&digest)) {
        return Err(Failure::failed(format!(
            "{id} has this model already, as g{}",
            known.generation
        )));
    }
    let patch = Some(serde_json::json!({ "candidate": digest, "candidate_state": digests.pop() }));
    Ok(TrainingAction::Update(Box::new(TrainingUpdate { patch, ..TrainingUpdate::default() })))
}

async fn order(
    client: &Client,
    id: &RunId,
    action: &TrainingAction,
) -> Result<TrainingSummary, Failure> {
    Ok(client.post(&format!("/trainings/{id}/orders"), action).await?)
}

fn path(id: &RunId, last: usize) -> String {
    format!("/trainings/{id}?last={last}")
}

async fn status(client: &Client, id: &RunId, last: usize) -> Result<TrainingStatus, Failure> {
    Ok(client.get(&path(id, last)).await?)
}

async fn spec(client: &Client, id: &RunId, revision: Option<u32>) -> Result<TrainingSpec, Failure> {
    let query = revision.map(|it| format!("?revision={it}")).unwrap_or_default();
    Ok(client.get(&format!("/trainings/{id}/spec{query}")).await?)
}

async fn show_spec(
    client: &Client,
    id: &RunId,
    revision: Option<u32>,
    json: bool,
) -> Result<ExitCode, Failure> {
    let TrainingSummary { training_id, queue, .. } = status(client, id, 0).await?.summary;
    let start =
        StartTraining { training_id, queue, budget: None, spec: spec(client, id, revision).await? };
    output::document(json, &serde_json::json!(start))
}

async fn watch(client: &Client, id: &RunId, json: bool) -> Result<ExitCode, Failure> {
    let mut lines = view::Lines::default();
    let ended = follow(client, path(id, WATCHED), view::concerns, |status| {
        if !json {
            lines.print(&status);
        }
        (status.summary.phase == TrainingPhase::Complete || status.summary.diverged.is_some())
            .then_some(status)
    });
    let status = ended.await?;
    output::report(json, &status, view::heading)?;
    Ok(ExitCode::from(status.summary.diverged.map_or(0, |_| EXIT_RUN_FAILED)))
}

/// Without a model, it is the newest champion that is older than the present one.
async fn new_champion(
    client: &Client,
    id: &RunId,
    model: Option<u32>,
    reason: String,
) -> Result<NewChampion, Failure> {
    let status = status(client, id, 0).await?;
    let champion =
        status.summary.champion.ok_or_else(|| Failure::failed(format!("{id} has no model yet")))?;
    let model = model.or_else(|| status.champion_before());
    let model =
        model.ok_or_else(|| Failure::failed(format!("{id} had no champion before g{champion}")))?;
    Ok(NewChampion { champion, model, reason })
}

async fn replay(
    client: &Client,
    id: &RunId,
    generation: u32,
    replace: bool,
    json: bool,
) -> Result<ExitCode, Failure> {
    order(client, id, &TrainingAction::Replay { generation, replace }).await?;
    let outcome = |status: TrainingStatus| {
        let found = status.generations.into_iter().find(|it| it.generation == generation)?;
        Some((found.replayed?, found.differing))
    };
    let ([same, other], differing) =
        follow(client, path(id, usize::MAX), view::concerns, outcome).await?;
    let counts = serde_json::json!({ "same": same, "other": other, "differing": differing });
    output::report(json, &counts, |_| {
        output::line(&format!(
            "g{generation}: {same} of {} shards have the same digest again",
            same + other
        ));
        if !differing.is_empty() {
            let verb = if replace { "replaced" } else { "different" };
            output::line(&format!("{verb}: {}", view::shards(&differing)));
        }
    })?;
    if other == 0 || replace {
        return Ok(ExitCode::SUCCESS);
    }
    output::note(
        "either the program uses randomness that is not seeded by RINGRIFT_SEED, or a node computes incorrect results; --replace keeps the new shards",
    );
    Ok(ExitCode::from(EXIT_RUN_FAILED))
}
