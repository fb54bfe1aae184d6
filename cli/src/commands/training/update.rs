//! `ringrift training update`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use ringrift_client::Client;
use ringrift_core::id::RunId;
use ringrift_wire::training::{TrainingAction, TrainingSpec, TrainingUpdate, merge_diff};
use serde_json::json;

use super::source::{SpecFlags, TrainingFile};
use super::{assignment, order, python, spec, status, view};
use crate::input::budget::note_if_kept;
use crate::input::program::key_value;
use crate::output::{self, Failure, print};

#[derive(Debug, clap::Args)]
pub(crate) struct UpdateFlags {
    /// The Training.
    id: RunId,
    /// An existing setting such as `lr=0.003`, `games=2000`, or a field of `training spec` such as
    /// `train.resources.gpus=1`. `settings.NAME=VALUE` adds a setting, and `null` removes a value.
    #[arg(value_name = "NAME=VALUE", value_parser = key_value)]
    assignments: Vec<(String, String)>,
    /// The same as --file with the Training's Python file in the current directory.
    #[arg(long, conflicts_with = "file")]
    code: bool,
    /// Upload this file's directory, and apply the values that have changed in the file since it was
    /// last used. Earlier flags and updates of other values stay.
    #[arg(short, long)]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: SpecFlags,
}

pub(super) async fn run(
    client: &Client,
    UpdateFlags { id, assignments, code, file, flags }: UpdateFlags,
    json: bool,
) -> Result<ExitCode, Failure> {
    let before = status(client, &id, 0).await?.summary.revision;
    let current = spec(client, &id, None).await?;
    let file = if code { Some(code_of(&id, &current)?) } else { file };
    let mut flagged = current.clone();
    let mut declared = None;
    if let Some(path) = &file {
        let TrainingFile { start, declared: of_file, .. } =
            flags.read(client, path, python::root_of(&current, path).as_deref()).await?;
        note_if_kept(client, id.as_str(), start.budget).await;
        flagged = start.spec;
        declared = Some(of_file);
        if current.upload.is_none() {
            flags.activate(&mut flagged);
        }
    } else {
        flags.apply(client, &mut flagged, Path::new("")).await?;
    }
    let mut patch = merge_diff(&json!(declared.as_ref().unwrap_or(&current)), &json!(flagged));
    if file.is_some()
        && let Some(upload) = flagged.upload
    {
        // An unchanged directory still replaces that of an earlier --upload.
        patch["upload"] = upload.into();
        patch["cwd"] = json!(null);
    }
    let mut known = current;
    known.settings.extend(flagged.settings);
    assignment::add_to(&mut patch, &assignments, &known).map_err(Failure::usage)?;
    let update =
        TrainingUpdate { spec: declared.clone(), patch: Some(patch), ..TrainingUpdate::default() };
    let summary = order(client, &id, &TrainingAction::Update(Box::new(update))).await?;
    let after = status(client, &id, 0).await?;
    for (name, of_file) in declared.iter().flat_map(|spec| &spec.settings) {
        if let Some(value) = after.settings.get(name).filter(|value| *value != of_file) {
            output::note(&format!("{name} is {value} by an update, though the file has {of_file}"));
        }
    }
    view::warnings(&after).for_each(|warning| output::note(&warning));
    print(json, &summary, |_| view::updated(&after, before))
}

fn code_of(id: &RunId, spec: &TrainingSpec) -> Result<PathBuf, Failure> {
    match python::file_of(spec) {
        Some(file) if file.exists() => Ok(file),
        Some(file) => Err(Failure::usage(format!(
            "{} is not in this directory; use --file PATH in place of --code",
            file.display()
        ))),
        None => Err(Failure::usage(format!(
            "{id} was not started from a Python file; send its code with --upload DIR or --file"
        ))),
    }
}
