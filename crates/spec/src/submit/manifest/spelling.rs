//! Names the fields in a refusal as the user's resource spells them.
//!
//! The agents refuse `spec.job.timeout_seconds`. The resource says `spec.taskTimeoutSeconds`, or
//! the deprecated `spec.timeoutSeconds`. The names here serve only messages, never a conversion.

use std::sync::LazyLock;

use serde_json::Value;

use super::deprecated::{self, DeprecatedField};
use super::file::schema;
use crate::manifest::ManifestError;
use crate::{gauntlet, optimization, training};

/// The fields that stand elsewhere in a resource, with the agents' path first.
const MOVED_IN_JOB: &[(&str, &str)] = &[
    ("argv", "template.command"),
    ("cwd", "template.workingDir"),
    ("each", "template.each"),
    ("each_blobs", "template.eachBlobs"),
    ("env", "template.env"),
    ("labels", "placement.nodeLabels"),
    ("output", "template.output"),
    ("persistent", "template.mode"),
    ("setup", "template.setup"),
    ("upload", "template.upload"),
];
const MOVED_IN_OTHERS: &[(&str, &str)] = &[
    ("gate.play.priority", "priority"),
    ("gate.play.rules", "gate.play"),
    ("gate.play.window", "gate.parallelism"),
    ("gate.resources", "resources"),
    ("initial.program", "initial"),
    ("initial.program.resources", "resources"),
    ("initial.resources", "resources"),
    ("play.labels", "placement.nodeLabels"),
    ("play.priority", "priority"),
    ("play.resources", "resources"),
    ("play.rules", "play"),
    ("play.window", "parallelism"),
    ("prepare.labels", "prepare.placement.nodeLabels"),
    ("train.labels", "train.placement.nodeLabels"),
];
/// The keys inside these fields are the user's own.
const MAPS: [&str; 6] = ["bench", "each", "env", "labels", "options", "settings"];
/// The agents' bounds are in these units, which the current names do not show.
const UNITS: [(&str, &str); 3] =
    [("_milli", "thousandths"), ("_ppm", "millionths"), ("_mib", "MiB")];

/// How one resource spells its fields. The default is the agents' own spelling.
#[derive(Debug, Clone, Default)]
pub struct Spelling {
    kind: String,
    /// The deprecated fields that it had.
    pub deprecated: Vec<DeprecatedField>,
}

impl Spelling {
    /// Replaces the deprecated fields of a spec by the current ones, and remembers them.
    pub fn upgrade(kind: &str, spec: &mut Value) -> Self {
        Self { kind: kind.to_owned(), deprecated: deprecated::upgrade(kind, spec) }
    }

    /// The resource's path for a path of the agents; `None` if that is no field of a spec.
    #[must_use]
    pub fn field(&self, path: &str) -> Option<String> {
        if self.kind.is_empty() {
            return None;
        }
        let path = path.strip_prefix("spec.")?;
        let path =
            path.strip_prefix(&format!("{}.", self.kind.to_ascii_lowercase())).unwrap_or(path);
        Some(self.as_written(&format!("spec.{}", in_resource(&self.kind, path))))
    }

    /// Rewrites a refusal of the agents, which begins with its field. Any other message stays.
    #[must_use]
    pub fn refusal(&self, message: &str) -> String {
        self.rewrite(message).unwrap_or_else(|| message.to_owned())
    }

    /// Rewrites an error about the upgraded spec.
    #[must_use]
    pub fn error(&self, error: ManifestError) -> ManifestError {
        ManifestError { field: self.as_written(&error.field), ..error }
    }

    fn rewrite(&self, message: &str) -> Option<String> {
        if self.kind.is_empty() {
            return None;
        }
        let (path, problem) = message.split_once(' ')?;
        let field = match path {
            "run_id" | "training_id" | "optimization_id" => "metadata.name".to_owned(),
            "queue" if problem.starts_with("is not valid") => self.as_written("spec.queueName"),
            _ => self.field(path)?,
        };
        let unit = UNITS
            .iter()
            .find(|(end, _)| path.ends_with(end) && !field.to_lowercase().ends_with(&end[1..]));
        let unit = unit.map(|(_, unit)| format!(" (in {unit})")).unwrap_or_default();
        // A problem may name a second field. That of a Job may name the user's parameters instead.
        let word = |word: &str| {
            let path = word.trim_end_matches([',', ';', '.']);
            if self.kind == "Job" || !path.contains('_') || !is_field(&inner_name(last(path))) {
                return word.to_owned();
            }
            let written = self.as_written(&format!("spec.{}", in_resource(&self.kind, path)));
            word.replace(path, written.trim_start_matches("spec."))
        };
        Some(format!(
            "{field}{unit} {}",
            problem.split(' ').map(word).collect::<Vec<_>>().join(" ")
        ))
    }

    fn as_written(&self, path: &str) -> String {
        let old = self.deprecated.iter().find_map(|DeprecatedField { old, new, .. }| {
            // A contestant has one limit, so the agents name only the object around it.
            let is_its_limit = path.ends_with(".limit") && below(new, path).is_some();
            Some(format!("{old}{}", below(path, new).or(is_its_limit.then_some(""))?))
        });
        old.unwrap_or_else(|| path.to_owned())
    }
}

