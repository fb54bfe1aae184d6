//! Custom resources as runs: the YAML that `kubectl apply` takes, for a cluster without Kubernetes too.
//!
//! The spec `{template: {command: [train]}, maxAttempts: 2}` of a Job is `{"argv": ["train"], "max_attempts": 2}` for the
//! agents. The tables here name each field on both sides.

mod deprecated;
mod loops;
pub mod number;
mod object;
mod spelling;
mod training_object;

use serde::Deserialize;
use serde_json::{Map, Value, json};

pub use self::deprecated::DeprecatedField;
pub use self::object::{API_VERSION, job_object};
pub use self::spelling::Spelling;
pub use self::training_object::training_object;
use crate::pair::Limit;
use crate::run::{RunSpec, default_queue};

/// The fields that only the controller carries out. It removes them before it calls [`run`].
pub const OF_CONTROLLER: [&str; 12] = [
    "activeDeadlineSeconds",
    "after",
    "deleteChampion",
    "engineName",
    "image",
    "pendingDeadlineSeconds",
    "runnerPoolName",
    "suspend",
    "template.image",
    "train.runnerPoolName",
    "ttlSecondsAfterFailed",
    "ttlSecondsAfterSucceeded",
];

/// A field of a resource: its path, its path for the agents, and the function that converts its value.
type Field = (&'static str, &'static str, fn(Value) -> Converted);
type Converted = Result<Value, ManifestError>;

const RESOURCES: &[Field] = &[
    ("resources.cpu", "resources.cpu", fraction),
    ("resources.memory", "resources.memory_mib", mebibytes),
    ("resources.gpu", "resources.gpus", fraction),
    ("resources.gpuMemory", "resources.gpu_memory_mib", mebibytes),
    ("resources.disk", "resources.disk_free_mib", mebibytes),
    ("resources.staySeconds", "resources.stay_seconds", Ok),
];
const JOB: &[Field] = &[
    ("template.command", "argv", Ok),
    ("template.env", "env", environment),
    ("template.workingDir", "cwd", Ok),
    ("template.upload", "upload", Ok),
    ("template.setup", "setup", Ok),
    ("template.output", "output", Ok),
    ("onDisconnect", "on_disconnect", lower_case),
    ("graceSeconds", "grace_seconds", Ok),
    ("template.each", "each", Ok),
    ("template.eachBlobs", "each_blobs", Ok),
    ("template.mode", "persistent", is_stream),
    ("completions", "completions", Ok),
    ("parallelism", "parallelism", Ok),
    ("priority", "priority", Ok),
    ("maxAttempts", "max_attempts", Ok),
    ("retryOn", "retry_on", Ok),
    ("maxFailures", "max_failures", Ok),
    ("taskTimeoutSeconds", "timeout_seconds", Ok),
    ("placement.nodeLabels", "labels", Ok),
];
const PLAY: &[Field] = &[
    ("parallelism", "play.window", Ok),
    ("priority", "play.priority", Ok),
    ("play.seed", "play.seed", Ok),
    ("play.openingPlies", "play.opening_plies", Ok),
    ("play.openings", "play.openings", Ok),
    ("play.book", "play.book", Ok),
    ("play.unpinned", "play.unpinned", Ok),
    ("play.pliesMax", "play.plies_max", Ok),
    ("play.replyTimeoutSeconds", "play.reply_timeout_seconds", Ok),
    ("play.timeMarginMilliseconds", "play.time_margin_ms", Ok),
    ("play.variant", "play.rules.variant", lower_case),
    ("play.draw.moveNumber", "play.rules.draw.move_number", Ok),
    ("play.draw.moveCount", "play.rules.draw.move_count", Ok),
    ("play.draw.score", "play.rules.draw.score", Ok),
    ("play.resign.moveCount", "play.rules.resign.move_count", Ok),
    ("play.resign.score", "play.rules.resign.score", Ok),
    ("play.resign.twoSided", "play.rules.resign.two_sided", Ok),
    ("play.scaleNps", "play.rules.scale_nps", Ok),
    ("play.logDialogue", "play.rules.log_dialogue", Ok),
    ("play.workingDir", "play.cwd", Ok),
    ("play.upload", "play.upload", Ok),
    ("play.setup", "play.setup", Ok),
    ("play.output", "play.output", Ok),
    ("play.env", "play.env", environment),
    ("play.players", "play.players", Ok),
    ("play.runner.command", "play.runner.argv", Ok),
    ("play.runner.openings", "play.runner.openings", Ok),
];
const GAUNTLET: &[Field] = &[
    ("candidate", "candidate", contestant),
    ("baselines", "baselines", contestants),
    ("test.pairsMin", "stop.pairs_min", Ok),
    ("test.pairsMax", "stop.pairs_max", Ok),
    ("test.model", "stop.model", lower_case),
    ("test.elo0", "stop.elo0_milli", thousandths),
    ("test.elo1", "stop.elo1_milli", thousandths),
    ("test.falsePromotion", "stop.alpha_ppm", millionths),
    ("test.falseRejection", "stop.beta_ppm", millionths),
    ("test.baselines", "stop.baselines", hypotheses),
];
const HYPOTHESES: &[Field] =
    &[("elo0", "elo0_milli", thousandths), ("elo1", "elo1_milli", thousandths)];
