//! The tasks of a Training's persistent programs. A worker reuses a process only for an equal command, environment
//! and directory, so all that differs between the runs moves into the payload.

use ringrift_core::command::FORMAT_10;
use ringrift_core::data::DataWord;
use ringrift_core::machine::Machine;
use ringrift_core::queue::item::{Item, Origin};
use ringrift_core::queue::process::AGENTS_VARIABLES;
use ringrift_core::run::{Run, RunSpec};
use ringrift_core::training::Stage;
use ringrift_wire::exact::ExactJson;
use ringrift_wire::process::ProcessSpec;
use ringrift_wire::warm::TrainingPart;

/// The part of an item in a Training. Leaders of older formats could not read the results that it allows.
pub(super) fn part(machine: &Machine, item: &Item) -> Option<Box<TrainingPart>> {
    if machine.format() < FORMAT_10 {
        return None;
    }
    let run = machine.run(&item.origin()?.run)?;
    let training = machine.training_of_run(run)?;
    Some(Box::new(TrainingPart {
        role: role(run).to_owned(),
        programs_key: training.programs_key(),
        shares_gpus: training.spec.shares_gpus,
        streams: training.model_to_stream(&run.id).is_some(),
    }))
}

/// A retry gets a new program.
pub(super) fn reuse_key(machine: &Machine, item: &Item) -> Option<String> {
    let origin = item.origin().filter(|origin| origin.replay == 0)?;
    let run = machine.run(&origin.run)?;
    let key = run.reuse_key()?;
    if machine.training_of_run(run).is_some() { None } else { Some(key) }
}

fn role(run: &Run) -> &'static str {
    match run.spec {
        RunSpec::Job(_) if Stage::Init.is_of(run.id.as_str()) => "init",
        RunSpec::Job(_) if Stage::Prepare.is_of(run.id.as_str()) => "prepare",
        RunSpec::Job(_) if Stage::Train.is_of(run.id.as_str()) => "train",
        RunSpec::Job(_) => "play",
        RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => "match",
    }
}

/// Sets the variables that decide which tasks share a persistent program. Outside a Training, a later run or a retry
/// starts a new program, which reads its code and its model again.
pub(super) fn assign(
    machine: &Machine,
    run: &Run,
    origin: &Origin,
    item: &Item,
    mut process: ProcessSpec,
) -> ProcessSpec {
    if process.payload.is_none() {
        return process;
    }
    let training = machine.training_of_run(run);
    if let Some(training) = training
        && let Some((model, digest)) = training.model_to_stream(&run.id)
    {
        process.env.insert("RINGRIFT_SEED".to_owned(), training.seed_to_stream(item).to_string());
        process.env.insert("RINGRIFT_MODEL".to_owned(), DataWord::Input(digest).to_string());
        process.env.insert("RINGRIFT_MODEL_NAME".to_owned(), format!("g{model}"));
    }
    let kept = training.and_then(|it| Some((it.id.to_string(), it.programs_key()?)));
    if kept.is_some() || training.is_some() && matches!(run.spec, RunSpec::Job(_)) {
        move_variables(&mut process, role(run));
    }
    let (id, round) = kept
        .unwrap_or_else(|| (run.id.to_string(), format!("{}.{}", run.submitted.0, origin.replay)));
    process.env.extend([("RINGRIFT_RUN".to_owned(), id), ("RINGRIFT_ROUND".to_owned(), round)]);
    // A persistent program gets no temporary directory.
    if process.upload.is_none() && process.output.is_empty() {
        process.cwd.get_or_insert_with(|| "/".to_owned());
    }
    process
}

/// `RINGRIFT_MODEL` becomes the field `model`.
fn move_variables(process: &mut ProcessSpec, role: &str) {
    let mut fields = process.payload.take().unwrap_or_default().fields();
    // These parameters have only filled the variables.
    fields.retain(|name, _| !name.starts_with("ringrift_"));
    fields.insert("role".to_owned(), ExactJson::of(role));
    process.env.retain(|name, value| {
        let field = name.strip_prefix(AGENTS_VARIABLES);
        fields
            .extend(field.map(|field| (field.to_ascii_lowercase(), ExactJson::of(value.as_str()))));
        field.is_none()
    });
    process.payload = Some(ExactJson::of(&fields));
}
