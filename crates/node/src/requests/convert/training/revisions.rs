//! Updates of a Training's spec, and their history.

use std::collections::BTreeSet;

use ringrift_core::id::CallerName;
use ringrift_core::queue::pool;
use ringrift_core::training::{SpecUpdate, Training, TrainingChange, TrainingSpec};
use ringrift_spec::play::http::PLIES_DEFAULT;
use ringrift_spec::training::http::from_stored;
use ringrift_wire::training::{self as wire, FieldChange, merge_patch};
use serde_json::{Map, Value, json};

use super::spec::{put_into_pools, spec};
use crate::requests::convert::json::of_shape;
use crate::requests::convert::unix_seconds;
use crate::requests::failure::Failure;

/// A limit has exactly one field, so it is replaced as a whole.
const LIMIT: &str = "/gate/limit";

/// The spec of a revision, with which another Training could be started.
pub fn spec_at(training: &Training, revision: u32) -> wire::TrainingSpec {
    let mut spec = from_stored::spec(training.spec_at(revision));
    if let Some(imported) = &training.spec_at(0).imported {
        spec.initial.games = imported.shards.iter().map(ToString::to_string).collect();
        spec.initial.positions = imported.positions;
    }
    spec
}

/// A spec as JSON. It always has `settings`, so that these are merged and compared one by one.
fn document(spec: &TrainingSpec) -> Value {
    let mut document = json!(from_stored::spec(spec));
    document["settings"] = json!(from_stored::settings(spec));
    document
}

/// The pools of the players, of the trainer and of `prepare`.
fn pools(spec: &TrainingSpec) -> [Option<&str>; 3] {
    [Some(&spec.play), Some(&spec.train), spec.prepare.as_deref()]
        .map(|job| pool::among(&job?.needs.capabilities))
}

pub(super) fn update(
    training: &Training,
    update: wire::TrainingUpdate,
    by: Option<CallerName>,
) -> Result<TrainingChange, Failure> {
    let wire::TrainingUpdate { spec: whole, patch, pool, train_pool, prepare_pool } = update;
    let [old_pool, old_train_pool, old_prepare_pool] = pools(&training.spec);
    let train_pool = train_pool.as_deref().or(pool.as_deref()).or(old_train_pool);
    let prepare_pool = prepare_pool.as_deref().or(pool.as_deref()).or(old_prepare_pool);
    let convert = |mut given: wire::TrainingSpec| {
        given.initial = initial(training, given.initial)?;
        let mut converted = spec(&training.id, given)?;
        put_into_pools(&mut converted, pool.as_deref().or(old_pool), train_pool, prepare_pool)?;
        Ok::<_, Failure>(converted)
    };
    let old = training.declared.as_deref().unwrap_or(&training.spec);
    let declared = whole.map(|it| convert(with_length_of(old, it))).transpose()?;
    let mut merged = document(&training.spec);
    if let Some(new) = &declared {
        apply_changes("", &mut merged, &document(old), &document(new));
    }
    if let Some(patch) = &patch {
        if !patch.is_object() {
            return Err(Failure::invalid("patch", "must be an object with fields of the spec"));
        }
        if let Some(limit) = merged.pointer_mut(LIMIT).and_then(Value::as_object_mut)
            && let Some(new) = patch.pointer(LIMIT)
        {
            limit.retain(|kind, _| new.get(kind).is_some());
        }
        // The state of an earlier candidate does not fit a new one.
        if patch.get("candidate").is_some_and(|new| *new != merged["candidate"]) {
            merged["candidate_state"] = Value::Null;
        }
        merge_patch(&mut merged, patch);
    }
    let merged: wire::TrainingSpec = serde_path_to_error::deserialize(merged)
        .map_err(|error| of_shape(&error.path().to_string(), &error.inner().to_string()))?;
    let update = SpecUpdate { base: training.revision(), spec: convert(merged)?, declared, by };
    Ok(TrainingChange::Update(Box::new(update)))
}