const TOURNAMENT: &[Field] = &[("contestants", "contestants", contestants), ("pairs", "pairs", Ok)];
const CONTESTANT: &[Field] = &[
    ("name", "name", Ok),
    ("command", "argv", Ok),
    ("options", "options", Ok),
    ("limit.nodes", "limit.nodes", Ok),
    ("limit.depth", "limit.depth", Ok),
    ("limit.moveTimeMilliseconds", "limit.movetime_ms", Ok),
    ("limit.clock", "limit.clock", clock),
];

const ONE_LIMIT: &str = "must have exactly one of nodes, depth, moveTimeMilliseconds, clock";
const NEEDS_KUBERNETES: &str = "needs Kubernetes; use kubectl apply, or leave the field out";

/// Why a resource is no run.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {problem}")]
pub struct ManifestError {
    /// The field, such as `spec.play.openingPlies`.
    pub field: String,
    /// The fault.
    pub problem: String,
}

impl ManifestError {
    fn new(field: &str, problem: impl Into<String>) -> Self {
        Self { field: field.to_owned(), problem: problem.into() }
    }

    /// The same fault, seen from the field around it.
    fn inside(self, outer: &str) -> Self {
        let dot = if self.field.is_empty() || self.field.starts_with('[') { "" } else { "." };
        Self { field: format!("{outer}{dot}{}", self.field), ..self }
    }
}

/// The run that a resource of this kind with this spec stands for, and its queue.
///
/// # Errors
/// [`ManifestError`] for the first field that is unknown or out of range.
pub fn run(kind: &str, mut spec: Value) -> Result<(String, RunSpec), ManifestError> {
    let fields = fields_of(kind).ok_or_else(|| {
        let kinds = "Job, Gauntlet, Tournament, Training, Optimization";
        ManifestError::new("kind", format!("is {kind:?}, not one of {kinds}"))
    })?;
    let queue = match take(&mut spec, "queueName") {
        Some(Value::String(queue)) => queue,
        Some(_) => return Err(ManifestError::new("spec.queueName", "must be a name")),
        None => default_queue(),
    };
    // A resource that `kubectl get` printed has these two.
    take(&mut spec, "clusterName");
    if spec["suspend"] == false {
        take(&mut spec, "suspend");
    }
    for field in ["gate", "engine"] {
        if let Some(engine) = spec.get_mut(field) {
            join_options(engine).map_err(|error| error.inside(field).inside("spec"))?;
        }
    }
    let mut spec = convert(spec, &fields).map_err(|error| error.inside("spec"))?;
    if kind == "Training" {
        loops::share_resources(&mut spec);
        loops::move_priority(&mut spec);
    }
    let read = serde_path_to_error::deserialize(json!({ kind.to_ascii_lowercase(): spec }));
    let spec = read.map_err(|error| {
        let path = error.path().to_string();
        let field =
            spelling::in_resource(path.split_once('.').map_or("", |(_kind, path)| path), &fields);
        let problem = spelling::of_parser(&error.into_inner().to_string());
        ManifestError::new(&field, problem).inside("spec")
    })?;
    Ok((queue, spec))
}

fn fields_of(kind: &str) -> Option<Vec<Field>> {
    Some(match kind {
        "Job" => [JOB, RESOURCES].concat(),
        "Gauntlet" => [GAUNTLET, PLAY, RESOURCES].concat(),
        "Tournament" => [TOURNAMENT, PLAY, RESOURCES].concat(),
        "Training" => loops::TRAINING.into(),
        "Optimization" => [loops::OPTIMIZATION, &PLAY[1..], RESOURCES].concat(),
        _ => return None,
    })
}

/// Removes the field at a path such as `template.image`, and returns it unless it is null.
pub fn take(whole: &mut Value, path: &str) -> Option<Value> {
    match path.split_once('.') {
        Some((outer, rest)) => take(whole.get_mut(outer)?, rest),
        None => whole.as_object_mut()?.remove(path).filter(|value| !value.is_null()),
    }
}

/// Converts the fields of an object, and refuses all others.
fn convert(mut given: Value, fields: &[Field]) -> Converted {
    let mut converted = json!({});
    for (from, to, read) in fields {
        if let Some(value) = take(&mut given, from) {
            *to.split('.').fold(&mut converted, |outer, name| &mut outer[name]) =
                read(value).map_err(|it| it.inside(from))?;
        }
    }
    refuse_rest("", &given, fields)?;
    Ok(converted)
}

