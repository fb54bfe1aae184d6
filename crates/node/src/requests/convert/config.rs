//! The `config` that a claimer receives: a submitter's own JSON, or a part of a run written out.

use std::collections::BTreeMap;

use ringrift_core::check::SpecError;
use ringrift_core::command::FORMAT_12;
use ringrift_core::data::DataWord;
use ringrift_core::machine::Machine;
use ringrift_core::queue::capability;
use ringrift_core::queue::item::{Item, Origin, Payload};
use ringrift_core::queue::work_type::{PAIR, PROCESS};
use ringrift_core::queue::workspace::Workspace;
use ringrift_core::run::{Contestant, JobSpec, Parameters, Play, Run, RunSpec, Task, opening};
use ringrift_wire::any_game::{BatchPair, RunnerPair};
use ringrift_wire::exact::{ExactJson, Fields};
use ringrift_wire::pair::{BookEntry, PairSpec, SecondOpening};
use ringrift_wire::process::ProcessSpec;
use ringrift_wire::rows::{self, RowAddress};
use ringrift_wire::task::columns;

use super::{json, warm};
use crate::requests::failure::Failure;

/// Whether agents run items of this type themselves.
pub fn is_ours(work_type: &str) -> bool {
    matches!(work_type, PROCESS | PAIR)
}

/// Refuses a config that this cluster's own agents could not run. Other work types are for workers
/// of the submitter's own, and so is their config. Returns what a node needs to run it.
pub fn check(work_type: &str, config: &ExactJson) -> Result<Option<String>, Failure> {
    match work_type {
        PROCESS => {
            let spec: ProcessSpec = json::parse_field("config", config)?;
            let refuse = |SpecError { field, problem }| Failure::invalid(field, problem);
            spec.check().map_err(refuse)?;
            let of_runs =
                ["upload", "output", "on_disconnect", "grace_seconds", "sigterm", "processes"];
            refuse_fields_of_runs(config, &of_runs)?;
            Ok(spec.cwd.as_deref().map(capability::with_folder))
        }
        PAIR => {
            let pair: PairSpec = json::parse_field("config", config)?;
            let refuse = |error: SpecError| {
                Failure::invalid(format!("config.{}", error.field), error.problem)
            };
            pair.validate().map_err(refuse)?;
            refuse_fields_of_runs(config, &["upload", "output", "env", "book"])?;
            Ok(pair.cwd.as_deref().map(capability::with_folder))
        }
        _of_the_submitter => Ok(None),
    }
}

/// The core does not read the config of a single item, so it could neither retain its blobs nor
/// keep it from older agents.
fn refuse_fields_of_runs(config: &ExactJson, names: &[&str]) -> Result<(), Failure> {
    let fields = config.fields();
    names.iter().find(|name| fields.contains_key(**name)).map_or(Ok(()), |name| {
        Err(Failure::invalid(format!("config.{name}"), "is for runs only; use POST /runs"))
    })
}

/// The config of an item. Null when its run has been forgotten.
pub fn render(machine: &Machine, item: &Item) -> ExactJson {
    match &item.request.payload {
        // It was JSON when it came in.
        Payload::Opaque(text) => text.parse().unwrap_or_default(),
        Payload::OfArray(element) => {
            let request = machine.array_request(element.array);
            request.map_or_else(ExactJson::default, |request| {
                of_array(&request.payload, element.index)
            })
        }
        Payload::OfRun(origin) => machine
            .run(&origin.run)
            .and_then(|run| part(machine, run, origin, item))
            .unwrap_or_default(),
    }
}

/// The config that all items of an array share, with the index of one of them: as a field, and in
/// the environment of a process.
fn of_array(shared: &Payload, index: u32) -> ExactJson {
    let Payload::Opaque(text) = shared else {
        return ExactJson::default();
    };
    let mut fields: Fields = serde_json::from_str(text).unwrap_or_default();
    if fields.contains_key("argv") {
        let env = fields.entry("env".to_owned()).or_insert_with(|| ExactJson::of(&Fields::new()));
        if env.is_object() {
            let mut variables = env.fields();
            variables.insert("RINGRIFT_INDEX".to_owned(), ExactJson::of(&index.to_string()));
            *env = ExactJson::of(&variables);
        }
    } else if let Some(own) = fields.insert("array_index".to_owned(), ExactJson::of(&index)) {
        columns::add(&mut fields, columns::PARAMETER, "array_index", own);
    }
    ExactJson::of(&fields)
}

