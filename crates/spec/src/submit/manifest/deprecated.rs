//! The fields that released versions accepted, and the fields that replace them.
//!
//! `{command: [x], resources: {cpuMilli: 500}}` becomes `{template: {command: [x]}, resources: {cpu: 500m}}`.

use std::convert::identity;

use serde_json::{Value, json};

use super::take;

/// The deprecated path, the current one, and the function that converts the value.
type Rename = (&'static str, &'static str, fn(Value) -> Value);

const RUN: &[Rename] = &[
    ("queue", "queueName", identity),
    ("resources.cpuMilli", "resources.cpu", |it| with_unit(it, 1.0, "m")),
    ("resources.memoryMib", "resources.memory", |it| with_unit(it, 1.0, "Mi")),
    ("resources.gpuMilli", "resources.gpu", |it| with_unit(it, 1.0, "m")),
    ("resources.diskFreeMib", "resources.disk", |it| with_unit(it, 1.0, "Mi")),
];
const JOB: &[Rename] = &[
    ("command", "template.command", identity),
    ("env", "template.env", identity),
    ("timeoutSeconds", "taskTimeoutSeconds", identity),
    ("nodeLabels", "placement.nodeLabels", identity),
];
/// The defaults of the release whose Jobs had `command` in place of `template`.
const JOB_DEFAULTS: [(&str, u32); 3] =
    [("maxAttempts", 3), ("parallelism", 16), ("taskTimeoutSeconds", 3_600)];
const PLAY: &[Rename] =
    &[("play.window", "parallelism", identity), ("play.priority", "priority", identity)];
const STOP: &[Rename] = &[
    ("stop.pairsMin", "test.pairsMin", identity),
    ("stop.pairsMax", "test.pairsMax", identity),
    ("stop.model", "test.model", identity),
    ("stop.elo0Milli", "test.elo0", |it| with_unit(it, 1_000.0, "")),
    ("stop.elo1Milli", "test.elo1", |it| with_unit(it, 1_000.0, "")),
    ("stop.alphaPpm", "test.falsePromotion", |it| with_unit(it, 10_000.0, "%")),
    ("stop.betaPpm", "test.falseRejection", |it| with_unit(it, 10_000.0, "%")),
];
const CONTESTANT: &[Rename] = &[
    ("nodes", "limit.nodes", identity),
    ("depth", "limit.depth", identity),
    ("moveTimeMilliseconds", "limit.moveTimeMilliseconds", identity),
];
/// Only files could have these, which are the agents' spellings.
const TRAINING: &[Rename] = &[
    ("play.resources", "resources", identity),
    ("generation.games_per_shard", "generation.gamesPerShard", identity),
    ("window.positions_min", "window.positionsMin", identity),
    ("window.positions_max", "window.positionsMax", identity),
    ("learning.reuse_milli", "learning.reuseMilli", identity),
    ("learning.restart_after", "learning.restartAfter", identity),
    ("react.audit_ppm", "react.auditPpm", identity),
    ("react.pace.elo_slow", "react.pace.eloSlow", identity),
    ("react.pace.elo_fast", "react.pace.eloFast", identity),
    ("react.plateau.elo_max", "react.plateau.eloMax", identity),
    ("react.rollback.elo_drop", "react.rollback.eloDrop", identity),
    ("react.rollback.per_day_max", "react.rollback.perDayMax", identity),
];
/// A file may have `[]` for these objects of a Training, as the HTTP form may.
const EMPTY_LISTS: [&str; 6] =
    ["/learning", "/react", "/react/pace", "/react/plateau", "/react/rollback", "/window"];

/// A deprecated field that a spec had.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeprecatedField {
    /// Its path, such as `spec.baselines[0].nodes`.
    pub old: String,
    /// The path of the field that has its value now.
    pub new: String,
    /// Whether that field had another value. The API server fills in defaults, so the deprecated
    /// field takes precedence.
    pub overrides: bool,
}

/// Moves the values of deprecated fields to the current ones, and fills in an older Job's defaults.
pub(super) fn upgrade(kind: &str, spec: &mut Value) -> Vec<DeprecatedField> {
    let renames = match kind {
        "Job" => [JOB, RUN].concat(),
        "Gauntlet" => [STOP, PLAY, RUN].concat(),
        "Tournament" => [PLAY, RUN].concat(),
        "Training" => TRAINING.to_vec(),
        _ => return Vec::new(),
    };
    let mut found = rename("spec", spec, &renames);
    if found.iter().any(|field| field.old == "spec.command") {
        for (name, default) in JOB_DEFAULTS {
            if spec[name].is_null() {
                spec[name] = default.into();
            }
        }
    }
    if spec["stop"].as_object().is_some_and(|rest| rest.is_empty()) {
        take(spec, "stop");
    }
    if kind == "Training" && spec["play"]["state"] == false {
        take(spec, "play.state");
    }
    for path in EMPTY_LISTS {
        if let Some(list) = spec.pointer_mut(path).filter(|it| **it == json!([])) {
            *list = json!({});
        }
    }
    for name in ["candidate", "baselines", "contestants"] {
        match spec.get_mut(name) {
            Some(Value::Array(list)) => {
                for (at, one) in list.iter_mut().enumerate() {
                    found.extend(rename(&format!("spec.{name}[{at}]"), one, CONTESTANT));
                }
            }
            Some(one) => found.extend(rename(&format!("spec.{name}"), one, CONTESTANT)),
            None => {}
        }
    }
    found
}

fn rename(path: &str, object: &mut Value, renames: &[Rename]) -> Vec<DeprecatedField> {
    let one = |(old, new, convert): &Rename| {
        let value = convert(take(object, old)?);
        // A parent that is no object stays, and the spec is refused for it.
        let place = new.split('.').try_fold(&mut *object, |outer, name| {
            if outer.is_object() || outer.is_null() { Some(&mut outer[name]) } else { None }
        })?;
        let overrides = !place.is_null() && *place != value;
        *place = value;
        Some(DeprecatedField {
            old: format!("{path}.{old}"),
            new: format!("{path}.{new}"),
            overrides,
        })
    };
    renames.iter().filter_map(one).collect()
}

/// The quotients have at most ten digits, so a float prints them exactly.
fn with_unit(value: Value, divisor: f64, unit: &str) -> Value {
    let number = value.as_f64().or_else(|| value.as_str()?.parse().ok());
    number.map_or(value, |number| format!("{}{unit}", number / divisor).into())
}