/// Formats before 11 gave Go the default length of chess. An update that names no length keeps that one.
fn with_length_of(old: &TrainingSpec, mut new: wire::TrainingSpec) -> wire::TrainingSpec {
    if let Some((new, old)) = new.gate.as_mut().zip(old.gate.as_ref())
        && old.play.plies_max == PLIES_DEFAULT
        && new.play.runner.as_ref().is_some_and(|it| it.argv == old.play.runner)
    {
        new.play.plies_max.get_or_insert(PLIES_DEFAULT);
    }
    new
}

/// The `initial` of an update. It need not repeat the model and the games, and its program counts only until there is a model.
fn initial(training: &Training, new: wire::InitialModel) -> Result<wire::InitialModel, Failure> {
    let first = spec_at(training, 0).initial;
    for (field, differs) in [
        ("initial.model", new.model.is_some() && new.model != first.model),
        ("initial.state", new.state.is_some() && new.state != first.state),
        ("initial.games", !new.games.is_empty() && new.games != first.games),
        ("initial.fork", new.fork.is_some() && new.fork != first.fork),
        ("initial.positions", new.positions.is_some() && new.positions != first.positions),
        (
            "initial.positions_before",
            new.positions_before.is_some_and(|new| new != first.positions_before.unwrap_or(0)),
        ),
    ] {
        if differs {
            return Err(Failure::invalid(field, "cannot be changed; start another Training"));
        }
    }
    let mut initial = from_stored::initial(&training.spec);
    if training.champion().is_none() && initial.program.is_some() && new.program.is_some() {
        initial.program = new.program;
    }
    Ok(initial)
}

/// The names of the fields in which two objects differ.
fn differing<'a>(old: &'a Value, new: &'a Value) -> BTreeSet<&'a String> {
    let names = [old, new].into_iter().filter_map(Value::as_object).flat_map(Map::keys);
    names.filter(|name| old.get(*name) != new.get(*name)).collect()
}

/// Makes the changes from `old` to `new` in `current`. Unlike a merge patch, it keeps a setting that is null.
fn apply_changes(pointer: &str, current: &mut Value, old: &Value, new: &Value) {
    let changes_by_field = new.is_object() && pointer != LIMIT;
    let fields = if changes_by_field { current.as_object_mut() } else { None };
    let Some(fields) = fields else {
        return current.clone_from(new);
    };
    for name in differing(old, new) {
        if let Some(value) = new.get(name) {
            let field = fields.entry(name).or_insert(Value::Null);
            apply_changes(&format!("{pointer}/{name}"), field, &old[name], value);
        } else {
            fields.remove(name);
        }
    }
}

fn changes(prefix: &str, old: &Value, new: &Value) -> Vec<FieldChange> {
    let of_field = |name: &String| match (format!("{prefix}{name}"), &old[name], &new[name]) {
        (path, old, new) if old.is_object() && new.is_object() => {
            changes(&format!("{path}."), old, new)
        }
        (path, old, new) => vec![FieldChange { path, old: old.clone(), new: new.clone() }],
    };
    differing(old, new).into_iter().flat_map(of_field).collect()
}

pub(super) fn history(training: &Training) -> Vec<wire::RevisionStatus> {
    let shown = |spec: &TrainingSpec| {
        let mut document = document(spec);
        [document["pool"], document["train_pool"], document["prepare_pool"]] =
            pools(spec).map(Value::from);
        document
    };
    let mut history = Vec::new();
    let mut generation = 0;
    for (revision, it) in (1..).zip(&training.revisions) {
        while training.generation(generation).is_some_and(|it| it.revisions.newest() < revision) {
            generation += 1;
        }
        history.push(wire::RevisionStatus {
            revision,
            generation,
            at: unix_seconds(it.at),
            by: it.by.clone().map(String::from),
            fields: changes("", &shown(&it.replaced), &shown(training.spec_at(revision))),
        });
    }
    history
}