fn part(machine: &Machine, run: &Run, origin: &Origin, item: &Item) -> Option<ExactJson> {
    let spec = &run.spec;
    let assigned = |process| ExactJson::of(&warm::assign(machine, run, origin, item, process));
    match spec {
        RunSpec::Job(job) => Some(assigned(task(job, origin))),
        RunSpec::Gauntlet(_) | RunSpec::Tournament(_) if spec.has_own_runner() => {
            Some(assigned(for_own_runner(run, origin)?))
        }
        RunSpec::Gauntlet(_) | RunSpec::Tournament(_) => {
            Some(ExactJson::of(&of_chess(machine, run, origin, item)?))
        }
    }
}

/// A pair for the built-in runner.
fn of_chess(machine: &Machine, run: &Run, origin: &Origin, item: &Item) -> Option<PairSpec> {
    let spec = &run.spec;
    let play = spec.play()?;
    let contestants = spec.contestants(origin.matchup)?;
    // Older runners refuse the field `control`.
    let tune = machine.optimization_of(run).filter(|_| machine.format() >= FORMAT_12);
    let number = if origin.is_trial() { 0 } else { spec.opening_of(origin.matchup, origin.index) };
    let mut pair = pair_spec(contestants, play, number);
    if origin.is_trial() {
        // The first match-up has the first two contestants.
        let further = spec.typical_players().skip(2).cloned();
        let at_start = tune.filter(|tune| tune.learnt == 0);
        let extremes = at_start.into_iter().flat_map(|tune| tune.spec.extremes());
        pair.trial = Some(further.chain(extremes).map(Into::into).collect());
    } else if spec.is_self_play() {
        let PairSpec { index, book, position, .. } = pair_spec(contestants, play, number + 1);
        pair.second = Some(SecondOpening { index, book, position });
    }
    // All match-ups measure the same engine, so that they have the same clocks.
    let reference = spec.players().nth(1).filter(|_second| tune.is_none());
    let reference =
        reference.filter(|one| pair.rules.scale_nps.is_some() && *one != contestants[1]);
    Some(PairSpec {
        speed_reference: reference.cloned().map(Into::into),
        control: tune.map(|tune| tune.control().into()),
        bench: super::builds::due_benches(run, origin, item).unwrap_or_default(),
        ..pair
    })
}

fn task(job: &JobSpec, origin: &Origin) -> ProcessSpec {
    let Task { each, persistent, retry_on, sigterm, processes, .. } = &job.task;
    let mut process = ProcessSpec {
        retry_on: retry_on.clone(),
        sigterm: *sigterm,
        processes: *processes,
        ..job.program().into()
    };
    process.is_template = each.stored.is_some();
    let fill = |text: &mut String| {
        *text = match each.stored {
            // Its command has escapes, but no placeholders that the worker would fill.
            Some(_) if *persistent => each.braces.fill(text, &each.names, |_| ""),
            Some(_) | None => each.fill(origin.index, text),
        };
    };
    process.argv.iter_mut().chain(process.env.values_mut()).for_each(fill);
    process.output.iter_mut().for_each(|it| *it = each.fill(origin.index, it));
    if *persistent {
        process.payload = Some(payload(each, origin));
    } else {
        process.env.insert("RINGRIFT_RUN".to_owned(), origin.run.to_string());
        process.env.insert("RINGRIFT_INDEX".to_owned(), origin.index.to_string());
    }
    process
}

fn payload(each: &Parameters, origin: &Origin) -> ExactJson {
    rows::payload(origin.index, each.row(origin.index))
}

/// The address of a task's parameters, if they are stored.
pub(crate) fn row_address(machine: &Machine, item: &Item) -> Option<Box<RowAddress>> {
    let origin = item.origin()?;
    let RunSpec::Job(JobSpec { task, .. }) = &machine.run(&origin.run)?.spec else { return None };
    let (blob, position) = task.each.stored.as_ref()?.locate(origin.index)?;
    Some(Box::new(RowAddress {
        blob,
        position,
        index: origin.index,
        names: task.each.names.clone(),
    }))
}

