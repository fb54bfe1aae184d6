//! The fields of a Training and of an Optimization.

use serde_json::{Map, Value, json};

use super::{
    CONTESTANT, Converted, Field, GAUNTLET, PLAY, RESOURCES, convert, environment, join_options,
    lower_case, number, refused, take,
};

pub(super) const TRAINING: &[Field] = &[
    ("seed", "seed", Ok),
    ("seedBits", "seed_bits", Ok),
    ("settings", "settings", Ok),
    ("generations", "generations", Ok),
    ("order", "order", lower_case),
    ("lag", "lag", Ok),
    ("when.gamesMin", "when.games_min", Ok),
    ("when.hoursMin", "when.hours_min", decimal),
    ("when.hoursMax", "when.hours_max", decimal),
    ("workingDir", "cwd", Ok),
    ("upload", "upload", Ok),
    ("setup", "setup", Ok),
    ("output", "output", Ok),
    ("onDisconnect", "on_disconnect", lower_case),
    ("graceSeconds", "grace_seconds", Ok),
    ("initial.command", "initial.program.argv", Ok),
    ("initial.env", "initial.program.env", environment),
    ("initial.persistent", "initial.program.persistent", Ok),
    ("initial.model", "initial.model", Ok),
    ("initial.games", "initial.games", Ok),
    ("initial.positions", "initial.positions", Ok),
    ("generation", "generation", in_snake_case),
    ("play", "play", program),
    ("resources", "play.resources", resources),
    ("window", "window", in_snake_case),
    ("train", "train", program),
    ("learning", "learning", in_snake_case),
    ("gate.mode", "gate.mode", gate_mode),
    ("gate.command", "gate.argv", Ok),
    ("gate.options", "gate.options", Ok),
    ("gate.limit", "gate.limit", limit),
    ("gate.play", "gate.play", play),
    ("gate.parallelism", "gate.play.window", Ok),
    ("priority", "priority", Ok),
    ("gate.test", "gate.stop", test),
    ("rating.pairs", "rating.pairs", Ok),
    ("rating.back", "rating.back", Ok),
    ("rating.baselines", "rating.baselines", |given| list(given, baseline)),
    ("react", "react", in_snake_case),
];
pub(super) const OPTIMIZATION: &[Field] = &[
    ("method", "method", lower_case),
    ("engine.command", "engine.argv", Ok),
    ("engine.options", "engine.options", Ok),
    ("engine.limit", "engine.limit", limit),
    ("parameters", "parameters", |given| list(given, |it| convert(it, PARAMETER))),
    ("pairs", "pairs", Ok),
    ("duels", "duels", Ok),
    ("pairsPerDuel", "pairs_per_duel", Ok),
    ("rate", "rate", decimal),
    ("confirm", "confirm", test),
];
pub(super) const PROGRAM: &[Field] = &[
    ("command", "argv", Ok),
    ("env", "env", environment),
    ("parallelism", "parallelism", Ok),
    ("persistent", "persistent", Ok),
    ("state", "state", Ok),
    ("maxAttempts", "max_attempts", Ok),
    ("taskTimeoutSeconds", "timeout_seconds", Ok),
    ("resources", "resources", resources),
];
const PARAMETER: &[Field] = &[
    ("name", "name", Ok),
    ("start", "start", decimal),
    ("min", "min", decimal),
    ("max", "max", decimal),
    ("step", "step", decimal),
    ("decimals", "decimals", Ok),
];

/// `spec.resources` of a Training are those of all its programs, unless the trainer has its own.
pub(super) fn share_resources(spec: &mut Value) {
    let Some(shared) = spec.pointer("/play/resources").cloned() else { return };
    for path in ["/initial/program", "/train", "/gate"] {
        if let Some(Value::Object(program)) = spec.pointer_mut(path) {
            program.entry("resources").or_insert_with(|| shared.clone());
        }
    }
}

/// Older agents know the priority only as a field of the gate.
pub(super) fn move_priority(spec: &mut Value) {
    if spec["gate"].is_object()
        && let Some(priority) = take(spec, "priority")
    {
        spec["gate"]["play"]["priority"] = priority;
    }
}

fn gate_mode(given: Value) -> Converted {
    match given.as_str() {
        Some("NotWorse") => Ok("not_worse".into()),
        Some("Better" | "None") => lower_case(given),
        Some(_) | None => Err(refused(format!("is {given}, not Better, NotWorse or None"))),
    }
}

/// Converts an object by the fields of a table that begin with `outer` in a resource, and with `inner` for the agents.
fn part_of(fields: &[Field], [outer, inner]: [&str; 2], given: Value) -> Converted {
    let converted = convert(Value::Object(Map::from_iter([(outer.to_owned(), given)])), fields);
    let without_outer = |mut error: super::ManifestError| {
        error.field = error.field.split_once('.').map_or("", |(_outer, rest)| rest).to_owned();
        error
    };
    Ok(take(&mut converted.map_err(without_outer)?, inner).unwrap_or_else(|| json!({})))
}

fn resources(given: Value) -> Converted {
    part_of(RESOURCES, ["resources"; 2], given)
}

fn limit(given: Value) -> Converted {
    part_of(CONTESTANT, ["limit"; 2], given)
}

fn play(given: Value) -> Converted {
    part_of(PLAY, ["play"; 2], given)
}

fn test(given: Value) -> Converted {
    part_of(GAUNTLET, ["test", "stop"], given)
}

fn program(given: Value) -> Converted {
    convert(given, PROGRAM)
}

fn baseline(mut given: Value) -> Converted {
    join_options(&mut given)?;
    convert(given, CONTESTANT)
}

fn list(given: Value, read: fn(Value) -> Converted) -> Converted {
    let Value::Array(list) = given else { return Err(refused("must be a list")) };
    let one = |(at, value)| read(value).map_err(|it| it.inside(&format!("[{at}]")));
    list.into_iter().enumerate().map(one).collect()
}

/// Kubernetes has fractions as texts.
fn decimal(given: Value) -> Converted {
    let read = number::text(&given).parse::<f64>().ok().filter(|number| number.is_finite());
    read.map(Value::from)
        .ok_or_else(|| refused(format!("is {given}, not a number such as 2 or \"0.5\"")))
}

/// For objects whose fields differ only in their spelling: `gamesPerShard` becomes `games_per_shard`.
fn in_snake_case(given: Value) -> Converted {
    let Value::Object(fields) = given else { return Ok(given) };
    let letters = |letter: char| {
        letter.is_ascii_uppercase().then_some('_').into_iter().chain([letter.to_ascii_lowercase()])
    };
    let one = |(name, value): (String, Value)| {
        Ok((name.chars().flat_map(letters).collect(), in_snake_case(value)?))
    };
    fields.into_iter().map(one).collect::<Result<Map<_, _>, _>>().map(Value::Object)
}