/// `rest` is what no field has taken from the object at `prefix`, such as `template.`.
fn refuse_rest(prefix: &str, rest: &Value, fields: &[Field]) -> Result<(), ManifestError> {
    let rest = rest
        .as_object()
        .ok_or_else(|| ManifestError::new(prefix.trim_end_matches('.'), "must be an object"))?;
    for (name, value) in rest.iter().filter(|(_, value)| !value.is_null()) {
        let (path, inner) = (format!("{prefix}{name}"), format!("{prefix}{name}."));
        if !fields.iter().any(|(from, _, _)| from.starts_with(&inner)) {
            let problem = if OF_CONTROLLER.contains(&path.as_str()) {
                NEEDS_KUBERNETES
            } else {
                "unknown field"
            };
            return Err(ManifestError::new(&path, problem));
        }
        refuse_rest(&inner, value, fields)?;
    }
    Ok(())
}

fn refused(problem: impl Into<String>) -> ManifestError {
    ManifestError::new("", problem)
}

/// A field of a resource cannot be either a map or a list, so `orderedOptions` is a field of its own. It follows `options`.
fn join_options(engine: &mut Value) -> Result<(), ManifestError> {
    let Some(ordered) = take(engine, "orderedOptions") else { return Ok(()) };
    let by_name = take(engine, "options").unwrap_or_else(|| json!({}));
    let (Value::Object(by_name), Value::Array(ordered)) = (by_name, ordered) else {
        return Err(ManifestError::new("orderedOptions", "must be a list, and options a map"));
    };
    let first = by_name.into_iter().map(|(name, value)| json!({ "name": name, "value": value }));
    engine["options"] = first.chain(ordered).collect();
    Ok(())
}

fn contestant(mut given: Value) -> Converted {
    join_options(&mut given)?;
    let converted = convert(given, CONTESTANT)?;
    let has_one_limit = converted["limit"].as_object().is_some_and(|limits| limits.len() == 1);
    if has_one_limit { Ok(converted) } else { Err(ManifestError::new("limit", ONE_LIMIT)) }
}

fn contestants(given: Value) -> Converted {
    let Value::Array(list) = given else { return Err(refused("must be a list")) };
    let one = |(at, value)| contestant(value).map_err(|error| error.inside(&format!("[{at}]")));
    list.into_iter().enumerate().map(one).collect()
}

fn hypotheses(given: Value) -> Converted {
    let Value::Object(by_name) = given else { return Err(refused("must be an object")) };
    let one = |(name, own): (String, Value)| {
        Ok((name.clone(), convert(own, HYPOTHESES).map_err(|it| it.inside(&name))?))
    };
    by_name.into_iter().map(one).collect::<Result<Map<_, _>, _>>().map(Value::Object)
}

/// Kubernetes has a list of names and values, the agents a map.
fn environment(given: Value) -> Converted {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct Variable {
        name: String,
        #[serde(default)]
        value: String,
        value_from: Option<Value>,
    }
    let list: Vec<Variable> =
        serde_json::from_value(given).map_err(|error| refused(error.to_string()))?;
    match list.iter().position(|variable| variable.value_from.is_some()) {
        Some(at) => Err(ManifestError::new(&format!("[{at}].valueFrom"), NEEDS_KUBERNETES)),
        None => Ok(list.into_iter().map(|variable| (variable.name, variable.value)).collect()),
    }
}

fn is_stream(mode: Value) -> Converted {
    match mode.as_str() {
        Some("Process") => Ok(false.into()),
        Some("Stream") => Ok(true.into()),
        Some(_) | None => Err(refused(format!("is {mode}, not Process or Stream"))),
    }
}

fn lower_case(word: Value) -> Converted {
    Ok(word.as_str().map(|word| word.to_ascii_lowercase().into()).unwrap_or(word))
}

fn fraction(given: Value) -> Converted {
    let milli = number::milli(&given)
        .ok_or_else(|| refused(format!("is {given}, not a quantity such as 2 or 500m")))?;
    Ok(json!(f64::from(milli) / 1_000.0))
}

fn mebibytes(given: Value) -> Converted {
    let refuse = || refused(format!("is {given}, not a quantity such as 512Mi or 4Gi"));
    number::mebibytes(&given).map(Value::from).ok_or_else(refuse)
}

fn thousandths(given: Value) -> Converted {
    let refuse = || refused(format!("is {given}, not a number with at most three decimals"));
    number::scaled(&number::text(&given), 3).map(Value::from).ok_or_else(refuse)
}

fn millionths(given: Value) -> Converted {
    let rate =
        number::text(&given).strip_suffix('%').and_then(|percent| number::scaled(percent, 4));
    rate.map(Value::from).ok_or_else(|| refused(format!("is {given}, not a percentage such as 5%")))
}