/// The config of a task without its program; `None` unless the item `before` it has the same persistent program.
pub(crate) fn without_program(machine: &Machine, before: &Item, item: &Item) -> Option<ExactJson> {
    let before = before.origin()?;
    let origin = item.origin()?;
    let run = machine.run(&origin.run).filter(|run| machine.training_of_run(run).is_none())?;
    let RunSpec::Job(JobSpec { task, .. }) = &run.spec else { return None };
    // The program's variables name the run and the round, and output patterns may have parameters.
    let is_same = task.persistent
        && task.workspace.output.is_empty()
        && (&before.run, before.replay) == (&origin.run, origin.replay);
    is_same.then(|| ExactJson::of(&BTreeMap::from([("payload", payload(&task.each, origin))])))
}

/// The key of a pair whose engines may stay. A later run with the same id has another key, since its engines may be rebuilt.
pub(crate) fn engines_key(machine: &Machine, item: &Item) -> Option<String> {
    let origin = item.origin().filter(|it| item.request.work_type == PAIR && !it.is_trial())?;
    let run = machine.run(&origin.run)?;
    run.spec.keeps_engines(origin.matchup).then(|| format!("{}/{}", origin.run, run.submitted.0))
}

/// The key of a run that transfers files. A later run with the same id has another key, and so another directory.
pub(crate) fn workspace_key(machine: &Machine, item: &Item) -> Option<String> {
    let run = machine.run(&item.origin()?.run)?;
    let workspace = run.spec.program().workspace;
    workspace.transfers_files().then(|| match (machine.programs_key_of(run), workspace.upload) {
        // A program that stays needs the same directory in all runs.
        (Some(key), Some(upload)) if workspace.output.is_empty() => {
            format!("{key}/{upload}/{}", workspace.setup.as_deref().unwrap_or_default())
        }
        (_, Some(upload)) if machine.provenance(&run.id).is_some_and(|it| it.code.len() > 1) => {
            format!("{}/{}/{upload}", run.id, run.submitted.0)
        }
        _ => format!("{}/{}", run.id, run.submitted.0),
    })
}

/// A pair as the task of a persistent program.
fn for_own_runner(run: &Run, origin: &Origin) -> Option<ProcessSpec> {
    let play = run.spec.play()?;
    let both = run.spec.contestants(origin.matchup)?;
    let are_maps = both.iter().all(|one| one.options.is_map());
    let member = |index| {
        let number = run.spec.opening_of(origin.matchup, index);
        let opening = opening::place(play.seed, number, play.openings.available());
        BatchPair { index, opening, seats: play.seats(number) }
    };
    let BatchPair { index, opening, seats } = member(origin.index);
    let pair = RunnerPair {
        index,
        opening,
        batch: play.batch.map_or_else(Vec::new, |_| run.spec.batch_at(index).map(member).collect()),
        contestants: both
            .map(|one| Contestant { options: one.options.to_map(), ..one.clone() }.into()),
        ordered_options: (!are_maps).then(|| both.map(|one| one.options.clone())),
        log_dialogue: play.rules.log_dialogue,
        seats,
        plies_max: play.plies_max,
        reply_timeout_ms: play.reply_timeout.0,
        time_margin_ms: play.time_margin.0,
    };
    Some(ProcessSpec { payload: Some(ExactJson::of(&pair)), ..play.program().into() })
}

fn pair_spec(contestants: [&Contestant; 2], play: &Play, index: u32) -> PairSpec {
    let Play {
        seed,
        openings,
        plies_max,
        reply_timeout,
        time_margin,
        rules,
        window: _,
        priority: _,
        demand: _,
        workspace: Workspace { cwd, upload, setup, output },
        unpinned: _,
        env,
        labels: _,
        capabilities: _,
        runner: _,
        players: _,
        counts_repeats_once: _,
        bench: _,
        thread_cpus: _,
        batch: _,
        timeout: _,
    } = play;
    PairSpec {
        contestants: contestants.map(|one| one.clone().into()),
        seed: *seed,
        book: openings.stored().map(|book| BookEntry {
            file: DataWord::Input(book.blob).to_string(),
            place: opening::place(*seed, index, book.count.into()),
        }),
        index,
        opening_plies: openings.plies(),
        position: openings.position(*seed, index).map(ToOwned::to_owned),
        moves: Vec::new(),
        plies_max: *plies_max,
        reply_timeout_ms: reply_timeout.0,
        time_margin_ms: time_margin.0,
        rules: (*rules).into(),
        speed_reference: None,
        control: None,
        second: None,
        cwd: cwd.clone(),
        upload: *upload,
        setup: setup.clone(),
        output: output.clone(),
        env: env.clone(),
        trial: None,
        bench: BTreeMap::new(),
    }
}