/// `baselines[0].argv[1]` becomes `baselines[0].command[1]`.
pub(super) fn in_resource(kind: &str, path: &str) -> String {
    let moved = if kind == "Job" { MOVED_IN_JOB } else { MOVED_IN_OTHERS };
    let outer = moved.iter().filter_map(|(from, to)| Some((*from, *to, below(path, from)?)));
    let (from, to, rest) = outer.max_by_key(|(from, _, _)| from.len()).unwrap_or(("", "", path));
    let mut spelled = to.to_owned();
    let mut parent = last(from);
    let mut is_users = false;
    for (at, part) in rest.split('.').enumerate() {
        let (name, index) = part.split_at(part.find('[').unwrap_or(part.len()));
        if parent == "clock" && !name.is_empty() {
            break;
        }
        is_users |= MAPS.contains(&parent);
        spelled += if at == 0 { "" } else { "." };
        spelled +=
            &if is_users || parent == "baselines" { name.to_owned() } else { inner_name(name) };
        spelled += index;
        parent = if part.is_empty() { parent } else { part };
    }
    spelled.replacen(".options[", ".orderedOptions[", 1)
}

/// The rest of `path`, if it is `outer` or inside of it.
fn below<'a>(path: &'a str, outer: &str) -> Option<&'a str> {
    path.strip_prefix(outer).filter(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}

fn last(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

/// Whether a kind that plays games has a field of this name, at any depth.
fn is_field(name: &str) -> bool {
    fn has(schema: &Value, name: &str) -> bool {
        let schema = schema.get("items").unwrap_or(schema);
        let mut fields = schema["properties"].as_object().into_iter().flatten();
        fields.any(|(field, inner)| field == name || has(inner, name))
    }
    static SCHEMAS: LazyLock<[Value; 3]> = LazyLock::new(|| {
        [
            schema::<gauntlet::manifest::GauntletSpec>(),
            schema::<training::manifest::TrainingSpec>(),
            schema::<optimization::manifest::OptimizationSpec>(),
        ]
    });
    SCHEMAS.iter().any(|schema| has(schema, name))
}

fn inner_name(name: &str) -> String {
    let name = match name {
        "alpha_ppm" => "false_promotion",
        "argv" => "command",
        "beta_ppm" => "false_rejection",
        "cwd" => "working_dir",
        "disk_free_mib" => "disk",
        "elo0_milli" => "elo0",
        "elo1_milli" => "elo1",
        "gpu_memory_mib" => "gpu_memory",
        "gpus" => "gpu",
        "memory_mib" => "memory",
        "movetime_ms" => "move_time_milliseconds",
        "stop" => "test",
        "time_margin_ms" => "time_margin_milliseconds",
        "timeout_seconds" => "task_timeout_seconds",
        same => same,
    };
    let mut words = name.split('_');
    let mut camel_case = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        camel_case.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        camel_case.extend(letters);
    }
    camel_case
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_refusal_names_the_fields_of_the_resource() {
        for (kind, refusal, expected) in [
            ("Job", "spec.job.timeout_seconds is 0", "spec.taskTimeoutSeconds is 0"),
            (
                "Job",
                "spec.job.each[1].a_b lacks pairs_max",
                "spec.template.each[1].a_b lacks pairs_max",
            ),
            ("Job", "run_id is not valid", "metadata.name is not valid"),
            ("Job", "queue lab is full", "queue lab is full"),
            ("", "spec.job.max_attempts is 0", "spec.job.max_attempts is 0"),
            (
                "Gauntlet",
                "spec.gauntlet.stop.baselines.a_b.elo1_milli is 0",
                "spec.test.baselines.a_b.elo1 (in thousandths) is 0",
            ),
            (
                "Gauntlet",
                "spec.gauntlet.play.opening_plies limits stop.pairs_max",
                "spec.play.openingPlies limits test.pairsMax",
            ),
            ("Training", "spec.play.priority is 200", "spec.priority is 200"),
            ("Training", "spec.learning.restart_after is 0", "spec.learning.restartAfter is 0"),
            ("Training", "spec.training.train.env.a_b is long", "spec.train.env.a_b is long"),
        ] {
            assert_eq!(Spelling::upgrade(kind, &mut json!({})).refusal(refusal), expected);
        }
    }

    #[test]
    fn a_deprecated_field_keeps_its_value_and_its_name_in_a_refusal() {
        let mut spec = json!({
            "baselines": [{ "nodes": 0 }],
            "stop": { "elo0Milli": -2_501, "alphaPpm": 1, "betaPpm": 499_999 },
            "resources": { "cpuMilli": 500, "memoryMib": 1_000_000_000 },
        });
        let spelling = Spelling::upgrade("Gauntlet", &mut spec);
        let expected = json!({
            "baselines": [{ "limit": { "nodes": 0 } }],
            "test": { "elo0": "-2.501", "falsePromotion": "0.0001%", "falseRejection": "49.9999%" },
            "resources": { "cpu": "500m", "memory": "1000000000Mi" },
        });
        assert_eq!(spec, expected);
        assert_eq!(
            spelling.refusal("spec.gauntlet.stop.alpha_ppm is 1"),
            "spec.stop.alphaPpm is 1"
        );
        assert_eq!(
            spelling.field("spec.gauntlet.baselines[0].limit").unwrap(),
            "spec.baselines[0].nodes"
        );
    }

    #[test]
    fn only_a_job_with_the_deprecated_command_gets_the_older_defaults() {
        let limits = |mut spec: serde_json::Value| {
            Spelling::upgrade("Job", &mut spec);
            ["maxAttempts", "parallelism", "taskTimeoutSeconds"].map(|name| spec[name].as_u64())
        };
        assert_eq!(limits(json!({ "command": ["x"] })), [3, 16, 3_600].map(Some));
        let given = json!({ "command": ["x"], "maxAttempts": 1, "timeoutSeconds": 9 });
        assert_eq!(limits(given), [1, 16, 9].map(Some));
        assert_eq!(limits(json!({ "template": { "command": ["x"] }, "queue": "a" })), [None; 3]);
    }
}