fn clock(given: Value) -> Converted {
    let mut limit = json!(Limit::from_time_control(&number::text(&given)).map_err(refused)?);
    Ok(limit["clock"].take())
}

#[cfg(test)]
mod tests {
    use ringrift_support::specs::{Part, cases, with};

    use super::*;

    fn job(fields: &Value) -> Value {
        with(json!({ "template": { "command": ["x"] } }), fields)
    }

    /// A whole spec around the fields of a case, as a custom resource has it and as the agents have it.
    fn whole(part: Part, [object, agents]: [Value; 2]) -> (&'static str, [Value; 2]) {
        let engine = json!({ "name": "old", "command": ["own"], "limit": { "nodes": 9 } });
        let for_agents = json!({ "name": "old", "argv": ["own"], "limit": { "nodes": 9 } });
        match part {
            Part::Process | Part::Job => {
                ("Job", [job(&object), with(json!({ "argv": ["x"] }), &agents)])
            }
            Part::Contestant => {
                let new = |engine: &Value| with(engine.clone(), &json!({ "name": "new" }));
                let object = with(new(&engine), &object);
                let agents = with(new(&for_agents), &agents);
                let both = [(engine, object), (for_agents, agents)];
                let both = both.map(|(old, new)| json!({ "candidate": new, "baselines": [old] }));
                ("Gauntlet", both)
            }
            Part::Game => {
                let players = |one: Value| json!({ "contestants": [one] });
                let object = with(players(engine), &json!({ "play": object }));
                ("Tournament", [object, with(players(for_agents), &json!({ "play": agents }))])
            }
            Part::Gauntlet => {
                let around = |one: Value| json!({ "candidate": one, "baselines": [] });
                ("Gauntlet", [with(around(engine), &object), with(around(for_agents), &agents)])
            }
            Part::Tournament => ("Tournament", [object, agents]),
        }
    }

    #[test]
    fn every_spec_means_the_same_in_both_spellings() {
        let mut compared = 0;
        for (part, spellings, refused) in cases() {
            let (kind, [object, agents]) = whole(part, spellings);
            let kind_of_run = kind.to_ascii_lowercase();
            let expected =
                serde_json::from_value::<RunSpec>(json!({ kind_of_run: agents.clone() }));
            match (run(kind, object.clone()), expected) {
                (Ok((_, run)), Ok(expected)) => {
                    assert_eq!(run, expected, "{object}");
                    compared += 1;
                }
                // The agents check bounds, not the translation. It only refuses what no number can hold.
                (Err(_), _) if refused.is_some() => {}
                (run, expected) => panic!("{object}: {run:?} instead of {expected:?}"),
            }
        }
        assert!(compared > 60, "{compared}");
    }

    #[test]
    fn a_fault_is_named_in_the_words_of_the_resource() {
        let job = |more: Value| run("Job", job(&more));
        for (spec, expected) in [
            (
                json!({ "maxAttempts": -1 }),
                "spec.maxAttempts: invalid value: integer `-1`, expected u32",
            ),
            (json!({ "template": { "comand": ["x"] } }), "spec.template.comand: unknown field"),
            (json!({ "template": { "command": [7] } }), "spec.template.command[0]: invalid type"),
            (json!({ "template": 7 }), "spec.template: must be an object"),
            (json!({ "template": { "image": "python" } }), "spec.template.image: needs Kubernetes"),
            (
                json!({ "template": { "env": [{ "name": "A", "valueFrom": {} }] } }),
                "spec.template.env[0].valueFrom: needs",
            ),
            (json!({ "suspend": true }), "spec.suspend: needs Kubernetes"),
            (json!({ "max_attempts": 1 }), "spec.max_attempts: unknown field"),
            (
                json!({ "resources": { "gpu": "-250m" } }),
                "spec.resources.gpu: is \"-250m\", not a quantity",
            ),
            (json!({ "queueName": 7 }), "spec.queueName: must be a name"),
        ] {
            let refusal = job(spec).unwrap_err().to_string();
            assert!(refusal.starts_with(expected), "{refusal}");
        }
        let among = |limit: Value| {
            let engine = json!({ "name": "a", "command": ["own"], "limit": limit });
            run("Tournament", json!({ "contestants": [engine] })).unwrap_err()
        };
        for limit in [json!({ "nodes": 1, "depth": 2 }), json!({})] {
            assert_eq!(among(limit), ManifestError::new("spec.contestants[0].limit", ONE_LIMIT));
        }
        assert_eq!(
            among(json!({ "moveTimeMilliseconds": -1 })).field,
            "spec.contestants[0].limit.moveTimeMilliseconds"
        );
        assert_eq!(run("Pod", json!({})).unwrap_err().field, "kind");
    }
}
